#include "admin/server/token_calls.h"

#include "admin/api/auth/grants.h"
#include "admin/api/auth/token_login.h"
#include "core/thrift/job_key.h"
#include "core/tokens/token_text.h"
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

    struct api_response *response = rpc_call_response(call, &arena);
    response->result = &result;
    rpc_call_answer(call, response);
    arena_release(&arena);
}

/* This also catches a pattern that begins with a cluster, whose role is then in the place of the environment. */
static const char *environment_problem(const struct sched_config *c, const struct api_grant *g, struct arena *a)
{
    if (g->kind == API_GRANT_KIND_PERMISSION || !g->value.p) return NULL;
    struct str rest = g->value;
    (void)str_cut(&rest, '/');
    struct str environment = arena_str(a, str_cut(&rest, '/'));
    if (!identifier_valid(environment) || c->environment_ok(environment, c->environment_arg)) return NULL;
    return arena_strf(a, "can match no job: %s is not an allowed environment. A pattern begins with the role",
                      environment.p)
        .p;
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

void token_calls_prepare(const struct app *a, struct sched_event *ev)
{
    static const struct str public_reads =
        STR("without -private_reads, anyone can read all jobs and their files, whatever a token's grants are");
    if (method_id(ev->command.method) != API_METHOD_CREATE_TOKEN || auth_reads_are_private(a->auth)) return;
    ev->command.options.warnings = &public_reads;
    ev->command.options.n_warnings = 1;
}
