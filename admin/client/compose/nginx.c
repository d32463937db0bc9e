/* Reads the sites in the files of nginx, and in the variables of nginx-proxy. */
#include "admin/client/compose/mounts.h"
#include "admin/client/compose/sites.h"

#define BLANKS " \t\r\n\"'"

/* Directives that make no difference to visitors once the edge serves them. */
static const char tuning[] =
    "user pid events http worker_processes worker_connections access_log error_log log_format default_type sendfile "
    "tcp_nopush tcp_nodelay keepalive keepalive_timeout server_tokens client_max_body_size http2 resolver "
    "proxy_http_version proxy_redirect proxy_buffering proxy_request_buffering proxy_cache_bypass proxy_read_timeout "
    "proxy_send_timeout proxy_connect_timeout send_timeout chunked_transfer_encoding";

/* Further directives that work the same behind the edge. is_harmless() checks the arguments of some more. */
static const char harmless_directives[] =
    "server upstream location listen server_name root alias index try_files rewrite return set break error_page types "
    "charset expires etag autoindex internal add_header auth_basic auth_basic_user_file log_not_found limit_except "
    "gzip* proxy_* fastcgi_* uwsgi_* client_* *_hash_* *_buffers *_timeout *_redirect sub_filter* open_file_cache* "
    "worker_* multi_accept use daemon ssl_certificate ssl_certificate_key ssl_trusted_certificate ssl_protocols "
    "ssl_ciphers ssl_prefer_server_ciphers ssl_session_* ssl_dhparam ssl_ecdh_curve ssl_stapling* "
    "ssl_early_data lingering_*";
/* Conditions of `if` and `map` that are the same for every visitor. */
static const char harmless_conditions[] =
    "$host $uri $request_uri $request_method $http_upgrade $http_accept $http_x_forwarded_proto -[def] !-[def]";

/* ---------------- nginx-proxy ---------------- */

static void check_virtual_host(struct service *s)
{
    EACH_ITEM (variable, s->variables) {
        if (!matches_any(variable->name, "VIRTUAL_* NETWORK_ACCESS EXTERNAL_HTTP*_PORT")) continue;
        if (is_listed(variable->name, "VIRTUAL_HOST VIRTUAL_PORT VIRTUAL_PATH VIRTUAL_ENV")) continue;
        if (is_listed(variable->name, "VIRTUAL_PROTO NETWORK_ACCESS") && is_listed(variable->text, "http external"))
            continue;
        if (variable->text.n) guard_add(&s->guard, "%s", variable->name.p);
    }
    EACH_ITEM (label, s->labels)
        if (strstr(label->name.p, "nginx-proxy.") && !matches_any(label->name, "*.keepalive *.http[23].enable"))
            guard_add(&s->guard, "the label %s", label->name.p);
}

void read_virtual_hosts(struct project *p, struct service *s)
{
    if (service_variable(s, "VIRTUAL_HOST_MULTIPORTS").n)
        note_action(p, s->from, "add --host %s:PORT=NAME for each host of VIRTUAL_HOST_MULTIPORTS", s->from->name.p);
    struct str hosts = service_variable(s, "VIRTUAL_HOST");
    if (!hosts.p) return;

    /* A database or a step often has the variable only because it shares an env_file. */
    if (service_is_backend(s) || s->is_batch) {
        for (const struct service *other = p->services; other; other = other->next)
            if (!service_is_backend(other) && !other->is_batch &&
                str_eq(service_variable(other, "VIRTUAL_HOST"), hosts))
                return;
        note_action(p, s->from, "%s has no route for %s; for one, add --host %s:PORT=NAME", s->from->name.p, hosts.p,
                    s->from->name.p);
        return;
    }

    check_virtual_host(s);
    struct site site = { .at = s->from, .service = s, .path = service_variable(s, "VIRTUAL_PATH") };
    site.port = leading_port(service_variable(s, "VIRTUAL_PORT"));
    do {
        site.host = str_trim(str_cut(&hosts, ','));
        site_add(p, &p->sites, site);
    } while (hosts.n && !p->status);
}

/* Whether what the proxy mounts from the host at this path is there to read, and only tunes nginx. */
static bool only_tunes(struct project *p, const struct service *s, struct str path)
{
    const struct item *files = mounted_texts(p, s, path.p);
    struct proxy_settings settings = { .at = s->from, .hosts.kind = ITEM_MAP };
    EACH_ITEM (file, files) read_nginx_file(p, file->text, &settings);
    return files->first && !settings.extra.p && !settings.guard && !settings.hosts.first;
}

const char *nginx_proxy_guard(struct project *p, const struct service *s)
{
    const char *guard = NULL;
    EACH_ITEM (variable, item_find(s->from, STR("environment")))
        if (!matches_any(variable->name, "TZ DEFAULT_* DOCKER_HOST ENABLE_* DHPARAM_* HTTPS_METHOD HSTS SSL_POLICY "
                                         "LOG_* ACME_* TRUST_DOWNSTREAM_PROXY"))
            guard_add(&guard, "the proxy's %s", variable->name.p);

    EACH_ITEM (path, mounted_paths(p, s)) {
        if (!matches_any(path->name, "/etc/nginx* /app*") || matches_any(path->name, "*/certs */dhparam*")) continue;
        bool is_listed_place = matches_any(path->name, "*/vhost.d* */conf.d* */proxy.conf");
        if (!is_listed_place || (path->kind == ITEM_TEXT && !only_tunes(p, s, path->name)))
            guard_add(&guard, "the proxy's %s", path->name.p);
    }

    /* With a CA's certificate among its own, nginx-proxy asks visitors for theirs. */
    EACH_ITEM (file, mounted_texts(p, s, "/etc/nginx/certs"))
        if (matches_any(file->name, "*[./]ca.crt")) guard_add(&guard, "the proxy's %s", file->name.p);
    return guard;
}

/* ---------------- files ---------------- */

struct nginx_file {
    struct project *p;
    struct proxy_settings *out;
    struct item upstreams;
    struct str upstream; /* the name of the present block of that kind; unset outside */
    struct str hosts, location;
    int depth;
    int skipped_depth; /* of the open block that has only data; 0: none */

    /* Of the open `server` block: */
    int server_depth; /* 0: there is none */
    const char *server_guard;
    uint16_t server_port; /* of its last `listen` */
    bool has_public_port;
    struct site *forwarded; /* by its locations, without hosts */
    bool server_returns;    /* before any location is chosen */

    /* Of the open `location` block: */
    int location_depth;        /* 0: there is none */
    struct site upstream_site; /* from proxy_pass; without a service, there is none */
    bool location_returns;
};

/* False if routes cannot do the same. */
static bool read_proxy_pass(struct nginx_file *f, struct str url)
{
    if (!f->location_depth || !str_has_prefix(url, "http://")) return false;
    url = text_after(url, strlen("http://"));

    /* A path in the URL replaces that of the location. */
    if (str_eq(f->location, STR("/")) && name_ends_in(url, "/")) url.n--;
    const struct item *upstream = item_find(&f->upstreams, url);
    struct site site = { .at = f->out->at, .host = STR(""), .path = f->location };
    if (!site_set_upstream(f->p, &site, upstream ? upstream->text : url)) return false;

    f->upstream_site = site;
    return true;
}

static void does_more(struct nginx_file *f, struct str directive)
{
    if (!f->out->extra.p) f->out->extra = directive;
}

/* `return` comes before `proxy_pass`, wherever it is written. In an `if`, it applies only to some requests. */
static bool read_return(struct nginx_file *f, struct str target)
{
    f->server_returns |= f->server_depth && f->depth == f->server_depth;
    f->location_returns |= f->location_depth && f->depth == f->location_depth;
    return strstr(target.p, " https://$") && name_ends_in(target, "$request_uri");
}

static void end_location(struct nginx_file *f)
{
    bool forwards = f->upstream_site.service && !f->location_returns;
    struct site **list = f->server_depth ? &f->forwarded : &f->out->sites;
    if (forwards && !site_add(f->p, list, f->upstream_site)->path.p) does_more(f, STR("proxy_pass"));

    /* Routes cannot keep the requests for such a path from the location above it. */
    if (!forwards && !(f->location_returns && str_eq(f->location, STR("/")))) does_more(f, STR("location"));

    f->location_depth = 0;
    f->upstream_site.service = NULL;
    f->location_returns = false;
}

static bool read_block(struct nginx_file *f, struct str name, struct str arguments)
{
    f->depth++;
    if (str_eq(name, STR("server"))) {
        f->hosts = STR("");
        f->server_depth = f->depth;
        f->server_port = 80;
        f->has_public_port = false;
    }
    if (str_eq(name, STR("upstream"))) f->upstream = next_word(&arguments, BLANKS);
    if (is_listed(name, "map types") || strstr(arguments.p, "acme-challenge")) f->skipped_depth = f->depth;
    if (str_eq(name, STR("location")) && !f->skipped_depth) {
        /* Only one location is followed at a time. */
        if (f->location_depth) {
            end_location(f);
            does_more(f, name);
        }
        f->location = arguments;
        f->location_depth = f->depth;
    }
    return is_listed(name, "events http server upstream location map");
}

/* False if the directive does more than forward. */
static bool read_directive(struct nginx_file *f, struct str name, struct str arguments)
{
    struct str rest = arguments, first = next_word(&rest, BLANKS);
    f->out->needs_certificate |= str_eq(name, STR("ssl_certificate"));
    f->out->sends_own_scheme |= str_eq(name, STR("proxy_set_header")) && strstr(rest.p, "$scheme");

    if (str_eq(name, STR("listen"))) {
        if (matches_any(first, "0.0.0.0:* \\[::]:* \\*:*")) first = str_c(strrchr(first.p, ':') + 1);
        uint16_t port = strpbrk(first.p, ".:") ? 0 : leading_port(first);
        if (!port) guard_add(&f->server_guard, "nginx's \"listen %s\"", first.p);
        if (!f->out->port && !strstr(rest.p, "ssl")) f->out->port = port;
        f->server_port = port;
        f->has_public_port |= !port || port_is_public(f->out->published, port);
        return true;
    }
    if (str_eq(name, STR("server_name"))) {
        if (f->hosts.n > LIMIT_TASK_FILE_BYTES) return false;
        f->hosts = str_trim(arena_strf(&client.arena, "%.*s %s", STR_ARG(f->hosts), arguments.p));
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
    if (str_eq(name, STR("return"))) return read_return(f, rest);
    if (str_eq(name, STR("include"))) return name_ends_in(first, "mime.types options-ssl-nginx.conf");
    return is_listed(name, tuning) || str_has_prefix(name, "ssl_") || str_has_prefix(name, "gzip");
}

static bool is_harmless(struct str name, struct str arguments)
{
    struct str first = next_word(&arguments, BLANKS "(");
    if (is_listed(name, "allow deny")) return str_eq(first, STR("all"));
    if (is_listed(name, "if map")) return matches_any(first, harmless_conditions);
    if (str_eq(name, STR("include")))
        return name_ends_in(first, "mime.types _params fastcgi.conf options-ssl-nginx.conf conf.d/*.conf");
    return is_listed(name, tuning) || matches_any(name, harmless_directives);
}

static void end_server(struct nginx_file *f)
{
    bool is_public = f->has_public_port || port_is_public(f->out->published, f->server_port);
    struct str hosts = f->hosts;
    do {
        struct str host = next_word(&hosts, BLANKS);
        proxy_add_host(f->out, host, f->server_guard);
        if (!is_public) proxy_add_private_host(f->out, host, f->server_port);
        for (const struct site *site = f->forwarded; site && !f->server_returns && !f->p->status; site = site->next) {
            struct site copy = *site;
            copy.host = host;
            if (copy.path.p) site_add(f->p, &f->out->sites, copy);
        }
    } while (hosts.n);

    f->forwarded = NULL;
    f->server_returns = false;
    f->server_depth = 0;
    f->server_guard = NULL;
}

static void end_block(struct nginx_file *f)
{
    if (!f->depth) return;
    if (f->depth == f->location_depth) end_location(f);
    if (f->depth == f->server_depth) end_server(f);
    if (f->depth == f->skipped_depth) f->skipped_depth = 0;
    f->upstream = (struct str){ 0 };
    f->depth--;
}

static void read_statement(struct nginx_file *f, struct str words, char end)
{
    if (end == '}') {
        end_block(f);
        return;
    }
    struct str name = next_word(&words, BLANKS), arguments = arena_str(&client.arena, str_trim(words));
    if (!name.n || f->skipped_depth) {
        f->depth += end == '{';
        return;
    }

    if (!is_harmless(name, arguments))
        guard_add(f->server_depth ? &f->server_guard : &f->out->guard, "nginx's \"%s\"", name.p);
    bool only_forwards = end == '{' ? read_block(f, name, arguments) : read_directive(f, name, arguments);
    if (!only_forwards) does_more(f, name);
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
            buf_addf(&statement, "$%s}", arena_str(&client.arena, str_cut(&text, '}')).p);
        else if (c == ';' || c == '{' || c == '}')
            read_statement(&f, keep_text(&statement), c);
        else
            buf_addc(&statement, c);
    }
    buf_release(&statement);
    if (f.depth) guard_add(&out->guard, "a block of nginx's settings that is not closed");
}
