#include "admin/client/job/rollout.h"

#include "admin/client/job/outcome.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/forced_kills.h"
#include "admin/client/lib/line_diff.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/update/updates.h"
#include "core/json/write.h"
#include "core/launch/task_members.h"

#include <stdio.h>

enum { REPORT_MS = 1000 }; /* between two reports of the progress */

/* Of the rollout that is being followed. */
static struct {
    const char *text;  /* the progress that was printed last */
    struct buf wait;   /* what it waits for */
    int64_t wait_ms;   /* since when */
    int64_t judged_ms; /* since when it asks for the verdict; 0: not yet */
} progress;

const struct option rollout_options[] = {
    FLAG("detach", 'd', &client.detaches, "exit as soon as the scheduler has accepted the change"),
    GROUP(timeout_options),
    OPTIONS_END,
};

const struct option full_watch_options[] = {
    FLAG("full-watch", 0, &client.full_watch, "every instance must stay up for its whole update.watch"),
    OPTIONS_END,
};

void rollout_warn_of_lost_order(uint32_t n_jobs)
{
    if (client.detaches && n_jobs > 1)
        warn("--detach drops the order of the jobs: none waits for the one before it, or is held back if that fails");
}

struct outcome {
    const char *message; /* NULL: there is no outcome yet */
    bool failed;
    const struct api_job_status_result *status;
    const struct api_task_exit *exit; /* of the task whose output is shown */
};

/* For a service whose instances have been created or replaced. */
static enum status judge_service(const struct rollout *r, enum api_wait_cause cause, struct arena *a, struct outcome *o)
{
    if (!progress.judged_ms) progress.judged_ms = client_now_ms();
    struct outcome_question q = { .job = &r->key->job,
                                  .waited_ms = client_now_ms() - progress.judged_ms,
                                  .cause = cause };
    enum status st = outcome_ask(r->cluster, q, a, &o->status);
    if (st || o->status->outcome == API_SERVICE_OUTCOME_UNDECIDED) return st;

    o->failed = o->status->outcome == API_SERVICE_OUTCOME_FAILS;
    o->message = o->status->summary.p;
    if (o->failed && o->status->failing) o->exit = o->status->last_failure;

    /* The summary of a start that is failing says it all. */
    if (o->failed && (cause != API_WAIT_CAUSE_START || !o->status->failing))
        o->message = arena_textf(a, "%s %.*s", o->status->outcome_reason.p, STR_ARG(o->status->reason));
    return STATUS_OK;
}

/* One line for each step. The outcome says how it has ended. */
static void print_step(const char **last, const struct api_job_update_details *d)
{
    struct update_progress p = update_progress_of(d);
    if (!p.backwards && (!p.done || p.done == p.total)) return;

    const char *text = "Rolling back.";
    if (!p.backwards) text = textf("%u of %s updated.", p.done, plural(p.total, "instance"));
    if (*last && strcmp(*last, text) == 0) return;
    *last = text;
    printf("%s\n", text);
    (void)fflush(stdout);
}

static enum status judge_update(const struct rollout *r, struct arena *a, struct outcome *o)
{
    const struct api_job_update_details *d;
    enum status st = update_details(r->cluster, r->applied->update, a, &d);
    if (st || !d) return st ? st : fail(STATUS_PARAMETER, "Job update not found.");
    if (!client.json) print_step(&progress.text, d);

    enum api_job_update_status state = d->update->summary->state->status;
    if (o->status->awaits_promotion && update_is_active(state)) {
        o->message = arena_textf(a,
                                 "The canaries are running. Continue with 'aurora update promote %s', or undo with "
                                 "'aurora update rollback %s'.",
                                 r->key->text, r->key->text);
    }
    /* The status was read first, and must show the end of the update too. */
    if (update_is_active(state) || str_eq(o->status->update_id, r->applied->update->id)) return STATUS_OK;

    if (state == API_JOB_UPDATE_STATUS_ROLLED_FORWARD) {
        bool has_replaced = !r->applied->in_place && !r->is_scaling;
        return judge_service(r, has_replaced ? API_WAIT_CAUSE_REPLACEMENT : API_WAIT_CAUSE_OTHER, a, o);
    }
    o->failed = true;
    struct str reason = STR("");
    for (uint32_t i = 1; i < d->n_update_events; i++)
        if (d->update_events[i].status != API_JOB_UPDATE_STATUS_ROLLED_BACK) reason = d->update_events[i].message;
    o->message = arena_textf(a, "The update did not succeed (%s). %.*s", update_status_text(state), STR_ARG(reason));
    o->exit = diagnosis_update_failure(o->status, d);
    return STATUS_OK;
}

/* `known` may be NULL. */
static bool is_later_run(const struct api_job_run *run, const struct api_job_run *known)
{
    if (!known) return true;
    if (run->started_ms != known->started_ms) return run->started_ms > known->started_ms;

    /* Consecutive skipped runs are one entry. */
    return run->skipped > known->skipped;
}

/* The oldest run that was not there before. */
static const struct api_job_run *find_new_run(const struct api_job_status_result *now,
                                              const struct api_job_status_result *before)
{
    const struct api_job_run *found = NULL, *newest = before->n_runs ? before->runs : NULL;
    for (const struct api_job_run *run = now->runs; run < now->runs + now->n_runs; run++)
        if (is_later_run(run, newest)) found = run;
    return found;
}

static const char *describe_ended_run(const struct api_job_run *run)
{
    if (run->skipped) return "The run was skipped.";
    if (run->state == API_JOB_STATE_SUCCEEDED) return "The run succeeded.";
    if (run->state == API_JOB_STATE_FAILED) return "The run failed.";
    return "The run was stopped.";
}

static void judge_run(const struct rollout *r, struct outcome *o)
{
    const struct api_job_run *run = find_new_run(o->status, r->before_run);
    if (!run && !o->status->active && !o->status->cron_schedule.p) {
        o->message = "The job was removed or stopped before the run began.";
        o->failed = true;
    }
    if (!run || (run->state == API_JOB_STATE_RUNNING && !run->skipped)) return;

    o->failed = run->state != API_JOB_STATE_SUCCEEDED;
    o->exit = run->last_exit && run->last_exit->task_id.n ? run->last_exit : NULL;
    o->message = describe_ended_run(run);
}

static enum status judge_job(const struct rollout *r, struct arena *a, struct outcome *o)
{
    const struct api_job_status_result *s = o->status;
    if (s->cron_schedule.p) {
        o->message = arena_textf(a, "Next run: %s", s->n_next_runs_ms ? zoned_time_text(s->next_runs_ms[0]) : "none");
        return STATUS_OK;
    }
    if (s->state == API_JOB_STATE_WAITING) return STATUS_OK;

    /* A batch job's run has not ended yet, even if it will fail. */
    bool is_active = s->state == API_JOB_STATE_RUNNING || s->state == API_JOB_STATE_FAILING;
    if (is_active && !s->is_service) return STATUS_OK;

    if (is_active && !r->stops_job)
        return judge_service(r, r->is_scaling ? API_WAIT_CAUSE_OTHER : API_WAIT_CAUSE_START, a, o);

    o->message = s->summary.p;
    o->failed = s->state != API_JOB_STATE_SUCCEEDED && !r->stops_job;
    if (s->state != API_JOB_STATE_STOPPED && s->state != API_JOB_STATE_RUNNING)
        o->exit = s->n_runs ? s->runs[0].last_exit : s->last_failure;
    return STATUS_OK;
}

static bool main_process_succeeded(const struct api_task_exit *e)
{
    if (!e || !e->has_exit_status || e->exit_status) return false;
    return !e->message.p || strncmp(e->message.p, MESSAGE_SIDECAR, strlen(MESSAGE_SIDECAR)) != 0;
}

static enum status print_outcome(const struct rollout *r, const struct outcome *o)
{
    struct buf out = { 0 };
    if (client.json) {
        const char *action = r->applied ? tenum_name(&api_deploy_action_enum, (int32_t)r->applied->action) : r->action;
        json_begin_object(&out);
        json_add_string_field(&out, "job", str_c(r->key->text));
        json_add_string_field(&out, "action", str_c(action));
        json_add_bool_field(&out, "failed", o->failed);
        json_add_string_field(&out, "message", str_c(o->message));
        if (r->applied && r->applied->update) json_add_string_field(&out, "updateId", r->applied->update->id);
        diagnosis_add_json(&out, r->cluster, o->status, o->exit);
        json_end_object(&out);
    } else {
        if (o->exit && !o->failed)
            diagnosis_add_output(&out, r->cluster, o->exit);
        else
            diagnosis_add_exit(&out, r->cluster, o->exit);
        if (o->failed && !o->exit) diagnosis_add_checks(&out, r->cluster, o->status);
        add_one_line(&out, str_c(o->message));
        if (o->failed && main_process_succeeded(o->exit) && o->status->is_service)
            buf_adds(&out,
                     "\nA service is restarted whenever it exits. To run a command once, set \"service\": false.");
    }

    if (r->result && o->status) {
        r->result->awaits_promotion = o->status->awaits_promotion;
        r->result->is_service = o->status->is_service;
        r->result->n_instances = o->status->active;
    }
    if (r->result && client.json)
        buf_add(&r->result->json, out.data, out.len);
    else if (o->failed && !client.json)
        say("%s", buf_cstr(&out));
    else
        print_buf(&out);
    buf_release(&out);
    return o->failed ? STATUS_FAILED : STATUS_OK;
}

enum status rollout_report_late_failure(const struct rollout *r, const struct api_job_status_result *status)
{
    struct outcome o = { .failed = true, .status = status };
    o.message = textf("%s has not stayed available. %.*s", r->key->text, STR_ARG(status->reason));
    if (status->reason_code != API_JOB_REASON_UNHEALTHY) o.exit = status->last_failure;
    buf_reset(&r->result->json);
    return print_outcome(r, &o);
}

/* People are not told of the short waits that every deployment has. */
static bool wait_is_worth_a_line(const struct api_job_status_result *s)
{
    enum { QUIET_TROUBLE_MS = 3000 }; /* every new task is pending for a moment */
    if (client.json || client.verbose || timeout_left_us() <= 0) return true;
    if (s->state == API_JOB_STATE_FAILING) return true;

    /* The output of a failed check is gone after the rollback. */
    for (uint32_t i = 0; i < s->n_instances; i++)
        if (diagnosis_is_unhealthy(&s->instances[i])) return true;

    struct str cause = s->update_waiting_for.n ? s->update_waiting_for : s->summary;
    if (!str_eq(cause, str_c(buf_cstr(&progress.wait)))) {
        buf_set(&progress.wait, cause.p ? cause : STR(""));
        progress.wait_ms = client_now_ms();
    }
    int64_t waited_ms = client_real_time(client_now_ms() - progress.wait_ms);
    if (s->needs_attention) return waited_ms >= QUIET_TROUBLE_MS;
    return waited_ms >= QUIET_DEPLOYMENT_MS;
}

static enum status poll_outcome(const struct rollout *r, int64_t waited_ms, bool reports, struct arena *a,
                                struct outcome *o)
{
    struct api_job_key job = r->key->job;
    struct api_job_wait wait = { 0 };
    THRIFT_SET(&wait, waited_ms, client_real_time(waited_ms));
    if (r->deadline_ms) THRIFT_SET(&wait, deadline_ms, r->deadline_ms);

    struct api_response *response;
    struct api_get_job_status_args args = { .job = &job, .wait = &wait };
    enum status st = rpc_ask(r->cluster, API_METHOD_GET_JOB_STATUS, &args, RPC_REPEAT, a, &response);
    if (st) return st;
    o->status = response->result->job_status_result;
    if (!o->status) return fail_without_result();

    const char *goal = o->status->is_service ? "the instances to stay available" : "the run to complete";
    if (!r->applied) goal = r->stops_job ? "the job to stop" : "the job to scale";
    if (r->applied && r->applied->update) {
        goal = "the update";
        bool is_rolling = str_eq(o->status->update_id, r->applied->update->id) && !o->status->awaits_promotion;
        if (reports || !is_rolling) st = judge_update(r, a, o);
    } else if (r->before_run) {
        goal = "the run to complete";
        judge_run(r, o);
    } else {
        st = judge_job(r, a, o);
    }
    if (st || o->message || !reports) return st;

    forced_kills_watch(r->cluster, &r->key->job);
    if (wait_is_worth_a_line(o->status)) diagnosis_report_wait(r->cluster, r->key, goal);
    return STATUS_OK;
}

enum status rollout_follow(const struct rollout *r)
{
    static const char *const actions[] = { [API_DEPLOY_ACTION_NONE] = "No changes to",
                                           [API_DEPLOY_ACTION_CREATE] = "Created",
                                           [API_DEPLOY_ACTION_UPDATE] = "Updating",
                                           [API_DEPLOY_ACTION_SCHEDULE] = "Scheduled" };
    bool is_restart = r->is_start && r->applied && r->applied->action == API_DEPLOY_ACTION_CREATE;
    if (!client.json && r->applied && r->applied->in_place)
        printf("Updating %s. The change applies in place, and restarts nothing.\n", r->key->text);
    else if (!client.json && r->applied && (size_t)r->applied->action < sizeof(actions) / sizeof(*actions))
        printf("%s %s.\n", is_restart ? "Started" : actions[r->applied->action], r->key->text);
    if (client.detaches)
        return print_outcome(r, &(struct outcome){ .message = "'aurora job status' shows the progress." });

    enum status st = STATUS_OK;
    bool is_over = false;
    int64_t next_report_ms = 0;
    for (struct wait w = { 0 }; !st && !is_over && wait_round(&w);) {
        struct arena a = { 0 };
        struct outcome o = { 0 };

        /* Between two reports, only the status is read. */
        bool reports = wait_elapsed_ms(&w) >= next_report_ms || timeout_left_us() <= 0;
        if (reports) next_report_ms = wait_elapsed_ms(&w) + REPORT_MS;
        st = poll_outcome(r, wait_elapsed_ms(&w), reports, &a, &o);
        if (!st && !o.message && !r->stops_job && o.status->overdue.p) {
            o.message = o.status->overdue.p;
            o.failed = true;
        }
        if (!st) w.pause_ms = wait_prompt_ms(REPORT_MS, o.status->active);
        is_over = o.message != NULL;
        if (!st && is_over) st = print_outcome(r, &o);
        arena_release(&a);
    }
    progress.text = NULL;
    progress.judged_ms = 0;
    buf_release(&progress.wait);
    return st;
}

/* A missing job has no response code of its own, but is the only reason to reject a request for the history. */
enum status status_of_rejection(struct cluster *c, const struct job_key *key, enum status st)
{
    struct api_job_key job = key->job;
    struct api_response *r;
    struct api_get_job_history_args args = { &job };
    bool is_missing = st == STATUS_REFUSED &&
                      !rpc_call(c, API_METHOD_GET_JOB_HISTORY, &args, RPC_ONCE, &client.arena, &r) &&
                      r->response_code == API_RESPONSE_CODE_INVALID_REQUEST;
    return is_missing ? STATUS_PARAMETER : st;
}

enum status rollout_call(struct rollout *r, enum api_method method, const void *args)
{
    struct api_response *response;
    enum status st = rpc_wait_ready(r->cluster);
    if (st) return st;
    st = rpc_ask(r->cluster, method, args, RPC_ONCE, &client.arena, &response);
    if (st) return status_of_rejection(r->cluster, r->key, st);

    rpc_say_messages(response);
    r->applied = response->result->apply_job_result;
    return rollout_follow(r);
}

static bool has_lines(struct str value)
{
    return memchr(value.p, '\n', value.n) != NULL;
}

/* Further lines of the value are indented, so that they cannot pass for other output. */
static void print_value(char sign, struct str field, struct str value)
{
    printf("  %c %s: ", sign, one_line(field));

    /* A whole file would bury the other changes. */
    if (str_has_prefix(field, "files.") && has_lines(str_trim(value)) && !client.verbose) {
        printf("(%s; --verbose shows them)\n", plural(value.n, "byte"));
        return;
    }
    for (uint32_t i = 0; i < value.n; i++) {
        (void)fputc(value.p[i], stdout);
        if (value.p[i] == '\n') printf("      ");
    }
    printf("\n");
}

static void print_changed_lines(const struct api_field_diff *f)
{
    struct buf diff = { 0 };
    line_diff(&diff, "      ", f->before, f->after);
    printf("  ~ %s:\n", one_line(f->field));
    print_buf(&diff);
}

void print_field_changes(const struct api_field_diff *fields, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct api_field_diff *f = &fields[i];
        if (f->before.p && f->after.p && str_eq(f->before, f->after)) continue;
        if (f->before.p && f->after.p && (has_lines(f->before) || has_lines(f->after))) {
            print_changed_lines(f);
            continue;
        }
        if (f->before.p) print_value('-', f->field, f->before);
        if (f->after.p) print_value('+', f->field, f->after);
    }
}
