#include "mesos/local/agent/confinement.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/disk/volumes.h"

#include "core/launch/transfer_task.h"

#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

const char *confinement_subject(const struct runner_config *config)
{
    return config->is_server ? "This server (mesos-local --server)" : "A trial cluster (mesos-local --private)";
}

/* ---------------- accounts ---------------- */

/* A person's account often leads to root. */
static bool is_unprivileged(const struct passwd *account)
{
    const char *slash = strrchr(account->pw_shell, '/');
    bool can_log_in = !slash || (strcmp(slash, "/nologin") != 0 && strcmp(slash, "/false") != 0);
    return !can_log_in && account->pw_uid != 0 && account->pw_gid != 0;
}

/* Compares ids, since an account may have several names. */
static bool is_reserved(const struct runner_config *config, uid_t uid, gid_t gid)
{
    bool found = false;
    for (struct str rest = str_c(config->reserved_accounts); rest.n && !found;) {
        struct str word = str_trim(str_cut(&rest, ','));
        char *name = xstrndup(word.p, word.n);
        const struct passwd *user = getpwnam(name);
        const struct group *group = getgrnam(name);
        found = (user && user->pw_uid == uid) || (group && group->gr_gid == gid);
        free(name);
    }
    return found;
}

/* An unknown user is allowed here, and fails as on a real agent. */
static bool allows_user(const struct runner_config *config, const char *user, struct buf *why)
{
    const struct passwd *account = getpwnam(user);
    if (!account) return true;
    if (!is_unprivileged(account)) {
        buf_addf(why, "The role must be an unprivileged account without a login shell, such as www-data (got '%s')",
                 user);
        return false;
    }
    if (is_reserved(config, account->pw_uid, account->pw_gid)) {
        buf_addf(why, "The account '%s' is reserved for the server itself. Choose another role", user);
        return false;
    }
    return true;
}

bool confinement_allows_role(const struct runner_config *config, const char *role, struct buf *why)
{
    if (!config->switch_user) return true;
    if (config->is_private && !allows_user(config, role, why)) return false;
    if (getpwnam(role)) return true;
    buf_addf(why,
             "This machine has no account '%s'. Use the role www-data, or add one: useradd --system --shell "
             "/usr/sbin/nologin %s",
             role, role);
    return false;
}

/* For a task that names no user and cannot be root: the role, with which the name of the task begins, or nobody. */
static void choose_stand_in(const Mesos__TaskInfo *info, struct confinement *c)
{
    (void)snprintf(c->role, sizeof(c->role), "%.*s", (int)strcspn(info->name, "/"), info->name);
    const struct passwd *account = getpwnam(c->role);
    c->owner = "nobody";
    if (account && is_unprivileged(account)) c->owner = c->role;
}

/* ---------------- what a task reaches ---------------- */

bool confinement_allows_mount(const char *path, bool is_read_only)
{
    if (strcmp(path, "/dev/null") == 0) return is_read_only;

    /* A directory may get a private file or a socket at any time. */
    struct stat st;
    return is_read_only && lstat(path, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IROTH);
}

/* mounts.c checks each path again when it mounts it. */
static bool mounts_open_path(const Mesos__ContainerInfo *c)
{
    for (size_t i = 0; i < c->n_volumes; i++) {
        const Mesos__Volume *v = c->volumes[i];
        char path[PATH_MAX];
        if (!v->host_path || v->host_path[0] != '/') continue;
        if (!realpath(v->host_path, path) || !confinement_allows_mount(path, v->mode == MESOS__VOLUME__MODE__RO))
            return true;
    }
    return false;
}

/* The scheduler names a user for each task with a `fetch`. Without one, it sends only the URLs of its own files. */
static bool fetches_from_host(const Mesos__CommandInfo *c)
{
    for (size_t i = 0; c && i < c->n_uris; i++) {
        struct str uri = str_c(c->uris[i]->value);
        if (!str_has_prefix(uri, "http://") && !str_has_prefix(uri, "https://")) return true;
    }
    return false;
}

/* ---------------- the choice ---------------- */

bool confinement_choose(const struct runner_config *config, const struct task *t, const Mesos__TaskInfo *info,
                        struct confinement *ret, struct buf *why)
{
    const char *named = info->command ? info->command->user : NULL;
    *ret = (struct confinement){ 0 };
    if (config->switch_user) ret->owner = named ? named : task_framework_user(t);
    if (!config->is_private) return true;

    /* The scheduler's own script on a volume. The id of a job's task has no dot, and a loader runs a job's code. */
    struct str id = str_c(info->task_id->value);
    bool is_schedulers = !named && str_has_prefix(id, VOLUME_OPENER_PREFIX) && !str_has_prefix(id, LOADER_TASK_PREFIX);
    bool is_docker = task_info_is_docker(info);
    ret->is_isolated = config->is_server && !is_schedulers;
    ret->seals_volumes = is_schedulers || task_info_image(info);
    ret->keeps_image_user =
        is_docker && !mounts_open_path(info->container) && !volumes_any_open(config->work_dir, t, info);
    if (!config->switch_user) return true;

    if (is_schedulers || (!named && ret->keeps_image_user && !fetches_from_host(info->command))) {
        ret->owner = NULL;
        return true;
    }
    if (!named && is_docker) choose_stand_in(info, ret);
    return allows_user(config, ret->owner, why);
}
