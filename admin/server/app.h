/* The running scheduler: its parts, and its life from the start over leadership to the end. One process leads at most
 * once. There is no way back from a leader: whatever goes wrong ends the process, and its supervisor starts a new one.
 * With several schedulers (-zk_endpoints) those that do not lead follow the log and send clients to the leader.
 *
 * cluster/leadership.h decides who leads. The phases follow its states, each with the state that Aurora has for it
 * (scheduler_lifecycle_* in /vars):
 *
 *   STARTING     IDLE
 *   OPENING      PREPARING_STORAGE              ports are open; the log's folder is being opened
 *   STANDBY      STORAGE_PREPARED               follows the log and waits to be elected (cluster/standby.h)
 *   ELECTED      LEADER_AWAITING_REGISTRATION   becomes the log's writer and replays the rest of it
 *   LEADING      LEADER_AWAITING_REGISTRATION   events are stepped; Mesos has not registered the framework
 *   ACTIVE       ACTIVE
 *   STOPPING     DEAD                           nothing is stepped or answered any more
 *
 * app.c     starts and stops the parts
 * steps.c   passes events to the scheduler, its ops to the log, and its effects to Mesos and to clients
 * reload.c  reads files again on SIGHUP
 * ports.c   opens the ports and passes their requests on */
#ifndef AURORA_ADMIN_SERVER_APP_H
#define AURORA_ADMIN_SERVER_APP_H

#include "admin/server/backup/recovery.h"
#include "admin/server/cluster/master.h"
#include "admin/server/commit_delay.h"
#include "admin/server/config/settings.h"
#include "admin/api/auth/proxies.h"
#include "admin/api/events/notifier.h"
#include "admin/api/events/webhook.h"
#include "admin/api/http/site.h"
#include "admin/server/dns_port.h"
#include "admin/server/pipeline.h"
#include "admin/server/process/certificates.h"
#include "admin/server/process/looplag.h"
#include "admin/server/process/slastats.h"
#include "admin/server/config/secret_files.h"
#include "admin/server/statuses.h"
#include "mesos/driver.h"
#include "net/http_post.h"

enum phase {
    PHASE_STARTING,
    PHASE_OPENING,
    PHASE_STANDBY,
    PHASE_ELECTED,
    PHASE_LEADING,
    PHASE_ACTIVE,
    PHASE_STOPPING,
    PHASES
};

enum app_timer {
    TIMER_SCHED,    /* sched_timeout() */
    TIMER_COMMIT,   /* the end of a commit delay */
    TIMER_TICK,     /* statistics */
    TIMER_PROBLEMS, /* problem_watch.h */
    TIMER_TOKENS,   /* token_watch.h */
    TIMER_WATCHDOG, /* systemd's */
    TIMER_STOP,     /* an orderly end that takes too long */
    TIMER_COUNT
};

enum { APP_SIGNALS = 3 };

struct app {
    uv_loop_t *loop;
    const struct flags *flags;
    struct settings *settings;
    struct stats *stats;

    /* The parts; NULL while there is none. */
    struct sched *sched;
    struct pipeline *pipeline;
    struct log *log;
    struct stream *stream;
    struct libprocess *lp;
    struct driver *driver; /* from PHASE_LEADING on */
    struct master *master;
    struct census *census;
    struct earlier_framework *earlier_framework;
    struct standby *standby;
    struct lead *lead;   /* the standby's; NULL: a single scheduler */
    struct peers *peers; /* the standby's; NULL: the only replica */
    struct snapshots *snapshots;
    struct recovery *recovery;
    struct slastats *slastats;
    struct problem_watch *problem_watch;
    struct events *events;
    struct streams *streams;
    struct agents *agents;
    struct agent_survey *survey;
    struct usage_history *usage_history;   /* from PHASE_LEADING on */
    struct usage_exchange *usage_exchange; /* NULL: the only replica */
    struct execs *execs;
    struct auth *auth;
    struct token_watch *token_watch;
    struct calls *calls;
    struct site *site;
    struct http_hosts hosts; /* the clients of both servers */
    struct http_server *http;
    struct http_server *thrift; /* -thrift_port */
    struct http_server *https;  /* -https_port */
    struct tls *tls;            /* its certificate */
    struct tls *mesos_tls;      /* of libprocess; NULL: off */
    struct tls *trusted;        /* the authorities of the system, for SLA coordinators and the webhook */
    struct http_poster *poster; /* to SLA coordinators */
    struct secret_files secrets;
    struct issuer *issuer; /* of the certificates of routes */
    struct proxies trusted_edges;
    struct offsite_runner *offsite_runners;
    struct certificates certificates;
    struct certificate_watch *certificate_watch;
    struct trial_advice *trial_advice; /* NULL before the site opens, and while closing */
    struct webhook *webhook;           /* NULL: none is configured */
    struct notifier *notifier;         /* NULL: no -notify_config */
    struct dns_port *dns;              /* NULL: no -dns_port */
    struct looplag lag;

    /* reload.c */
    bool reloading, reload_again;

    /* app.c */
    enum phase phase;
    struct stat *phase_stats[PHASES]; /* phases of the same Aurora state share one */
    uv_timer_t timers[TIMER_COUNT];
    uv_signal_t signal_handles[APP_SIGNALS];
    unsigned signals; /* received */
    unsigned ticks;
    bool is_sampling;     /* the tick of the metrics has more batches */
    uint64_t sampling_ns; /* spent on that tick so far */
    int64_t changed_ms;   /* when an entry of the log was last applied, before this process led */
    int exit_status;
    unsigned libprocess_users; /* parts that need it until they have closed */

    /* steps.c */
    uint64_t elected_ns;       /* uv_hrtime() of the election */
    uint64_t registered_after; /* log index of the step that registered the framework; UINT64_MAX: none */
    struct statuses statuses;  /* of this pass of the loop */
    bool reads_first;          /* TIMER_SCHED was late, and waits for one more pass of the loop */
    int64_t timer_due_ms;      /* of TIMER_SCHED; 0: it is not set */
    int64_t timers_resume_ms;  /* after a long pause of the process */
    struct commit_delay commit_delay;
    uv_prepare_t end_of_pass;
    uv_idle_t more_to_release; /* active while effects wait only because one pass has done enough */
    struct stat *queue_stat;

    /* ports.c */
    char http_address[64], libprocess_address[64]; /* ip:port as printed */
    uint16_t http_port, https_port;                /* https_port 0: none */
};

/* ---- app.c ---- */
/* Opens everything and starts the life. *a is zeroed. On failure one line is in err_text. app_stop(), uv_run() and
 * app_free() are due in either case. Flags and settings must outlive *a. Blocks on the log's folder (start-up only). */
int app_start(struct app *a, uv_loop_t *loop, const struct flags *flags, struct settings *settings,
              struct buf *err_text);
/* Ends the process in order: tasks keep running, and what is not durable is dropped. Later calls do nothing. */
void app_stop(struct app *a, int exit_status, const char *why);
/* Frees the rest, after uv_run(). */
void app_free(struct app *a);

/* Milliseconds since the epoch. Has the form of the modules' now_ms callbacks. */
int64_t app_now_ms(void *arg);
/* Aurora's name for the present phase. */
const char *app_state_name(const struct app *a);
/* Once per event-loop iteration. Returns whether metrics remain to be sampled. */
bool app_continue_sampling(struct app *a);
void app_start_timer(struct app *a, enum app_timer t, uv_timer_cb cb, int64_t ms, int64_t repeat_ms);

/* ---- steps.c ---- */
void steps_open(struct app *a);
void steps_close(struct app *a);
/* Events are stepped: this process leads, it is not stopping, and no backup is being restored. */
bool steps_run(const struct app *a);
/* Storage is replayed and this process leads, as far as it can know: it may answer what comes from outside. */
bool steps_lead(struct app *a);
/* A command may be stepped; an urgent one even if many others wait. If not, *why is the text for ERROR_TRANSIENT. */
bool steps_accept(struct app *a, bool urgent, const char **why);
/* See pipeline_config.may_release. */
bool steps_may_release(void *app);
/* See driver_config.on_event. */
void steps_on_driver_event(const struct sched_event *ev, void *app);
/* See stream_config.on_durable. */
void steps_on_durable(uint64_t index, void *app);
/* See stream_config.on_prepared. */
void steps_on_prepared(int err, void *app);

/* ---- reload.c ---- */
/* Reads all files again that may change while the scheduler runs. A new kind of file is a row in the table there. */
void reload_files(struct app *a);

/* ---- ports.c ---- */
/* Each opens its ports, with one line in err_text on failure. */
int ports_open_http(struct app *a, struct buf *err_text);
int ports_open_libprocess(struct app *a, struct buf *err_text);
/* Appends "https://host:port" of this scheduler, or its HTTP origin if it has no -https_port. */
void ports_write_origin(const struct app *a, struct buf *out);
/* After the HTTP servers. */
void ports_close_site(struct app *a);
/* See pipeline_config.charge. */
void ports_on_charge(uint64_t cookie, size_t bytes);
/* See pipeline_config.reply. */
void ports_on_reply(uint64_t cookie, const struct api_response *response, struct held *h, void *app);

#endif
