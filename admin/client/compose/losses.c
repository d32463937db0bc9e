/* What the import means for data. Each path that a service can write is stored as before, or gets a note here that
 * begins with the loss. */
#include "admin/client/compose/mounts.h"
#include "core/launch/host_paths.h"
#include "core/launch/sandbox.h"

#include <assert.h>
#include <unistd.h>

/* The innermost mount of the job around this one, or NULL. */
static const struct mount *mount_around(const struct service *s, const struct mount *m)
{
    const struct mount *found = NULL;
    for (const struct mount *o = s->mounts; o < s->mounts + s->n_mounts; o++) {
        if (o->fate == FATE_DROPPED || o->fate == FATE_FILES || !path_lies_within(m->target, o->target)) continue;
        if (!found || o->target.n > found->target.n) found = o;
    }
    return found;
}

/* What the finished job does with the writes at the path of a mount that it lacks. */
static const char *fate_of_writes(const struct service *s, const struct mount *m)
{
    EACH_ITEM (path, item_find(item_find(s->job, STR("data")), STR("scratch")))
        if (str_eq(path->text, m->target)) return "are lost at each restart, as in all of \"data.scratch\"";

    const struct mount *outer = mount_around(s, m);
    if (!outer) return item_is_true(item_find(s->from, STR("read_only"))) ? "fail" : "are lost at each restart";
    if (outer->fate == FATE_TMPFS) return "are lost at each restart";
    if (outer->is_read_only && outer->fate != FATE_DATA) return "fail";
    return textf("go to the mount at %s", outer->target.p);
}

static void note_dropped(struct project *p, const struct service *s, const struct mount *m)
{
    assert(m->why);
    if (m->kind == MOUNT_PATH)
        note_action(p, m->at, "%s is not mounted: %s", m->target.p, m->why);
    else if (m->is_read_only)
        note_untranslated(p, m->at, "%s", m->why);
    else
        note_ranked(p, NOTE_LOSS, m->at, "writes to %s %s: %s", m->target.p, fate_of_writes(s, m), m->why);
}

static void note_agent_path(struct project *p, const struct mount *m)
{
    if (!host_path_is_harmless(m->source, m->is_read_only))
        note_action(p, m->at, "add %s to the scheduler's -allowed_host_paths, or remove the mount", m->source.p);
}

static void note_not_copied(struct project *p, const struct mount *m, const char *successor)
{
    if (m->kind != MOUNT_PATH && !m->is_external) return;

    /* A directory of the project that does not exist yet has nothing to copy. */
    if (str_has_prefix(m->source, ".") && access(m->storage.p, F_OK) != 0) return;

    /* A program cannot start without its settings. */
    if (str_has_prefix(m->source, ".") && str_has_prefix(m->target, "/etc/")) {
        note_action(
            p, m->at,
            "the settings in %s are not copied, so %s has only those of the image; put them into the image or into "
            "\"files\", or use `aurora volume import`",
            m->source.p, m->target.p);
        return;
    }

    struct str source = m->source;
    if (m->device.p) source = strf("%s (%s)", m->source.p, m->device.p);
    note_ranked(p, NOTE_LOSS, m->at, "the data in %s is not copied: %s is now %s", m->target.p, source.p, successor);
}

static void note_fate(struct project *p, const struct service *s, const struct mount *m)
{
    switch (m->fate) {
    case FATE_DROPPED:
        note_dropped(p, s, m);
        break;
    case FATE_DATA:
        note_not_copied(p, m, "a volume of the job");
        if (m->is_read_only)
            note_untranslated(p, m->at, "the read-only mount of %s: a job can write its own volume", m->source.p);
        break;
    case FATE_STORAGE:
        note_not_copied(p, m, "a shared directory");
        break;
    case FATE_FILES:
        /* Programs only read their settings and scripts in these directories. */
        if (strstr(m->target.p, "/etc/") || str_has_prefix(m->target, "/docker-entrypoint")) break;
        if (!m->is_read_only)
            note_ranked(
                p, NOTE_READ_ONLY, m->at,
                "writes to %s fail or are lost: %s is now a read-only copy; if the service writes there, use \"data\"",
                m->target.p, m->source.p);
        break;
    case FATE_AGENT_PATH:
        note_agent_path(p, m);
        break;
    case FATE_TMPFS:
        break;
    }
}

/* ---------------- sharing ---------------- */

/* Any other mount is read-only, or has a note that its writes are lost. */
static bool keeps_writes(const struct mount *m)
{
    return !m->is_read_only && (m->fate == FATE_DATA || m->fate == FATE_STORAGE || m->fate == FATE_AGENT_PATH);
}

/* A mount of some service, or of none. */
struct sharer {
    const struct service *service;
    const struct mount *mount;
};

/* Who saw the writes of this mount in Compose, or wrote what it read, and no longer does. */
static struct sharer find_sharer(const struct project *p, const struct service *s, const struct mount *m)
{
    for (const struct service *other = p->services; other; other = other->next) {
        for (const struct mount *o = other->mounts; o < other->mounts + other->n_mounts; o++) {
            if (o == m || !o->storage.n || !paths_overlap(o->storage, m->storage)) continue;
            if (!keeps_writes(m) && !keeps_writes(o)) continue;
            if (m->fate == FATE_STORAGE && o->fate == FATE_STORAGE && str_eq(o->storage, m->storage)) continue;

            /* One task has one agent. */
            if (other == s && m->fate == FATE_AGENT_PATH && o->fate == FATE_AGENT_PATH) continue;
            return (struct sharer){ other, o };
        }
    }
    return (struct sharer){ 0 };
}

/* Completes "the job ...". */
static const char *result_of(const struct mount *m)
{
    static const char *const results[] = {
        [FATE_DROPPED] = "has no mount",
        [FATE_DATA] = "has its own volume",
        [FATE_STORAGE] = "has another shared directory",
        [FATE_FILES] = "has a read-only copy",
        [FATE_AGENT_PATH] = "has a directory of its agent",
        [FATE_TMPFS] = "has a tmpfs",
    };
    return results[m->fate];
}

/* Who no longer shares the files of a mount that is not in `storage`. NULL: no one. */
static const char *name_of_sharer(const struct service *s, const struct mount *m, struct sharer sharer)
{
    if (sharer.service == s) return sharer.mount->target.p;
    if (sharer.service) return sharer.service->job_name.p;

    bool has_replicas = item_find(s->job, STR("instances"))->kind != ITEM_NULL;
    return has_replicas && keeps_writes(m) ? "the other instances" : NULL;
}

static void note_sharing(struct project *p, const struct service *s, const struct mount *m)
{
    if (!m->storage.n) return;
    struct sharer sharer = find_sharer(p, s, m);

    /* This mount is still shared, so the note is about the one that has left it. */
    if (m->fate == FATE_STORAGE) {
        if (sharer.mount)
            note_ranked(p, NOTE_LOSS, m->at, "the data in %s is in \"storage\", but %s %s at %s, in place of %s",
                        m->target.p, sharer.service->job_name.p, result_of(sharer.mount), sharer.mount->target.p,
                        sharer.mount->source.p);
        return;
    }

    const char *name = name_of_sharer(s, m, sharer);
    if (!name) return;
    if (m->fate == FATE_AGENT_PATH)
        note_ranked(p, NOTE_LOSS, m->at,
                    "the data in %s is no longer shared with %s, except on one agent; use \"where\"", m->target.p,
                    name);
    else
        note_ranked(p, NOTE_LOSS, m->at,
                    "the data in %s is no longer shared: instead of sharing the %s %s with %s, " SHARING_ADVICE,
                    m->target.p, m->kind == MOUNT_NAMED ? "volume" : "path", m->source.p, name);
}

/* ---------------- the service ---------------- */

static bool is_depended_on(const struct project *p, const struct service *s)
{
    for (const struct service *other = p->services; other; other = other->next)
        if (service_depends_on(other, s)) return true;
    return false;
}

static void note_database(struct project *p, const struct service *s)
{
    /* Docker gives it an anonymous volume for the image's VOLUME. */
    bool has_storage = false;
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        has_storage |= !m->is_read_only && m->fate != FATE_FILES;
    if (!has_storage && (service_listens(p, s) || is_depended_on(p, s)))
        note_ranked(p, NOTE_LOSS, s->from,
                    "writes to the database are lost at each restart: it has no volume; add \"data\"");
}

void note_losses(struct project *p, const struct service *s)
{
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++) {
        note_fate(p, s, m);
        note_sharing(p, s, m);
    }

    /* Any other Redis may be a cache. */
    bool has_queues = service_is_rabbitmq(s) || redis_files_of(s) == REDIS_APPENDS;
    if ((service_is_database(s) || has_queues) && !s->is_batch) note_database(p, s);
}
