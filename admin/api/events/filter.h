/* Which events a client wants to see. */
#ifndef AURORA_ADMIN_API_EVENTS_FILTER_H
#define AURORA_ADMIN_API_EVENTS_FILTER_H

#include "admin/api/events/events.h"
#include "core/base/limits.h"

/* Zeroed: all events. */
struct event_filter {
    unsigned kinds;                    /* 1 << EVENT_TASK ...; 0: all */
    struct buf role;                   /* empty: all */
    struct buf jobs[LIMIT_EVENT_JOBS]; /* "role/environment/name" */
    uint32_t n_jobs;                   /* 0: all */
};

/* Reads kind=, role= and job= from a query string. Returns NULL, or what is wrong with it. Release in either case. */
const char *event_filter_read(struct str query, struct event_filter *ret);
void event_filter_release(struct event_filter *f);
bool event_filter_matches(const struct event_filter *f, const struct event *e);

#endif
