/* aurora_admin check: where one environment reaches into another. These are notes, since an operator may intend
 * each. */
#include "admin/client/operator/check.h"

#include "core/thrift/job_key.h"

enum { MOST_SHOWN = 50 };

static void find_in_routes(struct check *c)
{
    const struct api_routes_result *all =
        rpc_peek(c->cluster, API_METHOD_LIST_ROUTES, &(struct api_list_routes_args){ 0 }, RPC_REPEAT, &client.arena)
            .routes_result;

    uint32_t n = 0;
    for (uint32_t i = 0; all && i < all->n_routes; i++) {
        const struct api_route_status *r = &all->routes[i];
        if (!r->job || !r->takes_from || ++n > MOST_SHOWN) continue;
        check_note(c, "environments: %s takes the requests for %.*s from %s.", job_key_text(r->job, &client.arena).p,
                   STR_ARG(r->url), job_key_text(r->takes_from, &client.arena).p);
    }
    if (n > MOST_SHOWN)
        check_note(c, "environments: 'aurora route list --json' shows %u more such routes.", n - MOST_SHOWN);
}

/* A monitor's login may not, and each of its checks would count as a denied request. */
static bool may_list_secrets(const struct check *c)
{
    const struct api_login *login =
        rpc_peek(c->cluster, API_METHOD_GET_LOGIN, &(struct api_get_login_args){ 0 }, RPC_REPEAT, &client.arena).login;
    return login && strs_contain(login->methods, login->n_methods, STR("listSecrets"));
}

static void find_in_secrets(struct check *c)
{
    if (!may_list_secrets(c)) return;
    struct api_list_secrets_args args = { 0 };
    const struct api_secrets_result *all =
        rpc_peek(c->cluster, API_METHOD_LIST_SECRETS, &args, RPC_REPEAT, &client.arena).secrets_result;

    uint32_t n = 0;
    for (uint32_t i = 0; all && i < all->n_secrets; i++) {
        const struct api_secret_summary *s = &all->secrets[i];
        if (!s->exposed_job || ++n > MOST_SHOWN) continue;
        check_note(c,
                   "environments: %s uses the secret %.*s/%.*s, which a token of another environment could "
                   "read. Set a new value with 'aurora secret set %.*s/%.*s/%.*s'.",
                   job_key_text(s->exposed_job, &client.arena).p, STR_ARG(s->role), STR_ARG(s->name), STR_ARG(s->role),
                   STR_ARG(s->exposed_job->environment), STR_ARG(s->name));
    }
    if (n > MOST_SHOWN)
        check_note(c, "environments: 'aurora secret list --json' shows %u more such secrets.", n - MOST_SHOWN);
}

void check_environments(struct check *c)
{
    find_in_routes(c);
    find_in_secrets(c);
}
