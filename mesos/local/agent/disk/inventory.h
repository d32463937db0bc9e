/* The sizes of shared directories, images and the sandboxes of terminated tasks. Measuring visits every file, so it
 * happens in a child process, and only while clients ask for the result. */
#ifndef AURORA_MESOS_LOCAL_INVENTORY_H
#define AURORA_MESOS_LOCAL_INVENTORY_H

#include "mesos/local/agent/container/engine.h"
#include "mesos/local/agent/runner.h"

/* It begins zeroed. */
struct inventory {
    struct child *child;       /* NULL unless it is measuring */
    uint64_t began_ms, due_ms; /* of the last and the next measurement, in the time of uv_now() */
    char *lines;               /* malloc'ed: KIND, SIZE and NAME between tabs. NULL before the first result. */
    int64_t measured_secs;     /* wall clock */
    bool is_complete;
};

/* Starts a measurement if one is due. The callback passes its result to inventory_take(). */
void inventory_refresh(struct inventory *v, struct runner *r, engine_callback *cb, void *arg);
void inventory_take(struct inventory *v, const struct child_result *result, uint64_t now_ms);

/* The directory in which the engine keeps images; unset if it is not known. Valid until the next result. */
struct str inventory_engine_root(const struct inventory *v);
/* Appends the field "stored", if there is a result. */
void inventory_write(const struct inventory *v, bool names_images, struct buf *out);

#endif
