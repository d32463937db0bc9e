/* Carries the problems of a standby into the leader's list, over libprocess. Each report has all of them, so a lost one
 * needs no retry. A healthy standby reports less often.
 *
 * A report is a series of strings, each followed by a NUL byte: the sender's name, then a kind and a reason for each
 * problem. Unknown kinds are skipped. The kind "settings" has a summary (common_settings.h) in place of a reason. */
#ifndef AURORA_ADMIN_SERVER_STANDBY_PROBLEMS_H
#define AURORA_ADMIN_SERVER_STANDBY_PROBLEMS_H

#include "core/status/problems.h"

struct app;
struct standby_problems;

struct standby_problems *standby_problems_new(struct app *a);
/* After libprocess has been closed. */
void standby_problems_free(struct standby_problems *p);

/* A standby calls it every second. The reason of a kind that it does not have is unset. */
void standby_problems_send(struct standby_problems *p, struct str name, const struct str reasons[PROBLEM_KINDS],
                           struct str settings);
/* A sentence, after a space, for each standby whose summary differs from the leader's. */
struct str standby_problems_compare(struct standby_problems *p, struct str settings, struct arena *a);
/* A leader calls it every second. It ends the problems of standbys that have been silent for a minute. */
void standby_problems_expire(struct standby_problems *p);

#endif
