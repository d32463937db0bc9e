#include "admin/server/token_calls.h"

#include "admin/api/auth/grants.h"
#include "admin/api/auth/subject.h"
#include "admin/api/auth/token_login.h"
#include "core/base/map.h"
#include "core/store/secret_records.h"
#include "core/thrift/job_key.h"
#include "core/tokens/token_text.h"
#include "core/tokens/tokens.h"
#include "net/tls.h"

static void respond_with_login(const struct app *a, struct rpc_call *call)
{
    const struct api_get_login_args *args = rpc_call_request(call)->args;
    const struct method *asked = args->method.p ? method_find(args->method) : NULL;
    if (args->method.p && !asked) {
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, "method must be one of those that GET /api/v1 lists.");
        return;
    }

    struct api_job_key scope = args->job ? *args->job : (struct api_job_key){ 0 };
    struct arena arena = { 0 };
    struct api_result result = { .login = auth_describe(a->auth, rpc_call_login(call), scope, &arena) };
    if (asked) result.login->denial = auth_explain(a->auth, rpc_call_login(call), asked, scope, &arena);

    struct fingerprint ca = a->tls ? tls_root_fingerprint(a->tls) : (struct fingerprint){ 0 };
    if (*ca.hex) result.login->ca_fingerprint = str_c(ca.hex);

    rpc_call_succeed(call, result);
    arena_release(&arena);
}

/* This also catches a pattern that begins with a cluster, whose role is then in the place of the environment. */
static const char *environment_problem(const struct sched_config *c, const struct api_grant *g, struct arena *a)
{
    if (g->kind == API_GRANT_KIND_PERMISSION || !g->value.p) return NULL;
    struct str environment = arena_str(a, job_key_split(g->value).environment);
    if (!identifier_valid(environment) || c->environment_ok(environment, c->environment_arg)) return NULL;
    return arena_textf(a, "can match no job: %s is not an allowed environment. A pattern begins with the role",
                       environment.p);
}

/* Appends nothing if there is no problem. */
static void find_problem(const struct app *a, const struct api_create_token_args *args, struct buf *why)
{
    if (!auth_is_on(a->auth)) {
        buf_adds(why, "This cluster has no logins, so a token would protect nothing. It needs "
                      "-http_authentication_mechanism, or --logins in the trial.");
        return;
    }
    if (auth_has_user(a->auth, args->token_name)) {
        buf_addf(why, "shiro.ini has a user named %s. Choose another name.", args->token_name.p);
        return;
    }

    struct arena scratch = { 0 };
    for (uint32_t i = 0; i < args->n_grants && !why->len; i++) {
        const char *problem = grant_problem(&args->grants[i]);
        if (!problem) problem = environment_problem(&a->settings->sched, &args->grants[i], &scratch);
        if (!problem) continue;
        buf_adds(why, "The grant ");
        grants_write(why, &args->grants[i], 1);
        buf_addf(why, " %s.", problem);
    }
    arena_release(&scratch);
}

bool token_calls_respond(const struct app *a, struct rpc_call *call)
{
    const struct rpc_request *q = rpc_call_request(call);
    if (method_id(q->method) == API_METHOD_GET_LOGIN) {
        respond_with_login(a, call);
        return true;
    }
    if (method_id(q->method) != API_METHOD_CREATE_TOKEN) return false;

    struct buf why = { 0 };
    find_problem(a, q->args, &why);
    bool is_invalid = why.len > 0;
    if (is_invalid) rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, buf_cstr(&why));
    buf_release(&why);
    return is_invalid;
}

/* Appends "shop/prod", and "shop" for the secrets of a whole role, if the token's holder could read any there. */
static void add_readable_places(struct buf *out, const struct store *store, const struct api_token *token,
                                struct arena *a)
{
    enum { MOST_NAMED = 50 };
    const struct subject who = { .name = token->name, .token = token };
    struct stored_secrets all = store_secrets(store, (struct str){ 0 });
    struct map seen = { 0 };
    uint32_t n = 0;
    for (uint32_t i = 0; i < all.n; i++) {
        struct api_job_key job = { all.v[i]->role, all.v[i]->environment, str_c(permission_some) };
        struct str place = arena_strf(a, "%.*s (the whole role)", STR_ARG(job.role));
        if (job.environment.p) place = arena_strf(a, "%.*s/%.*s", STR_ARG(job.role), STR_ARG(job.environment));
        if (map_find(&seen, place)) continue;
        map_add(&seen, ARENA_NEW(a, struct map_link), place);

        /* Any environment gets the secrets of its role. */
        if (!job.environment.p) job.environment = str_c(permission_some);
        if (subject_runs_commands(&who, &job) && ++n <= MOST_NAMED) buf_addf(out, "%s%s", n > 1 ? ", " : "", place.p);
    }

    if (n > MOST_NAMED) buf_addf(out, " and %u more", n - MOST_NAMED);
    while (seen.first) map_remove(&seen, seen.first);
}

/* Unset if there is nothing to say. */
static struct str warning_of_revocation(const struct store *store, struct str name, struct arena *a)
{
    const struct api_stored_token *stored = name.n ? token_find(store, name) : NULL;
    if (!stored) return (struct str){ 0 };

    struct buf places = { 0 };
    struct str warning = { 0 };
    add_readable_places(&places, store, stored->token, a);
    if (places.len)
        warning = arena_strf(a, "the token %.*s could read the secrets of %s. If its holder has left, change them",
                             STR_ARG(name), buf_cstr(&places));
    buf_release(&places);
    return warning;
}

void token_calls_prepare(const struct app *a, struct sched_event *ev, struct arena *scratch)
{
    enum api_method method = method_id(ev->command.method);
    struct str warning = { 0 };
    if (method == API_METHOD_CREATE_TOKEN && !auth_reads_are_private(a->auth))
        warning =
            STR("without -private_reads, anyone can read all jobs and their files, whatever a token's grants are");
    if (method == API_METHOD_REVOKE_TOKEN) {
        const struct api_revoke_token_args *args = ev->command.args;
        warning = warning_of_revocation(sched_store(a->sched), args->token_name, scratch);
    }
    if (!warning.p) return;

    struct str *warnings = ARENA_NEW(scratch, struct str);
    *warnings = warning;
    ev->command.options.warnings = warnings;
    ev->command.options.n_warnings = 1;
}
