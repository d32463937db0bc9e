/* The steps that only a dump has: README.md. */
#include "core/base/ipv4.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/script.h"
#include "core/record/images.h"
#include "core/store/new_tasks.h"
#include "core/tasks/downloads.h"
#include "core/tasks/status.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/task_backup.h"
#include "core/platform/backup/transfer/transfer_impl.h"
#include "core/volumes/volume_use.h"

/* Every port is free in a loader's network. These are below the range for outgoing connections. */
enum { FIRST_LOADER_PORT = 30000 };
/* Mesos offers a volume within seconds of its creation. */
enum { CREATION_MS = 10 * 1000 };

static struct transfer_task task_beside(const struct operation *op, const struct task *entered, enum transfer_side side,
                                        struct str script)
{
    return (struct transfer_task){
        .transfer_id = op->record.id,
        .side = side,
        .is_live = true,
        .dump = { .task_id = entered->id, .script = script, .launch = script_launch_word(config_plan(entered->config)) }
    };
}

static bool launch_beside(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                          struct transfer_task task)
{
    task.volume_id = v->id;
    download_store_key(s);
    const char *obstacle = copy_launch_beside(s, op, v, task);
    return !obstacle || operation_wait(op, "%s", obstacle);
}

/* ---------------- saving ---------------- */

/* Only the pg_dumpall of the newer version writes all that this version needs. The agent compares the two. */
static void offer_new_image(struct sched *s, const struct transfer *upgrade, struct str host,
                            struct transfer_task *task)
{
    struct arena *a = &s->step.scratch;
    const struct config *old = upgrade->old_config, *next = upgrade->target.config;
    const struct api_dump_method *dump = task_dump_method(old->api, a);
    if (dump->kind != API_DUMP_KIND_POSTGRES || !config_plan(next)->in_docker) return;

    struct launch_image image = image_of_launch(s, next, host_is_loopback(host), a);
    task->dump.new_image = image.reference.n ? image.reference : image_name(next->api);
    task->dump.login_script = dump_login_script(config_plan(old), dump, a);
    task->dump.new_script = dump_new_image_script();
}

bool dump_launch_sender(struct sched *s, struct operation *op)
{
    struct api_volume_transfer *api = op->record.transfer;
    const struct transfer *upgrade = upgrade_awaiting_dump(s, api->job, api->instance);
    const struct task *server = upgrade ? upgrade->load.loader : transfer_writer(s, api->job, api->instance);
    if (!upgrade && (!server || server->status != API_SCHEDULE_STATUS_RUNNING))
        return operation_fail(s, op, "the instance has stopped");

    struct arena *a = &s->step.scratch;
    const struct config *config = upgrade ? upgrade->old_config : server->config;
    const struct api_dump_method *dump = task_dump_method(config->api, a);
    if (!dump) return operation_fail(s, op, "the instance no longer has \"data.backup.dump\"");

    const struct api_persistent_volume *v = store_instance_volume(s->store, api->job, api->instance);
    if (volume_used_bytes(s, v) > 0) api->expected_bytes = volume_used_bytes(s, v);

    const struct launch_plan *plan = config_plan(config);
    struct transfer_task task = task_beside(op, server, SIDE_SENDER, dump_save_script(plan, dump, a));
    if (upgrade) offer_new_image(s, upgrade, v->host, &task);
    task.dump.cover_script = dump_cover_script(plan, dump, upgrade ? DUMPS_LOADER : DUMPS_INSTANCE, a);
    task.backup = transfer_of(op)->backup;
    return launch_beside(s, op, v, task);
}

/* ---------------- the loader's secrets ---------------- */

/* The first loader of an upgrade is the old version, on the instance's own volume. */
static struct config *job_of_loader(const struct transfer *t)
{
    return t->old_config ? t->old_config : t->target.config;
}

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct transfer *t = container_of(r, struct transfer, load.request);
    if (result->error.p) {
        (void)operation_fail(s, &t->listed.op, "%s", arena_str(&s->step.scratch, result->error).p);
        return;
    }
    t->load.secrets = secret_list_copy(result->secrets, &t->load.arena);
    operation_wake(s, &t->listed.op);
}

bool dump_read_secrets(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    struct str obstacle = download_obstacle(s, job_of_loader(t), 0, &s->step.scratch);
    if (obstacle.p) return operation_fail(s, op, "%s", obstacle.p);
    if (!config_plan(job_of_loader(t))->secrets.n || t->load.secrets.n) return true;

    t->load.sched = s;
    t->load.request.task = job_of_loader(t)->api;
    t->load.request.done = on_secrets;
    secrets_request(s, &t->load.request);
    return operation_wait(op, "the job's secrets are being read");
}

void dump_release(struct load_work *w)
{
    if (w->sched) secrets_cancel(w->sched, &w->request);
    if (w->loader) task_unref(w->loader);
    arena_release(&w->arena);
    *w = (struct load_work){ 0 };
}

/* ---------------- the loader ---------------- */

/* transfer_find_obstacle() fails the transfer before any step could miss it. */
static const struct api_persistent_volume *target_of(const struct sched *s, const struct operation *op)
{
    const struct transfer *t = (const struct transfer *)op;
    const struct api_persistent_volume *v = store_volume(s->store, t->old_config ? t->old_volume_id : op->record.id);
    assert(v);
    return v;
}

static bool await_volume(struct sched *s, struct operation *op)
{
    /* The wait for -volume_reuse_delay does not count toward the limit. */
    if (volume_busy_ms(s, target_of(s, op))) op->progress_ms = s->mono_ms;

    /* Mesos drops a creation whose offer it has just withdrawn, and does not say so. */
    struct transfer *t = transfer_of(op);
    bool is_missing = !volume_was_offered(s, target_of(s, op)) && s->mono_ms - t->load.created_ms > CREATION_MS;
    if (is_missing && t->load.space == SPACE_UNCHECKED && copy_repeat_creation(s, &t->target))
        t->load.created_ms = s->mono_ms;

    const char *obstacle = copy_prepare_volume(s, target_of(s, op), t->target.config);
    return !obstacle || operation_wait(op, "%s", obstacle);
}

/* Estimates the disk that the loaded dump will take. 0: unknown, or no instance is at risk. */
static int64_t needed_bytes(const struct sched *s, const struct api_volume_transfer *api)
{
    enum { MOST_GROWTH = 4, EMPTY_SERVER_BYTES = 256 << 20 };
    const struct task *writer = transfer_writer(s, api->job, api->instance);
    if (!api->rehearsal && (!writer || task_awaits_agent(s, writer))) return 0;

    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    int64_t bytes = present ? volume_used_bytes(s, present) : 0;
    int64_t dump_bytes = api->expected_bytes;

    /* A restore may be meant to undo a growth, so the dump's size bounds the estimate. A rehearsal can be cautious. */
    bool has_grown = dump_bytes && (bytes - EMPTY_SERVER_BYTES) / MOST_GROWTH > dump_bytes;
    if (has_grown && !api->rehearsal) return MOST_GROWTH * dump_bytes + EMPTY_SERVER_BYTES;

    /* It may also undo a loss. */
    return bytes > dump_bytes ? bytes : dump_bytes;
}

/* Mesos counts only the disk that it has promised, so a script asks the file system. */
bool dump_check_space(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (t->load.space == SPACE_CHECKING) return operation_wait(op, "the agent's free disk space is being checked");
    if (!await_volume(s, op)) return false;
    if (t->load.space == SPACE_CHECKED) return true;

    t->load.needed_bytes = needed_bytes(s, &t->listed.api);
    if (!t->load.needed_bytes) return true;

    struct arena *a = &s->step.scratch;
    struct str id = arena_strf(a, VOLUME_OPENER_PREFIX "space.%s", op->record.id.p);
    copy_launch_script(s, op, target_of(s, op), id, dump_space_script(t->load.needed_bytes, a));
    op->needed_host = op->record.transfer->target_host;
    t->load.space = SPACE_CHECKING;
    return false;
}

void dump_on_check_exit(struct sched *s, struct operation *op, const struct status_update *u)
{
    /* If the check itself has failed, go on: the receiver watches the disk too. */
    struct transfer *t = transfer_of(op);
    if (!str_eq(u->message, STR("Command exited with status " DUMP_NO_SPACE_STATUS))) {
        t->load.space = SPACE_CHECKED;
        operation_wake(s, op);
        return;
    }

    const char *advice = t->listed.api.rehearsal ? "" : "; free some, or stop the job to try anyway";
    long long mb = ((t->load.needed_bytes - 1) >> 20) + 1;
    (void)operation_fail(s, op, DUMP_NO_SPACE " for about %lld MB%s", mb, advice);
}

/* The server listens on the ports on which it would in the job, as far as the job names them. */
static void choose_ports(const struct launch_plan *plan, struct api_assigned_task *ret, struct arena *a)
{
    ret->assigned_ports_keys = ARENA_ARRAY(a, struct str, plan->task->n_resources);
    ret->assigned_ports = ARENA_ARRAY(a, int32_t, plan->task->n_resources);
    for (uint32_t i = 0; i < plan->task->n_resources; i++) {
        struct str name = plan->task->resources[i].named_port;
        if (!name.p) continue;

        const struct api_port_details *details = command_task_port_details(launch_command(plan), name);
        int32_t port = details && details->host ? details->host : FIRST_LOADER_PORT + (int32_t)i;
        ret->assigned_ports_keys[ret->n_assigned_ports] = name;
        ret->assigned_ports[ret->n_assigned_ports++] = command_task_listen_port(launch_command(plan), name, port);
    }
}

static const struct api_task_config *loader_config(const struct transfer *t, struct arena *a)
{
    return dump_loader_config(config_plan(job_of_loader(t)), t->load.options, a);
}

/* The most memory below the job's with which the loader fits, and leaves room for a backup's task. 0: too little. */
static int64_t find_smaller_ram_mb(struct sched *s, const struct transfer *t)
{
    enum { LEAST_MB = 32, FOR_BACKUP_MB = 32 };
    struct loader_options options = t->load.options;
    int64_t fits_mb = LEAST_MB - 1, too_much_mb = t->target.config->usage.ram_mb;
    while (too_much_mb - fits_mb > 1) {
        int64_t mb = (fits_mb + too_much_mb) / 2;
        options.ram_mb = mb + FOR_BACKUP_MB;
        const struct api_task_config *loader =
            dump_loader_config(config_plan(t->target.config), options, &s->step.scratch);
        if (copy_loader_fits(s, target_of(s, &t->listed.op), loader))
            fits_mb = mb;
        else
            too_much_mb = mb;
    }
    return fits_mb < LEAST_MB ? 0 : fits_mb;
}

bool dump_fits_beside(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_persistent_volume *target = target_of(s, op);
    if (!transfer_can_load_beside(t->target.config->api, &s->step.scratch)) return false;

    /* On another agent, nothing would keep the loader's room for the instance while that stops. */
    const struct task *writer = transfer_writer(s, target->job, target->instance);
    if (!t->listed.api.rehearsal && !(writer && str_eq(writer->slave_id, target->agent_id))) return false;
    if (copy_loader_fits(s, target, loader_config(t, &s->step.scratch))) return true;

    if (t->listed.api.rehearsal) t->load.options.ram_mb = find_smaller_ram_mb(s, t);
    return t->load.options.ram_mb != 0;
}

/* NULL if its config is too large. */
static const struct task *new_loader(struct sched *s, const struct transfer *t)
{
    struct arena *a = &s->step.scratch;
    const struct launch_plan *plan = config_plan(job_of_loader(t));
    struct config *config = store_intern_config(s->store, loader_config(t, a));
    if (!config) return NULL;

    /* The id is also in the URLs of its files, so each launch gets another one. */
    struct str id = arena_strf(a, LOADER_TASK_PREFIX "%s", t->listed.api.id.p);
    if (t->old_config) id = arena_strf(a, "%s-old", id.p);
    if (t->load.options.is_restarted) id = arena_strf(a, "%s-again", id.p);
    if (t->n_rejections) id = arena_strf(a, "%s-%u", id.p, t->n_rejections);

    /* A server that listens on its host's name must find that in a network that has only loopback. */
    struct api_assigned_task assigned = { .task_id = id,
                                          .slave_id = target_of(s, &t->listed.op)->agent_id,
                                          .slave_host = STR("127.0.0.1"),
                                          .instance_id = t->listed.api.instance };
    choose_ports(plan, &assigned, a);
    struct api_scheduled_task api = { .assigned_task = &assigned, .status = API_SCHEDULE_STATUS_ASSIGNED };
    const struct task *loader = new_task_unstored(s->store, &api, config);
    config_unref(config);
    return loader;
}

/* The job keeps its stored image unless the job file names another. */
static struct launch_image image_of_loader(struct sched *s, struct operation *op)
{
    const struct transfer *t = transfer_of(op);
    return image_of_launch(s, t->load.loader->config, host_is_loopback(target_of(s, op)->host), &s->step.scratch);
}

bool dump_launch_loader(struct sched *s, struct operation *op)
{
    /* The stopped task may still have a socket or a lock on the host. */
    const struct api_volume_transfer *api = op->record.transfer;
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    if (!transfer_of(op)->load.is_beside && present && volume_busy_ms(s, present)) {
        op->progress_ms = s->mono_ms;
        return operation_wait(op, "the agent may still be destroying the instance's task");
    }

    struct load_work *w = &transfer_of(op)->load;
    if (!w->loader) w->loader = new_loader(s, transfer_of(op));
    if (!w->loader) return operation_fail(s, op, "the job's configuration is too large");

    download_store_key(s);
    const char *obstacle = copy_launch_loader(s, op, target_of(s, op), w->loader, image_of_loader(s, op), w->secrets);
    if (obstacle) return operation_wait(op, "%s", obstacle);

    op->fetching_task = w->loader;
    download_open(s, w->loader->id);
    return true;
}

void dump_on_status(struct sched *s, const struct status_update *u)
{
    if (u->state != MESOS_RUNNING || !str_has_prefix(u->task_id, LOADER_TASK_PREFIX)) return;
    for (struct operation *op = s->operations->active; op; op = op->next) {
        if (!op->record.transfer || !op->fetching_task || !str_eq(op->fetching_task->id, u->task_id)) continue;
        struct load_work *w = &transfer_of(op)->load;
        op->fetching_task = NULL;
        w->is_running = true;
        w->secrets = (struct secret_list){ 0 };
        arena_release(&w->arena);
        operation_wake(s, op);
    }
}

static const char *place(const struct transfer *t)
{
    return t->old_config ? "without its network" : "on the new volume";
}

bool dump_await_loader(struct sched *s, struct operation *op)
{
    (void)s;
    const struct transfer *t = transfer_of(op);
    return t->load.is_running || operation_wait(op, "the job is starting %s", place(t));
}

/* A kill at a limit below the job's says nothing about the dump. Returns whether it has failed the transfer. */
static bool fail_if_too_small(struct sched *s, struct operation *op, bool was_killed)
{
    long long mb = transfer_of(op)->load.options.ram_mb;
    if (!mb || !was_killed) return false;
    (void)operation_fail(s, op, "the agent has no room for the job, which needs more than the %lld MB that are free",
                         mb);
    return true;
}

void dump_fail_script(struct sched *s, struct operation *op, struct str text)
{
    /* A script that dies with its container reports only its status. */
    if (fail_if_too_small(s, op, str_contains(text, DUMP_NO_MEMORY) || str_contains(text, "exited with status 137")))
        return;

    struct transfer *t = transfer_of(op);
    t->blames_dump = !str_contains(text, DUMP_NO_SPACE);
    const char *when = t->load.options.is_restarted ? "after a restart on the new volume, " : "";
    (void)operation_fail(s, op, "%s%.*s", when, STR_ARG(text));
}

void dump_dismiss_loader(struct sched *s, struct operation *op)
{
    enum { GRACE_MS = 1000 };
    const struct task *loader = transfer_of(op)->load.loader;
    if (!loader || !op->record.n_tasks || !s->connected) return;

    struct effect *e = step_effect(&s->step, EFFECT_KILL);
    e->kill.task_id = arena_str(&s->step.update->arena, loader->id);
    e->kill.agent_id = arena_str(&s->step.update->arena, loader->slave_id);
    e->kill.grace_ms = GRACE_MS;
}

void dump_on_loader_exit(struct sched *s, struct operation *op, const struct status_update *u)
{
    /* On cgroups v2, Docker does not always know that it was the kernel. */
    bool was_killed =
        str_eq(u->reason_name, STR("REASON_CONTAINER_LIMITATION_MEMORY")) || str_contains(u->message, "status 137");
    if (fail_if_too_small(s, op, was_killed)) return;

    struct str reason = utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES);
    struct str why =
        arena_strf(&s->step.scratch, "the job has terminated %s (%.*s); its output is in the sandbox %.*s on %s",
                   place(transfer_of(op)), STR_ARG(reason), STR_ARG(u->task_id), target_of(s, op)->host.p);
    bool has_started = !str_eq(u->reason_name, STR("REASON_CONTAINER_LAUNCH_FAILED"));
    transfer_of(op)->blames_dump = has_started && (u->state == MESOS_FAILED || u->state == MESOS_FINISHED);
    (void)operation_fail(s, op, "%s", why.p);
}

/* ---------------- loading ---------------- */

bool dump_launch_receiver(struct sched *s, struct operation *op)
{
    const struct transfer *t = transfer_of(op);
    struct arena *a = &s->step.scratch;
    const struct api_dump_method *dump = task_dump_method(t->target.config->api, a);
    struct str script = dump_load_script(config_plan(t->target.config), dump, t->load.options, a);
    return launch_beside(s, op, target_of(s, op), task_beside(op, t->load.loader, SIDE_RECEIVER, script));
}

/* Only an offer of the volume proves that its server has stopped. */
bool dump_stop_loader(struct sched *s, struct operation *op)
{
    operation_kill_tasks(s, op, 0);
    return volume_was_offered(s, target_of(s, op)) ||
           operation_wait(op, "the job is stopping %s", place(transfer_of(op)));
}

/* ---------------- checking ---------------- */

void dump_renew_loader(struct sched *s, struct operation *op)
{
    struct load_work *w = &transfer_of(op)->load;
    assert(!op->record.n_tasks);
    sched_timer_cancel(s, &op->kill_timer);
    op->killed_ms = 0;
    op->needed_host = arena_str(&op->arena, target_of(s, op)->host);

    /* A container's processes end with it, so the second start need not lengthen an outage by -volume_reuse_delay. */
    volume_note_unused(s, target_of(s, op));

    (void)download_of_secrets_take(s, w->loader->id);
    task_unref(w->loader);
    w->loader = NULL;
    w->is_running = false;
}

bool dump_launch_checker(struct sched *s, struct operation *op)
{
    const struct transfer *t = transfer_of(op);
    struct arena *a = &s->step.scratch;
    const struct api_dump_method *dump = task_dump_method(t->target.config->api, a);
    struct loader_options options = t->load.options;
    options.copied = t->dumped_directories;
    struct str script = dump_check_script(config_plan(t->target.config), dump, options, a);
    return launch_beside(s, op, target_of(s, op), task_beside(op, t->load.loader, SIDE_SENDER, script));
}

bool dump_await_checker(struct sched *s, struct operation *op)
{
    (void)s;
    return transfer_of(op)->load.checker.state != SIDE_ABSENT || operation_wait(op, "the loaded data is being checked");
}

bool dump_await_check(struct sched *s, struct operation *op)
{
    const struct side *checker = &transfer_of(op)->load.checker;
    if (checker->state == SIDE_DONE) return true;
    if (s->mono_ms - checker->heard_ms > SILENCE_MS)
        return operation_fail(s, op, "the task that checks the loaded data has fallen silent");
    return operation_wait(op, "the loaded data is being checked");
}

/* ---------------- what a rehearsal expects ---------------- */

struct str transfer_dumped_directories(const struct sched *s, struct str id)
{
    struct operation *op = operation_find(s, id);
    return transfer_of_operation(op) ? transfer_of(op)->dumped_directories : (struct str){ 0 };
}

void transfer_expect_directories(struct sched *s, struct str id, struct str directories)
{
    struct operation *op = operation_find(s, id);
    transfer_of(op)->load.options.census = arena_str(&op->arena, directories);
}
