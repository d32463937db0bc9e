/* Instances that already have the requested version when an update begins, because an earlier attempt failed or was
 * aborted. Having the version does not show that it works. If the update passed over them, each retry of a broken job
 * would take down further instances.
 *
 * Such instances are therefore carried into the update, with the same configuration in its initial and its desired
 * state. The updater stops none of them. It watches them before it touches any other instance, and they count as
 * canaries. */
#include "core/update/request.h"

#include "core/tasks/availability.h"
#include "core/thrift/job_options.h"

#include <assert.h>

static const struct api_instance_task_config *initial_with_config(const struct api_job_update_instructions *in,
                                                                  const struct api_task_config *config)
{
    for (uint32_t i = 0; i < in->n_initial_state; i++)
        if (thrift_compare(&api_task_config_desc, in->initial_state[i].task, config) == 0) return &in->initial_state[i];
    return NULL;
}

const struct api_instance_task_config *carryover_of(const struct api_job_update_instructions *in)
{
    return in->desired_state ? initial_with_config(in, in->desired_state->task) : NULL;
}

static bool has_other_config(struct task_list l, const struct config *config)
{
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->config != config) return true;
    return false;
}

static bool has_available(const struct sched *s, struct task_list l)
{
    for (uint32_t i = 0; i < l.n; i++)
        if (task_is_available(s, l.v[i])) return true;
    return false;
}

/* Whether the request returns to a version that the whole job has had. Like a rollback, that repairs the instances of
 * the other version, and must not wait for those that never left this one. */
static bool returns_to_earlier_version(struct command *c, const struct api_task_config *config)
{
    struct update_list l = store_updates(c->s->store, &(struct api_job_update_query){ .job_key = config->job }, c->a);
    bool was_replaced = false;
    for (uint32_t i = 0; i < l.n; i++) {
        const struct api_job_update *update = l.v[i]->update;
        const struct api_job_update_instructions *in = update->instructions;
        if (in->desired_state && thrift_compare(&api_task_config_desc, in->desired_state->task, config) == 0)
            return l.v[i]->n_update_events && update->summary->state->status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD &&
                   !in->settings->n_update_only_these_instances;
        was_replaced = was_replaced || initial_with_config(in, config);
    }
    return was_replaced;
}

struct choice {
    const struct sched *s;
    const struct config *config;
    int64_t watch_ms;
    int32_t canaries_left;
};

/* An instance that has been available for the whole watch is updated. It is only needed to fill a canary's place. */
static bool is_carried(const struct task *t, void *arg)
{
    struct choice *x = arg;
    if (t->config != x->config) return false;
    if (!task_is_available(x->s, t) || task_age_ms(x->s, t) < x->watch_ms) return true;
    if (!x->canaries_left) return false;
    x->canaries_left--;
    return true;
}

static void drop_canary_option(struct api_job_update_request *api)
{
    uint32_t n = api->n_metadata;
    api->n_metadata = 0;
    for (uint32_t i = 0; i < n; i++)
        if (!str_eq(api->metadata[i].key, STR(OPTION_CANARY))) api->metadata[api->n_metadata++] = api->metadata[i];
}

void carryover_adjust_request(struct command *c, struct update_request *r)
{
    const struct diff *d = &r->diff;
    assert(d->replacements.n || d->removed.n);
    bool changes_version = has_other_config(d->changed, r->config) || has_other_config(d->removed, r->config) ||
                           has_other_config(d->unchanged, r->config);
    if (!changes_version && d->changed.n + d->removed.n + d->unchanged.n) drop_canary_option(r->api);
    if (!d->unchanged.n) return;

    /* An update that only removes instances waits, too, if it would leave none that is available. */
    bool is_retry = changes_version && !returns_to_earlier_version(c, r->config->api);
    bool removes_last = !d->replacements.n && !has_available(c->s, d->unchanged) && has_available(c->s, d->removed);
    if (!is_retry && !removes_last) return;

    struct choice x = { c->s, r->config, r->api->settings->min_wait_in_instance_running_ms,
                        option_positive(metadata_value(r->api->metadata, r->api->n_metadata, STR(OPTION_CANARY))) };
    struct diff_request request = update_request_diff(c->s, r);
    diff_compute_carrying(&request, is_carried, &x, c->a, &r->diff);
}
