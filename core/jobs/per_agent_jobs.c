#include "core/jobs/per_agent_jobs.h"

#include "core/jobs/checks.h"
#include "core/jobspec/jobspec.h"
#include "core/placement/agents/agent_roster.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

static bool runs_per_agent(const struct job *j)
{
    if (!j) return false;
    if (job_follows_agents(j)) return true;
    if (!job_present(j)) return false;

    const struct task *latest = store_job_latest_task(j);
    return latest && latest->config->is_per_agent;
}

bool per_agent_mode_ok(struct command *c, const struct api_task_config *task)
{
    const struct job *j = store_job(c->s->store, task->job);
    bool is_per_agent = runs_per_agent(j);
    if (is_per_agent == task_is_per_agent(task)) return true;

    bool is_running = is_per_agent || (j && job_present(j));
    if (!is_running) return true;
    return REJECT(c,
                  "Job %s cannot change between \"instances\": \"per agent\" and a number while it is running. "
                  "Stop it first, or use another name.",
                  job_key_text(task->job, c->a).p);
}

bool job_is_counted(struct command *c, const struct api_job_key *key)
{
    return !store_job(c->s->store, key) || !record_load(c->s, key, c->a)->per_agent ||
           REJECT(c,
                  "Job %s has one instance per agent, so instances cannot be added, killed or scaled. Change "
                  "\"where\", drain the agent, restart the instance, or stop the whole job.",
                  job_key_text(key, c->a).p);
}

bool per_agent_kill_ok(struct command *c, const struct api_job_key *key, const int32_t *ids, uint32_t n)
{
    struct task_list named = job_active_tasks(c->s, key, ids, n);
    int32_t n_killed = 0;
    for (uint32_t i = 0; i < named.n; i++) n_killed += task_is_instance(c->s, named.v[i]);
    if (n_killed && n_killed == job_size(c->s, store_job(c->s->store, key))) return true;

    /* Only Aurora's interface has clients that cannot kill a job in any other way. Their first batch looks like the
     * kill of single instances. */
    bool is_api_v1 = c->explains_arguments;
    if (is_api_v1) return job_is_counted(c, key);
    command_warn(c, STR("the job has one instance per agent; killed instances return in 5 minutes unless all follow"));
    return true;
}

bool per_agent_has_release(const struct sched *s, const struct api_task_config *task)
{
    const struct job *j = store_job(s->store, task->job);
    const struct api_task_config *own = j && job_follows_agents(j) ? record_job(s, j->record).task_config : NULL;
    return own && jobspec_task_equivalent(own, task);
}

void per_agent_deploy(struct command *c, const struct api_task_config *task, const struct change_terms *terms)
{
    if (!job_may_change(c, task->job) || !job_is_settled(c, task->job)) return;
    uint32_t missing = roster_count_missing(c->s, task);

    /* A job that was running at the limit of its quota or size starts again with what it had. */
    if (terms->kept && (uint32_t)terms->kept->count < missing) missing = (uint32_t)terms->kept->count;

    int64_t size = (int64_t)missing + job_size(c->s, store_job(c->s->store, task->job));
    if (size > c->s->config.max_tasks_per_job) {
        REJECT(c, "A job may have at most %lld instances (-max_tasks_per_job), but %lld agents are eligible.",
               (long long)c->s->config.max_tasks_per_job, (long long)size);
        return;
    }

    /* The job is nothing but its version until it has instances, so that must fit, with the one that it replaces. */
    size_t bytes = 3 * tbinary_size(&api_task_config_desc, task) + (size_t)(missing + 10) * TASK_BYTES_WITHOUT_CONFIG;
    if (!quota_allows_instances(c, task, missing, NULL, 0) || !long_command_fits(c, bytes)) return;
    if (command_is_dry(c, "create %s.", command_count(c, missing, "instance"))) return;
    struct api_stored_job_version *draft = version_draft(c, job_of_tasks(task, 1), terms);
    record_deployed_per_agent(c->s, task->job, terms->kept, version_begin(c->s, draft, terms));
}
