/* What an update, a verdict or a release is waiting for. */
#ifndef AURORA_CORE_REPLACE_WAIT_KIND_H
#define AURORA_CORE_REPLACE_WAIT_KIND_H

#include <stdint.h>

/* From those that end by themselves to those that may not. */
enum wait_kind {
    WAIT_FOR_WATCH, /* or for the check that ends it */
    WAIT_FOR_EXIT,  /* of a task that has been told to stop */
    WAIT_FOR_START, /* of a task, which includes its pull and its first check */
    WAIT_FOR_TURN,  /* behind other work, or behind a limit of the job */
    WAIT_FOR_RUN,   /* of a batch job */
    WAIT_FOR_EDGE,
    WAIT_FOR_HELP, /* room, quota, a secret or a person */
};
#define WAIT_BIT(kind) (1u << WAIT_FOR_##kind)

struct wait_state {
    enum wait_kind kind;
    int64_t watch_left_ms; /* with WAIT_FOR_WATCH */
};

/* Of two waits, the one that is less likely to end soon. */
static inline struct wait_state wait_longer(struct wait_state a, struct wait_state b)
{
    if (a.kind != b.kind) return a.kind > b.kind ? a : b;
    return a.watch_left_ms > b.watch_left_ms ? a : b;
}

#endif
