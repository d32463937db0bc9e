#include "mesos/local/agent/disk/volumes.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/proto.h"

#include "core/base/err.h"
#include "core/base/logline.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OPEN_DIRECTORIES = 16 };

static char *agent_path(const char *work_dir, uint32_t agent, const char *name, struct arena *a)
{
    return (char *)arena_strf(a, "%s/volumes/%u/%s", work_dir, agent, name).p;
}

/* NULL for a resource that is no volume. The master has checked the role and the id. */
static char *volume_path(const char *work_dir, uint32_t agent, const Mesos__Resource *r, struct arena *a)
{
    if (!r->disk || !r->disk->persistence) return NULL;
    const char *role = r->n_reservations ? r->reservations[r->n_reservations - 1]->role : r->role;
    return agent_path(work_dir, agent, arena_strf(a, "roles/%s/%s", role, r->disk->persistence->id).p, a);
}

static char *sealed_path(const char *work_dir, uint32_t agent, const Mesos__Resource *r, struct arena *a)
{
    return agent_path(work_dir, agent, arena_strf(a, "sealed/%s", r->disk->persistence->id).p, a);
}

/* ---------------- the checkpoint ---------------- */

Mesos__Offer__Operation__Reserve *volumes_recover(const char *work_dir, uint32_t agent, struct arena *a)
{
    FILE *f = fopen(agent_path(work_dir, agent, "checkpoint", a), "re");
    if (!f) return NULL;
    struct buf bytes = { 0 };
    for (size_t n = 1; n && !feof(f) && !ferror(f);) {
        n = fread(buf_reserve(&bytes, BUFSIZ), 1, BUFSIZ, f);
        buf_commit(&bytes, n);
    }
    (void)fclose(f);

    void *list = proto_unpack(&mesos__offer__operation__reserve__descriptor, bytes.data, bytes.len, a);
    buf_release(&bytes);
    return list;
}

static bool write_checkpoint(const char *work_dir, uint32_t agent, const Mesos__Offer__Operation__Reserve *list,
                             struct arena *a)
{
    const char *draft = agent_path(work_dir, agent, "checkpoint.new", a);
    FILE *f = make_folders(agent_path(work_dir, agent, "roles", a)) ? NULL : fopen(draft, "we");
    if (!f) return false;

    uint8_t *bytes = arena_alloc(a, protobuf_c_message_get_packed_size(&list->base) + 1);
    size_t n = protobuf_c_message_pack(&list->base, bytes);
    bool ok = fwrite(bytes, 1, n, f) == n && fflush(f) == 0 && fsync(fileno(f)) == 0;
    return fclose(f) == 0 && ok && rename(draft, agent_path(work_dir, agent, "checkpoint", a)) == 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

static void remove_tree(const char *path)
{
    if (nftw(path, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) && errno != ENOENT)
        logline(LOG_ERROR, "volume-not-removed", "path=%s", log_value(str_c(path)).text);
}

void volumes_checkpoint(const char *work_dir, uint32_t agent, const Mesos__Offer__Operation__Reserve *list)
{
    struct arena a = { 0 };
    const Mesos__Offer__Operation__Reserve *old = volumes_recover(work_dir, agent, &a);
    if (!write_checkpoint(work_dir, agent, list, &a))
        logline(LOG_ERROR, "checkpoint-failed", "agent=%u error=%s", agent, log_value(str_c(strerror(errno))).text);

    for (size_t i = 0; old && i < old->n_resources; i++) {
        const char *path = volume_path(work_dir, agent, old->resources[i], &a);
        for (size_t k = 0; path && k < list->n_resources; k++) {
            const char *kept = volume_path(work_dir, agent, list->resources[k], &a);
            if (kept && strcmp(kept, path) == 0) path = NULL;
        }
        if (!path) continue;
        remove_tree(path);
        remove_tree(sealed_path(work_dir, agent, old->resources[i], &a));
    }
    arena_release(&a);
}

/* ---------------- sealed volumes ---------------- */

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static bool make_parent(const char *path, mode_t mode)
{
    char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
    bool ok = make_folders(parent) == 0 && chmod(parent, mode) == 0;
    free(parent);
    return ok;
}

/* The group stands in for the ACL of a real agent, so that a trial needs no setfacl. The link lets people, and a
 * mesos-local of 0.3.0, find the data. */
static bool make_sealed(const char *sealed, const char *path)
{
    if (!make_parent(sealed, 0700)) return false;
    if (!exists(sealed) && (mkdir(sealed, 0700) || chmod(sealed, 0770))) return false;
    struct stat st;
    if (lstat(path, &st) == 0) return true;

    struct buf target = { 0 };
    buf_addf(&target, "../../sealed%s", strrchr(sealed, '/'));
    bool ok = make_parent(path, 0755) && symlink(buf_cstr(&target), path) == 0;
    buf_release(&target);
    return ok;
}

/* Of the task for which a volume is unsealed. nftw() passes no argument. */
static gid_t unsealing_group;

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
    return (unlink(path) == 0 || errno == ENOENT) && rename(sealed, path) == 0;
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
    const char *all = agent_path(run->config->work_dir, task_agent_number(run->task), "sealed/", &a);
    bool is_sealed = str_has_prefix(str_c(directory), all);
    arena_release(&a);
    return is_sealed;
}

/* ---------------- tasks ---------------- */

/* An agent sets the mode only once. */
static bool make_volume(char *path)
{
    if (exists(path)) return true;
    return make_folders(path) == 0 && chmod(path, 0750) == 0;
}

/* A Docker task keeps the owner that its image has given the volume, as under admin/packaging/mesos/docker-wrapper.sh.
 * With `data.mounts`, the scheduler's check has just taken the volume back. */
static bool keeps_owner(const struct run *run, const char *path)
{
    if (!task_info_is_docker(run->info)) return false;
    if (run->config->is_private && !run->confinement.keeps_image_user) return false;

    struct stat st;
    return stat(path, &st) == 0 && (st.st_uid != 0 || (st.st_gid != 0 && st.st_gid != VOLUME_GID));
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

    unsealing_group = s->has_user ? s->gid : getegid();
    if (exists(sealed) && !unseal(sealed, path)) return NULL;
    if (!make_volume(path) || (s->has_user && !keeps_owner(run, path) && chown(path, s->uid, s->gid))) return NULL;
    return path;
}

static bool add_to_sandbox(const struct run *run, const char *name, const char *directory, struct arena *a)
{
    /* An engine creates the mount point itself. */
    if (task_info_image(run->info)) return true;

    const char *path = arena_strf(a, "%s/%s", run->sandbox.path, name).p;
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
