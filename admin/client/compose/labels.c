/* The labels and variables by which Traefik, caddy-docker-proxy and nginx-proxy find a service. They give no route. A
 * note names them, with the --host that the user may write instead. */
#include "admin/client/compose/routes.h"

#include "core/thrift/task_routes.h"

/* The labels that say which requests a service gets, and those that may keep visitors out. */
#define RULES "traefik.http.routers.*.rule traefik.*frontend.rule caddy caddy_[0-9] virtual_host"
#define RESTRICTIONS "*.middlewares *auth* *allowlist* *whitelist* *.tls.options network_access virtual_path"

bool is_routing_label(const struct item *label)
{
    return matches_any(lower_case(label->name), "traefik.* caddy caddy.* caddy_*");
}

static void add_label(struct item *all, const struct item *at, struct str name, struct str value)
{
    struct item *label = item_field(all, lower_case(name), ITEM_TEXT);
    label->text = value.p ? arena_str(&client.arena, value) : STR("");
    label->path = at->path;
    label->line = at->line;
}

/* `labels` is a map, or a list of NAME=value. */
static void add_labels(struct item *all, const struct item *labels)
{
    EACH_ITEM (entry, labels) {
        /* A note may quote the value, so it must not have a password. */
        struct item label = { .name = entry->name, .text = entry->masked.p ? entry->masked : entry->text };
        if (!label.name.p && label.text.p) label.name = str_cut(&label.text, '=');
        if (is_routing_label(&label)) add_label(all, entry, label.name, label.text);
    }
}

struct item *routing_labels(const struct service *s)
{
    struct item *all = item_new(ITEM_MAP);
    add_labels(all, item_find(s->from, STR("labels")));
    add_labels(all, item_find(item_find(s->from, STR("deploy")), STR("labels")));

    const struct item *enable = item_find(all, STR("traefik.enable"));
    if (enable && !item_is_true(enable)) return item_new(ITEM_MAP);

    if (!service_variable(s, "VIRTUAL_HOST").n) return all;
    EACH_ITEM (variable, s->variables)
        if (is_listed(variable->name, "VIRTUAL_HOST VIRTUAL_PORT VIRTUAL_PATH NETWORK_ACCESS"))
            add_label(all, s->from, variable->name, variable->text);
    return all;
}

uint16_t port_of_label(const struct item *label)
{
    if (matches_any(label->name, "traefik.*.server.port traefik.port virtual_port")) return leading_port(label->text);

    const char *upstreams = strstr(label->text.p, "{{upstreams ");
    return upstreams ? leading_port(str_c(upstreams + strlen("{{upstreams "))) : 0;
}

static bool is_for_streams(const struct item *label)
{
    return matches_any(label->name, "traefik.tcp.* traefik.udp.*");
}

bool is_routed_by_labels(const struct service *s)
{
    bool has_streams = false;
    const struct item *labels = routing_labels(s);
    EACH_ITEM (label, labels) {
        if (matches_any(label->name, RULES)) return true;
        has_streams |= is_for_streams(label);
    }

    /* Traefik has a default rule for a service without one. */
    return labels->first && !has_streams;
}

/* ---------------- the note ---------------- */

/* Empty unless the rule is one whole host, and nothing else. */
static struct str whole_host(struct str rule)
{
    struct str host = rule;
    if (matches_any(rule, "Host(`*`)"))
        host = (struct str){ rule.p + strlen("Host(`"), rule.n - (uint32_t)strlen("Host(``)") };

    struct api_route route = { .host = lower_case(host), .path = STR("/"), .port = STR("http") };
    return route_error(&route, (struct route_list){ 0 }) ? STR("") : route.host;
}

/* What the labels of one service say. */
struct summary {
    struct item *rules; /* a map, so that each counts once */
    struct buf restrictions;
    const struct item *port; /* the label; NULL: none, or several */
};

static struct summary summarize(const struct item *labels)
{
    struct summary summary = { .rules = item_new(ITEM_MAP) };
    uint32_t n_ports = 0;
    EACH_ITEM (label, labels) {
        if (is_for_streams(label)) continue;
        if (matches_any(label->name, RULES)) item_field(summary.rules, label->text, ITEM_NULL);
        if (matches_any(label->name, RESTRICTIONS))
            buf_addf(&summary.restrictions, "%s%s", summary.restrictions.len ? ", " : "", label->name.p);

        uint16_t port = port_of_label(label);
        if (!port || (summary.port && port_of_label(summary.port) == port)) continue;
        summary.port = label;
        n_ports++;
    }
    if (n_ports > 1) summary.port = NULL;
    return summary;
}

static void add_option(struct buf *out, const struct service *s, const struct summary *summary)
{
    struct str host = STR("");
    if (item_count(summary->rules) == 1) host = whole_host(summary->rules->first->name);

    buf_addf(out, "--host %s:", s->from->name.p);
    if (summary->port)
        buf_addf(out, "%u", port_of_label(summary->port));
    else
        buf_adds(out, "PORT");
    buf_addf(out, "=%s", host.n ? host.p : "NAME[/PATH]");
}

void note_routing_labels(struct project *p, const struct service *s)
{
    const struct item *labels = routing_labels(s);
    EACH_ITEM (label, labels)
        if (is_for_streams(label) && port_of_label(label))
            note_add(p, label, "no proxy forwards port %u any more; for a fixed port, add \"host\" to it in \"ports\"",
                     port_of_label(label));
    if (!is_routed_by_labels(s)) return;

    struct summary summary = summarize(labels);
    struct buf text = { 0 };
    buf_addf(&text, "%s was routed by labels", s->from->name.p);
    EACH_ITEM (rule, summary.rules)
        buf_addf(&text, "%s%s", rule == summary.rules->first ? ", for " : " and ", rule->name.p);

    bool has_routes = item_first(item_find(s->job, STR("routes")));
    if (has_routes) {
        buf_adds(&text, "; now only its \"routes\" count");
    } else {
        buf_adds(&text, "; it is not public, and for \"routes\" you can add ");
        add_option(&text, s, &summary);
    }

    buf_adds(&text, ". A route has none of the proxy's logins and limits");
    if (summary.restrictions.len) buf_addf(&text, ", such as %s", buf_cstr(&summary.restrictions));
    if (!has_routes || summary.restrictions.len)
        note_action(p, labels->first, "%s", keep_text(&text).p);
    else
        note_add(p, labels->first, "%s", keep_text(&text).p);
    buf_release(&summary.restrictions);
}
