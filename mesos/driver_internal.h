/* The driver's state, and the functions that its files call of each other.
 *
 *   driver.c            creation, detection of a master, registration, closing. Only this file changes `state`.
 *   driver_auth.c       one attempt at a time to authenticate with CRAM-MD5
 *   driver_incoming.c   messages of the master become events
 *   driver_outgoing.c   effects become calls to the master
 *
 * Each callback to the user of the driver may close it. Its memory then stays valid until the next pass of the loop, in
 * the state REG_ENDED. So code that has called back must look at the state before it goes on. */
#ifndef AURORA_MESOS_DRIVER_INTERNAL_H
#define AURORA_MESOS_DRIVER_INTERNAL_H

#include "mesos/backoff.h"
#include "mesos/driver.h"
#include "mesos/offer_table.h"
#include "mesos/packer.h"
#include "mesos/registration.h"
#include "mesos/script_cache.h"

#include "mesos/scheduler.pb-c.h"

/* The task and the agent of a probe. Without an agent id, a master that waits for its agents would not respond. */
#define DRIVER_PROBE_ID "aurora-probe"

enum auth_step { AUTH_NONE, AUTH_ASKED, AUTH_STARTED, AUTH_ANSWERED };

/* Kinds of incoming messages. The names are those of Mesos's v1 API, as in the counters
 * mesos_scheduler_event_<NAME>. */
enum driver_event {
    EVENT_SUBSCRIBED,
    EVENT_OFFERS,
    EVENT_INVERSE_OFFERS,
    EVENT_RESCIND,
    EVENT_RESCIND_INVERSE_OFFER,
    EVENT_UPDATE,
    EVENT_MESSAGE,
    EVENT_FAILURE,
    EVENT_ERROR,
    EVENT_UNKNOWN,
    DRIVER_EVENTS
};

/* Counters of what only the driver sees. The core counts the events that it gets. */
struct driver_stats {
    struct stat *framework_messages, *inverse_offers, *kill_failures, *launch_failures, *subscriptions;
    struct stat *events[DRIVER_EVENTS];
    struct stat_timer *offers_time, *updates_time;
};

/* A status update that the driver makes itself because it could not send a launch. */
struct local_update {
    struct str task_id, agent_id; /* malloc'ed */
    const char *why;              /* a literal; NULL: the driver was not connected */
    bool is_invalid;              /* the task is the cause, so another offer would not help */
};

struct local_updates {
    struct local_update *v; /* NULL, or LIMIT_DRIVER_LOCAL_UPDATES elements */
    uint32_t n;
};

struct driver {
    struct driver_config c; /* `strings` holds its strings */
    struct arena strings;
    struct driver_stats stats;
    struct rng rng;
    struct lp_process *self;
    uv_timer_t timer;       /* the deadline of the current state */
    uv_timer_t local_timer; /* delivers `local` on the next pass of the loop */
    unsigned open_handles;

    enum registration_state state;
    struct upid master;      /* valid except in REG_DETACHED */
    struct str framework_id; /* malloc'ed; unset before the first registration */
    bool take_over;          /* the first registration replaces an older scheduler that has the same id */
    bool has_taken_over;     /* with the present registration */
    char failure[128];       /* why the last attempt failed; "" once connected */
    bool same_failure;       /* as that of the attempt before, so it is logged at LOG_DEBUG */
    unsigned unanswered;     /* SUBSCRIBEs since the state was entered */
    unsigned silent_steps;   /* REG_CONNECTED: parts of answer_timeout that have begun; 0: no response is expected */
    struct backoff subscribe_backoff, retry_backoff;

    struct {
        struct lp_process *self; /* NULL: there is no attempt */
        struct upid session;
        enum auth_step step;
        struct patience patience;
    } auth;

    struct packer packer;
    struct script_cache scripts;
    struct offer_table offers;
    struct local_updates local;
    /* Offers that have arrived and are not decoded yet: ResourceOffersMessages, one after another. */
    struct {
        struct buf bytes;
        size_t at;
        uv_idle_t idle; /* decodes some of them in each pass of the loop */
    } waiting;

    bool closing; /* driver_close() was called: no event may be emitted any more */
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* ---- driver.c ---- */

/* True if a message comes from the detected master. */
bool driver_is_master(const struct driver *d, const struct upid *from);
/* Sends a message to the master, from the driver's own pid. */
void driver_send(struct driver *d, const void *message);
void driver_emit(struct driver *d, struct sched_event *ev);
void driver_registered(struct driver *d, struct str framework_id, bool first);
/* The connection or the registration is lost. A new attempt follows: at once if the driver was connected, otherwise
 * after a delay. */
void driver_broken(struct driver *d, const char *why);
/* The master refuses the framework for good. */
void driver_fatal(struct driver *d, const char *why);
void driver_authenticated(struct driver *d);
/* Sets the deadline of the current state. */
void driver_set_deadline(struct driver *d, int64_t delay_ms);
/* The driver is connected, and the master has been asked something that it must answer. */
void driver_expect_answer(struct driver *d);
/* Any message from the master will do as an answer. */
void driver_heard_master(struct driver *d);

/* ---- driver_auth.c ---- */

/* Begins an attempt. There must be none. */
void auth_start(struct driver *d);
void auth_end(struct driver *d);

/* ---- driver_incoming.c ---- */

/* Forgets the offers that have not been decoded yet. */
void driver_drop_waiting_offers(struct driver *d);
void driver_on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg);

/* ---- driver_outgoing.c ---- */

void driver_send_subscribe(struct driver *d);
void driver_send_probe(struct driver *d);
/* Returns an offer that exceeds LIMIT_DRIVER_OFFERS. */
void driver_decline_surplus(struct driver *d, struct str offer_id);
void driver_accept_inverse_offers(struct driver *d, const struct str *ids, uint32_t n);
void driver_on_local_updates(uv_timer_t *t);
void local_updates_release(struct local_updates *l);

#endif
