/* Creates tasks of a job, for a command or for a feature. A crash must leave all of them or none, so one transaction
 * saves them all. For a few tasks this is the step's own transaction. For many, a large transaction is prepared in
 * slices; meanwhile the tasks are neither in the store nor in the log. When it has been compressed and is known to fit
 * into the log, one step adds the tasks to the store and the transaction to the log. The features hear of the tasks in
 * slices again. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/long_command.h"
#include "core/sched/repeat.h"
#include "core/store/config_references.h"
#include "core/store/new_tasks.h"
#include "core/tasks/creation.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

#include <assert.h>

struct creation {
    struct long_command l;
    struct config *config; /* counted reference */
    int32_t first;         /* instance id; the others follow, unless: */
    const int32_t *ids;    /* in arena */
    uint32_t n;
    int32_t version_number;
    size_t promised_bytes;                  /* 0 once the tasks are stored */
    struct api_stored_job_version *version; /* in arena; NULL: none */

    /* Only for a large job. */
    int64_t created_ms;     /* the same for all tasks */
    struct new_tasks tasks; /* those that have been prepared so far */
    bool stored;            /* then they are announced: */
    uint32_t announced;
    int err;
    struct api_op *answer;       /* in arena; see prepare_answer() */
    struct api_op *save_version; /* in arena; NULL: none */
    bool version_is_due;         /* save_version has yet to be prepared */
};

static struct creation *creation_of_command(struct long_command *l)
{
    return (struct creation *)l;
}

static int32_t instance_id(const struct creation *k, uint32_t i)
{
    return k->ids ? k->ids[i] : k->first + (int32_t)i;
}

static bool fits_one_step(const struct sched *s, const struct creation *k)
{
    return k->n == 1 ||
           (k->n <= LIMIT_STEP_CHANGED_TASKS && k->n * step_task_bytes(&s->step, k->config) <= LIMIT_STEP_BYTES);
}

/* The versionConfigOf of the job's version. `t` is a task with its config that precedes it in the log, or NULL. */
static struct str version_reference(const struct sched *s, const struct creation *k, const struct task *t)
{
    const struct api_job_configuration *job = k->version->job;
    if (!s->step.refers_to_configs || !t) return (struct str){ 0 };
    if (job->task_config != t->config->api || !job_key_eq(job->key, task_job(t))) return (struct str){ 0 };
    return t->id;
}

static void insert_at_once(struct sched *s, struct creation *k)
{
    int32_t ids[LIMIT_STEP_CHANGED_TASKS];
    for (uint32_t i = 0; i < k->n; i++) ids[i] = instance_id(k, i);
    tasks_insert(s, k->config, ids, k->n, "create");
    if (k->version) {
        const struct task *t = store_task_with_config(s->store, k->config->api);
        struct api_remove_tasks carrier = { .job_version = k->version,
                                            .version_config_of = version_reference(s, k, t) };
        step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
    }
    instances_created(s, k->config, k->n, k->version_number);
}

/* ---------------- large jobs ---------------- */

static void begin_preparing(struct sched *s, struct creation *k)
{
    s->preparing = &k->l;
    k->created_ms = s->wall_ms;
    if (!k->version) return;
    struct api_remove_tasks carrier = { .job_version = k->version };
    k->save_version = thrift_clone(&api_op_desc, &(struct api_op){ .remove_tasks = &carrier }, &k->l.arena);
    thrift_normalize(&api_op_desc, k->save_version, &k->l.arena);
    k->version_is_due = true;
}

static void prepare_slice(struct sched *s, struct creation *k)
{
    uint32_t room = step_room(&s->step, step_task_bytes(&s->step, k->config)), left = k->n - k->tasks.n;
    uint32_t n = left < room ? left : room;
    if (n > LIMIT_STEP_CHANGED_TASKS) n = LIMIT_STEP_CHANGED_TASKS;
    struct arena *a = &s->step.update->arena;
    struct api_save_tasks *save = ARENA_NEW(a, struct api_save_tasks);
    *save = (struct api_save_tasks){ .has_tasks = true,
                                     .n_tasks = n,
                                     .tasks = ARENA_ARRAY(a, struct api_scheduled_task, n) };
    for (uint32_t i = 0; i < n; i++) {
        task_prepare(s, k->config, instance_id(k, k->tasks.n), k->created_ms, a, &save->tasks[i]);

        /* Refer only within the transaction: a stored task may be gone when it is committed. */
        if (s->step.refers_to_configs && k->tasks.n)
            save->tasks[i].assigned_task->config_of = arena_str(a, k->tasks.v[k->tasks.n - 1]->id);
        new_tasks_add(&k->tasks, s->store, &save->tasks[i], k->config);
    }
    step_prepare(&s->step, &(struct api_op){ .save_tasks = save },
                 k->tasks.n == k->n && !k->version_is_due && !k->l.call.key.p);
}

static void prepare_version(struct sched *s, struct creation *k)
{
    k->version_is_due = false;
    k->save_version->remove_tasks->version_config_of = version_reference(s, k, k->tasks.v[0]);
    step_prepare(&s->step, k->save_version, !k->l.call.key.p);
}

/* The answer to a call that may be repeated is a part of the transaction: both are durable, or neither is. */
static void prepare_answer(struct sched *s, struct creation *k)
{
    struct api_response ok = { .has_response_code = true, .response_code = API_RESPONSE_CODE_OK, .has_details = true };
    k->answer = repeat_op(s, &k->l.call, k->l.response ? k->l.response : &ok, &k->l.arena);
    step_prepare(&s->step, k->answer, true);
}

/* One line for the job: a line for each task would take a third of the step. Later changes of each task are logged. */
static void log_created(struct sched *s, const struct creation *k)
{
    struct str job = job_key_text(k->config->api->job, &s->step.scratch);
    logline(LOG_INFO, "instances-created", "job=%.*s first=%d instances=%u", STR_ARG(job), instance_id(k, 0), k->n);
}

static void log_too_large(struct sched *s, const struct creation *k)
{
    struct str job = job_key_text(k->config->api->job, &s->step.scratch);
    logline(LOG_WARN, "job-too-large", "job=%.*s instances=%u config_bytes=%u", STR_ARG(job), k->n, k->config->n_bytes);
}

static void keep_promise(struct sched *s, struct creation *k)
{
    s->promised_bytes -= k->promised_bytes;
    k->promised_bytes = 0;
}

static void apply_prepared(struct sched *s, const struct api_op *op)
{
    int err = store_apply(s->store, op);
    assert(!err);
}

static void commit(struct sched *s, struct creation *k)
{
    new_tasks_store(&k->tasks, s->store);
    if (k->save_version) apply_prepared(s, k->save_version);
    if (k->answer) {
        apply_prepared(s, k->answer);
        free((char *)k->l.call.key.p);
        k->l.call = (struct call_id){ 0 };
    }
    k->stored = true;
    keep_promise(s, k);
    log_created(s, k);
    step_commit(&s->step);
    instances_created(s, k->config, k->n, k->version_number);
}

/* Features hear of the last change of a task that has been changed since. */
static enum slice announce_slice(struct sched *s, struct creation *k)
{
    for (uint32_t i = 0; i < LIMIT_STEP_CHANGED_TASKS && k->announced < k->n; i++) {
        const struct task *t = k->tasks.v[k->announced++];
        if (task_is_present(t)) task_changed(s, t, API_SCHEDULE_STATUS_INIT, false);
    }
    return k->announced < k->n ? SLICE_MORE : SLICE_LAST;
}

/* Lets the next large job prepare its transaction. */
static void end_preparing(struct sched *s)
{
    s->preparing = NULL;
    for (struct long_command *l = s->long_commands; l; l = l->next) long_command_wake(l);
}

static enum slice next_slice(struct sched *s, struct long_command *l)
{
    struct creation *k = creation_of_command(l);
    if (k->stored) return announce_slice(s, k);

    /* A transaction that has been begun is completed, even if the group's upgrade lets the job fit now. */
    if (s->preparing != l && fits_one_step(s, k)) {
        insert_at_once(s, k);
        return SLICE_LAST;
    }
    if (s->preparing && s->preparing != l) return SLICE_WAITS;
    if (!s->preparing) begin_preparing(s, k);
    if (!k->err && (k->tasks.n < k->n || k->version_is_due || (l->call.key.p && !k->answer))) {
        if (k->tasks.n < k->n)
            prepare_slice(s, k);
        else if (k->version_is_due)
            prepare_version(s, k);
        else
            prepare_answer(s, k);
        return SLICE_WAITS;
    }
    if (k->err)
        log_too_large(s, k);
    else
        commit(s, k);
    end_preparing(s);
    return k->err ? SLICE_LAST : SLICE_MORE;
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_PREPARED) return;
    assert(s->preparing);
    creation_of_command(s->preparing)->err = ev->prepared.err;
    long_command_go_on(s, s->preparing);
}

static void finish(struct command *c, struct long_command *l)
{
    struct creation *k = creation_of_command(l);
    if (k->err)
        REJECT(c, "The job is too large to be stored: %u instances with a configuration of %u bytes each.", k->n,
               k->config->n_bytes);
    else
        command_workload(c, "thrift_workload", k->n);
}

static void release(struct sched *s, struct long_command *l)
{
    struct creation *k = creation_of_command(l);
    keep_promise(s, k);
    config_unref(k->config);
    new_tasks_release(&k->tasks);
}

static const struct long_command_kind creation_kind = { next_slice, finish, release };

/* ---------------- interface ---------------- */

/* The config is in the store already. */
static size_t bytes_of(uint32_t n)
{
    return (size_t)n * TASK_BYTES_WITHOUT_CONFIG;
}

static struct creation *creation_new(struct sched *s, struct config *config, int32_t first, uint32_t n)
{
    struct creation *k = xcalloc(1, sizeof(*k));
    k->config = config_ref(config);
    k->l.job = config->api->job;
    k->first = first;
    k->n = n;
    k->promised_bytes = bytes_of(n);
    s->promised_bytes += k->promised_bytes;
    return k;
}

/* The config may have megabytes. It is not copied if the creation holds it anyway. */
static struct api_stored_job_version *copy_version(struct creation *k, const struct api_stored_job_version *version)
{
    struct api_job_configuration job = *version->job;
    struct api_stored_job_version rest = *version;
    bool is_held = job.task_config == k->config->api;
    if (is_held) job.task_config = NULL;
    rest.job = &job;

    struct api_stored_job_version *copy = thrift_clone(&api_stored_job_version_desc, &rest, &k->l.arena);
    if (is_held) copy->job->task_config = version->job->task_config;
    return copy;
}

bool creation_may_start(struct command *c, uint32_t n)
{
    return long_command_fits(c, bytes_of(n)) && !command_is_dry(c, "create %s.", command_count(c, n, "instance"));
}

void creation_start(struct command *c, const struct new_instances *wanted)
{
    struct creation *k = creation_new(c->s, wanted->config, wanted->first, wanted->n);
    if (wanted->ids) k->ids = ARENA_EXTEND(&k->l.arena, wanted->ids, k->n, 0);
    if (wanted->version) k->version = copy_version(k, wanted->version);
    k->version_number = wanted->version_number;
    long_command_start(c, &k->l, &creation_kind);
}

bool creation_queue(struct sched *s, struct config *config, int32_t first, uint32_t n)
{
    if (!state_has_room(s, bytes_of(n))) return false;
    struct creation *k = creation_new(s, config, first, n);
    if (fits_one_step(s, k)) {
        insert_at_once(s, k);
        long_command_free(s, &k->l, &creation_kind);
    } else {
        long_command_queue(s, &k->l, &creation_kind);
    }
    return true;
}

bool creation_of(const struct sched *s, const struct api_job_key *key)
{
    for (struct long_command *l = s->long_commands; l; l = l->next)
        if (l->kind == &creation_kind && job_key_eq(creation_of_command(l)->config->api->job, key)) return true;
    return false;
}

uint32_t creation_unannounced(const struct sched *s, const struct config *config)
{
    uint32_t n = 0;
    for (struct long_command *l = s->long_commands; l; l = l->next) {
        const struct creation *k = creation_of_command(l);
        if (l->kind == &creation_kind && k->stored && k->config == config) n += k->n - k->announced;
    }
    return n;
}

struct usage creations_usage(const struct sched *s, struct str role, enum quota_class class)
{
    struct usage sum = { 0 };
    for (struct long_command *l = s->long_commands; l; l = l->next) {
        const struct creation *k = creation_of_command(l);
        if (l->kind != &creation_kind || k->stored) continue;
        const struct api_job_key *job = k->config->api->job;
        if (k->config->quota_class != class || !str_eq(job->role, role)) continue;
        if (store_cron_job(s->store, job)) continue; /* its template counts already */
        usage_add(&sum, config_usage_of(k->config->api, k->n), 1);
    }
    return sum;
}

const struct sched_feature creation_feature = { .on_event = on_event };
