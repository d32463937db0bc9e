/* Goes through all jobs, a few in each step. A leader's first sweep checks the records; the later ones prune. */
#include "core/record/record_impl.h"

#include "core/sched/long_command.h"
#include "core/tasks/launch_notices.h"

static void keep_place(struct records *p, const struct api_job_key *key, int32_t number)
{
    arena_release(&p->arena);
    p->kept_job = key ? thrift_clone(&api_job_key_desc, key, &p->arena) : NULL;
    p->kept_number = number;
}

static bool has_expired(const struct sched *s, const struct job *j)
{
    const struct api_job_record *r = j->record;
    if (!r || j->is_in_use || job_follows_agents(j)) return false;
    if (long_command_of(s, &j->key)) return false;

    /* A stopped job stays until a user forgets it. */
    if (r->goal == API_JOB_GOAL_STOPPED) return false;

    /* A job that was killed goes with its last task or update, as in Aurora. */
    if (r->goal == API_JOB_GOAL_ENDED || !r->n_runs) return true;

    /* The outcome of a batch job stays for as long as that of an update, unless there are too many. */
    if (store_job_counts(s->store)->idle > LIMIT_IDLE_JOBS) return true;
    return s->wall_ms - r->runs[0].finished_ms >= s->config.job_update_history_pruning_threshold;
}

/* Returns whether more jobs remain. */
static bool sweep_jobs(struct sched *s, struct records *p)
{
    /* Checking or removing a job costs as much as passing over many, and more with each of its tasks. */
    enum { CHANGE_COST = LIMIT_STEP_UPDATES_SEEN / LIMIT_STEP_RECORDS };
    const uint32_t tasks_per_look = LIMIT_RECORD_LOOKS / LIMIT_STEP_UPDATES_SEEN / 4;
    for (uint32_t cost = 0; cost < LIMIT_STEP_UPDATES_SEEN && !step_full(&s->step); cost++) {
        const struct job *j = store_next_job(s->store, p->kept_job);
        if (!j) return false;

        if (p->has_checked_all && has_expired(s, j)) {
            record_remove_job(s, &j->key);
            cost += LIMIT_STEP_UPDATES_SEEN / 2;
            continue;
        }
        if (!p->has_checked_all) cost += launch_notice_log(s, j) / tasks_per_look;
        if (!j->record_is_checked) {
            cost += CHANGE_COST + (j->n_terminal || !j->record ? j->n_tasks / tasks_per_look : j->n_tasks / 20);
            record_check(s, &j->key);
        }
        keep_place(p, &j->key, 0);
    }
    return true;
}

/* Older leaders leave versions of jobs of which nothing else is stored. Returns whether more versions remain. */
static bool sweep_versions(struct sched *s, struct records *p)
{
    for (int i = 0; i < LIMIT_STEP_UPDATES_SEEN; i++) {
        const struct api_stored_job_version *v = store_next_job_version(s->store, p->kept_job, p->kept_number);
        if (!v) return false;
        if (store_job(s->store, v->job->key))
            keep_place(p, v->job->key, v->info->number);
        else
            version_remove(s, v);
    }
    return true;
}

static void sweep_batch(struct sched *s, struct sched_timer *t)
{
    struct records *p = s->records;
    int64_t delay_ms = 1;
    bool has_more = p->is_at_versions ? sweep_versions(s, p) : sweep_jobs(s, p);
    if (!has_more) {
        keep_place(p, NULL, 0);

        /* The versions follow the jobs, except in a leader's first sweep, which prunes nothing. */
        p->is_at_versions = p->has_checked_all && !p->is_at_versions;
        p->has_checked_all = true;
        if (!p->is_at_versions) delay_ms = s->config.job_update_history_pruning_interval;
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, delay_ms, sweep_batch);
}

void sweep_on_leading(struct sched *s)
{
    struct records *p = s->records;
    p->has_checked_all = !store_next_job(s->store, NULL);
    sched_timer_set(s, &p->timer, TIMER_NEEDS_FRAMEWORK,
                    p->has_checked_all ? s->config.job_update_history_pruning_interval : 1, sweep_batch);
}
