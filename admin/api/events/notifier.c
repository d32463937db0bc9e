#include "admin/api/events/notifier.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/store/feature_records.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"
#include "net/handles.h"
#include "net/http_post.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    ROUND_MS = 500, /* each receiver is served once in this time, in an event-loop iteration of its own */
    TIMEOUT_MS = 10 * 1000,
    HEARTBEAT_MS = 60 * 1000,
    FIRST_RETRY_MS = 1000,
    LONGEST_RETRY_MS = 60 * 1000,
    LONGEST_RETRY_AFTER_SECS = 60 * 60,
    RESPONSE_BYTES = 1 << 20,
};

struct outcome {
    bool is_delivered;
    char text[80];
};

struct receiver {
    struct notify_receiver settings;
    struct notify_ledger ledger;
    struct cursor walk; /* through the problems */
    bool has_imported;  /* what earlier leaders have told it */
    uint64_t post;      /* the id of the one in flight; 0: none */
    int64_t backoff_ms; /* 0: it is not failing */
    int64_t retry_ms;   /* when the next post may leave */
    int64_t beat_ms;    /* of a heartbeat: when the next one is due */
    struct outcome last;
};

struct notifier {
    struct notifier_config c;
    struct http_poster *poster;
    uv_timer_t *timer;
    struct receiver *receivers[LIMIT_NOTIFY_RECEIVERS];
    uint32_t n_receivers;
    uint64_t n_turns, n_posts;
    bool has_unstored; /* deliveries */
    struct stat *delivered, *failed;
    struct {
        notifier_test_cb cb; /* NULL: none is in progress */
        void *arg;
        uint32_t n, n_waiting;
        struct api_notification_test results[LIMIT_NOTIFY_RECEIVERS];
        struct arena arena; /* of the results */
    } test;
};

/* ---------------- posts ---------------- */

/* It leaves out the response's body, which may repeat the URL. */
static struct outcome outcome_of(int err, int status)
{
    struct outcome o = { .is_delivered = !err && status / 100 == 2 };
    const char *why = err_str(err);
    if (err == ERR_NOT_FOUND) why = "its host name does not resolve";
    if (err == ERR_REFUSED) why = "the connection was refused, or its certificate is not trusted";
    if (err == ERR_UNSUPPORTED) why = "it does not speak TLS";
    if (err)
        (void)snprintf(o.text, sizeof(o.text), "%s", why);
    else
        (void)snprintf(o.text, sizeof(o.text), "HTTP status %d", status);
    return o;
}

static struct notify_sender sender_for(const struct notifier *n, const struct receiver *r)
{
    struct notify_sender from = n->c.sender;
    from.format = r->settings.format;
    return from;
}

/* `post` has the callback and the id. For a heartbeat, `body` is unused. */
static void send_body(struct notifier *n, const struct receiver *r, struct buf *body, struct http_post post)
{
    post.url = r->settings.url;

    /* A heartbeat is a GET, because some monitors accept nothing else. */
    post.is_get = r->settings.format == NOTIFY_HEARTBEAT;
    if (!post.is_get) post.body = str_c(buf_cstr(body));
    post.timeout_ms = TIMEOUT_MS;
    post.max_answer_bytes = RESPONSE_BYTES;
    post.arg = n;
    http_post(n->poster, &post);
}

static void plan_retry(struct receiver *r, int64_t retry_after_secs, int64_t now_ms)
{
    r->backoff_ms = r->backoff_ms ? 2 * r->backoff_ms : FIRST_RETRY_MS;
    if (r->backoff_ms > LONGEST_RETRY_MS) r->backoff_ms = LONGEST_RETRY_MS;
    r->retry_ms = now_ms + r->backoff_ms;

    if (retry_after_secs > LONGEST_RETRY_AFTER_SECS) retry_after_secs = LONGEST_RETRY_AFTER_SECS;
    if (retry_after_secs > r->backoff_ms / 1000) r->retry_ms = now_ms + retry_after_secs * 1000;
}

static void store_deliveries(struct notifier *n)
{
    if (!n->has_unstored || !n->c.leads(n->c.arg)) return;
    n->has_unstored = false;

    size_t capacity = 0;
    for (uint32_t i = 0; i < n->n_receivers; i++) capacity += map_count(&n->receivers[i]->ledger.entries);
    struct arena scratch = { 0 };
    struct api_notified_problems all = { .has_problems = true,
                                         .problems = ARENA_ARRAY(&scratch, struct api_notified_problem, capacity) };
    for (uint32_t i = 0; i < n->n_receivers; i++)
        notify_ledger_export(&n->receivers[i]->ledger, n->receivers[i]->settings.id, &all);
    n->c.store(&all, n->c.arg);
    arena_release(&scratch);
}

static void on_response(const struct http_post *post, int err, int status, struct str body)
{
    (void)body;
    struct notifier *n = post->arg;
    uint32_t i = 0;
    while (i < n->n_receivers && n->receivers[i]->post != post->id) i++;
    if (i == n->n_receivers) return; /* a reload has removed it */

    struct receiver *r = n->receivers[i];
    r->post = 0;
    r->last = outcome_of(err, status);
    if (!r->last.is_delivered) {
        stat_add(n->failed, 1);
        logline(LOG_WARN, "notification-failed", "receiver=%u reason=\"%s\"", i + 1, r->last.text);
        plan_retry(r, post->retry_after_secs, (int64_t)uv_now(n->c.loop));
        return;
    }

    r->backoff_ms = 0;
    if (r->settings.format == NOTIFY_HEARTBEAT) return;

    stat_add(n->delivered, 1);
    logline(LOG_INFO, "notification-delivered", "receiver=%u", i + 1);
    notify_ledger_note_delivery(&r->ledger);
    n->has_unstored = true;
    store_deliveries(n);
}

/* ---------------- problems ---------------- */

/* One failure is usual, so only a failed retry is a problem. */
static void report_failures(struct notifier *n)
{
    struct buf reason = { 0 };
    for (uint32_t i = 0; i < n->n_receivers; i++) {
        if (n->receivers[i]->backoff_ms <= FIRST_RETRY_MS) continue;
        if (reason.len) buf_addc(&reason, ' ');
        buf_addf(&reason, "Receiver %u of -notify_config gets no messages: %s.", i + 1, n->receivers[i]->last.text);
    }
    problem_set(n->c.sched, PROBLEM_NOTIFY_FAILING, STR(""), n->c.now_ms(n->c.arg),
                str_c(reason.len ? buf_cstr(&reason) : NULL));
    buf_release(&reason);
}

static bool matches_patterns(const struct receiver *r, struct str job)
{
    assert(job.p[job.n] == '\0');
    for (uint32_t i = 0; i < r->settings.n_jobs; i++)
        if (fnmatch(r->settings.jobs[i].p, job.p, FNM_PATHNAME) == 0) return true;
    return false;
}

static bool matches_job_of_application(const struct receiver *r, const struct store *store, struct str application)
{
    const struct api_feature_record *record = store_record(store, API_RECORD_KIND_APPLICATION, application);
    const struct api_stored_application *app = record ? record->application : NULL;
    struct arena scratch = { 0 };
    bool matches = false;
    for (uint32_t i = 0; app && i < app->n_job_names && !matches; i++) {
        struct api_job_key job = { app->key->role, app->key->environment, app->job_names[i] };
        matches = matches_patterns(r, job_key_text(&job, &scratch));
    }
    arena_release(&scratch);
    return matches;
}

static bool is_wanted(const struct notifier *n, const struct receiver *r, const struct problem *p)
{
    /* It would learn of its own failure only when that is over. */
    if (p->kind == PROBLEM_NOTIFY_FAILING && r->backoff_ms) return false;

    if (!r->settings.n_jobs) return true;
    if (problem_kinds[p->kind].subject != SUBJECT_JOB) return false;

    if (matches_patterns(r, p->subject)) return true;

    /* A failed release stands for the updates that it has rolled back, so the receivers of its jobs get it too. */
    return p->kind == PROBLEM_RELEASE_FAILED && matches_job_of_application(r, sched_store(n->c.sched), p->subject);
}

static void serve_heartbeat(struct notifier *n, struct receiver *r, int64_t now_ms)
{
    /* A failed call is retried before the minute is over, so that one lost request raises no alarm. */
    int64_t due_ms = r->backoff_ms ? r->retry_ms : r->beat_ms;
    if (now_ms < due_ms || !n->c.can_run_tasks(n->c.arg)) return;

    /* One round earlier, so that two calls are never more than a minute apart. */
    r->beat_ms = now_ms + HEARTBEAT_MS - ROUND_MS;
    r->post = ++n->n_posts;
    send_body(n, r, NULL, (struct http_post){ .cb = on_response, .id = r->post });
}

static void serve_receiver(struct notifier *n, struct receiver *r, int64_t now_ms)
{
    if (r->post) return;
    if (r->settings.format == NOTIFY_HEARTBEAT) {
        serve_heartbeat(n, r, now_ms);
        return;
    }

    if (!r->walk.at) problems_walk(n->c.sched, &r->walk);
    const struct problem *p;
    for (int i = 0; i < LIMIT_READ_ROWS && (p = problems_next(&r->walk)); i++)
        if (is_wanted(n, r, p)) notify_ledger_watch(&r->ledger, p, now_ms);

    /* Without news there is no retry that could end a failure. */
    if (!notify_ledger_review(&r->ledger, n->c.sched, now_ms)) r->backoff_ms = 0;
    if (now_ms < r->retry_ms || !notify_ledger_is_due(&r->ledger, now_ms)) return;

    struct buf body = { 0 };
    struct notify_sender from = sender_for(n, r);
    notify_write_news(&from, &r->ledger, &body);
    r->post = ++n->n_posts;
    send_body(n, r, &body, (struct http_post){ .cb = on_response, .id = r->post });
    buf_release(&body);
}

static void on_turn(uv_timer_t *t)
{
    struct notifier *n = t->data;
    if (!n->c.leads(n->c.arg)) return;

    int64_t now_ms = (int64_t)uv_now(n->c.loop);
    for (uint32_t i = 0; i < n->n_receivers; i++) {
        struct receiver *r = n->receivers[i];
        if (!r->has_imported)
            notify_ledger_import(&r->ledger, r->settings.id, store_notified(sched_store(n->c.sched)), now_ms);
        r->has_imported = true;
    }
    store_deliveries(n);
    report_failures(n);
    if (n->n_receivers) serve_receiver(n, n->receivers[n->n_turns++ % n->n_receivers], now_ms);
}

/* ---------------- the test message ---------------- */

static void on_test_response(const struct http_post *post, int err, int status, struct str body)
{
    (void)body;
    struct notifier *n = post->arg;
    struct outcome outcome = outcome_of(err, status);
    struct api_notification_test *result = &n->test.results[post->id];
    THRIFT_SET(result, delivered, outcome.is_delivered);
    result->outcome = arena_str(&n->test.arena, str_c(outcome.text));
    if (--n->test.n_waiting) return;

    struct api_notification_tests results = { .has_receivers = true,
                                              .receivers = n->test.results,
                                              .n_receivers = n->test.n };
    n->test.cb(&results, n->test.arg);
    n->test.cb = NULL;
    arena_release(&n->test.arena);
}

/* Brackets may enclose any character. */
static bool has_impossible_character(struct str pattern)
{
    bool in_brackets = false;
    for (const char *c = pattern.p; c < pattern.p + pattern.n; c++) {
        if (in_brackets || *c == '[')
            in_brackets = *c != ']' || c[-1] == ':';
        else if (!strchr("*?/\\", *c) && !identifier_valid((struct str){ c, 1 }))
            return true;
    }
    return in_brackets;
}

/* Why a pattern with three parts matches no job, or unset. Without a store, only if no job could ever match it. */
static struct str pattern_warning(struct str pattern, const struct sched_config *c, const struct store *store,
                                  struct arena *a)
{
    struct str rest = pattern, role = str_cut(&rest, '/');
    struct str environment = arena_str(a, str_cut(&rest, '/'));
    if (has_impossible_character(pattern))
        return arena_strf(a, "%s can match no job: keys have only letters, digits and '_.-'.", pattern.p);
    if (identifier_valid(environment) && !c->environment_ok(environment, c->environment_arg))
        return arena_strf(
            a, "%s can match no job: %s is not an allowed environment. Write ROLE/ENVIRONMENT/NAME, without a cluster.",
            pattern.p, environment.p);
    if (store && identifier_valid(role) && !store_role(store, role))
        return arena_strf(a, "%s matches no job now: none has the role %.*s.", pattern.p, STR_ARG(role));
    return (struct str){ 0 };
}

/* A result that has only the warnings about the receiver's patterns. The store may be NULL. */
static struct api_notification_test check_patterns(const struct notifier *n, const struct notify_receiver *r,
                                                   const struct store *store, struct arena *a)
{
    struct api_notification_test result = { .warnings = ARENA_ARRAY(a, struct str, r->n_jobs) };
    for (uint32_t i = 0; i < r->n_jobs; i++) {
        struct str warning = pattern_warning(r->jobs[i], n->c.sched_config, store, a);
        if (warning.p) result.warnings[result.n_warnings++] = warning;
    }
    result.has_warnings = result.n_warnings > 0;
    return result;
}

int notifier_test(struct notifier *n, struct str user, notifier_test_cb cb, void *arg)
{
    assert(n->n_receivers > 0);
    if (n->test.cb) return ERR_BUSY;
    n->test.cb = cb;
    n->test.arg = arg;
    n->test.n = n->test.n_waiting = n->n_receivers;

    for (uint32_t i = 0; i < n->n_receivers; i++) {
        const struct receiver *r = n->receivers[i];
        n->test.results[i] = check_patterns(n, &r->settings, sched_store(n->c.sched), &n->test.arena);

        struct buf body = { 0 };
        struct notify_sender from = sender_for(n, r);
        notify_write_test(&from, user, &body);
        send_body(n, r, &body, (struct http_post){ .cb = on_test_response, .id = i });
        buf_release(&body);
    }
    return 0;
}

/* ---------------- start and end ---------------- */

static void free_receivers(struct notifier *n)
{
    while (n->n_receivers) {
        struct receiver *r = n->receivers[--n->n_receivers];
        cursor_end(&r->walk);
        notify_ledger_release(&r->ledger);
        free(r);
    }
}

/* Takes the receiver with this id out of the notifier, or makes a new one. */
static struct receiver *take_receiver(struct notifier *n, int32_t id)
{
    for (uint32_t i = 0; i < n->n_receivers; i++) {
        struct receiver *r = n->receivers[i];
        if (r->settings.id != id) continue;
        n->receivers[i] = n->receivers[--n->n_receivers];
        return r;
    }
    return xcalloc(1, sizeof(struct receiver));
}

static void warn_of_patterns(const struct notifier *n, const struct notify_settings *settings)
{
    struct arena a = { 0 };
    for (uint32_t i = 0; i < settings->n; i++) {
        struct api_notification_test found = check_patterns(n, &settings->receivers[i], NULL, &a);
        for (uint32_t k = 0; k < found.n_warnings; k++)
            log_settings_warning(arena_textf(&a, "-notify_config, receiver %u: %s", i + 1, found.warnings[k].p));
    }
    arena_release(&a);
}

void notifier_configure(struct notifier *n, const struct notify_settings *settings)
{
    assert(settings->n <= LIMIT_NOTIFY_RECEIVERS);
    warn_of_patterns(n, settings);
    struct receiver *next[LIMIT_NOTIFY_RECEIVERS] = { 0 };
    for (uint32_t i = 0; i < settings->n; i++) {
        next[i] = take_receiver(n, settings->receivers[i].id);
        next[i]->settings = settings->receivers[i];
        next[i]->ledger.after_ms = settings->receivers[i].after_ms;
    }
    free_receivers(n);
    for (; n->n_receivers < settings->n; n->n_receivers++) n->receivers[n->n_receivers] = next[n->n_receivers];
    uv_timer_start(n->timer, on_turn, 0, settings->n ? ROUND_MS / settings->n : ROUND_MS);
}

uint32_t notifier_receivers(const struct notifier *n)
{
    return n->n_receivers;
}

struct notifier *notifier_new(const struct notifier_config *c)
{
    struct notifier *n = xcalloc(1, sizeof(*n));
    n->c = *c;
    n->poster = http_poster_new(c->loop, c->tls);
    n->delivered = stats_int(c->stats, "notifications_delivered");
    n->failed = stats_int(c->stats, "notifications_failed");
    n->timer = loop_timer_new(c->loop, n);
    return n;
}

void notifier_close(struct notifier *n)
{
    if (!n) return;
    if (n->test.cb) n->test.cb(NULL, n->test.arg);
    arena_release(&n->test.arena);
    loop_handle_free(n->timer);
    free_receivers(n);
    http_poster_close(n->poster);
    free(n);
}
