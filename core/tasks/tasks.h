/* The only code that changes tasks. The table in core/sched/task_fsm.c decides whether a change is legal and which
 * actions follow from it. Features hear of the change when the handler of the event has returned (changes_announce()).
 */
#ifndef AURORA_CORE_TASKS_TASKS_H
#define AURORA_CORE_TASKS_TASKS_H

#include "core/sched/sched_impl.h"

struct task_order {
    enum api_schedule_status to;
    int only_from;       /* change nothing unless the task is in this state; -1: any state */
    struct str message;  /* of the new TaskEvent; may be unset */
    struct str agent_id; /* where to kill a task that is not in the store; may be unset */
    const char *cause;   /* for the log line: "status-update", "kill-tasks", "timeout", ... */
    /* Stored with the event, for later decisions. Both may be 0. */
    const struct api_planned_stop *stop;
    enum api_task_event_note note;
    bool is_in_time;     /* the task exited by itself within its time limit: core/tasks/time_limit.h */
    bool never_launched; /* it is certain that no agent has started the task's command */
};

enum task_result {
    TASK_RESULT_NOOP,
    TASK_RESULT_SUCCESS,
    TASK_RESULT_ILLEGAL,
    TASK_RESULT_ILLEGAL_WITH_SIDE_EFFECTS,
    TASK_RESULT_INVALID_CAS_STATE
};
const char *task_result_name(enum task_result r); /* "NOOP", as in the names of statistics */

/* What the ids of an instance's tasks have before their UUID. */
struct str task_id_prefix(const struct api_job_key *job, int32_t instance, struct arena *a);

enum task_result task_change(struct sched *s, struct str task_id, const struct task_order *order);
/* A user restarts the task. A pending one stays as it is. */
void task_restart(struct sched *s, const struct task *t, struct str message);
/* Whether a drain leaves the task with a successor that needs an agent. */
bool task_moves_if_drained(const struct task *t);

/* Inserts new PENDING tasks. The caller has checked that no active task has one of these instance ids. */
void tasks_insert(struct sched *s, struct config *config, const int32_t *instance_ids, uint32_t n, const char *cause);
/* The same for an extra instance (core/replace/surge.h). Its successors are extras too. */
void task_insert_extra(struct sched *s, struct config *config, int32_t instance);
/* Turns an extra into a regular instance. Its state does not change, so no feature hears of it. */
void task_make_regular(struct sched *s, const struct task *t);
/* The reverse, for a task that an update is killing: it gets this free number, and leaves its own to its successor. */
void task_make_extra(struct sched *s, const struct task *t, int32_t instance);
/* Stores task_image_id(), without an event. */
void task_set_image_id(struct sched *s, const struct task *t, struct str id);
/* Whether its main process was known to run while it was STARTING. That is stored, without an event, for a task with
 * an image and for a group that fetches. */
bool task_command_runs(const struct task *t);
/* Since when, on the wall clock. */
int64_t task_command_began_ms(const struct task *t);
void task_set_command_runs(struct sched *s, const struct task *t);
/* Gives an active task a config that differs only in what it cannot see. It gets no event. */
void task_rewrite(struct sched *s, const struct task *t, const struct config *config);
/* For a large job (creation.c): a new instance that will be stored later, PENDING since created_ms. In a, except for
 * its config. */
void task_prepare(struct sched *s, const struct config *config, int32_t instance, int64_t created_ms, struct arena *a,
                  struct api_scheduled_task *ret);
/* Moves a task from PENDING to ASSIGNED. Returns the new version, which the update keeps. */
const struct task *task_assign(struct sched *s, const struct task *t, struct str agent_id, struct str host,
                               const struct assigned_port *ports, uint32_t n_ports);
/* Stores the result of a health check, if the task is RUNNING and the result is new. */
void task_set_health(struct sched *s, struct str task_id, bool healthy);
/* Deletes a task whatever its state. Returns false if the id is unknown. */
bool task_delete(struct sched *s, struct str task_id, const char *cause);
/* The scheduler has by itself pruned no task of the job that terminated after this time: history.c. */
int64_t history_kept_since_ms(struct sched *s, const struct api_job_key *key);

/* forced_kill.c */
/* For the last event of a task that Mesos has killed: adds to the order that the kill was forced, if it was. */
void forced_kill_note(struct sched *s, const struct task *t, const struct status_update *u, struct task_order *o);
/* The latest of the job's last terminal tasks that was only killed by force, and did not fail; NULL: none. */
const struct task *forced_kill_latest(const struct job *j);

#endif
