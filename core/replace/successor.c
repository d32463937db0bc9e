/* Whether the next task of an instance could start: its launch and its secrets. Room is placement's matter. */
#include "core/replace/replace_impl.h"

#include "core/placement/queue/secrets.h"
#include "core/store/intern.h"
#include "core/tasks/downloads.h"
#include "core/tasks/launch_notices.h"

enum { FRESH_MS = 50 }; /* the stops of a batch share one read */

/* The last read of a config's secrets. */
struct secrets_check {
    struct map_link by_config; /* first member */
    struct config *config;     /* kept, and not in use, so that its plan can go */
    struct secret_request request;
    uint64_t number;        /* of the last read, from gate.n_reads; 0: there was none */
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
    config_drop(config_entry(x->config));
    buf_release(&x->error);
    map_delete(&s->gate->secrets, x);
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
    buf_set(&x->error, result->error);
}

static struct secrets_check *check_of(struct sched *s, struct config *config)
{
    struct str key = { (const char *)&config, sizeof(struct config *) };
    struct secrets_check *x = (struct secrets_check *)map_find(&s->gate->secrets, key);
    if (!x) {
        x = xcalloc(1, sizeof(*x));
        x->config = &config_keep(config_entry(config)->pool, config->api)->pub;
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
    return gate_check_secrets(s, config, ticket, ret_why);
}

enum gate_verdict gate_check_secrets(struct sched *s, struct config *config, uint64_t *ticket, struct str *ret_why)
{
    struct secret_list secrets = config_plan(config)->secrets;
    if (!secrets.n) return GATE_ALLOWS;

    /* Make the caller wait for a recent read, or one that completes after its first call: a file may go at any time. */
    struct secrets_check *x = check_of(s, config);
    if (*ticket && x->number >= *ticket) x->fresh_until_ms = s->mono_ms + FRESH_MS;
    *ticket = 0;
    if (s->mono_ms >= x->fresh_until_ms || x->stamp != secrets_stamp(s, config->api->job, secrets)) {
        *ticket = s->gate->n_reads + 1;
        secrets_request(s, &x->request);
        return GATE_WAITS_FOR_ANSWER;
    }

    if (!x->error.len) return GATE_ALLOWS;
    *ret_why = arena_str(&s->step.scratch, str_c(buf_cstr(&x->error)));
    return GATE_WAITS_FOR_LAUNCH;
}

struct str successor_describe(struct sched *s, const struct config *config, const char *misfit)
{
    struct usage size = config->usage;
    return arena_strf(&s->step.scratch, "With %g CPU%s, %lld MB of RAM and %lld MB of disk, it %s or elsewhere",
                      (double)size.cpus / 1000, size.cpus == 1000 ? "" : "s", (long long)size.ram_mb,
                      (long long)size.disk_mb, misfit);
}

bool gate_task_is_blocked(struct sched *s, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_PENDING) return false;
    if (fit_is_crowded_out(s, t)) return true;

    /* While the secrets are being read again, use the previous result. */
    struct str why;
    enum gate_verdict v = gate_check_launch(s, t->config, &(uint64_t){ 0 }, &why);
    return v == GATE_WAITS_FOR_LAUNCH || (v == GATE_WAITS_FOR_ANSWER && check_of(s, t->config)->error.len);
}
