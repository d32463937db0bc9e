#include "core/tasks/group_status.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/text.h"
#include "core/launch/plan.h"
#include "core/launch/task_members.h"
#include "core/tasks/kills.h"
#include "core/tasks/status.h"
#include "core/tasks/stop_cause.h"
#include "core/tasks/tasks.h"

#include <assert.h>

enum {
    FIRST_FOLLOW_UP_MS = 500, /* most groups have started or ended by then */
    LAST_FOLLOW_UP_MS = 10000,
    CHECK_SLACK_MS = 20000, /* beyond the time in which a command check must have a result */
};

#define SILENT_CHECK                                                                                                   \
    "Its health check command never ran. In a task group that needs an agent with cgroups v1, because of a bug of "    \
    "clusterd, and after its release 0.9.0 --agent_subsystems=container_exec. Use an HTTP or TCP check, or "           \
    "\"docker\"."

enum member_state { MEMBER_UNHEARD, MEMBER_STARTING, MEMBER_RUNNING, MEMBER_ENDED };

struct member {
    struct str id, sidecar;
    bool has_check;
    bool only_marks;      /* core/tasks/health.h */
    int64_t check_due_ms; /* from its start to the first result of a command check; 0: it has none */

    enum member_state state;
    enum task_health health;
    int64_t running_ms;       /* since when it is known to run, on the monotonic clock */
    struct status_update end; /* MEMBER_ENDED */
};

/* A task group with sidecars, downloads or a command check, from its first update to the end of its task. */
struct instance {
    struct map_link by_id; /* first member */
    struct arena arena;
    struct str agent_id;
    struct member *members; /* the main process is the first */
    uint32_t n;
    struct str *sidecar_ids;

    struct sched_timer follow_up;
    int64_t follow_up_ms;
    bool is_ending;
    int64_t ending_ms;           /* since when, on the monotonic clock */
    const struct member *silent; /* the instance was killed because this one's check never reported */
};

/* ---------------- the record ---------------- */

static struct instance *find(const struct sched *s, struct str task_id)
{
    return (struct instance *)map_find(&s->members, task_id);
}

static struct member member_new(struct str task_id, struct str sidecar, const struct api_health_check *h,
                                struct arena *a)
{
    struct member m = { .id = member_task_id(task_id, sidecar, a), .sidecar = arena_str(a, sidecar), .has_check = h };
    if (check_runs_command(h)) {
        double secs = h->delay_secs + h->grace_period_secs + 2 * (h->interval_secs + h->timeout_secs);
        m.check_due_ms = (int64_t)(secs * 1000) + CHECK_SLACK_MS;
    }
    return m;
}

/* NULL if the updates of the task need no folding. */
static struct instance *instance_new(struct sched *s, const struct task *t)
{
    const struct launch_plan *plan = config_plan(t->config);
    if (plan->kind != LAUNCH_GROUP) return NULL;
    const struct api_command_task c = *launch_command(plan);
    if (!c.n_sidecars && !launch_fetches(plan) && !check_runs_command(c.health_check)) return NULL;

    struct instance *in = xcalloc(1, sizeof(*in));
    struct arena *a = &in->arena;
    in->agent_id = arena_str(a, t->slave_id);
    in->members = ARENA_ARRAY(a, struct member, (size_t)c.n_sidecars + 1);
    in->sidecar_ids = ARENA_ARRAY(a, struct str, c.n_sidecars);
    in->members[in->n++] = member_new(t->id, (struct str){ 0 }, c.health_check, a);
    for (uint32_t i = 0; i < c.n_sidecars; i++) {
        in->members[in->n] = member_new(t->id, c.sidecars[i].name, c.sidecars[i].health_check, a);
        in->sidecar_ids[i] = in->members[in->n++].id;
    }
    for (uint32_t i = 0; i < in->n; i++)
        in->members[i].only_marks = health_check_only_marks(plan->task, plan->processes[i].command.health_check);

    /* An earlier leader has heard the start, and would have recorded that the command runs. */
    if (t->status == API_SCHEDULE_STATUS_STARTING && launch_fetches(plan) && !task_command_runs(t))
        in->members[0].state = MEMBER_STARTING;

    map_add(&s->members, &in->by_id, in->members[0].id);
    return in;
}

static void instance_free(struct sched *s, struct instance *in)
{
    sched_timer_cancel(s, &in->follow_up);
    arena_release(&in->arena);
    map_delete(&s->members, in);
}

static struct member *member_of(const struct instance *in, struct str id)
{
    for (uint32_t i = 0; i < in->n; i++)
        if (str_eq(in->members[i].id, id)) return &in->members[i];
    return NULL;
}

uint32_t members_sidecar_ids(const struct sched *s, const struct task *t, const struct str **ret_ids)
{
    const struct instance *in = find(s, t->id);
    if (!in) return 0;
    *ret_ids = in->sidecar_ids;
    return in->n - 1;
}

static enum api_schedule_status member_status(const struct member *m)
{
    assert(m->state != MEMBER_UNHEARD);
    if (m->state == MEMBER_STARTING) return API_SCHEDULE_STATUS_STARTING;
    if (m->state == MEMBER_RUNNING) return API_SCHEDULE_STATUS_RUNNING;
    if (m->end.state == MESOS_FINISHED) return API_SCHEDULE_STATUS_FINISHED;
    if (m->end.state == MESOS_KILLED) return API_SCHEDULE_STATUS_KILLED;
    return API_SCHEDULE_STATUS_FAILED;
}

void members_describe_sidecars(const struct sched *s, const struct task *t, struct api_instance_status *out,
                               struct arena *a)
{
    const struct instance *in = find(s, t->id);
    for (uint32_t i = 1; in && i < in->n; i++) {
        const struct member *m = &in->members[i];
        if (m->state == MEMBER_UNHEARD) continue;

        if (!out->has_sidecars) THRIFT_SET(out, sidecars, ARENA_ARRAY(a, struct api_sidecar_status, in->n - 1));
        struct api_sidecar_status *sidecar = &out->sidecars[out->n_sidecars++];
        sidecar->name = arena_str(a, m->sidecar);
        THRIFT_SET(sidecar, status, member_status(m));
        if (m->state == MEMBER_RUNNING && m->health != HEALTH_UNKNOWN)
            THRIFT_SET(sidecar, healthy, m->health == HEALTH_GOOD);
    }
}

bool members_are_stopping(const struct sched *s, const struct task *t)
{
    const struct instance *in = find(s, t->id);
    if (!in || !in->is_ending || in->silent) return false;
    for (uint32_t i = 0; i < in->n; i++)
        if (in->members[i].health == HEALTH_BAD) return false;
    return true;
}

/* ---------------- while it runs ---------------- */

/* A sidecar of a batch task may finish its work early. */
static bool is_done(const struct member *m, const struct task *t)
{
    return m->sidecar.p && m->state == MEMBER_ENDED && m->end.state == MESOS_FINISHED && !t->config->api->is_service;
}

/* Whether the member does its part. A health check must pass only before the task first runs. */
static bool is_ready(const struct member *m, bool task_has_run)
{
    if (m->state != MEMBER_RUNNING) return false;
    if (task_has_run || !m->has_check) return true;
    if (m->only_marks) return m->health != HEALTH_UNKNOWN;
    return m->health == HEALTH_GOOD;
}

static enum task_health group_health(bool all_ready, bool any_failing)
{
    if (any_failing) return HEALTH_BAD;
    if (all_ready) return HEALTH_GOOD;
    return HEALTH_UNKNOWN;
}

static struct status_update running_status(const struct instance *in, const struct task *t, struct status_update u)
{
    bool has_run = task_has_run(t), all_ready = true, any_failing = false;
    for (const struct member *m = in->members; m < in->members + in->n; m++) {
        if (is_done(m, t)) continue;
        all_ready &= is_ready(m, has_run);
        any_failing |= m->health == HEALTH_BAD;
    }

    /* A task that has run never goes back to STARTING. */
    u.task_id = t->id;
    u.state = all_ready || has_run ? MESOS_RUNNING : MESOS_STARTING;
    u.health = group_health(all_ready, any_failing);
    return u;
}

/* How long a running member's command check may still stay silent. INT64_MAX: nothing is awaited. */
static int64_t check_time_left_ms(const struct sched *s, const struct member *m, const struct task *t)
{
    if (!m->check_due_ms || m->state != MEMBER_RUNNING || m->health != HEALTH_UNKNOWN) return INT64_MAX;
    if (t->status != API_SCHEDULE_STATUS_STARTING) return INT64_MAX;
    int64_t connected_ms = sched_connected_since(s);
    return (m->running_ms > connected_ms ? m->running_ms : connected_ms) + m->check_due_ms - s->mono_ms;
}

/* ---------------- when it ends ---------------- */

/* The master knows nothing of the processes, and says the same of all members. */
static bool is_verdict_of_master(const struct status_update *u)
{
    enum api_schedule_status meaning = status_meaning(u->state);
    return meaning == API_SCHEDULE_STATUS_PARTITIONED ||
           (meaning == API_SCHEDULE_STATUS_LOST && u->source == SOURCE_MASTER);
}

/* That a member has caused the end of its group, in ascending order. */
enum evidence { EVIDENCE_NONE, EVIDENCE_HAS_CHECK, EVIDENCE_FAILED_CHECK, EVIDENCE_EXITED };

static enum evidence evidence_against(const struct member *m)
{
    /* The executor reports the members that it kills after another's end as KILLED. */
    if (m->end.state != MESOS_KILLED) return EVIDENCE_EXITED;

    /* It reports them all as unhealthy if any member was, even those without a check. */
    if (m->end.health != HEALTH_BAD || !m->has_check) return EVIDENCE_NONE;

    /* The update about a failed check may have gone to an earlier leader. */
    if (m->health != HEALTH_BAD) return EVIDENCE_HAS_CHECK;
    return EVIDENCE_FAILED_CHECK;
}

/* The member whose end becomes that of the task. */
static const struct member *cause_of_end(const struct instance *in, const struct task *t)
{
    const struct member *main_process = &in->members[0];

    /* The scheduler has asked for the end, so no member is to blame. */
    if (status_in(t->status, TASKS_STOPPING)) return main_process;

    /* The main process has ended by itself, or its update names a cause. */
    if (main_process->end.state != MESOS_KILLED) return main_process;
    if (status_stop_cause(&main_process->end) != STOP_NONE) return main_process;

    /* The strongest evidence decides, and among equals the earliest end. */
    const struct member *cause = main_process;
    enum evidence best = EVIDENCE_NONE;
    for (const struct member *m = in->members; m < in->members + in->n; m++) {
        if (m->state != MEMBER_ENDED || is_done(m, t) || is_verdict_of_master(&m->end)) continue;
        enum evidence evidence = evidence_against(m);
        if (evidence == EVIDENCE_NONE || evidence < best) continue;
        if (evidence == best && m->end.timestamp_ms >= cause->end.timestamp_ms) continue;
        best = evidence;
        cause = m;
    }
    return cause;
}

static void end_task(struct sched *s, const struct instance *in, const struct task *t)
{
    bool is_silent = in->silent && !status_in(t->status, TASKS_STOPPING);
    const struct member *cause = is_silent ? in->silent : cause_of_end(in, t);
    struct status_update u = cause->end;
    if (is_silent)
        u = (struct status_update){ .state = MESOS_FAILED, .source = -1, .reason = -1, .message = STR(SILENT_CHECK) };
    else if (cause->sidecar.p && u.state == MESOS_FINISHED)
        u.state = MESOS_FAILED;

    u.task_id = in->members[0].id;
    u.message = arena_str(&s->step.scratch, u.message); /* the step outlives the instance */
    status_apply(s, &u, cause->sidecar);
}

static void kill_members(struct sched *s, const struct instance *in)
{
    /* This stop is ours, so the main process keeps its sidecars for its grace period. */
    if (in->silent && in->members[0].state != MEMBER_ENDED) {
        kill_send(s, in->members[0].id, in->agent_id);
        return;
    }

    for (const struct member *m = in->members; m < in->members + in->n; m++)
        if (m->state != MEMBER_ENDED) kill_send(s, m->id, in->agent_id);
}

/* The task has ended, also by a timeout or on the word of the master. */
static void close_instance(struct sched *s, struct instance *in, const struct task *t)
{
    for (const struct member *m = in->members; m < in->members + in->n; m++) {
        if (m->state == MEMBER_ENDED) {
            status_acknowledge(s, &m->end);
        } else if (m->sidecar.p && t->status != API_SCHEDULE_STATUS_LOST) {
            kill_pursue_stray(s, m->id, in->agent_id);
        }
    }
    instance_free(s, in);
}

/* ---------------- following up ---------------- */

static void ask_about_members(struct sched *s, const struct instance *in)
{
    struct arena *a = &s->step.update->arena;
    struct task_on_agent *asked = ARENA_ARRAY(a, struct task_on_agent, in->n);
    uint32_t n = 0;
    for (const struct member *m = in->members; m < in->members + in->n; m++)
        if (m->state == MEMBER_UNHEARD || (in->is_ending && m->state != MEMBER_ENDED))
            asked[n++] = (struct task_on_agent){ arena_str(a, m->id), arena_str(a, in->agent_id) };
    if (!n) return;

    struct effect *e = step_effect(&s->step, EFFECT_RECONCILE);
    e->reconcile.tasks = asked;
    e->reconcile.n = n;
}

static void on_follow_up(struct sched *s, struct sched_timer *timer);

static void follow_up_soon(struct sched *s, struct instance *in)
{
    in->follow_up_ms = FIRST_FOLLOW_UP_MS;
    sched_timer_set(s, &in->follow_up, TIMER_NEEDS_FRAMEWORK, in->follow_up_ms, on_follow_up);
}

static void begin_ending(struct sched *s, struct instance *in)
{
    in->is_ending = true;
    in->ending_ms = s->mono_ms;
    kill_members(s, in);
    follow_up_soon(s, in);
}

/* A main process that does not end is left to the timeouts of its task, or given up here like such a task. */
static void hurry_ending(struct sched *s, struct instance *in, const struct task *t)
{
    int64_t connected_ms = sched_connected_since(s), from = in->ending_ms > connected_ms ? in->ending_ms : connected_ms;
    bool is_overdue = s->mono_ms - from > kill_grace_ms(s, t) + s->config.transient_task_state_timeout;
    if (is_overdue && in->members[0].state == MEMBER_ENDED) {
        end_task(s, in, t);
    } else if (is_overdue && status_in(t->status, ST(STARTING) | ST(RUNNING))) {
        kill_pursue_stray(s, t->id, t->slave_id);
        struct task_order lost = {
            .to = API_SCHEDULE_STATUS_LOST, .only_from = -1, .message = STR("Task timed out"), .cause = "timeout"
        };
        task_change(s, t->id, &lost);
    } else {
        kill_members(s, in);
        if (t->config->api->is_service) task_set_health(s, t->id, false);
    }
}

static void on_follow_up(struct sched *s, struct sched_timer *timer)
{
    struct instance *in = container_of(timer, struct instance, follow_up);
    const struct task *t = store_task(s->store, in->members[0].id);
    assert(t != NULL);
    ask_about_members(s, in);

    bool is_waiting = in->is_ending;
    for (const struct member *m = in->members; m < in->members + in->n; m++) {
        int64_t left_ms = check_time_left_ms(s, m, t);
        if (left_ms <= 0 && !in->is_ending) {
            in->silent = m;
            begin_ending(s, in);
            return;
        }
        is_waiting |= m->state == MEMBER_UNHEARD || left_ms != INT64_MAX;
    }
    if (in->is_ending) hurry_ending(s, in, t);

    in->follow_up_ms = in->follow_up_ms < LAST_FOLLOW_UP_MS / 2 ? 2 * in->follow_up_ms : LAST_FOLLOW_UP_MS;
    if (is_waiting) sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, in->follow_up_ms, on_follow_up);
}

/* ---------------- updates ---------------- */

/* A response to a reconciliation has no message, so the agent's own update replaces it. */
static void note_end(struct sched *s, struct instance *in, struct member *m, const struct status_update *u)
{
    if (m->state == MEMBER_ENDED && (m->end.has_uuid || !u->has_uuid)) {
        bool is_another = u->has_uuid && memcmp(u->uuid, m->end.uuid, sizeof(u->uuid)) != 0;
        if (is_another) status_acknowledge(s, u);
        return;
    }

    bool never_ran = !m->sidecar.p && (m->state == MEMBER_STARTING || m->end.never_ran);
    m->state = MEMBER_ENDED;
    m->end = *u;
    m->end.never_ran = never_ran;
    m->end.task_id = m->id;
    m->end.agent_id = arena_str(&in->arena, u->agent_id);
    m->end.reason_name = arena_str(&in->arena, u->reason_name);
    m->end.message =
        arena_str(&in->arena, u->message.n ? utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES) : u->message);
}

static void take_end(struct sched *s, struct instance *in, struct member *m, const struct status_update *u)
{
    const struct task *t = store_task(s->store, in->members[0].id);
    note_end(s, in, m, u);

    bool all_ended = true;
    for (uint32_t i = 0; i < in->n; i++) all_ended &= in->members[i].state == MEMBER_ENDED;
    if (all_ended) {
        end_task(s, in, t);
    } else if (!in->is_ending && is_done(m, t)) {
        struct status_update running = running_status(in, t, (struct status_update){ .source = -1, .reason = -1 });
        status_apply(s, &running, (struct str){ 0 });
    } else if (!in->is_ending) {
        begin_ending(s, in);
    }
}

/* Only with this fact can the next leader tell a failed download from a command that exits with 1. */
static void record_that_command_runs(struct sched *s, const struct instance *in)
{
    const struct task *t = store_task(s->store, in->members[0].id);
    if (in->members[0].state != MEMBER_RUNNING || t->status != API_SCHEDULE_STATUS_STARTING) return;
    if (launch_fetches(config_plan(t->config))) task_set_command_runs(s, t);
}

static void take_progress(struct sched *s, struct instance *in, struct member *m, const struct status_update *u)
{
    if (u->state == MESOS_RUNNING && m->state < MEMBER_RUNNING) {
        m->state = MEMBER_RUNNING;
        m->running_ms = s->mono_ms;
    } else if (m->state == MEMBER_UNHEARD) {
        m->state = MEMBER_STARTING;
    }
    if (u->health != HEALTH_UNKNOWN) m->health = u->health;

    const struct task *t = store_task(s->store, in->members[0].id);
    if (!in->is_ending || t->status == API_SCHEDULE_STATUS_PARTITIONED) {
        struct status_update running = running_status(in, t, *u);
        if (m->sidecar.p) running.message = (struct str){ 0 };
        if (in->is_ending) running.health = HEALTH_BAD;
        status_apply(s, &running, (struct str){ 0 });
    }
    record_that_command_runs(s, in);
    status_acknowledge(s, u);
    if (!sched_timer_is_set(&in->follow_up)) follow_up_soon(s, in);
}

/* The sidecar of a task that has ended must not run. */
static void take_leftover(struct sched *s, const struct status_update *u)
{
    if (status_in(status_meaning(u->state), ST(STARTING) | ST(RUNNING))) {
        kill_send(s, u->task_id, u->agent_id);
        kill_pursue_stray(s, u->task_id, u->agent_id);
    } else {
        kill_forget_stray(s, u->task_id);
    }
    status_acknowledge(s, u);
}

bool members_take_update(struct sched *s, const struct status_update *u)
{
    struct str sidecar;
    const struct task *t = store_task(s->store, member_id_split(u->task_id, &sidecar));
    if (!t || !task_is_extended(t->config->api) || u->state < 0 || u->state >= MESOS_STATES) return false;
    if (!status_in(t->status, TASKS_SLAVE_ASSIGNED)) {
        if (sidecar.p) take_leftover(s, u);
        return sidecar.p != NULL;
    }

    struct instance *in = find(s, t->id);
    if (!in) in = instance_new(s, t);
    struct member *m = in ? member_of(in, u->task_id) : NULL;
    if (!m) return false;

    if (is_verdict_of_master(u) && in->members[0].state != MEMBER_ENDED) {
        if (sidecar.p) status_acknowledge(s, u);
        return sidecar.p != NULL;
    }
    if (status_in(status_meaning(u->state), ST(STARTING) | ST(RUNNING)) || u->state == MESOS_KILLING)
        take_progress(s, in, m, u);
    else
        take_end(s, in, m, u);
    return true;
}

/* ---------------- the feature ---------------- */

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    struct instance *in = c->deleted || status_in(c->task->status, TASKS_TERMINAL) ? find(s, c->task->id) : NULL;
    if (in) close_instance(s, in, c->task);
}

static void release(struct sched *s)
{
    while (s->members.first) instance_free(s, (struct instance *)s->members.first);
}

const struct sched_feature members_feature = { .release = release, .on_task_changed = on_task_changed };
