#include "core/volumes/copies.h"

#include "core/thrift/job_key.h"
#include "core/volumes/layout.h"
#include "core/volumes/volumes_impl.h"

#include <assert.h>

/* ---------------- transfers ---------------- */

static struct listed_transfer *find_transfer(const struct sched *s, const struct api_job_key *job, int32_t instance,
                                             bool is_rehearsal)
{
    for (struct operation *op = s->operations->active; op; op = op->next) {
        struct listed_transfer *t = transfer_of_operation(op);
        if (t && t->api.rehearsal == is_rehearsal && t->api.instance == instance && job_key_eq(t->api.job, job))
            return t;
    }
    return NULL;
}

struct listed_transfer *transfer_of_instance(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    return find_transfer(s, job, instance, false);
}

struct listed_transfer *rehearsal_of_instance(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    return find_transfer(s, job, instance, true);
}

bool transfer_is_moving(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct listed_transfer *t = transfer_of_instance(s, job, instance);
    return t && t->api.kind == API_TRANSFER_KIND_MOVE;
}

static bool concerns(const struct sched *s, const struct api_volume_transfer *t, const struct api_job_key *job,
                     int32_t instance)
{
    if (!t->shared) return (instance == ANY_INSTANCE || t->instance == instance) && job_key_eq(t->job, job);
    const struct job *j = store_job(s->store, job);
    return j && j->n_tasks && config_mounts(store_job_latest_task(j)->config, t->job);
}

int64_t transfer_held_until_ms(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    int64_t until_ms = 0;
    for (struct operation *op = NULL; (op = operation_next(s, op));) {
        const struct listed_transfer *t = transfer_of_operation(op);
        if (!t) continue;

        /* A move counts from its beginning, since an update with a new `where` waits for all of it. */
        if (!t->blocks_launch && t->api.kind != API_TRANSFER_KIND_MOVE) continue;
        if (!concerns(s, &t->api, job, instance)) continue;
        if (operation_is_active(op)) return s->mono_ms;
        if (op->ended_ms > until_ms) until_ms = op->ended_ms;
    }
    return until_ms;
}

const char *transfer_noun(const struct api_volume_transfer *t)
{
    static const char *const nouns[] = { [API_TRANSFER_KIND_EXPORT] = "export",
                                         [API_TRANSFER_KIND_IMPORT] = "import",
                                         [API_TRANSFER_KIND_MOVE] = "move",
                                         [API_TRANSFER_KIND_USE] = "switch" };
    if (t->rehearsal) return "rehearsal";
    if (t->offsite) return t->kind == API_TRANSFER_KIND_EXPORT ? "backup" : "restore";
    return nouns[t->kind];
}

void transfers_list(const struct sched *s, struct str role, const struct api_job_key *job, struct api_volumes_result *r,
                    struct arena *a)
{
    struct operation *lists[] = { s->operations->ended, s->operations->active };
    size_t n_all = 0;
    for (const struct operation *op = NULL; (op = operation_next(s, op));) n_all++;

    for (size_t i = 0; i < 2; i++)
        for (struct operation *op = lists[i]; op; op = op->next) {
            const struct api_volume_transfer *t = op->record.transfer;
            if (!t || (role.p && !str_eq(role, t->job->role)) || (job && !job_key_eq(job, t->job))) continue;
            if (!r->has_transfers) THRIFT_SET(r, transfers, ARENA_ARRAY(a, struct api_volume_transfer, n_all));
            const struct api_volume_transfer *copy = thrift_clone(&api_volume_transfer_desc, t, a);
            r->transfers[r->n_transfers++] = *copy;
        }
}

struct str volume_transfer_obstacle(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct listed_transfer *t = transfer_of_instance(s, job, instance);
    if (t && t->blocks_launch)
        return arena_strf(&s->step.scratch, "Waiting for the %s of its volume, which 'aurora volume abort' ends",
                          transfer_noun(&t->api));

    const struct api_persistent_volume *present = store_instance_volume(s->store, job, instance);
    if (present && present->lost) return STR(REASON_VOLUME_LOST);

    for (const struct api_persistent_volume *v = store_first_instance_volume(s->store, job, instance); v;
         v = store_next_volume(s->store, VOLUMES_OF_INSTANCE, v))
        if (v->undecided && volume_is_kept(v))
            return arena_strf(&s->step.scratch,
                              "An import or a move that is not on record has left a volume on %.*s. Choose the "
                              "instance's volume with 'aurora volume use'",
                              STR_ARG(v->host));
    return (struct str){ 0 };
}

/* A transfer that has failed may still rename its directory, until that task has terminated. */
static bool keeps_directory_closed(const struct listed_transfer *t)
{
    if (operation_is_active(&t->op)) return t->blocks_launch;
    for (uint32_t i = 0; i < t->op.record.n_tasks; i++)
        if (str_has_prefix(t->op.record.tasks[i].id, SWITCH_TASK_PREFIX)) return true;
    return false;
}

const struct listed_transfer *transfer_blocking_config(const struct sched *s, const struct config *config)
{
    for (struct operation *op = NULL; (op = operation_next(s, op));) {
        const struct listed_transfer *t = transfer_of_operation(op);
        if (t && t->api.shared && keeps_directory_closed(t) && config_mounts(config, t->api.job)) return t;
    }
    return NULL;
}

bool directory_has_vanished(const struct sched *s, const struct api_job_key *key)
{
    const struct listed_transfer *last = NULL;
    for (struct operation *op = s->operations->ended; op; op = op->next) {
        const struct listed_transfer *t = transfer_of_operation(op);
        if (t && t->api.shared && job_key_eq(t->api.job, key)) last = t;
    }
    return last && last->found_no_directory;
}

struct str directories_obstacle(struct sched *s, const struct config *config)
{
    struct arena *a = &s->step.scratch;
    const struct listed_transfer *t = transfer_blocking_config(s, config);
    if (t)
        return arena_strf(a, "Waiting for the %s of a shared directory, which 'aurora volume abort --shared %s' ends",
                          transfer_noun(&t->api), job_key_text(t->api.job, a).p);

    for (uint32_t i = 0; i < storage_count(config_plan(config)); i++) {
        struct api_job_key key = directory_key_at(config_plan(config), i);
        const struct api_shared_directory *d = directory_find(s->store, &key);
        if (d && d->deletion_id.p)
            return arena_strf(a, "Waiting for the deletion of the shared directory %s", job_key_text(&key, a).p);
        if (d && d->lost)
            return arena_strf(a,
                              "Waiting for its data to be restored. Restore or import the shared directory, or give "
                              "its files up with 'aurora volume delete --shared %s'",
                              job_key_text(&key, a).p);
    }
    return (struct str){ 0 };
}

bool instance_awaits_import(struct sched *s, const struct config *config, int32_t instance)
{
    const struct api_job_key *job = config->api->job;
    const struct api_persistent_volume *v = store_instance_volume(s->store, job, instance);
    if (v && v->lost && task_data_mb(config->api) && !transfer_of_instance(s, job, instance)) return true;
    if (!config_has_storage(config)) return false;

    for (uint32_t i = 0; i < storage_count(config_plan(config)); i++) {
        struct api_job_key key = directory_key_at(config_plan(config), i);
        const struct api_shared_directory *d = directory_find(s->store, &key);
        if (d && d->lost && !transfer_of_instance(s, &key, SHARED_DIRECTORY)) return true;
    }
    return false;
}

/* ---------------- records ---------------- */

void volume_begin_copy(struct sched *s, struct api_persistent_volume draft, const struct config *config,
                       const struct offer *o, bool is_for_dump)
{
    assert(!store_volume(s->store, draft.id));
    draft.state = API_VOLUME_STATE_CREATING;
    draft.host = o->hostname;
    draft.agent_id = o->agent_id;
    draft.mesos_role = s->config.mesos_role;
    THRIFT_SET(&draft, incomplete, true);

    const struct listed_transfer *t = transfer_of_instance(s, draft.job, draft.instance);
    const struct api_persistent_volume *source =
        t && t->api.kind == API_TRANSFER_KIND_MOVE ? store_volume(s->store, t->api.source_id) : NULL;
    if (source) {
        volume_copy_layouts(&draft, source);
    } else if (config) {
        /* An archive brings its own layout. The files of a dump arrive after its loader has mounted the volume. */
        const struct api_persistent_volume *present = store_instance_volume(s->store, draft.job, draft.instance);
        struct layout wanted = layout_of_plan(config_plan(config), &s->step.scratch);
        struct layout kept = present && is_for_dump ? layout_of_volume(present) : (struct layout){ 0 };
        volume_draft_layout(&draft, layout_keeping(kept, wanted, &s->step.scratch));
    }
    volume_save(s, draft);
}

void volume_cancel_copy(struct sched *s, const struct api_persistent_volume *v)
{
    assert(v->incomplete);
    volume_forget(s, v);
}

void volume_complete_copy(struct sched *s, const struct api_persistent_volume *v)
{
    assert(volume_is_kept(v));
    struct api_persistent_volume complete = *v;
    if (v->incomplete) complete.state = API_VOLUME_STATE_READY;
    complete.incomplete = complete.has_incomplete = false;
    complete.undecided = complete.has_undecided = false;
    volume_save(s, complete);
}

/* Only the order of the records says which volume an instance uses, so older releases agree. */
void volume_put_first(struct sched *s, const struct api_persistent_volume *v)
{
    struct arena *a = &s->step.scratch;
    v = thrift_clone(&api_persistent_volume_desc, v, a);
    volume_complete_copy(s, v);

    const struct api_persistent_volume *other;
    while (!str_eq((other = store_first_instance_volume(s->store, v->job, v->instance))->id, v->id)) {
        struct api_persistent_volume *spare = thrift_clone(&api_persistent_volume_desc, other, a);
        bool is_offered = volume_was_offered(s, spare);
        int64_t busy_ms = volume_busy_ms(s, spare);
        volume_forget(s, other);
        if (spare->lost) continue;
        volume_save(s, *spare);
        if (is_offered) volume_note_idle(s, spare->id, busy_ms);
    }

    /* An unrecorded copy that was not chosen may be partial, so it must never take over by itself. */
    while ((other = store_next_volume(s->store, VOLUMES_OF_INSTANCE, other))) {
        if (!other->undecided) continue;
        struct api_persistent_volume passed_over = *other;
        passed_over.undecided = passed_over.has_undecided = false;
        THRIFT_SET(&passed_over, incomplete, true);
        other = volume_save(s, passed_over);
    }
}
