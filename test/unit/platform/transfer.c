/* Transfers among drains, updates and failovers, and instances with a volume whose agent is away. */
#include "core/platform/backup/transfer/transfer.h"

#include "core/base/limits.h"
#include "core/jobspec/jobspec.h"
#include "core/placement/offers/resources.h"
#include "core/tasks/status.h"
#include "core/thrift/job_options.h"
#include "core/volumes/copies.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define TEXT(w, ...) arena_strf(&(w)->arena, __VA_ARGS__).p
#define DB "{'role':'role','environment':'prod','name':'db'}"
#define ON(host) "{'name':'host','constraint':{'value':{'values':['" host "']}}}"
#define EACH_PROCESS(w, p) for (struct process * (p) = (w)->processes; (p) < (w)->processes + (w)->n_processes; (p)++)

enum { A, B, AGENTS };
enum { AGENT_CPUS = 4, DATA_MB = 100, TICK_MS = 250, MOST = 96, COPY_TICKS = 8 };

/* ---------------- two agents and their master ---------------- */

struct disk {
    struct offer_volume offered;
    int agent;
};

struct process {
    struct str id;
    int agent;
    milli cpus;
    const struct disk *volume; /* NULL: none */
    struct str transfer_id;    /* unset: it is an instance */
    enum transfer_side side;
    int state;
    bool is_reported, is_killed, is_done, is_script;
    bool lacks_space; /* of a script */
};

struct world {
    struct rig rig; /* first member */
    struct arena arena;
    struct {
        struct str id, host;
        bool is_down, is_lost;
    } agents[AGENTS];
    struct disk disks[MOST];
    struct process processes[MOST];
    int n_disks, n_processes;
    int64_t copied;
    bool is_slow;       /* the copy makes progress, but does not end */
    bool ignores_kills; /* until this is cleared */
    bool switch_hangs;  /* the script that renames a shared directory */
    bool has_client;    /* of the last transfer */
    bool is_asked;      /* for a reconciliation */
    struct str id;      /* of the last transfer */

    const char *rejected; /* a part of a task's id; "" stands for the creation of a volume without a task */
    int n_rejections;     /* that are still to come */
    enum transfer_content content;
    int64_t dump_bytes;
    bool disk_is_full;
    const char *space_script; /* the last one */
};

static bool is_alive(const struct process *p)
{
    return p->state == RIG_RUNNING;
}

static struct process *start_process(struct world *w, int agent, struct str id, const struct carve *carves, uint32_t n)
{
    assert_true(w->n_processes < MOST);
    struct process *p = &w->processes[w->n_processes++];
    *p = (struct process){ .id = arena_str(&w->arena, id), .agent = agent, .state = RIG_RUNNING };
    for (uint32_t i = 0; i < n; i++) p->cpus += carves[i].kind == RES_CPUS ? carves[i].amount : 0;
    return p;
}

static bool is_held(struct world *w, const struct disk *d)
{
    EACH_PROCESS(w, p)
    {
        if (is_alive(p) && p->volume == d) return true;
    }
    return false;
}

static void take_operation(struct world *w, int agent, const struct volume_operation *op)
{
    if (op->check.task_id.p) {
        struct process *p = start_process(w, agent, op->check.task_id, NULL, 0);
        p->is_script = true;
        if (!strstr(p->id.p, ".space.")) return;
        p->lacks_space = w->disk_is_full;
        w->space_script = TEXT(w, "%s", op->check.script.p);
        return;
    }

    struct disk *created = NULL;
    if (op->creates) {
        created = &w->disks[w->n_disks];
        *created = (struct disk){ op->volume, agent };
        created->offered.index = MOST + (uint32_t)w->n_disks++;
        created->offered.id = arena_str(&w->arena, op->volume.id);
        created->offered.instance = arena_str(&w->arena, op->volume.instance);
        created->offered.is_created = true;
    }
    const struct transfer_task *task = op->transfer;
    if (!task && !op->creates) w->disks[op->volume.index - MOST].agent = -1;
    if (!task) return;

    struct str id = transfer_task_id(task->transfer_id, task->side, &w->arena);
    struct process *p = start_process(w, agent, id, task->resources, task->n_resources);
    p->volume = created;
    p->transfer_id = arena_str(&w->arena, task->transfer_id);
    p->side = task->side;
}

/* As for an offer that the master has just rescinded, it drops all operations, and reports only the task. */
static bool reject_launch(struct world *w, int agent, const struct effect *e)
{
    const struct volume_operation *op = e->launch.n_volume_operations ? e->launch.volume_operations : NULL;
    struct str id = e->launch.n_tasks ? e->launch.tasks->task->id : (struct str){ 0 };
    if (op && op->check.task_id.p) id = op->check.task_id;
    if (op && op->transfer) id = transfer_task_id(op->transfer->transfer_id, op->transfer->side, &w->arena);

    if (!w->n_rejections) return false;
    bool matches = *w->rejected ? id.p && strstr(id.p, w->rejected) : !id.p && op && op->creates;
    if (!matches) return false;
    w->n_rejections--;
    if (id.p) start_process(w, agent, id, NULL, 0)->state = RIG_LOST;
    return true;
}

static void take_launch(struct world *w, const struct effect *e)
{
    int agent = str_eq(e->launch.agent_id, w->agents[A].id) ? A : B;
    if (reject_launch(w, agent, e)) return;
    for (const struct launch_task *t = e->launch.tasks; t < e->launch.tasks + e->launch.n_tasks; t++) {
        const struct disk *volume = t->volume ? &w->disks[t->volume->index - MOST] : NULL;
        assert_false(volume && is_held(w, volume));
        start_process(w, agent, t->task->id, t->task_resources, t->n_task_resources)->volume = volume;
    }
    for (uint32_t i = 0; i < e->launch.n_volume_operations; i++)
        take_operation(w, agent, &e->launch.volume_operations[i]);
}

static void take_effects(struct rig *r)
{
    struct world *w = (struct world *)r;
    for (const struct effect *e = r->update.effects; e < r->update.effects + r->update.n_effects; e++) {
        if (e->type == EFFECT_LAUNCH) take_launch(w, e);
        w->is_asked |= e->type == EFFECT_RECONCILE;
        EACH_PROCESS(w, p) p->is_killed |= e->type == EFFECT_KILL && str_eq(e->kill.task_id, p->id);
    }
    rig_clear(r);
}

static struct rig_offer *offer_of(struct world *w, int agent)
{
    struct rig_offer *held;
    HASH_FIND(hh, w->rig.offers, w->agents[agent].host.p, w->agents[agent].host.n, held);
    return held;
}

/* An agent without a free CPU makes no offer. A held offer grows only when it has been given back. */
static void make_offer(struct world *w, int agent)
{
    milli cpus = AGENT_CPUS * MILLI;
    EACH_PROCESS(w, p) cpus -= is_alive(p) && p->agent == agent ? p->cpus : 0;
    if (w->agents[agent].is_down || !cpus || offer_of(w, agent)) return;

    struct rig_offer *held = xcalloc(1, sizeof(*held));
    struct str host = w->agents[agent].host;
    struct offer *o = &held->o;
    *o = (struct offer){ .id = host, .agent_id = w->agents[agent].id, .hostname = host, .unavailable_from_ms = -1 };
    o->resources = ARENA_ARRAY(&held->arena, struct offer_resource, 3);
    for (enum resource_kind kind = RES_CPUS; kind <= RES_DISK_MB; kind++)
        o->resources[o->n_resources++] = (struct offer_resource){ kind, kind, .amount = 10000 * MILLI };
    o->resources[RES_CPUS].amount = cpus;
    o->attributes = ARENA_NEW(&held->arena, struct offer_attribute);
    o->attributes[o->n_attributes++] = (struct offer_attribute){ STR("host"), host };
    o->volumes = ARENA_ARRAY(&held->arena, struct offer_volume, MOST);
    for (const struct disk *d = w->disks; d < w->disks + w->n_disks; d++)
        if (d->agent == agent && !is_held(w, d)) o->volumes[o->n_volumes++] = d->offered;

    HASH_ADD_KEYPTR(hh, w->rig.offers, o->id.p, o->id.n, held);
    rig_step(&w->rig, &(struct sched_event){ .type = EV_OFFERS, .offers = { o, 1 } });
}

static void rescind(struct world *w, int agent)
{
    if (offer_of(w, agent)) rig_rescind(&w->rig, w->agents[agent].host.p);
}

static void report(struct world *w, const struct process *p, int state, int source, const char *reason)
{
    const char *message = p->lacks_space ? "Command exited with status 75" : NULL;
    rig_status_of(&w->rig, &(struct status_update){ .task_id = p->id,
                                                    .agent_id = w->agents[p->agent].id,
                                                    .state = state,
                                                    .source = source,
                                                    .reason_name = str_c(reason),
                                                    .message = str_c(message),
                                                    .timestamp_ms = -1 });
}

static void report_loss(struct world *w, const struct process *p, const char *reason)
{
    report(w, p, w->rig.config.partition_aware ? RIG_UNREACHABLE : RIG_LOST, SOURCE_MASTER, reason);
}

static void end_process(struct process *p, int state)
{
    p->state = state;
    p->is_reported = false;
}

/* A side talks to the leader directly, so it goes on while its agent is down. */
static void run_side(struct world *w, struct process *p)
{
    const struct api_volume_transfer *t = transfer_find(w->rig.s, p->transfer_id);
    if (t->phase == API_TRANSFER_PHASE_SUCCEEDED || (p->is_done && p->side == SIDE_SENDER)) {
        end_process(p, RIG_FINISHED);
        return;
    }

    w->copied += p->side == SIDE_SENDER;
    p->is_done = w->copied >= COPY_TICKS && !w->is_slow;
    struct transfer_report r = { .id = p->transfer_id,
                                 .side = p->side,
                                 .kind = p->is_done ? REPORT_DONE : REPORT_ALIVE,
                                 .content = w->content,
                                 .bytes = w->copied,
                                 .expected_bytes = w->dump_bytes,
                                 .is_delivered = p->is_done };
    rig_step(&w->rig, &(struct sched_event){ .type = EV_TRANSFER, .transfer = &r });
}

static void run_process(struct world *w, struct process *p, bool is_asked)
{
    bool hangs = w->switch_hangs && str_has_prefix(p->id, SWITCH_TASK_PREFIX);
    if (is_alive(p) && p->is_script && !hangs) end_process(p, p->lacks_space ? RIG_FAILED : RIG_FINISHED);
    if (is_alive(p) && p->transfer_id.p) run_side(w, p);
    if (is_asked && is_alive(p) && w->agents[p->agent].is_lost) report_loss(w, p, "REASON_RECONCILIATION");
    if (w->agents[p->agent].is_down) return;

    if (is_alive(p) && p->is_killed && !w->ignores_kills) end_process(p, RIG_KILLED);
    if (is_asked && is_alive(p) && p->is_reported) report(w, p, RIG_RUNNING, SOURCE_MASTER, "REASON_RECONCILIATION");
    if (p->is_reported) return;
    p->is_reported = true;
    if (p->state == RIG_LOST)
        report(w, p, p->state, SOURCE_MASTER, "REASON_INVALID_OFFERS");
    else
        report(w, p, p->state, SOURCE_EXECUTOR, NULL);
    if (!is_alive(p)) rescind(w, p->agent);
}

static void run_client(struct world *w)
{
    const struct api_volume_transfer *t = transfer_find(w->rig.s, w->id);
    enum transfer_side side = transfer_side_is_client(t, SIDE_SENDER) ? SIDE_SENDER : SIDE_RECEIVER;
    if (!transfer_has_ended(t)) run_side(w, &(struct process){ .transfer_id = w->id, .side = side });
}

static void run(struct world *w, int64_t ms)
{
    for (; ms > 0; ms -= TICK_MS) {
        rig_run(&w->rig, TICK_MS);
        bool is_asked = w->is_asked;
        w->is_asked = false;
        if (w->has_client) run_client(w);
        EACH_PROCESS(w, p) run_process(w, p, is_asked);
        for (int agent = 0; agent < AGENTS; agent++) make_offer(w, agent);
    }
}

/* Its tasks go on. */
static void stop_agent(struct world *w, int agent)
{
    w->agents[agent].is_down = true;
    rescind(w, agent);
}

static void lose_agent(struct world *w, int agent)
{
    stop_agent(w, agent);
    w->agents[agent].is_lost = true;
    EACH_PROCESS(w, p)
    {
        if (is_alive(p) && p->agent == agent) report_loss(w, p, "REASON_SLAVE_REMOVED");
    }
    rig_step(&w->rig, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { w->agents[agent].id } });
}

static void return_agent(struct world *w, int agent)
{
    w->agents[agent].is_down = w->agents[agent].is_lost = false;
    EACH_PROCESS(w, p)
    {
        if (is_alive(p) && p->agent == agent) report(w, p, RIG_RUNNING, SOURCE_MASTER, "REASON_SLAVE_REREGISTERED");
    }
}

static void fail_over(struct world *w, int64_t pause_ms)
{
    rig_fail_over(&w->rig, pause_ms);
    rig_lead(&w->rig);
}

/* ---------------- the user ---------------- */

static void assert_says(const char *text, const char *part)
{
    if (!strstr(text, part)) fail_msg("\"%s\" lacks \"%s\"", text, part);
}

/* In the arguments, ' stands for ". */
static const char *call(struct world *w, const char *method, const char *arguments)
{
    char *json = (char *)TEXT(w, "%s", arguments);
    for (char *c = json; (c = strchr(c, '\''));) *c = '"';
    return rig_answer(&w->rig, rig_call_json(&w->rig, method, json));
}

static const struct api_result *ask(struct world *w, const char *method, const char *arguments)
{
    assert_says(call(w, method, arguments), "OK");
    return w->rig.reply->result;
}

struct file {
    int instances, cpus, version; /* the first two are 1 if unset */
    const char *where, *more;     /* a constraint, and further fields of the config */
};

static const char *deploy(struct world *w, struct file f)
{
    const char *task = TEXT(w,
                            "{'job':" DB ",'isService':true,'tier':'preferred','resources':[{'numCpus':%d},{'ramMb':1},"
                            "{'diskMb':1}],'executorConfig':{'name':'CommandExecutor','data':'v%d'},'constraints':[%s],"
                            "'metadata':[{'key':'" OPTION_DATA_SIZE "','value':'%d'}]%s}",
                            f.cpus ? f.cpus : 1, f.version, f.where ? f.where : "", DATA_MB, f.more ? f.more : "");
    return call(w, "applyJob",
                TEXT(w,
                     "{'request':{'description':{'key':" DB ",'instanceCount':%d,'taskConfig':%s},'settings':{"
                     "'updateGroupSize':1,'minWaitInInstanceRunningMs':1000,'rollbackOnFailure':true,'slaAware':%s},"
                     "'metadata':[{'key':'" OPTION_PROGRESS_DEADLINE "','value':'60000'}]}}",
                     f.instances ? f.instances : 1, task, strstr(task, "slaPolicy") ? "true" : "false"));
}

static const struct job *job_of(struct world *w)
{
    return store_job(sched_store(w->rig.s), &(struct api_job_key){ STR("role"), STR("prod"), STR("db") });
}

static const struct task *task_of(struct world *w, int instance)
{
    return store_job_instance(job_of(w), instance);
}

/* "RUNNING on a", "PENDING" */
static const char *place_of(struct world *w, int instance)
{
    const struct task *t = task_of(w, instance);
    return t->slave_host.p ? TEXT(w, "%s on %s", status_name(t->status), t->slave_host.p) : status_name(t->status);
}

static const char *task_id(struct world *w)
{
    return TEXT(w, "%s", task_of(w, 0)->id.p);
}

/* The job runs on A. */
static void create(struct world *w, struct file f)
{
    stop_agent(w, B);
    assert_says(deploy(w, f), "OK");
    run(w, 90 * SECOND);
    return_agent(w, B);
    run(w, SECOND);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
}

static void begin(struct world *w, const char *method, const char *arguments)
{
    w->copied = 0;
    w->id = arena_str(&w->arena, ask(w, method, arguments)->volumes_result->transfers[0].id);
}

static void move(struct world *w)
{
    begin(w, "moveVolume", "{'job':" DB ",'instance':0}");
}

/* "FAILED: why", as the client sees it. */
static const char *progress(struct world *w)
{
    const struct api_volumes_result *r = ask(w, "listVolumes", "{}")->volumes_result;
    for (const struct api_volume_transfer *t = r->transfers; t < r->transfers + r->n_transfers; t++)
        if (str_eq(t->id, w->id))
            return TEXT(w, "%s: %.*s", tenum_name(&api_transfer_phase_enum, t->phase), STR_ARG(t->message));
    return "unknown";
}

static void begin_slow_copy(struct world *w)
{
    w->is_slow = true;
    move(w);
    run(w, 15 * SECOND);
    assert_says(progress(w), "COPYING");
}

static void expect_end(struct world *w, const char *outcome, const char *place)
{
    w->is_slow = false;
    run(w, 40 * SECOND);
    assert_says(progress(w), outcome);
    assert_string_equal(place_of(w, 0), place);
    EACH_PROCESS(w, p) assert_false(is_alive(p) && p->transfer_id.p && !w->agents[p->agent].is_down);
}

static const char *drain(struct world *w, const char *host, int timeout_secs)
{
    return call(w, "slaDrainHosts",
                TEXT(w,
                     "{'hosts':{'hostNames':['%s']},'timeoutSecs':%d,"
                     "'defaultSlaPolicy':{'countSlaPolicy':{'count':0,'durationSecs':0}}}",
                     host, timeout_secs));
}

/* "DRAINING: why" */
static const char *mode_of(struct world *w, const char *host)
{
    const struct api_host_status *h = ask(w, "maintenanceStatus", TEXT(w, "{'hosts':{'hostNames':['%s']}}", host))
                                          ->maintenance_status_result->statuses;
    return TEXT(w, "%s: %.*s", tenum_name(&api_maintenance_mode_enum, h->mode), STR_ARG(h->waiting_for));
}

static const char *update_status(struct world *w)
{
    const struct api_result *r = ask(w, "getJobUpdateSummaries", "{'jobUpdateQuery':{'limit':1}}");
    return tenum_name(&api_job_update_status_enum, r->get_job_update_summaries_result->update_summaries->state->status);
}

static void measure(struct world *w, int used_mb)
{
    const char *line = TEXT(w, "%s %lld bytes\n", w->disks[0].offered.id.p, (long long)used_mb << 20);
    rig_step(&w->rig, &(struct sched_event){ .type = EV_VOLUME_USE, .volume_use = str_c(line) });
}

static uint32_t count_endpoints(struct world *w)
{
    return ask(w, "getJobEndpoints", "{'job':" DB "}")->job_endpoints_result->n_endpoints;
}

/* Of a task that needs so many CPUs: the summary and the remedies. */
static const char *explain(struct world *w, int cpus)
{
    const char *job = "{'role':'role','environment':'prod','name':'new'}";
    const struct api_explain_result *r =
        ask(w, "explain",
            TEXT(w,
                 "{'description':{'key':%s,'instanceCount':1,'taskConfig':{'job':%s,'resources':[{'numCpus':%d},"
                 "{'ramMb':1},{'diskMb':1}],'executorConfig':{'name':'CommandExecutor','data':'v'}}}}",
                 job, job, cpus))
            ->explain_result;
    const char *text = TEXT(w, "%s", r->summary.p);
    for (uint32_t i = 0; i < r->n_remedies; i++) text = TEXT(w, "%s %s", text, r->remedies[i].p);
    return text;
}

/* For the pending task of instance 0. */
static const char *remedies(struct world *w)
{
    const struct api_explain_result *r = ask(w, "explain", TEXT(w, "{'taskId':'%s'}", task_id(w)))->explain_result;
    const char *text = "";
    for (uint32_t i = 0; i < r->n_remedies; i++) text = TEXT(w, "%s %s", text, r->remedies[i].p);
    return text;
}

static int set_up(void **state)
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 } };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.mesos_role = STR("aurora");
    config.has_mesos_role = config.allow_docker = true;
    config.shared_storage = STR("/shared@a");
    config.min_required_instances_for_sla_check = 1;

    struct world *w = *state = xcalloc(1, sizeof(*w));
    w->agents[A].id = w->agents[A].host = STR("a");
    w->agents[B].id = w->agents[B].host = STR("b");
    rig_init(&w->rig, &config);
    w->rig.after_step = take_effects;
    (void)ask(w, "setQuota",
              "{'ownerRole':'role','quota':{'resources':[{'numCpus':99},{'ramMb':99},{'diskMb':9999}]}}");
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;
    rig_release(&w->rig);
    arena_release(&w->arena);
    free(w);
    return 0;
}

/* ---------------- the record ---------------- */

static void the_outcome_survives_a_failover(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    move(w);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    fail_over(w, SECOND);
    assert_says(progress(w), "SUCCEEDED");

    /* Aurora's responses have the instance's two tasks, and neither the sender nor the receiver. */
    assert_int_equal(ask(w, "getTasksStatus", "{'query':{}}")->schedule_status_result->n_tasks, 2);
}

static void a_new_leader_ends_a_copy_and_kills_its_tasks(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    (void)drain(w, "a", 3600);
    w->ignores_kills = true;
    fail_over(w, SECOND);
    run(w, 10 * SECOND);
    assert_says(progress(w), "FAILED: the scheduler has restarted");
    assert_says(mode_of(w, "a"), "DRAINING");

    /* The tasks stay on record for the next leader too. */
    EACH_PROCESS(w, p) p->is_killed = false;
    fail_over(w, SECOND);
    w->ignores_kills = false;
    run(w, 2 * SECOND);
    assert_says(mode_of(w, "a"), "DRAINED");
    (void)ask(w, "endMaintenance", "{'hosts':{'hostNames':['a']}}");
    expect_end(w, "FAILED", "RUNNING on a");
    assert_true(store_volume(sched_store(w->rig.s), w->id)->incomplete);
    assert_says(progress(w), TEXT(w, "stays on b until 'aurora volume delete --id %s role/prod/db'", w->id.p));
}

static void interrupt_switch(struct world *w, int64_t pause_ms)
{
    create(w, (struct file){ 0 });
    move(w);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    w->ignores_kills = true;
    begin(w, "useVolume", TEXT(w, "{'job':" DB ",'instance':0,'stop':true,'volumeId':'%s'}", w->disks[0].offered.id.p));
    run(w, 5 * SECOND);
    assert_string_equal(place_of(w, 0), "RESTARTING on b");
    fail_over(w, pause_ms);
    w->ignores_kills = false;
}

static void a_new_leader_continues_a_switch(void **state)
{
    interrupt_switch(*state, SECOND);
    expect_end(*state, "SUCCEEDED", "RUNNING on a");
}

/* As in a restored backup. */
static void an_old_record_is_not_continued(void **state)
{
    interrupt_switch(*state, 60 * MINUTE);
    expect_end(*state, "FAILED", "RUNNING on b");
}

static void the_records_are_bounded(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    for (int i = 0; i < 2 * LIMIT_ENDED_OPERATIONS; i++) {
        move(w);
        (void)ask(w, "abortVolumeTransfer", "{'job':" DB ",'instance':0}");
        w->rig.now_ms++;
        if (i % 25 == 0) fail_over(w, 0);
    }
    fail_over(w, 0);
    assert_says(progress(w), "FAILED: it was aborted");
    assert_int_equal(w->rig.reply->result->volumes_result->n_transfers, LIMIT_ENDED_OPERATIONS);
}

/* ---------------- drains ---------------- */

static void a_drain_of_the_source_waits_for_the_move(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    w->is_slow = true;
    move(w);
    assert_int_equal(ask(w, "getPinnedInstances", "{'hosts':['a']}")->pinned_instances_result->n_instances, 0);
    const char *warning = drain(w, "a", 3600);
    assert_says(warning, "the drain waits for the move");
    assert_null(strstr(warning, "volume move"));

    /* Also between the end of the instance and the start of the sender. */
    for (int i = 0; i < 100; i++) {
        run(w, TICK_MS);
        assert_says(mode_of(w, "a"), "DRAINING");
    }
    assert_says(mode_of(w, "a"), "It waits for the move of the volume of role/prod/db/0.");
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    assert_says(mode_of(w, "a"), "DRAINED");
}

static void the_timeout_of_a_drain_ends_the_move(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    (void)drain(w, "a", 60);
    run(w, 59 * SECOND);
    assert_says(progress(w), "COPYING");
    run(w, 2 * SECOND);
    assert_says(progress(w), "FAILED: the drain of its host has timed out");
    assert_says(mode_of(w, "a"), "DRAINED");
}

static void a_drained_host_is_draining_while_it_sends(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    (void)ask(w, "drainHosts", "{'hosts':{'hostNames':['a']}}");
    run(w, 5 * SECOND);
    assert_says(mode_of(w, "a"), "DRAINED");
    begin_slow_copy(w);
    assert_says(mode_of(w, "a"), "DRAINING");
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    assert_says(mode_of(w, "a"), "DRAINED");
}

static void a_drain_of_the_target_returns_the_instance(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    assert_says(drain(w, "b", 3600), "so the drain ends the move");
    expect_end(w, "FAILED: the instance could not start on b (it is drained)", "RUNNING on a");
    assert_says(mode_of(w, "b"), "DRAINED");
}

/* ---------------- the checks of a move ---------------- */

static void the_wait_for_a_policy_is_explained_and_bounded(void **state)
{
    struct world *w = *state;
    create(w, (struct file){
                  .more = ",'slaPolicy':{'coordinatorSlaPolicy':{'coordinatorUrl':'http://c','statusKey':'drain'}}" });
    const char *id = task_id(w);
    move(w);
    run(w, 9 * MINUTE);
    assert_says(progress(w), "STOPPING: the instance cannot be stopped until the SLA coordinator agrees");
    run(w, MINUTE);
    expect_end(w, "FAILED: after 600 seconds, the instance cannot be stopped", "RUNNING on a");
    assert_string_equal(task_id(w), id);
    assert_false(volume_is_kept(store_volume(sched_store(w->rig.s), w->id)));
}

static void files_that_do_not_fit_stop_nothing(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    const char *id = task_id(w);
    measure(w, DATA_MB + 23);
    for (int is_dry = 1; is_dry >= 0; is_dry--) {
        w->rig.options.dry_run = is_dry;
        assert_says(call(w, "moveVolume", "{'job':" DB ",'instance':0}"),
                    "INVALID_REQUEST: Cannot move the volume: its files took 123 MB");
    }

    measure(w, DATA_MB);
    move(w);
    run(w, TICK_MS);
    measure(w, DATA_MB + 1);
    expect_end(w, "FAILED: its files took 101 MB", "RUNNING on a");
    assert_string_equal(task_id(w), id);
}

static void a_waiting_instance_is_told_how_to_keep_its_data(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    (void)ask(w, "drainHosts", "{'hosts':{'hostNames':['a']}}");
    run(w, MINUTE);
    assert_says(remedies(w), "'aurora volume move'");

    move(w);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    lose_agent(w, B);
    run(w, 30 * MINUTE);
    assert_says(remedies(w), "a spare volume on a");
    assert_null(strstr(remedies(w), "volume delete"));
}

static void no_remedy_deletes_the_only_volume(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    lose_agent(w, A);
    run(w, 30 * MINUTE);
    assert_says(remedies(w), "'aurora volume restore'");
    assert_null(strstr(remedies(w), "delete"));
}

static void a_target_whose_agent_is_down_gets_no_instance(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    stop_agent(w, B);
    expect_end(w, "FAILED: the agent on b is not connected", "RUNNING on a");
    assert_false(store_volume(sched_store(w->rig.s), w->id)->incomplete);
}

static void the_target_may_restart_its_agent(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    stop_agent(w, B);
    w->is_slow = false;
    run(w, 12 * SECOND);
    return_agent(w, B);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
}

static void a_move_waits_for_all_agents_after_a_restart_of_the_master(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    w->agents[A].is_down = w->agents[B].is_down = true;
    rig_disconnect(&w->rig);
    rig_step(&w->rig, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), true } });
    w->is_slow = false;
    run(w, 61 * SECOND);
    return_agent(w, A);
    run(w, 7 * SECOND);
    return_agent(w, B);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
}

/* The receiver fills its agent, which therefore makes no offer. */
static void a_move_keeps_its_room_in_a_full_cluster(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ .cpus = AGENT_CPUS });
    begin_slow_copy(w);
    assert_says(explain(w, AGENT_CPUS), "None of the 2 agents");
    assert_null(strstr(explain(w, AGENT_CPUS), "larger agent"));
    assert_says(
        rig_create(&w->rig, "rival", 1,
                   ",\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"v\"},\"constraints\":[{\"name\":"
                   "\"host\",\"constraint\":{\"value\":{\"values\":[\"b\"]}}}]"),
        "OK");
    run(w, 10 * SECOND);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
}

/* ---------------- updates ---------------- */

static void a_new_where_that_excludes_the_target_ends_the_move(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    assert_says(deploy(w, (struct file){ .where = ON("a") }), "OK");
    expect_end(w, "FAILED: the instance could not start on b", "RUNNING on a");
    assert_string_equal(update_status(w), "ROLLED_FORWARD");
}

static void begin_to_follow_where(struct world *w)
{
    create(w, (struct file){ .where = ON("a") });
    w->rig.options.dry_run = true;
    assert_says(call(w, "moveVolume", "{'job':" DB ",'instance':0,'host':'b'}"), "deploy a \"where\" that allows");
    w->rig.options.dry_run = false;
    assert_says(deploy(w, (struct file){ .where = ON("b") }), "OK");
    run(w, 10 * SECOND);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
    begin_slow_copy(w);
    run(w, 2 * MINUTE);
}

static void a_volume_follows_a_new_where(void **state)
{
    struct world *w = *state;
    begin_to_follow_where(w);
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    assert_string_equal(update_status(w), "ROLLED_FORWARD");
}

static void the_old_version_returns_if_that_move_fails(void **state)
{
    struct world *w = *state;
    begin_to_follow_where(w);
    (void)ask(w, "abortVolumeTransfer", "{'job':" DB ",'instance':0}");
    expect_end(w, "FAILED", "RUNNING on a");
}

static void the_old_version_returns_if_the_leader_fails_in_that_move(void **state)
{
    struct world *w = *state;
    begin_to_follow_where(w);
    fail_over(w, SECOND);
    expect_end(w, "FAILED", "RUNNING on a");
}

static void other_updates_admit_no_move(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    assert_says(deploy(w, (struct file){ .cpus = 2 * AGENT_CPUS }), "OK");
    run(w, 10 * SECOND);
    assert_says(call(w, "moveVolume", "{'job':" DB ",'instance':0}"), "JOB_UPDATING_ERROR");
}

/* Instance 1 is being moved. The update waits for the budget at instance 0, or for instance 1 itself. */
static void a_copy_counts_toward_no_deadline_and_is_no_problem(void **state)
{
    struct world *w = *state;
    const char *policy = ",'slaPolicy':{'countSlaPolicy':{'count':1,'durationSecs':0}}";
    create(w, (struct file){ .instances = 2, .more = policy });
    w->is_slow = true;
    begin(w, "moveVolume", "{'job':" DB ",'instance':1}");
    run(w, 3 * MINUTE);
    assert_string_equal(place_of(w, 1), "PENDING");
    assert_int_equal(ask(w, "getClusterStatus", "{}")->cluster_status_result->n_problems, 0);
    const char *wait = "{'job':" DB ",'wait':{'waitedMs':180000,'deadlineMs':60000}}";
    assert_null(ask(w, "getJobStatus", wait)->job_status_result->overdue.p);

    assert_says(deploy(w, (struct file){ .instances = 2, .version = 1, .more = policy }), "OK");
    run(w, 3 * MINUTE);
    assert_string_equal(update_status(w), "ROLLING_FORWARD");
    expect_end(w, "SUCCEEDED", "RUNNING on a");
    run(w, MINUTE);
    assert_string_equal(update_status(w), "ROLLED_FORWARD");
}

static void an_instance_that_stays_pending_after_a_transfer_is_a_problem(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    begin_slow_copy(w);
    stop_agent(w, A);
    (void)ask(w, "abortVolumeTransfer", "{'job':" DB ",'instance':0}");
    run(w, 30 * SECOND);
    const struct api_cluster_status_result *r = ask(w, "getClusterStatus", "{}")->cluster_status_result;
    assert_int_equal(r->n_problems, 1);
    assert_string_equal(r->problems[0].kind.p, "job_pending");
}

/* ---------------- agents that are away ---------------- */

static void survive_absence(struct world *w)
{
    create(w, (struct file){ 0 });
    const char *id = task_id(w);
    lose_agent(w, A);
    run(w, 6 * MINUTE);
    fail_over(w, SECOND);
    run(w, 6 * MINUTE);
    assert_string_equal(place_of(w, 0), "PARTITIONED on a");
    assert_int_equal(count_endpoints(w), 1);

    move(w);
    run(w, SECOND);
    assert_says(progress(w), "FAILED: the volume's agent is unreachable");
    return_agent(w, A);
    run(w, 20 * MINUTE);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
    assert_string_equal(task_id(w), id);
}

static void an_instance_keeps_its_task_and_name(void **state)
{
    survive_absence(*state);
}

static void so_it_does_with_partition_aware(void **state)
{
    struct world *w = *state;
    w->rig.config.partition_aware = true;
    fail_over(w, 0);
    survive_absence(w);
}

static void the_wait_is_shorter_while_a_sibling_serves(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ .cpus = 3 });
    assert_says(deploy(w, (struct file){ .instances = 2, .cpus = 3 }), "OK");
    run(w, 30 * SECOND);
    lose_agent(w, A);
    run(w, 4 * MINUTE);
    assert_int_equal(count_endpoints(w), 2);
    run(w, 61 * SECOND);
    assert_int_equal(count_endpoints(w), 1);
    assert_string_equal(place_of(w, 0), "PENDING");

    lose_agent(w, B);
    run(w, 14 * MINUTE);
    assert_int_equal(count_endpoints(w), 1);
    run(w, 2 * MINUTE);
    assert_string_equal(place_of(w, 1), "PENDING");

    /* The old task is killed before the next one gets the volume. */
    return_agent(w, A);
    run(w, 10 * SECOND);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
}

static void an_explicit_policy_decides(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ .more = ",'partitionPolicy':{'reschedule':true,'delaySecs':0}" });
    lose_agent(w, A);
    run(w, SECOND);
    assert_string_equal(place_of(w, 0), "PENDING");
}

/* Mesos never reports the tasks of an agent that returns with a new id. */
static void an_offer_of_the_volume_ends_the_wait(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    lose_agent(w, A);
    w->processes[0].state = RIG_LOST;
    w->agents[A].id = STR("rebooted");
    return_agent(w, A);
    run(w, 6 * SECOND);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
    assert_int_equal(w->n_disks, 1);
}

static void a_task_that_is_killed_meanwhile_does_not_return(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    lose_agent(w, A);
    (void)ask(w, "stopJob", "{'job':" DB "}");
    run(w, 5 * SECOND);
    assert_int_equal(count_endpoints(w), 0);
    return_agent(w, A);
    run(w, 5 * SECOND);
    assert_false(is_alive(&w->processes[0]));
    assert_null(task_of(w, 0));
    assert_true(volume_is_kept(store_volume(sched_store(w->rig.s), w->disks[0].offered.id)));
}

static void the_volume_of_an_unreachable_agent_can_be_deleted(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    lose_agent(w, A);
    (void)ask(w, "deleteVolume", TEXT(w, "{'job':" DB ",'volumeId':'%s'}", w->disks[0].offered.id.p));
    run(w, 30 * SECOND);
    assert_string_equal(place_of(w, 0), "RUNNING on b");
}

static void expect_absent(struct world *w)
{
    const char *said = explain(w, 1);
    assert_says(said, "1 is not connected");
    assert_null(strstr(said, "no free resources"));
    assert_null(strstr(said, "in use"));
}

static void an_absent_agent_is_not_called_full(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    stop_agent(w, A);
    stop_agent(w, B);
    run(w, 30 * SECOND);
    expect_absent(w);

    /* A master that has restarted says nothing of the agents that have not returned. */
    fail_over(w, SECOND);
    run(w, 70 * SECOND);
    expect_absent(w);
    lose_agent(w, A);
    expect_absent(w);
}

static void a_full_agent_is(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ .cpus = AGENT_CPUS });
    stop_agent(w, B);
    assert_says(explain(w, 1), "1 has no free resources");
    fail_over(w, SECOND);
    run(w, 70 * SECOND);
    assert_says(explain(w, 1), "1 has no free resources");
}

/* ---------------- failed moves ---------------- */

static uint32_t count_volumes(struct world *w)
{
    return ask(w, "listVolumes", "{}")->volumes_result->n_volumes;
}

static void a_partial_move_stays_only_if_its_source_is_in_doubt(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    for (int side = SIDE_RECEIVER; side >= SIDE_SENDER; side--) {
        begin_slow_copy(w);
        struct transfer_report r = {
            .id = w->id, .side = (enum transfer_side)side, .kind = REPORT_FAILED, .text = STR("disk")
        };
        rig_step(&w->rig, &(struct sched_event){ .type = EV_TRANSFER, .transfer = &r });
        expect_end(w, "FAILED: disk", "RUNNING on a");
        assert_int_equal(count_volumes(w), side == SIDE_SENDER ? 2 : 1);
        assert_int_equal(w->disks[w->n_disks - 1].agent, side == SIDE_SENDER ? B : -1);
    }
}

static void an_update_that_outgrows_the_target_ends_the_move(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    move(w);
    assert_says(deploy(w, (struct file){ .cpus = 2 }), "OK");
    expect_end(w, "FAILED: an update has made the instance larger", "RUNNING on a");
    assert_string_equal(update_status(w), "ROLLED_FORWARD");
}

/* ---------------- transfers of the scheduler itself ---------------- */

static int n_ends;

static void count_end(struct sched *s, const struct api_volume_transfer *t)
{
    (void)s;
    assert_true(transfer_has_ended(t) && t->offsite);
    n_ends++;
}

struct action {
    struct sched_timer timer; /* first member */
    struct world *w;
    void (*fn)(struct sched *s, struct world *w);
};

static void on_action(struct sched *s, struct sched_timer *t)
{
    struct action *action = (struct action *)t;
    action->fn(s, action->w);
}

static void in_a_step(struct world *w, void (*fn)(struct sched *s, struct world *w))
{
    struct action action = { .w = w, .fn = fn };
    sched_timer_set(w->rig.s, &action.timer, TIMER_NEEDS_NOTHING, 0, on_action);
    rig_step(&w->rig, &(struct sched_event){ .type = EV_TIMER });
    assert_false(sched_timer_is_set(&action.timer));
}

static void start_backup(struct sched *s, struct world *w)
{
    struct transfer_refusal refusal;
    struct transfer_request r = { .kind = API_TRANSFER_KIND_EXPORT,
                                  .job = &job_of(w)->key,
                                  .user = STR("scheduler"),
                                  .is_offsite = true,
                                  .on_end = count_end };
    assert_null(transfer_start(s, &r, &refusal));
    assert_says(refusal.why.p, "in use");

    r.access = ACCESS_STOP;
    assert_true(transfer_is_possible(s, &r, &refusal));
    w->id = arena_str(&w->arena, transfer_start(s, &r, &refusal)->id);
    assert_false(transfer_is_possible(s, &r, &refusal));
    assert_int_equal(refusal.kind, REFUSED_BUSY);
}

static void the_scheduler_hears_how_its_transfer_has_ended(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    const char *first = task_id(w);
    in_a_step(w, start_backup);
    expect_end(w, "FAILED: after 20 seconds", "RUNNING on a");
    assert_string_equal(task_id(w), first);
    assert_int_equal(n_ends, 1);

    in_a_step(w, start_backup);
    w->has_client = true;
    expect_end(w, "SUCCEEDED", "RUNNING on a");
    assert_string_not_equal(task_id(w), first);
    assert_int_equal(n_ends, 2);
}

/* ---------------- lost volumes ---------------- */

/* As a restore onto new machines stores it. */
static void store_lost_volume(struct sched *s, struct world *w)
{
    (void)w;
    struct api_persistent_volume v = { .id = STR("old"),
                                       .job = &(struct api_job_key){ STR("role"), STR("prod"), STR("db") },
                                       .host = STR("-"),
                                       .agent_id = STR("-"),
                                       .has_instance = true };
    THRIFT_SET(&v, state, API_VOLUME_STATE_READY);
    THRIFT_SET(&v, size_mb, DATA_MB);
    THRIFT_SET(&v, production, true);
    THRIFT_SET(&v, lost, true);
    step_record(&s->step,
                &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .has_task_ids = true, .volume = &v } });
}

static void await_lost_volume(struct world *w)
{
    stop_agent(w, A);
    in_a_step(w, store_lost_volume);
    (void)ask(w, "setQuota", "{'ownerRole':'role','quota':{'resources':[{'numCpus':9},{'ramMb':9},{'diskMb':101}]}}");
    assert_says(deploy(w, (struct file){ 0 }), "OK");
    run(w, MINUTE);
    fail_over(w, 365 * 24 * 60 * MINUTE);
    assert_says(ask(w, "getPendingReason", "{'query':{}}")->get_pending_reason_result->reasons->reason.p, "restored");
    run(w, MINUTE);
    assert_says(ask(w, "getPendingReason", "{'query':{}}")->get_pending_reason_result->reasons->reason.p, "restored");
    assert_says(call(w, "exportVolume", "{'job':" DB ",'instance':0}"), "is lost");
}

static void an_import_replaces_a_lost_volume(void **state)
{
    struct world *w = *state;
    await_lost_volume(w);
    begin(w, "importVolume", "{'job':" DB ",'instance':0}");
    w->has_client = true;
    run(w, 5 * SECOND);
    assert_says(progress(w), "SUCCEEDED");
    expect_end(w, "SUCCEEDED", "RUNNING on b");
    assert_int_equal(count_volumes(w), 1);
}

static void a_lost_volume_can_be_given_up(void **state)
{
    struct world *w = *state;
    await_lost_volume(w);
    (void)ask(w, "deleteVolume", "{'job':" DB ",'volumeId':'old'}");
    run(w, MINUTE);
    assert_string_equal(place_of(w, 0), "RUNNING on b");
    assert_int_equal(count_volumes(w), 1);
}

/* ---------------- shared directories ---------------- */

#define UPLOADS "'job':{'role':'role','environment':'prod','name':'up'},'shared':true"

static void deploy_sharing(struct world *w, const char *command)
{
    (void)ask(w, "applyJob",
              TEXT(w,
                   "{'request':{'description':{'key':" DB ",'instanceCount':2,'taskConfig':{'job':" DB
                   ",'isService':true,"
                   "'resources':[{'numCpus':1},{'ramMb':1},{'diskMb':1}],'executorConfig':{'name':'%s','data':"
                   "'{\\'command\\':\\'%s\\',\\'storage\\':{\\'up\\':\\'up\\'}}'}}}}}",
                   COMMAND_EXECUTOR_V2.p, command));
    run(w, 10 * SECOND);
}

static void import_directory(struct world *w)
{
    begin(w, "importVolume", "{" UPLOADS ",'stop':true}");
    w->has_client = true;
    run(w, 10 * SECOND);
}

static const struct api_shared_directory *directory_of(struct world *w)
{
    return ask(w, "listVolumes", "{'job':" DB "}")->volumes_result->directories;
}

static void no_task_starts_while_a_directory_may_be_renamed(void **state)
{
    struct world *w = *state;
    deploy_sharing(w, "v1");
    w->switch_hangs = true;
    import_directory(w);
    assert_says(progress(w), "has not responded");
    assert_string_equal(place_of(w, 1), "PENDING");

    w->ignores_kills = true;
    fail_over(w, SECOND);
    run(w, MINUTE);
    assert_says(transfer_find(w->rig.s, w->id)->warning.p, "may have been replaced");
    assert_string_equal(place_of(w, 0), "PENDING");

    w->ignores_kills = false;
    expect_end(w, "FAILED", "RUNNING on a");
    assert_int_equal(directory_of(w)->n_copies, 1);
    assert_int_equal(directory_of(w)->copies->state, API_VOLUME_STATE_READY);
}

static void an_update_admits_only_a_live_export_of_its_directory(void **state)
{
    struct world *w = *state;
    deploy_sharing(w, "v1");
    deploy_sharing(w, "v2");
    import_directory(w);
    assert_says(progress(w), "is being updated");
    begin(w, "exportVolume", "{" UPLOADS ",'live':true}");
    run(w, 2 * MINUTE);
    assert_says(progress(w), "SUCCEEDED");
    assert_string_equal(update_status(w), "ROLLED_FORWARD");
}

static void a_drain_waits_for_the_import_of_a_directory(void **state)
{
    struct world *w = *state;
    w->is_slow = true;
    import_directory(w);
    assert_says(drain(w, "a", 3600), "OK");
    run(w, 10 * SECOND);
    assert_says(mode_of(w, "a"), "the import of the shared directory role/prod/up");
    w->is_slow = false;
    run(w, MINUTE);
    assert_says(progress(w), "SUCCEEDED");
    assert_says(mode_of(w, "a"), "DRAINED");
}

static void the_spares_of_a_directory_are_bounded(void **state)
{
    struct world *w = *state;
    deploy_sharing(w, "v1");
    for (int i = 0; i < LIMIT_DIRECTORY_COPIES; i++) import_directory(w);
    assert_says(call(w, "importVolume", "{" UPLOADS "}"), "may have 8 spares");

    (void)ask(w, "deleteVolume", TEXT(w, "{" UPLOADS ",'volumeId':'%s'}", directory_of(w)->copies->id.p));
    fail_over(w, SECOND);
    run(w, MINUTE);
    import_directory(w);
    expect_end(w, "SUCCEEDED", "RUNNING on a");
}

static void drop_directory_record(struct sched *s, struct world *w)
{
    (void)w;
    step_remove_record(&s->step, API_RECORD_KIND_SHARED_DIRECTORY, STR("role/prod/up"));
}

static void a_new_leader_records_the_directories_of_an_older_release(void **state)
{
    struct world *w = *state;
    deploy_sharing(w, "v1");
    in_a_step(w, drop_directory_record);
    assert_false(directories_site(w->rig.s).must_exist);
    fail_over(w, SECOND);
    run(w, SECOND);
    assert_true(directories_site(w->rig.s).must_exist);
}

/* ---------------- rejected launches ---------------- */

static void reject(struct world *w, const char *part_of_id, int n)
{
    w->rejected = part_of_id;
    w->n_rejections = n;
}

static void expect_success_after_rejections(struct world *w, const char *place)
{
    run(w, MINUTE);
    expect_end(w, "SUCCEEDED", place);
    assert_int_equal(w->n_rejections, 0);
}

static void import(struct world *w)
{
    begin(w, "importVolume", "{'job':" DB ",'instance':0,'stop':true}");
    w->has_client = true;
}

static void the_rejected_tasks_of_files_are_launched_again(void **state)
{
    struct world *w = *state;
    create(w, (struct file){ 0 });
    reject(w, ".receive", 2);
    move(w);
    expect_success_after_rejections(w, "RUNNING on b");
    reject(w, ".send", 2);
    move(w);
    expect_success_after_rejections(w, "RUNNING on a");

    reject(w, ".receive", 2);
    import(w);
    expect_success_after_rejections(w, "RUNNING on a");
    reject(w, ".send", 2);
    begin(w, "exportVolume", "{'job':" DB ",'instance':0,'stop':true}");
    expect_success_after_rejections(w, "RUNNING on a");
    assert_int_equal(count_volumes(w), 4);
    assert_int_equal(w->n_disks, 4);

    reject(w, ".receive", 99);
    import(w);
    expect_end(w, "FAILED: Mesos keeps rejecting", "RUNNING on a");
    assert_int_equal(count_volumes(w), 4);
}

static void the_rejected_tasks_of_a_directory_are_launched_again(void **state)
{
    struct world *w = *state;
    deploy_sharing(w, "v1");
    static const char *const tasks[] = { ".prepare.", ".receive", ".switch." };
    for (size_t i = 0; i < sizeof(tasks) / sizeof(*tasks); i++) {
        reject(w, tasks[i], 2);
        import_directory(w);
        expect_success_after_rejections(w, "RUNNING on a");
    }
    reject(w, ".send", 2);
    begin(w, "exportVolume", "{" UPLOADS ",'live':true}");
    expect_success_after_rejections(w, "RUNNING on a");
}

static void deploy_file(struct world *w, const char *fields)
{
    struct jobspec spec;
    struct jobspec_report problems = { .arena = &w->arena };
    assert_true(jobspec_read_file(arena_strf(&w->arena, "job: role/prod/db\n%s", fields), &spec, &problems));

    stop_agent(w, B);
    struct api_deploy_request request = { .description = spec.job, .settings = spec.settings };
    if (!rig_call(&w->rig, "applyJob", &(struct api_apply_job_args){ .request = &request }))
        while (!w->rig.reply) run(w, TICK_MS);
    assert_says(rig_answer(&w->rig, w->rig.reply), "OK");
}

static void a_rejected_check_of_mounts_blames_no_volume(void **state)
{
    struct world *w = *state;
    deploy_file(w, "docker: {image: localhost/a}\ndata: {size: 100, mounts: {a: /a}}");
    reject(w, VOLUME_OPENER_PREFIX, 2);
    for (int i = 0; i < 4 * 60; i++) {
        run(w, TICK_MS);
        const struct api_get_pending_reason_result *r =
            ask(w, "getPendingReason", "{'query':{}}")->get_pending_reason_result;
        assert_false(r->n_reasons && strstr(TEXT(w, "%.*s", STR_ARG(r->reasons->reason)), "failed"));
    }
    assert_string_equal(place_of(w, 0), "RUNNING on a");
    assert_int_equal(w->n_rejections, 0);
}

static void create_with_dumps(struct world *w)
{
    deploy_file(w, "command: x\ndata: {size: 100, backup: {dump: postgres}}");
    run(w, 2 * MINUTE);
    assert_string_equal(place_of(w, 0), "RUNNING on a");
    w->content = CONTENT_DUMP;
    w->dump_bytes = 1 << 20;
}

static void start_dump(struct sched *s, struct world *w)
{
    struct transfer_refusal refusal;
    struct transfer_request r = {
        .kind = API_TRANSFER_KIND_EXPORT, .job = &job_of(w)->key, .access = ACCESS_DUMP, .user = STR("scheduler")
    };
    w->copied = 0;
    w->id = arena_str(&w->arena, transfer_start(s, &r, &refusal)->id);
}

static void the_rejected_tasks_of_a_dump_are_launched_again(void **state)
{
    struct world *w = *state;
    create_with_dumps(w);
    static const char *const tasks[] = { "", ".space.", ".load.", ".receive" };
    for (size_t i = 0; i < sizeof(tasks) / sizeof(*tasks); i++) {
        reject(w, tasks[i], 2);
        import(w);
        expect_success_after_rejections(w, "RUNNING on a");
        assert_int_equal(count_volumes(w), i + 2);
    }
    reject(w, ".send", 2);
    in_a_step(w, start_dump);
    expect_success_after_rejections(w, "RUNNING on a");
}

/* ---------------- free space ---------------- */

static void a_dump_that_would_not_fit_stops_nothing(void **state)
{
    struct world *w = *state;
    create_with_dumps(w);
    const char *first = task_id(w);
    w->disk_is_full = true;

    /* The MB of the volume, of the dump, and those that must be free. */
    static const int cases[][3] = { { 80, 10, 80 }, { 1, 50, 50 }, { 9000, 10, 296 }, { 80, 0, 80 } };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        measure(w, cases[i][0]);
        w->dump_bytes = (int64_t)cases[i][1] << 20;
        import(w);
        expect_end(w, TEXT(w, "too little free space for about %d MB", cases[i][2]), "RUNNING on a");
        assert_says(w->space_script, TEXT(w, "< %d'", cases[i][2] << 20));
        assert_string_equal(task_id(w), first);
        assert_int_equal(count_volumes(w), 1);
    }

    (void)ask(w, "stopJob", "{'job':" DB "}");
    run(w, MINUTE);
    import(w);
    run(w, MINUTE);
    assert_says(progress(w), "SUCCEEDED");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(the_outcome_survives_a_failover),
        CASE(a_new_leader_ends_a_copy_and_kills_its_tasks),
        CASE(a_new_leader_continues_a_switch),
        CASE(an_old_record_is_not_continued),
        CASE(the_records_are_bounded),
        CASE(a_drain_of_the_source_waits_for_the_move),
        CASE(the_timeout_of_a_drain_ends_the_move),
        CASE(a_drained_host_is_draining_while_it_sends),
        CASE(a_drain_of_the_target_returns_the_instance),
        CASE(the_wait_for_a_policy_is_explained_and_bounded),
        CASE(files_that_do_not_fit_stop_nothing),
        CASE(a_waiting_instance_is_told_how_to_keep_its_data),
        CASE(no_remedy_deletes_the_only_volume),
        CASE(a_target_whose_agent_is_down_gets_no_instance),
        CASE(the_target_may_restart_its_agent),
        CASE(a_move_waits_for_all_agents_after_a_restart_of_the_master),
        CASE(a_move_keeps_its_room_in_a_full_cluster),
        CASE(a_new_where_that_excludes_the_target_ends_the_move),
        CASE(a_volume_follows_a_new_where),
        CASE(the_old_version_returns_if_that_move_fails),
        CASE(the_old_version_returns_if_the_leader_fails_in_that_move),
        CASE(other_updates_admit_no_move),
        CASE(a_copy_counts_toward_no_deadline_and_is_no_problem),
        CASE(an_instance_that_stays_pending_after_a_transfer_is_a_problem),
        CASE(an_instance_keeps_its_task_and_name),
        CASE(so_it_does_with_partition_aware),
        CASE(the_wait_is_shorter_while_a_sibling_serves),
        CASE(an_explicit_policy_decides),
        CASE(an_offer_of_the_volume_ends_the_wait),
        CASE(a_task_that_is_killed_meanwhile_does_not_return),
        CASE(the_volume_of_an_unreachable_agent_can_be_deleted),
        CASE(an_absent_agent_is_not_called_full),
        CASE(a_full_agent_is),
        CASE(a_partial_move_stays_only_if_its_source_is_in_doubt),
        CASE(an_update_that_outgrows_the_target_ends_the_move),
        CASE(the_scheduler_hears_how_its_transfer_has_ended),
        CASE(an_import_replaces_a_lost_volume),
        CASE(a_lost_volume_can_be_given_up),
        CASE(no_task_starts_while_a_directory_may_be_renamed),
        CASE(an_update_admits_only_a_live_export_of_its_directory),
        CASE(a_drain_waits_for_the_import_of_a_directory),
        CASE(the_spares_of_a_directory_are_bounded),
        CASE(a_new_leader_records_the_directories_of_an_older_release),
        CASE(the_rejected_tasks_of_files_are_launched_again),
        CASE(the_rejected_tasks_of_a_directory_are_launched_again),
        CASE(a_rejected_check_of_mounts_blames_no_volume),
        CASE(the_rejected_tasks_of_a_dump_are_launched_again),
        CASE(a_dump_that_would_not_fit_stops_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
