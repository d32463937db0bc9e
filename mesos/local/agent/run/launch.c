/* The steps from a task's arrival to its runtime: admission, the sandbox, the fetch, and the group's network. */
#include "mesos/local/agent/run/run_impl.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/disk/mounts.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/local/agent/disk/volume_store.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/local/agent/environment.h"
#include "mesos/local/agent/process/words.h"
#include "mesos/local/agent/sandbox/attachments.h"
#include "mesos/local/agent/stored_run.h"
#include "mesos/proto.h"

#include "core/launch/transfer_task.h"
#include "scripts.gen.h"

#include <assert.h>
#include <string.h>

enum { ADMISSION_POLL_MS = 20 };

/* ---------------- the runtime ---------------- */

static void hand_over(struct run *run, const struct runtime *runtime)
{
    run_enter(run, RUN_STARTING);
    run->runtime = runtime;
    runtime->start(run);
}

static void on_network(const char *failure, bool has_engine_failed, void *arg)
{
    struct run *run = arg;
    if (failure && has_engine_failed) run_set_engine_failure(run, failure);
    if (failure) run_set_launch_failure(run, failure);

    if (run->state == RUN_JOINING && !failure)
        hand_over(run, &runtime_of_containers);
    else if (run->state == RUN_JOINING || run->state == RUN_CANCELLED)
        run_finish(run);
    else if (failure)
        run_kill_now(run);
    else
        run_start_checks(run);
}

/* An engine gives a Docker task its own processes. The program of an `image` must not be process 1, so it joins those
 * of its group's holder. */
static bool joins_processes_of_holder(const struct run *run)
{
    return run->confinement.is_isolated && task_info_image(run->info) && !task_info_is_docker(run->info);
}

static void start_fetched(struct run *run)
{
    if (run_has_outcome(run) || run->state == RUN_CANCELLED) {
        run_finish(run);
        return;
    }

    /* A command without an image needs a container too if it must join a network. */
    if (group_has_network(run->member.group) || joins_processes_of_holder(run)) {
        run_enter(run, RUN_JOINING);
        if (group_await_network(&run->member)) hand_over(run, &runtime_of_containers);
        return;
    }
    hand_over(run, task_info_image(run->info) ? &runtime_of_containers : &runtime_of_processes);
}

/* ---------------- the fetch ---------------- */

static void fetch_failed(struct run *run, int64_t exit_status, int term_signal)
{
    struct buf why = { 0 };
    buf_addf(&why, "Failed to fetch all URIs for container '%s': ", run_container_id(run));
    exit_text(exit_status, term_signal, &why);
    run_set_launch_failure(run, buf_cstr(&why));
    buf_release(&why);
}

static void on_fetched(uv_process_t *p, int64_t exit_status, int term_signal)
{
    struct run *run = p->data;
    assert(run->state == RUN_FETCHING || run->state == RUN_CANCELLED);
    guard_remove(run->config->guard, p->pid);
    uv_close((uv_handle_t *)p, run_handle_closed);
    if ((exit_status || term_signal) && !run_is_killed(run)) fetch_failed(run, exit_status, term_signal);
    start_fetched(run);
}

/* Downloads and unpacks the URIs of a command, by the rules of the Mesos fetcher. Like that one it is a process of its
 * own, with the permissions of the task's user. */

static const char *target_of(const Mesos__CommandInfo__URI *uri)
{
    if (uri->output_file) return uri->output_file;
    const char *slash = strrchr(uri->value, '/');
    return slash ? slash + 1 : uri->value;
}

/* The command of the script that follows the download. */
static const char *last_step_of(const Mesos__CommandInfo__URI *uri)
{
    if (uri->executable) return "make_executable";
    if (uri->extract) return "aurora_extract";
    return "true";
}

/* The arguments of a shell that fetches in its working directory and exits with 0 or 1. Free them with words_free(). */
static char **fetcher_arguments(const Mesos__CommandInfo *c)
{
    static const char script[] = SCRIPT_READ_ZIP SCRIPT_EXTRACT SCRIPT_FETCH;
    struct words argv = { 0 };
    WORDS_ADD(&argv, "sh", "-c", script, "fetcher");
    for (size_t i = 0; i < c->n_uris; i++)
        WORDS_ADD(&argv, c->uris[i]->value, target_of(c->uris[i]), last_step_of(c->uris[i]));
    return argv.v;
}

/* Returns whether on_fetched() will follow. */
static bool start_fetcher(struct run *run)
{
    struct words env = { 0 };
    WORDS_ADD(&env, "PATH=" ENVIRONMENT_PATH);
    if (run->config->fetch_ca) words_set_variable(&env, "CURL_CA_BUNDLE", run->config->fetch_ca);
    uv_process_options_t o = {
        .exit_cb = on_fetched, .file = "/bin/sh", .args = fetcher_arguments(run->info->command), .env = env.v
    };
    int err = run_spawn(run, &run->fetcher, o);
    words_free(o.args);
    words_release(&env);

    if (!err) {
        run_enter(run, RUN_FETCHING);
        guard_add(run->config->guard, run->fetcher.pid);
        return true;
    }
    fetch_failed(run, 1, 0);
    return false;
}

static void on_start(uv_timer_t *timer)
{
    struct run *run = timer->data;
    assert(run->state == RUN_PREPARING || run->state == RUN_CANCELLED);
    if (!run_has_outcome(run) && !run_is_killed(run)) {
        /* A single task stays in TASK_STAGING during the fetch and the pull. */
        if (run->sandbox.parent) run_say_starting(run);
        if (run->info->command->n_uris && start_fetcher(run)) return;
    }
    start_fetched(run);
}

void run_start_soon(void *arg)
{
    struct run *run = arg;
    uv_timer_start(&run->timer, on_start, 0, 0);
}

/* ---------------- the sandbox ---------------- */

const Mesos__NetworkInfo *task_info_cni_network(const Mesos__TaskInfo *info)
{
    const Mesos__ContainerInfo *c = info->executor ? info->executor->container : info->container;
    bool named = c && !task_info_is_docker(info) && c->n_network_infos && c->network_infos[0]->name;
    return named ? c->network_infos[0] : NULL;
}

static bool is_supported(const struct run *run, struct buf *why)
{
    const Mesos__TaskInfo *info = run->info;
    const Mesos__NetworkInfo *network = task_info_cni_network(info);
    const Mesos__Image *image = info->container && info->container->mesos ? info->container->mesos->image : NULL;
    if (!info->command) {
        buf_adds(why, "The task has no command");
    } else if (network && strcmp(network->name, run->config->cni_network) != 0) {
        buf_addf(why, "Unknown CNI network '%s'", network->name);
    } else if (info->executor && info->container && info->container->n_network_infos) {
        buf_adds(why, "mesos-local gives no network of its own to a task of a group");
    } else if (image && !task_info_image(info)) {
        struct str type = proto_enum_name(&mesos__image__type__descriptor, (int)image->type);
        buf_addf(why, "Unsupported container image type: %.*s", STR_ARG(type));
    }
    return why->len == 0;
}

void run_join_group(struct run *run)
{
    const struct sandbox *s = &run->sandbox;
    struct group_config c = { .engine = &run->r->engine,
                              .id = s->parent ? task_parent_container_id(run->task) : run_container_id(run),
                              .sandbox = s->parent ? s->parent : s->path,
                              .network = task_info_cni_network(run->info),
                              .address = run_agent_address(run),
                              .public_ports = run->config->public_ports,
                              .holds_processes = run->confinement.is_isolated };
    run->member = (struct group_member){
        .on_network = on_network, .on_left = run_report_outcome, .arg = run, .names = run->names
    };
    if (s->parent || c.network || joins_processes_of_holder(run)) group_join(&run->r->groups, &c, &run->member);
}

/* The scheduler replaces a task that it has not killed itself. */
static void on_resolver_moved(void *arg)
{
    struct run *run = arg;
    if (run->task) runner_kill(run, run_grace_ms(run));
}

void run_join_names(struct run *run)
{
    struct named_task_config c = { .info = run->info,
                                   .sandbox = &run->sandbox,
                                   .agent_address = run_agent_address(run),
                                   .may_have_own_network =
                                       task_info_is_docker(run->info) || task_info_cni_network(run->info),
                                   .on_ready = run_start_soon,
                                   .on_resolver_moved = on_resolver_moved,
                                   .arg = run };
    run->names = names_join(run->r->names, &c);
}

/* A task that frees space must not need any, so its sandbox is in memory if the disk refuses it. */
static int make_sandbox(struct run *run, struct buf *why)
{
    struct runner *r = run->r;
    int err = sandbox_make(&run->sandbox, r->work_dir, run->task, run->confinement.owner, &r->rng, why);
    if (!err || !str_has_prefix(str_c(run->info->task_id->value), DISCARD_TASK_PREFIX)) return err;

    buf_reset(why);
    sandbox_release(&run->sandbox);
    return sandbox_make_in_memory(&run->sandbox, run->task, run->confinement.owner, &r->rng, why);
}

/* Creates the sandbox. Sets the outcome if the task cannot start. */
static void prepare(struct run *run, struct buf *why)
{
    struct runner *r = run->r;
    const struct confinement *confinement = &run->confinement;
    /* A server seals the sandbox of every Docker task, since those of several roles may belong to nobody. */
    run->sandbox.is_sealed =
        confinement->keeps_image_user || (confinement->is_isolated && task_info_is_docker(run->info));
    if (make_sandbox(run, why)) {
        run_set_outcome(run, MESOS__TASK_STATE__TASK_DROPPED, MESOS__TASK_STATUS__REASON__REASON_EXECUTOR_TERMINATED,
                        "%s", buf_cstr(why));
        return;
    }
    task_set_sandbox(run->task, run->sandbox.path);
    run->records = records_begin(run);
    if (r->names) run_join_names(run);
    if (!is_supported(run, why) || volumes_link(run, &run->volumes, why) || !mounts_prepare(run, why) ||
        !attachments_record(run, why)) {
        run_set_launch_failure(run, buf_cstr(why));
        return;
    }
    for (size_t i = 0; confinement->is_isolated && !task_info_image(run->info) && i < run->volumes.n; i += 2)
        WORDS_ADD(&run->binds, run->volumes.v[i + 1], run->volumes.v[i], "rw");
    run->env = environment_new(run->task, run->info, run->sandbox.path);
    run->limits = task_limits_of(run->task, run->info);
    run_join_group(run);
}

/* ---------------- admission ---------------- */

/* `error` is that of volumes_unseal(). */
static void end_admission(int error, void *arg)
{
    struct run *run = arg;
    struct buf why = { 0 };
    if (run->state != RUN_CANCELLED) run_enter(run, RUN_PREPARING);
    if (error) {
        buf_addf(&why, "Failed to open the persistent volume for a command: %s", strerror(error));
        run_set_launch_failure(run, buf_cstr(&why));
    }
    if (!run_has_outcome(run) && !run_is_killed(run)) prepare(run, &why);
    buf_release(&why);
    if (!run->names) run_start_soon(run);
}

/* Sets the outcome if the task must not run. */
static bool choose_confinement(struct run *run)
{
    struct buf why = { 0 };
    bool ok = confinement_choose(run->config, run->task, run->info, &run->confinement, &why);
    if (!ok)
        run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LAUNCH_FAILED,
                        "%s", buf_cstr(&why));
    buf_release(&why);
    return ok;
}

/* What a new task waits for before it gets its sandbox and its volumes. */

enum admission { ADMISSION_GRANTED, ADMISSION_WAITS, ADMISSION_REFUSED, ADMISSION_LACKS_ENGINE };

/* Enough for a restart of Docker, and well below the time after which the scheduler gives a launch up. */
enum { MAX_WAIT_MS = 60 * 1000 };

static bool follows_waiting_member(const struct run *run)
{
    const char *group = task_parent_container_id(run->task);
    for (const struct run *other = runner_runs(run->r); group && other != run; other = other->next) {
        const char *its_group =
            other->state == RUN_ADMITTING && other->task ? task_parent_container_id(other->task) : NULL;
        if (its_group && strcmp(its_group, group) == 0) return true;
    }
    return false;
}

/* For the last two, *ret_why is a constant text. */
static enum admission admission_check(const struct run *run, bool needs_engine, const char **ret_why)
{
    /* The tasks of a group keep their order, because the first one stands for all. */
    if (follows_waiting_member(run)) return ADMISSION_WAITS;

    bool is_overdue = uv_now(run->config->loop) > run->launched_ms + MAX_WAIT_MS;
    enum volume_use volumes = volumes_use(run);

    /* No data goes into a volume that a crash would forget. */
    if (volumes != VOLUMES_NONE && !volume_store_is_synced(run->config->volumes)) {
        *ret_why = "mesos-local cannot store its list of volumes; see \"checkpoint-failed\" in its log";
        return is_overdue ? ADMISSION_REFUSED : ADMISSION_WAITS;
    }
    bool has_leftovers = engine_has_leftovers(runner_engine(run->r));
    if (!has_leftovers && !engine_is_down(runner_engine(run->r))) return ADMISSION_GRANTED;

    /* A volume never has two writers. */
    if (has_leftovers && volumes == VOLUMES_OF_CONTAINERS) {
        *ret_why = "An earlier container may still write to the volume, and cannot be removed. Is the engine running?";
        if (!is_overdue) return ADMISSION_WAITS;
        return runner_engine(run->r)->is_podman ? ADMISSION_REFUSED : ADMISSION_LACKS_ENGINE;
    }

    /* Other containers wait instead of failing: the engine is probably restarting, and leftovers hold their ports. */
    return needs_engine && !is_overdue ? ADMISSION_WAITS : ADMISSION_GRANTED;
}

static void try_admission(uv_timer_t *timer)
{
    struct run *run = timer->data;
    if (run_is_killed(run)) {
        end_admission(0, run);
        return;
    }

    const char *why = NULL;
    switch (admission_check(run, task_info_image(run->info) || task_info_cni_network(run->info), &why)) {
    case ADMISSION_WAITS:
        uv_timer_start(timer, try_admission, ADMISSION_POLL_MS, 0);
        return;
    case ADMISSION_LACKS_ENGINE:
        run_set_engine_failure(run, why);
        break;
    case ADMISSION_REFUSED:
        run_set_launch_failure(run, why);
        break;
    case ADMISSION_GRANTED:
        if (choose_confinement(run) && volumes_unseal(run, end_admission, run)) return;
        break;
    }
    end_admission(0, run);
}

void *runner_run(struct runner *r, struct task *t, const Mesos__TaskInfo *info)
{
    struct run *run = run_new(r, info, RUN_ADMITTING);
    run->task = t;
    stored_run_begin(run, ++r->sequence);
    try_admission(&run->timer);
    return run;
}
