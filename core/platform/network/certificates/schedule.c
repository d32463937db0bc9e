/* Which certificate a host should have, and when it is due. */
#include "core/platform/network/certificates/certificates_impl.h"

#include "core/store/secret_records.h"

#include <assert.h>
#include <inttypes.h>

#define LONGEST_BACKOFF_MS (8 * HOUR_MS)

enum {
    EDGES_SETTLE_MS = 4000, /* in which the other edges learn a new thumbprint too */
    EDGE_SILENCE_MS = 30000,
    CLOCK_SKEW_MS = 60000,
};

enum api_record_kind certificate_kind(enum api_route_certificate certificate)
{
    assert(certificate != API_ROUTE_CERTIFICATE_NONE);
    if (certificate == API_ROUTE_CERTIFICATE_SECRET) return API_RECORD_KIND_SECRET_CERTIFICATE;
    return API_RECORD_KIND_CERTIFICATE;
}

static bool is_complete(const struct api_feature_record *r)
{
    return r && r->sealed && r->certificate && r->certificate->fingerprint.n;
}

bool certificate_is_readable(const struct sched *s, const struct api_feature_record *r)
{
    if (!is_complete(r)) return false;
    return strs_contain(s->certificates->key_ids, s->certificates->n_keys, r->sealed->key_id);
}

/* What an earlier leader has sealed with a key in its memory counts as absent. Other keys may return. */
static bool is_present(const struct sched *s, const struct api_feature_record *r)
{
    return is_complete(r) && (!sealed_is_transient(r->sealed) || certificate_is_readable(s, r));
}

const struct api_feature_record *certificate_issuer(const struct sched *s, struct str key)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_CERTIFICATE_ISSUER, key);
    return is_present(s, r) ? r : NULL;
}

const struct api_feature_record *certificate_to_serve(const struct sched *s, struct str host)
{
    struct host_tls tls = routes_host_tls(s, host);
    if (tls.certificate == API_ROUTE_CERTIFICATE_NONE) return NULL;

    const struct api_feature_record *r = store_record(s->store, certificate_kind(tls.certificate), host);
    return certificate_is_readable(s, r) ? r : NULL;
}

static void choose_origin(const struct sched *s, struct host_state *h, struct arena *a)
{
    if (h->tls.certificate == API_ROUTE_CERTIFICATE_SECRET) {
        const struct api_job_key *job = h->tls.job;
        const struct api_stored_secret *secret = store_job_secret(s->store, job, h->tls.secret);
        h->source = API_CERTIFICATE_SOURCE_SECRET;
        h->origin = arena_strf(a, "%.*s/%.*s/%.*s@%" PRId64, STR_ARG(job->role), STR_ARG(job->environment),
                               STR_ARG(h->tls.secret), secret ? secret->changed_ms : 0);
    } else if (s->certificates->directory.p) {
        h->source = API_CERTIFICATE_SOURCE_ACME;
        h->origin = s->certificates->directory;
    } else {
        const struct api_feature_record *ca = certificate_issuer(s, ISSUER_CA);
        h->source = API_CERTIFICATE_SOURCE_OWN_CA;
        if (ca) h->origin = ca->certificate->fingerprint;
    }
}

bool host_state_read(const struct sched *s, struct str host, struct host_state *ret, struct arena *a)
{
    struct host_state h = { .host = host, .tls = routes_host_tls(s, host) };
    if (h.tls.certificate == API_ROUTE_CERTIFICATE_NONE) return false;

    choose_origin(s, &h, a);
    h.record = store_record(s->store, certificate_kind(h.tls.certificate), host);
    if (h.record && h.record->certificate) h.stored = *h.record->certificate;
    h.has_certificate = is_present(s, h.record);
    h.has_attempted = h.origin.p && str_eq(h.stored.attempted_origin, h.origin);
    *ret = h;
    return true;
}

int64_t certificate_renewal_ms(const struct api_stored_certificate *c)
{
    return c->valid_from_ms / 3 + c->valid_until_ms / 3 * 2;
}

bool certificate_is_premature(const struct sched *s, const struct api_stored_certificate *c)
{
    return c->valid_from_ms > s->wall_ms + CLOCK_SKEW_MS;
}

static int64_t wanted_ms(const struct sched *s, const struct host_state *h)
{
    if (!h->has_certificate || h->stored.requested) return s->wall_ms;

    /* The own CA replaces an ordered certificate only at its end: -acme_email may be missing by mistake. */
    if (h->source == API_CERTIFICATE_SOURCE_OWN_CA && h->stored.source == API_CERTIFICATE_SOURCE_ACME)
        return h->stored.valid_until_ms;

    if (!str_eq(h->stored.origin, h->origin) || certificate_is_premature(s, &h->stored)) return s->wall_ms;
    return certificate_renewal_ms(&h->stored);
}

int64_t certificate_due_ms(const struct sched *s, const struct host_state *h)
{
    assert(h->source != API_CERTIFICATE_SOURCE_SECRET);
    int64_t due_ms = wanted_ms(s, h), allowed_ms = h->stored.next_attempt_ms;

    /* Ignore a pause that is far longer than any back-off: the clock that set it was wrong. */
    if (!h->has_attempted || allowed_ms > s->wall_ms + 2 * LONGEST_BACKOFF_MS) return due_ms;
    return allowed_ms > due_ms ? allowed_ms : due_ms;
}

/* No hour has more than four orders. Let's Encrypt allows a host five failures in one. */
int64_t certificate_backoff_ms(int32_t attempts)
{
    static const int64_t pauses[] = { MINUTE_MS / 2, 5 * MINUTE_MS, 20 * MINUTE_MS, HOUR_MS, 2 * HOUR_MS, 4 * HOUR_MS };
    if (attempts < 1 || (size_t)attempts > sizeof(pauses) / sizeof(*pauses)) return LONGEST_BACKOFF_MS;
    return pauses[attempts - 1];
}

bool edges_answer_challenges(const struct sched *s)
{
    const struct route_certificates *all = s->certificates;
    if (!all->has_edge) return false;
    return s->mono_ms - all->edge_first_ms >= EDGES_SETTLE_MS && s->mono_ms - all->edge_last_ms < EDGE_SILENCE_MS;
}
