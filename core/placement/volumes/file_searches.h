/* Asks an agent whether a directory has files. A short Mesos task searches it, and what the image's filling has put
 * there does not count. No answer is stored, and each is forgotten after FILE_SEARCH_KEPT_MS. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_FILE_SEARCHES_H
#define AURORA_CORE_PLACEMENT_VOLUMES_FILE_SEARCHES_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature file_searches_feature;

enum { FILE_SEARCH_KEPT_MS = 30000 };

/* A shared directory, or a directory of a volume. */
struct searched_place {
    const struct api_job_key *shared;
    const struct api_persistent_volume *volume;
    struct str directory; /* of the volume: layout_shown_at() */
};

enum file_search_result {
    FILES_AWAITED,
    FILES_POSSIBLE, /* it has some, or no agent has told */
    FILES_NONE,
};

/* Begins a search, unless one is under way or has ended since this time of the monotonic clock. */
enum file_search_result file_search_ask(struct sched *s, struct searched_place place, int64_t since_ms);
/* Whether the last search has found no file. */
bool file_search_found_none(struct sched *s, struct searched_place place);

#endif
