/* The OpenAPI description of /api/v1, for code generators and test tools. It follows from the IDL and from the table of
 * methods (core/methods.h). */
#ifndef AURORA_ADMIN_API_RPC_OPENAPI_H
#define AURORA_ADMIN_API_RPC_OPENAPI_H

#include "core/base/buf.h"

void openapi_write(struct buf *out);

#endif
