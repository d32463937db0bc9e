/* getRoleSummary, getJobSummary, getJobs, getConfigSummary, getTierConfigs. */
#include "core/base/limits.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/jobs/ranges.h"
#include "core/sched/command.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <ctype.h>

/* ---------------- roles ---------------- */

struct role_walk {
    struct arena *arena;
    struct api_role_summary_result *result;
    uint32_t cap;
};

static bool on_role(const struct role *r, void *arg)
{
    struct role_walk *w = arg;
    struct api_role_summary_result *out = w->result;
    if (!r->n_jobs && !r->n_cron_jobs) return true; /* only updates of former jobs */
    if (out->n_summaries == w->cap) {
        w->cap = w->cap ? 2 * w->cap : 16;
        struct api_role_summary *more = ARENA_ARRAY(w->arena, struct api_role_summary, w->cap);
        if (out->n_summaries) memcpy(more, out->summaries, out->n_summaries * sizeof(*more));
        out->summaries = more;
    }
    out->summaries[out->n_summaries++] = (struct api_role_summary){ .role = arena_str(w->arena, r->name),
                                                                    .has_job_count = true,
                                                                    .job_count = (int32_t)r->n_jobs,
                                                                    .has_cron_job_count = true,
                                                                    .cron_job_count = (int32_t)r->n_cron_jobs };
    return true;
}

void cmd_get_role_summary(struct command *c)
{
    if (!command_ready(c)) return;
    struct role_walk w = { .arena = c->a, .result = ARENA_NEW(c->a, struct api_role_summary_result) };
    w.result->has_summaries = true;
    store_each_role(c->s->store, on_role, &w);
    command_result(c)->role_summary_result = w.result;
    command_workload(c, "scheduler_thrift_workload", w.result->n_summaries);
}

/* ---------------- jobs ---------------- */

struct job_view {
    struct api_job_configuration config;
    struct api_job_stats stats;
    int64_t next_run_ms; /* -1: none */
};

struct job_walk {
    struct command *c;
    bool active_only; /* getJobs; else history counts too */
    struct str role;  /* unset: all */
    bool no_cron;
    size_t cron_bytes; /* of the cron jobs so far, up to LIMIT_COPIED_CRON_BYTES */
    struct job_view *v;
    uint32_t n, cap;
};

static struct job_view *add_view(struct job_walk *w)
{
    if (w->n == w->cap) {
        uint32_t cap = w->cap ? 2 * w->cap : 16;
        struct job_view *more = ARENA_ARRAY(w->c->a, struct job_view, cap);
        if (w->n) memcpy(more, w->v, w->n * sizeof *more);
        w->v = more;
        w->cap = cap;
    }
    return &w->v[w->n++];
}

static int32_t count_in(const struct job *j, uint32_t statuses)
{
    uint32_t n = 0;
    for (unsigned i = 0; i < TASK_STATES; i++)
        if (statuses & STATUS_BIT(i)) n += j->n_in[i];
    return (int32_t)n;
}

static struct api_job_stats stats_of(const struct job *j)
{
    uint32_t pending = ST(INIT) | ST(PENDING) | ST(THROTTLED), finished = ST(KILLED) | ST(FINISHED),
             failed = ST(LOST) | ST(FAILED);
    return (struct api_job_stats){ .has_active_task_count = true,
                                   .active_task_count = count_in(j, ~(pending | finished | failed)),
                                   .has_finished_task_count = true,
                                   .finished_task_count = count_in(j, finished),
                                   .has_failed_task_count = true,
                                   .failed_task_count = count_in(j, failed),
                                   .has_pending_task_count = true,
                                   .pending_task_count = count_in(j, pending) };
}

/* A job that has only tasks is shown with the owner and the config of the one that tells most about it. */
static void describe_tasks(struct command *c, const struct job *j, struct api_job_configuration *out)
{
    const struct task *latest = step_pin(&c->s->step, store_job_latest_task(j)); /* the answer shows its config */
    out->key = thrift_clone(&api_job_key_desc, &j->key, c->a);
    out->owner = latest->config->api->owner;
    out->task_config = (struct api_task_config *)latest->config->api;
}

/* A few cron jobs are copied. An image keeps the others alive for the response. */
static const struct api_job_configuration *keep_cron_job(struct job_walk *w, const struct api_job_configuration *job)
{
    if (w->cron_bytes <= LIMIT_COPIED_CRON_BYTES)
        w->cron_bytes += thrift_estimate_size(&api_job_configuration_desc, job, LIMIT_COPIED_CRON_BYTES);
    if (w->cron_bytes <= LIMIT_COPIED_CRON_BYTES) return thrift_clone(&api_job_configuration_desc, job, w->c->a);
    step_pin_all(&w->c->s->step);
    return job;
}

static bool on_job(const struct job *j, void *arg)
{
    struct job_walk *w = arg;
    struct command *c = w->c;
    bool cron = j->cron && !w->no_cron;
    uint32_t n = w->active_only ? j->n_tasks - j->n_terminal : j->n_tasks;
    if (!n && !cron) return true;
    struct job_view *view = add_view(w);
    view->stats = stats_of(j);
    view->next_run_ms = cron ? cron_next_run(c->s, j->text) : -1;
    if (cron) {
        view->config = *keep_cron_job(w, j->cron);
        return true;
    }
    view->config.has_instance_count = true;
    view->config.instance_count = (int32_t)n;
    describe_tasks(c, j, &view->config);
    return true;
}

static bool is_blank(struct str s)
{
    for (uint32_t i = 0; i < s.n; i++)
        if (!isspace((unsigned char)s.p[i])) return false;
    return true;
}

/* A role of only blanks means all roles, but then without cron templates: as in Aurora. */
static struct job_walk walk_jobs(struct command *c, struct str role, bool active_only)
{
    struct job_walk w = { .c = c, .active_only = active_only, .role = role };
    if (role.p && is_blank(role)) {
        w.no_cron = true;
        w.role = (struct str){ 0 };
    }
    store_each_job(c->s->store, w.role, on_job, &w);
    return w;
}

void cmd_get_jobs(struct command *c)
{
    const struct api_get_jobs_args *args = c->args;
    if (!command_ready(c)) return;
    struct job_walk w = walk_jobs(c, args->owner_role, true);
    struct api_get_jobs_result *r = ARENA_NEW(c->a, struct api_get_jobs_result);
    *r = (struct api_get_jobs_result){ .has_configs = true, .n_configs = w.n };
    r->configs = ARENA_ARRAY(c->a, struct api_job_configuration, w.n);
    for (uint32_t i = 0; i < w.n; i++) r->configs[i] = w.v[i].config;
    command_result(c)->get_jobs_result = r;
    command_workload(c, "scheduler_thrift_workload", w.n);
}

void cmd_get_job_summary(struct command *c)
{
    const struct api_get_job_summary_args *args = c->args;
    if (!command_ready(c)) return;
    struct job_walk w = walk_jobs(c, args->role, false);
    struct api_job_summary_result *r = ARENA_NEW(c->a, struct api_job_summary_result);
    *r = (struct api_job_summary_result){ .has_summaries = true, .n_summaries = w.n };
    r->summaries = ARENA_ARRAY(c->a, struct api_job_summary, w.n);
    for (uint32_t i = 0; i < w.n; i++)
        r->summaries[i] =
            (struct api_job_summary){ .job = &w.v[i].config,
                                      .stats = &w.v[i].stats,
                                      .has_next_cron_run_ms = w.v[i].next_run_ms >= 0,
                                      .next_cron_run_ms = w.v[i].next_run_ms >= 0 ? w.v[i].next_run_ms : 0 };
    command_result(c)->job_summary_result = r;
    command_workload(c, "scheduler_thrift_workload", w.n);
}

/* ---------------- configs of a job ---------------- */

void cmd_get_config_summary(struct command *c)
{
    const struct api_get_config_summary_args *args = c->args;
    if (!command_key_ok(c, args->job) || !command_ready(c)) return;
    struct config_groups groups = config_groups(job_active_tasks(c->s, args->job, NULL, 0), c->a);
    for (uint32_t i = 0; i < groups.n; i++) step_pin(&c->s->step, groups.first[i]);
    struct api_config_summary_result *r = ARENA_NEW(c->a, struct api_config_summary_result);
    r->summary = ARENA_NEW(c->a, struct api_config_summary);
    r->summary->key = thrift_clone(&api_job_key_desc, args->job, c->a);
    r->summary->has_groups = true;
    r->summary->groups = groups.v;
    r->summary->n_groups = groups.n;
    command_result(c)->config_summary_result = r;
    command_workload(c, "scheduler_thrift_workload", groups.n);
}

/* ---------------- tiers ---------------- */

static void show_tier(struct command *c, const struct tier_setting *t, struct api_tier_config *out)
{
    out->name = arena_str(c->a, t->name);
    out->has_settings = true;
    out->n_settings = 2;
    out->settings_keys = ARENA_ARRAY(c->a, struct str, 2);
    out->settings = ARENA_ARRAY(c->a, struct str, 2);
    out->settings_keys[0] = STR("preemptible");
    out->settings[0] = t->preemptible ? STR("true") : STR("false");
    out->settings_keys[1] = STR("revocable");
    out->settings[1] = t->revocable ? STR("true") : STR("false");
}

void cmd_get_tier_configs(struct command *c)
{
    const struct sched_config *sc = &c->s->config;
    struct api_get_tier_config_result *r = ARENA_NEW(c->a, struct api_get_tier_config_result);
    *r = (struct api_get_tier_config_result){ .default_tier_name = arena_str(c->a, sc->default_tier),
                                              .has_tiers = true,
                                              .n_tiers = sc->n_tiers };
    r->tiers = ARENA_ARRAY(c->a, struct api_tier_config, sc->n_tiers);
    for (uint32_t i = 0; i < sc->n_tiers; i++) show_tier(c, &sc->tiers[i], &r->tiers[i]);
    command_result(c)->get_tier_config_result = r;
}
