/* aurora job status */
#include "admin/client/job/each_job.h"
#include "admin/client/job/job_reports.h"
#include "admin/client/job/release.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/typos.h"
#include "admin/client/verbs.h"
#include "core/base/limits.h"
#include "core/json/write.h"

#include <stdio.h>
#include <stdlib.h>

#define JOBS_SUGGESTED 3

static struct job_pattern pattern;
static struct job_key selection; /* only its instances are used */
static bool accepts_no_tasks;

static bool parse_jobs_or_instances(const char *text, void *to, struct buf *why)
{
    struct job_key key = { 0 };
    if (!is_instances_key(text, &key) || !key.has_instances) return parse_pattern_or_file(text, to, why);

    selection = key;
    *(struct job_pattern *)to =
        (struct job_pattern){ key.cluster, key.job.role.p, key.job.environment.p, key.job.name.p, true };
    return true;
}

/* The output comes from an agent, which may be slow, so a list of jobs does without it. */
static const struct api_task_exit *shown_failure(const struct api_job_status_result *status)
{
    return status && pattern.single && status->state != API_JOB_STATE_SUCCEEDED ? status->last_failure : NULL;
}

static bool instance_follows_failure(const struct api_job_status_result *status)
{
    for (uint32_t i = 0; status->last_failure && i < status->n_instances; i++) {
        const struct api_task_exit *e = status->instances[i].last_exit;
        if (e && str_eq(e->task_id, status->last_failure->task_id)) return true;
    }
    return false;
}

/* For people, the output of a task is shown only while it explains the job's state, or if they name instances. */
static const struct api_task_exit *relevant_failure(const struct api_job_status_result *status)
{
    if (selection.has_instances) return shown_failure(status);

    bool has_recovered = status->is_service && status->state == API_JOB_STATE_RUNNING && !status->update_id.p;
    if (has_recovered || status->reason_code == API_JOB_REASON_STOPPED) return NULL;

    /* A wait for an agent or a volume has nothing to do with a failure several tasks ago. */
    bool only_waits = status->is_service && status->state == API_JOB_STATE_WAITING && !status->update_id.p;
    if (only_waits && !instance_follows_failure(status)) return NULL;
    return shown_failure(status);
}

static const struct option options[] = {
    OPTIONAL_ARGUMENT(
        "CLUSTER[/ROLE[/ENV[/NAME]]]", parse_jobs_or_instances, &pattern,
        "the jobs, an application, or a job file; '*' is a wildcard, and /0-2 after a name selects instances"),
    FLAG("allow-no-tasks", 0, &accepts_no_tasks,
         "also show jobs without tasks, such as a new cron job, and exit with 0"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

/* ---- JSON ---- */

static void add_tasks(struct buf *out, const struct tasks *l, bool active)
{
    json_begin_array_field(out, active ? "active" : "inactive");
    for (uint32_t i = 0; i < l->n; i++)
        if (status_is_active(l->v[i].status) == active) add_json_field(out, NULL, &api_scheduled_task_desc, &l->v[i]);
    json_end_array(out);
}

static void add_job(struct buf *out, const struct found_job *job, const struct tasks *l,
                    const struct api_job_status_result *status)
{
    json_begin_object_element(out);
    json_add_string_field(out, "job", str_c(job->text));
    add_tasks(out, l, true);
    add_tasks(out, l, false);
    diagnosis_add_json(out, job->cluster, status, shown_failure(status));

    struct buf checks = { 0 };
    if (pattern.single) diagnosis_add_checks(&checks, job->cluster, status);
    if (checks.len) json_add_string_field(out, "health", str_c(buf_cstr(&checks)));
    buf_release(&checks);
    json_end_object(out);
}

/* ---- text ---- */

/* Why tasks wait. */
typedef const struct api_get_pending_reason_result *reasons;

static reasons find_reasons(const struct found_job *job, const struct tasks *l, struct arena *a)
{
    bool any = false;
    for (uint32_t i = 0; i < l->n; i++) any |= l->v[i].status == API_SCHEDULE_STATUS_PENDING;
    struct api_job_key key = job->key;
    struct api_task_query q = { .has_job_keys = true, .n_job_keys = 1, .job_keys = &key };
    struct api_get_pending_reason_args args = { &q };
    if (!any) return NULL;
    return rpc_peek(job->cluster, API_METHOD_GET_PENDING_REASON, &args, RPC_REPEAT, a).get_pending_reason_result;
}

/* People get "Killed by a user" for Aurora's "Killed by UNSECURE". */
static const char *message_text(struct str message)
{
    static const char anonymous[] = " by " ANONYMOUS_USER;
    if (!message.p) return "";
    const char *at = strstr(message.p, anonymous);
    if (!at) return message.p;
    return textf("%.*s by a user%s", (int)(at - message.p), message.p, at + strlen(anonymous));
}

static const char *message_of(const struct api_scheduled_task *t, reasons all)
{
    const struct api_task_event *e = task_last_event(t);
    for (uint32_t i = 0; all && t->status == API_SCHEDULE_STATUS_PENDING && i < all->n_reasons; i++)
        if (str_eq(all->reasons[i].task_id, t->assigned_task->task_id)) return all->reasons[i].reason.p;
    return message_text(e->message);
}

static void add_row(struct table_out *table, const struct api_scheduled_task *t, reasons all)
{
    const struct api_assigned_task *a = t->assigned_task;
    table_row(table, textf("%d", a->instance_id), enum_text(&api_schedule_status_enum, t->status),
              age_text(task_last_event(t)->timestamp), a->slave_host.p ? a->slave_host.p : "-", message_of(t, all),
              NULL);
}

static int by_end(const void *a, const void *b)
{
    int64_t x = task_last_event(a)->timestamp, y = task_last_event(b)->timestamp;
    return (x < y) - (x > y);
}

/* Active tasks by instance, and the newest of the others. The headings are those of Aurora's client. */
static void print_some(const struct tasks *l, bool active, uint32_t n_omitted, reasons all)
{
    uint32_t n = 0;
    struct table_out t = { .colour_column = 1 };
    if (!active && l->n) qsort(l->v, l->n, sizeof(*l->v), by_end);
    table_row(&t, "INSTANCE", "STATE", "FOR", "HOST", "MESSAGE", NULL);
    for (uint32_t i = 0; i < l->n; i++) {
        if (status_is_active(l->v[i].status) != active) continue;
        if (active || n < LIMIT_LATEST_ENDED_TASKS) add_row(&t, &l->v[i], all);
        n++;
    }
    n += n_omitted;
    printf("%s tasks (%u):%s\n", active ? "Active" : "Inactive", n,
           !active && n > LIMIT_LATEST_ENDED_TASKS ? " the newest; --json has all" : "");
    if (n) table_print(&t);
}

static void add_instance_row(struct table_out *table, const struct api_instance_status *i, struct arena *a)
{
    struct buf ports = { 0 };
    for (uint32_t k = 0; k < i->n_ports; k++)
        buf_addf(&ports, "%s%s:%d", k ? "," : "", i->ports_keys[k].p, i->ports[k]);
    const char *health = i->healthy ? "healthy" : "unhealthy";
    table_row(table, arena_textf(a, "%d%s", i->instance_id, i->extra ? " (extra)" : ""),
              count_text(i->has_version, i->version), i->has_healthy ? health : "-", arena_textf(a, "%d", i->restarts),
              ports.len ? buf_cstr(&ports) : "-", i->last_exit ? message_text(i->last_exit->message) : "-", NULL);
    buf_release(&ports);
}

static bool has_older_secret(const struct api_instance_status *i, struct str name)
{
    return strs_contain(i->older_secrets, i->n_older_secrets, name);
}

/* Adds nothing unless `first` is the first of these instances, so that each secret gets one line. */
static void add_older_secret(struct buf *out, const struct api_job_status_result *status, uint32_t first,
                             struct str name, struct arena *a)
{
    for (uint32_t i = first; i > 0; i--)
        if (has_older_secret(&status->instances[i - 1], name)) return;

    struct job_key k = { 0 };
    for (uint32_t i = first; i < status->n_instances; i++)
        if (has_older_secret(&status->instances[i], name)) key_add_instance(&k, status->instances[i].instance_id);
    bool is_one = k.n_instances == 1;
    diagnosis_add_line(out, "Secret: ",
                       arena_strf(a, "%s %s %s an older value of %s. 'aurora job restart' applies the new one.",
                                  is_one ? "Instance" : "Instances", instances_text(k.instances, k.n_instances),
                                  is_one ? "has" : "have", name.p));
}

static void print_verdict(struct cluster *c, const struct api_job_status_result *status)
{
    struct buf out = { 0 };
    diagnosis_add_line(&out, "Status: ", status->summary);

    /* The summary of a stuck update includes what it waits for. */
    struct str wait = status->update_waiting_for;
    bool is_in_summary = wait.n && status->summary.n && memmem(status->summary.p, status->summary.n, wait.p, wait.n);
    if (wait.n && !is_in_summary) diagnosis_add_line(&out, "Update: ", wait);
    if (status->restart_summary.n) diagnosis_add_line(&out, "Restart: ", status->restart_summary);
    if (status->refused_call.n) diagnosis_add_line(&out, "Refused: ", status->refused_call);
    for (uint32_t i = 0; i < status->n_instances; i++)
        for (uint32_t k = 0; k < status->instances[i].n_older_secrets; k++)
            add_older_secret(&out, status, i, status->instances[i].older_secrets[k], &client.arena);
    diagnosis_add_pending(&out, c, status);
    print_buf(&out);
}

static void print_details(const struct api_job_status_result *status, struct arena *a)
{
    if (status->n_instances) {
        struct table_out table = { 0 };
        printf("Instances:%s\n",
               (int32_t)status->n_instances < status->active ? " the first; KEY/N shows another" : "");
        table_row(&table, "INSTANCE", "VERSION", "HEALTH", "RESTARTS", "PORTS", "LAST EXIT", NULL);
        for (uint32_t i = 0; i < status->n_instances; i++) add_instance_row(&table, &status->instances[i], a);
        table_print(&table);
    }
    diagnosis_print_runs(status);
}

static void print_cause(struct cluster *c, const struct api_job_status_result *status)
{
    struct buf out = { 0 };
    if (pattern.single) diagnosis_add_checks(&out, c, status);
    diagnosis_add_exit(&out, c, relevant_failure(status));
    if (out.len) print_buf(&out);
}

static void print_tasks(const struct found_job *job, const struct tasks *l, const struct api_job_report *report,
                        struct arena *a)
{
    const struct api_job_status_result *status = report->status;
    struct buf head = { 0 };
    add_coloured(&head, BOLD, job->text);
    print_buf(&head);

    /* The verdict and its cause come first, and the past last. Java Aurora gives no status. */
    if (status) {
        print_verdict(job->cluster, status);
        print_cause(job->cluster, status);
    }
    print_some(l, true, 0, find_reasons(job, l, a));
    if (status) print_details(status, a);
    print_some(l, false, (uint32_t)report->omitted_tasks, NULL);
}

/* ---- the verb ---- */

static const char *pattern_text(void)
{
    return textf("%s/%s/%s/%s", pattern.cluster, pattern.role, pattern.environment, pattern.name);
}

/* Both arguments are NULL if the job is unknown. */
static enum status print_no_match_as_json(struct cluster *c, const struct api_job_status_result *status)
{
    struct buf out = { 0 };
    json_begin_object(&out);
    json_add_string_field(&out, "jobspec", str_c(pattern_text()));
    json_add_string_field(&out, "error", STR("No matching jobs found"));
    diagnosis_add_json(&out, c, status, NULL);
    json_end_object(&out);
    return print_buf(&out);
}

/* Prints the jobs that have the last word of the pattern as their name, as if role or environment were missing or
 * wrong. */
static void suggest_jobs(void)
{
    const char *name = pattern.name;
    if (strcmp(name, "*") == 0) name = pattern.environment;
    if (strcmp(name, "*") == 0) name = pattern.role;
    if (strcmp(name, "*") == 0) return;

    struct job_list found;
    if (jobs_that_fit(&(struct job_pattern){ pattern.cluster, "*", "*", name, false }, &found)) return;
    for (uint32_t i = 0; i < found.n && i < JOBS_SUGGESTED; i++)
        if (strcmp(found.v[i].text, pattern_text()) != 0) say("Did you mean %s?", found.v[i].text);
}

static enum status nothing_found(void)
{
    if (client.json) return print_no_match_as_json(NULL, NULL);
    if (selection.has_instances)
        return fail(STATUS_PARAMETER, "%s has no instance %s.", pattern_text(),
                    instances_text(selection.instances, selection.n_instances));
    say("Found no jobs matching %s", pattern_text());
    suggest_jobs();
    return STATUS_PARAMETER;
}

/* The job has not run yet, or its tasks have been pruned. Its state is shown, but the exit status and the JSON error
 * stay those of Aurora. */
static enum status only_runs_found(struct cluster *c, const struct api_job_status_result *status)
{
    if (client.json) return print_no_match_as_json(c, status);
    print_verdict(c, status);
    print_details(status, &client.arena);
    print_cause(c, status);
    return fail(STATUS_PARAMETER, "Found no tasks of %s\nThe job exists; with --allow-no-tasks this is no error.",
                pattern_text());
}

/* Whether the argument is the whole key of an application. Every user may list those. */
static bool names_application(const struct found_job *job)
{
    if (!pattern.single || selection.has_instances || file_argument()) return false;

    struct api_list_applications_args args = { .role = job->key.role };
    const struct api_applications_result *all =
        diagnosis_try(job->cluster, API_METHOD_LIST_APPLICATIONS, &args, &client.arena).applications_result;
    return application_among(all, &job->key) != NULL;
}

/* Its status is NULL under Java Aurora. */
static enum status read_job(struct job_reports *reports, uint32_t i, const struct job_key *key, struct arena *a,
                            struct api_job_report *ret, struct tasks *ret_tasks)
{
    const struct api_job_report *report = key->has_instances ? NULL : job_reports_at(reports, i);
    if (report) {
        *ret = *report;
        *ret_tasks = (struct tasks){ report->tasks, report->n_tasks };
        tasks_sort(ret_tasks);
        return STATUS_OK;
    }

    struct cluster *c = reports->jobs.v[i].cluster;
    enum status st = tasks_of_job(c, key, false, false, a, ret_tasks);
    *ret = (struct api_job_report){ .status = st ? NULL : (struct api_job_status_result *)diagnosis_fetch(c, key, a) };
    return st;
}

static enum status run(void)
{
    struct job_list jobs = { 0 };
    struct buf json = { 0 };
    enum status st = jobs_of_pattern_or_file(&job_status, &pattern, &jobs);
    if (file_argument()) accepts_no_tasks = true;
    struct job_reports reports = { .jobs = jobs,
                                   .tasks = client.json ? API_REPORTED_TASKS_ALL : API_REPORTED_TASKS_LATEST };
    uint32_t found = 0;
    const struct api_job_status_result *pruned = NULL;
    buf_addc(&json, '[');
    for (uint32_t i = 0; !st && i < jobs.n; i++) {
        struct arena a = { 0 };
        struct tasks tasks;
        struct job_key key = selection;
        key.job = jobs.v[i].key;
        struct api_job_report report;
        st = read_job(&reports, i, &key, &a, &report, &tasks);
        const struct api_job_status_result *status = report.status;
        bool is_whole = status && !key.has_instances;
        bool is_stopped = is_whole && status->reason_code == API_JOB_REASON_STOPPED;
        bool has_runs = is_whole && (status->n_runs || status->cron_schedule.p);
        if (!st && (tasks.n || is_stopped || (has_runs && accepts_no_tasks))) {
            found++;
            if (client.json)
                add_job(&json, &jobs.v[i], &tasks, status);
            else
                print_tasks(&jobs.v[i], &tasks, &report, &a);
        } else if (has_runs && pattern.single) {
            pruned = thrift_clone(&api_job_status_result_desc, status, &client.arena);
        } else if (!st && names_application(&jobs.v[i])) {
            arena_release(&a);
            buf_release(&json);
            job_reports_release(&reports);
            return app_show_status(jobs.v[i].cluster, jobs.v[i].key);
        } else if (!st && (file_argument() || (pattern.single && !client.json))) {
            warn_if_job_is_unknown(jobs.v[i].cluster, &key.job);
        }
        arena_release(&a);
    }
    job_reports_release(&reports);
    buf_addc(&json, ']');
    if (!st && !found && !file_argument())
        st = pruned ? only_runs_found(jobs.v[0].cluster, pruned) : nothing_found();
    else if (!st && client.json)
        print_buf(&json);
    buf_release(&json);
    if (!st && file_argument() && found < jobs.n)
        return fail(STATUS_PARAMETER, "Found %u of the file's %s.", found, plural(jobs.n, "job"));
    return st;
}

const struct verb job_status = {
    .name = "status",
    .summary = "Show whether jobs are well, why not, and their tasks",
    .options = options,
    .run = run,
};
