#include "mesos/local/agent/network/names.h"

#include "core/launch/names.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/network/bridge.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/agent/network/host_table.h"
#include "mesos/local/agent/network/own_hosts.h"
#include "mesos/agent/names/keeper.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

enum {
    TICK_MS = 500,
    QUICK_TICK_MS = 20,     /* while a task waits, and while closing */
    MAX_PORTS = 64,         /* of one task that containers can reach */
    BRIDGE_WAIT_MS = 10000, /* for a task that needs no gateway itself, so that it starts although the engine hangs */
    HOSTS_BYTES = 16 << 20,
};

enum progress {
    AWAITS_LOOKUPS, /* those in progress may have begun before the scheduler knew of the task */
    IN_LOOKUPS,
    AWAITS_BRIDGE,
    STARTED,
};

struct named_task {
    struct names *names;
    struct named_task_config c;
    struct in_addr agent;
    enum progress progress;
    bool wants_names;
    char *search_domain; /* may be empty */
    uint64_t joined_ms;
    bool is_on_bridge;
    in_addr_t resolver;              /* that its container has there; 0: none */
    struct in_addr machine_resolver; /* that it gets in place of a gateway's; 0: none */

    char *hosts_file;   /* NULL: it has none */
    size_t hosts_at;    /* where our lines begin in it, after those of the host */
    struct buf written; /* those lines */
    struct named_task *prev, *next;
};

struct names {
    const char *domain;
    struct keeper *keeper;
    struct bridge *bridge;
    struct job_relays *relays;
    struct host_table *table;
    struct named_task *tasks;
    uv_timer_t tick;
    bool is_looking_up;
    bool commands_can_have_names;
    void (*on_closed)(void *arg); /* NULL until names_close() */
    void *arg;
};

static void complain(const struct named_task *t, const char *why)
{
    sandbox_complain(t->c.sandbox, "mesos-local: this task cannot call other jobs by name: %s\n", why);
}

/* ---------------- what a task asks for ---------------- */

static void take_docker_request(struct named_task *t, Mesos__ContainerInfo__DockerInfo *d)
{
    /* The scheduler's parameters come last, and a job with `dns` or `dns-search` of its own gets none. */
    size_t at = d->n_parameters;
    while (at > 0 && strcmp(d->parameters[at - 1]->key, "dns-search") == 0) at--;
    if (at == 0 || strcmp(d->parameters[at - 1]->key, "dns") != 0) return;
    if (strcmp(d->parameters[at - 1]->value, t->c.agent_address) != 0) return;

    t->wants_names = true;
    if (at < d->n_parameters) t->search_domain = xstrdup(d->parameters[at]->value);
    while (d->n_parameters >= at) protobuf_c_message_free_unpacked(&d->parameters[--d->n_parameters]->base, NULL);
}

static void take_mounted_request(struct named_task *t, Mesos__ContainerInfo *c)
{
    size_t at = 0;
    while (at < c->n_volumes && strcmp(c->volumes[at]->container_path, RESOLVER_FILE) != 0) at++;
    if (at == c->n_volumes) return;
    Mesos__Volume *v = c->volumes[at];
    if (!v->source || !v->source->secret || !v->source->secret->value) return;

    t->wants_names = true;
    ProtobufCBinaryData text = v->source->secret->value->data;
    for (struct str rest = { (char *)text.data, (uint32_t)text.len }; rest.n && !t->search_domain;) {
        struct str line = str_cut(&rest, '\n');
        if (!str_eq(str_cut(&line, ' '), STR("search"))) continue;
        struct str first = str_cut(&line, ' ');
        t->search_domain = xstrndup(first.p, first.n);
    }

    for (c->n_volumes--; at < c->n_volumes; at++) c->volumes[at] = c->volumes[at + 1];
    protobuf_c_message_free_unpacked(&v->base, NULL);
}

/* ---------------- what a task offers ---------------- */

static void add_ports(struct named_task *t)
{
    const Mesos__TaskInfo *info = t->c.info;
    uint32_t n = 0;
    for (size_t i = 0; i < info->n_resources; i++) {
        const Mesos__Value__Ranges *ranges = info->resources[i]->ranges;
        if (!ranges || strcmp(info->resources[i]->name, "ports") != 0) continue;
        for (size_t k = 0; k < ranges->n_range; k++)
            for (uint64_t port = ranges->range[k]->begin; port <= ranges->range[k]->end && n < MAX_PORTS; port++, n++)
                bridge_add_port(t->names->bridge, t, t->agent, (uint16_t)port);
    }
}

static bool is_taken_on_host(uint16_t port, void *arg)
{
    const struct names *n = arg;
    for (const struct named_task *t = n->tasks; t; t = t->next) {
        const Mesos__ContainerInfo__DockerInfo *d = t->c.info->container ? t->c.info->container->docker : NULL;
        bool is_on_host =
            !t->c.may_have_own_network || (d && d->network == MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__HOST);
        if (is_on_host && task_info_has_port(t->c.info, port)) return true;
    }
    return false;
}

/* NULL if the task does not say. */
static const char *instance_of(const Mesos__TaskInfo *info)
{
    const Mesos__Environment *e = info->command ? info->command->environment : NULL;
    for (size_t i = 0; e && i < e->n_variables; i++)
        if (strcmp(e->variables[i]->name, "AURORA_INSTANCE") == 0) return e->variables[i]->value;
    return NULL;
}

/* The names that may lead to the task. Whether they do is for the scheduler to say. */
static void add_names_of(const struct named_task *t, struct words *out)
{
    struct arena a = { 0 };
    struct api_job_key key = { 0 };
    struct str rest = str_c(t->c.info->name);
    key.role = str_cut(&rest, '/');
    key.environment = str_cut(&rest, '/');
    key.name = str_cut(&rest, '/');

    const char *name = launch_dns_name(&key, str_c(t->names->domain), &a).p, *instance = instance_of(t->c.info);
    words_addf(out, "%s", name);
    words_addf(out, "all.%s", name);
    if (instance) {
        words_addf(out, "%s.%s", instance, name);
        words_addf(out, "%s.all.%s", instance, name);
    }
    arena_release(&a);
}

/* ---------------- hosts files ---------------- */

/* A mount follows the file and not its name, so the file is changed in place. It never shrinks, which would cut off a
 * reader. */
static void update_hosts_file(struct named_task *t)
{
    struct buf lines = { 0 };
    host_table_write(t->names->table, t->search_domain, t->names->relays, &lines);
    while (lines.len < t->written.len) buf_addc(&lines, '\n');

    int fd = -1;
    if (strcmp(buf_cstr(&lines), buf_cstr(&t->written)) != 0) fd = open(t->hosts_file, O_WRONLY | O_CLOEXEC);
    if (fd >= 0 && pwrite(fd, lines.data, lines.len, (off_t)t->hosts_at) == (ssize_t)lines.len) {
        buf_reset(&t->written);
        buf_add(&t->written, lines.data, lines.len);
    }
    if (fd >= 0) close(fd);
    buf_release(&lines);
}

/* The lines of Docker's parameter add-host=NAME:ADDRESS, which the engine cannot write into our file. */
static void add_hosts_of_job(const Mesos__TaskInfo *info, struct buf *out)
{
    const Mesos__ContainerInfo__DockerInfo *d = info->container->docker;
    for (size_t i = 0; d && i < d->n_parameters; i++) {
        if (strcmp(d->parameters[i]->key, "add-host") != 0) continue;
        struct str address = str_c(d->parameters[i]->value), name = str_cut(&address, ':');
        if (str_eq(address, STR("host-gateway"))) address = STR("127.0.0.1");
        buf_addf(out, "%.*s %.*s\n", STR_ARG(address), STR_ARG(name));
    }
}

static void tick_now(struct names *n);

static void create_hosts_file(struct named_task *t)
{
    struct buf text = { 0 };
    int fd = open("/etc/hosts", O_RDONLY | O_CLOEXEC);
    if (fd >= 0) (void)files_read(fd, 0, HOSTS_BYTES, &text, &(uint64_t){ 0 });
    buf_addc(&text, '\n');
    add_hosts_of_job(t->c.info, &text);

    char *directory = sandbox_private_directory(t->c.sandbox);
    struct path path = directory ? path_format("%s/hosts", directory) : (struct path){ "" };
    fd = open(path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd >= 0 && fchmod(fd, 0644) == 0 && write(fd, text.data, text.len) == (ssize_t)text.len) {
        t->hosts_file = xstrdup(path.text);
        t->hosts_at = text.len;
        update_hosts_file(t);
        tick_now(t->names);
    } else {
        complain(t, "cannot write its /etc/hosts");
    }

    if (fd >= 0) close(fd);
    free(directory);
    buf_release(&text);
}

const char *names_make_hosts_file(struct named_task *t)
{
    if (!t || !t->wants_names) return NULL;

    if (t->names->commands_can_have_names)
        create_hosts_file(t);
    else
        complain(t, "this system allows mesos-local no mount namespace; a job with an image needs none");
    return t->hosts_file;
}

static bool mounts_hosts_file(const Mesos__ContainerInfo *c)
{
    for (size_t i = 0; i < c->n_volumes; i++)
        if (strcmp(c->volumes[i]->container_path, "/etc/hosts") == 0) return true;
    return false;
}

void names_add_to_container(struct named_task *t, struct container_request *request)
{
    if (!t || !t->wants_names) return;

    /* An engine rejects two mounts at one path. */
    if (request->network == CONTAINER_ON_HOST && mounts_hosts_file(t->c.info->container)) {
        complain(t, "it has an /etc/hosts of its own");
        return;
    }

    if (request->network == CONTAINER_ON_HOST) {
        create_hosts_file(t);
        if (t->hosts_file) words_addf(&request->options, "--volume=%s:/etc/hosts:ro", t->hosts_file);
    }

    if (request->network == CONTAINER_ON_BRIDGE && t->machine_resolver.s_addr) {
        bridge_add_resolver_options(t->machine_resolver, t->search_domain, &request->options);
    } else if (request->network == CONTAINER_ON_BRIDGE) {
        t->is_on_bridge = true;
        t->resolver = bridge_resolver(t->names->bridge, t->agent);
        struct buf why = { 0 };
        buf_adds(&why, "the gateway container has failed: ");
        if (!bridge_add_options(t->names->bridge, t->agent, t->search_domain, &request->options, &why))
            complain(t, buf_cstr(&why));
        buf_release(&why);
    }
}

/* ---------------- ticks ---------------- */

static void on_tick(uv_timer_t *tick);

static void free_names(uv_handle_t *tick)
{
    struct names *n = tick->data;
    n->on_closed(n->arg);
    free(n);
}

static void check_resolver(struct named_task *t)
{
    in_addr_t resolver = bridge_resolver(t->names->bridge, t->agent);
    if (!resolver || resolver == t->resolver) return;
    t->is_on_bridge = false;
    complain(t, "the gateway container has a new address, so the task is restarted");
    t->c.on_resolver_moved(t->c.arg);
}

/* Without a hosts file, lookups only keep the keeper's copy fresh. So their rate does not grow with the tasks. */
static uint64_t idle_tick_ms(const struct names *n)
{
    enum { MS_PER_TASK = 80, LONGEST_MS = 5000 };
    uint64_t ms = 0;
    for (const struct named_task *t = n->tasks; t; t = t->next) {
        if (t->hosts_file) return TICK_MS;
        if (ms < LONGEST_MS) ms += MS_PER_TASK;
    }
    return ms > TICK_MS ? ms : TICK_MS;
}

static void after_lookups(void *arg)
{
    struct names *n = arg;
    job_relays_follow(n->relays);
    bool is_bridge_settled = bridge_advance(n->bridge), is_in_hurry = n->on_closed || !is_bridge_settled;
    n->is_looking_up = false;

    for (struct named_task *t = n->tasks; t; t = t->next) {
        if (t->hosts_file) update_hosts_file(t);
        if (t->progress == IN_LOOKUPS) t->progress = AWAITS_BRIDGE;
        if (t->is_on_bridge) check_resolver(t);

        bool has_waited = !t->c.may_have_own_network && uv_now(n->tick.loop) > t->joined_ms + BRIDGE_WAIT_MS;
        if (t->progress == AWAITS_BRIDGE && (is_bridge_settled || has_waited)) {
            t->progress = STARTED;
            t->c.on_ready(t->c.arg);
        }
        is_in_hurry |= t->progress != STARTED;
    }

    if (n->on_closed && !n->tasks && bridge_is_idle(n->bridge)) {
        job_relays_free(n->relays);
        bridge_free(n->bridge);
        host_table_close(n->table);
        keeper_close(n->keeper);
        uv_close((uv_handle_t *)&n->tick, free_names);
        return;
    }
    (void)uv_timer_start(&n->tick, on_tick, is_in_hurry ? QUICK_TICK_MS : idle_tick_ms(n), 0);
}

static void on_tick(uv_timer_t *tick)
{
    struct names *n = tick->data;
    struct words all = { 0 };
    for (struct named_task *t = n->tasks; t; t = t->next) {
        add_names_of(t, &all);
        if (t->progress == AWAITS_LOOKUPS) t->progress = IN_LOOKUPS;
    }

    /* A job's address is valid without a task, so a client that resolves it only once can start before the job. */
    for (const struct map_link *l = keeper_job_addresses(n->keeper)->names.first; l && n->tasks; l = l->next)
        words_addf(&all, "%.*s", STR_ARG(l->key));
    n->is_looking_up = true;
    host_table_refresh(n->table, &all);
    words_release(&all);
}

static void tick_now(struct names *n)
{
    if (!n->is_looking_up) (void)uv_timer_start(&n->tick, on_tick, 0, 0);
}

/* ---------------- tasks ---------------- */

struct named_task *names_join(struct names *n, const struct named_task_config *c)
{
    struct named_task *t = xmalloc(sizeof(*t));
    *t = (struct named_task){ .names = n, .c = *c, .joined_ms = uv_now(n->tick.loop) };
    (void)inet_pton(AF_INET, c->agent_address, &t->agent);
    DL_APPEND(n->tasks, t);

    Mesos__ContainerInfo *container = c->info->container;
    if (container && container->docker)
        take_docker_request(t, container->docker);
    else if (container)
        take_mounted_request(t, container);
    if (!t->search_domain) t->search_domain = xstrdup("");

    add_ports(t);
    const struct job_addresses *addresses = keeper_job_addresses(n->keeper);
    if (addresses->base && !job_addresses_are_relayed(addresses))
        t->machine_resolver = job_addresses_resolver(addresses);
    else if (t->wants_names && c->may_have_own_network)
        bridge_use(n->bridge, t->agent);
    tick_now(n);
    return t;
}

void names_store(const struct named_task *t, Mesos__Stored__Names *out)
{
    out->is_on_bridge = t->is_on_bridge;
    out->resolver = t->resolver;
    out->hosts_at = t->hosts_at;
}

void names_resume(struct named_task *t, const Mesos__Stored__Names *stored)
{
    t->progress = STARTED;
    if (!stored) return;
    t->is_on_bridge = stored->is_on_bridge;
    t->resolver = stored->resolver;

    /* A container from before jobs had addresses still asks its gateway for names. */
    if (t->is_on_bridge) {
        bridge_keep(t->names->bridge, t->agent);
        bridge_use(t->names->bridge, t->agent);
    }
    if (!stored->hosts_at) return;

    t->hosts_file = xstrdup(path_format("%s.private/hosts", t->c.sandbox->path).text);
    t->hosts_at = stored->hosts_at;
    int fd = open(t->hosts_file, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) (void)files_read(fd, t->hosts_at, HOSTS_BYTES, &t->written, &(uint64_t){ 0 });
}

void names_leave(struct named_task *t)
{
    if (!t) return;
    assert(t->progress == STARTED);
    bridge_remove_ports(t->names->bridge, t);
    DL_DELETE(t->names->tasks, t);
    if (t->hosts_file) (void)unlink(t->hosts_file);
    free(t->hosts_file);
    free(t->search_domain);
    buf_release(&t->written);
    free(t);
}

struct names *names_new(struct engine *engine, const struct sockaddr_storage *dns_server, const char *domain,
                        const char *addresses_file)
{
    struct keeper_config config = { .servers = dns_server, .n_servers = 1, .addresses_file = addresses_file };
    struct keeper *keeper = keeper_open(engine->loop, &config);
    if (!keeper) return NULL;

    struct names *n = xcalloc(1, sizeof(*n));
    n->keeper = keeper;
    n->table = host_table_new(engine->loop, keeper_address(keeper), after_lookups, n);
    if (!n->table) {
        keeper_close(keeper);
        free(n);
        return NULL;
    }
    n->domain = domain;
    n->bridge = bridge_new(engine, keeper_address(keeper), domain);
    n->relays = job_relays_new(&(struct job_relays_config){ .loop = engine->loop,
                                                            .bridge = n->bridge,
                                                            .addresses = keeper_job_addresses(keeper),
                                                            .is_taken_on_host = is_taken_on_host,
                                                            .arg = n });
    n->commands_can_have_names = own_hosts_are_possible();
    n->tick.data = n;
    (void)uv_timer_init(engine->loop, &n->tick);
    return n;
}

void names_close(struct names *n, void (*cb)(void *arg), void *arg)
{
    assert(cb);
    n->on_closed = cb;
    n->arg = arg;
    bridge_stop(n->bridge);
    tick_now(n);
}
