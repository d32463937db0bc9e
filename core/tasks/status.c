/* Status updates from Mesos: what each state means for the task, and the acknowledgement, which leaves when the change
 * is durable, like every effect. */
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/launch/task_members.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/tasks/failed_checks.h"
#include "core/tasks/group_status.h"
#include "core/tasks/kills.h"
#include "core/tasks/pulling.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/status.h"
#include "core/tasks/status_message.h"
#include "core/tasks/stop_cause.h"
#include "core/tasks/tasks.h"
#include "core/tasks/time_limit.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_messages.h"

static const enum api_schedule_status meaning[MESOS_STATES] = {
    [MESOS_STAGING] = API_SCHEDULE_STATUS_STARTING,
    [MESOS_STARTING] = API_SCHEDULE_STATUS_STARTING,
    [MESOS_RUNNING] = API_SCHEDULE_STATUS_RUNNING,
    [MESOS_FINISHED] = API_SCHEDULE_STATUS_FINISHED,
    [MESOS_FAILED] = API_SCHEDULE_STATUS_FAILED,
    [MESOS_KILLING] = API_SCHEDULE_STATUS_KILLED,
    [MESOS_KILLED] = API_SCHEDULE_STATUS_KILLED,
    [MESOS_LOST] = API_SCHEDULE_STATUS_LOST,
    [MESOS_ERROR] = API_SCHEDULE_STATUS_LOST,
    [MESOS_DROPPED] = API_SCHEDULE_STATUS_LOST,
    [MESOS_GONE] = API_SCHEDULE_STATUS_LOST,
    [MESOS_GONE_BY_OPERATOR] = API_SCHEDULE_STATUS_LOST,
    [MESOS_UNREACHABLE] = API_SCHEDULE_STATUS_PARTITIONED,
    [MESOS_UNKNOWN] = API_SCHEDULE_STATUS_PARTITIONED,
};

enum api_schedule_status status_meaning(int state)
{
    return meaning[state];
}

bool status_update_is_final(const struct status_update *u)
{
    if (u->state < 0 || u->state >= MESOS_STATES || u->state == MESOS_KILLING) return false;
    return !status_in(meaning[u->state], ST(STARTING) | ST(RUNNING));
}

static const char *source_name(int source)
{
    static const char *const names[STATUS_SOURCES] = { "SOURCE_MASTER", "SOURCE_SLAVE", "SOURCE_EXECUTOR" };
    return source >= 0 && source < STATUS_SOURCES ? names[source] : NULL;
}

/* Whether a task that has not run yet stays STARTING with this health. */
static bool awaits_check(const struct task *t, enum task_health health)
{
    if (health == HEALTH_GOOD) return false;

    /* See core/tasks/health.h. Of a group, group_status.c has judged each member. */
    if (health == HEALTH_BAD && task_option(t->config->api, OPTION_HEALTH_UNLIMITED).p) return false;
    return config_has_check(t->config);
}

bool task_has_run(const struct task *t)
{
    return task_has_been_in(t, ST(RUNNING));
}

/* The reason of a status update is not stored, so task_stop_cause() must find it in the state and the note. */
static void record_stop_cause(struct sched *s, const struct status_update *u, const struct task *t,
                              struct task_order *o)
{
    enum stop_cause cause = status_stop_cause(u);
    bool missed_our_files = launch_lost_its_leader(s, u, t);
    if (missed_our_files || launch_lost_its_container(u, t, s->wall_ms)) cause = STOP_PLATFORM;
    if (cause == STOP_NONE && u->state == MESOS_ERROR) cause = STOP_OWN_FAILURE;

    /* An agent fetches before it starts the executor, so even a one-off command may be launched again. */
    if (missed_our_files && u->source == SOURCE_SLAVE && !task_has_run(t)) o->never_launched = true;

    if (o->to == API_SCHEDULE_STATUS_FAILED && cause == STOP_PLATFORM) o->to = API_SCHEDULE_STATUS_LOST;
    if (o->to == API_SCHEDULE_STATUS_LOST && cause == STOP_OWN_FAILURE) {
        struct str detail = o->message.n ? o->message : u->reason_name.n ? u->reason_name : STR("TASK_ERROR");
        o->message = arena_strf(&s->step.scratch, MESSAGE_OWN_FAILURE "%.*s", STR_ARG(detail));
        o->note = API_TASK_EVENT_NOTE_OWN_FAILURE;
    }
}

bool status_update_rejects_launch(const struct status_update *u)
{
    return u->source == SOURCE_MASTER && (str_eq(u->reason_name, STR("REASON_INVALID_OFFERS")) ||
                                          str_eq(u->reason_name, STR("REASON_MASTER_DISCONNECTED")));
}

/* Mesos reports a command as running before its first health check, and one that it killed for failed checks as killed,
 * as if somebody had asked for that. */
static struct task_order order_of(struct sched *s, const struct status_update *u, struct str sidecar)
{
    struct task_order o = {
        .to = meaning[u->state], .only_from = -1, .agent_id = u->agent_id, .cause = "status-update"
    };
    const struct task *t = store_task(s->store, u->task_id);
    if (!t) return o;
    o.message = status_message(u, t, sidecar, s->wall_ms, &s->step.scratch);
    if (u->state == MESOS_RUNNING && !task_has_run(t) && awaits_check(t, u->health))
        o.to = API_SCHEDULE_STATUS_STARTING;
    if (u->state == MESOS_KILLED && u->health == HEALTH_BAD && status_stop_cause(u) != STOP_PLATFORM &&
        status_in(t->status, ST(ASSIGNED) | ST(STARTING) | ST(RUNNING) | ST(PARTITIONED))) {
        o.to = API_SCHEDULE_STATUS_FAILED;
        o.message = STR(MESSAGE_CHECKS_FAILED);
    }
    if (u->state == MESOS_KILLED && !sidecar.p) forced_kill_note(s, t, u, &o);
    if (sidecar.p)
        o.message = arena_strf(&s->step.scratch, MESSAGE_SIDECAR "%.*s: %.*s", STR_ARG(sidecar), STR_ARG(o.message));
    o.never_launched = status_update_rejects_launch(u) && !task_has_run(t);
    if (status_in(o.to, ST(FAILED) | ST(LOST))) record_stop_cause(s, u, t, &o);
    o.is_in_time = status_in(o.to, ST(FINISHED) | ST(FAILED)) && time_limit_was_kept(t, u, o.to);

    /* Drop a message from Mesos that would pass for one of task_set_health(). */
    if (task_api_is_health_event(&(struct api_task_event){ .status = o.to, .message = o.message }))
        o.message = (struct str){ 0 };
    return o;
}

static void count_delivery(struct sched *s, int source, int64_t micros)
{
    if (!s->count.delivery[source].time) {
        const char *name = arena_textf(&s->step.scratch, "task_delivery_delay_%s", source_name(source));
        const char *requests = arena_textf(&s->step.scratch, "%s_requests", name);
        s->count.delivery[source].time = stats_timer(s->stats, requests, "micros");
        s->count.delivery[source].alias = stats_timer(s->stats, name, "micros");
        s->count.delivery[source].percentiles = stats_percentiles(s->stats, name);
    }
    stat_timer_add(s->count.delivery[source].time, micros);
    stat_timer_add(s->count.delivery[source].alias, micros);
    stat_percentiles_add(s->count.delivery[source].percentiles, micros);
}

static void count_receipt(struct sched *s, const struct status_update *u)
{
    stat_add(s->count.status_updates, 1);
    const char *source = source_name(u->source);
    if (str_eq(u->reason_name, STR("REASON_INVALID_OFFERS"))) stat_add(s->count.accept_races, 1);
    if (u->state == MESOS_LOST && source) stat_add(stats_intf(s->stats, "task_lost_%s", source), 1);
    if (u->reason_name.p) stat_add(stats_intf(s->stats, "task_exit_%.*s", STR_ARG(u->reason_name)), 1);
    if (!source || u->timestamp_ms < 0) return;
    /* A longer delay means that the agent's clock is wrong. It counts as a day, so that one agent does not hide the
     * others. The sender's clock may also be ahead of the time of this step. */
    static const int64_t max_ms = 86400000;
    int64_t delay_ms = s->wall_ms > u->timestamp_ms ? s->wall_ms - u->timestamp_ms : 0;
    count_delivery(s, u->source, (delay_ms < max_ms ? delay_ms : max_ms) * 1000);
}

static void apply_update(struct sched *s, const struct status_update *u, struct str sidecar)
{
    if (u->state < 0 || u->state >= MESOS_STATES) {
        logline(LOG_WARN, "status-update-unknown", "task=%s state=%d", log_value(u->task_id).text, u->state);
        return;
    }
    struct task_order order = order_of(s, u, sidecar);
    enum task_result r = task_change(s, u->task_id, &order);
    if (u->reason_name.p)
        stat_add(stats_intf(s->stats, "status_update_%.*s_%s", STR_ARG(u->reason_name), task_result_name(r)), 1);
    if (u->state == MESOS_RUNNING && u->health != HEALTH_UNKNOWN)
        task_set_health(s, u->task_id, u->health == HEALTH_GOOD);

    const struct task *t = store_task(s->store, u->task_id);
    if (t && u->state == MESOS_RUNNING && t->status == API_SCHEDULE_STATUS_STARTING && task_may_be_pulling(t)) {
        task_set_command_runs(s, t);
        return;
    }

    bool is_over = !t || status_in(t->status, TASKS_TERMINAL);
    if (is_over && status_in(order.to, ST(STARTING) | ST(RUNNING)))
        kill_pursue_stray(s, u->task_id, u->agent_id);
    else if (is_over)
        kill_forget_stray(s, u->task_id);

    /* The update inserts the replacement when it hears of this, which must count towards the size of the step. */
    if (t && is_over && task_killing_update(t).p) changes_announce(s);
}

/* Whether the update takes a task away that runs, on the word of the master alone, or kills one that we do not know.
 * Agents know what has become of their tasks. */
static bool is_alarming(const struct task *t, const struct status_update *u)
{
    if (!t) return status_in(meaning[u->state], ST(STARTING) | ST(RUNNING));
    return meaning[u->state] == API_SCHEDULE_STATUS_LOST && u->state != MESOS_GONE_BY_OPERATOR &&
           u->source == SOURCE_MASTER && status_in(t->status, ST(STARTING) | ST(RUNNING) | ST(PARTITIONED));
}

/* An update that has to wait is not acknowledged, so that Mesos repeats it. */
static bool may_apply(struct sched *s, const struct status_update *u)
{
    if (u->state < 0 || u->state >= MESOS_STATES) return true;
    const struct task *t = store_task(s->store, u->task_id);
    if (is_alarming(t, u)) return brake_allows(s, u->task_id, u->agent_id);
    bool is_no_news = t && t->status == API_SCHEDULE_STATUS_PARTITIONED && t->status == meaning[u->state];
    if (!is_no_news) brake_forget(s, u->task_id);
    return true;
}

bool status_apply(struct sched *s, const struct status_update *u, struct str sidecar)
{
    struct status_update unreachable;
    if (unreachable_is_called_lost(s, u)) {
        unreachable = *u;
        unreachable.state = MESOS_UNREACHABLE;
        u = &unreachable;
    }

    if (!may_apply(s, u)) return false;
    apply_update(s, u, sidecar);
    return true;
}

void status_acknowledge(struct sched *s, const struct status_update *u)
{
    if (!u->has_uuid) return;
    struct arena *a = &s->step.update->arena;
    struct effect *e = step_effect(&s->step, EFFECT_ACK);
    e->ack.task_id = arena_str(a, u->task_id);
    e->ack.agent_id = arena_str(a, u->agent_id);
    memcpy(e->ack.uuid, u->uuid, sizeof e->ack.uuid);
}

/* A task that opens or checks a volume is not stored and ends by itself. Mesos offers the volume after that. */
static bool take_update_of_opener(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, VOLUME_OPENER_PREFIX)) return false;
    bool is_known = u->state >= 0 && u->state < MESOS_STATES;

    /* The master rejects the task of a retried creation while the first one holds the volume. */
    bool is_retry = str_eq(u->reason_name, STR("REASON_TASK_INVALID"));

    /* The failure of a check is the reason of a pending task. Its id has a second dot. */
    size_t prefix_bytes = strlen(VOLUME_OPENER_PREFIX);
    bool is_check = memchr(u->task_id.p + prefix_bytes, '.', u->task_id.n - prefix_bytes) != NULL;
    if (is_known && !is_retry && !is_check && status_in(meaning[u->state], ST(FAILED) | ST(KILLED) | ST(LOST)))
        logline(LOG_WARN, "volume-not-opened",
                "task=%s why=%s advice=\"the agent needs setfacl and the Mesos containerizer\"",
                log_value(u->task_id).text, log_value(u->message).text);
    status_acknowledge(s, u);
    return true;
}

static void fetch_tasks(const struct sched *s, const struct status_update *v, uint32_t n)
{
    struct str ids[STORE_FETCHED_AT_ONCE];
    if (n > STORE_FETCHED_AT_ONCE) n = STORE_FETCHED_AT_ONCE;
    for (uint32_t i = 0; i < n; i++) ids[i] = v[i].task_id;
    store_fetch_tasks(s->store, ids, n);
}

/* Returns how many it has taken: at least one, and all unless the step is full. */
static uint32_t status_updates(struct sched *s, const struct status_update *v, uint32_t n)
{
    uint32_t i = 0;
    for (; i < n && !step_full(&s->step); i++) {
        if (i % STORE_FETCHED_AT_ONCE == 0 && n > 1) fetch_tasks(s, &v[i], n - i);
        count_receipt(s, &v[i]);
        if (take_update_of_opener(s, &v[i])) continue;

        struct status_update u = v[i];
        u.health = failed_checks_count(s, &v[i]);
        if (members_take_update(s, &u)) continue;
        if (status_apply(s, &u, (struct str){ 0 })) status_acknowledge(s, &u);
    }
    return i;
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_STATUS) s->step.update->statuses_taken = status_updates(s, ev->status.v, ev->status.n);
}

const struct sched_feature status_update_feature = { .on_event = on_event };
