/* Reads the sites in a Caddyfile, and in the labels of caddy-docker-proxy. */
#include "admin/client/compose/mounts.h"
#include "admin/client/compose/sites.h"

#define BLANKS " \t\r"
#define TRUST_THE_EDGE "\tservers {\n\t\ttrusted_proxies static 0.0.0.0/0\n\t}\n"

/* Directives, with their options and matchers, that work the same behind the edge. */
static const char harmless_directives[] =
    "reverse_proxy php_fastcgi handle handle_path handle_errors route root try_files rewrite uri redir respond error "
    "abort request_header header_up header_down flush_interval trusted_proxies to lb_* health_* "
    "path path_regexp method host file query";
/* The same for those whose blocks have only data, such as accounts or headers. */
static const char harmless_blocks[] = "encode log header basicauth basic_auth file_server request_body transport";
static const char harmless_tls_options[] = "dns resolvers propagation_* protocols ciphers curves key_type";
static const char harmless_global_options[] = "email acme_ca acme_dns admin debug log auto_https order grace_period "
                                              "servers trusted_proxies* client_ip_headers protocols metrics";

/* [SCHEME://][HOST][:PORT][/PATH] */
struct address {
    struct str host, path;
    uint16_t port;
    bool is_https;
};

static struct address parse_address(struct str text)
{
    const char *scheme_end = strstr(text.p, "://");
    struct str rest = scheme_end ? str_c(scheme_end + strlen("://")) : text;
    struct address a = { .path = text_after(rest, strcspn(rest.p, "/")) };
    rest.n -= a.path.n;
    a.host = arena_str(&client.arena, str_cut(&rest, ':'));
    a.port = leading_port(rest);
    a.is_https = !str_has_prefix(text, "http://") && a.port != 80 && (a.host.n || a.port == 443 || scheme_end);
    return a;
}

static uint16_t port_of(struct address a)
{
    if (a.port) return a.port;
    return a.is_https ? 443 : 80;
}

/* ---------------- labels ---------------- */

/* Of "/path {{upstreams http 8080}}". */
static void read_upstreams(struct str value, struct site *site)
{
    for (struct str word; (word = next_word(&value, BLANKS "{}")).n;) {
        if (word.p[0] == '/') site->path = word;
        if (strchr(word.p, ':')) word = str_c(strrchr(word.p, ':') + 1);
        if (leading_port(word)) site->port = leading_port(word);
    }
}

/* `option` is what follows the directive in the label's name. */
static bool label_is_harmless(struct str directive, struct str option, struct str value)
{
    if (str_has_prefix(value, "@")) return false;
    if (str_eq(directive, STR("tls")))
        return option.n ? matches_any(str_cut(&option, '.'), harmless_tls_options) : !str_eq(value, STR("internal"));
    if (str_eq(directive, STR("reverse_proxy")))
        return !option.n || is_listed(option, "flush_interval trusted_proxies") ||
               (matches_any(option, "*header_up*") && is_forwarding_header(next_word(&value, BLANKS)));
    return is_listed(directive, "encode log header try_files request_body");
}

/* `block` is the label with the addresses, and `label` one below it. */
static void read_label(struct project *p, struct service *s, const struct item *block, const struct item *label)
{
    /* A directive may have a number before it for its order, and one after it to repeat it. */
    struct str rest = text_after(label->name, block->name.n + 1), directive = str_cut(&rest, '.');
    while (directive.n && strchr("0123456789_", directive.p[0])) directive = text_after(directive, 1);
    while (directive.n && strchr("0123456789_", directive.p[directive.n - 1])) directive.n--;

    const char *guard = NULL;
    if (!label_is_harmless(directive, rest, label->text))
        guard_add(&guard, "the label %s", label->name.p);
    else if (is_listed(directive, "header try_files request_body"))
        note_untranslated(p, label, "%s: routes only forward; let the program do this", label->name.p);
    bool forwards = strstr(label->text.p, "upstreams") || (!rest.n && str_eq(directive, STR("reverse_proxy")));

    struct site site = { .at = block, .service = s, .port = 80 };
    read_upstreams(label->text, &site);

    /* Without {{upstreams}}, the label names its target, which need not be the service that has the label. */
    if (forwards && !strstr(label->text.p, "upstreams")) {
        struct str words = label->text, target = next_word(&words, BLANKS);
        if (site.path.p) target = next_word(&words, BLANKS);
        forwards = site_set_upstream(p, &site, target);
        if (!forwards) {
            guard_add(&guard, "the label %s", label->name.p);
            note_action(p, label, "%s has no route to %s, which is no service of this file", block->text.p, target.p);
        }
    }
    site.is_exact_path = site.path.n && !name_ends_in(site.path, "*");
    if (site.is_exact_path && site.path.n == 1) site.guard = "the exact path of its label";

    struct str addresses = block->text.n ? block->text : STR(":80");
    for (struct str word; !p->status && (word = next_word(&addresses, BLANKS ",")).n;) {
        struct address a = parse_address(word);
        site.host = a.host;
        if (forwards) site_add(p, &p->sites, site);
        if (!forwards && str_eq(directive, STR("redir")))
            note_untranslated(p, label, "the redirect of %s: add a route with \"redirect\"", word.p);

        /* Caddy merges the labels of all services that name a host. A snippet counts only where it is imported. */
        if (guard && word.p[0] != '(') barrier_add(p, label, a.host, guard);
        if (forwards && (a.path.n > 1 || (port_of(a) != 80 && port_of(a) != 443)))
            guard_add(&site.service->guard, "the address %s", word.p);
    }
}

void read_caddy_labels(struct project *p, struct service *s)
{
    /* The other labels of caddy-gen are not read, and may keep visitors out. */
    const struct item *host = item_find(s->labels, STR("virtual.host"));
    if (host)
        note_action(p, s->from, "%s has no route for %s; for one, add --host %s=NAME", s->from->name.p, host->text.p,
                    s->from->name.p);

    EACH_ITEM (block, s->labels) {
        if (!str_has_prefix(block->name, "caddy") || strchr(block->name.p, '.')) continue;
        const char *prefix = arena_strf(&client.arena, "%s.", block->name.p).p;
        EACH_ITEM (label, s->labels)
            if (str_has_prefix(label->name, prefix)) read_label(p, s, block, label);
    }
}

const char *caddy_proxy_guard(struct project *p, const struct service *s)
{
    const char *guard = NULL;
    EACH_ITEM (label, s->labels) {
        struct str option = label->name, block = str_cut(&option, '.');
        if (!str_has_prefix(block, "caddy") || !option.n || matches_any(option, harmless_global_options)) continue;
        guard_add(&guard, "the proxy's label %s", label->name.p);
    }
    EACH_ITEM (variable, item_find(s->from, STR("environment")))
        if (str_has_prefix(variable->name, "CADDY_") && !str_eq(variable->name, STR("CADDY_INGRESS_NETWORKS")))
            guard_add(&guard, "the proxy's %s", variable->name.p);
    EACH_ITEM (field, s->from)
        if (is_listed(field->name, "command entrypoint")) guard_add(&guard, "the proxy's %s", field->name.p);
    EACH_ITEM (path, mounted_paths(p, s))
        if (name_ends_in(path->name, "Caddyfile")) guard_add(&guard, "the proxy's %s", path->name.p);
    return guard;
}

/* ---------------- a Caddyfile ---------------- */

enum block { BLOCK_GLOBAL, BLOCK_SNIPPET, BLOCK_SITE };

struct caddyfile {
    struct project *p;
    const struct service *s;
    struct proxy_settings *out;

    enum block block;
    int depth;
    struct str directive;  /* of the last line directly in the block */
    struct item addresses; /* of the present site */
    uint32_t n_sites;
    int data_depth;       /* lines deeper than this are data of a harmless block; 0: none is open */
    struct item snippets; /* a map */

    /* The same file for plain HTTP, in three parts. */
    struct buf global, before_site, from_site;
    size_t address_bytes; /* at the start of from_site */
};

/* Replaces each {$NAME} and {$NAME:default}, and removes a comment. */
static struct str expand_line(const struct caddyfile *c, struct str line)
{
    struct buf out = { 0 };
    while (line.n && out.len < LIMIT_TASK_FILE_BYTES) {
        if (line.p[0] == '#' && (!out.len || strchr(BLANKS, out.data[out.len - 1]))) break;
        if (!str_has_prefix(line, "{$")) {
            buf_addc(&out, line.p[0]);
            line = text_after(line, 1);
            continue;
        }

        struct str fallback = text_after(str_cut(&line, '}'), 2), name = str_cut(&fallback, ':');
        const struct item *own = item_find(item_find(c->s->from, STR("environment")), name);
        struct str value = own && own->text.p ? own->text : variable_at(c->s->from, name);
        if (!value.n) value = fallback;

        /* Keep a word in place of an unset host, which would make its block the global one. */
        buf_add_str(&out, value.n || !line.n ? value : STR("unset"));
    }
    return str_trim(keep_text(&out));
}

static void does_more(struct caddyfile *c, struct str directive)
{
    if (!c->out->extra.p) c->out->extra = directive;
}

static void begin_site(struct caddyfile *c, struct str line)
{
    c->addresses = (struct item){ .kind = ITEM_LIST };
    for (struct str word; (word = next_word(&line, BLANKS ",{")).n;) {
        if (item_count(&c->addresses) > LIMIT_COMPOSE_ENTRIES) break;
        struct address a = parse_address(word);
        if (a.path.n > 1) does_more(c, word);
        if (!a.is_https && !c->out->port) c->out->port = a.port ? a.port : 80;
        c->out->needs_certificate |= a.is_https;

        buf_addf(&c->from_site, "%shttp://%s%s", c->addresses.first ? ", " : "", a.host.p, a.path.p);
        item_add_element(&c->addresses, ITEM_TEXT, a.host);

        if (port_is_public(c->out->published, port_of(a)))
            proxy_add_host(c->out, a.host, NULL);
        else
            proxy_add_private_host(c->out, a.host, port_of(a));
    }
    if (c->n_sites++ == 0) c->address_bytes = c->from_site.len;
}

/* reverse_proxy [PATH] UPSTREAM */
static void read_reverse_proxy(struct caddyfile *c, struct str words)
{
    struct site site = { .at = c->out->at };
    struct str upstream = next_word(&words, BLANKS "{");
    if (upstream.p[0] == '/' || upstream.p[0] == '*') {
        site.path = upstream;
        upstream = next_word(&words, BLANKS "{");
    }

    bool is_prefix = !site.path.n || name_ends_in(site.path, "*");
    if (!is_prefix || next_word(&words, BLANKS "{").n || !site_set_upstream(c->p, &site, upstream)) {
        does_more(c, c->directive);
        return;
    }
    for (const struct item *host = c->addresses.first; host && !c->p->status; host = host->next) {
        site.host = host->text;
        if (!site_add(c->p, &c->out->sites, site)->path.p) does_more(c, c->directive);
    }
}

/* The word of the line that is not known to be harmless; empty if there is none. */
static struct str unknown_word(struct caddyfile *c, struct str word, struct str arguments)
{
    if (c->data_depth && c->depth > c->data_depth) return STR("");
    c->data_depth = 0;

    /* A named or negated matcher is as harmless as its condition. */
    while (word.p[0] == '@' || str_eq(word, STR("not"))) word = next_word(&arguments, BLANKS "{");
    if (!word.n || str_eq(word, STR("}"))) return STR("");

    const char *harmless = harmless_directives;
    if (c->block == BLOCK_GLOBAL) harmless = harmless_global_options;
    if (str_eq(c->directive, STR("tls"))) harmless = harmless_tls_options;
    if (is_listed(word, harmless_blocks) || is_listed(word, "dns acme_dns")) {
        c->data_depth = c->depth;
        return STR("");
    }

    /* A site with a certificate of Caddy's own CA is not meant for the public. */
    struct str first = next_word(&arguments, BLANKS);
    if (str_eq(word, STR("tls")) && c->depth == 1)
        return str_eq(first, STR("internal")) ? STR("tls internal") : STR("");
    if (str_eq(word, STR("import")) && item_find(&c->snippets, first)) return STR("");
    return matches_any(word, harmless) ? STR("") : word;
}

static void check_directive(struct caddyfile *c, struct str word, struct str arguments)
{
    struct str unknown = unknown_word(c, word, arguments);
    if (!unknown.n) return;

    const char *guard = arena_strf(&client.arena, "Caddy's \"%s\"", unknown.p).p;
    if (c->block != BLOCK_SITE)
        guard_add(&c->out->guard, "%s", guard);
    else
        EACH_ITEM (host, &c->addresses) proxy_add_host(c->out, host->text, guard);
}

static void read_directive(struct caddyfile *c, struct str line)
{
    struct str word = next_word(&line, BLANKS);
    if (c->depth == 1) c->directive = word;
    check_directive(c, word, line);
    if (c->block != BLOCK_SITE || str_eq(word, STR("}")) || is_listed(c->directive, "encode log tls")) return;

    if (!str_eq(c->directive, STR("reverse_proxy")))
        does_more(c, c->directive);
    else if (c->depth == 1)
        read_reverse_proxy(c, line);
    else if (str_eq(word, STR("header_up")) && is_forwarding_header(next_word(&line, BLANKS)))
        return;
    else if (!is_listed(word, "flush_interval trusted_proxies"))
        does_more(c, word);
}

static void read_line(struct caddyfile *c, struct str written)
{
    struct str line = expand_line(c, written);
    bool opens = line.n && line.p[line.n - 1] == '{', closes = str_eq(line, STR("}"));
    if (line.n && c->depth == 0) {
        /* The only site of a file needs no braces. */
        c->depth = 1;
        c->data_depth = 0;
        c->directive = STR("");
        c->block = BLOCK_SITE;
        if (line.p[0] == '(') c->block = BLOCK_SNIPPET;
        if (line.n == 1 && opens) c->block = BLOCK_GLOBAL;
        if (c->block == BLOCK_SITE) {
            begin_site(c, line);
            buf_adds(&c->from_site, opens ? " {\n" : "\n");
        }
        if (c->block != BLOCK_SNIPPET) return;
        if (item_count(&c->snippets) < LIMIT_COMPOSE_ENTRIES)
            item_field(&c->snippets, next_word(&line, "()"), ITEM_NULL);
    } else if (line.n) {
        read_directive(c, line);
        c->depth += opens - closes;
    }

    /* Copy the line, unless it is about certificates or ends the global block. */
    if (is_listed(c->directive, "tls email acme_dns acme_ca http_port https_port servers")) return;
    struct buf *part = c->n_sites ? &c->from_site : &c->before_site;
    if (c->block == BLOCK_GLOBAL) part = &c->global;
    if (c->block != BLOCK_GLOBAL || c->depth) buf_addf(part, "%.*s\n", STR_ARG(written));
}

/* For a line at the top level: if it begins a site that only redirects from HTTP to HTTPS, removes the rest of that
 * block from the text. The edge does its work, and behind the edge it would redirect for ever. */
static bool skip_redirect_to_https(struct caddyfile *c, struct str first_line, struct str *text)
{
    struct str addresses = expand_line(c, first_line), rest = *text;
    if (!name_ends_in(addresses, "{") || addresses.n == 1 || addresses.p[0] == '(') return false;
    for (struct str word, words = addresses; (word = next_word(&words, BLANKS ",{")).n;)
        if (parse_address(word).is_https) return false;

    bool redirects = false;
    for (struct str line; rest.n && !str_eq(line = expand_line(c, str_cut(&rest, '\n')), STR("}"));) {
        if (!line.n) continue;
        if (!str_eq(next_word(&line, BLANKS), STR("redir"))) return false;

        struct str target = next_word(&line, BLANKS), host = parse_address(target).host;
        redirects = str_has_prefix(target, "https://") &&
                    (matches_any(host, "{*host}*") || find_host(addresses, str_cut(&host, '{')));
        if (!redirects) return false;
    }
    if (redirects) *text = rest;
    return redirects;
}

void read_caddyfile(struct project *p, const struct service *s, struct str text, struct proxy_settings *out)
{
    struct caddyfile c = { .p = p, .s = s, .out = out, .snippets.kind = ITEM_MAP };
    bool is_complete = true;
    while (text.n && !p->status) {
        struct str line = str_cut(&text, '\n');
        if (line.n && line.p[line.n - 1] == '\r') line.n--;

        /* Sites in other files, and addresses on several lines, are not followed. */
        if (!c.depth && line.n && line.p[0] != '#' && (str_has_prefix(line, "import ") || name_ends_in(line, ","))) {
            guard_add(&out->guard, "the line \"%.*s\" of the Caddyfile", STR_ARG(line));
            does_more(&c, next_word(&line, BLANKS));
            is_complete = false;
            continue;
        }
        if (c.depth || !skip_redirect_to_https(&c, line, &text)) read_line(&c, line);
    }

    /* A single site serves any host, so that only the route names it. */
    struct str global = keep_text(&c.global), before = keep_text(&c.before_site), sites = keep_text(&c.from_site);
    if (c.n_sites == 1) sites = arena_strf(&client.arena, ":80%s", sites.p + c.address_bytes);
    out->chooses_by_host = c.n_sites > 1;
    out->needs_certificate |= !is_complete;
    if (is_complete && out->needs_certificate)
        out->plain_text = arena_strf(&client.arena, "{\n%s" TRUST_THE_EDGE "}\n%s%s", global.p, before.p, sites.p);
}
