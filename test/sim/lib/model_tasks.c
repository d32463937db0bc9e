/* The life of a process, and what the leader hears of it. An agent repeats a status update until it is acknowledged.
 * The process is frozen meanwhile, and while its agent is down, so no update is ever skipped. */
#include "core/launch/plan.h"
#include "core/placement/offers/resources.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"
#include "test/sim/lib/model_impl.h"

#include <assert.h>

enum { FROM_MASTER = 0, FROM_EXECUTOR = 2 };
enum { SECOND = 1000, DEFAULT_GRACE_MS = 5 * SECOND, DESTROY_MS = 1500, CHECK_GRACE_MS = 3 * SECOND };

/* ---------------- looking ---------------- */

/* NULL: the master does not know the task. */
static struct model_process *find_task(struct model *m, struct str task_id)
{
    EACH_PRESENT(m, p)
    {
        if ((p->is_alive || !p->is_acknowledged) && str_eq(p->task_id, task_id)) return p;
    }
    return NULL;
}

struct model_process *model_process(struct model *m, struct str name)
{
    struct model_process *newest = NULL;
    EACH_PRESENT(m, p)
    {
        if (p->is_alive && str_eq(p->name, name)) newest = p;
    }
    return newest;
}

bool model_serves(const struct model_process *p)
{
    return p->state == RIG_RUNNING && p->is_healthy && p->killed_ms == NOT_YET;
}

int model_alive(const struct model *m, int job)
{
    int n = 0;
    EACH_PRESENT(m, p) n += p->is_alive && !p->transfer && p->job == job;
    return n;
}

int model_used_cpus(const struct model *m, int agent)
{
    milli cpus = 0;
    EACH_PRESENT(m, p)
    {
        if (p->is_alive && p->agent == agent) cpus += p->resources.cpus;
    }
    return (int)((cpus + MILLI - 1) / MILLI);
}

/* ---------------- status updates ---------------- */

static void report_answer(struct model *m, const struct model_process *p, int source, int64_t check_request)
{
    if (!m->is_connected) return;
    struct status_update u = { .task_id = p->task_id,
                               .agent_id = m->agents[p->agent].id,
                               .state = p->state,
                               .source = p->state == RIG_LOST ? FROM_MASTER : source,
                               .has_uuid = source == FROM_EXECUTOR,
                               .reason = -1,
                               .timestamp_ms = -1 };
    if (p->state == RIG_RUNNING && p->has_check) u.health = p->is_healthy ? HEALTH_GOOD : HEALTH_BAD;
    u.takes_check_requests = m->takes_check_requests && u.health != HEALTH_UNKNOWN;
    u.check_request = check_request;
    if (p->was_drained_by_mesos) u.reason_name = STR("REASON_SLAVE_DRAINING");
    if (!p->is_alive && m->hooks.exit) m->hooks.exit(m->observer, p);
    rig_status_of(&m->rig, &u);
}

static void report(struct model *m, const struct model_process *p, int source)
{
    report_answer(m, p, source, 0);
}

void model_request_check(struct model *m, struct str task_id, int64_t request)
{
    assert(m->takes_check_requests);
    struct model_process *p = find_task(m, task_id);
    if (p) p->check_request = request;
}

static void report_as_master(struct model *m, struct str task_id, struct str agent_id, int state)
{
    rig_status_of(&m->rig, &(struct status_update){ .task_id = task_id,
                                                    .agent_id = agent_id,
                                                    .state = state,
                                                    .source = FROM_MASTER,
                                                    .reason = -1,
                                                    .timestamp_ms = -1 });
}

void model_report_loss(struct model *m, struct model_process *p)
{
    /* An exit stays unacknowledged, since only its agent could tell of it. */
    if (p->is_alive) p->is_acknowledged = m->is_connected;
    if (!m->is_connected) return;
    report_as_master(m, p->task_id, m->agents[p->agent].id, m->rig.config.partition_aware ? RIG_UNREACHABLE : RIG_LOST);
}

void model_acknowledge(struct model *m, struct str task_id)
{
    struct model_process *p = find_task(m, task_id);
    if (p && !m->agents[p->agent].is_down) p->is_acknowledged = true;
}

void model_reconcile(struct model *m, struct str task_id)
{
    if (!task_id.p) {
        EACH_PRESENT(m, p)
        {
            if (p->is_alive && !m->agents[p->agent].is_lost) report(m, p, FROM_MASTER);
        }
        return;
    }

    struct model_process *p = find_task(m, task_id);
    if (!p)
        report_as_master(m, task_id, (struct str){ 0 }, RIG_LOST);
    else if (m->agents[p->agent].is_lost)
        model_report_loss(m, p);
    else if (p->is_alive)
        report(m, p, FROM_MASTER);
}

/* ---------------- launches and kills ---------------- */

static void take(struct model_process *p, const struct carve *carves, uint32_t n)
{
    for (const struct carve *c = carves; c < carves + n; c++) {
        if (c->index == CPUS_ENTRY) p->resources.cpus += c->amount;
        if (c->index == RAM_ENTRY) p->resources.ram_mb += c->amount;
        if (c->index == DISK_ENTRY) p->resources.disk_mb += c->amount;
        p->resources.has_port |= c->index == PORT_ENTRY;
    }
    p->cpus = (int)(p->resources.cpus / MILLI);
}

struct model_process *model_add_process(struct model *m, int agent, struct str task_id, const struct carve *carves,
                                        uint32_t n_carves)
{
    assert(m->n_processes < MODEL_PROCESSES);
    struct model_process *p = &m->processes[m->n_processes++];
    *p = (struct model_process){ .task_id = arena_str(&m->arena, task_id),
                                 .agent = agent,
                                 .grace_ms = DEFAULT_GRACE_MS,
                                 .state = RIG_STARTING,
                                 .is_alive = true,
                                 .launched_ms = m->rig.now_ms,
                                 .killed_ms = NOT_YET,
                                 .exited_ms = NOT_YET,
                                 .changes_ms = m->rig.now_ms + model_draw(m, 0, m->max_start_ms),
                                 .exits_ms = NOT_YET };
    take(p, carves, n_carves);
    m->present[m->n_present++] = p;
    m->changed_ms = m->rig.now_ms;
    return p;
}

static void describe(struct model *m, struct model_process *p, const struct task *t)
{
    const struct api_task_config *config = t->config->api;
    p->name = arena_strf(&m->arena, "%s/%d", job_key_text(config->job, &m->arena).p, t->instance_id);
    p->job = (int)strtol(config->job->name.p + 1, NULL, 10);
    p->instance = t->instance_id;
    p->priority = config->priority;
    p->is_production = str_eq(config->tier, STR("preferred"));

    const struct api_command_task *command = launch_command(config_plan(t->config));
    p->has_check = command->health_check != NULL;
    p->has_dependency = task_option(config, OPTION_HEALTH_UNLIMITED).p != NULL;
    if (command->has_kill_grace_secs) p->grace_ms = (int64_t)(command->kill_grace_secs * SECOND);
    if (str_eq(config->executor_config->data.str, STR("false"))) p->behavior = FAILS_AT_ONCE;
}

void model_launch(struct model *m, int agent, struct str offer_id, const struct launch_task *launched)
{
    const struct task *t = launched->task;

    /* A restored backup may have a task as pending that was launched later. Mesos rejects its id while it is in use. */
    EACH_PROCESS(m, earlier)
    {
        if (!str_eq(earlier->task_id, t->id)) continue;
        if (earlier->is_alive) return;
        earlier->task_id = STR("");
        earlier->is_acknowledged = true;
    }

    struct model_process *p = model_add_process(m, agent, t->id, launched->task_resources, launched->n_task_resources);
    take(p, launched->executor_resources, launched->n_executor_resources);
    if (str_has_prefix(t->id, PROBE_TASK_PREFIX)) {
        p->name = STR("probe");
        p->behavior = FAILS_AT_ONCE; /* as in an image without `true` */
        model_trace(m, "pull an image on a%d", agent);
        return;
    }
    if (str_has_prefix(t->id, LOADER_TASK_PREFIX)) {
        p->name = STR("loader");
        p->volume = model_offered_entry(m, offer_id, launched->volume->index);
        model_trace(m, "launch a loader on a%d", agent);
        return;
    }

    describe(m, p, t);
    model_trace(m, "launch %s on a%d with %d CPUs", p->name.p, agent, p->cpus);

    if (launched->volume) p->volume = model_offered_entry(m, offer_id, launched->volume->index);
    model_mount(m, p, (int)task_data_mb(t->config->api));
    if (m->hooks.launch) m->hooks.launch(m->observer, p, t);
}

static int64_t time_to_exit_ms(struct model *m, struct model_process *p)
{
    if (model_happens(m, m->slow_kill_percent)) return p->grace_ms;
    if (!p->shutdown_ms) return model_draw(m, 0, m->max_kill_ms);
    p->was_cut_short = p->shutdown_ms > p->grace_ms;
    return p->was_cut_short ? p->grace_ms : p->shutdown_ms;
}

void model_kill(struct model *m, struct str task_id)
{
    /* The master responds for a task that it does not know or has lost, and drops the kill while the agent is down. */
    struct model_process *p = find_task(m, task_id);
    if (!p || m->agents[p->agent].is_lost) model_ask_master(m, task_id);
    if (!p || !p->is_alive || m->agents[p->agent].is_down || p->behavior == FAILS_AT_ONCE) return;

    bool is_first = p->killed_ms == NOT_YET, is_lost = is_first && model_happens(m, m->lost_kill_percent);
    if (m->hooks.kill && !p->transfer) m->hooks.kill(m->observer, p, is_lost);
    if (is_first) {
        const struct task *logged = store_task(m->rig.mirror, task_id);
        model_trace(m, "kill %s on a%d", p->name.p, p->agent);
        p->was_preempted = logged && logged->status == API_SCHEDULE_STATUS_PREEMPTING;
        p->killed_ms = m->changed_ms = m->rig.now_ms;
    }
    if (!is_lost && p->exits_ms == NOT_YET) p->exits_ms = m->rig.now_ms + time_to_exit_ms(m, p);
}

/* ---------------- what a process does by itself ---------------- */

void model_exit(struct model *m, struct model_process *p, int state)
{
    assert(p->is_alive);
    model_trace(m, "exit of %s on a%d in state %d", p->name.p, p->agent, state);
    p->state = state;
    p->is_alive = p->is_acknowledged = false;
    p->exited_ms = m->changed_ms = m->rig.now_ms;
}

void model_exit_now(struct model *m, struct model_process *p, int state)
{
    model_exit(m, p, state);
    report(m, p, FROM_EXECUTOR);
}

static void set_health(struct model *m, struct model_process *p, bool is_healthy)
{
    if (p->has_check) model_trace(m, "%s is %s", p->name.p, is_healthy ? "healthy" : "unhealthy");
    p->state = RIG_RUNNING;
    p->is_healthy = is_healthy;
    p->is_acknowledged = false;
    p->healthy_ms = m->changed_ms = m->rig.now_ms;
}

void model_fail_checks(struct model *m, struct model_process *p, int64_t ms)
{
    assert(p->is_alive && p->is_healthy && p->has_check);
    set_health(m, p, false);
    p->changes_ms = m->rig.now_ms + ms;
    report(m, p, FROM_EXECUTOR);
}

static int64_t within(struct model *m, int ms)
{
    return m->rig.now_ms + model_draw(m, 1, ms);
}

/* It starts or recovers, and works for as long as its behavior lets it. */
static void become_healthy(struct model *m, struct model_process *p, enum behavior behavior)
{
    set_health(m, p, true);
    p->changes_ms = NOT_YET;
    if (behavior == CRASHES_EARLY || behavior == TURNS_UNHEALTHY) p->changes_ms = within(m, 6 * SECOND);
    if (behavior == CRASHES_LATE) p->changes_ms = within(m, 60 * SECOND);
    if (behavior == OVERLOADS) p->changes_ms = within(m, 30 * SECOND);
}

static void misbehave(struct model *m, struct model_process *p, enum behavior behavior)
{
    p->changes_ms = NOT_YET;
    if (behavior == CRASHES_EARLY || behavior == CRASHES_LATE) model_exit(m, p, RIG_FAILED);
    if (behavior == OVERLOADS) m->is_overloaded = true;
    if (behavior != TURNS_UNHEALTHY) return;
    set_health(m, p, false);
    p->changes_ms = within(m, 60 * SECOND);
}

/* Without its dependency, a process fails its checks. One that is starting does so after their grace period. */
static void miss_dependency(struct model *m, struct model_process *p)
{
    bool is_due = p->state == RIG_STARTING && m->rig.now_ms >= p->launched_ms + CHECK_GRACE_MS;
    if (!p->is_healthy && !is_due) return;
    set_health(m, p, false);
    p->changes_ms = m->rig.now_ms;
}

/* Makes at most one change. */
static void advance(struct model *m, struct model_process *p)
{
    int64_t now_ms = m->rig.now_ms;
    enum behavior behavior = m->is_healed ? WORKS : p->behavior;
    if (p->behavior == FAILS_AT_ONCE && p->state == RIG_RUNNING) {
        model_exit(m, p, RIG_FAILED);
        return;
    }

    if (now_ms >= p->exits_ms) {
        model_exit(m, p, RIG_KILLED);
        p->destroyed_ms = now_ms + DESTROY_MS;
        return;
    }

    if (p->has_dependency && (m->is_overloaded || now_ms < m->dependency_back_ms)) {
        miss_dependency(m, p);
        return;
    }

    /* A kill may cross the start of a process, but stops all else that it would do. */
    if (now_ms < p->changes_ms || behavior == NEVER_STARTS) return;
    if (p->killed_ms != NOT_YET && p->state != RIG_STARTING) return;

    if (p->is_healthy)
        misbehave(m, p, behavior);
    else
        become_healthy(m, p, behavior);
}

static void run_process(struct model *m, struct model_process *p)
{
    /* A process that starts within a tick is never reported as starting. */
    if (p->state == RIG_STARTING) advance(m, p);
    if (!p->is_acknowledged) report(m, p, FROM_EXECUTOR);

    while (p->is_alive && p->is_acknowledged) {
        advance(m, p);
        if (p->is_acknowledged) break;
        report(m, p, FROM_EXECUTOR);
    }

    int64_t request = p->check_request;
    if (!request || !p->is_acknowledged || !model_serves(p) || p->hangs) return;
    p->check_request = 0;
    report_answer(m, p, FROM_EXECUTOR, request);
}

void model_run_processes(struct model *m)
{
    EACH_PRESENT(m, p)
    {
        if (!m->agents[p->agent].is_down) run_process(m, p);
    }

    int n_left = 0;
    bool has_culprit = false;
    EACH_PRESENT(m, p)
    {
        if (p->is_alive || !p->is_acknowledged) m->present[n_left++] = p;
        has_culprit |= p->is_alive && p->behavior == OVERLOADS;
    }
    m->n_present = n_left;
    m->is_overloaded &= has_culprit;
}
