/* An entry of a service's `volumes`, however it was spelled. mounts.c gives each a fate, and losses.c reports what that
 * means for its data. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_MOUNTS_H
#define AURORA_ADMIN_CLIENT_COMPOSE_MOUNTS_H

#include "admin/client/compose/project.h"

enum mount_kind { MOUNT_NAMED, MOUNT_ANONYMOUS, MOUNT_PATH, MOUNT_TMPFS, MOUNT_UNKNOWN };

enum mount_fate {
    FATE_DROPPED, /* the job has nothing at its path */
    FATE_DATA,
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
    bool is_external;   /* a named volume that the project has not created as a plain directory */
    enum mount_fate fate;
    const char *why; /* for FATE_DROPPED, with an alternative */
};

/* source_code.c: whether a directory that is not empty is mounted over its copy in the service's image. */
bool is_source_code(const struct service *s, const struct mount *mount, bool has_only_small_text);

#endif
