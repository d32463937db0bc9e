/* aurora_admin sla_list_safe_domain and sla_probe_hosts */
#include "admin/client/lib/input_file.h"
#include "admin/client/operator/admin.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"

#include <stdio.h>

/* The SLA of a single job, from the file of --override_file. */
struct exception {
    const char *job;
    struct sla sla;
};

static struct {
    struct sla sla;
    int min_instances;
    bool one_group, list_jobs;
    const char *include, *include_file, *exclude, *exclude_file, *override_file;
    struct exception *exceptions;
    uint32_t n_exceptions;
} o = { .min_instances = 10 };

static const struct option sla_options[] = {
    GROUP(admin_options),
    ARGUMENT("PERCENTAGE", parse_percentage, &o.sla.percentage, "percentage of a job's instances that must be up"),
    ARGUMENT("DURATION", parse_duration, &o.sla.seconds,
             "uptime that an instance needs to count as up, such as 30m or 1d12h"),
    VALUE("min_job_instance_count", 0, "N", parse_int, &o.min_instances,
          "ignore jobs with fewer instances (default: 10)"),
    VALUE("grouping", 0, "by_host,none", parse_grouping, &o.one_group,
          "by_host: check each host separately (default); none: assume that all go down together"),
    OPTIONS_END,
};

static struct sla sla_of(const char *job)
{
    for (uint32_t i = 0; i < o.n_exceptions; i++)
        if (strcmp(o.exceptions[i].job, job) == 0) return o.exceptions[i].sla;
    return o.sla;
}

static void print_effects_json(const struct sla_effects *l)
{
    struct buf out = { 0 };
    buf_addc(&out, '[');
    for (uint32_t i = 0; i < l->n; i++) {
        const struct sla_effect *e = &l->v[i];
        buf_addf(&out,
                 "%s{\"host\":\"%.*s\",\"job\":\"%s\",\"percentage\":%.2f,\"safe\":%s,\"safeInSecs\":", i ? "," : "",
                 STR_ARG(e->host), e->job, e->percentage, e->safe ? "true" : "false");
        buf_addf(&out, e->safe_in < 0 ? "null}" : "%lld}", (long long)e->safe_in);
    }
    buf_addc(&out, ']');
    print_buf(&out);
}

/* ---- sla_probe_hosts ---- */

static const struct option probe_options[] = {
    GROUP(sla_options),
    GROUP(host_option_table),
    OPTIONS_END,
};

static enum status probe(struct cluster *c)
{
    struct hosts hosts;
    struct sla_effects effects;
    enum status st = hosts_given(&hosts);
    if (!st) st = sla_probe(c, &hosts, o.min_instances, o.one_group, sla_of, &effects);
    if (st) return st;
    if (!effects.n) say("No production job with at least %d instances runs on these hosts.", o.min_instances);
    if (client.json)
        print_effects_json(&effects);
    else
        sla_print(&effects, false);
    return STATUS_OK;
}

const struct verb admin_sla_probe_hosts = {
    .name = "sla_probe_hosts",
    .summary = "Predict the SLAs of production jobs if hosts go down",
    .description = "Prints a line for each host and job: the percentage of the job's instances that would be up, "
                   "whether that is enough, and in how many seconds it would be.",
    .options = probe_options,
    .run_in = probe,
};

/* ---- sla_list_safe_domain ---- */

static const struct option safe_options[] = {
    GROUP(sla_options),
    VALUE("include_hosts", 'i', "HOST,..", parse_text, &o.include, "only these hosts"),
    VALUE("include_file", 'I', "FILE", parse_text, &o.include_file, "only the hosts in this file, one per line"),
    VALUE("exclude_hosts", 'x', "HOST,..", parse_text, &o.exclude, "exclude these hosts"),
    VALUE("exclude_file", 'X', "FILE", parse_text, &o.exclude_file, "exclude the hosts in this file"),
    VALUE("override_file", 'o', "FILE", parse_text, &o.override_file,
          "a file of per-job limits, with lines such as 'main/www/prod/web 95 2h'"),
    FLAG("list_jobs", 'l', &o.list_jobs, "also print the jobs of each host, with the percentage that would be left"),
    OPTIONS_END,
};

static enum status read_exceptions(const char *path)
{
    struct str text;
    char job[1024], percentage[64], duration[64], more[2];
    enum status st = input_file_read(path, &text);
    for (uint32_t number = 1; !st && text.n; number++) {
        const char *line = input_file_line(&text).p;
        struct exception e = { 0 };
        struct buf why = { 0 };
        int n = sscanf(line, "%1023s %63s %63s %1s", job, percentage, duration, more);
        if (n <= 0) continue;
        if (n != 3 || !parse_percentage(percentage, &e.sla.percentage, &why) ||
            !parse_duration(duration, &e.sla.seconds, &why))
            st = fail(STATUS_CRASH, "%s:%u: a line must look like 'main/www/prod/web 95 2h', not '%s'", path, number,
                      line);
        buf_release(&why);
        e.job = arena_str(&client.arena, str_c(job)).p;
        o.exceptions = client_grow(o.exceptions, o.n_exceptions, sizeof(e));
        o.exceptions[o.n_exceptions++] = e;
    }
    return st;
}

/* The effects that go down together with the first: those of one host, or all. */
static uint32_t group_size(const struct sla_effects *l, uint32_t first)
{
    uint32_t n = 1;
    while (first + n < l->n && (o.one_group || str_eq(l->v[first + n].host, l->v[first].host))) n++;
    return n;
}

static bool is_safe(const struct sla_effect *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (!v[i].safe) return false;
    return true;
}

static void add_safe(struct buf *out, const struct sla_effect *v, uint32_t n, const struct hosts *exclude)
{
    for (uint32_t i = 0; i < n; i++) {
        if (exclude->n && hosts_have(exclude, v[i].host)) continue;
        if (o.list_jobs && !client.json)
            buf_addf(out, "%.*s\t%s\t%.2f\t%lld\n", STR_ARG(v[i].host), v[i].job, v[i].percentage,
                     (long long)v[i].wanted.seconds);
        else if (!i || !str_eq(v[i].host, v[i - 1].host))
            buf_addf(out, client.json ? "%s\"%.*s\"" : "%s%.*s\n", client.json && out->len > 1 ? "," : "",
                     STR_ARG(v[i].host));
    }
}

static enum status list_safe(struct cluster *c)
{
    struct hosts include, exclude;
    struct sla_effects effects;
    enum status st = hosts_read(o.include, o.include_file, &include);
    if (!st) st = hosts_read(o.exclude, o.exclude_file, &exclude);
    if (!st && o.override_file) st = read_exceptions(o.override_file);
    if (!st) st = sla_probe(c, &include, o.min_instances, o.one_group, sla_of, &effects);
    if (st) return st;
    struct buf out = { 0 };
    if (client.json) buf_addc(&out, '[');
    for (uint32_t i = 0, n; i < effects.n; i += n) {
        n = group_size(&effects, i);
        if (is_safe(&effects.v[i], n)) add_safe(&out, &effects.v[i], n, &exclude);
    }
    if (client.json) buf_addc(&out, ']');
    if (!out.len) say("None. 'aurora_admin sla_probe_hosts' shows why a host is not safe.");
    if (out.len) print_buf(&out);
    return STATUS_OK;
}

const struct verb admin_sla_list_safe_domain = {
    .name = "sla_list_safe_domain",
    .summary = "List hosts that can go down without violating the SLAs of production jobs",
    .description = "Lists only hosts where such jobs run.",
    .options = safe_options,
    .run_in = list_safe,
};
