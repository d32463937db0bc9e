/* The host names of services. Docker gives a container many, and a job has one. So the job takes the name that all
 * callers use, or else a note says where to change the others. */
#include "admin/client/compose/ports.h"

#include <ctype.h>

enum { MAX_NAMES = 64, MAX_HOST_BYTES = 253 };

/* ---------------- the names that Docker resolves ---------------- */

static void add_name(struct project *p, struct service *s, struct str name)
{
    if (!name.n || item_find(s->names, name)) return;
    if (item_count(s->names) < MAX_NAMES)
        item_field(s->names, name, ITEM_NULL);
    else
        note_action(p, s->from, "let all services call %s by the name of its job: it has too many others to check",
                    s->from->name.p);
}

void collect_names(struct project *p, struct service *s)
{
    s->names = item_new(ITEM_MAP);
    item_field(s->names, s->from->name, ITEM_NULL);
    EACH_ITEM (field, s->from)
        if (is_listed(field->name, "container_name hostname")) add_name(p, s, field->text);

    EACH_ITEM (network, item_find(s->from, STR("networks"))) {
        EACH_ITEM (alias, item_find(network, STR("aliases"))) add_name(p, s, alias->text);
        const struct item *address = item_find(network, STR("ipv4_address"));
        if (address) add_name(p, s, address->text);
    }

    const struct item *host = item_find(s->from, STR("hostname")), *domain = item_find(s->from, STR("domainname"));
    if (host && domain && host->text.n && domain->text.n) add_name(p, s, strf("%s.%s", host->text.p, domain->text.p));

    for (const struct service *other = p->services; other; other = other->next) {
        EACH_ITEM (link, item_find(other->from, STR("links"))) {
            struct str alias = link->text;
            if (alias.n && str_eq(str_cut(&alias, ':'), s->from->name)) add_name(p, s, alias);
        }
    }

    /* DNS ignores the case of letters. */
    for (const struct item *name = s->names->first->next; name; name = name->next)
        add_name(p, s, lower_case(name->name));
}

/* The project's name comes from its directory, which may have had another name. So any prefix counts as one. */
static bool ends_in_part(struct str text, struct str part)
{
    if (text.n < part.n + 2 || !str_eq_nocase(text_after(text, text.n - part.n), part)) return false;
    return strchr("-_", text.p[text.n - part.n - 1]) != NULL;
}

static bool is_network(const struct project *p, struct str name)
{
    if (ends_in_part(name, STR("default"))) return true;
    EACH_ITEM (network, item_find(p->root, STR("networks"))) {
        if (str_eq_nocase(name, network->name) || ends_in_part(name, network->name)) return true;
        const struct item *own = item_find(network, STR("name"));
        if (!own) own = item_find(item_find(network, STR("external")), STR("name"));
        if (own && str_eq_nocase(name, own->text)) return true;
    }
    return false;
}

/* PROJECT-SERVICE-1, or PROJECT_SERVICE_1 with the first version of Compose. */
static bool is_container_of(const struct project *p, const struct service *s, struct str name)
{
    struct str stem = name;
    while (stem.n && isdigit((unsigned char)stem.p[stem.n - 1])) stem.n--;
    if (stem.n == name.n || !stem.n || !strchr("-_", stem.p[--stem.n])) return false;
    if (!ends_in_part(stem, s->from->name) || memchr(stem.p, '.', stem.n)) return false;

    /* shop-test-db-1 belongs to test-db rather than to db. */
    for (const struct service *other = p->services; other; other = other->next) {
        if (item_find(other->names, name)) return false;
        if (other->from->name.n > s->from->name.n && ends_in_part(stem, other->from->name)) return false;
    }
    return true;
}

static bool is_short_name(const struct project *p, const struct service *s, struct str name)
{
    EACH_ITEM (known, s->names)
        if (str_eq_nocase(known->name, name)) return true;
    return is_container_of(p, s, name);
}

/* Whether Docker resolved the name to this service. */
static bool service_has_name(const struct project *p, const struct service *s, struct str name)
{
    if (is_short_name(p, s, name)) return true;

    /* Swarm has tasks.SERVICE. */
    if (str_has_prefix(name, "tasks.") && str_eq(text_after(name, strlen("tasks.")), s->from->name)) return true;
    for (uint32_t i = 0; i < name.n; i++)
        if (name.p[i] == '.' && is_short_name(p, s, (struct str){ name.p, i }) &&
            is_network(p, text_after(name, i + 1)))
            return true;
    return false;
}

/* Adds the names that Docker derives from this one, as far as the text has them. */
static void collect_derived_names(struct project *p, struct service *s, struct str name, struct str text)
{
    const char *end = text.p + text.n;
    for (const char *at = text.p; (at = memmem(at, (size_t)(end - at), name.p, name.n));) {
        const char *start = at;
        while (start > text.p && is_host_character(start[-1])) start--;
        at += name.n;
        while (at < end && is_host_character(*at)) at++;

        struct str word = { start, (uint32_t)(at - start) };
        if (word.n > MAX_HOST_BYTES || item_find(s->names, word)) continue;
        if (service_has_name(p, s, word)) add_name(p, s, arena_str(&client.arena, word));
    }
}

/* ---------------- who calls them ---------------- */

/* How surely a text calls a host. "postgres" is also a user and a type of database. */
enum call { CALL_NONE, CALL_POSSIBLE, CALL_CERTAIN };

static enum call call_in(const struct item *mention, struct str host)
{
    enum call call = CALL_NONE;
    struct str rest = mention->text;
    for (const char *at; (at = find_host(rest, host));) {
        bool is_in_url = at > mention->text.p && strchr("/@", at[-1]);
        rest = text_after(rest, (size_t)(at - rest.p) + host.n);

        /* Skip the user in "user:password@host". */
        struct str ahead = rest, authority = str_cut(&ahead, '/');
        if (is_in_url && memchr(authority.p, '@', authority.n)) continue;

        if (rest.n > 1 && rest.p[0] == ':' && isdigit((unsigned char)rest.p[1])) return CALL_CERTAIN;
        if (is_in_url || name_ends_in(mention->name, "HOST HOSTS HOSTNAME SERVER ADDR ADDRESS")) return CALL_CERTAIN;
        call = CALL_POSSIBLE;
    }

    /* These variables name a kind of program, or something in it. */
    if (name_ends_in(mention->name, "TYPE DRIVER ENGINE CONNECTION ADAPTER DIALECT VENDOR CLIENT _NAME _DATABASE"))
        return CALL_NONE;
    return call;
}

/* A container resolves its own `hostname`, and its other mentions of itself are mostly the name of its program. */
static enum call call_by(const struct service *user, const struct item *mention, const struct service *s,
                         struct str host)
{
    enum call call = call_in(mention, host);
    if (user != s) return call;
    const struct item *own = item_find(s->from, STR("hostname"));
    return call == CALL_CERTAIN && !(own && str_eq(own->text, host)) ? CALL_CERTAIN : CALL_NONE;
}

/* A check that calls its own container by an alias would fail for ever. Only its addresses count as mentions. */
static void mention_check(struct service *s)
{
    const struct item *command = item_find(item_find(s->job, STR("health")), STR("command"));
    if (!command) return;

    struct str rest = command_line(command), previous = STR("");
    for (struct str word; (word = next_word(&rest, " \t\n\"'=")).n; previous = word) {
        if (is_listed(previous, "-h --host"))
            service_mention(s, word, "the health check")->name = STR("HOST");
        else if (strchr(word.p, ':'))
            service_mention(s, word, "the health check");
    }
}

static enum call surest_call(const struct service *user, const struct service *s, struct str host)
{
    enum call surest = CALL_NONE;
    EACH_ITEM (mention, user->mentions) {
        enum call call = call_by(user, mention, s, host);
        if (call > surest) surest = call;
    }
    return surest;
}

/* The alias of a link is often the default host of an image, which the file does not repeat. */
static bool has_link_as(const struct service *user, const struct service *s, struct str alias)
{
    const char *wanted = textf("%s:%.*s", s->from->name.p, STR_ARG(alias));
    EACH_ITEM (link, item_find(user->from, STR("links")))
        if (item_is(link, wanted)) return true;
    return false;
}

static bool is_called_only_as(const struct project *p, const struct service *s, struct str alias)
{
    bool is_called = false;
    for (const struct service *user = p->services; user; user = user->next) {
        if (surest_call(user, s, s->host) != CALL_NONE) return false;
        if (user == s) continue;

        /* The image of a service that depends on it, and names no host, may have the service's name built in. */
        bool calls = surest_call(user, s, alias) == CALL_CERTAIN || has_link_as(user, s, alias);
        if (!calls && service_depends_on(user, s)) return false;
        is_called |= calls;
    }
    return is_called;
}

/* ---------------- notes ---------------- */

/* Gives the job the ports and the place in the order that it needs once the user has changed the name. */
static void mention_new_name(struct service *user, struct str text, struct str name, struct str host)
{
    for (const char *at; (at = find_host(text, name));) {
        text = text_after(text, (size_t)(at - text.p) + name.n);
        uint16_t port = str_has_prefix(text, ":") ? leading_port(text_after(text, 1)) : 0;
        service_mention(user, port ? strf("%s:%u", host.p, port) : host, NULL);
    }
}

static void note_calls(struct project *p, struct service *user, const struct service *s, struct str name)
{
    p->current = user;
    bool is_noted = false;
    const struct item *last = user->mentions->last;
    for (const struct item *mention = user->mentions->first; mention;
         mention = mention == last ? NULL : mention->next) {
        enum call call = call_by(user, mention, s, name);
        if (call == CALL_NONE) continue;
        if (user != s) mention_new_name(user, mention->text, name, s->host);
        if (!mention->comment) continue;

        is_noted = true;
        note_action(p, user->from, "in %s of %s, replace the host name \"%s\" with \"%s\"%s: a job has one name",
                    mention->comment, user->from->name.p, name.p, s->job_name.p,
                    call == CALL_CERTAIN ? "" : " if it is one");
    }

    if (!is_noted && has_link_as(user, s, name))
        note_action(p, user->from, "if %s calls \"%s\" by default, let it call \"%s\": a job has one name",
                    user->from->name.p, name.p, s->job_name.p);
}

static void note_calls_of_left_out(struct project *p, const struct item *from, struct str name)
{
    for (const struct service *user = p->services; user; user = user->next) {
        EACH_ITEM (mention, user->mentions)
            if (mention->comment && call_in(mention, name) == CALL_CERTAIN)
                note_action(p, user->from, "in %s of %s, replace the host name \"%s\", since %s is left out",
                            mention->comment, user->from->name.p, name.p, from->name.p);
    }
}

/* Whether the name still leads to a job. If it is that of another service, only a link could change that. */
static bool leads_to_job(const struct project *p, const struct service *user, const struct service *s, struct str name)
{
    if (str_eq_nocase(name, s->job_name)) return true;
    for (const struct service *other = p->services; other; other = other->next)
        if (other != s && str_eq(other->from->name, name)) return !has_link_as(user, s, name);
    return false;
}

/* An image may call any of these names by default, and the file need not say so. */
static void note_lost_names(struct project *p, struct service *s)
{
    p->current = s;
    EACH_ITEM (network, item_find(s->from, STR("networks"))) {
        EACH_ITEM (alias, item_find(network, STR("aliases"))) {
            if (!alias->text.n || str_eq_nocase(alias->text, s->job_name)) continue;
            note_action(p, alias,
                        "the alias %s is dropped, since a job has one name; let whatever calls it, also by default, "
                        "call %s",
                        alias->text.p, s->job_name.p);
        }
    }

    /* Alone in its project, it has no callers. */
    if (p->services == s && !s->next) return;
    if (!str_eq(s->host, s->from->name))
        note_add(p, s->from, "the job is called %s, so the name %s is dropped", s->job_name.p, s->from->name.p);
    EACH_ITEM (field, s->from)
        if (is_listed(field->name, "container_name hostname") && !str_eq_nocase(field->text, s->job_name))
            note_add(p, field, "others can call the job only by its own name, and not by its %s", field->name.p);
}

/* Compose keeps services on different networks apart, and those on an internal one from the internet. */
static void note_networks(struct project *p)
{
    const struct item *networks = item_find(p->root, STR("networks"));
    bool separates = item_count(networks) > 1;
    EACH_ITEM (network, networks) separates |= item_is_true(item_find(network, STR("internal")));
    if (separates)
        note_untranslated(p, networks, "networks: the jobs of an environment can call each other, and the internet");
}

static void adopt_alias(struct project *p, struct service *s)
{
    for (const struct item *alias = s->names->first->next; alias; alias = alias->next)
        if (is_called_only_as(p, s, alias->name) && service_rename(p, s, alias->name)) return;
}

void settle_names(struct project *p)
{
    for (struct service *s = p->services; s; s = s->next) mention_check(s);

    for (struct service *s = p->services; s; s = s->next) {
        adopt_alias(p, s);
        s->last_written_name = s->names->last;
    }

    for (struct service *s = p->current = p->services; s; s = p->current = s->next) {
        for (const struct item *name = s->names->first; name != s->last_written_name->next; name = name->next)
            for (const struct service *user = p->services; user; user = user->next)
                EACH_ITEM (mention, user->mentions) collect_derived_names(p, s, name->name, mention->text);
    }

    for (const struct service *s = p->services; s; s = s->next) {
        for (const struct item *name = s->names->first; name; name = name->next)
            for (struct service *user = p->services; user; user = user->next)
                if (!leads_to_job(p, user, s, name->name)) note_calls(p, user, s, name->name);
    }

    for (p->current = p->services; p->current; p->current = p->current->next)
        EACH_ITEM (link, item_find(p->current->from, STR("external_links")))
            note_action(p, link, "external_links: no job has the name in \"%.*s\"; let %s call another host",
                        STR_ARG(link->text), p->current->from->name.p);

    for (struct service *s = p->services; s; s = s->next) note_lost_names(p, s);

    p->current = NULL;
    note_networks(p);
    EACH_ITEM (proxy, &p->left_out) {
        note_calls_of_left_out(p, proxy, proxy->name);
        EACH_ITEM (field, proxy)
            if (is_listed(field->name, "container_name hostname") && field->text.n && !str_eq(field->text, proxy->name))
                note_calls_of_left_out(p, proxy, field->text);
    }
}
