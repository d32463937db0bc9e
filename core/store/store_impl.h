/* Inside the store: for core/store only. */
#ifndef AURORA_CORE_STORE_STORE_IMPL_H
#define AURORA_CORE_STORE_STORE_IMPL_H

#include "core/base/map.h"
#include "core/store/feature_records.h"
#include "core/store/instances.h"
#include "core/store/intern.h"
#include "core/store/job_records.h"
#include "core/store/operation_records.h"
#include "core/store/rows.h"
#include "core/store/store.h"
#include "core/store/task.h"
#include "core/store/update_status.h"
#include "core/store/versions.h"
#include "core/store/secret_records.h"
#include "core/store/volume_records.h"

enum task_index { BY_JOB, BY_STATUS, BY_HOST, TASK_INDEXES };

/* The place of a task id in the store; versions come and go in it. */
struct slot {
    const struct task *task; /* the present version */
    uint32_t at;             /* in the store's versions */
    int32_t instance_id;     /* of the task */
    struct job_entry *job;
    struct {
        struct slot *prev, *next;
    } link[TASK_INDEXES];
    struct table_link by_id;
};

/* What a job update takes of the quota while it is active: the larger of its initial and its desired state, in place of
 * the tasks of its instances. */
struct update_claim {
    struct usage most[QUOTA_CLASSES];
    const struct api_range *instances; /* sorted and disjoint */
    uint32_t n_instances;
};

/* The public part comes first. */
struct job_entry {
    struct job pub;                      /* strings in the entry's own memory */
    const struct update_claim *claim;    /* of the active update; NULL: there is none */
    struct usage claimed[QUOTA_CLASSES]; /* by those of its tasks whose instances the claim has */
    uint32_t out_of_quota;               /* calls of job_leave_quota() whose job_enter_quota() is still to come */
    struct role_entry *role;
    struct job_entry *prev, *next;    /* in the role */
    struct index_list current, ended; /* tasks, least recently changed first, unless: */
    int64_t newest_ms;                /* the latest last event of a task so far */
    bool unsorted;                    /* a task was added whose last event is older */
    uint64_t instances_hash;          /* the sum of task_revision() */
    struct instances instances;       /* the current ones */
    struct update_entry *updates;     /* oldest first */
    struct map_link by_text;
    struct job_name *name; /* core/store/job_names.h */
    struct job_entry *namesake_prev, *namesake_next;
    uint32_t row;
    bool is_outdated; /* its row is */
    bool is_idle;     /* it is counted in job_counts.idle */
    char bytes[];
};

struct role_entry {
    struct role pub;
    struct store *store;
    struct job_entry *head;
    uint32_t n_entries;
    uint32_t row;
    UT_hash_handle hh;
    char bytes[];
};

/* A host, cron template, quota or maintenance request: one deep copy in storage form under its key. */
struct record {
    struct stored_copy *copy;
    struct str key;
    void *obj;
    size_t bytes; /* of its encoding */
    struct map_link by_key;
    uint32_t row;
};

struct update_entry {
    /* The events are in the arena. An image may show those that are there: see make_room(). */
    struct api_job_update_details pub;
    struct stored_copy *copy; /* the update as it was stored */
    struct arena arena;
    struct str key; /* role/environment/name/id */
    uint32_t cap_update_events, cap_instance_events;
    struct update_claim claim;
    size_t bytes; /* of the encoding, roughly */
    struct job_entry *job;
    struct update_entry *job_prev, *job_next;
    struct update_entry *status_prev, *status_next; /* unless there is no event yet */
    int64_t modified_ms;
    struct update_entry *time_prev, *time_next;
    uint32_t row;
    struct map_link by_key;
};

struct image_entry;

/* What has left the store but is not freed yet (image.c). */
struct retired_list {
    struct retired_batch *first, *last;
};

enum { OUTDATED_JOBS = 64 };

enum { RECORD_KINDS = 24 }; /* above every enum api_record_kind */

struct store {
    struct intern_pool strings;
    struct config_pool configs;
    struct table tasks; /* slots by task id */
    /* The one that store_slot() found last: a change looks its task up several times. NULL: none. Not for readers in
     * other threads, which use images. */
    struct slot *found;
    struct versions versions;
    size_t task_bytes;           /* of the tasks, without their configs: see store_bytes() */
    size_t update_bytes;         /* of the job updates */
    size_t record_bytes;         /* of cron templates, quotas and maintenance requests */
    struct image_entry *images;  /* the newest; NULL: there is none */
    struct retired_list garbage; /* no image shows it any more */
    bool freed;                  /* but images still show it */
    struct map jobs;             /* struct job_entry */
    struct map job_names;        /* struct job_name */
    struct job_entry *found_job; /* the one that store_job_entry() found last, like `found` */
    struct role_entry *roles;
    struct index_list by_status[TASK_STATES];
    uint32_t n_busy_agents; /* with tasks that have not ended */
    uint32_t n_batch_on_agents;
    struct map hosts, cron_jobs, quotas, maintenance; /* struct record */
    struct map agent_numbers;
    int32_t next_agent_number;
    struct map answers; /* struct record: to calls that may be repeated; oldest first */
    size_t answer_bytes;
    struct map job_versions, job_records; /* struct record */
    struct job_counts job_counts;
    struct map volumes;                                      /* struct record */
    struct map volume_entries, volume_lists[VOLUME_INDEXES]; /* volume_records.c */
    uint64_t volume_version;
    struct map secrets;                              /* struct record */
    const struct api_stored_secret **sorted_secrets; /* these and those of environments */
    uint32_t n_sorted_secrets, cap_sorted_secrets;
    struct map operations;            /* struct record */
    struct map records[RECORD_KINDS]; /* struct record: feature_records.c */
    struct map kept_counts;           /* for store_kept_value_count() */
    struct map updates;
    struct update_entry *updates_by_status[UPDATE_STATES];
    struct update_entry *updates_by_time; /* the most recently modified last, unless: */
    bool updates_unsorted;
    struct rows job_rows, role_rows, update_rows, host_rows, quota_rows;
    struct rows cron_rows, maintenance_rows, answer_rows, job_version_rows, job_record_rows, volume_rows, secret_rows;
    struct rows operation_rows, feature_rows;
    struct job_entry *outdated_jobs[OUTDATED_JOBS];
    uint32_t n_outdated_jobs;
    struct api_notified_problems *notified;
    struct arena notified_arena;
    struct str framework_id, files_key;   /* malloc'ed */
    uint64_t host_changes, other_changes; /* so far */
    uint64_t host_versions;               /* the changes of hosts that were stored before */
};

/* ---- core/store/store_task.c ---- */
/* api must be valid (task_api_valid). hash: of its id; NULL: not known. */
void store_put_task(struct store *s, const struct api_scheduled_task *api, const uint32_t *hash, struct config *config);
/* Does what store_fetch_tasks() does, and sets the hashes of the ids. */
void store_fetch_hashed(const struct store *s, const struct str *ids, uint32_t n, uint32_t *hashes);
void store_remove_tasks(struct store *s, const struct str *ids, uint32_t n);
/* A slot for a task that is not in the store. Takes over the reference. */
struct slot *store_slot_new(const struct task *t);
/* Stores the tasks of such slots. All are of one job. */
void store_add_slots(struct store *s, struct slot **v, uint32_t n);
void store_clear_tasks(struct store *s);
struct slot *store_slot(const struct store *s, struct str task_id);
/* agent_numbers.c */
void store_index_agent_number(struct store *s, const struct api_host_attributes *h);
void store_remove_agent_number(struct store *s, const struct api_host_attributes *h);
void store_clear_agent_numbers(struct store *s);
/* Of its host, the list that has the task; NULL: it has no host. */
struct index_list *host_list(const struct task *t);
void index_list_add(struct index_list *l, enum task_index i, struct slot *slot);
void index_list_remove(struct index_list *l, enum task_index i, struct slot *slot);

/* ---- core/store/store_job.c ---- */
struct job_entry *store_job_entry(const struct store *s, const struct api_job_key *key);
struct role_entry *store_role_entry(const struct store *s, struct str name);
/* Creates the entry where there is none. Who has put nothing into it must drop it. */
struct job_entry *store_get_job(struct store *s, const struct api_job_key *key);
/* After something has left the job. */
void store_drop_job_if_empty(struct store *s, struct job_entry *j);
/* The present version of a task enters the job, or leaves its job. */
void job_add_task(struct job_entry *j, struct slot *slot);
void job_remove_task(struct slot *slot);
/* The slot shows a new version, which differs from `old` only in its state. Neither has ended. */
void job_move_task(struct slot *slot, const struct task *old);
/* Of its job, the list that has the task. */
struct index_list *job_list(const struct slot *slot);
/* NULL: the job has no template any more. */
void job_set_cron(struct job_entry *j, const struct api_job_configuration *cron);

/* NULL: the job has no record any more. */
void job_set_record(struct store *s, struct job_entry *j, const struct api_job_record *record);

/* ---- core/store/job_names.c ---- */
void job_name_add(struct store *s, struct job_entry *j);
void job_name_remove(struct store *s, struct job_entry *j);

/* ---- core/store/revision.c ---- */
/* What the task adds to the revision of its job. */
uint64_t task_revision(const struct task *t);

/* ---- core/store/job_rows.c ---- */
/* After each change of the job. */
void job_row_outdate(struct store *s, struct job_entry *j);
void job_rows_refresh(struct store *s);
/* Copies the rows of a role's jobs, and sets their number. Returns NULL if there are more than `max`. */
struct job_row *store_copy_job_rows(const struct store *s, struct str role, uint32_t max, uint32_t *ret_n,
                                    struct arena *a);
void job_row_remove(struct store *s, struct job_entry *j);

/* ---- core/store/store_usage.c ---- */
struct update_claim update_claim(const struct api_job_update_instructions *in, struct arena *a);
/* NULL: the job has no active update any more. */
void job_set_update(struct job_entry *j, const struct update_entry *active);
/* Counts a task that has not ended. */
void job_count_usage(struct job_entry *j, const struct task *t, int sign);
/* Takes what the job uses out of the sums of its role, and puts it back in after a change. */
void job_leave_quota(struct job_entry *j);
void job_enter_quota(struct job_entry *j);

/* ---- core/store/store_query.c ---- */
/* store_query() that adds to *cost how many elements of the query and tasks it has looked at, for tests. */
struct task_list store_query_counted(const struct store *s, const struct api_task_query *q, struct arena *a,
                                     uint64_t *cost);
/* Single criteria. The first is about role, environment and job name. */
bool query_has_key_parts(const struct api_task_query *q, const struct api_job_key *key);
bool query_has_instance(const struct api_task_query *q, int32_t instance_id);

/* ---- core/store/image.c: what leaves the store goes here, since an image may still show it ---- */
/* Takes over the store's reference. */
void store_retire_task(struct store *s, const struct task *t);
/* Takes over the memory. */
void store_retire_arena(struct store *s, struct arena a);
void store_retire_copy(struct store *s, struct stored_copy *copy);
void store_retire_block(struct store *s, void *malloced);

/* ---- core/store/store_record.c ---- */
/* Puts a copy of obj under the key; an existing one keeps its place. ERR_INVALID if it cannot be encoded. */
int record_put(struct store *s, struct map *table, struct str key, const struct tdesc *d, const void *obj);
/* NULL if there is none. */
void *record_get(const struct map *table, struct str key);
void record_remove(struct store *s, struct map *table, struct str key);
void record_clear(struct store *s, struct map *table);
static inline struct record *record_of(struct map_link *l)
{
    return l ? container_of(l, struct record, by_key) : NULL;
}

/* ---- core/store/store_update.c ---- */
int store_put_update(struct store *s, const struct api_job_update *update);
int store_add_update_event(struct store *s, const struct api_job_update_key *key, const struct api_job_update_event *e);
int store_add_instance_event(struct store *s, const struct api_job_update_key *key,
                             const struct api_job_instance_update_event *e);
void store_remove_update(struct store *s, const struct api_job_update_key *key);
void store_clear_updates(struct store *s);
static inline struct update_entry *update_of(struct map_link *l)
{
    return l ? container_of(l, struct update_entry, by_key) : NULL;
}

/* ---- core/store/update_query.c ---- */
/* After an event of the update. */
void update_sort_in(struct store *s, struct update_entry *u);
void store_sort_updates(struct store *s);

#endif
