#include "mesos/local/agent/disk/upkeep.h"

#include "mesos/local/agent/process/child.h"
#include "mesos/local/agent/disk/disk_survey.h"
#include "mesos/local/agent/disk/inventory.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/local/agent/disk/volume_store.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/agent/output/file_system.h"
#include "mesos/agent/output/paths.h"

#include "core/base/logline.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define SANDBOXES "slaves/*/frameworks/*/executors"

enum {
    TICK_MS = 1000,
    SURVEY_PARTS = 20,               /* surveys take one part in this many of the time... */
    SERVER_SURVEY_PARTS = 500,       /* ...on a server, one in this many... */
    MAX_SURVEY_PAUSE_MS = 15 * 1000, /* ...but are no rarer than on an agent */
    REMOVAL_PAUSE_MS = 60 * 1000,
    SWEEPS_PER_LOG_LINE = 60,
    RESCUE_PAUSE_MS = 10 * 1000,
};

struct upkeep {
    struct runner *runner;
    const struct runner_config *config;
    uv_timer_t timer;
    int notice_fd; /* a file in memory, from which the trimmer reports the survey's notice; -1: none */
    struct child *trimmer, *remover, *sweeper, *pruner;
    struct inventory inventory;
    bool is_surveying, is_searching;
    uint32_t failed_sweeps;        /* in a row */
    uint64_t survey_ms;            /* when the survey in progress began, or else when the next is due */
    uint64_t removal_ms, prune_ms; /* when the next is due */
    uint64_t rescue_ms;            /* when a rescue that has failed is tried again; 0: there is none */
    void (*close_cb)(void *arg);   /* NULL until it closes */
    void *close_arg;
};

/* ---------------- the end ---------------- */

static void on_closed(uv_handle_t *timer)
{
    struct upkeep *u = timer->data;
    if (u->notice_fd >= 0) close(u->notice_fd);
    u->close_cb(u->close_arg);
    free(u->inventory.lines);
    free(u);
}

static void close_if_idle(struct upkeep *u)
{
    if (u->trimmer || u->remover || u->sweeper || u->pruner || u->inventory.child) return;
    if (u->is_surveying || u->is_searching) return;
    if (u->close_cb) uv_close((uv_handle_t *)&u->timer, on_closed);
}

void upkeep_close(struct upkeep *u, void (*cb)(void *arg), void *arg)
{
    u->close_cb = cb;
    u->close_arg = arg;
    uv_timer_stop(&u->timer);
    child_kill(u->trimmer);
    child_kill(u->remover);
    child_kill(u->sweeper);
    child_kill(u->pruner);
    child_kill(u->inventory.child);
    close_if_idle(u);
}

/* ---------------- the trimmer ---------------- */

static struct child *start_child(struct upkeep *u, char **argv, int stderr_fd, engine_callback *on_end)
{
    return child_start(&(struct child_config){ .loop = u->config->loop,
                                               .guard = u->config->guard,
                                               .argv = argv,
                                               .stderr_fd = stderr_fd,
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

static void ensure_trimmer(struct upkeep *u)
{
    if (u->trimmer || u->close_cb) return;

    /* The file system is the user's own, of which a tenth would be much. */
    struct arena a = { 0 };
    struct words argv = { 0 };
    WORDS_ADD(&argv, "/proc/self/exe", OUTPUT_MODE, "--work_dir", u->config->work_dir, "--links_dir",
              records_links_dir(u->config->work_dir, &a), "--terminated_output=2GB");
    if (u->config->is_server) WORDS_ADD(&argv, "--notice_file=/run/aurora-firewall.notice");
    if (!u->config->trim_output) WORDS_ADD(&argv, "--no-trim");
    if (u->notice_fd >= 0) words_addf(&argv, "--notice_file=/proc/%d/fd/%d", (int)getpid(), u->notice_fd);
    u->trimmer = start_child(u, argv.v, STDERR_FILENO, on_trimmer_end);
    words_release(&argv);
    arena_release(&a);
}

/* ---------------- old sandboxes and volumes ---------------- */

/* A start of mesos-local may have new agents, whose directories would stay. */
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
    if (result->status && !u->close_cb)
        logline(LOG_WARN, "sandboxes-not-removed", "status=%d error=%s", result->status,
                log_value(str_c(result->error)).text);
    if (!result->status) u->removal_ms = 0; /* there may be more */
    remove_empty_directories(u->config->work_dir, SANDBOXES);
    remove_empty_directories(u->config->work_dir, "meta/" SANDBOXES);
    close_if_idle(u);
}

/* A volume may be a symbolic link in its sandbox. rm follows none, even if a process swaps one in meanwhile. */
static void remove_paths(const struct words *paths, void *arg)
{
    struct upkeep *u = arg;
    u->is_searching = false;
    if (paths->n && !u->close_cb) {
        struct words argv = { 0 };
        WORDS_ADD(&argv, "rm", "-rf", "--one-file-system");
        words_add_list(&argv, (const char *const *)paths->v, paths->n);
        u->remover = start_child(u, argv.v, 0, on_removed);
        words_release(&argv);
    }
    close_if_idle(u);
}

/* Finds what can be deleted from the work directory: destroyed volumes, and old sandboxes. */

/* While less than --gc-headroom is free, sandboxes and images stay only this long. */
enum { SHORT_GC_DELAY_MS = 10 * 60 * 1000 };

enum {
    MAX_PATHS = 2000,
    EARLY_PARTS = 10, /* on a full disk, one search takes one part in this many of the sandboxes */
};

struct search {
    uv_work_t work;
    const struct runner_config *config;
    struct words running; /* the records of executors */
    time_t began;
    struct words paths;
    void (*cb)(const struct words *paths, void *arg);
    void *arg;
};

struct terminated {
    const char *sandboxes, *records;
    int64_t age_ms;
};

static bool lacks_headroom(const struct runner_config *config)
{
    struct statvfs fs;
    if (statvfs(config->work_dir, &fs) != 0) return false;
    double share = config->gc_headroom / 100.0;
    return (double)fs.f_bavail < (double)fs.f_blocks * share || (double)fs.f_favail < (double)fs.f_files * share;
}

static int oldest_first(const void *a, const void *b)
{
    const struct terminated *x = a, *y = b;
    return (x->age_ms < y->age_ms) - (x->age_ms > y->age_ms);
}

static void add_old_sandboxes(struct search *s)
{
    const char *work_dir = s->config->work_dir;
    struct arena a = { 0 };
    glob_t found = path_glob(work_dir, SANDBOXES "/*");
    struct terminated *list = ARENA_ARRAY(&a, struct terminated, found.gl_pathc + 1);
    size_t n = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat st;
        const char *sandboxes = found.gl_pathv[i];
        const char *records = arena_textf(&a, "%s/meta%s", work_dir, sandboxes + strlen(work_dir));
        if (lstat(sandboxes, &st) == 0 && !words_have(&s->running, records))
            list[n++] = (struct terminated){ sandboxes, records, (int64_t)(s->began - st.st_mtime) * 1000 };
    }
    qsort(list, n, sizeof(*list), oldest_first);

    size_t n_early = lacks_headroom(s->config) ? n / EARLY_PARTS + 1 : 0;
    for (size_t i = 0; i < n && s->paths.n < MAX_PATHS; i++) {
        bool goes_early = i < n_early && list[i].age_ms > SHORT_GC_DELAY_MS;
        if (goes_early || list[i].age_ms > s->config->gc_delay_ms)
            WORDS_ADD(&s->paths, list[i].records, list[i].sandboxes);
    }
    globfree(&found);
    arena_release(&a);
}

static void search(uv_work_t *work)
{
    struct search *s = work->data;
    glob_t trash = path_glob(s->config->work_dir, VOLUMES_TRASH);
    for (size_t i = 0; i < trash.gl_pathc && i < MAX_PATHS / 2; i++) WORDS_ADD(&s->paths, trash.gl_pathv[i]);
    globfree(&trash);
    if (s->config->gc_delay_ms) add_old_sandboxes(s);
}

static void on_searched(uv_work_t *work, int status)
{
    (void)status;
    struct search *s = work->data;
    s->cb(&s->paths, s->arg);
    words_release(&s->paths);
    words_release(&s->running);
    free(s);
}

/* Searches in the thread pool. cb is called from the loop, with as many paths as fit on a command line. */
static void collector_search(struct runner *r, void (*cb)(const struct words *paths, void *arg), void *arg)
{
    struct search *s = xmalloc(sizeof(*s));
    *s = (struct search){ .work.data = s, .config = runner_config(r), .began = time(NULL), .cb = cb, .arg = arg };
    for (const struct run *run = runner_runs(r); run; run = run->next)
        if (run->records) WORDS_ADD(&s->running, run->records);
    uv_queue_work(s->config->loop, &s->work, search, on_searched);
}

static void tend_work_dir(struct upkeep *u, uint64_t now_ms)
{
    if (u->remover || u->is_searching) return;
    if (!volume_store_has_new_trash(u->config->volumes) && now_ms < u->removal_ms) return;

    int64_t delay_ms = u->config->gc_delay_ms;
    u->removal_ms = now_ms + (uint64_t)(delay_ms && delay_ms < REMOVAL_PAUSE_MS ? delay_ms : REMOVAL_PAUSE_MS);
    u->is_searching = true;
    collector_search(u->runner, remove_paths, u);
}

/* ---------------- containers and images ---------------- */

static void on_swept(const struct child_result *result, void *arg)
{
    struct upkeep *u = arg;
    u->sweeper = NULL;
    bool needs_rescue = result->status ? u->rescue_ms != 0 : *result->output != '\0';
    u->rescue_ms = needs_rescue ? uv_now(u->config->loop) + RESCUE_PAUSE_MS : 0;
    if (!result->status) engine_swept(runner_engine(u->runner));
    if (!result->status && !needs_rescue) {
        u->failed_sweeps = 0;
    } else if (!u->close_cb && u->failed_sweeps++ % SWEEPS_PER_LOG_LINE == 0) {
        logline(LOG_ERROR, "containers-not-removed", "error=%s", log_value(str_c(result->error)).text);
    }
    close_if_idle(u);
}

static void on_pruned(const struct child_result *result, void *arg)
{
    struct upkeep *u = arg;
    u->pruner = NULL;
    if (result->status && !u->close_cb)
        logline(LOG_WARN, "images-not-removed", "error=%s", log_value(str_c(result->error)).text);
    close_if_idle(u);
}

static void tend_engine(struct upkeep *u, uint64_t now_ms)
{
    struct engine *engine = runner_engine(u->runner);
    bool is_rescue_due = u->rescue_ms && now_ms >= u->rescue_ms && engine->program;
    if ((engine_has_leftovers(engine) || is_rescue_due) && !u->sweeper) u->sweeper = engine_sweep(engine, on_swept, u);

    int64_t delay_ms = u->config->image_gc_delay_ms, short_delay_ms = MIN(delay_ms, SHORT_GC_DELAY_MS);
    if (!delay_ms || u->pruner) return;

    /* After a restart, wait until tasks have returned: before that, all images look unused. */
    if (!engine->program || engine_has_leftovers(engine)) u->prune_ms = now_ms + (uint64_t)short_delay_ms;
    if (now_ms < u->prune_ms) return;
    u->prune_ms = now_ms + (uint64_t)short_delay_ms / 2;
    u->pruner = engine_prune_images(engine, delay_ms, short_delay_ms, u->config->gc_headroom, on_pruned, u);
}

/* ---------------- the inventory ---------------- */

static void on_inventory(const struct child_result *result, void *arg)
{
    struct upkeep *u = arg;
    inventory_take(&u->inventory, result, uv_now(u->config->loop));
    if (result->status && !u->close_cb)
        logline(LOG_WARN, "disk-not-measured", "error=%s", log_value(str_c(result->error)).text);
    close_if_idle(u);
}

const struct inventory *upkeep_inventory(struct upkeep *u)
{
    if (!u->close_cb) inventory_refresh(&u->inventory, u->runner, on_inventory, u);
    return &u->inventory;
}

/* ---------------- the timer ---------------- */

static void on_surveyed(const char *notice, void *arg)
{
    struct upkeep *u = arg;
    if (u->notice_fd >= 0 && pwrite(u->notice_fd, notice, strlen(notice), 0) >= 0)
        (void)!ftruncate(u->notice_fd, (off_t)strlen(notice));

    uint64_t now_ms = uv_now(u->config->loop);
    u->is_surveying = false;
    uint64_t parts = u->config->is_server ? SERVER_SURVEY_PARTS : SURVEY_PARTS;
    u->survey_ms = now_ms + MIN((now_ms - u->survey_ms) * parts, MAX_SURVEY_PAUSE_MS);
    close_if_idle(u);
}

static void on_tick(uv_timer_t *timer)
{
    struct upkeep *u = timer->data;
    uint64_t now_ms = uv_now(u->config->loop);
    ensure_trimmer(u);

    if (!u->is_surveying && now_ms >= u->survey_ms) {
        u->is_surveying = true;
        u->survey_ms = now_ms;
        disk_survey_start(u->runner, on_surveyed, u);
    }
    volume_store_retry(u->config->volumes);
    tend_work_dir(u, now_ms);
    tend_engine(u, now_ms);
}

struct upkeep *upkeep_new(struct runner *r)
{
    struct upkeep *u = xcalloc(1, sizeof(*u));
    u->runner = r;
    u->config = runner_config(r);
    u->notice_fd = u->config->is_server ? memfd_create("notice", MFD_CLOEXEC) : -1;
    records_recover(r);

    /* See container/volume_calls.sh. */
    if (access(path_format("%s/unrescued", u->config->work_dir).text, F_OK) == 0)
        u->rescue_ms = uv_now(u->config->loop);

    if (u->config->image_gc_delay_ms) engine_record_pulls(runner_engine(r));
    tend_engine(u, uv_now(u->config->loop));

    /* The trimmer does this too, and reports the result, but the first sandbox may come before it. */
    (void)file_system_prepare(u->config->work_dir);
    ensure_trimmer(u);

    uv_timer_init(u->config->loop, &u->timer);
    u->timer.data = u;
    uv_timer_start(&u->timer, on_tick, TICK_MS, TICK_MS);
    return u;
}
