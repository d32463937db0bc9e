/* Runs restic, 0.14 or later. All functions block. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_RESTIC_H
#define AURORA_ADMIN_SERVER_OFFSITE_RESTIC_H

#include "admin/server/config/offsite_file.h"
#include "admin/server/process/child.h"

/* One command at a time. */
struct restic {
    struct offsite_file file;
    const char *children_path; /* see locks.h */
    const atomic_bool *is_cancelled;
    struct arena *arena;

    const char *const *argv; /* of the last start */
    struct child child;
    struct str messages; /* of the last command that has ended */
    struct str error;    /* if that has failed: one line without secrets, or "" if it was stopped and gave no reason */
};

#define RESTIC_ARGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

char **restic_environment(const struct offsite_file *f, struct arena *a);

/* Each returns false with r->error. restic_finish() follows a successful start. */
bool restic_start(struct restic *r, enum child_data data, const char *const *args);
bool restic_finish(struct restic *r);
/* Writes the first input after a start. If restic ends without reading any, as on a locked repository, this starts it
 * again for two minutes: an instance may have stopped for this copy. After a failure, restic is finished. */
bool restic_begin_input(struct restic *r, const struct buf *bytes);
/* Both, with the standard output in `out`. If only abandoned locks are in the way, it removes them first. */
bool restic_run(struct restic *r, const char *const *args, struct buf *out);

#endif
