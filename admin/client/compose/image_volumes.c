/* The VOLUMEs of well-known images, and the anonymous volumes of a service. A job with `data` must name each: in a
 * mount if its files matter, and else in `data.scratch`. */
#include "admin/client/compose/mounts.h"
#include "core/base/limits.h"
#include "core/launch/sandbox.h"

#include <stdlib.h>

/* The lists are separated by spaces. The paths are those of the images' Dockerfiles, in any version that is in use. */
struct image_volumes {
    const char *images;
    const char *kept, *scratch;
};

static const struct image_volumes known_volumes[] = {
    { "mysql mysql-server mariadb", MYSQL_HOME, "" },
    { "percona percona-server", MYSQL_HOME, "/var/log/mysql" },
    { "mongo", "/data/db", "/data/configdb" },
    { "redis valkey keydb dragonfly minio gitea forgejo", "/data", "" },
    { "rabbitmq", "/var/lib/rabbitmq", "" },
    { "cassandra", "/var/lib/cassandra", "" },
    { "clickhouse clickhouse-server", "/var/lib/clickhouse", "" },
    { "couchdb", "/opt/couchdb/data", "" },
    { "influxdb", "/var/lib/influxdb2 /etc/influxdb2", "" },
    { "neo4j", "/data", "/logs" },
    { "yugabyte", "/mnt/disk0 /mnt/disk1", "" },
    { "solr", "/var/solr", "" },
    { "prometheus", "/prometheus", "" },
    { "zookeeper", "/data /datalog", "/logs" },
    { "cp-zookeeper", "/var/lib/zookeeper/data /var/lib/zookeeper/log", "/etc/zookeeper/secrets" },
    { "kafka", "/var/lib/kafka/data", "/etc/kafka/secrets /mnt/shared/config" },
    { "cp-kafka", "/var/lib/kafka/data", "/etc/kafka/secrets" },
    { "wordpress nextcloud matomo joomla", "/var/www/html", "" },
    { "ghost", "/var/lib/ghost/content", "" },
    { "redmine", "/usr/src/redmine/files", "" },
};

/* ---------------- what an image has ---------------- */

/* Empty if it has none. */
static struct str tag_of(struct str image)
{
    struct str tag = path_last_name(str_cut(&image, '@'));
    (void)str_cut(&tag, ':');
    return arena_str(&client.arena, tag.n ? tag : STR(""));
}

const char *postgres_volume_path(struct str image)
{
    enum { FIRST_VERSION_WITH_VOLUME_AT_HOME = 18 };

    /* The tags of extensions look like 2.17-pg16. One without a version is the newest. */
    const char *tag = tag_of(image).p, *marked = strstr(tag, "pg");
    long version = strtol(marked ? marked + strlen("pg") : tag, NULL, 10);
    return version && version < FIRST_VERSION_WITH_VOLUME_AT_HOME ? POSTGRES_HOME "/data" : POSTGRES_HOME;
}

static struct image_volumes volumes_of_postgres(const struct service *s, struct str image)
{
    const char *path = postgres_volume_path(image);
    struct image_volumes unused = { .kept = "", .scratch = path };
    if (!has_database_files(s, str_c(path))) return unused;

    /* If the database has a mount further down, nothing else in the VOLUME matters. */
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        if (m->fate != FATE_DROPPED && m->target.n > strlen(path) && has_database_files(s, m->target)) return unused;
    return (struct image_volumes){ .kept = path, .scratch = "" };
}

/* Its `kept` is NULL if the image is not known. */
static struct image_volumes volumes_of_image(const struct service *s, struct str image)
{
    if (!image.n || image_has_own_layout(image)) return (struct image_volumes){ 0 };
    if (image_is_listed(image, "postgres postgis pgvector pgvecto-rs pgautoupgrade timescaledb"))
        return volumes_of_postgres(s, image);

    const char *tag = tag_of(image).p;
    if (image_is_listed(image, "influxdb") && matches_any(str_c(tag), "1 1.*"))
        return (struct image_volumes){ .kept = "/var/lib/influxdb", .scratch = "" };
    if (image_is_listed(image, "influxdb") && tag[0] == '3') return (struct image_volumes){ 0 };
    if (image_is_listed(image, "gitea forgejo") && strstr(tag, "rootless"))
        return (struct image_volumes){ .kept = "/var/lib/gitea /etc/gitea", .scratch = "" };

    /* Only the config server of a sharded cluster uses MongoDB's second directory. */
    if (image_is_listed(image, "mongo") && strstr(command_line(item_find(s->from, STR("command"))).p, "--configsvr"))
        return (struct image_volumes){ .kept = "/data/db /data/configdb", .scratch = "" };

    for (size_t i = 0; i < sizeof(known_volumes) / sizeof(*known_volumes); i++)
        if (image_is_listed(image, known_volumes[i].images)) return known_volumes[i];
    return (struct image_volumes){ 0 };
}

static struct image_volumes volumes_of(const struct service *s)
{
    const struct item *image = item_find(s->from, STR("image"));
    struct image_volumes v = volumes_of_image(s, dockerfile_argument(s, "FROM"));
    if (!v.kept && image) v = volumes_of_image(s, image->text);
    if (!v.kept) return (struct image_volumes){ .kept = "", .scratch = "" };

    /* A client stores nothing where the server would. */
    if (service_is_database_client(s))
        return (struct image_volumes){ .kept = "", .scratch = textf("%s %s", v.kept, v.scratch) };
    return v;
}

/* ---------------- what the job has ---------------- */

/* Whether the job has a mount that takes the place of a VOLUME at this path. */
static bool is_mounted(const struct service *s, struct str path)
{
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++) {
        if (m->fate == FATE_AGENT_PATH && str_eq(m->target, path)) return true;
        if ((m->fate == FATE_DATA || m->fate == FATE_STORAGE) && path_lies_within(path, m->target)) return true;
    }
    EACH_ITEM (parameter, item_find(item_find(s->job, STR("docker")), STR("parameters")))
        if (str_eq(tmpfs_path(parameter), path)) return true;
    return false;
}

/* No file, and no other path of `data`, may lie within a mount of `data`. */
static bool can_be_mount(const struct service *s, const struct item *data, struct str path)
{
    EACH_ITEM (directory, data)
        if (paths_overlap(directory->text, path)) return false;
    EACH_ITEM (file, item_find(s->job, STR("files")))
        if (paths_overlap(item_find(file, STR("mount"))->text, path)) return false;
    return item_count(data) < LIMIT_TASK_DATA_MOUNTS;
}

/* The service's own mount at the path, or else a new anonymous one, as Docker makes it. */
static struct mount *mount_at(struct service *s, struct str path)
{
    for (struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++)
        if (m->kind == MOUNT_ANONYMOUS && str_eq(m->target, path)) return m;

    s->mounts = ARENA_EXTEND(&client.arena, s->mounts, s->n_mounts, 1);
    s->mounts[s->n_mounts] = (struct mount){ .at = s->from, .kind = MOUNT_ANONYMOUS, .target = path };
    return &s->mounts[s->n_mounts++];
}

static void add_scratch(struct item *scratch, struct str path)
{
    EACH_ITEM (known, scratch)
        if (str_eq(known->text, path)) return;
    item_add_element(scratch, ITEM_TEXT, path);
}

static void keep_volume(struct service *s, struct item *data, struct str path)
{
    /* A backend without `data` may be a cache. losses.c decides whether it gets a note. */
    if (is_mounted(s, path) || (!data->first && (service_is_backend(s) || s->is_batch))) return;

    struct mount *m = mount_at(s, path);
    if (!data->first) {
        m->why = "Docker kept the image's VOLUME there; mount \"data\" at it";
    } else if (can_be_mount(s, data, path)) {
        m->fate = FATE_DATA;
        item_set_text(data, unused_data_name(data, path_last_name(path)), path);
    } else {
        m->why = "of the image's VOLUME there, only the mounts within it are kept; to keep all, mount \"data\" at it";
    }
}

void name_image_volumes(struct service *s, struct item *data, struct item *scratch)
{
    struct image_volumes v = volumes_of(s);
    struct str rest = str_c(v.kept);
    for (struct str path; (path = next_word(&rest, " ")).n;) keep_volume(s, data, arena_str(&client.arena, path));
    if (!data->first) return;

    rest = str_c(v.scratch);
    for (struct str path; (path = next_word(&rest, " ")).n;)
        if (!is_mounted(s, path)) add_scratch(scratch, arena_str(&client.arena, path));

    /* The path of an anonymous volume is often a VOLUME of the image too. */
    for (const struct mount *m = s->mounts; m < s->mounts + s->n_mounts; m++) {
        if (m->kind != MOUNT_ANONYMOUS || m->fate != FATE_DROPPED || is_mounted(s, m->target)) continue;
        if (item_count(scratch) < LIMIT_TASK_DATA_MOUNTS && !mount_point_problem(m->target, MOUNT_OF_SANDBOX))
            add_scratch(scratch, m->target);
    }
}
