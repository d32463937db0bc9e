#include "core/volumes/layout.h"

#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"
#include "core/volumes/volumes_impl.h"

/* ---------------- layouts ---------------- */

static void add(struct layout *l, struct str path, struct str source)
{
    l->paths[l->n] = path;
    l->sources[l->n++] = source;
}

struct layout layout_of_plan(const struct launch_plan *plan, struct arena *a)
{
    size_t most = (size_t)plan->n_data_mounts + storage_count(plan) + 1;
    struct layout l = { ARENA_ARRAY(a, struct str, most), ARENA_ARRAY(a, struct str, most), 0 };
    for (const struct launch_data_mount *m = plan->data_mounts; m < plan->data_mounts + plan->n_data_mounts; m++)
        add(&l, m->path, arena_strf(a, "/%.*s", STR_ARG(m->name)));
    if (plan->has_data && !l.n) add(&l, plan->data_mount.p ? plan->data_mount : STR(DATA_DIRECTORY), STR("/"));
    for (uint32_t i = 0; i < storage_count(plan); i++)
        add(&l, storage_mount_at(plan, i).path, storage_mount_at(plan, i).name);
    return l;
}

struct layout layout_of_volume(const struct api_persistent_volume *v)
{
    return (struct layout){ v->layout_keys, v->layout, v->n_layout };
}

struct layout former_layout_of_volume(const struct api_persistent_volume *v)
{
    return (struct layout){ v->former_layout_keys, v->former_layout, v->n_former_layout };
}

static bool is_of_volume(struct str source)
{
    return source.n && source.p[0] == '/';
}

/* What the layout shows at this path, as a source that ends with a slash. Empty: nothing that is kept. */
static struct str shown_at(struct layout l, struct str path, struct arena *a)
{
    uint32_t inner = l.n;
    for (uint32_t i = 0; i < l.n; i++) {
        /* The sandbox has the whole volume, whatever is mounted. */
        if (is_of_volume(l.sources[i]) && str_eq(path, STR(DATA_DIRECTORY))) return STR("/");

        bool covers = l.paths[i].n <= path.n && paths_overlap(l.paths[i], path);
        if (covers && (inner == l.n || l.paths[i].n > l.paths[inner].n)) inner = i;
    }
    if (inner == l.n) return STR("");

    struct str source = str_eq(l.sources[inner], STR("/")) ? STR("") : l.sources[inner];
    struct str rest = { path.p + l.paths[inner].n, path.n - l.paths[inner].n };
    return arena_strf(a, "%.*s%.*s/", STR_ARG(source), STR_ARG(rest));
}

bool layout_includes(struct layout whole, struct layout part)
{
    for (uint32_t i = 0; i < part.n; i++) {
        uint32_t k = 0;
        while (k < whole.n && !str_eq(whole.paths[k], part.paths[i])) k++;
        if (k == whole.n || !str_eq(whole.sources[k], part.sources[i])) return false;
    }
    return true;
}

struct str layout_dropped_path(struct layout before, struct layout after, struct arena *a)
{
    /* A new mount may also hide a part of an old one. */
    for (uint32_t i = 0; i < before.n + after.n; i++) {
        struct str path = i < before.n ? before.paths[i] : after.paths[i - before.n];
        struct str had = shown_at(before, path, a);
        if (is_of_volume(had) && !str_eq(had, shown_at(after, path, a))) return path;
    }
    return (struct str){ 0 };
}

bool layout_keeps_directories(struct layout before, struct layout after)
{
    for (uint32_t i = 0; i < before.n; i++) {
        uint32_t k = 0;
        while (k < after.n && !str_eq(after.sources[k], before.sources[i])) k++;
        if (k == after.n && is_of_volume(before.sources[i])) return false;
    }
    return true;
}

/* ---------------- records ---------------- */

static void put_layout(struct api_persistent_volume *v, struct layout l)
{
    THRIFT_SET(v, layout, l.sources);
    v->layout_keys = l.paths;
    v->n_layout = l.n;
}

static void put_former_layout(struct api_persistent_volume *v, struct layout l)
{
    if (!l.n) return;
    THRIFT_SET(v, former_layout, l.sources);
    v->former_layout_keys = l.paths;
    v->n_former_layout = l.n;
}

void volume_copy_layouts(struct api_persistent_volume *draft, const struct api_persistent_volume *source)
{
    put_layout(draft, layout_of_volume(source));
    put_former_layout(draft, former_layout_of_volume(source));
}

void volume_draft_layout(struct sched *s, struct api_persistent_volume *draft, const struct config *config)
{
    put_layout(draft, layout_of_plan(config_plan(config), &s->step.scratch));
}

void volume_set_layout(struct sched *s, const struct api_persistent_volume *v, struct layout layout)
{
    struct api_persistent_volume changed = *v;
    put_former_layout(&changed, layout_of_volume(v));
    put_layout(&changed, layout);
    volume_record(s, thrift_clone(&api_persistent_volume_desc, &changed, &s->step.scratch));
}

bool volume_note_layout(struct sched *s, const struct api_persistent_volume *v, const struct launch_plan *plan)
{
    struct layout used = layout_of_plan(plan, &s->step.scratch);
    if (layout_includes(layout_of_volume(v), used)) return false;
    volume_set_layout(s, v, used);
    return true;
}

/* Admission has compared the config with the volume that the instance had then, but it may have another one now. */
struct str volume_layout_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    if (v->state != API_VOLUME_STATE_READY) return (struct str){ 0 };
    struct arena *a = &s->step.scratch;
    struct layout present = layout_of_volume(v), wanted = layout_of_plan(config_plan(config), a);
    struct layout former = former_layout_of_volume(v);

    /* A rollback may lack later paths, or undo a change to which the user has consented. */
    if (layout_includes(present, wanted) || layout_includes(former, wanted)) return (struct str){ 0 };

    struct str path = layout_dropped_path(present, wanted, a);
    if (!path.p) return path;
    return arena_strf(a,
                      "It would start without the files that its volume has had at %.*s. Run a file with the mounts of "
                      "that time, or confirm with 'aurora job run --start-empty'",
                      STR_ARG(path));
}
