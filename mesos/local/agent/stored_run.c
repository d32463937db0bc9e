#include "mesos/local/agent/stored_run.h"

#include "core/base/text.h"
#include "core/launch/names.h"
#include "mesos/local/agent/process/cgroups.h"
#include "mesos/agent/output/arrivals.h"
#include "mesos/proto.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

/* The kernel's id of this boot, and when process 1 has started: a machine may itself be a container. */
static char *boot_id(void)
{
    static char id[128];
    if (*id) return id;

    enum { FIELDS_BEFORE_START_TIME = 20 }; /* from the end of the process's name */
    char kernel[KERNEL_FILE_BYTES], init[KERNEL_FILE_BYTES];
    struct str fields = str_c(strrchr(process_file_read(1, "stat", init), ')'));
    for (int i = 0; i < FIELDS_BEFORE_START_TIME && fields.n; i++) (void)str_cut(&fields, ' ');
    struct str start_time = fields.n ? str_cut(&fields, ' ') : STR("");
    (void)snprintf(id, sizeof(id), "%.36s %.*s", kernel_file_read("/proc/sys/kernel/random", "boot_id", kernel),
                   STR_ARG(start_time));
    return id;
}

/* ---------------- the TaskInfo ---------------- */

#define COPY(a, pointer) memcpy(ARENA_NEW(a, typeof(*(pointer))), pointer, sizeof(*(pointer)))

/* A container that exists needs nothing of its command, except what names.c looks for. */
static Mesos__CommandInfo *reduce_command(const Mesos__CommandInfo *command, struct arena *a)
{
    Mesos__CommandInfo *reduced = ARENA_NEW(a, Mesos__CommandInfo);
    mesos__command_info__init(reduced);
    for (size_t i = 0; command && command->environment && i < command->environment->n_variables; i++) {
        Mesos__Environment__Variable **variable = &command->environment->variables[i];
        if (strcmp((*variable)->name, "AURORA_INSTANCE") != 0 || (*variable)->secret) continue;
        reduced->environment = COPY(a, command->environment);
        reduced->environment->variables = variable;
        reduced->environment->n_variables = 1;
    }
    return reduced;
}

static Mesos__ContainerInfo *without_secret_volumes(const Mesos__ContainerInfo *container, struct arena *a)
{
    if (!container) return NULL;
    Mesos__ContainerInfo *reduced = COPY(a, (Mesos__ContainerInfo *)container);
    reduced->volumes = ARENA_ARRAY(a, Mesos__Volume *, container->n_volumes + 1);
    reduced->n_volumes = 0;
    for (size_t i = 0; i < container->n_volumes; i++) {
        Mesos__Volume *v = container->volumes[i];
        bool is_secret = v->source && v->source->secret && strcmp(v->container_path, RESOLVER_FILE) != 0;
        if (!is_secret) reduced->volumes[reduced->n_volumes++] = v;
    }
    return reduced;
}

/* No secret, and no URL from which one is fetched, may reach the disk. */
static Mesos__TaskInfo *reduce_info(const Mesos__TaskInfo *info)
{
    struct arena a = { 0 };
    Mesos__TaskInfo reduced = *info;
    reduced.has_data = false;
    reduced.command = reduce_command(info->command, &a);
    reduced.container = without_secret_volumes(info->container, &a);
    if (info->executor) {
        reduced.executor = COPY(&a, info->executor);
        reduced.executor->has_data = false;
        reduced.executor->command = NULL;
        reduced.executor->container = without_secret_volumes(info->executor->container, &a);
    }
    if (info->health_check && info->health_check->command) {
        reduced.health_check = COPY(&a, info->health_check);
        reduced.health_check->command = COPY(&a, info->health_check->command);
        reduced.health_check->command->environment = NULL;
    }

    Mesos__TaskInfo *copy = proto_copy(&reduced);
    arena_release(&a);
    return copy;
}

/* ---------------- writing ---------------- */

/* A message with the storage for its parts. */
struct progress {
    Mesos__Stored__Progress message;
    Mesos__Stored__OutputPosition positions[OUTPUT_STREAMS], *list[OUTPUT_STREAMS];
    Mesos__Stored__Outcome outcome;
    char text[STORED_MESSAGE_BYTES + 1];
};

static void describe_container(const struct container *container, struct progress *p)
{
    const struct container_progress *from = container_progress(container);
    Mesos__Stored__Progress *to = &p->message;
    to->container = (char *)container_name(container);
    to->has_has_run = to->has_run = from->has_run;
    to->has_is_signalled = to->is_signalled = from->is_signalled;
    to->has_out_of_memory = to->out_of_memory = from->out_of_memory;
    to->has_exit_status = from->has_exited;
    to->exit_status = from->status;
    if (from->pid) {
        to->has_pid = to->has_stop_signal = true;
        to->pid = from->pid;
        to->container_id = (char *)from->id;
        to->stop_signal = from->stop_signal;
    }

    to->output = p->list;
    to->n_output = OUTPUT_STREAMS;
    for (int i = 0; i < OUTPUT_STREAMS; i++) {
        p->list[i] = &p->positions[i];
        mesos__stored__output_position__init(p->list[i]);
        p->list[i]->time_ns = from->output[i].time_ns;
        p->list[i]->count = from->output[i].count;
    }
}

static void describe_progress(const struct run *run, struct progress *p)
{
    Mesos__Stored__Progress *to = &p->message;
    mesos__stored__progress__init(to);
    if (run->container && container_is_detached(run->container)) describe_container(run->container, p);
    to->has_was_healthy = to->was_healthy = run->checks.was_healthy;
    to->has_failed_checks = to->failed_checks = run->checks.have_failed;
    to->has_memory_kills = (to->memory_kills = (uint32_t)run->told.kills) != 0;
    to->has_has_ended = to->has_ended = run->state == RUN_ENDED;
    to->has_kill_at_ms = run->kill_at != 0;
    to->kill_at_ms = wall_clock_ms() + (int64_t)(run->kill_at - uv_now(run->config->loop));
    if (!run->outcome.message.len) return;

    struct str message = { (const char *)run->outcome.message.data, (uint32_t)run->outcome.message.len };
    message = utf8_cut(message, STORED_MESSAGE_BYTES);
    (void)snprintf(p->text, sizeof(p->text), "%.*s", STR_ARG(message));
    to->outcome = &p->outcome;
    mesos__stored__outcome__init(to->outcome);
    to->outcome->state = run->outcome.state;
    to->outcome->reason = run->outcome.reason;
    to->outcome->message = p->text;
}

static bool write_run(const struct run *run, Mesos__Stored__Place *place)
{
    struct task_identity identity;
    task_identify(run->task, &identity);
    Mesos__Stored__Launch launch = MESOS__STORED__LAUNCH__INIT;
    launch.sequence = run->sequence;
    launch.boot = boot_id();
    launch.identity = &identity.identity;
    launch.info = run->stored_info;
    launch.place = place;

    struct progress progress;
    describe_progress(run, &progress);
    return task_store_write(run->config->work_dir, (struct stored_task){ &launch, &progress.message });
}

void stored_run_begin(struct run *run, uint64_t sequence)
{
    if (!run->config->is_server) return;
    run->sequence = sequence;
    run->stored_info = reduce_info(run->info);
    (void)write_run(run, NULL);
}

bool stored_run_add_place(struct run *run, struct buf *err_text)
{
    const struct engine *engine = runner_engine(run->r);
    if (!engine_keeps_containers(engine)) return true;

    Mesos__Stored__Place place = MESOS__STORED__PLACE__INIT;
    place.docker_socket = (char *)docker_daemon_socket(engine->daemon);
    place.sandbox = run->sandbox.path;
    place.parent_sandbox = run->sandbox.parent;
    place.has_uid = place.has_gid = run->sandbox.has_user;
    place.uid = run->sandbox.uid;
    place.gid = run->sandbox.gid;
    place.records = run->records;
    place.public_ports = (char *)run->config->public_ports;
    place.volumes = run->volumes.v;
    place.n_volumes = run->volumes.n;
    place.is_isolated = run->confinement.is_isolated;
    place.has_own_network = run->has_own_network;
    place.ignores_image_user = run->ignores_image_user;
    if (group_holder(run->member.group)) place.holder = (char *)container_name(group_holder(run->member.group));

    Mesos__Stored__Names names = MESOS__STORED__NAMES__INIT;
    if (run->names) names_store(run->names, place.names = &names);

    if (write_run(run, &place)) return true;
    buf_addf(err_text, "Failed to store the task in %s: %s", run->config->work_dir, strerror(errno));
    return false;
}

void stored_run_update(const struct run *run)
{
    if (!run->config->is_server || !run->task) return;
    struct progress progress;
    describe_progress(run, &progress);
    task_store_update(run->config->work_dir, task_id(run->task), &progress.message);
}

/* ---------------- reading ---------------- */

const char *stored_run_why_gone(struct stored_task task)
{
    if (strcmp(task.launch->boot, boot_id()) != 0) return "The machine has restarted";
    if (!task.launch->place || !task.progress->container) return "mesos-local has restarted";
    return NULL;
}

void stored_run_restore_place(struct run *run, const Mesos__Stored__Place *place)
{
    run->sandbox = (struct sandbox){ .path = xstrdup(place->sandbox),
                                     .parent = place->parent_sandbox ? xstrdup(place->parent_sandbox) : NULL,
                                     .has_user = place->has_uid,
                                     .uid = place->uid,
                                     .gid = place->gid };
    run->records = xstrdup(place->records);
    words_add_list(&run->volumes, (const char *const *)place->volumes, place->n_volumes);
    run->confinement.is_isolated = place->is_isolated;
    run->has_own_network = place->has_own_network;
    run->ignores_image_user = place->ignores_image_user;
}

struct container_progress stored_run_container_progress(const Mesos__Stored__Progress *progress)
{
    struct container_progress to = { .has_run = progress->has_run,
                                     .is_signalled = progress->is_signalled,
                                     .has_exited = progress->has_exit_status,
                                     .status = progress->exit_status,
                                     .out_of_memory = progress->out_of_memory,
                                     .pid = progress->pid,
                                     .stop_signal = progress->stop_signal };
    if (progress->container_id) (void)snprintf(to.id, sizeof(to.id), "%s", progress->container_id);
    for (size_t i = 0; i < progress->n_output && i < OUTPUT_STREAMS; i++)
        to.output[i] = (struct output_position){ progress->output[i]->time_ns, progress->output[i]->count };
    return to;
}

int64_t stored_run_grace_left_ms(const Mesos__Stored__Progress *progress)
{
    return MAX(progress->kill_at_ms - wall_clock_ms(), 0);
}
