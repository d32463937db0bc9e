#include "mesos/local/agent/container/task_cgroup.h"

#include "core/base/logline.h"
#include "mesos/local/agent/process/cgroups.h"
#include "mesos/agent/output/paths.h"
#include "scripts.gen.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#define SLICE ".slice"

static bool has_task_cgroups(const struct runner_config *c)
{
    return cgroups_are_in_parent(c->cgroup_root, c->cgroup_parent);
}

static void add_call(const struct runner_config *c, const char *function, struct words *argv)
{
    WORDS_ADD(argv, "/bin/sh", "-c", SCRIPT_TASK_CGROUP "root=$1; shift; \"$@\"\n", "cgroup", c->cgroup_root, function);
}

/* Appends the name of a directory, and that of a slice, in which each dash would begin another level. */
static void add_names(const struct run *run, struct words *out)
{
    const char *id = run_container_id(run), *parent = run->config->cgroup_parent, *suffix = strstr(parent, SLICE);
    int n_stem = (int)(suffix ? (size_t)(suffix - parent) : strlen(parent));
    words_addf(out, "task-%s", id);
    words_addf(out, "%.*s-task_%s" SLICE, n_stem, parent, id);
    for (char *dash = out->v[out->n - 1] + n_stem + 1; (dash = strchr(dash, '-'));) *dash = '_';
}

void task_cgroup_add_creation(const struct run *run, struct words *argv)
{
    const struct engine *engine = runner_engine(run->r);
    if (!has_task_cgroups(run->config) || !engine_keeps_containers(engine)) return;
    add_call(run->config, "create_cgroup", argv);
    WORDS_ADD(argv, engine->program);
    add_names(run, argv);
    words_addf(argv, "%d", cgroup_weight(&run->limits));
}

char *task_cgroup_find(const struct run *run)
{
    if (!has_task_cgroups(run->config)) return NULL;
    struct words names = { 0 };
    add_names(run, &names);

    char *found = NULL;
    for (size_t i = 0; i < names.n && !found; i++) {
        struct path path = path_format("%s/%s", run->config->cgroup_root, names.v[i]);
        if (access(path.text, F_OK) == 0) found = xstrdup(path.text);
    }
    words_release(&names);
    return found;
}

/* ---------------- removal ---------------- */

static void on_removed(const struct child_result *result, void *arg)
{
    (void)arg;
    if (result->status) logline(LOG_WARN, "cgroup-left", "error=%s", log_value(str_c(result->error)).text);
}

static void remove_cgroups(struct runner *r, const struct words *paths)
{
    if (!paths->n) return;
    struct words argv = { 0 };
    add_call(runner_config(r), "remove_cgroups", &argv);
    for (size_t i = 0; i < paths->n; i++) WORDS_ADD(&argv, strrchr(paths->v[i], '/') + 1);
    (void)engine_run(runner_engine(r), &argv, ENGINE_TIMEOUT_MS, on_removed, NULL);
}

void task_cgroup_remove(const struct run *run)
{
    char *path = task_cgroup_find(run);
    if (path) remove_cgroups(run->r, &(struct words){ .v = &path, .n = 1 });
    free(path);
}

void task_cgroups_sweep(struct runner *r)
{
    if (!has_task_cgroups(runner_config(r))) return;
    glob_t all = { 0 };
    struct path pattern = path_format("%s/{task-*,*-task_*" SLICE "}", runner_config(r)->cgroup_root);
    (void)glob(pattern.text, GLOB_BRACE, NULL, &all);

    struct words unused = { 0 };
    for (size_t i = 0; i < all.gl_pathc; i++) {
        const struct run *run = runner_runs(r);
        while (run && !(run->meter.memory && strcmp(run->meter.memory, all.gl_pathv[i]) == 0)) run = run->next;
        if (!run) WORDS_ADD(&unused, all.gl_pathv[i]);
    }
    remove_cgroups(r, &unused);
    words_release(&unused);
    globfree(&all);
}
