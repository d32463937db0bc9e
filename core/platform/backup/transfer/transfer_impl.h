/* For core/platform/backup/transfer/ only. */
#ifndef AURORA_CORE_PLATFORM_BACKUP_TRANSFER_TRANSFER_IMPL_H
#define AURORA_CORE_PLATFORM_BACKUP_TRANSFER_TRANSFER_IMPL_H

#include "core/launch/dump_script.h"
#include "core/placement/queue/secrets.h"
#include "core/placement/volumes/transfer_tasks.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/volumes/copies.h"

#include <assert.h>

enum {
    SILENCE_MS = 20 * 1000, /* each side makes a request every few seconds */
    OFFER_MS = 30 * 1000,   /* the limit of a step that waits for an offer */
    REOFFER_MS = 2 * 1000,  /* until Mesos offers the room of a task that has terminated */
};

/* A request that has been checked. */
struct transfer_order {
    struct api_volume_transfer api; /* job, instance, kind, user, the source, and for a switch the target */
    struct copy_target target;      /* of an import or a move; its volume has no id yet */
    bool is_live;
    bool spares_instance; /* it is live, reads a spare, or chooses the volume in use */
    bool may_stop;
    bool is_expendable, yields_room;
    bool follows_job; /* target.config is the job's own, and not one from the request */
    bool gives_way;
    int64_t queued_ms;
    bool can_load; /* target.config may run, and has data.backup.dump */
    const struct api_job_configuration *new_job;
    transfer_deployer *deploy;
    void (*on_end)(struct sched *s, const struct api_volume_transfer *t);
    const struct upgrade_hooks *upgrade; /* may be NULL */
    bool is_part_of_upgrade;
    struct backup_terms backup;
};

struct side {
    enum { SIDE_ABSENT, SIDE_CONNECTED, SIDE_DONE } state;
    int64_t heard_ms, stream_sum, files_sum;
};

/* What only the transfer of a shared directory has. */
struct directory_work {
    struct str agent_id; /* that runs its tasks */
    uint32_t agent_cursor, n_scripts, n_failed_agents;
    enum { SCRIPT_NONE, SCRIPT_RUNNING, SCRIPT_ENDED } script;
    enum storage_outcome outcome; /* with SCRIPT_ENDED */
    struct str spare_id;          /* of the files that are replaced */
    struct str copy_warning;      /* the transfer's warning before the switch */

    /* The search for the tasks that mount it. */
    struct store *walked; /* NULL: none is under way */
    struct store_walk walk;
    uint32_t n_users;
};

/* What only the import of a dump has. */
struct load_work {
    struct sched *sched; /* that has got the request */
    struct secret_request request;
    struct secret_list secrets; /* from their read until the loader runs */
    struct arena arena;         /* of the secrets */
    const struct task *loader;  /* a counted reference, or NULL */
    int64_t created_ms;         /* when the volume was last requested */
    int64_t vacated_ms;         /* when a rehearsal was last seen on the agent; 0: never */
    int64_t needed_bytes;       /* of the disk */
    enum { SPACE_UNCHECKED, SPACE_CHECKING, SPACE_CHECKED } space;
    struct loader_options options;
    struct side checker; /* the task that runs dump_check_script(), under the id and the ticket of a sender */
    bool is_running;
    bool is_beside; /* the instance runs meanwhile */
};

struct transfer {
    struct listed_transfer listed; /* first member */
    struct copy_target target;
    struct side sides[TRANSFER_SIDES];
    struct directory_work directory;
    struct load_work load;
    struct api_job_configuration *new_job; /* may be NULL */
    struct str copied_layout;              /* of an imported archive: layout_text() */
    struct str dumped_directories;         /* what follows DUMP_DIRECTORIES_MARK */
    struct backup_terms backup;
    int64_t listing; /* transfer_listing() */
    transfer_deployer *deploy;

    /* Of an upgrade, until its dump is off-site. */
    const struct upgrade_hooks *upgrade;
    struct config *old_config; /* a counted reference, or NULL */
    struct str old_volume_id;
    enum { DUMP_UNSTARTED, DUMP_RUNNING, DUMP_SAVED } old_dump;
    bool is_part_of_upgrade; /* it is the export of that dump */

    enum transfer_content content;
    void (*on_end)(struct sched *s, const struct api_volume_transfer *t); /* may be NULL */
    int64_t missed_ms; /* since when only the new volume's agent has been missing; 0: it has not */
    bool is_live, spares_instance, may_stop, can_load, is_delivered;
    bool receiver_has_failed, blames_dump, is_expendable, yields_room;
    uint32_t n_rejections; /* of the launches of its tasks */
    bool needs_lock, follows_job, has_given_way;
    int64_t copied_ms; /* of the data that it imports, on the wall clock; 0: unknown */
};

static inline struct transfer *transfer_of(struct operation *op)
{
    assert(op->record.transfer);
    return (struct transfer *)op;
}

/* The size of what an import brings; 0: it is unknown, or this is no import. */
static inline int64_t transfer_copy_bytes(const struct api_volume_transfer *api)
{
    return api->kind == API_TRANSFER_KIND_IMPORT ? api->expected_bytes : 0;
}

/* ---- admission.c ---- */

/* The order is in the step's scratch memory. In any case the caller must release its target.config. */
bool transfer_admit(struct sched *s, const struct transfer_request *r, struct transfer_order *ret,
                    struct transfer_refusal *ret_refusal);

/* Whether a transfer that does not spare its instance would stop a task that the user has not given up. */
bool transfer_needs_consent(struct sched *s, const struct api_volume_transfer *api);

/* Whether a task with this config can write a dump, and load one. */
bool transfer_can_dump(const struct api_task_config *task, struct arena *a);

/* ---- turns.c ---- */

/* The release for which the transfer would wait, in the step's scratch memory; unset: none. */
struct str transfer_lock_forecast(struct sched *s, const struct transfer_order *order);
/* Settles the plan of the call, which has the work of other applications that the transfer would end. */
bool transfer_has_consent(struct command *c, const struct transfer_order *order);
/* Gives a new transfer its place in the queue of the lock, if it needs that. */
void transfer_claim_lock(struct sched *s, struct transfer *t, const struct transfer_order *order);
/* What a rehearsal must give way to now, in the step's scratch memory; unset: nothing. */
struct str transfer_rehearsal_obstacle(struct sched *s, const struct api_job_key *job);
/* Keeps tasks from starting that the user has not agreed to stop. */
void transfer_keep_idle(const struct sched *s, struct transfer *t);
/* The step in which it waits for the releases that came first. Its instance may run meanwhile. */
bool transfer_await_lock(struct sched *s, struct operation *op);
/* Whether a new transfer ends the one that its instance has. */
bool transfer_displaces(const struct api_volume_transfer *api, const struct listed_transfer *other);
/* To be called before the switch to the target, which may have older data: runs_undo_since(). */
void transfer_undo_migrations(struct sched *s, struct transfer *t, const struct api_persistent_volume *target);

/* ---- rehearsal_room.c ---- */

/* What needs the room of this rehearsal, in the step's scratch memory; unset: nothing. */
struct str rehearsal_room_wanted_by(struct sched *s, const struct transfer *rehearsal);
/* Whether another transfer needs the room that the tasks of this one take. */
bool transfer_room_is_wanted(const struct sched *s, const struct operation *op);
/* Whether a rehearsal still has tasks on the agent. */
bool rehearsal_takes_room(const struct sched *s, struct str agent_id);

/* ---- obstacles.c ---- */

/* Why the transfer cannot succeed; NULL: it may. It fails as early as possible: before the stop, or else before the
 * rest of the copy. */
const char *transfer_find_obstacle(struct sched *s, struct operation *op);
/* Why the role may not have this further volume; NULL: it may. */
const char *transfer_creation_obstacle(const struct sched *s, const struct api_persistent_volume *v);
/* Why the files of a move's source are known not to fit a volume of this size; NULL: they may fit, or it is no move. */
const char *transfer_size_obstacle(struct sched *s, const struct api_volume_transfer *api, int64_t size_mb);
/* The volume that the instance gets, if that takes it to another host; else NULL. On the same host, or without a
 * present volume, the instance gains nothing if the switch is called off. */
const struct api_persistent_volume *transfer_remote_target(const struct sched *s,
                                                           const struct api_volume_transfer *api);
/* Who is on this side, for messages. */
const char *transfer_side_name(const struct api_volume_transfer *api, enum transfer_side side);
/* Whether the transfer fails if this side exits or is silent. */
bool transfer_side_is_needed(const struct transfer *t, enum transfer_side side);

/* ---- sequences.c ---- */

const struct operation_step *transfer_first_step(const struct transfer *t);
/* Whether its present step launches a task that only reads, and has been waiting for a while. */
bool transfer_awaits_room(const struct sched *s, const struct operation *op);

/* ---- volume_steps.c ---- */

bool transfer_foresee_volume(struct sched *s, struct operation *op);
bool transfer_create_volume(struct sched *s, struct operation *op);
bool transfer_launch_sender(struct sched *s, struct operation *op);
bool transfer_await_sender(struct sched *s, struct operation *op);
bool transfer_await_receiver(struct sched *s, struct operation *op);
bool transfer_await_size(struct sched *s, struct operation *op);
bool transfer_stop_instance(struct sched *s, struct operation *op);
bool transfer_make_room_for_loader(struct sched *s, struct operation *op);
bool transfer_stop_after_load(struct sched *s, struct operation *op);
bool transfer_await_delivery(struct sched *s, struct operation *op);
bool transfer_verify(struct sched *s, struct operation *op);
bool transfer_await_target(struct sched *s, struct operation *op);
bool transfer_switch_volume(struct sched *s, struct operation *op);
bool transfer_deploy_new_job(struct sched *s, struct operation *op);

/* ---- directory_steps.c ---- */

bool directory_check_users(struct sched *s, struct operation *op);
bool directory_prepare(struct sched *s, struct operation *op);
bool directory_launch_side(struct sched *s, struct operation *op);
bool directory_dismiss_receiver(struct sched *s, struct operation *op);
bool directory_stop_users(struct sched *s, struct operation *op);
bool directory_switch(struct sched *s, struct operation *op);

void directory_on_script_exit(struct sched *s, struct operation *op, const struct status_update *u);
/* The script has never run. Its step will launch it again. */
void directory_on_rejected_script(struct sched *s, struct operation *op);
void directory_on_end(struct sched *s, struct operation *op);
void directory_end_search(struct directory_work *w);

/* ---- dump_steps.c ---- */

bool dump_launch_sender(struct sched *s, struct operation *op);
bool dump_read_secrets(struct sched *s, struct operation *op);
/* Waits for the new volume, and fails the transfer if the dump is unlikely to fit on its disk. */
bool dump_check_space(struct sched *s, struct operation *op);
/* Whether the new volume's agent has room for the loader beside the instance, which runs there. The loader of a
 * rehearsal gets less memory than its job if that makes it fit. */
bool dump_fits_beside(struct sched *s, struct operation *op);
bool dump_launch_loader(struct sched *s, struct operation *op);
bool dump_await_loader(struct sched *s, struct operation *op);
bool dump_launch_receiver(struct sched *s, struct operation *op);
bool dump_stop_loader(struct sched *s, struct operation *op);
/* Lets the steps that have launched a loader launch the next one. Its last tasks must be gone. */
void dump_renew_loader(struct sched *s, struct operation *op);
bool dump_launch_checker(struct sched *s, struct operation *op);
bool dump_await_checker(struct sched *s, struct operation *op);
bool dump_await_check(struct sched *s, struct operation *op);

/* Fails the import because a script in its loader has failed with this text. */
void dump_fail_script(struct sched *s, struct operation *op, struct str text);
/* Kills the loader of a rehearsal that has failed, without its time to stop. */
void dump_dismiss_loader(struct sched *s, struct operation *op);
void dump_on_status(struct sched *s, const struct status_update *u);
void dump_on_loader_exit(struct sched *s, struct operation *op, const struct status_update *u);
void dump_on_check_exit(struct sched *s, struct operation *op, const struct status_update *u);
void dump_release(struct load_work *w);

/* ---- upgrade_steps.c ---- */

/* The upgrade of this instance whose old version is ready to be dumped; NULL: none. */
const struct transfer *upgrade_awaiting_dump(const struct sched *s, const struct api_job_key *job, int32_t instance);
bool upgrade_choose_old_version(struct sched *s, struct operation *op);
bool upgrade_dump(struct sched *s, struct operation *op);
bool upgrade_begin_load(struct sched *s, struct operation *op);

/* ---- reports.c ---- */

void transfer_on_report(struct sched *s, const struct transfer_report *r);

/* ---- task_exits.c ---- */

/* Launches the task again, passes its exit to the step that awaits it, or fails the transfer. */
void transfer_on_task_exit(struct sched *s, struct operation *op, const struct status_update *u);

/* ---- transfer.c ---- */

/* Copies the order, and takes a reference of its own to the config. */
const struct api_volume_transfer *transfer_begin(struct sched *s, const struct transfer_order *order);

/* The instance's task, if that is on its volume; else NULL. */
const struct task *transfer_writer(const struct sched *s, const struct api_job_key *job, int32_t instance);

/* Whether it is a restore, in the sense of core/operation/lock.h. */
static inline bool transfer_replaces_data(const struct api_volume_transfer *api)
{
    return !api->rehearsal && (api->kind == API_TRANSFER_KIND_IMPORT || api->kind == API_TRANSFER_KIND_USE);
}

/* A restore. An import and the return to a spare are planned work. */
static inline bool transfer_is_recovery(const struct api_volume_transfer *api)
{
    return transfer_replaces_data(api) && api->offsite;
}

#endif
