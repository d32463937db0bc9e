/* aurora route ca and renew */

#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static struct {
    const char *cluster, *host;
    struct job_key key;
} o = { .cluster = DEFAULT_CLUSTER };

/* ---------------- route ca ---------------- */

static enum status print_ca(struct cluster *c)
{
    struct api_get_route_ca_args args = { 0 };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_ROUTE_CA, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;

    const struct api_route_ca *ca = r->result->route_ca;
    if (!ca || !ca->pem.p)
        return fail(STATUS_FAILED,
                    "The cluster has no CA of its own. Without -acme_email, the first route creates it.");

    if (client.json)
        print_json(&api_route_ca_desc, ca);
    else
        printf("%.*s", STR_ARG(ca->pem));
    return STATUS_OK;
}

static const struct option ca_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER", parse_text, &o.cluster, "the cluster; required if there is no default"),
    OPTIONS_END,
};

const struct verb route_ca = {
    .name = "ca",
    .summary = "Print the certificate of the cluster's own CA",
    .description = "That CA signs the certificates of routes if the scheduler has no -acme_email.",
    .options = ca_options,
    .run_in = print_ca,
};

/* ---------------- route renew ---------------- */

static enum status renew(struct cluster *c)
{
    struct api_renew_certificate_args args = { .job = &o.key.job, .host = str_c(o.host) };
    enum status st = rpc_do(c, API_METHOD_RENEW_CERTIFICATE, &args, RPC_ONCE);
    return st ? st
              : output_done("{}", "Asked for a new certificate for %s. 'aurora route list' shows the outcome.", o.host);
}

static const struct option renew_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    ARGUMENT("DOMAIN", parse_text, &o.host, "the host of one of its routes"),
    OPTIONS_END,
};

const struct verb route_renew = {
    .name = "renew",
    .summary = "Get a new certificate for a host now",
    .description =
        "Use it after you have repaired the cause of a failure. Each use counts toward the CA's rate limits. "
        "The host keeps its certificate until it has a new one.",
    .options = renew_options,
    .run_in = renew,
};
