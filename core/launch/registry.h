/* The login with which Mesos's Docker containerizer pulls an image. See README.md. */
#ifndef AURORA_CORE_LAUNCH_REGISTRY_H
#define AURORA_CORE_LAUNCH_REGISTRY_H

#include "core/base/arena.h"

/* The agent runs `docker pull` with the sandbox as its home. */
#define REGISTRY_LOGIN_DIRECTORY ".docker"
#define REGISTRY_LOGIN_FILE REGISTRY_LOGIN_DIRECTORY "/config.json"

/* A config.json with only the "auths" of the given one, whose other settings could make root start programs. Unset if
 * it is not JSON, or has no login there. */
struct str registry_logins(struct str config, struct arena *a);

#endif
