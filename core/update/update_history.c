/* How long job updates are remembered. Every job_update_history_pruning_interval, a run goes through all of them and
 * removes those that have ended and
 *   - were created more than job_update_history_pruning_threshold ago, or
 *   - belong to a job without tasks, or
 *   - are older than the newest job_update_history_per_job_threshold of their job.
 *
 * The removals are logged. Java Aurora does not write such operations, but it reads them. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/update/update.h"

struct update_history {
    struct sched_timer timer;        /* for the next run, or the next part of this one */
    struct api_job_update_key *next; /* where this run goes on, in arena; NULL: at the beginning */
    struct arena arena;
    struct stat *pruned;
};

static bool is_surplus(const struct sched *s, const struct job *job, const struct api_job_update_details *d)
{
    int64_t max = s->config.job_update_history_per_job_threshold;
    return (int64_t)job->n_ended_updates > max && (int64_t)store_newer_updates(d) >= max;
}

static bool is_prunable(const struct sched *s, const struct api_job_update_details *d)
{
    if (!update_has_ended(d)) return false;
    const struct api_job_update_summary *summary = d->update->summary;
    const struct job *job = store_job(s->store, summary->key->job);
    int64_t age = s->wall_ms - summary->state->created_timestamp_ms;
    return age > s->config.job_update_history_pruning_threshold || !job->n_tasks || is_surplus(s, job, d);
}

static void prune(struct sched *s, struct api_job_update_key *keys, uint32_t n)
{
    if (!n) return;
    struct api_remove_job_updates op = { .has_keys = true, .n_keys = n, .keys = keys };
    step_record(&s->step, &(struct api_op){ .remove_job_update = &op });
    stat_add(s->update_history->pruned, n);
    logline(LOG_INFO, "updates-pruned", "updates=%u", n);
}

void update_history_make_room(struct sched *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    int64_t max = s->config.job_update_history_per_job_threshold;
    if (max < LIMIT_JOB_UPDATES) max = LIMIT_JOB_UPDATES;
    int64_t surplus = j ? j->n_ended_updates + 1 - max : 0;
    if (surplus <= 0) return;

    struct api_job_update_query q = { .job_key = (struct api_job_key *)job };
    struct update_list l = store_updates(s->store, &q, &s->step.scratch);
    struct api_job_update_key keys[LIMIT_STEP_PRUNED_UPDATES];
    uint32_t n = 0;
    for (uint32_t i = l.n; i > 0 && n < surplus && n < LIMIT_STEP_PRUNED_UPDATES; i--)
        if (update_has_ended(l.v[i - 1])) keys[n++] = *l.v[i - 1]->update->summary->key;
    prune(s, keys, n);
}

static void on_run(struct sched *s, struct sched_timer *t)
{
    struct update_history *h = s->update_history;
    const struct api_job_update_details *d =
        h->next ? store_update(s->store, h->next) : store_next_update(s->store, NULL);
    struct api_job_update_key keys[LIMIT_STEP_PRUNED_UPDATES];
    uint32_t n = 0;
    for (int i = 0; d && i < LIMIT_STEP_UPDATES_SEEN && n < LIMIT_STEP_PRUNED_UPDATES; i++) {
        if (is_prunable(s, d)) keys[n++] = *d->update->summary->key;
        d = store_next_update(s->store, d);
    }
    arena_release(&h->arena);
    h->next = d ? thrift_clone(&api_job_update_key_desc, d->update->summary->key, &h->arena) : NULL;
    prune(s, keys, n);
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, h->next ? 1 : s->config.job_update_history_pruning_interval, on_run);
}

static void history_init(struct sched *s)
{
    s->update_history->pruned = stats_int(s->stats, "job_updates_pruned");
}

static void history_release(struct sched *s)
{
    arena_release(&s->update_history->arena);
}

static void history_on_leading(struct sched *s)
{
    sched_timer_set(s, &s->update_history->timer, TIMER_NEEDS_FRAMEWORK, s->config.job_update_history_pruning_interval,
                    on_run);
}

const struct sched_feature update_history_feature = {
    .state = FEATURE_STATE(update_history),
    .init = history_init,
    .release = history_release,
    .on_leading = history_on_leading,
};
