/* Job keys: role, environment and name. */
#ifndef AURORA_CORE_THRIFT_JOB_KEY_H
#define AURORA_CORE_THRIFT_JOB_KEY_H

#include "core/base/arena.h"

#include "api.gen.h"

/* [A-Za-z0-9_.-]+, at most LIMIT_IDENTIFIER_BYTES long. */
bool identifier_valid(struct str s);
/* Three valid identifiers. False for NULL. */
bool job_key_valid(const struct api_job_key *k);
bool job_key_eq(const struct api_job_key *a, const struct api_job_key *b);
/* Production keeps its secrets after a destruction, and gets more warnings. admin/ui/lib/jobs.js has the same rule. */
static inline bool job_is_production(const struct api_job_key *k)
{
    return str_has_prefix(k->environment, "prod");
}
/* "role/environment/name", or the unset str if the key or a part of it is unset. */
struct str job_key_text(const struct api_job_key *k, struct arena *a);
/* A key as Aurora prints it in messages: "IJobKey{role=r, environment=e, name=n}" or "null". */
struct str job_key_java(const struct api_job_key *k, struct arena *a);

#endif
