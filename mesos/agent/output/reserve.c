#include "mesos/agent/output/reserve.h"

#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/streams.h"

#include "core/base/logline.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* While the free space moves less, the last survey still tells what the tasks had. */
#define BASELINE_BYTES (16 * MEGABYTE)

enum {
    BASELINE_PAUSE_MS = 30 * 1000,
    BASELINE_CORE_PARTS = 500,
    SHORTAGE_PAUSE_MS = 200,
    SHORTAGE_CORE_PARTS = 4,
    FORESIGHT_MS = 1000,
    CALM_MS = 5000,        /* a shortage ends when the disk has not been short for this long */
    CLOCK_MARGIN_SECS = 1, /* a file's time is that of the beginning of a write */
    UNWATCHED_SECS = 60,   /* a disk that is short at the first look counts as having become so this long ago */
    RELEASE_SECS = 3,      /* in which an agent reports a task's end, and mesos-local removes its container */
    NOTICE_MS = 15 * 60 * 1000,
};

/* ---------------- the chore ---------------- */

/* The executor of a container must survive, to report its end. Returns whether any process was found. */
static bool kill_task(const struct checkpoint *c, bool *ret_has_image)
{
    struct arena a = { 0 };
    struct task_processes all = task_processes_list(&a);
    bool is_found = false;
    *ret_has_image = false;
    for (const struct task_process *p = all.v; p < all.v + all.n; p++)
        *ret_has_image |= p->is_in_image && strcmp(p->container, c->container) == 0;
    for (const struct task_process *p = all.v; p < all.v + all.n; p++)
        if (str_eq(str_c(p->container), str_c(c->container)) && p->is_in_image == *ret_has_image)
            is_found |= kill(p->pid, SIGKILL) == 0;
    arena_release(&a);
    return is_found;
}

/* An agent would keep the container, and so its files, for hours. */
static void remove_container(const struct output_settings *s, const struct checkpoint *c)
{
    struct arena a = { 0 };
    const char *host = arena_textf(&a, "unix://%s", s->docker_socket);
    const char *words[] = { s->docker, "-H", host, "rm", "-f", "-v", arena_textf(&a, "mesos-%s", c->container), NULL };
    pid_t pid;
    if (posix_spawn(&pid, s->docker, NULL, NULL, (char *const *)words, environ) == 0) (void)waitpid(pid, NULL, 0);
    arena_release(&a);
}

static void tell_task(const struct reserve_guard *g, const struct checkpoint *c, long long mb)
{
    struct streams streams = { 0 };
    (void)streams_find(&streams, c, g->settings->links_dir);
    const struct stream *errors = streams_of_task(&streams, c->main_task, "stderr");
    int fd = errors ? stream_open(errors, O_WRONLY | O_APPEND) : -1;
    if (fd >= 0) {
        dprintf(fd,
                "\naurora: killed because the disk is nearly full: this task has grown by %lld MB beyond its sizes.\n",
                mb);
        close(fd);
    }
    streams_close(&streams);
}

static void survey_again(const struct reserve_guard *g, struct growth_count *count, struct growth_survey *ret)
{
    struct growth_past past = { &count->survey, &g->baseline, count->since - CLOCK_MARGIN_SECS };
    count->since = time(NULL);
    growth_survey_take(ret, g->settings->work_dir, past);
    growth_survey_release(&count->survey);
}

/* What has cost one task its life must not count against its successor, or against a second task. */
static void count_anew(const struct reserve_guard *g, struct growth_count *count, struct str stopped_job)
{
    struct growth_survey now;
    survey_again(g, count, &now);
    count->survey = now;

    count->free_bytes = count->left_bytes = disk_space_of(count->path).free_bytes;
    free(count->stopped_job);
    count->stopped_job = xstrdup(stopped_job.p);
}

static void report_stop(struct reserve_guard *g, const struct checkpoint *c, long long mb)
{
    logline(LOG_WARN, "task-stopped-for-disk", "task=%s growth_mb=%lld", log_value(str_c(c->main_task)).text, mb);
    (void)snprintf(g->next_notice, sizeof(g->next_notice),
                   "The disk has reached its reserve, so a task of %s was killed. It had grown by %lld MB beyond its "
                   "sizes. Make it write less, or free disk space.",
                   log_value(c->job).text, mb);
    tell_task(g, c, mb);
}

static void survey_shortage(void *guard)
{
    struct reserve_guard *g = guard;
    struct growth_count *count = &g->short_disk->count;
    struct growth_survey now;
    survey_again(g, count, &now);

    struct disk_space space = disk_space_of(count->path);
    growth_survey_count(&now, count->device, MAX(count->free_bytes - space.free_bytes, 0));
    count->free_bytes = space.free_bytes;

    /* The files of a stopped task may be removed later. */
    count->left_bytes = MIN(MAX(count->left_bytes, space.free_bytes), space.reserve_bytes);

    const struct growing_task *t =
        growth_choose_culprit(&now, (struct shortage){ space, str_c(count->stopped_job), count->left_bytes });
    bool has_image;
    if (!t || !kill_task(&t->checkpoint, &has_image)) {
        count->survey = now;
        return;
    }

    report_stop(g, &t->checkpoint, growth_beyond_sizes(&now, t) / MEGABYTE);
    count_anew(g, count, t->checkpoint.job);
    (void)sleep(RELEASE_SECS);
    if (has_image && g->settings->docker) remove_container(g->settings, &t->checkpoint);
    growth_survey_release(&now);
}

static void survey_baseline(void *guard)
{
    static const struct growth_survey none;
    struct reserve_guard *g = guard;
    growth_survey_take(&g->next_baseline, g->settings->work_dir, (struct growth_past){ &none, &none, 0 });
}

/* ---------------- when it is due ---------------- */

static void note_engine(struct reserve_guard *g, const char *directory)
{
    struct stat work, engine;
    if (!directory || stat(g->settings->work_dir, &work) != 0 || stat(directory, &engine) != 0) return;
    (void)snprintf(g->engine_directory, sizeof(g->engine_directory), "%s", directory);
    g->engine_has_own_disk = engine.st_dev != work.st_dev;
}

static void collect_baseline(struct reserve_guard *g)
{
    note_engine(g, g->next_baseline.engine_directory);

    /* It may already have what has made a disk short. */
    for (const struct guarded_disk *d = g->disks; d < g->disks + GUARDED_DISKS; d++) {
        if (d->state != DISK_NEWLY_SHORT) continue;
        growth_survey_release(&g->next_baseline);
        return;
    }
    growth_survey_release(&g->baseline);
    g->baseline = g->next_baseline;
}

/* Returns whether a task has been stopped. */
static bool collect(struct reserve_guard *g, int64_t now_ms)
{
    if (!chore_collect(&g->chore)) return false;
    if (!g->short_disk) {
        collect_baseline(g);
        return false;
    }
    g->short_disk->surveyed_ms = now_ms;
    if (!*g->next_notice) return false;

    memcpy(g->notice, g->next_notice, sizeof(g->notice));
    *g->next_notice = '\0';
    g->notice_until_ms = now_ms + NOTICE_MS;
    return true;
}

/* A survey takes time, so a disk that is filling fast counts as short a moment earlier. */
static bool is_short(const struct guarded_disk *d, struct disk_space space)
{
    int64_t lost_bytes = MAX(d->earlier_free_bytes - space.free_bytes, 0);
    return space.free_bytes < space.reserve_bytes + MIN(lost_bytes, space.reserve_bytes);
}

static void observe(struct guarded_disk *d, struct disk_space space, int64_t now_ms)
{
    if (is_short(d, space)) {
        d->short_ms = now_ms;
        if (d->state == DISK_AMPLE) d->state = DISK_NEWLY_SHORT;
    } else if (now_ms - d->short_ms >= CALM_MS) {
        d->state = DISK_AMPLE;
    }
    if (d->state == DISK_AMPLE && space.reserve_bytes) d->ample_at = time(NULL);
}

static void begin_count(struct guarded_disk *d, const char *path, dev_t device, int64_t reserve_bytes)
{
    growth_survey_release(&d->count.survey);
    free(d->count.stopped_job);
    d->count = (struct growth_count){ .path = path,
                                      .device = device,
                                      .since = d->ample_at ? d->ample_at : time(NULL) - UNWATCHED_SECS,
                                      .free_bytes = reserve_bytes,
                                      .left_bytes = reserve_bytes };
}

static bool needs_survey(const struct reserve_guard *g, const struct guarded_disk *d, int64_t free_bytes,
                         int64_t now_ms)
{
    if (d->state == DISK_AMPLE) return false;
    if (d->state == DISK_NEWLY_SHORT) return true;

    /* Another survey of the same shortage would find no other culprit. */
    int64_t pause_ms = now_ms - d->surveyed_ms;
    if (llabs(free_bytes - d->surveyed_free_bytes) < MEGABYTE && pause_ms < BASELINE_PAUSE_MS) return false;

    /* Only the second survey measures the growth, so it does not wait for its share of a core. */
    if (d->state == DISK_SURVEYED_ONCE) return pause_ms >= SHORTAGE_PAUSE_MS;
    return pause_ms >= SHORTAGE_PAUSE_MS + chore_pause_ms(&g->chore, SHORTAGE_CORE_PARTS);
}

static void start_survey_if_due(struct reserve_guard *g, int disk, struct disk_space space, int64_t now_ms)
{
    struct guarded_disk *d = &g->disks[disk];
    if (g->chore.is_running || !needs_survey(g, d, space.free_bytes, now_ms)) return;

    if (d->state == DISK_NEWLY_SHORT) {
        const char *path = disk == DISK_OF_WORK ? g->settings->work_dir : g->engine_directory;
        struct stat st;
        if (stat(path, &st) != 0) return;
        begin_count(d, path, st.st_dev, space.reserve_bytes);
    }
    d->state = d->state == DISK_NEWLY_SHORT ? DISK_SURVEYED_ONCE : DISK_SHORT;
    d->surveyed_free_bytes = space.free_bytes;
    g->short_disk = d;
    chore_start(&g->chore, survey_shortage, g);
}

static void start_baseline_if_due(struct reserve_guard *g, const struct disk_space *spaces, int64_t now_ms)
{
    if (g->chore.is_running) return;
    if (now_ms - g->baseline_ms < BASELINE_PAUSE_MS + chore_pause_ms(&g->chore, BASELINE_CORE_PARTS)) return;

    bool has_moved = !*g->engine_directory;
    for (int disk = 0; disk < GUARDED_DISKS; disk++)
        has_moved |= llabs(spaces[disk].free_bytes - g->disks[disk].baseline_free_bytes) >= BASELINE_BYTES;
    if (!has_moved) return;

    for (int disk = 0; disk < GUARDED_DISKS; disk++) g->disks[disk].baseline_free_bytes = spaces[disk].free_bytes;
    g->baseline_ms = now_ms;
    g->short_disk = NULL;
    chore_start(&g->chore, survey_baseline, g);
}

bool reserve_guard_tick(struct reserve_guard *g, int64_t now_ms)
{
    /* A disk that has both directories is guarded once. */
    struct disk_space spaces[GUARDED_DISKS] = { [DISK_OF_WORK] = disk_space_of(g->settings->work_dir) };
    if (g->engine_has_own_disk) spaces[DISK_OF_ENGINE] = disk_space_of(g->engine_directory);
    for (int disk = 0; disk < GUARDED_DISKS; disk++) observe(&g->disks[disk], spaces[disk], now_ms);

    bool has_stopped = collect(g, now_ms);
    for (int disk = 0; disk < GUARDED_DISKS; disk++) start_survey_if_due(g, disk, spaces[disk], now_ms);
    start_baseline_if_due(g, spaces, now_ms);

    if (now_ms - g->earlier_ms >= FORESIGHT_MS) {
        for (int disk = 0; disk < GUARDED_DISKS; disk++) g->disks[disk].earlier_free_bytes = spaces[disk].free_bytes;
        g->earlier_ms = now_ms;
    }
    return has_stopped;
}

const char *reserve_guard_notice(const struct reserve_guard *g, int64_t now_ms)
{
    return now_ms < g->notice_until_ms ? g->notice : NULL;
}
