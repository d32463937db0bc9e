#include "core/sched/parked_calls.h"

#include "core/base/limits.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

/* Without a call that asks again, a question would count as abandoned. */
enum { POLL_MS = 500 };

struct parked_call {
    struct sched_event event; /* in the arena */
    struct arena arena;
    int64_t arrived_ms;
    struct sched_timer poll; /* not set: the call is due */
    struct parked_call *next;
};

bool command_await(struct command *c, struct str why)
{
    c->awaits_agent = true;
    return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "%.*s", STR_ARG(why));
}

static struct sched_event copy_call(const struct sched_event *ev, struct arena *a)
{
    assert(!ev->command.secrets && !ev->command.options.lag);
    struct sched_event copy = *ev;
    copy.command.args = thrift_clone(ev->command.method->idl->args, ev->command.args, a);
    copy.command.user = arena_str(a, ev->command.user);

    struct call_options *o = &copy.command.options;
    o->key = arena_str(a, o->key);
    o->revision = arena_str(a, o->revision);
    o->consent = arena_str(a, o->consent);
    o->caller = arena_str(a, o->caller);
    if (o->job) o->job = thrift_clone(&api_job_key_desc, o->job, a);

    struct str *warnings = ARENA_ARRAY(a, struct str, o->n_warnings);
    for (uint32_t i = 0; i < o->n_warnings; i++) warnings[i] = arena_str(a, o->warnings[i]);
    o->warnings = warnings;
    return copy;
}

/* A timer that has fired is no longer set, which makes its call due. */
static void on_poll(struct sched *s, struct sched_timer *t)
{
    (void)s;
    (void)t;
}

bool parked_calls_add(const struct command *c)
{
    struct sched *s = c->s;
    struct parked_call *p;
    int n;
    LL_COUNT(s->parked_calls, p, n);
    if (n >= LIMIT_PARKED_CALLS || s->mono_ms - c->arrived_ms >= LIMIT_PARKED_CALL_MS) return false;

    p = xcalloc(1, sizeof(*p));
    p->event = copy_call(c->ev, &p->arena);
    p->arrived_ms = c->arrived_ms;
    sched_timer_set(s, &p->poll, TIMER_NEEDS_NOTHING, POLL_MS, on_poll);
    LL_APPEND(s->parked_calls, p);
    return true;
}

void parked_calls_wake(struct sched *s)
{
    for (struct parked_call *p = s->parked_calls; p; p = p->next) sched_timer_cancel(s, &p->poll);
}

static struct parked_call *find_due(const struct sched *s)
{
    struct parked_call *p = s->parked_calls;
    while (p && sched_timer_is_set(&p->poll)) p = p->next;
    return p;
}

bool parked_calls_are_due(const struct sched *s)
{
    return find_due(s) != NULL;
}

static void free_call(struct sched *s, struct parked_call *p)
{
    sched_timer_cancel(s, &p->poll);
    arena_release(&p->arena);
    free(p);
}

void parked_calls_run_one(struct sched *s)
{
    struct parked_call *p = find_due(s);
    assert(p);
    LL_DELETE(s->parked_calls, p);

    /* The response may point into the arguments, so they must last as long as the step's update. */
    struct sched_event ev = copy_call(&p->event, &s->step.update->arena);
    int64_t arrived_ms = p->arrived_ms;
    free_call(s, p);
    command_run(s, &ev, arrived_ms);
}

void parked_calls_release(struct sched *s)
{
    for (struct parked_call *p; (p = s->parked_calls);) {
        s->parked_calls = p->next;
        free_call(s, p);
    }
}
