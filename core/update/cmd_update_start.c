/* startJobUpdate, getJobUpdateDiff. */
#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/replace/surge.h"
#include "core/jobs/checks.h"
#include "core/jobs/per_agent_jobs.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/sched/read.h"
#include "core/thrift/job_options.h"
#include "core/update/in_place.h"
#include "core/update/request.h"
#include "core/update/update.h"

/* ---------------- getJobUpdateDiff ---------------- */

static struct api_config_group *show_groups(struct command *c, struct task_list l, uint32_t *ret_n)
{
    struct config_groups g = config_groups(l, c->a);
    for (uint32_t i = 0; i < g.n; i++) step_pin(&c->s->step, g.first[i]);
    *ret_n = g.n;
    return g.v;
}

static void show_diff(struct command *c, const struct update_request *r)
{
    const struct diff *d = &r->diff;
    struct api_get_job_update_diff_result *out = ARENA_NEW(c->a, struct api_get_job_update_diff_result);
    out->has_add = out->has_remove = out->has_update = out->has_unchanged = true;
    out->n_add = d->added.n > 0;
    out->add = ARENA_NEW(c->a, struct api_config_group);
    *out->add = (struct api_config_group){ r->api->task_config, true, d->added.n, d->added.v };
    out->remove = show_groups(c, d->removed, &out->n_remove);
    out->update = show_groups(c, d->changed, &out->n_update);
    out->unchanged = show_groups(c, d->unchanged, &out->n_unchanged);
    command_result(c)->get_job_update_diff_result = out;
}

void cmd_get_job_update_diff(struct command *c)
{
    const struct api_get_job_update_diff_args *args = c->args;
    struct update_request r;
    if (update_request_init(&r, c, args->request) && update_request_accept(&r, c, "Cron jobs are not supported."))
        show_diff(c, &r);
    update_request_release(&r);
}

/* ---------------- startJobUpdate ---------------- */

static bool reach_ok(struct command *c, const struct ranges *out_of_reach)
{
    if (!out_of_reach->n) return true;
    struct buf ids = { 0 };
    uint32_t left = LIMIT_LISTED_INSTANCES;
    for (const struct api_range *r = out_of_reach->v; r < out_of_reach->v + out_of_reach->n; r++)
        for (int64_t id = r->first; id <= r->last && left; id++, left--)
            buf_addf(&ids, "%s%lld", ids.len ? ", " : "", (long long)id);
    REJECT(c,
           "The update request attempted to update specific instances, but some are irrelevant to the update and "
           "current job state: [%s%s]",
           buf_cstr(&ids), left ? "" : ", ...");
    buf_release(&ids);
    return false;
}

/* The present tasks that the update replaces or removes, by config. */
static struct config_groups initial_state(struct command *c, const struct diff *d)
{
    struct task_list l = { ARENA_ARRAY(c->a, const struct task *, d->changed.n + d->removed.n), 0 };
    for (uint32_t i = 0; i < d->changed.n; i++) l.v[l.n++] = d->changed.v[i];
    for (uint32_t i = 0; i < d->removed.n; i++) l.v[l.n++] = d->removed.v[i];
    if (l.n && l.v[0]->config->is_per_agent)
        tasks_sort_by_instance(l); /* otherwise the removed ones have greater ids */
    return config_groups(l, c->a);
}

/* Checked before the update is built, which copies all of it. */
static bool update_fits(struct command *c, const struct update_request *r, const struct config_groups *initial)
{
    size_t bytes = initial->config_bytes + r->config->n_bytes;
    if (bytes > LIMIT_UPDATE_BYTES)
        return REJECT(c, "The update is too large to be stored: its %u configurations have %zu bytes.", initial->n + 1,
                      bytes);
    /* Each instance gets two events, and its old task stays in the history. */
    size_t n = ranges_count(&r->diff.replacements) + r->diff.removed.n;
    return long_command_fits(c, bytes + n * (2 * UPDATE_EVENT_BYTES + TASK_BYTES_WITHOUT_CONFIG));
}

static struct api_job_update_instructions *instructions(struct command *c, const struct update_request *r,
                                                        const struct config_groups *initial)
{
    struct api_job_update_instructions *in = ARENA_NEW(c->a, struct api_job_update_instructions);
    in->settings = r->api->settings;
    in->has_initial_state = true;
    in->n_initial_state = initial->n;
    in->initial_state = ARENA_ARRAY(c->a, struct api_instance_task_config, initial->n);
    for (uint32_t i = 0; i < initial->n; i++) {
        const struct api_config_group *g = &initial->v[i];
        in->initial_state[i] = (struct api_instance_task_config){ g->config, true, g->n_instances, g->instances };
    }
    const struct ranges *ids = &r->diff.replacements;
    if (!ids->n) return in;
    in->desired_state = ARENA_NEW(c->a, struct api_instance_task_config);
    *in->desired_state = (struct api_instance_task_config){ r->api->task_config, true, ids->n, ids->v };
    return in;
}

static struct api_job_update_summary *summary(struct command *c, const struct update_request *r)
{
    struct api_job_update_summary *s = ARENA_NEW(c->a, struct api_job_update_summary);
    s->key = ARENA_NEW(c->a, struct api_job_update_key);
    *s->key = (struct api_job_update_key){ r->api->task_config->job, uuid_new(&c->s->rng, c->a) };
    s->user = arena_str(c->a, command_user(c));
    s->has_metadata = true;
    s->n_metadata = r->api->n_metadata;
    s->metadata = r->api->metadata;
    return s;
}

static void show_started(struct command *c, struct api_job_update_summary *s)
{
    struct api_start_job_update_result *r = ARENA_NEW(c->a, struct api_start_job_update_result);
    r->key = s->key;
    r->update_summary = s;
    command_result(c)->start_job_update_result = r;
}

/* A client that has lost the answer to its request finds its own update in this one. */
static bool no_active_update(struct command *c, const struct api_job_key *key)
{
    const struct job *job = store_job(c->s->store, key);
    if (!job || !job->active_update) return true;
    show_started(c, thrift_clone(&api_job_update_summary_desc, job->active_update->update->summary, c->a));
    return REJECT(c, "An active update already exists for this job, please terminate it before starting another. "
                     "Active updates are those in states [ROLLING_FORWARD, ROLLING_BACK, ROLL_FORWARD_PAUSED, "
                     "ROLL_BACK_PAUSED, ROLL_FORWARD_AWAITING_PULSE, ROLL_BACK_AWAITING_PULSE]");
}

/* Aurora's clients and those of earlier releases cannot ask for surge, so their updates get the job's. */
static void keep_surge(struct command *c, struct api_job_update_request *api)
{
    if (metadata_value(api->metadata, api->n_metadata, STR(OPTION_SURGE)).p) return;
    struct str surge = surge_to_inherit(c, api->task_config);
    if (!surge.p) return;

    THRIFT_SET(api, metadata, ARENA_EXTEND(c->a, api->metadata, api->n_metadata, 1));
    api->metadata[api->n_metadata++] = (struct api_metadata){ STR(OPTION_SURGE), surge };
}

static bool changes_instances(const struct update_request *r)
{
    return r->diff.replacements.n || r->diff.removed.n;
}

/* Whether a job with one instance per agent gets a new version that none of its instances has to change for. */
static bool changes_only_version(const struct sched *s, const struct update_request *r)
{
    return !changes_instances(r) && r->config->is_per_agent && !per_agent_has_release(s, r->config->api);
}

static void record_version(struct command *c, const struct update_request *r, struct str update_id, struct str message)
{
    struct change_terms terms = r->terms;
    terms.message = message;

    /* The version of a file keeps all its options, also a canary that this update has no use for. */
    if (!terms.n_metadata) {
        terms.metadata = r->api->metadata;
        terms.n_metadata = r->api->n_metadata;
    }

    int32_t size = r->api->instance_count;
    struct api_stored_job_version *version = version_draft(c, job_of_tasks(r->config->api, size), &terms);
    version->info->update_id = update_id;
    version->settings = r->api->settings;
    record_update_began(c->s, r->api->task_config->job, size, terms.kept, version_begin(c->s, version, &terms));
}

struct api_job_update_summary *update_start(struct command *c, struct update_request r, struct str message)
{
    const struct api_job_key *job = r.api->task_config->job;
    if (!reach_ok(c, &r.diff.out_of_reach)) return NULL;
    if (changes_only_version(c->s, &r)) {
        per_agent_deploy(c, r.config->api, &r.terms);
        return NULL;
    }
    if (!changes_instances(&r)) {
        command_note(c, "Job is unchanged by proposed update.");
        return NULL;
    }
    if (update_leaves_no_agent(c->s, r.config, &r.diff)) {
        REJECT(c, "No agent in service satisfies \"where\", so the update would stop every instance. Correct "
                  "\"where\", or use 'aurora job stop'.");
        return NULL;
    }

    carryover_adjust_request(c, &r);
    struct config_groups initial = initial_state(c, &r.diff);
    if (!job_size_ok(c, r.api->instance_count) || !update_fits(c, &r, &initial)) return NULL;
    struct api_job_update update = { summary(c, &r), instructions(c, &r, &initial) };
    if (!quota_allows_update(c, &update) || !audit_message_ok(c, message) || !no_active_update(c, job)) return NULL;
    if (command_is_dry(c, "change %s and remove %u.",
                       command_count(c, (uint32_t)ranges_count(&r.diff.replacements), "instance"), r.diff.removed.n))
        return NULL;

    record_version(c, &r, update.summary->key->id, message);
    new_agents_number(c->s, &r.new_agents);
    update_history_make_room(c->s, job);
    struct api_job_update_event first = { .user = update.summary->user, .message = message };
    if (r.when_blocked) THRIFT_SET(&first, when_blocked, (enum api_when_blocked)r.when_blocked);
    if (r.when_blocked && diff_is_in_place(&r.diff, r.config, c->a))
        THRIFT_SET(&first, manner, API_UPDATE_MANNER_IN_PLACE);
    update_begin(c->s, &update, first);
    command_workload(c, "thrift_workload", r.api->instance_count);
    return update.summary;
}

static struct deployed_job as_deployed(const struct update_request *r, const struct api_job_update_key *started)
{
    return (struct deployed_job){
        .task = r->api->task_config, .claim = ROUTES_ASK, .update_request = r->api, .update = started
    };
}

void cmd_start_job_update(struct command *c)
{
    const struct api_start_job_update_args *args = c->args;
    struct update_request r;
    if (update_request_init(&r, c, args->request) && update_settings_ok(c, &r) &&
        surge_request_ok(c, r.api->task_config, r.api->metadata, r.api->n_metadata) &&
        features_admit_deployment(c, DEPLOY_CHECK_UPDATE, as_deployed(&r, NULL)) &&
        update_request_accept(&r, c, "Cron jobs may only be created/updated by calling scheduleCronJob.") &&
        job_is_settled(c, r.api->task_config->job) &&
        features_admit_deployment(c, DEPLOY_ADMIT, as_deployed(&r, NULL)) &&
        features_admit_deployment(c, DEPLOY_ADMIT_FILE, as_deployed(&r, NULL))) {
        bool needs_no_update = changes_only_version(c->s, &r);
        keep_surge(c, r.api);
        struct api_job_update_summary *started = update_start(c, r, args->message);
        features_note_deployment(c, DEPLOY_BEGIN_FILE, as_deployed(&r, started ? started->key : NULL));
        if (started) show_started(c, started);
        if (needs_no_update && c->response->response_code == API_RESPONSE_CODE_OK)
            command_note(c, "No running instance has to change, so the version applies without an update.");
        gate_warn(c, r.diff.changed, r.config, r.api->instance_count);
    }
    update_request_release(&r);
}
