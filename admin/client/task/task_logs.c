/* aurora task logs */
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/verbs.h"
#include "core/base/alloc.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS 1000
/* How often to look for instances that were replaced. */
#define TASKS_MS 2000

static struct {
    struct job_key key;
    const char *file, *sidecar;
    int tail; /* -1: not given */
    bool follow, all, previous;
} o = { .tail = -1 };

static bool parse_lines(const char *text, void *to, struct buf *why)
{
    if (!parse_int(text, to, why)) return false;
    if (*(int *)to < 0) buf_addf(why, "must be at least 0");
    return *(int *)to >= 0;
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key, "the job, or some of its instances"),
    FLAG("follow", 'f', &o.follow, "follow new output, also across restarts"),
    FLAG("all", 'a', &o.all, "print the whole output (default: about the last 64 KiB)"),
    VALUE("tail", 'n', "N", parse_lines, &o.tail, "begin with the last N lines of each file"),
    VALUE("sidecar", 0, "NAME", parse_text, &o.sidecar, "the output of this sidecar"),
    FLAG("previous", 'p', &o.previous, "the run before the current one, for example after a crash"),
    VALUE("file", 0, "NAME", parse_text, &o.file, "a file in the sandbox, unfiltered: stderr has the executor's log"),
    OPTIONS_END,
};

/* The files that are read. Those of one task follow one another. */
static struct {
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
} files;

/* ---- lines ---- */

static bool is_stderr(const struct output *f)
{
    size_t n = strlen(f->file);
    return n >= 6 && strcmp(f->file + n - 6, "stderr") == 0;
}

/* What a task writes to its standard error goes to ours. */
static void print_line(const struct output *f, struct str line, void *arg)
{
    (void)arg;
    FILE *to = is_stderr(f) && !client.json ? stderr : stdout;
    struct buf out = { 0 };
    if (client.json) {
        buf_addf(&out, "{\"instance\":%d,\"file\":", f->instance);
        json_write_string(&out, str_c(f->file), JSON_PLAIN);
        buf_adds(&out, ",\"line\":");
        json_write_string(&out, line, JSON_PLAIN);
        buf_addc(&out, '}');
    } else {
        if (files.several) buf_addf(&out, "%d%s%s: ", f->instance, *f->name ? "/" : "", f->name);
        buf_add_str(&out, line);
    }
    buf_addc(&out, '\n');
    fwrite(out.data, 1, out.len, to);
    buf_release(&out);
}

/* ---- which tasks ---- */

struct find {
    struct cluster *cluster;
    struct str task_id;
    int32_t instance;
    bool optional;
};

static void add_file(const char *process, const char *file, void *arg)
{
    const struct find *f = arg;
    for (uint32_t i = 0; i < files.n; i++)
        if (str_eq(files.v[i].task_id, f->task_id) && strcmp(files.v[i].file, file) == 0) return;
    files.has_any = true;
    ARRAY_GROW(files.v, files.n + 1, files.cap);
    files.v[files.n++] = (struct output){ .cluster = f->cluster,
                                          .task_id = arena_str(&client.arena, f->task_id),
                                          .instance = f->instance,
                                          .file = arena_str(&client.arena, str_c(file)).p,
                                          .name = arena_str(&client.arena, str_c(process)).p,
                                          .raw = o.file != NULL,
                                          .optional = f->optional,
                                          .sidecar = o.sidecar,
                                          .next = o.all || files.is_following ? 0 : -1 };
}

static enum status add_task(struct cluster *c, const struct api_assigned_task *t, bool optional)
{
    struct find f = { c, t->task_id, t->instance_id, optional };
    if (!o.file) return outputs_find(c, f.task_id, o.sidecar, add_file, &f);
    add_file("", o.file, &f);
    return STATUS_OK;
}

/* Of the tasks of one instance, newest first, adds the first one that has a sandbox. */
static enum status add_instance(struct cluster *c, const struct api_scheduled_task *runs, uint32_t n, bool job_active)
{
    uint32_t i = o.previous ? 1 : 0;
    while (i < n && !task_has_sandbox(&runs[i])) i++;
    if (i == n) return STATUS_OK;
    const struct api_assigned_task *task = runs[i].assigned_task;

    if (i && !o.previous)
        warn("instance %d is %s; showing its last run", runs->assigned_task->instance_id,
             tenum_name(&api_schedule_status_enum, (int32_t)runs->status));
    if (runs->n_task_events && runs->task_events[runs->n_task_events - 1].timestamp < files.run_started_ms)
        warn("instance %d was not a part of the last run; showing an earlier run", runs->assigned_task->instance_id);
    bool was_removed = job_active && runs->status == API_SCHEDULE_STATUS_KILLED && !o.key.has_instances;
    return add_task(c, task, was_removed);
}

static int compare_ids(const void *a, const void *b)
{
    return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

/* Adds every task of one instance that has run since the last look, oldest first, however briefly it ran. Also the
 * known ones, because Thermos creates files whenever it starts or restarts a process. */
static enum status add_attempts(struct cluster *c, const struct api_scheduled_task *runs, uint32_t n)
{
    enum status st = STATUS_OK;
    while (n-- > 0 && !st) {
        const struct api_assigned_task *task = runs[n].assigned_task;
        if (!task_has_sandbox(&runs[n]) ||
            (files.n_past && bsearch(&task->task_id, files.past, files.n_past, sizeof(*files.past), compare_ids)))
            continue;
        st = add_task(c, task,
                      runs[n].status == API_SCHEDULE_STATUS_LOST || runs[n].status == API_SCHEDULE_STATUS_KILLED);
    }
    return st;
}

/* The files of a task that is terminal or deleted are read once more. */
static void note_past_tasks(const struct tasks *tasks)
{
    arena_release(&files.past_arena);
    files.past = ARENA_ARRAY(&files.past_arena, struct str, tasks->n + 1);
    struct str *active = files.past + tasks->n;
    files.n_past = 0;
    for (uint32_t i = 0; i < tasks->n; i++) {
        struct str *id = status_is_active(tasks->v[i].status) ? --active : &files.past[files.n_past++];
        *id = arena_str(&files.past_arena, tasks->v[i].assigned_task->task_id);
    }

    size_t n_active = tasks->n - files.n_past;
    qsort(files.past, files.n_past, sizeof(*files.past), compare_ids);
    qsort(active, n_active, sizeof(*active), compare_ids);
    for (uint32_t i = 0; i < files.n; i++)
        files.v[i].ending = !bsearch(&files.v[i].task_id, active, n_active, sizeof(*active), compare_ids);
}

/* Adds one task of each instance, and later those that follow. *ret_active: an instance is active. */
static enum status find_tasks(struct cluster *c, bool *ret_active)
{
    struct arena a = { 0 };
    struct tasks tasks;
    enum status st = tasks_of_job(c, &o.key, false, false, &a, &tasks);
    if (!st && tasks.n && !files.has_any) {
        const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &a);
        if (status && status->n_runs) files.run_started_ms = status->runs[0].started_ms;
    }

    *ret_active = false;
    for (uint32_t i = 0; !st && i < tasks.n; i++) *ret_active |= status_is_active(tasks.v[i].status);
    for (uint32_t i = 0, end = 0; !st && i < tasks.n; i = end) {
        while (end < tasks.n && tasks.v[end].assigned_task->instance_id == tasks.v[i].assigned_task->instance_id) end++;
        files.several |= i > 0;
        st = files.is_following ? add_attempts(c, tasks.v + i, end - i)
                                : add_instance(c, tasks.v + i, end - i, *ret_active);
    }
    if (!st) note_past_tasks(&tasks);

    if (!st && !tasks.n && !files.is_following)
        st = fail(STATUS_PARAMETER, "%s was not found, or has no such instances.", o.key.text);
    arena_release(&a);
    return st;
}

/* ---- reading ---- */

static enum status read_file(struct output *f)
{
    const char *before = f->error;
    enum status st = STATUS_OK;
    bool is_tail = o.tail >= 0 && f->next < 0;
    if (is_tail) st = output_read_last(f, (uint32_t)o.tail, print_line, NULL);
    for (bool more = !is_tail; more && !st;) st = output_read(f, print_line, NULL, &more);
    /* A file that does not exist yet must not lose its beginning. */
    if (f->error && f->next < 0 && strstr(f->error, "no such file")) f->next = 0;
    if (f->error && f->error != before) warn("instance %d, %s: %s", f->instance, f->file, f->error);
    return st;
}

static void close_file(struct output *f)
{
    files.n_unreadable += f->error && !f->optional;
    output_end(f, print_line, NULL);
}

/* Reads all files to their present end, and forgets those of tasks that were replaced. */
static enum status read_files(void)
{
    enum status st = STATUS_OK;
    uint32_t n = 0;
    for (uint32_t i = 0; i < files.n; i++) {
        if (!st) st = read_file(&files.v[i]);
        if (files.v[i].ending)
            close_file(&files.v[i]);
        else
            files.v[n++] = files.v[i];
    }
    files.n = n;
    fflush(stdout);
    return st;
}

static enum status run(void)
{
    struct cluster *c;
    bool active = false;
    int64_t looked_at = client_now_ms();
    terminal_allow_raw_pipes();
    if (o.previous && o.follow) return usage_error(&task_logs, "--previous cannot be combined with --follow");
    if (o.all && o.tail >= 0) return usage_error(&task_logs, "--all cannot be combined with --tail");
    enum status st = cluster_find(o.key.cluster, &c);
    if (!st && o.sidecar) st = proxy_check_release(c);
    if (!st) st = find_tasks(c, &active);
    if (!st) st = read_files();
    files.is_following = true;
    if (!st && !files.has_any && o.follow && active)
        warn("%s has not run yet; waiting for an instance to start", o.key.text);
    for (struct wait w = { .pause_ms = LOOK_MS }; !st && o.follow && active && wait_round(&w);) {
        if (client_now_ms() - looked_at >= TASKS_MS) {
            looked_at = client_now_ms();
            st = find_tasks(c, &active);
        }
        if (!st) st = read_files();
    }
    for (uint32_t i = 0; i < files.n; i++) close_file(&files.v[i]);
    if (!st && !files.has_any && o.previous) st = fail(STATUS_FAILED, "%s has no previous run.", o.key.text);
    if (!st && !files.has_any) warn("%s has not run yet.", o.key.text);
    if (!st && files.n_unreadable) st = fail(STATUS_FAILED, "Could not read %s.", plural(files.n_unreadable, "file"));
    free(files.v);
    arena_release(&files.past_arena);
    return st;
}

const struct verb task_logs = {
    .name = "logs",
    .summary = "Show the output of instances",
    .description =
        "Copies the stdout and stderr of the instances to its own. With several instances, each line begins with the "
        "instance number. The scheduler proxies the files, so the agents need not be reachable. An instance that is "
        "waiting to restart shows its last run. The exit status is 4 if output cannot be read.",
    .options = options,
    .run = run,
};
