#include "admin/api/agents/job_usage.h"

#include "admin/api/agents/sandbox.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/json/write.h"
#include "core/launch/plan.h"
#include "net/http_client.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

/* A few agents that are down must not use up the time of the others. */
enum { AGENT_MS = LIMIT_SANDBOX_MS / 2 };

struct agent_request {
    struct http_call call; /* first */
    struct str agent_id;   /* unset: this slot is free */
};

/* A request of a client. */
struct survey {
    struct exchange x; /* first */
    struct job_usages *u;
    struct usage_query q;
    struct agents_waiter waiter;
    uint64_t deadline_ms;
    struct agent_request slots[LIMIT_USAGE_AGENTS];
    struct survey *prev, *next;
};

static void free_survey(struct exchange *x)
{
    struct survey *s = (struct survey *)x;
    DL_DELETE(s->u->surveys, s);
    arena_release(&s->q.arena);
    free(s);
}

void usage_list_processes(struct usage_instance *instance, const struct config *config, struct arena *a)
{
    const struct launch_plan *plan = config_plan(config);
    if (!launch_has_sidecars(plan)) return;
    const struct api_command_task *command = launch_command(plan);

    struct usage_process *all = ARENA_ARRAY(a, struct usage_process, plan->n_processes);
    all[0].request = group_main_share(plan->task, command);
    for (uint32_t i = 0; i < command->n_sidecars; i++) {
        all[i + 1].sidecar = arena_str(a, command->sidecars[i].name);
        all[i + 1].request = group_sidecar_share(&command->sidecars[i]);
    }

    /* `limits` are those of the main process. Without one, memory ends at the request. */
    for (uint32_t i = 0; i < plan->n_processes; i++) all[i].ram_limit_mb = all[i].request.ram_mb;
    if (command->limits && command->limits->has_ram_mb) all[0].ram_limit_mb = command->limits->ram_mb;
    if (command->limits && command->limits->has_cpus) all[0].cpu_limit = command->limits->cpus;

    instance->processes = all;
    instance->n_processes = plan->n_processes;
}

static void write_processes(const struct usage_instance *instance, struct buf *out)
{
    json_begin_array_field(out, "processes");
    for (const struct usage_process *p = instance->processes; p < instance->processes + instance->n_processes; p++) {
        json_begin_object_element(out);
        if (p->sidecar.p) json_add_string_field(out, "sidecar", p->sidecar);
        json_add_raw_field(out, "cpuRequest", "%.15g", (double)p->request.milli_cpus / 1000);
        if (p->cpu_limit > 0) json_add_raw_field(out, "cpuLimit", "%.15g", p->cpu_limit);
        json_add_int_field(out, "ramRequestMb", p->request.ram_mb);
        json_add_int_field(out, "ramLimitMb", p->ram_limit_mb);
        json_end_object(out);
    }
    json_end_array(out);
}

static void write_volume(const struct usage_instance *instance, struct buf *out)
{
    json_add_int_field(out, "dataSizeMb", instance->data_size_mb);

    /* Where Mesos measures the volume, its figure is the one that it enforces. */
    if (instance->fields.p && strstr(instance->fields.p, "\"dataMb\"")) return;
    if (instance->data_used_bytes >= 0)
        json_add_raw_field(out, "dataMb", "%.15g", (double)instance->data_used_bytes / (1 << 20));
}

static void write_instance(const struct usage_instance *instance, struct buf *out)
{
    assert(instance->state == USAGE_DONE);
    json_begin_object_element(out);
    json_add_int_field(out, "instance", instance->number);
    json_add_string_field(out, "task", instance->task_id);
    json_add_string_field(out, "host", instance->host);
    json_add_raw_field(out, "cpuRequest", "%.15g", (double)instance->request.cpus / 1000);
    json_add_int_field(out, "ramRequestMb", instance->request.ram_mb);
    if (instance->n_processes) write_processes(instance, out);
    if (instance->data_size_mb) write_volume(instance, out);
    if (instance->fields.p)
        buf_add_str(out, instance->fields);
    else
        json_add_string_field(out, "error", str_c(instance->error));
    json_end_object(out);
}

static void respond(struct survey *s)
{
    struct buf *out = &s->x.answer.body;
    json_begin_object(out);
    json_begin_array_field(out, "instances");
    for (uint32_t i = 0; i < s->q.n_instances; i++) write_instance(&s->q.instances[i], out);
    json_end_array(out);
    if (s->q.next_instance >= 0) json_add_int_field(out, "next", s->q.next_instance);
    json_end_object(out);

    s->x.answer.status = 200;
    exchange_send(&s->x);
}

/* Completes the agent's instances that have no result yet with an error. */
static void complete_agent(struct survey *s, struct str agent_id, const char *why)
{
    for (struct usage_instance *i = s->q.instances; i < s->q.instances + s->q.n_instances; i++) {
        if (!str_eq(i->agent_id, agent_id)) continue;
        i->state = USAGE_DONE;
        if (!i->fields.p && !i->error) i->error = why;
    }
}

static void on_executor(const struct executor_use *use, void *survey)
{
    struct survey *s = survey;
    for (struct usage_instance *i = s->q.instances; i < s->q.instances + s->q.n_instances; i++)
        if (i->state == USAGE_ASKED && str_eq(i->executor_id, use->executor))
            i->fields = executor_use_fields(use, &s->q.arena);
}

static void ask_agents(void *survey);

static void on_statistics(struct http_call *c, int err)
{
    struct agent_request *slot = (struct agent_request *)c;
    struct survey *s = c->data;
    const char *why = "The task is not running";
    if (err)
        why = err == ERR_TOO_BIG ? "The agent's response is too large" : "The agent does not respond";
    else if (c->status != 200)
        why = "The agent denied access (flag -mesos_agent_http_authentication_file)";
    else if (usage_each_executor(c->ret_body, on_executor, s))
        why = "The agent's response cannot be parsed";

    complete_agent(s, slot->agent_id, why);
    slot->agent_id = (struct str){ 0 };
    ask_agents(s);
}

/* Returns NULL, or why the request was not sent. */
static const char *ask_agent(struct survey *s, struct agent_request *slot, struct str agent_id)
{
    const struct agent *agent = agents_find(s->u->agents, agent_id);
    if (!agent || !agent->ip.p) return agents_why_unknown(s->u->agents);
    if (!s->x.request || uv_now(s->u->loop) + AGENT_MS > s->deadline_ms)
        return "The agent was not asked, because others were slow";

    slot->call = (struct http_call){ .data = s,
                                     .cb = on_statistics,
                                     .ip = agent->ip.p,
                                     .port = agent->port,
                                     .target = "/monitor/statistics",
                                     .timeout_ms = AGENT_MS,
                                     .max_body_bytes = LIMIT_SANDBOX_ANSWER_BYTES };
    if (agents_call(s->u->agents, &slot->call)) return "The request to the agent could not be sent";

    slot->agent_id = agent_id;
    for (uint32_t i = 0; i < s->q.n_instances; i++)
        if (str_eq(s->q.instances[i].agent_id, agent_id)) s->q.instances[i].state = USAGE_ASKED;
    return NULL;
}

/* Fills the free slots, and responds once all are idle. */
static void ask_agents(void *survey)
{
    struct survey *s = survey;
    if (!s->deadline_ms) s->deadline_ms = uv_now(s->u->loop) + LIMIT_SANDBOX_MS;

    uint32_t at = 0;
    bool is_waiting = false;
    for (struct agent_request *slot = s->slots; slot < s->slots + LIMIT_USAGE_AGENTS; slot++) {
        for (; !slot->agent_id.p && at < s->q.n_instances; at++) {
            const struct usage_instance *i = &s->q.instances[at];
            const char *why = i->state == USAGE_WAITING ? ask_agent(s, slot, i->agent_id) : NULL;
            if (why) complete_agent(s, i->agent_id, why);
        }
        is_waiting |= slot->agent_id.p != NULL;
    }
    if (!is_waiting) respond(s);
}

void job_usages_serve(struct job_usages *u, struct http_request *r, struct usage_query *q)
{
    unsigned all = 0, own = 0;
    for (const struct survey *other = u->surveys; other; other = other->next) {
        all++;
        own += ip_eq(ip_client(other->q.client), ip_client(q->client));
    }
    if (own >= LIMIT_CLIENT_USAGE_REQUESTS || all >= LIMIT_USAGE_REQUESTS) {
        exchange_reply_error(r, own >= LIMIT_CLIENT_USAGE_REQUESTS ? 429 : 503,
                             "Too many jobs are being measured. Try again");
        arena_release(&q->arena);
        return;
    }

    struct survey *s = xcalloc(1, sizeof(*s));
    s->u = u;
    s->q = *q;
    s->x.free = free_survey;
    s->x.answer.content_type = TYPE_JSON;
    DL_APPEND(u->surveys, s);
    exchange_begin(&s->x, r, u->loop);

    uint64_t max_age_ms = UINT64_MAX;
    for (uint32_t i = 0; i < q->n_instances; i++) {
        uint64_t ms = agents_tolerable_age_ms(u->agents, q->instances[i].agent_id);
        if (ms < max_age_ms) max_age_ms = ms;
    }
    s->waiter = (struct agents_waiter){ ask_agents, s, NULL };
    agents_want(u->agents, max_age_ms, &s->waiter);
}
