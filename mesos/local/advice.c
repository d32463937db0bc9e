#include "mesos/local/advice.h"

#include "core/launch/docker_parameters.h"
#include "core/launch/host_paths.h"
#include "core/launch/plan.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "mesos/local/agent/confinement.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/container/container_variables.h"
#include "mesos/local/agent/disk/mounts.h"
#include "mesos/local/agent/run.h"
#include "mesos/local/agent/network/port_list.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { MAX_WAITING = 64 };

struct advisor {
    struct runner *runner; /* NULL once it is closing */
    const struct master *master;
    struct child *search; /* for the engine; NULL: none is in progress */
    struct http_request *waiting[MAX_WAITING];
    uint32_t n_waiting;
    void (*on_closed)(void *arg);
    void *arg;
};

struct review {
    const struct advisor *advisor;
    const struct api_job_configuration *job;
    const struct launch_plan *plan;
    const struct engine *engine;
    const struct runner_config *config;
    struct arena *arena;
    bool has_multiline_secret;
    struct buf why; /* the reason that is being written */
    struct buf lines;
};

/* A reason contains the user's text, and stays one line. */
static void add_line(struct review *r, const char *consequence)
{
    buf_addf(&r->lines, "%s. ", consequence);
    for (size_t i = 0; i < r->why.len; i++) buf_addc(&r->lines, r->why.data[i] < ' ' ? ' ' : (char)r->why.data[i]);
    buf_addc(&r->lines, '\n');
    buf_reset(&r->why);
}

static const char *cluster_kind(const struct review *r)
{
    return r->config->is_server ? "server" : "trial";
}

static void refuse(struct review *r)
{
    add_line(r, arena_textf(r->arena, "the %s will not start the tasks", cluster_kind(r)));
}

/* ---------------- accounts and containers ---------------- */

static bool needs_engine(const struct launch_plan *plan)
{
    /* Tasks of other executors are only simulated. */
    if (plan->kind == LAUNCH_EXECUTOR) return false;

    for (uint32_t i = 0; i < plan->n_processes; i++)
        if (plan->processes[i].has_image) return true;
    return command_task_maps_ports(launch_command(plan));
}

static void review_account(struct review *r)
{
    if (!launch_runs_command(r->plan)) return;

    /* Under Docker, only a fetch is done as the role. */
    if (r->plan->in_docker && !r->plan->task->n_mesos_fetcher_uris) return;

    const char *role = arena_str(r->arena, r->job->key->role).p;
    if (!confinement_allows_role(r->config, role, &r->why)) refuse(r);
}

static void review_parameters(struct review *r)
{
    const struct api_docker_container *docker = r->plan->task->container->docker;
    for (uint32_t i = 0; i < docker->n_parameters; i++) {
        /* The scheduler accepts a parameter without a name. */
        const char *name = arena_str(r->arena, docker->parameters[i].name).p;
        const char *value = arena_str(r->arena, docker->parameters[i].value).p;
        if (!options_confined_allows(r->config, name ? name : "", value ? value : "", &r->why)) refuse(r);
    }
}

static void review_user_of_mount(struct review *r, const char *path, const struct api_volume *volume)
{
    char resolved[PATH_MAX];
    if (!r->plan->in_docker || !realpath(path, resolved)) return;
    if (confinement_allows_mount(resolved, volume->mode == API_MODE_RO)) return;

    buf_addf(&r->why, "It keeps the image's user only with public files that are mounted read-only, and '%s' is none",
             path);
    add_line(r, arena_textf(r->arena, "the %s will run the container as the role", cluster_kind(r)));
}

static void review_volumes(struct review *r, const struct api_volume *volumes, uint32_t n, bool is_confined)
{
    if (n && !r->plan->has_image) {
        buf_adds(&r->why, "It mounts \"volumes\" only into images");
        refuse(r);
        return;
    }
    for (uint32_t i = 0; is_confined && i < n; i++) {
        const char *path = arena_str(r->arena, volumes[i].host_path).p;
        if (!path || path[0] != '/') continue;
        if (mounts_confined_allows(r->config, path, &r->why))
            review_user_of_mount(r, path, &volumes[i]);
        else
            refuse(r);
    }
}

static void review_container(struct review *r)
{
    const struct api_container *container = r->plan->task->container;
    const struct api_command_task *command = launch_command(r->plan);
    if (r->plan->kind == LAUNCH_EXECUTOR || !container) return;

    bool is_confined = r->engine->program && options_are_confined(r->config, r->engine);
    if (is_confined && container->docker) review_parameters(r);
    if (container->mesos) review_volumes(r, container->mesos->volumes, container->mesos->n_volumes, is_confined);
    review_volumes(r, command->volumes, command->n_volumes, is_confined);

    bool has_port = false;
    for (uint32_t i = 0; i < r->plan->task->n_resources; i++) has_port |= r->plan->task->resources[i].named_port.n > 0;

    /* On a server, a service without ports is usually a worker. */
    bool may_need_port = !r->config->is_server && container->docker && r->plan->task->is_service;
    if (is_confined && may_need_port && !has_port && !r->lines.len)
        buf_addf(&r->lines, "on the %s, nothing can connect to a \"docker\" job without \"ports\"\n", cluster_kind(r));

    if (r->has_multiline_secret && !variables_allow_multiline_secrets(is_confined)) {
        buf_addf(&r->why,
                 "A secret variable has several lines, which a %s that runs as root cannot pass to an "
                 "image safely. Put the secret into a template in \"files\"",
                 cluster_kind(r));
        refuse(r);
    }
}

static void review_cpus(struct review *r)
{
    const struct api_task_config *task = r->plan->task;
    double cpus = 0;
    for (uint32_t i = 0; i < task->n_resources; i++)
        if (task->resources[i].has_num_cpus) cpus = task->resources[i].num_cpus;
    if (cpus > uv_available_parallelism())
        buf_addf(&r->lines,
                 "a task asks for %g CPUs, and the server has %u. It will run, since \"cpus\" is a weight here\n", cpus,
                 uv_available_parallelism());
}

static void review_limits(struct review *r)
{
    review_cpus(r);
    if (r->config->cgroup_root || needs_engine(r->plan)) return;
    buf_adds(&r->why, "mesos-local has no cgroups v2; see \"no-cgroups\" in its log");
    add_line(r, "the server will not limit the processes of the tasks, and only polls their memory");
}

/* The trial's scheduler allows all parameters and paths. */
static void review_ready_settings(struct review *r)
{
    const char *consequence = "by default, a server or a cluster will reject the job";
    const struct api_docker_container *docker = r->plan->in_docker ? r->plan->task->container->docker : NULL;
    for (uint32_t i = 0; docker && i < docker->n_parameters; i++) {
        if (docker_parameter_is_harmless(docker->parameters[i].name, docker->parameters[i].value)) continue;
        buf_addf(&r->why, "-allowed_docker_parameters lacks \"%.*s\" with this value",
                 STR_ARG(docker->parameters[i].name));
        add_line(r, consequence);
    }

    const char *problem = host_paths_problem(STR("harmless"), r->plan, r->arena);
    if (!problem) return;
    buf_adds(&r->why, problem);
    add_line(r, consequence);
}

/* ---------------- fixed ports ---------------- */

/* The error of a listener on all addresses, or 0. */
static int try_port(const struct api_port_details *port)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons((uint16_t)port->host) };
    bool is_udp = str_eq(port->protocol, STR("udp"));
    int fd = socket(AF_INET, (is_udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0);
    if (fd < 0) return 0;
    if (!is_udp) (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
    int err = bind(fd, (struct sockaddr *)&address, sizeof(address)) ? errno : 0;
    close(fd);
    return err;
}

/* Whether the task probably listens on all addresses of the machine, and so on those of both agents. */
static bool listens_everywhere(const struct review *r)
{
    if (command_task_maps_ports(launch_command(r->plan))) return false;
    if (r->plan->in_docker && options_are_confined(r->config, r->engine)) return false;

    struct str data = executor_data(r->plan->task->executor_config, r->arena);
    return !memmem(data.p, data.n, "%host%", strlen("%host%")) &&
           !memmem(data.p, data.n, "AURORA_HOST", strlen("AURORA_HOST"));
}

/* A task of another job is preferred. NULL if none has the port. */
static const struct run *find_holder(const struct review *r, uint16_t port, const char *own_name)
{
    const struct run *holder = NULL;
    for (const struct run *run = runner_runs(r->advisor->runner); run; run = run->next)
        if (run->task && task_info_has_port(run->info, port) && (!holder || strcmp(run->info->name, own_name) != 0))
            holder = run;
    return holder;
}

static void review_port(struct review *r, const struct api_port_details *port)
{
    if (!master_offers_port(r->advisor->master, (uint16_t)port->host)) {
        buf_addf(
            &r->why,
            "It does not offer port %d. Use a \"host\" port from 1024 to 9999 (a \"container\" port can stay), or ",
            port->host);
        if (r->config->is_server)
            buf_adds(&r->why, "\"routes\" for HTTP. The ports of the scheduler and mesos-local are not offered");
        else
            buf_addf(&r->why, "start it with `aurora-trial --ports %d` or `make run PORTS=%d`", port->host, port->host);
        refuse(r);
        return;
    }

    if (r->config->is_server && port_list_find(r->config->public_ports, (uint32_t)port->host) != PORT_LIST_HAS)
        buf_addf(&r->lines,
                 "other machines cannot reach port %d: the server closes it, unless it is in OPEN_PORTS of "
                 "/etc/default/aurora-local. Jobs that call it by name need no \"host\" port\n",
                 port->host);

    /* An engine that is root opens the port whoever has started the trial. */
    int err = try_port(port);
    if (err == EACCES && r->engine->is_rootless) {
        buf_addf(&r->why, "A rootless engine cannot open port %d; use a \"host\" port from 1024", port->host);
        refuse(r);
        return;
    }

    const char *own_name = job_key_text(r->job->key, r->arena).p;
    const struct run *holder = find_holder(r, (uint16_t)port->host, own_name);
    bool is_other_job = holder && strcmp(holder->info->name, own_name) != 0;
    bool has_several = r->job->instance_count > 1 || task_is_per_agent(r->plan->task);
    if (!holder && err == EADDRINUSE)
        buf_addf(&r->why, "Another program of this machine uses port %d", port->host);
    else if (is_other_job && (listens_everywhere(r) || !holder->has_own_network))
        buf_addf(&r->why,
                 "Its agents share one machine, where %s has port %d too; choose another, or listen only on "
                 "$AURORA_HOST in both jobs",
                 holder->info->name, port->host);
    else if (has_several && listens_everywhere(r))
        buf_addf(&r->why, "Its agents share one machine, so each instance must listen on port %d only at $AURORA_HOST",
                 port->host);
    if (r->why.len) add_line(r, arena_textf(r->arena, "tasks may fail to listen on the %s", cluster_kind(r)));
}

/* ---------------- requests ---------------- */

/* Returns NULL if the request is malformed. */
static const struct api_job_configuration *read_job(const struct http_request *request, struct arena *arena)
{
    struct api_job_configuration *job = ARENA_NEW(arena, struct api_job_configuration);
    size_t used;
    if (tbinary_read(request->body.p, request->body.n, &api_job_configuration_desc, job, arena, &used)) return NULL;
    if (!job->key || !job->key->role.p || !job->task_config || !job->task_config->job) return NULL;
    return job;
}

/* search_failure: NULL unless a search for the engine has just failed. False: one is needed first. */
static bool respond(const struct advisor *a, struct http_request *request, const char *search_failure)
{
    struct arena arena = { 0 };
    struct review r = { a, read_job(request, &arena), .engine = runner_engine(a->runner), .arena = &arena };
    r.config = runner_config(a->runner);
    r.has_multiline_secret = str_eq(request->query, STR("multiline-secret"));
    if (r.job) r.plan = launch_plan_make(r.job->task_config, &arena);
    bool lacks_engine = r.job && needs_engine(r.plan) && !r.engine->program;
    if (lacks_engine && !search_failure) {
        arena_release(&arena);
        return false;
    }

    if (lacks_engine) {
        buf_adds(&r.why, search_failure);
        refuse(&r);
    }
    if (r.job) {
        const struct api_command_task *command = launch_command(r.plan);
        review_account(&r);
        review_container(&r);
        for (uint32_t i = 0; i < command->n_ports; i++)
            if (command->ports[i].has_host) review_port(&r, &command->ports[i]);
        if (r.config->is_server)
            review_limits(&r);
        else
            review_ready_settings(&r);
    }
    http_respond_buf(request, r.job ? 200 : 400, "text/plain; charset=utf-8", NULL, 0, &r.lines);
    buf_release(&r.lines);
    buf_release(&r.why);
    arena_release(&arena);
    return true;
}

static void finish_closing(struct advisor *a)
{
    a->on_closed(a->arg);
    free(a);
}

static void on_searched(const struct child_result *result, void *arg)
{
    struct advisor *a = arg;
    a->search = NULL;
    if (!a->runner) {
        finish_closing(a);
        return;
    }

    struct buf failure = { 0 };
    (void)engine_found(runner_engine(a->runner), result, &failure);
    while (a->n_waiting) (void)respond(a, a->waiting[--a->n_waiting], buf_cstr(&failure));
    buf_release(&failure);
}

void advisor_serve(struct advisor *a, struct http_request *r)
{
    assert(a->runner);
    if (respond(a, r, NULL)) return;
    if (a->n_waiting == MAX_WAITING) {
        http_respond(r, 503, NULL, NULL, 0, "", 0);
        return;
    }
    a->waiting[a->n_waiting++] = r;
    if (!a->search) a->search = engine_search(runner_engine(a->runner), on_searched, a);
}

void advisor_abandoned(struct advisor *a, const struct http_request *r)
{
    for (uint32_t i = 0; i < a->n_waiting; i++)
        if (a->waiting[i] == r) a->waiting[i] = a->waiting[--a->n_waiting];
}

struct advisor *advisor_new(struct runner *runner, const struct master *master)
{
    struct advisor *a = xcalloc(1, sizeof(*a));
    a->runner = runner;
    a->master = master;
    return a;
}

void advisor_close(struct advisor *a, void (*cb)(void *arg), void *arg)
{
    a->runner = NULL;
    a->on_closed = cb;
    a->arg = arg;
    if (a->search)
        child_kill(a->search);
    else
        finish_closing(a);
}
