/* The Mesos v0 scheduler driver on libprocess. It registers the framework with the leading master and registers it
 * again after every loss. Messages of the master become events of core/sched/sched.h, effects become calls to the
 * master.
 *
 * The driver never acknowledges a status update by itself. The caller does, once the change is durable. */
#ifndef AURORA_MESOS_DRIVER_H
#define AURORA_MESOS_DRIVER_H

#include "core/sched/sched.h"
#include "net/libprocess.h"

struct driver;

struct driver_framework {
    struct str user, name, hostname, webui_url;
    struct str id;   /* unset: a new framework */
    struct str role; /* unset: none */
    double failover_timeout_secs;
    bool checkpoint;
    bool announce_principal;
    bool revocable_resources, gpu_resources, partition_aware;
};

struct executors; /* mesos/executors.h */

/* In milliseconds. 0 means the default, which the comment begins with. */
struct driver_timing {
    /* 2 s: SUBSCRIBE is repeated after a random time up to this, which doubles each time up to a minute. */
    int64_t registration_backoff;
    /* 1 s: the same for a new attempt after a lost connection or a failed authentication, up to 10 s. */
    int64_t retry_backoff;
    /* 5 s and 1 min: an unanswered authentication is given up after a time between these. */
    int64_t authentication_timeout_min, authentication_timeout_max;
    /* 1 min: if the master is silent for this long after a question about tasks, the driver registers again. The master
     * may have removed the framework. If it only waits for its agents to return, this does no harm. */
    int64_t answer_timeout;
    /* Never: a master that has been silent for this long is asked about a task that does not exist. Mesos does not tell
     * a framework that it was torn down, and a rebooted machine closes no connection. */
    int64_t probe_interval;
};

struct driver_config {
    uv_loop_t *loop;
    struct libprocess *lp;
    struct driver_framework framework;
    struct str principal, secret;      /* unset: no authentication */
    const struct executors *executors; /* borrowed until the driver is closed */
    struct str cluster_name;
    bool populate_discovery_info;
    struct str cni_network;             /* for mapped ports */
    struct str dns_domain;              /* for short names; unset without -dns_port */
    struct str files_origin;            /* mesos/task_files.h */
    struct str (*files_key)(void *arg); /* the same; may be NULL */
    struct driver_timing timing;
    uint64_t seed;                /* also of the process id, so it must differ from run to run */
    int64_t (*now_ms)(void *arg); /* wall clock */
    struct stats *stats;
    /* While this returns false, the driver neither probes nor subscribes, which would take the framework from a newer
     * leader. May be NULL. */
    bool (*may_call)(void *arg);
    /* Gets every event from EV_REGISTERED to EV_EXECUTOR_LOST. Its memory is valid during the call. EV_REGISTERED comes
     * once per registration, EV_DISCONNECTED once per loss. */
    void (*on_event)(const struct sched_event *ev, void *arg);
    /* The master refuses the framework for good, so this process should give up its leadership. Called at most once,
     * and no event follows. */
    void (*on_fatal)(const char *why, void *arg);
    void *arg;
};

/* Copies the strings of the configuration. The driver does nothing before driver_set_master(). */
int driver_new(const struct driver_config *c, struct driver **ret);
/* Sets the leading master, "master@ip:port" or "ip:port", or NULL if there is none. The same master again causes a new
 * registration. ERR_MALFORMED. */
int driver_set_master(struct driver *d, const char *pid);
bool driver_connected(const struct driver *d);
/* Of calls that the master has yet to read. 0 while the driver is not connected. */
size_t driver_unsent_bytes(const struct driver *d);

/* Carries out an effect of type KILL, LAUNCH, DECLINE, RECONCILE or ACK. While the driver is not connected, it drops
 * them: the core derives each of them again from its state after the next EV_REGISTERED. A launch that cannot be sent,
 * because there is no connection or the offer is gone, is answered later by an EV_STATUS with TASK_LOST (TASK_DROPPED
 * if the framework is partition aware). */
void driver_effect(struct driver *d, const struct effect *e);

/* Closes the connection. The tasks go on, and the master waits for the next scheduler with the framework's id. Calls cb
 * later, after which the driver is gone. c.lp must exist until then. No other callback follows this call. */
void driver_close(struct driver *d, void (*cb)(void *arg), void *arg);

/* An offer as it came from Mesos, valid until the next event. NULL for an unknown id. */
const void *driver_offer(struct driver *d, struct str offer_id, size_t *ret_n);
/* Appends such an offer as JSON, in Mesos's v1 form. */
void driver_write_offer(const void *offer, size_t n, struct buf *out);

#endif
