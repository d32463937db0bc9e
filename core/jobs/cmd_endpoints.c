/* getJobEndpoints: where the available instances of a job listen. */
#include "core/jobs/commands.h"
#include "core/sched/availability.h"
#include "core/sched/command.h"

#include <stdlib.h>

static int by_instance(const void *a, const void *b)
{
    const struct task *x = *(const struct task *const *)a, *y = *(const struct task *const *)b;
    return (x->instance_id > y->instance_id) - (x->instance_id < y->instance_id);
}

static struct api_job_endpoint endpoint_of(struct command *c, const struct task *t)
{
    step_pin(&c->s->step, t); /* the response points into it */
    struct api_job_endpoint e = { .has_instance_id = true,
                                  .instance_id = t->instance_id,
                                  .task_id = t->id,
                                  .host = t->slave_host,
                                  .has_ports = true,
                                  .n_ports = t->n_ports,
                                  .ports_keys = ARENA_ARRAY(c->a, struct str, t->n_ports),
                                  .ports = ARENA_ARRAY(c->a, int32_t, t->n_ports) };
    for (uint32_t i = 0; i < t->n_ports; i++) {
        e.ports_keys[i] = t->ports[i].name;
        e.ports[i] = t->ports[i].port;
    }
    return e;
}

void cmd_get_job_endpoints(struct command *c)
{
    const struct api_job_key *key = ((const struct api_get_job_endpoints_args *)c->args)->job;
    if (!command_key_ok(c, key) || !command_ready(c)) return;

    struct task_list tasks = store_job_current_tasks(c->s->store, key, &c->s->step.scratch);
    uint32_t n = 0, n_available = 0;
    for (uint32_t i = 0; i < tasks.n; i++) {
        n_available += task_is_available(c->s, tasks.v[i]);
        if (task_runs_healthy(tasks.v[i])) tasks.v[n++] = tasks.v[i];
    }
    if (n) qsort(tasks.v, n, sizeof(struct task *), by_instance);

    struct api_job_endpoints_result *r = ARENA_NEW(c->a, struct api_job_endpoints_result);
    r->has_endpoints = r->has_reported_lost = true;
    r->endpoints = ARENA_ARRAY(c->a, struct api_job_endpoint, n_available);
    r->reported_lost = ARENA_ARRAY(c->a, struct api_job_endpoint, n - n_available);
    for (uint32_t i = 0; i < n; i++) {
        if (task_is_available(c->s, tasks.v[i]))
            r->endpoints[r->n_endpoints++] = endpoint_of(c, tasks.v[i]);
        else
            r->reported_lost[r->n_reported_lost++] = endpoint_of(c, tasks.v[i]);
    }
    command_result(c)->job_endpoints_result = r;
}
