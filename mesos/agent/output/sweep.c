#include "mesos/agent/output/sweep.h"

#include "mesos/agent/output/checkpoint.h"
#include "mesos/agent/output/links.h"
#include "mesos/agent/output/old_secrets.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/trim.h"

#include "core/base/logline.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* A terminated executor with output that could be trimmed. */
struct remains {
    const char *executor;
    struct str job;
    int64_t ended_ms;
    int64_t bytes;
    int64_t later_bytes; /* of the job's tasks that have terminated after it */
};

struct sweep {
    const struct output_settings *settings;
    glob_t links;
    bool *is_used; /* for each link */
    struct remains *remains;
    size_t n_remains, cap_remains;
    int64_t bytes; /* of all remains */
    struct arena arena;
};

/* ---------------- visiting the sandboxes ---------------- */

static void keep_link(struct sweep *s, struct checkpoint *c, const char *task, const char *name)
{
    const char *path = output_link_path(s->settings->links_dir, c, task, name, &c->arena);
    if (!path) return;

    char **found = path_glob_find(&s->links, path);
    if (found) s->is_used[found - s->links.gl_pathv] = true;
}

static void add_remains(struct sweep *s, const char *executor, const struct checkpoint *c)
{
    struct streams streams = { 0 };
    (void)streams_find(&streams, c, s->settings->links_dir);

    /* The sentinel is the last change of the run's directory. */
    struct stat run;
    if (trim_can_gain(&streams) && stat(c->run, &run) == 0) {
        struct remains r = { .executor = executor,
                             .job = arena_str(&s->arena, c->job),
                             .ended_ms = (int64_t)run.st_mtim.tv_sec * 1000 + run.st_mtim.tv_nsec / 1000000,
                             .bytes = streams_measure(&streams) };
        ARRAY_GROW(s->remains, s->n_remains + 1, s->cap_remains);
        s->remains[s->n_remains++] = r;
        s->bytes += r.bytes;
    }
    streams_close(&streams);
}

static void visit(struct sweep *s, const char *executor)
{
    struct checkpoint c;
    if (checkpoint_read(s->settings->work_dir, executor, &c) == CHECKPOINT_READ && access(c.sandbox, F_OK) == 0) {
        for (uint32_t i = 0; i < c.n_tasks; i++) {
            keep_link(s, &c, c.tasks[i], "stdout");
            keep_link(s, &c, c.tasks[i], "stderr");
        }
        if (checkpoint_has_terminated(s->settings->work_dir, executor)) {
            if (old_secrets_remove(&c))
                logline(LOG_INFO, "old-secrets-removed", "task=%s", log_value(str_c(c.main_task)).text);
            add_remains(s, executor, &c);
        }
    }
    checkpoint_release(&c);
}

/* ---------------- the bound ---------------- */

static int compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int by_job_newest_first(const void *a, const void *b)
{
    const struct remains *x = a, *y = b;
    if (!str_eq(x->job, y->job)) return str_cmp(x->job, y->job);
    return compare(y->ended_ms, x->ended_ms);
}

static int by_order_of_trimming(const void *a, const void *b)
{
    const struct remains *x = a, *y = b;
    if (x->later_bytes != y->later_bytes) return compare(y->later_bytes, x->later_bytes);
    return compare(x->ended_ms, y->ended_ms);
}

static void sort_remains(struct remains *v, size_t n)
{
    qsort(v, n, sizeof(*v), by_job_newest_first);
    for (size_t i = 1; i < n; i++)
        if (str_eq(v[i].job, v[i - 1].job)) v[i].later_bytes = v[i - 1].later_bytes + v[i - 1].bytes;
    qsort(v, n, sizeof(*v), by_order_of_trimming);
}

static int64_t allowed_bytes(const struct sweep *s)
{
    struct statvfs fs;
    if (statvfs(s->settings->work_dir, &fs) != 0 || !fs.f_blocks) return INT64_MAX;

    int64_t allowed = s->settings->terminated_bytes;
    if (!allowed) allowed = (int64_t)(fs.f_blocks * fs.f_frsize / 10);

    /* Afterwards, as much is free as they have. */
    return MIN(allowed, ((int64_t)(fs.f_bavail * fs.f_frsize) + s->bytes) / 2);
}

static void trim_remains(struct sweep *s, const struct remains *r)
{
    struct checkpoint c;
    struct streams streams = { 0 };
    if (checkpoint_read(s->settings->work_dir, r->executor, &c) == CHECKPOINT_READ) {
        (void)streams_find(&streams, &c, s->settings->links_dir);
        if (trim_streams(&streams, 0) == 0)
            logline(LOG_INFO, "terminated-output-trimmed", "task=%s", log_value(str_c(c.main_task)).text);
    }

    /* Also after a failure: other jobs must not pay for a file that cannot be trimmed. */
    s->bytes -= r->bytes;
    streams_close(&streams);
    checkpoint_release(&c);
}

void output_sweep(const struct output_settings *settings)
{
    /* The links are listed first, so that each one's checkpoint is there when those are listed. */
    struct sweep s = { .settings = settings };
    if (settings->links_dir) s.links = path_glob(settings->links_dir, OUTPUT_LINKS);
    s.is_used = ARENA_ARRAY(&s.arena, bool, s.links.gl_pathc + 1);

    glob_t executors = path_glob(settings->work_dir, CHECKPOINT_EXECUTORS "/*");
    for (size_t i = 0; i < executors.gl_pathc; i++) visit(&s, executors.gl_pathv[i]);
    for (size_t i = 0; i < s.links.gl_pathc; i++)
        if (!s.is_used[i]) output_link_remove(s.links.gl_pathv[i]);

    if (settings->trims && s.n_remains) {
        int64_t allowed = allowed_bytes(&s);
        sort_remains(s.remains, s.n_remains);
        for (size_t i = 0; i < s.n_remains && s.bytes > allowed; i++) trim_remains(&s, &s.remains[i]);
    }

    globfree(&executors);
    globfree(&s.links);
    free(s.remains);
    arena_release(&s.arena);
}
