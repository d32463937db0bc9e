/* Whether a transfer may begin, whoever asks for it. */
#include "core/base/limits.h"
#include "core/replace/replace.h"
#include "core/launch/sandbox.h"
#include "core/placement/fit/filter.h"
#include "core/tasks/availability.h"
#include "core/tasks/creation.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_backup.h"
#include "core/platform/backup/transfer/transfer_impl.h"
#include "core/volumes/layout.h"

struct admission {
    struct sched *s;
    struct arena *a;
    const struct transfer_request *request;
    struct transfer_order *order;
    struct transfer_refusal *refusal;
};

static bool refuse(struct admission *q, enum refusal_kind kind, struct str why)
{
    *q->refusal = (struct transfer_refusal){ kind, why };
    return false;
}

#define REFUSE(q, ...) refuse(q, REFUSED_INVALID, arena_strf((q)->a, __VA_ARGS__))
#define POSTPONE(q, ...) refuse(q, REFUSED_BUSY, arena_strf((q)->a, __VA_ARGS__))

/* ---------------- checks ---------------- */

static bool has_turn(struct admission *q)
{
    const struct api_volume_transfer *api = &q->order->api;
    const struct listed_transfer *other = transfer_of_instance(q->s, api->job, api->instance);
    if (other && !api->rehearsal && !q->order->is_part_of_upgrade && !transfer_displaces(api, other))
        return POSTPONE(q, "The %s of this %s is in progress. Wait, or run 'aurora volume abort'.",
                        transfer_noun(&other->api), api->shared ? "directory" : "instance's volume");

    int n = 0;
    for (const struct operation *op = q->s->operations->active; op; op = op->next) n += op->record.transfer != NULL;
    return n < LIMIT_TRANSFERS || POSTPONE(q, "%d transfers are in progress, which is the limit. Retry later.", n);
}

/* The one that the request names, or else the one that the instance uses. NULL after a refusal. */
static const struct api_persistent_volume *find_volume(struct admission *q)
{
    const struct transfer_request *r = q->request;
    const struct api_persistent_volume *v = r->volume_id.n ? store_volume(q->s->store, r->volume_id)
                                                           : store_instance_volume(q->s->store, r->job, r->instance);

    /* Permissions are checked for the job, so the id alone must not select a volume. */
    if (!v || !job_key_eq(v->job, r->job) || v->instance != r->instance || !volume_is_kept(v))
        REFUSE(q, "%s/%d has no %s. See 'aurora volume list'.", job_key_text(r->job, q->a).p, r->instance,
               r->volume_id.n ? "volume with this id" : "volume");
    else if (v->lost)
        REFUSE(q, "The volume is lost. Restore or import a copy.");
    else if (volume_has_other_role(q->s, v))
        REFUSE(q, "The volume is reserved for the Mesos role %.*s, which is not -mesos_role.", STR_ARG(v->mesos_role));
    else
        return v;
    return NULL;
}

static bool source_ok(struct admission *q, const struct api_persistent_volume *v)
{
    if (v->inferred) return REFUSE(q, "The volume's id is unknown until Mesos offers it. Restart the instance first.");
    if (v->state == API_VOLUME_STATE_CREATING && !v->incomplete)
        return REFUSE(q, "The volume is empty: no task has started on it yet.");
    return true;
}

/* Whether an update is waiting to give the task a `where` that excludes its host. */
static bool update_needs_move(const struct sched *s, const struct task *t)
{
    const struct replacement *r = replacement_waiting_for(s, t, PARTY_UPDATE);
    const struct api_host_attributes *host = store_host(s->store, t->slave_host);
    if (!r || !r->request.successor || !host) return false;
    return task_data_mb(r->request.successor->api) && !filter_host(host, r->request.successor->api);
}

bool transfer_needs_consent(struct sched *s, const struct api_volume_transfer *api)
{
    /* Replacing the volume of an unreachable agent needs none: the user has given that agent up. */
    const struct task *writer = transfer_writer(s, api->job, api->instance);
    return writer && (api->source_id.p || !task_awaits_agent(s, writer));
}

static bool may_stop(struct admission *q)
{
    const struct api_volume_transfer *api = &q->order->api;
    if (q->order->spares_instance || !transfer_needs_consent(q->s, api)) return true;

    const struct task *writer = transfer_writer(q->s, api->job, api->instance);
    if (!q->order->may_stop)
        return REFUSE(q, "The volume is in use: instance %d is %s on %.*s. Give --stop to restart it%s.", api->instance,
                      status_name(writer->status), STR_ARG(writer->slave_host),
                      api->kind == API_TRANSFER_KIND_EXPORT ? ", or --live to copy files while they change" : "");

    /* The stop would disturb an update's watch, unless the update cannot go on without it. */
    if (api->kind == API_TRANSFER_KIND_MOVE && update_needs_move(q->s, writer)) return true;

    /* A restore ends the release of an update. Any other update may be waiting for the restore. */
    const struct api_job_record *record = store_job_of(writer)->record;
    bool is_released = record && record->release_watch != API_RELEASE_WATCH_NO_RELEASE;
    if (transfer_replaces_data(api) && (is_released || !task_is_available(q->s, writer))) return true;
    if (!creation_of(q->s, api->job) && !store_job_of(writer)->active_update) return true;
    return refuse(q, REFUSED_UPDATING, STR("The job is being updated."));
}

/* ---------------- a new volume ---------------- */

/* It has what the present volume has, and what the config, which may be NULL, asks for. */
static struct api_persistent_volume describe_copy(const struct sched *s, const struct api_volume_transfer *api,
                                                  const struct config *config)
{
    struct api_persistent_volume v = { .job = api->job, .instance = api->instance };
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    if (present) {
        v.size_mb = present->size_mb;
        v.for_docker = v.has_for_docker = present->for_docker;
        volume_set_quota_class(&v, volume_quota_class(present));
    }
    if (config) {
        if (v.size_mb < task_data_mb(config->api)) v.size_mb = task_data_mb(config->api);
        v.for_docker = v.has_for_docker = launch_needs_volume_group(config_plan(config));
        volume_set_quota_class(&v, config->quota_class);
    }
    return v;
}

/* `task` may be NULL. */
static bool admit_copy(struct admission *q, const struct api_task_config *task)
{
    struct copy_target *target = &q->order->target;
    if (task) target->config = store_intern_config(q->s->store, task);
    if (task && !target->config) return REFUSE(q, "The job's configuration cannot be stored.");
    target->volume = describe_copy(q->s, &q->order->api, target->config);

    const char *obstacle = transfer_creation_obstacle(q->s, &target->volume);
    if (obstacle)
        return REFUSE(q, "Cannot create a volume of %lld MB: %s.", (long long)target->volume.size_mb, obstacle);
    const char *excess = transfer_size_obstacle(q->s, &q->order->api, target->volume.size_mb);
    return !excess || REFUSE(q, "Cannot move the volume: %s.", excess);
}

/* ---------------- the kinds ---------------- */

/* An older leader stores data.backup without checking it. */
bool transfer_can_dump(const struct api_task_config *task, struct arena *a)
{
    if (!task_dump_method(task, a)) return false;
    const struct launch_plan *plan = launch_plan_make(task, a);
    return launch_runs_command(plan) && !plan->is_unreadable && (plan->in_docker || !plan->has_image);
}

static bool mounts_host(const struct api_docker_container *docker)
{
    for (uint32_t i = 0; i < docker->n_parameters; i++) {
        struct str name = docker->parameters[i].name;
        if (str_has_prefix(name, "volume") || str_eq(name, STR("mount")) || str_eq(name, STR("device"))) return true;
    }
    return false;
}

bool transfer_can_load_beside(const struct api_task_config *task, struct arena *a)
{
    if (!transfer_can_dump(task, a)) return false;
    const struct api_backup_policy *policy = task_backup_policy(task, a);
    if (policy->has_rehearse && policy->rehearse) return true;
    const struct launch_plan *plan = launch_plan_make(task, a);
    return plan->in_docker && !launch_command(plan)->n_volumes && !mounts_host(task->container->docker);
}

static bool order_dump(struct admission *q)
{
    THRIFT_SET(&q->order->api, dump, true);
    q->order->spares_instance = true;
    return true;
}

static bool admit_dump(struct admission *q, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_RUNNING)
        return POSTPONE(q, "A dump needs a running instance, but it is %s.", status_name(t->status));
    if (!transfer_can_dump(t->config->api, q->a))
        return POSTPONE(q, "The instance does not have \"data.backup.dump\" yet.");
    return order_dump(q);
}

static bool admit_export(struct admission *q)
{
    const struct api_persistent_volume *v = find_volume(q);
    if (!v || !source_ok(q, v)) return false;

    q->order->api.source_id = v->id;
    if (q->order->is_part_of_upgrade) return order_dump(q);

    const struct task *t = store_instance(q->s->store, v->job, v->instance);
    if (t && q->request->access == ACCESS_DUMP) return admit_dump(q, t);

    q->order->spares_instance = q->order->is_live || v != store_instance_volume(q->s->store, v->job, v->instance);
    return may_stop(q);
}

static bool admit_rehearsal(struct admission *q, const struct api_task_config *task)
{
    const struct transfer_request *r = q->request;
    if (!q->order->can_load) return REFUSE(q, "A rehearsal needs a job with \"data.backup.dump\".");
    if (!transfer_can_load_beside(task, q->a))
        return REFUSE(q, "The job may share sockets or files of its host with a second instance. If it does not, set "
                         "\"data.backup.rehearse\" to true.");

    struct str other = transfer_rehearsal_obstacle(q->s, r->job);
    if (other.p) return POSTPONE(q, "A rehearsal gives way to %s. Retry later.", other.p);
    q->order->spares_instance = true;
    return admit_copy(q, task);
}

static bool admit_upgrade(struct admission *q)
{
    const struct api_task_config *old = transfer_next_config(q->s, q->request->job, q->request->instance);
    if (!transfer_can_dump(old, q->a) || !launch_plan_make(old, q->a)->in_docker)
        return REFUSE(q, "The file has another image, and the present version cannot be dumped without its clients. "
                         "Stop them, make a dump, and name it with --id.");
    q->order->upgrade = q->request->upgrade;
    return true;
}

static bool admit_import(struct admission *q)
{
    const struct transfer_request *r = q->request;
    const struct api_task_config *task = r->task ? r->task : transfer_next_config(q->s, r->job, r->instance);
    if (!task || !task_data_mb(task) || !job_key_eq(task->job, r->job))
        return REFUSE(q, "%s is no job with \"data\". Before its first start, give its file with --job-file.",
                      job_key_text(r->job, q->a).p);

    q->order->can_load = (!r->task || r->new_job) && transfer_can_dump(task, q->a);
    q->order->new_job = r->new_job;
    q->order->deploy = r->deploy;
    if (r->is_rehearsal) return admit_rehearsal(q, task);
    return (!r->upgrade || admit_upgrade(q)) && may_stop(q) && admit_copy(q, task);
}

static bool host_ok(struct admission *q, const struct api_persistent_volume *v, struct str name)
{
    const struct api_host_attributes *host = store_host(q->s->store, name);
    if (!host) return REFUSE(q, "No agent has the host name \"%.*s\". See 'aurora agent list'.", STR_ARG(name));
    return !str_eq(name, v->host) || REFUSE(q, "The volume is on %.*s already.", STR_ARG(name));
}

static bool admit_move(struct admission *q)
{
    struct str host = q->request->host;
    const struct api_persistent_volume *v = find_volume(q);
    if (!v || !source_ok(q, v) || (host.n && !host_ok(q, v, host))) return false;

    /* A move would settle the choice, perhaps for the older data. */
    struct str undecided = volume_transfer_obstacle(q->s, v->job, v->instance);
    if (undecided.p) return REFUSE(q, "%s.", undecided.p);

    q->order->api.source_id = v->id;
    q->order->target.leaves_agent = true;
    if (host.n) q->order->target.host = host;
    return may_stop(q) && admit_copy(q, transfer_next_config(q->s, v->job, v->instance));
}

static bool spare_ok(struct admission *q, const struct api_persistent_volume *v)
{
    if (v->incomplete && !q->request->accepts_incomplete)
        return REFUSE(q, "The volume is an incomplete copy. If you know that it is whole, as after the restore of a "
                         "backup, give --force.");

    const struct task *writer = transfer_writer(q->s, v->job, v->instance);
    struct str misfit = writer ? volume_layout_obstacle(q->s, v, writer->config) : (struct str){ 0 };
    if (misfit.p) return REFUSE(q, "Stop the job first. %s.", misfit.p);

    struct buf why = { 0 };
    bool fits = !writer || spare_has_room(q->s, v, writer, &why) ||
                REFUSE(q, "The instance could not start on %.*s (%s). To switch anyway, stop the job first.",
                       STR_ARG(v->host), buf_cstr(&why));
    buf_release(&why);
    return fits;
}

static bool admit_use(struct admission *q)
{
    const struct api_persistent_volume *v = find_volume(q);
    if (!v) return false;

    q->order->api.target_id = v->id;
    q->order->api.target_host = v->host;
    q->order->spares_instance = v == store_instance_volume(q->s->store, v->job, v->instance);
    return (q->order->spares_instance || spare_ok(q, v)) && may_stop(q);
}

/* Whether it exists and is in use takes longer to find out, so the first steps check that. */
static bool admit_directory(struct admission *q)
{
    const struct transfer_request *r = q->request;
    assert(r->kind != API_TRANSFER_KIND_MOVE);
    if (!q->s->config.shared_storage.n) return REFUSE(q, "The scheduler runs without -shared_storage.");
    if (!storage_key_valid(r->job))
        return REFUSE(q, "No part of a shared directory's key may start with a dot, and its name has at most %d bytes.",
                      LIMIT_DATA_MOUNT_NAME_BYTES);
    if (r->accepts_incomplete) return REFUSE(q, "force and shared exclude each other.");

    const struct api_shared_directory *d = directory_find(q->s->store, r->job);
    if (d && d->deletion_id.p) return REFUSE(q, "The directory is being deleted. Retry when its files are gone.");
    const struct api_directory_copy *spare = directory_find_copy(d, r->volume_id);
    if (r->volume_id.n && (!spare || spare->state != API_VOLUME_STATE_READY))
        return REFUSE(q, "The directory has no spare with this id. See 'aurora volume list --shared'.");

    if (r->kind == API_TRANSFER_KIND_EXPORT) {
        if (d && d->lost && !spare) return REFUSE(q, "The directory is lost. Restore or import a copy.");
        if (spare) q->order->api.source_id = spare->id;
        q->order->spares_instance = q->order->is_live || spare;
        return true;
    }

    /* A switch replaces one spare with another, so it is still allowed at the limit. */
    if (spare) q->order->api.target_id = spare->id;
    uint32_t n_added = spare ? 0 : 1;
    if (d && d->n_copies + n_added > LIMIT_DIRECTORY_COPIES)
        return REFUSE(q, "A directory may have %d spares. Run 'aurora volume delete --shared --id'.",
                      LIMIT_DIRECTORY_COPIES);
    return directory_fits(q->s->store, r->job) ||
           REFUSE(q, "The cluster has %d shared directories, which is the limit.", LIMIT_SHARED_DIRECTORIES);
}

bool transfer_admit(struct sched *s, const struct transfer_request *r, struct transfer_order *ret,
                    struct transfer_refusal *ret_refusal)
{
    assert(job_key_valid(r->job) && r->instance >= SHARED_DIRECTORY);
    assert(r->access != ACCESS_LIVE || r->kind == API_TRANSFER_KIND_EXPORT);
    struct admission q = { s, &s->step.scratch, r, ret, ret_refusal };
    *ret = (struct transfer_order){ .api = { .job = thrift_clone(&api_job_key_desc, r->job, q.a), .user = r->user },
                                    .is_live = r->access == ACCESS_LIVE,
                                    .may_stop = r->access == ACCESS_STOP,
                                    .is_part_of_upgrade = r->access == ACCESS_UPGRADE,
                                    .follows_job = !r->task,
                                    .gives_way = r->gives_way,
                                    .queued_ms = r->queued_ms,
                                    .backup = r->backup,
                                    .on_end = r->on_end };
    THRIFT_SET(&ret->api, instance, r->instance);
    THRIFT_SET(&ret->api, kind, r->kind);
    if (r->instance == SHARED_DIRECTORY) THRIFT_SET(&ret->api, shared, true);
    if (r->is_offsite) THRIFT_SET(&ret->api, offsite, true);
    if (r->is_rehearsal) THRIFT_SET(&ret->api, rehearsal, true);
    ret->is_expendable = r->is_expendable;
    ret->yields_room = r->yields_room;

    if (!has_turn(&q)) return false;
    if (r->copy_id.p) {
        /* It reads only the repository, so neither the job nor its data need exist. */
        ret->api.copy_id = r->copy_id;
        ret->spares_instance = true;
        return true;
    }
    if (r->kind == API_TRANSFER_KIND_USE && !r->volume_id.n) return REFUSE(&q, "volumeId is required.");
    if (ret->api.shared) return admit_directory(&q);
    if (r->kind == API_TRANSFER_KIND_EXPORT) return admit_export(&q);
    if (r->kind == API_TRANSFER_KIND_IMPORT) return admit_import(&q);
    if (r->kind == API_TRANSFER_KIND_MOVE) return admit_move(&q);
    return admit_use(&q);
}

bool transfer_is_possible(struct sched *s, const struct transfer_request *r, struct transfer_refusal *ret)
{
    struct transfer_order order;
    bool is_admitted = transfer_admit(s, r, &order, ret);
    config_unref(order.target.config);
    return is_admitted;
}

const struct api_volume_transfer *transfer_start(struct sched *s, const struct transfer_request *r,
                                                 struct transfer_refusal *ret)
{
    struct transfer_order order;
    const struct api_volume_transfer *t = transfer_admit(s, r, &order, ret) ? transfer_begin(s, &order) : NULL;
    config_unref(order.target.config);
    return t;
}
