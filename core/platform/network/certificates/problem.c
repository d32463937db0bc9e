/* What is wrong with a host's certificate: for `route list`, and for the problem certificate_failing of its job. */
#include "core/platform/network/certificates/certificates_impl.h"

#include "core/status/problems.h"
#include "core/thrift/job_key.h"

#define EXPIRY_WARNING_MS (14 * DAY_MS)

enum { EDGE_PATIENCE_MS = 20000 };

/* A job that has the problem, or has a failing host in the present sweep. */
struct failing_job {
    struct map_link by_text; /* first member */
    uint32_t n_hosts;        /* in the present sweep */
    struct buf reason;       /* of the first of them */
    int64_t since_ms;
};

static const char *expiry_trouble(const struct sched *s, const struct host_state *h)
{
    const struct api_feature_record *ca = certificate_issuer(s, ISSUER_CA);
    if (h->source == API_CERTIFICATE_SOURCE_OWN_CA && ca && certificate_is_premature(s, ca->certificate))
        return "The cluster's CA is not valid yet. If the scheduler's clock is right, replace that CA with 'aurora "
               "route renew'.";
    if (h->has_certificate && certificate_is_premature(s, &h->stored))
        return "Its certificate is not valid yet. Check the scheduler's clock.";

    int64_t until_ms = h->stored.valid_until_ms;
    if (!h->has_certificate || certificate_renewal_ms(&h->stored) > s->wall_ms) return NULL;

    if (h->source == API_CERTIFICATE_SOURCE_SECRET && until_ms < s->wall_ms + EXPIRY_WARNING_MS)
        return "The certificate in its secret expires within 14 days. Set the secret to a new one.";
    if (h->source == API_CERTIFICATE_SOURCE_OWN_CA && h->stored.source == API_CERTIFICATE_SOURCE_ACME)
        return "Its certificate is due for renewal, but the leading scheduler has no -acme_email.";
    if (until_ms <= s->wall_ms) return "Its certificate has expired.";
    return NULL;
}

static bool lacks_edge(const struct sched *s, const struct host_state *h)
{
    if (h->source != API_CERTIFICATE_SOURCE_ACME || certificate_due_ms(s, h) > s->wall_ms) return false;

    /* Edges need a moment to find a new leader, and to learn of a new account. */
    const struct api_feature_record *account = certificate_issuer(s, ISSUER_ACCOUNT);
    if (!account || account->certificate->valid_from_ms > s->wall_ms - EDGE_PATIENCE_MS) return false;
    return s->mono_ms - s->leading_ms >= EDGE_PATIENCE_MS && !edges_answer_challenges(s);
}

/* Unset: all is well. */
static struct str trouble_of(const struct sched *s, const struct host_state *h)
{
    if (lacks_edge(s, h)) return STR("Its certificate cannot be ordered, because no aurora-edge would answer the CA.");
    if (h->has_attempted && h->stored.error.p) return h->stored.error;

    if (h->has_certificate && !certificate_is_readable(s, h->record))
        return STR("Its certificate cannot be decrypted. Add the missing key to -secrets_key_file, or replace the "
                   "certificate with 'aurora route renew'.");
    return str_c(expiry_trouble(s, h));
}

struct api_certificate_status *certificate_status(const struct sched *s, struct str host, struct arena *a)
{
    struct host_state h;
    if (!host_state_read(s, host, &h, a)) return NULL;

    struct api_certificate_status *status = ARENA_NEW(a, struct api_certificate_status);
    THRIFT_SET(status, source, h.has_certificate ? h.stored.source : h.source);
    if (h.has_certificate) THRIFT_SET(status, expires_ms, h.stored.valid_until_ms);
    if (h.source != API_CERTIFICATE_SOURCE_SECRET && !certificate_is_on_order(s, host))
        THRIFT_SET(status, next_order_ms, certificate_due_ms(s, &h));
    status->error = arena_str(a, trouble_of(s, &h));
    return status;
}

void certificate_problems_note(struct sched *s, const struct host_state *h)
{
    struct str trouble = trouble_of(s, h);
    if (!trouble.p) return;

    struct map *jobs = &s->certificates->failing_jobs;
    struct str text = job_key_text(h->tls.job, &s->step.scratch);
    struct failing_job *job = (struct failing_job *)map_find(jobs, text);
    if (!job) job = map_add_new(jobs, text, sizeof(*job));
    if (job->n_hosts++) return;

    buf_addf(&job->reason, "%.*s: %.*s", STR_ARG(h->host), STR_ARG(trouble));
    job->since_ms = h->stored.error.p ? h->stored.failing_since_ms : s->wall_ms;
}

static void remove_first_job(struct map *jobs)
{
    struct failing_job *job = (struct failing_job *)jobs->first;
    buf_release(&job->reason);
    map_delete(jobs, job);
}

/* Takes the first job, and moves it to the end if it still fails. */
bool certificate_problems_report_next(struct sched *s)
{
    struct route_certificates *all = s->certificates;
    if (!all->n_to_report) return false;
    all->n_to_report--;

    struct failing_job *job = (struct failing_job *)all->failing_jobs.first;
    struct str text = job->by_text.key;
    if (!job->n_hosts) {
        problem_end(s, PROBLEM_CERTIFICATE_FAILING, text);
        remove_first_job(&all->failing_jobs);
        return true;
    }

    if (job->n_hosts > 1) buf_adds(&job->reason, " 'aurora route list' shows further hosts.");
    problem_set(s, PROBLEM_CERTIFICATE_FAILING, text, job->since_ms, str_c(buf_cstr(&job->reason)));
    job->n_hosts = 0;
    buf_release(&job->reason);
    map_remove(&all->failing_jobs, &job->by_text);
    map_add(&all->failing_jobs, &job->by_text, text);
    return true;
}

void certificate_problems_release(struct route_certificates *all)
{
    while (all->failing_jobs.first) remove_first_job(&all->failing_jobs);
}
