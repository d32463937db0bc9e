/* The debts of stops, and what excuses them. */
#include "test/sim/lib/stops.h"

#include "core/store/task.h"
#include "core/store/update_status.h"
#include "test/sim/lib/seeds.h"

#include <assert.h>
#include <stdio.h>

enum {
    DEBT_MS = 38000,      /* a shutdown, a preemption, and the delay with which a new leader places preemptible tasks */
    SECRET_NEWS_MS = 200, /* from the read of a secret to the stop that it allows */
};

/* An excuse needs a rule of the manual, and covers only the debts to which that rule applies. */
static const char *const excuse_names[EXCUSES] = {
    /* placement.md, "Claims": a task that may preempt the instance overrides its claim. */
    [EXCUSE_PREEMPTOR] = "a more important task took the room",
    /* maintenance.md, "Draining and retiring machines": a drain starts no new tasks on the agent. */
    [EXCUSE_DRAIN] = "the room's agent was drained",
    /* placement.md, "Claims": no resources are reserved for an instance that lacks a secret. */
    [EXCUSE_SECRET] = "the secret went",
    /* reference/updates.md, "Special cases": unavailable instances go first, and may then stay pending. */
    [EXCUSE_VERSION] = "an instance that was down got a larger version",
    /* availability.md, "Blocked successors": a command with --even-if-blocked stops the instance anyway. */
    [EXCUSE_CONSENT] = "the user consented",
    /* placement.md, "What is promised": after several faults at once, any instance may get scarce room. */
    [EXCUSE_FAULTS] = "several faults came at once",
};

static const char *const kind_names[STOP_KINDS] = { [BY_UPDATE] = "updated",
                                                    [BY_RESTART] = "restarted",
                                                    [BY_DRAIN] = "drained",
                                                    [BY_TRANSFER] = "stopped for a transfer",
                                                    [BY_LOSS] = "lost" };

#define EACH_DEBT(j, d) for (struct stop_debt * (d) = (j)->debts; (d) < (j)->debts + (j)->instances; (d)++)

struct model_process *stops_process(struct stops *x, const struct judged_job *j, int instance)
{
    struct model_process *newest = NULL;
    EACH_PRESENT(x->m, p)
    {
        if (p->is_alive && stops_seen(x, p)->job == j && p->instance == instance) newest = p;
    }
    return newest;
}

const struct model_transfer *stops_transfer(const struct stops *x, const struct model_process *p)
{
    for (int i = x->m->n_transfers - 1; i >= 0; i--)
        if (str_eq(x->m->transfers[i].instance, p->name)) return &x->m->transfers[i];
    return NULL;
}

int stops_home(const struct stops *x, const struct model_process *p)
{
    for (int i = x->m->n_transfers - 1; i >= 0; i--) {
        const struct model_transfer *t = &x->m->transfers[i];
        if (t->has_succeeded && t->target && t->ended_ms >= p->launched_ms && str_eq(t->instance, p->name))
            return t->target->agent;
    }
    return p->agent;
}

/* ---------------- where a debt can be paid ---------------- */

/* The transfer that the instance has had to wait for; NULL: none. */
static const struct model_transfer *awaited_transfer(const struct stops *x, const struct stop_debt *d)
{
    const struct model_transfer *t = stops_transfer(x, d->stopped);
    return t && t->ended_ms >= d->since_ms ? t : NULL;
}

static bool may_move(struct stops *x, const struct stop_debt *d)
{
    return d->kind != BY_LOSS && !stops_is_bound(stops_seen(x, d->stopped)->job);
}

/* Room that is kept for a successor is free, or belongs to a task that is leaving or to an extra of its job. */
static int count_room(struct stops *x, const struct judged_job *j, int agent)
{
    int cpus = x->m->agent_cpus;
    EACH_PRESENT(x->m, p)
    {
        bool leaves = stops_seen(x, p)->is_doomed || (stops_seen(x, p)->job == j && p->instance >= j->instances);
        if (p->agent == agent && p->is_alive && !leaves) cpus -= p->cpus;
    }
    return cpus;
}

static bool may_have_room_on(struct stops *x, const struct stop_debt *d, int agent)
{
    if (agent == stops_home(x, d->stopped)) return d->kind != BY_DRAIN;
    return may_move(x, d) && count_room(x, stops_seen(x, d->stopped)->job, agent) > 0;
}

/* Whether the instance's own agent has room for it, and for all others that belong there. */
static bool has_room_at_home(struct stops *x, const struct stop_debt *d)
{
    const struct judged_job *own = stops_seen(x, d->stopped)->job;
    int agent = stops_home(x, d->stopped), cpus = count_room(x, own, agent);
    if (own->is_mixed || x->is_closed[agent] || d->kind == BY_DRAIN) return false;
    EACH_JUDGED_JOB(x, j)
    {
        EACH_DEBT(j, other)
        {
            if (other->stopped && stops_home(x, other->stopped) == agent) cpus -= other->stopped->cpus;
        }
    }

    /* placement.md, "Claims": the lost instances of the jobs that are not judged claim their places too. */
    EACH_PROCESS(x->m, p)
    {
        if (p->agent == agent && stops_seen(x, p)->unjudged_loss_ms >= d->since_ms) cpus -= p->cpus;
    }
    return cpus >= 0;
}

/* ---------------- excuses ---------------- */

static void excuse(struct stops *x, struct stop_debt *d, enum excuse why)
{
    if (!d->stopped || d->excuse) return;
    model_trace(x->m, "the debt of %s is excused: %s", d->stopped->name.p, excuse_names[why]);
    d->excuse = why;
    stops_seen(x, d->stopped)->job->lost_room[d->stopped->instance] = true;
    x->counts->n_excused[why]++;
}

/* placement.md, "Claims": a stop, a kill or scaling down gives the claim up. Later victims still count. */
void stops_excuse_victims(struct stops *x)
{
    if (x->n_victims <= x->production_cpus_launched) return;
    x->counts->n_excused_victims += x->n_victims - x->production_cpus_launched;
    x->n_victims = x->production_cpus_launched;
}

void stops_before_fault(struct stops *x)
{
    x->n_faults++;
}

/* placement.md, "What is promised": room that was cleared before the instance's stop is not stored. */
static void notice_failover(struct stops *x)
{
    if (x->failover_ms == x->m->failover_ms) return;
    x->failover_ms = x->m->failover_ms;
    x->n_faults++;
    if (x->has_victims_of_wait) stops_excuse_victims(x);
}

void stops_before_drain(struct stops *x, int agent)
{
    x->is_closed[agent] = true;
    x->closed_ms[agent] = x->m->rig.now_ms;
    stops_excuse_victims(x);
    EACH_JUDGED_JOB(x, j)
    {
        /* Where the instance of a transfer belongs is known only at its end. */
        EACH_DEBT(j, d)
        {
            if (d->stopped && !awaited_transfer(x, d) && may_have_room_on(x, d, agent)) excuse(x, d, EXCUSE_DRAIN);
        }
    }
}

void stops_before_secret_goes(struct stops *x, struct judged_job *j)
{
    j->secret_gone_ms = x->m->rig.now_ms;
    if (j->is_production) stops_excuse_victims(x);
    EACH_DEBT(j, d) excuse(x, d, EXCUSE_SECRET);
}

void stops_before_growth(struct stops *x, struct judged_job *j, int cpus)
{
    EACH_DEBT(j, d)
    {
        if (d->stopped && d->stopped->cpus < cpus) excuse(x, d, EXCUSE_VERSION);
    }
}

/* Consent matters only where the instance cannot simply return to its place. */
static bool may_be_blocked(const struct stops *x, const struct judged_job *j, const struct model_process *p)
{
    return x->is_closed[p->agent] || j->is_mixed || j->secret_gone_ms;
}

/* Whether a lost instance gets a version that may not fit its place. */
static bool returns_with_other_version(const struct stops *x, const struct judged_job *j, const struct model_process *p)
{
    if (!j->is_mixed) return false;

    /* A process that is written off has been down for the scheduler since its agent went. */
    if (j->is_updating || (p->is_written_off && j->update_ended_ms >= x->m->agents[p->agent].down_ms)) return true;

    /* The next run of a cron job has the job's version. So has the instance of an agent that returns
     * (placement.md, "One instance per agent"). */
    return (j->is_cron || j->is_per_agent) && (p->cpus == 1 || j->cannot_start);
}

/* ---------------- debts ---------------- */

/* reference/updates.md, "Surge": an extra stays for as long as its instance is pending, so the job misses nothing. The
 * rule `surge` judges that instead. */
static bool has_stand_in(struct stops *x, const struct judged_job *j, const struct model_process *p)
{
    return j->replaced[p->instance] == p && stops_count_serving(x, j, j->instances, 0) > 0;
}

static void open_debt(struct stops *x, const struct model_process *p, enum stop_kind kind)
{
    struct judged_job *j = stops_seen(x, p)->job;
    int64_t now_ms = x->m->rig.now_ms;
    if (p->instance >= j->instances) {
        if (kind == BY_LOSS) stops_seen(x, p)->unjudged_loss_ms = now_ms;
        return;
    }

    /* data.md, "What happens to a volume", and placement.md, "One instance per agent": an instance that is
     * bound to a drained agent has no successor. Nor has any instance a place there to return to. */
    if (kind == BY_DRAIN ? stops_is_bound(j) : kind == BY_LOSS && x->is_closed[p->agent]) return;

    /* A drained instance has no place of its own to lose. */
    if (kind == BY_DRAIN && has_stand_in(x, j, p)) return;

    struct stop_debt *d = &j->debts[p->instance];
    *d = (struct stop_debt){ .stopped = p, .kind = kind, .since_ms = now_ms };
    d->was_unready = kind != BY_LOSS && p->state == RIG_RUNNING && !p->is_healthy;
    x->counts->n_stops++;

    /* An update with consent also replaces an instance that another cause has stopped. */
    bool has_consent = j->consents[kind] || (j->is_updating && j->consents[BY_UPDATE]);
    if (has_consent && may_be_blocked(x, j, p)) excuse(x, d, EXCUSE_CONSENT);
    if (j->secret_gone_ms && (kind == BY_LOSS || now_ms - j->secret_gone_ms <= SECRET_NEWS_MS))
        excuse(x, d, EXCUSE_SECRET);
    if (kind == BY_LOSS && returns_with_other_version(x, j, p)) excuse(x, d, EXCUSE_VERSION);
}

void stops_before_reboot(struct stops *x, int agent)
{
    stops_excuse_victims(x);
    EACH_PRESENT(x->m, p)
    {
        if (p->agent != agent || !p->is_alive || p->transfer || stops_seen(x, p)->is_doomed) continue;
        if (p == stops_process(x, stops_seen(x, p)->job, p->instance)) open_debt(x, p, BY_LOSS);
    }
}

/* No instance can start before its transfer has ended and the agent with its room is back. A new leader
 * begins each wait again (placement.md, "In a full cluster"). */
static int64_t payable_since_ms(const struct stops *x, const struct stop_debt *d)
{
    const struct model_transfer *t = awaited_transfer(x, d);
    int64_t ms = d->since_ms;
    if (ms < d->unreachable_ms) ms = d->unreachable_ms;
    if (ms < x->m->failover_ms) ms = x->m->failover_ms;
    if (t && ms < t->ended_ms) ms = t->ended_ms;
    return ms;
}

static void report_debt(struct stops *x, const struct judged_job *j, const struct stop_debt *d)
{
    bool was_taken = d->taker && !j->cannot_start;
    const char *rule = was_taken ? "room" : "successor";
    if (d->was_unready) rule = "readiness";
    if (awaited_transfer(x, d)) rule = "move";

    const char *outcome = "has not started since";
    if (was_taken) outcome = arena_strf(&x->m->arena, "others have its place, the first being %s", d->taker->name.p).p;
    seeds_violate(x->m->why, rule, "%s was %s at %lld, and %s", d->stopped->name.p, kind_names[d->kind],
                  (long long)d->since_ms, outcome);
}

static void check_debt(struct stops *x, const struct judged_job *j, struct stop_debt *d)
{
    const struct model_transfer *t = awaited_transfer(x, d);
    if (t && t->ended_ms != NOT_YET && x->is_closed[stops_home(x, d->stopped)]) excuse(x, d, EXCUSE_DRAIN);

    for (int agent = 0; agent < STOPS_AGENTS; agent++) {
        if (!x->m->agents[agent].is_down) continue;
        if (agent != d->stopped->agent && !may_have_room_on(x, d, agent)) continue;
        d->unreachable_ms = x->m->rig.now_ms;

        /* An instance whose room is away is as good as lost. */
        if (returns_with_other_version(x, j, d->stopped)) excuse(x, d, EXCUSE_VERSION);
    }
    if (x->m->rig.now_ms - DEBT_MS < payable_since_ms(x, d)) return;

    if (stops_had_several_faults(x) && !has_stand_in(x, j, d->stopped)) excuse(x, d, EXCUSE_FAULTS);
    if (d->excuse)
        x->counts->n_unpaid[d->excuse]++;
    else if (!has_stand_in(x, j, d->stopped))
        report_debt(x, j, d);
    d->stopped = NULL;
}

void stops_on_tick(struct stops *x)
{
    notice_failover(x);
    stops_judge_hosts(x);

    /* A task cannot use the room of its victims on an agent that is away, as during a reboot. */
    for (const struct model_agent *a = x->m->agents; a < x->m->agents + STOPS_AGENTS; a++)
        if (a->is_lost || (a->is_down && a->down_ms >= x->m->rig.now_ms - x->m->tick_ms)) stops_excuse_victims(x);

    EACH_JUDGED_JOB(x, j)
    {
        EACH_DEBT(j, d)
        {
            if (d->stopped) check_debt(x, j, d);
        }
    }
}

void stops_at_rest(struct stops *x)
{
    if (stops_had_several_faults(x)) stops_excuse_victims(x);

    /* Each victim frees at least one CPU. */
    if (x->n_victims > x->production_cpus_launched)
        seeds_violate(x->m->why, "room", "%d tasks were preempted for %d CPUs", x->n_victims,
                      x->production_cpus_launched);
    x->n_victims = x->production_cpus_launched = x->n_faults = 0;
    x->has_victims_of_wait = false;
}

void stops_print_counts(const struct stop_counts *c)
{
    int n_excused = 0;
    for (enum excuse e = NO_EXCUSE + 1; e < EXCUSES; e++) n_excused += c->n_excused[e];
    double percent = c->n_stops ? 100.0 / c->n_stops : 0;
    printf("%d stops, of which %d (%.1f%%) were excused:\n", c->n_stops, n_excused, n_excused * percent);
    for (enum excuse e = NO_EXCUSE + 1; e < EXCUSES; e++)
        printf("  %4.1f%%  %s (%d, of which %d stayed down)\n", c->n_excused[e] * percent, excuse_names[e],
               c->n_excused[e], c->n_unpaid[e]);
    printf("%d victims of preemption, of which %d were excused\n", c->n_victims, c->n_excused_victims);
}

/* ---------------- what the scheduler does ---------------- */

static struct judged_job *job_named(struct stops *x, struct str name)
{
    struct judged_job *j = x->jobs;
    while (!str_eq(name, str_c(j->name))) {
        j++;
        assert(j < x->jobs + STOPS_JOBS);
    }
    return j;
}

static void judge_launch(struct stops *x, const struct model_process *p, const struct judged_job *j,
                         struct stop_debt *d)
{
    const struct judged_job *own = stops_seen(x, p)->job;
    if (own == j && p->instance == d->stopped->instance) {
        d->stopped = NULL;
        return;
    }

    bool is_home = p->agent == stops_home(x, d->stopped);
    bool may_override = own->is_production && !j->is_production && (is_home || may_move(x, d));
    if (may_override && !has_room_at_home(x, d)) excuse(x, d, EXCUSE_PREEMPTOR);
    if (own != j && is_home && !d->taker) d->taker = p;
}

void stops_on_launch(struct stops *x, const struct model_process *p, const struct task *t)
{
    struct judged_job *own = job_named(x, t->config->api->job->name);
    struct str command = t->config->api->executor_config->data.str;
    int version = (int)strtol((const char *)memchr(command.p, '@', command.n) + 1, NULL, 10);
    *stops_seen(x, p) = (struct seen_process){ .job = own, .version = version };
    if (own->is_production) x->production_cpus_launched += p->cpus;

    if (p->instance < own->instances) {
        if (own->replaced[p->instance] != own->latest[p->instance]) own->replaced[p->instance] = NULL;
        own->latest[p->instance] = p;
    }
    EACH_JUDGED_JOB(x, j)
    {
        EACH_DEBT(j, d)
        {
            if (d->stopped) judge_launch(x, p, j, d);
        }
    }
}

/* A process that the master had written off is killed when its agent returns. Its place still belongs to its instance,
 * unless that has started elsewhere. */
void stops_on_kill(struct stops *x, const struct model_process *p)
{
    struct seen_process *seen = stops_seen(x, p);
    if (seen->is_doomed || !p->is_written_off) return;
    seen->is_doomed = true;
    if (p->instance >= seen->job->instances || seen->job->latest[p->instance] == p) open_debt(x, p, BY_LOSS);
}

/* The first stop counts: an update may take over a task in the step in which another cause has stopped it. */
static enum stop_kind kind_of(const struct api_scheduled_task *saved)
{
    const struct api_task_event *stop = &saved->task_events[saved->n_task_events - 1];
    while (stop > saved->task_events && status_in(stop[-1].status, ST(DRAINING) | ST(RESTARTING))) stop--;
    if (stop->status == API_SCHEDULE_STATUS_KILLING) return BY_UPDATE;
    if (stop->status == API_SCHEDULE_STATUS_DRAINING) return BY_DRAIN;
    return str_has_prefix(stop->message, "Stopped for the ") ? BY_TRANSFER : BY_RESTART;
}

/* Whether the task is preempted for the successor of a task that has a process. */
static bool is_victim_of_wait(const struct stops *x, const struct api_scheduled_task *victim)
{
    const struct api_task_event *event = &victim->task_events[victim->n_task_events - 1];
    EACH_PRESENT(x->m, p)
    {
        if (event->message.p && strstr(event->message.p, p->task_id.p)) return true;
    }
    return false;
}

static void on_task_saved(struct stops *x, const struct api_scheduled_task *saved)
{
    if (!status_in(saved->status, TASKS_STOPPING)) return;
    EACH_PRESENT(x->m, p)
    {
        struct seen_process *seen = stops_seen(x, p);
        if (seen->is_doomed || !str_eq(p->task_id, saved->assigned_task->task_id)) continue;
        seen->is_doomed = true;
        if (!p->is_alive) return;
        model_trace(x->m, "%s on a%d is %s", p->name.p, p->agent, status_name(saved->status));

        /* A victim has no successor to wait for. */
        if (saved->status == API_SCHEDULE_STATUS_PREEMPTING) {
            x->n_victims++;
            x->counts->n_victims++;
            x->has_victims_of_wait |= is_victim_of_wait(x, saved);
            return;
        }
        enum stop_kind kind = kind_of(saved);
        stops_judge_decision(x, p, kind);
        open_debt(x, p, kind);
    }
}

static void on_update_event(struct stops *x, const struct api_save_job_update_event *op)
{
    struct judged_job *j = job_named(x, op->key->job->name);
    enum api_job_update_status status = op->event->status;
    if (j->is_rolling_back && update_in(status, UPDATE_BIT(ROLLED_BACK) | UPDATE_BIT(FAILED)))
        stops_judge_rollback(x, j);

    /* The successors of a larger version are no longer wanted. */
    bool turns = update_in(status, UPDATE_BIT(ROLLING_BACK) | UPDATE_BIT(ABORTED) | UPDATE_BIT(FAILED));
    if (turns && j->is_mixed && j->is_production) stops_excuse_victims(x);

    j->is_updating = update_in(status, UPDATES_ACTIVE);
    if (!j->is_updating) j->update_ended_ms = x->m->rig.now_ms;
    j->is_rolling_back = status == API_JOB_UPDATE_STATUS_ROLLING_BACK;
}

static void on_host_saved(struct stops *x, const struct api_host_attributes *host)
{
    int64_t *drained_ms = &x->drained_ms[strtol(host->host.p + strlen("host"), NULL, 10)];
    if (host->mode != API_MAINTENANCE_MODE_DRAINED)
        *drained_ms = 0;
    else if (!*drained_ms)
        *drained_ms = x->m->rig.now_ms;
}

void stops_on_step(struct stops *x, const struct api_op *ops, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct api_op *op = &ops[i];
        for (uint32_t k = 0; op->save_tasks && k < op->save_tasks->n_tasks; k++)
            on_task_saved(x, &op->save_tasks->tasks[k]);
        if (op->save_job_update_event) on_update_event(x, op->save_job_update_event);
        if (op->save_host_attributes) on_host_saved(x, op->save_host_attributes->host_attributes);
    }
}
