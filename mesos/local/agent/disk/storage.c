#include "mesos/local/agent/disk/storage.h"

#include "mesos/local/agent/network/own_hosts.h"

#include "core/launch/shared_storage.h"
#include "mesos/agent/output/paths.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SOURCE_NAMES = 3 }; /* role, environment and name */

static bool skip_prefix(struct str *text, const char *prefix)
{
    if (!str_has_prefix(*text, prefix)) return false;
    *text = (struct str){ text->p + strlen(prefix), text->n - (uint32_t)strlen(prefix) };
    return true;
}

bool storage_is_source(const struct runner_config *config, const char *path)
{
    if (!path) return false;
    struct str rest = str_c(path);
    if (!config->is_private)
        rest = str_c(strstr(path, "/" STORAGE_ROOT "/"));
    else if (!skip_prefix(&rest, config->work_dir) || !skip_prefix(&rest, "/storage"))
        return false;
    if (!skip_prefix(&rest, "/" STORAGE_ROOT "/")) return false;

    for (int i = 0; i < SOURCE_NAMES; i++)
        if (!secret_name_valid(str_cut(&rest, '/'))) return false;
    return !rest.n && access(path, F_OK) == 0;
}

bool storage_translate_parameter(const struct runner_config *config, const Mesos__Parameter *p, struct words *options)
{
    struct str mode = str_c(p->value);
    if (strcmp(p->key, "mount") != 0 || strchr(p->value, ':') || !skip_prefix(&mode, "type=bind,source=")) return false;
    struct str source = str_cut(&mode, ','), target = str_cut(&mode, ',');
    if (!skip_prefix(&target, "target=") || (mode.n && !str_eq(mode, STR("readonly")))) return false;

    char *path = xstrndup(source.p, source.n);
    bool is_shared = storage_is_source(config, path);
    if (is_shared) words_addf(options, "--volume=%s:%.*s%s", path, STR_ARG(target), mode.n ? ":ro" : "");
    free(path);
    return is_shared;
}

/* Without an image, mounts_prepare() admits only those of shared directories. */
static bool is_host_path(const Mesos__Volume *v)
{
    return v->host_path && !v->source;
}

static const char *mode_of(const Mesos__Volume *v)
{
    return v->mode == MESOS__VOLUME__MODE__RO ? "ro" : "rw";
}

static bool prepare_bind(const struct run *run, const Mesos__Volume *v, const char *target, struct words *binds)
{
    /* Some systems give users no namespaces. A task that runs as our own user can follow a link instead. */
    if (!run->config->switch_user && !own_hosts_are_possible()) {
        if (v->mode == MESOS__VOLUME__MODE__RO)
            sandbox_complain(&run->sandbox, "mesos-local: %s\n",
                             "without user namespaces, a command can write its read-only \"storage\"");
        return symlink(v->host_path, target) == 0;
    }

    WORDS_ADD(binds, v->host_path, v->container_path, mode_of(v));
    return mkdir(target, 0555) == 0;
}

bool storage_prepare_binds(const struct run *run, struct words *binds)
{
    const Mesos__ContainerInfo *c = run->info->container;
    bool ok = true;
    for (size_t i = 0; ok && c && i < c->n_volumes; i++) {
        if (!is_host_path(c->volumes[i])) continue;
        struct path target = path_format("%s/%s", run->sandbox.path, c->volumes[i]->container_path);
        ok = prepare_bind(run, c->volumes[i], target.text, binds);
    }
    return ok;
}

/* The mount points are outside the sandbox, where the engine would follow a link of the task's user as root. */
bool storage_add_options(const struct run *run, struct words *options)
{
    const Mesos__ContainerInfo *c = run->info->container;
    struct arena a = { 0 };
    bool ok = true;
    for (size_t i = 0; ok && c && i < c->n_volumes; i++) {
        const Mesos__Volume *v = c->volumes[i];
        if (!is_host_path(v)) continue;
        const char *target = arena_textf(&a, "/" STORAGE_ROOT "/%s", v->container_path);
        words_addf(options, "--volume=%s:%s:%s", v->host_path, target, mode_of(v));
        ok = symlink(target, arena_textf(&a, "%s/%s", run->sandbox.path, v->container_path)) == 0;
    }
    arena_release(&a);
    return ok;
}
