/* Large response bodies. A body is produced and compressed in the pool, one part at a time, and the next part only
 * when the client has read the last one. Clients are served round-robin.
 *
 * A body that fits into one part is sent like any other. A client that needs the length first (http_needs_length())
 * costs a second pass, unless it takes gzip. If a body cannot be completed, the connection is closed before its end. */
#ifndef AURORA_ADMIN_API_RPC_BODY_STREAM_H
#define AURORA_ADMIN_API_RPC_BODY_STREAM_H

#include "admin/api/rpc/exchange.h"
#include "admin/api/rpc/turns.h"

/* The streams that wait for the pool. Zeroed at first. */
struct body_streams {
    struct turns waiting[2]; /* young and old ones alternate, so that a short body does not wait for all long ones */
    unsigned next_queue;
    uint32_t n_running;
    uint64_t deadline_ms; /* for reading one body; 0: LIMIT_RESPONSE_MS */
};

struct body_source {
    /* Runs in the pool. Appends until `out` has at least `until` bytes, from the start of the body if `restart` is
     * set. Returns 1 if more follows, 0 at the end, or an error. */
    int (*produce)(struct exchange *x, bool restart, struct buf *out, size_t until);
    struct ip client;
    size_t held_bytes; /* memory that produce() keeps alive */
};

/* Takes the place of exchange_send(). x->answer has the status and the type. */
void body_stream_send(struct body_streams *streams, struct exchange *x, struct body_source source);
/* What the client is charged for a stream apart from held_bytes, as long as no part is larger than usual. */
size_t body_stream_bytes(void);
/* For exchange.c: the client has read the last part, or has gone. */
void body_stream_wake(struct body_stream *s);

#endif
