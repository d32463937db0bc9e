/* Exports, imports and moves of volumes and shared directories: see README.md. */
#ifndef AURORA_CORE_PLATFORM_BACKUP_TRANSFER_TRANSFER_H
#define AURORA_CORE_PLATFORM_BACKUP_TRANSFER_TRANSFER_H

#include "core/launch/transfer_task.h"
#include "core/thrift/task_data.h"

#include "api.gen.h"

struct command;
struct sched;

extern const struct sched_feature transfer_feature;

enum report_kind { REPORT_ALIVE, REPORT_DONE, REPORT_FAILED };
/* What the sender's first bytes have shown. */
enum transfer_content { CONTENT_UNKNOWN, CONTENT_FILES, CONTENT_DUMP };

/* EV_TRANSFER */
struct transfer_report {
    struct str id;
    enum transfer_side side;
    enum report_kind kind;
    enum transfer_content content;
    int64_t bytes;                 /* that the receiver has taken */
    int64_t expected_bytes;        /* 0: unknown */
    int64_t stream_sum, files_sum; /* with REPORT_DONE */
    struct str text;               /* with REPORT_DONE a warning, which may be empty; with REPORT_FAILED the reason */
    bool is_of_checker;            /* the task that checks a loaded dump has made it, and `side` means nothing */
    bool is_delivered;             /* the receiver has taken the whole archive */
    int64_t volume_bytes;          /* of an off-site dump: what its volume took when it was made; 0: unknown */
};

/* Also one that has ended recently; NULL: none. Valid until the next step. */
const struct api_volume_transfer *transfer_find(const struct sched *s, struct str id);

static inline bool transfer_has_ended(const struct api_volume_transfer *t)
{
    return t->phase == API_TRANSFER_PHASE_SUCCEEDED || t->phase == API_TRANSFER_PHASE_FAILED;
}
/* Whether the user's client is on this side, and not a task. */
static inline bool transfer_side_is_client(const struct api_volume_transfer *t, enum transfer_side side)
{
    return t->kind == (side == SIDE_SENDER ? API_TRANSFER_KIND_IMPORT : API_TRANSFER_KIND_EXPORT);
}

/* The config with which the instance will start next, if that has `data`; else NULL. */
const struct api_task_config *transfer_next_config(struct sched *s, const struct api_job_key *job, int32_t instance);

/* Whether a second instance may load a dump while the first one runs. A plain command, or a container that mounts a
 * part of its host, may share sockets or files with its original, unless data.backup.rehearse says otherwise. */
bool transfer_can_load_beside(const struct api_task_config *task, struct arena *a);

/* ---- beginning and ending one ---- */

/* What becomes of the tasks that use the data. */
enum transfer_access {
    ACCESS_IDLE, /* there must be none */
    ACCESS_STOP,
    ACCESS_LIVE,    /* they keep running; only for an export */
    ACCESS_DUMP,    /* likewise, and the instance writes a dump. Without an instance, its files are copied. */
    ACCESS_UPGRADE, /* the old version of the upgrade in progress writes a dump */
};

/* Deploys the job that has loaded a dump, just before the switch. Returns NULL, or why it was rejected. */
typedef const char *transfer_deployer(struct sched *s, const struct api_volume_transfer *t,
                                      struct api_job_configuration *job);

/* An upgrade is the import of a dump that it first makes. The instance stops, and its old version starts without a
 * network, so that no client writes after the dump. */
struct upgrade_hooks {
    /* Exports the dump with ACCESS_UPGRADE. Then it calls transfer_note_dumped(), or aborts the upgrade. Returns NULL,
     * or why it cannot begin. */
    const char *(*dump)(struct sched *s, const struct api_volume_transfer *upgrade);
    /* Begins to send that dump. */
    void (*send)(struct sched *s, const struct api_volume_transfer *upgrade);
};

struct transfer_request {
    enum api_transfer_kind kind;
    const struct api_job_key *job;
    int32_t instance; /* or SHARED_DIRECTORY */
    enum transfer_access access;
    struct str user;

    /* The rest is optional. */
    bool is_offsite;    /* the leader reports for the client's side */
    bool is_rehearsal;  /* of an import: the dump is loaded beside the instance, and its volume deleted */
    bool is_expendable; /* a backup that gives way to any other transfer of its data */
    bool yields_room;   /* a backup that gives way to any other transfer that needs its room on the agent */
    /* Called once, in the step of the outcome, and only under this leader. It must not begin or end an operation. */
    void (*on_end)(struct sched *s, const struct api_volume_transfer *t);
    bool gives_way;    /* a scheduled backup that has not done so yet */
    int64_t queued_ms; /* since when a backup has had its place in the queue of the lock; 0: it has had none */
    struct backup_terms backup;
    struct str volume_id;               /* the spare that is exported or used */
    struct str copy_id;                 /* the off-site copy that is exported; the leader reports for the sender */
    bool accepts_incomplete;            /* of a switch */
    struct str host;                    /* the target of a move */
    const struct api_task_config *task; /* of an import: a validated config in place of the stored one */
    /* The job of `task`, if the user may deploy it. Only then can that config load a dump. */
    const struct api_job_configuration *new_job;
    transfer_deployer *deploy;
    const struct upgrade_hooks *upgrade; /* with new_job, if transfer_changes_image() */
};

struct transfer_refusal {
    enum refusal_kind { REFUSED_INVALID, REFUSED_BUSY, REFUSED_UPDATING } kind; /* the last two pass by themselves */
    struct str why; /* sentences, in the step's scratch memory */
};

bool transfer_is_possible(struct sched *s, const struct transfer_request *r, struct transfer_refusal *ret);
/* Copies the request. The first step runs later. NULL: it was refused. */
const struct api_volume_transfer *transfer_start(struct sched *s, const struct transfer_request *r,
                                                 struct transfer_refusal *ret);
/* Whether it is a dump that has been aborted for a release, and so must be repeated. */
bool transfer_has_given_way(const struct sched *s, struct str id);
/* Whether it has failed because its dump does not load, and not for lack of room or by an interruption. */
bool transfer_blames_dump(const struct sched *s, struct str id);
/* Fails it, unless it has ended. `why` completes "The transfer has failed: ". */
void transfer_abort(struct sched *s, struct str id, const char *why);
/* Whether the instance has a volume, and this config has another image than the one that uses it. */
bool transfer_changes_image(struct sched *s, const struct api_task_config *task, int32_t instance);
/* The dump of this upgrade is off-site. */
void transfer_note_dumped(struct sched *s, struct str id);
/* What the load of this transfer's dump must bring back, for transfer_expect_directories() of its rehearsal. */
struct str transfer_dumped_directories(const struct sched *s, struct str id);
void transfer_expect_directories(struct sched *s, struct str id, struct str directories);
/* The digest that the sender of this backup has reported; 0: none. */
int64_t transfer_listing(const struct sched *s, struct str id);
/* Tells an import in progress when its data was copied. */
void transfer_set_copy_time(struct sched *s, struct str id, int64_t copied_ms);

/* ---- commands ---- */

/* transfer_start() as the command's user, with the response. `description`, which may be NULL, is the job of an import.
 * NULL after a rejection or a dry run. */
const struct api_volume_transfer *transfer_start_for(struct command *c, const struct transfer_request *r,
                                                     const struct api_job_configuration *description);
/* A request's `instance` from these two arguments. If they conflict, a value that is refused. */
int32_t transfer_instance_of(int32_t instance, bool shared);
/* The one that this call, whose job is valid, would end; NULL: none. */
const struct api_volume_transfer *transfer_to_abort(const struct sched *s,
                                                    const struct api_abort_volume_transfer_args *args);

void cmd_export_volume(struct command *c);
void cmd_import_volume(struct command *c);
void cmd_move_volume(struct command *c);
void cmd_use_volume(struct command *c);
void cmd_abort_volume_transfer(struct command *c);

#endif
