/* The steps that only the transfer of a shared directory has. */
#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/replace/replace.h"
#include "core/placement/placement_impl.h"
#include "core/placement/volumes/directory_upkeep.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/tasks/downloads.h"
#include "core/tasks/kills.h"
#include "core/thrift/job_key.h"
#include "core/platform/backup/transfer/transfer_impl.h"

#define NO_ROOM "the agent of the shared storage " COPY_LACKS_ROOM

enum { TASKS_PER_STEP = 32 };

/* ---------------- the tasks that mount it ---------------- */

void directory_end_search(struct directory_work *w)
{
    if (w->walked) store_walk_end(w->walked, &w->walk);
    w->walked = NULL;
}

/* Visits a batch of them. `visit` may fail the transfer. Returns true after the last one; the next call begins anew. */
static bool visit_users(struct sched *s, struct operation *op,
                        void (*visit)(struct sched *s, struct operation *op, const struct task *user))
{
    struct directory_work *w = &transfer_of(op)->directory;
    if (!w->walked) {
        w->walked = s->store;
        w->n_users = 0;
        store_walk_begin(s->store, &w->walk);
    }

    struct task_list l =
        store_walk_next(s->store, &w->walk, TASKS_SLAVE_ASSIGNED, LIMIT_READ_ROWS, TASKS_PER_STEP, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) {
        if (!config_mounts(l.v[i]->config, op->record.transfer->job)) continue;
        w->n_users++;
        visit(s, op, step_pin(&s->step, l.v[i]));
        if (!operation_is_active(op)) return false;
    }

    if (!store_walk_is_over(&w->walk)) {
        operation_tick_within(op, 1);
        return false;
    }
    directory_end_search(w);
    return true;
}

static void check_user(struct sched *s, struct operation *op, const struct task *user)
{
    const struct job *j = store_job_of(user);
    if (!transfer_of(op)->may_stop) {
        const char *or_live = op->record.transfer->kind == API_TRANSFER_KIND_EXPORT ? ", or --live" : "";
        (void)operation_fail(s, op, "the directory is in use by %.*s; give --stop to restart all tasks that mount it%s",
                             STR_ARG(j->text), or_live);
        return;
    }

    /* The stop would disturb an update's watch. */
    if (j->active_update) (void)operation_fail(s, op, "%.*s, which mounts it, is being updated", STR_ARG(j->text));
}

bool directory_check_users(struct sched *s, struct operation *op)
{
    /* What runs during the loss of a directory is an old task, which no update can replace before the import. */
    const struct api_shared_directory *d = directory_find(s->store, op->record.transfer->job);
    if (d && d->lost && transfer_of(op)->may_stop) return true;

    return transfer_of(op)->spares_instance || visit_users(s, op, check_user);
}

/* The transfer keeps no list of its replacements, so each one ends by itself. */
static void review_stop(struct sched *s, struct replacement *r)
{
    if (!transfer_blocking_config(s, r->request.task->config)) r->request.turn = REPLACE_DROPPED;
}

static void stop_user(struct sched *s, struct operation *op, const struct task *user)
{
    static const struct replacement_hooks hooks = { .review = review_stop };
    struct api_volume_transfer *api = op->record.transfer;
    struct arena *a = &s->step.scratch;
    struct replacement *r = replacement_waiting_for(s, user, PARTY_TRANSFER);
    if (!r && !status_in(user->status, TASKS_STOPPING)) {
        struct replacement_request w = { .cause = GATE_SHARED_TRANSFER,
                                         .task = user,
                                         .message = arena_strf(
                                             a, "Stopped for the %s of the shared directory %.*s by %.*s",
                                             transfer_noun(api), STR_ARG(api->job->name), STR_ARG(api->user)),
                                         .batch = 1,
                                         .hooks = &hooks };
        int64_t stopped_ms = s->mono_ms + kill_grace_ms(s, user);
        if (op->progress_ms < stopped_ms) op->progress_ms = stopped_ms;
        api->has_stopped = true;
        r = replacement_start(s, &w);
    }

    const char *why = replacement_waits(r) ? gate_why(r) : NULL;
    (void)operation_wait(op, "%s/%d %s", job_key_text(task_job(user), a).p, user->instance_id,
                         why ? why : "is stopping");
}

/* A mount follows a renamed directory, so a task that kept running would write into the spare. */
bool directory_stop_users(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (t->spares_instance) return true;
    if (!transfer_await_lock(s, &t->listed.op)) return false;
    t->listed.blocks_launch = true;
    return visit_users(s, op, stop_user) && !t->directory.n_users;
}

/* ---------------- scripts ---------------- */

static void launch_script(struct sched *s, struct operation *op, struct held_offer *o, const struct directory_change *c)
{
    struct directory_work *w = &transfer_of(op)->directory;
    struct arena *a = &s->step.scratch;
    const char *prefix = c->action == DIRECTORY_SWITCH ? SWITCH_TASK_PREFIX : VOLUME_OPENER_PREFIX "prepare.";
    struct api_operation_task task = { .id = arena_strf(a, "%s%.*s.%u", prefix, STR_ARG(op->record.id), w->n_scripts++),
                                       .agent_id = o->offer.agent_id,
                                       .host = o->offer.hostname,
                                       .has_milli_cpus = true,
                                       .has_ram_mb = true };
    THRIFT_SET(&task, disk_mb, SCRIPT_DISK_MB);
    operation_add_task(s, op, &task);
    w->script = SCRIPT_RUNNING;
    w->agent_id = arena_str(&op->arena, task.agent_id);
    (void)operation_wait(op, "the shared storage on %.*s has not responded", STR_ARG(task.host));

    struct storage_site site = directories_site(s);
    site.must_exist |= c->action != DIRECTORY_CREATE;
    storage_script_launch(s, o, task.id, script_of_directory_change(site, c, a));
}

void directory_on_script_exit(struct sched *s, struct operation *op, const struct status_update *u)
{
    struct directory_work *w = &transfer_of(op)->directory;
    w->script = SCRIPT_ENDED;
    w->outcome = storage_script_outcome(u);
    operation_wake(s, op);
}

void directory_on_rejected_script(struct sched *s, struct operation *op)
{
    struct directory_work *w = &transfer_of(op)->directory;
    struct api_volume_transfer *api = op->record.transfer;
    w->script = SCRIPT_NONE;
    if (op->step->run != directory_switch) return;

    /* Take back what begin_switch() has stored. */
    directory_set_copy(s, api->job, w->spare_id, API_VOLUME_STATE_DELETED);
    api->warning = w->copy_warning;
    api->target_host = (struct str){ 0 };
}

/* The copy that is read, filled or used; unset: the directory itself is read. */
static struct str copy_of(const struct api_volume_transfer *api)
{
    if (api->kind == API_TRANSFER_KIND_IMPORT) return api->id;
    return api->kind == API_TRANSFER_KIND_USE ? api->target_id : api->source_id;
}

/* ---------------- finding an agent ---------------- */

static bool begin_preparation(struct sched *s, struct operation *op)
{
    const struct api_volume_transfer *api = op->record.transfer;
    struct held_offer *o = storage_next_agent(s, &transfer_of(op)->directory.agent_cursor);
    if (!o || (api->kind != API_TRANSFER_KIND_USE && !copy_fits_offer(s, op, o))) return operation_wait(op, NO_ROOM);

    struct directory_change change = { .action = DIRECTORY_FIND, .key = api->job, .copy_id = copy_of(api) };
    if (api->kind == API_TRANSFER_KIND_IMPORT) {
        change.action = DIRECTORY_CREATE;
        directory_set_copy(s, api->job, api->id, API_VOLUME_STATE_CREATING);
    }
    launch_script(s, op, o, &change);
    return false;
}

/* An import may create the storage again. The other directories are marked first, or their jobs would start empty. */
static bool handle_wiped_storage(struct sched *s, struct operation *op)
{
    if (op->record.transfer->kind != API_TRANSFER_KIND_IMPORT)
        return operation_fail(s, op, "the shared storage does not exist on its agent");
    if (directories_mark_lost(s)) transfer_of(op)->directory.script = SCRIPT_NONE;
    return false;
}

/* The record of a vanished directory stays, so its backups fail until a user restores it or gives it up. */
static bool handle_missing_files(struct sched *s, struct operation *op)
{
    const struct api_volume_transfer *api = op->record.transfer;
    if (copy_of(api).n) return operation_fail(s, op, "the spare is not in the shared storage");

    const struct api_shared_directory *d = directory_find(s->store, api->job);
    if (!d || d->absent) return operation_fail(s, op, "the shared storage has no such directory");
    transfer_of(op)->listed.found_no_directory = true;
    return operation_fail(s, op,
                          "the directory has vanished; restore it, or give it up with 'aurora volume delete --shared'");
}

static bool try_other_agent(struct sched *s, struct operation *op)
{
    struct directory_work *w = &transfer_of(op)->directory;
    const char *why = "the shared storage cannot be written, or does not respond";
    if (w->outcome == OUTCOME_NOT_MOUNTED) why = "the shared storage is not mounted, or lacks '" STORAGE_ROOT "'";

    /* The first agent may be tried twice. */
    bool is_local = storage_site_of(s->config.shared_storage).host.p != NULL;
    if (is_local || ++w->n_failed_agents > map_count(&s->placement->offers.by_agent))
        return operation_fail(s, op, "%s", why);
    w->script = SCRIPT_NONE;
    return operation_wait(op, "%s", why);
}

bool directory_prepare(struct sched *s, struct operation *op)
{
    struct directory_work *w = &transfer_of(op)->directory;
    const struct api_volume_transfer *api = op->record.transfer;
    if (w->script == SCRIPT_NONE) return begin_preparation(s, op);
    if (w->script == SCRIPT_RUNNING) return false;

    if (w->outcome == OUTCOME_WIPED) return handle_wiped_storage(s, op);
    if (w->outcome == OUTCOME_NO_FILES) return handle_missing_files(s, op);
    if (w->outcome != OUTCOME_DONE) return try_other_agent(s, op);

    /* A directory that was last used under release 0.6.0 may have no record yet. */
    if (!copy_of(api).n && !directory_find(s->store, api->job)) directory_note_present(s, api->job);
    w->script = SCRIPT_NONE;
    return true;
}

/* ---------------- copying ---------------- */

bool directory_launch_side(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    struct held_offer *o = offer_of_agent(s, t->directory.agent_id);
    if (!copy_fits_offer(s, op, o)) return operation_wait(op, NO_ROOM);

    struct arena *a = &s->step.scratch;
    const struct api_shared_directory *d = directory_find(s->store, api->job);
    struct str name = storage_copy_name(api->job->name, copy_of(api), a);
    struct transfer_task task = { .transfer_id = api->id,
                                  .volume_id = api->id,
                                  .directory =
                                      storage_source(storage_site_of(s->config.shared_storage), api->job, name, a),
                                  .side = api->kind == API_TRANSFER_KIND_EXPORT ? SIDE_SENDER : SIDE_RECEIVER,
                                  .copy_bytes = transfer_copy_bytes(api),
                                  .is_live = t->is_live,
                                  .backup = t->backup,
                                  .for_docker = d && d->for_docker };
    download_store_key(s);
    copy_launch_on(s, op, o, task);
    return true;
}

/* The receiver may fill the agent, so it is killed. The next offer proves that the switch could run there. */
bool directory_dismiss_receiver(struct sched *s, struct operation *op)
{
    if (storage_script_fits(offer_of_agent(s, transfer_of(op)->directory.agent_id))) return true;
    for (uint32_t i = 0; i < op->record.n_tasks; i++)
        kill_send(s, op->record.tasks[i].id, op->record.tasks[i].agent_id);
    return operation_wait(op, NO_ROOM);
}

/* ---------------- the switch ---------------- */

static bool begin_switch(struct sched *s, struct operation *op)
{
    struct directory_work *w = &transfer_of(op)->directory;
    struct api_volume_transfer *api = op->record.transfer;
    struct held_offer *o = offer_of_agent(s, w->agent_id);
    if (!storage_script_fits(o)) return operation_wait(op, NO_ROOM);

    /* The outcome may get lost, so the spare and a warning are stored before the launch. */
    w->spare_id = uuid_new(&s->rng, &op->arena);
    directory_set_copy(s, api->job, w->spare_id, API_VOLUME_STATE_READY);
    w->copy_warning = api->warning;
    api->warning = arena_strf(
        &op->arena, "the directory may have been replaced; its former files are then the spare %s", w->spare_id.p);
    api->target_host = arena_str(&op->arena, o->offer.hostname);

    op->progress_ms = s->mono_ms;
    launch_script(s, op, o, &(struct directory_change){ DIRECTORY_SWITCH, api->job, copy_of(api), w->spare_id });
    return false;
}

bool directory_switch(struct sched *s, struct operation *op)
{
    struct directory_work *w = &transfer_of(op)->directory;
    struct api_volume_transfer *api = op->record.transfer;
    assert(transfer_of(op)->listed.blocks_launch && !w->n_users);
    if (w->script == SCRIPT_NONE) return begin_switch(s, op);
    if (w->script == SCRIPT_RUNNING) return false;
    if (w->outcome == OUTCOME_UNKNOWN) return operation_fail(s, op, "the task that renames the directory has failed");

    api->warning = w->copy_warning;
    if (w->outcome != OUTCOME_DONE) directory_set_copy(s, api->job, w->spare_id, API_VOLUME_STATE_DELETED);
    if (w->outcome != OUTCOME_DONE && w->outcome != OUTCOME_NO_FILES) {
        api->target_host = (struct str){ 0 };
        return operation_fail(s, op, "the directory cannot be renamed; it must not be a mount point");
    }

    directory_note_present(s, api->job);
    directory_set_copy(s, api->job, copy_of(api), API_VOLUME_STATE_DELETED);
    if (w->outcome == OUTCOME_DONE) api->source_id = w->spare_id;
    return true;
}

/* What an import has left is always removed: a copy that has become the directory no longer has its own name. */
void directory_on_end(struct sched *s, struct operation *op)
{
    const struct api_volume_transfer *api = op->record.transfer;
    directory_end_search(&transfer_of(op)->directory);
    if (directory_find_copy(directory_find(s->store, api->job), api->id)) directory_delete_copy(s, api->job, api->id);
}
