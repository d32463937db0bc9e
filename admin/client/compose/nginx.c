/* Reads the sites in the files of nginx, and in the variables of nginx-proxy. */
#include "admin/client/compose/sites.h"

#define BLANKS " \t\r\n\"'"

/* Directives that make no difference to visitors once the edge serves them. */
static const char tuning[] =
    "user pid events http worker_processes worker_connections access_log error_log log_format default_type sendfile "
    "tcp_nopush tcp_nodelay keepalive keepalive_timeout server_tokens client_max_body_size http2 resolver "
    "proxy_http_version proxy_redirect proxy_buffering proxy_request_buffering proxy_cache_bypass proxy_read_timeout "
    "proxy_send_timeout proxy_connect_timeout send_timeout";

void read_virtual_hosts(struct project *p, struct service *s)
{
    struct str hosts = service_variable(s, "VIRTUAL_HOST");
    if (!hosts.p || service_is_backend(s)) return;

    struct str protocol = service_variable(s, "VIRTUAL_PROTO");
    if (protocol.n && !str_eq(protocol, STR("http"))) s->guard = "VIRTUAL_PROTO";
    if (service_variable(s, "VIRTUAL_DEST").n) s->guard = "VIRTUAL_DEST";
    if (str_eq(service_variable(s, "NETWORK_ACCESS"), STR("internal"))) s->guard = "NETWORK_ACCESS";

    struct site site = { .at = s->from, .service = s, .path = service_variable(s, "VIRTUAL_PATH") };
    site.port = leading_port(service_variable(s, "VIRTUAL_PORT"));
    do {
        site.host = str_trim(str_cut(&hosts, ','));
        site_add(p, &p->sites, site);
    } while (hosts.n && !p->status);
}

struct nginx_file {
    struct project *p;
    struct proxy_settings *out;
    struct item upstreams;
    struct str upstream; /* the name of the present block of that kind; unset outside */
    struct str hosts, location;
    bool is_skipping; /* until the end of the block */
};

/* False if routes cannot do the same. */
static bool read_proxy_pass(struct nginx_file *f, struct str url)
{
    if (!str_has_prefix(url, "http://")) return false;
    url = text_after(url, strlen("http://"));

    /* A path in the URL replaces that of the location. */
    if (str_eq(f->location, STR("/")) && name_ends_in(url, "/")) url.n--;
    const struct item *upstream = item_find(&f->upstreams, url);
    struct site site = { .at = f->out->at, .path = f->location };
    if (!site_set_upstream(f->p, &site, upstream ? upstream->text : url)) return false;

    struct str hosts = f->hosts;
    do {
        site.host = next_word(&hosts, BLANKS);
        if (!site_add(f->p, &f->out->sites, site)->path.p) return false;
    } while (hosts.n && !f->p->status);
    return true;
}

static bool read_block(struct nginx_file *f, struct str name, struct str arguments)
{
    if (str_eq(name, STR("server"))) f->hosts = STR("");
    if (str_eq(name, STR("upstream"))) f->upstream = next_word(&arguments, BLANKS);
    if (str_eq(name, STR("location"))) f->location = arguments;
    f->is_skipping = str_eq(name, STR("map")) || strstr(arguments.p, "acme-challenge");
    return is_listed(name, "events http server upstream location map");
}

/* False if the directive does more than forward. */
static bool read_directive(struct nginx_file *f, struct str name, struct str arguments)
{
    struct str rest = arguments, first = next_word(&rest, BLANKS);
    f->out->needs_certificate |= str_eq(name, STR("ssl_certificate"));
    f->out->sends_own_scheme |= str_eq(name, STR("proxy_set_header")) && strstr(rest.p, "$scheme");
    f->out->checks_addresses |= str_eq(name, STR("allow")) && !str_eq(first, STR("all"));

    if (str_eq(name, STR("listen"))) {
        if (!f->out->port && !strstr(rest.p, "ssl")) f->out->port = leading_port(first);
        return true;
    }
    if (str_eq(name, STR("server_name"))) {
        f->hosts = arguments;
        for (; first.n && item_count(&f->out->hosts) < LIMIT_COMPOSE_ENTRIES; first = next_word(&rest, BLANKS))
            item_field(&f->out->hosts, first, ITEM_NULL);
        return true;
    }
    if (str_eq(name, STR("server"))) {
        /* With a second server, an upstream balances between services. */
        if (!f->upstream.p || item_find(&f->upstreams, f->upstream)) return false;
        item_set_text(&f->upstreams, f->upstream.p, first);
        return true;
    }

    if (str_eq(name, STR("proxy_pass"))) return read_proxy_pass(f, first);
    if (str_eq(name, STR("proxy_set_header"))) return is_forwarding_header(first);
    if (str_eq(name, STR("return"))) return strstr(rest.p, " https://$") && name_ends_in(rest, "$request_uri");
    if (str_eq(name, STR("include"))) return name_ends_in(first, "mime.types options-ssl-nginx.conf");
    return is_listed(name, tuning) || str_has_prefix(name, "ssl_") || str_has_prefix(name, "gzip");
}

static void read_statement(struct nginx_file *f, struct str words, char end)
{
    if (end == '}') {
        f->is_skipping = false;
        f->upstream = (struct str){ 0 };
    }
    struct str name = next_word(&words, BLANKS), arguments = arena_str(&client.arena, str_trim(words));
    if (!name.n || f->is_skipping) return;

    bool only_forwards = end == '{' ? read_block(f, name, arguments) : read_directive(f, name, arguments);
    if (!only_forwards && !f->out->extra.p) f->out->extra = name;
}

void read_nginx_file(struct project *p, struct str text, struct proxy_settings *out)
{
    struct nginx_file f = { .p = p, .out = out, .upstreams.kind = ITEM_MAP };
    struct buf statement = { 0 };
    while (text.n && !p->status) {
        char c = text.p[0];
        text = text_after(text, 1);
        if (c == '#')
            (void)str_cut(&text, '\n');
        else if (c == '"' || c == '\'')
            buf_add_str(&statement, str_cut(&text, c));
        else if (c == '$' && str_has_prefix(text, "{"))
            buf_add_str(&statement, str_cut(&text, '}'));
        else if (c == ';' || c == '{' || c == '}')
            read_statement(&f, keep_text(&statement), c);
        else
            buf_addc(&statement, c);
    }
    buf_release(&statement);
}
