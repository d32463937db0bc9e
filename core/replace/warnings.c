/* The gate's answer about successors, as warnings in the response to a call. */
#include "core/replace/replace_impl.h"

#include "core/sched/long_command.h"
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
    int32_t size; /* instances from this number on count as removed */
    uint64_t ticket;
    struct fit_search search;
    struct sched_timer retry;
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
    if (v == GATE_WAITS_FOR_LAUNCH) sample->warning = arena_str(&x->command.arena, why);

    /* Skip pinned instances, which have warnings of their own. Do not delay the response for offers. */
    struct fit_answer room;
    if (v == GATE_ALLOWS && !fit_home(s, sample->config, sample->instance, &room.agent)) {
        struct room_request r = {
            .config = sample->config, .instance = sample->instance, .leaves = is_surplus, .arg = x
        };
        enum room_status status = room_preview(s, &r, &x->search, &room);
        if (status == ROOM_UNTRIED) return SLICE_MORE;
        if (status == ROOM_MISSING)
            sample->warning = arena_strf(&x->command.arena, "no agent can take the next task of %s/%d. %s",
                                         job_key_text(r.config->api->job, &x->command.arena).p, r.instance,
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
}

void gate_warn(struct command *c, struct task_list tasks, struct config *successor, int32_t size)
{
    static const struct long_command_kind kind = { check_next, finish, release };
    struct warner *x = xcalloc(1, sizeof(*x));
    x->size = size;
    for (uint32_t i = 0; i < tasks.n && x->n < SAMPLES; i++) {
        struct config *config = successor ? successor : tasks.v[i]->config;
        bool is_new = tasks.v[i]->slave_id.p != NULL;
        for (uint32_t k = 0; k < x->n; k++) is_new &= x->samples[k].config != config;
        if (is_new) x->samples[x->n++] = (struct sample){ .config = config_ref(config), tasks.v[i]->instance_id };
    }

    /* Omit the warnings if the scheduler is busy, instead of failing a call whose change has been made. */
    if (!x->n || c->response->response_code != API_RESPONSE_CODE_OK || !long_commands_have_room(c->s)) {
        long_command_free(c->s, &x->command, &kind);
        return;
    }
    command_fix_revision(c);
    long_command_start(c, &x->command, &kind);
}
