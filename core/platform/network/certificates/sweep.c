/* Visits all hosts in batches, starts the work that is due, and removes the records that are no longer needed. */
#include "core/platform/network/certificates/certificates_impl.h"

#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>

enum {
    BATCH = 20,
    SOON_MS = 100,
    EDGE_WAIT_MS = 2000,
    REGISTRATION_MS = 20000,
    PATIENCE_MS = 5000, /* for a task that is no order; then the sweep continues without it */
    REST_MS = 60000,
};

static void continue_sweep(struct sched *s, struct sched_timer *t);

static void continue_in(struct sched *s, int64_t ms)
{
    sched_timer_set(s, &s->certificates->timer, TIMER_NEEDS_NOTHING, ms > 0 ? ms : 1, continue_sweep);
}

static void sweep_within(struct sched *s, int64_t ms)
{
    struct route_certificates *all = s->certificates;
    if (!all->n_keys || ms >= all->next_sweep_ms - s->mono_ms) return;
    all->next_sweep_ms = s->mono_ms + ms;
    if (all->stage == SWEEP_RESTS) continue_in(s, ms);
}

void certificates_sweep_soon(struct sched *s)
{
    sweep_within(s, SOON_MS);
}

/* ---------------- starting work ---------------- */

/* What the sweep does after one of its visits. */
enum visit { VISIT_NEXT, VISIT_AWAITS_RESULT, VISIT_WAS_LAST };

static void add_effect(struct sched *s, struct certificate_work work)
{
    struct certificate_work *copy = certificate_work_copy(&work, &s->step.update->arena);
    step_effect(&s->step, EFFECT_CERTIFICATE)->certificate = copy;
}

struct certificate_work *certificate_work_copy(const struct certificate_work *work, struct arena *a)
{
    struct certificate_work *copy = ARENA_COPY(a, work);
    copy->key = arena_str(a, work->key);
    copy->origin = arena_str(a, work->origin);
    copy->secret = arena_str(a, work->secret);
    if (work->issuer) copy->issuer = thrift_clone(&api_stored_secret_desc, work->issuer, a);
    if (work->served) copy->served = thrift_clone(&api_stored_secret_desc, work->served, a);
    if (work->job) copy->job = thrift_clone(&api_job_key_desc, work->job, a);
    return copy;
}

/* Its result causes another sweep, which finds the hosts that are skipped meanwhile. */
static enum visit start_task(struct sched *s, struct certificate_work work)
{
    assert(work.task != CERTIFICATE_ORDER);
    if (s->certificates->is_running[work.task]) return VISIT_NEXT;
    s->certificates->is_running[work.task] = true;
    add_effect(s, work);
    return VISIT_AWAITS_RESULT;
}

/* Among the first n slots. An unset host finds a free one. NULL: there is none. */
static char **find_order(const struct sched *s, struct str host, int n)
{
    for (int i = 0; i < n; i++)
        if (str_eq(str_c(s->certificates->orders[i]), host)) return &s->certificates->orders[i];
    return NULL;
}

bool certificate_is_on_order(const struct sched *s, struct str host)
{
    return find_order(s, host, LIMIT_CERTIFICATE_ORDERS) != NULL;
}

static enum visit order(struct sched *s, const struct host_state *h)
{
    /* An account that cannot be decrypted is replaced: certificates do not depend on it. */
    const struct api_feature_record *account = certificate_issuer(s, ISSUER_ACCOUNT);
    if (!certificate_is_readable(s, account))
        return start_task(s, (struct certificate_work){ .task = CERTIFICATE_NEW_ACCOUNT, .key = ISSUER_ACCOUNT });

    if (!edges_answer_challenges(s)) {
        sweep_within(s, EDGE_WAIT_MS);
        return VISIT_NEXT;
    }

    /* The first order has a head start, because concurrent registrations of one account can fail. */
    struct route_certificates *all = s->certificates;
    if (s->mono_ms < all->alone_until_ms) {
        sweep_within(s, all->alone_until_ms - s->mono_ms);
        return VISIT_NEXT;
    }

    /* Retries get only half of the slots, so that bad hosts cannot delay a new one. */
    struct api_stored_certificate c = h->stored;
    bool is_retry = h->has_attempted && c.attempts > 0;
    char **slot = find_order(s, (struct str){ 0 }, is_retry ? LIMIT_CERTIFICATE_ORDERS / 2 : LIMIT_CERTIFICATE_ORDERS);
    if (!slot) return VISIT_NEXT;

    if (!all->is_registered) all->alone_until_ms = s->mono_ms + REGISTRATION_MS;
    all->is_registered = true;
    *slot = xstrndup(h->host.p, h->host.n);
    add_effect(s, (struct certificate_work){
                      .task = CERTIFICATE_ORDER, .key = h->host, .origin = h->origin, .issuer = account->sealed });

    if (!h->has_attempted) c.error = (struct str){ 0 };
    if (!is_retry) c.attempts = 0;
    if (c.attempts < INT32_MAX) THRIFT_SET(&c, attempts, c.attempts + 1);
    THRIFT_SET(&c, next_attempt_ms, s->wall_ms + certificate_backoff_ms(c.attempts));
    c.attempted_origin = h->origin;
    certificate_save(s, API_RECORD_KIND_CERTIFICATE, h->host, c, h->record ? h->record->sealed : NULL);
    logline(LOG_INFO, "certificate-ordering", "host=%s attempt=%d", log_value(h->host).text, c.attempts);
    return VISIT_NEXT;
}

static bool needs_new_ca(const struct sched *s, const struct api_feature_record *ca, const struct host_state *h)
{
    if (!ca || ca->certificate->valid_until_ms <= s->wall_ms) return true;

    /* Replace a CA that cannot be decrypted, or is not valid yet, only on request. Clients trust it, and its key may
     * return, or the present clock may be the wrong one. */
    if (!h->stored.requested) return false;
    return !certificate_is_readable(s, ca) || certificate_is_premature(s, ca->certificate);
}

static enum visit sign(struct sched *s, const struct host_state *h)
{
    const struct api_feature_record *ca = certificate_issuer(s, ISSUER_CA);
    if (needs_new_ca(s, ca, h))
        return start_task(s, (struct certificate_work){ .task = CERTIFICATE_NEW_CA, .key = ISSUER_CA });

    return start_task(s, (struct certificate_work){
                             .task = CERTIFICATE_SIGN, .key = h->host, .origin = h->origin, .issuer = ca->sealed });
}

static enum visit read_secret(struct sched *s, const struct host_state *h)
{
    if (h->has_attempted && !s->certificates->rereads) return VISIT_NEXT;

    struct certificate_work work = {
        .task = CERTIFICATE_READ, .key = h->host, .origin = h->origin, .job = h->tls.job, .secret = h->tls.secret
    };
    if (certificate_is_readable(s, h->record)) work.served = h->record->sealed;
    return start_task(s, work);
}

/* ---------------- the stages ---------------- */

static struct str place(struct route_certificates *all)
{
    return all->after.len ? str_c(buf_cstr(&all->after)) : (struct str){ 0 };
}

static enum visit visit_next_host(struct sched *s)
{
    struct str host = routes_next_host(s, place(s->certificates));
    if (!host.p) return VISIT_WAS_LAST;
    buf_set(&s->certificates->after, host);

    struct host_state h;
    if (!host_state_read(s, host, &h, &s->step.scratch)) return VISIT_NEXT;
    sweep_within(s, REST_MS);
    certificate_problems_note(s, &h);
    if (h.source == API_CERTIFICATE_SOURCE_SECRET) return read_secret(s, &h);
    if (certificate_is_on_order(s, host)) return VISIT_NEXT;

    certificate_take_arrival(s, &h);
    int64_t due_ms = certificate_due_ms(s, &h);
    if (due_ms > s->wall_ms) {
        sweep_within(s, due_ms - s->wall_ms);
        return VISIT_NEXT;
    }
    return h.source == API_CERTIFICATE_SOURCE_ACME ? order(s, &h) : sign(s, &h);
}

static bool is_worth_keeping(const struct sched *s, const struct api_feature_record *r)
{
    enum api_route_certificate wanted = routes_host_tls(s, r->key).certificate;
    if (wanted != API_ROUTE_CERTIFICATE_NONE && certificate_kind(wanted) == r->kind) return true;
    if (r->kind == API_RECORD_KIND_SECRET_CERTIFICATE || !r->certificate) return false;
    if (store_record_count(s->store, r->kind) > LIMIT_KEPT_CERTIFICATES) return false;

    /* The certificate and the back-off stay, so that deleting and creating a job causes no further order. */
    return r->certificate->valid_until_ms > s->wall_ms || r->certificate->next_attempt_ms > s->wall_ms - DAY_MS;
}

void certificate_remove_if_unused(struct sched *s, struct str host)
{
    if (routes_host_tls(s, host).certificate != API_ROUTE_CERTIFICATE_NONE) return;
    if (store_record(s->store, API_RECORD_KIND_CERTIFICATE, host))
        step_remove_record(&s->step, API_RECORD_KIND_CERTIFICATE, host);
}

static enum visit visit_next_record(struct sched *s, enum api_record_kind kind)
{
    const struct api_feature_record *last_kept = store_record(s->store, kind, place(s->certificates));
    const struct api_feature_record *r = store_next_record(s->store, kind, last_kept);
    if (!r) return VISIT_WAS_LAST;

    sweep_within(s, REST_MS);
    if (is_worth_keeping(s, r))
        buf_set(&s->certificates->after, r->key);
    else
        step_remove_record(&s->step, kind, arena_str(&s->step.scratch, r->key));
    return VISIT_NEXT;
}

static enum visit visit_next(struct sched *s)
{
    enum sweep_stage stage = s->certificates->stage;
    if (stage == SWEEP_HOSTS) return visit_next_host(s);
    if (stage == SWEEP_PROBLEMS) return certificate_problems_report_next(s) ? VISIT_NEXT : VISIT_WAS_LAST;
    if (stage == SWEEP_OBTAINED) return visit_next_record(s, API_RECORD_KIND_CERTIFICATE);

    assert(stage == SWEEP_COPIES);
    return visit_next_record(s, API_RECORD_KIND_SECRET_CERTIFICATE);
}

static void enter_next_stage(struct sched *s)
{
    struct route_certificates *all = s->certificates;
    all->stage = all->stage == SWEEP_COPIES ? SWEEP_RESTS : all->stage + 1;
    buf_reset(&all->after);
    if (all->stage == SWEEP_PROBLEMS) all->n_to_report = map_count(&all->failing_jobs);
    if (all->stage != SWEEP_HOSTS) return;

    /* Each visit asks for the next sweep, so a cluster without certificates has none. */
    all->next_sweep_ms = INT64_MAX;
    all->rereads = s->mono_ms >= all->next_reread_ms;
    if (all->rereads) all->next_reread_ms = s->mono_ms + REST_MS;
}

static void continue_sweep(struct sched *s, struct sched_timer *t)
{
    struct route_certificates *all = s->certificates;
    (void)t;
    if (all->stage == SWEEP_RESTS) enter_next_stage(s);

    for (int i = 0; i < BATCH && all->stage != SWEEP_RESTS; i++) {
        enum visit visit = visit_next(s);
        if (visit == VISIT_WAS_LAST) enter_next_stage(s);
        if (visit != VISIT_AWAITS_RESULT) continue;
        continue_in(s, PATIENCE_MS);
        return;
    }

    if (all->stage != SWEEP_RESTS)
        continue_in(s, 1);
    else if (all->next_sweep_ms != INT64_MAX)
        continue_in(s, all->next_sweep_ms - s->mono_ms);
}

/* ---------------- the feature ---------------- */

static void on_result(struct sched *s, const struct certificate_result *result)
{
    struct route_certificates *all = s->certificates;
    const struct certificate_work *w = result->work;
    certificate_take_result(s, result);
    certificates_sweep_soon(s);

    if (w->task == CERTIFICATE_ORDER) {
        char **slot = find_order(s, w->key, LIMIT_CERTIFICATE_ORDERS);
        assert(slot);
        free(*slot);
        *slot = NULL;
        all->alone_until_ms = 0;
        if (result->outcome != CERTIFICATE_OBTAINED) all->is_registered = false;
        return;
    }

    assert(all->is_running[w->task]);
    all->is_running[w->task] = false;
    if (all->stage != SWEEP_RESTS) continue_in(s, 1);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_CERTIFICATE) on_result(s, ev->certificate);

    bool sets_secret = ev->type == EV_COMMAND && ev->command.method->idl == &api_methods[API_METHOD_SET_SECRET];
    if (sets_secret) s->certificates->is_current = false;
}

static void on_step_end(struct sched *s)
{
    struct route_certificates *all = s->certificates;
    if (all->is_current && all->hosts_version == routes_hosts_version(s)) return;
    if (!all->n_keys || !s->leading || !routes_are_ready(s)) return;

    all->is_current = true;
    all->hosts_version = routes_hosts_version(s);
    routes_certificates_changed(s);
    certificates_sweep_soon(s);
}

void certificates_configure(struct sched *s, struct str acme_directory, const struct str *key_ids, uint32_t n_keys)
{
    struct route_certificates *all = s->certificates;
    assert(n_keys >= 1 && n_keys <= LIMIT_SECRET_KEYS);
    arena_release(&all->settings);
    all->directory = arena_str(&all->settings, acme_directory);
    for (uint32_t i = 0; i < n_keys; i++) all->key_ids[i] = arena_str(&all->settings, key_ids[i]);
    all->n_keys = n_keys;
    all->is_current = false;
    all->next_reread_ms = 0;
}

static void init(struct sched *s)
{
    s->certificates->next_sweep_ms = INT64_MAX;
}

static void release(struct sched *s)
{
    struct route_certificates *all = s->certificates;
    for (int i = 0; i < LIMIT_CERTIFICATE_ORDERS; i++) free(all->orders[i]);
    certificate_problems_release(all);
    map_delete_all(&all->arrivals);
    buf_release(&all->after);
    arena_release(&all->settings);
}

const struct sched_feature certificates_feature = {
    .state = FEATURE_STATE(certificates),
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_step_end = on_step_end,
};
