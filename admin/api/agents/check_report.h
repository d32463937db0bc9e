/* The agents' part of GET /api/v1/check (docs/rpc.md): the state of each feature, for groups of equal agents. */
#ifndef AURORA_ADMIN_API_AGENTS_CHECK_REPORT_H
#define AURORA_ADMIN_API_AGENTS_CHECK_REPORT_H

#include "admin/api/agents/survey.h"

/* Appends the fields "master", "features" and "groups". It reads only its arguments, so it may run in the pool on a
 * copy of the results. `disabled` is the set of features that the scheduler's flags turn off. */
void check_report_write(struct buf *out, const struct survey_results *results, uint32_t disabled);

#endif
