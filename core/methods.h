/* The methods of the RPC: one row for each method of the IDL, in methods.c or core/platform/methods.c. Encodings,
 * dispatch, permissions and the list of methods that clients can read (GET /api/v1) all follow from these rows. */
#ifndef AURORA_CORE_METHODS_H
#define AURORA_CORE_METHODS_H

#include "core/sched/method.h"

#include "api.gen.h"

/* NULL only for a method of the platform, in a program that is linked without it. */
const struct method *method_by_id(enum api_method id);
/* The first method if `previous` is NULL, and NULL after the last. */
const struct method *method_next(const struct method *previous);
static inline enum api_method method_id(const struct method *m)
{
    return (enum api_method)(m->idl - api_methods);
}

/* NULL if there is no method of that name. Names are case-sensitive. */
const struct method *method_find(struct str name);

/* Whether a scheduler that does not lead can answer from what it has read of the log. */
bool method_may_be_stale(const struct method *m);

/* Appends the permission that a caller needs, "thrift.AuroraAdmin:snapshot", or nothing if everybody may call it. */
void method_permission(const struct method *m, struct buf *out);

/* What a call is about, from its arguments. */
/* NULL: the method has no job key, or the caller has not sent one. */
const struct api_job_key *method_job(const struct method *m, const void *args);
/* The role of the job key, or the role itself. Unset: as above. */
struct str method_role(const struct method *m, const void *args);
/* Whether its argument `shared` makes the job key that of a shared directory. */
bool method_is_for_directory(const struct method *m, const void *args);
/* The jobs for which the caller needs a permission. An unset part stands for all. */
struct api_job_key method_scope(const struct method *m, const void *args);
/* The job that the call is about: its job key, or the only job of its query, which is put into `space`. NULL: none. */
const struct api_job_key *method_subject(const struct method *m, const void *args, struct api_job_key *space);
/* NULL: as above. */
const struct api_task_query *method_query(const struct method *m, const void *args);
/* NULL: as above. */
struct api_job_configuration *method_job_configuration(const struct method *m, void *args);

#endif
