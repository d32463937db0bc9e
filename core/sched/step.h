/* The step in progress: it applies ops to the store, records them for the log, and collects effects. */
#ifndef AURORA_CORE_SCHED_STEP_H
#define AURORA_CORE_SCHED_STEP_H

#include "core/base/hash.h"
#include "core/sched/sched.h"
#include "core/store/store.h"

/* Consecutive saves become one op. If a task is saved twice, the later version replaces the earlier one. */
struct saved_task {
    const struct task *task; /* the update keeps a reference */
    struct str config_of;    /* core/store/config_references.h; unset: the log gets the config */
    UT_hash_handle hh;       /* by task id */
};

struct step {
    struct sched_update *update; /* NULL between steps */
    struct store *store;
    struct saved_task *saved; /* consecutive saves, in the order of their first save */
    struct str *removed;      /* or consecutive removals; never both */
    uint32_t n_removed, cap_removed;
    uint32_t placed;        /* number of tasks placed; see LIMIT_STEP_PLACED_TASKS */
    uint32_t n_changes;     /* number of tasks saved or removed */
    uint32_t sla_looks;     /* number of tasks that SLA checks have looked at; see LIMIT_STEP_SLA_LOOKS */
    size_t bytes;           /* of the operations so far, roughly */
    bool refers_to_configs; /* its ops may: core/store/config_references.h */
    struct arena scratch;   /* memory that is freed when the step ends */
};

void step_begin(struct step *st, struct store *store, struct sched_update *u);
/* Records the last saves or removals as an op, and sorts the effects. */
void step_end(struct step *st);

/* The operations are as large as those of one step should be. Whatever else has to be done belongs into the next one.
 */
bool step_full(const struct step *st);
/* Whether the step may still ask the SLA gate and change tasks: it is not full, and within its limits for both. */
bool step_has_capacity(const struct step *st);
/* What a task with this config counts toward that limit, if the log has the config already. */
size_t step_task_bytes(const struct step *st, const struct config *config);
/* How many more tasks of that size fit into the step; at least 1 if it has changed none. */
uint32_t step_room(const struct step *st, size_t task_bytes);

/* Keeps this version of the task for as long as the update lives. */
const struct task *step_pin(struct step *st, const struct task *t);

/* Keeps all that is stored now for as long as the update lives. `parts` is a set of enum image_part, which may be
 * empty; the step must not have changed the store since its first call. */
struct image *step_image(struct step *st, unsigned parts);

/* Saves a task and returns its new version. `api` must be valid. It may share memory with the version that it replaces,
 * if that one is pinned. */
const struct task *step_save_task(struct step *st, const struct api_scheduled_task *api);
/* Copies the ids. */
void step_remove_tasks(struct step *st, const struct str *ids, uint32_t n);
/* Applies and records any other op; copies it. */
void step_record(struct step *st, const struct api_op *op);
/* core/store/feature_records.h */
void step_save_record(struct step *st, const struct api_feature_record *r);
void step_remove_record(struct step *st, enum api_record_kind kind, struct str key);

/* See sched_update.prepare, .commits. What op points to must be in the update's arena. */
void step_prepare(struct step *st, const struct api_op *op, bool last);
void step_commit(struct step *st);

/* Adds an effect for the caller to fill in. The pointer is valid until the next effect is added. */
struct effect *step_effect(struct step *st, enum effect_type type);

#endif
