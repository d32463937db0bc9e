/* Clients that follow the events over HTTP, as server-sent events (GET /api/v1/events, docs/reference/api.md#events).
 *
 * Each client has a place in the events and is brought up to date from there, a few dozen kilobytes at a time. This
 * happens at most every 100 ms. One pass of the loop sends at most LIMIT_EVENT_PASS_BYTES, and less if there are many
 * clients that get little each. A client that does not read costs nothing but what the HTTP server holds for it, until
 * that one closes its connection. */
#ifndef AURORA_ADMIN_API_EVENTS_STREAMS_H
#define AURORA_ADMIN_API_EVENTS_STREAMS_H

#include "admin/api/events/events.h"
#include "net/http.h"

struct streams;

struct streams_config {
    uv_loop_t *loop;
    struct events *events;
    struct stats *stats;
    /* Appends the members of a JSON object that say who leads. Returns whether this process does, and therefore knows
     * all events. */
    bool (*describe)(struct buf *out, void *arg);
    int64_t (*now_ms)(void *arg); /* wall clock */
    /* A client that has got nothing for this long gets the id of the newest event, so that it stays able to resume. 0:
     * 15 s. */
    uint64_t heartbeat_ms;
    void *arg;
};

struct streams *streams_new(const struct streams_config *c);
/* After the HTTP servers. */
void streams_close(struct streams *s);

/* Answers the request, which takes as long as the client wants. */
void streams_serve(struct streams *s, struct http_request *r, const struct http_header *headers, uint32_t n_headers);
/* For http_server_config. False: the request is none of ours. */
bool streams_abandoned(struct streams *s, struct http_request *r);
void streams_drained(struct streams *s, struct http_request *r);

#endif
