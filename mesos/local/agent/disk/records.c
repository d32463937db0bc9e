#include "mesos/local/agent/disk/records.h"

#include "mesos/checkpoint.pb-c.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/streams.h"

#include "core/base/logline.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static void log_failure(const char *path)
{
    const char *why = strerror(errno);
    logline(LOG_ERROR, "checkpoint-failed", "path=%s error=%s", log_value(str_c(path)).text,
            log_value(str_c(why)).text);
}

static void append(struct str path, const void *message)
{
    if (!checkpoint_append(path.p, message)) log_failure(path.p);
}

/* Without its command, which may have secrets. */
static void record_executor(const struct run *run, const char *directory, struct arena *a)
{
    Mesos__ExecutorID id = MESOS__EXECUTOR_ID__INIT;
    id.value = (char *)task_executor_id(run->task);
    Mesos__ExecutorInfo info = MESOS__EXECUTOR_INFO__INIT;
    info.executor_id = &id;
    if (run->info->executor) {
        info.resources = run->info->executor->resources;
        info.n_resources = run->info->executor->n_resources;
    }
    append(arena_strf(a, "%s/executor.info", directory), &info);
}

char *records_begin(const struct run *run)
{
    struct arena a = { 0 };
    const struct task *t = run->task;
    const char *container = run->sandbox.parent ? task_parent_container_id(t) : run_container_id(run);
    assert(container);
    struct str directory = arena_strf(&a, "%s/meta/slaves/%s/frameworks/%s/executors/%s", run->config->work_dir,
                                      task_agent_id(t), task_framework_id(t), task_executor_id(t));

    Mesos__Checkpoint__Task task = MESOS__CHECKPOINT__TASK__INIT;
    task.name = run->info->name;
    task.task_id = run->info->task_id;
    task.resources = run->info->resources;
    task.n_resources = run->info->n_resources;
    task.labels = run->info->labels;
    if (run->info->executor) task.executor_id = run->info->executor->executor_id;
    append(arena_strf(&a, "%s/runs/%s/tasks/%s/task.info", directory.p, container, task_id(t)), &task);

    /* The first task of a group records the executor. */
    const char *latest = arena_textf(&a, "%s/runs/latest", directory.p);
    if (!str_eq(str_c(path_link_name(AT_FDCWD, latest, &a)), str_c(container))) {
        record_executor(run, directory.p, &a);
        unlink(latest);
        if (symlink(container, latest) != 0) log_failure(latest);
    }

    char *copy = xstrdup(directory.p);
    arena_release(&a);
    return copy;
}

const char *records_links_dir(const char *work_dir, struct arena *a)
{
    const char *path = arena_textf(a, "%s/output", work_dir);
    (void)mkdir(path, 0700);
    return path;
}

void records_link_output(const struct run *run)
{
    struct checkpoint c;
    struct streams streams = { 0 };
    if (checkpoint_read(run->config->work_dir, run->records, &c) == CHECKPOINT_READ)
        (void)streams_find(&streams, &c, records_links_dir(run->config->work_dir, &c.arena));
    streams_close(&streams);
    checkpoint_release(&c);
}

static void mark_terminated(const char *work_dir, const char *executor, struct arena *a)
{
    const char *sentinel = arena_textf(a, "%s/runs/latest/" CHECKPOINT_SENTINEL, executor);
    if (mknod(sentinel, S_IFREG | 0600, 0) != 0) return;

    /* As on an agent, the age of a sandbox counts from now. */
    const char *sandboxes = arena_textf(a, "%s%s", work_dir, executor + strlen(work_dir) + strlen("/meta"));
    (void)utimensat(AT_FDCWD, sandboxes, NULL, 0);
}

static void record_outcome(const struct run *run, struct arena *a)
{
    Mesos__TaskStatus status = MESOS__TASK_STATUS__INIT;
    status.task_id = run->info->task_id;
    status.state = run->outcome.state;
    status.has_reason = true;
    status.reason = (Mesos__TaskStatus__Reason)run->outcome.reason;

    Mesos__Checkpoint__Update update = MESOS__CHECKPOINT__UPDATE__INIT;
    update.status = &status;
    Mesos__Checkpoint__UpdateRecord record = MESOS__CHECKPOINT__UPDATE_RECORD__INIT;
    record.update = &update;
    append(arena_strf(a, "%s/runs/latest/tasks/%s/task.updates", run->records, status.task_id->value), &record);
}

void records_end(const struct run *run)
{
    struct arena a = { 0 };
    if (run->outcome.reason >= 0) record_outcome(run, &a);

    bool is_last = true;
    for (const struct run *other = runner_runs(run->r); other; other = other->next)
        if (other != run && run_has_executor(other, run->records)) is_last = false;
    if (is_last) mark_terminated(run->config->work_dir, run->records, &a);
    arena_release(&a);
}

void records_recover(struct runner *r)
{
    const char *work_dir = runner_config(r)->work_dir;
    struct arena a = { 0 };
    glob_t executors = path_glob(work_dir, CHECKPOINT_EXECUTORS "/*");
    for (size_t i = 0; i < executors.gl_pathc; i++) {
        const struct run *run = runner_runs(r);
        while (run && !run_has_executor(run, executors.gl_pathv[i])) run = run->next;
        if (!run) mark_terminated(work_dir, executors.gl_pathv[i], &a);
    }
    globfree(&executors);
    arena_release(&a);
}
