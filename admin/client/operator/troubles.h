/* The part of `aurora status` that says what is wrong. The leader finds all of it. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_TROUBLES_H
#define AURORA_ADMIN_CLIENT_OPERATOR_TROUBLES_H

#include "admin/client/lib/rpc.h"

void troubles_print(struct cluster *c, const struct api_cluster_status_result *status);

#endif
