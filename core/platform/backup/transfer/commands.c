/* The calls that begin or abort a transfer. */
#include "core/jobs/checks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_backup.h"
#include "core/operation/migrations.h"
#include "core/platform/backup/transfer/transfer_impl.h"

/* ---------------- arguments ---------------- */

int32_t transfer_instance_of(int32_t instance, bool shared)
{
    if (shared && (instance == 0 || instance == SHARED_DIRECTORY)) return SHARED_DIRECTORY;

    /* Permissions depend on `shared`, so a number alone must not select a directory. */
    return shared || instance < 0 ? INT32_MIN : instance;
}

static bool instance_ok(struct command *c, const struct api_job_key *job, int32_t instance)
{
    if (!job_key_valid(job) || instance < SHARED_DIRECTORY)
        return REJECT(c, "job (role/environment/name) and instance (from 0) are required. With shared, omit instance.");
    return command_ready(c);
}

static bool take_description(struct command *c, const struct api_job_configuration *description,
                             struct transfer_request *r)
{
    if (r->instance == SHARED_DIRECTORY) return REJECT(c, "description and shared exclude each other.");

    /* Permissions are checked for `job`, and the checks of a description would tell of its own job. */
    if (!job_key_valid(description->key) || !job_key_eq(description->key, r->job))
        return REJECT(c, "description.key must be job.");

    /* The volume must suit the instance that will be restarted on it, whatever a file says. */
    if (transfer_writer(c->s, r->job, r->instance)) return true;

    c->is_import = true;
    const struct api_job_configuration *job = job_accept(c, description, "");
    if (job) r->task = job->task_config;
    return job != NULL;
}

/* ---------------- responses ---------------- */

static void respond_with(struct command *c, const struct api_volume_transfer *t)
{
    struct api_volumes_result *r = ARENA_NEW(c->a, struct api_volumes_result);
    r->has_volumes = true;
    THRIFT_SET(r, transfers, thrift_clone(&api_volume_transfer_desc, t, c->a));
    r->n_transfers = 1;
    command_result(c)->volumes_result = r;
}

/* The transfer itself waits a while for an offer. */
static void preview_copy(struct command *c, const struct transfer_order *order)
{
    struct buf why = { 0 };
    long long size_mb = order->target.volume.size_mb;
    const struct offer *o = copy_find_agent(c->s, &order->target, &why);
    bool restarts = transfer_writer(c->s, order->api.job, order->api.instance) != NULL;
    if (o && order->api.rehearsal)
        (void)command_is_dry(c, "load the dump into a scratch volume on %.*s.", STR_ARG(o->hostname));
    else if (o)
        (void)command_is_dry(c, "fill a new volume of %lld MB on %.*s%s.", size_mb, STR_ARG(o->hostname),
                             restarts ? ", and restart the instance on it" : "");
    else
        REJECT(c, "No agent has room for the instance and a new volume of %lld MB now (%s).", size_mb, buf_cstr(&why));
    buf_release(&why);
}

static void preview(struct command *c, const struct transfer_order *order)
{
    const struct api_volume_transfer *api = &order->api;
    if (api->copy_id.p)
        (void)command_is_dry(c, "export the off-site copy.");
    else if (api->shared)
        (void)command_is_dry(c, "begin the %s of the shared directory.", transfer_noun(api));
    else if (api->kind == API_TRANSFER_KIND_EXPORT)
        (void)command_is_dry(c, "export the volume on %.*s.", STR_ARG(store_volume(c->s->store, api->source_id)->host));
    else if (api->kind == API_TRANSFER_KIND_USE)
        (void)command_is_dry(c, "use the volume on %.*s.", STR_ARG(api->target_host));
    else
        preview_copy(c, order);
}

static void warn_of_data(struct command *c, const struct api_volume_transfer *api)
{
    const struct store *store = c->s->store;
    if (api->source_id.p && api->kind == API_TRANSFER_KIND_EXPORT && !api->shared &&
        store_volume(store, api->source_id)->incomplete)
        command_warn(c, STR("the volume is an incomplete copy"));
    if (api->kind != API_TRANSFER_KIND_IMPORT) return;

    /* A mistyped name or number would otherwise look like a successful restore. */
    if (api->shared && !directory_find(store, api->job)) command_warn(c, STR("no job has mounted this directory yet"));
    if (api->instance <= 0 || store_instance_volume(store, api->job, api->instance)) return;
    const struct job *j = store_job(store, api->job);
    if (!j || !store_job_instance(j, api->instance)) WARN(c, "the job has no instance %d yet", api->instance);
}

static void add_warnings(struct command *c, const struct transfer_order *order)
{
    warn_of_data(c, &order->api);
    struct str release = transfer_lock_forecast(c->s, order);
    if (release.p) WARN(c, "the %s waits for the end of %s", transfer_noun(&order->api), release.p);
}

static void reject(struct command *c, const struct api_job_key *job, struct transfer_refusal refusal)
{
    /* An update has a response code of its own. */
    if (refusal.kind != REFUSED_UPDATING || job_not_updating(c, job)) REJECT(c, "%.*s", STR_ARG(refusal.why));
}

const struct api_volume_transfer *transfer_start_for(struct command *c, const struct transfer_request *r,
                                                     const struct api_job_configuration *description)
{
    struct transfer_request request = *r;
    request.user = command_user(c);
    if (!instance_ok(c, r->job, r->instance)) return NULL;
    if (description && !take_description(c, description, &request)) return NULL;

    struct transfer_order order;
    struct transfer_refusal refusal;
    const struct api_volume_transfer *t = NULL;
    if (!transfer_admit(c->s, &request, &order, &refusal)) {
        reject(c, r->job, refusal);
    } else if ((transfer_lock_forecast(c->s, &order).p && migration_awaits_itself(c, r->job)) ||
               !transfer_has_consent(c, &order)) {
        /* The response has the error. */
    } else if (c->ev->command.options.dry_run) {
        add_warnings(c, &order);
        preview(c, &order);
    } else {
        add_warnings(c, &order);
        t = transfer_begin(c->s, &order);
        respond_with(c, t);
    }
    config_unref(order.target.config);
    return t;
}

/* ---------------- the calls ---------------- */

void cmd_export_volume(struct command *c)
{
    const struct api_export_volume_args *args = c->args;
    if (args->stop && args->live) {
        REJECT(c, "stop and live exclude each other.");
        return;
    }
    struct transfer_request r = { .kind = API_TRANSFER_KIND_EXPORT,
                                  .job = args->job,
                                  .instance = transfer_instance_of(args->instance, args->shared),
                                  .volume_id = args->volume_id };
    if (args->stop) r.access = ACCESS_STOP;
    if (args->live) r.access = ACCESS_LIVE;
    (void)transfer_start_for(c, &r, NULL);
}

/* Only a preset knows how to load what pg_dump or mysqldump has written. */
static bool takes_foreign_dump(struct command *c, const struct api_import_volume_args *args)
{
    if (args->shared)
        return REJECT(c, "The input is the dump of a database, and a shared directory needs a tar archive.");
    if (!instance_ok(c, args->job, transfer_instance_of(args->instance, false))) return false;

    const char *job = job_key_text(args->job, c->a).p;
    const struct api_task_config *task = transfer_next_config(c->s, args->job, args->instance);
    if (!task || args->description)
        return REJECT(c, "A dump is loaded by a deployed job with \"data\". Run %s first, and give no --job-file.",
                      job);

    const char *wanted = "postgres or mysql";
    if (args->has_preset) wanted = args->preset == API_DUMP_KIND_POSTGRES ? "postgres" : "mysql";
    const struct api_dump_method *dump = task_dump_method(task, c->a);
    if (!dump || dump->kind == API_DUMP_KIND_COMMANDS || (args->has_preset && dump->kind != args->preset))
        return REJECT(c, "The input is a dump, which %s can load only if its \"data.backup.dump\" is %s.", job, wanted);
    return true;
}

void cmd_import_volume(struct command *c)
{
    const struct api_import_volume_args *args = c->args;
    if (args->foreign_dump && !takes_foreign_dump(c, args)) return;

    struct transfer_request r = { .kind = API_TRANSFER_KIND_IMPORT,
                                  .job = args->job,
                                  .instance = transfer_instance_of(args->instance, args->shared),
                                  .access = args->stop ? ACCESS_STOP : ACCESS_IDLE };
    (void)transfer_start_for(c, &r, args->description);
}

void cmd_move_volume(struct command *c)
{
    const struct api_move_volume_args *args = c->args;
    struct transfer_request r = { .kind = API_TRANSFER_KIND_MOVE,
                                  .job = args->job,
                                  .instance = transfer_instance_of(args->instance, false),
                                  .access = ACCESS_STOP,
                                  .host = args->host };
    (void)transfer_start_for(c, &r, NULL);
}

void cmd_use_volume(struct command *c)
{
    const struct api_use_volume_args *args = c->args;
    struct transfer_request r = { .kind = API_TRANSFER_KIND_USE,
                                  .job = args->job,
                                  .instance = transfer_instance_of(args->instance, args->shared),
                                  .access = args->stop ? ACCESS_STOP : ACCESS_IDLE,
                                  .volume_id = args->volume_id,
                                  .accepts_incomplete = args->force };
    (void)transfer_start_for(c, &r, NULL);
}

const struct api_volume_transfer *transfer_to_abort(const struct sched *s,
                                                    const struct api_abort_volume_transfer_args *args)
{
    int32_t instance = transfer_instance_of(args->instance, args->shared);
    const struct listed_transfer *t = transfer_of_instance(s, args->job, instance);
    if (!t || args->rehearsal) t = rehearsal_of_instance(s, args->job, instance);
    return t ? &t->api : NULL;
}

void cmd_abort_volume_transfer(struct command *c)
{
    const struct api_abort_volume_transfer_args *args = c->args;
    if (!instance_ok(c, args->job, transfer_instance_of(args->instance, args->shared))) return;
    const struct api_volume_transfer *t = transfer_to_abort(c->s, args);
    if (!t) {
        command_note(c, args->shared ? "No transfer of this directory is in progress."
                                     : "No transfer of this instance's volume is in progress.");
        return;
    }
    if (command_is_dry(c, "abort the %s.", transfer_noun(t))) return;
    transfer_abort(c->s, t->id, arena_textf(c->a, "it was aborted by %.*s", STR_ARG(command_user(c))));
    command_note(c, arena_textf(c->a, "Aborted the %s.", transfer_noun(t)));
}
