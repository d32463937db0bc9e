/* Connects the local master to the world: libprocess messages, which pass through the fault rules, authentication, the
 * clock, the runner of commands, and the HTTP endpoints on the same port (mesos/local/endpoints.h). */
#ifndef AURORA_MESOS_LOCAL_WIRE_H
#define AURORA_MESOS_LOCAL_WIRE_H

#include "mesos/local/authn.h"
#include "mesos/local/testing/faults.h"
#include "mesos/local/agent/process/guard.h"
#include "mesos/local/options.h"

#include <uv.h>

struct wire {
    uv_loop_t *loop;
    struct options options; /* the caller owns the strings */
    char work_dir[512];     /* absolute, with links resolved */
    struct libprocess *lp;  /* NULL while the master is down */
    struct tls *tls;        /* its encryption; NULL: none */
    struct lp_process *process;
    uint16_t port; /* the bound port, which a new master keeps */
    struct master *m;
    struct runner *runner;
    struct volume_store *volumes;
    struct file_request *file_requests; /* those of endpoints.c that are in the thread pool, or wait for it */
    bool is_measuring;                  /* some of them search /proc */
    struct agent_api *api;
    struct advisor *advisor; /* NULL without --private, and while closing */
    struct guard *guard;
    struct authn *authn;
    struct faults *faults;
    struct simulation simulation;
    struct cJSON *responses; /* bodies by path, from /control/responses; NULL: none */
    struct timers timers;
    uv_timer_t timer;
    uv_prepare_t prepare;
    uv_timer_t restart;
    int64_t down_ms;
    int64_t clock_base_ms; /* the wall clock minus the loop's clock, at the start */
    struct buf scratch;
    FILE *calls; /* NULL: not wanted */
    int open_handles;
    bool closing;
};

/* Starts to listen, with the agents of the options. `credentials` is the content of the file, or unset. `guard` must
 * exist until wire_close() is done. On an error, err_text contains a message for the user. */
int wire_start(struct wire *w, uv_loop_t *loop, const struct options *o, struct str credentials, struct guard *guard,
               struct buf *err_text);
int64_t wire_now(const struct wire *w);
/* Ends the master and its connections a moment later, and starts a new one at the same address after down_ms. The
 * agents come back agents_after_ms later, see master_failover(). ERR_BUSY if the master is down. */
int wire_failover(struct wire *w, int64_t down_ms, int64_t agents_after_ms, int64_t agents_spread_ms);
/* Kills all tasks, and closes all handles. */
void wire_close(struct wire *w);

#endif
