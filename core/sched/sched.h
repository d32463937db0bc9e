/* The scheduler as a pure function of events. sched_step() takes one event and returns ops (changes that must become
 * durable) and effects (what the outside world must see once they are). It does no I/O, reads no clock, draws no random
 * numbers of its own, and calls nobody back.
 *
 * Life cycle: sched_new(), then sched_apply() for every op of the log. A follower goes on applying. A leader gets one
 * EV_LEADING, and after that events of all kinds.
 *
 * Memory: the caller owns the event, which is only read during the call. The caller also owns the `update` that a step
 * fills in, and calls sched_update_release() once its last effect has been carried out.
 *
 * Order: a step has already applied its own ops to the store. The caller appends them to the log, and must not apply
 * them again. It may carry out the effects only when the ops of this and all earlier steps are durable. */
#ifndef AURORA_CORE_SCHED_SCHED_H
#define AURORA_CORE_SCHED_SCHED_H

#include "core/base/arena.h"
#include "core/base/recent_use.h"
#include "core/base/stats.h"
#include "core/base/str.h"
#include "core/sched/offer.h"
#include "core/sched/settings.h"
#include "core/store/answer_tasks.h"
#include "core/launch/task_secrets.h"

#include "api.gen.h"

struct certificate_result;
struct certificate_work;
struct image;
struct method;
struct offsite_result;
struct offsite_work;
struct sched;
struct store;
struct task; /* core/store/store.h */
struct transfer_report;
struct transfer_task;

/* ---------------- events ---------------- */

enum sched_event_type {
    EV_TIMER,        /* sched_timeout() has passed; harmless when early */
    EV_LEADING,      /* the log is replayed and this process leads from now on */
    EV_REGISTERED,   /* Mesos: registered or re-registered */
    EV_DISCONNECTED, /* Mesos: the master is gone, and all offers with it */
    EV_OFFERS,
    EV_RESCIND,
    EV_INVERSE_OFFERS, /* repeated every few seconds until the machine is gone, or available again */
    EV_STATUS,
    EV_AGENT_LOST,
    EV_EXECUTOR_LOST,
    EV_CONFIRM_FAILURE, /* an operator says that a mass failure is real: core/tasks/brake.h */
    EV_COMMAND,         /* an RPC, reads included */
    EV_PREPARED,        /* what sched_update.prepare asked for */
    EV_COORDINATOR,     /* the answer to an EFFECT_COORDINATOR */
    EV_SECRETS,         /* the response to an EFFECT_SECRETS */
    EV_CERTIFICATE,     /* the result of an EFFECT_CERTIFICATE */
    EV_OFFSITE,         /* the result of an EFFECT_OFFSITE */
    EV_TIERS,           /* sched_set_tiers() was called */
    EV_NOTIFIED,        /* a notification was delivered: store_notified() changes */
    EV_RECORD,          /* the server saves a record: core/store/feature_records.h */
    EV_TRANSFER,        /* an end of a volume's transfer has made a request: core/platform/backup/transfer/transfer.h */
    EV_VOLUME_USE,      /* an agent's machine has reported how full its volumes are */
    EV_FULL_DISK,       /* an agent's machine has reported that its disk is full: core/tasks/full_disks.c */
};

struct secret_read {
    uint64_t id;
    struct str role;
    struct str environment;     /* unset: only the secrets of the whole role count */
    struct secret_list secrets; /* with values in a response without an error */
    struct str error;           /* for the job's users; unset: none */
    bool overrides_stored;      /* in a response: a file of -secrets_dir has taken the place of a stored secret */
};

/* What the owner of the keys adds to a call about stored secrets: the core can neither encrypt nor decrypt. */
struct secret_input {
    const struct str *key_ids; /* the first one encrypts */
    uint32_t n_keys;
    /* To be stored. setSecret: one, with only its key and ciphertext. reencryptSecrets and copySecrets: a batch. */
    const struct api_stored_secret *encrypted;
    uint32_t n_encrypted;
    const struct api_feature_record *records; /* reencryptSecrets: the rest of the batch, with sealed parts */
    uint32_t n_records;
    const char *problem; /* setSecret: why the value is unusable, as in "is empty"; NULL: it is not */
    /* setSecret and copySecrets: for each of `encrypted`, whether the store has that very value. NULL: for none. */
    const bool *is_unchanged;
    uint32_t n_remaining; /* after this batch */
    uint32_t n_unreadable;
};

enum task_health { HEALTH_UNKNOWN, HEALTH_GOOD, HEALTH_BAD }; /* result of the task's health checks */

/* How the message of a TASK_LOST ends if Mesos had taken the offer back before the launch. */
#define OFFER_GONE "is no longer valid"

enum { IMAGE_ID_SIZE = 72 }; /* "sha256:", 64 digits, and a NUL */

struct status_update {
    struct str task_id;
    struct str agent_id;    /* unset: unknown */
    int state;              /* mesos.TaskState number; unknown numbers are ignored but acknowledged */
    int source;             /* mesos.TaskStatus.Source or -1 */
    int reason;             /* mesos.TaskStatus.Reason or -1 */
    struct str reason_name; /* "REASON_RECONCILIATION"; unset with reason -1 */
    struct str message;
    char image_id[IMAGE_ID_SIZE];     /* of the task's Docker container; empty: the update does not tell it */
    char image_digest[IMAGE_ID_SIZE]; /* of that image in the registry of its name; empty: none, or unknown */
    bool knows_digests;               /* the agent has told them, so an image without one did not come from there */
    struct str image_volumes;         /* only of a probe: the image's VOLUMEs, each with a newline after it */
    bool has_uuid;                    /* must be acknowledged */
    uint8_t uuid[16];
    enum task_health health;
    bool takes_check_requests; /* the master knows EFFECT_CHECK */
    int64_t check_request;     /* a check has passed that began after this request; 0: the update answers none */
    int64_t timestamp_ms;      /* -1 = unset */
    bool never_ran;       /* set by group_status.c: the main process of a group has ended, and was only seen starting */
    bool exceeded_volume; /* the limit for which the agent has killed the task is that of its persistent volume */
    bool has_last_use;
    struct recent_use last_use;
};

/* What a client may ask for with any call. */
struct call_options {
    bool dry_run;                  /* check everything, change nothing */
    struct str key;                /* core/sched/repeat.h; unset: the call has none */
    int64_t hash;                  /* with a key: repeat_hash() */
    struct str revision;           /* the job must still have this one; unset: any */
    struct str consent;            /* core/sched/plan.h: the plan must still have this digest; unset: any */
    struct str caller;             /* role/environment/name of a job that makes the call, and waits for the outcome */
    bool explains_arguments;       /* an invalid one gets INVALID_REQUEST and a reason, not Aurora's ERROR */
    bool wants_revision;           /* in the answer */
    bool is_by_aurora_admin;       /* Aurora's own program, which cannot ask for evenIfBlocked */
    bool expects_aurora_drain;     /* on one of Aurora's routes */
    bool deploys_whole_role;       /* of a call that admits routes: the user may make it for every job of the role */
    const struct api_job_key *job; /* that the call is about; NULL: not a single one */
    /* Answer although this process does not lead, and say that it lags so much. Only for methods that may be stale
     * (core/methods.h); NULL: refuse. */
    const struct api_lag *lag;
    const struct str *warnings; /* from reading the request, for the response */
    uint32_t n_warnings;
};

struct sched_event {
    enum sched_event_type type;
    int64_t mono_ms; /* a clock that is never set; all timers run on it */
    int64_t wall_ms; /* since the epoch: for timestamps that are stored or shown */
    union {
        struct {
            struct str framework_id;
            bool first; /* `registered`, not `re-registered`: the id is saved */
        } registered;
        struct {
            const struct offer *v;
            uint32_t n;
        } offers;
        struct {
            struct str offer_id;
        } rescind;
        struct {
            const struct inverse_offer *v;
            uint32_t n;
        } inverse_offers;
        struct {
            const struct status_update *v;
            uint32_t n;
        } status;
        struct {
            struct str agent_id;
        } agent_lost;
        struct {
            struct str agent_id, executor_id;
            int status;
        } executor_lost;
        struct {
            uint64_t cookie;             /* identifies the command in its EFFECT_REPLY */
            const struct method *method; /* of core/methods.h */
            const void *args;            /* as decoded, not normalized */
            struct str user;             /* principal or "UNSECURE" */
            bool lenient_isset;          /* /apibeta: an unset number looks like 0 */
            struct call_options options;
            const struct secret_input *secrets; /* NULL: there are no keys, or the call is about something else */
        } command;
        struct {
            int err; /* not 0: the large transaction does not fit into the log, and is gone */
        } prepared;
        struct {
            uint64_t question; /* of the effect */
            int status;        /* of HTTP; 0: there was no answer */
            int err;           /* why not */
            struct str body;
        } coordinator;
        const struct certificate_result *certificate;
        const struct offsite_result *offsite;
        const struct secret_read *secrets;
        struct api_notified_problems *notified;
        const struct api_feature_record *record;
        const struct transfer_report *transfer;
        struct str volume_use; /* lines for volume_line_next() */
        struct str full_disk;  /* the agent's host */
    };
};

/* ---------------- updates ---------------- */

/* Effects of one step are carried out in this order. */
enum effect_type {
    EFFECT_LAUNCH,
    EFFECT_KILL,
    EFFECT_DECLINE,
    EFFECT_RECONCILE,
    EFFECT_ACK,
    EFFECT_REVIVE, /* asks the master to offer at once what is free; it has no data */
    EFFECT_CHECK,  /* asks mesos-local for a health check: core/tasks/passed_checks.h */
    EFFECT_COORDINATOR,
    EFFECT_SECRETS,
    EFFECT_CERTIFICATE, /* core/platform/network/certificates/certificates.h */
    EFFECT_OFFSITE,     /* core/platform/backup/offsite/offsite.h */
    EFFECT_REPLY,
    EFFECT_TYPES
};

/* The part of one entry of an offer that a task takes. */
struct carve {
    uint32_t index; /* in the original Offer.resources */
    enum resource_kind kind;
    bool revocable; /* set `revocable {}` on the result */
    milli amount;   /* scalars */
    const struct port_range *ranges;
    uint32_t n_ranges;
};

struct task_on_agent {
    struct str task_id, agent_id;
};

enum pull_mode { PULL_IF_MISSING, PULL_ALWAYS, PULL_NEVER };

/* The Docker image of a launch. Zeroed, it is the one that the config names. */
struct launch_image {
    struct str reference; /* replaces the name: NAME@DIGEST, or an id */
    struct str id;        /* mesos-local prefers the image with this id, so that it needs no registry */
};

/* One task of a launch. All tasks of a launch together never take more than the offer has. */
struct launch_plan;

struct launch_task {
    const struct task *task; /* ASSIGNED, with agent and ports; the update keeps a reference */
    struct str tier;         /* resolved */
    const struct carve *task_resources;
    uint32_t n_task_resources;
    const struct carve *executor_resources; /* none if the executor has no overhead */
    uint32_t n_executor_resources;
    struct secret_list secrets;     /* with their values */
    const struct carve *volume;     /* the persistent volume, whole; NULL: none */
    const struct launch_plan *plan; /* with the mounts of that volume; NULL: that of the config */
    struct launch_image image;
    enum pull_mode pull;     /* PULL_IF_MISSING leaves it to the config. Only mesos-local knows PULL_NEVER. */
    bool is_released;        /* its job belongs to an application, so a revert may need its image again */
    struct str wall_address; /* with -closed_environments, that of the job; empty if it has none yet */
};

struct volume_operation {
    /* RESERVE and CREATE, from the unreserved entry `volume.index`. False: DESTROY, if it is created, and UNRESERVE. */
    bool creates;
    bool opens;   /* after CREATE, let Docker's users write it: launch_needs_volume_group() */
    milli growth; /* if not 0, the operation only adds so much to the volume: RESERVE and GROW_VOLUME */
    /* If this is set, the operation only launches that task on the entry: core/volumes/volume_check.h */
    struct {
        struct str task_id, script;
        milli disk; /* the task takes so much of an entry that is no volume: core/placement/volumes/storage_checks.h */
    } check;
    /* If set, this task is launched: on the volume that is created, or else without one. core/launch/transfer_task.h */
    const struct transfer_task *transfer;
    struct offer_volume volume;
};

struct effect {
    enum effect_type type;
    union {
        struct {
            struct str task_id;
            struct str agent_id; /* unset: unknown */
            int64_t grace_ms;    /* in place of the time that the task was launched with; 0: none */
        } kill;
        struct { /* one ACCEPT with one LAUNCH of all these tasks; it uses the offer up */
            struct str offer_id, agent_id;
            const struct launch_task *tasks;
            uint32_t n_tasks;
            const struct volume_operation *volume_operations; /* with any of these, there may be no tasks */
            uint32_t n_volume_operations;
            int64_t refuse_ms;
        } launch;
        struct {
            const struct str *offer_ids;
            uint32_t n;
            int64_t refuse_ms;
        } decline;
        struct {
            const struct task_on_agent *tasks;
            uint32_t n; /* 0 = implicit */
        } reconcile;
        struct {
            struct str task_id, agent_id;
            uint8_t uuid[16];
        } ack;
        struct {
            struct str task_id, agent_id;
            int64_t request; /* not 0; it returns in status_update.check_request */
        } check;
        struct { /* an HTTP request to an SLA coordinator; it is always followed by an EV_COORDINATOR */
            uint64_t question;
            struct str url, body;
        } coordinator;
        struct {
            uint64_t cookie;
            const struct api_response *response; /* complete; the update keeps references to its tasks */
        } reply;
        const struct certificate_work *certificate;
        const struct offsite_work *offsite;
        const struct secret_read *secrets;
    };
};

struct sched_update {
    struct arena arena;
    struct api_op *ops; /* in the order in which they were applied */
    uint32_t n_ops, cap_ops;
    struct effect *effects; /* sorted by enum effect_type, then in the order in which they were added */
    uint32_t n_effects, cap_effects;
    const struct task **pins;
    uint32_t n_pins, cap_pins;
    struct image *image; /* keeps all tasks alive, instead of very many pins; may be NULL */
    struct answer_tasks answer;
    /* EV_STATUS: how many of the updates, from the first, the step has taken. The caller steps again with the others.
     */
    uint32_t statuses_taken;

    /* Operations for the large transaction, of which there is one at a time: it is gathered over several steps, while
     * other events come in between, and none of it counts before it is committed. The caller answers with EV_PREPARED
     * once they have been taken in. */
    const struct api_op *prepare; /* NULL: none */
    bool prepares_last;           /* they complete it */
    /* The large transaction takes its place in the log, before ops. */
    bool commits;
};

struct sched *sched_new(const struct sched_config *c, struct stats *stats);
void sched_free(struct sched *s);
/* Takes the tiers of another configuration, which must stay until sched_free(). A leader must step EV_TIERS next. */
void sched_set_tiers(struct sched *s, const struct sched_config *from);

/* Applies one op of the log. Returns ERR_INVALID, and changes nothing, for an op that is unknown or that no scheduler
 * could have written. Not for a leader. Fills in the configs that the op refers to (core/store/config_references.h). */
int sched_apply(struct sched *s, const struct api_op *op);
/* Replaces the whole state by that of a snapshot. The old store is returned and belongs to the caller. A snapshot
 * without a framework id leaves the present one in place. */
struct store *sched_replace_store(struct sched *s, struct store *state);

/* Runs one event to its end. `update` must be zeroed or released; it receives the result. */
void sched_step(struct sched *s, const struct sched_event *ev, struct sched_update *update);
/* Roughly the memory that is freed with the update. */
size_t sched_update_bytes(const struct sched_update *u);
void sched_update_release(struct sched_update *u);

/* When EV_TIMER is due, on the monotonic clock; INT64_MAX if nothing is scheduled. */
int64_t sched_timeout(const struct sched *s);

/* Read access, for endpoints and tests. */
const struct store *sched_store(const struct sched *s);
/* Unset until a framework has registered for the first time. */
struct str sched_framework_id(const struct sched *s);

#endif
