/* aurora_admin check --rollback-to: what the cluster would lose under the previous release or Java Aurora, and which
 * jobs would no longer start. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_CHECK_ROLLBACK_H
#define AURORA_ADMIN_CLIENT_OPERATOR_CHECK_ROLLBACK_H

#include "admin/client/operator/check.h"

extern const struct option rollback_options[];

bool rollback_is_asked(void);
/* Adds the findings, and prints them. */
void check_rollback(struct check *c);

#endif
