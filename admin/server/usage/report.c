#include "admin/server/usage/report.h"

#include "admin/server/usage/files.h"
#include "core/base/order.h"
#include "core/status/problems.h"
#include "core/thrift/job_key.h"

#include <math.h>
#include <stdlib.h>

#define DAY_MS ((int64_t)USAGE_INTERVALS_PER_DAY * USAGE_INTERVAL_MS)

struct wanted_series {
    struct str key; /* first, for compare_str() */
    bool has_present;
    struct usage_row present;
};

uint32_t usage_parts(int64_t interval, int64_t from_ms, int64_t until_ms)
{
    uint32_t parts = 0;
    for (int64_t i = 0; i < USAGE_PARTS; i++) {
        int64_t start_ms = interval * USAGE_INTERVAL_MS + i * USAGE_PART_MS;
        if (from_ms < start_ms + USAGE_PART_MS && until_ms > start_ms) parts |= 1U << i;
    }
    return parts;
}

/* ---------------- the arguments ---------------- */

static const char *check_key(const struct api_job_key *key)
{
    const struct str parts[] = { key->role, key->environment, key->name };
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
        if (parts[i].p && !identifier_valid(parts[i])) return "job has a part that is no valid identifier.";
        if (parts[i].p && i && !parts[i - 1].p) return "job may lack only its last parts.";
    }
    return NULL;
}

/* Returns NULL, or why they are invalid. */
static const char *check_arguments(const struct api_get_job_usage_history_args *args)
{
    if (args->job && args->host.p) return "Pass either job or host, not both.";
    if (args->host.p && !args->host.n) return "host must not be empty.";
    if (args->since_ms < 0 || args->until_ms < 0) return "sinceMs and untilMs must not be negative.";
    if (args->has_until_ms && args->until_ms <= args->since_ms) return "untilMs must be later than sinceMs.";
    if (args->has_step_ms && (args->step_ms <= 0 || args->step_ms % USAGE_INTERVAL_MS || args->step_ms > DAY_MS))
        return "stepMs must be a multiple of 300000, up to 86400000.";
    return args->job ? check_key(args->job) : NULL;
}

static void select_series(struct usage_report *r, const struct api_get_job_usage_history_args *args)
{
    const struct api_job_key *job = args->job;
    if (args->host.p)
        r->key = arena_strf(&r->arena, USAGE_OF_MACHINE "%.*s", STR_ARG(args->host));
    else if (!job)
        r->key = STR(USAGE_OF_CLUSTER);
    else if (job->name.p)
        r->key = arena_strf(&r->arena, USAGE_OF_JOB "%s", job_key_text(job, &r->arena).p);
    else
        r->prefix = arena_strf(&r->arena, USAGE_OF_JOB "%.*s%s%.*s%s", STR_ARG(job->role), job->role.p ? "/" : "",
                               STR_ARG(job->environment), job->environment.p ? "/" : "");
}

static int64_t clamp(int64_t value, int64_t least, int64_t most)
{
    if (value < least) return least;
    return value > most ? most : value;
}

/* The period has whole steps, as far as it lies within the last 14 days. */
static void select_period(struct usage_report *r, const struct api_get_job_usage_history_args *args, int64_t now_ms)
{
    int64_t end = now_ms / USAGE_INTERVAL_MS + 1, oldest = clamp(end - USAGE_INTERVALS, 0, end);
    int64_t until_ms = args->has_until_ms ? args->until_ms : now_ms + 1;
    int64_t since_ms = args->has_since_ms ? args->since_ms : until_ms - DAY_MS;
    r->step = args->has_step_ms ? args->step_ms / USAGE_INTERVAL_MS : 1;

    int64_t step_ms = r->step * USAGE_INTERVAL_MS;
    r->first = clamp(since_ms / step_ms * r->step, oldest, end);
    r->end = clamp(((until_ms - 1) / step_ms + 1) * r->step, r->first, end);
    THRIFT_SET(&r->result, since_ms, r->first * USAGE_INTERVAL_MS);
    THRIFT_SET(&r->result, until_ms, r->end * USAGE_INTERVAL_MS);
    THRIFT_SET(&r->result, step_ms, step_ms);
}

struct usage_report *report_new(struct rpc_call *call, int64_t now_ms)
{
    const struct api_get_job_usage_history_args *args = rpc_call_request(call)->args;
    const char *why = check_arguments(args);
    if (why) {
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, why);
        return NULL;
    }

    struct usage_report *r = xcalloc(1, sizeof(*r));
    r->call = call;
    select_series(r, args);
    select_period(r, args, now_ms);
    return r;
}

void report_offer(struct usage_report *r, struct str key, const struct usage_row *present)
{
    /* The cluster has a row for each interval in which a scheduler has led, so it tells the gaps. */
    bool is_summed = r->prefix.p && str_has_prefix(key, r->prefix.p);
    if (!is_summed && !str_eq(key, r->key) && !str_eq(key, STR(USAGE_OF_CLUSTER))) return;

    ARRAY_GROW(r->series, r->n_series + 1, r->cap_series);
    struct wanted_series *s = &r->series[r->n_series++];
    *s = (struct wanted_series){ .key = arena_str(&r->arena, key), .has_present = present != NULL };
    if (present) s->present = *present;
}

/* ---------------- in the pool ---------------- */

static double rounded(double value, double parts)
{
    return round(value * parts) / parts;
}

static void describe_row(const struct usage_row *row, int64_t interval, struct api_usage_row *out)
{
    THRIFT_SET(out, start_ms, interval * USAGE_INTERVAL_MS);
    if (row->measured_secs > 0) THRIFT_SET(out, cpus, rounded(row->cpu_secs / row->measured_secs, 1000));
    if (row->measured_secs > 0) THRIFT_SET(out, peak_cpus, rounded(row->peak_cpus, 1000));
    if (row->has_ram) THRIFT_SET(out, ram_mb, rounded(row->ram_mb, 10));
    if (row->peak_ram_mb > 0) THRIFT_SET(out, peak_ram_mb, rounded(row->peak_ram_mb, 10));
    if (row->ram_limit_mb) THRIFT_SET(out, ram_limit_mb, row->ram_limit_mb);
    if (row->instances) THRIFT_SET(out, instances, (int32_t)row->instances);

    if (row->requests) {
        THRIFT_SET(out, requests, row->requests);
        THRIFT_SET(out, errors, row->errors);
        THRIFT_SET(out, response_ms, rounded(row->response_sum_ms / (double)row->requests, 10));
    }

    if (row->restarts) THRIFT_SET(out, restarts, (int32_t)row->restarts);
    if (row->memory_kills) THRIFT_SET(out, memory_kills, (int32_t)row->memory_kills);
    if (row->releases) THRIFT_SET(out, releases, (int32_t)row->releases);
    if (row->dumps) THRIFT_SET(out, dumps, (int32_t)row->dumps);
    if (row->has_problem) out->problem = str_c(problem_kinds[row->problem].title);
}

struct reading {
    struct usage_report *r;
    struct step {
        bool has_row;
        struct usage_row row;
    } * steps; /* of the listed series */
    bool has_led[USAGE_INTERVALS], is_corrupt[USAGE_INTERVALS];
    uint32_t missed[USAGE_INTERVALS]; /* usage_parts() */

    /* Of the series that is being read. */
    bool is_cluster, is_listed;
    struct step total;
};

static void add_to_step(struct step *step, const struct usage_row *row)
{
    step->has_row = true;
    usage_row_merge(&step->row, row);
}

static void on_row(int64_t interval, const struct usage_row *row, void *reading)
{
    struct reading *x = reading;
    const struct usage_report *r = x->r;
    if (!row) {
        x->is_corrupt[interval - r->first] = true;
        return;
    }
    if (x->is_cluster) x->has_led[interval - r->first] = true;
    if (x->is_listed) add_to_step(&x->steps[interval / r->step - r->first / r->step], row);
    add_to_step(&x->total, row);
}

static void add_job(struct usage_report *r, struct str key, const struct usage_row *total)
{
    struct api_job_usage *usage = &r->result.jobs[r->result.n_jobs++];
    usage->job = ARENA_NEW(&r->arena, struct api_job_key);
    (void)str_cut(&key, '/');
    usage->job->role = arena_str(&r->arena, str_cut(&key, '/'));
    usage->job->environment = arena_str(&r->arena, str_cut(&key, '/'));
    usage->job->name = key;
    usage->total = ARENA_NEW(&r->arena, struct api_usage_row);
    describe_row(total, r->first, usage->total);
}

static void read_series(struct reading *x, const char *directory, const struct wanted_series *s)
{
    struct usage_report *r = x->r;
    x->is_cluster = str_eq(s->key, STR(USAGE_OF_CLUSTER));
    x->is_listed = str_eq(s->key, r->key);
    x->total = (struct step){ 0 };
    usage_file_read(directory, s->key, r->first, r->end, on_row, x);
    if (s->has_present && r->present >= r->first && r->present < r->end) on_row(r->present, &s->present, x);
    if (x->total.has_row && str_has_prefix(s->key, USAGE_OF_JOB)) add_job(r, s->key, &x->total.row);
}

static void on_term(int64_t interval, const struct usage_row *row, void *reading)
{
    struct reading *x = reading;
    const struct usage_report *r = x->r;
    if (!row) return;

    /* An earlier term may have counted what the present one has missed. */
    uint32_t missed = interval == r->present ? r->missed : USAGE_ALL_PARTS;
    x->missed[interval - r->first] = missed & ~(uint32_t)row->requests;
}

/* Returns their number. Without `gaps`, it only counts them. */
static uint32_t list_gaps(const struct reading *x, struct api_usage_gap *gaps)
{
    uint32_t n = 0;
    bool is_in_gap = false;
    for (int64_t part = 0; part < (x->r->end - x->r->first) * USAGE_PARTS; part++) {
        int64_t i = part / USAGE_PARTS, start_ms = x->r->first * USAGE_INTERVAL_MS + part * USAGE_PART_MS;
        bool is_missed = !x->has_led[i] || x->is_corrupt[i] || (x->missed[i] >> part % USAGE_PARTS & 1);
        if (is_missed && !is_in_gap && gaps) THRIFT_SET(&gaps[n], start_ms, start_ms);
        n += is_missed && !is_in_gap;
        if (is_missed && gaps) THRIFT_SET(&gaps[n - 1], end_ms, start_ms + USAGE_PART_MS);
        is_in_gap = is_missed;
    }
    return n;
}

static void find_gaps(struct reading *x, const char *directory)
{
    struct usage_report *r = x->r;
    if (r->present >= r->first && r->present < r->end) x->missed[r->present - r->first] = r->missed;
    usage_file_read(directory, STR(USAGE_OF_TERMS), r->first, r->end, on_term, x);
    THRIFT_SET(&r->result, gaps, ARENA_ARRAY(&r->arena, struct api_usage_gap, list_gaps(x, NULL) + 1));
    r->result.n_gaps = list_gaps(x, r->result.gaps);
}

void report_read(struct usage_report *r, const char *directory, const atomic_bool *is_stopping)
{
    int64_t n_steps = r->key.p ? (r->end - r->first) / r->step + 2 : 0;
    struct reading x = { .r = r, .steps = xcalloc((size_t)n_steps + 1, sizeof(*x.steps)) };
    THRIFT_SET(&r->result, jobs, ARENA_ARRAY(&r->arena, struct api_job_usage, r->n_series));
    THRIFT_SET(&r->result, rows, ARENA_ARRAY(&r->arena, struct api_usage_row, (size_t)n_steps));

    if (r->n_series) qsort(r->series, r->n_series, sizeof(*r->series), compare_str);
    for (uint32_t i = 0; i < r->n_series && !*is_stopping; i++) read_series(&x, directory, &r->series[i]);

    for (int64_t i = 0; i < n_steps; i++)
        if (x.steps[i].has_row)
            describe_row(&x.steps[i].row, (r->first / r->step + i) * r->step, &r->result.rows[r->result.n_rows++]);
    find_gaps(&x, directory);
    free(x.steps);
}

/* ---------------- the end ---------------- */

void report_respond(struct usage_report *r)
{
    struct api_response *response = rpc_call_response(r->call, &r->arena);
    response->result = ARENA_NEW(&r->arena, struct api_result);
    response->result->job_usage_history_result = &r->result;
    rpc_call_respond(r->call, &(struct rpc_result){ .response = response, .release = report_free, .arg = r });
}

void report_free(void *report)
{
    struct usage_report *r = report;
    arena_release(&r->arena);
    free(r->series);
    free(r);
}
