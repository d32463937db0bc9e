/* aurora sla get-task-up-count and get-job-uptime */
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/uptimes.h"
#include "admin/client/verbs.h"
#include "core/base/text.h"

static struct {
    struct job_key key;
    const char *durations, *percentiles;
} o = { .durations = "1m,10m,1h,12h,7d", .percentiles = "99,95,90,85,75,60,50,30,10" };

/* Calls fn for each part of "a,b". Stops when it returns false. */
static bool each_part(const char *list, bool (*fn)(struct str part, void *arg), void *arg)
{
    for (const char *p = list; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL)
        if (!fn(str_trim((struct str){ p, (uint32_t)strcspn(p, ",") }), arg)) return false;
    return true;
}

static enum status read_uptimes(struct uptimes *ret)
{
    struct cluster *c;
    struct tasks tasks;
    enum status st = cluster_find(o.key.cluster, &c);
    if (!st) st = tasks_of_job(c, &o.key, true, false, &client.arena, &tasks);
    if (!st) *ret = uptimes_of(tasks.v, tasks.n);
    return st == STATUS_TIMEOUT ? STATUS_NETWORK : st; /* as with Aurora's client, which does not ask again */
}

/* What both verbs print: lines, or an object. */
struct result {
    struct uptimes uptimes;
    struct buf text;
};

static void print_result(struct result *r)
{
    if (client.json) buf_addc(&r->text, '}');
    print_buf(&r->text);
}

/* ---- get-task-up-count ---- */

static bool is_duration(struct str part, void *arg)
{
    (void)arg;
    int64_t seconds;
    return duration_read(part, &seconds);
}

static bool parse_durations(const char *text, void *to, struct buf *why)
{
    if (each_part(text, is_duration, NULL)) return parse_text(text, to, why);
    buf_addf(why, "'%s' is not a list of durations, such as 30s,1h30m,7d", text);
    return false;
}

static const struct option up_count_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    VALUE("durations", 0, "1m,1h30m,..", parse_durations, &o.durations, "(default: 1m,10m,1h,12h,7d)"),
    OPTIONS_END,
};

static bool add_up_count(struct str part, void *arg)
{
    struct result *r = arg;
    int64_t seconds;
    duration_read(part, &seconds);
    double percent = uptimes_percent(&r->uptimes, seconds, r->uptimes.n);
    if (client.json)
        buf_addf(&r->text, "%s\"%.*s\":%.2f", r->text.len ? "," : "{", STR_ARG(part), percent);
    else
        buf_addf(&r->text, "%.*s\t- %.2f %%\n", STR_ARG(part), percent);
    return true;
}

static enum status up_count(void)
{
    struct result r = { 0 };
    enum status st = read_uptimes(&r.uptimes);
    if (st) return st;
    each_part(o.durations, add_up_count, &r);
    print_result(&r);
    return STATUS_OK;
}

const struct verb sla_get_task_up_count = {
    .name = "get-task-up-count",
    .summary = "Show the percentage of a job's instances that have been up for given durations",
    .options = up_count_options,
    .run = up_count,
};

/* ---- get-job-uptime ---- */

static bool is_percentile(struct str part, void *arg)
{
    (void)arg;
    double v;
    return text_parse_double(part, &v) && v > 0 && v < 100;
}

static bool parse_percentiles(const char *text, void *to, struct buf *why)
{
    if (each_part(text, is_percentile, NULL)) return parse_text(text, to, why);
    buf_addf(why, "'%s' is not a list of percentiles between 0 and 100, such as 50,75,95.5", text);
    return false;
}

static const struct option uptime_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    VALUE("percentiles", 0, "50,95.5,..", parse_percentiles, &o.percentiles, "(default: 99,95,90,85,75,60,50,30,10)"),
    OPTIONS_END,
};

static bool add_uptime(struct str part, void *arg)
{
    struct result *r = arg;
    double percentile = 0;
    text_parse_double(part, &percentile);
    long long seconds = uptimes_at(&r->uptimes, percentile);
    if (client.json)
        buf_addf(&r->text, "%s\"%.*s\":%lld", r->text.len ? "," : "{", STR_ARG(part), seconds);
    else
        buf_addf(&r->text, "%.*s percentile\t- %lld seconds\n", STR_ARG(part), seconds);
    return true;
}

static enum status uptime(void)
{
    struct result r = { 0 };
    enum status st = read_uptimes(&r.uptimes);
    if (st) return st;
    each_part(o.percentiles, add_uptime, &r);
    print_result(&r);
    return STATUS_OK;
}

const struct verb sla_get_job_uptime = {
    .name = "get-job-uptime",
    .summary = "Show the uptime of a job's instances at given percentiles",
    .description = "The value for 90 is the uptime that 90 percent of the instances have reached.",
    .options = uptime_options,
    .run = uptime,
};
