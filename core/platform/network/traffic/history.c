/* The last hour of each job's requests, and their metrics. */
#include "core/platform/network/traffic/traffic.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/stats.h"
#include "core/status/problems.h"

#include <assert.h>

enum {
    MINUTE_STEPS = 60 * 1000 / TRAFFIC_STEP_MS,
    KEPT_STEPS = 60 * MINUTE_STEPS,
    RECENT_STEPS = 5 * MINUTE_STEPS,

    PROBLEM_STEPS = 15 * MINUTE_STEPS,
    PROBLEM_REQUESTS = 50,
    PROBLEM_ERRORS = 10,
    PROBLEM_PERCENT = 10,
};

struct period {
    struct tally tally;
    double total_ms;      /* the response times of all its requests */
    int64_t stray_errors; /* those of its errors that scanners have caused */
};

enum metric { METRIC_REQUESTS, METRIC_ERRORS, METRIC_RESPONSE_TIME, METRICS };

struct job_traffic {
    struct map_link by_text; /* first member */
    struct sched_timer expiry;
    struct stat *metrics[METRICS];   /* NULL beyond LIMIT_TRAFFIC_METRIC_JOBS */
    int64_t last_step;               /* of the latest report */
    struct period steps[KEPT_STEPS]; /* a ring */
};

struct traffic {
    struct map jobs;
    uint32_t n_with_metrics;
    struct stat *requests, *errors;
};

static struct job_traffic *find_job(const struct sched *s, struct str job)
{
    return (struct job_traffic *)map_find(&s->traffic->jobs, job);
}

/* Steps are counted from the time at which this process began to lead. */
static int64_t present_step(const struct sched *s)
{
    assert(s->mono_ms >= s->leading_ms);
    return (s->mono_ms - s->leading_ms) / TRAFFIC_STEP_MS;
}

/* ---------------- adding ---------------- */

static const char *metric_name(struct sched *s, const struct job_traffic *j, enum metric m)
{
    static const char *const prefixes[METRICS] = { "job_requests_", "job_request_errors_", "job_response_ms_" };
    return arena_textf(&s->step.scratch, "%s%s", prefixes[m], j->by_text.key.p);
}

static void add_metrics(struct sched *s, struct job_traffic *j)
{
    if (j->metrics[0] || s->traffic->n_with_metrics == LIMIT_TRAFFIC_METRIC_JOBS) return;
    s->traffic->n_with_metrics++;
    for (enum metric m = 0; m < METRICS; m++) j->metrics[m] = stats_int_untracked(s->stats, metric_name(s, j, m));
}

static void forget_job(struct sched *s, struct job_traffic *j)
{
    sched_timer_cancel(s, &j->expiry);
    map_delete(&s->traffic->jobs, j);
}

static void on_expiry(struct sched *s, struct sched_timer *t)
{
    struct job_traffic *j = container_of(t, struct job_traffic, expiry);
    if (j->metrics[0]) {
        s->traffic->n_with_metrics--;
        for (enum metric m = 0; m < METRICS; m++) stats_remove(s->stats, metric_name(s, j, m));
    }
    forget_job(s, j);
}

/* NULL: there are too many. */
static struct job_traffic *find_or_add_job(struct sched *s, struct str job)
{
    struct job_traffic *j = find_job(s, job);
    if (j || map_count(&s->traffic->jobs) == LIMIT_TRAFFIC_JOBS) return j;

    j = map_add_new(&s->traffic->jobs, job, sizeof(*j));
    j->last_step = present_step(s);
    return j;
}

void traffic_add(struct sched *s, struct str job, const struct api_traffic_figures *figures)
{
    assert(figures->errors >= 0 && figures->errors <= figures->requests);
    stat_add(s->traffic->requests, figures->requests);
    stat_add(s->traffic->errors, figures->errors);
    struct job_traffic *j = figures->requests ? find_or_add_job(s, job) : NULL;
    if (!j) return;

    while (j->last_step < present_step(s)) j->steps[++j->last_step % KEPT_STEPS] = (struct period){ 0 };
    struct period *now = &j->steps[j->last_step % KEPT_STEPS];
    tally_add(&now->tally, (struct tally){ figures->requests, figures->errors });
    now->stray_errors += figures->stray_errors;
    now->total_ms += figures->response_ms * (double)figures->requests;
    sched_timer_set(s, &j->expiry, TIMER_NEEDS_NOTHING, (int64_t)KEPT_STEPS * TRAFFIC_STEP_MS, on_expiry);

    add_metrics(s, j);
    if (!j->metrics[0]) return;
    stat_add(j->metrics[METRIC_REQUESTS], figures->requests);
    stat_add(j->metrics[METRIC_ERRORS], figures->errors);
    stat_set(j->metrics[METRIC_RESPONSE_TIME], (int64_t)(now->total_ms / (double)now->tally.requests));
}

/* ---------------- reading ---------------- */

/* An age of 0 is the present step, which is incomplete. */
static struct period step_of_age(const struct sched *s, const struct job_traffic *j, int64_t age)
{
    assert(age >= 0 && age < KEPT_STEPS);
    int64_t step = present_step(s) - age;
    if (step < 0 || step > j->last_step) return (struct period){ 0 };
    return j->steps[step % KEPT_STEPS];
}

static void describe_period(struct api_traffic_figures *out, struct period p)
{
    THRIFT_SET(out, requests, p.tally.requests);
    THRIFT_SET(out, errors, p.tally.errors);
    if (p.tally.requests) THRIFT_SET(out, response_ms, p.total_ms / (double)p.tally.requests);
}

struct api_traffic_figures *traffic_recent(const struct sched *s, struct str job, struct arena *a)
{
    const struct job_traffic *j = find_job(s, job);
    if (!j) return NULL;

    struct period sum = { 0 };
    for (int age = 0; age < RECENT_STEPS; age++) {
        struct period step = step_of_age(s, j, age);
        tally_add(&sum.tally, step.tally);
        sum.total_ms += step.total_ms;
    }

    struct api_traffic_figures *figures = ARENA_NEW(a, struct api_traffic_figures);
    describe_period(figures, sum);
    return figures;
}

struct api_job_traffic_result *traffic_history(const struct sched *s, struct str job, struct arena *a)
{
    const struct job_traffic *j = find_job(s, job);
    int64_t n = j ? present_step(s) : 0;
    if (n >= KEPT_STEPS) n = KEPT_STEPS - 1;

    struct api_job_traffic_result *result = ARENA_NEW(a, struct api_job_traffic_result);
    result->recent = traffic_recent(s, job, a);
    THRIFT_SET(result, step_ms, TRAFFIC_STEP_MS);
    THRIFT_SET(result, end_ms, s->wall_ms - (s->mono_ms - s->leading_ms) % TRAFFIC_STEP_MS);
    THRIFT_SET(result, points, ARENA_ARRAY(a, struct api_traffic_figures, (size_t)n));
    for (int64_t age = n; age > 0; age--) describe_period(&result->points[result->n_points++], step_of_age(s, j, age));
    return result;
}

struct tally traffic_failing(const struct sched *s, struct str job, bool is_listed)
{
    const struct job_traffic *j = find_job(s, job);
    if (!j) return (struct tally){ 0 };

    /* A busy job is judged by its last minute, and a quiet one by as much time as gives enough requests. */
    struct tally sum = { 0 };
    for (int age = 0; age < PROBLEM_STEPS && (age < MINUTE_STEPS || sum.requests < PROBLEM_REQUESTS); age++) {
        struct period step = step_of_age(s, j, age);
        sum.requests += step.tally.requests - step.stray_errors;
        sum.errors += step.tally.errors - step.stray_errors;
    }

    /* A problem ends at half of its thresholds, so that a rate near them causes only one notification. */
    int64_t errors = is_listed ? 2 * sum.errors : sum.errors;
    if (errors < PROBLEM_ERRORS || 100 * errors < PROBLEM_PERCENT * sum.requests) return (struct tally){ 0 };
    return sum;
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    s->traffic->requests = stats_int(s->stats, "edge_requests");
    s->traffic->errors = stats_int(s->stats, "edge_request_errors");
}

static void release(struct sched *s)
{
    map_delete_all(&s->traffic->jobs);
}

static struct str describe_failing(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a)
{
    if (fact != FACT_FAILING_REQUESTS) return (struct str){ 0 };

    struct str job = store_job(s->store, key)->text;
    struct tally latest = traffic_failing(s, job, problem_of(s, PROBLEM_JOB_FAILING_REQUESTS, job) != NULL);
    if (!latest.errors) return (struct str){ 0 };
    return arena_strf(a, "%lld of the last %lld requests (%.0f%%) got a status of 5xx, or no whole response.",
                      (long long)latest.errors, (long long)latest.requests, 100 * tally_rate(latest));
}

const struct sched_feature traffic_feature = {
    .state = FEATURE_STATE(traffic),
    .init = init,
    .release = release,
    .job_fact = describe_failing,
};
