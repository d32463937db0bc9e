#include "core/thrift/task_messages.h"

bool is_health_event(enum api_schedule_status status, struct str message)
{
    return status == API_SCHEDULE_STATUS_RUNNING &&
           (str_eq(message, STR(MESSAGE_UNHEALTHY)) || str_eq(message, STR(MESSAGE_HEALTHY)));
}

bool task_api_unhealthy(const struct api_scheduled_task *api)
{
    for (uint32_t i = api->n_task_events; i > 0; i--) {
        const struct api_task_event *e = &api->task_events[i - 1];
        if (e->message.p && is_health_event(e->status, e->message)) return str_eq(e->message, STR(MESSAGE_UNHEALTHY));
    }
    return false;
}
