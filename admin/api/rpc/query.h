/* The arguments of a call as a query string, for GET:
 *
 *   /api/v1/getTasksStatus?role=www-data&statuses=RUNNING&statuses=PENDING
 *   /api/v1/getConfigSummary?job=www-data/prod/web
 *   /api/v1/getJobUpdateDetails?key.job=www-data/prod/web&key.id=7
 *
 * The parameters are the arguments of the method, or, if its only argument is a struct, the members of that. A dot
 * leads to the members of a member. A list has a parameter for each element. A job key may be written
 * role/environment/name, and everything that has parts may be written as JSON. */
#ifndef AURORA_ADMIN_API_RPC_QUERY_H
#define AURORA_ADMIN_API_RPC_QUERY_H

#include "core/thrift/thrift.h"

/* The struct whose members are the parameters. */
const struct tdesc *query_subject(const struct tdesc *args);
/* Appends the body that a POST would have. ERR_INVALID, with the reason in `why`, for parameters that the method does
 * not have, and for bad escapes. Values are not checked. */
int query_to_json(const struct tdesc *args, struct str query, struct buf *out, struct buf *why);

#endif
