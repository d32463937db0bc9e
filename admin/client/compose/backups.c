/* `data.backup` for the jobs of an application, and the volumes that their databases need. */
#include "admin/client/compose/mounts.h"
#include "core/launch/sandbox.h"

#include <ctype.h>

/* ---------------- databases ---------------- */

/* The images of databases also run clients, such as a loop that makes dumps. */
static bool runs_client(const struct service *s)
{
    const struct item *program = item_find(s->from, STR("command"));
    if (!program) program = item_find(s->from, STR("entrypoint"));
    if (program && program->first) program = program->first;
    if (!program || !program->text.n) return false;

    struct str rest = program->text, word = next_word(&rest, " \n");
    return word.p[0] != '-' && !name_ends_in(word, "postgres mysqld mariadbd mongod docker-entrypoint.sh");
}

bool service_is_sql_client(const struct service *s)
{
    return service_has_image(s, "postgres mysql mariadb") && runs_client(s);
}

bool service_is_database_client(const struct service *s)
{
    return (service_has_image(s, "postgis pgvector timescaledb mongo") && runs_client(s)) || service_is_sql_client(s);
}

bool image_has_own_layout(struct str image)
{
    const char *text = arena_str(&client.arena, image).p;
    return strstr(text, "bitnami") || strstr(text, "linuxserver/");
}

/* The preset of `dump` for the service, or NULL. */
static const char *database_kind(const struct service *s)
{
    if (runs_client(s)) return NULL;
    if (service_has_image(s, "postgres postgresql postgis pgvector pgvecto-rs pgautoupgrade timescaledb"))
        return "postgres";
    if (service_has_image(s, "mysql mysql-server mariadb percona percona-server")) return "mysql";

    struct str base = dockerfile_argument(s, "FROM");
    if (image_is_listed(base, "postgres postgis pgvector")) return "postgres";
    return image_is_listed(base, "mysql mariadb") ? "mysql" : NULL;
}

static bool lacks_root_password(const struct service *s)
{
    return service_variable(s, "MYSQL_RANDOM_ROOT_PASSWORD").n ||
           service_variable(s, "MARIADB_RANDOM_ROOT_PASSWORD").n || service_variable(s, "MARIADB_ROOT_PASSWORD_HASH").n;
}

/* Why the preset cannot copy or restore this database, or NULL. */
static const char *dump_obstacle(const struct service *s)
{
    const char *image = item_find(item_find(s->job, STR("docker")), STR("image"))->text.p;
    if (image_has_own_layout(str_c(image)) || strstr(image, "supabase/"))
        return "its image differs from the official one";
    if (service_has_image(s, "timescaledb")) return "TimescaleDB needs further steps to load one";

    /* Without the password of root, the preset copies the databases of this user. */
    if (service_variable(s, "MYSQL_USER").n || service_variable(s, "MARIADB_USER").n) return NULL;
    if (lacks_root_password(s)) return "the job does not know the password of root";
    return NULL;
}

/* Unset if the service runs a client, or keeps its queues elsewhere. */
static struct str rabbitmq_volume_path(const struct service *s)
{
    const struct item *command = item_find(s->from, STR("command")), *image = item_find(s->from, STR("image"));
    if (command && runs_client(s) && !strstr(command_line(command).p, "rabbitmq-server")) return (struct str){ 0 };
    EACH_ITEM (variable, item_find(s->from, STR("environment")))
        if (str_has_prefix(variable->name, "RABBITMQ_MNESIA_")) return (struct str){ 0 };

    if (image && image->text.p && strstr(image->text.p, "bitnami")) return (struct str){ 0 };
    return STR("/var/lib/rabbitmq");
}

static bool has_pgdata(const struct service *s)
{
    return item_find(item_find(s->from, STR("environment")), STR("PGDATA")) != NULL;
}

/* Earlier imports have mounted these official images exactly at their VOLUME. With a mount further up, the same project
 * would no longer find the files that it has there. */
static struct str official_volume_path(const struct service *s, struct str image)
{
    struct str rest = image;
    if (str_has_prefix(rest, "docker.io/")) (void)str_cut(&rest, '/');
    if (str_has_prefix(rest, "library/")) (void)str_cut(&rest, '/');
    struct str name = str_cut(&rest, ':');
    if (is_listed(name, "mysql mariadb")) return STR(MYSQL_HOME);
    if (!is_listed(name, "postgres postgis/postgis") || has_pgdata(s)) return (struct str){ 0 };
    return str_c(postgres_volume_path(image));
}

/* Any version's VOLUME is at or below these paths, and so lies on a mount there. */
static struct str variant_volume_path(const struct service *s, struct str image)
{
    if (image_has_own_layout(image) || has_pgdata(s)) return (struct str){ 0 };
    if (service_has_image(s, "postgres postgis pgvector timescaledb")) return STR(POSTGRES_HOME);
    if (service_has_image(s, "timescaledb-ha")) return STR("/home/postgres/pgdata");
    if (service_has_image(s, "mysql mariadb")) return STR(MYSQL_HOME);
    return service_has_image(s, "mongo") ? STR("/data/db") : (struct str){ 0 };
}

struct database_volume database_volume_of(const struct service *s)
{
    if (service_is_rabbitmq(s)) return (struct database_volume){ rabbitmq_volume_path(s), true };

    const struct item *image = item_find(s->from, STR("image"));
    if (!image || !image->text.p || runs_client(s)) return (struct database_volume){ 0 };
    struct str exact = official_volume_path(s, image->text);
    if (exact.p) return (struct database_volume){ exact, true };
    return (struct database_volume){ variant_volume_path(s, image->text), false };
}

bool mount_has_database(struct str target, struct str path)
{
    if (!str_eq(path, STR(POSTGRES_HOME)) || target.n <= path.n) return paths_overlap(target, path);

    /* PostgreSQL uses only `data`, or a directory named after its version. Other mounts there have backups or keys. */
    if (!str_has_prefix(target, POSTGRES_HOME "/")) return false;
    return paths_overlap(target, STR(POSTGRES_HOME "/data")) || isdigit((unsigned char)target.p[path.n + 1]);
}

bool has_database_files(const struct service *s, struct str target)
{
    struct str own = service_variable(s, "PGDATA");
    if (own.n) return paths_overlap(target, own);
    return mount_has_database(target, STR(POSTGRES_HOME)) || paths_overlap(target, STR(MYSQL_HOME));
}

/* ---------------- the field ---------------- */

/* Such as file:/data/app.db?mode=rwc */
static bool names_database_file(struct str value)
{
    struct str path = str_cut(&value, '?');
    return (str_has_prefix(path, "file:") || memchr(path.p, '/', path.n)) && name_ends_in(path, ".db .db3 .duckdb");
}

static bool has_sqlite(const struct service *s)
{
    EACH_ITEM (variable, s->variables)
        if (variable->text.p && strcasestr(variable->text.p, "sqlite")) return true;
    return service_has_image(s, "grafana");
}

static bool has_embedded_database(const struct service *s)
{
    EACH_ITEM (variable, s->variables)
        if (variable->text.p && names_database_file(variable->text)) return true;
    return service_has_image(s, "meilisearch");
}

static bool uses_database(const struct project *p, const struct service *s)
{
    for (const struct service *other = p->services; other; other = other->next) {
        /* A program may use these beside a database in its own files. */
        if (service_has_image(other, "minio elasticsearch opensearch influxdb clickhouse clickhouse-server")) continue;
        if ((service_is_database(other) || database_kind(other)) && service_uses(s, other)) return true;
    }
    return false;
}

static bool can_copy_while_running(const struct project *p, const struct service *s)
{
    if (service_has_image(s, "caddy nginx")) return true;

    /* Redis replaces its snapshot in one step. */
    if (redis_files_of(s) == REDIS_SNAPSHOTS) return true;
    if (service_is_backend(s) && !runs_client(s)) return false;
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        if (has_database_files(s, m->target) && (!runs_client(s) || m->fate == FATE_DATA)) return false;

    /* A backup copies SQLite's files through SQLite. */
    if (has_sqlite(s)) return true;

    /* A program with a database server keeps only files, such as uploads. Any other may have a database of its own. */
    return uses_database(p, s) && !has_embedded_database(s);
}

static bool add_dump(struct project *p, const struct service *s, struct item *backup)
{
    const char *kind = database_kind(s);
    if (!kind) return false;
    if (dump_obstacle(s)) {
        note_add(p, s->from, "the database gets no dump, because %s; to avoid the nightly stop, write one in \"dump\"",
                 dump_obstacle(s));
        item_set_text(backup, "while", STR("stopped"));
        return true;
    }

    item_set_text(backup, "dump", str_c(kind));
    if (lacks_root_password(s))
        note_add(p, s->from, "a dump omits the accounts, and the databases of other users; give root a known password");
    return true;
}

static void note_other_mounts(struct project *p, const struct service *s)
{
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++) {
        if (m->is_read_only) continue;
        if (m->fate == FATE_AGENT_PATH) note_add(p, m->at, "%s gets no backup: it is the agent's", m->source.p);
        if (m->fate != FATE_STORAGE || s->is_batch) continue;

        if (database_kind(s) && has_database_files(s, m->target))
            note_action(p, m->at, "remove %s from the other services: a shared database gets no safe backup",
                        m->source.p);
    }
}

static void check_pgdata(struct project *p, const struct service *s)
{
    if (!database_kind(s) || !service_variable(s, "PGDATA").n) return;
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        if (m->fate != FATE_DROPPED && has_database_files(s, m->target)) return;
    note_action(p, s->from, "mount \"data\" at PGDATA, or each restart loses the database");
}

void translate_backup(struct project *p, struct service *s)
{
    note_other_mounts(p, s);
    check_pgdata(p, s);
    struct item *data = item_find(s->job, STR("data"));
    if (!item_first(data)) return;
    if (s->is_batch) {
        item_set_boolean(data, "backup", true);
        return;
    }

    struct item *backup = item_field(data, STR("backup"), ITEM_MAP);
    item_set_text(backup, "cron", STR("0 3 * * *"));
    if (add_dump(p, s, backup)) return;

    if (can_copy_while_running(p, s)) {
        /* Copy files after the dumps, so that every file that a saved row names is saved too. */
        item_set_text(backup, "cron", STR("30 3 * * *"));
        item_set_text(backup, "while", STR("running"));
        return;
    }
    item_set_text(backup, "while", STR("stopped"));
    if (!service_is_backend(s))
        backup->comment = "\"running\" avoids the stop, but can corrupt any database but SQLite";
}
