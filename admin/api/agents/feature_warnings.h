/* Warns of a job whose eligible agents lack what it needs, as far as the survey's cache knows. */
#ifndef AURORA_ADMIN_API_AGENTS_FEATURE_WARNINGS_H
#define AURORA_ADMIN_API_AGENTS_FEATURE_WARNINGS_H

#include "admin/api/agents/survey.h"
#include "core/launch/plan.h"
#include "core/store/store.h"

/* Appends a line for each feature that no eligible agent provides, or that one of them would silently ignore. */
void feature_warnings_add(const struct survey_results *survey, const struct store *store,
                          const struct launch_plan *plan, struct buf *lines);

#endif
