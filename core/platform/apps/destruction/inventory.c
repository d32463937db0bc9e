#include "core/platform/apps/destruction/inventory.h"

#include "core/base/map.h"
#include "core/platform/apps/release/release_impl.h"
#include "core/store/secret_records.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_routes.h"
#include "core/volumes/directories.h"

/* The certificates of further hosts stay until they expire. */
enum { MAX_HOSTS = 1000 };

/* Sets of the names that some configs have. */
struct uses {
    struct map directories, secrets, hosts;
    struct arena *arena;
    struct str sought; /* the name of a directory; may be unset */
    struct str user;   /* a job that names it */
};

struct inventory {
    struct sched *s;
    const struct api_stored_application *app;
    struct uses own, others;
    struct api_destruction *plan;
};

/* ---------------- what configs name ---------------- */

static void add_name(struct map *set, struct str name, struct arena *a)
{
    if (name.n && !map_find(set, name)) map_add(set, ARENA_NEW(a, struct map_link), arena_str(a, name));
}

static void uses_release(struct uses *u)
{
    map_clear(&u->directories);
    map_clear(&u->secrets);
    map_clear(&u->hosts);
}

static void note_config(const struct api_task_config *task, struct uses *u)
{
    struct arena a = { 0 };
    const struct launch_plan *plan = launch_plan_make(task, &a);
    for (uint32_t i = 0; i < storage_count(plan); i++)
        add_name(&u->directories, storage_mount_at(plan, i).name, u->arena);
    if (u->sought.p && !u->user.p && map_find(&u->directories, u->sought)) u->user = job_key_text(task->job, u->arena);
    for (uint32_t i = 0; i < plan->secrets.n; i++) add_name(&u->secrets, plan->secrets.v[i].name, u->arena);

    struct route_list routes = task_routes(task, &a);
    for (uint32_t i = 0; i < routes.n; i++) {
        add_name(&u->secrets, routes.v[i].secret, u->arena);
        add_name(&u->secrets, route_password_in(&routes.v[i], task->job->environment), u->arena);
        if (map_count(&u->hosts) < MAX_HOSTS) add_name(&u->hosts, routes.v[i].host, u->arena);
    }
    arena_release(&a);
}

/* Notes the configs that the job runs, or will run without another deployment: those of its active tasks, of its
 * schedule, of both sides of its active update, and the one that it was stopped with. A config may come twice. */
static void note_job(const struct sched *s, const struct job *j, struct uses *u)
{
    const struct config *last = NULL;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); last = t->config)
        if (t->config != last) note_config(t->config->api, u);

    if (j->cron) note_config(j->cron->task_config, u);

    /* A stopped job has no task, and neither has a per-agent job while no agent is eligible. */
    if (job_is_stopped(j) || job_follows_agents(j)) {
        const struct api_task_config *task = record_job(s, j->record).task_config;
        if (task) note_config(task, u);
    }

    if (!j->active_update) return;
    const struct api_job_update_instructions *in = j->active_update->update->instructions;
    if (in->desired_state) note_config(in->desired_state->task, u);
    for (uint32_t i = 0; i < in->n_initial_state; i++) note_config(in->initial_state[i].task, u);
}

/* Whether the text has the name, perhaps with a character of it as an escape of JSON. */
static bool may_spell(struct str text, struct str name)
{
    if (!text.n) return false;
    const char *escape = memchr(text.p, '\\', text.n);
    if (escape && memmem(escape, text.n - (size_t)(escape - text.p), "\\u", 2)) return true;
    return memmem(text.p, text.n, name.p, name.n) != NULL;
}

/* Whether the config may have a name of `own` that `others` lacks. That takes a fraction of the time of reading it. */
static bool may_add_name(const struct api_task_config *task, const struct map *own, const struct map *others)
{
    struct arena a = { 0 };
    bool may = false;
    for (const struct map_link *name = own->first; name && !may; name = name->next) {
        if (map_find(others, name->key)) continue;
        may = may_spell(executor_data(task->executor_config, &a), name->key);
        for (uint32_t i = 0; i < task->n_metadata && !may; i++) may = may_spell(task->metadata[i].value, name->key);
        arena_release(&a);
    }
    return may;
}

/* ---------------- who is in the environment ---------------- */

static bool is_in_environment(const struct inventory *k, const struct api_job_key *key)
{
    return job_keys_share_environment(key, k->app->key);
}

static bool is_member(const struct inventory *k, const struct api_job_key *job)
{
    const struct api_application_member *member = member_find(k->s, job);
    return member && job_key_eq(member->application, k->app->key);
}

/* Whether the application's file has the job. One that has left it may live on in another, so its data stays. */
static bool is_own_job(const struct inventory *k, const struct api_job_key *job)
{
    if (!is_member(k, job)) return false;
    int32_t left_after = member_find(k->s, job)->left_after;
    const int32_t numbers[] = { k->app->current, k->app->active, application_newest(k->app) };
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
        if (numbers[i] > left_after && request_job(request_find(k->s, k->app->key, numbers[i]), job)) return true;
    return false;
}

/* Whether the job is what `aurora run` has left behind, which never runs again. */
static bool is_ended_one_off(struct sched *s, const struct job *j)
{
    if (!j->n_tasks || job_exists(s, &j->key) || member_find(s, &j->key)) return false;
    const struct api_task_config *task = store_job_latest_task(j)->config->api;
    return !task->is_service && !job_is_stopped(j) && task_is_one_off(task);
}

static bool is_examined(const struct inventory *k, const struct job *j)
{
    return is_in_environment(k, &j->key) && !is_ended_one_off(k->s, j);
}

/* Stored versions count too, because a revert needs their data. */
static bool note_member(const struct job *j, void *arg)
{
    struct inventory *k = arg;
    if (!is_examined(k, j) || !is_member(k, &j->key)) return true;

    note_job(k->s, j, &k->own);
    struct job_versions all = store_job_versions(k->s->store, &j->key);
    for (uint32_t i = 0; i < all.n; i++) note_config(all.v[i]->job->task_config, &k->own);
    return true;
}

/* Only the application's own names can be deleted, so a version without any need not be read. */
static void note_versions_of_neighbor(struct inventory *k, const struct job *j)
{
    /* Old versions are in no cache, and waiting for each in turn would take longer than searching them. */
    struct job_versions all = store_job_versions(k->s->store, &j->key);
    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_task_config *task = all.v[i]->job->task_config;
        __builtin_prefetch(task->metadata);
        if (task->executor_config) __builtin_prefetch(task->executor_config->data.str.p);
    }

    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_task_config *task = all.v[i]->job->task_config;
        if (may_add_name(task, &k->own.directories, &k->others.directories) ||
            may_add_name(task, &k->own.secrets, &k->others.secrets))
            note_config(task, &k->others);
    }
}

/* k->own must be complete. */
static bool note_neighbor(const struct job *j, void *arg)
{
    struct inventory *k = arg;
    if (!is_examined(k, j) || is_own_job(k, &j->key)) return true;

    store_fetch_job_versions(k->s->store, &j->key);
    note_job(k->s, j, &k->others);
    note_versions_of_neighbor(k, j);
    return true;
}

/* Notes the newest releases of all applications, whose jobs may not exist yet. */
static void note_releases(struct inventory *k)
{
    const struct api_feature_record *r = NULL;
    while ((r = store_next_record(k->s->store, API_RECORD_KIND_APPLICATION, r))) {
        const struct api_stored_application *app = application_of_record(r);
        if (!app || !is_in_environment(k, app->key)) continue;

        bool is_own = job_key_eq(app->key, k->app->key);
        const int32_t numbers[] = { app->active, application_newest(app) };
        for (size_t n = 0; n < sizeof(numbers) / sizeof(*numbers); n++) {
            const struct api_release_request *request = request_find(k->s, app->key, numbers[n]);
            for (uint32_t i = 0; request && i < request->n_jobs; i++)
                note_config(request->jobs[i].description->task_config, is_own ? &k->own : &k->others);
        }
    }
}

/* ---------------- the verdicts ---------------- */

const struct api_persistent_volume *inventory_find_volume(const struct sched *s, const struct api_job_key *job)
{
    const struct api_persistent_volume *v = store_first_job_volume(s->store, job);
    while (v && !volume_is_kept(v)) v = store_next_volume(s->store, VOLUMES_OF_JOB, v);
    return v;
}

static void list_volumes(struct inventory *k)
{
    const struct store *store = k->s->store;
    for (const struct api_persistent_volume *v = store_first_volume(store, VOLUMES_OF_ROLE, k->app->key->role); v;
         v = store_next_volume(store, VOLUMES_OF_ROLE, v)) {
        if (!is_in_environment(k, v->job) || !volume_is_kept(v) || inventory_find_volume(k->s, v->job) != v) continue;

        bool is_own = is_own_job(k, v->job);
        if (!is_member(k, v->job) && store_job(store, v->job)) continue;

        struct api_environment_data *list = is_own && k->plan->with_data ? k->plan->deleted : k->plan->kept;
        list->volumes[list->n_volumes++] = v->job->name;
    }
}

/* The list for a directory or a secret; NULL: it concerns only other jobs. */
static struct api_environment_data *choose_list(const struct inventory *k, struct str name, const struct map *own,
                                                const struct map *others)
{
    bool is_own = map_find(own, name) != NULL;
    if (map_find(others, name)) return is_own ? k->plan->kept : NULL;

    /* Keep what no job names. It may belong to an application that was destroyed without its data. */
    return is_own && k->plan->with_data ? k->plan->deleted : k->plan->kept;
}

static void list_directories(struct inventory *k)
{
    for (const struct api_shared_directory *d = NULL; (d = directory_next(k->s->store, d));) {
        if (!is_in_environment(k, d->key)) continue;
        struct api_environment_data *list = choose_list(k, d->key->name, &k->own.directories, &k->others.directories);
        if (list) list->directories[list->n_directories++] = d->key->name;
    }
}

static void list_secrets(struct inventory *k)
{
    struct stored_secrets all = store_secrets(k->s->store, k->app->key->role);
    for (uint32_t i = 0; i < all.n; i++) {
        if (!str_eq(all.v[i]->environment, k->app->key->environment)) continue;
        struct api_environment_data *list = choose_list(k, all.v[i]->name, &k->own.secrets, &k->others.secrets);
        if (list) list->secrets[list->n_secrets++] = all.v[i]->name;
    }
}

static struct api_environment_data *new_lists(const struct store *store, struct str role, struct arena *a)
{
    struct api_environment_data *d = ARENA_NEW(a, struct api_environment_data);
    THRIFT_SET(d, volumes, ARENA_ARRAY(a, struct str, store_volume_count(store)));
    THRIFT_SET(d, directories, ARENA_ARRAY(a, struct str, store_record_count(store, API_RECORD_KIND_SHARED_DIRECTORY)));
    THRIFT_SET(d, secrets, ARENA_ARRAY(a, struct str, store_secrets(store, role).n));
    return d;
}

struct api_destruction *inventory_take(struct sched *s, const struct api_stored_application *app, bool with_data,
                                       struct arena *a)
{
    struct arena *scratch = &s->step.scratch;
    struct api_destruction plan = { .n_job_names = app->n_job_names,
                                    .deleted = new_lists(s->store, app->key->role, scratch),
                                    .kept = new_lists(s->store, app->key->role, scratch) };
    THRIFT_SET(&plan, job_names, app->job_names);
    THRIFT_SET(&plan, with_data, with_data);

    struct inventory k = { .s = s, .app = app, .own.arena = scratch, .others.arena = scratch, .plan = &plan };
    store_each_job(s->store, app->key->role, note_member, &k);
    note_releases(&k);
    store_each_job(s->store, app->key->role, note_neighbor, &k);
    list_volumes(&k);
    list_directories(&k);
    list_secrets(&k);

    THRIFT_SET(&plan, hosts, ARENA_ARRAY(scratch, struct str, map_count(&k.own.hosts)));
    for (const struct map_link *l = k.own.hosts.first; l; l = l->next) plan.hosts[plan.n_hosts++] = l->key;
    uses_release(&k.own);
    uses_release(&k.others);
    return thrift_clone(&api_destruction_desc, &plan, a);
}

struct str inventory_find_directory_user(struct sched *s, const struct api_job_key *directory)
{
    /* No application has this key, so all jobs of the environment count as others. */
    struct api_job_key nobody = { directory->role, directory->environment, STR("") };
    struct api_stored_application app = { .key = &nobody };
    struct inventory k = { .s = s, .app = &app, .others = { .arena = &s->step.scratch, .sought = directory->name } };
    add_name(&k.own.directories, directory->name, &s->step.scratch);
    store_each_job(s->store, directory->role, note_neighbor, &k);
    note_releases(&k);
    uses_release(&k.own);
    uses_release(&k.others);
    return k.others.user;
}
