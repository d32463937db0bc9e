/* The share of libuv's thread pool that requests may use. Anybody can send requests, so their work must leave threads
 * for snapshots, backups, secrets and the audit log, which call uv_queue_work() directly.
 *
 *     REQUEST_POOL_ALL_THREADS
 *     ├── half                  DNS lookups; libuv itself limits them
 *     ├── REQUEST_POOL_THREADS  this module; further work waits here, in the order of its arrival
 *     └── at least one          always left for the scheduler's own work
 *
 * The module owns the field `data` of the loop, which must be NULL at first. */
#ifndef AURORA_ADMIN_API_RPC_REQUEST_POOL_H
#define AURORA_ADMIN_API_RPC_REQUEST_POOL_H

#include <uv.h>

enum { REQUEST_POOL_THREADS = 4, REQUEST_POOL_ALL_THREADS = 10 };

struct request_work {
    void (*run)(struct request_work *w);  /* in the pool */
    void (*done)(struct request_work *w); /* on the loop; it may free or submit w */
    /* internal */
    uv_work_t req;
    struct request_work *prev, *next;
};

/* Gives libuv's pool enough threads. Call it before the process has used the pool or started a thread. */
void request_pool_setup(void);
/* The callers limit how much work waits: each request has at most one. */
void request_pool_submit(uv_loop_t *loop, struct request_work *w);

#endif
