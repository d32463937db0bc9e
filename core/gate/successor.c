/* Whether the next task of an instance could start: its launch, its secrets, and room on an agent. */
#include "core/gate/gate_impl.h"

#include "core/placement/fit/holds.h"
#include "core/placement/secrets.h"
#include "core/tasks/downloads.h"
#include "core/tasks/launch_notices.h"

#include <assert.h>

enum { FRESH_MS = 50 }; /* the stops of a batch share one read */

/* The last read of a config's secrets. */
struct secrets_check {
    struct map_link by_config; /* first member */
    struct config *config;     /* a counted reference */
    struct secret_request request;
    uint64_t number;        /* of that read, from gate.n_reads; 0: there was none */
    uint64_t stamp;         /* of the stored secrets at that read */
    int64_t fresh_until_ms; /* on the monotonic clock */
    struct buf error;       /* empty: the read succeeded */
    struct sched_timer idle;
};

static void forget_check(struct sched *s, struct sched_timer *t)
{
    struct secrets_check *x = container_of(t, struct secrets_check, idle);
    sched_timer_cancel(s, t);
    secrets_cancel(s, &x->request);
    map_remove(&s->gate->secrets, &x->by_config);
    config_unref(x->config);
    buf_release(&x->error);
    free(x);
}

void successor_release(struct sched *s)
{
    while (s->gate->secrets.first) forget_check(s, &((struct secrets_check *)s->gate->secrets.first)->idle);
}

static void on_read(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct secrets_check *x = container_of(r, struct secrets_check, request);
    x->number = ++s->gate->n_reads;
    x->stamp = r->stamp;
    buf_reset(&x->error);
    buf_add_str(&x->error, result->error);
}

static struct secrets_check *check_of(struct sched *s, struct config *config)
{
    struct str key = { (const char *)&config, sizeof(struct config *) };
    struct secrets_check *x = (struct secrets_check *)map_find(&s->gate->secrets, key);
    if (!x) {
        x = xcalloc(1, sizeof(*x));
        x->config = config_ref(config);
        x->request = (struct secret_request){ .task = config->api, .done = on_read };
        map_add(&s->gate->secrets, &x->by_config, (struct str){ (const char *)&x->config, key.n });
    }
    sched_timer_set(s, &x->idle, TIMER_NEEDS_NOTHING, GATE_IDLE_MS, forget_check);
    return x;
}

enum gate_verdict gate_check_launch(struct sched *s, struct config *config, uint64_t *ticket, struct str *ret_why)
{
    struct str problem = str_c(config_launch_problem(s, config, &s->step.scratch));
    if (!problem.n) problem = download_obstacle(s, config, 0, &s->step.scratch);
    if (problem.n) {
        problem.n -= problem.p[problem.n - 1] == '.'; /* callers end the sentence */
        *ret_why = arena_str(&s->step.scratch, problem);
        return GATE_WAITS_FOR_LAUNCH;
    }

    struct secret_list secrets = config_plan(config)->secrets;
    if (!secrets.n) return GATE_ALLOWS;

    /* A file may go at any time, so a caller waits for a read that completes after its first question. */
    struct secrets_check *x = check_of(s, config);
    if (*ticket && x->number >= *ticket) x->fresh_until_ms = s->mono_ms + FRESH_MS;
    *ticket = 0;
    if (s->mono_ms >= x->fresh_until_ms || x->stamp != secrets_stamp(s, config->api->job->role, secrets)) {
        *ticket = s->gate->n_reads + 1;
        secrets_request(s, &x->request);
        return GATE_WAITS_FOR_ANSWER;
    }

    if (!x->error.len) return GATE_ALLOWS;
    *ret_why = arena_str(&s->step.scratch, str_c(buf_cstr(&x->error)));
    return GATE_WAITS_FOR_LAUNCH;
}

struct str gate_describe_misfit(struct sched *s, const struct fit_answer *a)
{
    struct buf obstacle = { 0 };
    fit_write_obstacle(s, a, &obstacle);
    struct str host = a->agent.host ? a->agent.host->host : STR("any agent");
    struct str text = arena_strf(&s->step.scratch, "does not fit on %.*s (%s)", STR_ARG(host), buf_cstr(&obstacle));
    buf_release(&obstacle);
    return text;
}

enum gate_verdict successor_find_room(struct sched *s, const struct fit_question *q, struct fit_search *search,
                                      struct fit_answer *ret, struct str *ret_why)
{
    /* Room that costs no further task comes first. */
    struct fit_question alone = *q;
    alone.leaves = NULL;
    if (!fit_search(s, &alone, search, ret)) return GATE_WAITS_FOR_ANSWER;
    if (ret->verdict == FIT_YES) return GATE_ALLOWS;
    if (ret->verdict == FIT_UNKNOWN) return GATE_WAITS_FOR_OFFERS;

    struct usage size = q->config->usage;
    *ret_why = arena_strf(&s->step.scratch, "With %g CPU%s, %lld MB of RAM and %lld MB of disk, it %s or elsewhere",
                          (double)size.cpus / 1000, size.cpus == 1000 ? "" : "s", (long long)size.ram_mb,
                          (long long)size.disk_mb, gate_describe_misfit(s, ret).p);
    return q->leaves && fit_find_blocker(s, q, ret) ? GATE_ALLOWS : GATE_WAITS_FOR_ROOM;
}

bool gate_task_is_blocked(struct sched *s, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_PENDING) return false;
    if (fit_is_crowded_out(s, t)) return true;

    /* During a read, the result of the last one stands. */
    struct str why;
    enum gate_verdict v = gate_check_launch(s, t->config, &(uint64_t){ 0 }, &why);
    return v == GATE_WAITS_FOR_LAUNCH || (v == GATE_WAITS_FOR_ANSWER && check_of(s, t->config)->error.len);
}

const struct task *gate_make_room(struct sched *s, const struct task *pending, fit_leaves_fn leaves, void *arg)
{
    if (!fit_is_crowded_out(s, pending)) return NULL;

    /* It may be waiting for a preemption. */
    struct fit_question q = fit_question_for(s, pending->config, pending->instance_id);
    struct fit_answer room;
    (void)fit_search(s, &q, &gated_job_of(s, store_job_of(pending))->search, &room);
    if (room.verdict != FIT_NOT_NOW) return NULL;

    q.leaves = leaves;
    q.arg = arg;
    const struct task *blocker = fit_find_blocker(s, &q, &room);
    if (!blocker) return NULL;
    assert(room.verdict == FIT_YES);
    hold_take(s, pending->config, pending->instance_id, &room);
    return blocker;
}
