#include "core/operation/migrations.h"

#include "core/launch/plan.h"
#include "core/operation/operation.h"
#include "core/thrift/job_key.h"

enum { PREEMPTION_PATIENCE_MS = 10 * 60 * 1000 };

static bool has_launched_task(const struct job *j)
{
    if (!j) return false;
    return j->n_in[API_SCHEDULE_STATUS_ASSIGNED] || j->n_in[API_SCHEDULE_STATUS_STARTING] ||
           j->n_in[API_SCHEDULE_STATUS_RUNNING];
}

/* The job of a running migration that needs the task; NULL: there is none. */
static const struct job *find_migration(const struct sched *s, const struct task *t)
{
    /* A task without an agent serves no migration, and is none. */
    if (!s->operations->active || !t->slave_id.p) return NULL;
    if (t->config->api->is_service && !config_plan(t->config)->has_data) return NULL;

    const struct api_job_key *own = task_job(t);
    for (const struct operation *op = s->operations->active; op; op = op->next) {
        const struct api_job_key *key = op->migration;
        if (!key || !job_keys_share_environment(key, own)) continue;
        if (!t->config->api->is_service && !str_eq(key->name, own->name)) continue;

        const struct job *j = store_job(s->store, key);
        if (has_launched_task(j)) return j;
    }
    return NULL;
}

bool task_is_migration(const struct sched *s, const struct task *t)
{
    return !t->config->api->is_service && find_migration(s, t) != NULL;
}

bool migration_delays_preemption(const struct sched *s, const struct task *t)
{
    const struct job *j = t->status == API_SCHEDULE_STATUS_PREEMPTING ? NULL : find_migration(s, t);
    return j && task_age_ms(s, store_job_previous(j, NULL)) < PREEMPTION_PATIENCE_MS;
}

bool migrations_exist(const struct sched *s)
{
    for (const struct operation *op = s->operations->active; op; op = op->next)
        if (op->migration) return true;
    return false;
}

bool migration_awaits_itself(struct command *c, const struct api_job_key *key)
{
    struct str caller = c->ev ? c->ev->command.options.caller : (struct str){ 0 };
    for (const struct operation *op = c->s->operations->active; op && caller.n; op = op->next) {
        if (!op->migration || !job_keys_share_environment(op->migration, key)) continue;
        if (!str_eq(job_key_text(op->migration, c->a), caller)) continue;

        REJECT(c,
               "This command would wait for %s, which is waiting for the job %.*s that runs the command. Run it "
               "before or after 'aurora job run' instead.",
               lock_describe(c->s, &op->claim).p, STR_ARG(op->migration->name));
        return true;
    }
    return false;
}

void migration_plan_kill(const struct sched *s, struct call_plan *plan, const struct api_job_key *key)
{
    /* A run that is still waiting for an agent has done no work. */
    const struct job *j = store_job(s->store, key);
    if (!j || j->n_tasks - j->n_terminal == j->n_in[API_SCHEDULE_STATUS_PENDING]) return;

    plan_add(plan, API_PLAN_STEP_KIND_HARM, "The running batch job %.*s is killed, and may leave its work half done.",
             STR_ARG(j->text));
}
