#include "core/tasks/tasks.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/base/text.h"
#include "core/base/uuid.h"
#include "core/launch/wall.h"
#include "core/tasks/downloads.h"
#include "core/tasks/flapping.h"
#include "core/tasks/kills.h"
#include "core/tasks/time_limit.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_messages.h"

#include <assert.h>
#include <stdio.h>

/* ---------------- ids ---------------- */

/* role-environment-name-instance-UUID, with '-' in place of any character that Mesos might not accept. The id is
 * checked against the store because a leader with the seed of an earlier one would draw the same ids. */
static void add_id_prefix(struct buf *b, const struct api_job_key *k, int32_t instance)
{
    const struct str names[] = { k->role, k->environment, k->name };
    for (int i = 0; i < 3; i++) {
        buf_add_str(b, names[i]);
        buf_addc(b, '-');
    }
    for (size_t i = 0; i < b->len; i++)
        if (!char_is_alnum_or((char)b->data[i], "_-")) b->data[i] = '-';
    text_i64(b, instance);
    buf_addc(b, '-');
}

struct str task_id_prefix(const struct api_job_key *job, int32_t instance, struct arena *a)
{
    struct buf b = { 0 };
    add_id_prefix(&b, job, instance);
    return buf_take(&b, a);
}

/* The instance id alone does not tell containers apart: tasks change their number, and one may still be stopping. So a
 * tag has it in its low bits, which separates the tasks that are created together, and a round in the others. Round 0
 * belongs to the containers of release 0.9. */
static uint16_t free_wall_tag(const struct sched *s, const struct api_job_key *k, int32_t instance)
{
    enum { INSTANCE_BITS = 13, INSTANCES = 1 << INSTANCE_BITS, ROUNDS = (UINT16_MAX + 1) / INSTANCES };
    const struct job *j = store_job(s->store, k);
    bool is_taken[ROUNDS] = { false };
    for (const struct task *t = NULL; j && (t = store_job_previous(j, t));) {
        uint16_t tag = wall_tag_of(t->id);
        if (tag % INSTANCES == instance % INSTANCES) is_taken[tag / INSTANCES] = true;
    }

    /* The container of a task that was reported lost may still run. */
    const struct task *last = j ? store_job_last_terminal(j) : NULL;
    if (last) is_taken[wall_tag_of(last->id) / INSTANCES] = true;

    int round = 1;
    while (round < ROUNDS - 1 && is_taken[round]) round++;
    return (uint16_t)(round * INSTANCES + instance % INSTANCES);
}

static struct str new_task_id(struct sched *s, const struct api_job_key *k, int32_t instance)
{
    struct buf b = { 0 };
    add_id_prefix(&b, k, instance);
    struct str id;
    do {
        char *uuid = (char *)buf_reserve(&b, UUID_SIZE);
        uuid_random(uuid, &s->rng);
        if (s->config.closed_environments)
            (void)snprintf(uuid + UUID_SIZE - 1 - WALL_TAG_DIGITS, WALL_TAG_DIGITS + 1, "%04x",
                           free_wall_tag(s, k, instance));
        id = (struct str){ (char *)b.data, (uint32_t)b.len + UUID_SIZE - 1 };
    } while (store_task(s->store, id));
    id = arena_str(&s->step.scratch, id);
    buf_release(&b);
    return id;
}

/* ---------------- drafts: the next version of a task ---------------- */

/* A shallow copy with room for one more event, in the memory of the step. */
static struct api_scheduled_task *draft_of(struct sched *s, const struct task *t)
{
    step_pin(&s->step, t); /* the store replaces it by the new version */
    struct arena *a = &s->step.scratch;
    struct api_scheduled_task *d = ARENA_NEW(a, struct api_scheduled_task);
    task_to_stored(t, d, a);
    d->task_events = ARENA_EXTEND(a, d->task_events, d->n_task_events, 1);
    return d;
}

/* A new task. */
static struct api_scheduled_task *draft_new(struct sched *s, struct config *config, int32_t instance)
{
    struct arena *a = &s->step.scratch;
    struct api_scheduled_task *d = ARENA_NEW(a, struct api_scheduled_task);
    d->assigned_task = ARENA_NEW(a, struct api_assigned_task);
    d->assigned_task->task = (struct api_task_config *)config->api;
    d->assigned_task->instance_id = instance;
    d->assigned_task->task_id = new_task_id(s, config->api->job, instance);
    THRIFT_SET(d, status, API_SCHEDULE_STATUS_INIT);
    d->task_events = ARENA_NEW(a, struct api_task_event);
    return d;
}

/* An agent may come and go many times. Of repeated pairs of a state and PARTITIONED only one is kept. */
static void compact_partitions(struct api_scheduled_task *d)
{
    uint32_t n = d->n_task_events;
    const struct api_task_event *e = d->task_events;
    if (n < 3 || e[n - 2].status != API_SCHEDULE_STATUS_PARTITIONED || e[n - 3].status != e[n - 1].status) return;
    d->n_task_events = n - 2;
}

/* Partitions that return to different states are not compacted. The events from the first one to the second are dropped
 * then, except those that tell the task's health. */
static void drop_oldest_partition(struct api_scheduled_task *d)
{
    uint32_t n = d->n_task_events, partitions = 0;
    d->n_task_events = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct api_task_event e = d->task_events[i];
        partitions += e.status == API_SCHEDULE_STATUS_PARTITIONED;
        if (partitions != 1 || task_api_is_health_event(&e)) d->task_events[d->n_task_events++] = e;
    }
}

/* A copy with its presence flags, in the memory of the step; NULL if it says nothing. */
static struct api_task_event_facts *draft_facts(struct sched *s, struct api_task_event_facts facts)
{
    if (!facts.note && !facts.is_extra && !facts.stop && !facts.image_id.p && !facts.command_runs) return NULL;
    facts.has_note = facts.note != 0;
    facts.has_wait_ms = facts.wait_ms != 0;
    facts.has_is_extra = facts.is_extra;
    facts.has_command_runs = facts.command_runs;
    facts.has_follows_full_disk = facts.follows_full_disk;
    return memcpy(ARENA_NEW(&s->step.scratch, struct api_task_event_facts), &facts, sizeof(facts));
}

/* `facts` may be NULL. */
static void draft_move(struct sched *s, struct api_scheduled_task *d, enum api_schedule_status to, struct str message,
                       struct api_task_event_facts *facts)
{
    if (to == API_SCHEDULE_STATUS_PARTITIONED) {
        d->times_partitioned++;
        compact_partitions(d);
        if (d->n_task_events >= LIMIT_TASK_EVENTS) drop_oldest_partition(d);
    }
    d->status = to;
    d->task_events[d->n_task_events++] = (struct api_task_event){ .has_timestamp = true,
                                                                  .timestamp = s->wall_ms,
                                                                  .has_status = true,
                                                                  .status = to,
                                                                  .message = message,
                                                                  .scheduler = s->config.hostname,
                                                                  .facts = facts };
}

/* ---------------- changes ---------------- */

static void log_transition(struct str id, const char *from, enum api_schedule_status to, const char *cause,
                           struct str message)
{
    if (message.p)
        logline(LOG_INFO, "task-transition", "task=%.*s from=%s to=%s cause=%s message=%s", STR_ARG(id), from,
                status_name(to), cause, log_value(message).text);
    else
        logline(LOG_INFO, "task-transition", "task=%.*s from=%s to=%s cause=%s", STR_ARG(id), from, status_name(to),
                cause);
}

static struct task_facts facts_of(const struct task *t)
{
    struct task_facts f = { 0 };
    if (!t) return f;
    f.is_service = t->config->api->is_service;
    f.max_task_failures = t->config->api->max_task_failures;
    f.failure_count = t->failure_count;
    f.was_killing = task_has_been_in(t, ST(KILLING));
    return f;
}

/* A one-off command that may have begun is repeated only if a user restarts it. */
static bool runs_once(const struct task *t)
{
    if (t->config->api->is_service || !task_is_one_off(t->config->api)) return false;
    return t->status != API_SCHEDULE_STATUS_RESTARTING || task_exceeded_time_limit(t);
}

bool task_moves_if_drained(const struct task *t)
{
    return t->status != API_SCHEDULE_STATUS_KILLING && !t->is_extra && !t->config->is_per_agent && !runs_once(t);
}

static void enter(struct sched *s, struct api_scheduled_task *d, enum api_schedule_status to, struct str message,
                  struct api_task_event_facts *facts, const char *cause)
{
    unsigned actions;
    enum task_change legal = task_fsm(API_SCHEDULE_STATUS_INIT, to, &(struct task_facts){ 0 }, &actions);
    assert(legal == TASK_CHANGED);
    assert(actions == TASK_SAVE);
    draft_move(s, d, to, message, facts);
    const struct task *t = step_save_task(&s->step, d);
    log_transition(t->id, "INIT", to, cause, message);
    task_changed(s, t, API_SCHEDULE_STATUS_INIT, false);
}

void tasks_insert(struct sched *s, struct config *config, const int32_t *instance_ids, uint32_t n, const char *cause)
{
    for (uint32_t i = 0; i < n; i++)
        enter(s, draft_new(s, config, instance_ids[i]), API_SCHEDULE_STATUS_PENDING, (struct str){ 0 }, NULL, cause);
}

void task_insert_extra(struct sched *s, struct config *config, int32_t instance)
{
    struct api_task_event_facts *facts = draft_facts(s, (struct api_task_event_facts){ .is_extra = true });
    enter(s, draft_new(s, config, instance), API_SCHEDULE_STATUS_PENDING, STR(MESSAGE_EXTRA), facts, "surge");
}

void task_make_regular(struct sched *s, const struct task *t)
{
    assert(t->is_extra);
    struct api_scheduled_task *d = draft_of(s, t);
    d->task_events[0].message = STR("Began as an extra instance.");
    d->task_events[0].facts = NULL;
    step_save_task(&s->step, d);
}

void task_make_extra(struct sched *s, const struct task *t, int32_t instance)
{
    assert(t->status == API_SCHEDULE_STATUS_KILLING && !t->is_extra);
    assert(!store_job_instance(store_job_of(t), instance));
    struct api_scheduled_task *d = draft_of(s, t);
    d->assigned_task->instance_id = instance;
    d->task_events[0].message =
        arena_strf(&s->step.scratch, MESSAGE_EXTRA " It was instance %d, and is completing its work.", t->instance_id);
    d->task_events[0].facts = draft_facts(s, (struct api_task_event_facts){ .is_extra = true });
    task_changed(s, step_save_task(&s->step, d), (int)t->status, false);
}

static const struct task *save_facts(struct sched *s, const struct task *t, const struct task_event *event,
                                     struct api_task_event_facts facts)
{
    struct api_scheduled_task *d = draft_of(s, t);
    d->task_events[event - t->events].facts = draft_facts(s, facts);
    return step_save_task(&s->step, d);
}

void task_set_image_id(struct sched *s, const struct task *t, struct str id)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    if (!assigned) return;

    struct api_task_event_facts facts = *task_event_facts(assigned);
    facts.image_id = id;
    (void)save_facts(s, t, assigned, facts);
}

bool task_command_runs(const struct task *t)
{
    const struct task_event *starting = task_first_event(t, ST(STARTING));
    return starting && task_event_facts(starting)->command_runs;
}

int64_t task_command_began_ms(const struct task *t)
{
    assert(task_command_runs(t));
    const struct task_event *starting = task_first_event(t, ST(STARTING));
    return starting->timestamp_ms + task_event_facts(starting)->wait_ms;
}

void task_set_command_runs(struct sched *s, const struct task *t)
{
    const struct task_event *starting = task_first_event(t, ST(STARTING));
    if (!starting || task_command_runs(t)) return;

    struct api_task_event_facts facts = *task_event_facts(starting);
    facts.command_runs = true;
    if (s->wall_ms > starting->timestamp_ms) facts.wait_ms = s->wall_ms - starting->timestamp_ms;
    task_rewritten(s, save_facts(s, t, starting, facts));
}

void task_rewrite(struct sched *s, const struct task *t, const struct config *config)
{
    assert(status_in(t->status, TASKS_ACTIVE));
    struct api_scheduled_task *d = draft_of(s, t);
    d->assigned_task->task = (struct api_task_config *)config->api;
    task_rewritten(s, step_save_task(&s->step, d));
}

void task_prepare(struct sched *s, const struct config *config, int32_t instance, int64_t created_ms, struct arena *a,
                  struct api_scheduled_task *ret)
{
    struct api_assigned_task *assigned = ARENA_NEW(a, struct api_assigned_task);
    struct api_task_event *event = ARENA_NEW(a, struct api_task_event);
    *assigned = (struct api_assigned_task){ .task_id = arena_str(a, new_task_id(s, config->api->job, instance)),
                                            .task = (struct api_task_config *)config->api,
                                            .has_assigned_ports = true,
                                            .has_instance_id = true,
                                            .instance_id = instance };
    *event = (struct api_task_event){ .has_timestamp = true,
                                      .timestamp = created_ms,
                                      .has_status = true,
                                      .status = API_SCHEDULE_STATUS_PENDING,
                                      .scheduler = s->config.hostname };
    *ret = (struct api_scheduled_task){ .assigned_task = assigned,
                                        .has_status = true,
                                        .status = API_SCHEDULE_STATUS_PENDING,
                                        .has_failure_count = true,
                                        .has_task_events = true,
                                        .n_task_events = 1,
                                        .task_events = event,
                                        .has_times_partitioned = true };
}

/* Creates the successor of t. */
static void reschedule(struct sched *s, const struct task *t)
{
    struct throttle wait = throttle_after(s, t);
    struct api_scheduled_task *d = draft_new(s, t->config, t->instance_id);
    d->ancestor_id = t->id;
    d->failure_count = t->failure_count;
    struct api_task_event_facts facts = { .note = wait.note, .wait_ms = wait.ms, .is_extra = t->is_extra };
    facts.follows_full_disk = wait.follows_full_disk;
    struct str message = wait.ms ? wait.message : STR("Rescheduled");
    if (t->is_extra) message = arena_strf(&s->step.scratch, MESSAGE_EXTRA " %s", message.p);
    enum api_schedule_status to = wait.ms ? API_SCHEDULE_STATUS_THROTTLED : API_SCHEDULE_STATUS_PENDING;
    enter(s, d, to, message, draft_facts(s, facts), "reschedule");
}

static void delete_row(struct sched *s, const struct task *t)
{
    task_changed(s, t, (int)t->status, true);
    step_remove_tasks(&s->step, &t->id, 1);
}

static const struct task *save_change(struct sched *s, const struct task *t, const struct task_order *o,
                                      unsigned actions)
{
    struct api_scheduled_task *d = draft_of(s, t);
    if (actions & TASK_COUNT_FAILURE) d->failure_count++;
    if (o->is_in_time)
        d->n_task_events--; /* the order to stop it came after its exit, and must not count as the cause */
    struct api_task_event_facts facts = { .note = o->note, .stop = (struct api_planned_stop *)o->stop };
    draft_move(s, d, o->to, o->message, draft_facts(s, facts));
    const struct task *now = step_save_task(&s->step, d);
    task_changed(s, now, (int)t->status, false);
    return now;
}

/* Carries the actions out in the order of enum task_action_order. */
static void carry_out(struct sched *s, const struct task *t, struct str id, const struct task_order *o,
                      unsigned actions)
{
    assert(!(actions & TASK_COUNT_FAILURE) || actions & TASK_SAVE);
    const struct task *now = t;
    if (actions & TASK_SAVE) now = save_change(s, t, o, actions);
    if (actions & TASK_RESCHEDULE) reschedule(s, now);
    if (actions & TASK_MAKE_LOST)
        task_change(s, id,
                    &(struct task_order){ .to = API_SCHEDULE_STATUS_LOST,
                                          .only_from = -1,
                                          .message = STR("Action performed on partitioned task, marking as LOST."),
                                          .cause = "partitioned" });
    if (actions & TASK_KILL) kill_send(s, id, t && t->slave_id.p ? t->slave_id : o->agent_id);
    if (actions & TASK_DELETE) delete_row(s, t);
}

static enum task_result refused(struct sched *s, struct str id, const char *from, const struct task_order *o,
                                enum task_change change)
{
    stat_add(s->count.illegal_transitions, 1);
    bool kills = change == TASK_ILLEGAL_WITH_ACTIONS;
    logline(LOG_INFO, "task-transition-refused", "task=%.*s from=%s to=%s cause=%s killed=%s", STR_ARG(id), from,
            status_name(o->to), o->cause, kills ? "true" : "false");
    return kills ? TASK_RESULT_ILLEGAL_WITH_SIDE_EFFECTS : TASK_RESULT_ILLEGAL;
}

enum task_result task_change(struct sched *s, struct str task_id, const struct task_order *o)
{
    assert(s->step.update);
    assert(!o->stop || (o->stop->has_cause && status_in(o->to, TASKS_STOPPING)));
    const struct task *t = store_task(s->store, task_id);
    enum api_schedule_status from = t ? t->status : TASK_ABSENT;
    if (o->only_from >= 0 && (int)from != o->only_from) return TASK_RESULT_INVALID_CAS_STATE;
    struct task_facts facts = facts_of(t);
    facts.runs_once = t && status_in(o->to, TASKS_TERMINAL) && !o->never_launched && runs_once(t);
    unsigned actions;
    enum task_change change = task_fsm(from, o->to, &facts, &actions);
    /* An update replaces the task that it kills, even after an abort. A later kill by a user must prevent that. */
    if (t && change == TASK_NOOP && from == API_SCHEDULE_STATUS_KILLING && !task_is_leaving(t)) {
        change = TASK_CHANGED;
        actions = TASK_SAVE;
    }
    if (change == TASK_NOOP) return TASK_RESULT_NOOP;
    assert(t || (change != TASK_CHANGED && (actions == 0 || actions == TASK_KILL)));

    /* However a task exits after its time limit, it has failed, and is retried only as often as any failed task. */
    struct task_order failure;
    if (o->is_in_time) {
        assert(t && task_exceeded_time_limit(t));
        change = task_fsm(API_SCHEDULE_STATUS_RUNNING, o->to, &facts, &actions);
    } else if (t && change == TASK_CHANGED && status_in(o->to, TASKS_TERMINAL) && task_exceeded_time_limit(t)) {
        unsigned kill = actions & TASK_KILL;
        failure = *o;
        failure.to = API_SCHEDULE_STATUS_FAILED;
        failure.message = t->events[t->n_events - 1].message;
        failure.note = API_TASK_EVENT_NOTE_TIME_LIMIT;
        if (o->note == API_TASK_EVENT_NOTE_FORCED_KILL)
            failure.message = arena_strf(&s->step.scratch, "%.*s %.*s", STR_ARG(failure.message), STR_ARG(o->message));
        o = &failure;
        change = task_fsm(API_SCHEDULE_STATUS_RUNNING, o->to, &facts, &actions);
        actions |= kill;
    }

    if (t && !(actions & TASK_SAVE)) step_pin(&s->step, t); /* it may be deleted; draft_of() pins any other */
    carry_out(s, t, t ? t->id : task_id, o, actions);
    const char *from_name = t ? status_name(from) : "absent";
    if (change != TASK_CHANGED) return refused(s, task_id, from_name, o, change);
    log_transition(t->id, from_name, o->to, o->cause, o->message);
    return TASK_RESULT_SUCCESS;
}

/* Health may change without end, so only the latest failure and the recovery from it are kept. Partitions that become
 * neighbours are compacted as usual. */
static void drop_health_events(struct api_scheduled_task *d)
{
    uint32_t n = d->n_task_events;
    d->n_task_events = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct api_task_event e = d->task_events[i];
        if (task_api_is_health_event(&e)) continue;
        if (e.status == API_SCHEDULE_STATUS_PARTITIONED) compact_partitions(d);
        d->task_events[d->n_task_events++] = e;
    }
}

void task_set_health(struct sched *s, struct str task_id, bool healthy)
{
    const struct task *t = store_task(s->store, task_id);
    if (!t || t->status != API_SCHEDULE_STATUS_RUNNING || t->unhealthy != healthy) return;

    struct api_scheduled_task *d = draft_of(s, t);
    if (!healthy) drop_health_events(d);
    struct api_task_event_facts facts = { .note =
                                              healthy ? API_TASK_EVENT_NOTE_HEALTHY : API_TASK_EVENT_NOTE_UNHEALTHY };
    draft_move(s, d, t->status, healthy ? STR(MESSAGE_HEALTHY) : STR(MESSAGE_UNHEALTHY), draft_facts(s, facts));
    task_changed(s, step_save_task(&s->step, d), (int)t->status, false);
    logline(LOG_INFO, "task-health", "task=%.*s healthy=%s", STR_ARG(t->id), healthy ? "true" : "false");
}

const struct task *task_assign(struct sched *s, const struct task *t, struct str agent_id, struct str host,
                               const struct assigned_port *ports, uint32_t n_ports)
{
    unsigned actions;
    struct task_facts facts = facts_of(t);
    enum task_change legal = task_fsm(t->status, API_SCHEDULE_STATUS_ASSIGNED, &facts, &actions);
    assert(legal == TASK_CHANGED);
    assert(actions == TASK_SAVE);
    enum api_schedule_status from = t->status;
    struct api_scheduled_task *d = draft_of(s, t);
    struct api_assigned_task *at = d->assigned_task;
    at->slave_id = agent_id;
    at->slave_host = host;
    at->n_assigned_ports = n_ports;
    at->assigned_ports_keys = ARENA_ARRAY(&s->step.scratch, struct str, n_ports);
    at->assigned_ports = ARENA_ARRAY(&s->step.scratch, int32_t, n_ports);
    for (uint32_t i = 0; i < n_ports; i++) {
        at->assigned_ports_keys[i] = ports[i].name;
        at->assigned_ports[i] = ports[i].port;
    }
    if (download_is_chosen(s, t, host))
        draft_move(s, d, API_SCHEDULE_STATUS_ASSIGNED, STR(MESSAGE_DOWNLOADS_VARIABLES),
                   draft_facts(s, (struct api_task_event_facts){ .note = API_TASK_EVENT_NOTE_DOWNLOADS_VARIABLES }));
    else
        draft_move(s, d, API_SCHEDULE_STATUS_ASSIGNED, (struct str){ 0 }, NULL);
    const struct task *now = step_save_task(&s->step, d);
    log_transition(now->id, status_name(from), API_SCHEDULE_STATUS_ASSIGNED, "assign", (struct str){ 0 });
    task_changed(s, now, (int)from, false);
    return now;
}

bool task_delete(struct sched *s, struct str task_id, const char *cause)
{
    const struct task *t = store_task(s->store, task_id);
    if (!t) return false;
    step_pin(&s->step, t);
    logline(LOG_INFO, "task-deleted", "task=%.*s status=%s cause=%s", STR_ARG(t->id), status_name(t->status), cause);
    delete_row(s, t);
    return true;
}

const char *task_result_name(enum task_result r)
{
    static const char *const names[] = { "NOOP", "SUCCESS", "ILLEGAL", "ILLEGAL_WITH_SIDE_EFFECTS",
                                         "INVALID_CAS_STATE" };
    assert((size_t)r < sizeof(names) / sizeof(*names));
    return names[r];
}

void task_restart(struct sched *s, const struct task *t, struct str message)
{
    /* A throttled task has no process to stop: the restart ends its penalty. */
    bool throttled = t->status == API_SCHEDULE_STATUS_THROTTLED;
    enum api_schedule_status to = throttled ? API_SCHEDULE_STATUS_PENDING : API_SCHEDULE_STATUS_RESTARTING;
    task_change(s, t->id,
                &(struct task_order){ .to = to, .only_from = -1, .message = message, .cause = "restart-shards" });
}
