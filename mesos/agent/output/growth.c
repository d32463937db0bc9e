#include "mesos/agent/output/growth.h"

#include "mesos/agent/output/disk_use.h"

#include <assert.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>

/* A task that only logs is not what fills a disk. */
#define LEAST_GROWTH_BYTES MEGABYTE

enum {
    TOLERATED_PARTS = 10, /* a task may grow by a tenth of the reserve */
    URGENT_PARTS = 2,     /* unless only half of it is left */
};

struct surveyor {
    struct growth_survey *survey;
    struct growth_past past;
    struct task_processes processes;
    dev_t work_device;
};

/* ---------------- measuring ---------------- */

static struct part *find_part(const struct growth_survey *s, const char *key)
{
    struct part *p = s->parts;
    while (p && strcmp(p->key, key) != 0) p = p->next;
    return p;
}

static struct part *find_part_of_task(const struct growth_survey *s, const char *key, const struct growing_task *t)
{
    for (struct part *p = s->parts; p; p = p->next)
        if (strcmp(p->key, key) == 0 && strcmp(p->task->checkpoint.container, t->checkpoint.container) == 0) return p;
    return NULL;
}

/* False if the directory is gone. */
static bool measure(const struct surveyor *s, const char *key, const char *path, struct part *ret)
{
    struct stat st;
    if (stat(path, &st) != 0) return false;
    struct disk_use use = { .recent_since = s->past.since };
    disk_use_add_layer(&use, path);
    *ret = (struct part){ .key = key, .device = st.st_dev, .bytes = use.file_bytes };

    const struct part *previous = find_part(s->past.previous, key);
    if (previous) {
        ret->step_bytes = ret->bytes - previous->bytes;
        return true;
    }

    /* It has grown by no more than the files that have changed, nor by more than since the baseline. */
    const struct part *baseline = find_part(s->past.baseline, key);
    ret->is_estimated = true;
    ret->step_bytes = use.recent_bytes;
    if (baseline) ret->step_bytes = MIN(ret->step_bytes, MAX(ret->bytes - baseline->bytes, 0));
    return true;
}

static void add_part(struct surveyor *s, struct growing_task *t, enum part_kind kind, struct part measured)
{
    const struct part *previous = find_part_of_task(s->past.previous, measured.key, t);
    measured.kind = kind;
    measured.growth_bytes = previous ? previous->growth_bytes : 0;
    measured.task = t;
    measured.next = s->survey->parts;
    s->survey->parts = ARENA_COPY(&s->survey->arena, &measured);
}

static void add_own(struct surveyor *s, struct growing_task *t, const char *key, const char *path)
{
    struct part measured;
    if (!find_part(s->survey, key) && measure(s, key, path, &measured)) add_part(s, t, PART_OWN, measured);
}

static void add_shared(struct surveyor *s, struct growing_task *t, const struct writable *w)
{
    /* Storage on another machine has a disk of its own, and is slow to measure. */
    struct stat st;
    if (stat(w->path, &st) != 0 || st.st_dev != s->work_device) return;
    if (find_part_of_task(s->survey, w->key, t)) return;

    /* Of the tasks that can write the directory, the step belongs to the one that has written most meanwhile. */
    struct part *writer = NULL;
    for (struct part *p = s->survey->parts; p; p = p->next)
        if (strcmp(p->key, w->key) == 0 && (!writer || p->step_bytes)) writer = p;

    struct part measured;
    if (writer) {
        measured = *writer;
        if (t->newly_written_bytes > writer->task->newly_written_bytes)
            writer->step_bytes = 0;
        else
            measured.step_bytes = 0;
    } else if (!measure(s, w->key, w->path, &measured)) {
        return;
    }
    add_part(s, t, PART_SHARED, measured);
}

static void add_mounts(struct surveyor *s, struct growing_task *t, const struct task_process *process)
{
    struct buf list = { 0 };
    process_list_writable(process->pid, &list, &s->survey->arena);
    const struct writable *all = (const struct writable *)list.data;
    for (size_t i = 0; i < list.len / sizeof(*all); i++) {
        /* Any other process has the mounts of the host. */
        if (all[i].kind == WRITABLE_OWN && !process->is_in_image) continue;
        if (all[i].kind == WRITABLE_OWN) add_own(s, t, all[i].key, all[i].path);
        if (all[i].kind == WRITABLE_SHARED) add_shared(s, t, &all[i]);
        if (all[i].engine_directory) s->survey->engine_directory = all[i].engine_directory;
    }
    buf_release(&list);
}

static void add_volume(struct surveyor *s, struct growing_task *t, const char *work_dir)
{
    struct arena *a = &s->survey->arena;
    glob_t found = path_glob_volumes(work_dir, t->checkpoint.volume_id);
    const char *path = found.gl_pathc ? arena_str(a, str_c(found.gl_pathv[0])).p : NULL;
    globfree(&found);

    struct part measured;
    if (path && measure(s, path, path, &measured)) add_part(s, t, PART_VOLUME, measured);
}

static const struct growing_task *find_task(const struct growth_survey *s, const char *container)
{
    const struct growing_task *t = s->tasks;
    while (t && strcmp(t->checkpoint.container, container) != 0) t = t->next;
    return t;
}

static void add_task(struct surveyor *s, struct growing_task *t, const char *work_dir)
{
    const char *container = t->checkpoint.container;
    const struct task_process *first = s->processes.v, *end = first + s->processes.n;
    for (const struct task_process *p = first; p < end; p++)
        if (str_eq(str_c(p->container), str_c(container))) t->written_bytes += p->written_bytes;

    const struct growing_task *before = find_task(s->past.previous, container);
    if (!before) before = find_task(s->past.baseline, container);
    t->newly_written_bytes = t->written_bytes - (before ? before->written_bytes : 0);

    add_own(s, t, t->checkpoint.sandbox, t->checkpoint.sandbox);
    if (t->checkpoint.volume_id) add_volume(s, t, work_dir);

    const char *last_mounts = NULL;
    for (const struct task_process *p = first; p < end; p++) {
        if (!str_eq(str_c(p->container), str_c(container))) continue;
        struct arena *a = &s->survey->arena;
        const char *mounts = path_link_name(AT_FDCWD, arena_textf(a, "/proc/%d/ns/mnt", (int)p->pid), a);
        if (!str_eq(str_c(mounts), str_c(last_mounts))) add_mounts(s, t, p);
        last_mounts = mounts;
    }
}

void growth_survey_take(struct growth_survey *ret, const char *work_dir, struct growth_past past)
{
    *ret = (struct growth_survey){ 0 };
    struct stat st;
    if (stat(work_dir, &st) != 0) return;

    struct surveyor s = { ret, past, task_processes_list(&ret->arena), st.st_dev };
    glob_t executors = path_glob(work_dir, CHECKPOINT_EXECUTORS "/*");
    for (size_t i = 0; i < executors.gl_pathc; i++) {
        if (checkpoint_has_terminated(work_dir, executors.gl_pathv[i])) continue;
        struct growing_task *t = ARENA_NEW(&ret->arena, struct growing_task);
        if (checkpoint_read(work_dir, executors.gl_pathv[i], &t->checkpoint) != CHECKPOINT_READ) {
            checkpoint_release(&t->checkpoint);
            continue;
        }
        t->next = ret->tasks;
        ret->tasks = t;
        add_task(&s, t, work_dir);
    }
    globfree(&executors);
}

void growth_survey_count(struct growth_survey *s, dev_t device, int64_t lost_bytes)
{
    assert(lost_bytes >= 0);
    int64_t estimated_bytes = 0;
    for (const struct part *p = s->parts; p; p = p->next)
        if (p->device == device && p->is_estimated) estimated_bytes += p->step_bytes;
    double share = estimated_bytes > lost_bytes ? (double)lost_bytes / (double)estimated_bytes : 1;

    for (struct part *p = s->parts; p; p = p->next) {
        if (p->device != device) continue;
        p->growth_bytes += p->is_estimated ? (int64_t)((double)p->step_bytes * share) : p->step_bytes;
    }
}

void growth_survey_release(struct growth_survey *s)
{
    for (struct growing_task *t = s->tasks; t; t = t->next) checkpoint_release(&t->checkpoint);
    arena_release(&s->arena);
    *s = (struct growth_survey){ 0 };
}

/* ---------------- choosing ---------------- */

int64_t growth_beyond_sizes(const struct growth_survey *s, const struct growing_task *t)
{
    struct {
        int64_t bytes, growth_bytes;
    } disk = { 0 }, volume = { 0 }, *use;
    for (const struct part *p = s->parts; p; p = p->next) {
        /* A shared directory counts only for the tasks that have made it grow. */
        if (p->task != t || (p->kind == PART_SHARED && p->growth_bytes <= 0)) continue;
        use = p->kind == PART_VOLUME ? &volume : &disk;
        use->bytes += p->bytes;
        use->growth_bytes += p->growth_bytes;
    }

    int64_t bytes = 0;
    if (disk.bytes > t->checkpoint.disk_bytes) bytes += disk.growth_bytes;
    if (volume.bytes > t->checkpoint.volume_bytes) bytes += volume.growth_bytes;
    return bytes;
}

const struct growing_task *growth_choose_culprit(const struct growth_survey *s, struct shortage shortage)
{
    assert(shortage.left_bytes <= shortage.space.reserve_bytes);
    const struct growing_task *first = NULL;
    int64_t most_bytes = 0;
    for (const struct growing_task *t = s->tasks; t; t = t->next) {
        int64_t bytes = growth_beyond_sizes(s, t);
        if (bytes <= most_bytes) continue;
        first = t;
        most_bytes = bytes;
    }

    /* A task within its sizes is never stopped. */
    if (most_bytes < LEAST_GROWTH_BYTES) return NULL;

    if (shortage.space.free_bytes <= shortage.left_bytes / URGENT_PARTS) return first;

    /* The files of a stopped task may keep the disk short. Other jobs are stopped for that only when it is urgent. */
    if (shortage.stopped_job.n && !str_eq(shortage.stopped_job, first->checkpoint.job)) return NULL;

    return most_bytes >= shortage.space.reserve_bytes / TOLERATED_PARTS ? first : NULL;
}
