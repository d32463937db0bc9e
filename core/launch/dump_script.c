#include "core/launch/dump_script.h"

#include "core/launch/sandbox.h"
#include "core/launch/script.h"
#include "core/thrift/task_data.h"

#include "scripts.gen.h"

#include <assert.h>
#include <math.h>

#define READY_FILE HIDDEN_FILE_PREFIX "ready"

/* A server has more to write after a load than at a usual stop. */
enum { LEAST_STOP_SECS = 120, HEALTH_ATTEMPTS = 60 };
/* For how long a port on the loopback may be that of a temporary server. Nobody could reach a mapped port there. */
enum { TEMPORARY_SECS = 60, TEMPORARY_MAPPED_SECS = 600 };

static double stop_secs(const struct launch_plan *plan)
{
    return fmax(launch_command(plan)->kill_grace_secs, LEAST_STOP_SECS);
}

/* ---------------- the scripts ---------------- */

/* Defines aurora_data, a directory of the volume, and aurora_with_data, which runs a command with all that the job
 * sees of the volume. A container uses its own mounts, since its user may be unable to enter the sandbox. */
static void add_data_paths(struct buf *script, const struct launch_plan *plan)
{
    if (plan->in_docker && plan->n_data_mounts)
        add_shell_word(script, "aurora_data=", plan->data_mounts[0].path);
    else if (plan->in_docker && plan->data_mount.p)
        add_shell_word(script, "aurora_data=", plan->data_mount);
    else
        buf_adds(script, "aurora_data=$MESOS_SANDBOX/" DATA_DIRECTORY);

    buf_adds(script, "\naurora_with_data() { \"$@\" \"$aurora_data/\"");
    for (uint32_t i = 1; plan->in_docker && i < plan->n_data_mounts; i++)
        add_shell_word(script, " ", plan->data_mounts[i].path);
    buf_adds(script, "; }\n");
}

/* Defines aurora_save, aurora_load and aurora_cover. */
static struct buf begin_script(const struct launch_plan *plan, const struct api_dump_method *dump)
{
    struct buf script = { 0 };
    buf_addf(&script, "aurora_in_docker=%s aurora_warning='" DUMP_WARNING "'\n", plan->in_docker ? "yes" : "");
    add_data_paths(&script, plan);
    buf_adds(&script, SCRIPT_DUMP);
    if (dump->kind == API_DUMP_KIND_POSTGRES) buf_adds(&script, SCRIPT_DUMP_POSTGRES);
    if (dump->kind == API_DUMP_KIND_MYSQL) buf_adds(&script, SCRIPT_DUMP_MYSQL);
    if (dump->kind == API_DUMP_KIND_COMMANDS) {
        add_shell_word(&script, "aurora_save() { aurora_command ", dump->save);
        add_shell_word(&script, "; }\naurora_load() { aurora_command ", dump->load);
        buf_adds(&script, "; }\naurora_cover() { aurora_with_data aurora_cover_mounts; }\n");
    }
    return script;
}

/* Releases the script, and returns it with what gives it the variables of the task. */
static struct str as_session(struct buf *script, const struct launch_plan *plan, struct arena *a)
{
    const struct str words[] = { STR("/bin/sh"), STR("-c"), str_c(buf_cstr(script)) };
    struct str session = script_of_session(plan, plan->processes, words, 3, (struct str){ 0 }, a);
    buf_release(script);
    return session;
}

static struct str finish_script(struct buf *script, const struct launch_plan *plan, struct arena *a)
{
    buf_adds(script, " && printf " DUMP_SUCCESS);
    return as_session(script, plan, a);
}

static bool is_official_image(const struct launch_plan *plan, const struct api_dump_method *dump)
{
    return plan->in_docker && dump->kind != API_DUMP_KIND_COMMANDS;
}

static void add_port_check(struct buf *script, const struct launch_plan *plan, const struct api_dump_method *dump)
{
    if (is_official_image(plan, dump))
        buf_adds(script, "aurora_retry 30 aurora_listens || aurora_fail 'the database has opened no TCP port'\n");
}

struct str dump_save_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a)
{
    struct buf script = begin_script(plan, dump);
    add_port_check(&script, plan, dump);
    buf_adds(&script, SCRIPT_DUMP_SAVE "aurora_run_save");
    return finish_script(&script, plan, a);
}

struct str dump_login_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a)
{
    assert(dump->kind == API_DUMP_KIND_POSTGRES);
    struct buf script = begin_script(plan, dump);
    buf_adds(&script, SCRIPT_DUMP_UPGRADE_POSTGRES "aurora_print_login");
    return as_session(&script, plan, a);
}

struct str dump_new_image_script(void)
{
    return STR(SCRIPT_DUMP SCRIPT_DUMP_POSTGRES SCRIPT_DUMP_SAVE SCRIPT_DUMP_UPGRADE_POSTGRES
               "aurora_take_login\n"
               "if [ \"$1\" = compare ]; then aurora_print_newer; else aurora_run_save && printf " DUMP_SUCCESS "; fi");
}

static bool has_tcp_port(const struct launch_plan *plan)
{
    for (uint32_t i = 0; i < plan->task->n_resources; i++) {
        struct str name = plan->task->resources[i].named_port;
        if (!name.p) continue;
        const struct api_port_details *details = command_task_port_details(launch_command(plan), name);
        if (!details || !str_eq(details->protocol, STR("udp"))) return true;
    }
    return false;
}

/* Also defines aurora_check. */
static struct buf begin_loader_script(const struct launch_plan *plan, const struct api_dump_method *dump,
                                      struct loader_options options)
{
    struct buf script = begin_script(plan, dump);
    buf_adds(&script, SCRIPT_DUMP_LOAD);
    if (dump->kind == API_DUMP_KIND_POSTGRES)
        buf_adds(&script, SCRIPT_DUMP_ADAPT_POSTGRES SCRIPT_DUMP_FOREIGN_POSTGRES);
    if (dump->kind == API_DUMP_KIND_MYSQL) buf_adds(&script, SCRIPT_DUMP_FOREIGN_MYSQL);
    if (dump->kind == API_DUMP_KIND_COMMANDS) {
        buf_addf(&script, "aurora_original_kb=%lld\n", (long long)(options.original_bytes >> 10));
        add_shell_word(&script, "aurora_census=", options.census.p ? options.census : STR(""));
        add_shell_word(&script, " aurora_copied=", options.copied.p ? options.copied : STR(""));
        buf_adds(&script, "\n" SCRIPT_DUMP_COMMANDS);
    }
    if (options.ram_mb) buf_adds(&script, "trap 'aurora_report_kill \"" DUMP_NO_MEMORY "\"' EXIT\n");
    return script;
}

static int temporary_secs(const struct launch_plan *plan, const struct api_dump_method *dump, bool is_first_start)
{
    /* The temporary servers of the presets' images open no port. */
    if (!is_first_start || !plan->in_docker || dump->kind != API_DUMP_KIND_COMMANDS) return 0;
    return command_task_maps_ports(launch_command(plan)) ? TEMPORARY_MAPPED_SECS : TEMPORARY_SECS;
}

static void add_start(struct buf *script, const struct launch_plan *plan, const struct api_dump_method *dump,
                      bool is_first_start)
{
    const struct api_command_task *command = launch_command(plan);
    if (!plan->in_docker) add_shell_word(script, "aurora_start_server " READY_FILE " ", command->command);
    if (has_tcp_port(plan) || is_official_image(plan, dump))
        buf_addf(script, "\naurora_await_port %d", temporary_secs(plan, dump, is_first_start));

    /* Go on even if the check keeps failing: it may need the data, or a network. A preset asks its server itself. */
    const struct api_health_check *check = command->health_check;
    if (dump->kind == API_DUMP_KIND_COMMANDS && check_runs_command(check)) {
        buf_addf(script, "\naurora_retry %d", HEALTH_ATTEMPTS);
        if (check->command.p) add_shell_word(script, " /bin/sh -c -- ", check->command);
        for (uint32_t i = 0; i < check->n_arguments; i++) add_shell_word(script, " ", check->arguments[i]);
    }
    buf_addc(script, '\n');
}

static void add_stop(struct buf *script, const struct launch_plan *plan)
{
    int signal = plan->stop_signal ? plan->stop_signal->number : STOP_SIGNAL_TERM;
    buf_addf(script, "aurora_stop_server %d %.0f\n", signal, stop_secs(plan));
}

struct str dump_cover_script(const struct launch_plan *plan, const struct api_dump_method *dump, enum dumped_task task,
                             struct arena *a)
{
    struct buf script = begin_script(plan, dump);
    if (task == DUMPS_LOADER) {
        buf_adds(&script, SCRIPT_DUMP_LOAD);
        add_start(&script, plan, dump, false);
    }
    add_port_check(&script, plan, dump);
    if (dump->kind == API_DUMP_KIND_COMMANDS) buf_adds(&script, "echo " DUMP_WANTS_CENSUS "\n");
    buf_adds(&script, "(aurora_cover) </dev/null");
    return finish_script(&script, plan, a);
}

struct str dump_load_script(const struct launch_plan *plan, const struct api_dump_method *dump,
                            struct loader_options options, struct arena *a)
{
    struct buf script = begin_loader_script(plan, dump, options);
    add_start(&script, plan, dump, true);
    buf_adds(&script, dump->kind == API_DUMP_KIND_COMMANDS ? "aurora_run_measured_load\n" : "aurora_run_load\n");
    buf_adds(&script, "(aurora_cover) </dev/null || exit\n");
    if (!plan->in_docker) {
        add_stop(&script, plan);
        add_start(&script, plan, dump, false);
        buf_adds(&script, "(aurora_check) >/dev/null || exit\n");
        add_stop(&script, plan);
    }
    buf_adds(&script, "aurora_sync");
    return finish_script(&script, plan, a);
}

struct str dump_check_script(const struct launch_plan *plan, const struct api_dump_method *dump,
                             struct loader_options options, struct arena *a)
{
    assert(plan->in_docker);
    struct buf script = begin_loader_script(plan, dump, options);
    add_start(&script, plan, dump, false);
    buf_adds(&script, "(aurora_check) </dev/null >/dev/null && aurora_sync && echo checked");
    return finish_script(&script, plan, a);
}

struct str dump_space_script(int64_t needed_bytes, struct arena *a)
{
    /* A file system that reports no blocks has no known limit. */
    return arena_strf(a,
                      "lacks=$(stat -f -c '%%b > 0 && %%a * %%S < %lld' " DATA_DIRECTORY "/) || exit\n"
                      "[ $(($lacks)) = 0 ] || exit " DUMP_NO_SPACE_STATUS,
                      (long long)needed_bytes);
}

/* ---------------- the loader ---------------- */

static bool concerns_network(struct str parameter)
{
    static const char *const prefixes[] = { "net", "publish", "expose", "link", "dns", "mac-address", "ip6" };
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++)
        if (str_has_prefix(parameter, prefixes[i])) return true;
    return str_eq(parameter, STR("ip"));
}

static void remove_network(struct api_docker_container *docker)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < docker->n_parameters; i++)
        if (!concerns_network(docker->parameters[i].name)) docker->parameters[n++] = docker->parameters[i];
    docker->n_parameters = n;
}

/* Gives the loader a tenth of the job's CPUs, which is its weight, and keeps it out of the role's quota. */
static void lower_weight(struct api_task_config *task)
{
    const double least_cpus = 0.1;
    task->production = false;
    for (struct api_resource *r = task->resources; r < task->resources + task->n_resources; r++)
        if (r->has_num_cpus && r->num_cpus > least_cpus) r->num_cpus = fmax(r->num_cpus / 10, least_cpus);
}

static void limit_memory(struct api_task_config *task, struct api_command_task *command, int64_t ram_mb,
                         struct arena *a)
{
    for (struct api_resource *r = task->resources; r < task->resources + task->n_resources; r++)
        if (r->has_ram_mb) r->ram_mb = ram_mb;
    if (!command->limits || !command->limits->has_ram_mb) return;
    command->limits = thrift_clone(&api_resource_limits_desc, command->limits, a);
    command->limits->ram_mb = ram_mb;
}

const struct api_task_config *dump_loader_config(const struct launch_plan *plan, struct loader_options options,
                                                 struct arena *a)
{
    assert(launch_runs_command(plan));
    struct api_task_config *task = thrift_clone(&api_task_config_desc, plan->task, a);
    struct api_command_task command = *launch_command(plan);
    command.health_check = NULL;
    command.n_ports = command.n_sidecars = command.n_storage = 0;

    /* Mesos cannot give a plain command a network without a way in. So its loader only waits, and the load script runs
     * the command. */
    if (plan->in_docker) {
        remove_network(task->container->docker);
        if (!options.is_restarted) THRIFT_SET(&command, kill_grace_secs, stop_secs(plan));
    } else {
        command.command = STR(": >" READY_FILE "; while command -p sleep 1; do :; done");
        THRIFT_SET(&command, kill_grace_secs, 1);
    }

    /* Nothing needs the files of a rehearsal once they have been checked. */
    if (options.is_rehearsal && options.is_restarted) THRIFT_SET(&command, kill_grace_secs, 1);
    if (options.is_rehearsal) lower_weight(task);
    if (options.ram_mb) limit_memory(task, &command, options.ram_mb, a);

    struct buf json = { 0 };
    json_write(&json, &api_command_task_desc, &command, JSON_PLAIN);
    task->executor_config->data = long_str(buf_take(&json, a));
    return task;
}
