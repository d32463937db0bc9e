/* What --application adds to the jobs, so that they run as one release. */
#include "admin/client/compose/sites.h"

#include "core/jobspec/bindings.h"

#include <ctype.h>

/* ---------------- names ---------------- */

/* Whether the text has the name where only a host can stand. "postgres" is also a user and a type of database. */
static bool is_address_with(const struct item *mention, struct str host)
{
    struct str rest = mention->text;
    for (const char *at; (at = find_host(rest, host));) {
        bool is_in_url = at > mention->text.p && strchr("/@", at[-1]);
        rest = text_after(rest, (size_t)(at - rest.p) + host.n);

        /* Skip the user in "user:password@host". */
        struct str ahead = rest, authority = str_cut(&ahead, '/');
        if (is_in_url && memchr(authority.p, '@', authority.n)) continue;

        if (rest.n > 1 && rest.p[0] == ':' && isdigit((unsigned char)rest.p[1])) return true;
        if (is_in_url || name_ends_in(mention->name, "HOST HOSTS HOSTNAME SERVER ADDR ADDRESS")) return true;
    }
    return false;
}

/* The first service other than `s` that connects to this host, or NULL. */
static const struct service *find_caller(const struct project *p, const struct service *s, struct str host)
{
    for (const struct service *other = p->services; other; other = other->next)
        EACH_ITEM (mention, other->mentions)
            if (other != s && is_address_with(mention, host)) return other;
    return NULL;
}

/* A job has one name. It takes the container's name or an alias if the others call it only by that. */
static void adopt_alias(struct project *p, struct service *s)
{
    bool is_settled = find_caller(p, s, s->host);
    for (const struct item *alias = s->names->first->next; alias; alias = alias->next) {
        const struct service *caller = find_caller(p, s, alias->name);

        /* The alias of a link is often the default host of an image, which the file does not repeat. */
        if (!caller && alias->kind != ITEM_TEXT) continue;
        if (!is_settled && service_rename(p, s, alias->name))
            is_settled = true;
        else
            note_action(p, caller ? caller->from : s->from,
                        "replace the host name \"%s\" with \"%s\": a job has one name", alias->name.p, s->job_name.p);
    }
}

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
    const struct item *restart = item_find(s->from, STR("restart"));
    if (restart && is_listed(restart->text, "always unless-stopped")) return false;
    if (item_first(item_find(s->from, STR("ports"))) || item_first(item_find(s->job, STR("health")))) return false;
    if (item_find(s->job, STR("instances"))->kind != ITEM_NULL) return false;
    return has_word(s->job_name, "migrate migration migrations migrator init setup seeder createbuckets") ||
           ends_with_migration(s);
}

void application_prepare(struct project *p)
{
    for (p->current = p->services; p->current; p->current = p->current->next) {
        struct service *s = p->current;
        adopt_alias(p, s);
        if (!s->is_batch && seems_to_be_migration(s)) {
            s->is_batch = true;
            note_add(p, s->from, "each release waits for the end of %s; if it has none, remove \"service: false\"",
                     s->job_name.p);
        }
        if (!s->is_batch) read_virtual_hosts(p, s);
    }

    EACH_ITEM (proxy, &p->left_out) {
        const struct service *caller = find_caller(p, NULL, proxy->name);
        if (caller)
            note_action(p, caller->from, "replace the host name \"%s\", since that service is left out", proxy->name.p);
    }
}

/* ---------------- the finished jobs ---------------- */

/* Compose restarts a client until its database listens. A release needs a check to wait for that, and to keep visitors
 * on the old version until the new one listens. */
static void add_check_of_port(const struct project *p, struct service *s)
{
    if (s->is_batch || item_first(item_find(s->job, STR("health")))) return;
    const struct port *port = s->ports->v, *end = port + s->ports->n;
    while (port < end && !port->is_routed) port++;

    /* With several ports, the database may not listen on its usual one. */
    if (port == end && service_is_backend(s) && s->ports->n == 1 && s->ports->v->container == known_port(p, s))
        port = s->ports->v;
    if (port == end) return;

    struct item *health = item_field(s->job, STR("health"), ITEM_MAP);
    item_set_text(health, "port", port->name);
    job_set_duration(health, "grace", FIRST_START_SECS);
    item_set_text(health, "failures", STR("unlimited"));
    job_set_watch(s);
}

/* A job with routes gets an extra instance during an update. Under Compose, two never had the same files open. */
static void avoid_second_writer(struct service *s)
{
    if (!item_first(item_find(s->job, STR("routes"))) || item_first(item_find(s->job, STR("data")))) return;
    if (item_find(s->job, STR("instances"))->kind != ITEM_NULL) return;
    EACH_ITEM (directory, item_find(s->job, STR("storage"))) {
        if (name_ends_in(directory->text, ":ro")) continue;
        item_set_number(item_field(s->job, STR("update"), ITEM_MAP), "surge", 0)->comment =
            "1 avoids the pause in a release, if two instances can share \"storage\"";
    }
}

/* In the file of an application, {{name}} needs a value, and {{{{ stands for the project's own braces. */
static void escape_braces(struct item *item)
{
    if (item->name.n) item->name = bindings_escape(item->name, &client.arena);
    if (item->text.n) item->text = bindings_escape(item->text, &client.arena);
    EACH_ITEM (child, item) escape_braces(child);
}

/* Gives Caddy the file that serves plain HTTP. With the original, it would redirect the edge to HTTPS for ever. */
static void replace_caddyfile(struct project *p, const struct service *s)
{
    EACH_ITEM (file, item_find(s->job, STR("files"))) {
        if (!item_is(item_find(file, STR("mount")), s->caddyfile->name.p) || item_find(file, STR("template"))) continue;
        item_field(file, STR("from"), ITEM_NULL);
        item_set_text(file, "text", s->caddyfile->text);
        note_add(p, s->from, "%s stays behind the route; its Caddyfile is now in the job file, for plain HTTP",
                 s->job_name.p);
        return;
    }
    note_action(p, s->from, "write http:// before each site of the Caddyfile: the edge has the certificates");
}

void application_finish(struct project *p)
{
    translate_routes(p);

    uint32_t n_jobs = 0;
    for (p->current = p->services; p->current && !p->status; p->current = p->current->next) {
        struct service *s = p->current;
        if (++n_jobs > LIMIT_RELEASE_JOBS)
            project_error(p, s->from, "an application must have at most %d jobs", LIMIT_RELEASE_JOBS);
        if (s->caddyfile) replace_caddyfile(p, s);
        add_check_of_port(p, s);
        avoid_second_writer(s);
        translate_backup(p, s);
        EACH_ITEM (field, s->job)
            if (!is_listed(field->name, "job routes")) escape_braces(field);
    }
}
