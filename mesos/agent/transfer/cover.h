/* The directories of a volume that a dump covers. A backup copies all other files, and a restore puts them back. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_COVER_H
#define AURORA_MESOS_AGENT_TRANSFER_COVER_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include <time.h>

struct cover {
    struct str *directories; /* each begins with "./", and ends with a slash and a NUL */
    uint32_t n;
    bool is_exact;     /* the database has named them. Otherwise they are all that the job has of its volume. */
    bool wants_census; /* a rehearsal can compare one: census.h */
    time_t idle_secs;  /* the load has written nothing up to this second */
};

/* Reads the output of aurora_cover: core/launch/scripts/dump.sh. */
struct cover cover_parse(struct str lines, struct arena *a);
/* A job's own commands may keep their data in any of its directories. So a backup omits only a sole one. */
void cover_narrow_for_backup(struct cover *c, const char *volume);
/* Likewise, a restore omits those into which the load has written. It appends a line for each of the others. */
void cover_narrow_for_restore(struct cover *c, const char *volume, struct buf *removed);

/* Whether the path, which is relative to the volume, is one of the directories or lies within one. `c` may be NULL. */
bool cover_includes(const struct cover *c, const char *path);
/* Whether the volume has a file outside the directories, or a part that cannot be listed. */
bool cover_omits_files(const struct cover *c, const char *volume);

#endif
