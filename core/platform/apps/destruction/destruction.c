#include "core/platform/apps/destruction/destruction.h"

#include "core/base/logline.h"
#include "core/platform/network/certificates/certificates.h"
#include "core/deploy/deployment.h"
#include "core/platform/apps/destruction/inventory.h"
#include "core/platform/backup/offsite/offsite_impl.h"
#include "core/placement/placement.h"
#include "core/placement/volumes/directory_upkeep.h"
#include "core/record/record.h"
#include "core/platform/apps/release/release_impl.h"
#include "core/platform/network/routes/routes.h"
#include "core/sched/long_command.h"
#include "core/secrets/commands.h"
#include "core/store/operation_records.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/update/engine.h"
#include "core/volumes/copies.h"

#include <assert.h>

#define REASON "Its application is being destroyed"

enum {
    /* A step that takes longer ends the destruction, and so does a record that a new leader finds after this time. */
    PATIENCE_MS = 3600 * 1000,
    VOLUMES_PER_STEP = 20,
};

struct destruction {
    struct operation op; /* first member */
    int64_t stopped_ms;  /* when this leader found all jobs stopped, on the wall clock; 0: not yet */
};

static struct api_stored_application *application_of(struct sched *s, const struct operation *op)
{
    struct api_stored_application *app = application_load(s, op->record.destroyed);
    assert(app->destruction && !app->active);
    return app;
}

static struct api_job_key key_beside(const struct api_stored_application *app, struct str name)
{
    return (struct api_job_key){ app->key->role, app->key->environment, name };
}

/* ---------------- jobs ---------------- */

/* Continues in the next scheduler step, to keep this one short. Returns false. */
static bool yield(struct operation *op)
{
    operation_tick_within(op, 1);
    return false;
}

static bool await_job(struct operation *op, const struct api_job_key *job, struct str why)
{
    return operation_wait(op, "%.*s: %.*s", STR_ARG(job->name), STR_ARG(why));
}

/* Follows a command on a job. A rejected one is retried at the next tick. Returns false. */
static bool await_command(struct command *c, struct operation *op, const struct api_job_key *job)
{
    struct str error = deployment_error(c->response, c->a);
    return error.p ? await_job(op, job, error) : yield(op);
}

/* Stops the jobs with data, or the others. Returns whether all of their tasks have terminated. */
static bool stop_some_jobs(struct sched *s, struct operation *op, bool with_data)
{
    const struct api_stored_application *app = application_of(s, op);
    bool have_ended = true;
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        const struct job *j = store_job(s->store, &key);
        if (j && j->active_update) {
            update_steer(s, j->active_update, API_JOB_UPDATE_STATUS_ABORTED, app->destruction->user, STR(REASON));
            return yield(op);
        }
        if (long_command_of(s, &key)) return await_job(op, &key, STR("A request is in progress."));
        if (!j || !job_exists(s, &key) || job_has_data(s, &key) != with_data) continue;

        if (!job_is_stopped(j)) {
            struct command c = command_of_feature(s, "destroyApplication", app->destruction->user);
            job_retire(&c, &key, STR(REASON));
            return await_command(&c, op, &key);
        }
        have_ended = await_job(op, &key, STR("It is stopping."));
    }
    return have_ended;
}

/* Stops the jobs with data last, so that the others can still write to them while they shut down. */
static bool stop_jobs(struct sched *s, struct operation *op)
{
    return records_are_checked(s) && stop_some_jobs(s, op, false) && stop_some_jobs(s, op, true);
}

static bool forget_jobs(struct sched *s, struct operation *op)
{
    /* Each forgotten job leaves the application by itself. */
    const struct api_stored_application *app = application_of(s, op);
    if (!app->n_job_names) return true;

    struct api_job_key key = application_job(app, 0);
    struct command c = command_of_feature(s, "destroyApplication", app->destruction->user);
    job_forget(&c, &key);
    return await_command(&c, op, &key);
}

/* ---------------- data ---------------- */

/* Aborts the transfers of a job's volumes, or of a directory. */
static void abort_transfers(struct sched *s, const struct api_job_key *key, bool is_directory)
{
    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        const struct api_volume_transfer *t = op->record.transfer;
        if (t && t->shared == is_directory && job_key_eq(t->job, key))
            transfer_abort(s, t->id, "its application is being destroyed");
    }
}

static enum last_copy copy_volumes(struct sched *s, const struct api_job_key *job, int64_t since_ms)
{
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        if (store_instance_volume(s->store, job, v->instance) != v) continue;
        enum last_copy outcome = offsite_make_last_copy(s, job, v->instance, since_ms);
        if (outcome != LAST_COPY_DONE) return outcome;
    }
    return LAST_COPY_DONE;
}

/* Copies the data that has backups once nothing writes it any more. Without that copy, nothing is deleted. */
static bool make_last_copies(struct sched *s, struct operation *op)
{
    struct destruction *d = (struct destruction *)op;
    const struct api_stored_application *app = application_of(s, op);
    const struct api_environment_data *planned = app->destruction->deleted;
    if (!app->destruction->with_data || !planned) return true;
    if (!d->stopped_ms) d->stopped_ms = s->wall_ms;

    for (uint32_t i = 0; i < planned->n_volumes + planned->n_directories; i++) {
        bool is_volume = i < planned->n_volumes;
        struct api_job_key key =
            key_beside(app, is_volume ? planned->volumes[i] : planned->directories[i - planned->n_volumes]);
        enum last_copy outcome = is_volume ? copy_volumes(s, &key, d->stopped_ms)
                                           : offsite_make_last_copy(s, &key, SHARED_DIRECTORY, d->stopped_ms);
        if (outcome == LAST_COPY_DONE) continue;
        if (outcome == LAST_COPY_FAILED)
            return operation_fail(
                s, op, "the last copy of %.*s has failed, so nothing was deleted; 'aurora volume list' shows why",
                STR_ARG(key.name));

        /* A backup has a time limit of its own. */
        op->progress_ms = s->mono_ms;
        return await_job(op, &key, STR("Its last copy is being made."));
    }
    return true;
}

static bool delete_volumes(struct sched *s, struct operation *op)
{
    const struct api_stored_application *app = application_of(s, op);
    if (!app->destruction->with_data || !app->destruction->kept) return true;

    int n_deleted = 0;
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (job_exists(s, &key)) return operation_fail(s, op, "one of its jobs was started again");
        if (strs_contain(app->destruction->kept->volumes, app->destruction->kept->n_volumes, key.name)) continue;

        abort_transfers(s, &key, false);
        for (const struct api_persistent_volume *v; (v = inventory_find_volume(s, &key));) {
            if (n_deleted++ == VOLUMES_PER_STEP) return yield(op);
            placement_delete_volume(s, v);
        }
    }
    return true;
}

static void delete_directory_and_spares(struct sched *s, const struct api_job_key *key)
{
    abort_transfers(s, key, true);
    const struct api_shared_directory *d = directory_find(s->store, key);
    if (!d) return;

    d = thrift_clone(&api_shared_directory_desc, d, &s->step.scratch);
    for (uint32_t i = 0; i < d->n_copies; i++)
        if (!str_eq(d->copies[i].id, d->deletion_id)) directory_delete_copy(s, key, d->copies[i].id);
    if (!d->absent) directory_delete(s, key);
}

/* Deletes the directories and secrets that were planned, unless another job has begun to use them since. */
static bool delete_shared_data(struct sched *s, struct operation *op)
{
    const struct api_stored_application *app = application_of(s, op);
    const struct api_environment_data *planned = app->destruction->deleted;
    if (!app->destruction->with_data || !planned) return true;

    const struct api_environment_data *unused = inventory_take(s, app, true, &s->step.scratch)->deleted;
    for (uint32_t i = 0; i < unused->n_directories; i++) {
        struct api_job_key key = key_beside(app, unused->directories[i]);
        if (strs_contain(planned->directories, planned->n_directories, key.name)) delete_directory_and_spares(s, &key);
    }
    for (uint32_t i = 0; i < unused->n_secrets; i++) {
        if (!strs_contain(planned->secrets, planned->n_secrets, unused->secrets[i])) continue;
        secret_remove(s, app->key->role, app->key->environment, unused->secrets[i]);
    }
    return true;
}

/* ---------------- the operation ---------------- */

static bool remove_application(struct sched *s, struct operation *op)
{
    /* Wait until the table of routes has dropped the jobs, since a host with a route keeps its certificate. */
    const struct api_stored_application *app = application_of(s, op);
    const struct api_destruction *plan = app->destruction;
    for (uint32_t i = 0; i < plan->n_job_names && plan->n_hosts; i++) {
        struct api_job_key key = key_beside(app, plan->job_names[i]);
        if (!routes_are_ready(s) || (routes_has_job(s, &key) && !store_job(s->store, &key)))
            return await_job(op, &key, STR("Its routes are being removed."));
    }

    for (uint32_t i = 0; i < plan->n_hosts; i++) certificate_remove_if_unused(s, plan->hosts[i]);
    application_remove(s, app->key);
    offsite_sweep_soon(s);
    return true;
}

static const struct operation_step steps[] = {
    { .run = stop_jobs, .limit_ms = PATIENCE_MS },
    { .run = make_last_copies, .limit_ms = PATIENCE_MS },
    { .run = delete_volumes, .limit_ms = PATIENCE_MS },
    { .run = delete_shared_data, .limit_ms = PATIENCE_MS },
    { .run = forget_jobs, .limit_ms = PATIENCE_MS },
    { .run = remove_application, .limit_ms = PATIENCE_MS },
    { .run = NULL },
};

/* Leaves the application as it is now, so that a user can run or destroy it again. */
static void drop_plan(struct sched *s, const struct api_job_key *key, const char *why)
{
    struct api_stored_application *app = application_load(s, key);
    if (!app->destruction) return;
    app->destruction = NULL;
    app->destruction_error = str_c(why);
    THRIFT_SET(app, destruction_failed_ms, s->wall_ms);
    application_save(s, app);
    if (!app->n_job_names && !app->active) application_remove(s, app->key);
}

static void on_end(struct sched *s, struct operation *op)
{
    struct str name = job_key_text(op->record.destroyed, &s->step.scratch);
    if (op->record.state == API_OPERATION_STATE_SUCCEEDED) {
        logline(LOG_INFO, "application-destroyed", "application=%s", name.p);
        return;
    }
    logline(LOG_WARN, "application-not-destroyed", "application=%s why=%s", name.p,
            log_value(str_c(buf_cstr(&op->message))).text);
    drop_plan(s, op->record.destroyed, buf_cstr(&op->message));
}

static const struct operation_kind destruction_kind = { .on_end = on_end, .has_own_history = true };

/* ---------------- the command ---------------- */

static void begin(struct sched *s, const struct api_job_key *key, struct api_destruction *plan)
{
    /* Drop the queued release first, or the end of the active one would begin it. */
    struct api_stored_application *app = application_load(s, key);
    release_drop_queued(s, app, 0);
    app->destruction = plan;
    app->destruction_error = (struct str){ 0 };
    application_save(s, app);
    struct execution *x = execution_find(s, key);
    if (x) execution_abandon(s, x, (struct api_release_failure){ .reason = STR(REASON "."), .is_abort = true });

    struct api_operation record = { .id = operation_new_id(s), .destroyed = app->key };
    struct operation *op = operation_new(sizeof(struct destruction), &destruction_kind, &record);
    op->step = steps;
    operation_begin(s, op);
}

static bool may_begin(struct command *c, const struct api_job_key *key)
{
    /* An environment has one destruction at a time. Two would each keep the data that they share for the other. */
    if (!environment_is_settled(c, key->role, key->environment)) return false;

    int n = 0;
    for (const struct operation *op = c->s->operations->active; op; op = op->next) n += op->record.destroyed != NULL;
    if (n < LIMIT_ACTIVE_RELEASES) return true;
    return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT,
                        "%d applications are being destroyed, which is the limit.", n);
}

/* Responds to a repeated call with the stored plan. */
static void join(struct command *c, const struct api_destruction *plan, bool with_data)
{
    if (plan->with_data == with_data)
        command_result(c)->destruction = thrift_clone(&api_destruction_desc, plan, c->a);
    else
        REJECT(c, "The application is already being destroyed, %s its data.", plan->with_data ? "with" : "without");
}

void cmd_destroy_application(struct command *c)
{
    const struct api_destroy_application_args *args = c->args;
    if (!command_ready(c)) return;
    bool may_be_unknown = args->if_exists && job_key_valid(args->application);
    if (!may_be_unknown && !application_of_call(c, args->application)) return;

    const struct api_stored_application *app = application_load(c->s, args->application);
    if (app->destruction) {
        join(c, app->destruction, args->with_data);
        return;
    }

    /* A dry run does not wait for its turn. */
    if (!c->is_dry && !may_begin(c, app->key)) return;
    struct api_destruction *plan = inventory_take(c->s, app, args->with_data, c->a);
    THRIFT_SET(plan, started_ms, c->s->wall_ms);
    plan->user = arena_str(c->a, command_author(c));
    command_result(c)->destruction = plan;
    if (!command_is_dry(c, "destroy the application.")) begin(c->s, app->key, plan);
}

/* ---------------- a new leader ---------------- */

static void inherit(struct sched *s, const struct api_operation *record)
{
    /* A leader of 0.7 drops the plan when it makes a release. */
    const struct api_stored_application *app = application_load(s, record->destroyed);
    bool is_wanted = app->destruction && !app->active && !application_destroyer(s, app->key);
    bool is_recent = s->wall_ms - record->changed_ms <= PATIENCE_MS;

    struct operation *op = operation_new(sizeof(struct destruction), &destruction_kind, record);
    if (operation_is_active(op) && !(is_wanted && is_recent)) op->record.state = API_OPERATION_STATE_FAILED;
    operation_inherit(s, op);
    if (operation_is_active(op)) (void)operation_continue(s, op, steps);
}

static void on_leading(struct sched *s)
{
    for (const struct api_operation *record = NULL; (record = store_next_operation(s->store, record));)
        if (job_key_valid(record->destroyed) && !record->transfer && !record->application && !record->n_tasks)
            inherit(s, record);

    const struct api_feature_record *next = store_next_record(s->store, API_RECORD_KIND_APPLICATION, NULL);
    while (next) {
        const struct api_stored_application *app = application_of_record(next);
        next = store_next_record(s->store, API_RECORD_KIND_APPLICATION, next);
        if (app && app->destruction && !application_destroyer(s, app->key))
            drop_plan(s, app->key, "no scheduler has continued it in time");
    }
}

static void cancel_in_records(struct store *backup, enum api_record_kind kind)
{
    for (const struct api_feature_record *r = store_next_record(backup, kind, NULL), *next; r; r = next) {
        next = store_next_record(backup, kind, r);
        bool is_destroyed = r->application && r->application->destruction;
        bool is_deleted = r->shared_directory && r->shared_directory->deletion_id.p;
        if (!is_destroyed && !is_deleted) continue;

        struct arena a = { 0 };
        struct api_feature_record *copy = thrift_clone(&api_feature_record_desc, r, &a);
        if (is_destroyed) copy->application->destruction = NULL;
        if (is_deleted) directory_cancel_deletion(copy->shared_directory);
        (void)store_apply_record(backup, copy);
        arena_release(&a);
    }
}

void destructions_cancel(struct store *backup)
{
    cancel_in_records(backup, API_RECORD_KIND_APPLICATION);
    cancel_in_records(backup, API_RECORD_KIND_SHARED_DIRECTORY);
}

/* ---------------- the feature ---------------- */

static bool accepts_config(struct command *c, const struct api_task_config *task)
{
    const struct api_application_member *member = c->s->operations->active ? member_find(c->s, task->job) : NULL;
    if (!member || !application_destroyer(c->s, member->application)) return true;
    return REJECT(c, "The job's application %s is being destroyed.", job_key_text(member->application, c->a).p);
}

const struct sched_feature destruction_feature = { .on_leading = on_leading, .accepts_config = accepts_config };
