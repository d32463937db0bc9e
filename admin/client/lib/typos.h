/* Recognizes names that were mistyped. */
#ifndef AURORA_ADMIN_CLIENT_LIB_TYPOS_H
#define AURORA_ADMIN_CLIENT_LIB_TYPOS_H

#include "admin/client/lib/rpc.h"

/* Whether they are equal except for case, two swapped letters, or one wrong letter; two in a long name. */
bool names_are_near(struct str a, struct str b);

/* Warns if the scheduler has no such job, and names a similar one. It is silent if the scheduler does not respond. */
void warn_if_job_is_unknown(struct cluster *c, const struct api_job_key *job);

#endif
