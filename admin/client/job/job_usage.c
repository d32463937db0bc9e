/* aurora job usage */
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/times.h"
#include "admin/client/lib/typos.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"

#include <fnmatch.h>
#include <stdio.h>

#define HEX4 "[0-9a-f][0-9a-f][0-9a-f][0-9a-f]"

enum { MINUTE_MS = 60000 };

static struct job_pattern pattern;
static struct api_get_job_usage_history_args args;

static bool parse_since(const char *text, void *to, struct buf *why)
{
    struct time_span span;
    if (!time_read(text, time_now_ms(), TIME_AGO, &span, why)) return false;
    if (span.first_ms > time_now_ms()) return buf_fail(why, "must not be in the future");
    THRIFT_SET((struct api_get_job_usage_history_args *)to, since_ms, span.first_ms);
    return true;
}

static bool parse_until(const char *text, void *to, struct buf *why)
{
    struct time_span span;
    if (!time_read(text, time_now_ms(), TIME_AGO, &span, why)) return false;

    /* A day counts whole, but 14:00 must not add the row that begins then. */
    int64_t until_ms = span.last_ms - span.first_ms > MINUTE_MS ? span.last_ms + 1 : span.first_ms;
    THRIFT_SET((struct api_get_job_usage_history_args *)to, until_ms, until_ms);
    return true;
}

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &pattern,
                      "the jobs, or an application; '*' is a wildcard"),
    VALUE("since", 0, "TIME", parse_since, &args,
          "the start of the period, such as 7d or 2027-01-05 (default: a day before its end)"),
    VALUE("until", 0, "TIME", parse_until, &args, "the end of the period (default: now)"),
    OPTIONS_END,
};

/* ---- cells ---- */

static const char *minute_text(int64_t ms)
{
    return textf("%.16s", time_text(ms));
}

/* The limit that `task top` shows, if the scheduler knows it. */
static int64_t shown_limit_mb(int64_t ram_limit_mb, int64_t enforced_ram_mb)
{
    return enforced_ram_mb ? enforced_ram_mb : ram_limit_mb;
}

static void add_heading(struct table_out *table, const char *first, const char *last)
{
    table_row(table, first, "CPUS", "PEAK", "MEMORY", "LIMIT", "REQUESTS", "ERRORS", "TIME", "RESTARTS", "KILLS", last,
              NULL);
}

/* `limit_mb` is 0 if it is unknown. */
static void add_row(struct table_out *table, const char *first, const struct api_usage_row *r, int64_t limit_mb,
                    const char *last)
{
    table_row(table, first, figure_text(r->has_cpus, r->cpus, 2, ""), figure_text(r->has_cpus, r->peak_cpus, 2, ""),
              figure_text(r->has_peak_ram_mb, r->peak_ram_mb, 0, " MB"),
              figure_text(limit_mb, (double)limit_mb, 0, " MB"), count_text(r->has_requests, r->requests),
              count_text(r->has_requests, r->errors), figure_text(r->has_response_ms, r->response_ms, 0, " ms"),
              count_text(true, r->restarts), count_text(true, r->memory_kills), last, NULL);
}

static const char *notes_text(const struct api_usage_row *r)
{
    struct str notes = strf("%s%s%s%s", r->releases ? ", release" : "", r->dumps ? ", dump" : "",
                            r->problem.n ? ", " : "", one_line(r->problem));
    return notes.n ? notes.p + strlen(", ") : "-";
}

/* ---- tables ---- */

/* `aurora run` and the probes of `aurora_admin check` give each of their jobs a new name, and remove it. */
static bool is_left_out(const struct api_job_usage *j)
{
    const char *name = arena_str(&client.arena, j->job->name).p;
    if (j->has_ram_limit_mb || strcmp(pattern.name, "*") != 0) return false;
    return fnmatch("run-" HEX4 HEX4 HEX4, name, 0) == 0 || fnmatch("check-" HEX4 HEX4 "-[0-9]*", name, 0) == 0;
}

/* A terminal would cut the last column off, so the advice is below the table. */
static void print_jobs(const struct api_job_usage_history_result *h)
{
    struct table_out table = { 0 };
    uint32_t n_left_out = 0;
    add_heading(&table, "JOB", NULL);
    for (const struct api_job_usage *j = h->jobs; j < h->jobs + h->n_jobs; j++) {
        if (is_left_out(j)) {
            n_left_out++;
            continue;
        }
        add_row(&table, job_key_text(j->job, &client.arena).p, j->total,
                shown_limit_mb(j->ram_limit_mb, j->enforced_ram_mb), NULL);
    }
    table_print(&table);
    (void)fflush(stdout);
    if (n_left_out)
        say("Not shown: %s of 'aurora run' and of probes. Name 'run-*' or 'check-*' to see them.",
            plural(n_left_out, "job"));
}

static void print_intervals(const struct api_job_usage_history_result *h)
{
    struct table_out table = { 0 };
    add_heading(&table, "FROM", "NOTES");
    for (const struct api_usage_row *r = h->rows; r < h->rows + h->n_rows; r++)
        add_row(&table, minute_text(r->start_ms), r, shown_limit_mb(r->ram_limit_mb, r->enforced_ram_mb),
                notes_text(r));
    table_print(&table);
}

/* ---- sentences, on standard error ---- */

/* A week has 2,016 lines, so name those that a reader is looking for. */
static void say_extremes(const struct api_job_usage_history_result *h)
{
    const struct api_usage_row *slowest = h->rows, *busiest = h->rows, *killed = NULL;
    for (const struct api_usage_row *r = h->rows; r < h->rows + h->n_rows; r++) {
        if (r->response_ms > slowest->response_ms) slowest = r;
        if (r->cpus > busiest->cpus) busiest = r;
        if (r->memory_kills) killed = r;
    }
    if (slowest->response_ms > 0)
        say("Slowest responses: %.0f ms at %s.", slowest->response_ms, minute_text(slowest->start_ms));
    if (busiest->cpus >= 0.01) say("Most CPU: %.2f at %s.", busiest->cpus, minute_text(busiest->start_ms));
    if (killed) say("Last kill for memory: %s.", minute_text(killed->start_ms));
}

static void say_advice(const struct api_job_usage_history_result *h)
{
    for (const struct api_job_usage *j = h->jobs; j < h->jobs + h->n_jobs; j++)
        if (j->advice.n) say("Advice for %s: %s.", job_key_text(j->job, &client.arena).p, one_line(j->advice));
}

static const char *gap_end_text(int64_t ms)
{
    return ms % MINUTE_MS ? time_text(ms) : minute_text(ms);
}

static void say_gaps(const struct api_job_usage_history_result *h)
{
    enum { NAMED = 5 };
    const struct api_usage_gap *gap = h->gaps, *end = h->gaps + h->n_gaps;

    /* Nothing has gone wrong before the first row. */
    if (gap < end && gap->start_ms <= h->begins_ms) {
        say("The history begins at %s.", minute_text(gap->end_ms > h->begins_ms ? gap->end_ms : h->begins_ms));
        gap++;
    }
    if (gap == end) return;

    uint32_t n_earlier = end - gap > NAMED ? (uint32_t)(end - gap) - NAMED : 0;
    for (gap += n_earlier; gap < end; gap++)
        say("No history from %s to %s.", gap_end_text(gap->start_ms), gap_end_text(gap->end_ms));
    if (n_earlier) say("--json also has %s.", plural(n_earlier, "earlier gap"));
    say("No scheduler was leading then, or its files are out of reach.");
}

/* ---- the call ---- */

/* The leading parts of the pattern that have no wildcard. */
static struct api_job_key literal_parts(void)
{
    struct api_job_key key = { 0 };
    if (!strpbrk(pattern.role, "*?")) key.role = str_c(pattern.role);
    if (key.role.p && !strpbrk(pattern.environment, "*?")) key.environment = str_c(pattern.environment);
    if (key.environment.p && !strpbrk(pattern.name, "*?")) key.name = str_c(pattern.name);
    return key;
}

/* Without an application, the pattern selects. */
static bool is_selected(const struct api_application *app, const struct api_job_key *job)
{
    return app ? strs_contain(app->job_names, app->n_job_names, job->name) : job_pattern_fits(&pattern, job);
}

static enum status fetch(struct cluster *c, const struct api_application *app, struct api_job_usage_history_result *h)
{
    enum status st = rpc_fetch(c, API_METHOD_GET_JOB_USAGE_HISTORY, &args, &api_job_usage_history_result_desc, h);
    if (st) return st;

    uint32_t n = 0;
    for (uint32_t i = 0; i < h->n_jobs; i++)
        if (h->jobs[i].job && h->jobs[i].total && is_selected(app, h->jobs[i].job)) h->jobs[n++] = h->jobs[i];
    h->n_jobs = n;
    return STATUS_OK;
}

/* The application with the key, unless a job has it too. */
static const struct api_application *find_application(struct cluster *c, const struct api_job_usage_history_result *h)
{
    if (!args.job->name.p || (h->n_jobs && h->jobs[0].has_ram_limit_mb)) return NULL;
    struct api_get_application_args key = { .application = args.job };
    const struct api_application *app = diagnosis_try(c, API_METHOD_GET_APPLICATION, &key, &client.arena).application;
    return app && !is_selected(app, args.job) ? app : NULL;
}

static enum status run(struct cluster *c)
{
    struct api_job_usage_history_result *h = ARENA_NEW(&client.arena, struct api_job_usage_history_result);

    if (args.has_until_ms && args.until_ms <= args.since_ms)
        return usage_error(&job_usage, "--until must be later than --since");

    args.job = ARENA_NEW(&client.arena, struct api_job_key);
    *args.job = literal_parts();
    enum status st = fetch(c, NULL, h);
    if (st) return st;

    const struct api_application *app = find_application(c, h);
    if (app) {
        args.job->name = (struct str){ 0 };
        st = fetch(c, app, h);
        if (st) return st;
    }
    if (!h->n_jobs && args.job->name.p) warn_if_job_is_unknown(c, args.job);
    if (client.json) return print_json(&api_job_usage_history_result_desc, h);

    if (h->n_rows)
        print_intervals(h);
    else if (h->n_jobs)
        print_jobs(h);
    else
        say("Nothing is recorded of such a job since %s.", minute_text(h->since_ms));

    (void)fflush(stdout);
    if (h->n_rows) say_extremes(h);
    say_advice(h);
    say_gaps(h);
    return STATUS_OK;
}

const struct verb job_usage = {
    .name = "usage",
    .summary = "Show what jobs have used in the last two weeks, and which ram they need",
    .description =
        "It prints a line for each job, or for a single job a line for every five minutes. CPUS is the mean of all "
        "instances together while they ran, and PEAK their highest sample. MEMORY is the peak of one instance. LIMIT "
        "is where it would be killed, as in 'task top'. TIME is "
        "the mean response time, and KILLS counts kills for memory. A dash is a figure that is not known. Advice "
        "follows from all 14 days, and changes nothing.",
    .options = options,
    .run_in = run,
};
