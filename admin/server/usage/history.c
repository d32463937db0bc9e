#include "admin/server/usage/history.h"

#include "admin/server/usage/files.h"
#include "admin/server/usage/report.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"
#include "core/usage/advice.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <utlist.h>

enum {
    MAX_WAITING_BATCHES = 12, /* behind a disk that hangs */
    SPARED_BYTES = 64 << 20,  /* of the disk, for the replicated log */
};

/* A series that has a file. */
struct series {
    struct map_link by_key; /* first member */
    int64_t last_interval;
    struct memory_history memory;
    char key[];
};

/* The rows of an interval that has ended. */
struct batch {
    int64_t interval;
    struct usage_rows rows;
    struct usage_rows expired; /* only the keys count */
    int error;
    struct batch *next;
};

struct usage_history {
    struct usage_history_config c;
    struct buf path;
    const char *directory;
    struct sampler *sampler;
    uv_timer_t timer;
    int64_t interval; /* of the present rows */
    int error;        /* of the last batch */
    atomic_bool is_stopping;

    /* These belong to the pool until is_loaded. */
    struct map series;
    uint32_t n_jobs, n_machines;
    int64_t first_interval;
    bool is_loaded;

    /* The pool works on the head of a list, and on one at a time, so no read meets a half-written row. */
    uv_work_t work;
    bool is_working;
    struct batch *batches;
    struct usage_report *reports;
};

static void continue_work(struct usage_history *h);

static int64_t now_ms(const struct usage_history *h)
{
    return h->c.now_ms(NULL);
}

/* ---------------- the list of series ---------------- */

static struct series *add_series(struct usage_history *h, struct str key)
{
    h->n_jobs += str_has_prefix(key, USAGE_OF_JOB);
    h->n_machines += str_has_prefix(key, USAGE_OF_MACHINE);
    struct series *s = xcalloc(1, sizeof(*s) + key.n + 1);
    map_add(&h->series, &s->by_key, (struct str){ memcpy(s->key, key.p, key.n), key.n });
    return s;
}

/* NULL: there are too many. */
static struct series *find_or_add_series(struct usage_history *h, struct str key)
{
    struct series *s = (struct series *)map_find(&h->series, key);
    if (s) return s;
    if (str_has_prefix(key, USAGE_OF_JOB) && h->n_jobs >= LIMIT_HISTORY_JOBS) return NULL;
    if (str_has_prefix(key, USAGE_OF_MACHINE) && h->n_machines >= LIMIT_HISTORY_MACHINES) return NULL;
    return key.n <= USAGE_KEY_BYTES ? add_series(h, key) : NULL;
}

static void forget_series(struct usage_history *h, struct series *s)
{
    h->n_jobs -= str_has_prefix(s->by_key.key, USAGE_OF_JOB);
    h->n_machines -= str_has_prefix(s->by_key.key, USAGE_OF_MACHINE);
    map_remove(&h->series, &s->by_key);
    free(s);
}

static void note_row(int64_t interval, const struct usage_row *row, void *series)
{
    struct series *s = series;
    if (!row) return;
    s->last_interval = interval;
    memory_history_add(&s->memory, interval * USAGE_INTERVAL_MS, row);
}

/* It also takes files beyond the limits, as an operator may have copied them in, so that they expire. */
static bool load_series(struct str key, void *history)
{
    struct usage_history *h = history;
    int64_t end = h->first_interval + 1, first = end > USAGE_INTERVALS ? end - USAGE_INTERVALS : 0;
    if (!map_find(&h->series, key)) usage_file_read(h->directory, key, first, end, note_row, add_series(h, key));
    return !h->is_stopping;
}

static void load_in_pool(uv_work_t *work)
{
    struct usage_history *h = work->data;
    usage_files_list(h->directory, load_series, h);
}

static void on_loaded(uv_work_t *work, int status)
{
    (void)status;
    struct usage_history *h = work->data;
    h->is_loaded = true;
    h->is_working = false;
    continue_work(h);
}

/* ---------------- writing ---------------- */

/* At a limit, a series that has been silent for a day gives way to new ones. */
static void expire_series(struct usage_history *h, struct batch *b)
{
    bool has_all_jobs = h->n_jobs >= LIMIT_HISTORY_JOBS, has_all_machines = h->n_machines >= LIMIT_HISTORY_MACHINES;
    for (struct map_link *l = h->series.first, *next; l; l = next) {
        next = l->next;
        bool is_full = str_has_prefix(l->key, USAGE_OF_JOB) ? has_all_jobs : has_all_machines;
        struct series *s = (struct series *)l;
        if (b->interval - s->last_interval < (is_full ? USAGE_INTERVALS_PER_DAY : USAGE_INTERVALS)) continue;
        if (map_find(&b->rows.by_key, l->key)) continue;
        (void)usage_rows_get(&b->expired, "", l->key);
        forget_series(h, s);
    }
}

/* Brings the list of series up to date, and drops the rows that get no file. */
static void prepare_batch(struct usage_history *h, struct batch *b)
{
    expire_series(h, b);
    uint32_t n_dropped = 0;
    for (struct map_link *l = b->rows.by_key.first, *next; l; l = next) {
        next = l->next;
        struct series *s = find_or_add_series(h, l->key);
        if (s) note_row(b->interval, &((struct keyed_row *)l)->row, s);
        if (!s) map_remove(&b->rows.by_key, l);
        n_dropped += !s;
    }
    if (n_dropped && b->interval % USAGE_INTERVALS_PER_DAY == 0)
        logline(LOG_WARN, "usage-history-full", "without_history=%u jobs=%u machines=%u", n_dropped, h->n_jobs,
                h->n_machines);
}

static int check_directory(const char *directory)
{
    struct statvfs disk;
    if (mkdir(directory, 0750) != 0 && errno != EEXIST) return errno;
    if (statvfs(directory, &disk) != 0) return errno;
    return disk.f_blocks && (uint64_t)disk.f_bavail * disk.f_frsize < SPARED_BYTES ? ENOSPC : 0;
}

/* Nothing is synced: a power failure costs the last rows. */
static void write_in_pool(uv_work_t *work)
{
    const struct usage_history *h = work->data;
    struct batch *b = h->batches;
    for (const struct map_link *l = b->expired.by_key.first; l && !h->is_stopping; l = l->next)
        usage_file_delete(h->directory, l->key);
    if (!b->rows.by_key.first) return;
    b->error = check_directory(h->directory);
    if (b->error) return;

    /* The cluster's row is the oldest. It goes last, so that an interval that does not fit is reported as a gap. */
    for (const struct map_link *l = b->rows.by_key.last; l && b->error != ENOSPC && b->error != EDQUOT; l = l->prev) {
        int error = usage_file_add(h->directory, l->key, b->interval, &((const struct keyed_row *)l)->row);
        if (error) b->error = error;
    }
}

static void free_batch(struct batch *b)
{
    usage_rows_release(&b->rows);
    usage_rows_release(&b->expired);
    free(b);
}

static void on_written(uv_work_t *work, int status)
{
    (void)status;
    struct usage_history *h = work->data;
    struct batch *b = h->batches;
    if (b->error && b->error != h->error)
        logline(LOG_WARN, "usage-history-unwritten", "directory=%s error=\"%s\"", log_value(str_c(h->directory)).text,
                strerror(b->error));
    h->error = b->error;

    h->batches = b->next;
    free_batch(b);
    h->is_working = false;
    continue_work(h);
}

static void begin_interval(struct usage_history *h, int64_t interval)
{
    h->interval = interval;
    (void)usage_rows_get(usage_present(h->c.sampler.sched), USAGE_OF_CLUSTER, STR(""));
}

static void end_interval(struct usage_history *h)
{
    struct usage_rows *present = usage_present(h->c.sampler.sched);
    struct batch *b = xcalloc(1, sizeof(*b));
    *b = (struct batch){ .interval = h->interval, .rows = *present };
    *present = (struct usage_rows){ 0 };

    int n_waiting = 0;
    for (const struct batch *other = h->batches; other; other = other->next) n_waiting++;
    if (n_waiting == MAX_WAITING_BATCHES) {
        free_batch(b);
        return;
    }
    LL_APPEND(h->batches, b);
    continue_work(h);
}

static void on_timer(uv_timer_t *timer)
{
    struct usage_history *h = timer->data;
    int64_t interval = now_ms(h) / USAGE_INTERVAL_MS;
    if (interval != h->interval) {
        end_interval(h);
        begin_interval(h, interval);
    }

    int64_t sample_ms = sampler_tick(h->sampler, survey_results(h->c.survey)->list, now_ms(h));
    int64_t end_ms = USAGE_INTERVAL_MS - now_ms(h) % USAGE_INTERVAL_MS;
    uv_timer_start(timer, on_timer, (uint64_t)(sample_ms < end_ms ? sample_ms : end_ms), 0);
}

/* ---------------- advice ---------------- */

static struct str key_of_job(const struct api_job_key *job, struct arena *a)
{
    return arena_strf(a, USAGE_OF_JOB "%s", job_key_text(job, a).p);
}

/* With the present row. */
static struct memory_history memory_of(const struct usage_history *h, struct str key)
{
    const struct series *s = h->is_loaded ? (const struct series *)map_find(&h->series, key) : NULL;
    struct memory_history memory = s ? s->memory : (struct memory_history){ 0 };

    const struct keyed_row *now = (const struct keyed_row *)map_find(&usage_present(h->c.sampler.sched)->by_key, key);
    if (now) memory_history_add(&memory, h->interval * USAGE_INTERVAL_MS, &now->row);
    return memory;
}

/* NULL if the job no longer exists. */
static const struct launch_plan *present_plan(const struct usage_history *h, const struct api_job_key *key,
                                              struct arena *a)
{
    const struct job *j = store_job(sched_store(h->c.sampler.sched), key);
    if (j && j->cron) return launch_plan_make(j->cron->task_config, a);
    return j && j->n_tasks ? config_plan(store_job_latest_task(j)->config) : NULL;
}

static void add_advice(const struct usage_history *h, struct api_job_usage *usage, struct arena *a)
{
    struct arena scratch = { 0 };
    const struct launch_plan *plan = present_plan(h, usage->job, &scratch);
    if (plan) {
        struct memory_history memory = memory_of(h, key_of_job(usage->job, &scratch));
        struct memory_history cluster = memory_of(h, STR(USAGE_OF_CLUSTER));
        struct ram_advice advice = advise_ram(&memory, &cluster, plan, now_ms(h), a);
        THRIFT_SET(usage, ram_limit_mb, instance_limit_mb(plan));
        if (advice.mb) THRIFT_SET(usage, advised_ram_mb, advice.mb);
        usage->advice = advice.text;
    }
    arena_release(&scratch);
}

void usage_history_warn(const struct usage_history *h, const struct launch_plan *plan, struct buf *lines)
{
    const struct api_job_key *job = plan->task->job;
    if (!h || !job_key_valid(job)) return;
    struct arena scratch = { 0 };
    struct memory_history memory = memory_of(h, key_of_job(job, &scratch));
    warn_below_peak(&memory, present_plan(h, job, &scratch), plan, now_ms(h), lines);
    arena_release(&scratch);
}

/* ---------------- reading ---------------- */

/* All earlier intervals are in the files by now. */
static void prepare_report(const struct usage_history *h, struct usage_report *r)
{
    assert(!h->batches);
    const struct map *present = &usage_present(h->c.sampler.sched)->by_key;
    r->present = h->interval;
    for (const struct map_link *l = present->first; l; l = l->next)
        report_offer(r, l->key, &((const struct keyed_row *)l)->row);
    for (const struct map_link *l = h->series.first; l; l = l->next)
        if (!map_find(present, l->key)) report_offer(r, l->key, NULL);
}

static void read_in_pool(uv_work_t *work)
{
    struct usage_history *h = work->data;
    report_read(h->reports, h->directory, &h->is_stopping);
}

static void on_read(uv_work_t *work, int status)
{
    (void)status;
    struct usage_history *h = work->data;
    struct usage_report *r = h->reports;
    if (!h->is_stopping) {
        h->reports = r->next;
        for (uint32_t i = 0; i < r->result.n_jobs; i++) add_advice(h, &r->result.jobs[i], &r->arena);
        report_respond(r);
    }
    h->is_working = false;
    continue_work(h);
}

void usage_history_serve(struct usage_history *h, struct rpc_call *call)
{
    int n_waiting = 0;
    for (const struct usage_report *other = h->reports; other; other = other->next) n_waiting++;
    if (n_waiting == LIMIT_HISTORY_READS) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many calls are waiting for the history of usage");
        return;
    }

    on_timer(&h->timer); /* the clock may have been set */
    struct usage_report *r = report_new(call, now_ms(h));
    if (!r) return;
    LL_APPEND(h->reports, r);
    continue_work(h);
}

/* ---------------- life ---------------- */

static void start_work(struct usage_history *h, uv_work_cb in_pool, uv_after_work_cb then)
{
    h->is_working = true;
    int err = uv_queue_work(h->c.sampler.loop, &h->work, in_pool, then);
    assert(err == 0);
}

static void continue_work(struct usage_history *h)
{
    if (h->is_working) return;
    if (h->batches) {
        prepare_batch(h, h->batches);
        start_work(h, write_in_pool, on_written);
    } else if (h->reports && !h->is_stopping) {
        prepare_report(h, h->reports);
        start_work(h, read_in_pool, on_read);
    }
}

struct usage_history *usage_history_start(const struct usage_history_config *c)
{
    struct usage_history *h = xcalloc(1, sizeof(*h));
    h->c = *c;
    h->work.data = h->timer.data = h;
    h->sampler = sampler_new(&c->sampler);

    /* Beside the log, whose own directory must have nothing else. */
    size_t n = strlen(c->log_directory);
    while (n > 1 && c->log_directory[n - 1] == '/') n--;
    buf_addf(&h->path, "%.*s-usage", (int)n, c->log_directory);
    h->directory = buf_cstr(&h->path);

    h->first_interval = now_ms(h) / USAGE_INTERVAL_MS;
    begin_interval(h, h->first_interval);
    start_work(h, load_in_pool, on_loaded);

    /* A batch without rows deletes what has expired while this scheduler did not lead. */
    h->batches = xcalloc(1, sizeof(*h->batches));
    h->batches->interval = h->first_interval;

    uv_timer_init(c->sampler.loop, &h->timer);
    uv_timer_start(&h->timer, on_timer, 0, 0);
    return h;
}

void usage_history_stop(struct usage_history *h)
{
    if (!h) return;
    h->is_stopping = true;
    sampler_close(h->sampler);
    uv_close((uv_handle_t *)&h->timer, NULL);
    end_interval(h);
}

void usage_history_free(struct usage_history *h)
{
    if (!h) return;
    assert(!h->is_working && !h->batches);
    for (struct usage_report *r = h->reports, *next; r; r = next) {
        next = r->next;
        report_free(r);
    }
    while (h->series.first) forget_series(h, (struct series *)h->series.first);
    buf_release(&h->path);
    free(h);
}
