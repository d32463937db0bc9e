/* Before a release changes anything, it decides which image each name stands for (tags.h), and has an agent fetch that.
 * The image becomes a part of each job's config: core/thrift/release_marks.h. A revert fetches its target's images. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobs/image_volumes.h"
#include "core/platform/apps/release/tags.h"
#include "core/record/images.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_data.h"

#include <assert.h>

/* What an agent has said of a name or a reference. */
struct image_answer {
    struct str image;
    enum pull_mode mode;
    struct pull_result result;
    const struct image_answer *next;
};

/* tag_survey() of a name, as of the first job that has it. */
struct known_tag {
    struct str name;
    struct tag_use use;
    const struct known_tag *next;
};

/* One job of the release, with the arguments that all functions here need. */
struct subject {
    struct sched *s;
    struct preflight *f;
    struct api_release_job *j;
    const struct api_deploy_request *wanted;
    const struct api_task_config *task;
};

static void note_image(const struct subject *u, struct api_resolved_image image)
{
    u->j->image_id = arena_str(&u->f->host->op.arena, image.id);
    u->j->image_digest = arena_str(&u->f->host->op.arena, image.digest);
    u->f->host->is_changed = true;
}

/* `instead` says what --even-if-blocked takes. */
static enum step_result refuse(const struct subject *u, const char *reason, const char *instead, struct str details)
{
    struct str advice =
        arena_strf(&u->s->step.scratch, "%.*s (--even-if-blocked takes %s.)", STR_ARG(details), instead);
    return preflight_refuse(u->s, u->f, u->j, reason, str_trim(advice));
}

/* ---------------- asking an agent ---------------- */

/* Jobs share the answers, so that each name is resolved once. NULL while the answer is awaited. */
static const struct pull_result *ask(const struct subject *u, struct launch_image image, enum pull_mode mode)
{
    struct preflight *f = u->f;
    struct pull_request request = { .job = u->task,
                                    .name = image_of_process(u->task, 0, &u->s->step.scratch),
                                    .image = image,
                                    .mode = mode,
                                    .since_ms = f->since_ms,
                                    .keeps_image = true };
    struct str asked = image.reference.p ? image.reference : request.name;
    for (const struct image_answer *known = f->answers; known; known = known->next)
        if (str_eq(known->image, asked) && known->mode == mode) return &known->result;

    struct pull_result result = pull_ask(u->s, &request);
    if (result.state == PULL_UNDER_WAY) {
        (void)operation_wait(&f->host->op, "%.*s: Its image is being pulled.", STR_ARG(u->j->key->name));
        return NULL;
    }

    struct arena *a = &f->host->op.arena;
    struct image_answer *answer = ARENA_NEW(a, struct image_answer);
    *answer = (struct image_answer){ arena_str(a, asked), mode, result, f->answers };
    answer->result.image = *(struct api_resolved_image *)thrift_clone(&api_resolved_image_desc, &result.image, a);
    answer->result.volumes = arena_str(a, result.volumes);
    answer->result.failure = arena_str(a, result.failure);
    f->answers = answer;
    return &answer->result;
}

static const struct pull_result *ask_for_name(const struct subject *u, enum pull_mode mode)
{
    return ask(u, (struct launch_image){ 0 }, mode);
}

static struct launch_image locate(const struct subject *u, struct api_resolved_image image)
{
    return image_locate(image_name(u->task), &image, job_is_on_one_server(u->s, u->j->key), &u->s->step.scratch);
}

/* ---------------- the tag's image ---------------- */

bool images_pull_for(struct sched *s, const struct execution *x, const struct task *t)
{
    const struct api_job_key *key = task_job(t), *app = x->release->application;
    if (!job_keys_share_environment(key, app)) return false;
    if (execution_direction(x) != DIRECTION_FORWARD || !execution_request(s, x)->force) return false;

    /* Where agents do not tell which image they have, each launch of a forced release pulls the tag. */
    const struct api_release_job *j = release_job(x->release, key);
    if (!j || j->state != API_RELEASE_JOB_STATE_IN_PROGRESS || j->image_id.n || j->image_remark.n) return false;
    struct str name = image_name(t->config->api);
    enum tag_rule rule = tag_rule_of(s, execution_request(s, x), name);
    return image_names_registry(name) && (rule == TAG_TAKEN || rule == TAG_TAKEN_IF_FORCED);
}

static enum step_result take_agents_image(const struct subject *u, const char *remark)
{
    const struct pull_result *own = ask_for_name(u, PULL_IF_MISSING);
    if (!own) return STEP_WAITING;
    if (own->state == PULL_FAILED && !u->wanted->even_if_blocked)
        return refuse(u, "Its image could not be pulled.", "its name as it is", own->failure);
    note_image(u, own->image);
    u->j->image_remark = str_c(remark);
    return STEP_DONE;
}

/* Asks the registry if the stored image came from one, and else the agent. */
static enum step_result take_tag(const struct subject *u, struct api_resolved_image stored)
{
    struct str name = image_name(u->task);
    bool asks_registry = task_always_pulls(u->s, u->task) || (stored.digest.n && !image_name_is_exact(name));
    const struct pull_result *tag = ask_for_name(u, asks_registry ? PULL_ALWAYS : PULL_IF_MISSING);

    /* The agent's image may be an earlier one of the tag, unless it was built or loaded there. */
    bool may_be_stale = tag && tag->state == PULL_DONE && !tag->is_local && !image_name_is_exact(name);
    if (may_be_stale && !asks_registry && (tag->image.digest.n || preflight_request(u->s, u->f)->force)) {
        if (tag->image.digest.n || image_names_registry(name))
            tag = ask_for_name(u, PULL_ALWAYS);
        else if (!u->wanted->even_if_blocked)
            return refuse(u, "Its agent does not say where its image is from. For Docker Hub, write docker.io/.",
                          "the image that the agent has", STR(""));
    }
    if (!tag) return STEP_WAITING;

    /* A new name needs no answer: its first task pulls it. */
    bool has_failed = tag->state == PULL_FAILED || (tag->state == PULL_UNANSWERED && stored.id.n);
    if (!has_failed) {
        note_image(u, tag->image);
        return STEP_DONE;
    }
    const char *reason = tag->state == PULL_FAILED ? "Its image could not be pulled." : "No agent has room for a pull.";
    if (!u->wanted->even_if_blocked) return refuse(u, reason, "the image that the agent has", tag->failure);
    return take_agents_image(u, "has the image of the agent, because the pull has failed");
}

/* ---------------- the stored image ---------------- */

static bool runs_image(struct sched *s, const struct api_job_key *key, struct str id)
{
    const struct job *job = store_job(s->store, key);
    return job && job_running_healthy(job) && str_eq(job_running_image_id(s, key, &s->step.scratch), id);
}

/* Makes sure that the job can get this image. */
static enum step_result take_stored(const struct subject *u, struct api_resolved_image image)
{
    assert(image.id.n);
    note_image(u, image);
    if (runs_image(u->s, u->j->key, image.id)) return STEP_DONE;

    /* In a cluster, an image without a digest can be had only by its name. */
    struct launch_image exact = locate(u, image);
    const struct pull_result *result = ask(u, exact, PULL_IF_MISSING);
    if (!result) return STEP_WAITING;

    bool has_moved = !exact.reference.p && result->image.id.n && !str_eq(result->image.id, image.id);
    if (result->state != PULL_FAILED && !has_moved) return STEP_DONE;
    if (u->wanted->even_if_blocked)
        return take_agents_image(u, "has the image of its tag, because the stored one is gone");
    return refuse(u,
                  has_moved ? "Its tag names another image now, and no digest of the stored one is known."
                            : "Its stored image is gone, or cannot be pulled.",
                  "the image of its tag", result->failure);
}

/* ---------------- the rule ---------------- */

static const struct tag_use *survey(const struct subject *u)
{
    struct preflight *f = u->f;
    struct str name = image_name(u->task);
    for (const struct known_tag *known = f->tags; known; known = known->next)
        if (str_eq(known->name, name)) return &known->use;

    struct arena *a = &f->host->op.arena;
    const struct api_release_request *before = request_find(u->s, f->release->application, f->release->replaces);
    struct tag_use use = tag_survey(u->s, preflight_request(u->s, f), before, name);
    use.stored = *(struct api_resolved_image *)thrift_clone(&api_resolved_image_desc, &use.stored, a);
    if (use.untold) use.untold = thrift_clone(&api_job_key_desc, use.untold, a);

    struct known_tag *known = ARENA_NEW(a, struct known_tag);
    *known = (struct known_tag){ arena_str(a, name), use, f->tags };
    f->tags = known;
    return &known->use;
}

/* A name of Docker Hub's library may also be that of a local build. Without a stored digest, the agent tells. */
static enum step_result choose_rule(const struct subject *u, const struct tag_use *use, enum tag_rule *ret)
{
    *ret = use->rule;
    if (use->rule == use->rule_if_built || !use->stored.id.n || use->stored.digest.n) return STEP_DONE;

    const struct pull_result *own = ask_for_name(u, PULL_IF_MISSING);
    if (!own) return STEP_WAITING;
    if (own->is_local) *ret = use->rule_if_built;
    return STEP_DONE;
}

static enum step_result refuse_moved_tag(const struct subject *u, const struct tag_use *use, enum tag_rule rule)
{
    assert(use->untold);
    struct arena *a = &u->s->step.scratch;
    struct str name = image_name(u->task), job = use->untold->name;
    const char *reason = "Its tag names another image now, and a job with data has that name.";
    struct str advice =
        arena_strf(a,
                   "%.*s has moved. Give %.*s \"pull: release\" to take each new image, or \"pull: once\" to keep "
                   "the present one. That holds for all jobs with the name, so those with data must agree.%s",
                   STR_ARG(name), STR_ARG(job), rule == TAG_TAKEN_IF_FORCED ? " --force takes it this time." : "");
    return preflight_refuse(u->s, u->f, u->j, reason, advice);
}

/* For a name whose image is known. `kept` is what the job has unless the tag has moved. */
static enum step_result look_at_tag(const struct subject *u, const struct tag_use *use, enum tag_rule rule,
                                    struct api_resolved_image kept)
{
    struct api_release_job *j = u->j;
    enum step_result result = take_tag(u, use->stored);
    if (result != STEP_DONE) return result;

    bool has_moved = j->image_id.n && !str_eq(j->image_id, kept.id);
    if (rule == TAG_TAKEN || (rule == TAG_TAKEN_IF_FORCED && preflight_request(u->s, u->f)->force)) {
        if (has_moved && !j->image_remark.n) THRIFT_SET(j, has_moved_tag, true);
        return STEP_DONE;
    }

    /* With --even-if-blocked, a failed pull leaves the stored image. */
    if (has_moved && !j->image_remark.n) return refuse_moved_tag(u, use, rule);
    j->image_remark = (struct str){ 0 };
    return take_stored(u, kept);
}

static enum step_result resolve(const struct subject *u)
{
    struct api_resolved_image own = tag_stored_image(u->s, u->j->key, image_name(u->task));

    /* Each launch of such a job pulls. The release only notes the image, for a revert. */
    if (task_always_pulls(u->s, u->task)) {
        if (preflight_request(u->s, u->f)->force || !job_is_unchanged(u->s, u->wanted))
            return take_tag(u, (struct api_resolved_image){ 0 });
        note_image(u, own);
        return STEP_DONE;
    }

    const struct tag_use *use = survey(u);
    enum tag_rule rule = TAG_IGNORED;
    if (use->is_due && choose_rule(u, use, &rule) == STEP_WAITING) return STEP_WAITING;

    /* Without a stored image there is nothing to compare. A job that may not follow its tag keeps what it runs. */
    if (!use->stored.id.n) {
        bool must_stay = use->is_in_service && (rule == TAG_IGNORED || rule == TAG_REFUSED);
        return use->is_due && !must_stay ? take_tag(u, use->stored) : STEP_DONE;
    }

    /* Two databases with one name may have got different images from release 0.10. */
    struct api_resolved_image kept = own.id.n && task_data_mb(u->task) ? own : use->stored;
    return rule == TAG_IGNORED ? take_stored(u, kept) : look_at_tag(u, use, rule, kept);
}

static enum step_result resolve_for_revert(const struct subject *u)
{
    struct api_resolved_image target = { .id = u->j->image_id, .digest = u->j->image_digest };
    if (target.id.n) return take_stored(u, target);

    /* The target has not known its image, so the job keeps that of its name. */
    struct api_resolved_image own = tag_stored_image(u->s, u->j->key, image_name(u->task));
    if (own.id.n) return take_stored(u, own);
    return job_is_unchanged(u->s, u->wanted) ? STEP_DONE : take_agents_image(u, NULL);
}

/* ---------------- the image's VOLUMEs ---------------- */

/* The pull of the image that the job will get. NULL while it is awaited. */
static const struct pull_result *pull_of_job(const struct subject *u)
{
    const struct api_release_job *j = u->j;
    for (const struct image_answer *known = u->f->answers; known && j->image_id.n; known = known->next)
        if (str_eq(known->result.image.id, j->image_id)) return &known->result;
    return ask(u, locate(u, (struct api_resolved_image){ .id = j->image_id, .digest = j->image_digest }),
               PULL_IF_MISSING);
}

static enum step_result check_volumes(const struct subject *u)
{
    enum image_change change = job_gets_other_image(u->s, u->j) ? IMAGE_HAS_MOVED : IMAGE_BY_NAME;
    if (!image_volumes_need_check(u->s, u->task, change)) return STEP_DONE;

    const struct pull_result *pulled = pull_of_job(u);
    if (!pulled) return STEP_WAITING;
    struct str refusal = image_volumes_refusal(u->s, u->task, change, pulled->volumes);
    if (!refusal.p) return STEP_DONE;
    return preflight_refuse(u->s, u->f, u->j, "Its file does not name each VOLUME of its image.", refusal);
}

/* ---------------- one job ---------------- */

enum step_result images_check(struct sched *s, struct preflight *f, struct api_release_job *j)
{
    const struct api_deploy_request *wanted = request_job(preflight_request(s, f), j->key);
    if (!wanted || j->state != API_RELEASE_JOB_STATE_WAITING) return STEP_DONE;

    /* The Mesos containerizer tells no ids. Its images are pulled before each stop: core/replace/images.c. */
    struct subject u = { s, f, j, wanted, wanted->description->task_config };
    bool has_id = image_is_for_docker(u.task);
    if (!has_id && !(task_data_mb(u.task) && image_name(u.task).p)) return STEP_DONE;
    if (!execution_take_turn(s, f->host)) return STEP_WAITING;

    /* What has run before is never refused for a VOLUME. */
    if (f->release->reverts_to) return has_id ? resolve_for_revert(&u) : STEP_DONE;

    enum step_result result = has_id ? resolve(&u) : STEP_DONE;
    if (result == STEP_DONE) result = check_volumes(&u);
    if (result == STEP_DONE && j->action == API_RELEASE_ACTION_NONE && job_gets_other_image(s, j))
        j->action = wanted->description->cron_schedule.p ? API_RELEASE_ACTION_SCHEDULE : API_RELEASE_ACTION_UPDATE;
    return result;
}

bool job_gets_other_image(struct sched *s, const struct api_release_job *j)
{
    struct str present = j->image_id.n ? job_present_image(s, j->key, &s->step.scratch).id : (struct str){ 0 };
    return present.n && !str_eq(present, j->image_id);
}
