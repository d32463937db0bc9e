/* The problem job_unreachable. An edge repeats its report in each call, so the problem ends when the reports do. */
#include "core/platform/network/edges/edges_impl.h"

#include "core/status/problems.h"
#include "core/tasks/availability.h"

enum {
    MAX_JOBS = 200,
    EXPIRY_MS = 10 * 1000, /* longer than the pause between two calls of an edge */
};

struct unreachable_job {
    struct map_link by_key; /* first member */
    int64_t reported_ms;    /* on the monotonic clock */
};

static void note_port(struct sched *s, struct str edge, const struct api_unreachable_port *port)
{
    const struct task *t = port->task_id.n ? store_task(s->store, port->task_id) : NULL;
    if (!t || !task_runs_healthy(t)) return;

    struct str key = store_job_of(t)->text;
    struct unreachable_job *job = (struct unreachable_job *)map_find(&s->edges->unreachable, key);
    if (!job && map_count(&s->edges->unreachable) == MAX_JOBS) return;
    if (!job) job = map_add_new(&s->edges->unreachable, key, sizeof(*job));
    job->reported_ms = s->mono_ms;

    const char *advice = "There is no response: the agent is down, or a firewall blocks the ports of tasks.";
    if (port->is_refused)
        advice = "It is refused: the service must listen on that port at 0.0.0.0, and no firewall may reject it.";
    problem_set(s, PROBLEM_JOB_UNREACHABLE, key, s->wall_ms,
                arena_strf(&s->step.scratch, "Edge %.*s cannot connect to instance %d at port %d of %.*s. %s",
                           STR_ARG(edge), t->instance_id, port->port, STR_ARG(t->slave_host), advice));
}

void unreachable_ports_note(struct sched *s, const struct api_edge_request *request)
{
    for (uint32_t i = 0; i < request->n_unreachable_ports && i < LIMIT_UNREACHABLE_PORTS; i++)
        note_port(s, request->edge->name, &request->unreachable_ports[i]);
}

void unreachable_ports_expire(struct sched *s)
{
    for (struct map_link *l = s->edges->unreachable.first, *next; l; l = next) {
        next = l->next;
        if (s->edges->contacts.first && s->mono_ms - ((struct unreachable_job *)l)->reported_ms < EXPIRY_MS) continue;
        problem_end(s, PROBLEM_JOB_UNREACHABLE, l->key);
        map_delete(&s->edges->unreachable, l);
    }
}
