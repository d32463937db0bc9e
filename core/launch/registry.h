/* The login with which Mesos's Docker containerizer pulls an image. See README.md. */
#ifndef AURORA_CORE_LAUNCH_REGISTRY_H
#define AURORA_CORE_LAUNCH_REGISTRY_H

#include "core/base/arena.h"

/* The agent runs `docker pull` with the sandbox as its home. */
#define REGISTRY_LOGIN_DIRECTORY ".docker"
#define REGISTRY_LOGIN_FILE REGISTRY_LOGIN_DIRECTORY "/config.json"

/* What Docker's client takes a file of the sandbox for. */
enum docker_setting {
    DOCKER_IGNORES,
    DOCKER_CONFIG,     /* REGISTRY_LOGIN_FILE */
    DOCKER_OLD_LOGINS, /* .dockercfg, whose format has no other settings */
    DOCKER_PLUGIN,     /* a program */
    DOCKER_UNKNOWN,    /* the path leaves the sandbox, and could return to any place in it */
};
#define DOCKER_PLUGIN_RULE "must be outside \".docker/cli-plugins\", whose programs root could start"
/* For any spelling of a relative path. */
enum docker_setting docker_setting_at(struct str path);

/* A config.json with only the "auths" of the given one, whose other settings could make root start programs. Unset if
 * it is not JSON, or has no login there. */
struct str registry_logins(struct str config, struct arena *a);

#endif
