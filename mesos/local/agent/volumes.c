#include "mesos/local/agent/volumes.h"

#include "mesos/local/agent/container_options.h"
#include "mesos/proto.h"

#include "core/base/err.h"
#include "core/base/logline.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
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
        if (path && nftw(path, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) && errno != ENOENT)
            logline(LOG_ERROR, "volume-not-removed", "path=%s", log_value(str_c(path)).text);
    }
    arena_release(&a);
}

/* ---------------- tasks ---------------- */

/* An agent sets the mode only once. */
static bool make_volume(char *path)
{
    if (access(path, F_OK) == 0) return true;
    return make_folders(path) == 0 && chmod(path, 0750) == 0;
}

int volumes_link(const char *work_dir, const struct task *t, const Mesos__TaskInfo *info, const struct sandbox *sandbox,
                 struct words *found, struct buf *err_text)
{
    struct arena a = { 0 };
    int err = 0;
    for (size_t i = 0; i < info->n_resources && !err; i++) {
        char *path = volume_path(work_dir, task_agent_number(t), info->resources[i], &a);
        const char *name = path ? info->resources[i]->disk->volume->container_path : NULL;
        if (!name || strchr(name, '/')) continue; /* Mesos skips such a volume, too */

        if (!make_volume(path) || (sandbox->has_user && chown(path, sandbox->uid, sandbox->gid)) ||
            (!task_info_image(info) && symlink(path, arena_strf(&a, "%s/%s", sandbox->path, name).p))) {
            buf_addf(err_text, "Failed to link persistent volume '%s': %s", path, strerror(errno));
            err = ERR_IO;
        }
        WORDS_ADD(found, name, path);
    }
    arena_release(&a);
    return err;
}
