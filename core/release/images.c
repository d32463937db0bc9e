/* Before a release changes anything, it has an agent fetch the image of each job that it will change, and stores which
 * image that is. The job's next version gets it: core/record/images.h. A revert fetches the images of its target. */
#include "core/release/release_impl.h"

#include "core/gate/pulls.h"
#include "core/jobspec/jobspec.h"
#include "core/record/images.h"
#include "core/record/record.h"
#include "core/tasks/launch_failures.h"
#include "core/thrift/task_data.h"

#define FOR_A_NEWER_IMAGE "for a newer one, give its exact tag, or restart it if you have built that"

/* ---------------- names ---------------- */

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
    return task_always_pulls(s, task) ||
           (names_registry(image_name(task)) && !(task->is_service && task_data_mb(task)));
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

/* ---------------- asking an agent ---------------- */

/* Jobs share the answers, so that each name is resolved once. NULL while the answer is awaited. */
static const struct pull_result *ask(struct sched *s, struct execution *x, const struct api_task_config *job,
                                     struct launch_image image, enum pull_mode mode)
{
    struct pull_request request = {
        job, image_name(job), image, mode, .since_ms = x->op.began_ms, .keeps_image = true
    };
    struct str asked = image.reference.p ? image.reference : request.name;
    for (const struct image_answer *known = x->images.answers; known; known = known->next) {
        bool is_newest = known->mode == PULL_ALWAYS && known->result.state == PULL_DONE;
        if (str_eq(known->image, asked) && (known->mode == mode || is_newest)) return &known->result;
    }

    struct pull_result result = pull_ask(s, &request);
    if (result.state == PULL_UNDER_WAY) {
        (void)operation_wait(
            &x->op, arena_strf(&s->step.scratch, "%.*s: Its image is being pulled.", STR_ARG(job->job->name)).p);
        return NULL;
    }

    struct arena *a = &x->op.arena;
    struct image_answer *answer = ARENA_NEW(a, struct image_answer);
    *answer = (struct image_answer){ arena_str(a, asked), mode, result, x->images.answers };
    answer->result.image = *(struct api_resolved_image *)thrift_clone(&api_resolved_image_desc, &result.image, a);
    answer->result.failure = arena_str(a, result.failure);
    x->images.answers = answer;
    return &answer->result;
}

/* Ends the release, which has changed nothing. Returns false. */
static bool fail(struct sched *s, struct execution *x, const struct api_release_job *j, const char *reason,
                 struct str details)
{
    struct str text = arena_strf(&s->step.scratch, "%s No job was changed.", reason);
    execution_abandon(s, x, (struct api_release_failure){ .job = j->key, .reason = text, .details = details });
    return false;
}

bool job_is_unchanged(struct sched *s, const struct api_deploy_request *wanted)
{
    struct api_stored_job_version version = version_of_request(wanted);
    struct api_job_configuration present = record_job(s, record_load(s, wanted->description->key, &s->step.scratch));
    return job_is_live(s, wanted->description->key) && version_matches(&version, &present);
}

/* ---------------- a release ---------------- */

/* Whether it is a running service whose change, such as a new route, restarts nothing. */
static bool keeps_its_tasks(struct sched *s, const struct api_task_config *wanted)
{
    const struct api_task_config *present = record_job(s, record_load(s, wanted->job, &s->step.scratch)).task_config;
    return wanted->is_service && present && job_is_live(s, wanted->job) && jobspec_changes_in_place(present, wanted);
}

/* Whether the file replaces the tasks of a job that has this image. A batch job runs in each release, so it is
 * compared with the application's release. */
static bool changes_user_of(struct sched *s, const struct api_release *r, struct str name)
{
    const struct api_release_request *request = request_find(s, r->application, r->number);
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_job_configuration *wanted = job->description;
        if (!str_eq(image_name(wanted->task_config), name) || job_is_unchanged(s, job)) continue;
        if (keeps_its_tasks(s, wanted->task_config)) continue;
        const struct api_deploy_request *before =
            request_job(request_find(s, r->application, r->replaces), wanted->key);
        if (!job_is_batch(wanted) || !before) return true;
        if (thrift_compare(&api_task_config_desc, before->description->task_config, wanted->task_config) != 0)
            return true;
    }
    return false;
}

/* The job of the application's release whose image a release without `force` keeps for the name; NULL: none. */
static const struct api_release_job *find_resolved(struct sched *s, const struct api_release *r, struct str name)
{
    const struct api_stored_release *current = release_find(s, r->application, r->replaces);
    const struct api_release_request *request = request_find(s, r->application, r->replaces);
    for (uint32_t i = 0; current && i < current->info->n_jobs; i++) {
        const struct api_release_job *j = &current->info->jobs[i];
        const struct api_deploy_request *job = request_job(request, j->key);
        if (!job || !j->image_id.n || !str_eq(image_name(job->description->task_config), name)) continue;
        const struct api_resolved_image *stored = job_image(s, j->key, &s->step.scratch);
        if (stored && str_eq(stored->lost_id, j->image_id)) return NULL;

        /* In a cluster, agents pull by digest, so the tag on any one of them may be out of date. */
        bool has_run = job_running_image_id(s, j->key, &s->step.scratch).n > 0;
        if (j->image_digest.n && has_run && !job_is_on_one_server(s, j->key)) return j;

        /* A migration stays with the code that its services go on running. */
        if (!job_is_batch(job->description) && str_eq(image_at_present(s, j->key).id, j->image_id))
            return changes_user_of(s, r, name) ? NULL : j;
    }
    return NULL;
}

/* A service with data whose code `force` leaves running, unless another service of the file gets the name's newest
 * image. NULL: there is none. */
static const struct api_job_key *find_unmoved_service(struct sched *s, const struct api_release *r, struct str name)
{
    const struct api_release_request *request = request_find(s, r->application, r->number);
    const struct api_job_key *found = NULL;
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_task_config *task = job->description->task_config;
        if (!task->is_service || !str_eq(image_name(task), name)) continue;
        if (!job_is_unchanged(s, job) && !keeps_its_tasks(s, task)) return NULL;
        if (job_is_restarted_by_force(s, job->description)) return NULL;
        if (image_at_present(s, task->job).id.n) found = task->job;
    }
    return found;
}

static bool has_pulled(const struct execution *x, struct str name)
{
    for (const struct image_answer *known = x->images.answers; known; known = known->next)
        if (known->mode == PULL_ALWAYS && str_eq(known->image, name)) return true;
    return false;
}

static bool resolve(struct sched *s, struct execution *x, struct api_release_job *j,
                    const struct api_deploy_request *wanted, bool is_forced)
{
    const struct api_task_config *task = wanted->description->task_config;
    bool is_restarted = wanted->description->cron_schedule.p || job_is_restarted_by_force(s, wanted->description);
    if (job_is_unchanged(s, wanted) && !(is_forced && is_restarted)) {
        if (is_forced && task->is_service && task_data_mb(task))
            j->image_remark = STR("keeps its image, because it has data; " FOR_A_NEWER_IMAGE);
        return true;
    }

    bool follows_tag = task_always_pulls(s, task);
    const struct api_release_job *known =
        is_forced || follows_tag ? NULL : find_resolved(s, x->release, image_name(task));
    if (known) {
        image_note(x, j, (struct api_resolved_image){ .id = known->image_id, .digest = known->image_digest });
        return true;
    }

    /* Look first, because `force` must not replace an image that was built or loaded. */
    const struct pull_result *own = follows_tag ? NULL : ask(s, x, task, (struct launch_image){ 0 }, PULL_IF_MISSING);
    if (!follows_tag && !own) return false;
    bool pulls = follows_tag || (is_forced && is_pulled_by_force(s, task) && own->state != PULL_FAILED);
    if (pulls && own && own->is_local) {
        j->image_remark = STR("keeps the image that the agent has, which did not come from its registry");
        pulls = false;
    }

    /* No pull may take a migration or a cron job ahead of the code that goes on running. With an image that was built,
     * `job restart` lets that catch up. */
    bool could_lead = is_forced && !follows_tag && !task->is_service && !own->is_local;
    const struct api_job_key *unmoved = could_lead ? find_unmoved_service(s, x->release, image_name(task)) : NULL;
    if (unmoved) {
        image_note(x, j, image_at_present(s, unmoved));
        j->image_remark = arena_strf(&x->op.arena, "has the image that job %.*s keeps", STR_ARG(unmoved->name));
        return true;
    }

    bool is_held_back = is_forced && names_registry(image_name(task)) && !is_pulled_by_force(s, task);
    if (is_held_back && own && own->state == PULL_DONE && !has_pulled(x, image_name(task)) && job_is_live(s, j->key))
        j->image_remark = STR("gets the image that the agent has, because it has data; " FOR_A_NEWER_IMAGE);
    const struct pull_result *result = pulls ? ask(s, x, task, (struct launch_image){ 0 }, PULL_ALWAYS) : own;
    if (!result) return false;

    if (result->state == PULL_FAILED && !wanted->even_if_blocked) {
        struct str details = result->failure;
        if (is_forced)
            details = arena_strf(&s->step.scratch,
                                 "With --even-if-blocked, the release takes the image that the agent has. %.*s",
                                 STR_ARG(details));
        return fail(s, x, j, "Its image could not be pulled.", details);
    }
    if (result->state == PULL_FAILED && own && own->state == PULL_DONE) {
        j->image_remark = STR("keeps the image that the agent has, because the pull has failed");
        result = own;
    }
    image_note(x, j, result->image);
    return true;
}

bool images_pull_for(struct sched *s, const struct execution *x, const struct task *t)
{
    const struct api_job_key *key = task_job(t), *app = x->release->application;
    if (!str_eq(key->role, app->role) || !str_eq(key->environment, app->environment)) return false;
    if (execution_is_turned_back(x) || !request_find(s, app, x->release->number)->force) return false;

    /* This matters only for a launch by name, as in a cluster whose agents do not tell digests. */
    const struct api_release_job *j = release_job(x->release, key);
    if (!j || j->state != API_RELEASE_JOB_STATE_IN_PROGRESS || j->image_remark.n) return false;
    return is_pulled_by_force(s, t->config->api);
}

/* ---------------- a revert ---------------- */

static bool check_old_image(struct sched *s, struct execution *x, struct api_release_job *j,
                            const struct api_deploy_request *wanted)
{
    const struct api_task_config *task = wanted->description->task_config;
    struct api_resolved_image present = image_at_present(s, j->key),
                              target = { .id = j->image_id, .digest = j->image_digest };

    if (job_is_unchanged(s, wanted) && (!target.id.n || str_eq(present.id, target.id))) {
        /* The tasks of a job with `pull: always` go on following its tag. */
        bool follows_tag = task_always_pulls(s, task) && !job_image(s, j->key, &s->step.scratch);
        if (follows_tag || present.digest.n) image_note(x, j, follows_tag ? (struct api_resolved_image){ 0 } : present);
        return true;
    }

    /* A newer image may have converted the files, and the user has not been asked about this job. */
    if (job_is_unchanged(s, wanted) && task->is_service && job_has_data(s, j->key)) {
        if (present.id.n)
            execution_mark(s, x, j, API_RELEASE_JOB_STATE_KEPT, "keeps its newer image, because it has data");
        return true;
    }

    struct launch_image exact =
        image_locate(image_name(task), &target, job_is_on_one_server(s, j->key), &s->step.scratch);
    if (!exact.reference.p || task_always_pulls(s, task)) {
        const struct pull_result *tag =
            ask(s, x, task, (struct launch_image){ 0 }, task_always_pulls(s, task) ? PULL_ALWAYS : PULL_IF_MISSING);
        if (!tag) return false;

        bool is_right = !target.id.n || !tag->image.id.n || str_eq(tag->image.id, target.id);
        bool needs_restart = task->is_service && job_is_unchanged(s, wanted) && present.id.n;

        /* The instances show that the tag has moved on their agents, whatever this one says. */
        if (needs_restart && !tag->is_one_server) is_right = false;
        if (tag->state != PULL_FAILED && is_right) {
            if (task_always_pulls(s, task) && !needs_restart) image_note(x, j, (struct api_resolved_image){ 0 });
            return true;
        }
        exact = image_locate(image_name(task), &target, tag->is_one_server, &s->step.scratch);
        if (!exact.reference.p && tag->state == PULL_FAILED && !wanted->even_if_blocked)
            return fail(s, x, j, "Its image is gone, or cannot be pulled.", tag->failure);
    }

    const struct pull_result *result = exact.reference.p ? ask(s, x, task, exact, PULL_IF_MISSING) : NULL;
    if (exact.reference.p && (!result || result->state != PULL_FAILED)) return result != NULL;

    if (wanted->even_if_blocked) {
        j->image_remark = STR("gets the image of its tag, because the earlier one is not available");
        image_note(x, j, (struct api_resolved_image){ 0 });
        return true;
    }
    struct str details = arena_strf(
        &s->step.scratch, "Release %d ran %.*s as %.*s. Build that code again, and release it with a new tag. %.*s",
        x->release->reverts_to, STR_ARG(image_name(task)), STR_ARG(target.id),
        STR_ARG(result ? result->failure : STR("")));
    if (!result)
        return fail(s, x, j, "Its tag names another image now, and no digest of the earlier one is known.",
                    str_trim(details));
    return fail(s, x, j,
                pull_failure_is_final(result->failure) ? "Its image is gone."
                                                       : "Its image is gone, or cannot be pulled.",
                details);
}

/* ---------------- the step ---------------- */

/* The change of another job has given a batch job the tag's image, while a service goes on running its own. */
static void note_split(struct sched *s, struct execution *x, struct api_release_job *run)
{
    const struct api_release *r = x->release;
    const struct api_release_request *request = request_find(s, r->application, r->number);
    const struct api_deploy_request *own = request_job(request, run->key);
    if (run->action != API_RELEASE_ACTION_RUN || !own || !run->image_id.n || request->force) return;

    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs && !run->image_remark.n; j++) {
        const struct api_deploy_request *other =
            j->action == API_RELEASE_ACTION_NONE ? request_job(request, j->key) : NULL;
        if (!other || !str_eq(image_name(other->description->task_config), image_name(own->description->task_config)))
            continue;
        struct str id = image_at_present(s, j->key).id;
        if (id.n && !str_eq(id, run->image_id))
            run->image_remark = arena_strf(&x->op.arena, "has a newer image than job %.*s; --force updates that too",
                                           STR_ARG(j->key->name));
    }
}

bool images_check(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    if (execution_is_turned_back(x) || execution_has_begun(x)) return true;

    for (; x->images.n_checked < r->n_jobs; x->images.n_checked++) {
        struct api_release_job *j = &r->jobs[x->images.n_checked];
        const struct api_release_request *request = request_find(s, r->application, r->number);
        const struct api_deploy_request *wanted = request_job(request, j->key);
        if (!wanted || j->state != API_RELEASE_JOB_STATE_WAITING) continue;

        /* The Mesos containerizer tells no ids. Its images are pulled before each stop: core/gate/images.c. */
        if (!image_is_for_docker(wanted->description->task_config)) continue;
        if (!execution_take_turn(s, x)) return false;
        if (!(r->reverts_to ? check_old_image(s, x, j, wanted) : resolve(s, x, j, wanted, request->force)))
            return false;
        note_split(s, x, j);
    }
    return true;
}
