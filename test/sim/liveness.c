/* Updates, rollbacks, restarts, drains and cron runs in a cluster that a stream of batch jobs keeps full. The stream
 * never pauses, and its jobs are as important as the services, or less. The rules are judged by the agents' processes:
 *
 *   turn      room that completes what an instance waits for goes to no batch job that has come later
 *   prompt    without a fault, a successor is launched within seconds of its predecessor's end
 *   complete  changes go on while the next task of any instance fits beside the services, since batch jobs end
 *   collect   so a pending instance starts too: a new one, one whose penalty is over, and a cron run
 *   rollback  a rollback does not wait for room, unless a drain has taken it
 *   idle      CPUs that a batch job wants stay unused only for a change that can use them, and not for ever
 *
 * With TRACE=1 the calls, the launches, the exits and the scheduler's log are printed. */
#include "core/jobspec/jobspec.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { AGENTS = 3 };
enum { SECOND = 1000, MINUTE = 60 * SECOND, AGENT_CPUS = 6, INSTANCES = 3, EPISODES = 3, BACKLOG = 3, NONE = -1 };
enum {
    WATCH_MS = 4 * SECOND,
    SHUTDOWN_MS = 3 * SECOND,
    LONGEST_BATCH_MS = MINUTE,
    PROMPT_MS = 12 * SECOND,                               /* two offers, if the master ignores REVIVE */
    STEP_MS = WATCH_MS + PROMPT_MS + SHUTDOWN_MS + SECOND, /* from one launch of a change to the next */
    TAKEOVER_MS = 45 * SECOND,                             /* until a new leader places all tasks */
    STARVED_MS = 4 * LONGEST_BATCH_MS, /* the running jobs, the backlog, another wait, a cron schedule */
    LAPSE_MS = 11 * MINUTE,            /* of what an update keeps for its rollback */
};

enum service_index { WEB, PROXY, DATABASE, CRON, SERVICES };
static const struct {
    const char *name, *fields;
    int instances;
} kinds[SERVICES] = {
    [WEB] = { "web", "'max_unavailable':1", 3 },
    [PROXY] = { "proxy", "'service':true", 2 },
    [DATABASE] = { "database", "'data':{'size':100}", 1 },
    [CRON] = { "cron", "'cron':'* * * * *','overlap':'kill'", 1 },
};

/* Its number is in its command. */
struct version {
    int number, cpus;
    bool has_port;
};

enum change { UNCHANGED, UPDATING, RESTARTING, ROLLING_BACK };

struct service {
    enum change change;
    struct version target;    /* of the last update */
    int launches_until_crash; /* of that version; 0: it works */
    int64_t moved_ms;         /* when the change began, or an instance was last launched */
    int64_t overtaken_ms;     /* when a later job got room that it could use; 0: not since moved_ms */
    struct model_process *latest[INSTANCES];
    struct model_process *before[INSTANCES]; /* the change */
    bool lost_room[INSTANCES];               /* a drain may have closed the room for the successor of `latest` */
};

struct run {
    struct model *m;
    struct service services[SERVICES];
    const char *importance; /* fields of the services */
    int n_versions, drained;
    int64_t drained_ms;            /* the last start or end of a drain */
    int64_t progress_ms;           /* the last launch that a change has needed */
    int64_t stuck_ms;              /* when no step was possible last */
    int64_t changing_ms;           /* when a change that may hold room was last under way */
    bool has_late_job;             /* it has been launched */
    bool has_one_role;             /* all further batch jobs are of the services' role */
    bool has_drained_task[AGENTS]; /* a task from the drained agent has come there in this episode */
    int64_t used_ms[AGENTS];
    int64_t ends_ms[MODEL_PROCESSES]; /* when a process exits by itself; 0: never */
    int versions[MODEL_PROCESSES];

    struct {
        int64_t submitted_ms;
        int agent;                   /* of its last launch */
        bool is_plain, was_launched; /* a plain one needs one CPU and no port */
    } batches[MODEL_PROCESSES];
    int n_batches, n_plain_pending, n_other_pending;
};

static struct {
    int steps, batches, stops, excused;
} totals;

#define TEXT(r, ...) (arena_strf(&(r)->m->arena, __VA_ARGS__).p)
#define NOW(r) ((r)->m->rig.now_ms)
#define EACH_INSTANCE(job, i)                                                                                          \
    for (int(job) = 0; (job) < SERVICES; (job)++)                                                                      \
        for (int(i) = 0; (i) < kinds[job].instances; (i)++)

static int draw(struct run *r, int n)
{
    return (int)rng_below(&r->m->rng, (uint64_t)n);
}

static void violate(struct run *r, const char *rule, const char *text)
{
    seeds_violate(r->m->why, rule, "at %lld, %s", (long long)NOW(r), text);
}

/* A new leader begins each wait again (placement.md, "In a full cluster"). */
static bool is_overdue(const struct run *r, int64_t since_ms, int64_t limit_ms)
{
    if (r->m->failover_ms && NOW(r) - r->m->failover_ms <= limit_ms + TAKEOVER_MS) return false;
    return NOW(r) - since_ms > limit_ms;
}

/* ---------------- what the instances need ---------------- */

static bool must_change(const struct run *r, int job, int instance)
{
    const struct service *j = &r->services[job];
    const struct model_process *p = j->latest[instance];
    if (j->change == UPDATING) return r->versions[p - r->m->processes] != j->target.number;
    if (j->change == ROLLING_BACK) return r->versions[p - r->m->processes] == j->target.number;
    return j->change == RESTARTING && p == j->before[instance];
}

static bool must_move(const struct run *r, int job, int instance)
{
    return job != DATABASE && r->services[job].latest[instance]->agent == r->drained;
}

static struct version next_version(const struct run *r, int job, int instance)
{
    const struct service *j = &r->services[job];
    const struct model_process *p = j->latest[instance];
    if (j->change == UPDATING) return j->target;
    return (struct version){ r->versions[p - r->m->processes], p->cpus, p->resources.has_port };
}

static bool is_eligible(const struct run *r, int job, int agent)
{
    return agent != r->drained && (job != DATABASE || agent == r->services[job].latest[0]->agent);
}

static bool fits_beside_services(const struct run *r, int job, int instance, int agent)
{
    struct version next = next_version(r, job, instance);
    int cpus = next.cpus, ports = next.has_port;
    EACH_INSTANCE(other, i)
    {
        const struct model_process *p = r->services[other].latest[i];
        if (p->agent != agent || (other == job && i == instance)) continue;
        cpus += p->cpus;
        ports += p->resources.has_port;
    }

    /* The ports of an agent that services fill are unknown (placement.md, "In a full cluster"). */
    const struct model_process *own = r->services[job].latest[instance];
    if (next.has_port && !own->resources.has_port && own->agent == agent && cpus - next.cpus + own->cpus == AGENT_CPUS)
        return false;

    return is_eligible(r, job, agent) && cpus <= AGENT_CPUS && ports <= 1;
}

/* A change stops one instance at a time (availability.md), so it waits for one whose room a drain has closed. */
static bool awaits_sibling(const struct run *r, int job, int instance)
{
    for (int i = 0; i < kinds[job].instances; i++)
        if (i != instance && r->services[job].lost_room[i]) return true;
    return false;
}

/* Any order that completes the changes begins with such an instance. NULL: there is none. */
static const struct model_process *find_possible_step(const struct run *r)
{
    EACH_INSTANCE(job, i)
    {
        if (r->services[job].change == ROLLING_BACK || (!must_change(r, job, i) && !must_move(r, job, i))) continue;
        if (awaits_sibling(r, job, i)) continue;

        for (int agent = 0; agent < AGENTS; agent++)
            if (fits_beside_services(r, job, i, agent)) return r->services[job].latest[i];
    }
    return NULL;
}

static int count_unfinished(const struct run *r, int job)
{
    int n = 0;
    for (int i = 0; i < kinds[job].instances; i++) n += must_change(r, job, i) || must_move(r, job, i);
    return n;
}

static bool runs_completely(const struct run *r, int job)
{
    for (int i = 0; i < kinds[job].instances; i++) {
        const struct model_process *p = r->services[job].latest[i];
        if (!p->is_alive || p->killed_ms != NOT_YET) return false;
    }
    return true;
}

/* ---------------- the rules ---------------- */

/* Whether the batch task has room that would complete what the job's first waiting instance needs. */
static bool overtakes(const struct run *r, const struct model_process *batch, int64_t submitted_ms, int job)
{
    const struct service *j = &r->services[job];
    if (j->change == ROLLING_BACK || !count_unfinished(r, job) || !is_eligible(r, job, batch->agent)) return false;

    /* Only then is it certain that the instance was there first, and waits for nothing but room. */
    int64_t before_ms = submitted_ms - (job == CRON ? MINUTE : 0) - STEP_MS;
    if (j->moved_ms > before_ms || r->drained_ms > before_ms || r->m->failover_ms > before_ms) return false;
    if (!runs_completely(r, job)) return false;

    int i = 0;
    while (!must_change(r, job, i) && !must_move(r, job, i)) i++;
    const struct model_process *p = j->latest[i];
    struct version next = next_version(r, job, i);
    bool is_here = p->agent == batch->agent;
    if (next.has_port && !batch->resources.has_port && !(is_here && p->resources.has_port)) return false;
    return batch->cpus + (is_here ? p->cpus : 0) >= next.cpus;
}

/* There may have been enough for both. */
static void check_turns(struct run *r)
{
    for (int job = 0; job < SERVICES; job++)
        if (r->services[job].overtaken_ms && is_overdue(r, r->services[job].overtaken_ms, SHUTDOWN_MS + PROMPT_MS))
            violate(r, "turn", TEXT(r, "a later job has taken what %s waits for", kinds[job].name));
}

/* The job itself may take what is kept for its rollback (placement.md, "In a full cluster"). A
 * successor that was smaller leaves no equal place behind. */
static bool sibling_has_its_place(const struct service *j, int instance)
{
    const struct model_process *old = j->before[instance];
    for (int i = 0; i < INSTANCES && j->before[i]; i++)
        if (j->latest[i]->agent == old->agent && j->before[i]->agent != old->agent && j->before[i]->cpus < old->cpus)
            return true;
    return false;
}

/* By the same section, so may drained instances. Nor does a rollback find its room on the drained agent. */
static bool drain_has_its_place(const struct run *r, int job, int instance)
{
    int agent = r->services[job].before[instance]->agent;
    return agent == r->drained || r->has_drained_task[agent];
}

static void check_successor(struct run *r, int job, int instance)
{
    const struct service *j = &r->services[job];
    const struct model_process *p = j->latest[instance];
    if (p->state != RIG_KILLED || j->lost_room[instance]) return;

    /* An instance with a volume is down until its agent is active again (data.md, "What happens to a volume"). */
    if (job == DATABASE && (p->agent == r->drained || !is_overdue(r, r->drained_ms, PROMPT_MS))) return;
    if (is_overdue(r, p->exited_ms, PROMPT_MS))
        violate(r, "prompt", TEXT(r, "%s has been stopped, and has no successor", p->name.p));
}

static void check_successors(struct run *r)
{
    EACH_INSTANCE(job, i)
    {
        const struct service *j = &r->services[job];
        check_successor(r, job, i);
        if (j->change != ROLLING_BACK || !must_change(r, job, i) || !is_overdue(r, j->moved_ms, STEP_MS)) continue;

        /* The job's other instances wait for the one that has lost its place. */
        bool has_lost_place = false;
        for (int k = 0; k < kinds[job].instances; k++) has_lost_place |= drain_has_its_place(r, job, k);
        if (!has_lost_place && !sibling_has_its_place(j, i))
            violate(r, "rollback", TEXT(r, "%s does not get its version back", j->latest[i]->name.p));
    }
}

/* Whether an unfinished update of another job has replaced an instance. It may keep that room for ten minutes
 * (placement.md, "In a full cluster"). */
static bool room_may_be_kept_from(const struct run *r, const struct model_process *waiting)
{
    EACH_INSTANCE(job, i)
    {
        const struct service *j = &r->services[job];
        if (!count_unfinished(r, job) || strstr(waiting->name.p + strlen("web/"), kinds[job].name)) continue;
        if (j->change == ROLLING_BACK || (j->change == UPDATING && !must_change(r, job, i))) return true;
    }
    return false;
}

static void check_progress(struct run *r)
{
    const struct model_process *p = find_possible_step(r);
    if (!p) {
        r->stuck_ms = NOW(r);
        return;
    }

    int64_t limit_ms = STARVED_MS + (room_may_be_kept_from(r, p) ? LAPSE_MS : 0);
    if (is_overdue(r, r->progress_ms, limit_ms) && is_overdue(r, r->stuck_ms, limit_ms))
        violate(r, "complete", TEXT(r, "%s could have had room long ago", p->name.p));
}

static void check_idle_cpus(struct run *r)
{
    for (int job = 0; job < SERVICES; job++)
        if (count_unfinished(r, job) && next_version(r, job, 0).cpus <= AGENT_CPUS) r->changing_ms = NOW(r);

    for (int agent = 0; agent < AGENTS; agent++) {
        int used = model_used_cpus(r->m, agent);
        if (used == AGENT_CPUS || agent == r->drained) r->used_ms[agent] = NOW(r);
        bool has_no_reason = is_overdue(r, r->changing_ms, MINUTE) && is_overdue(r, r->used_ms[agent], MINUTE);
        bool has_no_end = is_overdue(r, r->progress_ms, LAPSE_MS) && is_overdue(r, r->used_ms[agent], LAPSE_MS);
        if (has_no_reason || has_no_end)
            violate(r, "idle", TEXT(r, "%d CPUs of a%d are still unused", AGENT_CPUS - used, agent));
    }
}

/* ---------------- the world ---------------- */

static void note_batch(struct run *r, const struct model_process *p, int number)
{
    r->ends_ms[p - r->m->processes] = NOW(r) + LONGEST_BATCH_MS - draw(r, LONGEST_BATCH_MS * 2 / 3);
    if (r->batches[number].was_launched) {
        r->has_drained_task[p->agent] |= r->batches[number].agent == r->drained;
        r->batches[number].agent = p->agent;
        return;
    }

    r->batches[number].was_launched = true;
    r->batches[number].agent = p->agent;
    r->n_plain_pending -= r->batches[number].is_plain;
    r->n_other_pending -= !r->batches[number].is_plain;
    totals.batches++;
    for (int job = 0; job < SERVICES; job++)
        if (!r->services[job].overtaken_ms && overtakes(r, p, r->batches[number].submitted_ms, job))
            r->services[job].overtaken_ms = NOW(r);
}

static void note_instance(struct run *r, struct model_process *p, int job, struct str command)
{
    struct service *j = &r->services[job];
    int instance = p->instance;
    if (j->latest[instance] && (must_change(r, job, instance) || must_move(r, job, instance))) {
        r->progress_ms = NOW(r);
        totals.steps++;
    }
    r->versions[p - r->m->processes] = (int)strtol((const char *)memchr(command.p, '@', command.n) + 1, NULL, 10);
    if (j->latest[instance]) {
        totals.stops += j->latest[instance]->killed_ms != NOT_YET;
        r->has_drained_task[p->agent] |= j->latest[instance]->agent == r->drained;
    }
    j->latest[instance] = p;
    j->lost_room[instance] = false;
    j->overtaken_ms = 0;
    j->moved_ms = NOW(r);
    if (j->launches_until_crash && r->versions[p - r->m->processes] == j->target.number && !--j->launches_until_crash)
        r->ends_ms[p - r->m->processes] = NOW(r) + WATCH_MS / 2;
}

static void on_launch(void *run, struct model_process *p, const struct task *t)
{
    struct run *r = run;
    struct str name = t->config->api->job->name;
    r->has_late_job |= str_eq(name, STR("late"));
    if (str_has_prefix(name, "batch")) note_batch(r, p, (int)strtol(name.p + strlen("batch"), NULL, 10));
    for (int job = 0; job < SERVICES; job++)
        if (str_has_prefix(name, kinds[job].name)) note_instance(r, p, job, t->config->api->executor_config->data.str);
}

/* In `fields`, ' stands for ". */
static void apply(struct run *r, const char *key, struct version v, const char *fields)
{
    char *file = (char *)TEXT(r, "{'job':'%s','command':'@%d','cpus':%d,'ram':64,'disk':1,%s%s}", key, v.number, v.cpus,
                              v.has_port ? "'ports':{'http':{'host':8080}}," : "", fields);
    model_trace(r->m, "apply %s", file);
    for (char *quote = file; (quote = strchr(quote, '\''));) *quote = '"';

    struct jobspec spec;
    struct jobspec_report report = { .arena = &r->m->arena };
    if (!jobspec_read_file(str_c(file), &spec, &report)) fail_msg("%s", report.error.text.p);
    struct api_deploy_request request = { .description = spec.job, .settings = spec.settings };
    struct rig *rig = &r->m->rig;
    for ((void)rig_call(rig, "applyJob", &(struct api_apply_job_args){ .request = &request }); !rig->reply;)
        rig_run(rig, 1);
    if (rig->reply->response_code != API_RESPONSE_CODE_OK) fail_msg("%s", rig_answer(rig, rig->reply));
}

static void submit_batch(struct run *r)
{
    struct version v = { .number = 1, .cpus = 1 };
    bool is_plain = r->n_other_pending || draw(r, 4);
    if (!is_plain) v.has_port = draw(r, 2);
    if (!is_plain && !v.has_port) v.cpus = 2;

    int number = r->n_batches++;
    assert_true(number < MODEL_PROCESSES);
    r->batches[number].submitted_ms = NOW(r);
    r->batches[number].is_plain = is_plain;
    r->n_plain_pending += is_plain;
    r->n_other_pending += !is_plain;
    apply(r, TEXT(r, "%s/prod/batch%d", draw(r, 3) || r->has_one_role ? "web" : "etl", number), v, "'service':false");
}

static const char *key_of(struct run *r, int job)
{
    return TEXT(r, "'job':{'role':'web','environment':'prod','name':'%s'}", kinds[job].name);
}

/* Returns whether the job has an active update. */
static bool steer_update(struct run *r, const char *method, int job)
{
    assert_true(model_call(r->m, "getJobStatus", "{%s}", key_of(r, job)));
    struct str id = r->m->rig.reply->result->job_status_result->update_id;
    if (id.p) (void)model_call(r->m, method, "{'key':{%s,'id':'%s'}}", key_of(r, job), id.p);
    return id.p != NULL;
}

/* The update may overlook a first crash, but its user does not. */
static void end_process(struct run *r, struct model_process *p)
{
    model_exit(r->m, p, RIG_FINISHED);
    EACH_INSTANCE(job, i)
    {
        struct service *j = &r->services[job];
        if (j->latest[i] != p) continue;
        p->state = RIG_FAILED;
        j->moved_ms = NOW(r);
        if (steer_update(r, "rollbackJobUpdate", job)) j->change = ROLLING_BACK;
    }
}

static void pass_time(struct run *r, int ms)
{
    for (; ms > 0 && !r->m->why[0]; ms -= SECOND) {
        EACH_PRESENT(r->m, p)
        {
            int64_t ends_ms = r->ends_ms[p - r->m->processes];
            if (p->is_alive && ends_ms && ends_ms <= NOW(r)) end_process(r, p);
        }
        while (r->n_plain_pending < BACKLOG) submit_batch(r);

        model_run(r->m, SECOND);
        check_turns(r);
        check_successors(r);
        check_progress(r);
        check_idle_cpus(r);
    }
}

/* ---------------- actions ---------------- */

static void deploy(struct run *r, int job, int cpus)
{
    struct service *j = &r->services[job];
    j->target = (struct version){ ++r->n_versions, cpus, .has_port = job == PROXY && draw(r, 2) };
    const char *update = job == CRON ? "" : TEXT(r, ",'update':{'watch':'%ds'}", WATCH_MS / SECOND);
    apply(r, TEXT(r, "web/prod/%s", kinds[job].name), j->target,
          TEXT(r, "'instances':%d,%s,%s%s", kinds[job].instances, kinds[job].fields, r->importance, update));
}

/* A drain starts no new tasks on its agent (maintenance.md), which may have the room of a successor: its predecessor's
 * place, or room that is free or about to be. */
static void excuse_successors(struct run *r, int agent)
{
    bool has_room = model_used_cpus(r->m, agent) < AGENT_CPUS;
    EACH_PRESENT(r->m, p) has_room |= p->agent == agent && p->killed_ms != NOT_YET;
    EACH_INSTANCE(job, i)
    {
        struct service *j = &r->services[job];
        if (job == DATABASE || j->latest[i]->killed_ms == NOT_YET) continue;
        j->lost_room[i] = has_room || j->latest[i]->agent == agent;
        totals.excused += j->lost_room[i];
    }
}

static void drain(struct run *r, int agent)
{
    if (r->drained != NONE) return;
    excuse_successors(r, agent);
    r->drained = agent;
    r->drained_ms = NOW(r);
    assert_true(model_call(r->m, "slaDrainHosts",
                           "{'hosts':{'hostNames':['host%d']},'timeoutSecs':86400,'defaultSlaPolicy':"
                           "{'percentageSlaPolicy':{'percentage':95,'durationSecs':1}}}",
                           agent));
}

static void change(struct run *r, int job)
{
    static const int sizes[] = { 1, 1, 1, 1, 2, 2, 2, 3, 3, 4, AGENT_CPUS + 1 };
    struct service *j = &r->services[job];
    if (j->change != UNCHANGED || !runs_completely(r, job)) return;
    memcpy(j->before, j->latest, sizeof(j->before));
    j->moved_ms = NOW(r);

    if (job != CRON && !draw(r, 6)) {
        j->change = RESTARTING;
        assert_true(model_call(r->m, "restartJob", "{%s}", key_of(r, job)));
        return;
    }
    j->change = UPDATING;
    if (job != CRON && !draw(r, 3)) j->launches_until_crash = 1 + draw(r, kinds[job].instances);
    deploy(r, job, sizes[draw(r, sizeof(sizes) / sizeof(*sizes))]);
}

/* Until nothing can go on any more. What is left then is watched for a while, and sometimes until all holds lapse. */
static void await_changes(struct run *r)
{
    int patience_ms = draw(r, 8) ? MINUTE + STEP_MS : LAPSE_MS + 2 * MINUTE;
    while (!r->m->why[0] && NOW(r) - r->progress_ms < 2 * (int64_t)LAPSE_MS) {
        pass_time(r, SECOND);
        int unfinished = 0;
        for (int job = 0; job < SERVICES; job++) unfinished += count_unfinished(r, job);
        if (!find_possible_step(r) && is_overdue(r, r->progress_ms, unfinished ? patience_ms : STEP_MS)) return;
    }
}

static void end_changes(struct run *r)
{
    for (int job = 0; job < SERVICES; job++) {
        struct service *j = &r->services[job];
        if (job == CRON && must_change(r, job, 0)) deploy(r, job, j->latest[0]->cpus);
        (void)steer_update(r, "abortJobUpdate", job);
        assert_true(model_call(r->m, "abortJobRestart", "{%s}", key_of(r, job)));
        j->change = UNCHANGED;
        j->launches_until_crash = 0;
        j->overtaken_ms = 0;
    }
    if (r->drained == NONE) return;

    assert_true(model_call(r->m, "endMaintenance", "{'hosts':{'hostNames':['host%d']}}", r->drained));
    memset(r->has_drained_task, 0, sizeof(r->has_drained_task));
    r->drained = NONE;
    r->drained_ms = NOW(r);
    pass_time(r, STEP_MS);
}

static void run_episode(struct run *r)
{
    for (int n = 1 + draw(r, 3); n; n--) {
        r->progress_ms = NOW(r);
        if (draw(r, 4))
            change(r, draw(r, 2) ? draw(r, DATABASE) : draw(r, SERVICES));
        else
            drain(r, draw(r, AGENTS));
        pass_time(r, draw(r, 20 * SECOND));
    }
    if (!draw(r, 6)) model_fail_over(r->m);
    await_changes(r);
    if (!r->m->why[0]) end_changes(r);
}

/* ---------------- pending instances ---------------- */

/* The instance may collect room meanwhile. Returns whether there is time left. */
static bool let_collect(struct run *r, int64_t until_ms, const char *whom)
{
    r->changing_ms = r->progress_ms = NOW(r);
    pass_time(r, SECOND);
    if (NOW(r) > until_ms) violate(r, "collect", TEXT(r, "%s starves behind batch jobs", whom));
    return NOW(r) <= until_ms && !r->m->why[0];
}

static bool has_room_beside_services(const struct run *r, int cpus)
{
    for (int agent = 0; agent < AGENTS; agent++) {
        int used = 0;
        EACH_INSTANCE(job, i)
        {
            if (r->services[job].latest[i]->agent == agent) used += r->services[job].latest[i]->cpus;
        }
        if (used + cpus <= AGENT_CPUS) return true;
    }
    return false;
}

/* The instance is throttled for minutes, in which its place is lent to others. */
static void crash_repeatedly(struct run *r)
{
    struct model_process **latest = &r->services[WEB].latest[0];
    for (int n = 0; n < 8; n++) {
        if ((*latest)->is_alive) end_process(r, *latest);
        pass_time(r, PROMPT_MS);
    }

    int64_t until_ms = (*latest)->exited_ms + r->m->rig.config.max_flapping_task_delay + STARVED_MS;
    while (!(*latest)->is_alive && let_collect(r, until_ms, "a throttled instance")) continue;
}

static void add_late_job(struct run *r, bool is_cron)
{
    struct version v = { .number = 1, .cpus = 2 + draw(r, 2) };
    for (int job = 0; job < SERVICES; job++)
        if (!runs_completely(r, job)) return;
    if (!has_room_beside_services(r, v.cpus)) return;

    apply(r, "web/prod/late", v, TEXT(r, "%s,%s", is_cron ? "'cron':'0 0 1 1 *'" : "'service':true", r->importance));
    if (is_cron)
        assert_true(model_call(r->m, "startCronJob", "{'job':{'role':'web','environment':'prod','name':'late'}}"));
    int64_t until_ms = NOW(r) + STARVED_MS;

    /* A new instance yields to a role with a smaller share (placement.md, "In a full cluster"), so its time runs only
     * once that role has no further jobs. */
    if (!is_cron) {
        while (!r->has_late_job && NOW(r) < until_ms && let_collect(r, INT64_MAX, "")) continue;
        r->has_one_role = true;
        until_ms += STARVED_MS;
    }
    while (!r->has_late_job && let_collect(r, until_ms, is_cron ? "a cron run" : "a new service")) continue;
}

/* ---------------- runs ---------------- */

static void start(struct run *r, uint64_t seed, char why[256])
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    static const char *const importance[] = { "'priority':0", "'priority':0", "'priority':5", "'tier':'preferred'" };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.has_mesos_role = true;
    config.initial_flapping_task_delay = 2 * (int64_t)MINUTE;

    /* With the default delays, batch jobs end before they are preempted. */
    if (seed % 3 == 0)
        config.preemption_delay = config.preemption_slot_search_interval = config.preemption_slot_search_initial_delay =
            5 * (int64_t)SECOND;

    r->m = model_new(seed, &config, AGENTS, AGENT_CPUS, why);
    r->m->rig.compares_seldom = true;
    r->m->hooks.launch = on_launch;
    r->m->observer = r;
    r->drained = NONE;
    r->importance = importance[draw(r, 4)];
    assert_true(
        model_call(r->m, "setQuota",
                   "{'ownerRole':'web','quota':{'resources':[{'numCpus':200},{'ramMb':9000},{'diskMb':9000}]}}"));

    for (int job = 0; job < SERVICES; job++) deploy(r, job, job < DATABASE ? 1 + draw(r, 2) : 1);
    assert_true(model_call(r->m, "startCronJob", "{%s}", key_of(r, CRON)));
    model_run(r->m, STEP_MS);
    EACH_INSTANCE(job, i) assert_non_null(r->services[job].latest[i]);
    r->changing_ms = r->progress_ms = NOW(r);
    pass_time(r, PROMPT_MS);
}

static void run_seed(uint64_t seed, char why[256], void *unused)
{
    (void)unused;
    struct run *r = xcalloc(1, sizeof(*r));
    start(r, seed, why);
    for (int i = 0; i < EPISODES && !why[0]; i++) run_episode(r);
    int dice = draw(r, 4);
    if (dice == 0) crash_repeatedly(r);
    if (dice == 1) add_late_job(r, draw(r, 2));
    model_free(r->m);
    free(r);
}

static void changes_complete_among_competitors(void **state)
{
    (void)state;
    uint64_t seeds = seeds_run(run_seed, NULL);
    print_message("%u seeds: %d instances were replaced beside %d batch jobs\n", (unsigned)seeds, totals.steps,
                  totals.batches);
    print_message("%d stops, of which %d (%.1f%%) were excused by a drain\n", totals.stops, totals.excused,
                  totals.stops ? 100.0 * totals.excused / totals.stops : 0);
    assert_true(totals.steps > 0 || seeds == 1);
}

static void rare_coincidences_stall_nothing(void **state)
{
    (void)state;
    static const uint64_t seeds[] = {
        9100765,  /* a rollback restores instances of different sizes */
        11000997, /* a drain moves a deferred instance */
        11005799, /* a batch task finishes before its drain moves it */
        11005845, /* a successor fits into what is kept for a sibling */
        21000044, /* a rollback must shrink one instance before another can grow */
        21002401, /* a successor starts elsewhere than where it was promised room */
    };
    seeds_run_list(run_seed, NULL, seeds, sizeof(seeds) / sizeof(*seeds));
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = { cmocka_unit_test(changes_complete_among_competitors),
                                        cmocka_unit_test(rare_coincidences_stall_nothing) };
    if (getenv("SEED")) cmocka_set_test_filter(tests[0].name);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
