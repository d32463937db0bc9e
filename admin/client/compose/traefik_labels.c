/* Reads the sites in the labels of Traefik 1 to 3. */
#include "admin/client/compose/sites.h"

enum { MAX_MIDDLEWARES = 64 }; /* of a router, with those of its chains, which may form a cycle */

/* What follows "traefik." in the labels that keep no visitor out, or whose values are checked in this file. */
static const char harmless_labels[] =
    "enable docker.network swarm.network docker.lbswarm constraint-label tcp.* udp.* http.middlewares.* "
    "http.routers.*.rule http.routers.*.entrypoints http.routers.*.middlewares http.routers.*.service "
    "http.routers.*.priority http.routers.*.tls http.routers.*.tls.certresolver http.routers.*.tls.domains* "
    "http.services.*.server.port http.services.*.server.scheme http.services.*.passhostheader "
    "http.services.*.healthcheck.* http.services.*.sticky* "
    "port *.port backend *frontend.rule *frontend.entrypoints *frontend.passhostheader *frontend.priority "
    "*frontend.redirect.entrypoint *frontend.headers.ssl* *frontend.headers.sts*";

/* Options of middlewares that only protect or inform the visitor's browser, or limit load. */
static const char minor_options[] =
    "ratelimit* inflightreq* errors.* circuitbreaker.* headers.customresponseheaders.* headers.accesscontrol* "
    "headers.sts* headers.forcestsheader headers.ssl* headers.*policy headers.*frame* headers.contenttypenosniff "
    "headers.browserxssfilter "
    "headers.addvaryheader headers.hostsproxyheaders headers.customrequestheaders.x-forwarded-proto";

struct item *labels_of(struct project *p, const struct service *s)
{
    struct item *all = item_new(ITEM_MAP), *of_swarm = item_find(item_find(s->from, STR("deploy")), STR("labels"));
    item_make_map(p, of_swarm);
    const struct item *places[] = { item_find(s->from, STR("labels")), of_swarm };
    for (size_t i = 0; i < 2; i++) {
        EACH_ITEM (label, places[i]) {
            if (label->kind != ITEM_TEXT) continue;
            struct item *copy = item_copy(label);
            copy->name = lower_case(label->name);
            item_append(all, copy);
        }
    }
    return all;
}

/* The first label whose name has this beginning and this end, or NULL. */
static const struct item *find_label(const struct service *s, const char *prefix, const char *ending)
{
    EACH_ITEM (label, s->labels)
        if (str_has_prefix(label->name, prefix) && name_ends_in(label->name, ending)) return label;
    return NULL;
}

/* ---------------- middlewares ---------------- */

enum middleware_effect {
    EFFECT_OF_EDGE, /* the edge does the same, or visitors see no difference */
    EFFECT_MINOR,   /* the site works without it */
    EFFECT_NEEDED,  /* traefik_job.c can keep it */
    EFFECT_GUARD,   /* it may keep visitors out, and nothing here can replace it */
};

/* `option` is what follows the middleware's name in one of its labels. */
static enum middleware_effect effect_of_option(struct str option)
{
    if (matches_any(option, minor_options)) return EFFECT_MINOR;

    struct str type = str_cut(&option, '.');
    if (is_listed(type, "redirectscheme compress buffering retry chain")) return EFFECT_OF_EDGE;
    if (is_listed(type, "stripprefix addprefix replacepath replacepathregex")) return EFFECT_NEEDED;
    if (is_listed(type, "basicauth digestauth") && !str_eq(option, STR("usersfile"))) return EFFECT_NEEDED;
    return EFFECT_GUARD;
}

/* Of a middleware that is defined outside the labels, only the name is known. */
static enum middleware_effect effect_of_name(struct str name)
{
    enum middleware_effect effect = EFFECT_OF_EDGE;
    for (struct str word; (word = next_word(&name, "-_")).n;) {
        if (is_listed(word, "headers secheaders securityheaders secureheaders hsts ratelimit"))
            effect = EFFECT_MINOR;
        else if (is_listed(word, "default security secure") && has_word(name, "headers"))
            continue;
        else if (!is_listed(word, "redirect to http https ssl only gzip compress compression"))
            return EFFECT_GUARD;
    }
    return effect;
}

static void read_middlewares(struct project *p, struct site *router, const struct item *list, int *budget);

/* Removes the provider from "name@provider". False if that is not the one that reads labels. */
static bool is_in_labels(struct str *name)
{
    struct str provider = lower_case(*name);
    *name = lower_case(str_cut(&provider, '@'));
    return !provider.n || is_listed(provider, "docker swarm");
}

static void read_middleware(struct project *p, struct site *router, struct str name, int *budget)
{
    const struct item *options = is_in_labels(&name) ? item_find(&p->middlewares, name) : NULL;
    const struct item *chain = item_find(options, STR("chain.middlewares"));
    if (chain) read_middlewares(p, router, chain, budget);

    enum middleware_effect effect = options ? EFFECT_OF_EDGE : effect_of_name(name);
    EACH_ITEM (option, options)
        if (effect_of_option(option->name) > effect) effect = effect_of_option(option->name);

    if (effect == EFFECT_MINOR)
        note_untranslated(p, router->at, "the middleware %s: routes have none; let the program do its work", name.p);
    if (effect == EFFECT_NEEDED) item_add_element(router->middlewares, ITEM_TEXT, name);
    if (effect == EFFECT_GUARD) guard_add(&router->service->guard, "the middleware %s", name.p);
}

static void read_middlewares(struct project *p, struct site *router, const struct item *list, int *budget)
{
    struct str rest = list->text;
    for (struct str word; (word = next_word(&rest, ", ")).n;) {
        if (--*budget < 0) {
            project_error(p, list, "a router must have at most %d middlewares", MAX_MIDDLEWARES);
            return;
        }
        read_middleware(p, router, word, budget);
    }
}

/* ---------------- rules ---------------- */

/* The hosts and paths of one alternative of a rule. */
struct matchers {
    struct item hosts, paths; /* lists; the name of a path is its matcher */
    bool has_inner_and;       /* "&&" in parentheses, which may tie a path to only one of the hosts */
};

static void add_sites(struct project *p, struct site router, struct matchers *m)
{
    if (m->has_inner_and && item_count(&m->hosts) > 1 && item_count(&m->paths) > 1)
        guard_add(&router.service->guard, "the nested conditions of its rule");
    if (!m->hosts.first) item_add_element(&m->hosts, ITEM_TEXT, STR(""));
    if (!m->paths.first) item_add_element(&m->paths, ITEM_TEXT, STR("/"));
    EACH_ITEM (host, &m->hosts) {
        for (const struct item *path = m->paths.first; path && !p->status; path = path->next) {
            router.host = host->text;
            router.path = path->text;
            router.is_exact_path = str_eq(path->name, STR("path"));

            /* The path of a route is a prefix, so "/" would open the whole site. */
            router.guard = router.is_exact_path && item_is(path, "/") ? "the exact path of its rule" : NULL;
            site_add(p, &p->sites, router);
        }
    }
    *m = (struct matchers){ .hosts.kind = ITEM_LIST, .paths.kind = ITEM_LIST };
}

static void add_matcher(struct service *s, struct matchers *m, struct str matcher, struct str value)
{
    if (is_listed(matcher, "host hostheader hostregexp"))
        item_add_element(&m->hosts, ITEM_TEXT, value);
    else if (is_listed(matcher, "path pathprefix pathregexp"))
        item_add_element(&m->paths, ITEM_TEXT, value)->name = matcher;
    else
        guard_add(&s->guard, "the condition \"%s\" of its rule", matcher.p);
}

/* Such as: Host(`a`) && (PathPrefix(`/b`) || Path(`/c`)) || Host(`d`, `e`) */
static void read_rule(struct project *p, struct site router)
{
    struct matchers m = { .hosts.kind = ITEM_LIST, .paths.kind = ITEM_LIST };
    struct str matcher = STR("");
    int depth = 0, negated_depth = -1; /* of the "!" that applies here, if any */
    for (struct str rest = router.at->text; rest.n;) {
        static const char punctuation[] = "`\"()|&!, \t\n";
        char c = rest.p[0];
        if (!strchr(punctuation, c)) {
            matcher = lower_case(next_word(&rest, punctuation));
            continue;
        }

        /* Both "A || B" and "(A && B) || (C && D)" end an alternative outside all parentheses. */
        if (!depth && str_has_prefix(rest, "||")) add_sites(p, router, &m);
        rest = text_after(rest, 1);
        if (c == '&' && depth) m.has_inner_and = true;
        if (c == '(') depth++;
        if (c == ')' && --depth == negated_depth) negated_depth = -1;
        if (c == '!' && negated_depth < 0) {
            guard_add(&router.service->guard, "the exception in its rule");
            negated_depth = depth;
        }
        if (c != '`' && c != '"') continue;

        struct str value = str_cut(&rest, c);
        if (negated_depth < 0) add_matcher(router.service, &m, matcher, value);
    }
    add_sites(p, router, &m);
}

/* ---------------- routers ---------------- */

/* The service whose labels define this one of Traefik, or NULL. `own` comes first. */
static struct service *find_target(const struct project *p, struct service *own, const char *prefix)
{
    const char *endings = ".server.port .server.scheme .passhostheader";
    if (find_label(own, prefix, endings)) return own;
    for (struct service *s = p->services; s; s = s->next)
        if (find_label(s, prefix, endings)) return s;
    return NULL;
}

/* A router that leads to no service, such as one to noop@internal, takes its requests from the other routers. */
static void read_dead_end(struct project *p, const struct item *rule, const struct item *list)
{
    struct service none = { 0 };
    struct site router = { .at = rule, .service = &none, .middlewares = item_new(ITEM_LIST) };
    if (list) read_middlewares(p, &router, list, &(int){ MAX_MIDDLEWARES });
    bool redirects_to_https = list && !none.guard && !router.middlewares->first && !strcasestr(rule->text.p, "path");
    if (redirects_to_https) return;

    struct site **end = &p->sites;
    while (*end) end = &(*end)->next;
    read_rule(p, router);
    for (const struct site *site = *end; site; site = site->next)
        barrier_add(p, rule, site->host, arena_strf(&client.arena, "the label %s", rule->name.p).p);
    *end = NULL;
}

/* Whether one of these middlewares, or of their chains, sends visitors to HTTPS. */
static bool redirects_scheme(const struct project *p, const struct item *list, int *budget)
{
    struct str rest = list ? list->text : STR("");
    for (struct str name; (name = next_word(&rest, ", ")).n && --*budget >= 0;) {
        const struct item *options = is_in_labels(&name) ? item_find(&p->middlewares, name) : NULL;
        if (!options && effect_of_name(name) == EFFECT_OF_EDGE && strcasestr(name.p, "redirect")) return true;
        if (item_find(options, STR("redirectscheme.scheme"))) return true;
        if (redirects_scheme(p, item_find(options, STR("chain.middlewares")), budget)) return true;
    }
    return false;
}

static bool has_tls(const struct service *s, const char *prefix)
{
    const struct item *tls = find_label(s, prefix, ".tls");
    return tls ? item_is_true(tls) : find_label(s, prefix, ".tls.certresolver .tls.options .main") != NULL;
}

/* Whether no request reaches this router over HTTPS. An entry point can have TLS for all of its routers. */
static bool is_plain(const struct service *owner, const char *prefix)
{
    if (has_tls(owner, prefix)) return false;
    const struct item *entry_points = find_label(owner, prefix, ".entrypoints");
    if (!entry_points) return has_tls(owner, "traefik.http.routers.");

    struct str rest = lower_case(entry_points->text);
    for (struct str name; (name = next_word(&rest, ", ")).n;)
        if (!matches_any(name, "*insecure* *unsecure*") && matches_any(name, "*secure* *https* *ssl* *tls* *443*"))
            return false;
    return true;
}

static bool has_other_router(const struct service *s, const struct item *rule)
{
    EACH_ITEM (label, s->labels)
        if (label != rule && matches_any(label->name, "traefik.http.routers.*.rule")) return true;
    return false;
}

static void read_router(struct project *p, struct service *owner, const struct item *rule)
{
    const char *prefix = arena_str(&client.arena, (struct str){ rule->name.p, rule->name.n - STR("rule").n }).p;
    const struct item *target = find_label(owner, prefix, ".service");
    const struct item *list = find_label(owner, prefix, ".middlewares");
    if (target && matches_any(target->text, "api@internal dashboard@internal ping@internal prometheus@internal")) {
        p->current = NULL;
        note_add(p, owner->from, "Traefik's own pages get no route: %s", rule->text.p);
        p->current = owner;
        return;
    }

    /* A router that only redirects to HTTPS forwards nothing, and the edge does its work. */
    if (is_plain(owner, prefix) && redirects_scheme(p, list, &(int){ MAX_MIDDLEWARES })) {
        if (!target && !has_other_router(owner, rule))
            note_add(p, rule, "%s gets no route: its only router redirects to HTTPS", owner->from->name.p);
        return;
    }

    struct service *s = owner;
    const char *services = "traefik.http.services.";
    if (target) {
        struct str name = target->text;
        bool is_known = is_in_labels(&name);
        services = arena_strf(&client.arena, "%s%s.", services, name.p).p;
        s = is_known ? find_target(p, owner, services) : NULL;

        /* Traefik names a service without labels after its container. */
        if (!s && is_known && str_has_prefix(name, owner->from->name.p)) s = owner;
    }
    if (!s) {
        if (!name_ends_in(target->text, "@internal"))
            note_action(p, rule, "add a route for %s: no labels define its service %s", rule->text.p, target->text.p);
        read_dead_end(p, rule, list);
        return;
    }

    /* The other labels of this router are the owner's. */
    if (s != owner && owner->guard) guard_add(&s->guard, "%s", owner->guard);
    const struct item *port = find_label(s, services, ".server.port");
    const struct item *scheme = find_label(s, services, ".server.scheme");
    if (scheme && !item_is(scheme, "http"))
        note_action(p, scheme, "let %s serve plain HTTP on the port of its route", s->from->name.p);

    struct site router = { .at = rule, .service = s, .middlewares = item_new(ITEM_LIST) };
    if (port) router.port = leading_port(port->text);
    if (list) read_middlewares(p, &router, list, &(int){ MAX_MIDDLEWARES });
    read_rule(p, router);
}

/* Traefik 1 has rules such as: Host:a,b;PathPrefix:/c */
static void read_frontend(struct project *p, struct service *s, const struct item *rule)
{
    struct matchers m = { .hosts.kind = ITEM_LIST, .paths.kind = ITEM_LIST };
    for (struct str rest = rule->text; rest.n;) {
        struct str values = str_cut(&rest, ';'), matcher = lower_case(str_trim(str_cut(&values, ':')));
        for (struct str value; (value = next_word(&values, ", ")).n;) add_matcher(s, &m, matcher, value);
    }

    int prefix_bytes = (int)(rule->name.n - STR("frontend.rule").n);
    const struct item *port = item_find(s->labels, arena_strf(&client.arena, "%.*sport", prefix_bytes, rule->name.p));
    add_sites(p, (struct site){ .at = rule, .service = s, .port = port ? leading_port(port->text) : 0 }, &m);
}

static void check_labels(struct service *s, const struct traefik *traefik)
{
    EACH_ITEM (label, s->labels) {
        if (!str_has_prefix(label->name, "traefik.")) continue;
        struct str name = text_after(label->name, strlen("traefik."));
        if (!matches_any(name, harmless_labels)) guard_add(&s->guard, "the label %s", label->name.p);
        if (matches_any(name, "http.routers.*.entrypoints *frontend.entrypoints"))
            check_entry_points(traefik, s, label);
    }
}

void read_traefik_labels(struct project *p, struct service *s, const struct traefik *traefik)
{
    const struct item *enable = item_find(s->labels, STR("traefik.enable"));
    if (enable && !item_is_true(enable)) return;
    if (!enable && traefik && traefik->requires_enable && find_label(s, "traefik.", ".rule .port"))
        guard_add(&s->guard, "exposedbydefault=false without the label traefik.enable");
    check_labels(s, traefik);

    EACH_ITEM (label, s->labels) {
        struct str name = label->name;
        if (!str_has_prefix(name, "traefik.") || p->status) continue;
        bool is_stream = str_has_prefix(name, "traefik.tcp.") || str_has_prefix(name, "traefik.udp.");
        if (is_stream && name_ends_in(name, ".server.port"))
            note_untranslated(p, label, "routes carry only HTTP; publish port %u in \"ports\"",
                              leading_port(label->text));
        else if (is_stream && name_ends_in(name, ".rule") && !find_label(s, "traefik.tcp.", ".server.port"))
            note_untranslated(p, label, "routes carry only HTTP; for %s, publish a port in \"ports\"", label->text.p);
        else if (str_has_prefix(name, "traefik.http.routers.") && name_ends_in(name, ".rule"))
            read_router(p, s, label);
        else if (name_ends_in(name, ".frontend.rule"))
            read_frontend(p, s, label);
    }

    /* Without a rule, Traefik derives a host from the container's name. */
    const struct item *port = find_label(s, "traefik.http.services.", ".server.port");
    if (!port || find_label(s, "traefik.http.routers.", ".rule")) return;
    if (find_label(s, "traefik.http.routers.", ".middlewares")) guard_add(&s->guard, "its middlewares");
    site_add(p, &p->sites, (struct site){ .at = port, .service = s, .port = leading_port(port->text) });
}

void collect_middlewares(struct project *p, const struct service *s)
{
    const struct str prefix = STR("traefik.http.middlewares.");
    EACH_ITEM (label, s->labels) {
        if (!str_has_prefix(label->name, prefix.p) || p->status) continue;
        struct item *option = item_copy(label);
        option->name = text_after(label->name, prefix.n);
        struct str name = next_word(&option->name, ".");
        (void)str_cut(&option->name, '.');
        item_append(item_field(&p->middlewares, name, ITEM_MAP), option);
        if (item_count(&p->middlewares) > LIMIT_COMPOSE_ENTRIES)
            project_error(p, label, "a project must have at most %d middlewares", LIMIT_COMPOSE_ENTRIES);
    }
}
