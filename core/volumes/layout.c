#include "core/volumes/layout.h"

#include "core/base/limits.h"
#include "core/launch/host_paths.h"
#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"
#include "core/volumes/volumes_impl.h"

/* ---------------- layouts ---------------- */

void layout_add(struct layout *l, struct str path, struct str source)
{
    l->paths[l->n] = path;
    l->sources[l->n++] = source;
}

struct layout layout_new(size_t most, struct arena *a)
{
    return (struct layout){ ARENA_ARRAY(a, struct str, most + 1), ARENA_ARRAY(a, struct str, most + 1), 0 };
}

struct layout layout_of_plan(const struct launch_plan *plan, struct arena *a)
{
    struct layout l = layout_new((size_t)plan->n_data_mounts + storage_count(plan) + 1, a);
    for (const struct launch_data_mount *m = plan->data_mounts; m < plan->data_mounts + plan->n_data_mounts; m++)
        layout_add(&l, m->path, arena_strf(a, "/%.*s", STR_ARG(m->name)));
    if (plan->has_data && !l.n) layout_add(&l, plan->data_mount.p ? plan->data_mount : STR(DATA_DIRECTORY), STR("/"));
    for (uint32_t i = 0; i < storage_count(plan); i++)
        layout_add(&l, storage_mount_at(plan, i).path, storage_mount_at(plan, i).name);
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

struct str layout_shown_at(struct layout l, struct str path, struct arena *a)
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

struct str layout_next_dropped_path(struct layout before, struct layout after, uint32_t *at, struct arena *a)
{
    /* A new mount may also hide a part of an old one. */
    while (*at < before.n + after.n) {
        uint32_t i = (*at)++;
        struct str path = i < before.n ? before.paths[i] : after.paths[i - before.n];
        struct str had = layout_shown_at(before, path, a);
        if (is_of_volume(had) && !str_eq(had, layout_shown_at(after, path, a))) return path;
    }
    return (struct str){ 0 };
}

struct str layout_dropped_path(struct layout before, struct layout after, struct arena *a)
{
    return layout_next_dropped_path(before, after, &(uint32_t){ 0 }, a);
}

/* ---------------- another spelling ---------------- */

/* Whether it is a directory of the volume at a path of an image. */
static bool is_mount(struct layout l, uint32_t i)
{
    return is_of_volume(l.sources[i]) && str_has_prefix(l.paths[i], "/");
}

/* Unset if the layout has no mount of the volume at this path. */
static struct str source_at(struct layout l, struct str path)
{
    for (uint32_t i = 0; i < l.n; i++)
        if (is_mount(l, i) && str_eq(l.paths[i], path)) return l.sources[i];
    return (struct str){ 0 };
}

bool layout_has_source(struct layout l, struct str source)
{
    return strs_contain(l.sources, l.n, source);
}

static struct str unused_source(struct layout l, struct str wanted, struct arena *a)
{
    struct str source = wanted;
    for (int n = 2; layout_has_source(l, source); n++) source = arena_strf(a, "%.*s-%d", STR_ARG(wanted), n);
    return source;
}

/* A path shows only its own files. So a new directory gets a name that a mount of the whole volume does not show. */
static struct layout hide_new_directories(struct layout l, struct layout stored, struct arena *a)
{
    bool has_top = false;
    for (uint32_t i = 0; i < l.n; i++) has_top |= is_mount(l, i) && str_eq(l.sources[i], STR("/"));

    for (uint32_t i = 0; has_top && i < l.n; i++) {
        struct str name = { l.sources[i].p + 1, l.sources[i].n - 1 };
        if (!is_mount(l, i) || !name.n || str_has_prefix(name, HIDDEN_MOUNT_PREFIX)) continue;
        if (layout_has_source(stored, l.sources[i])) continue;
        l.sources[i] = unused_source(l, arena_strf(a, "/" HIDDEN_MOUNT_PREFIX "%.*s", STR_ARG(name)), a);
    }
    return l;
}

struct layout layout_keeping(struct layout stored, struct layout wanted, struct arena *a)
{
    struct layout l = layout_new(wanted.n, a);
    for (uint32_t i = 0; i < wanted.n; i++)
        layout_add(&l, wanted.paths[i], is_mount(wanted, i) ? source_at(stored, wanted.paths[i]) : wanted.sources[i]);

    /* A new path gets the directory of its name, unless another path keeps that. */
    for (uint32_t i = 0; i < l.n; i++)
        if (!l.sources[i].p) l.sources[i] = unused_source(l, wanted.sources[i], a);
    return hide_new_directories(l, stored, a);
}

static bool has_room_at(const struct launch_plan *plan, struct layout l, struct str path)
{
    for (uint32_t i = 0; i < l.n; i++)
        if (paths_overlap(l.paths[i], path)) return false;
    return !path_overlaps_files_or_host(plan, path);
}

struct layout volume_layout_for(const struct api_persistent_volume *v, const struct launch_plan *plan, struct arena *a)
{
    struct layout wanted = layout_of_plan(plan, a), stored = layout_of_volume(v), former = former_layout_of_volume(v);
    if (!plan->has_data || !plan->has_image) return wanted;

    /* A rollback undoes the change to which the user has consented. */
    bool is_rollback = !layout_includes(stored, wanted) && layout_includes(former, wanted);
    struct layout own = layout_keeping(is_rollback ? former : stored, wanted, a);
    if (is_rollback) stored = former;

    struct layout l = layout_new((size_t)own.n + stored.n, a);
    for (uint32_t i = 0; i < own.n; i++) layout_add(&l, own.paths[i], own.sources[i]);
    for (uint32_t i = 0; i < stored.n; i++)
        if (is_mount(stored, i) && !layout_has_source(l, stored.sources[i]) && has_room_at(plan, l, stored.paths[i]))
            layout_add(&l, stored.paths[i], stored.sources[i]);
    return hide_new_directories(l, stored, a);
}

const struct launch_plan *volume_plan_for(const struct api_persistent_volume *v, const struct config *config,
                                          struct arena *a)
{
    struct launch_plan *plan = ARENA_COPY(a, config_plan(config));
    if (!plan->has_image) return plan;

    struct layout l = volume_layout_for(v, plan, a);
    plan->data_mount = (struct str){ 0 };
    plan->data_mounts = ARENA_ARRAY(a, struct launch_data_mount, l.n);
    plan->n_data_mounts = 0;
    for (uint32_t i = 0; i < l.n; i++) {
        if (!is_mount(l, i)) continue;
        struct str name = arena_str(a, (struct str){ l.sources[i].p + 1, l.sources[i].n - 1 });
        if (name.n)
            plan->data_mounts[plan->n_data_mounts++] = (struct launch_data_mount){ name, arena_str(a, l.paths[i]) };
        else
            plan->data_mount = arena_str(a, l.paths[i]);
    }

    /* A revert leaves a later path mounted, also where the earlier config has `data.scratch`. */
    const struct launch_plan *own = config_plan(config);
    plan->scratch = ARENA_ARRAY(a, struct str, own->n_scratch);
    plan->n_scratch = 0;
    for (uint32_t i = 0; i < own->n_scratch; i++)
        if (!plan_mount_over(plan, own->scratch[i]).p) plan->scratch[plan->n_scratch++] = arena_str(a, own->scratch[i]);
    return plan;
}

/* ---------------- in an archive ---------------- */

struct str layout_text(struct layout l, struct arena *a)
{
    struct str text = STR("");
    for (uint32_t i = 0; i < l.n; i++)
        if (is_mount(l, i)) text = arena_strf(a, "%s%.*s %.*s\n", text.p, STR_ARG(l.sources[i]), STR_ARG(l.paths[i]));
    return text;
}

struct layout layout_parse(struct str text, struct arena *a)
{
    enum { MOST_PATHS = 4 * LIMIT_TASK_DATA_MOUNTS };
    struct layout l = layout_new(MOST_PATHS, a);
    while (text.n && l.n < MOST_PATHS) {
        struct str path = str_cut(&text, '\n'), source = str_cut(&path, ' ');
        if (!is_of_volume(source) || layout_has_source(l, source)) continue;
        struct str name = { source.p + 1, source.n - 1 };
        if (!name.n || data_directory_name_is_valid(name)) layout_add(&l, arena_str(a, path), arena_str(a, source));
    }
    return l;
}

/* ---------------- records ---------------- */

void volume_draft_layout(struct api_persistent_volume *draft, struct layout layout)
{
    THRIFT_SET(draft, layout, layout.sources);
    draft->layout_keys = layout.paths;
    draft->n_layout = layout.n;
}

static void put_former_layout(struct api_persistent_volume *v, struct layout l)
{
    v->has_former_layout = l.n > 0;
    v->former_layout = l.sources;
    v->former_layout_keys = l.paths;
    v->n_former_layout = l.n;
}

void volume_copy_layouts(struct api_persistent_volume *draft, const struct api_persistent_volume *source)
{
    volume_draft_layout(draft, layout_of_volume(source));
    put_former_layout(draft, former_layout_of_volume(source));
}

void volume_set_layout(struct sched *s, const struct api_persistent_volume *v, struct layout layout,
                       struct layout former)
{
    struct api_persistent_volume changed = *v;
    volume_draft_layout(&changed, layout);
    put_former_layout(&changed, former);
    volume_record(s, thrift_clone(&api_persistent_volume_desc, &changed, &s->step.scratch));
}

bool volume_note_layout(struct sched *s, const struct api_persistent_volume *v, struct layout used)
{
    struct layout stored = layout_of_volume(v);
    if (layout_includes(stored, used)) return false;

    /* A task of the other version may start again while an update lasts. */
    bool is_changed = layout_dropped_path(stored, used, &s->step.scratch).p != NULL;
    volume_set_layout(s, v, used, is_changed ? stored : former_layout_of_volume(v));
    return true;
}

/* Admission has compared the config with the volume that the instance had then, but it may have another one now. */
struct str volume_layout_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    if (v->state != API_VOLUME_STATE_READY) return (struct str){ 0 };
    struct arena *a = &s->step.scratch;
    struct layout present = layout_of_volume(v), wanted = volume_layout_for(v, config_plan(config), a);

    /* A rollback may lack a later path for which it has no room, or undo a change to which the user has consented. */
    if (layout_includes(present, wanted) || layout_includes(former_layout_of_volume(v), wanted))
        return (struct str){ 0 };

    struct str path = layout_dropped_path(present, wanted, a);
    if (!path.p) return path;
    return arena_strf(a,
                      "It would start without the files that its volume has had at %.*s. Run a file with the mounts of "
                      "that time, or confirm with 'aurora job run --start-empty'",
                      STR_ARG(path));
}
