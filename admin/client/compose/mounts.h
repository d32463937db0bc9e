/* An entry of a service's `volumes`, however it was spelled. mounts.c gives each a fate, and losses.c reports what that
 * means for its data. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_MOUNTS_H
#define AURORA_ADMIN_CLIENT_COMPOSE_MOUNTS_H

#include "admin/client/compose/project.h"

#define POSTGRES_HOME "/var/lib/postgresql"
#define MYSQL_HOME "/var/lib/mysql"
#define SHARING_ADVICE "let one job serve the files, or give each the same directory in \"storage\""

enum mount_kind { MOUNT_NAMED, MOUNT_ANONYMOUS, MOUNT_PATH, MOUNT_TMPFS, MOUNT_UNKNOWN };

enum mount_fate {
    FATE_DROPPED, /* the job has nothing at its path */
    FATE_DATA,
    FATE_STORAGE,
    FATE_FILES,
    FATE_AGENT_PATH,
    FATE_TMPFS,
};

struct mount {
    struct item *at;
    enum mount_kind kind;
    struct str source, target;
    bool is_read_only;

    struct str storage; /* a path that overlaps that of each mount with the same files; unset: it is private */
    struct str device;  /* the path of the host that a named volume stands for; unset: none */
    bool is_external;   /* a named volume that the project has not created as a plain directory */
    bool writes_data;   /* it is writable, and neither configuration, code nor a path of the agent */
    enum mount_fate fate;
    const char *why; /* for FATE_DROPPED, with an alternative */
};

/* mounts.c: a name that the map lacks, that is not in the list `reserved`, and that is valid for a directory. */
const char *unused_name(const struct item *map, struct str wanted, const char *reserved);
/* mounts.c: the same for `files` and `data.mounts`. */
const char *unused_data_name(const struct item *map, struct str wanted);
/* mounts.c: where an entry of `docker.parameters` mounts a tmpfs; empty if it does not. */
struct str tmpfs_path(const struct item *parameter);
/* mounts.c: counts them against LIMIT_COMPOSE_MOUNTS. */
void count_mounts(struct project *p, const struct service *s, uint32_t n);

struct database_volume {
    struct str path; /* unset: the service is no known database, and not RabbitMQ */
    bool is_exact;   /* a mount above the path is moved there */
};
/* backups.c: where the service's image keeps its files. */
struct database_volume database_volume_of(const struct service *s);
/* backups.c: whether it has the image of PostgreSQL or MySQL, but runs another program than the server. */
bool service_is_sql_client(const struct service *s);
/* The same for the images of all databases whose server the import can tell from a client. */
bool service_is_database_client(const struct service *s);
/* Whether a mount at `target` has the files of a database whose volume belongs at `path`. */
bool mount_has_database(struct str target, struct str path);
/* The same for the service's PostgreSQL or MySQL, once it has its variables. */
bool has_database_files(const struct service *s, struct str target);
/* Whether it is one of the images that share the name of an official one, but not its paths and settings. */
bool image_has_own_layout(struct str image);

/* image_volumes.c: the VOLUME of an image that is built on PostgreSQL's. */
const char *postgres_volume_path(struct str image);
/* Once the mounts have their fates, adds the paths that they leave unnamed: to the map `data`, or to the list
 * `scratch`. A job without `data` gets neither. */
void name_image_volumes(struct service *s, struct item *data, struct item *scratch);

enum redis_files {
    REDIS_FILES_UNKNOWN, /* also for a service that is no Redis */
    REDIS_SNAPSHOTS,
    REDIS_APPENDS, /* to a log */
};
/* redis.c: once the service has its mentions. */
enum redis_files redis_files_of(const struct service *s);

/* sharing.c: adds the mounts of `volumes_from`, once each service has its own. */
void inherit_mounts(struct project *p, struct service *s);
/* sharing.c: adds the mount to the job's `storage` if another service has it too. Returns whether it did. */
bool share_mount(struct project *p, struct service *s, struct mount *m);

/* source_code.c: whether a directory that is not empty is mounted over its copy in the service's image. */
bool is_source_code(const struct service *s, const struct mount *mount, bool has_only_small_text);
/* Whether the directory has no code, and is writable at a path such as /data. */
bool is_mounted_as_data(const struct mount *mount);

#endif
