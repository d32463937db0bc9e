/* Compares the failed requests of an update's new version with those of the old one. The watch (core/gate/watch.c) acts
 * on the result. All new tasks count together, since one alone may get few requests. */
#include "core/traffic/traffic.h"

#include "core/base/map.h"
#include "core/base/text.h"
#include "core/sched/group_support.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_routes.h"

#include <assert.h>
#include <math.h>

enum {
    ENOUGH_REQUESTS = 20,
    ENOUGH_ERRORS = 5,
    DOUBTFUL_ERRORS = 2,
    TASK_REQUESTS = 200, /* about so many of a task's latest requests are kept */
    SHORTEST_WATCH_SECS = 5,
    MILLION = 1000 * 1000,
};

/* The new rate is clearly higher if it exceeds the old one both by this factor and by so many standard errors. */
#define CLEAR_FACTOR 1.25
#define CLEAR_STANDARD_ERRORS 3

/* A running task that has had requests. */
struct serving_task {
    struct map_link by_id; /* first member */
    struct tally latest;
    char id[];
};

/* Of a job whose active update has the option. */
struct comparison {
    struct map_link by_job; /* first member */
    struct str update_id;
    int64_t update_ms; /* when it was created, on the wall clock */
    uint64_t version;  /* the hash of the new config */
    double limit;
    bool is_inherited; /* the update began under another leader */

    struct tally new_tasks, old_tasks; /* in the same period */
    struct tally stopped_tasks;        /* the last requests of old ones */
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

bool error_rate_request_ok(struct command *c, const struct api_job_update_request *request)
{
    struct str value = metadata_value(request->metadata, request->n_metadata, STR(OPTION_MAX_ERROR_RATE));
    if (!value.p) return true;
    if (!parse_limit(value, &(double){ 0 }))
        return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                            "Metadata " OPTION_MAX_ERROR_RATE " must be an integer from 0 to %d (got \"%.*s\").",
                            MILLION, STR_ARG(value));
    if (!sched_group_supports(c->s, GROUP_FEATURES_0_7))
        return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                            "update.max_error_rate needs release 0.7 or later on every scheduler: an older leader "
                            "would ignore it.");

    if (!task_has_routes(request->task_config))
        command_warn(c,
                     STR("update.max_error_rate has no effect without \"routes\", since the edges count the errors"));
    else if (request->settings->min_wait_in_instance_running_ms < SHORTEST_WATCH_SECS * 1000)
        command_warn(c, arena_strf(c->a,
                                   "with an update.watch below %d s, the update may complete before the edges have "
                                   "reported the requests that update.max_error_rate needs",
                                   SHORTEST_WATCH_SECS));
    return true;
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
    map_remove(&s->error_rates->comparisons, &c->by_job);
    arena_release(&c->arena);
    free(c);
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
    c = xcalloc(1, sizeof(*c));
    c->update_id = arena_str(&c->arena, summary->key->id);
    c->update_ms = summary->state->created_timestamp_ms;
    c->version = version->hash;
    c->limit = limit;
    c->is_inherited = s->wall_ms - c->update_ms > s->mono_ms - s->leading_ms;
    config_unref(version);
    map_add(&s->error_rates->comparisons, &c->by_job, arena_str(&c->arena, j->text));
    return c;
}

/* A task from before the update is old even if it has the new config. So an update that only adds instances to an
 * overloaded service, or changes it in place, is not blamed for its errors. */
static bool is_new_task(const struct comparison *c, const struct task *t)
{
    return t->config->hash == c->version && t->events[0].timestamp_ms >= c->update_ms;
}

/* ---------------- judging ---------------- */

/* The higher rate counts. So an outage of a database excuses the new version, even after the last old task has
 * stopped. */
static struct tally old_requests(const struct comparison *c)
{
    struct tally running = c->old_tasks, stopped = c->stopped_tasks;
    if (tally_rate(stopped) > tally_rate(running)) return stopped;
    if (tally_rate(running) > tally_rate(stopped)) return running;
    return running.requests > stopped.requests ? running : stopped;
}

/* Whether the new rate is too high, although that may be chance. */
static bool is_suspect(const struct comparison *c)
{
    double rate = tally_rate(c->new_tasks);
    return rate > c->limit && rate > CLEAR_FACTOR * tally_rate(old_requests(c));
}

static double variance_of_rate(struct tally t)
{
    return t.requests ? tally_rate(t) * (1 - tally_rate(t)) / (double)t.requests : 0;
}

static bool fails_too_many(const struct comparison *c)
{
    if (c->new_tasks.requests < ENOUGH_REQUESTS || c->new_tasks.errors < ENOUGH_ERRORS) return false;
    if (!is_suspect(c)) return false;

    /* An old version without requests has failed none. After a failover, its figures may be missing instead. */
    struct tally old = old_requests(c);
    if (c->is_inherited && old.requests < ENOUGH_REQUESTS) return false;

    double standard_error = sqrt(variance_of_rate(c->new_tasks) + variance_of_rate(old));
    return tally_rate(c->new_tasks) - tally_rate(old) > CLEAR_STANDARD_ERRORS * standard_error;
}

/* NULL unless the task has had requests, and runs the new version. */
static const struct comparison *comparison_judging(const struct sched *s, const struct task *t)
{
    if (!s->error_rates->comparisons.first || !map_find(&s->error_rates->tasks, t->id)) return NULL;
    const struct job *j = store_job_of(t);
    const struct comparison *c = find_comparison(s, j->text);
    return c && is_current(c, j) && is_new_task(c, t) ? c : NULL;
}

bool error_rate_rejects(const struct sched *s, const struct task *t)
{
    const struct comparison *c = comparison_judging(s, t);
    return c && fails_too_many(c);
}

bool error_rate_doubts(const struct sched *s, const struct task *t)
{
    const struct comparison *c = comparison_judging(s, t);
    return c && c->new_tasks.requests < ENOUGH_REQUESTS && c->new_tasks.errors >= DOUBTFUL_ERRORS && is_suspect(c);
}

struct str error_rate_explain(const struct sched *s, const struct task *t, struct arena *a)
{
    const struct comparison *c = find_comparison(s, store_job_of(t)->text);
    assert(c);
    struct tally old = old_requests(c);
    return arena_strf(a,
                      "the new version failed %lld of %lld requests (%.3g%%; update.max_error_rate is %g%%), and the "
                      "old one %lld of %lld",
                      (long long)c->new_tasks.errors, (long long)c->new_tasks.requests, 100 * tally_rate(c->new_tasks),
                      100 * c->limit, (long long)old.errors, (long long)old.requests);
}

/* ---------------- counting ---------------- */

static void remember_requests(struct sched *s, const struct task *t, struct tally more)
{
    struct serving_task *serving = (struct serving_task *)map_find(&s->error_rates->tasks, t->id);
    if (!serving) {
        serving = xcalloc(1, sizeof(*serving) + t->id.n);
        memcpy(serving->id, t->id.p, t->id.n);
        map_add(&s->error_rates->tasks, &serving->by_id, (struct str){ serving->id, t->id.n });
    }

    struct tally *latest = &serving->latest;
    if (latest->requests > TASK_REQUESTS) *latest = (struct tally){ latest->requests / 2, latest->errors / 2 };
    tally_add(latest, more);
}

/* A period ends when a task comes or goes. Earlier successes then hide no errors, and an outage has the same weight in
 * both versions. The period goes on if it has not yet shown that the new version is good enough. */
static void end_period(struct comparison *c)
{
    bool is_undecided = c->new_tasks.requests < ENOUGH_REQUESTS || is_suspect(c);
    if (c->new_tasks.requests && is_undecided) return;
    c->new_tasks = c->old_tasks = (struct tally){ 0 };
}

/* NULL also if the task is stopping or unreachable, because its errors then say nothing about its version. */
static const struct task *running_task(const struct sched *s, struct str id)
{
    const struct task *t = store_task(s->store, id);
    return t && t->status == API_SCHEDULE_STATUS_RUNNING && t->n_events ? t : NULL;
}

void error_rate_count(struct sched *s, const struct api_task_traffic *entries, uint32_t n)
{
    /* New periods begin first, so that the whole report counts in them. */
    for (uint32_t i = 0; i < n; i++) {
        const struct task *t = running_task(s, entries[i].task_id);
        struct comparison *c = t ? comparison_of(s, store_job_of(t)) : NULL;
        if (c && !map_find(&s->error_rates->tasks, t->id)) end_period(c);
    }

    for (uint32_t i = 0; i < n; i++) {
        const struct task *t = running_task(s, entries[i].task_id);
        if (!t) continue;

        struct tally more = { entries[i].figures->requests, entries[i].figures->errors };
        assert(more.errors >= 0 && more.errors <= more.requests);
        remember_requests(s, t, more);
        struct comparison *c = comparison_of(s, store_job_of(t));
        if (c) tally_add(is_new_task(c, t) ? &c->new_tasks : &c->old_tasks, more);
    }
}

/* ---------------- the feature ---------------- */

static void forget_task(struct sched *s, struct serving_task *serving)
{
    map_remove(&s->error_rates->tasks, &serving->by_id);
    free(serving);
}

static void on_task_changed(struct sched *s, const struct task_changed *change)
{
    const struct task *t = change->task;
    if (!s->error_rates->tasks.first || (t->status == API_SCHEDULE_STATUS_RUNNING && !change->deleted)) return;
    struct serving_task *serving = (struct serving_task *)map_find(&s->error_rates->tasks, t->id);
    if (!serving) return;

    struct comparison *c = comparison_of(s, store_job(s->store, task_job(t)));
    if (c) end_period(c);
    if (c && !is_new_task(c, t)) {
        /* A busy task replaces the earlier ones, since its requests are more recent. */
        if (serving->latest.requests >= TASK_REQUESTS / 2) c->stopped_tasks = (struct tally){ 0 };
        tally_add(&c->stopped_tasks, serving->latest);
    }
    forget_task(s, serving);
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!s->error_rates->comparisons.first) return;
    struct comparison *c = find_comparison(s, job_key_text(key, &s->step.scratch));
    if (c && !is_current(c, store_job(s->store, key))) end_comparison(s, c);
}

static void init(struct sched *s)
{
    s->error_rates = xcalloc(1, sizeof(*s->error_rates));
}

static void release(struct sched *s)
{
    struct error_rates *all = s->error_rates;
    while (all->tasks.first) forget_task(s, (struct serving_task *)all->tasks.first);
    while (all->comparisons.first) end_comparison(s, (struct comparison *)all->comparisons.first);
    free(all);
}

const struct sched_feature error_rate_feature = {
    .init = init,
    .release = release,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
};
