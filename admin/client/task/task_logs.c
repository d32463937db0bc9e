/* aurora task logs */
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/verbs.h"
#include "core/base/alloc.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS 1000
/* How often to look for instances that were replaced. */
#define TASKS_MS 5000

static struct {
    struct job_key key;
    const char *file;
    bool follow, all;
} o;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key, "the job, or some of its instances"),
    FLAG("follow", 'f', &o.follow, "go on with what is written from now on, also by instances that replace these"),
    FLAG("all", 'a', &o.all, "from the beginning; without it, about the last 64 KiB"),
    VALUE("file", 0, "NAME", parse_text, &o.file, "another file in the sandbox"),
    OPTIONS_END,
};

/* The files that are read. Those of one task follow one another. */
static struct {
    struct output *v;
    uint32_t n, cap;
    bool several; /* lines name the instance */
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
};

static void add_file(const char *process, const char *file, void *arg)
{
    const struct find *f = arg;
    ARRAY_GROW(files.v, files.n + 1, files.cap);
    files.v[files.n++] = (struct output){ .cluster = f->cluster,
                                          .task_id = f->task_id,
                                          .instance = f->instance,
                                          .file = file,
                                          .name = process,
                                          .next = o.all ? 0 : -1 };
}

/* Whether the task is being read, and so shall go on. */
static bool keep(struct str task_id)
{
    bool found = false;
    for (uint32_t i = 0; i < files.n; i++) {
        if (!str_eq(files.v[i].task_id, task_id)) continue;
        files.v[i].ending = false;
        found = true;
    }
    return found;
}

static enum status add_task(struct cluster *c, const struct api_assigned_task *t)
{
    struct find f = { c, arena_str(&client.arena, t->task_id), t->instance_id };
    if (!o.file) return outputs_find(c, f.task_id, add_file, &f);
    add_file("", o.file, &f);
    return STATUS_OK;
}

/* Adds the current task of each instance, or the last one if none is active. *ret_active: one of them is. */
static enum status find_tasks(struct cluster *c, bool *ret_active)
{
    struct arena a = { 0 };
    struct tasks tasks;
    enum status st = tasks_of_job(c, &o.key, false, false, &a, &tasks);
    int32_t last = -1;
    *ret_active = false;
    for (uint32_t i = 0; !st && i < files.n; i++) files.v[i].ending = true;
    for (uint32_t i = 0; !st && i < tasks.n; i++) {
        const struct api_assigned_task *t = tasks.v[i].assigned_task;
        *ret_active = *ret_active || status_is_active(tasks.v[i].status);
        if (t->instance_id == last) continue;
        files.several = files.several || last >= 0;
        last = t->instance_id;
        if (t->slave_host.n && !keep(t->task_id)) st = add_task(c, t);
    }
    if (!st && !tasks.n && !files.n)
        st = fail(STATUS_PARAMETER, "%s was not found, or has no such instances.", o.key.text);
    arena_release(&a);
    return st;
}

/* ---- reading ---- */

static enum status read_file(struct output *f)
{
    const char *before = f->error;
    enum status st = STATUS_OK;
    for (bool more = true; more && !st;) st = output_read(f, print_line, NULL, &more);
    if (f->error && f->error != before) warn("instance %d, %s: %s", f->instance, f->file, f->error);
    return st;
}

/* Reads all files to their present end, and forgets those of tasks that were replaced. */
static enum status read_files(void)
{
    enum status st = STATUS_OK;
    uint32_t n = 0;
    for (uint32_t i = 0; i < files.n; i++) {
        if (!st) st = read_file(&files.v[i]);
        if (files.v[i].ending)
            output_end(&files.v[i], print_line, NULL);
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
    enum status st = cluster_find(o.key.cluster, &c);
    if (!st) st = find_tasks(c, &active);
    if (!st) st = read_files();
    while (!st && o.follow && active) {
        client_sleep_ms(LOOK_MS);
        if (client_now_ms() - looked_at >= TASKS_MS) {
            looked_at = client_now_ms();
            st = find_tasks(c, &active);
        }
        if (!st) st = read_files();
    }
    for (uint32_t i = 0; i < files.n; i++) output_end(&files.v[i], print_line, NULL);
    free(files.v);
    return st;
}

const struct verb task_logs = {
    .name = "logs",
    .summary = "Show what instances write",
    .description = "Standard output and standard error of the instances go to those of this command. With several "
                   "instances, each line begins with the number of the instance. The scheduler passes the files on, so "
                   "that the agents need not be reachable.",
    .options = options,
    .run = run,
};
