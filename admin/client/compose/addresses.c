/* The addresses that a service names: those that are split over two variables, and those of its own machine. */
#include "admin/client/compose/project.h"
#include "core/base/map.h"

/* ---------------- a host and a port ---------------- */

struct named_value {
    struct map_link by_name; /* first member; the name is in upper case */
    struct str value;
};

static void set_value(struct map *values, struct str name, struct str value)
{
    name = upper_case(name);
    struct named_value *known = (struct named_value *)map_find(values, name);
    if (!known) {
        known = ARENA_NEW(&client.arena, struct named_value);
        map_add(values, &known->by_name, name);
    }
    known->value = value;
}

/* The port that belongs to DB_HOST, PGHOST, DB_HOST_READ, --db-host or just DB. NULL: there is none. */
static const struct named_value *find_port(const struct map *values, struct str name)
{
    static const char *const words[] = { "HOSTNAME", "HOST_NAME", "HOSTS",    "HOST", "ADDRESS",
                                         "ADDR",     "SERVER",    "ENDPOINT", "URL" };
    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++) {
        for (const char *at = name.p; (at = strstr(at, words[i])); at++) {
            struct str other = strf("%.*sPORT%s", (int)(at - name.p), name.p, at + strlen(words[i]));
            const struct map_link *port = map_find(values, other);
            if (!port) port = map_find(values, strf("%s_NUMBER", other.p));
            if (port) return (const struct named_value *)port;
        }
    }
    return (const struct named_value *)map_find(values, strf("%s_PORT", name.p));
}

void mention_split_addresses(struct service *s)
{
    enum { MAX_NAME_BYTES = 128 };

    /* A later value replaces an earlier one, as `environment` does that of an `env_file`. */
    struct map values = { 0 };
    EACH_ITEM (mention, s->mentions) {
        struct str name = mention->name, value = mention->text;
        if (!name.p && str_has_prefix(value, "--")) {
            name = str_cut(&value, '=');
            if (!value.n && mention->next) value = mention->next->text;
        }
        if (name.p && name.n <= MAX_NAME_BYTES) set_value(&values, name, value);
    }

    for (const struct map_link *l = values.first; l; l = l->next) {
        const struct named_value *host = (const struct named_value *)l, *port = find_port(&values, l->key);
        if (port) service_mention(s, strf("%.*s:%.*s", STR_ARG(host->value), STR_ARG(port->value)), NULL);
    }
    while (values.first) map_remove(&values, values.first);
}

/* ---------------- the machine ---------------- */

/* The first of these hosts, which are separated by spaces, that the service mentions. Unset: none. */
static struct str mentioned_host(const struct service *s, const char *hosts)
{
    for (struct str rest = str_c(hosts); rest.n;) {
        struct str host = str_cut(&rest, ' ');
        if (service_mentions_host(s, host)) return host;
    }
    return (struct str){ 0 };
}

/* The `network_mode` that gives the service the loopback of the machine or of another service, or NULL. */
static const struct item *shared_network(const struct project *p, const struct service *s)
{
    const struct item *own = item_find(s->from, STR("network_mode"));
    if (own &&
        (item_is(own, "host") || str_has_prefix(own->text, "service:") || str_has_prefix(own->text, "container:")))
        return own;

    const char *joins = textf("service:%s", s->from->name.p);
    for (const struct service *other = p->services; other; other = other->next) {
        const struct item *mode = item_find(other->from, STR("network_mode"));
        if (item_is(mode, joins)) return mode;
    }
    return NULL;
}

void note_local_addresses(struct project *p, const struct service *s)
{
    const struct item *mode = shared_network(p, s);
    struct str loopback = mentioned_host(s, "127.0.0.1 localhost [::1]");
    if (mode && loopback.p)
        note_action(
            p, mode,
            "%.*s no longer reaches other services, since jobs may run on different agents; call a job by its name",
            STR_ARG(loopback));

    if (service_mentions_host(s, STR("127.0.0.11")))
        note_action(
            p, s->from,
            "Docker's resolver 127.0.0.11 does not exist here; write the names of jobs without variables, so that "
            "no resolver is needed, or use that of /etc/resolv.conf with their full names");

    struct str machine = mentioned_host(s, "host.docker.internal host.containers.internal 172.17.0.1");
    if (machine.p)
        note_add(p, s->from,
                 "%.*s is at best the agent that runs the task; call a job by its name, and a machine by its address",
                 STR_ARG(machine));
}
