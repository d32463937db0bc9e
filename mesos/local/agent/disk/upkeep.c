#include "mesos/local/agent/disk/upkeep.h"

#include "mesos/local/agent/process/child.h"
#include "mesos/local/agent/disk/disk_survey.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/output/file_system.h"
#include "mesos/output/paths.h"

#include "core/base/logline.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#define SANDBOXES "slaves/*/frameworks/*/executors"

enum {
    TICK_MS = 1000,
    SURVEY_PARTS = 20,               /* surveys take one part in this many of the time... */
    MAX_SURVEY_PAUSE_MS = 15 * 1000, /* ...but are no rarer than on an agent */
    REMOVAL_PAUSE_MS = 60 * 1000,
    MAX_REMOVED_PATHS = 2000, /* on one command line */
};

struct upkeep {
    struct runner *runner;
    const struct runner_config *config;
    uv_timer_t timer;
    struct child *trimmer, *remover;
    bool needs_trimmer, is_surveying;
    uint64_t survey_ms;          /* when the survey in progress began, or else when the next is due */
    uint64_t removal_ms;         /* when the next is due */
    void (*close_cb)(void *arg); /* NULL until it closes */
    void *close_arg;
};

/* ---------------- the end ---------------- */

static void on_closed(uv_handle_t *timer)
{
    struct upkeep *u = timer->data;
    u->close_cb(u->close_arg);
    free(u);
}

static void close_if_idle(struct upkeep *u)
{
    if (u->close_cb && !u->trimmer && !u->remover && !u->is_surveying) uv_close((uv_handle_t *)&u->timer, on_closed);
}

void upkeep_close(struct upkeep *u, void (*cb)(void *arg), void *arg)
{
    u->close_cb = cb;
    u->close_arg = arg;
    uv_timer_stop(&u->timer);
    child_kill(u->trimmer);
    child_kill(u->remover);
    close_if_idle(u);
}

/* ---------------- the trimmer ---------------- */

static struct child *start_child(struct upkeep *u, char **argv, void (*on_end)(const struct child_result *, void *))
{
    return child_start(&(struct child_config){ .loop = u->config->loop,
                                               .guard = u->config->guard,
                                               .argv = argv,
                                               .stderr_fd = STDERR_FILENO,
                                               .on_end = on_end,
                                               .arg = u });
}

static void on_trimmer_end(const struct child_result *result, void *arg)
{
    struct upkeep *u = arg;
    u->trimmer = NULL;
    if (!u->close_cb) logline(LOG_ERROR, "trimmer-exited", "status=%d", result->status);
    close_if_idle(u);
}

void upkeep_expect_output(struct upkeep *u)
{
    u->needs_trimmer = true;
    if (u->trimmer || u->close_cb) return;

    /* The file system is the user's own, of which a tenth would be much. */
    struct arena a = { 0 };
    struct words argv = { 0 };
    WORDS_ADD(&argv, "/proc/self/exe", OUTPUT_MODE, "--work_dir", u->config->work_dir, "--links_dir",
              records_links_dir(u->config->work_dir, &a), "--terminated_output=2GB");
    if (!u->config->trim_output) WORDS_ADD(&argv, "--no-trim");
    u->trimmer = start_child(u, argv.v, on_trimmer_end);
    words_release(&argv);
    arena_release(&a);
}

/* ---------------- old sandboxes ---------------- */

/* Each start of mesos-local has new agents, whose directories would stay. */
static void remove_empty_directories(const char *work_dir, const char *pattern)
{
    glob_t found = path_glob(work_dir, pattern);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *path = found.gl_pathv[i];
        while (strlen(path) > strlen(work_dir) && rmdir(path) == 0) *strrchr(path, '/') = 0;
    }
    globfree(&found);
}

static void on_removed(const struct child_result *result, void *arg)
{
    struct upkeep *u = arg;
    u->remover = NULL;
    if (result->status && !u->close_cb) logline(LOG_WARN, "sandboxes-not-removed", "status=%d", result->status);
    remove_empty_directories(u->config->work_dir, SANDBOXES);
    remove_empty_directories(u->config->work_dir, "meta/" SANDBOXES);
    close_if_idle(u);
}

static bool is_old(const struct upkeep *u, const char *sandboxes, const char *records)
{
    struct stat st;
    if (lstat(sandboxes, &st) != 0 || (time(NULL) - st.st_mtime) * 1000 <= u->config->gc_delay_ms) return false;

    for (const struct run *run = runner_runs(u->runner); run; run = run->next)
        if (run_has_executor(run, records)) return false;
    return true;
}

/* A volume is a symbolic link in its sandbox. rm follows none, even if a process swaps one in meanwhile. */
static void remove_old_sandboxes(struct upkeep *u)
{
    const char *work_dir = u->config->work_dir;
    struct arena a = { 0 };
    struct words argv = { 0 };
    WORDS_ADD(&argv, "rm", "-rf", "--one-file-system");
    size_t n_options = argv.n;

    glob_t found = path_glob(work_dir, SANDBOXES "/*");
    for (size_t i = 0; i < found.gl_pathc && argv.n < MAX_REMOVED_PATHS; i++) {
        const char *sandboxes = found.gl_pathv[i];
        const char *records = arena_strf(&a, "%s/meta%s", work_dir, sandboxes + strlen(work_dir)).p;
        if (is_old(u, sandboxes, records)) WORDS_ADD(&argv, records, sandboxes);
    }
    if (argv.n > n_options) {
        u->remover = start_child(u, argv.v, on_removed);
        u->needs_trimmer = true; /* it removes their links */
    }
    globfree(&found);
    words_release(&argv);
    arena_release(&a);
}

/* ---------------- the timer ---------------- */

static void on_surveyed(void *arg)
{
    struct upkeep *u = arg;
    uint64_t now_ms = uv_now(u->config->loop);
    u->is_surveying = false;
    u->survey_ms = now_ms + MIN((now_ms - u->survey_ms) * SURVEY_PARTS, MAX_SURVEY_PAUSE_MS);
    close_if_idle(u);
}

static void on_tick(uv_timer_t *timer)
{
    struct upkeep *u = timer->data;
    uint64_t now_ms = uv_now(u->config->loop);
    if (u->needs_trimmer) upkeep_expect_output(u);

    if (runner_runs(u->runner) && !u->is_surveying && now_ms >= u->survey_ms) {
        u->is_surveying = true;
        u->survey_ms = now_ms;
        disk_survey_start(u->runner, on_surveyed, u);
    }
    if (u->config->gc_delay_ms && !u->remover && now_ms >= u->removal_ms) {
        u->removal_ms = now_ms + (uint64_t)MIN(u->config->gc_delay_ms, REMOVAL_PAUSE_MS);
        remove_old_sandboxes(u);
    }
}

struct upkeep *upkeep_new(struct runner *r)
{
    struct upkeep *u = xcalloc(1, sizeof(*u));
    u->runner = r;
    u->config = runner_config(r);
    records_recover(u->config->work_dir);

    /* The trimmer does this too, and reports the result, but it starts only after the first sandbox exists. */
    (void)file_system_prepare(u->config->work_dir);

    uv_timer_init(u->config->loop, &u->timer);
    u->timer.data = u;
    uv_timer_start(&u->timer, on_tick, TICK_MS, TICK_MS);
    return u;
}
