/* The health checks of a command, as Mesos's command executor carries them out (src/checks/health_checker.cpp of
 * Mesos). Checks over HTTP and TCP are probes (probe.h) where possible, and otherwise processes of curl and bash.
 *
 * Unlike Mesos, it also checks when it is asked, and between the intervals until the first pass. The failure of such an
 * early check does not count, so a task that starts slowly is killed no sooner than on Mesos.
 *
 * A command in a container of Docker has no result if Docker fails (container/docker_exec.h). */
#ifndef AURORA_MESOS_LOCAL_HEALTH_H
#define AURORA_MESOS_LOCAL_HEALTH_H

#include "mesos/local/agent/container/container.h"
#include "mesos/local/agent/probe.h"
#include "mesos/local/agent/process/isolation.h"

#include "mesos/mesos.pb-c.h"

#include <uv.h>

struct health;

struct health_config {
    uv_loop_t *loop;
    struct http_client *client;
    const Mesos__HealthCheck *check; /* only read by health_start(), as are the containers */
    const char *task_id;             /* likewise */
    const struct sandbox *sandbox;   /* of the task, as are the environment and the user */
    char **env;
    const char *hosts_file;            /* for a command on the host (own_hosts.h) */
    const struct words *binds;         /* for such a command too */
    const struct isolation *isolation; /* for probes too, which the task's variables can steer */
    const struct container *container; /* in which a command runs; NULL: on the host */
    const struct container *network;   /* whose ports are probed; NULL: those of the host */
    bool has_docker_executor;          /* the task is one for Mesos's Docker containerizer */
    struct guard *guard;
    struct process_marks mark; /* of the task, if it is a process of the host */
    bool has_passed;           /* under an earlier mesos-local, so neither the delay nor the grace period applies */
    /* The first success, every failure that counts, and the first success after it. With `kill`, the task has failed
     * too often and must be killed; no further result follows. */
    void (*on_result)(bool healthy, bool kill, void *arg);
    void (*on_answer)(int64_t request, void *arg); /* to health_request() */
    void *arg;
};

/* The command has started. */
struct health *health_start(const struct health_config *c);
/* Checks now, or right after the check in progress. The first pass of a check that begins from now on is the answer. */
void health_request(struct health *h, int64_t request);
/* No result follows. cb is called, with the arg of the configuration, when h has been freed. */
void health_close(struct health *h, void (*cb)(void *arg));

#endif
