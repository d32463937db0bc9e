#include "mesos/local/agent/container/container_impl.h"

#include <assert.h>

#define TO(state) (1u << CONTAINER_##state)

/* clang-format off */
static const struct {
    bool is_watched;      /* by its driver */
    enum answer is_alive;
    unsigned next;        /* the states that may follow */
} container_states[CONTAINER_STATES] = {
    [CONTAINER_PULLING]  = { false, ANSWER_NO,      TO(CREATING) | TO(REMOVED) },
    [CONTAINER_CREATING] = { false, ANSWER_NO,      TO(STARTING) | TO(REMOVING) },
    [CONTAINER_STARTING] = { true,  ANSWER_UNKNOWN, TO(RUNNING) | TO(EXITED) | TO(HIDDEN) | TO(KEPT) | TO(REMOVING) },
    [CONTAINER_RUNNING]  = { true,  ANSWER_YES,     TO(EXITED) | TO(HIDDEN) | TO(KEPT) | TO(REMOVING) },
    [CONTAINER_EXITED]   = { true,  ANSWER_NO,      TO(HIDDEN) | TO(KEPT) | TO(REMOVING) },
    [CONTAINER_HIDDEN]   = { false, ANSWER_YES,     TO(KEPT) | TO(REMOVING) },
    [CONTAINER_KEPT]     = { false, ANSWER_NO,      TO(REMOVING) },
    [CONTAINER_REMOVING] = { false, ANSWER_NO,      TO(REMOVED) },
    [CONTAINER_REMOVED]  = { false, ANSWER_NO,      0 },
};
/* clang-format on */

void container_enter(struct container *c, enum container_state state)
{
    assert(container_states[c->state].next >> state & 1);
    c->state = state;
}

bool container_is_watched(const struct container *c)
{
    return container_states[c->state].is_watched;
}

enum answer container_is_alive(const struct container *c)
{
    /* Its process can be gone before the engine has said how it has exited. */
    bool may_run = c->state == CONTAINER_STARTING || c->state == CONTAINER_RUNNING;
    if (may_run && c->progress.pid) return first_process_is_alive(&c->process) ? ANSWER_YES : ANSWER_NO;
    if (c->state == CONTAINER_RUNNING && !c->pid) return ANSWER_NO;
    return container_states[c->state].is_alive;
}
