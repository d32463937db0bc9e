#include "mesos/agent/output/growth.h"

#include "mesos/agent/output/disk_use.h"
#include "mesos/agent/output/paths.h"

#include "core/thrift/task_data.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>

/* A task that only logs is not what fills a disk. */
#define LEAST_GROWTH_BYTES MEGABYTE

struct surveyor {
    struct growth_survey *survey;
    const struct growth_survey *older, *newer;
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

/* NULL if the directory is gone. */
static struct part *measure(struct surveyor *s, const char *key, const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0) return NULL;
    struct disk_use use = { 0 };
    disk_use_add_layer(&use, path);

    const struct part *before = find_part(s->older, key);
    if (!before) before = find_part(s->newer, key);

    struct part *p = ARENA_NEW(&s->survey->arena, struct part);
    *p = (struct part){ .key = key, .device = st.st_dev, .bytes = use.file_bytes, .next = s->survey->parts };
    p->growth_bytes = before ? MAX(p->bytes - before->bytes, 0) : use.recent_bytes;
    return s->survey->parts = p;
}

static void add_own(struct surveyor *s, struct growing_task *t, const char *key, const char *path)
{
    struct part *p = find_part(s->survey, key) ? NULL : measure(s, key, path);
    if (p) p->task = t;
}

/* Of the tasks that can write a shared directory, its writer is the one that has written most. */
static void add_shared(struct surveyor *s, struct growing_task *t, const struct writable *w)
{
    /* Storage on another machine has a disk of its own, and is slow to measure. */
    struct stat st;
    if (stat(w->path, &st) != 0 || st.st_dev != s->work_device) return;

    struct part *p = find_part(s->survey, w->key);
    if (!p) p = measure(s, w->key, w->path);
    if (p && p->growth_bytes && (!p->task || t->newly_written_bytes > p->task->newly_written_bytes)) p->task = t;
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

    struct part *p = path ? measure(s, path, path) : NULL;
    if (!p) return;
    p->kind = PART_OF_VOLUME;
    p->task = t;
}

static int64_t written_before(const struct growth_survey *s, const char *container)
{
    const struct growing_task *t = s->tasks;
    while (t && strcmp(t->checkpoint.container, container) != 0) t = t->next;
    return t ? t->written_bytes : 0;
}

static void add_task(struct surveyor *s, struct growing_task *t, const char *work_dir)
{
    const char *container = t->checkpoint.container;
    const struct task_process *first = s->processes.v, *end = first + s->processes.n;
    for (const struct task_process *p = first; p < end; p++)
        if (str_eq(str_c(p->container), str_c(container))) t->written_bytes += p->written_bytes;
    t->newly_written_bytes = t->written_bytes - written_before(s->older, container);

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

void growth_survey_take(struct growth_survey *ret, const char *work_dir, const struct growth_survey *older,
                        const struct growth_survey *newer)
{
    *ret = (struct growth_survey){ 0 };
    struct stat st;
    if (stat(work_dir, &st) != 0) return;

    struct surveyor s = { ret, older, newer, task_processes_list(&ret->arena), st.st_dev };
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

void growth_survey_release(struct growth_survey *s)
{
    for (struct growing_task *t = s->tasks; t; t = t->next) checkpoint_release(&t->checkpoint);
    arena_release(&s->arena);
    *s = (struct growth_survey){ 0 };
}

/* ---------------- choosing ---------------- */

int64_t growth_beyond_sizes(const struct growth_survey *s, const struct growing_task *t, dev_t device)
{
    int64_t used[PART_KINDS] = { 0 }, growth[PART_KINDS] = { 0 };
    for (const struct part *p = s->parts; p; p = p->next) {
        if (p->task != t) continue;
        used[p->kind] += p->bytes;
        if (p->device == device) growth[p->kind] += p->growth_bytes;
    }

    const int64_t sizes[] = {
        [PART_OF_DISK] = t->checkpoint.disk_bytes, [PART_OF_VOLUME] = t->checkpoint.volume_bytes
    };
    int64_t beyond = 0;
    for (int kind = 0; kind < PART_KINDS; kind++)
        if (used[kind] > sizes[kind]) beyond += MIN(used[kind] - sizes[kind], growth[kind]);
    return beyond;
}

static bool is_database(const struct growing_task *t)
{
    return counts_as_database(t->checkpoint.volume_id != NULL, t->checkpoint.has_routes);
}

const struct growing_task *growth_choose_culprit(const struct growth_survey *s, dev_t device)
{
    const struct growing_task *culprit = NULL;
    int64_t most_bytes = 0;
    for (const struct growing_task *t = s->tasks; t; t = t->next) {
        /* A task within its sizes is never stopped. */
        int64_t bytes = growth_beyond_sizes(s, t, device);
        if (bytes < LEAST_GROWTH_BYTES) continue;

        /* A database comes last. */
        if (culprit && is_database(t) && !is_database(culprit)) continue;
        if (culprit && is_database(t) == is_database(culprit) && bytes <= most_bytes) continue;
        culprit = t;
        most_bytes = bytes;
    }
    return culprit;
}
