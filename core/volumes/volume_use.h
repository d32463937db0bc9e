/* How full the volumes are, as their machines report it (core/launch/output_status.h), and the metrics of that. It is
 * not stored. */
#ifndef AURORA_CORE_VOLUMES_VOLUME_USE_H
#define AURORA_CORE_VOLUMES_VOLUME_USE_H

#include "core/launch/output_status.h"
#include "core/sched/sched.h"

/* A volume is a problem from the first, until it is below the second. */
enum { VOLUME_FULL_PERCENT = 80, VOLUME_RECOVERED_PERCENT = 78 };
/* Three surveys of a cluster with 10,000 agents. */
enum { VOLUME_REPORT_KEPT_MS = 15 * 60 * 1000 };

/* -1 if there is no recent report. */
int64_t volume_used_bytes(const struct sched *s, const struct api_persistent_volume *v);
/* Of its size; 0 if there is no recent report. */
int64_t volume_used_percent(const struct sched *s, const struct api_persistent_volume *v);
/* Whether the last report says that this directory, "/" or "/NAME", has no file. It is some seconds old. */
bool volume_lacks_files(const struct sched *s, const struct api_persistent_volume *v, struct str directory);
/* volume_line.unnamed of the last report; empty without one. */
struct str volume_unnamed_paths(const struct sched *s, const struct api_persistent_volume *v);
/* Whether the last report says that it has a VOLUME in which an image has files. */
bool volume_keeps_image_files(const struct sched *s, const struct api_persistent_volume *v);

#endif
