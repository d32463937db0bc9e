/* getJobEndpoints: where the available instances of a job listen. */
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/jobs/commands.h"
#include "core/sched/read.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/tasks/unreachable.h"

/* A task that Mesos has reported lost in a mass failure. */
struct lost_task {
    struct map_link by_id;
    struct lost_task *next;
};

struct endpoints_read {
    struct batched_read read;
    struct api_job_key *job;
    struct lost_task *lost;
};

struct endpoints_answer {
    struct api_job_endpoints_result result;
    const struct task_search *search;
    struct lost_task *lost;
};

static void add_protocols(struct api_job_endpoint *e, const struct api_command_task *command, struct arena *a)
{
    for (uint32_t i = 0; i < command->n_ports; i++) {
        const struct api_port_details *port = &command->ports[i];
        if (!port->protocol.p || str_eq(port->protocol, STR("tcp"))) continue;
        if (!e->has_protocols) {
            e->protocols_keys = ARENA_ARRAY(a, struct str, command->n_ports - i);
            THRIFT_SET(e, protocols, ARENA_ARRAY(a, struct str, command->n_ports - i));
        }
        e->protocols_keys[e->n_protocols] = port->name;
        e->protocols[e->n_protocols++] = port->protocol;
    }
}

static struct api_job_endpoint endpoint_of(const struct task *t, struct arena *a)
{
    struct api_job_endpoint e = { .has_instance_id = true,
                                  .instance_id = t->instance_id,
                                  .task_id = t->id,
                                  .host = t->slave_host,
                                  .has_ports = true,
                                  .n_ports = t->n_ports,
                                  .ports_keys = ARENA_ARRAY(a, struct str, t->n_ports),
                                  .ports = ARENA_ARRAY(a, int32_t, t->n_ports) };
    for (uint32_t i = 0; i < t->n_ports; i++) {
        e.ports_keys[i] = t->ports[i].name;
        e.ports[i] = t->ports[i].port;
    }
    if (t->config->ports) add_protocols(&e, &t->config->ports->command, a);
    return e;
}

static uint32_t fill_endpoints(void *arg, struct answer_tasks *unused, struct arena *a)
{
    (void)unused;
    struct endpoints_answer *answer = arg;
    struct map lost = { 0 };
    for (struct lost_task *t = answer->lost; t; t = t->next)
        if (!map_find(&lost, t->by_id.key)) map_add(&lost, &t->by_id, t->by_id.key);

    struct task_list tasks = task_search_result(answer->search, a);
    tasks_sort_by_instance(tasks);
    struct api_job_endpoints_result *r = &answer->result;
    uint32_t most_lost = map_count(&lost) < tasks.n ? map_count(&lost) : tasks.n;
    THRIFT_SET(r, endpoints, ARENA_ARRAY(a, struct api_job_endpoint, tasks.n));
    THRIFT_SET(r, reported_lost, ARENA_ARRAY(a, struct api_job_endpoint, most_lost));
    for (uint32_t i = 0; i < tasks.n; i++) {
        if (!task_runs_healthy(tasks.v[i]) && !task_keeps_name(tasks.v[i])) continue;
        if (most_lost && map_find(&lost, tasks.v[i]->id))
            r->reported_lost[r->n_reported_lost++] = endpoint_of(tasks.v[i], a);
        else
            r->endpoints[r->n_endpoints++] = endpoint_of(tasks.v[i], a);
    }
    map_clear(&lost);
    return r->n_endpoints;
}

static void note_lost(struct endpoints_read *read, struct str task_id)
{
    struct lost_task *t = ARENA_NEW(&read->read.arena, struct lost_task);
    t->by_id.key = arena_str(&read->read.arena, task_id);
    t->next = read->lost;
    read->lost = t;
}

static bool gather_lost_tasks(struct sched *s, struct batched_read *r)
{
    (void)s;
    for (int i = 0; r->cursor.at && i < LIMIT_READ_ROWS; i++)
        note_lost((struct endpoints_read *)r, brake_next_task(&r->cursor));
    return r->cursor.at;
}

static void finish_endpoints(struct command *c, struct batched_read *r)
{
    const struct endpoints_read *read = (struct endpoints_read *)r;
    const struct job *j = store_job(c->s->store, read->job);
    uint32_t n_running = j ? j->n_in[API_SCHEDULE_STATUS_RUNNING] + j->n_in[API_SCHEDULE_STATUS_PARTITIONED] : 0;
    size_t n_ports = n_running ? store_job_latest_task(j)->config->api->n_resources : 0; /* at most */
    size_t task_bytes = sizeof(struct api_job_endpoint) + n_ports * (sizeof(struct str) + sizeof(int32_t));

    struct endpoints_answer *answer = ARENA_NEW(c->a, struct endpoints_answer);
    answer->lost = read->lost;
    answer->search = read_job_tasks(c, read->job, ST(RUNNING) | ST(PARTITIONED), 0);
    if (n_running > LIMIT_STEP_PINS || n_running * task_bytes > LIMIT_STEP_BYTES || r->arena.used > LIMIT_STEP_BYTES)
        read_is_large(c, n_running * task_bytes);
    command_result(c)->job_endpoints_result = &answer->result;
    read_complete(c, fill_endpoints, answer, false);
}

static const struct batched_read_kind endpoints_read_kind = { gather_lost_tasks, finish_endpoints };

void cmd_get_job_endpoints(struct command *c)
{
    const struct api_job_key *key = ((const struct api_get_job_endpoints_args *)c->args)->job;
    if (!command_key_ok(c, key) || !command_ready(c)) return;
    struct endpoints_read *read = xcalloc(1, sizeof(*read));
    read->job = thrift_clone(&api_job_key_desc, key, &read->read.arena);

    /* A small job does not wait for a walk through all tasks of a mass failure. */
    const struct job *j = store_job(c->s->store, key);
    brake_walk(c->s, &read->read.cursor);
    if (read->read.cursor.at && (!j || j->n_tasks - j->n_terminal <= LIMIT_STEP_PINS)) {
        cursor_end(&read->read.cursor);
        for (const struct task *t = NULL; j && (t = store_job_previous(j, t));)
            if (brake_doubts(c->s, t->id)) note_lost(read, t->id);
    }
    batched_read_start(c, &read->read, &endpoints_read_kind);
}
