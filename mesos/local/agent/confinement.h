/* Who a task is on a trial (--private), where every local user can submit jobs and none may become root.
 *
 * The user of a Docker image may be root, and can then leave a setuid program in each directory that it writes. So it
 * gets only directories that are *sealed*: no other user of the host has a path to them, or ever had one, since an
 * open descriptor outlasts a change of permissions. A task that needs another directory runs as an unprivileged
 * account. docs/security.md says what this does not prevent. */
#ifndef AURORA_MESOS_LOCAL_CONFINEMENT_H
#define AURORA_MESOS_LOCAL_CONFINEMENT_H

#include "mesos/local/agent/runner.h"

struct confinement {
    const char *owner;     /* of the sandbox; NULL: the user of mesos-local */
    char role[256];        /* storage for `owner` */
    bool keeps_image_user; /* a Docker task, all of whose directories are sealed */
    bool seals_volumes;    /* a new volume is sealed, and a sealed one stays so */
    bool is_isolated;      /* a job's task on a server: it sees only its own processes, and its volume is a mount */
};

/* Also without --private. False, with a message in `why`, if the task must not run. */
bool confinement_choose(const struct runner_config *config, const struct task *t, const Mesos__TaskInfo *info,
                        struct confinement *ret, struct buf *why);
/* False, with a message in `why`, if a task that runs as this role would not start. */
bool confinement_allows_role(const struct runner_config *config, const char *role, struct buf *why);
/* The subject of a sentence about what a task may not do. */
const char *confinement_subject(const struct runner_config *config);
/* Whether root in a container learns and changes nothing through this mount of a host path, which has no links. */
bool confinement_allows_mount(const char *path, bool is_read_only);

#endif
