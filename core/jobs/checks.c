#include "core/jobs/checks.h"

#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/jobs/image_volumes.h"
#include "core/jobs/kept_paths.h"
#include "core/jobs/volume_commands.h"
#include "core/placement/offers/resources.h"
#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "core/sched/read.h"
#include "core/store/job_versions.h"
#include "core/tasks/creation.h"
#include "core/thrift/job_key.h"
#include "core/thrift/release_marks.h"

struct str command_user(const struct command *c)
{
    return c->user.p ? c->user : STR("UNSECURE");
}

static struct validation validation_for(const struct command *c)
{
    return (struct validation){ .config = &c->s->config,
                                .arena = c->a,
                                .lenient_isset = c->ev && c->ev->command.lenient_isset };
}

static void add_warnings(struct command *c, const struct validation *v)
{
    for (uint32_t i = 0; i < v->report.n_warnings; i++) command_warn(c, v->report.warnings[i].text);
}

static void warn_if_confined(struct command *c, const struct api_task_config *task)
{
    struct request request = request_of(task, &c->s->config);
    if (!command_is_confined(c) || (task->priority <= 0 && request.preemptible)) return;
    command_warn(c, STR("this token may not deploy to the whole role, so the job's \"priority\" and \"tier\" preempt "
                        "nothing in other environments"));
}

static bool group_accepts(struct command *c, const struct api_task_config *task)
{
    if (!sched_group_is_behind(c->s)) return true;

    const char *new_field = jobspec_field_beyond_previous(task, c->a);
    if (new_field) return command_group_is_current(c, arena_textf(c->a, "Field \"%s\"", new_field));
    if (!sched_group_is_mixed(c->s)) return true;

    const char *field = jobspec_field_beyond_aurora(task, c->a);
    return !field || command_group_ok(c, field);
}

/* These methods have no way to confirm a loss. applyJob has, and so makes the check itself. */
static bool deploys_without_options(const struct command *c)
{
    static const enum api_method methods[] = { API_METHOD_CREATE_JOB, API_METHOD_START_JOB_UPDATE,
                                               API_METHOD_SCHEDULE_CRON_JOB, API_METHOD_REPLACE_CRON_TEMPLATE };
    for (size_t i = 0; i < sizeof(methods) / sizeof(*methods); i++)
        if (c->method && c->method->idl == &api_methods[methods[i]]) return true;
    return false;
}

static bool features_accept(struct command *c, const struct api_task_config *task)
{
    if (!group_accepts(c, task)) return false;

    warn_if_confined(c, task);
    if (!storage_accept(c, task) || !data_accept(c, task)) return false;
    if (deploys_without_options(c) && !kept_paths_admit(c, task, PATHS_STRICT)) return false;
    for (const struct sched_feature *const *f = c->s->features; *f; f++)
        if ((*f)->accepts_config && !(*f)->accepts_config(c, task)) return false;
    return !deploys_without_options(c) || image_volumes_admit(c, task);
}

/* A caller must not name an image past -trusted_images. A deployment adds the job's marks afterwards. */
static void drop_marks(struct command *c, struct api_task_config *task)
{
    struct release_marks marks = task_marks(task);
    if (marks.image_id.p || marks.image_digest.p || marks.forced_by.p)
        task_set_marks(task, (struct release_marks){ 0 }, c->a);
}

/* An update can create a job. One that exists stays manageable after its environment was disallowed. */
bool task_accept(struct command *c, struct api_task_config *task, int32_t instance_count)
{
    drop_marks(c, task);
    struct validation v = validation_for(c);
    if (!validate_task(&v, task, instance_count) ||
        !(job_exists(c->s, task->job) || validate_environment(&v, task->job)))
        return REJECT(c, "%.*s", STR_ARG(v.message));

    add_warnings(c, &v);
    docker_owner_keep(c, task);
    thrift_normalize(&api_task_config_desc, task, c->a);
    return features_accept(c, task);
}

struct api_job_configuration *job_accept(struct command *c, const struct api_job_configuration *sent,
                                         const char *prefix)
{
    struct api_job_configuration *job = command_normal(c, &api_job_configuration_desc, sent);
    if (!job) {
        command_fail_blank(c);
        return NULL;
    }
    drop_marks(c, job->task_config);
    struct validation v = validation_for(c);
    if (!validate_job(&v, job)) {
        REJECT(c, "%s%.*s", prefix, STR_ARG(v.message));
        return NULL;
    }
    add_warnings(c, &v);
    docker_owner_keep(c, job->task_config);
    thrift_normalize(&api_job_configuration_desc, job, c->a);
    return features_accept(c, job->task_config) ? job : NULL;
}

struct config *config_accept(struct command *c, const struct api_task_config *task)
{
    struct config *config = store_intern_config(c->s->store, task);
    if (!config) REJECT(c, "The task configuration contains a union without a value.");
    return config;
}

bool job_is_known(struct command *c, const struct api_job_key *key)
{
    if (!job_key_valid(key)) return REJECT(c, "job must be a job key: role/environment/name.");
    if (!command_ready(c)) return false;
    return store_job(c->s->store, key) || store_job_versions(c->s->store, key).n ||
           REJECT(c, "Job %s does not exist.", job_key_text(key, c->a).p);
}

bool job_not_updating(struct command *c, const struct api_job_key *key)
{
    if (!command_ready(c)) return false;
    if (creation_of(c->s, key)) {
        struct str text = job_key_text(key, c->a);
        return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Job %.*s is being created", STR_ARG(text));
    }
    const struct job *j = store_job(c->s->store, key);
    return !(j && j->active_update) ||
           command_fail(c, API_RESPONSE_CODE_JOB_UPDATING_ERROR, "Job is currently updating");
}

bool job_may_change(struct command *c, const struct api_job_key *key)
{
    return job_not_updating(c, key) && long_command_room(c);
}

/* Characters above U+FFFF, which have four bytes, count twice. */
static uint32_t utf16_length(struct str s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s.n; i++) {
        unsigned char b = (unsigned char)s.p[i];
        n += (b & 0xc0) != 0x80;
        n += b >= 0xf0;
    }
    return n;
}

bool audit_message_ok(struct command *c, struct str message)
{
    size_t n = utf16_length(message);
    return n <= LIMIT_AUDIT_MESSAGE ||
           REJECT(c, "message: must have at most %d characters (got %zu)", LIMIT_AUDIT_MESSAGE, n);
}

bool job_is_settled(struct command *c, const struct api_job_key *key)
{
    if (!long_command_of(c->s, key)) return true;
    struct str text = job_key_text(key, c->a);
    return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Job %.*s is being changed by another request",
                        STR_ARG(text));
}

bool job_size_ok(struct command *c, int64_t instances)
{
    int64_t max = c->s->config.max_tasks_per_job;
    return (instances >= 1 && instances <= max) ||
           REJECT(c, "Instance count must be between 1 and %lld inclusive.", (long long)max);
}

bool job_is_new(struct command *c, const struct api_job_key *key)
{
    struct str text = job_key_text(key, c->a);
    return !job_exists(c->s, key) || REJECT(c, "Job %.*s already exists", STR_ARG(text));
}

struct task_list job_active_tasks(struct sched *s, const struct api_job_key *key, const int32_t *ids, uint32_t n)
{
    struct task_list l = store_job_current_tasks(s->store, key, &s->step.scratch);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < l.n; i++)
        if (status_in(l.v[i]->status, TASKS_ACTIVE) &&
            (!n || bsearch(&l.v[i]->instance_id, ids, n, sizeof(*ids), compare_i32)))
            l.v[kept++] = l.v[i];
    l.n = kept;
    tasks_sort_by_instance(l);
    return l;
}
