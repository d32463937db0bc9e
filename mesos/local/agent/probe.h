/* An HTTP or TCP health check that the loop performs itself, without a process.
 *
 * It decides the usual cases. It leaves TLS, redirects and responses that are not strictly HTTP to curl, with which
 * Mesos checks. */
#ifndef AURORA_MESOS_LOCAL_PROBE_H
#define AURORA_MESOS_LOCAL_PROBE_H

#include "net/http_client.h"

#include "mesos/mesos.pb-c.h"

struct probe;

enum probe_result { PROBE_PASSED, PROBE_FAILED, PROBE_NEEDS_CURL };

struct probe_config {
    uv_loop_t *loop;
    struct http_client *client;
    const Mesos__HealthCheck *check; /* only read by probe_new(), as is the address */
    const char *address;
    pid_t network_of; /* the process in whose network the address is; 0: in that of mesos-local */
    /* `why` explains a failure in the words of Mesos. The callback may free the probe. */
    void (*on_result)(enum probe_result result, const char *why, void *arg);
    void *arg;
};

/* NULL if this check needs a process. */
struct probe *probe_new(const struct probe_config *c);
/* Begins one check, which has no time limit. False if that is impossible; no result follows then. */
bool probe_start(struct probe *p);
/* Abandons the check in progress, if there is one. No result follows. */
void probe_cancel(struct probe *p);
/* Also cancels. NULL is accepted. */
void probe_free(struct probe *p);

#endif
