#include "core/store/config_references.h"

#include "core/base/err.h"

/* During an update, tasks with the old config change in between. A miss costs only one more copy in the log. */
enum { SEARCHED_TASKS = 32 };

/* ---------------- writing ---------------- */

static const struct task *search_back(const struct job *j, const struct task *t, const struct api_task_config *config)
{
    for (int i = 0; t && i < SEARCHED_TASKS; i++, t = store_job_previous(j, t))
        if (t->config->api == config) return t;
    return NULL;
}

const struct task *store_task_with_config(const struct store *s, const struct api_task_config *config)
{
    const struct job *j = store_job(s, config->job);
    if (!j) return NULL;
    const struct task *active = search_back(j, store_job_previous(j, NULL), config);
    return active ? active : search_back(j, store_job_last_terminal(j), config);
}

bool op_has_references(const struct api_op *op)
{
    for (uint32_t i = 0; op->save_tasks && i < op->save_tasks->n_tasks; i++) {
        const struct api_assigned_task *t = op->save_tasks->tasks[i].assigned_task;
        if (t && t->config_of.p) return true;
    }
    return op->remove_tasks && op->remove_tasks->version_config_of.p;
}

static int write_tasks(struct buf *out, const struct api_save_tasks *op)
{
    struct arena a = { 0 };
    struct api_save_tasks save = *op;
    save.tasks = ARENA_ARRAY(&a, struct api_scheduled_task, op->n_tasks);
    struct api_assigned_task *assigned = ARENA_ARRAY(&a, struct api_assigned_task, op->n_tasks);
    for (uint32_t i = 0; i < op->n_tasks; i++) {
        assigned[i] = *op->tasks[i].assigned_task;
        if (assigned[i].config_of.p) assigned[i].task = NULL;
        save.tasks[i] = op->tasks[i];
        save.tasks[i].assigned_task = &assigned[i];
    }
    int err = tbinary_write(out, &api_op_desc, &(struct api_op){ .save_tasks = &save });
    arena_release(&a);
    return err;
}

/* The key is omitted too, so that earlier releases reject the op. With a key, they would remove the version. */
static int write_version(struct buf *out, const struct api_remove_tasks *op)
{
    struct api_remove_tasks carrier = *op;
    struct api_stored_job_version version = *op->job_version;
    struct api_job_configuration job = *version.job;
    job.key = NULL;
    job.task_config = NULL;
    version.job = &job;
    carrier.job_version = &version;
    return tbinary_write(out, &api_op_desc, &(struct api_op){ .remove_tasks = &carrier });
}

int op_write_for_log(struct buf *out, const struct api_op *op)
{
    if (!op_has_references(op)) return tbinary_write(out, &api_op_desc, op);
    if (op->save_tasks) return write_tasks(out, op->save_tasks);
    return write_version(out, op->remove_tasks);
}

/* ---------------- reading ---------------- */

static struct api_task_config *stored_config(const struct store *s, struct str task_id)
{
    const struct task *t = store_task(s, task_id);
    return t ? (struct api_task_config *)t->config->api : NULL;
}

static struct api_task_config *referred_config(const struct store *s, const struct api_save_tasks *op, uint32_t index)
{
    const struct api_assigned_task *t = op->tasks[index].assigned_task;
    if (str_eq(t->config_of, CONFIG_OF_SAME_TASK)) return stored_config(s, t->task_id);

    /* Earlier tasks of the op count as stored, so the result is the same if a reader splits the op. */
    while (index--) {
        const struct api_assigned_task *earlier = op->tasks[index].assigned_task;
        if (str_eq(earlier->task_id, t->config_of)) return earlier->task;
    }
    return stored_config(s, t->config_of);
}

static int resolve_tasks(const struct store *s, const struct api_save_tasks *op)
{
    for (uint32_t i = 0; i < op->n_tasks; i++) {
        struct api_assigned_task *t = op->tasks[i].assigned_task;
        if (!t) return ERR_INVALID;
        if (!t->task && t->config_of.p) t->task = referred_config(s, op, i);
        if (!t->task) return ERR_INVALID;
    }
    return 0;
}

static int resolve_version(const struct store *s, const struct api_remove_tasks *op)
{
    struct api_task_config *config = stored_config(s, op->version_config_of);
    if (!config || !op->job_version || !op->job_version->job) return ERR_INVALID;
    op->job_version->job->key = config->job;
    op->job_version->job->task_config = config;
    return 0;
}

int op_resolve_references(const struct store *s, const struct api_op *op)
{
    if (op->save_tasks) return resolve_tasks(s, op->save_tasks);
    if (op->remove_tasks && op->remove_tasks->version_config_of.p) return resolve_version(s, op->remove_tasks);
    return 0;
}
