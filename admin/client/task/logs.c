#include "admin/client/task/logs.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/times.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/task/merge.h"
#include "core/base/alloc.h"
#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/base/quantity.h"
#include "core/json/write.h"
#include "core/thrift/job_key.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define LOOK_MS 1000
/* While a task writes much, to stay ahead of trimming. */
#define BUSY_LOOK_MS 100
/* How often to look for instances that were replaced. */
#define TASKS_MS 2000
/* What a merge holds of all files together, unless that leaves less than one piece for each. */
#define MERGED_BYTES (64u << 20)

struct log_options log_options = { .tail = -1 };

static bool read_time(const char *text, struct time_span *ret, struct buf *why)
{
    /* Only these options take a number without a unit, as seconds. */
    double seconds;
    bool is_duration = quantity_duration(str_c(text), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &seconds);
    if (is_duration && seconds <= 3650 * 86400) text = textf("%fs", seconds);

    log_options.by_time = true;
    return time_read(text, time_now_ms(), TIME_AGO, ret, why);
}

static bool parse_since(const char *text, void *to, struct buf *why)
{
    struct time_span span;
    if (!read_time(text, &span, why)) return false;
    *(int64_t *)to = span.first_ms > 0 ? span.first_ms : 1;
    return true;
}

static bool parse_until(const char *text, void *to, struct buf *why)
{
    struct time_span span;
    if (!read_time(text, &span, why)) return false;
    *(int64_t *)to = span.last_ms > 0 ? span.last_ms : 1;
    return true;
}

static bool parse_lines(const char *text, void *to, struct buf *why)
{
    if (!parse_int(text, to, why)) return false;
    if (*(int *)to < 0) buf_addf(why, "must be at least 0");
    return *(int *)to >= 0;
}

const struct option log_range_options[] = {
    FLAG("follow", 'f', &log_options.follow, "follow new output, also across restarts"),
    FLAG("all", 'a', &log_options.all, "print the whole output (default: about the last 64 KiB)"),
    VALUE("tail", 'n', "N", parse_lines, &log_options.tail, "begin with the last N lines of each file"),
    VALUE("since", 0, "TIME", parse_since, &log_options.since_ms,
          "the lines that all tasks wrote since this time, such as 10m or 2027-01-05, merged by time"),
    VALUE("until", 0, "TIME", parse_until, &log_options.until_ms, "the same, up to and including this time"),
    OPTIONS_END,
};

/* The files of one job that are read. Those of one task follow one another. */
struct job_files {
    struct job_key key;
    struct cluster *cluster;
    enum log_source source;
    const char *subject; /* begins its warnings */
    bool is_active;
    bool has_warned_of_times;
    struct output *v;
    uint32_t n, cap;
    bool has_any; /* or has had */
    bool several; /* lines name the instance */
    uint32_t n_unreadable;
    int64_t run_started_ms; /* of the last run of a batch or cron job; 0: unknown */
    bool is_following;      /* the first look at the tasks is over: whatever appears now is read from its start */
    struct str *past;       /* sorted ids of the terminal tasks at the last look, which have been read or skipped */
    uint32_t n_past;
    struct arena past_arena;
};

static struct {
    struct job_files *v;
    uint32_t n;
    bool is_following; /* a job that is added now is new, so all its output is */
    bool is_busy;      /* in this round, a file had more than one piece */
    uint32_t n_cut;    /* files of which only the end was printed, without the user's asking for that */
} jobs;

/* ---- lines ---- */

static bool is_stderr(const struct output *f)
{
    return str_has_suffix(str_c(f->file), STR("stderr"));
}

static void add_json_line(struct buf *out, const struct job_files *files, const struct output *f, struct str line)
{
    buf_addf(out, "{\"instance\":%d", f->instance);
    json_add_string_field(out, "file", str_c(f->file));
    json_add_string_field(out, "line", line);
    if (files->source != LOG_ONLY_KEY) json_add_string_field(out, "job", str_c(files->key.text));
    if (log_options.since_ms || files->source == LOG_APPLICATION) json_add_string_field(out, "task", f->task_id);
    if (f->release) json_add_int_field(out, "release", f->release);
    buf_addc(out, '}');
}

static void add_prefix(struct buf *out, const struct job_files *files, const struct output *f)
{
    const struct api_job_key *job = &files->key.job;
    if (files->source == LOG_ONLY_KEY && !files->several) return;

    if (files->source == LOG_APPLICATION)
        buf_addf(out, "%s/", job->name.p);
    else if (files->source != LOG_ONLY_KEY)
        buf_addf(out, "%s/%s/%s/", job->role.p, job->environment.p, job->name.p);
    buf_addf(out, "%d%s%s", f->instance, *f->name ? "/" : "", f->name);

    if (files->source != LOG_APPLICATION)
        buf_adds(out, ": ");
    else if (f->release)
        buf_addf(out, " release %d: ", f->release);
    else
        buf_adds(out, " release -: ");
}

/* What a task writes to its standard error goes to ours. An application's lines are one stream, to be searched. */
static void print_line(const struct output *f, struct str line, void *arg)
{
    const struct job_files *files = arg;
    FILE *to = is_stderr(f) && !client.json && files->source != LOG_APPLICATION ? stderr : stdout;
    struct buf out = { 0 };
    if (client.json) {
        add_json_line(&out, files, f, line);
    } else {
        add_prefix(&out, files, f);
        buf_add_str(&out, line);
    }
    buf_addc(&out, '\n');
    if (to == stderr) (void)fflush(stdout); /* both may go to one file */
    (void)fwrite(out.data, 1, out.len, to);
    buf_release(&out);
}

/* ---- which tasks ---- */

/* One look at the tasks of a job. */
struct look {
    struct job_files *files;
    struct arena arena;
    bool has_asked;
    struct api_task_history_result *history;         /* for history_of() */
    const struct api_task_releases_result *releases; /* for release_of() */
};

static int compare_origins(const void *a, const void *b)
{
    return str_cmp(((const struct api_task_origin *)a)->task_id, ((const struct api_task_origin *)b)->task_id);
}

/* With its tasks sorted by id. NULL if the scheduler does not tell. */
static const struct api_task_history_result *history_of(struct look *l)
{
    if (l->has_asked) return l->history;
    l->has_asked = true;
    struct api_get_task_history_args args = { &l->files->key.job };
    l->history = diagnosis_try(l->files->cluster, API_METHOD_GET_TASK_HISTORY, &args, &l->arena).task_history_result;
    if (l->history && l->history->n_tasks)
        qsort(l->history->tasks, l->history->n_tasks, sizeof(*l->history->tasks), compare_origins);
    return l->history;
}

/* Only its id is set if it is unknown. */
static struct api_task_origin origin_of(struct look *l, const struct api_scheduled_task *t)
{
    const struct api_task_history_result *history = history_of(l);
    struct api_task_origin key = { .task_id = t->assigned_task->task_id };
    if (!history || !history->n_tasks) return key;
    const struct api_task_origin *found = bsearch(&key, history->tasks, history->n_tasks, sizeof(key), compare_origins);
    return found ? *found : key;
}

/* 0: unknown, or not wanted. */
static int32_t release_of(struct look *l, struct str task_id)
{
    if (l->files->source != LOG_APPLICATION) return 0;
    struct api_get_task_releases_args args = { &l->files->key.job };
    if (!l->releases)
        l->releases =
            diagnosis_try(l->files->cluster, API_METHOD_GET_TASK_RELEASES, &args, &l->arena).task_releases_result;

    for (uint32_t i = 0; l->releases && i < l->releases->n_releases; i++)
        if (str_eq(l->releases->releases_keys[i], task_id)) return l->releases->releases[i];
    return 0;
}

static int64_t assigned_ms(const struct api_scheduled_task *t)
{
    for (uint32_t i = 0; i < t->n_task_events; i++)
        if (t->task_events[i].status == API_SCHEDULE_STATUS_ASSIGNED) return t->task_events[i].timestamp;
    return 0;
}

static bool terminated_before(const struct api_scheduled_task *t, int64_t ms)
{
    return !status_is_active(t->status) && t->n_task_events && task_last_event(t)->timestamp < ms;
}

struct find {
    struct look *look;
    const struct api_scheduled_task *task;
    bool optional;
};

static void add_file(const char *process, const char *file, void *arg)
{
    const struct find *f = arg;
    struct job_files *files = f->look->files;
    const struct api_assigned_task *task = f->task->assigned_task;
    for (uint32_t i = 0; i < files->n; i++)
        if (str_eq(files->v[i].task_id, task->task_id) && strcmp(files->v[i].file, file) == 0) return;

    files->has_any = true;
    ARRAY_GROW(files->v, files->n + 1, files->cap);
    files->v[files->n++] = (struct output){ .cluster = files->cluster,
                                            .task_id = arena_str(&client.arena, task->task_id),
                                            .instance = task->instance_id,
                                            .release = release_of(f->look, task->task_id),
                                            .started_ms = assigned_ms(f->task),
                                            .file = arena_str(&client.arena, str_c(file)).p,
                                            .name = arena_str(&client.arena, str_c(process)).p,
                                            .raw = log_options.file != NULL,
                                            .optional = f->optional,
                                            .sidecar = log_options.sidecar,
                                            .next = log_options.all || files->is_following ? 0 : -1 };
}

static enum status add_task(struct look *l, const struct api_scheduled_task *t, bool optional)
{
    /* An application has finished batch jobs and stopped ones, whose sandboxes may be gone. */
    if (l->files->source == LOG_APPLICATION && !status_is_active(t->status)) optional = true;

    struct find f = { l, t, optional };
    if (!log_options.file)
        return outputs_find(l->files->cluster, t->assigned_task->task_id, log_options.sidecar, add_file, &f);
    add_file("", log_options.file, &f);
    return STATUS_OK;
}

static bool was_removed(const struct job_files *files, const struct api_scheduled_task *newest)
{
    return files->is_active && newest->status == API_SCHEDULE_STATUS_KILLED && !files->key.has_instances;
}

/* Whether these tasks of one instance have only stood in during updates that are over, and without a failure. */
static bool is_past_extra(struct look *l, const struct api_scheduled_task *runs, uint32_t n)
{
    if (l->files->key.has_instances || status_is_active(runs->status)) return false;
    for (uint32_t i = 0; i < n; i++) {
        struct api_task_origin origin = origin_of(l, &runs[i]);
        if (!origin.extra || origin.failed) return false;
    }
    return true;
}

/* Of the tasks of one instance, newest first, adds those that ran in the time of --since, oldest first. */
static enum status add_since(struct look *l, const struct api_scheduled_task *runs, uint32_t n)
{
    enum status st = STATUS_OK;
    while (n-- > 0 && !st) {
        if (!task_has_sandbox(&runs[n]) || terminated_before(&runs[n], log_options.since_ms)) continue;
        if (log_options.until_ms && assigned_ms(&runs[n]) > log_options.until_ms) continue;

        /* Agents remove the sandboxes of earlier tasks, so the loss of one is only a warning. */
        bool is_earlier = n > 0 || was_removed(l->files, runs) || l->files->source == LOG_PAST_OF_SET;
        st = add_task(l, &runs[n], is_earlier);
    }
    return st;
}

/* Of the tasks of one instance, newest first, adds the first one that has a sandbox. */
static enum status add_latest(struct look *l, const struct api_scheduled_task *runs, uint32_t n)
{
    const struct job_files *files = l->files;
    uint32_t i = log_options.previous ? 1 : 0;
    while (i < n && !task_has_sandbox(&runs[i])) i++;
    if (i == n) return STATUS_OK;

    if (i && !log_options.previous)
        warn("%sinstance %d is %s; showing its last run", files->subject, runs->assigned_task->instance_id,
             tenum_name(&api_schedule_status_enum, (int32_t)runs->status));
    if (runs->n_task_events && task_last_event(runs)->timestamp < files->run_started_ms)
        warn("%sinstance %d was not a part of the last run; showing an earlier run", files->subject,
             runs->assigned_task->instance_id);
    return add_task(l, &runs[i], was_removed(files, runs));
}

/* Adds every task of one instance that has run since the last look, oldest first, however briefly it ran. Also the
 * known ones, because Thermos creates files whenever it starts or restarts a process. */
static enum status add_attempts(struct look *l, const struct api_scheduled_task *runs, uint32_t n)
{
    const struct job_files *files = l->files;
    enum status st = STATUS_OK;
    while (n-- > 0 && !st) {
        const struct api_assigned_task *task = runs[n].assigned_task;
        if (!task_has_sandbox(&runs[n]) ||
            (files->n_past && bsearch(&task->task_id, files->past, files->n_past, sizeof(*files->past), compare_str)))
            continue;
        st = add_task(l, &runs[n],
                      runs[n].status == API_SCHEDULE_STATUS_LOST || runs[n].status == API_SCHEDULE_STATUS_KILLED);
    }
    return st;
}

/* The files of a task that is terminal or deleted are read once more. */
static void note_past_tasks(struct job_files *files, const struct tasks *tasks)
{
    arena_release(&files->past_arena);
    files->past = ARENA_ARRAY(&files->past_arena, struct str, tasks->n + 1);
    struct str *active = files->past + tasks->n;
    files->n_past = 0;
    for (uint32_t i = 0; i < tasks->n; i++) {
        struct str *id = status_is_active(tasks->v[i].status) ? --active : &files->past[files->n_past++];
        *id = arena_str(&files->past_arena, tasks->v[i].assigned_task->task_id);
    }

    size_t n_active = tasks->n - files->n_past;
    qsort(files->past, files->n_past, sizeof(*files->past), compare_str);
    qsort(active, n_active, sizeof(*active), compare_str);
    for (uint32_t i = 0; i < files->n; i++)
        files->v[i].ending = !bsearch(&files->v[i].task_id, active, n_active, sizeof(*active), compare_str);
}

static bool reads_time_range(void)
{
    return log_options.since_ms && !log_options.previous;
}

static bool must_have_tasks(const struct job_files *files)
{
    return files->source == LOG_ONLY_KEY || files->source == LOG_ONE_OF_KEYS;
}

/* `runs` are the tasks of one instance, newest first. */
static enum status add_instance(struct look *l, const struct api_scheduled_task *runs, uint32_t n)
{
    if (l->files->is_following) return add_attempts(l, runs, n);
    if (reads_time_range()) return add_since(l, runs, n);
    if (l->files->source == LOG_PAST_OF_SET || is_past_extra(l, runs, n)) return STATUS_OK;
    return add_latest(l, runs, n);
}

static void warn_of_pruned_tasks(struct look *l)
{
    const struct api_task_history_result *history = history_of(l);
    if (!history || history->complete_since_ms <= log_options.since_ms) return;
    warn("%ssome output may be gone: the scheduler no longer keeps all tasks that terminated before %s",
         l->files->subject, zoned_time_text(history->complete_since_ms));
}

/* Adds the tasks that the options select, and later those that follow. */
static enum status find_tasks(struct job_files *files)
{
    struct look l = { .files = files };
    struct tasks tasks;
    enum status st = tasks_of_job(files->cluster, &files->key, false, false, &l.arena, &tasks);
    if (!st && tasks.n && !files->is_following) {
        const struct api_job_status_result *status = diagnosis_fetch(files->cluster, &files->key, &l.arena);
        if (status && status->n_runs) files->run_started_ms = status->runs[0].started_ms;
    }
    if (!st && !files->is_following && reads_time_range()) warn_of_pruned_tasks(&l);

    files->is_active = false;
    for (uint32_t i = 0; !st && i < tasks.n; i++) files->is_active |= status_is_active(tasks.v[i].status);
    for (uint32_t i = 0, end = 0; !st && i < tasks.n; i = end) {
        while (end < tasks.n && tasks.v[end].assigned_task->instance_id == tasks.v[i].assigned_task->instance_id) end++;
        files->several |= i > 0;
        st = add_instance(&l, tasks.v + i, end - i);
    }
    if (!st) note_past_tasks(files, &tasks);

    if (!st && !tasks.n && !files->is_following && must_have_tasks(files))
        st = fail_without_tasks(files->cluster, &files->key);
    arena_release(&l.arena);
    return st;
}

/* ---- reading ---- */

static void report_removed(const struct job_files *files, struct output *f)
{
    struct arena a = { 0 };
    const char *removed = output_take_removed(f, &a);
    if (removed)
        warn("%sinstance %d, %s: %s. A task with more disk keeps more.", files->subject, f->instance, f->file, removed);
    arena_release(&a);
}

static void report_unreadable(const struct job_files *files, const struct output *f)
{
    if (log_options.since_ms && f->optional)
        warn("%sinstance %d, %s: the output of the task of %s is gone or out of reach. %s", files->subject, f->instance,
             f->file, zoned_time_text(f->started_ms), f->error);
    else
        warn("%sinstance %d, %s: %s", files->subject, f->instance, f->file, f->error);
}

/* Makes one request, or with --tail those for the last lines. An unfinished last line is passed on too, unless its
 * end may still be read. */
static enum status read_on(struct job_files *files, struct output *f, output_line_cb fn, void *arg, bool *ret_more)
{
    const char *before = f->error;
    bool is_at_tail = f->next < 0;
    enum status st;
    *ret_more = false;
    if (is_at_tail && log_options.tail >= 0) {
        st = output_read_last(f, (uint32_t)log_options.tail, fn, arg);
    } else {
        st = output_read(f, fn, arg, ret_more);
        jobs.n_cut += is_at_tail && f->is_cut;
    }
    jobs.is_busy |= *ret_more;
    report_removed(files, f);

    /* A file that does not exist yet must not lose its beginning. */
    if (f->error && f->next < 0 && strstr(f->error, "no such file")) f->next = 0;
    if (f->error && f->error != before) report_unreadable(files, f);
    if (!*ret_more && (f->ending || !log_options.follow)) output_end(f, fn, arg);
    return st;
}

static void close_file(struct job_files *files, struct output *f)
{
    files->n_unreadable += f->error && !f->optional;
    output_end(f, print_line, files);
}

static enum status flush_lines(void)
{
    if (fflush(stdout) != 0 || ferror(stdout)) return fail(STATUS_CRASH, "The output cannot be written.");
    return STATUS_OK;
}

/* Forgets the files of tasks that were replaced. */
static void close_ended_files(struct job_files *files)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < files->n; i++) {
        if (files->v[i].ending)
            close_file(files, &files->v[i]);
        else
            files->v[n++] = files->v[i];
    }
    files->n = n;
}

/* Reads all files to their present end, one after another. */
static enum status read_files(struct job_files *files)
{
    enum status st = STATUS_OK;
    for (uint32_t i = 0; i < files->n; i++)
        for (bool more = true; more && !st;) st = read_on(files, &files->v[i], print_line, files, &more);
    close_ended_files(files);
    return st ? st : flush_lines();
}

static void report_times(struct job_files *files, const struct output *f)
{
    if (files->has_warned_of_times || (!f->lacks_times && !f->may_be_outside)) return;
    files->has_warned_of_times = true;
    if (f->lacks_times)
        warn("%sinstance %d, %s: no times are noted for its lines, so all are shown, at the start of their task",
             files->subject, f->instance, f->file);
    else
        warn(
            "%sinstance %d, %s: the times of some lines are noted only roughly, so they may be from outside the period",
            files->subject, f->instance, f->file);
}

static enum status read_for_merge(struct output *f, struct output_lines *to, void *files, bool *ret_more)
{
    enum status st = flush_lines();
    if (!st) st = read_on(files, f, output_lines_add, to, ret_more);
    report_times(files, f);
    return st;
}

static enum status merge_files(uint32_t n_files)
{
    struct merge_input *inputs = ARENA_ARRAY(&client.arena, struct merge_input, n_files), *in = inputs;
    for (struct job_files *files = jobs.v; files < jobs.v + jobs.n; files++)
        for (uint32_t i = 0; i < files->n; i++) *in++ = (struct merge_input){ .file = &files->v[i], .arg = files };

    enum status st = merge_by_time(inputs, n_files, read_for_merge, print_line);
    for (uint32_t i = 0; i < jobs.n; i++) close_ended_files(&jobs.v[i]);
    return st ? st : flush_lines();
}

/* ---- which jobs ---- */

void logs_add_job(const struct job_key *key, struct cluster *cluster, enum log_source source)
{
    for (const struct job_files *other = jobs.v; other && other < jobs.v + jobs.n; other++)
        if (other->cluster == cluster && job_key_eq(&other->key.job, &key->job) && !other->key.has_instances) return;

    struct job_files files = { .key = *key, .cluster = cluster, .source = source, .is_following = jobs.is_following };
    files.key.job = *(struct api_job_key *)thrift_clone(&api_job_key_desc, &key->job, &client.arena);
    if (!key->text) files.key.text = job_text(cluster->name, &key->job);
    files.subject = source == LOG_ONLY_KEY ? "" : textf("%s: ", files.key.text);
    jobs.v = client_grow(jobs.v, jobs.n, sizeof(files));
    jobs.v[jobs.n++] = files;
}

/* ---- all jobs ---- */

/* Returns the number of files. */
static uint32_t set_period(const struct output_range *period)
{
    uint32_t n = 0;
    for (uint32_t j = 0; j < jobs.n; j++)
        for (uint32_t i = 0; i < jobs.v[j].n; i++, n++) jobs.v[j].v[i].period = period;
    return n;
}

/* Prints the output that is there at the start. */
static enum status read_first(void)
{
    enum status st = STATUS_OK;
    for (uint32_t i = 0; !st && i < jobs.n; i++) {
        if (log_options.sidecar) st = proxy_check_release(jobs.v[i].cluster);
        if (!st) st = find_tasks(&jobs.v[i]);
    }

    struct output_range period = { log_options.since_ms, log_options.until_ms, MERGED_BYTES };
    uint32_t n_files = set_period(&period);
    if (!st && log_options.by_time && n_files) {
        period.response_bytes = MAX(MERGED_BYTES / n_files, LIMIT_SANDBOX_PIECE_BYTES);
        st = merge_files(n_files);
    }
    for (uint32_t i = 0; !st && !log_options.by_time && i < jobs.n; i++) st = read_files(&jobs.v[i]);
    (void)set_period(NULL);

    if (!st && jobs.n_cut)
        warn("only the end of %s is shown; --all and --since read further back", plural(jobs.n_cut, "file"));
    return st;
}

static bool any_is_active(void)
{
    for (uint32_t i = 0; i < jobs.n; i++)
        if (jobs.v[i].is_active) return true;
    return false;
}

static enum status follow(const struct log_selector *selector)
{
    enum status st = STATUS_OK;
    jobs.is_following = true;
    for (uint32_t i = 0; i < jobs.n; i++) {
        jobs.v[i].is_following = true;
        if (!jobs.v[i].has_any && jobs.v[i].is_active)
            warn("%s has not run yet; waiting for an instance to start", jobs.v[i].key.text);
    }

    int64_t looked_at = client_now_ms();
    for (struct wait w = { .pause_ms = LOOK_MS };
         !st && (selector->outlasts_tasks || any_is_active()) && wait_round(&w);) {
        bool looks = client_now_ms() - looked_at >= TASKS_MS;
        if (looks) {
            looked_at = client_now_ms();
            st = selector->select_new();
        }
        for (uint32_t i = 0; !st && i < jobs.n; i++) {
            if (looks) st = find_tasks(&jobs.v[i]);
            if (!st) st = read_files(&jobs.v[i]);
        }
        w.pause_ms = jobs.is_busy ? BUSY_LOOK_MS : LOOK_MS;
        jobs.is_busy = false;
    }
    return st;
}

static void warn_of_no_task(const struct job_files *files)
{
    /* Idle jobs are usual among these. */
    if (files->source == LOG_PAST_OF_SET || files->source == LOG_APPLICATION) return;

    if (log_options.previous)
        warn("%s has no previous run.", files->key.text);
    else if (log_options.since_ms)
        warn("%s has no task that ran in that time.", files->key.text);
    else
        warn("%s has not run yet.", files->key.text);
}

/* Returns the status of the command, which is `st` so far. */
static enum status close_job(struct job_files *files, enum status st)
{
    for (uint32_t i = 0; i < files->n; i++) close_file(files, &files->v[i]);
    free(files->v);
    arena_release(&files->past_arena);
    if (st) return st;

    if (!files->has_any && log_options.previous && must_have_tasks(files))
        return fail(STATUS_FAILED, "%s has no previous run.", files->key.text);
    if (!files->has_any) warn_of_no_task(files);
    if (files->n_unreadable) return fail(STATUS_FAILED, "Could not read %s.", plural(files->n_unreadable, "file"));
    return STATUS_OK;
}

enum status logs_run(const struct log_selector *selector)
{
    terminal_allow_raw_pipes();
    if (log_options.previous && log_options.follow)
        return usage_error(selector->verb, "--previous cannot be combined with --follow");
    if (log_options.all && log_options.tail >= 0)
        return usage_error(selector->verb, "--all cannot be combined with --tail");
    if (log_options.until_ms && (log_options.follow || log_options.tail >= 0))
        return usage_error(selector->verb, "--until cannot be combined with --follow or --tail");
    if (log_options.until_ms && log_options.until_ms < log_options.since_ms)
        return usage_error(selector->verb, "--until must not be earlier than --since");

    /* Alone, --until reads from the first task on. */
    if (log_options.until_ms && !log_options.since_ms) log_options.since_ms = 1;
    if (log_options.since_ms && log_options.tail < 0) log_options.all = true;

    enum status st = selector->select();
    if (!st) st = read_first();
    if (!st && log_options.follow) st = follow(selector);
    for (uint32_t i = 0; i < jobs.n; i++) st = close_job(&jobs.v[i], st);
    return st;
}
