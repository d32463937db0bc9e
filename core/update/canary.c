#include "core/update/canary.h"

#include "core/thrift/job_options.h"

static bool is_canary_pause(const struct api_job_update_event *e)
{
    return e->status == API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED && !e->user.p &&
           str_eq(e->message, STR(MESSAGE_CANARY_PAUSE));
}

int32_t canary_limit(const struct api_job_update_details *d)
{
    if (!d->update->instructions->desired_state) return 0; /* it only removes instances */
    for (uint32_t i = 0; i < d->n_update_events; i++)
        if (is_canary_pause(&d->update_events[i])) return 0;

    const struct api_job_update_summary *summary = d->update->summary;
    return option_positive(metadata_value(summary->metadata, summary->n_metadata, STR(OPTION_CANARY)));
}

bool canary_awaits_promotion(const struct api_job_update_details *d)
{
    return d->n_update_events && is_canary_pause(&d->update_events[d->n_update_events - 1]);
}
