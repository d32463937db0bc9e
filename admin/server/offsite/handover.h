/* Passes the pieces of a transfer between the relay, on the loop, and the thread that runs restic. The thread makes one
 * request at a time, as a client would. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_HANDOVER_H
#define AURORA_ADMIN_SERVER_OFFSITE_HANDOVER_H

#include "admin/api/http/relay.h"
#include "admin/server/process/child.h"

#include <uv.h>

enum handover_request {
    HANDOVER_NONE,
    HANDOVER_GET,
    HANDOVER_PUT,
    HANDOVER_DONE, /* RELAY_OK follows when the transfer has succeeded */
};

struct handover {
    struct str transfer_id;
    enum transfer_side side;
    const atomic_bool *is_cancelled;
    uv_async_t *wake; /* leads to handover_serve() */

    /* The thread's, between its requests. */
    struct buf piece;
    int64_t expected_bytes; /* the sender's estimate, once it has made a second request; 0: unknown */
    struct buf lacks;       /* VolumeTransfer.lacks, after HANDOVER_DONE */

    _Atomic int64_t announced_bytes; /* what the thread will send; 0: unknown */
    _Atomic int64_t volume_bytes;    /* see transfer_report */

    /* private */
    uv_mutex_t lock;
    uv_cond_t is_served;
    enum handover_request request;
    enum relay_status status;
    uint64_t sum, reported_ms;
    bool has_reported_done;
};

void handover_init(struct handover *h);
void handover_release(struct handover *h);
/* On the thread. It gives up with RELAY_FAILED if it is cancelled, or if the child, which may be NULL, ends. */
enum relay_status handover_ask(struct handover *h, enum handover_request request, struct child *child);
/* On the loop, at least once a second. Returns false if the transfer has failed. */
bool handover_serve(struct handover *h, struct site *site, const struct sched *sched, uint64_t now_ms);

#endif
