#include "core/store/task.h"

#include "core/launch/plan.h"
#include "core/store/task_status.h"

#include <assert.h>

static_assert(sizeof(struct task) <= 160, "every change makes a version");
static_assert(sizeof(struct task_event) <= 48, "a task has up to dozens of events");

bool task_api_valid(const struct api_scheduled_task *api)
{
    const struct api_assigned_task *a = api->assigned_task;
    if (!a || !a->task_id.p || !a->task || !api->has_status) return false;
    if (!status_valid(api->status)) return false;
    for (uint32_t i = 0; i < api->n_task_events; i++)
        if (!status_valid(api->task_events[i].status)) return false;
    const struct api_job_key *k = a->task->job;
    return k && k->role.p && k->environment.p && k->name.p;
}

const char *status_name(enum api_schedule_status s)
{
    const char *name = tenum_name(&api_schedule_status_enum, (int32_t)s);
    return name ? name : "UNKNOWN";
}

const struct api_planned_stop *task_planned_stop(const struct task *t)
{
    for (uint32_t i = t->n_events; i > 0; i--)
        if (status_in(t->events[i - 1].status, TASKS_STOPPING)) return task_event_facts(&t->events[i - 1])->stop;
    return NULL;
}

struct str task_killing_update(const struct task *t)
{
    const struct api_planned_stop *stop = task_planned_stop(t);
    if (!stop || stop->cause != API_STOP_CAUSE_UPDATE) return (struct str){ 0 };
    return stop->update_id;
}

struct str task_image_id(const struct task *t)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    return assigned ? task_event_facts(assigned)->image_id : (struct str){ 0 };
}

static size_t own_size(struct str s)
{
    return s.p ? (size_t)s.n + 1 : 0;
}

static size_t own_strings_size(const struct api_scheduled_task *api)
{
    const struct api_assigned_task *a = api->assigned_task;
    size_t n = own_size(a->task_id) + own_size(api->ancestor_id);
    for (uint32_t i = 0; i < a->n_assigned_ports; i++) n += own_size(a->assigned_ports_keys[i]);
    for (uint32_t i = 0; i < api->n_task_events; i++) n += own_size(api->task_events[i].message);
    return n;
}

/* Most events have no facts, so an event has no field for them. They follow the ports in the task's allocation. */
static size_t facts_size(const struct api_scheduled_task *api)
{
    size_t n = 0;
    for (uint32_t i = 0; i < api->n_task_events; i++) {
        const struct api_task_event *e = &api->task_events[i];
        struct derived_facts memory;
        const struct api_task_event_facts *facts = e->facts || e->message.p ? task_api_facts(e, &memory) : NULL;
        if (facts) n += sizeof(*facts);
        if (facts && facts->stop) n += sizeof(*facts->stop);
    }
    return n;
}

/* Copies the facts of all events to `at`. */
static void put_facts(struct intern_pool *strings, struct task *t, const struct api_scheduled_task *api, char *at)
{
    for (uint32_t i = 0; i < t->n_events; i++) {
        struct derived_facts memory;
        const struct api_task_event_facts *from = task_api_facts(&api->task_events[i], &memory);
        if (!from) continue;

        struct task_event *e = (struct task_event *)&t->events[i];
        e->facts_at = (uint32_t)(at - (char *)e);
        e->has_derived_facts = !api->task_events[i].facts;
        struct api_task_event_facts *facts = memcpy(at, from, sizeof(*facts));
        at += sizeof(*facts);
        if (note_is_health(facts->note)) t->unhealthy = facts->note == API_TASK_EVENT_NOTE_UNHEALTHY;
        facts->image_id = intern(strings, facts->image_id);
        if (!from->stop) continue;

        struct api_planned_stop *stop = facts->stop = memcpy(at, from->stop, sizeof(*stop));
        at += sizeof(*stop);
        stop->update_id = intern(strings, stop->update_id);
        stop->successor_agent_id = intern(strings, stop->successor_agent_id);
        stop->successor_host = intern(strings, stop->successor_host);
        stop->beneficiary_task_id = intern(strings, stop->beneficiary_task_id);
    }
    t->is_extra = task_event_facts(&t->events[0])->is_extra;
}

static void release_event(const struct task_event *e)
{
    intern_unref(e->scheduler);
    intern_unref(task_event_facts(e)->image_id);
    const struct api_planned_stop *stop = task_event_facts(e)->stop;
    if (!stop) return;
    intern_unref(stop->update_id);
    intern_unref(stop->successor_agent_id);
    intern_unref(stop->successor_host);
    intern_unref(stop->beneficiary_task_id);
}

struct task *task_version_new(struct intern_pool *strings, struct config *config, const struct api_scheduled_task *api,
                              const struct task *old)
{
    const struct api_assigned_task *a = api->assigned_task;
    size_t events_size = api->n_task_events * sizeof(struct task_event);
    size_t ports_size = a->n_assigned_ports * sizeof(struct assigned_port);
    size_t all_facts_size = facts_size(api);
    assert(a->task_id.p);
    struct task *t = xmalloc(sizeof(*t) + events_size + ports_size + all_facts_size + own_strings_size(api));
    struct task_event *events = (struct task_event *)(t + 1);
    struct assigned_port *ports = (struct assigned_port *)(events + api->n_task_events);
    char *facts = (char *)(ports + a->n_assigned_ports), *at = facts + all_facts_size;

    *t = (struct task){ .refs = 1,
                        .status = api->status,
                        .instance_id = a->instance_id,
                        .failure_count = api->failure_count,
                        .times_partitioned = api->times_partitioned,
                        .config = config_ref(config),
                        .events = events,
                        .n_events = api->n_task_events,
                        .ports = ports,
                        .n_ports = a->n_assigned_ports };
    config_entry(config)->n_ended += status_in(t->status, TASKS_TERMINAL);
    t->id = str_put(&at, a->task_id);
    t->ancestor_id = str_put(&at, api->ancestor_id);
    t->slave_id = intern_again(strings, a->slave_id, old ? old->slave_id : (struct str){ 0 });
    t->slave_host = intern_again(strings, a->slave_host, old ? old->slave_host : (struct str){ 0 });
    for (uint32_t i = 0; i < t->n_events; i++) {
        const struct api_task_event *e = &api->task_events[i];
        struct str scheduler = strings->last_scheduler = intern_again(strings, e->scheduler, strings->last_scheduler);
        events[i] = (struct task_event){ .timestamp_ms = e->timestamp,
                                         .status = e->status,
                                         .message = str_put(&at, e->message),
                                         .scheduler = scheduler };
    }
    if (all_facts_size) put_facts(strings, t, api, facts);
    for (uint32_t i = 0; i < t->n_ports; i++)
        ports[i] = (struct assigned_port){ str_put(&at, a->assigned_ports_keys[i]), a->assigned_ports[i] };
    return t;
}

const struct task *task_ref(const struct task *t)
{
    ((struct task *)t)->refs++;
    return t;
}

void task_unref(const struct task *t)
{
    if (!t) return;
    struct task *m = (struct task *)t;
    assert(m->refs > 0);
    if (--m->refs) return;
    config_entry(m->config)->n_ended -= status_in(m->status, TASKS_TERMINAL);
    config_unref(m->config);
    intern_unref(m->slave_id);
    intern_unref(m->slave_host);
    for (uint32_t i = 0; i < m->n_events; i++) release_event(&m->events[i]);
    free(m);
}

void task_fetch_ahead(const struct task *const *tasks, uint32_t at, uint32_t n)
{
    enum { AHEAD = 6, LINE = 64, USUAL_BYTES = 6 * LINE };
    for (int offset = 0; at + AHEAD < n && offset < USUAL_BYTES; offset += LINE)
        __builtin_prefetch((const char *)tasks[at + AHEAD] + offset);
}

size_t task_bytes(const struct task *t)
{
    size_t n = TASK_BYTES_WITHOUT_CONFIG + t->config->n_bytes;
    for (uint32_t i = 0; i < t->n_events; i++) n += t->events[i].message.n;
    return n;
}

static inline void events_to_api(const struct task *t, bool with_facts, struct api_scheduled_task *out, struct arena *a)
{
    struct api_task_event *to = out->task_events = ARENA_ARRAY(a, struct api_task_event, t->n_events);
    out->has_task_events = true;
    out->n_task_events = t->n_events;
    for (const struct task_event *e = t->events, *end = e + t->n_events; e < end; e++, to++) {
        THRIFT_SET(to, timestamp, e->timestamp_ms);
        THRIFT_SET(to, status, e->status);
        to->message = e->message;
        to->scheduler = e->scheduler;
        if (e->facts_at && with_facts && !e->has_derived_facts)
            to->facts = (struct api_task_event_facts *)task_event_facts(e);
    }
}

static void ports_to_api(const struct task *t, struct api_assigned_task *out, struct arena *a)
{
    out->has_assigned_ports = true;
    out->n_assigned_ports = t->n_ports;
    if (!t->n_ports) return;
    out->assigned_ports_keys = ARENA_ARRAY(a, struct str, t->n_ports);
    out->assigned_ports = ARENA_ARRAY(a, int32_t, t->n_ports);
    for (uint32_t i = 0; i < t->n_ports; i++) {
        out->assigned_ports_keys[i] = t->ports[i].name;
        out->assigned_ports[i] = t->ports[i].port;
    }
}

static void convert_task(const struct task *t, bool with_facts, struct api_scheduled_task *out, struct arena *a)
{
    struct api_assigned_task *at = ARENA_NEW(a, struct api_assigned_task);
    *at = (struct api_assigned_task){ .task_id = t->id,
                                      .slave_id = t->slave_id,
                                      .slave_host = t->slave_host,
                                      .task = (struct api_task_config *)t->config->api,
                                      .has_instance_id = true,
                                      .instance_id = t->instance_id };
    ports_to_api(t, at, a);
    *out = (struct api_scheduled_task){ .assigned_task = at,
                                        .has_status = true,
                                        .status = t->status,
                                        .has_failure_count = true,
                                        .failure_count = t->failure_count,
                                        .ancestor_id = t->ancestor_id,
                                        .has_times_partitioned = true,
                                        .times_partitioned = t->times_partitioned };
    events_to_api(t, with_facts, out, a);
}

void task_to_api(const struct task *t, struct api_scheduled_task *out, struct arena *a)
{
    convert_task(t, false, out, a);
}

void task_to_stored(const struct task *t, struct api_scheduled_task *out, struct arena *a)
{
    convert_task(t, true, out, a);
}

bool task_downloads_variables(const struct task *t)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    return assigned && task_event_facts(assigned)->note == API_TASK_EVENT_NOTE_DOWNLOADS_VARIABLES;
}

bool task_downloads_secrets(const struct task *t)
{
    return config_plan(t->config)->has_secret_files || task_downloads_variables(t);
}
