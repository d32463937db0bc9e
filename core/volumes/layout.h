/* A path keeps its files. So a volume stores the layout with which tasks have used it, and a shared directory the path
 * at which each job has had it. core/jobs/kept_paths.h compares a new config with those. */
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

struct layout layout_of_plan(const struct launch_plan *plan, struct arena *a);
/* It is empty if none is known, as for a spare of release 0.10.0. */
struct layout layout_of_volume(const struct api_persistent_volume *v);
struct layout former_layout_of_volume(const struct api_persistent_volume *v);
/* Whether `whole` has each entry of `part`. */
bool layout_includes(struct layout whole, struct layout part);
/* A path at which `before` shows files of the volume, and `after` does not show the same. Unset: there is none. */
struct str layout_dropped_path(struct layout before, struct layout after, struct arena *a);
/* Whether `after` shows each directory of the volume that `before` shows, at whatever path. */
bool layout_keeps_directories(struct layout before, struct layout after);

/* Gives a record that is not stored yet the layout of this config. It points into the step's scratch memory. */
void volume_draft_layout(struct sched *s, struct api_persistent_volume *draft, const struct config *config);
void volume_copy_layouts(struct api_persistent_volume *draft, const struct api_persistent_volume *source);
/* The present one becomes the former one. */
void volume_set_layout(struct sched *s, const struct api_persistent_volume *v, struct layout layout);
/* Stores the layout of a task that uses the volume. Paths that the task only lacks stay. Returns whether it changed. */
bool volume_note_layout(struct sched *s, const struct api_persistent_volume *v, const struct launch_plan *plan);
/* Why no task with this config may start on the volume, in the step's scratch memory; unset: it may. */
struct str volume_layout_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config);

#endif
