#include "core/record/images.h"

#include "core/base/ipv4.h"
#include "core/launch/plan.h"
#include "core/record/record_impl.h"
#include "core/store/feature_records.h"
#include "core/tasks/availability.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

enum { EXAMINED_TASKS = 16 }; /* of one job, both active and terminal */

/* ---------------- names ---------------- */

struct str image_name(const struct api_task_config *task)
{
    const struct api_container *c = task->container;
    if (c && c->docker) return c->docker->image;
    if (c && c->mesos && c->mesos->image && c->mesos->image->docker) return c->mesos->image->docker->name;
    return (struct str){ 0 };
}

struct str image_repository(struct str name)
{
    const char *sign = name.n ? memchr(name.p, '@', name.n) : NULL;
    if (sign) name.n = (uint32_t)(sign - name.p);

    /* A colon before the last slash is that of a port. */
    for (uint32_t i = name.n; i-- > 0 && name.p[i] != '/';)
        if (name.p[i] == ':') return (struct str){ name.p, i };
    return name;
}

bool image_name_is_exact(struct str name)
{
    return str_has_prefix(name, "sha256:") || (name.n && memchr(name.p, '@', name.n));
}

/* ---------------- what the tasks run ---------------- */

/* The task that says best what the job runs: an available one, or else the latest. NULL: no image is on record. */
static const struct task *find_task_with_image(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct task *latest = NULL, *t = NULL;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        if (!task_image_id(t).p) continue;
        if (task_is_available(s, t) && !t->is_extra) return t;
        if (!latest) latest = t;
    }

    t = j && !latest ? store_job_last_terminal(j) : NULL;
    for (int i = 0; t && i < EXAMINED_TASKS && !latest; i++, t = store_job_previous(j, t))
        if (task_image_id(t).p) latest = t;
    return latest;
}

bool job_is_on_one_server(const struct sched *s, const struct api_job_key *key)
{
    const struct task *t = find_task_with_image(s, key);
    if (t) return host_is_loopback(t->slave_host);

    const struct api_host_attributes *any = store_next_host(s->store, (struct str){ 0 });
    return any && host_is_loopback(any->host);
}

/* ---------------- versions ---------------- */

static const struct api_stored_job_version *present_version(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    return j && j->record ? store_job_version(s->store, key, j->record->release) : NULL;
}

/* The version whose image a task with this config runs; NULL: none, as for a job outside applications. */
static const struct api_stored_job_version *version_of(const struct sched *s, const struct config *config)
{
    const struct api_task_config *task = config->api;
    const struct job *j = config_plan(config)->in_docker ? store_job(s->store, task->job) : NULL;
    if (!j || !store_record(s->store, API_RECORD_KIND_APPLICATION_MEMBER, j->text)) return NULL;

    const struct api_stored_job_version *present = present_version(s, task->job);
    if (!present || version_has_config(present, task)) return present;

    /* An update has not come to the instance yet, or has failed halfway. */
    const struct api_stored_job_version *replaced = store_job_version(s->store, task->job, present->replaced);
    if (replaced && version_has_config(replaced, task)) return replaced;
    struct job_versions all = store_job_versions(s->store, task->job);
    for (uint32_t i = 0; i < all.n; i++)
        if (version_has_config(all.v[i], task)) return all.v[i];

    /* The config is derived from the job's, like that of a dump's loader. */
    return str_eq(image_name(present->job->task_config), image_name(task)) ? present : NULL;
}

void version_set_image(struct sched *s, const struct api_stored_job_version *stored,
                       const struct api_resolved_image *image)
{
    if (!stored->image && !image) return;
    if (stored->image && image && thrift_compare(&api_resolved_image_desc, stored->image, image) == 0) return;

    struct api_stored_job_version *v = thrift_clone(&api_stored_job_version_desc, stored, &s->step.scratch);
    v->image = image ? thrift_clone(&api_resolved_image_desc, image, &s->step.scratch) : NULL;
    s->step.bytes += store_job_version_bytes(s->store, stored);
    version_store(s, v);
    job_changed(s, v->job->key);
}

struct api_resolved_image *job_image(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct api_stored_job_version *v = present_version(s, key);
    return v && v->image ? thrift_clone(&api_resolved_image_desc, v->image, a) : NULL;
}

void job_set_image(struct sched *s, const struct api_job_key *key, const struct api_resolved_image *image)
{
    const struct api_stored_job_version *v = present_version(s, key);
    if (v) version_set_image(s, v, image);
}

/* ---------------- releases ---------------- */

static const struct api_release_job *release_job_of(const struct api_feature_record *r, const struct api_job_key *key)
{
    const struct api_release *release = r && r->release ? r->release->info : NULL;
    for (uint32_t i = 0; release && i < release->n_jobs; i++)
        if (release->jobs[i].key && job_key_eq(release->jobs[i].key, key)) return &release->jobs[i];
    return NULL;
}

/* A job for which the release has resolved the name, if possible no batch job; NULL: none. */
static const struct api_release_job *resolved_by(const struct sched *s, const struct api_feature_record *r,
                                                 struct str name)
{
    const struct api_release_job *found = NULL;
    const struct api_feature_record *stored = store_record(s->store, API_RECORD_KIND_RELEASE_REQUEST, r->key);
    const struct api_release_request *request = stored ? stored->release_request : NULL;
    for (uint32_t i = 0; request && i < request->n_jobs; i++) {
        const struct api_job_configuration *job = request->jobs[i].description;
        if (!job || !job->key || !job->task_config || !str_eq(image_name(job->task_config), name)) continue;
        const struct api_release_job *j = release_job_of(r, job->key);
        if (j && j->image_id.n && (!found || found->action == API_RELEASE_ACTION_RUN)) found = j;
    }
    return found;
}

/* Whether the last release that has resolved the name has not succeeded, and found another image than this one. */
static bool tag_is_tainted(const struct sched *s, struct str name, struct str id)
{
    int64_t latest_ms = INT64_MIN;
    bool is_tainted = false;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, API_RECORD_KIND_RELEASE, r));) {
        const struct api_release *release = r->release ? r->release->info : NULL;
        if (!release || release->reverts_to || release->created_ms < latest_ms) continue;
        const struct api_release_job *j = resolved_by(s, r, name);
        if (!j) continue;

        /* A release that has only kept this image has not looked at the tag. */
        bool is_same = str_eq(j->image_id, id);
        if (is_same && (j->action == API_RELEASE_ACTION_RUN || str_eq(j->previous_image_id, id))) continue;
        latest_ms = release->created_ms;
        is_tainted = !is_same && release->state != API_RELEASE_STATE_SUCCEEDED;
    }
    return is_tainted;
}

/* The record of the current release of the job's application; NULL: it has none. */
static const struct api_feature_record *current_release_of(const struct sched *s, const struct api_job_key *key,
                                                           struct arena *a)
{
    const struct api_feature_record *r =
        store_record(s->store, API_RECORD_KIND_APPLICATION_MEMBER, job_key_text(key, a));
    if (!r || !r->member || !job_key_valid(r->member->application)) return NULL;
    struct str application = job_key_text(r->member->application, a);
    r = store_record(s->store, API_RECORD_KIND_APPLICATION, application);
    if (!r || !r->application) return NULL;
    return store_record(s->store, API_RECORD_KIND_RELEASE,
                        arena_strf(a, "%s/%d", application.p, r->application->current));
}

static bool release_has_image(const struct api_feature_record *r, struct str id)
{
    const struct api_release *release = r && r->release ? r->release->info : NULL;
    for (uint32_t i = 0; release && i < release->n_jobs; i++)
        if (str_eq(release->jobs[i].image_id, id)) return true;
    return false;
}

/* Whether it is no revert, and no release has followed it. */
static bool is_newest_file(struct sched *s, const struct api_release *release)
{
    struct arena *a = &s->step.scratch;
    const struct api_feature_record *r =
        store_record(s->store, API_RECORD_KIND_APPLICATION, job_key_text(release->application, a));
    const struct api_stored_application *app = r ? r->application : NULL;
    return !release->reverts_to && app && app->n_releases && app->releases[app->n_releases - 1] == release->number;
}

bool image_is_of_other_release(struct sched *s, const struct api_job_key *key, struct str id)
{
    /* A revert, even one that has failed, may have left the current release because of that very image. */
    const struct api_feature_record *own = current_release_of(s, key, &s->step.scratch);
    if (release_has_image(own, id) && is_newest_file(s, own->release->info)) return false;

    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, API_RECORD_KIND_RELEASE, r));)
        if (release_has_image(r, id)) return true;
    return false;
}

/* ---------------- launches ---------------- */

struct launch_image image_locate(struct str name, const struct api_resolved_image *image, bool is_one_server,
                                 struct arena *a)
{
    if (!image || !image->id.n) return (struct launch_image){ 0 };

    struct str id = arena_str(a, image->id);
    if (image->digest.n)
        return (struct launch_image){
            arena_strf(a, "%.*s@%.*s", STR_ARG(image_repository(name)), STR_ARG(image->digest)), id
        };
    if (is_one_server) return (struct launch_image){ id, id };
    return (struct launch_image){ 0 };
}

struct str job_running_image_id(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct task *t = find_task_with_image(s, key);
    const struct api_task_config *present = t ? record_job(s, record_load(s, key, a)).task_config : NULL;
    if (!present || !str_eq(image_name(present), image_name(t->config->api))) return (struct str){ 0 };
    return arena_str(a, task_image_id(t));
}

struct launch_image image_of_launch(const struct sched *s, const struct config *config, bool is_one_server,
                                    struct arena *a)
{
    const struct api_stored_job_version *v = version_of(s, config);
    if (!v) return (struct launch_image){ 0 };
    return image_locate(image_name(config->api), v->image, is_one_server, a);
}

bool image_note_gone(struct sched *s, const struct config *config)
{
    const struct api_stored_job_version *v = version_of(s, config);
    if (!v || !v->image || !v->image->id.n) return false;
    if (tag_is_tainted(s, image_name(config->api), v->image->id)) return false;

    version_set_image(
        s, v, &(struct api_resolved_image){ .lost_id = v->image->lost_id.n ? v->image->lost_id : v->image->id });
    return true;
}

/* A version has no image if no agent could be asked, if its image is gone, or if release 0.9 has stored it. */
static void adopt_image(struct sched *s, const struct task *t, const struct status_update *u)
{
    const struct api_stored_job_version *v = version_of(s, t->config);
    if (!v || (v->image && v->image->id.n)) return;
    if (config_plan(t->config)->always_pulls || image_name_is_exact(image_name(t->config->api))) return;

    struct api_resolved_image image = { .id = str_c(u->image_id) };
    if (*u->image_digest) image.digest = str_c(u->image_digest);
    if (v->image && !str_eq(v->image->lost_id, image.id)) image.lost_id = v->image->lost_id;
    version_set_image(s, v, &image);
}

void images_note_status(struct sched *s, const struct status_update *u)
{
    bool is_gone = launch_failed_to_pull(u) && pull_failure_is_final(u->message);
    const struct task *t = is_gone || *u->image_id ? store_task(s->store, u->task_id) : NULL;
    if (!t || !config_plan(t->config)->in_docker || task_image_id(t).p) return;
    if (!store_record(s->store, API_RECORD_KIND_APPLICATION_MEMBER, store_job_of(t)->text)) return;
    if (is_gone) {
        (void)image_note_gone(s, t->config);
        return;
    }

    adopt_image(s, t, u);
    task_set_image_id(s, t, str_c(u->image_id));
}
