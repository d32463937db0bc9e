#include "admin/server/process/certificates.h"

#include "core/base/logline.h"

#include <assert.h>
#include <stdio.h>
#include <time.h>

#define DAY_MS (INT64_C(24) * 60 * 60 * 1000)
#define WARNING_MS (30 * DAY_MS)

#define RELOAD "Replace the file, and send the scheduler SIGHUP."
#define RENEW "Renew it on that server."

static const struct {
    const char *name, *description, *advice;
    bool is_file;
} uses[CERTIFICATE_USES] = {
    [CERTIFICATE_HTTPS] = { "https", "-tls_cert", RELOAD, true },
    [CERTIFICATE_LIBPROCESS] = { "libprocess", "LIBPROCESS_SSL_CERT_FILE", RELOAD, true },
    [CERTIFICATE_TASK_FILES] = { "task_files", "-task_files_url", RENEW, false },
    [CERTIFICATE_PEER] = { "peer", "a master or agent", RENEW, false },
};

static const struct {
    const char *verb, *log_event;
} states[] = {
    [CERTIFICATE_FINE] = { "expires on", NULL },
    [CERTIFICATE_EXPIRING] = { "expires on", "certificate-expiring" },
    [CERTIFICATE_EXPIRED] = { "expired on", "certificate-expired" },
    [CERTIFICATE_NOT_YET_VALID] = { "is not valid before", "certificate-not-yet-valid" },
};

const char *certificate_advice(enum certificate_use use)
{
    return uses[use].advice;
}

static enum certificate_state state_at(const struct tls_validity *v, int64_t now_ms)
{
    if (now_ms >= v->until_ms) return CERTIFICATE_EXPIRED;
    if (now_ms < v->from_ms) return CERTIFICATE_NOT_YET_VALID;
    if (now_ms >= v->until_ms - WARNING_MS) return CERTIFICATE_EXPIRING;
    return CERTIFICATE_FINE;
}

static void describe(struct certificate_status *c, enum certificate_use use, const char *source)
{
    bool is_early = c->state == CERTIFICATE_NOT_YET_VALID;
    time_t seconds = (time_t)((is_early ? c->validity.from_ms : c->validity.until_ms) / 1000);
    struct tm tm;
    char date[32] = "";
    if (gmtime_r(&seconds, &tm)) (void)strftime(date, sizeof(date), "%Y-%m-%d %H:%M UTC", &tm);

    struct buf text = { 0 };
    buf_adds(&text, "The ");
    if (*c->validity.issuer && !is_early) buf_addf(&text, "issuer %s of the ", c->validity.issuer);
    buf_adds(&text, uses[use].is_file ? "certificate " : "certificate of ");
    buf_add_str(&text, utf8_cut(str_c(source), CERTIFICATE_TEXT_BYTES / 2));
    buf_addf(&text, " (%s) %s %s", uses[use].description, states[c->state].verb, date);
    assert(text.len < sizeof(c->text));
    memcpy(c->text, buf_cstr(&text), text.len + 1);
    buf_release(&text);
}

void certificates_update(struct certificates *all, enum certificate_use use, const char *source,
                         const struct tls_validity *validity, int64_t now_ms)
{
    assert(validity->is_known);
    struct certificate_status *c = &all->of[use];
    char metric[64];
    (void)snprintf(metric, sizeof(metric), "certificate_expiry_%s_secs", uses[use].name);

    enum certificate_state state = state_at(validity, now_ms);
    bool has_changed = state != c->state || validity->until_ms != c->validity.until_ms;
    c->state = state;
    c->validity = *validity;
    describe(c, use, source);
    stat_set(stats_int_untracked(all->stats, metric), validity->until_ms / 1000);

    if (state == CERTIFICATE_FINE) return;
    if (!has_changed && now_ms - c->warned_ms < DAY_MS) return;
    c->warned_ms = now_ms;
    logline(LOG_WARN, states[state].log_event, "%s=%s reason=%s", uses[use].is_file ? "file" : "address",
            log_value(str_c(source)).text, log_value(str_c(c->text)).text);
}
