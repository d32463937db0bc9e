/* `ports` and `expose`, and the ports on which other services reach this one.
 *
 * Compose gives each service an address of its own, with all ports open to the others. A job has the address of its
 * agent, so each port that others use must be the same port there. */
#include "admin/client/compose/project.h"
#include "core/base/limits.h"
#include "core/base/text.h"

#include <ctype.h>
#include <strings.h>

enum { MAX_DOCKERFILE_BYTES = 1 << 20 };

static const struct {
    const char *images;
    uint16_t port;
} known_ports[] = {
    { "postgres postgresql postgis timescaledb pgvector", 5432 },
    { "mysql mariadb percona", 3306 },
    { "redis redismod redis-stack redis-stack-server valkey keydb", 6379 },
    { "mongo mongodb", 27017 },
    { "memcached", 11211 },
    { "rabbitmq", 5672 },
    { "nats", 4222 },
    { "elasticsearch opensearch", 9200 },
    { "azure-sql-edge", 1433 },
    { "cassandra", 9042 },
    { "zookeeper cp-zookeeper", 2181 },
    { "kafka cp-kafka", 9092 },
    { "etcd", 2379 },
    { "influxdb", 8086 },
    { "minio", 9000 },
    { "prometheus", 9090 },
    { "grafana", 3000 },
    { "nginx httpd", 80 },
};

struct port {
    const struct item *at;
    uint16_t host; /* 0: any */
    uint16_t container;
    bool is_udp;
};

struct port_list {
    struct project *p;
    struct service *s;
    struct port v[LIMIT_TASK_PORT_DETAILS];
    uint32_t n;
    const struct service *unserved; /* the first that uses a port which is not known */
};

struct range {
    int64_t first, last;
};

/* False if the list has it already, or is full. */
static bool add_port(struct port_list *list, struct port port)
{
    for (struct port *other = list->v; other < list->v + list->n; other++) {
        if (other->is_udp != port.is_udp) continue;
        bool is_same_inside = other->container == port.container;
        if (is_same_inside && (other->host == port.host || !port.host)) return false;
        if (port.host && other->host == port.host) {
            note_untranslated(list->p, port.at, "port %u for %u: it is already that of %u; publish one on another port",
                              port.host, port.container, other->container);
            return false;
        }
    }

    if (list->n == LIMIT_TASK_PORT_DETAILS) {
        note_untranslated(list->p, port.at, "ports beyond the first %d: with \"network_mode: host\", none is mapped",
                          LIMIT_TASK_PORT_DETAILS);
        return false;
    }
    list->v[list->n++] = port;
    return true;
}

/* ---------------- published ports ---------------- */

/* "80" or "8000-8010". Empty text is port 0. */
static bool parse_range(struct str text, struct range *ret)
{
    *ret = (struct range){ 0 };
    if (!text.n) return true;
    struct str first = str_cut(&text, '-');
    if (!text_parse_i64(first, &ret->first) || !text_parse_i64(text.n ? text : first, &ret->last)) return false;
    return ret->first >= 0 && ret->first <= ret->last && ret->last <= UINT16_MAX;
}

/* The parts of an entry, in either syntax. */
struct mapping {
    struct str address, host, container, protocol;
};

/* Removes what follows the last colon from the text, and returns it. */
static struct str cut_last(struct str *text)
{
    const char *colon = memrchr(text->p, ':', text->n);
    uint32_t start = colon ? (uint32_t)(colon + 1 - text->p) : 0;
    struct str last = { text->p + start, text->n - start };
    text->n = colon ? start - 1 : 0;
    return last;
}

static struct str field_text(struct project *p, const struct item *map, const char *name)
{
    const struct item *field = item_take(map, name);
    return field ? text_of(p, field) : STR("");
}

static struct mapping read_mapping(struct project *p, const struct item *entry)
{
    if (entry->kind == ITEM_MAP) {
        note_not_needed(p, item_find(entry, STR("name")));
        return (struct mapping){ field_text(p, entry, "host_ip"), field_text(p, entry, "published"),
                                 field_text(p, entry, "target"), field_text(p, entry, "protocol") };
    }

    /* [[ADDRESS:]HOST:]CONTAINER[/PROTOCOL] */
    struct mapping m = { .protocol = str_trim(text_of(p, entry)) };
    m.address = str_cut(&m.protocol, '/');
    m.container = cut_last(&m.address);
    m.host = cut_last(&m.address);
    return m;
}

static void add_mapping(struct port_list *list, const struct item *entry, struct mapping m)
{
    struct range host, container;
    bool is_valid = parse_range(m.host, &host) && parse_range(m.container, &container) && container.first > 0;
    int64_t extra = is_valid ? container.last - container.first : 0;
    if (!is_valid || (extra && host.first && host.last - host.first != extra)) {
        project_error(list->p, entry, "a port must be from 1 to 65535, and two ranges must have the same length");
        return;
    }

    bool is_udp = is_listed(m.protocol, "udp UDP");
    if (m.protocol.n && !is_udp && !is_listed(m.protocol, "tcp TCP")) {
        note_untranslated(list->p, entry, "the protocol %.*s: use TCP or UDP", STR_ARG(m.protocol));
        return;
    }
    if (m.address.n && !is_listed(m.address, "0.0.0.0 :: [::]"))
        note_add(list->p, entry, "Compose opened this port only on %.*s; it is now open on the agent's network",
                 STR_ARG(m.address));

    /* A range for one port of the container lets Docker choose. */
    if (!extra && host.last > host.first) host.first = 0;
    for (int64_t i = 0; i <= extra; i++) {
        uint16_t outside = host.first ? (uint16_t)(host.first + i) : 0;
        add_port(list, (struct port){ entry, outside, (uint16_t)(container.first + i), is_udp });
    }
}

/* ---------------- ports for the other services ---------------- */

static void add_private_port(struct port_list *list, struct port port, const char *reason)
{
    port.host = port.container;
    if (add_port(list, port))
        note_add(list->p, port.at, "port %u, which Compose kept private, is now open on the agent's network: %s",
                 port.host, reason);
}

static void add_exposed(struct port_list *list, const struct item *entry)
{
    struct str protocol = text_of(list->p, entry);
    struct range range;
    if (!parse_range(str_cut(&protocol, '/'), &range) || !range.first) {
        project_error(list->p, entry, "a port must be from 1 to 65535");
        return;
    }
    for (int64_t port = range.first; port <= range.last; port++)
        add_private_port(list, (struct port){ entry, 0, (uint16_t)port, is_listed(protocol, "udp UDP") },
                         "it is exposed");
}

/* The port at the start of the text, or 0. */
static uint16_t leading_port(struct str text)
{
    struct str digits = { text.p, 0 };
    while (digits.n < text.n && isdigit((unsigned char)text.p[digits.n])) digits.n++;
    struct range range;
    return parse_range(digits, &range) ? (uint16_t)range.first : 0;
}

/* Adds each PORT of "service:PORT" in the text. False if it has none. */
static bool add_mentioned(struct port_list *list, struct str text, const char *reason)
{
    struct str host = list->s->from->name;
    bool has_port = false;
    for (const char *at; (at = find_host(text, host));) {
        text = (struct str){ at + host.n, (uint32_t)(text.p + text.n - at) - host.n };
        uint16_t port = str_has_prefix(text, ":") ? leading_port((struct str){ text.p + 1, text.n - 1 }) : 0;
        if (port) add_private_port(list, (struct port){ .at = list->s->from, .container = port }, reason);
        has_port |= port != 0;
    }
    return has_port;
}

/* 0 if the image is not known. */
static uint16_t known_port(const struct service *s)
{
    for (size_t i = 0; i < sizeof(known_ports) / sizeof(*known_ports); i++)
        if (service_has_image(s, known_ports[i].images)) return known_ports[i].port;
    return 0;
}

/* The first port of the last EXPOSE in its Dockerfile, or 0. */
static uint16_t built_port(const struct service *s)
{
    const char *directory = service_build_directory(s);
    const struct item *own = item_find(item_find(s->from, STR("build")), STR("dockerfile"));
    if (!directory) return 0;

    struct str text, name = own && own->text.p ? own->text : STR("Dockerfile");
    if (path_read(arena_strf(&client.arena, "%s/%s", directory, name.p).p, MAX_DOCKERFILE_BYTES, &text)) return 0;
    uint16_t port = 0;
    while (text.n) {
        struct str line = str_trim(str_cut(&text, '\n')), word = str_cut(&line, ' ');
        if (word.n == 6 && strncasecmp(word.p, "EXPOSE", 6) == 0) port = leading_port(str_trim(line));
    }
    return port;
}

bool service_listens(const struct project *p, const struct service *s)
{
    if (item_first(item_find(s->from, STR("ports"))) || item_first(item_find(s->from, STR("expose")))) return true;
    if (service_is_mentioned(p, s)) return true;

    /* With a command of its own, the image of a server often runs a migration or a client. */
    const struct item *word = item_first(item_find(s->job, STR("args")));
    if (item_first(item_find(s->job, STR("entrypoint"))) || (word && !str_has_prefix(word->text, "-"))) return false;
    return known_port(s) || built_port(s);
}

/* The port that a URL of the service without one implies, or 0. */
static uint16_t scheme_port(const struct service *user, const struct service *s)
{
    if (service_mentions_host(user, arena_strf(&client.arena, "http://%s", s->from->name.p))) return 80;
    if (service_mentions_host(user, arena_strf(&client.arena, "https://%s", s->from->name.p))) return 443;
    return 0;
}

static void add_ports_for(struct port_list *list, const struct service *user)
{
    const struct service *s = list->s;
    const char *reason = arena_strf(&client.arena, "%s uses it", user->job_name.p).p;
    bool is_named = false;
    EACH_ITEM (mention, user->mentions) is_named |= add_mentioned(list, mention->text, reason);
    if (is_named || item_first(item_find(s->from, STR("expose")))) return;

    uint16_t port = known_port(s);
    if (!port) port = built_port(s);
    if (!port && list->n == 1 && !list->v[0].is_udp) port = list->v[0].container;
    if (!port && !list->n) port = scheme_port(user, s);
    if (port)
        add_private_port(list, (struct port){ .at = s->from, .container = port }, reason);
    else if (!list->n && !list->unserved)
        list->unserved = user;
}

/* ---------------- the field ---------------- */

static struct str name_of(const struct port *port, const struct item *ports)
{
    struct str name = { 0 };
    if (port->container == 80 || port->container == 8080) name = STR("http");
    if (port->container == 443) name = STR("https");
    if (name.p && !port->is_udp && !item_find(ports, name)) return name;

    const char *protocol = port->is_udp ? "udp" : "tcp";
    if (!port->host) return arena_strf(&client.arena, "%s%u_any", protocol, port->container);
    return arena_strf(&client.arena, "%s%u", protocol, port->host);
}

static void note_conflicts(const struct port_list *list, const struct port *port, const struct item *written)
{
    const struct item *host = item_find(written, STR("host"));
    for (const struct service *other = list->p->services; host && other != list->s; other = other->next) {
        EACH_ITEM (taken, item_find(other->job, STR("ports"))) {
            bool is_udp = item_find(taken, STR("protocol"));
            if (is_udp == port->is_udp && item_is(item_find(taken, STR("host")), host->text.p))
                note_add(list->p, port->at, "%s has port %u too, so the two jobs need different agents",
                         other->job_name.p, port->host);
        }
    }
}

static void write_ports(const struct port_list *list)
{
    struct item *ports = item_field(list->s->job, STR("ports"), ITEM_MAP);
    const struct port *fixed = NULL;
    for (const struct port *port = list->v; port < list->v + list->n; port++) {
        struct item *written = item_field(ports, name_of(port, ports), ITEM_MAP);
        if (port->host) item_set_number(written, "host", port->host);
        item_set_number(written, "container", port->container);
        if (port->is_udp) item_set_text(written, "protocol", STR("udp"));
        note_conflicts(list, port, written);
        if (port->host) fixed = port;
    }

    if (fixed && item_find(list->s->job, STR("instances"))->is_bare)
        note_add(list->p, fixed->at, "port %u is fixed, so each instance needs an agent of its own", fixed->host);
}

void translate_ports(struct project *p, struct service *s)
{
    const struct item *mode = item_take(s->from, "network_mode");
    if (item_is(mode, "host")) {
        /* A job without mapped ports is on the agent's network, and Compose ignores ports there too. */
        note_not_needed(p, item_find(s->from, STR("ports")));
        note_not_needed(p, item_find(s->from, STR("expose")));
        note_add(p, mode, "the job shares the agent's network; reserve its ports as \"ports: {NAME: {host: NUMBER}}\"");
        return;
    }
    if (mode && !is_listed(text_of(p, mode), "bridge default"))
        note_untranslated(p, mode,
                          "network_mode: only \"sidecars\" share a network; other jobs use each other's names");

    struct port_list list = { .p = p, .s = s };
    EACH_ITEM (entry, expect(p, item_take(s->from, "ports"), ITEM_LIST))
        add_mapping(&list, entry, read_mapping(p, entry));
    EACH_ITEM (entry, expect(p, item_take(s->from, "expose"), ITEM_LIST)) add_exposed(&list, entry);
    for (const struct service *user = p->services; user; user = user->next)
        if (service_uses(user, s)) add_ports_for(&list, user);

    if (list.unserved && !s->is_batch)
        note_add(p, s->from, "%s uses this service on a port that the file does not name; add it to \"expose\"",
                 list.unserved->job_name.p);
    if (!list.n && known_port(s) && !s->is_batch)
        note_add(
            p, s->from,
            "without ports, the job listens on the agent's network; if another service uses it, add %u to \"expose\"",
            known_port(s));
    write_ports(&list);
}
