/* What the grants of a token allow, in terms of permissions. docs/reference/access.md#rules-of-tokens has the table. */
#ifndef AURORA_ADMIN_API_AUTH_GRANTS_H
#define AURORA_ADMIN_API_AUTH_GRANTS_H

#include "admin/api/auth/permission.h"
#include "core/methods.h"

struct permission permission_for(const char *domain, const char *action, struct api_job_key scope);
/* Appends it as in shiro.ini. A part that is no identifier is shown as "*". */
void permission_write(struct buf *out, const struct permission *p);

bool grant_allows(const struct api_grant *g, const struct permission *wanted);
/* The narrowest kind of grant that allows it, for just its jobs. The value is in the arena. */
struct api_grant grant_needed(const struct permission *wanted, struct arena *a);

/* NULL if the grant is valid; otherwise the end of a sentence about it. */
const char *grant_problem(const struct api_grant *g);

struct permissions {
    struct permission *v;
    uint32_t n;
};
/* What a user must have in order to give this valid grant to a token. It points into the grant and the arena. */
struct permissions grant_permissions(const struct api_grant *g, struct arena *a);

#endif
