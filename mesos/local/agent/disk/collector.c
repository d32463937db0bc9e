#include "mesos/local/agent/disk/collector.h"

#include "mesos/local/agent/disk/volumes.h"
#include "mesos/output/paths.h"

#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>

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
        const char *records = arena_strf(&a, "%s/meta%s", work_dir, sandboxes + strlen(work_dir)).p;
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

void collector_search(struct runner *r, void (*cb)(const struct words *paths, void *arg), void *arg)
{
    struct search *s = xmalloc(sizeof(*s));
    *s = (struct search){ .work.data = s, .config = runner_config(r), .began = time(NULL), .cb = cb, .arg = arg };
    for (const struct run *run = runner_runs(r); run; run = run->next)
        if (run->records) WORDS_ADD(&s->running, run->records);
    uv_queue_work(s->config->loop, &s->work, search, on_searched);
}
