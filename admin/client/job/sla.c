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

/* Returns the figure for one part of an option's list. NULL: the part is invalid. */
typedef const char *figure_of(const struct uptimes *u, struct str part);

static bool is_valid_list(const char *list, figure_of *figure)
{
    for (const char *p = list; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL)
        if (!figure(&(struct uptimes){ 0 }, str_trim((struct str){ p, (uint32_t)strcspn(p, ",") }))) return false;
    return true;
}

/* Prints a line for each part of the list, with `label` after the part and `unit` after its figure; or an object. */
static enum status print_figures(struct cluster *c, const char *list, figure_of *figure, const char *label,
                                 const char *unit)
{
    struct tasks tasks;
    enum status st = tasks_of_job(c, &o.key, true, false, &client.arena, &tasks);
    if (st) return st == STATUS_TIMEOUT ? STATUS_NETWORK : st; /* as with Aurora's client, which does not ask again */

    struct uptimes uptimes = uptimes_of(tasks.v, tasks.n);
    struct buf out = { 0 };
    for (struct str rest = str_c(list); rest.n;) {
        struct str part = str_trim(str_cut(&rest, ','));
        if (client.json)
            buf_addf(&out, "%s\"%.*s\":%s", out.len ? "," : "{", STR_ARG(part), figure(&uptimes, part));
        else
            buf_addf(&out, "%.*s%s\t- %s %s\n", STR_ARG(part), label, figure(&uptimes, part), unit);
    }
    if (client.json) buf_addc(&out, '}');
    return print_buf(&out);
}

/* ---- get-task-up-count ---- */

static const char *percent_up_for(const struct uptimes *u, struct str duration)
{
    int64_t seconds;
    if (!duration_read(duration, &seconds)) return NULL;
    return textf("%.2f", uptimes_percent(u, seconds, u->n));
}

static bool parse_durations(const char *text, void *to, struct buf *why)
{
    if (is_valid_list(text, percent_up_for)) return parse_text(text, to, why);
    return buf_fail(why, "'%s' is not a list of durations, such as 30s,1h30m,7d", text);
}

static const struct option up_count_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    VALUE("durations", 0, "1m,1h30m,..", parse_durations, &o.durations, "(default: 1m,10m,1h,12h,7d)"),
    OPTIONS_END,
};

static enum status up_count(struct cluster *c)
{
    return print_figures(c, o.durations, percent_up_for, "", "%");
}

const struct verb sla_get_task_up_count = {
    .name = "get-task-up-count",
    .summary = "Show the percentage of a job's instances that have been up for given durations",
    .options = up_count_options,
    .run_in = up_count,
};

/* ---- get-job-uptime ---- */

static const char *uptime_at(const struct uptimes *u, struct str percentile)
{
    double v;
    if (!text_parse_double(percentile, &v) || v <= 0 || v >= 100) return NULL;
    return textf("%lld", (long long)uptimes_at(u, v));
}

static bool parse_percentiles(const char *text, void *to, struct buf *why)
{
    if (is_valid_list(text, uptime_at)) return parse_text(text, to, why);
    return buf_fail(why, "'%s' is not a list of percentiles between 0 and 100, such as 50,75,95.5", text);
}

static const struct option uptime_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    VALUE("percentiles", 0, "50,95.5,..", parse_percentiles, &o.percentiles, "(default: 99,95,90,85,75,60,50,30,10)"),
    OPTIONS_END,
};

static enum status uptime(struct cluster *c)
{
    return print_figures(c, o.percentiles, uptime_at, " percentile", "seconds");
}

const struct verb sla_get_job_uptime = {
    .name = "get-job-uptime",
    .summary = "Show the uptime of a job's instances at given percentiles",
    .description = "The value for 90 is the uptime that 90 percent of the instances have reached.",
    .options = uptime_options,
    .run_in = uptime,
};
