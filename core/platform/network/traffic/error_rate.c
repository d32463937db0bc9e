/* Collects the requests of an update's two versions, for evidence.c to judge. The watch (core/replace/watch.c) acts on
 * the result. All new tasks count together, since one alone may get few requests. */
#include "core/platform/network/traffic/traffic.h"

#include "core/base/map.h"
#include "core/base/text.h"
#include "core/sched/group_support.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_routes.h"
#include "core/platform/network/traffic/evidence.h"

#include <assert.h>

enum {
    TASK_REQUESTS = 200, /* about so many of a task's latest requests are kept */
    TASK_REPORTS = 8,    /* and so many of its reports */
    OUTAGE_ERRORS = 3,
    SHORTEST_WATCH_SECS = 5,
    MILLION = 1000 * 1000,
};

/* A running task that has had requests. */
struct serving_task {
    struct map_link by_id; /* first member */
    struct tally latest;
    struct tally reports[TASK_REPORTS]; /* the newest first */
};

/* Of a job whose active update has the option. */
struct comparison {
    struct map_link by_job; /* first member */
    struct str update_id;
    int64_t update_ms; /* when it was created, on the wall clock */
    uint64_t version;  /* the hash of the new config */
    struct evidence evidence;

    /* While a report is being counted. */
    struct versions report;
    struct tally new_visitors; /* report.new_tasks without scanners */
    struct arena arena;
};

struct error_rates {
    struct map tasks, comparisons;
};

/* ---------------- the option ---------------- */

static bool parse_limit(struct str value, double *ret)
{
    int64_t parts;
    if (!value.n || !text_parse_i64(value, &parts) || parts < 0 || parts > MILLION) return false;
    *ret = (double)parts / MILLION;
    return true;
}

/* Fails the command if the option is invalid, and warns if it can have no effect. */
static bool request_ok(struct command *c, const struct api_job_update_request *request)
{
    struct str value = metadata_value(request->metadata, request->n_metadata, STR(OPTION_MAX_ERROR_RATE));
    if (!value.p) return true;
    if (!parse_limit(value, &(double){ 0 }))
        return REJECT(c, "Metadata " OPTION_MAX_ERROR_RATE " must be an integer from 0 to %d (got \"%.*s\").", MILLION,
                      STR_ARG(value));
    if (!command_group_ok(c, "Field \"update.max_error_rate\"")) return false;

    if (!task_has_routes(request->task_config))
        command_warn(c,
                     STR("update.max_error_rate has no effect without \"routes\", since the edges count the errors"));
    else if (request->settings->min_wait_in_instance_running_ms < SHORTEST_WATCH_SECS * 1000)
        WARN(c,
             "with an update.watch below %d s, the update may complete before the edges have "
             "reported the requests that update.max_error_rate needs",
             SHORTEST_WATCH_SECS);
    return true;
}

static bool on_deployment(struct command *c, enum deploy_phase phase, const struct deployed_job *job)
{
    return phase != DEPLOY_CHECK_UPDATE || request_ok(c, job->update_request);
}

/* ---------------- comparisons ---------------- */

static struct comparison *find_comparison(const struct sched *s, struct str job)
{
    return (struct comparison *)map_find(&s->error_rates->comparisons, job);
}

/* `j` may be NULL. */
static bool is_current(const struct comparison *c, const struct job *j)
{
    return j && j->active_update && str_eq(j->active_update->update->summary->key->id, c->update_id);
}

static void end_comparison(struct sched *s, struct comparison *c)
{
    arena_release(&c->arena);
    map_delete(&s->error_rates->comparisons, c);
}

/* Begins it if need be. NULL: the job has no active update with the option. */
static struct comparison *comparison_of(struct sched *s, const struct job *j)
{
    if (!j || !j->active_update) return NULL;
    struct comparison *c = find_comparison(s, j->text);
    if (c && is_current(c, j)) return c;
    if (c) end_comparison(s, c);

    const struct api_job_update_summary *summary = j->active_update->update->summary;
    const struct api_instance_task_config *desired = j->active_update->update->instructions->desired_state;
    struct str option = metadata_value(summary->metadata, summary->n_metadata, STR(OPTION_MAX_ERROR_RATE));
    double limit;
    if (!desired || !parse_limit(option, &limit)) return NULL;

    struct config *version = store_intern_config(s->store, desired->task);
    c = map_add_new(&s->error_rates->comparisons, j->text, sizeof(*c));
    c->update_id = arena_str(&c->arena, summary->key->id);
    c->update_ms = summary->state->created_timestamp_ms;
    c->version = version->hash;
    c->evidence.limit = limit;
    c->evidence.misses_history = s->wall_ms - c->update_ms > s->mono_ms - s->leading_ms;
    config_unref(version);
    return c;
}

/* A task from before the update is old even if it has the new config. So an update that only adds instances to an
 * overloaded service, or changes it in place, is not blamed for its errors. */
static bool is_new_task(const struct comparison *c, const struct task *t)
{
    return t->config->hash == c->version && t->events[0].timestamp_ms >= c->update_ms;
}

/* ---------------- judging ---------------- */

/* NULL unless the task has had requests, and runs the new version. */
static const struct comparison *comparison_judging(const struct sched *s, const struct task *t)
{
    if (!s->error_rates->comparisons.first || !map_find(&s->error_rates->tasks, t->id)) return NULL;
    const struct job *j = store_job_of(t);
    const struct comparison *c = find_comparison(s, j->text);
    return c && is_current(c, j) && is_new_task(c, t) ? c : NULL;
}

static enum request_verdict judge_requests(const struct sched *s, const struct task *t, struct arena *a,
                                           struct str *ret_why)
{
    const struct comparison *c = comparison_judging(s, t);
    if (!c) return REQUESTS_ACCEPTED;

    struct versions v = { 0 };
    enum request_verdict verdict = evidence_judge(&c->evidence, &v);
    if (verdict != REQUESTS_REJECTED || !ret_why) return verdict;

    *ret_why =
        arena_strf(a,
                   "the new version failed %lld of %lld requests (%.3g%%; update.max_error_rate is %g%%), and the "
                   "old one %lld of %lld",
                   (long long)v.new_tasks.errors, (long long)v.new_tasks.requests, 100 * tally_rate(v.new_tasks),
                   100 * c->evidence.limit, (long long)v.old_tasks.errors, (long long)v.old_tasks.requests);
    return verdict;
}

/* ---------------- counting ---------------- */

static void remember_requests(struct sched *s, const struct task *t, struct tally more)
{
    struct serving_task *serving = (struct serving_task *)map_find(&s->error_rates->tasks, t->id);
    if (!serving) serving = map_add_new(&s->error_rates->tasks, t->id, sizeof(*serving));

    struct tally *latest = &serving->latest;
    if (latest->requests > TASK_REQUESTS) *latest = (struct tally){ latest->requests / 2, latest->errors / 2 };
    tally_add(latest, more);
    memmove(serving->reports + 1, serving->reports, sizeof(serving->reports) - sizeof(more));
    serving->reports[0] = more;
}

/* The task's latest requests, or only the very last if those show an outage that the earlier ones would dilute. */
static struct tally last_requests(const struct serving_task *serving)
{
    struct tally worst = serving->latest, last = { 0 };
    for (int i = 0; i < TASK_REPORTS; i++) {
        tally_add(&last, serving->reports[i]);
        bool is_outage = last.errors >= OUTAGE_ERRORS && tally_rate(last) > 2 * tally_rate(serving->latest);
        if (is_outage && tally_rate(last) >= tally_rate(worst)) worst = last;
    }
    return worst;
}

/* NULL also if the task is stopping or unreachable, because its errors then say nothing about its version. */
static const struct task *running_task(const struct sched *s, struct str id)
{
    const struct task *t = store_task(s->store, id);
    return t && t->status == API_SCHEDULE_STATUS_RUNNING && t->n_events ? t : NULL;
}

static bool has_old_task(const struct comparison *c, const struct job *j)
{
    uint32_t left = j->n_tasks - j->n_terminal;
    for (const struct task *t = NULL; left && (t = store_job_previous(j, t)); left--)
        if (task_runs_healthy(t) && !is_new_task(c, t)) return true;
    return false;
}

/* Does nothing if the report has been concluded already. */
static void conclude_report(struct comparison *c, const struct job *j)
{
    if (!c->report.new_tasks.requests && !c->report.old_tasks.requests) return;

    /* Scanners count while both versions meet them. Their errors may be those of visitors whose paths all differ. */
    if (c->report.old_tasks.requests || has_old_task(c, j))
        evidence_add_side_by_side(&c->evidence, c->report);
    else
        evidence_add_alone(&c->evidence, c->new_visitors);
    c->report = (struct versions){ 0 };
    c->new_visitors = (struct tally){ 0 };
}

static void count_for_task(struct sched *s, const struct task *t, const struct api_traffic_figures *figures)
{
    struct tally more = { figures->requests, figures->errors };
    assert(more.errors >= 0 && more.errors <= more.requests);
    remember_requests(s, t, more);

    struct comparison *c = comparison_of(s, store_job_of(t));
    if (!c) return;
    if (is_new_task(c, t)) {
        tally_add(&c->report.new_tasks, more);
        tally_add(&c->new_visitors, tally_of_visitors(figures));
    } else {
        tally_add(&c->report.old_tasks, more);
    }
}

void error_rate_count(struct sched *s, const struct api_task_traffic *entries, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct task *t = running_task(s, entries[i].task_id);
        if (!t) continue;

        /* A task's first requests begin a new period, in which the whole report will count. */
        struct comparison *c = comparison_of(s, store_job_of(t));
        if (c && !map_find(&s->error_rates->tasks, t->id)) evidence_end_period(&c->evidence);
        count_for_task(s, t, entries[i].figures);
    }

    for (uint32_t i = 0; i < n; i++) {
        const struct task *t = running_task(s, entries[i].task_id);
        struct comparison *c = t ? comparison_of(s, store_job_of(t)) : NULL;
        if (c) conclude_report(c, store_job_of(t));
    }
}

/* ---------------- the feature ---------------- */

static void on_task_changed(struct sched *s, const struct task_changed *change)
{
    const struct task *t = change->task;
    if (!s->error_rates->tasks.first || (t->status == API_SCHEDULE_STATUS_RUNNING && !change->deleted)) return;
    struct serving_task *serving = (struct serving_task *)map_find(&s->error_rates->tasks, t->id);
    if (!serving) return;

    struct comparison *c = comparison_of(s, store_job(s->store, task_job(t)));
    if (c) evidence_end_period(&c->evidence);
    if (c && !is_new_task(c, t)) {
        /* A task with many requests or errors replaces the earlier ones, since its requests are more recent. */
        struct tally last = last_requests(serving), *all = &c->evidence.old_last;
        if (last.requests >= TASK_REQUESTS / 2 || last.errors >= OUTAGE_ERRORS) *all = (struct tally){ 0 };
        tally_add(all, last);
    }
    map_delete(&s->error_rates->tasks, serving);
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!s->error_rates->comparisons.first) return;
    struct comparison *c = find_comparison(s, job_key_text(key, &s->step.scratch));
    if (c && !is_current(c, store_job(s->store, key))) end_comparison(s, c);
}

static void release(struct sched *s)
{
    struct error_rates *all = s->error_rates;
    map_delete_all(&all->tasks);
    while (all->comparisons.first) end_comparison(s, (struct comparison *)all->comparisons.first);
}

const struct sched_feature error_rate_feature = {
    .state = FEATURE_STATE(error_rates),
    .release = release,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
    .on_deployment = on_deployment,
    .judge_requests = judge_requests,
};
