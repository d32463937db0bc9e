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
#include <unistd.h>

/* While the free space moves less, the last survey still tells what the tasks had. */
#define BASELINE_BYTES (16 * MEGABYTE)

enum {
    BASELINE_PAUSE_MS = 30 * 1000,
    BASELINE_CORE_PARTS = 500,
    SHORTAGE_PAUSE_MS = 200,
    SHORTAGE_CORE_PARTS = 4,
    FORESIGHT_MS = 1000,
    RELEASE_SECS = 3, /* in which an agent reports a task's end, and mesos-local removes its container */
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

static bool stop_culprit(struct reserve_guard *g, const struct growth_survey *now)
{
    const struct growing_task *t = growth_choose_culprit(now, g->short_device);
    bool has_image;
    if (!t || !kill_task(&t->checkpoint, &has_image)) return false;

    const struct checkpoint *c = &t->checkpoint;
    long long mb = growth_beyond_sizes(now, t, g->short_device) / MEGABYTE;
    logline(LOG_WARN, "task-stopped-for-disk", "task=%s growth_mb=%lld", log_value(str_c(c->main_task)).text, mb);
    (void)snprintf(g->next_notice, sizeof(g->next_notice),
                   "The disk has reached its reserve, so a task of %s was killed. It had grown by %lld MB beyond its "
                   "sizes. Make it write less, or free disk space.",
                   log_value(c->job).text, mb);
    tell_task(g, c, mb);

    (void)sleep(RELEASE_SECS);
    if (has_image && g->settings->docker) remove_container(g->settings, c);
    return true;
}

static void survey(void *guard)
{
    struct reserve_guard *g = guard;
    struct growth_survey now;
    growth_survey_take(&now, g->settings->work_dir, &g->older, &g->newer);
    if (g->purpose == FOR_SHORTAGE && !stop_culprit(g, &now)) {
        growth_survey_release(&now);
        return;
    }

    /* What has cost one task its life must not count against its successor, or against a second task. */
    if (g->purpose == FOR_SHORTAGE) growth_survey_release(&g->newer);
    growth_survey_release(&g->older);
    g->older = g->newer;
    g->newer = now;
}

/* ---------------- when it is due ---------------- */

static bool collect(struct reserve_guard *g, int64_t now_ms)
{
    if (!chore_collect(&g->chore)) return false;
    g->surveyed_ms = now_ms;
    if (g->newer.engine_directory)
        (void)snprintf(g->engine_directory, sizeof(g->engine_directory), "%s", g->newer.engine_directory);
    if (!*g->next_notice) return false;

    memcpy(g->notice, g->next_notice, sizeof(g->notice));
    *g->next_notice = '\0';
    g->notice_until_ms = now_ms + NOTICE_MS;
    return true;
}

/* A survey takes time, so a disk that is filling fast counts as short a moment earlier. */
static bool is_short(const struct reserve_guard *g, int disk, struct disk_space space)
{
    int64_t lost_bytes = MAX(g->earlier_free_bytes[disk] - space.free_bytes, 0);
    return space.free_bytes < space.reserve_bytes + MIN(lost_bytes, space.reserve_bytes);
}

static void start_if_due(struct reserve_guard *g, const struct disk_space *spaces, int64_t now_ms)
{
    const char *paths[] = { [DISK_OF_WORK] = g->settings->work_dir, [DISK_OF_ENGINE] = g->engine_directory };
    bool has_moved = !*g->engine_directory;
    for (int disk = 0; disk < GUARDED_DISKS; disk++) {
        has_moved |= llabs(spaces[disk].free_bytes - g->baseline_free_bytes[disk]) >= BASELINE_BYTES;

        /* Another survey of the same shortage would find no other culprit. */
        struct stat st;
        if (!is_short(g, disk, spaces[disk]) || stat(paths[disk], &st) != 0) continue;
        bool is_same = llabs(spaces[disk].free_bytes - g->surveyed_free_bytes[disk]) < MEGABYTE;
        if (is_same && now_ms - g->surveyed_ms < BASELINE_PAUSE_MS) continue;
        if (now_ms - g->surveyed_ms < SHORTAGE_PAUSE_MS + chore_pause_ms(&g->chore, SHORTAGE_CORE_PARTS)) return;

        g->surveyed_free_bytes[disk] = spaces[disk].free_bytes;
        g->purpose = FOR_SHORTAGE;
        g->short_device = st.st_dev;
        chore_start(&g->chore, survey, g);
        return;
    }

    if (!has_moved || now_ms - g->baseline_ms < BASELINE_PAUSE_MS + chore_pause_ms(&g->chore, BASELINE_CORE_PARTS))
        return;
    for (int disk = 0; disk < GUARDED_DISKS; disk++) g->baseline_free_bytes[disk] = spaces[disk].free_bytes;
    g->baseline_ms = now_ms;
    g->purpose = FOR_BASELINE;
    chore_start(&g->chore, survey, g);
}

bool reserve_guard_tick(struct reserve_guard *g, int64_t now_ms)
{
    bool has_stopped = collect(g, now_ms);
    const struct disk_space spaces[] = {
        [DISK_OF_WORK] = disk_space_of(g->settings->work_dir), [DISK_OF_ENGINE] = disk_space_of(g->engine_directory)
    };
    if (!g->chore.is_running) start_if_due(g, spaces, now_ms);

    if (now_ms - g->earlier_ms >= FORESIGHT_MS) {
        for (int disk = 0; disk < GUARDED_DISKS; disk++) g->earlier_free_bytes[disk] = spaces[disk].free_bytes;
        g->earlier_ms = now_ms;
    }
    return has_stopped;
}

const char *reserve_guard_notice(const struct reserve_guard *g, int64_t now_ms)
{
    return now_ms < g->notice_until_ms ? g->notice : NULL;
}
