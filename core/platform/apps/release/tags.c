#include "core/platform/apps/release/tags.h"

#include "core/launch/plan.h"
#include "core/platform/apps/release/release_impl.h"
#include "core/record/images.h"
#include "core/thrift/task_backup.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_routes.h"

bool task_always_pulls(struct sched *s, const struct api_task_config *task)
{
    return launch_plan_make(task, &s->step.scratch)->always_pulls;
}

bool image_names_registry(struct str name)
{
    const char *slash = name.p ? memchr(name.p, '/', name.n) : NULL;
    size_t n = slash ? (size_t)(slash - name.p) : 0;
    return n && (memchr(name.p, '.', n) || memchr(name.p, ':', n));
}

static bool has_name(struct sched *s, const struct api_task_config *task, struct str name)
{
    return str_eq(image_name(task), name) && !task_always_pulls(s, task);
}

/* ---------------- the rule ---------------- */

enum image_origin { ORIGIN_REGISTRY, ORIGIN_BUILD };

/* Whether the job keeps its image without being told: a new version of a stock database may convert its files. */
static bool is_stock_database(struct sched *s, const struct api_task_config *task, enum image_origin origin)
{
    if (!task_data_mb(task) || task_has_routes(task)) return false;

    const struct api_dump_method *dump = task_dump_method(task, &s->step.scratch);
    if (dump && dump->kind != API_DUMP_KIND_COMMANDS) return true;

    struct str repository = image_short_repository(image_name(task));
    return origin == ORIGIN_REGISTRY && !memchr(repository.p, '/', repository.n);
}

/* Sets *ret_untold to a job with data that decides a refusal. */
static enum tag_rule find_rule(struct sched *s, const struct api_release_request *request, struct str name,
                               enum image_origin origin, const struct api_job_key **ret_untold)
{
    const struct api_job_key *keeper = NULL, *taker = NULL, *untold = NULL;
    bool has_routes = false;
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_task_config *task = job->description->task_config;
        if (!has_name(s, task, name)) continue;

        struct str pull = task_option(task, OPTION_PULL);
        has_routes |= task_has_routes(task);
        if (str_eq(pull, STR(PULL_ONCE)) || (!pull.p && is_stock_database(s, task, origin)))
            keeper = job->description->key;
        else if (task_data_mb(task) && pull.p)
            taker = job->description->key;
        else if (task_data_mb(task))
            untold = job->description->key;
    }

    /* One name is one image, so its jobs must agree. */
    *ret_untold = keeper && taker ? taker : untold;
    if (keeper) return taker ? TAG_REFUSED : TAG_IGNORED;
    if (!untold) return TAG_TAKEN;
    return has_routes ? TAG_TAKEN_IF_FORCED : TAG_REFUSED;
}

enum tag_rule tag_rule_of(struct sched *s, const struct api_release_request *request, struct str name)
{
    const struct api_job_key *untold;
    return find_rule(s, request, name, ORIGIN_REGISTRY, &untold);
}

/* ---------------- the jobs ---------------- */

struct api_resolved_image tag_stored_image(struct sched *s, const struct api_job_key *key, struct str name)
{
    const struct api_task_config *present = job_config(s, key);
    if (!present || !str_eq(image_name(present), name)) return (struct api_resolved_image){ 0 };

    /* A job that a failed release has added, and stopped again, must not keep that release's image. */
    const struct api_job_record *r = record_load(s, key, &s->step.scratch);
    const struct api_stored_job_version *v = store_job_version(s->store, key, r->release);
    if (r->goal == API_JOB_GOAL_STOPPED && v && version_is_bad(r, v)) return (struct api_resolved_image){ 0 };
    return job_present_image(s, key, &s->step.scratch);
}

struct tag_use tag_survey(struct sched *s, const struct api_release_request *request,
                          const struct api_release_request *before, struct str name)
{
    struct tag_use use = { .rule = tag_rule_of(s, request, name), .is_due = request->force };
    use.rule_if_built = find_rule(s, request, name, ORIGIN_BUILD, &use.untold);
    if (use.rule == TAG_REFUSED) (void)find_rule(s, request, name, ORIGIN_REGISTRY, &use.untold);

    int best = 0;
    for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++) {
        const struct api_job_configuration *wanted = job->description;
        if (!has_name(s, wanted->task_config, name)) continue;
        use.is_in_service |= job_is_live(s, wanted->key) && str_eq(image_name(job_config(s, wanted->key)), name);

        /* A batch job runs in each release, so it is compared with the application's release. */
        const struct api_deploy_request *released = request_job(before, wanted->key);
        use.is_due |= job_is_batch(wanted) ? !job_is_as_released(released, wanted) : !job_is_unchanged(s, job);

        /* A job with data says best what the name stands for. The last run of a batch job may be a failed release's. */
        struct api_resolved_image own = tag_stored_image(s, wanted->key, name);
        int weight = 1 + job_is_live(s, wanted->key) + 2 * job_has_data(s, wanted->key);
        if (!own.id.n || weight <= best) continue;
        best = weight;
        use.stored = own;
    }
    return use;
}
