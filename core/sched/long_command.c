#include "core/sched/long_command.h"

#include "core/base/limits.h"
#include "core/thrift/job_key.h"

#include <utlist.h>

/* ---------------- the queue ---------------- */

struct long_command *long_command_next(const struct sched *s)
{
    struct long_command *l = s->long_commands;
    while (l && l->waits) l = l->next;
    return l;
}

void long_command_free(struct sched *s, struct long_command *l, const struct long_command_kind *kind)
{
    if (kind->release) kind->release(s, l);
    free((char *)l->call.key.p);
    arena_release(&l->arena);
    free(l);
}

void long_commands_release(struct sched *s)
{
    while (s->long_commands) {
        struct long_command *l = s->long_commands;
        s->long_commands = l->next;
        long_command_free(s, l, l->kind);
    }
}

/* ---------------- slices ---------------- */

/* Returns whether it was the last slice. Otherwise the command is at the end of the queue. */
static bool run_slice(struct sched *s, struct long_command *l)
{
    enum slice done = l->kind->next_slice(s, l);
    l->waits = done == SLICE_WAITS;
    if (done != SLICE_LAST) LL_APPEND(s->long_commands, l);
    return done == SLICE_LAST;
}

void long_command_start(struct command *c, struct long_command *l, const struct long_command_kind *kind)
{
    l->kind = kind;
    l->method = c->method;
    l->cookie = c->cookie;
    l->shows_revision = c->revised != NULL;
    if (c->call.key.p)
        l->call = (struct call_id){ { xstrndup(c->call.key.p, c->call.key.n), c->call.key.n }, c->call.hash };
    if (c->response->n_details || c->response->result)
        l->response = thrift_clone(&api_response_desc, c->response, &l->arena);
    c->deferred = !run_slice(c->s, l);
    if (c->deferred) return;
    kind->finish(c, l);
    long_command_free(c->s, l, l->kind);
}

void long_command_queue(struct sched *s, struct long_command *l, const struct long_command_kind *kind)
{
    l->kind = kind;
    LL_APPEND(s->long_commands, l);
}

bool long_command_slice_full(const struct sched *s, size_t task_bytes)
{
    return s->step.n_changes >= LIMIT_STEP_CHANGED_TASKS || !step_room(&s->step, task_bytes);
}

bool long_commands_have_room(const struct sched *s)
{
    uint32_t n = 0;
    for (struct long_command *l = s->long_commands; l; l = l->next) n += l->method != NULL;
    return n < LIMIT_LONG_COMMANDS;
}

bool long_command_room(struct command *c)
{
    return long_commands_have_room(c->s) ||
           command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many large requests are in progress");
}

static size_t bytes_in_use(const struct sched *s)
{
    return store_bytes(s->store) + s->promised_bytes;
}

bool state_has_room(const struct sched *s, size_t bytes)
{
    size_t used = bytes_in_use(s);
    return !bytes || (used <= LIMIT_STATE_BYTES && bytes <= LIMIT_STATE_BYTES - used);
}

bool long_command_fits(struct command *c, size_t bytes)
{
    return state_has_room(c->s, bytes) ||
           REJECT(c, "The scheduler has no capacity for %zu more bytes: %zu of %u bytes are in use.", bytes,
                  bytes_in_use(c->s), LIMIT_STATE_BYTES);
}

bool long_command_of(const struct sched *s, const struct api_job_key *job)
{
    for (const struct long_command *l = s->long_commands; l; l = l->next)
        if (l->job && job_key_eq(l->job, job)) return true;
    return false;
}

bool long_command_of_call(const struct sched *s, struct str key)
{
    for (const struct long_command *l = s->long_commands; l; l = l->next)
        if (l->call.key.p && str_eq(l->call.key, key)) return true;
    return false;
}

void long_command_wake(struct long_command *l)
{
    l->waits = false;
}

void long_command_go_on(struct sched *s, struct long_command *l)
{
    LL_DELETE(s->long_commands, l);
    if (!run_slice(s, l)) return;
    if (l->method) {
        struct command c;
        command_resume(&c, s, l->method, l->cookie);
        c.call = l->call;
        if (l->response) c.response = thrift_clone(&api_response_desc, l->response, c.a);
        if (l->shows_revision) c.revised = l->job;
        l->kind->finish(&c, l);
        if (!c.deferred) command_answer(&c);
    }
    long_command_free(s, l, l->kind);
}
