/* The gate's answer about successors, as warnings in the response to a call. */
#include "core/gate/gate_impl.h"

#include "core/placement/fit/holds.h"
#include "core/sched/long_command.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"

enum { SAMPLES = 20 };

struct warner {
    struct long_command command; /* first member */
    struct sample {
        struct config *config; /* a counted reference */
        int32_t instance;
        struct str warning; /* unset: none */
    } samples[SAMPLES];
    uint32_t n, at;
    int32_t size; /* instances from this number on make room */
    uint64_t ticket;
    struct fit_search search;
    struct sched_timer retry;
    struct arena arena;
};

static bool is_surplus(const struct task *t, void *warner)
{
    return t->instance_id >= ((const struct warner *)warner)->size;
}

static void on_retry(struct sched *s, struct sched_timer *t)
{
    (void)s;
    long_command_wake(&container_of(t, struct warner, retry)->command);
}

static enum slice check_next(struct sched *s, struct long_command *l)
{
    struct warner *x = (struct warner *)l;
    struct sample *sample = &x->samples[x->at];
    struct str why;
    enum gate_verdict v = gate_check_launch(s, sample->config, &x->ticket, &why);
    if (v == GATE_WAITS_FOR_ANSWER) {
        sched_timer_set(s, &x->retry, TIMER_NEEDS_NOTHING, GATE_ANSWER_MS, on_retry);
        return SLICE_WAITS;
    }
    if (v == GATE_WAITS_FOR_LAUNCH) sample->warning = arena_str(&x->arena, why);

    /* Volumes and per-agent jobs have warnings of their own. The response does not wait for offers. */
    struct fit_answer room;
    if (v == GATE_ALLOWS && !fit_home(s, sample->config, sample->instance, &room.agent)) {
        struct room_request r = {
            .config = sample->config, .instance = sample->instance, .leaves = is_surplus, .arg = x
        };
        enum room_status status = room_preview(s, &r, &x->search, &room);
        if (status == ROOM_UNTRIED) return SLICE_MORE;
        if (status == ROOM_MISSING)
            sample->warning = arena_strf(&x->arena, "no agent can take the next task of %s/%d. %s",
                                         job_key_text(r.config->api->job, &x->arena).p, r.instance,
                                         successor_describe(s, r.config, fit_describe_misfit(s, &room).p).p);
    }
    return ++x->at < x->n ? SLICE_MORE : SLICE_LAST;
}

static void finish(struct command *c, struct long_command *l)
{
    const struct warner *x = (struct warner *)l;
    for (uint32_t i = 0; i < x->n; i++)
        if (x->samples[i].warning.p) command_warn(c, x->samples[i].warning);
}

static void release(struct sched *s, struct long_command *l)
{
    struct warner *x = (struct warner *)l;
    for (uint32_t i = 0; i < x->n; i++) config_unref(x->samples[i].config);
    sched_timer_cancel(s, &x->retry);
    fit_search_release(&x->search);
    arena_release(&x->arena);
    free(x);
}

/* A pending instance without which the job's limits allow no stop, so that no sibling can make room for it; or NULL. */
static const struct task *find_awaited(struct sched *s, struct task_list tasks, int32_t size)
{
    const struct task *pending = NULL, *running = NULL;
    for (uint32_t i = 0; i < tasks.n; i++) {
        if (tasks.v[i]->status == API_SCHEDULE_STATUS_PENDING && tasks.v[i]->instance_id < size) pending = tasks.v[i];
        if (task_runs_healthy(tasks.v[i])) running = tasks.v[i];
    }
    return pending && running && budget_is_spent(s, running) ? pending : NULL;
}

/* Tasks that grow may count on each other's places. An older wait on one of their hosts would get those first. */
static void warn_of_older_wait(struct command *c, struct task_list tasks, const struct config *successor)
{
    for (uint32_t i = 0; tasks.n > 1 && i < tasks.n && i < SAMPLES; i++) {
        if (!tasks.v[i]->slave_host.p || !config_is_larger(successor, tasks.v[i]->config)) continue;
        const struct hold *h = holds_waiting_on(c->s, tasks.v[i]);
        if (!h) continue;
        command_warn(c, arena_strf(c->a, "%s/%d is waiting for room on %.*s, and gets what becomes free there first",
                                   job_key_text(h->config->api->job, c->a).p, h->instance,
                                   STR_ARG(tasks.v[i]->slave_host)));
        return;
    }
}

void gate_warn(struct command *c, struct task_list tasks, struct config *successor, int32_t size)
{
    static const struct long_command_kind kind = { check_next, finish, release };
    struct warner *x = xcalloc(1, sizeof(*x));
    x->size = size;
    const struct task *awaited = successor ? find_awaited(c->s, tasks, size) : NULL;
    if (awaited) x->samples[x->n++] = (struct sample){ .config = config_ref(successor), awaited->instance_id };
    for (uint32_t i = 0; i < tasks.n && x->n < SAMPLES; i++) {
        struct config *config = successor ? successor : tasks.v[i]->config;
        bool is_new = tasks.v[i]->slave_id.p != NULL;
        for (uint32_t k = awaited ? 1 : 0; k < x->n; k++) is_new &= x->samples[k].config != config;
        if (is_new) x->samples[x->n++] = (struct sample){ .config = config_ref(config), tasks.v[i]->instance_id };
    }

    /* The change has been made, so a busy scheduler does without the warnings. */
    if (!x->n || c->response->response_code != API_RESPONSE_CODE_OK || !long_commands_have_room(c->s)) {
        release(c->s, &x->command);
        return;
    }
    if (successor && !fit_home(c->s, successor, 0, &(struct fit_agent){ 0 })) warn_of_older_wait(c, tasks, successor);
    command_fix_revision(c);
    long_command_start(c, &x->command, &kind);
}
