/* Which services become jobs, under which names and in which order. */
#include "admin/client/compose/routes.h"

#include <assert.h>
#include <ctype.h>
#include <strings.h>

enum { MAX_LABEL_BYTES = 63 }; /* of a name in DNS */

/* The fields of a job, in the order in which people read them. */
static const char field_order[] =
    "job docker pull entrypoint args env env_file secrets ports routes data storage files volumes "
    "instances cpus ram limits health service retries stop stop_signal update metadata";

struct services {
    struct service *v;
    uint32_t n;
};

/* ---------------- what services say of each other ---------------- */

struct item *service_mention(struct service *s, struct str text, const char *place)
{
    assert(text.p);
    struct item *mention = item_add_element(s->mentions, ITEM_TEXT, text);
    mention->comment = place;
    return mention;
}

bool is_host_character(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_' || c == '.';
}

const char *find_host(struct str text, struct str host)
{
    const char *end = text.p + text.n;
    for (const char *at = text.p; host.n && (at = memmem(at, (size_t)(end - at), host.p, host.n)); at++) {
        struct str before = { text.p, (uint32_t)(at - text.p) }, rest = { at + host.n, (uint32_t)(end - at) - host.n };
        if (before.n && is_host_character(at[-1])) continue;
        if (rest.n && is_host_character(rest.p[0])) continue;

        /* The scheme of a URL and the name of a directory are no hosts. */
        bool follows_slash = before.n && at[-1] == '/', follows_two = follows_slash && before.n > 1 && at[-2] == '/';
        if (str_has_prefix(rest, "://") || (follows_slash && !follows_two)) continue;
        return at;
    }
    return NULL;
}

bool service_mentions_host(const struct service *s, struct str host)
{
    EACH_ITEM (mention, s->mentions)
        if (find_host(mention->text, host)) return true;
    return false;
}

/* Of an entry of `links`: "service" or "service:alias". */
static struct str linked_service(const struct item *link)
{
    struct str rest = link->text;
    return rest.p ? str_cut(&rest, ':') : rest;
}

bool service_depends_on(const struct service *user, const struct service *used)
{
    if (item_find(item_find(user->from, STR("depends_on")), used->from->name)) return true;
    EACH_ITEM (link, item_find(user->from, STR("links")))
        if (str_eq(linked_service(link), used->from->name)) return true;
    return false;
}

bool service_uses(const struct service *user, const struct service *used)
{
    return user != used && (service_depends_on(user, used) || service_mentions_host(user, used->host));
}

bool service_has_image(const struct service *s, const char *names)
{
    const struct item *image = item_find(s->from, STR("image"));
    return image && image->text.p && image_is_listed(image->text, names);
}

bool image_is_listed(struct str image, const char *names)
{
    struct str name = path_last_name(str_cut(&image, '@'));
    return is_listed(str_cut(&name, ':'), names);
}

bool service_is_database(const struct service *s)
{
    return service_has_image(s,
                             "postgres postgresql postgis timescaledb pgvector mysql mariadb percona mongo mongodb "
                             "elasticsearch opensearch cassandra couchdb influxdb neo4j clickhouse clickhouse-server "
                             "yugabyte cockroach azure-sql-edge minio pgvecto-rs pgautoupgrade timescaledb-ha "
                             "mysql-server percona-server");
}

bool service_is_backend(const struct service *s)
{
    return service_is_database(s) || service_has_image(s, "redis valkey keydb memcached rabbitmq nats");
}

bool service_is_rabbitmq(const struct service *s)
{
    return service_has_image(s, "rabbitmq") || image_is_listed(dockerfile_argument(s, "FROM"), "rabbitmq");
}

struct str service_variable(const struct service *s, const char *name)
{
    const struct item *variable = item_find(s->variables, str_c(name));
    return variable ? variable->text : (struct str){ 0 };
}

bool service_is_mentioned(const struct project *p, const struct service *s)
{
    for (const struct service *other = p->services; other; other = other->next)
        if (other != s && service_mentions_host(other, s->host)) return true;
    return false;
}

/* ---------------- names ---------------- */

/* A name that is the same in DNS. */
static struct str job_name_of(struct str service)
{
    if (service.n > MAX_LABEL_BYTES) service.n = MAX_LABEL_BYTES;
    struct str name = lower_case(service);
    for (char *c = (char *)name.p; c < name.p + name.n; c++)
        if (!isalnum((unsigned char)*c) && *c != '_') *c = '-';
    return name;
}

static void name_job(struct project *p, struct service *s)
{
    s->job_name = job_name_of(s->from->name);
    if (!s->job_name.n) project_error(p, s->from, "a service must have a name");
    if (strcasecmp(s->job_name.p, s->from->name.p) != 0)
        note_add(p, s->from, "service \"%s\" is the job and the host \"%s\"; change the name where others use it",
                 s->from->name.p, s->job_name.p);

    for (const struct service *other = p->services; other != s; other = other->next)
        if (str_eq(other->job_name, s->job_name))
            project_error(p, s->from, "services \"%s\" and \"%s\" would both be the job \"%s\"; rename one",
                          other->from->name.p, s->from->name.p, s->job_name.p);
}

bool service_rename(struct project *p, struct service *s, struct str name)
{
    struct str job_name = job_name_of(name);
    if (strcasecmp(job_name.p, name.p) != 0) return false;
    for (const struct service *other = p->services; other; other = other->next)
        if (other != s && str_eq(other->job_name, job_name)) return false;

    s->host = name;
    s->job_name = job_name;
    item_set_text(s->job, "job", strf("%s/%s", p->key.p, job_name.p))->comment =
        "the name by which the other services call it";
    return true;
}

/* ---------------- the order ---------------- */

static bool is_enabled(struct project *p, struct item *service)
{
    struct item *profiles = expect(p, item_take(service, "profiles"), ITEM_LIST);
    struct str active = variable_at(p->root, STR("COMPOSE_PROFILES"));
    EACH_ITEM (profile, profiles) {
        for (struct str rest = active; rest.n;) {
            struct str name = str_trim(str_cut(&rest, ','));
            if (str_eq(name, STR("*")) || str_eq(name, text_of(p, profile))) return true;
        }
    }
    return !item_first(profiles);
}

static void place(struct project *p, struct services all, struct service *s);

static void place_dependency(struct project *p, struct services all, const struct item *at, struct str name)
{
    bool is_optional = item_is(item_find(at, STR("required")), "false");
    for (struct service *s = all.v; s < all.v + all.n; s++) {
        if (!str_eq(s->from->name, name)) continue;
        if (s->order == ORDER_VISITING)
            project_error(p, at, "the dependencies of \"%s\" form a cycle", s->from->name.p);
        if (item_is(item_take(at, "condition"), "service_completed_successfully")) s->is_batch = true;
        if (!is_optional || is_enabled(p, s->from)) place(p, all, s);
        return;
    }
    if (!is_optional) project_error(p, at, "there is no service \"%.*s\"", STR_ARG(name));
}

/* Appends the service to p->services, after those that it depends on. */
static void place(struct project *p, struct services all, struct service *s)
{
    if (s->order != ORDER_NOT_YET) return;
    s->order = ORDER_VISITING;
    EACH_ITEM (dependency, item_take(s->from, "depends_on")) place_dependency(p, all, dependency, dependency->name);
    EACH_ITEM (link, expect(p, item_find(s->from, STR("links")), ITEM_LIST))
        place_dependency(p, all, link, linked_service(link));
    s->order = ORDER_PLACED;

    struct service **end = &p->services;
    while (*end) end = &(*end)->next;
    *end = s;
}

static void choose_services(struct project *p)
{
    struct item *services = item_take(p->root, "services");
    struct services all = { ARENA_ARRAY(&client.arena, struct service, item_count(services)), 0 };
    EACH_ITEM (service, services) all.v[all.n++].from = service;

    for (struct service *s = all.v; s < all.v + all.n; s++)
        if (is_enabled(p, s->from)) place(p, all, s);

    for (const struct service *s = all.v; s < all.v + all.n; s++) {
        if (s->order == ORDER_PLACED) continue;
        const struct item *profiles = item_take(s->from, "profiles");
        note_untranslated(p, profiles, "service \"%s\" has a profile; import it with COMPOSE_PROFILES=%s",
                          s->from->name.p, text_of(p, profiles->first).p);
    }
    if (!p->services) project_error(p, services, "every service has a profile; name some in COMPOSE_PROFILES");
}

/* ---------------- the jobs ---------------- */

static void translate_alone(struct project *p, struct service *s)
{
    s->job = item_new(ITEM_MAP);
    s->mentions = item_new(ITEM_LIST);
    s->variables = item_new(ITEM_MAP);
    s->host = s->from->name;
    for (struct str rest = str_c(field_order); rest.n;)
        item_field(s->job, arena_str(&client.arena, str_cut(&rest, ' ')), ITEM_NULL);

    name_job(p, s);
    item_set_text(s->job, "job", strf("%s/%s", p->key.p, s->job_name.p));
    translate_settings(p, s);
    translate_variables(p, s);
    translate_commands(p, s);
    mention_split_addresses(s);
    translate_mounts(p, s);
}

/* A definition that no job uses has no effect in Compose either, or only on a build. */
static void skip_unused(const struct item *definitions)
{
    EACH_ITEM (definition, definitions)
        if (!definition->is_read) item_skip(definition);
}

void project_translate(struct project *p)
{
    choose_services(p);
    for (struct service *s = p->services; s; s = s->next) collect_names(p, s);
    if (!p->status) leave_out_docker_clients(p);

    read_mounts(p);
    for (p->current = p->services; p->current && !p->status; p->current = p->current->next)
        translate_alone(p, p->current);
    if (!p->status) settle_names(p);
    if (!p->status) application_prepare(p);
    if (!p->status) order_by_use(p);

    for (p->current = p->services; p->current && !p->status; p->current = p->current->next) {
        translate_lifecycle(p, p->current);
        read_ports(p, p->current);
        note_losses(p, p->current);
        note_local_addresses(p, p->current);
        notes_add_unread(p, p->current->from, STR(""));
    }
    if (!p->status) application_finish(p);

    p->current = NULL;
    item_skip(item_take(p->root, "services"));
    skip_unused(item_take(p->root, "volumes"));
    skip_unused(item_take(p->root, "secrets"));
    skip_unused(item_take(p->root, "configs"));
    notes_add_unread(p, p->root, STR(""));
}
