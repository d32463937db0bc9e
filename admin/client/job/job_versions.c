/* aurora job history, revert and scale: the subcommands that work on stored versions. */
#include "admin/client/job/file_history.h"
#include "admin/client/job/release.h"
#include "admin/client/job/rollout.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/output.h"
#include "admin/client/update/updates.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static struct {
    struct job_key key;
    int version, instances;
    const char *message;
} o;

static const struct option job_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_key_or_file, &o.key, "the job, or a job file"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static void print_version(const struct api_job_version *v, bool is_current)
{
    printf("Version %d%s, %s", v->number, is_current ? " (current)" : "", time_text(v->timestamp_ms));
    if (v->user.n) printf(", by %s", one_line(v->user));
    if (v->has_failure)
        printf(", %s", update_status_text(v->failure));
    else if (v->release_has_failed)
        printf(", its release has not succeeded");
    else if (v->has_available && !v->available && !is_current)
        printf(", never available");
    printf("%s%s\n", v->message.n ? ": " : "", one_line(v->message));
    print_field_changes(v->changes, v->n_changes);
}

static enum status history(struct cluster *c)
{
    struct api_job_history_result h;
    struct api_get_job_history_args args = { &o.key.job };
    enum status st = rpc_fetch_existing(c, API_METHOD_GET_JOB_HISTORY, &args, &api_job_history_result_desc, &h);
    if (st) return st;

    if (client.json) return print_json(&api_job_history_result_desc, &h);
    if (!h.n_versions) printf("The history of %s begins with its next deployment.\n", o.key.text);
    for (uint32_t i = 0; i < h.n_versions; i++) print_version(&h.versions[i], h.versions[i].number == h.current);
    return STATUS_OK;
}

static enum status history_of_each(void)
{
    return for_key_or_file(&o.key, (struct each_job){ .act = history, .heading = "History of" });
}

const struct verb job_history = {
    .name = "history",
    .summary = "List the last versions of a job, with their changes",
    .options = job_options,
    .run = history_of_each,
};

static const struct option revert_options[] = {
    GROUP(job_options),
    OPTIONAL_ARGUMENT("VERSION", parse_count, &o.version, "default: the last other one that became available"),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason; 'aurora job history' shows it"),
    GROUP(consent_options),
    GROUP(blocked_options),
    GROUP(rollout_options),
    OPTIONS_END,
};

static enum status revert(struct cluster *c)
{
    struct api_revert_job_args args = {
        .job = &o.key.job, .has_version = o.version > 0, .version = o.version, .message = str_c(o.message)
    };
    if (client.even_if_blocked) THRIFT_SET(&args, even_if_blocked, true);
    return rollout_call(&(struct rollout){ .cluster = c, .key = &o.key }, API_METHOD_REVERT_JOB, &args);
}

/* A batch job is left out, since its revert would run an old migration again. */
static enum status revert_each(void)
{
    struct each_job how = { .act = revert, .wants = job_is_lasting, .backwards = true };

    /* Each job has numbers of its own. */
    if (!file_argument() || o.version) return for_only_job(&o.key, how);

    struct key_list keys;
    enum status st = keys_of_file(job_is_lasting, &keys);
    if (!st && keys.application) {
        struct cluster *c;
        st = cluster_find(keys.v->cluster, &c);
        return st ? st : release_revert(c, *keys.application, (struct revert_options){ .message = o.message });
    }
    if (!st && keys.n != 1) st = file_keep_last_changed(&keys);
    if (st) return st;
    rollout_warn_of_lost_order(keys.n);
    return for_each_key(keys, &o.key, how);
}

const struct verb job_revert = {
    .name = "revert",
    .summary = "Deploy an earlier version of a job again",
    .description = "Without VERSION the job keeps its number of instances; with it, that is restored too. To undo an "
                   "update that is still in progress, use 'aurora update rollback'. Of a file, it reverts the services "
                   "and cron jobs that changed in its last deployment, from the last to the first. For the file of "
                   "an application, it is 'aurora app revert'.",
    .options = revert_options,
    .run = revert_each,
};

static const struct option scale_options[] = {
    GROUP(job_options),     ARGUMENT("N", parse_int, &o.instances, "the number of instances"),
    GROUP(plan_options),    GROUP(consent_options),
    GROUP(rollout_options), OPTIONS_END,
};

static enum status scale(struct cluster *c)
{
    struct api_scale_job_args args = { &o.key.job, true, o.instances };
    if (client.dry_run) return plan_show(c, API_METHOD_SCALE_JOB, &args);

    struct api_response *dry = NULL;
    enum status st = rpc_wait_ready(c);
    if (!st) st = rpc_dry_run(c, API_METHOD_SCALE_JOB, &args, &dry);
    if (st) return status_of_rejection(c, &o.key, st);
    st = consent_obtain(dry->plan, API_METHOD_SCALE_JOB, "The job was not scaled.");
    if (st) return st;

    struct rollout rollout = {
        .cluster = c, .key = &o.key, .stops_job = o.instances == 0, .is_scaling = true, .action = "SCALE"
    };
    return rollout_call(&rollout, API_METHOD_SCALE_JOB, &args);
}

static enum status scale_one(void)
{
    return for_only_job(&o.key, (struct each_job){ .act = scale, .wants = job_is_lasting });
}

const struct verb job_scale = {
    .name = "scale",
    .summary = "Set the number of instances, without restarting any",
    .description = "Scaling down kills the instances with the highest numbers. Scaling a service to 0 stops it.",
    .options = scale_options,
    .run = scale_one,
};
