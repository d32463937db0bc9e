/* The durable state in memory: tasks, cron templates, quotas, hosts, job updates, maintenance requests and the
 * framework id. Only store_apply() and new_tasks_store() (core/store/new_tasks.h) change it;
 * replaying the log therefore gives the same state.
 *
 * Tasks are immutable versions with a reference count. A change puts a new version in place, so that an answer in
 * progress keeps what it shows for the price of a reference, and a snapshot in progress keeps everything
 * (core/store/image.h).
 *
 * Functions that return a pointer lend it: it is valid until the next change of the store. Those that take a callback
 * stop when it returns false. Their order depends only on the order of changes, never on hashes or addresses. */
#ifndef AURORA_CORE_STORE_STORE_H
#define AURORA_CORE_STORE_STORE_H

#include "core/base/arena.h"
#include "core/base/str.h"
#include "core/store/task_status.h"

#include "api.gen.h"

/* ---------------- tasks ---------------- */

/* What tasks take of a quota. */
struct usage {
    int64_t cpus; /* thousandths */
    int64_t ram_mb;
    int64_t disk_mb;
};

/* Quota is counted separately for production tasks and for tasks with a `dedicated` constraint. */
enum quota_class {
    QUOTA_PROD_SHARED, /* the one that is limited */
    QUOTA_PROD_DEDICATED,
    QUOTA_NON_PROD_SHARED,
    QUOTA_NON_PROD_DEDICATED,
    QUOTA_CLASSES
};

/* An interned TaskConfig in storage form: equal configs have equal pointers. */
struct config {
    const struct api_task_config *api; /* in the config's own memory */
    uint64_t hash;
    uint64_t serial;  /* from 1; unlike its address, never used again in its store */
    uint32_t n_bytes; /* of its encoding (TBinary) */
    uint32_t refs;
    enum quota_class quota_class;
    bool is_per_agent;                /* task_is_per_agent() */
    struct usage usage;               /* of one task */
    const struct config_ports *ports; /* core/store/config_ports.h; NULL: none has details */
};

/* core/launch/plan.h. It is made at the first call, so only the loop's thread may ask for it. It stays
 * while the config has a reference other than those of ended tasks, and else until store_free_idle_plans(). */
const struct launch_plan *config_plan(const struct config *c);
/* Roughly what a launch sends to Mesos: all but the files, which the agent fetches. It needs the plan. */
size_t config_launch_bytes(const struct config *c);

struct task_event {
    int64_t timestamp_ms;
    enum api_schedule_status status;
    uint32_t facts_at : 31;         /* for task_event_facts(): their distance in bytes; 0: it has none */
    uint32_t has_derived_facts : 1; /* they follow from the message, and are not stored */
    struct str message;             /* unset: none */
    struct str scheduler;           /* interned host name */
};

struct assigned_port {
    struct str name;
    int32_t port;
};

struct task {
    uint32_t refs;
    enum api_schedule_status status;
    int32_t instance_id;
    int32_t failure_count;
    int32_t times_partitioned;
    uint32_t change; /* each version gets the next number when it is put into the store */
    struct config *config;
    struct str id;
    struct str ancestor_id;          /* unset: none */
    struct str slave_id;             /* unset: not assigned */
    struct str slave_host;           /* interned, like slave_id */
    const struct task_event *events; /* oldest first */
    uint32_t n_events;
    bool unhealthy; /* the latest health event says so */
    bool is_extra;  /* its first event says so: core/replace/surge.h */
    const struct assigned_port *ports;
    uint32_t n_ports;
    struct slot *slot; /* for the store only: its place, as long as this is the present version */
};

const struct task *task_ref(const struct task *t);
void task_unref(const struct task *t);
/* A shallow api_scheduled_task, partly in a: it points into t and is valid while t is referenced. */
void task_to_api(const struct task *t, struct api_scheduled_task *out, struct arena *a);
/* The same with the facts of its events, for the log, snapshots and backups. */
void task_to_stored(const struct task *t, struct api_scheduled_task *out, struct arena *a);

/* ---------------- the store and its changes ---------------- */

struct store *store_new(void);
/* All references to tasks must have been returned. What images show (core/store/image.h) is freed with the last image.
 */
void store_free(struct store *s);
/* Whether an image shows it. */
bool store_is_shown(const struct store *s);
/* An old image may have kept more alive than one event-loop iteration can free. Each call frees a batch of the rest. */
bool store_has_garbage(const struct store *s);
void store_collect_garbage(struct store *s);
/* Between steps: frees plans of configs that only ended tasks have. */
void store_free_idle_plans(struct store *s);

/* Applies one op, or returns ERR_INVALID and changes nothing. The op is only read; it needs no storage form. */
int store_apply(struct store *s, const struct api_op *op);
/* Drops everything except the framework id, as a snapshot in the log does before it is applied. */
void store_reset(struct store *s);
/* Takes the framework id, which store_reset() leaves alone, from another store, unless s has its own. */
void store_inherit(struct store *s, const struct store *from);
/* Sorts the job updates, and the tasks of each job, by the time of their last event. Must be called after a snapshot
 * has been applied as ops, since its tasks come in the order in which they were created. */
void store_sort_jobs(struct store *s);

/* ---------------- reading tasks ---------------- */

const struct task *store_task(const struct store *s, struct str task_id);
/* Has the processor fetch what store_task() will read for each of these ids, for those who look up many. They then wait
 * for memory only once. */
enum { STORE_FETCHED_AT_ONCE = 16 };
void store_fetch_tasks(const struct store *s, const struct str *ids, uint32_t n);
/* The same for one id with this hash_key(), in two stages: its bucket, and some time later what that points to. */
void store_fetch_task_bucket(const struct store *s, uint32_t hash);
void store_fetch_task_slot(const struct store *s, uint32_t hash);
/* The same for what a task changes that is assigned to one of these agents and hosts. */
void store_fetch_agents(const struct store *s, const struct str *agents, const struct str *hosts, uint32_t n);
/* The same for the first task that store_host_current_tasks() returns for each of these hosts. */
void store_fetch_host_tasks(const struct store *s, const struct str *hosts, uint32_t n);
/* Whether t is still what store_task() returns for its id. */
static inline bool task_is_present(const struct task *t)
{
    return t->slot;
}
uint64_t store_task_count(const struct store *s);
/* The `change` of the newest version of any task. It wraps around. */
uint32_t store_task_changes(const struct store *s);
/* Roughly what tasks, cron templates and job updates take in a snapshot before it is compressed. */
size_t store_bytes(const struct store *s);
uint32_t store_status_count(const struct store *s, enum api_schedule_status status);

struct task_list {
    const struct task **v;
    uint32_t n;
};
/* The tasks that match all criteria of q, in a. q must be in storage form. The caller applies offset and limit; if one
 * of them is set, the tasks are in the order in which they were first stored, so that pages fit together. */
struct task_list store_query(const struct store *s, const struct api_task_query *q, struct arena *a);
/* The same, unless that means looking at more than `max_looks` tasks or jobs: then it returns false. */
bool store_query_within(const struct store *s, const struct api_task_query *q, uint32_t max_looks,
                        struct task_list *ret, struct arena *a);
/* At most so many tasks match. Neither function needs the storage form. */
uint32_t store_query_bound(const struct store *s, const struct api_task_query *q);
/* The elements of all its lists. */
uint32_t store_query_elements(const struct api_task_query *q);
/* Whether the query selects every task. Offset and limit do not select tasks, but a page of them. */
bool store_query_is_unlimited(const struct api_task_query *q);
/* The tasks of a job that have not ended, least recently changed first. */
struct task_list store_job_current_tasks(const struct store *s, const struct api_job_key *key, struct arena *a);
/* Tasks in any status of the set (core/store/task_status.h). */
struct task_list store_status_tasks(const struct store *s, uint32_t statuses, struct arena *a);

/* A walk through the tasks that are stored when it begins, while the store goes on changing. It costs nothing between
 * the calls, and each call costs what it visits. */
struct store_walk {
    uint32_t at, end;
    struct store_walk *next; /* of the store */
};
/* Begins, or begins again. `w` must stay where it is until store_walk_end(), which may be called at any time. */
void store_walk_begin(struct store *s, struct store_walk *w);
void store_walk_end(struct store *s, struct store_walk *w);
/* Visits up to `visits` more tasks and returns those in one of these states, at most `max`. */
struct task_list store_walk_next(struct store *s, struct store_walk *w, uint32_t statuses, uint32_t visits,
                                 uint32_t max, struct arena *a);
static inline bool store_walk_is_over(const struct store_walk *w)
{
    return w->at >= w->end;
}
/* How many tasks that are not services have an agent, and have not ended. */
uint32_t store_batch_tasks_on_agents(const struct store *s);
/* How many tasks are on their way to the agent (TASKS_STARTING). */
uint32_t store_agent_starting(const struct store *s, struct str agent_id);
/* Tasks whose agent is or was on the host; those that have not ended come first. */
struct task_list store_host_tasks(const struct store *s, struct str hostname, struct arena *a);
/* How many of them have not ended. */
uint32_t store_host_active(const struct store *s, struct str hostname);
/* How many agents have a task that has not ended. */
uint32_t store_busy_agents(const struct store *s);
/* Of those that have not ended at most max, the least recently changed first. */
struct task_list store_host_current_tasks(const struct store *s, struct str hostname, uint32_t max, struct arena *a);

/* The set of the states that the query names; all if it names none. */
uint32_t query_statuses(const struct api_task_query *q);

/* ---------------- jobs and roles ---------------- */

/* Whether the instance is in one of the ranges. */
static inline bool ranges_have(const struct api_range *v, uint32_t n, int32_t id)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].first <= id && id <= v[i].last) return true;
    return false;
}

/* Everything that is stored under one job key, summed up. A job exists as long as there is a task, a cron template, an
 * update or a record of it. */
struct job {
    struct api_job_key key;
    struct str text;                                    /* role/environment/name */
    uint32_t n_tasks, n_terminal;                       /* all tasks; those that have ended */
    uint32_t n_in[TASK_STATES];                         /* tasks by status */
    uint32_t n_unhealthy;                               /* RUNNING tasks that fail their health check */
    uint32_t n_leaving;                                 /* regular tasks for which task_is_leaving() holds */
    uint32_t n_extra;                                   /* extra instances that have not ended */
    struct usage used[QUOTA_CLASSES];                   /* by tasks that have not ended */
    const struct api_job_configuration *cron;           /* the template; NULL: not a cron job */
    int64_t cron_saved_ms;                              /* when the template was saved; 0: unknown */
    int64_t next_run_ms;                                /* store_note_next_run() */
    const struct api_job_update_details *active_update; /* NULL: none */
    uint32_t n_ended_updates;
    bool is_in_use;                      /* more is stored of it than its record */
    bool record_is_checked;              /* store_note_record_checked() */
    const struct api_job_record *record; /* as stored; core/record/record.h has the one to use. NULL: none */
};
/* NULL if there is none, here and below. */
const struct job *store_job(const struct store *s, const struct api_job_key *key);
/* The job of a task that is present. */
const struct job *store_job_of(const struct task *t);
/* The job that was stored after this one; the first one if `key` is NULL or unknown. */
const struct job *store_next_job(const struct store *s, const struct api_job_key *key);
/* Its active tasks, without extra instances and those that are leaving. */
static inline uint32_t job_present(const struct job *j)
{
    return j->n_tasks - j->n_terminal - j->n_leaving - j->n_extra;
}
static inline bool job_is_stopped(const struct job *j)
{
    return j->record && j->record->goal == API_JOB_GOAL_STOPPED;
}
/* Whether the job is running with one instance per agent. It then exists even while no agent is eligible. */
static inline bool job_follows_agents(const struct job *j)
{
    return j->record && j->record->per_agent && j->record->goal == API_JOB_GOAL_RUNNING;
}
/* Whether a task of the job is stored. A job without tasks may still have job updates or a cron template. */
bool store_job_has_tasks(const struct store *s, const struct api_job_key *key);
/* The most recently changed task that has not ended; if all have, the one that ended last. */
const struct task *store_job_latest_task(const struct job *j);
/* The latest time, up to max_ms, at which a task of the job was created; 0 if there is none. Looks only at the tasks
 * that changed last. */
int64_t store_job_created_ms(const struct job *j, int64_t max_ms);
/* The task of an instance that has not ended. */
const struct task *store_job_instance(const struct job *j, int32_t instance_id);
/* The same by the key of the job, which need not exist. */
const struct task *store_instance(const struct store *s, const struct api_job_key *job, int32_t instance_id);
/* The highest instance id of a task that has not ended. There must be such a task. */
int32_t store_job_last_instance(const struct job *j);
/* Walks through the job's active tasks, the most recently changed first. t is NULL, or the previous result. */
const struct task *store_job_previous(const struct job *j, const struct task *t);
/* The task that terminated last. From it, store_job_previous() walks through the terminal tasks. */
const struct task *store_job_last_terminal(const struct job *j);
/* Changes with what users have asked for: the instances with their configurations, the cron template, and the active
 * update; not when a task fails, moves or is replaced. Every scheduler computes the same one. 0: there is nothing. */
uint64_t store_job_revision(const struct store *s, const struct api_job_key *key);
/* For readers: when the cron job runs next, in ms since the epoch; 0: never. Only a leader knows; it is not durable. */
void store_note_next_run(struct store *s, const struct job *job, int64_t next_ms);
/* Jobs of the role, or of all roles if it is unset. */
void store_each_job(const struct store *s, struct str role, bool (*fn)(const struct job *j, void *arg), void *arg);

/* A role exists as long as one of its jobs does. */
struct role {
    struct str name;
    uint32_t n_jobs;      /* with tasks, or stopped */
    uint32_t n_cron_jobs; /* with or without */
    uint32_t n_in_use;    /* jobs of which more is stored than a record */
    uint32_t n_tasks;
    struct usage active[QUOTA_CLASSES]; /* by its tasks that have not ended */
    /* What the role's jobs use of its quota: never less than `active`. A cron job counts with all instances of its
     * template if that is more than its tasks. The instances of an active update count with the largest of their
     * initial state, their desired state and their present tasks. */
    struct usage used[QUOTA_CLASSES];
};
const struct role *store_role(const struct store *s, struct str name);
void store_each_role(const struct store *s, bool (*fn)(const struct role *r, void *arg), void *arg);

const struct api_job_configuration *store_cron_job(const struct store *s, const struct api_job_key *key);
/* The operation that restores a template from a snapshot. */
struct api_save_cron_job store_cron_job_op(const struct api_stored_cron_job *stored);
void store_each_cron_job(const struct store *s, bool (*fn)(const struct api_job_configuration *j, void *arg),
                         void *arg);
const struct api_resource_aggregate *store_quota(const struct store *s, struct str role);
void store_each_quota(const struct store *s,
                      bool (*fn)(struct str role, const struct api_resource_aggregate *quota, void *arg), void *arg);

/* Of one instance, and how it counts. */
struct usage config_usage(const struct api_task_config *c);
enum quota_class config_quota_class(const struct api_task_config *c);
/* Whether the task asks for dedicated hosts. A negated `dedicated` constraint does not. */
bool config_is_dedicated(const struct api_task_config *c);
/* Of n instances. */
struct usage config_usage_of(const struct api_task_config *c, int64_t n);
void usage_add(struct usage *sum, struct usage u, int sign);
/* The larger amount of each resource. */
struct usage usage_max(struct usage a, struct usage b);
/* The job's part of role.used. */
struct usage store_job_quota_usage(const struct job *job, enum quota_class class);
/* What the role would use if this were the active update of its job. Costs as much as the tasks of the job. */
struct usage store_usage_with(const struct store *s, const struct api_job_update *update, enum quota_class class);

/* ---------------- job updates ---------------- */

/* summary.state is what the events say; events are sorted by time. `update` stays as it is for as long as it is stored,
 * apart from the state. */
const struct api_job_update_details *store_update(const struct store *s, const struct api_job_update_key *key);
/* The one that was stored after d; the first one for NULL. NULL: there are no more. */
const struct api_job_update_details *store_next_update(const struct store *s, const struct api_job_update_details *d);
/* Whether it may still change tasks. An update without events is neither active nor has it ended. */
bool update_is_active(const struct api_job_update_details *d);
bool update_has_ended(const struct api_job_update_details *d);
/* Of its job, how many updates that have ended were created later. d must have events. */
uint32_t store_newer_updates(const struct api_job_update_details *d);
#define UPDATE_EVENT_BYTES 50 /* roughly the size of its encoding, without its message */
/* Settings from before the strategies existed get the one that they meant. */
void update_backfill_strategy(struct api_job_update_settings *s, struct arena *a);
struct update_list {
    const struct api_job_update_details **v;
    uint32_t n;
};
/* The updates that match all criteria of q, in a, the most recently modified first; of these the page that offset and
 * limit select. Values that are not positive are ignored. */
struct update_list store_updates(const struct store *s, const struct api_job_update_query *q, struct arena *a);
/* The same, unless that means looking at more than `max_looks` updates or jobs: then it returns false. */
bool store_updates_within(const struct store *s, const struct api_job_update_query *q, uint32_t max_looks,
                          struct update_list *ret, struct arena *a);
/* Whether the update meets the criteria of q. */
bool update_matches(const struct api_job_update_details *d, const struct api_job_update_query *q);

/* ---------------- hosts ---------------- */

const struct api_host_attributes *store_host(const struct store *s, struct str hostname);
/* The host after that one, or the first one if `hostname` is unset, so that a walk can take several steps. A walk
 * whose last host has been forgotten begins again, so it misses none. */
const struct api_host_attributes *store_next_host(const struct store *s, struct str hostname);
/* Up to max of those hosts at once. Returns how many. */
uint32_t store_next_hosts(const struct store *s, struct str hostname, const struct api_host_attributes **ret,
                          uint32_t max);
void store_each_host(const struct store *s, bool (*fn)(const struct api_host_attributes *h, void *arg), void *arg);
/* Negative if the host has none. */
static inline int32_t host_number(const struct api_host_attributes *h)
{
    return h->agent_number ? h->agent_number->value : -1;
}
/* The host with this number, and the lowest number above all that are in use. */
const struct api_host_attributes *store_numbered_host(const struct store *s, int32_t number);
int32_t store_next_agent_number(const struct store *s);
/* Grows with each change of a host that was stored before. Pointers to hosts are valid until then. */
uint64_t store_host_version(const struct store *s);
/* The answer that a call with this Idempotency-Key got. It counts for an hour. */
#define STORE_ANSWER_MS (INT64_C(3600) * 1000)
const struct api_kept_answer *store_answer(const struct store *s, struct str key);
/* Requests to drain a host. */
const struct api_host_maintenance_request *store_maintenance(const struct store *s, struct str hostname);

/* ---------------- the rest ---------------- */

struct str store_framework_id(const struct store *s);
/* A secret: core/sched/files_key.c. May be unset. */
struct str store_files_key(const struct store *s);
/* The open problems that receivers of notifications know of; NULL: none. No part of store_hash(). */
const struct api_notified_problems *store_notified(const struct store *s);

enum store_table { STORE_HOSTS, STORE_CRON_JOBS, STORE_MAINTENANCE, STORE_QUOTAS, STORE_UPDATES, STORE_TABLES };
uint32_t store_table_size(const struct store *s, enum store_table t);

/* The shared form of a config, with one more reference; NULL if it cannot be stored (a union without a member). */
struct config *store_intern_config(struct store *s, const struct api_task_config *api);
struct config *config_ref(struct config *c);
void config_unref(struct config *c);

/* Equal for equal states, whatever the order in which things were stored. Tests use it, and those who compare a
 * follower with its leader. */
uint64_t store_hash(const struct store *s);

#endif
