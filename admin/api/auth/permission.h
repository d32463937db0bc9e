/* Permissions as Apache Shiro writes them: parts between colons, alternatives between commas, "*" for anything.
 *
 *   thrift.AuroraSchedulerManager:killTasks,restartShards:www     these methods, for all jobs of the role www
 *   thrift.AuroraAdmin:setQuota                                   one method
 *   *                                                             everything
 *
 * What a grant leaves out at its end may be anything. Upper and lower case are the same. */
#ifndef AURORA_ADMIN_API_AUTH_PERMISSION_H
#define AURORA_ADMIN_API_AUTH_PERMISSION_H

#include "core/base/str.h"

/* False for what Shiro refuses: nothing, or a part that consists of commas. */
bool permission_valid(struct str grant);
/* Whether the grant, a valid one, includes what is wanted. The latter is given by its parts. */
bool permission_allows(struct str grant, const struct str *wanted, uint32_t n);

#endif
