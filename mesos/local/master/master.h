/* A Mesos master with its agents that behaves like a real one towards a v0 scheduler. This module does no I/O. It gets
 * messages, the time and the results of commands through function calls, and sends messages and starts commands through
 * struct master_io. mesos/local/wire.c connects it to the network, mesos/local/agent/runner.h runs the commands.
 *
 * The master and its agents are objects in one process and exchange no messages. But each has its own knowledge: an
 * agent that is away goes on with its tasks, and a new master knows nothing until agents and schedulers come back.
 *
 * The clock counts milliseconds since the epoch and never goes back. Each call with `now_ms` sets it. */
#ifndef AURORA_MESOS_LOCAL_MASTER_H
#define AURORA_MESOS_LOCAL_MASTER_H

#include "core/base/recent_use.h"
#include "mesos/local/master/resources.h"

#include "net/libprocess.h"

#include "mesos/mesos.pb-c.h"
#include "mesos/stored_task.pb-c.h"

struct master;
struct agent;
struct task;

/* What the master asks its caller to do. Arguments are valid during the call. These functions must not call the
 * master. */
struct master_io {
    /* Sends a message from the process `master` to a scheduler. */
    void (*send)(const struct upid *to, const ProtobufCMessage *message, void *arg);
    /* Watches the connection to a process. When it breaks, the caller calls master_exited(). */
    void (*link)(const struct upid *peer, void *arg);
    /* Runs the command of a task. The caller reports each change of its state with master_task_event(). Returns a
     * handle for `kill` and `forget`. If the function pointer is NULL, all tasks are simulated. For a task of a
     * group, info->executor is the executor of the group. */
    void *(*run)(struct task *t, const Mesos__TaskInfo *info, void *arg);
    /* Ends the command, with SIGKILL only after the grace period. master_task_event() follows. */
    void (*kill)(void *run, int64_t grace_ms);
    /* Checks the health of the command now. master_task_checked() follows when a check has passed. */
    void (*check)(void *run, int64_t request);
    /* Ends the command at once. Its task no longer exists, so no event may follow. */
    void (*forget)(void *run);
    /* The agent no longer has the task, usually because its end has been acknowledged. May be NULL. */
    void (*release)(const struct task *t, void *arg);
    /* Stores all reservations and volumes of the agent with this number, and returns them (NULL: see err_text) when an
     * agent with that number is added. Both may be NULL. */
    void (*checkpoint)(uint32_t agent, const Mesos__Offer__Operation__Reserve *list, void *arg);
    const Mesos__Offer__Operation__Reserve *(*recover)(uint32_t agent, struct arena *a, struct buf *err_text,
                                                       void *arg);
    /* While it returns true, no offers are made. May be NULL. */
    bool (*withholds_offers)(void *arg);
    void *arg;
};

/* Plays the tasks that master_io.run does not get, on the master's clock. It reports with master_task_event(). */
struct simulator {
    void (*start)(struct simulator *s, struct task *t, const Mesos__TaskInfo *info);
    void (*kill)(struct task *t);
};

struct master_config {
    struct upid self;
    const char *hostname;
    uint64_t seed;
    int64_t allocation_interval_ms;
    int64_t agent_reregister_ms; /* then a disconnected agent becomes unreachable */
    bool authenticate;           /* refuse frameworks that are not authenticated */
    struct simulator *simulator; /* borrowed */
    bool http_command_executor;  /* the exit of a command survives a restart of its agent */
    const char *shared_ports;    /* like "[1024-9999]": every agent offers them too; NULL: none; not copied */
    struct master_io io;
};

/* Copies the strings of the configuration. */
struct master *master_new(const struct master_config *c, int64_t now_ms);
void master_free(struct master *m);
const char *master_id(const struct master *m);
/* Sets the master's own address, once the port is known. */
void master_set_self(struct master *m, const struct upid *self);
/* When master_run() must be called next, or INT64_MAX. */
int64_t master_next(const struct master *m);
void master_run(struct master *m, int64_t now_ms);

/* ---------------- schedulers ---------------- */

/* Handles a message to the process `master`. Drops unknown and malformed ones. Messages of the authentication go to
 * authn.h instead. */
void master_receive(struct master *m, const struct upid *from, struct str name, const void *body, size_t n,
                    int64_t now_ms);
void master_exited(struct master *m, const struct upid *peer, int64_t now_ms);
/* Acts as if the connection to the framework's scheduler had broken. ERR_NOT_FOUND if there is no such connected
 * framework. */
int master_disconnect(struct master *m, const char *framework_id, int64_t now_ms);
/* Removes the framework without telling its scheduler. ERR_NOT_FOUND. */
int master_teardown(struct master *m, const char *framework_id, int64_t now_ms);
/* Replaces the authentication of a process. With a NULL principal, it has none. */
void master_authenticated(struct master *m, const struct upid *peer, const char *principal);

/* ---------------- agents ---------------- */

struct agent_spec {
    struct str resources;  /* see res_parse(); if commands really run, agents that are added together share the ports */
    struct str attributes; /* "rack:r%d;zone:a;size:3"; %d stands for the agent's number, a number becomes a scalar */
    struct str hostname;   /* also with %d */
};

/* Adds n agents, or none on an error: ERR_MALFORMED, or ERR_TOO_BIG for more than LIMIT_LOCAL_AGENTS. */
int master_add_agents(struct master *m, const struct agent_spec *spec, uint32_t n, int64_t now_ms,
                      struct buf *err_text);
/* Whether any agent has this port, free or not. */
bool master_offers_port(const struct master *m, uint16_t port);
/* Finds an agent by its id, by the part of the id from "S" on, or by its host name. */
struct agent *master_find_agent(struct master *m, const char *name);

enum agent_loss {
    AGENT_LOSS_DISCONNECT,  /* its connection breaks; its offers are rescinded, its tasks stay */
    AGENT_LOSS_UNREACHABLE, /* it does not answer pings */
    AGENT_LOSS_GONE,        /* an operator has marked it as gone, so it cannot come back */
    AGENT_LOSS_RESTART,     /* as AGENT_LOSS_DISCONNECT, but its executors cannot reach it either */
};

/* With kill_tasks, its tasks die unreported. ERR_REFUSED if the agent is already in that state, or gone. */
int master_lose_agent(struct master *m, struct agent *a, enum agent_loss how, bool kill_tasks, int64_t now_ms);
/* With kill_tasks, the agent comes back without its tasks. ERR_REFUSED if it is not away, or gone. */
int master_return_agent(struct master *m, struct agent *a, bool kill_tasks, int64_t now_ms);
/* Replaces the master by a new one with another id at the same address. The new one knows neither frameworks nor
 * agents. The agents come back one after another between after_ms and after_ms + spread_ms, or only through
 * master_return_agent() if after_ms is negative. */
void master_failover(struct master *m, int64_t after_ms, int64_t spread_ms, int64_t now_ms);
/* Rescinds an offer, or all offers if the id is NULL. Returns their number. */
uint32_t master_rescind(struct master *m, const char *offer_id, int64_t now_ms);

/* ---------------- tasks ---------------- */

/* Finds a task on an agent. A NULL framework_id means any framework. */
struct task *master_find_task(struct master *m, const char *framework_id, const char *task_id);
const char *task_id(const struct task *t);
const char *task_framework_id(const struct task *t);
const char *task_agent_id(const struct task *t);
const char *task_executor_id(const struct task *t);
const char *task_agent_hostname(const struct task *t);
uint32_t task_agent_number(const struct task *t);
const char *task_role(const struct task *t);
/* How much it has of a resource, like "cpus", in thousandths. */
int64_t task_resource(const struct task *t, const char *name);
/* For a task of a group, the ids of its container and of its executor's. NULL for other tasks. */
const char *task_nested_container_id(const struct task *t);
const char *task_parent_container_id(const struct task *t);
/* The memory of a group whose tasks share one cgroup, its executor included, in thousandths. Otherwise 0. */
int64_t task_group_memory(const struct task *t);
/* The user of the framework. Commands that name no user run as this one. */
const char *task_framework_user(const struct task *t);
const char *task_agent_pid(const struct task *t, char out[UPID_TEXT_MAX]);
bool task_is_real(const struct task *t); /* it is not simulated, and its command runs */
/* Sets the sandbox that /state shows. Copies the path. */
void task_set_sandbox(struct task *t, const char *path);
/* Sets what the task's updates report of its image, as those of Mesos's Docker executor do. It copies the strings, of
 * which the last two may be NULL. */
void task_set_image(struct task *t, const char *name, const char *id, const char *digests, const char *volumes_json);
/* Its last update gets this as LABEL_LAST_USE. */
void task_set_last_use(struct task *t, const struct recent_use *use);
/* The state of a task has changed on its agent, which sends a status update. The reason may be -1 and the message NULL.
 * After a terminal state, further changes are ignored and the runner's handle is no longer used. TASK_DROPPED becomes
 * TASK_LOST for a framework that does not know it. */
void master_task_event(struct master *m, struct task *t, Mesos__TaskState state, int reason, const char *message,
                       int64_t now_ms);
/* A health check has changed what is known of a running task. With `kill`, its executor kills it for failing too often.
 */
void master_task_health(struct master *m, struct task *t, bool healthy, bool kill, int64_t now_ms);
/* A check has passed that began after master_io.check. */
void master_task_checked(struct master *m, struct task *t, int64_t request, int64_t now_ms);
/* A process of a running task has been killed for memory. Unlike Mesos, it tells the scheduler: by TASK_RUNNING with
 * REASON_CONTAINER_LIMITATION_MEMORY. The message may be NULL. */
void master_task_memory_kill(struct master *m, struct task *t, const char *message, int64_t now_ms);
bool task_state_terminal(Mesos__TaskState s);

/* ---------------- tasks of an earlier mesos-local ---------------- */

/* A message with the storage for its part. It points into its task. */
struct task_identity {
    Mesos__Stored__Identity identity;
    Mesos__Stored__Membership membership;
};
void task_identify(const struct task *t, struct task_identity *ret);
/* Whether the task's agent still has its resources. */
bool master_has_room_for(struct master *m, const Mesos__Stored__Launch *launch);
/* Adds a stored task, before any scheduler has come. `run` is its handle, as from master_io.run. An adopted one gets
 * its resources, for which there must be room; of another, only the end is still to be reported. NULL if its agent no
 * longer exists. */
struct task *master_recover_task(struct master *m, const Mesos__Stored__Launch *launch,
                                 const Mesos__Stored__Progress *progress, bool is_adopted, void *run);

/* ---------------- looking in ---------------- */

struct master_totals {
    uint32_t agents, agents_registered, frameworks, offers, tasks;
    uint64_t launched, updates_sent, acknowledged, offers_sent;
};
void master_totals(const struct master *m, struct master_totals *ret);
/* The name of a state, like "TASK_RUNNING". */
const char *task_state_name(Mesos__TaskState s);
/* Appends the JSON of GET /slaves: the agents that are registered. */
void master_write_agents(const struct master *m, struct buf *out);
/* Appends the JSON of GET /master/state-summary, with only the frameworks. */
void master_write_summary(const struct master *m, struct buf *out);
/* Appends the JSON of GET /state: all frameworks, and up to n agents and n tasks, beginning with number `from`. */
void master_write_state(const struct master *m, uint32_t from, uint32_t n, struct buf *out);

#endif
