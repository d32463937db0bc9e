/* aurora task top */
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/verbs.h"
#include "core/json/tree.h"
#include "core/json/write.h"

#include <math.h>
#include <stdio.h>

/* Agents report CPU time, so the use of CPUs is the difference between two samples. */
enum { SAMPLE_MS = 1000 };

static struct job_key key;
static struct job_pattern pattern; /* if the command line names no single job */
static bool shows_data;            /* an instance has a volume */

static bool parse_jobs(const char *text, void *to, struct buf *why)
{
    if (is_instances_key(text, to) || parse_job_pattern(text, &pattern, why)) return true;
    buf_reset(why);
    return parse_instances_key(text, to, why);
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_jobs, &key,
             "the job, or some of its instances; a role or a pattern selects several jobs"),
    OPTIONS_END,
};

/* Entries of /api/v1/jobusage, by instance. */
struct sample {
    const struct node **v;
    uint32_t n;
};

/* NAN if the field is missing. */
static double number_of(const struct node *entry, const char *name)
{
    const struct node *n = node_member(entry, name);
    return n && n->kind == NODE_NUMBER ? n->number : (double)NAN;
}

/* The first wanted instance from this number on, or NAN. */
static double next_wanted(double from)
{
    for (uint32_t i = 0; i < key.n_instances; i++)
        if (key.instances[i] >= from) return key.instances[i];
    return key.has_instances ? (double)NAN : from;
}

struct measured_job {
    const struct found_job *of;
    struct sample before, now;
};

static enum status take_sample(const struct measured_job *job, struct sample *s)
{
    enum status st = STATUS_OK;
    for (double from = next_wanted(0); !st && !isnan(from);) {
        struct rpc_page page;
        struct str path = strf("/api/v1/jobusage?job=%s/%s/%s&from=%.0f", job->of->key.role.p,
                               job->of->key.environment.p, job->of->key.name.p, from);
        st = rpc_get_page(job->of->cluster, path.p, &client.arena, &page);
        /* One of several jobs may have ended since they were listed. */
        if (!st && page.status == 404 && !pattern.cluster)
            st = fail(STATUS_PARAMETER, "%s was not found.", job->of->text);
        if (!st && page.status != 200 && page.status != 404) st = proxy_fail(page.status, page.body, "");

        for (const struct node *entry = member_first(page.root, "instances"); entry; entry = entry->next) {
            if (next_wanted(number_of(entry, "instance")) != number_of(entry, "instance")) continue;
            s->v = client_grow(s->v, s->n, sizeof(const struct node *));
            s->v[s->n++] = entry;
            shows_data |= node_member(entry, "dataSizeMb") != NULL;
        }
        from = next_wanted(number_of(page.root, "next"));
    }
    return st;
}

/* NAN unless both entries measure the same task. */
static double cpus_used(const struct node *before, const struct node *now)
{
    double seconds = (number_of(now, "at") - number_of(before, "at")) / 1000;
    if (!str_eq(member_string(before, "task"), member_string(now, "task")) || !(seconds > 0)) return (double)NAN;
    double used = (number_of(now, "cpuSecs") - number_of(before, "cpuSecs")) / seconds;
    return used < 0 ? 0 : used;
}

static const char *cpus_text(double cpus)
{
    return isnan(cpus) ? "-" : textf("%.2f", cpus);
}

static const char *ram_text(double mb)
{
    return isnan(mb) ? "-" : textf("%.0f MB", mb);
}

/* Of several jobs, an instance is shown with its key. */
static const char *instance_text(const struct measured_job *job, const struct node *entry)
{
    double instance = number_of(entry, "instance");
    if (pattern.cluster) return textf("%s/%.0f", job->of->text, instance);
    return textf("%.0f", instance);
}

/* NULL ends the row before this column. */
static const char *data_text(const struct node *entry)
{
    if (!shows_data) return NULL;
    double size_mb = number_of(entry, "dataSizeMb");
    if (isnan(size_mb)) return "-";
    return textf("%s of %.0f MB", ram_text(number_of(entry, "dataMb")), size_mb);
}

static void add_row(struct table_out *table, const char *instance, const struct node *entry, double cpus)
{
    table_row(table, instance, cpus_text(cpus), cpus_text(number_of(entry, "cpuRequest")),
              cpus_text(number_of(entry, "cpuLimit")), ram_text(number_of(entry, "ramMb")),
              ram_text(number_of(entry, "ramRequestMb")), ram_text(number_of(entry, "ramLimitMb")),
              one_line(member_string(entry, "host")), data_text(entry), NULL);
}

static void add_process_rows(struct table_out *table, const struct node *entry)
{
    for (const struct node *process = member_first(entry, "processes"); process; process = process->next) {
        struct str sidecar = member_string(process, "sidecar");
        const char *name = "  main process";
        if (sidecar.n) name = textf("  sidecar %s", one_line(sidecar));
        add_row(table, name, process, (double)NAN);
    }
}

struct usage_report {
    struct table_out table;
    struct buf json;
    uint32_t n_running, n_measured;
};

static void add_job(struct usage_report *report, const struct measured_job *job)
{
    const struct sample *before = &job->before;
    for (uint32_t i = 0, k = 0; i < job->now.n; i++) {
        const struct node *entry = job->now.v[i];
        while (k < before->n && number_of(before->v[k], "instance") < number_of(entry, "instance")) k++;
        double cpus = cpus_used(k < before->n ? before->v[k] : NULL, entry);

        const char *instance = instance_text(job, entry);
        struct str error = member_string(entry, "error");
        if (error.n) warn("instance %s: %s", instance, one_line(error));
        report->n_measured += !isnan(number_of(entry, "cpuSecs")) || !isnan(number_of(entry, "ramMb"));
        add_row(&report->table, instance, entry, cpus);
        add_process_rows(&report->table, entry);

        if (report->n_running++) buf_addc(&report->json, ',');
        buf_add(&report->json, entry->source.p, entry->source.n - 1); /* without its closing brace */
        if (!isnan(cpus)) json_add_raw_field(&report->json, "cpus", "%.3f", cpus);
        if (pattern.cluster) json_add_string_field(&report->json, "job", str_c(job->of->text));
        json_end_object(&report->json);
    }
}

static enum status print_usage(const struct measured_job *jobs, uint32_t n)
{
    struct usage_report report = { 0 };
    table_row(&report.table, "INSTANCE", "CPUS", "REQUEST", "LIMIT", "RAM", "REQUEST", "LIMIT", "HOST",
              shows_data ? "DATA" : NULL, NULL);
    for (uint32_t i = 0; i < n; i++) add_job(&report, &jobs[i]);

    if (client.json) printf("[%s]\n", buf_cstr(&report.json));
    if (!client.json && report.n_running) table_print(&report.table);
    buf_release(&report.json);

    if (report.n_running && !report.n_measured)
        return fail(STATUS_FAILED, "No usage was reported. Agents need CPU and memory isolators (--isolation).");
    if (!report.n_running) warn("No such instance of %s is running.", pattern.cluster ? "these jobs" : key.text);
    return STATUS_OK;
}

static enum status find_jobs(struct job_list *ret)
{
    if (!pattern.cluster) {
        *ret = (struct job_list){ ARENA_NEW(&client.arena, struct found_job), 1 };
        *ret->v = (struct found_job){ .key = key.job, .text = key.text };
        return cluster_find(key.cluster, &ret->v->cluster);
    }

    enum status st = jobs_that_fit(&pattern, ret);
    if (st || ret->n) return st;
    return fail(STATUS_PARAMETER, "Found no jobs matching %s/%s/%s/%s", pattern.cluster, pattern.role,
                pattern.environment, pattern.name);
}

static enum status run(void)
{
    struct job_list found;
    enum status st = find_jobs(&found);
    if (st) return st;

    struct measured_job *jobs = ARENA_ARRAY(&client.arena, struct measured_job, found.n);
    bool any_runs = false;
    for (uint32_t i = 0; i < found.n && !st; i++) {
        jobs[i].of = &found.v[i];
        if (!i || found.v[i].cluster != found.v[i - 1].cluster) st = proxy_check_release(found.v[i].cluster);
        if (!st) st = take_sample(&jobs[i], &jobs[i].before);
        any_runs |= jobs[i].before.n > 0;
    }
    if (!st && any_runs) wait_once(SAMPLE_MS);
    for (uint32_t i = 0; i < found.n && !st; i++)
        if (jobs[i].before.n) st = take_sample(&jobs[i], &jobs[i].now);

    return st ? st : print_usage(jobs, found.n);
}

const struct verb task_top = {
    .name = "top",
    .summary = "Show the CPUs and memory that instances use",
    .description =
        "CPUs are averaged over one second. REQUEST is what the job reserves, and LIMIT what the agent "
        "reports. An agent without cgroup isolators does not enforce it, nor does mesos-local by default, "
        "except in containers. Use and limit include the Mesos executor and all sidecars. On a terminal, further "
        "rows show what the job gives each process of an instance with sidecars. DATA is the use of its volume. The "
        "exit status is 4 if "
        "instances run and none could be measured.",
    .options = options,
    .run = run,
};
