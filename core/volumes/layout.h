/* A path keeps its files. So a volume stores the layout with which tasks have used it, and a shared directory the path
 * at which each job has had it. A launch takes its mounts from that layout, however its config spells them.
 * core/jobs/kept_paths.h refuses a new config that drops a path. */
#ifndef AURORA_CORE_VOLUMES_LAYOUT_H
#define AURORA_CORE_VOLUMES_LAYOUT_H

#include "core/launch/plan.h"
#include "core/volumes/volumes.h"

/* What each path of a job shows: "/" or "/NAME" of its volume, or the name of a shared directory. A path is absolute in
 * an image, and otherwise a name in the sandbox. */
struct layout {
    struct str *paths, *sources;
    uint32_t n;
};

/* An empty one with room for so many paths. */
struct layout layout_new(size_t most, struct arena *a);
void layout_add(struct layout *l, struct str path, struct str source);
/* As the config spells it. */
struct layout layout_of_plan(const struct launch_plan *plan, struct arena *a);
/* It is empty if none is known, as for a spare of release 0.10.0. */
struct layout layout_of_volume(const struct api_persistent_volume *v);
struct layout former_layout_of_volume(const struct api_persistent_volume *v);
/* The paths of `wanted`, each with the directory of the volume that it has in `stored`, if it has one there. */
struct layout layout_keeping(struct layout stored, struct layout wanted, struct arena *a);
/* What the layout shows at this path, as a source that ends with a slash. Empty: nothing that is kept. */
struct str layout_shown_at(struct layout l, struct str path, struct arena *a);
/* Whether `whole` has each entry of `part`. */
bool layout_includes(struct layout whole, struct layout part);
/* A path at which `before` shows files of the volume, and `after` does not show the same. Unset: there is none. */
struct str layout_dropped_path(struct layout before, struct layout after, struct arena *a);
/* Each of those paths in turn, some perhaps twice. *at begins at 0. */
struct str layout_next_dropped_path(struct layout before, struct layout after, uint32_t *at, struct arena *a);
bool layout_has_source(struct layout l, struct str source);

/* As an archive has it: a line "SOURCE PATH" for each mount of the volume. */
struct str layout_text(struct layout l, struct arena *a);
/* Anyone may have written the text, so it skips sources that no config could have. */
struct layout layout_parse(struct str text, struct arena *a);

/* The layout with which a task of this config starts on the volume. After the config's paths, it has the later ones
 * that the config lacks. */
struct layout volume_layout_for(const struct api_persistent_volume *v, const struct launch_plan *plan, struct arena *a);
/* The config's plan with those mounts. */
const struct launch_plan *volume_plan_for(const struct api_persistent_volume *v, const struct config *config,
                                          struct arena *a);

/* Gives a record that is not stored yet this layout. */
void volume_draft_layout(struct api_persistent_volume *draft, struct layout layout);
void volume_copy_layouts(struct api_persistent_volume *draft, const struct api_persistent_volume *source);
/* Only the rollback of this change may return to `former`, which may be empty. */
void volume_set_layout(struct sched *s, const struct api_persistent_volume *v, struct layout layout,
                       struct layout former);
/* Stores the layout of a task that uses the volume. Returns whether it has changed. */
bool volume_note_layout(struct sched *s, const struct api_persistent_volume *v, struct layout used);
/* Why no task with this config may start on the volume, in the step's scratch memory; unset: it may. */
struct str volume_layout_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config);

#endif
