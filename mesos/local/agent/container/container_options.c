#include "mesos/local/agent/container/container_options.h"

#include "mesos/local/agent/container/container_variables.h"
#include "mesos/local/agent/disk/mounts.h"
#include "mesos/local/agent/disk/storage.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/local/agent/network/port_list.h"

#include "core/launch/docker_parameters.h"
#include "core/launch/shared_storage.h"
#include "core/launch/wall.h"

#include <arpa/inet.h>
#include <math.h>
#include <regex.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
    CPU_PERIOD_US = 100000,
    CPU_SHARES_PER_CPU = 1024,
    CPU_SHARES_MIN = 2,
    CPU_SHARES_MAX = 1 << 18,
    MEMORY_MIN_BYTES = 32 << 20, /* of a cgroup in Mesos */
    SAME_PORTS_MAX = 64,         /* ports that a confined container publishes under their own numbers */
};

/* A translation in progress. */
struct translation {
    const struct run *run;
    const Mesos__TaskInfo *info;
    const struct engine *engine;
    bool is_confined;
    struct container_request *out;
    struct buf *err_text;
};

bool task_info_is_docker(const Mesos__TaskInfo *info)
{
    return info->container && info->container->type == MESOS__CONTAINER_INFO__TYPE__DOCKER;
}

const char *task_info_image(const Mesos__TaskInfo *info)
{
    if (task_info_is_docker(info)) return info->container->docker->image;
    const Mesos__Image *image = info->container && info->container->mesos ? info->container->mesos->image : NULL;
    return image && image->docker ? image->docker->name : NULL;
}

const char *task_info_label(const Mesos__TaskInfo *info, const char *key)
{
    for (size_t i = 0; info->labels && i < info->labels->n_labels; i++)
        if (strcmp(info->labels->labels[i]->key, key) == 0) return info->labels->labels[i]->value;
    return NULL;
}

const char *run_agent_address(const struct run *run)
{
    struct in_addr parsed;
    const char *hostname = task_agent_hostname(run->task);
    return inet_pton(AF_INET, hostname, &parsed) == 1 ? hostname : run->config->ip;
}

void options_publish(struct words *out, const char *address, const char *public_ports, uint32_t host_port,
                     uint32_t container_port, const char *protocol)
{
    if (port_list_find(public_ports, host_port) == PORT_LIST_HAS) address = "0.0.0.0";
    words_addf(out, "--publish=%s:%u:%u/%s", address, host_port, container_port,
               protocol && strcasecmp(protocol, "udp") == 0 ? "udp" : "tcp");
}

void options_host_files(struct words *out, bool all)
{
    static const char *const programs[] = { "/usr", "/bin", "/sbin", "/lib", "/lib64" };
    static const char *const others[] = { "/etc", "/home", "/mnt", "/opt", "/srv", "/tmp", "/var" };
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++)
        if (access(programs[i], F_OK) == 0) words_addf(out, "--volume=%s:%s:ro", programs[i], programs[i]);
    for (size_t i = 0; all && i < sizeof(others) / sizeof(*others); i++)
        if (access(others[i], F_OK) == 0) words_addf(out, "--volume=%s:%s", others[i], others[i]);
}

/* ---------------- both containerizers ---------------- */

static void add_limits(const struct translation *t)
{
    const struct task_limits *limits = &t->run->limits;
    struct words *options = &t->out->options;
    if (limits->memory_bytes) {
        unsigned long long bytes = limits->memory_bytes < MEMORY_MIN_BYTES ? MEMORY_MIN_BYTES : limits->memory_bytes;
        words_addf(options, "--memory=%llu", bytes);
        words_addf(options, "--memory-swap=%llu", bytes);
    }
    if (t->run->config->is_server) words_addf(options, "--oom-score-adj=%d", limits->oom_score_adj);
    if (t->run->config->max_processes) words_addf(options, "--pids-limit=%u", t->run->config->max_processes);
    if (t->run->config->cgroup_parent) words_addf(options, "--cgroup-parent=%s", t->run->config->cgroup_parent);
    /* Unlike --cpus, a quota may exceed what the machine has. */
    if (limits->cpus > 0) {
        words_addf(options, "--cpu-period=%d", CPU_PERIOD_US);
        words_addf(options, "--cpu-quota=%.0f", fmax(limits->cpus, 0.01) * CPU_PERIOD_US);
    }
    /* Many systems do not delegate the CPU controller to users, and the weight is not worth a failure. */
    if (!t->engine->is_rootless)
        words_addf(options, "--cpu-shares=%.0f",
                   fmin(fmax(limits->requested_cpus * CPU_SHARES_PER_CPU, CPU_SHARES_MIN), CPU_SHARES_MAX));
}

/* The container runs as the owner of its sandbox, and cannot gain privileges. */
static void add_sandbox_user(const struct translation *t)
{
    const struct sandbox *s = &t->run->sandbox;
    unsigned uid = s->has_user ? s->uid : geteuid(), gid = s->has_user ? s->gid : getegid();
    if (t->engine->is_rootless)
        WORDS_ADD(&t->out->options, "--user=0:0");
    else
        words_addf(&t->out->options, "--user=%u:%u", uid, gid);
    t->out->has_sandbox_user = true;
    if (uid != 0) WORDS_ADD(&t->out->options, "--cap-drop=ALL");
    if (t->is_confined) WORDS_ADD(&t->out->options, "--security-opt=no-new-privileges");
}

static void use_host_network(const struct translation *t)
{
    t->out->network = CONTAINER_ON_HOST;
    WORDS_ADD(&t->out->options, "--network=host");
}

/* ---------------- the Mesos containerizer ---------------- */

static void add_json_words(struct words *out, const cJSON *list, int max)
{
    for (const cJSON *word = list ? list->child : NULL; word && max--; word = word->next)
        if (cJSON_IsString(word)) WORDS_ADD(out, word->valuestring);
}

/* The program and its arguments. An engine cannot set argv[0], so the program takes its place. */
static void mesos_command(const Mesos__CommandInfo *c, const cJSON *image, struct words *out)
{
    const char *const *arguments = (const char *const *)c->arguments;
    if (c->shell && c->value) {
        WORDS_ADD(out, "/bin/sh", "-c", c->value);
    } else if (c->value) {
        WORDS_ADD(out, c->value);
        if (c->n_arguments) words_add_list(out, arguments + 1, c->n_arguments - 1);
    } else if (!c->shell) {
        add_json_words(out, cJSON_GetObjectItem(image, "Entrypoint"), INT32_MAX);
        /* The arguments replace CMD, except for its first word if that is the program. */
        add_json_words(out, cJSON_GetObjectItem(image, "Cmd"), !c->n_arguments ? INT32_MAX : out->n ? 0 : 1);
        if (out->n) words_add_list(out, arguments, c->n_arguments);
    }
}

static bool add_mesos_command(const struct translation *t, const cJSON *image)
{
    struct words command = { 0 };
    mesos_command(t->info->command, image, &command);
    bool found = command.n > 0;
    if (found) {
        words_addf(&t->out->options, "--entrypoint=%s", command.v[0]);
        words_add_list(&t->out->arguments, (const char *const *)command.v + 1, command.n - 1);
    } else {
        buf_adds(t->err_text, "No executable is found");
    }
    words_release(&command);
    return found;
}

static bool translate_mesos(const struct translation *t, const cJSON *image)
{
    struct words *options = &t->out->options;
    const struct container *network = group_network(t->run->member.group);
    const struct container *holder = group_holder(t->run->member.group);
    bool is_isolated = t->run->confinement.is_isolated;
    if ((is_isolated || group_has_network(t->run->member.group)) && !holder) {
        buf_adds(t->err_text, "The task's network no longer exists");
        return false;
    }
    if (network)
        words_addf(options, "--network=container:%s", container_name(network));
    else
        use_host_network(t);
    /* As under Mesos, the program is not process 1, so it needs no handler for SIGTERM. */
    if (is_isolated)
        words_addf(options, "--pid=container:%s", container_name(holder));
    else
        WORDS_ADD(options, "--pid=host");
    add_sandbox_user(t);

    const char *own_directory = cJSON_GetStringValue(cJSON_GetObjectItem(image, "WorkingDir"));
    if (!task_info_image(t->info)) {
        options_host_files(options, true);
        words_addf(options, "--volume=%s:%s", t->run->config->work_dir, t->run->config->work_dir);
        const struct words *volumes = &t->run->volumes;
        for (size_t i = 0; is_isolated && i < volumes->n; i += 2)
            words_addf(options, "--volume=%s:%s/%s", volumes->v[i + 1], t->run->sandbox.path, volumes->v[i]);
        if (!storage_add_options(t->run, options)) {
            buf_adds(t->err_text, "Failed to link a shared directory");
            return false;
        }
        words_addf(options, "--workdir=%s", t->run->sandbox.path);
    } else if (!own_directory || !*own_directory) {
        WORDS_ADD(options, "--workdir=" SANDBOX_IN_IMAGE);
    }
    return add_mesos_command(t, image);
}

/* ---------------- the Docker containerizer ---------------- */

static bool has_parameter(const Mesos__ContainerInfo__DockerInfo *d, const char *key)
{
    for (size_t i = 0; i < d->n_parameters; i++)
        if (strcmp(d->parameters[i]->key, key) == 0) return true;
    return false;
}

static bool refuse_confined(const struct translation *t, const char *what, const char *name)
{
    buf_addf(t->err_text, "%s does not allow %s%s", confinement_subject(t->run->config), what, name);
    return false;
}

bool options_confined_allows(const struct runner_config *config, const char *key, const char *value,
                             struct buf *err_text)
{
    /* A job may lower its limit of processes, but not lift it. */
    long long count = strtoll(value, NULL, 10);
    if (config->max_processes && strcmp(key, "pids-limit") == 0 && (count < 1 || count > config->max_processes)) {
        buf_addf(err_text,
                 "The Docker parameter pids-limit must be from 1 to %u, the --max-processes of mesos-local (got %lld)",
                 config->max_processes, count);
        return false;
    }
    if (docker_parameter_is_harmless(str_c(key), str_c(value))) return true;

    /* The trial also accepts these, with values that it checks less. container_variables.c confines the variables. */
    static const char harmless[] =
        "^((entrypoint|user|workdir|hostname|add-host|dns|init|read-only|shm-size|stop-signal|cap-drop|env|env-file)=.*"
        "|pids-limit=[0-9]+|mac-address=" WALL_MAC_PREFIX "[0-9a-f:]+"
        "|tmpfs=/[^:]*(:((r[ow]|exec|no(exec|suid|dev|atime)|(size|mode|uid|gid)=[0-9]+[kKmMgG]?)(,|$))+)?)$";
    regex_t pattern;
    if (regcomp(&pattern, harmless, REG_EXTENDED | REG_NOSUB)) abort(); /* out of memory */
    struct buf both = { 0 };
    buf_addf(&both, "%s=%s", key, value);
    bool is_allowed = !strchr(key, '=') && regexec(&pattern, buf_cstr(&both), 0, NULL, 0) == 0;
    if (!is_allowed)
        buf_addf(err_text, "%s does not allow the Docker parameter %s with this value", confinement_subject(config),
                 key);
    buf_release(&both);
    regfree(&pattern);
    return is_allowed;
}

/* The group of a sealed volume, as a container sees it. Only root can choose it. */
static unsigned volume_group(const struct translation *t)
{
    if (t->run->config->switch_user) return VOLUME_GID;
    return t->engine->is_rootless ? 0 : getegid();
}

static bool add_parameters(const struct translation *t, bool as_role)
{
    const Mesos__ContainerInfo__DockerInfo *d = t->info->container->docker;
    for (size_t i = 0; i < d->n_parameters; i++) {
        const char *key = d->parameters[i]->key;
        if (strcmp(key, "env") == 0 || strcmp(key, "env-file") == 0) continue; /* see container_variables.c */
        if (mounts_is_scratch_parameter(t->info, d->parameters[i])) continue;
        if (storage_translate_parameter(t->run->config, d->parameters[i], &t->out->options)) continue;

        bool is_volume_group = strcmp(key, "group-add") == 0 && strcmp(d->parameters[i]->value, VOLUME_GROUP_ID) == 0;
        if (t->run->config->is_private && is_volume_group) {
            /* The role owns its volume, and must not take that group to a directory of the host. */
            if (!as_role) words_addf(&t->out->options, "--group-add=%u", volume_group(t));
            continue;
        }
        if (t->is_confined && !options_confined_allows(t->run->config, key, d->parameters[i]->value, t->err_text))
            return false;
        if (as_role && (strcmp(key, "user") == 0 || strcmp(key, "cap-add") == 0))
            return refuse_confined(t, "a directory of the host with the Docker parameter ", key);
        words_addf(&t->out->options, "--%s=%s", key, d->parameters[i]->value);
    }
    if (d->privileged && t->is_confined) return refuse_confined(t, "privileged containers", "");
    if (d->privileged) WORDS_ADD(&t->out->options, "--privileged");
    return true;
}

/* The task's n-th port, or 0. */
static uint64_t nth_port(const Mesos__TaskInfo *info, uint64_t n)
{
    for (size_t i = 0; i < info->n_resources; i++) {
        const Mesos__Value__Ranges *r = strcmp(info->resources[i]->name, "ports") ? NULL : info->resources[i]->ranges;
        for (size_t j = 0; r && j < r->n_range; j++) {
            if (n <= r->range[j]->end - r->range[j]->begin) return r->range[j]->begin + n;
            n -= r->range[j]->end - r->range[j]->begin + 1;
        }
    }
    return 0;
}

bool task_info_has_port(const Mesos__TaskInfo *info, uint32_t port)
{
    uint64_t own;
    for (uint64_t n = 0; n <= UINT16_MAX && (own = nth_port(info, n)); n++)
        if (own == port) return true;
    return false;
}

bool task_info_ports_differ(const Mesos__TaskInfo *info, const char *list, const char *other_list)
{
    uint32_t port;
    for (uint64_t n = 0; n <= UINT16_MAX && (port = (uint32_t)nth_port(info, n)); n++)
        if (port_list_find(list, port) != port_list_find(other_list, port)) return true;
    return false;
}

static bool add_port_mappings(const struct translation *t)
{
    const Mesos__ContainerInfo__DockerInfo *d = t->info->container->docker;
    for (size_t i = 0; i < d->n_port_mappings; i++) {
        const Mesos__ContainerInfo__DockerInfo__PortMapping *p = d->port_mappings[i];
        if (!task_info_has_port(t->info, p->host_port)) {
            buf_addf(t->err_text, "Port [%u] not included in resources", p->host_port);
            return false;
        }
        options_publish(&t->out->options, run_agent_address(t->run), t->run->config->public_ports, p->host_port,
                        p->container_port, p->protocol);
    }
    return true;
}

/* Stands in for the host's network. */
static void publish_own_ports(const struct translation *t)
{
    uint32_t port;
    for (uint64_t n = 0; n < SAME_PORTS_MAX && (port = (uint32_t)nth_port(t->info, n)); n++) {
        options_publish(&t->out->options, run_agent_address(t->run), t->run->config->public_ports, port, port, "tcp");
        options_publish(&t->out->options, run_agent_address(t->run), t->run->config->public_ports, port, port, "udp");
    }
}

static bool add_docker_network(const struct translation *t, bool may_use_host)
{
    const Mesos__ContainerInfo__DockerInfo *d = t->info->container->docker;
    bool on_host = d->network == MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__HOST;
    if (d->network == MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__USER) {
        buf_adds(t->err_text, "mesos-local has no user-defined Docker networks");
        return false;
    }
    if (d->n_port_mappings && d->network != MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__BRIDGE) {
        buf_adds(t->err_text, "Port mappings are only supported for bridge and user-defined networks");
        return false;
    }
    if (has_parameter(d, "network") || has_parameter(d, "net")) return add_port_mappings(t);

    if (d->network == MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__NONE) {
        WORDS_ADD(&t->out->options, "--network=none");
    } else if (on_host && may_use_host) {
        use_host_network(t);
    } else {
        t->out->network = CONTAINER_ON_BRIDGE;
        /* The engine's default is a bridge. On Docker's, every user can bind every port. */
        WORDS_ADD(&t->out->options, "--sysctl=net.ipv4.ip_unprivileged_port_start=0");
        if (on_host) publish_own_ports(t);
    }
    return add_port_mappings(t);
}

/* Takes from the image's user, who may be root, every way to leave a privilege on the host. */
static void confine_image_user(const struct translation *t)
{
    WORDS_ADD(&t->out->options, "--cap-drop=MKNOD", "--cap-drop=NET_RAW", "--cap-drop=SETFCAP",
              "--security-opt=no-new-privileges");
}

static bool translate_docker(const struct translation *t)
{
    const Mesos__CommandInfo *c = t->info->command;
    bool as_role = t->is_confined && !t->run->confinement.keeps_image_user;
    if (c->shell && !c->value) {
        buf_adds(t->err_text, "Shell specified but no command value provided");
        return false;
    }
    if (as_role) {
        add_sandbox_user(t);
        sandbox_complain(&t->run->sandbox,
                         "mesos-local: a %s runs this container as the job's role, or as nobody, because other users "
                         "can reach one of its directories; a real agent runs it as the image's USER, or as root\n",
                         t->run->config->is_server ? "server" : "trial");
    }
    if (t->is_confined && !as_role) confine_image_user(t);
    if (c->shell) {
        WORDS_ADD(&t->out->options, "--entrypoint=/bin/sh");
        WORDS_ADD(&t->out->arguments, "-c", c->value);
    } else {
        if (c->value) WORDS_ADD(&t->out->arguments, c->value);
        words_add_list(&t->out->arguments, (const char *const *)c->arguments, c->n_arguments);
    }
    return add_parameters(t, as_role) && add_docker_network(t, !t->is_confined || as_role);
}

bool options_are_confined(const struct runner_config *config, const struct engine *engine)
{
    return config->is_private && !engine->is_rootless;
}

/* Another task may be running on a shared directory, and a process of the host on a volume that is not sealed. */
static enum container_trust trust_of(const struct translation *t)
{
    if (!t->is_confined) return TRUSTS_ALL;
    const struct words *volumes = &t->run->volumes;
    return volumes->n && volumes_is_sealed(t->run, volumes->v[1]) ? TRUSTS_VOLUME : TRUSTS_NONE;
}

static bool mounts_storage(const struct words *options)
{
    for (size_t i = 0; i < options->n; i++)
        if (strstr(options->v[i], "/" STORAGE_ROOT "/")) return true;
    return false;
}

bool options_of_run(const struct run *run, const struct engine *engine, const cJSON *image,
                    struct container_request *out, struct buf *err_text)
{
    struct translation t = { run, run->info, engine, options_are_confined(run->config, engine), out, err_text };
    out->trust = trust_of(&t);
    add_limits(&t);
    if (task_info_image(t.info) && !mounts_add_options(run, t.is_confined, &out->options, err_text)) return false;
    if (!container_variables(run, t.is_confined, out, err_text)) return false;
    if (!(task_info_is_docker(t.info) ? translate_docker(&t) : translate_mesos(&t, image))) return false;
    out->has_kept_files = task_info_image(t.info) && (run->volumes.n || mounts_storage(&out->options));
    return true;
}
