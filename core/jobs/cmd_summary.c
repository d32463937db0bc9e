/* getRoleSummary, getJobSummary, getJobs, getConfigSummary, getTierConfigs. */
#include "core/base/limits.h"
#include "core/jobs/commands.h"
#include "core/jobs/ranges.h"
#include "core/sched/read.h"

/* ---------------- roles ---------------- */

struct role_answer {
    struct api_role_summary_result result;
    const struct image *image;
};

static uint32_t fill_roles(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct role_answer *answer = arg;
    struct api_role_summary_result *out = &answer->result;
    THRIFT_SET(out, summaries, ARENA_ARRAY(a, struct api_role_summary, image_count(answer->image, IMAGE_ROLES)));
    uint32_t at = 0;
    for (const struct role_row *row; (row = image_next_row(answer->image, IMAGE_ROLES, &at));) {
        const struct role *r = &row->role;
        if (!r->n_jobs && !r->n_cron_jobs) continue; /* only updates of former jobs */
        out->summaries[out->n_summaries++] = (struct api_role_summary){ .role = r->name,
                                                                        .has_job_count = true,
                                                                        .job_count = (int32_t)r->n_jobs,
                                                                        .has_cron_job_count = true,
                                                                        .cron_job_count = (int32_t)r->n_cron_jobs };
    }
    return out->n_summaries;
}

void cmd_get_role_summary(struct command *c)
{
    if (!command_ready(c)) return;
    struct role_answer *answer = ARENA_NEW(c->a, struct role_answer);
    answer->image = read_image(c, IMAGE_ROLES, UINT32_MAX, sizeof(struct api_role_summary));
    command_result(c)->role_summary_result = &answer->result;
    read_complete(c, fill_roles, answer, true);
}

/* ---------------- jobs ---------------- */

struct job_answer {
    struct job_rows jobs;
    bool no_cron, omits_configs;
    bool has_extras; /* fields that Aurora's encodings never have */
    struct api_get_jobs_result configs;
    struct api_job_summary_result summaries;
};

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

/* A job without a template is shown with the owner and the config of the task that tells most about it. Returns false
 * if there is nothing to show. */
static bool describe_job(const struct job_answer *answer, const struct job_row *row, uint32_t n_tasks,
                         struct api_job_configuration *out)
{
    if (row->job.cron && !answer->no_cron) {
        *out = *row->job.cron;
        return true;
    }
    /* A stopped job is shown without instances and without its schedule, since neither is in effect. */
    if (job_is_stopped(&row->job) && row->job.record->stopped) {
        const struct api_job_configuration *job = row->job.record->stopped;
        *out = (struct api_job_configuration){ .key = job->key, .owner = job->owner, .task_config = job->task_config };
        THRIFT_SET(out, instance_count, (int32_t)n_tasks);
        return true;
    }
    if (!n_tasks) return false;
    struct api_task_config *config = (struct api_task_config *)row->latest->config->api;
    *out = (struct api_job_configuration){ .key = config->job, .owner = config->owner, .task_config = config };
    THRIFT_SET(out, instance_count, (int32_t)n_tasks);
    return true;
}

static uint32_t fill_configs(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct job_answer *answer = arg;
    struct api_get_jobs_result *r = &answer->configs;
    THRIFT_SET(r, configs, ARENA_ARRAY(a, struct api_job_configuration, answer->jobs.n));
    for (const struct job_row *row; (row = job_rows_next(&answer->jobs));)
        r->n_configs += describe_job(answer, row, row->job.n_tasks - row->job.n_terminal, &r->configs[r->n_configs]);
    for (uint32_t i = 0; answer->omits_configs && i < r->n_configs; i++) r->configs[i].task_config = NULL;
    return r->n_configs;
}

struct job_details {
    struct api_job_configuration config;
    struct api_job_stats stats;
    struct api_killed_tasks killed;
};

static void add_extras(const struct job *j, struct api_job_summary *summary, struct api_killed_tasks *killed)
{
    THRIFT_SET(killed, count, count_in(j, ST(KILLED)));
    if (killed->count) summary->killed_tasks = killed;
    if (job_is_stopped(j) && j->record->stopped) summary->stopped_schedule = j->record->stopped->cron_schedule;
}

static uint32_t fill_summaries(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct job_answer *answer = arg;
    struct api_job_summary_result *r = &answer->summaries;
    struct job_details *details = ARENA_ARRAY(a, struct job_details, answer->jobs.n);
    THRIFT_SET(r, summaries, ARENA_ARRAY(a, struct api_job_summary, answer->jobs.n));
    for (const struct job_row *row; (row = job_rows_next(&answer->jobs));) {
        if (!describe_job(answer, row, row->job.n_tasks, &details->config)) continue;
        details->stats = stats_of(&row->job);
        struct api_job_summary *summary = &r->summaries[r->n_summaries++];
        *summary = (struct api_job_summary){ .job = &details->config, .stats = &details->stats };
        if (row->job.cron && !answer->no_cron && row->job.next_run_ms)
            THRIFT_SET(summary, next_cron_run_ms, row->job.next_run_ms);
        if (job_is_stopped(&row->job)) THRIFT_SET(summary, reason_code, API_JOB_REASON_STOPPED);
        if (answer->has_extras) add_extras(&row->job, summary, &details->killed);
        details++;
    }
    return r->n_summaries;
}

/* A role of only blanks means all roles, but then without cron templates: as in Aurora. */
static struct job_answer *find_jobs(struct command *c, struct str role, const struct api_job_key *job, size_t job_bytes)
{
    struct job_answer *answer = ARENA_NEW(c->a, struct job_answer);
    answer->no_cron = role.p && !str_trim(role).n;
    if (answer->no_cron) role = (struct str){ 0 };

    /* The image keeps alive what the rows point to. */
    struct image *image = step_image(&c->s->step, 0);
    answer->jobs = job ? job_rows_of_job(c->s->store, job, c->a) : job_rows_of_role(image, role, c->a);
    if (answer->jobs.n > LIMIT_READ_ROWS) read_is_large(c, answer->jobs.n * job_bytes);
    return answer;
}

void cmd_get_jobs(struct command *c)
{
    const struct api_get_jobs_args *args = c->args;
    if ((args->job && !command_key_ok(c, args->job)) || !command_ready(c)) return;
    struct job_answer *answer = find_jobs(c, args->owner_role, args->job, sizeof(struct api_job_configuration));
    answer->omits_configs = args->without_configs;
    command_result(c)->get_jobs_result = &answer->configs;
    read_complete(c, fill_configs, answer, true);
}

void cmd_get_job_summary(struct command *c)
{
    const struct api_get_job_summary_args *args = c->args;
    if ((args->job && !command_key_ok(c, args->job)) || !command_ready(c)) return;
    struct job_answer *answer =
        find_jobs(c, args->role, args->job, sizeof(struct job_details) + sizeof(struct api_job_summary));
    answer->has_extras = c->explains_arguments;
    command_result(c)->job_summary_result = &answer->summaries;
    read_complete(c, fill_summaries, answer, true);
}

/* ---------------- configs of a job ---------------- */

struct config_answer {
    struct api_config_summary summary;
    const struct task_search *search;
};

static uint32_t fill_config_groups(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct config_answer *answer = arg;
    struct task_list active = task_search_result(answer->search, a);
    tasks_sort_by_instance(active);
    struct config_groups groups = config_groups(active, a);
    THRIFT_SET(&answer->summary, groups, groups.v);
    return answer->summary.n_groups = groups.n;
}

void cmd_get_config_summary(struct command *c)
{
    const struct api_get_config_summary_args *args = c->args;
    if (!command_key_ok(c, args->job) || !command_ready(c)) return;
    struct config_answer *answer = ARENA_NEW(c->a, struct config_answer);
    answer->summary.key = thrift_clone(&api_job_key_desc, args->job, c->a);
    answer->search = read_job_tasks(c, args->job, TASKS_ACTIVE, sizeof(struct api_range));

    struct api_config_summary_result *r = ARENA_NEW(c->a, struct api_config_summary_result);
    r->summary = &answer->summary;
    command_result(c)->config_summary_result = r;
    read_complete(c, fill_config_groups, answer, true);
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
