/* Stores what the server has obtained, or why it has failed. */
#include "core/platform/network/certificates/certificates_impl.h"

#include "core/base/logline.h"
#include "core/base/text.h"

#include <assert.h>

enum { ERROR_BYTES = 400 };

static const struct {
    enum api_record_kind kind;
    enum api_certificate_source source;
} tasks[] = {
    [CERTIFICATE_NEW_ACCOUNT] = { API_RECORD_KIND_CERTIFICATE_ISSUER, API_CERTIFICATE_SOURCE_ACME },
    [CERTIFICATE_NEW_CA] = { API_RECORD_KIND_CERTIFICATE_ISSUER, API_CERTIFICATE_SOURCE_OWN_CA },
    [CERTIFICATE_ORDER] = { API_RECORD_KIND_CERTIFICATE, API_CERTIFICATE_SOURCE_ACME },
    [CERTIFICATE_SIGN] = { API_RECORD_KIND_CERTIFICATE, API_CERTIFICATE_SOURCE_OWN_CA },
    [CERTIFICATE_READ] = { API_RECORD_KIND_SECRET_CERTIFICATE, API_CERTIFICATE_SOURCE_SECRET },
};

void certificate_save(struct sched *s, enum api_record_kind kind, struct str key, struct api_stored_certificate c,
                      struct api_stored_secret *sealed)
{
    /* A deep copy, because storing it frees the old record. */
    struct api_feature_record r = { .has_kind = true, .kind = kind, .key = key, .certificate = &c, .sealed = sealed };
    step_save_record(&s->step, thrift_clone(&api_feature_record_desc, &r, &s->step.scratch));
}

static void take_certificate(struct sched *s, const struct certificate_result *result,
                             const struct api_feature_record *old, struct api_stored_certificate before)
{
    const struct certificate_work *w = result->work;
    assert(result->sealed);
    assert(result->fingerprint.n);

    /* A secret that has been read again causes no write. */
    bool is_same = certificate_is_readable(s, old) && str_eq(before.fingerprint, result->fingerprint);
    if (is_same && str_eq(before.origin, w->origin) && !before.error.p) return;

    struct api_stored_certificate c = { .origin = w->origin,
                                        .attempted_origin = w->origin,
                                        .fingerprint = result->fingerprint,
                                        .public_pem = result->public_pem };
    THRIFT_SET(&c, source, tasks[w->task].source);
    THRIFT_SET(&c, valid_from_ms, result->valid_from_ms);
    THRIFT_SET(&c, valid_until_ms, result->valid_until_ms);

    /* The back-off continues if the new certificate is due already, as with a wrong clock. */
    bool is_due = certificate_renewal_ms(&c) <= s->wall_ms || certificate_is_premature(s, &c);
    if (w->task == CERTIFICATE_ORDER && is_due) {
        THRIFT_SET(&c, attempts, before.attempts);
        THRIFT_SET(&c, next_attempt_ms, before.next_attempt_ms);
    }

    certificate_save(s, tasks[w->task].kind, w->key, c, result->sealed);
    routes_certificates_changed(s);
    if (w->task == CERTIFICATE_NEW_ACCOUNT) s->certificates->has_edge = s->certificates->is_registered = false;
    logline(LOG_INFO, "certificate-stored", "name=%s source=%s", log_value(w->key).text,
            tenum_name(&api_certificate_source_enum, c.source));
}

static int64_t pause_after(const struct certificate_result *result, int32_t attempts)
{
    if (result->outcome == CERTIFICATE_NOT_ASKED) return MINUTE_MS;
    return certificate_backoff_ms(attempts);
}

/* The host keeps the certificate that it has. */
static void take_failure(struct sched *s, const struct certificate_result *result, const struct api_feature_record *old,
                         struct api_stored_certificate c)
{
    const struct certificate_work *w = result->work;
    struct str error = utf8_cut(result->error, ERROR_BYTES);
    assert(error.n);
    assert(tasks[w->task].kind != API_RECORD_KIND_CERTIFICATE_ISSUER);

    bool is_same = str_eq(c.attempted_origin, w->origin) && str_eq(c.error, error);
    if (is_same && w->task == CERTIFICATE_READ) return;

    /* The order was counted when it began. */
    if (w->task == CERTIFICATE_ORDER && result->outcome == CERTIFICATE_NOT_ASKED && c.attempts > 0) c.attempts--;

    /* Edges probe a host from its first failed order on. */
    if (w->task == CERTIFICATE_ORDER && !c.error.p) routes_certificates_changed(s);

    if (!c.error.p) THRIFT_SET(&c, failing_since_ms, s->wall_ms);
    THRIFT_SET(&c, next_attempt_ms, s->wall_ms + pause_after(result, c.attempts));
    c.attempted_origin = w->origin;
    c.error = error;
    certificate_save(s, tasks[w->task].kind, w->key, c, old ? old->sealed : NULL);
    logline(LOG_WARN, "certificate-failed", "host=%s reason=%s", log_value(w->key).text, log_value(error).text);
}

void certificate_take_result(struct sched *s, const struct certificate_result *result)
{
    const struct api_feature_record *old = store_record(s->store, tasks[result->work->task].kind, result->work->key);
    struct api_stored_certificate before = { 0 };
    if (old && old->certificate) before = *old->certificate;

    if (result->outcome == CERTIFICATE_OBTAINED)
        take_certificate(s, result, old, before);
    else
        take_failure(s, result, old, before);
}
