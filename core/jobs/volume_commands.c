#include "core/jobs/volume_commands.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/jobs/data_warnings.h"
#include "core/launch/sandbox.h"
#include "core/placement/placement.h"
#include "core/record/undone_runs.h"
#include "core/sched/read.h"
#include "core/store/feature_records.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"
#include "core/volumes/layout.h"
#include "core/volumes/volume_use.h"
#include "core/volumes/volumes.h"

/* ---------------- jobs with `data` ---------------- */

bool data_accept(struct command *c, const struct api_task_config *task)
{
    struct str size = task_option(task, OPTION_DATA_SIZE), mount = task_option(task, OPTION_DATA_MOUNT);
    if (!size.p && !mount.p) return true;

    /* Other options with an invalid value are ignored. Without this one, the task would run without its data. */
    if (!task_data_mb(task)) return REJECT(c, "Metadata \"" OPTION_DATA_SIZE "\" must be a positive number of MB.");
    if (!c->s->config.has_mesos_role)
        return REJECT(c, "Field \"data\" requires the scheduler's flag -mesos_role: Mesos reserves disk for a role.");
    const struct launch_plan *plan = launch_plan_make(task, c->a);
    if (mount.p && !plan->has_image)
        return REJECT(c, "Field \"data.mount\" requires \"image\" or \"docker\". Without one, the volume is the "
                         "directory \"" DATA_DIRECTORY "\" of the sandbox.");

    enum mount_source source = plan->kind == LAUNCH_DOCKER ? MOUNT_OF_DOCKER_DATA : MOUNT_OF_SANDBOX;
    const char *problem = mount.p ? mount_point_problem(mount, source) : NULL;
    if (problem)
        return REJECT(c, "Field \"data.mount\" %s (got \"%.*s\").", problem,
                      STR_ARG(utf8_cut(mount, LIMIT_LOG_VALUE_BYTES)));

    /* An import changes no job, and is the cure that these warnings name. */
    if (!c->is_import) data_warn_of_changes(c, plan);
    return true;
}

/* ---------------- jobs with `storage` ---------------- */

static void warn_of_limit(struct command *c, const struct launch_plan *plan)
{
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        if (directory_fits(c->s->store, &key)) continue;
        WARN(c, "the cluster has %d shared directories, so \"%.*s\" is neither listed nor backed up",
             LIMIT_SHARED_DIRECTORIES, STR_ARG(key.name));
    }
}

bool storage_accept(struct command *c, const struct api_task_config *task)
{
    if (!task_is_extended(task)) return true;
    const struct launch_plan *plan = launch_plan_make(task, c->a);
    if (storage_count(plan) && !c->s->config.shared_storage.n)
        return REJECT(c, "Field \"storage\" requires the scheduler's flag -shared_storage.");
    warn_of_limit(c, plan);
    return true;
}

/* ---------------- listVolumes ---------------- */

static int by_instance(const void *a, const void *b)
{
    const struct api_persistent_volume *x = a, *y = b;
    int order = thrift_compare(&api_job_key_desc, x->job, y->job);
    if (!order) order = (x->instance > y->instance) - (x->instance < y->instance);
    return order ? order : str_cmp(x->id, y->id);
}

static uint32_t sort_volumes(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    (void)a;
    struct api_volumes_result *r = arg;
    if (r->n_volumes) qsort(r->volumes, r->n_volumes, sizeof(*r->volumes), by_instance);
    return r->n_volumes;
}

static bool is_listed(const struct sched *s, const struct api_persistent_volume *v, const struct api_job_key *job)
{
    /* The scratch volume of a rehearsal is nothing that a user could choose or must delete. */
    const struct api_volume_transfer *t = NULL;
    const struct operation *op = v->incomplete ? operation_find(s, v->id) : NULL;
    if (op && operation_is_active(op)) t = op->record.transfer;
    if (t && t->rehearsal) return false;

    return v->state != API_VOLUME_STATE_DELETED && (!job || job_key_eq(v->job, job));
}

/* Both `role` and `job` may be unset. */
static void list_directories(struct command *c, struct str role, const struct api_job_key *job,
                             struct api_volumes_result *r)
{
    const struct store *store = c->s->store;
    uint32_t n_all = store_record_count(store, API_RECORD_KIND_SHARED_DIRECTORY);
    const struct api_task_config *task = job && n_all ? volumes_last_config(store, job) : NULL;
    const struct launch_plan *plan = task ? launch_plan_make(task, c->a) : NULL;

    /* A list makes no path of a name, so it saves the costly checks of directory_next(). */
    const struct api_feature_record *record = NULL;
    while ((record = store_next_record(store, API_RECORD_KIND_SHARED_DIRECTORY, record))) {
        const struct api_shared_directory *d = record->shared_directory;
        if (!d || !d->key || (role.p && !str_eq(role, d->key->role))) continue;
        if (job && !job_key_eq(job, d->key) && !(plan && storage_is_mounted(plan, d->key))) continue;
        if (!r->has_directories) THRIFT_SET(r, directories, ARENA_ARRAY(c->a, struct api_shared_directory, n_all));
        r->directories[r->n_directories] = *d;
        r->directories[r->n_directories++].has_paths = false;
    }
}

/* The host's present agent has not offered it, as when the machine was installed anew. */
static bool is_of_earlier_agent(const struct store *store, const struct api_persistent_volume *v)
{
    const struct api_host_attributes *host = store_host(store, v->host);
    return v->state == API_VOLUME_STATE_READY && !v->lost && host && host->slave_id.n &&
           !str_eq(host->slave_id, v->agent_id);
}

/* Adds what an earlier release would not mount. */
static void describe_mounts(struct command *c, const struct api_persistent_volume *v,
                            struct api_persistent_volume *shown)
{
    const struct task *user = volume_user(c->s->store, v);
    const struct api_task_config *last = user ? NULL : volumes_last_config(c->s->store, v->job);
    const struct launch_plan *plan = last ? launch_plan_make(last, c->a) : NULL;
    if (user) plan = config_plan(user->config);

    /* Only Docker has VOLUMEs, and only a report of the agent shows them. */
    if (shown->has_used_bytes || !plan || plan->kind != LAUNCH_DOCKER)
        THRIFT_SET(shown, keeps_image_files, volume_keeps_image_files(c->s, v));

    if (!plan || (!user && !v->n_layout)) return;
    if (!layout_includes(layout_of_plan(plan, c->a), volume_layout_for(v, plan, c->a)))
        THRIFT_SET(shown, remapped, true);
}

void cmd_list_volumes(struct command *c)
{
    const struct api_list_volumes_args *args = c->args;
    const struct store *store = c->s->store;
    if (args->job && !job_key_valid(args->job)) {
        REJECT(c, "job must be a job key: role/environment/name.");
        return;
    }
    if (!command_ready(c)) return;

    struct str role = args->job ? args->job->role : args->role;
    enum volume_index index = role.p ? VOLUMES_OF_ROLE : VOLUMES_OF_CLUSTER;
    const struct api_persistent_volume *first = store_first_volume(store, index, role), *v;
    uint32_t n = 0;
    for (v = first; v; v = store_next_volume(store, index, v)) n += is_listed(c->s, v, args->job);

    /* The copies are shallow: an image keeps the records and the tasks that they point to. */
    struct api_volumes_result *r = ARENA_NEW(c->a, struct api_volumes_result);
    THRIFT_SET(r, volumes, ARENA_ARRAY(c->a, struct api_persistent_volume, n));
    list_directories(c, role, args->job, r);
    if (n || r->n_directories) (void)step_image(&c->s->step, 0);
    for (v = first; v; v = store_next_volume(store, index, v)) {
        if (!is_listed(c->s, v, args->job)) continue;
        struct api_persistent_volume *shown = &r->volumes[r->n_volumes++];
        const struct task *user = volume_user(store, v);
        *shown = *v;
        shown->has_layout = shown->has_former_layout = false;
        /* A task that awaits its agent is not shown, since it does not keep the volume from being deleted. */
        if (user && !task_awaits_agent(c->s, user)) shown->task_id = user->id;
        bool has_new_agent = !user && is_of_earlier_agent(store, v);
        shown->used_bytes = has_new_agent ? -1 : volume_used_bytes(c->s, v);
        shown->has_used_bytes = shown->used_bytes >= 0;
        describe_mounts(c, v, shown);
        if (volume_has_other_role(c->s, v)) THRIFT_SET(shown, other_role, true);
        if (has_new_agent || volume_may_be_taken(c->s, v)) THRIFT_SET(shown, not_offered, true);
        if (volume_is_kept(v) && store_instance_volume(store, v->job, v->instance) != v) THRIFT_SET(shown, spare, true);
    }
    transfers_list(c->s, role, args->job, r, c->a);
    command_result(c)->volumes_result = r;
    if (n + r->n_directories > LIMIT_READ_ROWS) read_is_large(c, 0);
    read_complete(c, sort_volumes, r, false);
}

/* ---------------- deleteVolume ---------------- */

static void warn_of_deletion(struct command *c, const struct api_persistent_volume *v)
{
    const struct store *store = c->s->store;
    if (store_instance_volume(store, v->job, v->instance) != v) return;

    const struct api_persistent_volume *spare = v;
    while ((spare = store_next_volume(store, VOLUMES_OF_INSTANCE, spare))) {
        if (!volume_is_kept(spare) || spare->incomplete) continue;
        WARN(c,
             "this is the current volume of instance %d, which then gets the spare %.*s, "
             "without what was written since",
             v->instance, STR_ARG(spare->id));
        return;
    }
    if (!store_volume_is_idle(store, v))
        WARN(c, "the job still uses this volume: the next task of instance %d starts without its data", v->instance);
}

/* The volume that a call gives up. Returns NULL, with the response, if that cannot be done now or has been done. */
static const struct api_persistent_volume *find_unused_volume(struct command *c, const struct api_job_key *job,
                                                              struct str id)
{
    if (!job_key_valid(job) || !id.n) {
        REJECT(c, "job (role/environment/name) and volumeId are required.");
        return NULL;
    }
    if (!command_ready(c)) return NULL;

    /* Permissions are checked for the job, so the id alone must not select a volume. */
    const struct api_persistent_volume *v = store_volume(c->s->store, id);
    if (!v || !job_key_eq(v->job, job)) {
        REJECT(c, "Job %s has no volume with this id.", job_key_text(job, c->a).p);
        return NULL;
    }
    if (!volume_is_kept(v)) {
        command_note(c, "The volume has been deleted already.");
        return NULL;
    }

    /* A backup, as the one that follows a restore, needs only the volume that it reads. */
    const struct listed_transfer *t = transfer_of_instance(c->s, v->job, v->instance);
    bool is_backup = t && t->api.offsite && t->api.kind == API_TRANSFER_KIND_EXPORT;
    if (t && (!is_backup || str_eq(t->api.source_id, v->id))) {
        REJECT(c, "A transfer of the instance's volume is in progress. Wait, or run 'aurora volume abort'.");
        return NULL;
    }
    const struct task *user = volume_user(c->s->store, v);
    if (user && !task_awaits_agent(c->s, user)) {
        REJECT(c, "The volume is in use: instance %d is %s on %.*s. Stop the job, or kill the instance, first.",
               v->instance, status_name(user->status), STR_ARG(user->slave_host));
        return NULL;
    }
    return v;
}

void cmd_delete_volume(struct command *c)
{
    const struct api_delete_volume_args *args = c->args;
    const struct api_persistent_volume *v = find_unused_volume(c, args->job, args->volume_id);
    if (!v) return;

    warn_of_deletion(c, v);
    if (command_is_dry(c, "delete the volume of instance %d on %.*s, with its data.", v->instance, STR_ARG(v->host)))
        return;
    if (volume_has_other_role(c->s, v))
        WARN(c, "the data stays on %.*s until the scheduler runs with -mesos_role=%.*s again", STR_ARG(v->host),
             STR_ARG(v->mesos_role));
    else if (v->inferred)
        WARN(c,
             "the data stays on %.*s, because the volume's id is unknown; delete it again when "
             "the agent has offered it",
             STR_ARG(v->host));
    const struct task *user = volume_user(c->s->store, v);
    if (user) task_give_up(c->s, user, STR("Its volume was deleted."));

    /* The instance's next volume has seen no migration. */
    if (store_instance_volume(c->s->store, v->job, v->instance) == v) (void)runs_undo_since(c->s, v->job, 0);
    placement_delete_volume(c->s, v);
}

/* ---------------- markDataLost ---------------- */

static void lose_directory(struct command *c, const struct api_job_key *key)
{
    const struct api_shared_directory *d = directory_find(c->s->store, key);
    if (!d)
        REJECT(c, "There is no such directory. See 'aurora volume list --shared'.");
    else if (transfer_of_instance(c->s, key, SHARED_DIRECTORY))
        REJECT(c, "A transfer of the directory is in progress. Wait, or run 'aurora volume abort --shared'.");
    else if (directory_has_files(d) && !command_is_dry(c, "let the directory's jobs wait for a restore."))
        directory_mark_lost(c->s, key);
}

void cmd_mark_data_lost(struct command *c)
{
    const struct api_mark_data_lost_args *args = c->args;
    if (args->shared && job_key_valid(args->job)) {
        if (command_ready(c)) lose_directory(c, args->job);
        return;
    }

    const struct api_persistent_volume *v = find_unused_volume(c, args->job, args->volume_id);
    if (!v || command_is_dry(c, "take the volume of instance %d on %.*s as lost.", v->instance, STR_ARG(v->host)))
        return;

    const struct task *user = volume_user(c->s->store, v);
    volume_mark_lost(c->s, v);
    if (user) task_give_up(c->s, user, STR("Its volume is lost."));
}

/* ---------------- drains ---------------- */

static struct str drain_warning(struct command *c, const struct api_persistent_volume *v)
{
    const char *instance = arena_textf(c->a, "%s/%d", job_key_text(v->job, c->a).p, v->instance);
    const struct listed_transfer *t = transfer_of_instance(c->s, v->job, v->instance);
    const struct api_persistent_volume *present = store_instance_volume(c->s->store, v->job, v->instance);
    if (t && str_eq(t->api.target_id, v->id) && present && !str_eq(present->host, v->host))
        return arena_strf(c->a, "%s is getting a volume on %.*s, and could not start there, so the drain ends the %s",
                          instance, STR_ARG(v->host), transfer_noun(&t->api));
    if (t && str_eq(t->api.target_id, v->id))
        return arena_strf(c->a, "%s is getting a volume on %.*s; the drain waits for the %s", instance,
                          STR_ARG(v->host), transfer_noun(&t->api));
    if (v == present && transfer_is_moving(c->s, v->job, v->instance))
        return arena_strf(c->a, "%s is moving away from %.*s with its volume; the drain waits for the move", instance,
                          STR_ARG(v->host));
    if (v != present)
        return arena_strf(c->a, "the spare volume %.*s (%s) stays on %.*s until 'aurora volume delete --id'",
                          STR_ARG(v->id), instance, STR_ARG(v->host));
    if (store_volume_is_idle(c->s->store, v))
        return arena_strf(
            c->a, "%s has an idle volume, which stays on %.*s; 'aurora volume move %s' copies it to another agent",
            instance, STR_ARG(v->host), instance);
    return arena_strf(c->a,
                      "%s cannot move, because its volume is on %.*s: its next task stays pending until the "
                      "maintenance ends, or until 'aurora volume move %s'",
                      instance, STR_ARG(v->host), instance);
}

void volumes_warn_of_drain(struct command *c, const struct api_hosts *hosts)
{
    enum { MAX_NAMED = 500 };
    const struct store *store = c->s->store;
    uint32_t n = 0;
    for (uint32_t i = 0; i < hosts->n_host_names && store_volume_count(store); i++)
        for (const struct api_persistent_volume *v = store_first_volume(store, VOLUMES_OF_HOST, hosts->host_names[i]);
             v; v = store_next_volume(store, VOLUMES_OF_HOST, v)) {
            if (!volume_is_kept(v)) continue;
            if (n++ == MAX_NAMED) {
                command_warn(c, STR("further volumes stay on these hosts; 'aurora volume list' shows all"));
                return;
            }
            command_warn(c, drain_warning(c, v));
        }
}
