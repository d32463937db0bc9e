/* `ports` and `expose`, and the ports on which other services reach this one.
 *
 * Compose gives each service an address of its own, with all ports open to the others. A job must list them. Other
 * jobs reach them at its address. */
#include "admin/client/compose/routes.h"
#include "core/base/text.h"

#include <ctype.h>

static const struct known_port {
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
    { "pgvecto-rs pgautoupgrade timescaledb-ha", 5432 },
    { "mysql-server percona-server", 3306 },
    { "dragonfly redict", 6379 },
    { "clickhouse clickhouse-server", 8123 },
    { "couchdb", 5984 },
    { "meilisearch", 7700 },
    { "solr", 8983 },
    { "caddy wordpress nextcloud matomo drupal joomla mediawiki phpmyadmin whoami", 80 },
    { "adminer nginx-unprivileged", 8080 },
    { "gitea forgejo redmine", 3000 },
    { "ghost", 2368 },
};

static const char single_port_images[] =
    "postgres postgresql postgis timescaledb pgvector mysql mariadb redis valkey keydb mongo memcached";

static const char worker_names[] = "worker workers sidekiq celery beat cron scheduler queue runner backup backups";

struct range {
    int64_t first, last;
};

/* False if the list has the container's port already, or is full. */
static bool add_port(struct port_list *list, struct port port)
{
    for (struct port *other = list->v; other < list->v + list->n; other++) {
        if (other->is_udp != port.is_udp) continue;
        if (other->container != port.container) continue;

        /* A job has one entry for each port of the container. Its widest reach counts. */
        if (port.reach > other->reach) *other = port;
        return false;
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
        item_skip(item_find(entry, STR("name")));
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
    enum port_reach reach = REACH_NETWORK;
    if (m.address.n && !is_listed(m.address, "0.0.0.0 :: [::]")) reach = REACH_ONE_ADDRESS;
    if (str_has_prefix(m.address, "127.") || is_listed(m.address, "::1 [::1]")) reach = REACH_MACHINE;

    /* A range for one port of the container lets Docker choose. */
    if (!extra && host.last > host.first) host.first = 0;
    for (int64_t i = 0; i <= extra; i++) {
        uint16_t outside = host.first ? (uint16_t)(host.first + i) : 0;
        add_port(list, (struct port){ entry, outside, (uint16_t)(container.first + i), is_udp, .reach = reach });
    }
}

/* ---------------- ports for the other services ---------------- */

static void add_exposed(struct port_list *list, const struct item *entry)
{
    struct str protocol = text_of(list->p, entry);
    struct range range;
    if (!parse_range(str_cut(&protocol, '/'), &range) || !range.first) {
        project_error(list->p, entry, "a port must be from 1 to 65535");
        return;
    }
    for (int64_t port = range.first; port <= range.last; port++)
        add_port(list,
                 (struct port){ entry, 0, (uint16_t)port, is_listed(protocol, "udp UDP"), .reach = REACH_PROJECT });
}

/* Adds the ports to which a proxy forwarded, by the service's labels. */
static void add_labelled_ports(struct port_list *list)
{
    EACH_ITEM (label, routing_labels(list->s)) {
        struct port port = { label, .container = port_of_label(label), .reach = REACH_PROJECT };
        port.is_udp = str_has_prefix(label->name, "traefik.udp.");
        if (port.container) add_port(list, port);
    }
}

uint16_t leading_port(struct str text)
{
    struct str digits = { text.p, 0 };
    while (digits.n < text.n && isdigit((unsigned char)text.p[digits.n])) digits.n++;
    struct range range;
    return parse_range(digits, &range) ? (uint16_t)range.first : 0;
}

/* Adds each PORT of "service:PORT" in the text. False if it has none. */
static bool add_mentioned(struct port_list *list, struct str text)
{
    struct str host = list->s->host;
    bool has_port = false;
    for (const char *at; (at = find_host(text, host));) {
        text = (struct str){ at + host.n, (uint32_t)(text.p + text.n - at) - host.n };
        uint16_t port = str_has_prefix(text, ":") ? leading_port((struct str){ text.p + 1, text.n - 1 }) : 0;
        if (port) add_port(list, (struct port){ .at = list->s->from, .container = port });
        has_port |= port != 0;
    }
    return has_port;
}

uint16_t known_port(const struct service *s)
{
    /* The images of PHP have tags for FastCGI. */
    const struct item *image = item_find(s->from, STR("image"));
    const char *tag = image && image->text.p ? strrchr(image->text.p, ':') : NULL;
    if (tag && strstr(tag, "fpm")) return 9000;

    for (size_t i = 0; i < sizeof(known_ports) / sizeof(*known_ports); i++)
        if (service_has_image(s, known_ports[i].images)) return known_ports[i].port;
    return 0;
}

/* The first port of the last EXPOSE in its Dockerfile, or 0. */
static uint16_t built_port(const struct service *s)
{
    return leading_port(dockerfile_argument(s, "EXPOSE"));
}

/* With a command of its own, the image of a server often runs a migration or a client. */
static bool has_own_program(const struct service *s)
{
    const struct item *word = item_first(item_find(s->job, STR("args")));
    return item_first(item_find(s->job, STR("entrypoint"))) || (word && !str_has_prefix(word->text, "-"));
}

bool service_listens(const struct project *p, const struct service *s)
{
    if (item_first(item_find(s->from, STR("ports"))) || item_first(item_find(s->from, STR("expose")))) return true;
    if (service_is_mentioned(p, s) || item_first(routing_labels(s))) return true;
    return !has_own_program(s) && (known_port(s) || built_port(s));
}

/* The port that a URL of the service without one implies, or 0. */
static uint16_t scheme_port(const struct service *user, const struct service *s)
{
    if (service_mentions_host(user, strf("http://%s", s->host.p))) return 80;
    if (service_mentions_host(user, strf("https://%s", s->host.p))) return 443;
    return 0;
}

static void add_ports_for(struct port_list *list, const struct service *user)
{
    const struct service *s = list->s;
    bool is_named = false;
    EACH_ITEM (mention, user->mentions) is_named |= add_mentioned(list, mention->text);
    if (is_named || item_first(item_find(s->from, STR("expose")))) return;

    uint16_t port = known_port(s);
    if (!port) port = built_port(s);
    if (!port && list->n == 1 && !list->v[0].is_udp) port = list->v[0].container;
    if (!port && !list->n) port = scheme_port(user, s);
    if (port)
        add_port(list, (struct port){ .at = s->from, .container = port });
    else if (!list->n && !list->unserved)
        list->unserved = user;
}

/* The port after one of these addresses in the text, or 0. */
static uint16_t port_after(const struct item *item, const char *addresses)
{
    struct str rest = str_c(addresses);
    for (struct str address; item && (address = next_word(&rest, " ")).n;) {
        const char *at = strstr(item->text.p, address.p);
        if (at) return leading_port(str_c(at + address.n));
    }
    return 0;
}

/* Images often have the names of other services built in, so list each port that the service itself gives away. */
static void add_own_ports(struct port_list *list)
{
    struct service *s = list->s;
    struct item check = { .text = command_line(item_find(item_find(s->job, STR("health")), STR("command"))) };
    uint16_t checked = port_after(&check, "localhost: 127.0.0.1:");
    if (checked) add_port(list, (struct port){ .at = s->from, .container = checked });

    uint16_t port = 0;
    EACH_ITEM (word, item_find(s->job, STR("args")))
        if (!port) port = port_after(word, "0.0.0.0: --port=");
    const struct item *program = item_first(item_find(s->job, STR("args")));
    if (!has_own_program(s) || (program && name_ends_in(program->text, "-server postgres mysqld mongod memcached"))) {
        if (!port) port = known_port(s);
        if (!port) port = leading_port(service_variable(s, "PORT"));
        if (!port) port = built_port(s);
    }
    if (port && !list->n) add_port(list, (struct port){ .at = s->from, .container = port });
}

struct port *require_port(struct service *s, uint16_t container)
{
    struct port_list *list = s->ports;
    for (struct port *port = list->v; port < list->v + list->n; port++)
        if (port->container == container && !port->is_udp) return port;
    if (!add_port(list, (struct port){ .at = s->from, .container = container }))
        project_error(list->p, s->from, "a service with a route must have at most %d ports", LIMIT_TASK_PORT_DETAILS);
    return &list->v[list->n - 1];
}

/* ---------------- the field ---------------- */

static struct str name_of(const struct port_list *list, const struct port *port)
{
    const char *protocol = port->is_udp ? "udp" : "tcp";

    /* Routes take the port "http" by default. */
    const struct port *routed = list->v;
    while (routed < port && !routed->is_routed) routed++;
    if (routed->is_routed && routed->container == port->container && !port->is_udp) return STR("http");
    return strf("%s%u", protocol, port->container);
}

void write_ports(struct service *s)
{
    struct port_list *list = s->ports;
    struct item *ports = item_field(s->job, STR("ports"), ITEM_MAP);
    for (struct port *port = list->v; port < list->v + list->n; port++) {
        port->name = name_of(list, port);
        struct item *written = item_field(ports, port->name, ITEM_MAP);
        item_set_number(written, "container", port->container);
        if (port->is_udp) item_set_text(written, "protocol", STR("udp"));
    }
}

void read_ports(struct project *p, struct service *s)
{
    struct port_list *list = s->ports = ARENA_NEW(&client.arena, struct port_list);
    list->p = p;
    list->s = s;
    const struct item *mode = item_take(s->from, "network_mode");
    if (item_is(mode, "host")) {
        /* Compose ignores `ports` there. A job without mapped ports is on the agent's network. */
        item_skip(item_find(s->from, STR("ports")));
        item_skip(item_find(s->from, STR("expose")));
        note_add(p, mode, "the job shares the agent's network; reserve its ports as \"ports: {NAME: {host: NUMBER}}\"");
        return;
    }
    EACH_ITEM (entry, expect(p, item_take(s->from, "ports"), ITEM_LIST))
        add_mapping(list, entry, read_mapping(p, entry));
    if (mode && !is_listed(text_of(p, mode), "bridge default"))
        note_untranslated(p, mode,
                          "network_mode: only \"sidecars\" share a network; other jobs use each other's names");

    EACH_ITEM (entry, expect(p, item_take(s->from, "expose"), ITEM_LIST)) add_exposed(list, entry);
    add_labelled_ports(list);
    for (const struct service *user = p->services; user; user = user->next)
        if (service_uses(user, s)) add_ports_for(list, user);
    if (!s->is_batch) add_own_ports(list);
}

/* ---------------- the ports that stay closed ---------------- */

static void note_missing_ports(struct project *p, const struct service *s)
{
    /* Others wait for a worker, but do not call it. */
    if (has_word(s->job_name, worker_names) && !service_is_mentioned(p, s)) return;

    const char *text = "the file names no port of this service; if others call it, add that to \"expose\"";
    if (s->ports->unserved)
        note_action(p, s->from, "%s uses this service on a port that the file does not name; add it to \"expose\"",
                    s->ports->unserved->job_name.p);
    else if (has_word(s->job_name, "api backend gateway server websocket ws"))
        note_action(p, s->from, "%s", text);
    else
        note_add(p, s->from, "%s", text);
}

void note_closed_ports(struct project *p, const struct service *s)
{
    if (s->is_batch || item_is(item_find(s->from, STR("network_mode")), "host")) return;
    if (!s->ports->n) {
        if (!item_first(routing_labels(s))) note_missing_ports(p, s);
        return;
    }

    /* The import reads no image, and one image may have the name and the port of another built in. */
    if (p->services->next && !service_has_image(s, single_port_images))
        note_add(p, s->from, "other jobs can call only its listed ports; if they call others, add those to \"ports\"");
}
