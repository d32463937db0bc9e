/* When the passwords of a release's routes begin and end. core/platform/network/routes/passwords.h has the rule. */
#ifndef AURORA_CORE_PLATFORM_APPS_RELEASE_PASSWORDS_H
#define AURORA_CORE_PLATFORM_APPS_RELEASE_PASSWORDS_H

#include "core/platform/network/routes/passwords.h"

enum password_verdict release_admit_passwords(struct command *c, const struct api_release_request *request,
                                              bool deploys_whole_role);
/* Precedes the first job. Returns false while a new leader is reading the routes. */
bool release_begin_passwords(struct sched *s, const struct api_stored_release *r,
                             const struct api_release_request *request);
/* Follows each change of the release, including its end. */
void release_follow_passwords(struct sched *s, const struct api_release *r);

#endif
