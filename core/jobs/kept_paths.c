#include "core/jobs/kept_paths.h"

#include "core/jobspec/jobspec.h"
#include "core/launch/sandbox.h"
#include "core/placement/volumes/file_searches.h"
#include "core/sched/parked_calls.h"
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

/* Whether an entry of the stored layout is one of a new config too. */
static bool stays_mounted(struct sched *s, const struct api_persistent_volume *v, const struct launch_plan *plan,
                          struct layout stored, uint32_t i)
{
    struct layout wanted = layout_of_plan(plan, &s->step.scratch);
    if (strs_contain(wanted.paths, wanted.n, stored.paths[i])) return true;

    for (uint32_t k = 0; k < plan->n_scratch; k++)
        if (path_lies_within(plan->scratch[k], stored.paths[i])) return false;

    /* A path without files need not be named. It stays mounted, since the job may have written after the report. */
    return volume_lacks_files(s, v, stored.sources[i]);
}

/* The layout that the volume gets if this config is deployed. */
static struct layout layout_after(struct sched *s, const struct api_persistent_volume *v,
                                  const struct launch_plan *plan, enum path_terms terms)
{
    struct arena *a = &s->step.scratch;
    struct layout wanted = layout_of_plan(plan, a);

    /* A method without a commit leaves the former layout in force. */
    if (terms == PATHS_STRICT && layout_includes(former_layout_of_volume(v), wanted)) return wanted;

    struct layout stored = layout_to_keep(v, plan), staying = layout_new(stored.n, a);
    for (uint32_t i = 0; i < stored.n; i++)
        if (terms == PATHS_REVERT || stays_mounted(s, v, plan, stored, i))
            layout_add(&staying, stored.paths[i], stored.sources[i]);

    struct api_persistent_volume settled = *v;
    volume_draft_layout(&settled, staying);
    settled.n_former_layout = 0;
    return volume_layout_for(&settled, plan, a);
}

/* Leaves out the mistyped paths: each shows no file, and its directory is still in sight after the correction. */
static struct layout without_mistakes(struct sched *s, const struct api_persistent_volume *v, struct layout before,
                                      struct layout after)
{
    struct layout l = layout_new(before.n, &s->step.scratch);
    for (uint32_t i = 0; i < before.n; i++)
        if (!volume_lacks_files(s, v, before.sources[i]) || !layout_has_source(after, before.sources[i]))
            layout_add(&l, before.paths[i], before.sources[i]);
    return l;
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

/* A copy of the config with one more entry of `storage`; NULL: it cannot have that. */
static struct api_task_config *with_storage(const struct api_task_config *task, struct str name, struct str value,
                                            struct arena *a)
{
    if (task->executor_config && !executor_runs_command(task->executor_config)) return NULL;

    /* Not the plan's command, which has defaults filled in. */
    struct str data = task->executor_config ? executor_data(task->executor_config, a) : (struct str){ 0 };
    struct api_command_task command = { 0 };
    if (!command_task_is_json(data))
        command.command = data;
    else if (json_read(data.p, data.n, &api_command_task_desc, &command, a, JSON_STRICT, NULL))
        return NULL;

    struct layout entries = layout_new(command.n_storage + 1, a);
    for (uint32_t i = 0; i < command.n_storage; i++) layout_add(&entries, command.storage[i], command.storage_keys[i]);
    layout_add(&entries, value, name);
    THRIFT_SET(&command, storage, entries.paths);
    command.storage_keys = entries.sources;
    command.n_storage = entries.n;
    if (!command.command.p) command.has_arguments = true;

    struct buf json = { 0 };
    json_write(&json, &api_command_task_desc, &command, JSON_PLAIN);
    struct api_task_config *copy = thrift_clone(&api_task_config_desc, task, a);
    task_set_executor(copy, COMMAND_EXECUTOR_V2, long_str(buf_take(&json, a)), a);
    return jobspec_check_task(copy, &(struct jobspec_report){ .arena = a }) ? copy : NULL;
}

struct api_task_config *kept_paths_add_later(const struct store *store, struct api_task_config *earlier,
                                             const struct api_task_config *present, struct arena *a)
{
    if (!present || !task_is_extended(present)) return earlier;
    const struct launch_plan *plan = launch_plan_make(present, a);
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        const struct api_shared_directory *d = directory_find(store, &key);
        if (!d || !directory_has_files(d) || !directory_path_of_job(d, present->job).p) continue;
        if (storage_is_mounted(launch_plan_make(earlier, a), &key)) continue;

        struct api_task_config *extended = with_storage(earlier, key.name, launch_command(plan)->storage[i], a);
        if (extended) earlier = extended;
    }
    return earlier;
}

/* ---------------- the check ---------------- */

enum { MOST_SEARCHED = 8 };

/* The paths whose files a config would hide. The refusal names them all, since --start-empty gives them all up. */
struct losses {
    struct command *c;
    const struct api_job_key *job;
    struct str *seen; /* what has been said; the volumes of a job mostly lose the same paths */
    uint32_t n_seen;
    struct buf refused;
    struct searched_place doubtful[MOST_SEARCHED]; /* the refused ones that may have no file */
    uint32_t n_doubtful;
};

/* An empty directory refuses nothing. */
static bool is_empty(struct losses *l, struct searched_place place, enum path_terms terms)
{
    /* The launch would refuse such a config, since no commit gives the path up. */
    if (terms == PATHS_STRICT) return false;

    if (l->n_doubtful < MOST_SEARCHED) l->doubtful[l->n_doubtful++] = place;
    return file_search_found_none(l->c->s, place);
}

/* Warns of an accepted loss, and adds any other to the refusal. */
static void note_loss(struct losses *l, struct str path, const char *owner, bool is_accepted)
{
    struct command *c = l->c;
    struct str text = arena_strf(c->a, "at %.*s, where it has had %s", STR_ARG(path), owner);
    if (is_accepted)
        text = arena_strf(c->a, "job %s no longer has the files of %s at %.*s; none is deleted",
                          job_key_text(l->job, c->a).p, owner, STR_ARG(path));
    if (strs_contain(l->seen, l->n_seen, text)) return;
    l->seen = ARENA_EXTEND(c->a, l->seen, l->n_seen, 1);
    l->seen[l->n_seen++] = text;

    if (is_accepted)
        WARN(c, "%s", text.p);
    else
        buf_addf(&l->refused, "%s%s", l->refused.len ? ", and " : "", text.p);
}

/* Whether the config shows other files than the volume's at a VOLUME that has had no name, or within it. */
static bool replaces_unnamed(const struct launch_plan *plan, struct str path, struct arena *a)
{
    struct str shown = layout_shown_at(layout_of_plan(plan, a), path, a);
    if (shown.n) return !str_has_prefix(shown, "/");

    for (uint32_t i = 0; i < plan->n_scratch; i++)
        if (paths_overlap(plan->scratch[i], path)) return true;
    return false;
}

/* No layout has such a VOLUME, so the agent's report tells of its files. */
static void find_unnamed_losses(struct losses *l, const struct api_persistent_volume *v, const struct launch_plan *plan,
                                enum path_terms terms)
{
    struct command *c = l->c;
    const struct api_task_config *last = volumes_last_config(c->s->store, l->job);
    for (struct str rest = volume_unnamed_paths(c->s, v); rest.n;) {
        struct str path = str_cut(&rest, ',');
        if (!replaces_unnamed(plan, path, c->a)) continue;
        if (!last || !replaces_unnamed(launch_plan_make(last, c->a), path, c->a))
            note_loss(l, path, "its volume", terms == PATHS_START_EMPTY);
    }
}

static void find_volume_losses(struct losses *l, const struct launch_plan *plan, enum path_terms terms)
{
    struct command *c = l->c;
    const struct store *store = c->s->store;
    for (const struct api_persistent_volume *v = store_first_job_volume(store, l->job); v;
         v = store_next_volume(store, VOLUMES_OF_JOB, v)) {
        if (!is_current(store, v)) continue;
        struct layout before = layout_to_keep(v, plan), after = layout_after(c->s, v, plan, terms);
        if (terms != PATHS_STRICT) before = without_mistakes(c->s, v, before, after);

        bool is_accepted = terms == PATHS_START_EMPTY || (terms == PATHS_REVERT && layout_includes(before, after));
        struct str path;
        for (uint32_t at = 0; (path = layout_next_dropped_path(before, after, &at, c->a)).p;) {
            /* Without `data`, the job also loses what it has written beside its mounts. */
            struct str directory = plan->has_data ? layout_shown_at(before, path, c->a) : STR("/");
            if (!is_empty(l, (struct searched_place){ .volume = v, .directory = directory }, terms))
                note_loss(l, path, "its volume", is_accepted);
        }
        if (terms != PATHS_REVERT) find_unnamed_losses(l, v, plan, terms);
    }
}

static void find_directory_losses(struct losses *l, const struct launch_plan *plan, enum path_terms terms)
{
    struct command *c = l->c;
    for (const struct api_shared_directory *d = NULL; (d = directory_next_of_job(c->s->store, l->job, d));) {
        if (!directory_has_files(d) || keeps_directory(c->s, d, plan)) continue;
        if (is_empty(l, (struct searched_place){ .shared = d->key }, terms)) continue;

        bool is_only_absent = !storage_is_mounted(plan, d->key) && !hides_directory(c->s, d, plan);
        bool is_accepted = terms == PATHS_START_EMPTY || (terms == PATHS_REVERT && is_only_absent);
        const char *owner = arena_textf(c->a, "the shared directory \"%.*s\"", STR_ARG(d->key->name));
        note_loss(l, directory_path_of_job(d, l->job), owner, is_accepted);
    }
}

/* The files of a host are in no layout, so only the last config tells of them. */
static void find_host_losses(struct losses *l, const struct launch_plan *plan, enum path_terms terms)
{
    struct command *c = l->c;
    const struct api_task_config *last = volumes_last_config(c->s->store, l->job);
    if (!last || terms == PATHS_REVERT) return;

    struct launch_volumes before = launch_volumes(launch_plan_make(last, c->a));
    struct layout after = layout_of_plan(plan, c->a);
    for (const struct api_volume *v = before.v; v < before.v + before.n; v++) {
        for (uint32_t i = 0; i < after.n; i++) {
            if (!str_eq(after.paths[i], v->container_path)) continue;

            /* An import has brought the files. */
            if (store_first_job_volume(c->s->store, l->job) && !task_data_mb(last)) continue;
            const char *owner = arena_textf(c->a, "the host's %.*s", STR_ARG(v->host_path));
            note_loss(l, after.paths[i], owner, terms == PATHS_START_EMPTY);
        }
    }
}

bool kept_paths_admit_successor(struct command *c, const struct api_task_config *task, const struct api_job_key *left)
{
    const struct store *store = c->s->store;
    const struct api_persistent_volume *v = store_instance_volume(store, left, 0);
    if (!task_data_mb(task) || store_first_job_volume(store, task->job) || !v || !is_current(store, v)) return true;

    const char *name = job_key_text(task->job, c->a).p, *old = job_key_text(left, c->a).p;
    return REJECT(c,
                  "Job %s would start with an empty volume, while %s, which has one, has left the file. If it "
                  "was renamed, keep the old name, or run 'aurora volume export --stop %s/0 DATA' and 'aurora "
                  "volume import --job-file FILE %s/0 DATA'. Otherwise confirm with --start-empty.",
                  name, old, old, name);
}

static bool has_kept_paths(const struct store *store, const struct api_job_key *job)
{
    return store_first_job_volume(store, job) || directory_next_of_job(store, job, NULL);
}

bool kept_paths_admit(struct command *c, const struct api_task_config *task, enum path_terms terms)
{
    if (!has_kept_paths(c->s->store, task->job) && !task_is_extended(task)) return true;
    const struct launch_plan *plan = launch_plan_make(task, c->a);
    struct losses l = { .c = c, .job = task->job };
    find_volume_losses(&l, plan, terms);
    find_directory_losses(&l, plan, terms);
    find_host_losses(&l, plan, terms);
    if (!l.refused.len) return true;

    return REJECT(c,
                  "Job %s would start without its files %s. Keep each such mount, or confirm with 'aurora job run "
                  "--start-empty', which deletes nothing.",
                  job_key_text(task->job, c->a).p, buf_take(&l.refused, c->a).p);
}

struct str kept_paths_awaited(struct sched *s, const struct api_deploy_request *request, int64_t since_ms)
{
    const struct api_job_configuration *job = request ? request->description : NULL;
    if (!job || !job->task_config || !job_key_valid(job->key) || request->start_empty) return (struct str){ 0 };
    if (!s->leading || !has_kept_paths(s->store, job->key)) return (struct str){ 0 };

    struct api_task_config task = *job->task_config;
    task.job = job->key;
    struct command dry = command_of_feature(s, "planJob", (struct str){ 0 });
    const struct launch_plan *plan = launch_plan_make(&task, dry.a);
    struct losses l = { .c = &dry, .job = job->key };
    find_volume_losses(&l, plan, PATHS_NEW_CONFIG);
    find_directory_losses(&l, plan, PATHS_NEW_CONFIG);

    bool is_awaited = false;
    for (uint32_t i = 0; i < l.n_doubtful; i++)
        is_awaited |= file_search_ask(s, l.doubtful[i], since_ms) == FILES_AWAITED;
    buf_release(&l.refused);
    if (!is_awaited) return (struct str){ 0 };
    return arena_strf(dry.a, "An agent is looking for files at the paths that %s would lose",
                      job_key_text(job->key, dry.a).p);
}

bool kept_paths_are_known(struct command *c, const struct api_deploy_request *request)
{
    struct str why = kept_paths_awaited(c->s, request, c->arrived_ms);
    return !why.p || command_await(c, why);
}

void kept_paths_commit(struct sched *s, const struct api_task_config *task, enum path_terms terms)
{
    if (!has_kept_paths(s->store, task->job)) return;
    struct arena *a = &s->step.scratch;
    const struct launch_plan *plan = launch_plan_make(task, a);
    for (const struct api_shared_directory *d = NULL; (d = directory_next_of_job(s->store, task->job, d));)
        if (directory_has_files(d) && !keeps_directory(s, d, plan)) d = directory_forget_path(s, d, task->job);

    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, task->job), *next; v; v = next) {
        next = store_next_volume(s->store, VOLUMES_OF_JOB, v);

        /* A restore deploys its file just before this volume becomes a spare, which must keep its own layout. */
        const struct listed_transfer *t = transfer_of_instance(s, v->job, v->instance);
        if (t && t->api.kind == API_TRANSFER_KIND_IMPORT) continue;
        if (!is_current(s->store, v)) continue;

        struct layout before = layout_to_keep(v, plan), none = { 0 };
        struct layout after = plan->has_data ? layout_after(s, v, plan, terms) : none;
        if (layout_dropped_path(before, after, a).p)
            volume_set_layout(s, v, after, before);
        else if (plan->has_data && v->n_former_layout)
            volume_set_layout(s, v, before, none);
    }
}
