/* For core/platform/backup/offsite/ only. */
#ifndef AURORA_CORE_PLATFORM_BACKUP_OFFSITE_OFFSITE_IMPL_H
#define AURORA_CORE_PLATFORM_BACKUP_OFFSITE_OFFSITE_IMPL_H

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/uuid.h"
#include "core/cron/schedule.h"
#include "core/platform/backup/offsite/offsite.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_backup.h"
#include "core/platform/backup/transfer/transfer.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define NEVER INT64_MAX
#define OBSTACLE_POLL_MS INT64_C(5000)

/* The keys of two special records. offsite_key() makes the keys of all others. */
#define REPOSITORY_KEY STR("repository")
#define STATE_KEY STR("state")

enum { COPY_ID_DIGITS = 64, SHORT_ID_DIGITS = 8 };

/* A lane runs one offsite_work at a time. */
struct lane {
    const struct offsite_work *work; /* NULL: the lane is free */
    void (*on_result)(struct sched *s, struct lane *lane, const struct offsite_result *result);
    struct arena arena; /* of the work */
    struct sched_timer deadline;
    int64_t limit_ms;
    struct str why_cancelled;
    bool has_timed_out;

    /* These fields are set only while the lane runs a backup. */
    enum api_backup_mode mode;
    bool is_requested, is_scheduled, has_given_way; /* a backup may be both requested and scheduled */
    int64_t opened_ms;                              /* on the monotonic clock */
    int64_t began_ms, served_before_ms;

    bool is_own_rehearsal; /* it tries the item's newest copy with the item's job, so its outcome is the item's */

    /* The transfer of an upgrade, which keeps the lane also between its two works, or empty; and its dump. */
    char upgrade_id[UUID_SIZE], upgrade_copy_id[COPY_ID_DIGITS + 1];
};

enum lane_id {
    LANE_STATE,
    LANE_DATA,
    LANE_DIRECTORY, /* so that a long upload of files holds up no dump */
    LANE_FOLLOWER,  /* directories that follow the backup of a volume, and must hold up nothing: follower.c */
    LANE_UPKEEP,
    LANE_LIST,
    LANE_REHEARSAL, /* this and all later lanes read copies */
    LANE_REQUESTED_REHEARSAL,
    LANE_RESTORE, /* the first of the lanes for restores */
    LANES = LANE_RESTORE + LIMIT_OFFSITE_RESTORES
};

/* The item that has waited longest for some kind of work, in the present sweep. */
struct candidate {
    struct buf key; /* empty: none */
    int64_t due_ms;
};

/* A call of listVolumeBackups. */
struct listing {
    const struct method *method;
    uint64_t cookie;
    struct offsite_work *work;
    struct arena arena;
};

/* The call of deleteVolumeBackups that has LANE_UPKEEP. Its lists are in `arena`. */
struct deletion {
    const struct method *method;
    uint64_t cookie;
    struct api_job_key *key;
    bool is_shared;
    struct api_offsite_copies removed;
    struct arena arena;
};

enum sweep_stage { SWEEP_RESTS, SWEEP_VOLUMES, SWEEP_DIRECTORIES, SWEEP_ITEMS, SWEEP_PROBLEMS };

struct offsite {
    bool is_configured;
    enum offsite_mode mode;
    struct offsite_traits traits;
    bool needs_index; /* a backup has reached its time limit, and restic does not know of its uploads */
    struct lane lanes[LANES];
    uint64_t last_work_id;
    struct listing listings[LIMIT_OFFSITE_LISTINGS]; /* the first one has LANE_LIST */
    uint32_t n_listings;
    struct deletion deletion;
    struct stat *successes, *failures, *copied_bytes;

    /* sweep.c */
    struct sched_timer timer;
    enum sweep_stage stage;
    struct buf after; /* the key that the stage has visited last */
    uint64_t sweeps, volume_version;
    int64_t next_sweep_ms, upkeep_ms; /* monotonic; upkeep_ms is upkeep's last turn */
    bool requests_all;                /* this sweep passes backupOffsite on to the items */
    bool has_data_requests;
    struct candidate to_copy, to_copy_directory, to_follow, to_retain, to_verify, to_rehearse;
    int64_t replaced_ms; /* when the last transfer that has replaced data has ended, on the monotonic clock */

    /* upkeep.c */
    struct offsite_rival rival;
    int64_t listed_state_ms; /* the time of the state's newest copy when this leader last looked for a rival */

    struct map troubles; /* problem.c */
};

/* ---- items.c ---- */

struct zoned_schedule {
    struct schedule schedule;
    const struct zone *zone;
};

/* An item's record and circumstances, in the step's scratch memory. */
struct item {
    struct str key;
    struct api_stored_offsite_item stored;
    struct api_offsite_item *api; /* stored.item */
    int32_t instance;             /* or SHARED_DIRECTORY */
    struct str series;            /* of a copy that is made now; unset: there is no such data */
    bool is_lost;                 /* the data awaits its restore */
    bool is_in_use;               /* of a volume: its job has such an instance */
    struct api_backup_policy policy;
    struct schedule schedule; /* with policy.cron */
    const struct zone *zone;
    const struct api_job_record *runs; /* set if each run of the job is followed by a copy */
    bool has_run_schedule;             /* `schedule` is that of those runs */

    /* Of a directory: what its jobs have in the place of `schedule`. */
    struct zoned_schedule *own_schedules;
    uint32_t n_own_schedules;
};

/* The configured mode, except that a rehearsal of a restore is read-only. */
enum offsite_mode offsite_mode(const struct sched *s);
/* A copy of the repository's record, which is blank if none is stored. */
struct api_stored_repository *offsite_repository(struct sched *s);
void offsite_save_repository(struct sched *s, struct api_stored_repository *repository);

/* In the next three functions, a `job` of NULL stands for the scheduler's state. */
struct str offsite_key(const struct api_job_key *job, int32_t instance, struct arena *a);
struct api_offsite_item offsite_blank_item(const struct api_job_key *job, int32_t instance, struct arena *a);
/* Loads the item, which is blank if it has no record yet. */
struct item offsite_item(struct sched *s, const struct api_job_key *job, int32_t instance);
/* Loads the item with this key. Returns false if it has no valid record. */
bool offsite_find_item(struct sched *s, struct str key, struct item *ret);
/* Stores the item's record if that has changed. */
void offsite_save_item(struct sched *s, struct item *it);
/* For a transfer that has ended: if it has replaced data, that has no backup, and one is due. */
void offsite_note_replacement(struct sched *s, const struct api_volume_transfer *t);
/* The item's newest copy, which may be incomplete. Both strings are unset if it has none. */
struct newest_copy {
    struct str id, series;
};
struct newest_copy offsite_newest_copy(const struct item *it);
/* The item's first scheduled time after after_ms, or NEVER. */
int64_t offsite_next_time(const struct item *it, int64_t after_ms);

/* ---- directory_policy.c ---- */

/* Gives the item the schedules and the excluded paths that the directory's jobs state. */
void offsite_read_directory_policy(struct sched *s, const struct api_shared_directory *d, struct item *it);

/* ---- lanes.c ---- */

/* The OFFSITE_FORGET of these copies. */
struct offsite_work offsite_work_of_removal(const struct api_offsite_copy *copies, uint32_t n, struct arena *a);
/* Starts the work in the lane. on_result() may call this to continue in the same lane. A limit_ms of 0 means no
 * limit. */
void lane_start(struct sched *s, struct lane *lane, struct offsite_work work, int64_t limit_ms,
                void (*on_result)(struct sched *s, struct lane *lane, const struct offsite_result *result));
/* Cancels the lane's work, and ends its transfer immediately. The lane stays busy until the result arrives. */
void lane_cancel(struct sched *s, struct lane *lane, const char *why);
void lanes_take_result(struct sched *s, const struct offsite_result *result);

static inline bool lane_runs(const struct lane *lane, enum offsite_task task)
{
    return lane->work && lane->work->task == task;
}

/* ---- backup.c ---- */

struct transfer_request offsite_export_of(const struct item *it, enum api_backup_mode mode);
void offsite_request(struct sched *s, struct item *it, enum api_backup_mode mode);
/* Whether the item is copied after runs, and the last one did not succeed. */
bool offsite_last_run_has_failed(const struct item *it);
/* Returns when the item's next backup may begin, or NEVER. An attempt that was interrupted or has waited too long is
 * recorded in the item as a failure. */
int64_t offsite_review_backup(struct sched *s, struct item *it);
/* Makes a copy of the state due soon, whatever else is being copied. */
void offsite_note_state_change(struct sched *s);
/* When that copy may begin, or NEVER. */
int64_t offsite_state_change_due_ms(const struct item *state);
/* When a failed backup may be tried again; 0 if none has failed. */
int64_t offsite_retry_ms(const struct item *it);
/* Why a backup that no user has requested cannot begin now, or an unset string. */
struct str offsite_obstacle_to_schedule(struct sched *s, struct item *it);
/* The lane in which the item's own schedule and its requests are served. */
struct lane *offsite_lane_of(struct sched *s, const struct item *it);
void offsite_start_backup(struct sched *s, struct lane *lane, struct item *it);

/* ---- follower.c ---- */

/* A scheduled backup of this job's volume has been saved. The directories of its environment must follow. */
void offsite_note_rows_copied(struct sched *s, const struct api_job_key *job);
/* When the directory may follow, or NEVER. Of those that may now, the one with the oldest copy is the earliest. */
int64_t offsite_follow_due_ms(struct sched *s, struct item *it);
/* Makes LANE_FOLLOWER rest for the time that its backup has taken so far. */
void offsite_rest_follower(struct sched *s);

/* ---- yielding.c ---- */

/* For a backup that is due: the release for which it must wait, or an unset string. Notes the wait in the item. */
struct str offsite_await_lock(struct sched *s, struct item *it, enum transfer_access access, bool is_requested);
/* For transfer_request.gives_way. */
bool offsite_gives_way(const struct sched *s, const struct item *it, bool is_requested);
/* The item's transfer has begun, and has a place of its own. */
void offsite_leave_queue(struct sched *s, const struct item *it);
/* The item's dump has given way. */
void offsite_note_abort(struct sched *s, struct item *it);
/* Makes dumps give way if the job, which has changed, has a batch run or an update in progress. */
void offsite_note_deployment(struct sched *s, const struct api_job_key *key);

/* ---- rehearsal.c ---- */

/* When the item's newest dump must be loaded, or NEVER. */
int64_t offsite_rehearsal_due_ms(const struct sched *s, const struct item *it);
/* Called before the item records a new copy. */
void offsite_plan_rehearsal(struct sched *s, struct item *it, bool begins_series);
/* Starts the one that the sweep has chosen, unless one is running. */
void offsite_start_rehearsal(struct sched *s);
/* Lets a free lane feed the transfer of a rehearsal. */
void offsite_feed_rehearsal(struct sched *s, struct lane *lane, struct offsite_work work, bool is_own);

/* ---- last_copy.c ---- */

enum last_copy { LAST_COPY_DONE, LAST_COPY_AWAITED, LAST_COPY_FAILED };
/* Requests and follows a copy that begins at since_ms or later. Data without backups needs none. */
enum last_copy offsite_make_last_copy(struct sched *s, const struct api_job_key *job, int32_t instance,
                                      int64_t since_ms);

/* ---- upkeep.c ---- */

int64_t offsite_verify_due_ms(const struct item *it);
bool offsite_needs_retention(const struct item *it);
/* Starts a verification or a cleanup if one is due. No backup may be running. */
void offsite_start_upkeep(struct sched *s);

/* Keeps what a backup has uploaded before its time limit, for the item's next attempt. */
void offsite_keep_uploads(struct sched *s, const struct item *it);

/* ---- shrinkage.c ---- */

/* Called before the item records a new copy of this size in the same series. */
void offsite_compare_sizes(struct sched *s, const struct item *it, int64_t bytes);
/* The item as it was before its copies lost most of their size, or NULL if they have not. */
const struct api_offsite_item *offsite_before_shrinkage(const struct sched *s, const struct item *it, struct arena *a);
void offsite_forget_shrinkage(struct sched *s, const struct item *it);
/* Whether the record with this key belongs to a shrinkage that still applies. */
bool offsite_is_shrinkage(struct sched *s, struct str key);

/* ---- new_version.c ---- */

/* Makes the description the job that a restore runs and deploys. Returns false with an error in the response. */
bool offsite_take_new_version(struct command *c, const struct api_job_configuration *description,
                              struct transfer_request *r);

/* ---- problem.c ---- */

void offsite_note_problems(struct sched *s, const struct item *it);
void offsite_note_repository_problems(struct sched *s);
/* Ends one problem that this sweep has not found again. Returns false if none is left. */
bool offsite_end_next_problem(struct sched *s);

/* ---- sweep.c, commands.c ---- */

void offsite_sweep_soon(struct sched *s);
/* Returns false, with an error in the response, unless the cluster has at least this mode. */
bool offsite_mode_ok(struct command *c, enum offsite_mode needed);
/* Sends a copy to the transfer of `work`. */
void offsite_start_restore(struct sched *s, struct lane *lane, struct offsite_work work);
bool offsite_accepts_config(struct command *c, const struct api_task_config *task);

/* ---- upgrade.c ---- */

/* Answers a restore whose job file has another image, and which names no copy. */
void offsite_start_upgrade(struct command *c, struct lane *lane, struct transfer_request request);

#endif
