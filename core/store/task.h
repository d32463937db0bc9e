/* Task versions in memory. One allocation holds the struct with its events, their facts, ports and own strings; host,
 * agent and scheduler names are interned, and the config is shared. A version never changes. */
#ifndef AURORA_CORE_STORE_TASK_H
#define AURORA_CORE_STORE_TASK_H

#include "core/store/intern.h"
#include "core/store/store.h"
#include "core/thrift/task_messages.h"

/* A new version with one reference. It takes its own reference to config. api must be valid (task_api_valid). `old` is
 * the version that it replaces, or NULL: the names that both have are not looked up again. */
struct task *task_version_new(struct intern_pool *strings, struct config *config, const struct api_scheduled_task *api,
                              const struct task *old);
/* Whether api has what every task needs: an id, a config with a complete job key, and a known status. */
bool task_api_valid(const struct api_scheduled_task *api);

/* Roughly what the encoding of a task takes; beside its config, at least. */
#define TASK_BYTES_WITHOUT_CONFIG 400
size_t task_bytes(const struct task *t);
/* For a loop over n tasks that has come to the index `at`: has the CPU fetch a task that it will reach soon. */
void task_fetch_ahead(const struct task *const *tasks, uint32_t at, uint32_t n);

/* The latest event; NULL if there is none, which is so only in INIT. */
static inline const struct task_event *task_last_event(const struct task *t)
{
    return t->n_events ? &t->events[t->n_events - 1] : NULL;
}
static inline int64_t task_last_event_ms(const struct task *t)
{
    return t->n_events ? t->events[t->n_events - 1].timestamp_ms : 0;
}
/* The first time that the task entered one of the states. NULL: it has never been in any. */
static inline const struct task_event *task_first_event(const struct task *t, uint32_t states)
{
    for (uint32_t i = 0; i < t->n_events; i++)
        if (status_in(t->events[i].status, states)) return &t->events[i];
    return NULL;
}

static inline bool task_has_been_in(const struct task *t, uint32_t states)
{
    return task_first_event(t, states) != NULL;
}

static inline int64_t task_created_ms(const struct task *t)
{
    return t->n_events ? t->events[0].timestamp_ms : 0;
}

static inline const struct api_job_key *task_job(const struct task *t)
{
    return t->config->api->job;
}
/* Never NULL: an event without facts has zeroed ones. */
static inline const struct api_task_event_facts *task_event_facts(const struct task_event *e)
{
    static const struct api_task_event_facts none;
    return e->facts_at ? (const struct api_task_event_facts *)((const char *)e + e->facts_at) : &none;
}
static inline bool task_event_is_health(const struct task_event *e)
{
    return note_is_health(task_event_facts(e)->note);
}
/* Of the latest event; 0: none. */
static inline enum api_task_event_note task_last_note(const struct task *t)
{
    return t->n_events ? task_event_facts(task_last_event(t))->note : 0;
}
/* The latest order to stop the task, if the scheduler has planned it; otherwise NULL, as after killTasks. Of the stops
 * that a release before 0.7 has stored, only those of updates, cron runs and preemptions are known, without an
 * agent. */
const struct api_planned_stop *task_planned_stop(const struct task *t);
static inline bool task_was_stopped_for(const struct task *t, enum api_stop_cause cause)
{
    const struct api_planned_stop *stop = task_planned_stop(t);
    return stop && stop->cause == cause;
}
/* The id of the job update that killed the task; unset if none did, or if a user has killed the task since. */
struct str task_killing_update(const struct task *t);
/* The id of the Docker image that it runs; unset: that has not been stored. */
struct str task_image_id(const struct task *t);
/* Whether it was launched with SCRIPT_SECRETS_FILE, and whether with any archive of secrets. */
bool task_downloads_variables(const struct task *t);
bool task_downloads_secrets(const struct task *t);
/* The task is being killed, and not by a job update: its instance no longer belongs to the job. */
static inline bool task_is_leaving(const struct task *t)
{
    return t->status == API_SCHEDULE_STATUS_KILLING && !task_killing_update(t).p;
}
/* "PENDING"; never NULL. */
const char *status_name(enum api_schedule_status s);

#endif
