/* The stored events of a job update. The state of an update is that of its last event. Events are sorted by time, and
 * the order must stay right when a leader's clock is behind that of its predecessor. */
#include "core/update/engine.h"

#include "core/base/logline.h"
#include "core/base/order.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_messages.h"
#include "core/thrift/thrift.h"

static struct stat *transitions(struct sched *s, int32_t status)
{
    return stats_intf(s->stats, "update_transition_%s", tenum_name(&api_job_update_status_enum, status));
}

static struct stat *instance_transitions(struct sched *s, int32_t action)
{
    return stats_intf(s->stats, "update_instance_transition_%s", tenum_name(&api_job_update_action_enum, action));
}

void update_events_init(struct sched *s)
{
    for (uint32_t i = 0; i < api_job_update_status_enum.n; i++) transitions(s, api_job_update_status_enum.values[i]);
    for (uint32_t i = 0; i < api_job_update_action_enum.n; i++)
        instance_transitions(s, api_job_update_action_enum.values[i]);
}

static int64_t last_update_event_ms(const struct api_job_update_details *d)
{
    return d->n_update_events ? d->update_events[d->n_update_events - 1].timestamp_ms : INT64_MIN;
}

static int64_t last_instance_event_ms(const struct api_job_update_details *d)
{
    return d->n_instance_events ? d->instance_events[d->n_instance_events - 1].timestamp_ms : INT64_MIN;
}

void update_event(struct sched *s, const struct api_job_update_details *d, struct api_job_update_event e)
{
    struct api_job_update_key *key = d->update->summary->key;
    e.has_status = e.has_timestamp_ms = true;
    e.timestamp_ms = max_i64(s->wall_ms, max_i64(last_update_event_ms(d), last_instance_event_ms(d)));
    struct api_save_job_update_event op = { .event = &e, .key = key };
    step_record(&s->step, &(struct api_op){ .save_job_update_event = &op });
    stat_add(transitions(s, (int32_t)e.status), 1);
    struct str job = job_key_text(key->job, &s->step.scratch);
    logline(LOG_INFO, "update", "job=%.*s id=%.*s status=%s message=%s", STR_ARG(job), STR_ARG(key->id),
            tenum_name(&api_job_update_status_enum, (int32_t)e.status), log_value(e.message).text);
}

void update_instance_event(struct sched *s, const struct api_job_update_details *d, int32_t instance,
                           enum api_job_update_action action, enum api_update_event_note note)
{
    struct api_job_instance_update_event e = { .has_instance_id = true,
                                               .instance_id = instance,
                                               .has_timestamp_ms = true,
                                               .timestamp_ms = max_i64(s->wall_ms, last_update_event_ms(d) + 1),
                                               .has_action = true,
                                               .action = action,
                                               .message = update_note_message(note),
                                               .has_note = note != 0,
                                               .note = note };
    struct api_save_job_instance_update_event op = { .event = &e, .key = d->update->summary->key };
    step_record(&s->step, &(struct api_op){ .save_job_instance_update_event = &op });
    stat_add(instance_transitions(s, (int32_t)action), 1);
}

int update_when_blocked(const struct api_job_update_details *d)
{
    for (uint32_t i = d->n_update_events; i > 0; i--)
        if (d->update_events[i - 1].has_when_blocked) return d->update_events[i - 1].when_blocked;
    return 0;
}
