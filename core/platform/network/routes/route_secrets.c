/* The secrets that routes name. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/store/secret_records.h"

struct str routes_missing_secret(const struct sched *s, const struct api_task_config *task, struct arena *a)
{
    struct route_list routes = task_routes(task, a);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        struct str missing = route_password_in(r, task->job->environment);
        if (missing.p && store_job_secret(s->store, task->job, missing)) missing = (struct str){ 0 };

        /* The key of a certificate never enters the core, which therefore cannot look for it in -secrets_dir. */
        bool needs_stored = r->certificate == API_ROUTE_CERTIFICATE_SECRET && !s->config.has_secrets_dir;
        if (needs_stored && !store_job_secret(s->store, task->job, r->secret)) missing = r->secret;
        if (!missing.p) continue;

        return arena_strf(a, "Route %s needs the secret %.*s; run 'aurora secret set %.*s/%.*s/%.*s'", route_text(r, a),
                          STR_ARG(missing), STR_ARG(task->job->role), STR_ARG(task->job->environment),
                          STR_ARG(missing));
    }
    return (struct str){ 0 };
}

/* Whether both jobs get the same value under this name. A file of -secrets_dir belongs to the whole role. */
static bool share_secret(const struct sched *s, const struct api_job_key *a, const struct api_job_key *b,
                         struct str name)
{
    return str_eq(a->role, b->role) && store_job_secret(s->store, a, name) == store_job_secret(s->store, b, name);
}

/* A host whose private key the task would get with its secret of this name; unset: there is none. */
static struct str host_of_key_secret(const struct sched *s, const struct api_task_config *task, struct str name,
                                     struct arena *a)
{
    struct route_list own = task_routes(task, a);
    for (const struct api_route *r = own.v; r < own.v + own.n; r++)
        if (str_eq(r->secret, name)) return r->host;

    /* Count only a secret that has given a certificate. Otherwise any job could withhold a password from the others, by
     * naming it in a route. The record's origin is ROLE/ENVIRONMENT/NAME@TIME. */
    const enum api_record_kind kind = API_RECORD_KIND_SECRET_CERTIFICATE;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, kind, r));) {
        if (!r->certificate || !r->certificate->fingerprint.n) continue;
        struct str origin = r->certificate->origin;
        struct api_job_key reader = { .role = str_cut(&origin, '/') };
        reader.environment = str_cut(&origin, '/');
        if (!str_eq(str_cut(&origin, '@'), name) || !share_secret(s, &reader, task->job, name)) continue;
        if (route_host(s, r->key)->n_claims) return r->key;
    }
    return (struct str){ 0 };
}

struct str routes_withhold_secret(const struct sched *s, const struct api_task_config *task, struct str name,
                                  struct arena *a)
{
    struct str host = host_of_key_secret(s, task, name, a);
    if (!host.p) return (struct str){ 0 };
    return arena_strf(a, "is the certificate of %.*s, whose key only edges get (give the job a secret of its own)",
                      STR_ARG(host));
}
