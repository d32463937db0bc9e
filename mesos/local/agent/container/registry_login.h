/* Mesos's Docker containerizer pulls with the logins that the sandbox has. */
#ifndef AURORA_MESOS_LOCAL_REGISTRY_LOGIN_H
#define AURORA_MESOS_LOCAL_REGISTRY_LOGIN_H

#include "mesos/local/agent/sandbox/sandbox.h"

/* Copies them to config.json in sandbox_private_directory(), since the engine's client must read no path that a task
 * can replace, and no other setting. False if there are none. */
bool registry_login_copy(const struct sandbox *s);

#endif
