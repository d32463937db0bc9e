#include "mesos/agent/output/trimmer.h"

#include "mesos/agent/output/checkpoint.h"
#include "mesos/agent/output/chore.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/sweep.h"
#include "mesos/agent/output/watch.h"

#include "core/base/alloc.h"

#include <sys/param.h>
#include <sys/statvfs.h>

enum {
    FRAMEWORKS_PAUSE_MS = 500,
    MIN_SWEEP_PAUSE_MS = 2000,
    MAX_SWEEP_PAUSE_MS = 120 * 1000,
    SWEEP_CORE_PARTS = 1000,
};

struct trimmer {
    struct output_settings settings;
    struct watch_tick tick;

    glob_t frameworks; /* their directories of executors */
    int64_t frameworks_ms;
    uint64_t frameworks_times; /* the sum of those directories' times */
    bool has_just_changed;

    glob_t executors; /* those that have or had a watch, or need none */
    bool has_listed;
    struct watch **watches; /* tick.n_watches */
    size_t cap_watches;

    struct chore sweep;
    int64_t sweep_ms;
};

struct trimmer *trimmer_new(const struct output_settings *settings)
{
    struct trimmer *t = xcalloc(1, sizeof(*t));
    t->settings = *settings;
    return t;
}

static bool executors_may_have_changed(struct trimmer *t)
{
    if (t->tick.now_ms >= t->frameworks_ms) {
        globfree(&t->frameworks);
        t->frameworks = path_glob(t->settings.work_dir, CHECKPOINT_EXECUTORS);
        t->frameworks_ms = t->tick.now_ms + FRAMEWORKS_PAUSE_MS;
    }

    uint64_t times = 0;
    for (size_t i = 0; i < t->frameworks.gl_pathc; i++) {
        struct stat st;
        if (stat(t->frameworks.gl_pathv[i], &st) == 0)
            times += (uint64_t)st.st_mtim.tv_sec + (uint64_t)st.st_mtim.tv_nsec + st.st_nlink;
    }

    /* Two changes can have the same time, so each is followed by a second listing. */
    bool had_changed = t->has_just_changed;
    t->has_just_changed = times != t->frameworks_times;
    t->frameworks_times = times;
    return had_changed || t->has_just_changed;
}

static void watch_new_executors(struct trimmer *t)
{
    glob_t listed = path_glob(t->settings.work_dir, CHECKPOINT_EXECUTORS "/*");
    for (size_t i = 0; i < listed.gl_pathc; i++) {
        const char *executor = listed.gl_pathv[i];
        if (path_glob_find(&t->executors, executor)) continue;

        /* Those that were over at the start are left to the sweeps. There may be thousands. */
        if (!t->has_listed && checkpoint_has_terminated(t->settings.work_dir, executor)) continue;

        ARRAY_GROW(t->watches, t->tick.n_watches + 1, t->cap_watches);
        t->watches[t->tick.n_watches++] = watch_new(&t->settings, executor, t->tick.now_ms);
    }
    globfree(&t->executors);
    t->executors = listed;
}

static void run_sweep(void *settings)
{
    output_sweep(settings);
}

static void sweep_if_due(struct trimmer *t)
{
    if (chore_collect(&t->sweep)) {
        int64_t pause_ms = MIN_SWEEP_PAUSE_MS + chore_pause_ms(&t->sweep, SWEEP_CORE_PARTS);
        t->sweep_ms = t->tick.now_ms + MIN(pause_ms, MAX_SWEEP_PAUSE_MS);
    }
    if (!t->sweep.is_running && t->tick.now_ms >= t->sweep_ms) chore_start(&t->sweep, run_sweep, &t->settings);
}

bool trimmer_tick(struct trimmer *t, int64_t now_ms)
{
    t->tick.now_ms = now_ms;
    if (executors_may_have_changed(t)) watch_new_executors(t);
    t->has_listed = true;
    sweep_if_due(t);

    struct statvfs fs;
    if (statvfs(t->settings.work_dir, &fs) == 0) t->tick.free_bytes = (int64_t)(fs.f_bfree * fs.f_frsize);

    bool is_failing = false;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < t->tick.n_watches; i++) {
        struct watch *w = t->watches[i];
        if (!watch_step(w, &t->tick)) continue;
        t->watches[kept++] = w;
        is_failing |= watch_is_failing(w);
    }
    t->tick.n_watches = kept;
    return !is_failing;
}
