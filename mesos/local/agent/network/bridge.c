#include "mesos/local/agent/network/bridge.h"

#include "core/launch/names.h"
#include "mesos/agent/names/dns_message.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/agent/network/gateway.h"
#include "net/addr.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

enum {
    DNS_PORT = 53,
    MAX_RESOLVERS = 3,
    RESOLVER_FILE_BYTES = 65536,
    SILENCE_MS = 2000,  /* after which the host's next resolver is asked */
    RESTART_MS = 10000, /* between two starts of a gateway that no task has asked for */
};

/* Or a job, which containers reach in the same way. */
struct agent {
    struct in_addr address;
    struct gateway *gateway; /* NULL until the bridge is used */
    enum gateway_state state;
    struct relay *resolver;
    bool was_ready, is_job;
    bool is_leaving; /* a job whose gateway is being removed */
    uint64_t started_ms;
    struct agent *next;
};

struct port {
    const void *owner;
    struct agent *agent;
    uint16_t number;
    const struct relay_choice *choice; /* NULL: it leads to the same port of the agent */
    struct relay *relay;               /* NULL while the gateway is not ready */
    struct port *prev, *next;
};

struct bridge {
    struct engine *engine;
    struct sockaddr_storage dns_server;
    const char *domain;
    struct relay_dns dns;
    struct agent *agents;
    struct port *ports;
    bool is_used, is_stopping;

    uint32_t host_resolver;   /* counts the changes to the next one */
    uint64_t silent_since_ms; /* when it got the first query after its last response; 0: it has not */
};

/* ---------------- the host's resolvers ---------------- */

struct host_resolver {
    struct words servers, search;
};

static struct str next_word(struct str *rest)
{
    *rest = str_trim(*rest);
    struct str word = { rest->p, 0 };
    while (word.n < rest->n && word.p[word.n] != ' ' && word.p[word.n] != '\t') word.n++;
    *rest = (struct str){ rest->p + word.n, rest->n - word.n };
    return word;
}

/* It is read each time, because it changes with a laptop's network. */
static struct host_resolver read_host_resolver(void)
{
    struct host_resolver r = { 0 };
    struct buf text = { 0 };
    int fd = open(RESOLVER_FILE, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) (void)files_read(fd, 0, RESOLVER_FILE_BYTES, &text, &(uint64_t){ 0 });

    for (struct str rest = str_c(buf_cstr(&text)); rest.n;) {
        struct str line = str_cut(&rest, '\n'), keyword = next_word(&line), word = next_word(&line);
        if (str_eq(keyword, STR("nameserver")) && r.servers.n < MAX_RESOLVERS)
            words_addf(&r.servers, "%.*s", STR_ARG(word));
        if (!str_eq(keyword, STR("search")) && !str_eq(keyword, STR("domain"))) continue;

        /* The last such line counts. */
        words_release(&r.search);
        for (; word.n; word = next_word(&line)) words_addf(&r.search, "%.*s", STR_ARG(word));
    }
    buf_release(&text);
    return r;
}

static void release_host_resolver(struct host_resolver *r)
{
    words_release(&r->servers);
    words_release(&r->search);
}

/* ---------------- the resolver of containers ---------------- */

static struct sockaddr_storage choose_server(struct str query, void *arg)
{
    struct bridge *b = arg;
    if (dns_asks_below(query, str_c(b->domain))) return b->dns_server;

    uint64_t now_ms = uv_now(b->engine->loop);
    if (b->silent_since_ms && now_ms - b->silent_since_ms > SILENCE_MS) {
        b->host_resolver++;
        b->silent_since_ms = 0;
    }
    if (!b->silent_since_ms) b->silent_since_ms = now_ms;

    struct host_resolver host = read_host_resolver();
    struct sockaddr_storage server = { 0 };
    if (!host.servers.n || addr_parse(host.servers.v[b->host_resolver % host.servers.n], DNS_PORT, &server))
        (void)addr_parse("127.0.0.1", DNS_PORT, &server);
    release_host_resolver(&host);
    return server;
}

static struct agent *find_agent(const struct bridge *b, struct in_addr address)
{
    struct agent *agent = b->agents;
    while (agent && agent->address.s_addr != address.s_addr) agent = agent->next;
    return agent;
}

struct replacement {
    const struct bridge *bridge;
    bool lacks_gateway; /* of a job, whose address would lead the container to itself */
};

static void replace_by_gateway(struct in_addr *address, void *arg)
{
    struct replacement *r = arg;
    const struct agent *agent = find_agent(r->bridge, *address);
    uint32_t number = ntohl(address->s_addr);
    if (agent && agent->resolver)
        *address = gateway_address(agent->gateway);
    else
        r->lacks_gateway |= number >> 24 == IN_LOOPBACKNET && number >> 16 != INADDR_LOOPBACK >> 16;
}

static void edit_response(uint8_t *response, size_t n, void *arg)
{
    struct bridge *b = arg;
    if (!dns_asks_below((struct str){ (char *)response, (uint32_t)n }, str_c(b->domain))) {
        b->silent_since_ms = 0;
        return;
    }

    struct replacement r = { .bridge = b };
    dns_visit_addresses(response, n, replace_by_gateway, &r);
    if (r.lacks_gateway) dns_make_failure(response);
}

in_addr_t bridge_resolver(const struct bridge *b, struct in_addr address)
{
    const struct agent *agent = find_agent(b, address);
    return agent && agent->resolver ? gateway_address(agent->gateway).s_addr : 0;
}

bool bridge_add_options(struct bridge *b, struct in_addr address, const char *search_domain, struct words *options,
                        struct buf *err_text)
{
    const struct agent *agent = find_agent(b, address);
    assert(agent && agent->gateway);
    if (!agent->resolver) {
        buf_adds(err_text, gateway_failure(agent->gateway));
        return false;
    }

    bridge_add_resolver_options(gateway_address(agent->gateway), search_domain, options);
    return true;
}

void bridge_add_resolver_options(struct in_addr resolver, const char *search_domain, struct words *options)
{
    /* A rootless Podman would give each container a network without neighbors. */
    WORDS_ADD(options, "--network=bridge");
    words_addf(options, "--dns=%s", inet_ntoa(resolver));

    struct host_resolver host = read_host_resolver();
    if (launch_can_search(NAMES_BY_DOCKER, str_c(search_domain))) words_addf(options, "--dns-search=%s", search_domain);
    for (size_t i = 0; i < host.search.n; i++)
        if (launch_can_search(NAMES_BY_DOCKER, str_c(host.search.v[i])))
            words_addf(options, "--dns-search=%s", host.search.v[i]);
    release_host_resolver(&host);
}

/* ---------------- gateways and ports ---------------- */

static struct agent *get_agent(struct bridge *b, struct in_addr address)
{
    struct agent *agent = find_agent(b, address);
    if (agent) return agent;
    agent = xcalloc(1, sizeof(*agent));
    agent->address = address;
    LL_APPEND(b->agents, agent);
    return agent;
}

static void close_relay(struct relay **relay)
{
    if (*relay) relay_close(*relay);
    *relay = NULL;
}

static void start_gateway(struct bridge *b, struct agent *agent)
{
    char id[sizeof("gateway-255.255.255.255")];
    (void)snprintf(id, sizeof(id), "gateway-%s", inet_ntoa(agent->address));
    if (agent->gateway) gateway_free(agent->gateway);
    agent->gateway = gateway_start(b->engine, id);
    agent->state = GATEWAY_STARTING;
    agent->started_ms = uv_now(b->engine->loop);
}

/* Replace a gateway that running containers may depend on. Wait for the removal of the old one, so that the engine can
 * give its address to the new one. */
static bool is_due_for_restart(const struct bridge *b, const struct agent *agent)
{
    if (agent->state != GATEWAY_ENDED || !agent->was_ready || agent->is_leaving || b->is_stopping) return false;
    return !engine_has_leftovers(b->engine) && uv_now(b->engine->loop) >= agent->started_ms + RESTART_MS;
}

void bridge_add_port(struct bridge *b, const void *owner, struct in_addr agent, uint16_t number)
{
    struct port *port = xmalloc(sizeof(*port));
    *port = (struct port){ .owner = owner, .agent = get_agent(b, agent), .number = number };
    DL_APPEND(b->ports, port);
    if (b->is_used && !port->agent->gateway) start_gateway(b, port->agent);
}

void bridge_add_job(struct bridge *b, struct in_addr address)
{
    struct agent *job = get_agent(b, address);
    job->is_job = true;
    job->is_leaving = false;
    if (b->is_used && !b->is_stopping && !job->gateway) start_gateway(b, job);
}

void bridge_add_job_port(struct bridge *b, const void *owner, struct in_addr job, uint16_t number,
                         const struct relay_choice *choice)
{
    struct port *port = xmalloc(sizeof(*port));
    *port = (struct port){ .owner = owner, .agent = get_agent(b, job), .number = number, .choice = choice };
    DL_APPEND(b->ports, port);
}

void bridge_keep_jobs(struct bridge *b, bool (*stays)(struct in_addr job, const void *arg), const void *arg)
{
    for (struct agent **link = &b->agents; *link;) {
        struct agent *job = *link;
        if (job->is_job && !job->is_leaving && !stays(job->address, arg)) {
            job->is_leaving = true;
            if (job->gateway) gateway_stop(job->gateway);
        }
        if (!job->is_leaving || (job->gateway && job->state != GATEWAY_ENDED)) {
            link = &job->next;
            continue;
        }

        *link = job->next;
        if (job->gateway) gateway_free(job->gateway);
        free(job);
    }
}

void bridge_remove_ports(struct bridge *b, const void *owner)
{
    for (struct port *port = b->ports, *next; port; port = next) {
        next = port->next;
        if (port->owner != owner) continue;
        close_relay(&port->relay);
        DL_DELETE(b->ports, port);
        free(port);
    }
}

/* A gateway that has ended gets another chance: the engine may have been installed or restarted since. */
void bridge_use(struct bridge *b, struct in_addr address)
{
    assert(!b->is_stopping);
    b->is_used = true;
    (void)get_agent(b, address);
    (void)bridge_advance(b);
    for (struct agent *agent = b->agents; agent; agent = agent->next)
        if (!agent->is_leaving && (!agent->gateway || agent->state == GATEWAY_ENDED)) start_gateway(b, agent);
}

void bridge_keep(struct bridge *b, struct in_addr address)
{
    get_agent(b, address)->was_ready = true;
}

static void advance_port(struct port *port)
{
    struct agent *agent = port->agent;
    if (!agent->resolver) {
        close_relay(&port->relay);
        return;
    }
    if (port->relay) return;

    struct relay_config c = { .choice = port->choice };
    (void)addr_parse(inet_ntoa(agent->address), port->number, &c.target);
    port->relay = gateway_open_relay(agent->gateway, port->number, c);
}

bool bridge_advance(struct bridge *b)
{
    bool is_settled = true;
    for (struct agent *agent = b->agents; agent; agent = agent->next) {
        if (!agent->gateway) continue;
        if (is_due_for_restart(b, agent)) start_gateway(b, agent);
        agent->state = gateway_poll(agent->gateway);
        agent->was_ready |= agent->state == GATEWAY_READY;
        if (agent->state == GATEWAY_READY && !agent->resolver)
            agent->resolver = gateway_open_relay(agent->gateway, DNS_PORT, (struct relay_config){ .dns = &b->dns });
        if (agent->state == GATEWAY_ENDED)
            close_relay(&agent->resolver);
        else if (!agent->resolver)
            is_settled = false;
    }
    for (struct port *port = b->ports; port; port = port->next) advance_port(port);
    return is_settled;
}

/* ---------------- the bridge ---------------- */

struct bridge *bridge_new(struct engine *engine, const struct sockaddr_storage *dns_server, const char *domain)
{
    struct bridge *b = xcalloc(1, sizeof(*b));
    b->engine = engine;
    b->dns_server = *dns_server;
    b->domain = domain;
    b->dns = (struct relay_dns){ choose_server, edit_response, b };
    return b;
}

void bridge_stop(struct bridge *b)
{
    b->is_stopping = true;
    for (struct agent *agent = b->agents; agent; agent = agent->next)
        if (agent->gateway) gateway_stop(agent->gateway);
}

bool bridge_is_idle(const struct bridge *b)
{
    for (const struct agent *agent = b->agents; agent; agent = agent->next)
        if (agent->gateway && agent->state != GATEWAY_ENDED) return false;
    return true;
}

void bridge_free(struct bridge *b)
{
    assert(bridge_is_idle(b));
    assert(!b->ports);
    for (struct agent *agent = b->agents, *next; agent; agent = next) {
        next = agent->next;
        if (agent->gateway) gateway_free(agent->gateway);
        free(agent);
    }
    free(b);
}
