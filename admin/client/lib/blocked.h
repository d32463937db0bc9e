/* --even-if-blocked, for every subcommand that stops instances in order to replace them. */
#ifndef AURORA_ADMIN_CLIENT_LIB_BLOCKED_H
#define AURORA_ADMIN_CLIENT_LIB_BLOCKED_H

#include "admin/client/lib/options.h"

extern const struct option blocked_options[];

/* Except for a drain, a request has the field evenIfBlocked only if this is true: Java Aurora does not know it. */
bool goes_ahead_if_blocked(void);
/* As if the option had been given. */
void go_ahead_if_blocked(void);

#endif
