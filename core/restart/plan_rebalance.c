/* planRebalance: the moves of a rebalance, one after the other, without making any. */
#include "core/jobs/checks.h"
#include "core/restart/balance.h"
#include "core/restart/restart.h"
#include "core/sched/long_command.h"

struct planner {
    struct long_command command; /* first member */
    struct balance *balance;
    struct api_instance_move moves[LIMIT_PLANNED_MOVES];
    uint32_t n_moves;
};

static enum slice next_moves(struct sched *s, struct long_command *l)
{
    struct planner *x = (struct planner *)l;
    for (; x->n_moves < LIMIT_PLANNED_MOVES; x->n_moves++) {
        enum balance_result result = balance_next(s, x->balance, &x->moves[x->n_moves]);
        if (result != BALANCE_MOVES) return result == BALANCE_BUSY ? SLICE_MORE : SLICE_LAST;
    }
    return SLICE_LAST;
}

static struct str summarize(const struct planner *x, struct arena *a)
{
    if (x->n_moves == LIMIT_PLANNED_MOVES) return STR("Further instances may move after these.");
    struct str why = balance_explain_end(x->balance, a);
    if (!x->n_moves) return arena_strf(a, "No instance moves, because %.*s.", STR_ARG(why));
    return arena_strf(a, "Instances afterwards: %s. No others move, because %.*s.", balance_describe(x->balance, a).p,
                      STR_ARG(why));
}

static void finish(struct command *c, struct long_command *l)
{
    struct planner *x = (struct planner *)l;
    struct api_rebalance_plan plan = { .n_moves = x->n_moves, .summary = summarize(x, c->a) };
    THRIFT_SET(&plan, moves, x->moves);
    if (!x->n_moves && !fit_offers_are_in(c->s)) {
        plan.summary = STR("No instance moves, because a new leader may not have all offers yet. Try again.");
        THRIFT_SET(&plan, is_blocked, true);
    }
    command_result(c)->rebalance_plan = thrift_clone(&api_rebalance_plan_desc, &plan, c->a);
}

static void release(struct sched *s, struct long_command *l)
{
    (void)s;
    struct planner *x = (struct planner *)l;
    balance_free(x->balance);
}

void cmd_plan_rebalance(struct command *c)
{
    static const struct long_command_kind kind = { next_moves, finish, release };
    const struct api_job_key *key = ((const struct api_plan_rebalance_args *)c->args)->job;
    if (!job_is_known(c, key) || !long_command_room(c)) return;

    const struct job *j = store_job(c->s->store, key);
    const char *exclusion = balance_exclusion(c->s, j);
    const char *why = exclusion ? exclusion : balance_obstacle(c->s, j);
    if (why) {
        struct api_rebalance_plan *plan = command_result(c)->rebalance_plan =
            ARENA_NEW(c->a, struct api_rebalance_plan);
        plan->has_moves = true;
        plan->summary = arena_strf(c->a, "No instance moves, because %s.", why);
        if (!exclusion) THRIFT_SET(plan, is_blocked, true);
        return;
    }

    struct planner *x = xcalloc(1, sizeof(*x));
    x->balance = balance_new(c->s, j);
    long_command_start(c, &x->command, &kind);
}
