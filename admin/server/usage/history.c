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
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <utlist.h>

enum {
    MAX_WAITING_BATCHES = 12, /* behind a disk that hangs */
    SPARED_BYTES = 64 << 20,  /* of the disk, for the replicated log */
    TICK_MS = 4000,           /* a timer that is later than this again means that the process has stood still */
};

/* What stays in memory of the rows of a series. */
struct summary {
    int64_t first_interval, last_interval;
    struct memory_history memory;
};

/* A series that has a file. */
struct series {
    struct map_link by_key; /* first member */
    struct summary summary;
    char key[];
};

/* A file of another scheduler, on its way into a mirror. */
struct arrival {
    uint64_t replica;
    struct buf file; /* empty: there is none */
    int64_t interval;
    struct str key; /* once it is stored */
    struct summary summary;
    void (*cb)(void *arg);
    void *arg;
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
    char *directory;
    struct sampler *sampler;
    uv_timer_t timer;
    int64_t interval;      /* of the present rows */
    int64_t tick_ms;       /* until when this scheduler has counted */
    uint64_t tick_loop_ms; /* the same on a clock that is never set */
    uint32_t missed;       /* the parts of the present interval in which it has not: usage_parts() */
    int error;             /* of the last batch */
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
    struct arrival arrival;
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

static void note_row(int64_t interval, const struct usage_row *row, void *summary)
{
    struct summary *s = summary;
    if (!row) return;
    if (!s->first_interval) s->first_interval = interval;
    s->last_interval = interval;
    memory_history_add(&s->memory, interval * USAGE_INTERVAL_MS, row);
}

static void summarize(const struct usage_history *h, struct str key, int64_t present, struct summary *ret)
{
    int64_t end = present + 1, first = end > USAGE_INTERVALS ? end - USAGE_INTERVALS : 0;
    usage_file_read(h->directory, key, first, end, note_row, ret);
}

/* It also takes files beyond the limits, as an operator may have copied them in, so that they expire. */
static bool load_series(struct str key, void *history)
{
    struct usage_history *h = history;
    if (!map_find(&h->series, key)) summarize(h, key, h->first_interval, &add_series(h, key)->summary);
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
        int64_t silent = b->interval - s->summary.last_interval;
        if (silent < (is_full ? USAGE_INTERVALS_PER_DAY : USAGE_INTERVALS)) continue;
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
        if (s) note_row(b->interval, &((struct keyed_row *)l)->row, &s->summary);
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
    h->missed = 0;
    (void)usage_rows_get(usage_present(h->c.sampler.sched), USAGE_OF_CLUSTER, STR(""));
}

/* Edges drop the reports that no leader takes. */
static void note_absence(struct usage_history *h, int64_t until_ms)
{
    h->missed |= usage_parts(h->interval, h->tick_ms, until_ms);
}

static void end_interval(struct usage_history *h)
{
    struct usage_rows *present = usage_present(h->c.sampler.sched);
    struct usage_row *term = h->missed ? usage_rows_get(present, USAGE_OF_TERMS, STR("")) : NULL;
    if (term) term->requests = USAGE_ALL_PARTS & ~h->missed;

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
    int64_t now = now_ms(h), interval = now / USAGE_INTERVAL_MS;
    bool has_stood_still = uv_now(timer->loop) - h->tick_loop_ms > 2 * (uint64_t)TICK_MS;
    if (has_stood_still) note_absence(h, now);
    if (interval != h->interval) {
        end_interval(h);
        begin_interval(h, interval);
        if (has_stood_still) note_absence(h, now);
    }
    h->tick_ms = now;
    h->tick_loop_ms = uv_now(h->c.sampler.loop);

    int64_t sample_ms = sampler_tick(h->sampler, survey_results(h->c.survey)->list, now);
    int64_t end_ms = USAGE_INTERVAL_MS - now % USAGE_INTERVAL_MS;
    uv_timer_start(timer, on_timer, (uint64_t)MIN(MIN(sample_ms, end_ms), TICK_MS), 0);
}

/* ---------------- the files of other schedulers ---------------- */

static void mirror_in_pool(uv_work_t *work)
{
    struct usage_history *h = work->data;
    struct arrival *a = &h->arrival;
    struct str file = { (const char *)a->file.data, (uint32_t)a->file.len };
    if (check_directory(h->directory) == 0) a->key = usage_file_mirror(h->directory, a->replica, file);
    if (a->key.p) summarize(h, a->key, a->interval, &a->summary);
}

static void on_mirrored(uv_work_t *work, int status)
{
    (void)status;
    struct usage_history *h = work->data;
    struct arrival a = h->arrival;
    h->arrival = (struct arrival){ 0 };
    struct series *s = a.key.p ? find_or_add_series(h, a.key) : NULL;
    if (s) s->summary = a.summary;
    if (!h->is_stopping) a.cb(a.arg);
    buf_release(&a.file);
    h->is_working = false;
    continue_work(h);
}

void usage_history_mirror(struct usage_history *h, uint64_t replica, struct str file, void (*cb)(void *arg), void *arg)
{
    assert(file.n && !h->arrival.file.len);
    h->arrival = (struct arrival){ .replica = replica, .cb = cb, .arg = arg };
    buf_add_str(&h->arrival.file, file);
    continue_work(h);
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
    struct memory_history memory = s ? s->summary.memory : (struct memory_history){ 0 };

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

/* The rows have the limit of the job file, to which an agent adds its executor. */
static void add_enforced_limits(const struct usage_history *h, struct usage_report *r, struct api_job_usage *usage,
                                const struct launch_plan *plan)
{
    int64_t share_mb = executor_share_mb(h->c.sampler.sched, plan);
    THRIFT_SET(usage, enforced_ram_mb, usage->ram_limit_mb + share_mb);
    for (struct api_usage_row *row = r->result.rows; row < r->result.rows + r->result.n_rows; row++)
        if (row->has_ram_limit_mb) THRIFT_SET(row, enforced_ram_mb, row->ram_limit_mb + share_mb);
}

static void add_advice(const struct usage_history *h, struct usage_report *r, struct api_job_usage *usage)
{
    struct arena scratch = { 0 };
    const struct launch_plan *plan = present_plan(h, usage->job, &scratch);
    if (plan) {
        struct memory_history memory = memory_of(h, key_of_job(usage->job, &scratch));
        struct memory_history cluster = memory_of(h, STR(USAGE_OF_CLUSTER));
        struct ram_advice advice = advise_ram(&memory, &cluster, plan, now_ms(h), &r->arena);
        THRIFT_SET(usage, ram_limit_mb, instance_limit_mb(plan));
        add_enforced_limits(h, r, usage, plan);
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
    r->missed = h->missed;

    const struct series *cluster = (const struct series *)map_find(&h->series, STR(USAGE_OF_CLUSTER));
    int64_t first = cluster && cluster->summary.first_interval ? cluster->summary.first_interval : h->interval;
    THRIFT_SET(&r->result, begins_ms, first * USAGE_INTERVAL_MS);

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
        for (uint32_t i = 0; i < r->result.n_jobs; i++) add_advice(h, r, &r->result.jobs[i]);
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
    } else if (h->arrival.file.len && !h->is_stopping) {
        h->arrival.interval = h->interval;
        start_work(h, mirror_in_pool, on_mirrored);
    }
}

struct usage_history *usage_history_start(const struct usage_history_config *c)
{
    struct usage_history *h = xcalloc(1, sizeof(*h));
    h->c = *c;
    h->work.data = h->timer.data = h;
    h->sampler = sampler_new(&c->sampler);
    h->directory = usage_directory(c->log_directory);

    int64_t now = now_ms(h);
    h->first_interval = now / USAGE_INTERVAL_MS;
    begin_interval(h, h->first_interval);
    note_absence(h, now);
    h->tick_ms = now;
    h->tick_loop_ms = uv_now(h->c.sampler.loop);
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
    sampler_stop(h->sampler);
    uv_close((uv_handle_t *)&h->timer, NULL);
    h->tick_ms = now_ms(h);
    note_absence(h, INT64_MAX);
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
    sampler_free(h->sampler);
    buf_release(&h->arrival.file);
    free(h->directory);
    free(h);
}
