/* Serves the HTTP ports: the RPC, the pages, and the way to the leader if this process does not lead. */
#ifndef AURORA_ADMIN_API_HTTP_SITE_H
#define AURORA_ADMIN_API_HTTP_SITE_H

#include "admin/api/agents/exec.h"
#include "admin/api/agents/job_usage.h"
#include "admin/api/agents/sandbox.h"
#include "admin/api/agents/survey.h"
#include "admin/api/events/streams.h"
#include "admin/api/rpc/calls.h"
#include "admin/server/config/flags.h"

struct site;

/* The parts of the scheduler that pages show. */
struct view {
    const struct settings *settings;
    const char *state;   /* of the process's life: IDLE to DEAD */
    bool has_storage;    /* storage is replayed and this process leads */
    bool is_active;      /* and Mesos has registered it */
    uint16_t https_port; /* 0: none */
    struct sched *sched;
    struct log *log;
    struct stream *stream;
    struct driver *driver; /* NULL until this process leads */
    const struct leadership *leadership;
    struct census *census;
    struct lead *lead;   /* NULL: a single scheduler */
    struct peers *peers; /* NULL: the only replica */
};

struct site_config {
    uv_loop_t *loop;
    const struct flags *flags;
    struct stats *stats;
    struct calls *calls;
    struct auth *auth;
    struct events *events;
    struct streams *streams;
    struct agents *agents;
    struct agent_survey *survey;
    struct execs *execs;
    struct allowed_hosts {
        const struct str *names; /* none: any name is allowed */
        uint32_t n;
        struct str own_name; /* standbys redirect to it, so it is always allowed */
    } allowed_hosts;
    int64_t (*now_ms)(void *arg); /* wall clock */
    /* Fills in the parts as they are now. */
    void (*look)(struct view *ret, void *arg);
    /* This process leads, as far as it can know. If not, pages that need storage are refused. */
    bool (*leads)(void *arg);
    /* Calls then(x) once all that has been read so far is durable. False: it never will be, since the process ends. */
    bool (*when_durable)(void (*then)(void *x), void *x, void *arg);
    /* /quitquitquit */
    void (*quit)(void *arg);
    /* POST /massfailure */
    void (*confirm_failure)(void *arg);
    /* Steps an EV_TRANSFER. */
    void (*report_transfer)(const struct transfer_report *r, void *arg);
    /* The task of an off-site transfer has made a request: admin/api/http/relay.h. */
    void (*on_relay)(void *arg);
    void *arg;
};

struct site *site_new(const struct site_config *c);
void site_free(struct site *s);
/* As calls_continue(), for pages. */
bool site_continue(struct site *s);
/* For http_server_config. */
bool site_is_health_check(const struct http_request *r);
void site_on_request(struct http_request *r, void *site);
void site_on_abandoned(struct http_request *r, void *site);
void site_on_drain(struct http_request *r, void *site);

#endif
