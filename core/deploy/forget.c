/* forgetJob. The record goes last, so a call that a failover has interrupted can be retried. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/tasks/creation.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

struct forgetting {
    struct long_command l;
    bool job_has_returned;
};

/* Returns whether any were left. */
static bool remove_some_updates(struct sched *s, const struct api_job_key *key)
{
    struct api_job_update_query query = { .job_key = (struct api_job_key *)key };
    THRIFT_SET(&query, limit, LIMIT_STEP_PRUNED_UPDATES);
    struct update_list found = store_updates(s->store, &query, &s->step.scratch);
    if (!found.n) return false;

    struct api_remove_job_updates op = { .has_keys = true, .n_keys = found.n };
    op.keys = ARENA_ARRAY(&s->step.scratch, struct api_job_update_key, found.n);
    for (uint32_t i = 0; i < found.n; i++) op.keys[i] = *found.v[i]->update->summary->key;
    step_record(&s->step, &(struct api_op){ .remove_job_update = &op });
    return true;
}

static enum slice forget_batch(struct sched *s, struct long_command *l)
{
    const struct job *j = store_job(s->store, l->job);
    if (job_exists(s, l->job) || creation_of(s, l->job) || (j && j->active_update)) {
        ((struct forgetting *)l)->job_has_returned = true;
        return SLICE_LAST;
    }

    for (const struct task *t; j && (t = store_job_last_terminal(j)); j = store_job(s->store, l->job)) {
        if (long_command_slice_full(s, t->id.n + 1)) return SLICE_MORE;
        task_delete(s, t->id, "forget-job");
    }
    if (remove_some_updates(s, l->job)) return SLICE_MORE;
    record_remove_job(s, l->job);
    return SLICE_LAST;
}

static void finish_forgetting(struct command *c, struct long_command *l)
{
    if (((struct forgetting *)l)->job_has_returned)
        REJECT(c, "Job %s was deployed again while it was being forgotten.", job_key_text(l->job, c->a).p);
}

static const struct long_command_kind forget_kind = { forget_batch, finish_forgetting, NULL };

void job_forget(struct command *c, const struct api_job_key *key)
{
    if (!job_may_change(c, key) || !job_is_settled(c, key)) return;
    if (job_exists(c->s, key)) {
        REJECT(c, "Job %s %s. Stop it first.", job_key_text(key, c->a).p,
               store_cron_job(c->s->store, key) ? "is scheduled" : "has active tasks");
        return;
    }
    if (command_is_dry(c, "forget the job with its versions, runs, updates and terminal tasks.")) return;

    struct forgetting *f = xcalloc(1, sizeof(*f));
    f->l.job = thrift_clone(&api_job_key_desc, key, &f->l.arena);
    long_command_start(c, &f->l, &forget_kind);
}

void cmd_forget_job(struct command *c)
{
    const struct api_job_key *key = ((const struct api_forget_job_args *)c->args)->job;
    if (job_is_known(c, key)) job_forget(c, key);
}
