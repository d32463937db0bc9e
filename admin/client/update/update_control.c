/* aurora update pause, resume, promote, abort and rollback */
#include "admin/client/lib/consent.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/update/updates.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static struct {
    struct job_key key;
    const char *message;
    bool wait;
} o;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason, recorded in the update's events"),
    OPTIONS_END,
};

static const struct option waiting_options[] = {
    GROUP(options),
    FLAG("wait", 0, &o.wait, "show progress, and wait until the update completes"),
    GROUP(timeout_options),
    OPTIONS_END,
};

static const struct option resume_options[] = {
    GROUP(options),
    GROUP(blocked_options),
    OPTIONS_END,
};

static const struct option rollback_options[] = {
    GROUP(waiting_options),
    GROUP(blocked_options),
    OPTIONS_END,
};

/* The arguments of these methods are those of resumeJobUpdate, or the first two of them. */
static enum status change(struct cluster *c, enum api_method method, const char *text)
{
    struct api_job_update_key *key;
    enum status st = update_find_active(c, &o.key.job, &key);
    if (st) return st;
    if (!key && (method == API_METHOD_ROLLBACK_JOB_UPDATE || method == API_METHOD_ABORT_JOB_UPDATE))
        return fail(STATUS_PARAMETER,
                    "No active update found for this job.\nTo undo one that has completed, use 'aurora job revert %s'.",
                    o.key.text);
    if (!key) return fail(STATUS_PARAMETER, "No active update found for this job.");
    struct api_resume_job_update_args args = { .key = key, .message = str_c(o.message) };
    if (client.even_if_blocked) THRIFT_SET(&args, even_if_blocked, true);
    st = rpc_do(c, method, &args, RPC_ONCE);
    if (st) return st;
    if (!client.json || !o.wait) output_done(textf("{%s}", update_key_fields(c->name, key)), "%s", text);
    fflush(stdout);
    if (!o.wait) return STATUS_OK;
    bool back = method == API_METHOD_ROLLBACK_JOB_UPDATE;
    return update_wait_for(c, key, back ? API_JOB_UPDATE_STATUS_ROLLED_BACK : API_JOB_UPDATE_STATUS_ROLLED_FORWARD);
}

static enum status pause_update(struct cluster *c)
{
    return change(c, API_METHOD_PAUSE_JOB_UPDATE, "Update has been paused.");
}

static enum status resume(struct cluster *c)
{
    return change(c, API_METHOD_RESUME_JOB_UPDATE, "Update has been resumed.");
}

static enum status promote(struct cluster *c)
{
    return change(c, API_METHOD_PROMOTE_JOB_UPDATE, "Update has been promoted.");
}

static enum status abort_update(struct cluster *c)
{
    return change(c, API_METHOD_ABORT_JOB_UPDATE, "Update has been aborted.");
}

static enum status rollback(struct cluster *c)
{
    return change(c, API_METHOD_ROLLBACK_JOB_UPDATE, "Update rollback has started.");
}

const struct verb update_pause = {
    .name = "pause",
    .summary = "Pause an update",
    .description = "Instance replacements in progress still complete.",
    .options = options,
    .run_in = pause_update,
};

const struct verb update_resume = {
    .name = "resume",
    .summary = "Resume a paused update",
    .description = "With --even-if-blocked, it also continues an update that waits because a replacement cannot start.",
    .options = resume_options,
    .run_in = resume,
};

const struct verb update_promote = {
    .name = "promote",
    .summary = "Continue an update after its canaries",
    .options = waiting_options,
    .run_in = promote,
};

const struct verb update_abort = {
    .name = "abort",
    .summary = "Abort an update without rolling it back",
    .description = "Updated instances keep the new configuration. To restore the old one, use rollback.",
    .options = options,
    .run_in = abort_update,
};

const struct verb update_rollback = {
    .name = "rollback",
    .summary = "Roll back an update that is in progress",
    .options = rollback_options,
    .run_in = rollback,
};
