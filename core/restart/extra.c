/* Whether a restart has an extra instance (core/replace/surge.h). If there is no room, quota or time for one, the
 * restart goes on without it, and says why. An extra that fails ends the restart. The only instance of a site goes
 * without it only for lack of room or quota. */
#include "core/restart/restart.h"

#include "core/replace/surge.h"
#include "core/jobs/ranges.h"
#include "core/tasks/availability.h"
#include "core/tasks/kills.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_routes.h"

#include <assert.h>

enum {
    OFFER_MS = 2000,          /* expected, until a task that fits has an agent */
    PLACEMENT_MS = 15 * 1000, /* at most */
};

void restart_choose_surge(struct command *c, const struct job *j, struct api_job_restart *r)
{
    if (!surge_of_job(c->s, j)) return;
    if (!r->keeps_budget) {
        r->without_surge = STR("the restart has a batch size");
        return;
    }

    THRIFT_SET(r, uses_surge, true);
    if (r->settings->timeout_ms && r->settings->timeout_ms < LIMIT_TIMER_DELAY_MS)
        THRIFT_SET(r, due_ms, c->s->wall_ms + r->settings->timeout_ms);
}

/* Only an instance that is on its way back keeps the extra to itself. */
static bool is_excused(struct sched *s, const struct task *t, const void *unused)
{
    (void)unused;
    if (status_in(t->status, ST(RUNNING) | ST(PARTITIONED))) return true;
    return surge_gave_up_on(s, t) || gate_task_is_blocked(s, t);
}

struct surge_terms restart_surge_terms(const struct api_job_restart *r, const struct task *t)
{
    if (!r->uses_surge || !surge_applies(t->config->api)) return (struct surge_terms){ 0 };
    return (struct surge_terms){
        .n = 1, .config = t->config, .watch_ms = surge_startup_ms(t->config), .is_excused = is_excused
    };
}

/* How long a task like this one needs to become available, judging by its own start. */
static int64_t expected_start_ms(const struct task *t)
{
    int64_t assigned_ms = t->events[0].timestamp_ms;
    for (const struct task_event *e = t->events; e < t->events + t->n_events; e++) {
        if (e->status == API_SCHEDULE_STATUS_ASSIGNED) assigned_ms = e->timestamp_ms;
        if (e->status == API_SCHEDULE_STATUS_RUNNING) return OFFER_MS + e->timestamp_ms - assigned_ms;
    }
    return OFFER_MS;
}

/* Whether the remaining instances need all the time that is left, if each takes its whole grace period. */
static bool lacks_time(struct sched *s, const struct api_job_restart *r, const struct task *t)
{
    if (!r->due_ms) return false;
    assert(r->n_waiting > 0);

    int64_t left_ms = r->due_ms - s->wall_ms;
    if (!store_job_of(t)->n_extra) left_ms -= expected_start_ms(t);

    int64_t n = (int64_t)ranges_count(&(struct ranges){ .v = r->waiting, .n = r->n_waiting });
    int64_t stop_ms = option_positive(task_option(t->config->api, OPTION_SHUTDOWN_DELAY)) + kill_grace_ms(s, t);
    return n > 0 && left_ms / n - stop_ms - expected_start_ms(t) < r->settings->watch_ms;
}

static const struct watch whole_life = { .since_ms = INT64_MIN };

static bool has_failed(const struct sched *s, const struct task *extra)
{
    return watch_failures(s, &whole_life, extra) > 0;
}

struct str restart_extra_failure(struct sched *s, const struct api_job_restart *r, const struct task *t, bool is_late)
{
    /* The user has accepted an outage, or the instance is down already. */
    if (r->settings->even_if_blocked || !task_is_available(s, t)) return (struct str){ 0 };

    struct task_list extras = surge_extras(s, store_job_of(t));
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *extra = extras.v[i];
        if (extra->config != t->config || task_is_available(s, extra)) continue;
        if (has_failed(s, extra)) return watch_explain_failure(s, &whole_life, extra);
        if (is_late && extra->slave_id.p) return STR("It has not become available in time");
    }
    return (struct str){ 0 };
}

bool restart_protects_site(const struct sched *s, const struct api_job_restart *r, const struct task *t)
{
    if (r->settings->even_if_blocked || !task_has_routes(t->config->api)) return false;
    return task_is_available(s, t) && job_running_healthy(store_job_of(t)) == 1;
}

const char *restart_surge_obstacle(struct sched *s, const struct api_job_restart *r, const struct task *t)
{
    assert(r->uses_surge);
    const char *obstacle = NULL;
    bool may_run_out_of_time = !restart_protects_site(s, r, t);
    struct task_list extras = surge_extras(s, store_job_of(t));
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *extra = extras.v[i];

        /* One that serves already costs no time. */
        if (task_is_available(s, extra)) return NULL;

        bool is_late = extra->status == API_SCHEDULE_STATUS_PENDING && task_age_ms(s, extra) > PLACEMENT_MS;
        if ((is_late && may_run_out_of_time) || fit_is_crowded_out(s, extra)) obstacle = "no extra instance fits";
        if (has_failed(s, extra)) obstacle = "the extra instance has failed";
    }
    /* An extra that has crashed once may be forgiven for its agent, but the restart does not go on without it. */
    for (uint32_t i = 0; i < extras.n && !r->settings->even_if_blocked; i++)
        if (extras.v[i]->failure_count && !obstacle) return NULL;

    if (!obstacle && may_run_out_of_time && lacks_time(s, r, t))
        return "an extra instance could make the restart outlast its timeout";
    return obstacle;
}
