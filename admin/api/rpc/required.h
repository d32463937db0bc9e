/* The arguments that a call on /api/v1 must have. Aurora responds to a call without them with ERROR and mostly no
 * message, and so do /api and /apibeta. */
#ifndef AURORA_ADMIN_API_RPC_REQUIRED_H
#define AURORA_ADMIN_API_RPC_REQUIRED_H

#include "core/methods.h"

/* True, with the name in `why`: a required argument is missing, or a part of an argument that is a key. */
bool rpc_lacks_argument(const struct method *m, const void *args, struct buf *why);

#endif
