#include "admin/client/lib/diagnosis.h"

#include "admin/client/lib/failed_check.h"
#include "admin/client/lib/forced_kills.h"
#include "admin/client/lib/http.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/rpc.h"
#include "core/json/write.h"
#include "core/launch/task_members.h"
#include "core/thrift/task_messages.h"

#include <stdio.h>

enum { TAIL_LINES = 10, EXAMINED_CHECKS = 3 };

static struct api_result try_call(struct cluster *c, enum api_method method, const char *query, const void *args,
                                  struct arena *a)
{
    struct http_exchange x = rpc_v1_request(c, method, query, args, a);
    http_run(&x);

    struct api_response r = { 0 };
    bool ok = x.status == 200 && json_read(buf_cstr(&x.answer), x.answer.len, &api_response_desc, &r, a, 0, NULL) == 0;
    http_release(&x);
    return ok && r.result ? *r.result : (struct api_result){ 0 };
}

struct api_result diagnosis_try(struct cluster *c, enum api_method method, const void *args, struct arena *a)
{
    return try_call(c, method, "", args, a);
}

struct api_result diagnosis_try_dry_run(struct cluster *c, enum api_method method, const void *args, struct arena *a)
{
    return try_call(c, method, "?dryRun", args, a);
}

const struct api_job_status_result *diagnosis_fetch(struct cluster *c, const struct job_key *key, struct arena *a)
{
    struct api_job_key job = key->job;
    struct api_get_job_status_args args = { &job, key->has_instances, key->n_instances, key->instances, NULL };
    return diagnosis_try(c, API_METHOD_GET_JOB_STATUS, &args, a).job_status_result;
}

static const struct api_explain_result *explain_pending(struct cluster *c, const struct api_job_status_result *status,
                                                        struct arena *a)
{
    struct api_explain_args args = { .task_id = status->pending_task_id };
    return args.task_id.p ? diagnosis_try(c, API_METHOD_EXPLAIN, &args, a).explain_result : NULL;
}

/* ---- text and JSON ---- */

void diagnosis_add_line(struct buf *out, const char *label, struct str text)
{
    unsigned indent = (unsigned)strlen(label);
    struct buf line = { 0 };
    add_one_line(&line, text);
    buf_adds(out, label);
    if (text.n && output_width())
        add_wrapped(out, buf_cstr(&line), indent, indent, output_width());
    else
        buf_addf(out, "%s\n", buf_cstr(&line));
    buf_release(&line);
}

void diagnosis_add_pending(struct buf *out, struct cluster *c, const struct api_job_status_result *status)
{
    struct arena a = { 0 };
    const struct api_explain_result *why = explain_pending(c, status, &a);
    if (why && !why->has_fitting) why = NULL; /* the task has been placed since the status was read */
    if (why) diagnosis_add_line(out, "Pending: ", why->summary);
    for (uint32_t i = 0; why && i < why->n_remedies; i++) diagnosis_add_line(out, "  ", why->remedies[i]);
    arena_release(&a);
}

/* `has_failed`: the check is known to have, so a log that cannot be read is worth a line.
 * Returns whether it can be read. */
static bool add_check(struct buf *out, struct cluster *c, int32_t instance, struct str task_id, bool has_failed)
{
    struct arena a = { 0 };
    const char *error;
    struct str cause = failed_check_find(c, task_id, &a, &error);
    if (!cause.p && error && has_failed) cause = arena_strf(&a, "Cannot read the cause: %s", error);
    if (cause.p)
        diagnosis_add_line(out, "Health: ", arena_strf(&a, "The check of instance %d failed. %s", instance, cause.p));
    arena_release(&a);
    return !error;
}

bool diagnosis_is_unhealthy(const struct api_instance_status *i)
{
    return i->has_healthy && !i->healthy;
}

void diagnosis_add_checks(struct buf *out, struct cluster *c, const struct api_job_status_result *status)
{
    for (uint32_t k = 0, n = 0; status && k < status->n_instances && n < EXAMINED_CHECKS; k++) {
        const struct api_instance_status *i = &status->instances[k];
        if (!diagnosis_is_unhealthy(i) && !i->awaits_check) continue;
        if (!add_check(out, c, i->instance_id, i->task_id, diagnosis_is_unhealthy(i))) return;
        n++;
    }
}

/* The sidecar that ended the task, or NULL. The scheduler may put a sentence of its own before that part. */
static const char *failed_sidecar(const struct api_task_exit *e)
{
    const char *found = e->message.p ? strstr(e->message.p, MESSAGE_SIDECAR) : NULL;
    if (!found) return NULL;
    const char *name = found + strlen(MESSAGE_SIDECAR);
    uint32_t n = (uint32_t)strcspn(name, ": ");
    return n && name[n] == ':' ? arena_str(&client.arena, (struct str){ name, n }).p : NULL;
}

void diagnosis_add_exit(struct buf *out, struct cluster *c, const struct api_task_exit *e)
{
    if (!e) return;
    buf_addf(out, "Instance %d terminated at %s: %s\n", e->instance_id, time_text(e->timestamp_ms),
             one_line(e->message));
    if (e->message.p && strstr(e->message.p, MESSAGE_CHECKS_FAILED))
        add_check(out, c, e->instance_id, e->task_id, false);
    diagnosis_add_output(out, c, e);
}

static struct str tail_of(struct cluster *c, const struct api_task_exit *e)
{
    struct buf tail = { 0 };
    output_tail(c, e->task_id, failed_sidecar(e), TAIL_LINES, &tail);
    return buf_take(&tail, &client.arena);
}

void diagnosis_add_output(struct buf *out, struct cluster *c, const struct api_task_exit *e)
{
    for (struct str rest = tail_of(c, e); rest.n;) {
        struct str line = str_cut(&rest, '\n');
        buf_addf(out, "  | %.*s\n", STR_ARG(line));
    }
}

void diagnosis_add_json(struct buf *out, struct cluster *c, const struct api_job_status_result *status,
                        const struct api_task_exit *e)
{
    if (!status) return;
    add_json_field(out, "status", &api_job_status_result_desc, status);

    const struct api_explain_result *why = explain_pending(c, status, &client.arena);
    if (why) add_json_field(out, "explanation", &api_explain_result_desc, why);
    if (e) json_add_string_field(out, "output", tail_of(c, e));
}

static const char *run_result(const struct api_job_run *run)
{
    if (run->reason_code == API_JOB_REASON_RUN_SKIPPED) return "SKIPPED";
    if (run->reason_code == API_JOB_REASON_RUN_REPLACED) return "REPLACED";
    if (run->reason_code == API_JOB_REASON_RUN_UNKNOWN) return "UNKNOWN";
    return tenum_name(&api_job_state_enum, (int32_t)run->state);
}

static const char *run_message(const struct api_job_run *run)
{
    if (!run->skipped) return run->last_exit ? run->last_exit->message.p : "";
    return textf("%s, since an earlier one was in progress", plural((uint64_t)run->skipped, "run"));
}

void diagnosis_print_runs(const struct api_job_status_result *status)
{
    if (status->time_zone.n) printf("Time zone of the schedule: %s\n", status->time_zone.p);
    for (uint32_t i = 0; i < status->n_next_runs_ms; i++)
        printf("%s%s", i ? ", " : "Next runs, in your local time: ", time_text(status->next_runs_ms[i]));
    if (status->n_next_runs_ms) printf("\n");
    if (!status->n_runs) return;

    struct table_out table = { 0 };
    printf("Last runs:\n");
    table_row(&table, "STARTED", "RESULT", "DURATION", "MESSAGE", NULL);
    for (const struct api_job_run *run = status->runs; run < status->runs + status->n_runs; run++)
        table_row(&table, time_text(run->started_ms), run_result(run),
                  run->has_finished_ms && !run->skipped ? duration_text((run->finished_ms - run->started_ms) / 1000)
                                                        : "-",
                  run_message(run), NULL);
    table_print(&table);
}

/* ---- during a wait ---- */

static bool line_is_open, failure_was_shown;
static const char *trouble;

void diagnosis_note_open_line(void)
{
    line_is_open = true;
}

void diagnosis_report_exit(struct cluster *c, const struct api_task_exit *e)
{
    struct buf text = { 0 };
    diagnosis_add_exit(&text, c, e);
    say_lines(&text);
}

static void report_failure_once(struct cluster *c, const struct api_job_status_result *status)
{
    if (!status || !status->last_failure || failure_was_shown) return;
    failure_was_shown = status->state == API_JOB_STATE_FAILING || status->state == API_JOB_STATE_FAILED;
    if (failure_was_shown) diagnosis_report_exit(c, status->last_failure);
}

void diagnosis_report_failure(struct cluster *c, const struct job_key *key)
{
    const struct api_job_status_result *status = diagnosis_fetch(c, key, &client.arena);
    report_failure_once(c, status);
    if (!status) return;
    bool is_well = status->state == API_JOB_STATE_RUNNING || status->state == API_JOB_STATE_SUCCEEDED;
    if (!is_well && status->state != API_JOB_STATE_WAITING) trouble = status->summary.p;
}

const char *diagnosis_trouble(void)
{
    return trouble;
}

/* Whether the text differs from the last one, which it replaces. */
static bool is_news(struct buf *last, struct buf *text)
{
    if (strcmp(buf_cstr(text), buf_cstr(last)) == 0) return false;
    buf_set(last, str_c(buf_cstr(text)));
    return true;
}

/* `status` may be NULL. */
static struct str cause_of_wait(const struct api_job_status_result *status)
{
    if (!status) return STR("");
    if (status->update_waiting_for.n) return status->update_waiting_for;
    return status->summary;
}

void diagnosis_report_wait(struct cluster *c, const struct job_key *key, const char *goal)
{
    static struct buf last_wait, last_reason;
    struct arena a = { 0 };
    struct buf text = { 0 }, reason = { 0 };
    const struct api_job_status_result *status = diagnosis_fetch(c, key, &a);
    if (status) forced_kills_watch(c, &key->job);
    struct str cause = cause_of_wait(status);
    diagnosis_add_line(&text, "", arena_strf(&a, "Waiting for %s.%s%.*s", goal, cause.n ? " " : "", STR_ARG(cause)));
    if (!is_news(&last_wait, &text)) buf_reset(&text);

    /* A rollback will replace the instance, so the cause is shown while it is there. */
    for (uint32_t k = 0; status && text.len && k < status->n_instances; k++) {
        const struct api_instance_status *i = &status->instances[k];
        if (!diagnosis_is_unhealthy(i)) continue;
        add_check(&text, c, i->instance_id, i->task_id, false);
        break;
    }

    if (status) diagnosis_add_pending(&reason, c, status);
    if (reason.len && is_news(&last_reason, &reason)) buf_adds(&text, buf_cstr(&reason));

    if (text.len) {
        say("%s%.*s", line_is_open ? "\n" : "", (int)text.len - 1, buf_cstr(&text));
        line_is_open = false;
        if (status && !status->update_id.p) report_failure_once(c, status);
    }
    buf_release(&text);
    buf_release(&reason);
    arena_release(&a);
}

const struct api_task_exit *diagnosis_update_failure(const struct api_job_status_result *status,
                                                     const struct api_job_update_details *update)
{
    const struct api_task_exit *e = status ? status->last_failure : NULL;
    const struct api_job_update_state *state = update->update->summary->state;
    if (!e || e->timestamp_ms < state->created_timestamp_ms) return NULL;
    return e->timestamp_ms <= state->last_modified_timestamp_ms ? e : NULL;
}
