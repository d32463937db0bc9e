#include "core/update/canary.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/store/task.h"
#include "core/tasks/stop_cause.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_options.h"
#include "core/update/in_place.h"

enum { SHOWN_MESSAGE_BYTES = 200 };

static bool is_canary_pause(const struct api_job_update_event *e)
{
    return update_event_note(e) == API_UPDATE_EVENT_NOTE_CANARY_PAUSE;
}

int32_t canary_limit(const struct api_job_update_details *d)
{
    if (!d->update->instructions->desired_state) return 0; /* it only removes instances */
    if (update_is_in_place(d)) return 0;

    const struct api_job_update_summary *summary = d->update->summary;
    int32_t canaries = option_positive(metadata_value(summary->metadata, summary->n_metadata, STR(OPTION_CANARY)));
    for (uint32_t i = 0; canaries && i < d->n_update_events; i++)
        if (is_canary_pause(&d->update_events[i])) return 0;
    return canaries;
}

bool canary_has_passed(const struct api_job_update_details *d)
{
    if (!d->update->instructions->desired_state) return true; /* it watches nothing */
    if (canary_limit(d) || canary_awaits_promotion(d)) return false;
    for (uint32_t i = 0; i < d->n_instance_events; i++) {
        const struct api_job_instance_update_event *e = &d->instance_events[i];
        if (e->action == API_JOB_UPDATE_ACTION_INSTANCE_UPDATED && !instance_event_is_skip(e) &&
            update_config_after(d, e->instance_id))
            return true;
    }
    return false;
}

bool canary_awaits_promotion(const struct api_job_update_details *d)
{
    return d->n_update_events && is_canary_pause(&d->update_events[d->n_update_events - 1]);
}

/* When the instance passed its watch; 0 if the update has not reached it. */
static int64_t passed_ms(const struct api_job_update_details *d, int32_t instance, int64_t *budget)
{
    for (uint32_t i = 0; i < d->n_instance_events; i++, --*budget) {
        const struct api_job_instance_update_event *e = &d->instance_events[i];
        if (e->instance_id == instance && e->action == API_JOB_UPDATE_ACTION_INSTANCE_UPDATED) return e->timestamp_ms;
    }
    return 0;
}

struct str canary_report(const struct sched *s, const struct api_job_update_details *d, struct arena *a)
{
    static const char advice[] = "Roll the update back, or promote it anyway.";
    const struct job *j = store_job(s->store, d->update->summary->key->job);
    int64_t budget = LIMIT_STATUS_LOOKS;
    for (const struct task *t = store_job_previous(j, NULL); t && budget-- > 0; t = store_job_previous(j, t)) {
        if (features_judge_requests(s, t) == REQUESTS_REJECTED)
            return arena_strf(a, "Canary instance %d is running, but %s. Roll the update back.", t->instance_id,
                              features_explain_requests(s, t, a).p);

        const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
        bool crashed = ancestor && task_stop_cause(ancestor) == STOP_OWN_FAILURE;
        int64_t since_ms = crashed || t->unhealthy ? passed_ms(d, t->instance_id, &budget) : 0;
        if (!since_ms) continue;

        if (t->unhealthy) return arena_strf(a, "Canary instance %d is unhealthy. %s", t->instance_id, advice);
        const struct task_event *last = crashed ? task_last_event(ancestor) : NULL;
        if (!last || last->timestamp_ms < since_ms) continue;
        struct str why = last->message.n ? utf8_cut(last->message, SHOWN_MESSAGE_BYTES) : STR("no message");
        return arena_strf(a, "Canary instance %d has failed since its watch (%.*s). %s", t->instance_id, STR_ARG(why),
                          advice);
    }
    return STR(MESSAGE_CANARY_PAUSE);
}
