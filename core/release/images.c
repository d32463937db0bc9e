/* A tag may come to name another image, so a release records the id of the image that each job has run. Before a revert
 * or a forced release changes anything, it asks an agent for its images (probe.c).
 *
 * An id names an image only on the machine that has it. So only on one server is a job *pinned*: it gets that id in
 * place of its tag. */
#include "core/release/release_impl.h"

#include "core/addresses/range.h"
#include "core/launch/transfer_task.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/tasks/downloads.h"
#include "core/tasks/tasks.h"
#include "core/thrift/task_data.h"

#include <assert.h>

enum { EXAMINED_TASKS = 16 }; /* of one job, both active and terminal */

/* ---------------- names ---------------- */

/* Unset if the task has no image. */
static struct str image_name(const struct api_task_config *task)
{
    const struct api_container *c = task->container;
    if (c && c->docker) return c->docker->image;
    return c && c->mesos && c->mesos->image && c->mesos->image->docker ? c->mesos->image->docker->name
                                                                       : (struct str){ 0 };
}

/* Any other name may be that of an image which was built on the agent. A pull would fail, or bring a stranger's. */
static bool names_registry(struct str image)
{
    const char *slash = image.p ? memchr(image.p, '/', image.n) : NULL;
    size_t n = slash ? (size_t)(slash - image.p) : 0;
    return n && (memchr(image.p, '.', n) || memchr(image.p, ':', n));
}

/* Whether `force` pulls the image of the job. One with data is not restarted for that, unless it pulls anyway. */
static bool is_pulled_by_force(struct sched *s, const struct api_task_config *task)
{
    if (launch_plan_make(task, &s->step.scratch)->always_pulls) return true;
    return names_registry(image_name(task)) && !(task->is_service && task_data_mb(task));
}

const char *image_why_not_pulled(struct sched *s, const struct api_task_config *task)
{
    struct str image = image_name(task);
    if (!image.p || is_pulled_by_force(s, task) || (task->is_service && task_data_mb(task))) return NULL;
    return arena_strf(&s->step.scratch,
                      "--force does not pull %.*s, because that name has no registry. For Docker Hub, begin it with "
                      "docker.io/.",
                      STR_ARG(image))
        .p;
}

struct api_task_config *image_pin(const struct api_task_config *task, struct str id, struct arena *a)
{
    struct api_task_config *pinned = thrift_clone(&api_task_config_desc, task, a);
    const struct launch_plan *plan = launch_plan_make(task, a);
    assert(plan->in_docker);
    pinned->container->docker->image = arena_str(a, id);
    if (!plan->always_pulls) return pinned;

    /* No registry knows an image by its id. */
    struct api_command_task command = *launch_command(plan);
    command.pull = (struct str){ 0 };
    struct buf json = { 0 };
    json_write(&json, &api_command_task_desc, &command, JSON_PLAIN);
    pinned->executor_config->data = arena_str(a, str_c(buf_cstr(&json)));
    buf_release(&json);
    return pinned;
}

/* ---------------- what the jobs run ---------------- */

void images_on_status(struct sched *s, const struct status_update *u)
{
    if (str_has_prefix(u->task_id, PROBE_TASK_PREFIX)) {
        for (struct execution *x = NULL; (x = execution_next(s, x));) {
            probe_on_status(&x->images.probe, u);
            if (x->images.probe.state >= PROBE_UNANSWERED) operation_wake(s, &x->op);
        }
        return;
    }

    const struct task *t = *u->image_id ? store_task(s->store, u->task_id) : NULL;
    if (!t || !config_plan(t->config)->in_docker || task_image_id(t).p || !member_find(s, task_job(t))) return;
    task_set_image_id(s, t, str_c(u->image_id));
}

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

struct str job_image_id(struct sched *s, const struct api_job_key *key)
{
    const struct task *t = find_task_with_image(s, key);
    const struct api_task_config *present = t ? record_job(s, record_load(s, key, &s->step.scratch)).task_config : NULL;
    if (!present || !str_eq(image_name(present), image_name(t->config->api))) return (struct str){ 0 };
    return task_image_id(t);
}

/* Whether an instance of the service has, or was last started with, another image than this one. */
static bool runs_other_image(const struct sched *s, const struct api_job_key *key, struct str id)
{
    const struct job *j = store_job(s->store, key);
    const struct task *t = NULL;
    for (int i = 0; j && id.n && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        if (t->is_extra || status_in(t->status, TASKS_STOPPING)) continue;
        const struct task *started = task_image_id(t).p ? t : store_task(s->store, t->ancestor_id);
        if (started && task_image_id(started).p && !str_eq(task_image_id(started), id)) return true;
    }
    return false;
}

/* Whether all agents share one Docker, as those of mesos-local do. */
static bool job_is_on_one_server(const struct sched *s, const struct api_job_key *key)
{
    const struct task *t = find_task_with_image(s, key);
    return t && host_is_loopback(t->slave_host);
}

bool image_must_return(struct sched *s, const struct api_release_job *j)
{
    if (job_has_data(s, j->key) || store_cron_job(s->store, j->key)) return false;
    return job_is_live(s, j->key) && runs_other_image(s, j->key, j->previous_image_id);
}

bool image_can_return(struct sched *s, const struct api_release_job *j)
{
    return image_must_return(s, j) && job_is_on_one_server(s, j->key);
}

/* A cron job may not have run yet, so it takes the id from another job with the same name of an image. */
static struct str find_image_id(struct sched *s, const struct api_release_request *request, struct str name)
{
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_job_configuration *other = job->description;
        if (other->cron_schedule.p || !str_eq(image_name(other->task_config), name)) continue;
        struct str id = job_image_id(s, other->key);
        if (id.p) return id;
    }
    return (struct str){ 0 };
}

void images_record(struct sched *s, struct execution *x)
{
    const struct api_release_request *request = request_find(s, x->release->application, x->release->number);
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        const struct api_deploy_request *wanted = request_job(request, j->key);
        struct str name = wanted ? image_name(wanted->description->task_config) : (struct str){ 0 };
        if (!name.p) continue;
        struct str id =
            wanted->description->cron_schedule.p ? find_image_id(s, request, name) : job_image_id(s, j->key);
        if (id.p) j->image_id = arena_str(&x->op.arena, id);
    }
}

/* ---------------- asking an agent ---------------- */

static void finish_probe(struct sched *s, struct execution *x, struct str image, bool pulls)
{
    struct image_check *check = &x->images;
    struct arena *a = &x->op.arena;
    struct image_answer *answer = ARENA_NEW(a, struct image_answer);
    *answer =
        (struct image_answer){ .image = arena_str(a, image),
                               .pulls = pulls,
                               .state = check->probe.state,
                               .id = arena_str(a, check->probe.image_id),
                               .failure = arena_str(a, check->probe.failure),
                               .is_one_server = check->probe.task && host_is_loopback(check->probe.task->slave_host),
                               .next = check->answers };
    check->answers = answer;
    images_end_probe(s, x);
}

void images_end_probe(struct sched *s, struct execution *x)
{
    if (x->images.probe.task) (void)download_of_secrets_take(s, x->images.probe.task->id);
    probe_release(&x->op, &x->images.probe);
}

/* What an agent says of the image, with the job's login. NULL while the answer is awaited. Jobs share the answers. */
static const struct image_answer *ask(struct sched *s, struct execution *x, const struct api_task_config *job,
                                      struct str image, bool pulls)
{
    struct image_check *check = &x->images;
    for (const struct image_answer *known = check->answers; known; known = known->next)
        if (str_eq(known->image, image) && known->pulls == pulls) return known;

    if (check->probe.state == PROBE_IDLE) probe_begin(s, &check->probe, job, image, pulls);
    if (probe_advance(s, &x->op, &check->probe)) {
        finish_probe(s, x, image, pulls);
        return check->answers;
    }

    const char *verb = pulls ? "pulled" : "looked for";
    (void)operation_wait(&x->op,
                         arena_strf(&s->step.scratch, "%.*s: Its image is being %s.", STR_ARG(job->job->name), verb).p);
    return NULL;
}

/* Ends the release, which has changed nothing. Returns false. */
static bool fail(struct sched *s, struct execution *x, const struct api_release_job *j, const char *reason,
                 struct str details)
{
    struct str text = arena_strf(&s->step.scratch, "%s No job was changed.", reason);
    execution_abandon(s, x, (struct api_release_failure){ .job = j->key, .reason = text, .details = details });
    return false;
}

/* ---------------- a forced release ---------------- */

static bool pull_image(struct sched *s, struct execution *x, const struct api_release_job *j,
                       const struct api_task_config *task)
{
    if (!is_pulled_by_force(s, task)) return true;
    if (!launch_plan_make(task, &s->step.scratch)->in_docker) {
        x->images.launches_must_pull = true;
        return true;
    }

    const struct image_answer *answer = ask(s, x, task, image_name(task), true);
    if (!answer) return false;
    if (answer->state == PROBE_MISSING) return fail(s, x, j, "Its image could not be pulled.", answer->failure);

    /* In a cluster, each agent has images of its own. */
    if (answer->state != PROBE_FOUND || !answer->is_one_server) x->images.launches_must_pull = true;
    return true;
}

bool images_pull_for(struct sched *s, const struct execution *x, const struct task *t)
{
    const struct api_job_key *key = task_job(t), *app = x->release->application;
    if (!x->images.launches_must_pull || execution_is_turned_back(x)) return false;
    if (!str_eq(key->role, app->role) || !str_eq(key->environment, app->environment)) return false;

    const struct api_release_job *j = release_job(x->release, key);
    return j && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS && is_pulled_by_force(s, t->config->api);
}

/* ---------------- a revert ---------------- */

/* Stores the revert's request again, with the job pinned to the image of the target release. Returns true. */
static bool pin(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    const struct api_release *r = x->release;
    struct arena *a = &s->step.scratch;
    struct api_release_request *request =
        thrift_clone(&api_release_request_desc, request_find(s, r->application, r->number), a);
    struct api_job_configuration *job = request_job(request, j->key)->description;
    job->task_config = image_pin(job->task_config, j->image_id, a);
    request_save(s, r->application, r->number, request);
    return true;
}

/* For a job whose tag does not lead to the image that it ran. */
static bool return_by_id(struct sched *s, struct execution *x, const struct api_release_job *j,
                         const struct api_task_config *task, bool is_one_server)
{
    struct arena *a = &s->step.scratch;
    struct str details =
        arena_strf(a, "Release %d ran %.*s as %.*s. Build that code again, and release it with a new tag.",
                   x->release->reverts_to, STR_ARG(image_name(task)), STR_ARG(j->image_id));
    if (!is_one_server)
        return fail(s, x, j, "Its tag names another image now, and only one server keeps old images.", details);

    const struct image_answer *answer = ask(s, x, task, j->image_id, false);
    if (!answer) return false;
    return answer->state == PROBE_MISSING ? fail(s, x, j, "Its image is gone.", details) : pin(s, x, j);
}

/* For a service that runs the right image. Its next task would get whatever the tag names now. */
static bool keep_image(struct sched *s, struct execution *x, const struct api_release_job *j,
                       const struct api_task_config *task)
{
    if (!j->image_id.n || job_has_data(s, j->key) || !job_is_on_one_server(s, j->key)) return true;
    const struct image_answer *answer = ask(s, x, task, image_name(task), false);
    if (!answer) return false;
    return answer->state != PROBE_FOUND || str_eq(answer->id, j->image_id) || return_by_id(s, x, j, task, true);
}

static bool check_old_image(struct sched *s, struct execution *x, struct api_release_job *j,
                            const struct api_deploy_request *wanted)
{
    const struct api_task_config *task = wanted->description->task_config;
    const struct launch_plan *plan = launch_plan_make(task, &s->step.scratch);
    if (!plan->in_docker || job_keeps_data(s, x->release->application, j->key)) return true;

    struct api_stored_job_version version = version_of_request(wanted);
    struct api_job_configuration present = record_job(s, record_load(s, j->key, &s->step.scratch));
    bool has_same_tag = present.task_config && str_eq(image_name(present.task_config), image_name(task));
    bool is_unchanged = job_is_live(s, j->key) && version_matches(&version, &present);
    bool has_moved = task->is_service && has_same_tag && runs_other_image(s, j->key, j->image_id);

    if (is_unchanged && task->is_service && !has_moved) return keep_image(s, x, j, task);

    /* A newer image may have converted the files, and the user has not been asked about this job. */
    if (is_unchanged && job_has_data(s, j->key) && task->is_service) {
        execution_mark(s, x, j, API_RELEASE_JOB_STATE_KEPT, "keeps its newer image, because it has data");
        return true;
    }

    /* Without a pin, the deployment would find nothing to change, whatever the tag names now. */
    if (is_unchanged && has_moved) return return_by_id(s, x, j, task, job_is_on_one_server(s, j->key));

    const struct image_answer *answer = ask(s, x, task, image_name(task), plan->always_pulls);
    if (!answer) return false;
    if (answer->state == PROBE_UNANSWERED)
        return !has_moved || return_by_id(s, x, j, task, job_is_on_one_server(s, j->key));

    if (answer->state == PROBE_MISSING && (!j->image_id.n || !answer->is_one_server))
        return fail(s, x, j, "Its image is gone, or cannot be pulled.", answer->failure);
    if (answer->state == PROBE_FOUND && (!j->image_id.n || str_eq(answer->id, j->image_id))) return true;
    return return_by_id(s, x, j, task, answer->is_one_server);
}

/* ---------------- the step ---------------- */

bool images_check(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    bool is_forced = request_find(s, r->application, r->number)->force;
    if (execution_is_turned_back(x) || (!is_forced && !r->reverts_to)) return true;

    /* A new leader does not know what its predecessor has pulled. */
    if (execution_has_begun(x)) {
        x->images.launches_must_pull = is_forced;
        return true;
    }

    for (; x->images.n_checked < r->n_jobs; x->images.n_checked++) {
        struct api_release_job *j = &r->jobs[x->images.n_checked];
        const struct api_deploy_request *wanted = request_job(request_find(s, r->application, r->number), j->key);
        if (!wanted || j->state != API_RELEASE_JOB_STATE_WAITING || !image_name(wanted->description->task_config).p)
            continue;
        if (!execution_take_turn(s, x)) return false;

        /* With evenIfBlocked, the user accepts whatever the tags name now. */
        if (is_forced && !pull_image(s, x, j, wanted->description->task_config)) return false;
        if (!is_forced && !wanted->even_if_blocked && !check_old_image(s, x, j, wanted)) return false;
    }
    return true;
}
