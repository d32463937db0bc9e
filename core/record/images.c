#include "core/record/images.h"

#include "core/base/ipv4.h"
#include "core/launch/plan.h"
#include "core/record/facts.h"
#include "core/tasks/availability.h"
#include "core/tasks/tasks.h"
#include "core/thrift/release_marks.h"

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

struct str image_short_repository(struct str image)
{
    static const char *const prefixes[] = { "index.docker.io/", "docker.io/", "library/" };
    struct str name = image_repository(image);
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++) {
        uint32_t n = (uint32_t)strlen(prefixes[i]);
        if (str_has_prefix(name, prefixes[i])) name = (struct str){ name.p + n, name.n - n };
    }
    return name;
}

struct str image_of_process(const struct api_task_config *task, uint32_t process, struct arena *a)
{
    struct str name = image_name(task);
    if (!process && (!name.p || task->container->docker)) return name;
    if (!process) return arena_strf(a, "%.*s:%.*s", STR_ARG(name), STR_ARG(task->container->mesos->image->docker->tag));

    name = launch_command(launch_plan_make(task, a))->sidecars[process - 1].image;
    if (name.p && str_eq(image_repository(name), name)) return arena_strf(a, "%.*s:latest", STR_ARG(name));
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

/* For a config without an image, which release 0.10 stored with its version. NULL: there is none. */
static const struct api_stored_job_version *version_of(const struct sched *s, const struct config *config)
{
    const struct api_task_config *task = config->api;
    const struct job *j = store_job(s->store, task->job);
    if (!j || !job_membership(s, j->text)) return NULL;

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

struct api_resolved_image *version_image(const struct api_stored_job_version *v, struct arena *a)
{
    struct release_marks marks = task_marks(v->job->task_config);
    struct api_resolved_image image = { .id = marks.image_id, .digest = marks.image_digest };
    if (!image.id.n && v->image) image = (struct api_resolved_image){ .id = v->image->id, .digest = v->image->digest };
    return image.id.n ? thrift_clone(&api_resolved_image_desc, &image, a) : NULL;
}

struct api_resolved_image *job_image(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct api_stored_job_version *v = store_job_version(s->store, key, record_load(s, key, a)->release);
    return v ? version_image(v, a) : NULL;
}

struct api_resolved_image job_present_image(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct api_resolved_image *image = job_image(s, key, a);
    return image ? *image : (struct api_resolved_image){ .id = job_running_image_id(s, key, a) };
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
    if (!config_plan(config)->in_docker) return (struct launch_image){ 0 };

    struct release_marks marks = task_marks(config->api);
    struct api_resolved_image own = { .id = marks.image_id, .digest = marks.image_digest };
    const struct api_stored_job_version *v = own.id.n ? NULL : version_of(s, config);
    return image_locate(image_name(config->api), v ? v->image : &own, is_one_server, a);
}

void images_note_status(struct sched *s, const struct status_update *u)
{
    const struct task *t = *u->image_id ? store_task(s->store, u->task_id) : NULL;
    if (!t || !config_plan(t->config)->in_docker || task_image_id(t).p) return;
    if (job_membership(s, store_job_of(t)->text)) task_set_image_id(s, t, str_c(u->image_id));
}
