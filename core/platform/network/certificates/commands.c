/* getEdgeCertificates, getRouteCa and renewCertificate. */
#include "core/platform/network/certificates/certificates_impl.h"

#include "core/platform/network/routes/passwords.h"
#include "core/thrift/job_key.h"

enum { PAGE_HOSTS = 100, ARRIVALS_PER_CALL = 100, LOGINS_PER_CALL = 20 };

static bool hosts_are_known(struct command *c)
{
    if (!command_ready(c)) return false;
    return routes_are_ready(c->s) ||
           command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "The new leader is still reading the routes.");
}

/* ---------------- getEdgeCertificates ---------------- */

static void note_edge_with_thumbprint(struct sched *s)
{
    struct route_certificates *all = s->certificates;
    if (!all->has_edge) all->edge_first_ms = s->mono_ms;
    all->has_edge = true;
    all->edge_last_ms = s->mono_ms;
}

static void add_host(struct command *c, struct api_edge_certificates *r, struct str host)
{
    struct host_state h;
    if (!host_state_read(c->s, host, &h, c->a)) return;

    struct api_edge_certificate *out = &r->certificates[r->n_certificates++];
    const struct api_feature_record *stored = certificate_to_serve(c->s, host);
    out->host = arena_str(c->a, host);
    if (stored) out->fingerprint = arena_str(c->a, stored->certificate->fingerprint);
    if (certificate_needs_probe(&h)) THRIFT_SET(out, needs_probe, true);
}

static void add_page(struct command *c, struct api_edge_certificates *r, struct str after)
{
    THRIFT_SET(r, certificates, ARENA_ARRAY(c->a, struct api_edge_certificate, PAGE_HOSTS));
    for (int i = 0; i < PAGE_HOSTS; i++) {
        after = routes_next_host(c->s, after);
        if (!after.p) return;
        add_host(c, r, after);
    }
    r->after = arena_str(c->a, after);
}

/* An edge learns nothing of a secret that is not the password of a route. */
static bool is_password_of_route(struct command *c, const struct api_route_logins *wanted)
{
    struct api_job_key key = job_key_split(wanted->job);

    const struct routed_job *job = job_key_valid(&key) && wanted->secret.n ? routes_of_job(c->s, &key) : NULL;
    struct route_list served = job ? routes_as_served(c->s, job, &c->s->step.scratch) : (struct route_list){ 0 };
    for (uint32_t i = 0; i < served.n; i++)
        if (str_eq(served.v[i].password_secret, wanted->secret)) return true;
    return false;
}

/* The server adds the hashes. */
static void add_logins(struct command *c, struct api_edge_certificates *r, const struct api_route_logins *wanted,
                       uint32_t n)
{
    r->has_certificates = true;
    THRIFT_SET(r, logins, ARENA_ARRAY(c->a, struct api_route_logins, LOGINS_PER_CALL));
    for (uint32_t i = 0; i < n && i < LOGINS_PER_CALL; i++)
        if (is_password_of_route(c, &wanted[i]))
            r->logins[r->n_logins++] = (struct api_route_logins){ .job = arena_str(c->a, wanted[i].job),
                                                                  .secret = arena_str(c->a, wanted[i].secret) };
}

void cmd_get_edge_certificates(struct command *c)
{
    const struct api_get_edge_certificates_args *args = c->args;
    const struct route_certificates *all = c->s->certificates;
    if (!hosts_are_known(c)) return;

    struct api_edge_certificates *r = ARENA_NEW(c->a, struct api_edge_certificates);
    command_result(c)->edge_certificates = r;

    const struct api_feature_record *account = certificate_issuer(c->s, ISSUER_ACCOUNT);
    if (account && all->directory.p) r->thumbprint = arena_str(c->a, account->certificate->fingerprint);
    if (r->thumbprint.p && str_eq(r->thumbprint, args->thumbprint)) note_edge_with_thumbprint(c->s);
    for (uint32_t i = 0; i < args->n_arrived && i < ARRIVALS_PER_CALL; i++)
        certificate_note_arrival(c->s, args->arrived[i]);

    if (args->n_logins) {
        add_logins(c, r, args->logins, args->n_logins);
    } else if (args->n_hosts) {
        THRIFT_SET(r, certificates, ARENA_ARRAY(c->a, struct api_edge_certificate, args->n_hosts));
        for (uint32_t i = 0; i < args->n_hosts; i++) add_host(c, r, args->hosts[i]);
    } else {
        add_page(c, r, args->after);
    }
}

/* ---------------- getRouteCa ---------------- */

void cmd_get_route_ca(struct command *c)
{
    if (!command_ready(c)) return;
    const struct api_feature_record *ca = certificate_issuer(c->s, ISSUER_CA);
    struct api_route_ca *r = ARENA_NEW(c->a, struct api_route_ca);
    if (ca) r->pem = arena_str(c->a, ca->certificate->public_pem);
    command_result(c)->route_ca = r;
}

/* ---------------- renewCertificate ---------------- */

static bool serves_host(const struct sched *s, const struct api_job_key *key, struct str host)
{
    const struct routed_job *job = routes_of_job(s, key);
    for (uint32_t i = 0; job && i < job->routes.n; i++)
        if (str_eq(job->routes.v[i].host, host) && !route_rival(s, &job->routes.v[i], key)) return true;
    return false;
}

void cmd_renew_certificate(struct command *c)
{
    const struct api_renew_certificate_args *args = c->args;
    struct sched *s = c->s;
    if (!command_key_ok(c, args->job) || !command_not_blank(c, args->host) || !hosts_are_known(c)) return;
    if (!serves_host(s, args->job, args->host)) {
        REJECT(c, "Job %s does not serve the host \"%.*s\".", job_key_text(args->job, c->a).p, STR_ARG(args->host));
        return;
    }

    struct host_state h;
    if (!host_state_read(s, args->host, &h, c->a) || h.source == API_CERTIFICATE_SOURCE_SECRET) {
        REJECT(c, "The scheduler renews only certificates of routes with \"certificate: auto\".");
        return;
    }
    if (command_is_dry(c, "renew the certificate of %.*s.", STR_ARG(h.host))) return;
    if (certificate_is_on_order(s, h.host)) return;

    /* This skips one pause. The failures still count for the next. */
    THRIFT_SET(&h.stored, requested, true);
    THRIFT_SET(&h.stored, next_attempt_ms, s->wall_ms);
    certificate_save(s, API_RECORD_KIND_CERTIFICATE, h.host, h.stored, h.record ? h.record->sealed : NULL);
    certificates_sweep_soon(s);
}
