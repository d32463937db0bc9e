#include "admin/server/certificate_calls.h"

#include "admin/server/certificates/issuer.h"
#include "admin/server/certificates/route_logins.h"
#include "core/thrift/task_routes.h"

static void on_result(const struct certificate_result *result, void *app)
{
    struct app *a = app;
    if (steps_run(a))
        pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_CERTIFICATE, .certificate = result });
}

int certificate_calls_open(struct app *a, struct buf *err_text)
{
    uint32_t n;
    struct str bad;
    const struct str *networks = flag_list(a->flags, FLAG_trusted_edges, &n);
    if (proxies_init(&a->trusted_edges, networks, n, &bad) != 0)
        return flags_error(err_text, "flag -trusted_edges: '%.*s' is not an address or a network", STR_ARG(bad));

    struct issuer_config c = { .loop = a->loop,
                               .flags = a->flags,
                               .keys = &a->settings->secret_keys,
                               .sched = a->sched,
                               .now_ms = app_now_ms,
                               .on_result = on_result,
                               .arg = a };
    return issuer_new(&c, &a->issuer, err_text);
}

static bool asks_for_keys(const struct rpc_request *q)
{
    if (method_id(q->method) != API_METHOD_GET_EDGE_CERTIFICATES) return false;
    const struct api_get_edge_certificates_args *args = q->args;
    return args->n_hosts > 0 || args->n_logins > 0;
}

static bool may_be_edge(const struct app *a, struct ip client)
{
    if (a->trusted_edges.n) return proxies_trust(&a->trusted_edges, client);

    /* With logins, the method's permission has been checked. */
    return auth_is_on(a->auth) || ip_is_loopback(client);
}

bool certificate_calls_refuse(const struct app *a, struct rpc_call *call)
{
    if (!asks_for_keys(rpc_call_request(call)) || may_be_edge(a, rpc_call_client(call))) return false;

    struct buf why = { 0 };
    char address[ADDR_TEXT_MAX];
    buf_addf(&why, "Only edges get private keys. Add %s to -trusted_edges%s.", ip_text(rpc_call_client(call), address),
             a->trusted_edges.n ? "" : ", or turn logins on and give the edge a token");
    rpc_call_refuse(call, API_RESPONSE_CODE_AUTH_FAILED, buf_cstr(&why));
    buf_release(&why);
    return true;
}

void certificate_calls_add_keys(const struct app *a, const struct rpc_request *q, const struct api_response *response,
                                struct arena *arena)
{
    if (response->response_code != API_RESPONSE_CODE_OK || !asks_for_keys(q)) return;

    const struct api_edge_certificates *all = response->result->edge_certificates;
    for (uint32_t i = 0; i < all->n_logins; i++)
        route_logins_fill(sched_store(a->sched), &a->settings->secret_keys, &all->logins[i], arena);
    for (uint32_t i = 0; i < all->n_certificates; i++) {
        struct api_edge_certificate *c = &all->certificates[i];
        const struct api_feature_record *r = certificate_to_serve(a->sched, c->host);

        /* One that has been replaced since the call's step is left out: its successor may not be durable yet. */
        if (r && str_eq(r->certificate->fingerprint, c->fingerprint)) c->pem = issuer_unseal(a->issuer, r, arena);
    }
}

void certificate_calls_warn(const struct app *a, const struct api_task_config *task, struct buf *lines)
{
    route_logins_warn(sched_store(a->sched), &a->settings->secret_keys, task, lines);
    if (flag_text(a->flags, FLAG_acme_email)) return;

    struct arena scratch = { 0 };
    struct route_list routes = task_routes(task, &scratch);
    bool has_auto = false;
    for (uint32_t i = 0; i < routes.n; i++) has_auto |= routes.v[i].certificate == API_ROUTE_CERTIFICATE_AUTO;
    arena_release(&scratch);
    if (!has_auto) return;

    buf_adds(lines, "the scheduler has no -acme_email, so certificates come from the cluster's own CA, which browsers "
                    "do not trust; 'aurora route ca' prints it");
    if (!a->settings->secret_keys.n) buf_adds(lines, ", and without -secrets_key_file each leader makes a new one");
    buf_addc(lines, '\n');
}
