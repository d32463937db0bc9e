/* Task versions in memory. One allocation holds the struct with its events, ports and own strings; host, agent and
 * scheduler names are interned, and the config is shared. A version never changes. */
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
static inline const struct api_job_key *task_job(const struct task *t)
{
    return t->config->api->job;
}
static inline bool task_event_begins(const struct task_event *e, struct str prefix)
{
    return e->message.n >= prefix.n && memcmp(e->message.p, prefix.p, prefix.n) == 0;
}
/* The id of the job update that killed the task; unset if none did, or if a user has killed the task since. */
struct str task_killing_update(const struct task *t);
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
