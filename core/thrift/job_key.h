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
/* Whether both have the same role and environment. */
static inline bool job_keys_share_environment(const struct api_job_key *a, const struct api_job_key *b)
{
    return str_eq(a->role, b->role) && str_eq(a->environment, b->environment);
}

/* The parts of "role/environment/name". They point into the text, so only the last can end with a NUL. */
static inline struct api_job_key job_key_split(struct str text)
{
    struct str role = str_cut(&text, '/'), environment = str_cut(&text, '/');
    return (struct api_job_key){ role, environment, text };
}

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
