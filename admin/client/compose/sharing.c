/* What several services mount becomes `storage`. */
#include "admin/client/compose/mounts.h"
#include "core/base/limits.h"
#include "core/launch/sandbox.h"

/* ---------------- volumes_from ---------------- */

static bool has_mount_at(const struct service *s, struct str target)
{
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        if (str_eq(m->target, target)) return true;
    return false;
}

static void copy_mounts(struct service *s, const struct service *donor, bool is_read_only)
{
    struct mount *all = ARENA_ARRAY(&client.arena, struct mount, (size_t)s->n_mounts + donor->n_mounts);
    for (uint32_t i = 0; i < s->n_mounts; i++) all[i] = s->mounts[i];
    s->mounts = all;

    for (struct mount *m = donor->mounts; m < donor->mounts + donor->n_mounts; m++) {
        if (m->kind == MOUNT_TMPFS || has_mount_at(s, m->target)) continue;
        if (m->kind == MOUNT_ANONYMOUS && !m->storage.n)
            m->storage = m->source = strf("%s%s", donor->from->name.p, m->target.p);
        all[s->n_mounts] = *m;
        all[s->n_mounts++].is_read_only |= is_read_only;
    }
}

/* The service whose mounts an entry of `volumes_from` stands for, or NULL if they are not known. */
static const struct service *find_donor(const struct project *p, struct str name)
{
    if (p->lacks_storage) return NULL;
    for (const struct service *s = p->services; s; s = s->next)
        if (str_eq(s->from->name, name) && s->n_mounts && !item_find(s->from, STR("volumes_from"))) return s;
    return NULL;
}

void inherit_mounts(struct project *p, struct service *s)
{
    struct item *entries = item_take(s->from, "volumes_from");
    if (entries) item_make_list(entries);
    EACH_ITEM (entry, entries) {
        struct str whole = text_of(p, entry), mode = whole;
        const struct service *donor = find_donor(p, str_cut(&mode, ':'));
        if (!donor) {
            note_ranked(p, NOTE_LOSS, entry,
                        "the data of %s is no longer shared, and writes there are lost: jobs have no "
                        "volumes_from; " SHARING_ADVICE,
                        whole.p);
            continue;
        }

        count_mounts(p, s, donor->n_mounts);
        if (p->status) return;
        copy_mounts(s, donor, str_eq(mode, STR("ro")));
        note_add(p, entry, "the job gets the \"volumes\" of %s, but no VOLUME of its image", donor->from->name.p);
    }
}

/* ---------------- storage ---------------- */

static bool is_shared(const struct project *p, const struct service *s, const struct mount *m)
{
    if (p->lacks_storage || !m->storage.n) return false;

    bool has_other_service = false, is_written = false;
    for (const struct service *other = p->services; other; other = other->next) {
        for (const struct mount *o = other->mounts; o < other->mounts + other->n_mounts; o++) {
            if (!str_eq(o->storage, m->storage)) continue;

            /* An empty directory would hide source code in the image. */
            if (!o->is_read_only && !o->writes_data) return false;
            has_other_service |= other != s;
            is_written |= o->writes_data;
        }
    }
    return has_other_service && is_written;
}

/* The files stay with the name, so it follows from the source alone, unless two sources would get the same. */
static struct str shared_name(struct project *p, const struct mount *m)
{
    EACH_ITEM (known, &p->shared)
        if (str_eq(known->text, m->storage)) return known->name;

    /* Two applications of an environment may both have a volume "uploads". */
    struct buf wanted = { 0 };
    buf_addf(&wanted, "%s-", with_sample_values(str_c(p->application)).p);
    buf_add_str(&wanted, text_after(m->source, strspn(m->source.p, "./~")));
    while (wanted.len && wanted.data[wanted.len - 1] == '/') wanted.len--;
    for (size_t i = 0; i < wanted.len; i++)
        if (wanted.data[i] == '/') wanted.data[i] = '-';
    return item_set_text(&p->shared, unused_name(&p->shared, keep_text(&wanted), ""), m->storage)->name;
}

bool share_mount(struct project *p, struct service *s, struct mount *m)
{
    if (!is_shared(p, s, m)) return false;
    if (mount_point_problem(m->target, MOUNT_OF_SANDBOX) || strchr(m->target.p, '"')) return false;

    /* A job has one path for each name. */
    struct item *storage = item_field(s->job, STR("storage"), ITEM_MAP);
    struct str name = shared_name(p, m);
    if (item_find(storage, name) || item_count(storage) == LIMIT_TASK_DATA_MOUNTS) return false;

    item_set_text(storage, name.p, strf("%s%s", m->target.p, m->is_read_only ? ":ro" : ""));
    storage->comment = "is backed up at least each night";
    m->fate = FATE_STORAGE;
    return true;
}
