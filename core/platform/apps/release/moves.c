/* The states through which a job of a release may go, in each direction. README.md draws them. */
#include "core/platform/apps/release/release_impl.h"

#include <assert.h>

#define FROM(state) API_RELEASE_JOB_STATE_##state
#define TO(state) (1u << API_RELEASE_JOB_STATE_##state)

/* A job whose kind changes is stopped and then deployed, and so stays IN_PROGRESS. A job returns to an earlier state if
 * a failover has lost its creation, or if it is postponed. The verdict at the end may fail any job of the way back. */
static const unsigned moves[DIRECTIONS][RELEASE_JOB_STATES] = {
    [DIRECTION_FORWARD] = {
        [FROM(WAITING)] = TO(IN_PROGRESS) | TO(DONE) | TO(KEPT),
        [FROM(IN_PROGRESS)] = TO(IN_PROGRESS) | TO(DONE) | TO(KEPT) | TO(WAITING),
    },
    [DIRECTION_REVERT] = {
        [FROM(WAITING)] = TO(IN_PROGRESS) | TO(DONE) | TO(KEPT) | TO(FAILED),
        [FROM(IN_PROGRESS)] = TO(IN_PROGRESS) | TO(DONE) | TO(KEPT) | TO(FAILED) | TO(WAITING) | TO(ROLLING_BACK),
        [FROM(DONE)] = TO(FAILED),
        [FROM(KEPT)] = TO(FAILED),
        [FROM(ROLLING_BACK)] = TO(ROLLING_BACK) | TO(KEPT) | TO(FAILED) | TO(WAITING),
    },
    [DIRECTION_ROLLBACK] = {
        [FROM(WAITING)] = TO(FAILED),
        [FROM(IN_PROGRESS)] = TO(ROLLING_BACK) | TO(DONE) | TO(KEPT) | TO(FAILED) | TO(IN_PROGRESS) | TO(WAITING),
        [FROM(DONE)] = TO(ROLLING_BACK) | TO(KEPT) | TO(FAILED),
        [FROM(ROLLING_BACK)] = TO(ROLLING_BACK) | TO(ROLLED_BACK) | TO(KEPT) | TO(FAILED) | TO(IN_PROGRESS),
        [FROM(ROLLED_BACK)] = TO(FAILED),
        [FROM(KEPT)] = TO(FAILED),
    },
};

void job_set_state(struct execution *x, struct api_release_job *j, enum api_release_job_state state)
{
    assert(j >= x->release->jobs && j < x->release->jobs + x->release->n_jobs);
    assert(moves[execution_direction(x)][j->state] & 1u << state);
    j->state = state;
    x->is_changed = true;
}

void job_move(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
              const char *remark)
{
    job_set_state(x, j, state);
    if (!j->started_ms) j->started_ms = s->wall_ms;
    j->finished_ms = release_job_is_changing(j) ? 0 : s->wall_ms;
    j->remark = arena_str(&x->op.arena, str_c(remark));

    /* All that was known of the job in its last state is void. */
    *execution_progress(s, x, j) = (struct job_progress){ .since_ms = s->wall_ms };
    x->services_are_judged = false;
    buf_reset(&x->op.message);
}

enum step_result job_finish(struct sched *s, struct execution *x, struct api_release_job *j,
                            enum api_release_job_state state, const char *remark)
{
    job_move(s, x, j, state, remark);
    assert(!release_job_is_changing(j) && j->state != API_RELEASE_JOB_STATE_WAITING);
    return STEP_DONE;
}

struct job_progress *execution_progress(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    assert(j >= x->release->jobs && j < x->release->jobs + x->release->n_jobs);
    if (!x->progress) x->progress = ARENA_ARRAY(&x->op.arena, struct job_progress, x->release->n_jobs);
    struct job_progress *progress = &x->progress[j - x->release->jobs];
    if (!progress->since_ms) progress->since_ms = s->wall_ms;
    return progress;
}
