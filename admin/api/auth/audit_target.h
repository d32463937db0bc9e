/* The hosts, roles, tasks and other objects that a call names, as fields of its audit line. */
#ifndef AURORA_ADMIN_API_AUTH_AUDIT_TARGET_H
#define AURORA_ADMIN_API_AUTH_AUDIT_TARGET_H

#include "core/thrift/thrift.h"

/* Returns " hosts=a,b role=www" or an empty string, in the arena. Values are percent-encoded. A list that is too long
 * ends in " hosts_omitted=N"; calls that did not succeed get less space, since any client can send them. */
struct str audit_target(const struct tdesc *d, const void *args, bool succeeded, struct arena *a);

#endif
