#include "core/replace/pulls.h"

#include "core/base/ipv4.h"
#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/replace/replace_impl.h"
#include "core/launch/registry.h"
#include "core/launch/transfer_task.h"
#include "core/placement/probe_tasks.h"
#include "core/placement/queue/secrets.h"
#include "core/placement/volumes/transfer_tasks.h"
#include "core/sched/parked_calls.h"
#include "core/store/new_tasks.h"
#include "core/store/operation_records.h"
#include "core/tasks/downloads.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/status.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

#include <assert.h>

enum {
    PROBE_RAM_MB = 32,
    PLACING_TICK_MS = 20,
    RETURN_MS = 5 * 60 * 1000, /* for an agent that has interrupted a pull, as by its restart */
    OFFER_MS = 10 * 1000,      /* for an offer that is on its way */
    ATTEMPTS = 3,              /* of a probe that Mesos loses */
    RECONCILE_MS = 60 * 1000,  /* so that a launch that was lost does not take the whole time limit */
    ABANDONED_MS = 90 * 1000,  /* without a caller that asks */
    RECENT_MS = 5 * 60 * 1000, /* in which no clean-up is expected to remove a pulled image */
    FAILURE_BYTES = 1024,
};

struct pull {
    struct operation op;         /* first member */
    struct pull_request request; /* in op.arena. It has no `job`, and is zeroed in an inherited pull. */
    struct pull_result result;   /* in op.arena */
    struct sched *sched;
    struct config *config;    /* of the probe; a counted reference, or NULL */
    const struct task *probe; /* the latest; a counted reference, or NULL */
    int n_attempts;
    int64_t asked_ms, reconciled_ms; /* on the monotonic clock */

    struct secret_request read;
    bool has_secrets;
    struct secret_list secrets; /* in secrets_arena, until the pull ends */
    struct arena secrets_arena;
};

static const struct operation_kind pull_kind;

/* NULL for an operation of another kind. */
static struct pull *pull_of(const struct operation *op)
{
    return op->kind == &pull_kind ? (struct pull *)op : NULL;
}

/* ---------------- the probe ---------------- */

/* Gives the probe the job's files from which Docker takes logins. Returns whether it has a login now. */
static bool add_login_files(struct api_command_task *probe, const struct launch_plan *job, struct arena *a)
{
    const struct api_command_task *command = launch_command(job);
    probe->files = ARENA_ARRAY(a, struct api_task_file, command->n_files);
    for (uint32_t i = 0; job->in_docker && i < command->n_files; i++)
        if (docker_setting_at(command->files[i].path) != DOCKER_IGNORES)
            probe->files[probe->n_files++] = command->files[i];
    probe->has_files = probe->n_files > 0;
    return probe->registry || probe->n_files;
}

static struct config *probe_config(struct sched *s, const struct pull_request *request)
{
    struct arena *a = &s->step.scratch;
    const struct launch_plan *job = launch_plan_make(request->job, a);
    struct str program = STR("true");
    struct api_command_task command = { .registry = launch_command(job)->registry, .n_entrypoint = 1 };
    THRIFT_SET(&command, entrypoint, &program);
    bool has_login = add_login_files(&command, job, a);
    struct buf json = { 0 };
    json_write(&json, &api_command_task_desc, &command, JSON_PLAIN);
    struct api_executor_config executor = { .name = COMMAND_EXECUTOR_V2, .data = long_str(str_c(buf_cstr(&json))) };

    /* The Mesos containerizer takes the name in two parts. */
    struct str name = request->name;
    uint32_t colon = name.n;
    while (colon && name.p[colon - 1] != ':') colon--;
    struct api_docker_image parts = { .name = { name.p, colon ? colon - 1 : 0 },
                                      .tag = { name.p + colon, name.n - colon } };
    struct api_container container = { .mesos = &(struct api_mesos_container){
                                           .image = &(struct api_image){ .docker = &parts } } };
    struct api_docker_container docker = { .image = name };
    if (job->in_docker) container = (struct api_container){ .docker = &docker };

    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = 0.01 },
                                        { .has_ram_mb = true, .ram_mb = PROBE_RAM_MB } };
    struct api_task_config task = { .job = job->task->job,
                                    .owner = job->task->owner,
                                    .tier = job->task->tier,
                                    .has_constraints = job->task->has_constraints,
                                    .constraints = job->task->constraints,
                                    .n_constraints = job->task->n_constraints,
                                    .has_resources = true,
                                    .resources = resources,
                                    .n_resources = sizeof(resources) / sizeof(*resources),
                                    .executor_config = &executor,
                                    .container = &container };

    /* Without another login, a download may be one, or unpack into one. */
    if (job->in_docker && !has_login && job->task->n_mesos_fetcher_uris) {
        THRIFT_SET(&task, mesos_fetcher_uris, job->task->mesos_fetcher_uris);
        task.n_mesos_fetcher_uris = job->task->n_mesos_fetcher_uris;
    }

    /* This chooses the account that owns the sandbox, which the role may lack. */
    struct api_metadata owner = { STR(OPTION_DOCKER_OWNER), task_option(job->task, OPTION_DOCKER_OWNER) };
    THRIFT_SET(&task, metadata, &owner);
    task.n_metadata = owner.value.p != NULL;

    struct config *config = store_intern_config(s->store, &task);
    buf_release(&json);
    return config;
}

static void conclude(struct pull *p, enum pull_state state, struct str failure)
{
    assert(p->result.state == PULL_UNDER_WAY && state != PULL_UNDER_WAY);
    p->result.state = state;
    p->result.failure = arena_str(&p->op.arena, failure);
}

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct pull *p = container_of(r, struct pull, read);
    (void)s;
    if (!result->error.p) {
        p->secrets = secret_list_copy(result->secrets, &p->secrets_arena);
        p->has_secrets = true;
        return;
    }

    /* Without its login the job cannot start either, and its own wait says so. */
    conclude(p, p->request.mode == PULL_ALWAYS ? PULL_FAILED : PULL_UNANSWERED, result->error);
}

static void forget_probe(struct sched *s, struct pull *p)
{
    if (p->op.fetching_task) (void)download_of_secrets_take(s, p->probe->id);
    p->op.fetching_task = NULL;
}

static void launch(struct sched *s, struct pull *p, const struct offer *o)
{
    const char *id = uuid_new(&s->rng, &s->step.scratch).p;
    struct api_assigned_task assigned = { .task_id = arena_strf(&s->step.scratch, PROBE_TASK_PREFIX "%s", id),
                                          .slave_id = o->agent_id,
                                          .slave_host = o->hostname };
    struct api_scheduled_task api = { .assigned_task = &assigned, .status = API_SCHEDULE_STATUS_ASSIGNED };
    task_unref(p->probe);
    p->op.fetching_task = p->probe = new_task_unstored(s->store, &api, p->config);
    p->result.is_one_server = host_is_loopback(o->hostname);
    p->reconciled_ms = s->mono_ms;
    p->n_attempts++;

    download_store_key(s);
    probe_launch(s, &p->op,
                 (struct launch_task){ .task = p->probe,
                                       .secrets = p->secrets,
                                       .image = p->request.image,
                                       .pull = p->request.mode,
                                       .is_released = p->request.keeps_image });
    download_open(s, p->probe->id);
}

static void place_probe(struct sched *s, struct pull *p)
{
    bool is_coming = !p->has_secrets || !s->connected;
    const struct offer *o = is_coming ? NULL : probe_find_offer(s, p->config, p->request.agent_id, &is_coming);
    int64_t waited_ms = s->mono_ms - p->op.progress_ms;
    if (o)
        launch(s, p, o);
    else if (p->n_attempts && waited_ms > RETURN_MS)
        conclude(p, PULL_FAILED, STR("The pull was interrupted, and no agent has taken it up again."));
    else if (!p->n_attempts && (!is_coming || waited_ms > OFFER_MS))
        conclude(p, PULL_UNANSWERED, (struct str){ 0 });
    else
        operation_tick_within(&p->op, PLACING_TICK_MS);
}

static void on_probe_status(struct sched *s, struct pull *p, const struct status_update *u)
{
    if (!status_update_is_final(u) && u->state != MESOS_RUNNING) return;
    forget_probe(s, p);
    operation_wake(s, &p->op);

    if (launch_failed_to_pull(u)) {
        const char *advice = launch_advice(u, p->probe);
        struct str text = str_trim(utf8_cut(u->message, FAILURE_BYTES));
        conclude(p, PULL_FAILED, advice ? arena_strf(&s->step.scratch, "%s %.*s", advice, STR_ARG(text)) : text);
        return;
    }

    /* The image is there even if its container fails, as one without `true` does. */
    bool has_had_container = u->state == MESOS_FAILED && (u->source == SOURCE_EXECUTOR || *u->image_id);
    if (u->state == MESOS_RUNNING || u->state == MESOS_FINISHED || has_had_container) {
        if (*u->image_id) p->result.image.id = arena_str(&p->op.arena, str_c(u->image_id));
        if (*u->image_digest) p->result.image.digest = arena_str(&p->op.arena, str_c(u->image_digest));
        p->result.volumes = arena_str(&p->op.arena, u->image_volumes);
        p->result.is_local = u->knows_digests && !*u->image_digest;
        conclude(p, PULL_DONE, (struct str){ 0 });
        return;
    }

    p->op.progress_ms = s->mono_ms;
    if (p->n_attempts < ATTEMPTS) return;
    conclude(p, PULL_FAILED,
             str_trim(arena_strf(&s->step.scratch, "The pull was interrupted %d times. %.*s", ATTEMPTS,
                                 STR_ARG(utf8_cut(u->message, FAILURE_BYTES)))));
}

/* ---------------- the operation ---------------- */

static bool await_image(struct sched *s, struct operation *op)
{
    struct pull *p = pull_of(op);
    if (p->result.state == PULL_UNDER_WAY && !op->fetching_task) place_probe(s, p);
    if (p->result.state != PULL_UNDER_WAY) return true;

    if (s->mono_ms - p->asked_ms > ABANDONED_MS) return operation_fail(s, op, "nothing needs the image any more");
    if (s->mono_ms - op->began_ms > LIMIT_PULL_MS) {
        conclude(p, PULL_FAILED,
                 arena_strf(&s->step.scratch, "The pull has not ended within %d minutes.", LIMIT_PULL_MS / 60000));
        return true;
    }

    if (op->fetching_task && s->connected && s->mono_ms - p->reconciled_ms > RECONCILE_MS) {
        reconcile_tasks(s, (struct task_list){ &p->probe, 1 });
        p->reconciled_ms = s->mono_ms;
    }
    return false;
}

static const struct operation_step steps[] = { { .run = await_image }, { .run = NULL } };

static void on_end(struct sched *s, struct operation *op)
{
    struct pull *p = pull_of(op);
    forget_probe(s, p);
    secrets_cancel(s, &p->read);
    arena_release(&p->secrets_arena);
    gate_on_pull_end(s, op->record.pulls_for);
    parked_calls_wake(s);

    /* Releases and transfers would notice only at their next tick. */
    for (struct operation *other = s->operations->active; other && p->sched; other = other->next)
        if (other->step && !pull_of(other)) operation_wake(s, other);
}

/* on_event() hears of all updates of the probe. */
static void on_task_exit(struct sched *s, struct operation *op, const struct status_update *u)
{
    (void)u;
    operation_wake(s, op);
}

static struct str describe(const struct operation *op, struct arena *a)
{
    return arena_strf(a, "the pull of the image of %s", job_key_text(op->record.pulls_for, a).p);
}

static void release_pull(struct operation *op)
{
    struct pull *p = (struct pull *)op;
    if (p->sched) secrets_cancel(p->sched, &p->read);
    task_unref(p->probe);
    config_unref(p->config);
    arena_release(&p->secrets_arena);
}

static const struct operation_kind pull_kind = { .on_end = on_end,
                                                 .on_exit = on_task_exit,
                                                 .on_room = copy_on_task_gone,
                                                 .describe = describe,
                                                 .release = release_pull };

static void begin(struct sched *s, const struct pull_request *request)
{
    struct api_operation record = { .id = operation_new_id(s), .pulls_for = request->job->job };
    struct pull *p = operation_new(sizeof(*p), &pull_kind, &record);
    struct arena *a = &p->op.arena;
    p->request =
        (struct pull_request){ .name = arena_str(a, request->name),
                               .image = { arena_str(a, request->image.reference), arena_str(a, request->image.id) },
                               .mode = request->mode,
                               .keeps_image = request->keeps_image,
                               .agent_id = arena_str(a, request->agent_id) };
    p->sched = s;
    p->asked_ms = s->mono_ms;
    p->config = probe_config(s, request);
    p->op.step = steps;
    operation_begin(s, &p->op);
    if (!p->config || download_obstacle(s, p->config, 0, &s->step.scratch).p) {
        conclude(p, PULL_UNANSWERED, (struct str){ 0 });
        return;
    }

    p->has_secrets = !config_plan(p->config)->secrets.n;
    p->read = (struct secret_request){ .task = p->config->api, .done = on_secrets };
    if (!p->has_secrets) secrets_request(s, &p->read);
}

/* ---------------- asking ---------------- */

static bool is_same_request(const struct pull *p, const struct pull_request *request)
{
    if (!p->sched || !job_key_eq(p->op.record.pulls_for, request->job->job)) return false;
    if (p->request.mode != request->mode || !str_eq(p->request.agent_id, request->agent_id)) return false;
    return str_eq(p->request.name, request->name) && str_eq(p->request.image.reference, request->image.reference);
}

static bool is_fresh(const struct pull *p, const struct pull_request *request)
{
    /* One that was abandoned, or ended by a drain, has no result. */
    if (!operation_is_active(&p->op) && p->result.state == PULL_UNDER_WAY) return false;

    /* The tag may have moved since an earlier pull has read it. */
    if (request->mode == PULL_ALWAYS) return p->op.began_ms >= request->since_ms;
    return operation_is_active(&p->op) || p->op.ended_ms >= request->since_ms;
}

struct pull_result pull_ask(struct sched *s, const struct pull_request *request)
{
    assert(request->name.p);
    uint32_t n_active = 0;
    for (const struct operation *op = NULL; (op = operation_next(s, op));) {
        struct pull *p = pull_of(op);
        n_active += p && operation_is_active(op);
        if (!p || !is_same_request(p, request) || !is_fresh(p, request)) continue;

        p->asked_ms = s->mono_ms;
        struct pull_result result = p->result;
        result.image.id = arena_str(&s->step.scratch, result.image.id);
        result.image.digest = arena_str(&s->step.scratch, result.image.digest);
        result.volumes = arena_str(&s->step.scratch, result.volumes);
        result.failure = arena_str(&s->step.scratch, result.failure);
        return result;
    }

    if (n_active < LIMIT_ACTIVE_PULLS) begin(s, request);
    return (struct pull_result){ .state = PULL_UNDER_WAY };
}

bool pull_has_delivered(const struct sched *s, const struct pull_request *request)
{
    bool in_docker = image_is_for_docker(request->job);
    for (const struct operation *op = s->operations->ended; op; op = op->next) {
        const struct pull *p = pull_of(op);
        if (!p || p->result.state != PULL_DONE || s->mono_ms - op->ended_ms > RECENT_MS) continue;
        if (!p->result.is_one_server && !str_eq(p->probe->slave_id, request->agent_id)) continue;
        if (config_plan(p->config)->in_docker != in_docker) continue;

        if (request->image.reference.p && str_eq(p->result.image.id, request->image.id)) return true;
        if (str_eq(p->request.name, request->name) && str_eq(p->request.image.reference, request->image.reference))
            return true;
    }
    return false;
}

/* ---------------- the feature ---------------- */

static void inherit_pulls(struct sched *s)
{
    for (const struct api_operation *record = NULL; (record = store_next_operation(s->store, record));)
        if (job_key_valid(record->pulls_for) && !record->transfer && !record->application && !record->destroyed)
            operation_inherit(s, operation_new(sizeof(struct pull), &pull_kind, record));

    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        if (pull_of(op)) (void)operation_fail(s, op, "another scheduler has taken over");
    }
}

static void on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, PROBE_TASK_PREFIX)) return;
    for (struct operation *op = s->operations->active; op; op = op->next)
        if (pull_of(op) && op->fetching_task && str_eq(op->fetching_task->id, u->task_id))
            on_probe_status(s, pull_of(op), u);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING) inherit_pulls(s);
    if (ev->type != EV_STATUS || !s->operations->active) return;
    for (uint32_t i = 0; i < s->step.update->statuses_taken; i++) on_status(s, &ev->status.v[i]);
}

const struct sched_feature pull_feature = { .on_event = on_event };
