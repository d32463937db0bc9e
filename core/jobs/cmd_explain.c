/* explain: which task or config it is about. core/placement/explain/explain.h does the rest. */
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/placement/explain/explain.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"

/* An answer that needs no agents. */
static void say(struct command *c, struct str text)
{
    struct api_explain_result *r = ARENA_NEW(c->a, struct api_explain_result);
    r->summary = text;
    command_result(c)->explain_result = r;
}

/* The last event of a THROTTLED task says why it waits. */
static void explain_task(struct command *c, const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_PENDING) {
        explain_start(c, config_ref(t->config), t->id);
        return;
    }
    const struct task_event *last = task_last_event(t);
    struct str message = last && last->message.p ? last->message : (struct str){ 0 };
    say(c, arena_strf(c->a, "The task is not pending, but %s%s%.*s%s%.*s.%s", status_name(t->status),
                      t->slave_host.p ? " on " : "", STR_ARG(t->slave_host), message.n ? ": " : "", STR_ARG(message),
                      explain_claim(c->s, t, c->a).p));
}

static const struct task *longest_waiting(const struct task_list *l, enum api_schedule_status status)
{
    const struct task *first = NULL;
    for (uint32_t i = 0; i < l->n; i++)
        if (l->v[i]->status == status && (!first || task_last_event_ms(l->v[i]) < task_last_event_ms(first)))
            first = l->v[i];
    return first;
}

static void explain_job(struct command *c, const struct api_job_key *key)
{
    if (!command_key_ok(c, key)) return;
    struct task_list l = store_job_current_tasks(c->s->store, key, &c->s->step.scratch);
    const struct task *t = longest_waiting(&l, API_SCHEDULE_STATUS_PENDING);
    if (!t) t = longest_waiting(&l, API_SCHEDULE_STATUS_THROTTLED);

    /* The gate keeps an instance running instead of creating a task that would be pending. */
    const struct replacement *w = gate_holdup(c->s, job_key_text(key, c->a));
    if (t) {
        explain_task(c, t);
    } else if (w && gate_holdup_successor(w)) {
        command_warn(c, gate_holdup_text(c->s, w, c->a));
        explain_start(c, config_ref(gate_holdup_successor(w)), (struct str){ 0 });
    } else if (w) {
        say(c, gate_holdup_text(c->s, w, c->a));
    } else {
        say(c, arena_strf(c->a, "The job has no pending tasks. It has %u active tasks.", l.n));
    }
}

static void explain_description(struct command *c, const struct api_job_configuration *description)
{
    struct api_job_configuration *job = job_accept(c, description, "");
    struct config *config = job ? config_accept(c, job->task_config) : NULL;
    if (config) explain_start(c, config, (struct str){ 0 });
}

static bool keys_agree(const struct api_explain_args *args, const struct task *t)
{
    const struct api_job_key *keys[] = { args->description ? args->description->key : NULL, args->job,
                                         t ? t->config->api->job : NULL };
    for (int i = 0; i < 3; i++)
        for (int k = 0; k < i; k++)
            if (keys[i] && keys[k] && !job_key_eq(keys[i], keys[k])) return false;
    return true;
}

void cmd_explain(struct command *c)
{
    const struct api_explain_args *args = c->args;
    const struct task *t = args->task_id.p ? store_task(c->s->store, args->task_id) : NULL;
    if (!command_ready(c) || !long_command_room(c)) return;
    if (!keys_agree(args, t))
        REJECT(c, "description, job and taskId must name the same job.");
    else if (args->description)
        explain_description(c, args->description);
    else if (args->job)
        explain_job(c, args->job);
    else if (t)
        explain_task(c, t);
    else
        REJECT(c, args->task_id.p ? "There is no task with this id" : "One of taskId, job and description is required");
}
