/* The objects of the master and its agents, and who owns them. Only the files that implement master.h use
 * this header.
 *
 *   master ── frameworks ── tasks (those the master knows, by id), offers
 *          └─ agents ────── tasks (those on the agent or known there), executors, offers, refusals
 *
 * A task is one object with two halves. `on_agent`: the agent runs it, or has status updates to deliver. `at_master`:
 * the master knows it. The task is freed when both are false and the master does not remember it as unreachable. */
#ifndef AURORA_MESOS_LOCAL_STATE_H
#define AURORA_MESOS_LOCAL_STATE_H

#include "mesos/local/master/master.h"
#include "mesos/local/master/alarms.h"

#include "core/base/rng.h"
#include "core/base/uuid.h"

#include "mesos/messages.pb-c.h"
#include "mesos/scheduler.pb-c.h"

#include <uthash.h>
#include <utlist.h>

enum { MASTER_ID_BYTES = 37, ID_BYTES = 64 }; /* sizes of ids that the master creates, with the NUL */

/* ---------------- frameworks ---------------- */

enum framework_state {
    FRAMEWORK_ABSENT,    /* unknown to this master, but agents that are away have tasks of it */
    FRAMEWORK_RECOVERED, /* known from an agent that has come back */
    FRAMEWORK_CONNECTED,
    FRAMEWORK_DISCONNECTED,
};

/* These numbers are stored with tasks. */
enum framework_capability {
    CAN_REVOCABLE = 1,
    CAN_GPUS = 4,
    CAN_PARTITION = 8,
};

struct framework {
    struct master *m;
    char *id;
    enum framework_state state;
    bool is_stored; /* it is known only from stored tasks */
    bool active;    /* it gets offers; only while connected */
    struct upid pid;
    char *name, *user, *hostname, *webui_url;
    char *principal; /* NULL: none */
    int64_t failover_timeout_ms;
    unsigned capabilities;
    const char *role; /* one of `roles` */
    char **roles;     /* all that it has had, since tasks and offers point to them */
    uint32_t n_roles;
    bool is_suppressed;
    struct task *tasks; /* uthash by id: those that the master knows or remembers as unreachable */
    struct offered *offers;
    struct offered *last_sent; /* during an allocation: the offers after this one are new */
    uint32_t refusal_epoch;    /* refusals from an earlier epoch do not count */
    struct alarm failover;
    struct framework *prev, *next;
};

/* A framework that was torn down. Its id cannot be used again. */
struct completed {
    char *id;
    struct completed *prev, *next;
};

/* ---------------- agents ---------------- */

enum agent_state { AGENT_REGISTERED, AGENT_DISCONNECTED, AGENT_UNREACHABLE, AGENT_GONE, AGENT_RECOVERED };

/* An offer that has been sent and not answered. */
struct offered {
    char id[ID_BYTES];
    struct framework *fw;
    struct agent *agent;
    const char *role; /* a role of fw */
    struct res res;
    UT_hash_handle hh;
    struct offered *fw_prev, *fw_next, *agent_prev, *agent_next;
};

/* The framework does not want to be offered these resources for a while. */
struct refusal {
    struct framework *fw;
    uint32_t epoch;
    const char *role;
    int64_t until_ms;
    struct res res;
    struct refusal *next;
};

struct executor {
    struct framework *fw;
    struct agent *agent;
    char *id;
    struct res res;
    struct buf identity;          /* executor_identity() */
    uint32_t n_tasks;             /* tasks that have not ended on the agent */
    char container_id[UUID_SIZE]; /* empty unless it runs task groups */
    struct alarm exit;
    struct executor *next;
};

struct agent {
    struct master *m;
    uint32_t number; /* counts from 1; the agent's pid is slave(number) */
    char id[ID_BYTES];
    char *hostname;
    struct res total, free; /* free: what the master considers as neither offered nor used */
    Mesos__Attribute **attributes;
    uint32_t n_attributes;
    bool has_gpus;
    bool restarting; /* its process is down, until it reregisters */
    enum agent_state state;
    int64_t unreachable_ms;
    struct alarm timer; /* until a disconnected agent is unreachable, or a recovered one comes back */
    struct offered *offers;
    struct refusal *refusals;
    struct executor *executors;
    struct task *tasks;
    int64_t quiet_until_ms; /* there is nothing to offer before; 0: unknown */
    UT_hash_handle hh;
};

/* ---------------- tasks ---------------- */

/* TaskStatus.healthy */
enum health { HEALTH_UNSET, HEALTHY, UNHEALTHY };

struct update {
    uint8_t uuid[16];
    Mesos__TaskState state;
    Mesos__TaskStatus__Source source;
    int reason; /* -1: none */
    char *message;
    enum health health;
    int64_t check_request; /* that the pass answers; 0: none */
    double timestamp;
    struct update *next;
};

/* What a task of a group has in addition. */
struct membership {
    uint64_t group; /* equal for the tasks of one LAUNCH_GROUP */
    char container_id[UUID_SIZE], parent_id[UUID_SIZE];
    int64_t group_mem; /* of the executor and all tasks, in thousandths; 0 if each task has a cgroup of its own */
};

struct task {
    char *id;
    char *name;
    struct framework *fw;
    struct agent *agent;
    struct executor *executor; /* NULL for a command task, and after the executor has ended */
    char *executor_id;
    bool custom;               /* it has an ExecutorInfo */
    struct membership *member; /* NULL: it is not in a group */
    struct res res;
    const char *role;
    int64_t kill_grace_ms; /* -1: the default */
    char *command;         /* for GET /state; may be NULL */

    /* the agent's half */
    bool on_agent;
    Mesos__TaskState run_state;
    struct update *queue; /* the first one has been sent and waits for its acknowledgement */
    int64_t backoff_ms;
    struct alarm retry, sim;
    bool killing, unhealthy;   /* unhealthy: killed for failed health checks */
    bool has_health_check;     /* a simulated task, which passes it */
    struct sim_script *script; /* of a simulated task; NULL: the simulator's own */
    void *run;                 /* the runner's handle; NULL: simulated, or ended */
    char *run_path;            /* the sandbox; NULL: simulated */
    struct buf inspection;     /* the part of `docker inspect` that its updates have as data; may be empty */
    struct buf last_use;       /* the value of LABEL_LAST_USE; may be empty */

    /* the master's half */
    bool at_master, unreachable, kill_wanted;
    Mesos__TaskState state;
    bool has_status; /* an update has been forwarded to the scheduler */
    Mesos__TaskState status_state;
    enum health health; /* in the last update */
    uint8_t status_uuid[16];

    UT_hash_handle hh;        /* in fw->tasks */
    struct task *prev, *next; /* in agent->tasks */
};

/* ---------------- the master ---------------- */

struct authentication {
    struct upid pid;
    char *principal;
    struct authentication *next;
};

struct master {
    struct master_config config;
    char *hostname;
    char id[MASTER_ID_BYTES];
    int64_t now_ms;
    struct rng rng;
    struct timers timers;
    struct alarm batch;  /* offers resources of all agents, once per allocation interval */
    struct alarm prompt; /* the same, soon after an agent or a scheduler has come */
    struct res_table *table;
    struct framework *frameworks;
    struct completed *completed;
    uint32_t n_completed;
    struct agent *agents; /* uthash by id, in order of arrival */
    uint32_t n_agents, n_recovered, last_agent;
    struct offered *offers; /* uthash by id */
    uint64_t next_framework, next_offer, next_group;
    struct authentication *authentications;
    struct master_totals totals; /* only the counters are kept up to date */
};

/* ---------------- frameworks.c ---------------- */

struct framework *framework_find(struct master *m, const char *id);
/* The framework of a stored task, whose role it takes. It is created if it is unknown. */
struct framework *framework_recover(struct master *m, const Mesos__Stored__Identity *id);
bool framework_connected(const struct framework *f);
/* Sends a message to the framework's scheduler. */
void framework_send(struct master *m, struct framework *f, const ProtobufCMessage *msg);
void framework_error(struct master *m, const struct upid *to, const char *text);
void framework_subscribe(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info, bool force);
void framework_deactivate(struct master *m, struct framework *f, bool rescind);
/* Ends the framework and its tasks. Its id cannot be used again. */
void framework_teardown(struct master *m, struct framework *f);
/* Forgets a framework, as a new master does. Frees it unless agents have tasks of it. */
void framework_forget(struct master *m, struct framework *f);
void framework_free(struct master *m, struct framework *f);
void completed_clear(struct master *m);

/* ---------------- authentications.c ---------------- */

void authentication_forget(struct master *m, const struct upid *pid);
/* The principal as which a process has been authenticated, or NULL. */
const char *authenticated_principal(struct master *m, const struct upid *pid);
/* Checks whether a process may subscribe a framework. Returns false with a reason in err_text. */
bool authentication_check(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info,
                          struct buf *err_text);

/* ---------------- launch.c ---------------- */

void call_accept(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Accept *accept);

/* ---------------- reservations.c ---------------- */

/* Executes RESERVE, UNRESERVE, CREATE, DESTROY or GROW_VOLUME on what remains of an offer. Ignores other operations.
 * A volume that has grown moves to `grown`: as in Mesos, the same call cannot use it. */
void reservation_operate(struct framework *f, struct agent *a, const char *role, const Mesos__Offer__Operation *op,
                         struct res *offered, struct res *grown);
/* Applies the checkpoint to a new agent. Returns false, with a reason in err_text, if it does not fit. */
bool reservations_recover(struct agent *a, struct buf *err_text);

/* ---------------- offers.c ---------------- */

/* The agent may have something to offer. With `prompt`, it is offered before the next interval. */
void offers_candidate(struct master *m, struct agent *a, bool prompt);
void offers_prompt_all(struct master *m);
void offers_start(struct master *m);
struct offered *offer_find(struct master *m, const char *id);
/* Returns the resources to the agent and frees the offer. filters are those of a decline, or NULL. */
void offer_discard(struct master *m, struct offered *o, const Mesos__Filters *filters);
void offer_rescind(struct master *m, struct offered *o);
/* Frees the offer without returning its resources. The caller must have taken o->res. */
void offer_remove(struct master *m, struct offered *o);
/* Returns the unused resources of an answered offer. The filters of the answer say when they may be offered again. */
void offer_recover(struct master *m, struct framework *f, struct agent *a, const char *role, const struct res *res,
                   const Mesos__Filters *filters);
void refusals_clear(struct agent *a);

/* ---------------- agents.c ---------------- */

const char *agent_pid(const struct agent *a, char out[UPID_TEXT_MAX]);
struct agent *agent_find(struct master *m, const char *id);
struct executor *executor_find(struct agent *a, const struct framework *f, const char *id);
struct executor *executor_new(struct agent *a, struct framework *f, const Mesos__ExecutorInfo *info,
                              struct res_table *t);
/* Frees an executor and its resources in the master's account. */
void executor_remove(struct agent *a, struct executor *e);
void agent_free(struct master *m, struct agent *a);
/* A new master has taken over. It knows the agent only from the registry until the agent comes back, at at_ms or, if
 * that is negative, when master_return_agent() is called. */
void agent_recover(struct master *m, struct agent *a, int64_t at_ms);

/* ---------------- tasks.c ---------------- */

struct task *task_known(struct framework *f, const char *id);
/* Creates the task of a launch in the state STAGING, on the agent and at the master. Takes over *res. */
struct task *master_add_task(struct master *m, struct framework *f, struct agent *a, const Mesos__TaskInfo *info,
                             struct res *res, const char *role);
/* The agent starts to run or simulate the task. */
void task_start(struct master *m, struct task *t, const Mesos__TaskInfo *info);
void task_kill(struct master *m, struct task *t, int64_t grace_ms);
/* Has the task checked now. If that passes, an update answers the request. */
void task_check(struct master *m, struct task *t, int64_t request);
/* The agent or the master forgets the task. The task is freed when both have. */
void task_drop_agent_half(struct master *m, struct task *t);
void task_drop_master_half(struct master *m, struct task *t);
/* The agent sends its pending update again, as after a new connection. */
void task_resume(struct master *m, struct task *t);
/* The master knows a task that the agent does not have. The agent reports it as lost. */
void task_missing(struct master *m, struct task *t);
void task_acknowledge(struct master *m, struct task *t, const uint8_t uuid[16]);
/* Sets the state at the master. If the task ends, its resources become free in the master's account. */
void task_set_state(struct master *m, struct task *t, Mesos__TaskState state);
bool task_uses_resources(const struct task *t);
/* A status update that the master makes itself. It has no uuid. Unknown ids are NULL. with_pid adds a null pid, as in
 * all updates except those of a reconciliation. unreachable_ms may be 0. */
struct master_update {
    const char *task_id, *agent_id, *executor_id;
    Mesos__TaskState state;
    int reason;
    const char *message;
    enum health health;
    bool with_pid;
    const struct task *container_of; /* the task whose container ids are reported, or NULL */
    int64_t unreachable_ms;
};
void master_update(struct master *m, struct framework *f, const struct master_update *u);

#endif
