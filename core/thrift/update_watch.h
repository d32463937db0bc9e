/* The field update.watch, as the settings and the options of an update store it. */
#ifndef AURORA_CORE_THRIFT_UPDATE_WATCH_H
#define AURORA_CORE_THRIFT_UPDATE_WATCH_H

#include "core/thrift/availability_options.h"

enum {
    AURORA_WATCH_MS = 45 * 1000,  /* the default of Aurora, and of a file without `health` or with `max_error_rate` */
    CHECKED_WATCH_MS = 10 * 1000, /* the default of any other file */
    STARTUP_WATCH_MS = 5 * 1000,  /* long enough to notice a service that crashes at its start */
};

/* In JobUpdateRequest.metadata: whether the file states the watch. Without this, any but AURORA_WATCH_MS is stated. */
#define OPTION_WATCH "aurora.watch"
#define WATCH_STATED "stated"
#define WATCH_DEFAULT "default"

/* `settings` may be NULL. */
static inline bool watch_is_stated(const struct api_job_update_settings *settings, const struct api_metadata *options,
                                   uint32_t n_options)
{
    if (!settings) return false;
    struct str origin = metadata_value(options, n_options, STR(OPTION_WATCH));
    if (origin.p) return str_eq(origin, STR(WATCH_STATED));
    return settings->min_wait_in_instance_running_ms != AURORA_WATCH_MS;
}

/* For how long a start is watched: for what the file states, or else for a moment. */
static inline int32_t watch_of_start_ms(const struct api_job_update_settings *settings,
                                        const struct api_metadata *options, uint32_t n_options)
{
    return watch_is_stated(settings, options, n_options) ? settings->min_wait_in_instance_running_ms : STARTUP_WATCH_MS;
}

/* Whether the options say something that the long format, which has only the settings, would lose. */
static inline bool update_has_options(const struct api_metadata *options, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_has_prefix(options[i].key, "aurora.") && !str_eq(options[i].key, STR(OPTION_WATCH))) return true;
    return false;
}

#endif
