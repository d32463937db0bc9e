/* Before a release changes anything, it decides which image each name stands for, and has an agent fetch that. The
 * image becomes a part of each job's config: core/thrift/release_marks.h. A revert fetches its target's images. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobs/image_volumes.h"
#include "core/replace/pulls.h"
#include "core/launch/plan.h"
#include "core/record/images.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_routes.h"

/* What the jobs of a file say about one name. */
struct image_use {
    struct str name;
    bool has_data, has_change, is_of_database;
    bool is_in_service;               /* a service or a cron job has the name now */
    struct api_resolved_image stored; /* without an id, the name is new, or its image is unknown */
    const struct image_use *next;
};

bool task_always_pulls(struct sched *s, const struct api_task_config *task)
{
    return launch_plan_make(task, &s->step.scratch)->always_pulls;
}

/* Whether a job with `data` has the name, and none with `routes`. No job may then take the tag's later images. */
static bool name_is_of_database(struct sched *s, const struct api_release_request *request, struct str name)
{
    bool has_data = false;
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_task_config *task = job->description->task_config;
        if (!str_eq(image_name(task), name) || task_always_pulls(s, task)) continue;
        if (task_has_routes(task)) return false;
        has_data |= task_data_mb(task) > 0;
    }
    return has_data;
}

static void note_image(struct execution *x, struct api_release_job *j, struct api_resolved_image image)
{
    j->image_id = arena_str(&x->op.arena, image.id);
    j->image_digest = arena_str(&x->op.arena, image.digest);
    x->is_changed = true;
}

/* It has no id if the job has another name, or its image is unknown. */
static struct api_resolved_image present_image(struct sched *s, const struct api_job_key *key, struct str name)
{
    const struct api_task_config *present = job_config(s, key);
    if (!present || !str_eq(image_name(present), name)) return (struct api_resolved_image){ 0 };

    /* A job that a failed release has added, and stopped again, must not keep that release's image. */
    const struct api_job_record *r = record_load(s, key, &s->step.scratch);
    const struct api_stored_job_version *v = store_job_version(s->store, key, r->release);
    if (r->goal == API_JOB_GOAL_STOPPED && v && version_is_bad(r, v)) return (struct api_resolved_image){ 0 };
    return job_present_image(s, key, &s->step.scratch);
}

/* ---------------- asking an agent ---------------- */

/* Jobs share the answers, so that each name is resolved once. NULL while the answer is awaited. */
static const struct pull_result *ask(struct sched *s, struct execution *x, const struct api_task_config *job,
                                     struct launch_image image, enum pull_mode mode)
{
    struct pull_request request = {
        job, image_of_process(job, 0, &s->step.scratch), image, mode, .since_ms = x->op.began_ms, .keeps_image = true
    };
    struct str asked = image.reference.p ? image.reference : request.name;
    for (const struct image_answer *known = x->images.answers; known; known = known->next)
        if (str_eq(known->image, asked) && known->mode == mode) return &known->result;

    struct pull_result result = pull_ask(s, &request);
    if (result.state == PULL_UNDER_WAY) {
        struct str why = arena_strf(&s->step.scratch, "%.*s: Its image is being pulled.", STR_ARG(job->job->name));
        (void)operation_wait(&x->op, "%s", why.p);
        return NULL;
    }

    struct arena *a = &x->op.arena;
    struct image_answer *answer = ARENA_NEW(a, struct image_answer);
    *answer = (struct image_answer){ arena_str(a, asked), mode, result, x->images.answers };
    answer->result.image = *(struct api_resolved_image *)thrift_clone(&api_resolved_image_desc, &result.image, a);
    answer->result.volumes = arena_str(a, result.volumes);
    answer->result.failure = arena_str(a, result.failure);
    x->images.answers = answer;
    return &answer->result;
}

/* Ends the release, which has changed nothing. `instead` says what --even-if-blocked takes. Returns false. */
static bool fail(struct sched *s, struct execution *x, const struct api_release_job *j, const char *reason,
                 const char *instead, struct str details)
{
    struct arena *a = &s->step.scratch;
    struct api_release_failure failure = { .job = j->key, .reason = arena_strf(a, "%s No job was changed.", reason) };
    failure.details = str_trim(arena_strf(a, "%.*s (--even-if-blocked takes %s.)", STR_ARG(details), instead));
    execution_abandon(s, x, failure);
    return false;
}

/* ---------------- the tag's image ---------------- */

/* Any other name may be that of an image which was built on the agent. A pull would fail, or bring a stranger's. */
static bool names_registry(struct str image)
{
    const char *slash = image.p ? memchr(image.p, '/', image.n) : NULL;
    size_t n = slash ? (size_t)(slash - image.p) : 0;
    return n && (memchr(image.p, '.', n) || memchr(image.p, ':', n));
}

bool images_pull_for(struct sched *s, const struct execution *x, const struct task *t)
{
    const struct api_job_key *key = task_job(t), *app = x->release->application;
    if (!job_keys_share_environment(key, app)) return false;
    if (execution_is_turned_back(x) || !execution_request(s, x)->force) return false;

    /* Where agents do not tell which image they have, each launch of a forced release pulls the tag. */
    const struct api_release_job *j = release_job(x->release, key);
    if (!j || j->state != API_RELEASE_JOB_STATE_IN_PROGRESS || j->image_id.n || j->image_remark.n) return false;
    struct str name = image_name(t->config->api);
    return names_registry(name) && !name_is_of_database(s, execution_request(s, x), name);
}

static bool take_agents_image(struct sched *s, struct execution *x, struct api_release_job *j,
                              const struct api_deploy_request *wanted, const char *remark)
{
    const struct pull_result *own =
        ask(s, x, wanted->description->task_config, (struct launch_image){ 0 }, PULL_IF_MISSING);
    if (!own) return false;
    if (own->state == PULL_FAILED && !wanted->even_if_blocked)
        return fail(s, x, j, "Its image could not be pulled.", "its name as it is", own->failure);
    note_image(x, j, own->image);
    j->image_remark = str_c(remark);
    return true;
}

/* Asks the registry if the stored image came from one, and else the agent. */
static bool take_tag(struct sched *s, struct execution *x, struct api_release_job *j,
                     const struct api_deploy_request *wanted, struct api_resolved_image stored)
{
    const struct api_task_config *task = wanted->description->task_config;
    struct str name = image_name(task);
    bool asks_registry = task_always_pulls(s, task) || (stored.digest.n && !image_name_is_exact(name));
    const struct pull_result *tag =
        ask(s, x, task, (struct launch_image){ 0 }, asks_registry ? PULL_ALWAYS : PULL_IF_MISSING);

    /* The agent's image may be an earlier one of the tag, unless it was built or loaded there. */
    bool may_be_stale = tag && tag->state == PULL_DONE && !tag->is_local && !image_name_is_exact(name);
    if (may_be_stale && !asks_registry && (tag->image.digest.n || execution_request(s, x)->force)) {
        if (tag->image.digest.n || names_registry(name))
            tag = ask(s, x, task, (struct launch_image){ 0 }, PULL_ALWAYS);
        else if (!wanted->even_if_blocked)
            return fail(s, x, j, "Its agent does not say where its image is from. For Docker Hub, write docker.io/.",
                        "the image that the agent has", STR(""));
    }
    if (!tag) return false;

    /* A new name needs no answer: its first task pulls it. */
    bool has_failed = tag->state == PULL_FAILED || (tag->state == PULL_UNANSWERED && stored.id.n);
    if (!has_failed) {
        note_image(x, j, tag->image);
        return true;
    }
    const char *reason = tag->state == PULL_FAILED ? "Its image could not be pulled." : "No agent has room for a pull.";
    if (!wanted->even_if_blocked) return fail(s, x, j, reason, "the image that the agent has", tag->failure);
    return take_agents_image(s, x, j, wanted, "has the image of the agent, because the pull has failed");
}

/* ---------------- the stored image ---------------- */

static bool runs_image(struct sched *s, const struct api_job_key *key, struct str id)
{
    const struct job *job = store_job(s->store, key);
    return job && job_running_healthy(job) && str_eq(job_running_image_id(s, key, &s->step.scratch), id);
}

/* Makes sure that the job can get this image. */
static bool take_stored(struct sched *s, struct execution *x, struct api_release_job *j,
                        const struct api_deploy_request *wanted, struct api_resolved_image image)
{
    const struct api_task_config *task = wanted->description->task_config;
    note_image(x, j, image);
    if (runs_image(s, j->key, image.id)) return true;

    /* In a cluster, an image without a digest can be had only by its name. */
    struct launch_image exact =
        image_locate(image_name(task), &image, job_is_on_one_server(s, j->key), &s->step.scratch);
    const struct pull_result *result = ask(s, x, task, exact, PULL_IF_MISSING);
    if (!result) return false;

    bool has_moved = !exact.reference.p && result->image.id.n && !str_eq(result->image.id, image.id);
    if (result->state != PULL_FAILED && !has_moved) return true;
    if (wanted->even_if_blocked)
        return take_agents_image(s, x, j, wanted, "has the image of its tag, because the stored one is gone");
    return fail(s, x, j,
                has_moved ? "Its tag names another image now, and no digest of the stored one is known."
                          : "Its stored image is gone, or cannot be pulled.",
                "the image of its tag", result->failure);
}

/* ---------------- the rule ---------------- */

static const struct image_use *survey(struct sched *s, struct execution *x, struct str name)
{
    for (const struct image_use *known = x->images.uses; known; known = known->next)
        if (str_eq(known->name, name)) return known;

    const struct api_release *r = x->release;
    const struct api_release_request *request = execution_request(s, x);
    const struct api_release_request *before = request_find(s, r->application, r->replaces);
    struct image_use use = { .name = arena_str(&x->op.arena, name), .next = x->images.uses };
    use.is_of_database = name_is_of_database(s, request, name);
    int best = 0;
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_job_configuration *wanted = job->description;
        if (!str_eq(image_name(wanted->task_config), name) || task_always_pulls(s, wanted->task_config)) continue;
        use.has_data |= task_data_mb(wanted->task_config) > 0;
        use.is_in_service |= job_is_live(s, wanted->key) && str_eq(image_name(job_config(s, wanted->key)), name);

        /* A batch job runs in each release, so it is compared with the application's release. */
        const struct api_deploy_request *released = request_job(before, wanted->key);
        use.has_change |= job_is_batch(wanted) ? !job_is_as_released(released, wanted) : !job_is_unchanged(s, job);

        /* A job with data says best what the name stands for. The last run of a batch job may be a failed release's. */
        struct api_resolved_image own = present_image(s, wanted->key, name);
        int weight = 1 + job_is_live(s, wanted->key) + 2 * job_has_data(s, wanted->key);
        if (!own.id.n || weight <= best) continue;
        best = weight;
        use.stored = *(struct api_resolved_image *)thrift_clone(&api_resolved_image_desc, &own, &x->op.arena);
    }

    struct image_use *kept = ARENA_COPY(&x->op.arena, &use);
    return x->images.uses = kept;
}

/* The table in docs/reference/releases.md. */
static bool takes_tag(const struct image_use *use, bool is_forced)
{
    if (!is_forced && !use->has_change) return false;

    /* A database also keeps an image that its agent does not tell. */
    if (use->is_of_database) return !use->stored.id.n && !use->is_in_service;
    return is_forced || !use->has_data || !use->stored.id.n;
}

static bool resolve(struct sched *s, struct execution *x, struct api_release_job *j,
                    const struct api_deploy_request *wanted)
{
    const struct api_task_config *task = wanted->description->task_config;
    struct api_resolved_image own = present_image(s, j->key, image_name(task));
    bool is_forced = execution_request(s, x)->force;

    /* Each launch of such a job pulls. The release only notes the image, for a revert. */
    if (task_always_pulls(s, task)) {
        if (is_forced || !job_is_unchanged(s, wanted))
            return take_tag(s, x, j, wanted, (struct api_resolved_image){ 0 });
        note_image(x, j, own);
        return true;
    }

    const struct image_use *use = survey(s, x, image_name(task));
    if (takes_tag(use, is_forced)) return take_tag(s, x, j, wanted, use->stored);
    if (!use->stored.id.n) return true;

    /* Two databases with one name may have got different images from release 0.10. */
    return take_stored(s, x, j, wanted, own.id.n && task_data_mb(task) ? own : use->stored);
}

static bool resolve_for_revert(struct sched *s, struct execution *x, struct api_release_job *j,
                               const struct api_deploy_request *wanted)
{
    struct api_resolved_image target = { .id = j->image_id, .digest = j->image_digest };
    if (target.id.n) return take_stored(s, x, j, wanted, target);

    /* The target has not known its image, so the job keeps that of its name. */
    struct api_resolved_image own = present_image(s, j->key, image_name(wanted->description->task_config));
    if (own.id.n) return take_stored(s, x, j, wanted, own);
    return job_is_unchanged(s, wanted) || take_agents_image(s, x, j, wanted, NULL);
}

/* ---------------- the image's VOLUMEs ---------------- */

/* The pull of the image that the job will get. NULL while it is awaited. */
static const struct pull_result *pull_of_job(struct sched *s, struct execution *x, const struct api_release_job *j,
                                             const struct api_task_config *task)
{
    for (const struct image_answer *known = x->images.answers; known && j->image_id.n; known = known->next)
        if (str_eq(known->result.image.id, j->image_id)) return &known->result;

    struct api_resolved_image image = { .id = j->image_id, .digest = j->image_digest };
    bool is_one_server = job_is_on_one_server(s, j->key);
    return ask(s, x, task, image_locate(image_name(task), &image, is_one_server, &s->step.scratch), PULL_IF_MISSING);
}

static bool names_volumes(struct sched *s, struct execution *x, const struct api_release_job *j,
                          const struct api_task_config *task)
{
    enum image_change change = job_gets_other_image(s, j) ? IMAGE_HAS_MOVED : IMAGE_BY_NAME;
    if (!image_volumes_need_check(s, task, change)) return true;

    const struct pull_result *pulled = pull_of_job(s, x, j, task);
    if (!pulled) return false;
    struct str refusal = image_volumes_refusal(s, task, change, pulled->volumes);
    if (!refusal.p) return true;

    struct str reason = STR("Its file does not name each VOLUME of its image. No job was changed.");
    execution_abandon(s, x, (struct api_release_failure){ .job = j->key, .reason = reason, .details = refusal });
    return false;
}

/* ---------------- all jobs ---------------- */

bool images_check(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    for (; x->images.n_checked < r->n_jobs; x->images.n_checked++) {
        struct api_release_job *j = &r->jobs[x->images.n_checked];
        const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
        if (!wanted || j->state != API_RELEASE_JOB_STATE_WAITING) continue;

        /* The Mesos containerizer tells no ids. Its images are pulled before each stop: core/replace/images.c. */
        const struct api_task_config *task = wanted->description->task_config;
        bool has_id = image_is_for_docker(task);
        if (!has_id && !(task_data_mb(task) && image_name(task).p)) continue;
        if (!execution_take_turn(s, x)) return false;
        if (has_id && !(r->reverts_to ? resolve_for_revert(s, x, j, wanted) : resolve(s, x, j, wanted))) return false;
        if (!r->reverts_to && !names_volumes(s, x, j, task)) return false;

        if (j->action == API_RELEASE_ACTION_NONE && job_gets_other_image(s, j))
            j->action = wanted->description->cron_schedule.p ? API_RELEASE_ACTION_SCHEDULE : API_RELEASE_ACTION_UPDATE;
    }
    return true;
}

bool job_gets_other_image(struct sched *s, const struct api_release_job *j)
{
    struct str present = j->image_id.n ? job_present_image(s, j->key, &s->step.scratch).id : (struct str){ 0 };
    return present.n && !str_eq(present, j->image_id);
}
