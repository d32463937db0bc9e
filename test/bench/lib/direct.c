#include "test/bench/lib/direct.h"

#include "admin/server/process/memory.h"
#include "core/base/buf.h"
#include "core/methods.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

void direct_config(struct sched_config *c)
{
    static struct executor_setting executor = { .name = { "shell", 5 } };
    sched_config_defaults(c);
    c->cluster_name = c->hostname = STR("bench");
    c->seed = 1;
    c->executors = &executor;
    c->n_executors = 1;
    c->hold_offers_forever = true;
}

void direct_new(struct direct *d, const struct sched_config *c)
{
    memory_setup();
    d->stats = stats_new();
    d->s = sched_new(c, d->stats);
    d->now_ms = 1600000000000;
}

void direct_lead(struct direct *d)
{
    direct_step(d, &(struct sched_event){ .type = EV_LEADING });
    direct_step(d, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework"), true } });
}

void direct_end(struct direct *d)
{
    sched_free(d->s);
    stats_free(d->stats);
}

static void on_reply(struct direct *d, struct sched_update *u, const struct api_response *r)
{
    if (r->response_code != API_RESPONSE_CODE_OK) {
        fprintf(stderr, "refused: %.*s\n", STR_ARG(r->details[0].message));
        exit(1);
    }
    d->is_calling = false;
    if (d->on_response) d->on_response(d, u, r);
}

/* Returns whether the step waits for EV_PREPARED. */
static bool step_once(struct direct *d, struct sched_event *ev)
{
    struct sched_update u = { 0 };
    ev->mono_ms = ev->wall_ms = d->now_ms;
    sched_step(d->s, ev, &u);
    for (uint32_t i = 0; i < u.n_effects; i++) {
        if (u.effects[i].type == EFFECT_REPLY) on_reply(d, &u, u.effects[i].reply.response);
        if (d->on_effect) d->on_effect(d, &u.effects[i]);
    }
    bool prepares = u.prepare != NULL;
    sched_update_release(&u);
    return prepares;
}

void direct_step(struct direct *d, struct sched_event *ev)
{
    bool prepares = step_once(d, ev);
    while (prepares) prepares = step_once(d, &(struct sched_event){ .type = EV_PREPARED });
}

void direct_next_timer(struct direct *d)
{
    int64_t due = sched_timeout(d->s);
    assert(due != INT64_MAX);
    if (due > d->now_ms) d->now_ms = due;
    direct_step(d, &(struct sched_event){ .type = EV_TIMER });
}

void direct_call(struct direct *d, const char *method, const void *args)
{
    d->is_calling = true;
    direct_step(d, &(struct sched_event){
                       .type = EV_COMMAND,
                       .command = { .method = method_find(str_c(method)), .args = args, .user = STR("UNSECURE") } });
    while (d->is_calling) direct_next_timer(d);
}

/* ---- jobs and agents ---- */

void direct_create(struct direct *d, const struct direct_job *j)
{
    struct api_job_key key = { .role = str_c(j->role), .environment = STR("devel"), .name = str_c(j->name) };
    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = j->cpus },
                                        { .has_ram_mb = true, .ram_mb = j->ram_mb },
                                        { .has_disk_mb = true, .disk_mb = j->disk_mb } };
    struct api_constraint constraint = j->constraint ? *j->constraint : (struct api_constraint){ 0 };
    struct api_task_config task = { .job = &key,
                                    .owner = &(struct api_identity){ .user = STR("jmh") },
                                    .has_is_service = true,
                                    .is_service = j->is_service,
                                    .tier = j->tier ? str_c(j->tier) : (struct str){ 0 },
                                    .has_priority = true,
                                    .priority = j->priority,
                                    .has_resources = true,
                                    .n_resources = 3,
                                    .resources = resources,
                                    .has_constraints = true,
                                    .n_constraints = j->constraint != NULL,
                                    .constraints = &constraint,
                                    .executor_config = &(struct api_executor_config){ .name = STR("shell"),
                                                                                      .data.str = STR("true") } };
    struct api_job_configuration job = { .key = &key,
                                         .owner = task.owner,
                                         .task_config = &task,
                                         .has_instance_count = true,
                                         .instance_count = j->instances };
    struct api_create_job_args args = { .description = &job };
    direct_call(d, "createJob", &args);
}

void direct_offer(struct direct *d, const struct direct_agent *a)
{
    struct port_range ports = { 1, 1023 };
    struct offer_resource resources[] = { { .index = 0, .kind = RES_CPUS, .amount = a->cpus },
                                          { .index = 1, .kind = RES_RAM_MB, .amount = a->ram_mb * 1000 },
                                          { .index = 2, .kind = RES_DISK_MB, .amount = a->disk_mb * 1000 },
                                          { .index = 3, .kind = RES_PORTS, .ranges = &ports, .n_ranges = 1 } };
    struct offer_attribute attributes[] = { { STR("rack"), str_c(a->rack) }, { STR("host"), str_c(a->host) } };
    struct offer o = { .id = str_c(a->id),
                       .agent_id = str_c(a->id),
                       .hostname = str_c(a->host),
                       .resources = resources,
                       .n_resources = 4,
                       .attributes = attributes,
                       .n_attributes = 2,
                       .unavailable_from_ms = -1 };
    direct_step(d, &(struct sched_event){ .type = EV_OFFERS, .offers = { &o, 1 } });
}
