#include "core/per_agent/per_agent.h"

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/replace/replace.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/filter.h"
#include "core/placement/fit/holds.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/tasks/tasks.h"
#include "core/tasks/update_configs.h"
#include "core/update/canary.h"

enum {
    RETRY_MS = 2000,            /* of a visit that had to wait */
    SCAN_MS = 60 * 1000,        /* between visits of all hosts, which find the agents that are silent */
    SILENCE_MS = 2 * 60 * 1000, /* for which an instance is pending on an agent that has shown no sign of life */
    OFFER_MS = 10 * 1000,       /* within which an agent offers its free resources */
};

struct follower {
    struct map_link by_text; /* first member */
    struct api_job_key *key;
    struct config *config; /* for new instances; a reference. NULL: not known yet */
    bool is_outdated;      /* the record has changed since `config` was chosen */
    bool was_updating, was_scanned, has_checked_numbers;
    int64_t unchecked;    /* the lowest number that has not been checked */
    int32_t replacing;    /* the instance that is being stopped for the job's version; -1: none */
    const char *obstacle; /* completes "Some agents have no instance, because ..."; NULL: none */
    int64_t obstacle_ms;  /* when it was last met, on the monotonic clock */
    struct arena arena;
};

struct per_agent {
    struct map jobs;
    bool has_outdated;
    struct map due, later;     /* hosts to visit now, and after RETRY_MS */
    struct buf host;           /* the one that is being visited */
    struct follower *next_job; /* to visit it for; NULL: the next host's turn */
    bool is_scanning;          /* all hosts are being visited */
    struct buf scanned;        /* the last host that the scan has reached; empty: none */
    struct sched_timer work, retry, scan;
};

static struct follower *find_follower(const struct sched *s, const struct job *j)
{
    return j ? (struct follower *)map_find(&s->per_agent->jobs, j->text) : NULL;
}

/* ---------------- queues of hosts ---------------- */

static void on_work(struct sched *s, struct sched_timer *t);

static void wake(struct sched *s)
{
    struct per_agent *p = s->per_agent;
    if (!sched_timer_is_set(&p->work)) sched_timer_set(s, &p->work, TIMER_NEEDS_FRAMEWORK, 0, on_work);
}

static void enqueue(struct map *queue, struct str host)
{
    if (!map_find(queue, host)) (void)map_add_new(queue, host, sizeof(struct map_link));
}

static void visit_soon(struct sched *s, struct str host)
{
    if (!s->per_agent->jobs.first) return;
    enqueue(&s->per_agent->due, host);
    holds_await(s, host);
    wake(s);
}

/* The queues change places, which costs nothing however long they are. */
static void on_retry(struct sched *s, struct sched_timer *t)
{
    struct per_agent *p = s->per_agent;
    if (p->due.first) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 10, on_retry);
        return;
    }
    struct map empty = p->due;
    p->due = p->later;
    p->later = empty;
    wake(s);
}

static void visit_later(struct sched *s, struct str host)
{
    struct per_agent *p = s->per_agent;
    enqueue(&p->later, host);
    if (!sched_timer_is_set(&p->retry)) sched_timer_set(s, &p->retry, TIMER_NEEDS_FRAMEWORK, RETRY_MS, on_retry);
}

static void begin_scan(struct sched *s, struct sched_timer *t)
{
    struct per_agent *p = s->per_agent;
    sched_timer_cancel(s, t);
    p->is_scanning = true;
    buf_reset(&p->scanned);
    wake(s);
}

/* ---------------- one job on one host ---------------- */

static void remove_instance(struct sched *s, const struct task *t, const char *why)
{
    step_pin(&s->step, t);
    task_change(s, t->id,
                &(struct task_order){
                    .to = API_SCHEDULE_STATUS_KILLING, .only_from = -1, .message = str_c(why), .cause = "per-agent" });
}

static const char *find_obstacle(const struct sched *s, const struct job *j, const struct config *config)
{
    if (record_awaits_more_kills(s, j->record)) return "a client has killed instances within the last 5 minutes";
    if (job_present(j) >= s->config.max_tasks_per_job) return "the job has reached -max_tasks_per_job";
    if (!quota_has_room(s, config, 1)) return "the role's quota is used up";
    return state_has_room(s, TASK_BYTES_WITHOUT_CONFIG) ? NULL : "the scheduler's state is full";
}

/* After a start, the agents that had an instance come first: the quota may not cover more. */
static bool must_wait_for_others(const struct sched *s, const struct follower *f, const struct api_job_record *r,
                                 const struct api_host_attributes *host)
{
    if (f->was_scanned || !r->n_instance_ids || s->wall_ms - r->changed_ms > OFFER_MS) return false;
    return !record_has_instance(r, host_number(host));
}

/* An update adds and removes the instances of the agents whose eligibility it changes, at its own pace. */
static bool is_left_to_update(const struct job *j, int32_t number)
{
    const struct api_job_update_details *d = j->active_update;
    if (!d || update_turned_back(d)) return false;
    return (update_config_before(d, number) == NULL) != (update_config_after(d, number) == NULL);
}

static void add_instance(struct sched *s, struct follower *f, const struct job *j,
                         const struct api_host_attributes *host)
{
    if (!roster_wants(s, f->config->api, host) || is_left_to_update(j, host_number(host))) return;
    if (must_wait_for_others(s, f, j->record, host)) {
        visit_later(s, host->host);
        return;
    }
    const char *obstacle = find_obstacle(s, j, f->config);
    if (obstacle) {
        if (!per_agent_falls_short(s, j)) job_changed(s, f->key);
        f->obstacle = obstacle;
        f->obstacle_ms = s->mono_ms;
        visit_later(s, host->host);
        return;
    }

    /* An older leader drops the numbers, so a task that it has left may have the next one. */
    int32_t number = roster_number(s, host);
    if (!store_job_instance(j, number)) tasks_insert(s, f->config, &number, 1, "per-agent");
}

/* The message of the KILLING event, or NULL if the task may stay. A task is judged by its own
 * constraints: new ones take effect through an update. The drain stops a task that has an agent. */
static const char *why_misplaced(struct sched *s, const struct task *t, const struct api_host_attributes *host)
{
    if (t->slave_host.p && !str_eq(t->slave_host, host->host)) return "The instance's number is another agent's.";
    if (!filter_host(host, t->config->api)) return "The agent no longer satisfies the job's constraints.";
    if (t->slave_id.p) return NULL;
    if (!host_is_in_service(host)) return "The agent is drained.";

    enum agent_presence presence = roster_presence(s, host);
    if (presence != AGENT_UNHEARD) return presence == AGENT_GONE ? "The agent is gone." : NULL;

    /* The loss may have been reported to no leader. An agent that has only lost the task soon offers its resources. */
    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    int64_t patience_ms = ancestor && ancestor->status == API_SCHEDULE_STATUS_LOST ? OFFER_MS : SILENCE_MS;
    if (s->mono_ms - sched_connected_since(s) > OFFER_MS && task_age_ms(s, t) > patience_ms)
        return "The agent makes no offers.";
    visit_later(s, host->host);
    return NULL;
}

/* Whether the task must get the job's version without an update. A pending one has nothing to lose, so it always
 * does. */
static bool lags_behind(const struct sched *s, const struct follower *f, const struct job *j, const struct task *t)
{
    if (t->config == f->config || (t->slave_id.p && !j->record->converges)) return false;
    return !gate_rival(s, GATE_CATCH_UP, j, t);
}

static void review_catch_up(struct sched *s, struct replacement *r);
static void note_catch_up(struct sched *s, struct replacement *r);

static struct replacement_request request_to_catch_up(struct follower *f, const struct task *t,
                                                      const struct api_host_attributes *host)
{
    static const struct replacement_hooks hooks = { .review = review_catch_up, .on_stop = note_catch_up };

    /* Between its kill and its next task an instance does not count, so the gate would let others go. */
    return (struct replacement_request){ .cause = GATE_CATCH_UP,
                                         .turn = t->slave_id.p && f->replacing >= 0 ? REPLACE_DELAYED : REPLACE_NOW,
                                         .task = t,
                                         .message = STR("Killed to get the job's current version."),
                                         .successor = filter_host(host, f->config->api) ? f->config : NULL,
                                         .limits_from = f->config->api,
                                         .hooks = &hooks };
}

static void review_catch_up(struct sched *s, struct replacement *r)
{
    const struct task *t = r->request.task;
    const struct job *j = store_job_of(t);
    struct follower *f = find_follower(s, j);
    const struct api_host_attributes *host = store_numbered_host(s->store, t->instance_id);
    if (f && (f->is_outdated || long_command_of(s, f->key)))
        r->request.turn = REPLACE_DELAYED;
    else if (f && host && lags_behind(s, f, j, t))
        r->request = request_to_catch_up(f, t, host);
    else
        r->request.turn = REPLACE_DROPPED;
}

static void note_catch_up(struct sched *s, struct replacement *r)
{
    const struct task *t = r->request.task;
    struct follower *f = find_follower(s, store_job(s->store, task_job(t)));

    /* A pending task leaves a gap too, but it may go beside one whose stop takes longer. */
    if (f && f->replacing < 0) f->replacing = t->instance_id;
}

static void visit(struct sched *s, struct follower *f, const struct api_host_attributes *host)
{
    const struct job *j = store_job(s->store, f->key);
    if (!f->config || !j || !job_follows_agents(j)) return;
    if (long_command_of(s, f->key)) { /* such as the kill of the whole job */
        visit_later(s, host->host);
        return;
    }

    const struct task *t = roster_task_on(j, host);

    /* A new leader goes on with the catch-up that the last one has begun. */
    if (t && t->status == API_SCHEDULE_STATUS_KILLING && task_was_stopped_for(t, API_STOP_CAUSE_CATCH_UP)) {
        f->replacing = t->instance_id;
        hold_inherit(s, t, f->config);
    }
    if (t && (t->status == API_SCHEDULE_STATUS_KILLING || !t->config->is_per_agent)) return;
    if (host_number(host) == f->replacing) f->replacing = -1;
    if (!t) {
        add_instance(s, f, j, host);
        return;
    }

    const char *why = why_misplaced(s, t, host);
    struct replacement *r = replacement_waiting_for(s, t, PARTY_CATCH_UP);
    if (why) {
        remove_instance(s, t, why);
    } else if (!lags_behind(s, f, j, t)) {
        replacement_withdraw(s, r);
    } else if (!r || r->request.successor != f->config) {
        /* A pending task is deleted, which brings the next visit. */
        struct replacement_request w = request_to_catch_up(f, t, host);
        r = replacement_start(s, &w);
        if (!replacement_waits(r)) note_catch_up(s, r);
    }
}

/* ---------------- jobs ---------------- */

static const struct api_task_config *config_for_new_instances(const struct sched *s, const struct job *j)
{
    const struct api_job_update_details *d = j->active_update;
    if (!d) return record_job(s, j->record).task_config;

    /* A version that has yet to show that it works goes to no further agent, nor does one that is being rolled back. */
    bool is_trusted = !update_turned_back(d) && canary_has_passed(d);
    if (is_trusted) return record_job(s, j->record).task_config;

    const struct api_stored_job_version *v = store_job_version(s->store, &j->key, j->record->release);
    const struct api_stored_job_version *replaced = v ? store_job_version(s->store, &j->key, v->replaced) : NULL;
    if (replaced) return replaced->job->task_config;

    /* If the earlier version is not stored, the update knows what the instances had. */
    const struct api_job_update_instructions *in = d->update->instructions;
    return in->n_initial_state ? in->initial_state[0].task : NULL;
}

/* After an older leader, tasks may have numbers that no host has. Their hosts get them back where that is possible, so
 * that an upgrade restarts nothing. Returns whether all tasks have been checked. */
static bool restore_numbers(struct sched *s, struct follower *f, const struct job *j)
{
    int32_t end = store_job_last_instance(j);
    for (int looks = 0; f->unchecked <= end; looks++, f->unchecked++) {
        if (looks == LIMIT_STEP_AGENT_VISITS || step_full(&s->step)) return false;
        const struct task *t = store_job_instance(j, (int32_t)f->unchecked);
        if (!t || task_is_leaving(t) || store_numbered_host(s->store, t->instance_id)) continue;

        /* The older leader may have assigned a task, which it cannot launch, to any agent. */
        bool has_started = t->slave_host.p && t->status != API_SCHEDULE_STATUS_ASSIGNED;
        const struct api_host_attributes *host = has_started ? store_host(s->store, t->slave_host) : NULL;
        if (host && host_number(host) < 0 && t->config->is_per_agent)
            (void)roster_give_number(s, host, t->instance_id);
        else
            remove_instance(s, t, "No agent has the instance's number.");
    }
    return true;
}

static void drop_follower(struct per_agent *p, struct follower *f)
{
    if (p->next_job == f) p->next_job = (struct follower *)f->by_text.next;
    if (f->config) config_unref(f->config);
    arena_release(&f->arena);
    map_delete(&p->jobs, f);
}

static void refresh(struct sched *s, struct follower *f)
{
    struct per_agent *p = s->per_agent;
    const struct job *j = store_job(s->store, f->key);
    const struct api_task_config *task = j && job_follows_agents(j) ? config_for_new_instances(s, j) : NULL;
    struct config *config = task ? store_intern_config(s->store, task) : NULL;
    if (!config || !config->is_per_agent) {
        if (config) config_unref(config);
        drop_follower(p, f);
        return;
    }

    s->step.bytes += config->n_bytes;
    if (config != f->config || f->was_updating != (j->active_update != NULL)) {
        f->was_scanned = false;
        begin_scan(s, &p->scan);
    }
    if (f->config) config_unref(f->config);
    f->config = config;
    f->was_updating = j->active_update != NULL;
    if (!f->has_checked_numbers) f->has_checked_numbers = j->n_tasks == j->n_terminal || restore_numbers(s, f, j);
    f->is_outdated = !f->has_checked_numbers;
}

/* Returns whether all are current. */
static bool refresh_followers(struct sched *s)
{
    struct per_agent *p = s->per_agent;
    int budget = 4;
    for (struct map_link *l = p->has_outdated ? p->jobs.first : NULL, *next; l; l = next) {
        next = l->next;
        struct follower *f = (struct follower *)l;
        if (!f->is_outdated) continue;
        if (!budget-- || step_full(&s->step)) return false;
        refresh(s, f);
    }
    for (const struct map_link *l = p->has_outdated ? p->jobs.first : NULL; l; l = l->next)
        if (((const struct follower *)l)->is_outdated) return false;
    p->has_outdated = false;
    return true;
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    struct per_agent *p = s->per_agent;
    const struct job *j = store_job(s->store, key);
    struct follower *f = p->jobs.first ? find_follower(s, j) : NULL;
    if (!f && !(j && job_follows_agents(j) && j->record_is_checked)) return;
    if (!f) {
        f = map_add_new(&p->jobs, j->text, sizeof(*f));
        f->key = thrift_clone(&api_job_key_desc, key, &f->arena);
        f->replacing = -1;
    }
    if (!job_follows_agents(j)) {
        drop_follower(p, f);
        return;
    }
    f->is_outdated = p->has_outdated = true;
    wake(s);
}

/* ---------------- work ---------------- */

static void end_scan(struct sched *s)
{
    struct per_agent *p = s->per_agent;
    p->is_scanning = false;
    for (struct map_link *l = p->jobs.first; l; l = l->next) ((struct follower *)l)->was_scanned = true;
    if (p->jobs.first) sched_timer_set(s, &p->scan, TIMER_NEEDS_FRAMEWORK, SCAN_MS, begin_scan);
}

/* Returns false if no host is left. */
static bool begin_next_host(struct sched *s)
{
    struct per_agent *p = s->per_agent;
    if (!map_find(&p->due, buf_str_or_unset(&p->host))) holds_settle(s, buf_str_or_unset(&p->host));
    if (p->due.first) {
        buf_set(&p->host, p->due.first->key);
        map_delete(&p->due, p->due.first);
    } else {
        if (!p->is_scanning) return false;
        const struct api_host_attributes *next = fit_next_host(s, &p->scanned);
        if (!next || !p->jobs.first) {
            end_scan(s);
            return false;
        }
        roster_watch(s, next);
        buf_set(&p->host, next->host);
    }
    p->next_job = (struct follower *)p->jobs.first;
    return true;
}

static void on_work(struct sched *s, struct sched_timer *t)
{
    struct per_agent *p = s->per_agent;
    /* A timer of 0 ms would run again in this step. */
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_work);
    if (!refresh_followers(s)) return;

    for (uint32_t looks = 0; looks < LIMIT_STEP_AGENT_VISITS && step_has_capacity(&s->step); looks++) {
        if (!p->next_job && !begin_next_host(s)) {
            if (!p->has_outdated) sched_timer_cancel(s, t);
            return;
        }
        struct follower *f = p->next_job;
        const struct api_host_attributes *host = store_host(s->store, buf_str_or_unset(&p->host));
        p->next_job = f ? (struct follower *)f->by_text.next : NULL;
        if (!f || !host) continue;
        looks += f->config ? filter_cost(f->config->api) - 1 : 0;
        visit(s, f, host);
    }
}

/* ---------------- for the verdict ---------------- */

static bool is_obstructed(const struct sched *s, const struct follower *f)
{
    return f->obstacle && s->mono_ms - f->obstacle_ms < 2 * (int64_t)RETRY_MS;
}

bool per_agent_falls_short(const struct sched *s, const struct job *j)
{
    if (!j || !job_follows_agents(j)) return false;
    const struct follower *f = find_follower(s, j);
    if (!f) return false;
    if (is_obstructed(s, f)) return true;

    /* That it has no instance means something only after all agents have been examined. */
    return f->was_scanned && j->n_tasks == j->n_terminal;
}

struct str per_agent_shortfall(const struct sched *s, const struct job *j, struct arena *a)
{
    if (!per_agent_falls_short(s, j)) return (struct str){ 0 };
    const struct follower *f = find_follower(s, j);
    if (is_obstructed(s, f)) return arena_strf(a, "Some agents have no instance, because %s.", f->obstacle);
    return STR("No agent in service satisfies the job's constraints.");
}

/* ---------------- the feature ---------------- */

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!s->per_agent->jobs.first || c->from < 0) return;
    bool has_no_agent = c->deleted || !status_in(t->status, TASKS_SLAVE_ASSIGNED);

    /* A task from before the job had one instance per agent keeps a host's number until it terminates. */
    if (!has_no_agent || !(t->config->is_per_agent || find_follower(s, store_job(s->store, task_job(t))))) return;
    const struct api_host_attributes *host = store_numbered_host(s->store, t->instance_id);
    if (host) visit_soon(s, host->host);
}

static void on_host_changed(struct sched *s, const struct host_changed *c)
{
    visit_soon(s, c->host);
}

static bool list_per_agent_job(const struct job *j, void *list)
{
    if (job_follows_agents(j)) buf_add(list, (const void *)&j, sizeof(const struct job *));
    return true;
}

/* The first offers may come from agents that lack instances, so these jobs cannot wait for the sweep of all records. */
static void on_leading(struct sched *s)
{
    struct buf list = { 0 };
    store_each_job(s->store, (struct str){ 0 }, list_per_agent_job, &list);
    const struct job *const *jobs = (const struct job *const *)(void *)list.data;
    for (size_t i = 0; i < list.len / sizeof(const struct job *) && !step_full(&s->step); i++)
        record_check(s, thrift_clone(&api_job_key_desc, &jobs[i]->key, &s->step.scratch));
    buf_release(&list);
}

static void init(struct sched *s)
{
    roster_set_listener(s, visit_soon);
}

static void release(struct sched *s)
{
    struct per_agent *p = s->per_agent;
    while (p->jobs.first) drop_follower(p, (struct follower *)p->jobs.first);
    map_delete_all(&p->due);
    map_delete_all(&p->later);
    buf_release(&p->host);
    buf_release(&p->scanned);
}

const struct sched_feature per_agent_feature = {
    .state = FEATURE_STATE(per_agent),
    .init = init,
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
    .on_host_changed = on_host_changed,
    .on_job_changed = on_job_changed,
};
