/* Reads the sites in the labels of Traefik 1 to 3. */
#include "admin/client/compose/sites.h"

enum { MAX_MIDDLEWARES = 64 }; /* of a router, with those of its chains, which may form a cycle */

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
    struct str type = str_cut(&option, '.');
    if (is_listed(type, "redirectscheme compress buffering retry chain")) return EFFECT_OF_EDGE;
    if (is_listed(type, "headers ratelimit inflightreq errors redirectregex circuitbreaker")) return EFFECT_MINOR;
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

static void read_middleware(struct project *p, struct site *router, struct str name, int *budget)
{
    const struct item *options = item_find(&p->middlewares, name),
                      *chain = item_find(options, STR("chain.middlewares"));
    if (chain) read_middlewares(p, router, chain, budget);

    enum middleware_effect effect = options ? EFFECT_OF_EDGE : effect_of_name(name);
    EACH_ITEM (option, options)
        if (effect_of_option(option->name) > effect) effect = effect_of_option(option->name);

    if (effect == EFFECT_MINOR)
        note_untranslated(p, router->at, "the middleware %s: routes have none; let the program do its work", name.p);
    if (effect == EFFECT_NEEDED) item_add_element(router->middlewares, ITEM_TEXT, name);
    if (effect == EFFECT_GUARD) router->service->guard = arena_strf(&client.arena, "the middleware %s", name.p).p;
}

static void read_middlewares(struct project *p, struct site *router, const struct item *list, int *budget)
{
    struct str rest = list->text;
    for (struct str word; (word = next_word(&rest, ", ")).n;) {
        if (--*budget < 0) {
            project_error(p, list, "a router must have at most %d middlewares", MAX_MIDDLEWARES);
            return;
        }
        read_middleware(p, router, lower_case(str_cut(&word, '@')), budget);
    }
}

/* ---------------- rules ---------------- */

/* The hosts and paths of one alternative of a rule. */
struct matchers {
    struct item hosts, paths; /* lists; the name of a path is its matcher */
};

static void add_sites(struct project *p, struct site router, struct matchers *m)
{
    if (!m->hosts.first) item_add_element(&m->hosts, ITEM_TEXT, STR(""));
    if (!m->paths.first) item_add_element(&m->paths, ITEM_TEXT, STR("/"));
    EACH_ITEM (host, &m->hosts) {
        for (const struct item *path = m->paths.first; path && !p->status; path = path->next) {
            router.host = host->text;
            router.path = path->text;
            router.is_exact_path = str_eq(path->name, STR("path"));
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
        s->guard = arena_strf(&client.arena, "the condition \"%s\" of its rule", matcher.p).p;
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
        if (c == '(') depth++;
        if (c == ')' && --depth == negated_depth) negated_depth = -1;
        if (c == '!' && negated_depth < 0) {
            router.service->guard = "the exception in its rule";
            negated_depth = depth;
        }
        if (c != '`' && c != '"') continue;

        struct str value = str_cut(&rest, c);
        if (negated_depth < 0) add_matcher(router.service, &m, matcher, value);
    }
    add_sites(p, router, &m);
}

/* ---------------- routers ---------------- */

static void read_router(struct project *p, struct service *s, const struct item *rule)
{
    const char *prefix = arena_str(&client.arena, (struct str){ rule->name.p, rule->name.n - STR("rule").n }).p;
    const struct item *target = find_label(s, prefix, ".service"), *list = find_label(s, prefix, ".middlewares");
    if (target && name_ends_in(target->text, "@internal")) return;

    const char *services = "traefik.http.services.";
    if (target) {
        struct str name = target->text;
        services = arena_strf(&client.arena, "%s%s.", services, lower_case(str_cut(&name, '@')).p).p;
    }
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

void read_traefik_labels(struct project *p, struct service *s)
{
    const struct item *enable = item_find(s->labels, STR("traefik.enable"));
    if (enable && !item_is_true(enable)) return;

    EACH_ITEM (label, s->labels) {
        struct str name = label->name;
        if (!str_has_prefix(name, "traefik.") || p->status) continue;
        bool is_stream = str_has_prefix(name, "traefik.tcp.") || str_has_prefix(name, "traefik.udp.");
        if (is_stream && name_ends_in(name, ".server.port"))
            note_untranslated(p, label, "routes carry only HTTP; publish port %u in \"ports\"",
                              leading_port(label->text));
        else if (str_has_prefix(name, "traefik.http.routers.") && name_ends_in(name, ".rule"))
            read_router(p, s, label);
        else if (name_ends_in(name, ".frontend.rule"))
            read_frontend(p, s, label);
        else if (strstr(name.p, ".frontend.auth.") || strstr(name.p, ".frontend.whitelist"))
            s->guard = name.p;
    }

    /* Without a rule, Traefik derives a host from the container's name. */
    const struct item *port = find_label(s, "traefik.http.services.", ".server.port");
    if (!port || find_label(s, "traefik.http.routers.", ".rule")) return;
    if (find_label(s, "traefik.http.routers.", ".middlewares")) s->guard = "a middleware";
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
