/* A rebalance is a restart that chooses one instance and its target at a time (balance.h). pace.c watches each one that
 * has moved. None is ever stored as waiting, so an older leader completes that watch, and restarts nothing. */
#include "core/restart/balance.h"
#include "core/restart/pace.h"

enum {
    OFFERS_MS = 500,        /* between two looks of a leader that has yet to get all offers */
    CHOICE_MS = 100,        /* until the next choice, if a target has lost its room */
    MOVES_PER_INSTANCE = 2, /* at most, should instances keep missing their targets */
};

static void forget_move(struct sched *s, struct pacer *p)
{
    replacement_withdraw_all(s, p->by_text.key, PARTY_RESTART);
    balance_free(p->balance);
    p->balance = NULL;
    p->move = (struct api_instance_move){ 0 };
}

static void review_request(struct sched *s, struct replacement *replacement)
{
    const struct api_job_restart *r = restart_running(store_job_of(replacement->request.task));
    replacement->request.turn = s->connected ? REPLACE_NOW : REPLACE_DELAYED;
    if (!r || !r->is_rebalance) replacement->request.turn = REPLACE_DROPPED;
}

static void count_move(struct sched *s, const struct pacer *p, struct api_job_restart *r)
{
    r->last_move = thrift_clone(&api_instance_move_desc, &p->move, &s->step.scratch);
    r->current = ARENA_NEW(&s->step.scratch, struct api_range);
    THRIFT_SET(r->current, first, p->move.instance);
    THRIFT_SET(r->current, last, p->move.instance);
    r->n_current = 1;
    r->turns++;
    r->batch_ms = s->wall_ms;
}

/* The move is stored in the transaction that stops the task. */
static void on_stop(struct sched *s, struct replacement *replacement)
{
    struct pacer *p = replacement->request.arg;
    const struct api_job_restart *stored = restart_running(store_job(s->store, p->key));
    struct api_job_restart *r = thrift_clone(&api_job_restart_desc, stored, &s->step.scratch);
    count_move(s, p, r);
    restart_save(s, p->key, r);
}

static bool give_up(struct sched *s, struct api_job_restart *r, const char *why)
{
    r->state = API_RESTART_STATE_ABORTED;
    r->cause = arena_strf(&s->step.scratch, "because %s", why);
    return true;
}

/* pace.c completes a rebalance that has a cause. */
static bool come_to_end(struct sched *s, struct pacer *p, struct api_job_restart *r, struct str why)
{
    forget_move(s, p);
    r->cause = arena_str(&s->step.scratch, why);
    return true;
}

static bool follow_replacement(struct sched *s, struct pacer *p, struct api_job_restart *r,
                               const struct replacement *replacement)
{
    /* A coordinator may change its mind, and another target may have room. */
    bool may_pass = replacement->verdict == GATE_WAITS_FOR_COORDINATOR || replacement->verdict == GATE_WAITS_FOR_ROOM;
    bool is_in_vain = replacement->verdict == GATE_WAITS_FOR_RIVAL || (replacement->is_stuck && !may_pass);
    int64_t left_ms = restart_time_left_ms(s, store_job_of(replacement->request.task), r);
    if (is_in_vain || left_ms < 0)
        return give_up(s, r,
                       arena_textf(&s->step.scratch, "instance %d %s", replacement->instance, gate_why(replacement)));

    if (replacement->verdict == GATE_WAITS_FOR_ROOM) forget_move(s, p);
    pacer_look_within(s, p, p->balance ? left_ms + 1 : CHOICE_MS);
    return false;
}

static bool begin_move(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    static const struct replacement_hooks hooks = { review_request, on_stop, pacer_on_news };

    /* The search may have taken several steps. */
    const struct task *t = store_job_instance(j, p->move.instance);
    if (!t || task_is_leaving(t) || !str_eq(t->slave_host, p->move.from_host)) {
        forget_move(s, p);
        pacer_look_within(s, p, 1);
        return false;
    }

    struct str message =
        arena_strf(&s->step.scratch, "Moved to %.*s by %.*s", STR_ARG(p->move.to_host), STR_ARG(r->user));
    struct replacement_request w = {
        .cause = GATE_REBALANCE, .task = t, .message = message, .target = p->move.to_host, .hooks = &hooks, .arg = p
    };
    const struct replacement *replacement = replacement_start(s, &w);
    if (replacement_waits(replacement)) return follow_replacement(s, p, r, replacement);
    count_move(s, p, r);
    return true;
}

bool rebalance_next(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    const char *exclusion = balance_exclusion(s, j);
    if (exclusion) return come_to_end(s, p, r, str_c(exclusion));

    /* It waits neither for other causes nor for instances that are down: what is best may be different afterwards. */
    const char *obstacle = balance_obstacle(s, j);
    if (obstacle) return give_up(s, r, obstacle);

    if (p->move.has_instance) {
        const struct replacement *replacement =
            replacement_waiting_for(s, store_job_instance(j, p->move.instance), PARTY_RESTART);
        if (replacement) return follow_replacement(s, p, r, replacement);
        forget_move(s, p);
    }

    if (r->turns >= (int64_t)MOVES_PER_INSTANCE * r->total) return give_up(s, r, "the instances keep moving");
    if (!fit_offers_are_in(s)) {
        pacer_look_within(s, p, OFFERS_MS);
        return false;
    }

    if (!p->balance) p->balance = balance_new(s, j);
    enum balance_result result = balance_next(s, p->balance, &p->move);
    if (result == BALANCE_BUSY) return false;
    if (result == BALANCE_MOVES) return begin_move(s, p, j, r);
    return come_to_end(s, p, r, balance_explain_end(p->balance, &s->step.scratch));
}
