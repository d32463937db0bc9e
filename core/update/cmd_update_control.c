/* pauseJobUpdate, resumeJobUpdate, promoteJobUpdate, abortJobUpdate, rollbackJobUpdate, pulseJobUpdate. */
#include "core/base/limits.h"
#include "core/jobs/checks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/thrift.h"
#include "core/update/canary.h"
#include "core/update/engine.h"
#include "core/update/fsm.h"
#include "core/update/update.h"

#include <assert.h>

/* Returns the update, or NULL after an error. `form` introduces the key of an update that does not exist. */
static const struct api_job_update_details *find(struct command *c, const struct api_job_update_key *key,
                                                 struct str message, const char *form)
{
    if (!command_key_ok(c, key ? key->job : NULL) || !command_ready(c) || !audit_message_ok(c, message)) return NULL;
    const struct api_job_update_details *d = store_update(c->s->store, key);
    if (d && d->n_update_events) return d;
    struct str job = job_key_java(key->job, c->a);
    REJECT(c, "%s IJobUpdateKey{job=%.*s, id=%.*s}", form, STR_ARG(job), STR_ARG(key->id.p ? key->id : STR("null")));
    return NULL;
}

static const char *name_of(int status)
{
    return status == UPDATE_NO_STATUS ? "null" : tenum_name(&api_job_update_status_enum, status);
}

static void change(struct command *c, const struct api_job_update_details *d, int to, struct str message,
                   bool even_if_blocked)
{
    enum api_job_update_status from = d->update->summary->state->status;
    bool unblocks = even_if_blocked && update_is_active(d) && update_when_blocked(d) != API_WHEN_BLOCKED_PROCEED;
    if ((int)from == to && !unblocks) return;
    if ((int)from != to && (to == UPDATE_NO_STATUS || !update_may_become(from, (enum api_job_update_status)to))) {
        REJECT(c, "Cannot transition update from %s to %s", name_of((int)from), name_of(to));
        return;
    }
    if (command_is_dry(c, "change the update from %s to %s.", name_of((int)from), name_of(to))) return;

    struct api_job_update_event e = { .status = to, .user = command_user(c), .message = message };
    if (unblocks) THRIFT_SET(&e, when_blocked, API_WHEN_BLOCKED_PROCEED);
    update_apply_event(c->s, d, e);
}

void update_unblock(struct command *c, const struct api_job_update_key *key)
{
    const struct api_job_update_details *d = store_update(c->s->store, key);
    assert(d && update_is_active(d));
    if (!c->ev->command.options.dry_run) change(c, d, (int)d->update->summary->state->status, (struct str){ 0 }, true);
}

#define UNKNOWN "Update does not exist"

void cmd_pause_job_update(struct command *c)
{
    const struct api_pause_job_update_args *args = c->args;
    const struct api_job_update_details *d = find(c, args->key, args->message, UNKNOWN);
    if (d) change(c, d, update_target(UPDATE_PAUSE, d->update->summary->state->status), args->message, false);
}

/* Every cycle of states has a resume or a pulse, so limiting these bounds the events. Stopping is always possible. */
static bool may_continue(struct command *c, const struct api_job_update_details *d)
{
    return d->n_update_events < LIMIT_UPDATE_EVENTS ||
           REJECT(
               c,
               "An update must have fewer than %d state changes to continue (got %u). Abort it, and start a new one.",
               LIMIT_UPDATE_EVENTS, d->n_update_events);
}

static void resume(struct command *c, const struct api_job_update_details *d, struct str message, bool even_if_blocked)
{
    if (update_in(d->update->summary->state->status, UPDATES_PAUSED) && !may_continue(c, d)) return;
    enum update_request r = update_misses_pulse(c->s, d) ? UPDATE_AWAIT_PULSE : UPDATE_RESUME;
    change(c, d, update_target(r, d->update->summary->state->status), message, even_if_blocked);
}

void cmd_resume_job_update(struct command *c)
{
    const struct api_resume_job_update_args *args = c->args;
    const struct api_job_update_details *d = find(c, args->key, args->message, UNKNOWN ":");
    if (d) resume(c, d, args->message, args->even_if_blocked);
}

void cmd_promote_job_update(struct command *c)
{
    const struct api_promote_job_update_args *args = c->args;
    const struct api_job_update_details *d = find(c, args->key, args->message, UNKNOWN);
    if (d && canary_awaits_promotion(d))
        resume(c, d, args->message.n ? args->message : STR("Promoted"), false);
    else if (d)
        REJECT(c, "The update is not waiting for a promotion: it is %s.",
               name_of((int)d->update->summary->state->status));
}

void cmd_abort_job_update(struct command *c)
{
    const struct api_abort_job_update_args *args = c->args;
    const struct api_job_update_details *d = find(c, args->key, args->message, UNKNOWN);
    if (d) change(c, d, API_JOB_UPDATE_STATUS_ABORTED, args->message, false);
}

void cmd_rollback_job_update(struct command *c)
{
    const struct api_rollback_job_update_args *args = c->args;
    const struct api_job_update_details *d = find(c, args->key, args->message, UNKNOWN);
    if (d) change(c, d, API_JOB_UPDATE_STATUS_ROLLING_BACK, args->message, args->even_if_blocked);
}

void cmd_pulse_job_update(struct command *c)
{
    const struct api_pulse_job_update_args *args = c->args;
    if (!command_key_ok(c, args->key ? args->key->job : NULL)) return;
    if (!str_trim(args->key->id).n) {
        command_fail(c, command_argument_error(c), "Argument cannot be blank");
        return;
    }
    if (!command_ready(c)) return;
    const struct api_job_update_details *d = store_update(c->s->store, args->key);
    bool is_blocked = d && d->n_update_events && update_in(d->update->summary->state->status, UPDATES_AWAITING_PULSE);
    if ((is_blocked && !may_continue(c, d)) || command_is_dry(c, "send a pulse to the update.")) return;
    struct api_pulse_job_update_result *r = ARENA_NEW(c->a, struct api_pulse_job_update_result);
    THRIFT_SET(r, status,
               update_pulse(c->s, args->key) ? API_JOB_UPDATE_PULSE_STATUS_OK : API_JOB_UPDATE_PULSE_STATUS_FINISHED);
    command_result(c)->pulse_job_update_result = r;
}
