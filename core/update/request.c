#include "core/update/request.h"

#include "core/jobs/checks.h"
#include "core/jobs/per_agent_jobs.h"
#include "core/placement/agents/agent_roster.h"
#include "core/thrift/job_options.h"

/* ---------------- settings, in Aurora's order ---------------- */

struct group_sizes {
    bool known;   /* the strategy has a kind */
    bool has_bad; /* one of several sizes is not positive */
    int32_t sum;  /* of 32 bits, as in Aurora, which could not carry out an update whose sum is negative there */
};

static struct group_sizes group_sizes(const struct api_job_update_strategy *s)
{
    if (s->queue_strategy) return (struct group_sizes){ .known = true, .sum = s->queue_strategy->group_size };
    if (s->batch_strategy) return (struct group_sizes){ .known = true, .sum = s->batch_strategy->group_size };
    if (!s->var_batch_strategy) return (struct group_sizes){ 0 };
    bool has_bad = false;
    uint32_t sum = 0;
    for (uint32_t i = 0; i < s->var_batch_strategy->n_group_sizes; i++) {
        has_bad |= s->var_batch_strategy->group_sizes[i] <= 0;
        sum += (uint32_t)s->var_batch_strategy->group_sizes[i];
    }
    return (struct group_sizes){ true, has_bad, (int32_t)sum };
}

bool update_settings_ok(struct command *c, const struct update_request *r)
{
    const struct api_job_update_settings *s = r->api->settings;
    if (!r->api->task_config->is_service) return REJECT(c, "Updates are not supported for non-service tasks.");
    if (!s) return command_fail_argument(c, "request.settings: is missing", (struct str){ 0 });
    update_backfill_strategy(r->api->settings, c->a);
    struct group_sizes sizes = group_sizes(s->update_strategy);
    int64_t failures = (int64_t)s->max_per_instance_failures * r->api->instance_count;
    const struct {
        bool ok;
        const char *why_not;
    } rules[] = {
        { !sizes.has_bad, "All update group sizes must be positive." },
        { sizes.known, "Update strategy provided is unknown." },
        { sizes.sum > 0, "Update results in no instance being modified." },
        { s->max_per_instance_failures >= 0, "maxPerInstanceFailures must be non-negative." },
        { s->max_failed_instances >= 0, "maxFailedInstances must be non-negative." },
        { failures <= c->s->config.max_update_instance_failures,
          "Your update allows too many failures to occur, consider decreasing the per-instance failures or "
          "maxFailedInstances." },
        { s->min_wait_in_instance_running_ms >= 0, "minWaitInInstanceRunningMs must be non-negative." },
        { s->block_if_no_pulses_after_ms >= 0, "blockIfNoPulsesAfterMs must be positive." },
        { !s->sla_aware || r->api->task_config->sla_policy || max_unavailable_of(r->api->task_config).amount,
          "slaAware is true, but no task slaPolicy is specified." },
    };
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
        if (!rules[i].ok) return REJECT(c, "%s", rules[i].why_not);

    static const char *const options[] = { OPTION_PROGRESS_DEADLINE, OPTION_CANARY };
    for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++) {
        struct str value = metadata_value(r->api->metadata, r->api->n_metadata, str_c(options[i]));
        if (value.p && !option_positive(value))
            return REJECT(c, "Metadata %s must be an integer from 1 to %d (got \"%.*s\").", options[i], INT32_MAX,
                          STR_ARG(value));
    }
    return true;
}

/* ---------------- the task, and what is to change ---------------- */

/* The ranges are in ascending order. */
bool update_scope_ok(struct command *c, const struct api_task_config *task, const struct api_job_update_settings *s)
{
    if (s->n_update_only_these_instances && task_is_per_agent(task))
        return REJECT(c, "An update of a job with one instance per agent covers all instances. Use update.canary.");
    const struct api_range *v = s->update_only_these_instances;
    for (uint32_t i = 0; i < s->n_update_only_these_instances; i++) {
        if (v[i].first > v[i].last)
            return command_fail(c, command_argument_error(c), "Invalid range: [%d..%d]", v[i].first, v[i].last);
        if (i && v[i].first <= v[i - 1].last)
            return command_fail(c, command_argument_error(c),
                                "Overlapping ranges not permitted but found [%d..%d] overlapping [%d..%d]",
                                v[i - 1].first, v[i - 1].last, v[i].first, v[i].last);
    }
    return true;
}

static bool job_ok(struct command *c, const struct api_job_update_request *r, const char *why_no_cron)
{
    if (!command_ready(c)) return false;
    if (store_cron_job(c->s->store, r->task_config->job)) return REJECT(c, "%s", why_no_cron);
    if (r->instance_count < 0)
        return command_fail(c, command_argument_error(c), "Invalid range: [0..%d)", r->instance_count);
    if (!per_agent_mode_ok(c, r->task_config)) return false;
    return r->settings ? update_scope_ok(c, r->task_config, r->settings)
                       : command_fail_argument(c, "request.settings: is missing", (struct str){ 0 });
}

struct diff_request update_request_diff(struct sched *s, const struct update_request *r)
{
    struct diff_request d = { .present = job_instance_tasks(s, r->api->task_config->job),
                              .config = r->config,
                              .count = r->api->instance_count,
                              .store = s->store,
                              .additions = r->new_agents.numbers,
                              .n_additions = r->new_agents.n,
                              .scope = r->api->settings->update_only_these_instances,
                              .n_scope = r->api->settings->n_update_only_these_instances };
    diff_request_keep(&d, r->terms.kept);
    return d;
}

void update_request_compare(struct update_request *r, struct sched *s, struct arena *a)
{
    struct diff_request d = update_request_diff(s, r);
    diff_compute(&d, a, &r->diff);
    r->new_agents = new_agents_find(s, r->config, &r->diff, a);
    if (r->new_agents.n) {
        d = update_request_diff(s, r);
        diff_compute(&d, a, &r->diff);
    }

    /* New instances get the form that the others have, so that the job keeps a single config. */
    if (r->diff.equivalent) {
        config_unref(r->config);
        r->config = config_ref(r->diff.equivalent);
        r->api->task_config = thrift_clone(&api_task_config_desc, r->config->api, a);
    }
}

bool update_request_accept(struct update_request *r, struct command *c, const char *why_no_cron)
{
    if (!task_accept(c, r->api->task_config, r->api->instance_count) || !job_ok(c, r->api, why_no_cron)) return false;
    r->config = config_accept(c, r->api->task_config);
    if (r->config) update_request_compare(r, c->s, c->a);
    return r->config != NULL;
}

/* ---------------- life ---------------- */

bool update_request_init(struct update_request *r, struct command *c, const struct api_job_update_request *sent)
{
    *r = (struct update_request){ .api = command_normal(c, &api_job_update_request_desc, sent) };
    return (r->api && r->api->task_config) ||
           command_fail_argument(c, "request.taskConfig: is missing", (struct str){ 0 });
}

void update_request_release(struct update_request *r)
{
    if (r->config) config_unref(r->config);
    r->config = NULL;
}

bool update_leaves_no_agent(const struct sched *s, const struct config *config, const struct diff *d)
{
    return config->is_per_agent && !d->changed.n && !d->unchanged.n && !d->n_left_pending &&
           !roster_count_missing(s, config->api);
}
