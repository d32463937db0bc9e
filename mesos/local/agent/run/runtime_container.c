/* Runs a task in a container. container/ hides the differences between Docker and Podman. */
#include "mesos/local/agent/run/run_impl.h"

#include "core/launch/registry.h"
#include "core/launch/transfer_task.h"
#include "core/tasks/status_message.h"
#include "mesos/image_labels.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/container/task_cgroup.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/local/agent/sandbox/executor_log.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/agent/stored_run.h"

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* An engine reports the end by signal N as this status plus N. */
enum { STATUS_SIGNAL = 128 };

/* The scheduler's probe only fetches its image: core/replace/pulls.h. */
static bool is_probe(const struct run *run)
{
    return str_has_prefix(str_c(run->info->task_id->value), PROBE_TASK_PREFIX);
}

static bool describe_container(const cJSON *image, struct container_request *out, struct buf *err_text, void *arg)
{
    struct run *run = arg;
    assert(run->task);
    if (is_probe(run)) {
        run_set_outcome(run, MESOS__TASK_STATE__TASK_FINISHED, -1, "The image is present");
        return false;
    }
    if (!options_of_run(run, &run->r->engine, image, out, err_text)) return false;
    if (!volumes_record_container(run, err_text)) return false;

    /* When Docker itself stops the task, it gives it its grace period. Podman would also wait in a removal by force. */
    if (!run->r->engine.is_podman)
        words_addf(&out->options, "--stop-timeout=%lld", (long long)((run_grace_ms(run) + 999) / 1000));
    task_cgroup_add_creation(run, &out->preparation);
    names_add_to_container(run->names, out);
    run->has_own_network = out->network != CONTAINER_ON_HOST;
    const char *user = cJSON_GetStringValue(cJSON_GetObjectItem(image, "User"));
    run->ignores_image_user = user && *user && !task_info_is_docker(run->info);
    if (!stored_run_add_place(run, err_text)) return false;
    run_say_starting(run);
    executor_log_launch(&run->sandbox, run->task);
    return true;
}

/* Without a cgroup of ours, the engine's answers while the container runs. */
static void open_meter(struct run *run)
{
    if (run->meter.memory) return;
    const struct container_progress *progress = container_progress(run->container);
    char *cgroup = task_cgroup_find(run);
    if (cgroup)
        meter_open(&run->meter, cgroup);
    else if (progress->pid)
        meter_open_container(&run->meter, progress->pid, progress->id);
    free(cgroup);
}

static void on_container_running(void *arg)
{
    struct run *run = arg;
    run_start_metering(run);
    run_set_running(run, container_pid(run->container));
}

static void on_container_progress(void *arg)
{
    struct run *run = arg;
    const struct container_progress *progress = container_progress(run->container);
    if (progress->has_run && !run_is_running(run)) open_meter(run);
    if (progress->has_exited) run_end_metering(run);
    stored_run_update(run);
}

/* It must not count as available while its end waits. */
static void on_container_vanished(void *arg)
{
    run_stop_checks(arg);
    run_note_health(false, false, arg);
}

/* For a Docker task that has exited. Scripts rely on its status, so the message keeps it. */
static void note_last_memory_kill(struct run *run, int status, bool is_new)
{
    if (status == 0 || run_is_killed(run)) {
        run_report_lost_process(run);
        return;
    }

    const char *cause =
        run->told.shortage == SHORTAGE_OF_MACHINE ? MESSAGE_MACHINE_OUT_OF_MEMORY : "Memory limit exceeded.";
    run_complain_of_memory(run);
    run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_MEMORY,
                    "%s%s Container exited with status %d", cause, is_new ? "" : MESSAGE_KILL_WAS_REPORTED, status);
}

static void note_memory_kills(struct run *run, const struct container_end *end)
{
    /* The engine's word counts too, since a meter misses the end of a cgroup that is not ours. */
    bool has_new_kill = run_take_memory_kills(run) || (end->out_of_memory && !run->told.kills);
    if (!has_new_kill && !run->told.kills) return;

    if (!task_info_is_docker(run->info)) {
        if (!run_is_killed(run)) run_set_out_of_memory(run, run->limits.memory_bytes);
        return;
    }

    /* A first process that dies slowly has been reported as one that the task survives. */
    if (has_new_kill || (end->status == STATUS_SIGNAL + SIGKILL && !run_is_killed(run)))
        note_last_memory_kill(run, end->status, has_new_kill);
}

static void on_container_end(const struct container_end *end, void *arg)
{
    struct run *run = arg;
    run->container = NULL;
    if (end->has_run) run_end_metering(run);
    task_cgroup_remove(run);
    if (end->is_missing && !run_is_killed(run))
        run_set_outcome(run, MESOS__TASK_STATE__TASK_LOST, -1, "Docker no longer has the container");
    if (!end->has_run) {
        if (end->failure && end->has_engine_failed) run_set_engine_failure(run, end->failure);
        if (end->failure) run_set_launch_failure(run, end->failure);
        run_finish(run);
        return;
    }

    /* Last in stderr, so that the tail of the output has it. */
    if (end->status && !run_is_killed(run) && run->ignores_image_user)
        sandbox_complain(&run->sandbox, "mesos-local: %s\n",
                         "\"image\" ran this as the job's role; \"docker\" keeps the image's USER");
    bool is_docker = task_info_is_docker(run->info);
    note_memory_kills(run, end);
    if (end->has_exited_unseen)
        run_set_outcome(run, MESOS__TASK_STATE__TASK_KILLED, -1,
                        "Container exited while Docker was down, so its status is unknown");

    /* An engine does not distinguish a signal from a status. These two are taken for the signals that we have sent. */
    int signo = end->status - STATUS_SIGNAL;
    bool by_signal = !is_docker && run_is_killed(run) && (signo == SIGTERM || signo == SIGKILL);
    run_finish_exited(run, end->status, by_signal ? signo : 0);
}

static void on_container_image(const char *id, const char *digests, const cJSON *volumes, void *arg)
{
    struct run *run = arg;
    bool is_docker = task_info_is_docker(run->info);
    if (!run->task || (!is_docker && !is_probe(run))) return;

    /* Like the Mesos containerizer, `image` tells no id. But here its VOLUMEs count. */
    char *json = volumes && is_probe(run) ? cJSON_PrintUnformatted(volumes) : NULL;
    task_set_image(run->task, task_info_image(run->info), is_docker ? id : "", is_docker ? digests : NULL, json);
    cJSON_free(json);
}

static struct container_config container_config_of(struct run *run)
{
    enum container_stop stop = run->sandbox.parent ? CONTAINER_STOP_FIRST : CONTAINER_STOP_ALL;
    if (task_info_is_docker(run->info)) stop = CONTAINER_STOP_AS_IMAGE;
    return (struct container_config){ .engine = &run->r->engine,
                                      .stop = stop,
                                      .grace_ms = run_grace_ms(run),
                                      .sandbox = &run->sandbox,
                                      .on_image = on_container_image,
                                      .describe = describe_container,
                                      .on_running = on_container_running,
                                      .on_progress = on_container_progress,
                                      .on_vanished = on_container_vanished,
                                      .on_end = on_container_end,
                                      .arg = run };
}

/* Mesos's Docker containerizer pulls with the logins that the sandbox has. */

enum { CONFIG_BYTES = 1 << 20 };

static bool write_config(const struct sandbox *s, struct str logins, struct arena *a)
{
    char *directory = sandbox_private_directory(s);
    if (!directory) return false;
    int fd = open(arena_textf(a, "%s/config.json", directory), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    free(directory);
    if (fd < 0) return false;

    bool is_written = write(fd, logins.p, logins.n) == (ssize_t)logins.n;
    return close(fd) == 0 && is_written;
}

/* Copies those to config.json in sandbox_private_directory(), since the engine's client must read no path that a task
 * can replace, and no other setting. False if there are none. */
static bool registry_login_copy(const struct sandbox *s)
{
    int fd = files_open_below(s->path, REGISTRY_LOGIN_FILE);
    if (fd < 0) return false;

    struct arena a = { 0 };
    struct buf config = { 0 };
    struct str logins = { 0 };
    uint64_t size;
    if (files_read(fd, 0, CONFIG_BYTES, &config, &size) == 0) logins = registry_logins(str_c(buf_cstr(&config)), &a);
    bool is_copied = logins.p && write_config(s, logins, &a);
    buf_release(&config);
    arena_release(&a);
    return is_copied;
}

static void start_container(struct run *run)
{
    const char *image = task_info_image(run->info);
    const Mesos__ContainerInfo *c = run->info->container;
    bool is_docker = task_info_is_docker(run->info);
    struct container_config config = container_config_of(run);
    config.id = run_container_id(run);
    config.image = image ? image : ENGINE_EMPTY_IMAGE;
    if (is_docker ? c->docker->force_pull_image : image && !c->mesos->image->cached) config.source.pull = IMAGE_ALWAYS;
    if (task_info_label(run->info, LABEL_NEVER_PULLS)) config.source.pull = IMAGE_NEVER;
    config.source.id = task_info_label(run->info, LABEL_IMAGE_ID);
    config.source.keeper = task_info_label(run->info, LABEL_KEEPS_IMAGES);
    config.has_login = is_docker && registry_login_copy(&run->sandbox);

    words_release(&run->binds); /* they were for the fetcher */
    run->container = container_start(&config);
}

void runtime_adopt_container(struct run *run, const Mesos__Stored__Progress *stored)
{
    struct container_config config = container_config_of(run);
    struct container_progress progress = stored_run_container_progress(stored);
    run->container = container_adopt(&config, stored->container, &progress);

    /* The first reading covers its whole life, which matters only if it has ended while mesos-local was down. */
    open_meter(run);
    meter_read(&run->meter);
    const struct meter_reading *last = &run->meter.last;
    if (container_is_alive(run->container) != ANSWER_NO) run->meter.peak_bytes = last->needed_bytes;
    run->told = (struct run_told){ .kills = stored->memory_kills, .cpu_secs = last->user_secs + last->system_secs };
    if (last->kills <= run->told.kills) run->told.shortages = last->shortages;
    run_start_metering(run);
}

static void terminate(struct run *run)
{
    container_terminate(run->container);
}

static void kill_container(struct run *run)
{
    container_kill(run->container);
}

static enum answer is_alive(const struct run *run)
{
    return container_is_alive(run->container);
}

const struct runtime runtime_of_containers = {
    .start = start_container, .terminate = terminate, .kill = kill_container, .is_alive = is_alive
};
