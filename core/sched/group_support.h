/* Whether Java Aurora could lead next. It would drop the records that it lacks, and run some jobs wrongly. */
#ifndef AURORA_CORE_SCHED_GROUP_SUPPORT_H
#define AURORA_CORE_SCHED_GROUP_SUPPORT_H

#include "core/base/group_features.h"

#include <stdbool.h>

struct command;
struct sched;

/* level: an enum group_features. Until the first call it is GROUP_FEATURES_OWN, as for a single scheduler. */
void sched_set_group_features(struct sched *s, unsigned level);
bool sched_group_is_mixed(const struct sched *s);
/* Rejects the command in a mixed group. what: the method or the field that Aurora lacks, to begin a sentence. */
bool command_group_ok(struct command *c, const char *what);
/* Whether the previous release, or Java Aurora, could lead next. */
bool sched_group_is_behind(const struct sched *s);
/* Rejects the command then. what: the field that the previous release lacks, to begin a sentence. */
bool command_group_is_current(struct command *c, const char *what);

#endif
