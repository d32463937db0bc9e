/* Splits a response of /api/v1/events into its server-sent events. */
#ifndef AURORA_ADMIN_CLIENT_LIB_EVENT_STREAM_H
#define AURORA_ADMIN_CLIENT_LIB_EVENT_STREAM_H

#include "core/base/buf.h"

struct event_stream {
    void (*on_event)(struct str kind, struct str data, void *arg);
    void *arg;
    struct buf text; /* an incomplete event; the caller resets it for a new connection, and releases it */
    char last_id[64];
};

/* Calls on_event for each event that this piece of the response completes. */
void event_stream_feed(struct event_stream *s, struct str piece);

#endif
