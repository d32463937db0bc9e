#include "core/jobs/data_warnings.h"

#include "core/thrift/job_key.h"
#include "core/thrift/task_backup.h"
#include "core/volumes/volumes.h"

enum { MAX_JOBS_COMPARED = 50, MAX_JOBS_NAMED = 3 };

/* ---------------- sizes ---------------- */

/* Returns whether the job has a volume. */
static bool warn_of_sizes(struct command *c, const struct api_task_config *task, int32_t size_before_mb)
{
    const struct store *store = c->s->store;
    int64_t smallest_mb = INT64_MAX, largest_mb = 0;
    for (const struct api_persistent_volume *v = store_first_job_volume(store, task->job); v;
         v = store_next_volume(store, VOLUMES_OF_JOB, v)) {
        if (store_instance_volume(store, v->job, v->instance) != v) continue;
        if (v->size_mb < smallest_mb) smallest_mb = v->size_mb;
        if (v->size_mb > largest_mb) largest_mb = v->size_mb;
    }

    int32_t size_mb = task_data_mb(task);
    if (size_mb != size_before_mb && smallest_mb < size_mb)
        WARN(c,
             "volumes grow from %lld MB to %d MB, and never shrink; an instance that runs is stopped only when its "
             "agent has the room",
             (long long)smallest_mb, size_mb);
    if (size_mb != size_before_mb && largest_mb > size_mb)
        WARN(c, "volumes never shrink: one of %lld MB keeps its size, although \"data.size\" is %d MB",
             (long long)largest_mb, size_mb);
    return largest_mb > 0;
}

/* ---------------- off-site copies ---------------- */

void data_warn_of_retention(struct command *c, const struct api_task_config *task)
{
    const struct api_backup_policy *before = task_backup_policy(volumes_last_config(c->s->store, task->job), c->a);
    const struct api_backup_policy *after = task_backup_policy(task, c->a);
    if (!before || !after) return;

    if (after->keep_hours < before->keep_hours || after->keep_days < before->keep_days ||
        after->keep_weeks < before->keep_weeks || after->keep_months < before->keep_months)
        WARN(c, "\"data.backup.keep\" of %.*s becomes shorter, so its next backup may delete older off-site copies",
             STR_ARG(task->job->name));
}

/* ---------------- a job that has been renamed ---------------- */

/* The image without its tag, or else the command. */
static struct str program_of(const struct launch_plan *plan)
{
    const struct api_container *c = plan->task->container;
    if (c && c->mesos && c->mesos->image && c->mesos->image->docker) return c->mesos->image->docker->name;
    if (!c || !c->docker) return launch_command(plan)->command;

    struct str image = c->docker->image;
    for (uint32_t i = image.n; i > 0 && image.p[i - 1] != '/'; i--)
        if (image.p[i - 1] == ':' || image.p[i - 1] == '@') image.n = i - 1;
    return image;
}

/* A file does not say what its job was called before, so this is a guess. */
static bool may_replace(struct command *c, const struct launch_plan *after, const struct api_persistent_volume *v)
{
    /* A job that dumps a database has the database's image, but is no service. */
    const struct api_task_config *other = volumes_last_config(c->s->store, v->job);
    if (other && other->is_service != after->task->is_service) return false;

    /* An idle volume may have been left behind, unless it only waits for the next run of its cron job. */
    if (store_volume_is_idle(c->s->store, v) && !store_cron_job(c->s->store, v->job)) return true;

    return other && str_eq(program_of(launch_plan_make(other, c->a)), program_of(after));
}

static void warn_of_predecessors(struct command *c, const struct launch_plan *after)
{
    const struct store *store = c->s->store;
    const struct api_job_key *job = after->task->job;
    uint32_t n_compared = 0, n_named = 0;
    for (const struct api_persistent_volume *v = store_first_volume(store, VOLUMES_OF_ROLE, job->role);
         v && n_compared < MAX_JOBS_COMPARED && n_named < MAX_JOBS_NAMED;
         v = store_next_volume(store, VOLUMES_OF_ROLE, v)) {
        /* Instance 0 stands for its job. */
        if (v->instance != 0 || store_instance_volume(store, v->job, 0) != v) continue;
        if (!str_eq(v->job->environment, job->environment)) continue;
        n_compared++;
        if (!may_replace(c, after, v)) continue;

        n_named++;
        const char *other = job_key_text(v->job, c->a).p;
        WARN(c,
             "the job starts with an empty volume. If it replaces %s, that job's data stays behind; hand it over with "
             "'aurora volume export --stop %s/0 FILE' and 'aurora volume import --stop %s/0 FILE'",
             other, other, job_key_text(job, c->a).p);
    }
}

void data_warn_of_changes(struct command *c, const struct launch_plan *after)
{
    const struct api_task_config *last = volumes_last_config(c->s->store, after->task->job);
    bool has_volume = warn_of_sizes(c, after->task, task_data_mb(last));
    if (!has_volume && !task_data_mb(last)) warn_of_predecessors(c, after);
    data_warn_of_retention(c, after->task);
}
