/* aurora task logs */
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/task/dated_lines.h"
#include "admin/client/verbs.h"
#include "core/base/alloc.h"
#include "core/json/write.h"
#include "core/thrift/job_key.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define LOOK_MS 1000
/* While a task writes much, to stay ahead of trimming. */
#define BUSY_LOOK_MS 100
/* How often to look for instances that were replaced. */
#define TASKS_MS 2000

static struct {
    struct texts jobs;
    const char *file, *sidecar;
    int tail; /* -1: not given */
    bool follow, all, previous, by_time;
} o = { .tail = -1 };

/* With --by-time, the lines that are there at the start. */
static struct dated_lines held;

static bool parse_since(const char *text, void *to, struct buf *why)
{
    double seconds;
    if (!timeout_read(text, 0, 3650 * 86400, "of at most ten years", &seconds, why)) return false;
    *(int64_t *)to = (int64_t)(((double)time(NULL) - seconds) * 1e6);
    o.by_time = true;
    return true;
}

static bool parse_lines(const char *text, void *to, struct buf *why)
{
    if (!parse_int(text, to, why)) return false;
    if (*(int *)to < 0) buf_addf(why, "must be at least 0");
    return *(int *)to >= 0;
}

static const struct option options[] = {
    SEVERAL_ARGUMENTS("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_texts, &o.jobs,
                      "a job, or some of its instances; also a job file, or ROLE/ENV or a pattern as in 'job list'"),
    FLAG("follow", 'f', &o.follow, "follow new output, also across restarts"),
    FLAG("all", 'a', &o.all, "print the whole output (default: about the last 64 KiB)"),
    VALUE("tail", 'n', "N", parse_lines, &o.tail, "begin with the last N lines of each file"),
    FLAG("by-time", 0, &o.by_time, "merge the files by the times that their lines begin with"),
    VALUE("since", 0, "TIME", parse_since, &held.since_us,
          "the same, without the lines that are older than this, such as 10m"),
    VALUE("sidecar", 0, "NAME", parse_text, &o.sidecar, "the output of this sidecar"),
    FLAG("previous", 'p', &o.previous, "the run before the current one, for example after a crash"),
    VALUE("file", 0, "NAME", parse_text, &o.file, "a file in the sandbox, unfiltered: stderr has the executor's log"),
    OPTIONS_END,
};

/* The files of one job that are read. Those of one task follow one another. */
struct job_files {
    struct job_key key;
    struct cluster *cluster;
    const char *subject; /* begins its warnings */
    bool is_active;
    bool may_lack_tasks; /* a pattern or a file has selected it */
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
    uint32_t n, cap;
    bool are_named; /* lines name the job, because the command line may select several */
    bool is_busy;   /* in this round, a file had more than one piece */
} jobs;

/* ---- lines ---- */

static bool is_stderr(const struct output *f)
{
    size_t n = strlen(f->file);
    return n >= 6 && strcmp(f->file + n - 6, "stderr") == 0;
}

/* What a task writes to its standard error goes to ours. */
static void print_line(const struct output *f, struct str line, void *arg)
{
    const struct job_files *files = arg;
    FILE *to = is_stderr(f) && !client.json ? stderr : stdout;
    struct buf out = { 0 };
    if (client.json) {
        buf_addf(&out, "{\"instance\":%d,\"file\":", f->instance);
        json_write_string(&out, str_c(f->file), JSON_PLAIN);
        buf_adds(&out, ",\"line\":");
        json_write_string(&out, line, JSON_PLAIN);
        if (jobs.are_named) json_add_string_field(&out, "job", str_c(files->key.text));
        buf_addc(&out, '}');
    } else {
        const struct api_job_key *job = &files->key.job;
        if (jobs.are_named) buf_addf(&out, "%s/%s/%s/", job->role.p, job->environment.p, job->name.p);
        if (jobs.are_named || files->several) buf_addf(&out, "%d%s%s: ", f->instance, *f->name ? "/" : "", f->name);
        buf_add_str(&out, line);
    }
    buf_addc(&out, '\n');
    if (o.by_time && !files->is_following)
        dated_lines_add(&held, line, (struct str){ buf_cstr(&out), (uint32_t)out.len }, to == stderr);
    else
        fwrite(out.data, 1, out.len, to);
    buf_release(&out);
}

/* ---- which tasks ---- */

struct find {
    struct job_files *files;
    struct str task_id;
    int32_t instance;
    bool optional;
};

static void add_file(const char *process, const char *file, void *arg)
{
    const struct find *f = arg;
    struct job_files *files = f->files;
    for (uint32_t i = 0; i < files->n; i++)
        if (str_eq(files->v[i].task_id, f->task_id) && strcmp(files->v[i].file, file) == 0) return;
    files->has_any = true;
    ARRAY_GROW(files->v, files->n + 1, files->cap);
    files->v[files->n++] = (struct output){ .cluster = files->cluster,
                                            .task_id = arena_str(&client.arena, f->task_id),
                                            .instance = f->instance,
                                            .file = arena_str(&client.arena, str_c(file)).p,
                                            .name = arena_str(&client.arena, str_c(process)).p,
                                            .raw = o.file != NULL,
                                            .optional = f->optional,
                                            .sidecar = o.sidecar,
                                            .next = o.all || files->is_following ? 0 : -1 };
}

static enum status add_task(struct job_files *files, const struct api_assigned_task *t, bool optional)
{
    struct find f = { files, t->task_id, t->instance_id, optional };
    if (!o.file) return outputs_find(files->cluster, f.task_id, o.sidecar, add_file, &f);
    add_file("", o.file, &f);
    return STATUS_OK;
}

/* Of the tasks of one instance, newest first, adds the first one that has a sandbox. */
static enum status add_instance(struct job_files *files, const struct api_scheduled_task *runs, uint32_t n,
                                bool job_active)
{
    uint32_t i = o.previous ? 1 : 0;
    while (i < n && !task_has_sandbox(&runs[i])) i++;
    if (i == n) return STATUS_OK;
    const struct api_assigned_task *task = runs[i].assigned_task;

    if (i && !o.previous)
        warn("%sinstance %d is %s; showing its last run", files->subject, runs->assigned_task->instance_id,
             tenum_name(&api_schedule_status_enum, (int32_t)runs->status));
    if (runs->n_task_events && runs->task_events[runs->n_task_events - 1].timestamp < files->run_started_ms)
        warn("%sinstance %d was not a part of the last run; showing an earlier run", files->subject,
             runs->assigned_task->instance_id);
    bool was_removed = job_active && runs->status == API_SCHEDULE_STATUS_KILLED && !files->key.has_instances;
    return add_task(files, task, was_removed);
}

static int compare_ids(const void *a, const void *b)
{
    return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

/* Adds every task of one instance that has run since the last look, oldest first, however briefly it ran. Also the
 * known ones, because Thermos creates files whenever it starts or restarts a process. */
static enum status add_attempts(struct job_files *files, const struct api_scheduled_task *runs, uint32_t n)
{
    enum status st = STATUS_OK;
    while (n-- > 0 && !st) {
        const struct api_assigned_task *task = runs[n].assigned_task;
        if (!task_has_sandbox(&runs[n]) ||
            (files->n_past && bsearch(&task->task_id, files->past, files->n_past, sizeof(*files->past), compare_ids)))
            continue;
        st = add_task(files, task,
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
    qsort(files->past, files->n_past, sizeof(*files->past), compare_ids);
    qsort(active, n_active, sizeof(*active), compare_ids);
    for (uint32_t i = 0; i < files->n; i++)
        files->v[i].ending = !bsearch(&files->v[i].task_id, active, n_active, sizeof(*active), compare_ids);
}

/* Adds one task of each instance, and later those that follow. */
static enum status find_tasks(struct job_files *files)
{
    struct arena a = { 0 };
    struct tasks tasks;
    enum status st = tasks_of_job(files->cluster, &files->key, false, false, &a, &tasks);
    if (!st && tasks.n && !files->has_any) {
        const struct api_job_status_result *status = diagnosis_fetch(files->cluster, &files->key, &a);
        if (status && status->n_runs) files->run_started_ms = status->runs[0].started_ms;
    }

    files->is_active = false;
    for (uint32_t i = 0; !st && i < tasks.n; i++) files->is_active |= status_is_active(tasks.v[i].status);
    for (uint32_t i = 0, end = 0; !st && i < tasks.n; i = end) {
        while (end < tasks.n && tasks.v[end].assigned_task->instance_id == tasks.v[i].assigned_task->instance_id) end++;
        files->several |= i > 0;
        st = files->is_following ? add_attempts(files, tasks.v + i, end - i)
                                 : add_instance(files, tasks.v + i, end - i, files->is_active);
    }
    if (!st) note_past_tasks(files, &tasks);

    if (!st && !tasks.n && !files->is_following && !files->may_lack_tasks)
        st = fail(STATUS_PARAMETER, "%s was not found, or has no such instances.", files->key.text);
    arena_release(&a);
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

static enum status read_file(struct job_files *files, struct output *f)
{
    const char *before = f->error;
    enum status st = STATUS_OK;
    bool is_tail = o.tail >= 0 && f->next < 0;
    if (is_tail) st = output_read_last(f, (uint32_t)o.tail, print_line, files);
    report_removed(files, f);
    for (bool more = !is_tail; more && !st;) {
        st = output_read(f, print_line, files, &more);
        report_removed(files, f);
        jobs.is_busy |= more;
    }

    /* A file that does not exist yet must not lose its beginning. */
    if (f->error && f->next < 0 && strstr(f->error, "no such file")) f->next = 0;
    if (f->error && f->error != before) warn("%sinstance %d, %s: %s", files->subject, f->instance, f->file, f->error);
    return st;
}

static void close_file(struct job_files *files, struct output *f)
{
    files->n_unreadable += f->error && !f->optional;
    output_end(f, print_line, files);
}

/* Reads all files to their present end, and forgets those of tasks that were replaced. */
static enum status read_files(struct job_files *files)
{
    enum status st = STATUS_OK;
    uint32_t n = 0;
    for (uint32_t i = 0; i < files->n; i++) {
        if (!st) st = read_file(files, &files->v[i]);

        /* An unfinished last line is sorted too. */
        if (files->v[i].ending || (o.by_time && !o.follow))
            close_file(files, &files->v[i]);
        else
            files->v[n++] = files->v[i];
        if (o.by_time && !files->is_following && !dated_lines_end_file(&held))
            warn("%sinstance %d, %s: its lines have no times, so all are shown, before the others", files->subject,
                 files->v[i].instance, files->v[i].file);
    }
    files->n = n;
    fflush(stdout);
    if (!st && ferror(stdout)) return fail(STATUS_CRASH, "The output cannot be written.");
    return st;
}

/* ---- which jobs ---- */

static void add_job(struct job_key key, struct cluster *cluster, bool may_lack_tasks)
{
    for (const struct job_files *other = jobs.v; other && other < jobs.v + jobs.n; other++)
        if (other->cluster == cluster && job_key_eq(&other->key.job, &key.job) && !other->key.has_instances) return;

    jobs.are_named = may_lack_tasks || o.jobs.n > 1;
    const char *subject = jobs.are_named ? arena_strf(&client.arena, "%s: ", key.text).p : "";
    ARRAY_GROW(jobs.v, jobs.n + 1, jobs.cap);
    jobs.v[jobs.n++] = (struct job_files){ key, cluster, subject, .may_lack_tasks = may_lack_tasks };
}

static enum status select_key(struct job_key key, bool may_lack_tasks)
{
    struct cluster *cluster;
    enum status st = cluster_find(key.cluster, &cluster);
    if (!st) add_job(key, cluster, may_lack_tasks);
    return st;
}

static enum status select_file(const char *path)
{
    struct jobs all;
    struct job_key *keys;
    enum status st = jobfile_select(path, &(struct job_key){ 0 }, &all, &keys);
    for (uint32_t i = 0; !st && i < all.n; i++) st = select_key(keys[i], true);
    return st;
}

static enum status select_pattern(const char *text, const struct job_pattern *pattern)
{
    struct job_list found;
    enum status st = jobs_that_fit(pattern, &found);
    if (!st && !found.n) return fail(STATUS_PARAMETER, "No job matches %s.", text);
    for (uint32_t i = 0; !st && i < found.n; i++)
        add_job((struct job_key){ .job = found.v[i].key, .text = found.v[i].text }, found.v[i].cluster, true);
    return st;
}

static enum status select_jobs(const char *text)
{
    struct job_key key = { 0 };
    struct job_pattern pattern;
    struct buf not_a_key = { 0 }, unused = { 0 };
    bool is_key = parse_instances_key(text, &key, &not_a_key);

    enum status st;
    if (jobfile_is_meant(text, is_key))
        st = select_file(text);
    else if (is_key)
        st = select_key(key, false);
    else if (strchr(text, '/') && parse_job_pattern(text, &pattern, &unused) && !pattern.single)
        st = select_pattern(text, &pattern);
    else
        st = usage_error(&task_logs, "%s", buf_cstr(&not_a_key));
    buf_release(&not_a_key);
    buf_release(&unused);
    return st;
}

/* ---- all jobs ---- */

static enum status read_first(struct job_files *files)
{
    enum status st = o.sidecar ? proxy_check_release(files->cluster) : STATUS_OK;
    if (!st) st = find_tasks(files);
    if (!st) st = read_files(files);
    files->is_following = true;
    if (!st && !files->has_any && o.follow && files->is_active)
        warn("%s has not run yet; waiting for an instance to start", files->key.text);
    return st;
}

static bool any_is_active(void)
{
    for (uint32_t i = 0; i < jobs.n; i++)
        if (jobs.v[i].is_active) return true;
    return false;
}

static enum status follow(void)
{
    enum status st = STATUS_OK;
    int64_t looked_at = client_now_ms();
    for (struct wait w = { .pause_ms = LOOK_MS }; !st && any_is_active() && wait_round(&w);) {
        bool looks = client_now_ms() - looked_at >= TASKS_MS;
        if (looks) looked_at = client_now_ms();
        for (uint32_t i = 0; !st && i < jobs.n; i++) {
            if (looks) st = find_tasks(&jobs.v[i]);
            if (!st) st = read_files(&jobs.v[i]);
        }
        w.pause_ms = jobs.is_busy ? BUSY_LOOK_MS : LOOK_MS;
        jobs.is_busy = false;
    }
    return st;
}

/* Returns the status of the command, which is `st` so far. */
static enum status close_job(struct job_files *files, enum status st)
{
    for (uint32_t i = 0; i < files->n; i++) close_file(files, &files->v[i]);
    free(files->v);
    arena_release(&files->past_arena);
    if (st) return st;

    if (!files->has_any && o.previous && !files->may_lack_tasks)
        return fail(STATUS_FAILED, "%s has no previous run.", files->key.text);
    if (!files->has_any) warn("%s has %s.", files->key.text, o.previous ? "no previous run" : "not run yet");
    if (files->n_unreadable) return fail(STATUS_FAILED, "Could not read %s.", plural(files->n_unreadable, "file"));
    return STATUS_OK;
}

static enum status run(void)
{
    terminal_allow_raw_pipes();
    if (o.previous && o.follow) return usage_error(&task_logs, "--previous cannot be combined with --follow");
    if (o.all && o.tail >= 0) return usage_error(&task_logs, "--all cannot be combined with --tail");
    if (held.since_us && o.tail < 0) o.all = true;

    enum status st = STATUS_OK;
    for (uint32_t i = 0; !st && i < o.jobs.n; i++) st = select_jobs(o.jobs.v[i]);
    for (uint32_t i = 0; !st && i < jobs.n; i++) st = read_first(&jobs.v[i]);
    if (!st && o.by_time) st = dated_lines_print(&held);
    if (!st && o.follow) st = follow();
    for (uint32_t i = 0; i < jobs.n; i++) st = close_job(&jobs.v[i], st);
    free(jobs.v);
    return st;
}

const struct verb task_logs = {
    .name = "logs",
    .summary = "Show the output of instances",
    .description =
        "Copies the stdout and stderr of the instances to its own. With several instances, each line begins with the "
        "instance number; with several jobs, with the key. The scheduler proxies the files, so the agents need not be "
        "reachable. An instance that is "
        "waiting to restart shows its last run. The exit status is 4 if output cannot be read.",
    .options = options,
    .run = run,
};
