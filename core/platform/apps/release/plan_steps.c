#include "core/platform/apps/release/plan_steps.h"

#include "core/deploy/requests.h"
#include "core/jobs/data_warnings.h"
#include "core/launch/plan.h"
#include "core/operation/migrations.h"
#include "core/platform/apps/release/release_impl.h"
#include "core/platform/apps/release/tags.h"
#include "core/record/facts.h"
#include "core/platform/network/routes/routes.h"
#include "core/record/images.h"
#include "core/store/secret_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/release_marks.h"

/* ---------------- jobs ---------------- */

void plan_compare_job(struct sched *s, struct api_release_job *j, const struct api_deploy_request *ahead,
                      const struct api_deploy_request *wanted, struct arena *a)
{
    struct arena *scratch = &s->step.scratch;
    const struct api_job_record *r = record_load(s, j->key, scratch);
    struct api_job_configuration job = record_job(s, r);
    if (ahead || !job.task_config) {
        requests_compare(j, ahead, wanted, a);
        return;
    }

    const struct api_stored_job_version *version = store_job_version(s->store, j->key, r->release);
    struct api_deploy_request present = version ? request_of_version(version, scratch) : *wanted;
    job = job_without_marks(&job, scratch);

    /* The record counts no completed instance of a batch job, and only the agents of a job with one for each. */
    if (version && (r->kind == API_JOB_KIND_BATCH || r->per_agent)) job.instance_count = version->job->instance_count;
    present.description = &job;
    requests_compare(j, &present, wanted, a);
}

/* Whether both configs run the same program, whatever their resources are. */
static bool has_same_program(const struct api_task_config *a, const struct api_task_config *b)
{
    struct api_task_config x = { .container = a->container, .executor_config = a->executor_config };
    struct api_task_config y = { .container = b->container, .executor_config = b->executor_config };
    return thrift_compare(&api_task_config_desc, &x, &y) == 0;
}

bool plan_data_job(struct command *c, struct call_plan *plan, const struct api_task_config *restored, int32_t release,
                   bool gets_other_image)
{
    const struct api_job_key *job = restored->job;
    WARN(c, "job %.*s has data, which its version in release %d must be able to read", STR_ARG(job->name), release);
    data_warn_of_retention(c, restored);
    if (!gets_other_image && has_same_program(job_config(c->s, job), restored)) return false;

    /* A site with data is what the user has asked to revert. */
    plan_add(plan, job_is_database(c->s, job) ? API_PLAN_STEP_KIND_HARM : API_PLAN_STEP_KIND_CHANGE,
             "%s has data, which its version in release %d may be unable to read.", job_key_text(job, c->a).p, release);
    return true;
}

void plan_list_changed_jobs(struct api_release_result *result, const struct api_release_request *request,
                            struct arena *a)
{
    THRIFT_SET(result, changed_jobs, ARENA_ARRAY(a, struct api_deploy_request, request->n_jobs));
    for (uint32_t i = 0; i < request->n_jobs; i++) {
        enum api_release_action action = result->release->jobs[i].action;
        if (action == API_RELEASE_ACTION_NONE || action == API_RELEASE_ACTION_RUN) continue;
        result->changed_jobs[result->n_changed_jobs++] = request->jobs[i];
    }
}

/* The release looks again when it begins, and then also in -secrets_dir. */
static void plan_missing_secrets(struct sched *s, struct call_plan *plan, const struct api_task_config *task)
{
    struct str of_route = routes_missing_secret(s, task, &s->step.scratch);
    if (of_route.p)
        plan_add(plan, API_PLAN_STEP_KIND_WAIT, "%s. The release would fail before its first change.", of_route.p);

    const struct api_job_key *job = task->job;
    struct secret_list named = launch_plan_make(task, &s->step.scratch)->secrets;
    for (uint32_t i = 0; i < named.n; i++) {
        if (store_job_secret(s->store, job, named.v[i].name)) continue;
        plan_add(plan, API_PLAN_STEP_KIND_WAIT, "%.*s needs the secret %.*s/%.*s/%.*s, which is not stored. %s",
                 STR_ARG(job->name), STR_ARG(job->role), STR_ARG(job->environment), STR_ARG(named.v[i].name),
                 s->config.has_secrets_dir ? "Unless -secrets_dir has it, the release fails before its first change."
                                           : "The release would fail before its first change.");
    }
}

/* A sentence on the size and the image that the job gets. */
static const char *describe_shape(struct command *c, const struct release_outlook *o, const struct api_release_job *j,
                                  const struct api_job_configuration *job)
{
    enum { SHOWN_ID_BYTES = sizeof("sha256:") - 1 + 12 };
    int32_t n = o->draft->reverts_to ? size_after_revert(c->s, o->request, job) : job->instance_count;
    const char *size =
        task_is_per_agent(job->task_config) ? "one instance per agent" : command_count(c, (uint32_t)n, "instance");
    struct str image = image_of_process(job->task_config, 0, c->a);
    if (!image.p) return arena_textf(c->a, " It has %s.", size);
    if (!j->image_id.n) return arena_textf(c->a, " It has %s of %.*s.", size, STR_ARG(image));
    return arena_textf(c->a, " It has %s of %.*s (%.*s).", size, STR_ARG(image),
                       STR_ARG(utf8_cut(j->image_id, SHOWN_ID_BYTES)));
}

static void plan_job(struct command *c, struct call_plan *plan, const struct release_outlook *o, uint32_t at)
{
    const struct api_release_job *j = &o->draft->jobs[at];
    const char *name = job_key_text(j->key, c->a).p;
    if (j->action == API_RELEASE_ACTION_STOP) {
        plan_add(plan, API_PLAN_STEP_KIND_STOP, "%s would stop.", name);
        return;
    }
    if (j->action == API_RELEASE_ACTION_NONE || j->state == API_RELEASE_JOB_STATE_KEPT) {
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "%s would stay as it is.", name);
        return;
    }

    const struct api_job_configuration *job = request_job(o->request, j->key)->description;
    const char *shape = plan->is_shown ? describe_shape(c, o, j, job) : "";
    if (j->action == API_RELEASE_ACTION_RUN)
        plan_add(plan, API_PLAN_STEP_KIND_START, "%s would run.%s", name, shape);
    else if (j->action == API_RELEASE_ACTION_CREATE)
        plan_add(plan, API_PLAN_STEP_KIND_START, "%s would start.%s", name, shape);
    else
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "%s would change.%s", name, shape);
    if (plan->is_shown) plan_missing_secrets(c->s, plan, job->task_config);
}

static struct str describe_tag(const struct tag_use *use, const struct api_release_request *request, struct str name,
                               struct arena *a)
{
    /* Only the agent knows whether an image without a stored digest was built there. */
    if (use->rule == TAG_IGNORED && use->rule_if_built != TAG_IGNORED && !use->stored.digest.n)
        return arena_strf(a, "The release keeps the image of %.*s. It looks at the tag only if that is a local build.",
                          STR_ARG(name));
    if (use->rule == TAG_IGNORED)
        return arena_strf(a, "The release keeps the image of %.*s, and does not look at its tag.", STR_ARG(name));

    bool is_taken = use->rule == TAG_TAKEN || (use->rule == TAG_TAKEN_IF_FORCED && request->force);
    return arena_strf(a, "The release looks at the tag %.*s. If that has moved, %s.", STR_ARG(name),
                      is_taken ? "it takes the new image" : "it is refused, because a job with data has it");
}

/* Says for each name of a changed job whether the release looks at its tag. A plan pulls nothing. */
static void plan_tags(struct command *c, struct call_plan *plan, const struct release_outlook *o)
{
    const struct api_release_request *request = o->request;
    const struct api_release_request *before = request_find(c->s, o->draft->application, o->draft->replaces);
    for (uint32_t i = 0; i < request->n_jobs; i++) {
        const struct api_task_config *task = request->jobs[i].description->task_config;
        struct str name = image_name(task);
        uint32_t first = 0;
        while (!str_eq(image_name(request->jobs[first].description->task_config), name) && first < i) first++;
        if (first < i || !image_is_for_docker(task) || image_name_is_exact(name)) continue;

        /* A new name has no image to keep. */
        struct tag_use use = tag_survey(c->s, request, before, name);
        if (!use.is_due || !use.stored.id.n) continue;

        plan_note(c, plan, use.rule == TAG_IGNORED ? API_PLAN_STEP_KIND_KEEP : API_PLAN_STEP_KIND_CHANGE,
                  describe_tag(&use, request, name, c->a));
    }
}

void force_notes_add(struct force_notes *notes, const struct api_job_key *job, bool is_restarted, const char *why_stale,
                     struct arena *a)
{
    if (is_restarted)
        notes->restarted =
            arena_strf(a, "%.*s%s%.*s", STR_ARG(notes->restarted), notes->restarted.n ? ", " : "", STR_ARG(job->name));
    if (why_stale && !notes->stale.p)
        notes->stale =
            arena_strf(a, "%s %s. 'aurora job run --force' makes a release anyway.", job_key_text(job, a).p, why_stale);
}

void plan_force(struct command *c, struct call_plan *plan, const struct force_notes *notes)
{
    if (!notes->restarted.p) return;
    plan_note(c, plan, API_PLAN_STEP_KIND_CHANGE,
              arena_strf(c->a, "--force %s these unchanged services: %s.",
                         plan->is_shown ? "would restart" : "restarts", notes->restarted.p));
}

/* ---------------- work in progress ---------------- */

static void plan_killed_run(struct sched *s, struct call_plan *plan, const struct api_release_job *j)
{
    if (j->state == API_RELEASE_JOB_STATE_IN_PROGRESS) migration_plan_kill(s, plan, j->key);
}

static void plan_active_release(struct command *c, struct call_plan *plan, const struct release_outlook *o)
{
    const struct api_release *active = o->active;
    if (!o->draft->reverts_to) {
        plan_add(plan, API_PLAN_STEP_KIND_CANCEL,
                 "Release %d is in progress. This one follows it, and replaces what that has deployed.",
                 active->number);
        return;
    }

    plan_add(plan, API_PLAN_STEP_KIND_CANCEL, "This ends release %d, which is in progress.", active->number);
    for (const struct api_release_job *j = active->jobs; j < active->jobs + active->n_jobs; j++)
        if (j->action == API_RELEASE_ACTION_RUN) plan_killed_run(c->s, plan, j);
}

static void plan_lock(struct command *c, struct call_plan *plan, const struct release_outlook *o)
{
    const struct api_release *draft = o->draft;
    struct lock_claim claim = { .rank = draft->reverts_to ? LOCK_RECOVERY : LOCK_PLANNED,
                                .scope = o->scope,
                                .key = draft->application,
                                .application = lock_application(draft->application),
                                .since_ms = INT64_MAX };
    lock_plan_harms(c->s, plan, &claim);

    const struct lock_claim *obstacle = lock_obstacle(c->s, &claim);
    if (!obstacle || job_key_eq(obstacle->key, draft->application)) return;

    const char *noun = draft->reverts_to ? "revert" : "release", *work = lock_explain(c->s, obstacle).p;
    if (obstacle->rank < claim.rank)
        plan_note(c, plan, API_PLAN_STEP_KIND_CANCEL, arena_strf(c->a, "The %s ends %s.", noun, work));
    else
        plan_note(c, plan, API_PLAN_STEP_KIND_WAIT, arena_strf(c->a, "The %s waits for the end of %s.", noun, work));
}

void plan_release(struct command *c, struct call_plan *plan, const struct release_outlook *o)
{
    for (uint32_t i = 0; plan_is_needed(plan) && i < o->draft->n_jobs; i++) plan_job(c, plan, o, i);
    if (plan->is_shown && !o->draft->reverts_to) plan_tags(c, plan, o);
    if (o->active) plan_active_release(c, plan, o);
    if (o->queued) {
        command_note(c, arena_textf(c->a, "This %s release %d, which has not begun.",
                                    plan->is_shown ? "would replace" : "replaces", o->queued));
        plan_add(plan, API_PLAN_STEP_KIND_CANCEL, "This replaces release %d, which has not begun.", o->queued);
    }
    plan_lock(c, plan, o);
}

/* ---------------- aborts ---------------- */

void plan_abort(struct call_plan *plan, int32_t ended, int32_t queued, bool drops_queued)
{
    if (queued && drops_queued)
        plan_add(plan, API_PLAN_STEP_KIND_CANCEL, "This drops release %d, which has not begun.", queued);
    else if (queued)
        plan_add(plan, API_PLAN_STEP_KIND_WAIT, "Release %d is queued, and begins afterwards.", queued);

    if (ended) plan_add(plan, API_PLAN_STEP_KIND_CANCEL, "This ends release %d, and rolls it back.", ended);
}

void plan_rollback_of_job(struct sched *s, struct call_plan *plan, const struct api_release_job *j,
                          const char *why_kept)
{
    if (j->action == API_RELEASE_ACTION_RUN) {
        plan_killed_run(s, plan, j);
        return;
    }
    bool is_changed = j->state == API_RELEASE_JOB_STATE_IN_PROGRESS || j->state == API_RELEASE_JOB_STATE_DONE;
    if (j->action == API_RELEASE_ACTION_NONE || !is_changed) return;

    /* These steps follow the release's progress, so a consent does not cover them. */
    const char *name = job_key_text(j->key, plan->arena).p;
    if (why_kept)
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "%s %s.", name, why_kept);
    else if (j->previous_instances || j->previous_version)
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "%s returns to its earlier version.", name);
    else
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "%s is stopped, since the release has added it.", name);
}
