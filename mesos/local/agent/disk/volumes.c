#include "mesos/local/agent/disk/volumes.h"

#include "mesos/local/agent/container/container_options.h"

#include "core/base/err.h"
#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <ftw.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OPEN_DIRECTORIES = 16 };

char *volumes_path(const char *work_dir, uint32_t agent, const char *name, struct arena *a)
{
    return (char *)arena_textf(a, "%s/volumes/%u/%s", work_dir, agent, name);
}

/* NULL for a resource that is no volume. The master has checked the role and the id. */
static char *volume_path(const char *work_dir, uint32_t agent, const Mesos__Resource *r, struct arena *a)
{
    if (!r->disk || !r->disk->persistence) return NULL;
    const char *role = r->n_reservations ? r->reservations[r->n_reservations - 1]->role : r->role;
    return volumes_path(work_dir, agent, arena_textf(a, "roles/%s/%s", role, r->disk->persistence->id), a);
}

static char *sealed_path(const char *work_dir, uint32_t agent, const Mesos__Resource *r, struct arena *a)
{
    return volumes_path(work_dir, agent, arena_textf(a, "sealed/%s", r->disk->persistence->id), a);
}

static char *mounted_path(const char *work_dir, uint32_t agent, const Mesos__Resource *r, struct arena *a)
{
    return volumes_path(work_dir, agent, arena_textf(a, "mounted/%s", r->disk->persistence->id), a);
}

static bool is_volume(const Mesos__Resource *r)
{
    return r->disk && r->disk->persistence;
}

bool volumes_any(const Mesos__TaskInfo *info)
{
    for (size_t i = 0; i < info->n_resources; i++)
        if (is_volume(info->resources[i])) return true;
    return false;
}

/* ---------------- the trash ---------------- */

static bool move_if_present(const char *from, const char *to)
{
    return rename(from, to) == 0 || errno == ENOENT;
}

/* The new directory is private, so a sealed volume stays sealed. It gets the name of trash only when it is full. */
bool volumes_move_to_trash(const char *work_dir, uint32_t agent, const Mesos__Resource *volume)
{
    struct arena a = { 0 };
    char *bin = volumes_path(work_dir, agent, "deleted-XXXXXX", &a);
    bool ok = mkdtemp(bin) &&
              move_if_present(sealed_path(work_dir, agent, volume, &a), arena_textf(&a, "%s/sealed", bin)) &&
              move_if_present(volume_path(work_dir, agent, volume, &a), arena_textf(&a, "%s/open", bin)) &&
              rename(bin, arena_textf(&a, "%s.trash", bin)) == 0;
    if (ok) (void)rmdir(mounted_path(work_dir, agent, volume, &a));
    arena_release(&a);
    return ok;
}

/* ---------------- sealed volumes ---------------- */

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static bool make_parent(const char *path, mode_t mode)
{
    char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
    bool ok = path_make_directory(parent) && chmod(parent, mode) == 0;
    free(parent);
    return ok;
}

/* As on a real agent, every user of a container may list a volume. An image may give only a subdirectory to its own
 * user, and then look for the files of its other versions. Until 0.9.0, that user could only pass through. */
enum { SEALED_MODE = 0775 };

/* Gives other users that right if the volume has this mode, apart from the `ignored` bits. Any other is the job's
 * choice. */
static bool let_others_list(const char *path, mode_t mode, mode_t ignored)
{
    struct stat st;
    if (stat(path, &st)) return false;
    mode_t present = st.st_mode & ALLPERMS;
    return (present & ~ignored) != mode || chmod(path, present | S_IROTH | S_IXOTH) == 0;
}

/* The group stands in for the ACL of a real agent, so that a trial needs no setfacl. The link lets people, and a
 * mesos-local of 0.3.0, find the data. */
static bool make_sealed(const char *sealed, const char *path)
{
    if (!make_parent(sealed, 0700)) return false;
    if (!exists(sealed) && (mkdir(sealed, 0700) || chmod(sealed, SEALED_MODE))) return false;
    if (!let_others_list(sealed, SEALED_MODE & ~S_IROTH, 0)) return false;
    struct stat st;
    if (lstat(path, &st) == 0) return true;

    return make_parent(path, 0755) && symlink(path_format("../../sealed%s", strrchr(sealed, '/')).text, path) == 0;
}

/* Of the task for which a volume is unsealed. nftw() passes no argument. */
static _Thread_local gid_t unsealing_group;

static int drop_privileges(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)at;
    if (type == FTW_NS || type == FTW_DNR) return -1;
    if (type == FTW_SL || !(st->st_mode & (S_ISUID | S_ISGID))) return 0;
    if (type == FTW_D && st->st_gid == unsealing_group) return 0; /* the task could set the bit itself */
    return chmod(path, st->st_mode & (S_ISVTX | 0777));
}

/* A process of the host must reach the volume by its path. Nothing runs in it now, and it is never sealed again. */
static bool unseal(const char *sealed, const char *path)
{
    if (nftw(sealed, drop_privileges, OPEN_DIRECTORIES, FTW_PHYS)) return false;

    /* Keep the other users of the host out, unless the job has chosen a mode of its own. */
    struct stat st;
    if (stat(sealed, &st)) return false;
    bool has_our_mode = ((st.st_mode & ACCESSPERMS) | S_IROTH) == SEALED_MODE;
    if (has_our_mode && chmod(sealed, st.st_mode & ALLPERMS & ~S_IRWXO)) return false;

    return (unlink(path) == 0 || errno == ENOENT) && rename(sealed, path) == 0;
}

struct unsealing {
    uv_work_t work;
    struct words paths; /* in pairs: where a volume is, and where it goes */
    gid_t group;
    int error;
    void (*cb)(int error, void *arg);
    void *arg;
};

static void unseal_all(uv_work_t *work)
{
    struct unsealing *u = work->data;
    unsealing_group = u->group;
    for (size_t i = 0; i < u->paths.n; i += 2)
        if (!unseal(u->paths.v[i], u->paths.v[i + 1])) u->error = errno ? errno : EIO;
}

static void on_unsealed(uv_work_t *work, int status)
{
    (void)status;
    struct unsealing *u = work->data;
    u->cb(u->error, u->arg);
    words_release(&u->paths);
    free(u);
}

bool volumes_unseal(const struct run *run, void (*cb)(int error, void *arg), void *arg)
{
    if (run->confinement.seals_volumes) return false;

    /* A task without an account fails before it gets its volume. */
    const struct passwd *owner = run->confinement.owner ? getpwnam(run->confinement.owner) : NULL;
    if (run->confinement.owner && !owner) return false;

    struct arena a = { 0 };
    struct words paths = { 0 };
    uint32_t agent = task_agent_number(run->task);
    for (size_t i = 0; i < run->info->n_resources; i++) {
        const Mesos__Resource *r = run->info->resources[i];
        if (!is_volume(r)) continue;
        const char *sealed = sealed_path(run->config->work_dir, agent, r, &a);
        if (exists(sealed)) WORDS_ADD(&paths, sealed, volume_path(run->config->work_dir, agent, r, &a));
    }
    arena_release(&a);
    if (!paths.n) return false;

    struct unsealing *u = xmalloc(sizeof(*u));
    *u = (struct unsealing){
        .work.data = u, .paths = paths, .group = owner ? owner->pw_gid : getegid(), .cb = cb, .arg = arg
    };
    uv_queue_work(run->config->loop, &u->work, unseal_all, on_unsealed);
    return true;
}

bool volumes_any_open(const char *work_dir, const struct task *t, const Mesos__TaskInfo *info)
{
    struct arena a = { 0 };
    bool found = false;
    for (size_t i = 0; i < info->n_resources; i++) {
        const char *path = volume_path(work_dir, task_agent_number(t), info->resources[i], &a);
        found |= path && exists(path) && !exists(sealed_path(work_dir, task_agent_number(t), info->resources[i], &a));
    }
    arena_release(&a);
    return found;
}

bool volumes_is_sealed(const struct run *run, const char *directory)
{
    struct arena a = { 0 };
    const char *all = volumes_path(run->config->work_dir, task_agent_number(run->task), "sealed/", &a);
    bool is_sealed = str_has_prefix(str_c(directory), all);
    arena_release(&a);
    return is_sealed;
}

/* ---------------- containers ---------------- */

enum volume_use volumes_use(const struct run *run)
{
    struct arena a = { 0 };
    enum volume_use use = VOLUMES_NONE;
    for (size_t i = 0; i < run->info->n_resources && use != VOLUMES_OF_CONTAINERS; i++) {
        const Mesos__Resource *r = run->info->resources[i];
        if (!is_volume(r)) continue;
        bool was_mounted = exists(mounted_path(run->config->work_dir, task_agent_number(run->task), r, &a));
        use = was_mounted ? VOLUMES_OF_CONTAINERS : VOLUMES_OF_COMMANDS;
    }
    arena_release(&a);
    return use;
}

bool volumes_record_container(const struct run *run, struct buf *err_text)
{
    struct arena a = { 0 };
    bool ok = true;
    for (size_t i = 0; ok && i < run->info->n_resources; i++) {
        const Mesos__Resource *r = run->info->resources[i];
        if (is_volume(r))
            ok = path_make_directory(mounted_path(run->config->work_dir, task_agent_number(run->task), r, &a));
    }
    if (!ok) buf_addf(err_text, "Failed to record the use of a persistent volume: %s", strerror(errno));
    arena_release(&a);
    return ok;
}

/* ---------------- tasks ---------------- */

enum { NEW_MODE = 0750 };

/* An agent sets the mode only once. */
static bool make_volume(char *path)
{
    if (exists(path)) return true;
    return path_make_directory(path) && chmod(path, NEW_MODE) == 0;
}

/* A Docker task keeps the owner that its image has given the volume, as under mesos/agent/scripts/docker-wrapper.sh.
 * With `data.mounts`, the scheduler's check has just taken the volume back. */
static bool keeps_owner(const struct run *run, const char *path)
{
    if (!task_info_is_docker(run->info)) return false;
    if (run->config->is_private && !run->confinement.keeps_image_user) return false;

    struct stat st;
    return stat(path, &st) == 0 && (st.st_uid != 0 || (st.st_gid != 0 && st.st_gid != VOLUME_GID));
}

/* As with `data.mounts`. */
static bool mounts_subdirectory(const Mesos__ContainerInfo *container, const Mesos__Resource *r)
{
    for (size_t i = 0; i < container->n_volumes; i++) {
        struct str rest = str_c(container->volumes[i]->host_path ? container->volumes[i]->host_path : "");
        if (str_eq(str_cut(&rest, '/'), str_c(r->disk->volume->container_path)) && rest.n) return true;
    }
    return false;
}

static bool open_for_image_user(const struct run *run, const Mesos__Resource *r, const char *path)
{
    if (run->config->is_private || !task_info_is_docker(run->info)) return true;

    /* All may write those subdirectories, so the ACL of the scheduler's check must keep the host's users out. */
    if (mounts_subdirectory(run->info->container, r)) return let_others_list(path, NEW_MODE, S_IXOTH);

    /* The ACL for an image's USER shows as the group's right to write. */
    return let_others_list(path, NEW_MODE, S_IWGRP | S_IXOTH);
}

/* Returns the directory of the volume, which now belongs to the owner of the sandbox, unless it keeps its own. NULL on
 * failure. */
static const char *prepare_volume(const struct run *run, const Mesos__Resource *r, struct arena *a)
{
    const struct sandbox *s = &run->sandbox;
    char *path = volume_path(run->config->work_dir, task_agent_number(run->task), r, a);
    const char *sealed = sealed_path(run->config->work_dir, task_agent_number(run->task), r, a);

    if (run->confinement.seals_volumes && (exists(sealed) || !exists(path))) {
        if (!make_sealed(sealed, path)) return NULL;
        if (keeps_owner(run, sealed)) return sealed;
        if (run->config->switch_user && chown(sealed, s->has_user ? s->uid : geteuid(), VOLUME_GID)) return NULL;
        return sealed;
    }

    if (!make_volume(path)) return NULL;
    if (keeps_owner(run, path)) return path;
    if (s->has_user && chown(path, s->uid, s->gid)) return NULL;
    return open_for_image_user(run, r, path) ? path : NULL;
}

static bool add_to_sandbox(const struct run *run, const char *name, const char *directory, struct arena *a)
{
    /* An engine creates the mount point itself. */
    if (task_info_image(run->info)) return true;

    const char *path = arena_textf(a, "%s/%s", run->sandbox.path, name);
    if (run->confinement.is_isolated) return mkdir(path, 0555) == 0;
    return symlink(directory, path) == 0;
}

int volumes_link(const struct run *run, struct words *found, struct buf *err_text)
{
    struct arena a = { 0 };
    int err = 0;
    for (size_t i = 0; i < run->info->n_resources && !err; i++) {
        const Mesos__Resource *r = run->info->resources[i];
        const char *name = r->disk && r->disk->persistence ? r->disk->volume->container_path : NULL;
        if (!name || strchr(name, '/')) continue; /* Mesos skips such a volume, too */

        const char *path = prepare_volume(run, r, &a);
        if (path && add_to_sandbox(run, name, path, &a)) {
            WORDS_ADD(found, name, path);
            continue;
        }
        buf_addf(err_text, "Failed to link persistent volume '%s': %s", r->disk->persistence->id, strerror(errno));
        err = ERR_IO;
    }
    arena_release(&a);
    return err;
}
