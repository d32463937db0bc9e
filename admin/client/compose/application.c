/* What the jobs need in order to run as one release. */
#include "admin/client/compose/routes.h"
#include "core/thrift/job_options.h"

/* ---------------- migrations ---------------- */

/* In "migrate && serve", only the last command counts. */
static bool ends_with_migration(const struct service *s)
{
    struct buf line = { 0 };
    EACH_ITEM (word, item_find(s->job, STR("entrypoint"))) buf_addf(&line, "%s ", word->text.p);
    EACH_ITEM (word, item_find(s->job, STR("args"))) buf_addf(&line, "%s ", word->text.p);

    struct str rest = str_trim(keep_text(&line)), last = STR("");
    for (struct str command; (command = next_word(&rest, "&;\n")).n;) last = command;
    for (struct str word; (word = next_word(&last, " ")).n;)
        if (is_listed(word, "migrate db:migrate db:prepare migration:run alembic")) return true;
    return false;
}

/* Many files let a migration run beside the services, and never say that it ends. */
static bool seems_to_be_migration(const struct service *s)
{
    const struct item *restart = restart_policy(s);
    if (restart && is_listed(restart->text, "always unless-stopped any")) return false;
    if (item_first(item_find(s->from, STR("ports"))) || item_first(item_find(s->job, STR("health")))) return false;
    if (item_find(s->job, STR("instances"))->kind != ITEM_NULL) return false;
    return has_word(s->job_name,
                    "migrate migration migrations migrator init setup seeder createbuckets create configurator") ||
           ends_with_migration(s);
}

void application_prepare(struct project *p)
{
    for (p->current = p->services; p->current; p->current = p->current->next) {
        struct service *s = p->current;
        if (s->is_batch || !seems_to_be_migration(s)) continue;
        s->is_batch = true;
        note_add(p, s->from, "each release waits for the end of %s; if it has none, remove \"service: false\"",
                 s->job_name.p);
    }

    for (p->current = p->services; p->current; p->current = p->current->next) check_single_run(p, p->current);
}

/* ---------------- the finished jobs ---------------- */

/* Compose restarts a client until its database listens. A release needs a check to wait for that, and to keep visitors
 * on the old version until the new one listens. */
static void add_check_of_port(struct service *s)
{
    if (s->is_batch || item_first(item_find(s->job, STR("health")))) return;
    const struct port *port = s->ports->v, *end = port + s->ports->n;
    while (port < end && !port->is_routed) port++;

    /* With several ports, the database may not listen on its usual one. */
    if (port == end && service_is_backend(s) && s->ports->n == 1 && s->ports->v->container == known_port(s))
        port = s->ports->v;
    if (port == end) return;

    struct item *health = item_field(s->job, STR("health"), ITEM_MAP);
    item_set_text(health, "port", port->name);
    job_set_duration(health, "grace", FIRST_START_SECS);
    item_set_text(health, "failures", STR("unlimited"));
}

/* A check through the socket would pass on the temporary server, and the release would go on too early. */
static void check_database_over_tcp(struct project *p, struct service *s)
{
    /* With several ports, it may not listen on each. With these settings, it may listen on none. */
    const char *words = command_line(item_find(s->job, STR("args"))).p;
    if (s->ports->n != 1 || strstr(words, "networking") || strstr(words, "listen_")) {
        translate_check_command(p, s, s->socket_check);
        note_add(p, s->socket_check,
                 "let this check connect to 127.0.0.1, or it may pass before the first start is over");
        return;
    }

    struct item *health = item_find(s->job, STR("health"));
    item_find(health, STR("command"))->name = STR("port");
    item_set_text(health, "port", s->ports->v->name)->comment =
        "in place of the project's check, which could pass before the first start is over";
}

/* A job with routes gets an extra instance during an update, and several instances are updated one by one. Compose
 * stops the old version first. Any program may rely on that, such as one that migrates its database at its start. */
static void keep_versions_apart(struct project *p, struct service *s)
{
    if (s->is_batch || s->starts_first) return;

    struct item *update = item_field(s->job, STR("update"), ITEM_MAP);
    const struct item *instances = item_find(s->job, STR("instances"));
    if (instances->is_bare) {
        struct item *batch = item_set_text(update, "batch", instances->text);
        batch->is_bare = true;
        batch->comment = "1 avoids the pause in a release, if two versions can run side by side";
    }
    if (!item_first(item_find(s->job, STR("routes"))) || item_first(item_find(s->job, STR("data")))) return;

    item_set_number(update, "surge", 0)->comment =
        "1 avoids the pause in a release, if two versions can run side by side";
    note_add(p, s->from, "as in Compose, the old version stops before the new one starts; see \"surge\"");
}

/* With `order: start-first`, the project itself runs two versions side by side. */
static void start_new_version_first(struct service *s)
{
    if (!s->starts_first || s->is_batch || item_first(item_find(s->job, STR("data")))) return;
    if (item_first(item_find(s->job, STR("routes"))))
        item_set_number(item_field(s->job, STR("update"), ITEM_MAP), "surge", 1);
}

static struct str image_of(const struct service *s)
{
    return item_find(item_find(s->job, STR("docker")), STR("image"))->text;
}

/* Compose never pulls an image that it has, and a new version of a database may convert its files. */
static void keep_image_of_database(const struct project *p, struct service *s)
{
    if (s->is_batch || !item_first(item_find(s->job, STR("data"))) || item_first(item_find(s->job, STR("routes"))))
        return;

    /* One name is one image, so the choice holds for every job that has it. */
    for (const struct service *other = p->services; other; other = other->next)
        if (other->is_built && str_eq(image_of(other), image_of(s))) return;
    if (!item_is(item_find(s->job, STR("pull")), "always")) item_set_text(s->job, "pull", STR(PULL_ONCE));
}

void application_finish(struct project *p)
{
    translate_routes(p);

    uint32_t n_jobs = 0;
    for (p->current = p->services; p->current && !p->status; p->current = p->current->next) {
        struct service *s = p->current;
        if (++n_jobs > LIMIT_RELEASE_JOBS)
            project_error(p, s->from, "an application must have at most %d jobs", LIMIT_RELEASE_JOBS);
        if (s->socket_check) check_database_over_tcp(p, s);
        add_check_of_port(s);
        keep_versions_apart(p, s);
        start_new_version_first(s);
        keep_image_of_database(p, s);
        translate_backup(p, s);
        note_closed_ports(p, s);
    }
    if (!p->status) escape_other_braces(p);
}
