/* The options that Apache Aurora's own clients have. */
#ifndef AURORA_ADMIN_CLIENT_LIB_AURORA_OPTIONS_H
#define AURORA_ADMIN_CLIENT_LIB_AURORA_OPTIONS_H

#include <stdbool.h>

/* command: "aurora job kill"; name: "batch-size". False for a command that Aurora lacks. */
bool aurora_has_option(const char *command, const char *name);

#endif
