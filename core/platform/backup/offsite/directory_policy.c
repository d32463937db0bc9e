/* The field `backup` of a shared directory. Several jobs may state it: each of their schedules applies, and so does
 * each path that one of them excludes. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/cron/cron.h"
#include "core/record/record.h"

enum job_choice { JOBS_IN_SERVICE, STOPPED_JOBS };

static void add_schedule(struct sched *s, const struct api_job_configuration *job, struct str cron, struct item *it)
{
    struct zoned_schedule *own = &it->own_schedules[it->n_own_schedules];
    if (!cron.p || schedule_parse(cron, &own->schedule) != 0) return;

    /* If this leader lacks the job's time zone, keep the default zone: a copy at another hour is better than none. */
    const struct zone *zone = cron_zone_of(s, job);
    own->zone = zone ? zone : it->zone;
    if (it->n_own_schedules++ == 0) it->policy.cron = cron;
}

static void add_excluded(const struct api_directory_policy *stated, struct api_backup_policy *policy, struct arena *a)
{
    struct str *paths = ARENA_ARRAY(a, struct str, (size_t)policy->n_exclude + stated->n_exclude);
    for (uint32_t i = 0; i < policy->n_exclude; i++) paths[i] = policy->exclude[i];
    policy->exclude = paths;
    for (uint32_t i = 0; i < stated->n_exclude; i++)
        if (!strs_contain(paths, policy->n_exclude, stated->exclude[i]))
            paths[policy->n_exclude++] = stated->exclude[i];
}

/* Returns whether the directory has such a job. */
static bool read_jobs(struct sched *s, const struct api_shared_directory *d, enum job_choice choice, struct item *it)
{
    struct arena *a = &s->step.scratch;
    bool has_job = false;
    for (uint32_t i = 0; i < d->n_paths; i++) {
        struct api_job_key key = { d->key->role, d->key->environment, d->paths_keys[i] };
        const struct job *j = store_job(s->store, &key);
        if (!j || !j->record || job_is_stopped(j) != (choice == STOPPED_JOBS)) continue;
        has_job = true;

        struct api_job_configuration job = record_job(s, j->record);
        const struct api_directory_policy *stated = task_directory_policy(job.task_config, d->key->name, a);
        if (!stated) continue;
        if (!it->own_schedules) it->own_schedules = ARENA_ARRAY(a, struct zoned_schedule, d->n_paths);
        add_schedule(s, &job, stated->cron, it);
        add_excluded(stated, &it->policy, a);
    }
    return has_job;
}

void offsite_read_directory_policy(struct sched *s, const struct api_shared_directory *d, struct item *it)
{
    /* A stopped job counts only if all are stopped. Its successor under another name may have dropped the field. */
    if (!read_jobs(s, d, JOBS_IN_SERVICE, it)) (void)read_jobs(s, d, STOPPED_JOBS, it);
}
