#include "mesos/local/agent/run/run_impl.h"

#include <assert.h>

#define TO(state) (1u << RUN_##state)
#define TO_LAUNCH (TO(JOINING) | TO(STARTING) | TO(ENDED))

/* clang-format off */
static const struct {
    enum run_state if_killed;
    unsigned next; /* the other states that may follow */
} run_states[RUN_STATES] = {
    [RUN_RECOVERED] = { RUN_CANCELLED, TO(STARTING) },
    [RUN_ADMITTING] = { RUN_CANCELLED, TO(PREPARING) },
    [RUN_PREPARING] = { RUN_CANCELLED, TO(FETCHING) | TO_LAUNCH },
    [RUN_FETCHING]  = { RUN_CANCELLED, TO_LAUNCH },
    [RUN_JOINING]   = { RUN_CANCELLED, TO(STARTING) | TO(ENDED) },
    [RUN_STARTING]  = { RUN_ABORTING,  TO(RUNNING) | TO(ENDED) },
    [RUN_RUNNING]   = { RUN_STOPPING,  TO(ENDED) },
    [RUN_CANCELLED] = { RUN_CANCELLED, TO(ENDED) },
    [RUN_ABORTING]  = { RUN_ABORTING,  TO(ENDED) },
    [RUN_STOPPING]  = { RUN_STOPPING,  TO(ENDED) },
    [RUN_ENDED]     = { RUN_ENDED,     0 },
};
/* clang-format on */

void run_enter(struct run *run, enum run_state state)
{
    assert(run_states[run->state].next >> state & 1);
    run->state = state;
}

void run_enter_killed(struct run *run, uint64_t kill_at)
{
    run->state = run_states[run->state].if_killed;
    run->kill_at = kill_at;
}

bool run_is_killed(const struct run *run)
{
    return run->state == RUN_CANCELLED || run->state == RUN_ABORTING || run->state == RUN_STOPPING;
}

bool run_is_running(const struct run *run)
{
    return run->state == RUN_RUNNING || run->state == RUN_STOPPING;
}

bool run_is_with_runtime(const struct run *run)
{
    return run->state == RUN_STARTING || run->state == RUN_ABORTING || run_is_running(run);
}
