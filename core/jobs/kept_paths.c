#include "core/jobs/kept_paths.h"

#include "core/launch/sandbox.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"
#include "core/volumes/layout.h"
#include "core/volumes/volume_use.h"

/* ---------------- volumes ---------------- */

/* A spare is compared only when an instance gets it, at the launch. */
static bool is_current(const struct store *store, const struct api_persistent_volume *v)
{
    return v->state == API_VOLUME_STATE_READY && !v->lost && store_instance_volume(store, v->job, v->instance) == v;
}

/* A job that has given `data` up, and takes it again, must find the files of the former layout. */
static struct layout layout_to_keep(const struct api_persistent_volume *v, const struct launch_plan *plan)
{
    if (v->n_layout || !plan->has_data) return layout_of_volume(v);
    return former_layout_of_volume(v);
}

/* A report is some seconds old, so it excuses only a change after which each directory is still in sight. */
static bool corrects_mounts(const struct sched *s, const struct api_persistent_volume *v, struct layout before,
                            struct layout after)
{
    return volume_is_empty(s, v) && layout_keeps_directories(before, after);
}

/* ---------------- shared directories ---------------- */

/* Whether the config has, something else than the directory at or within its path. A mount that the volume has had
 * hides nothing new. */
static bool hides_directory(struct sched *s, const struct api_shared_directory *d, const struct launch_plan *plan)
{
    struct str name = d->key->name, path = directory_path_of_job(d, plan->task->job);
    const struct api_persistent_volume *v = store_first_job_volume(s->store, plan->task->job);
    struct layout after = layout_of_plan(plan, &s->step.scratch);
    for (uint32_t i = 0; i < after.n; i++) {
        if (after.paths[i].n < path.n || !paths_overlap(path, after.paths[i]) || str_eq(after.sources[i], name))
            continue;
        struct layout mount = { &after.paths[i], &after.sources[i], 1 };
        if (after.paths[i].n == path.n || !v || (v->n_layout && !layout_includes(layout_of_volume(v), mount)))
            return true;
    }
    return false;
}

static bool keeps_directory(struct sched *s, const struct api_shared_directory *d, const struct launch_plan *plan)
{
    struct str path = directory_path_of_job(d, plan->task->job);
    struct layout mount = { &path, &d->key->name, 1 };
    return layout_includes(layout_of_plan(plan, &s->step.scratch), mount) && !hides_directory(s, d, plan);
}

/* ---------------- the check ---------------- */

/* Warns of an accepted loss, and fails the command for any other. Returns is_accepted. */
static bool report_loss(struct command *c, const struct api_job_key *job, struct str path, const char *owner,
                        bool is_accepted)
{
    const char *name = job_key_text(job, c->a).p;
    if (is_accepted) {
        command_warn(c, arena_strf(c->a, "job %s no longer has the files of %s at %.*s; none is deleted", name, owner,
                                   STR_ARG(path)));
        return true;
    }
    return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                        "Job %s would start without its files at %.*s, where it has had %s. Keep that mount, or "
                        "confirm with 'aurora job run --start-empty', which deletes nothing.",
                        name, STR_ARG(path), owner);
}

static bool volumes_admit(struct command *c, const struct launch_plan *plan, enum path_terms terms)
{
    const struct store *store = c->s->store;
    struct layout after = layout_of_plan(plan, c->a);
    bool has_warned = false;
    for (const struct api_persistent_volume *v = store_first_job_volume(store, plan->task->job); v;
         v = store_next_volume(store, VOLUMES_OF_JOB, v)) {
        if (!is_current(store, v)) continue;
        struct layout before = layout_to_keep(v, plan);
        struct str path = layout_dropped_path(before, after, c->a);
        if (!path.p || (terms != PATHS_STRICT && corrects_mounts(c->s, v, before, after))) continue;

        bool is_accepted = terms == PATHS_START_EMPTY || (terms == PATHS_REVERT && layout_includes(before, after));
        if (is_accepted && has_warned) continue;
        if (!report_loss(c, v->job, path, "its volume", is_accepted)) return false;
        has_warned = true;
    }
    return true;
}

static bool directories_admit(struct command *c, const struct launch_plan *plan, enum path_terms terms)
{
    const struct api_job_key *job = plan->task->job;
    for (const struct api_shared_directory *d = NULL; (d = directory_next_of_job(c->s->store, job, d));) {
        if (!directory_has_files(d) || keeps_directory(c->s, d, plan)) continue;

        bool is_only_absent = !storage_is_mounted(plan, d->key) && !hides_directory(c->s, d, plan);
        bool is_accepted = terms == PATHS_START_EMPTY || (terms == PATHS_REVERT && is_only_absent);
        const char *owner = arena_strf(c->a, "the shared directory \"%.*s\"", STR_ARG(d->key->name)).p;
        if (!report_loss(c, job, directory_path_of_job(d, job), owner, is_accepted)) return false;
    }
    return true;
}

static bool has_kept_paths(const struct store *store, const struct api_job_key *job)
{
    return store_first_job_volume(store, job) || directory_next_of_job(store, job, NULL);
}

bool kept_paths_admit(struct command *c, const struct api_task_config *task, enum path_terms terms)
{
    if (!has_kept_paths(c->s->store, task->job)) return true;
    const struct launch_plan *plan = launch_plan_make(task, c->a);
    return volumes_admit(c, plan, terms) && directories_admit(c, plan, terms);
}

void kept_paths_commit(struct sched *s, const struct api_task_config *task)
{
    if (!has_kept_paths(s->store, task->job)) return;
    struct arena *a = &s->step.scratch;
    const struct launch_plan *plan = launch_plan_make(task, a);
    for (const struct api_shared_directory *d = NULL; (d = directory_next_of_job(s->store, task->job, d));)
        if (directory_has_files(d) && !keeps_directory(s, d, plan)) d = directory_forget_path(s, d, task->job);

    struct layout after = plan->has_data ? layout_of_plan(plan, a) : (struct layout){ 0 };
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, task->job), *next; v; v = next) {
        next = store_next_volume(s->store, VOLUMES_OF_JOB, v);

        /* A restore deploys its file just before this volume becomes a spare, which must keep its own layout. */
        const struct listed_transfer *t = transfer_of_instance(s, v->job, v->instance);
        if (t && t->api.kind == API_TRANSFER_KIND_IMPORT) continue;
        if (is_current(s->store, v) && layout_dropped_path(layout_of_volume(v), after, a).p)
            volume_set_layout(s, v, after);
    }
}
