#include "admin/client/job/release.h"

#include "admin/client/job/outcome.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "core/base/limits.h"
#include "core/thrift/job_key.h"
#include "core/thrift/update_watch.h"

#include <assert.h>
#include <stdio.h>

enum {
    POLL_MS = 1000,
    INSTANCES_PER_JOB = 10, /* that cost as much to show */
    MAX_JOBS = LIMIT_RELEASE_JOBS + LIMIT_APPLICATION_JOBS,
};

struct follower {
    struct cluster *cluster;
    enum api_release_job_state shown[MAX_JOBS];
    bool has_shown_watch[MAX_JOBS];
    struct buf wait; /* what the release waits for */
    int64_t wait_ms; /* since when */
    bool has_shown_wait, has_shown_remedy, has_shown_failure;
};

/* ---- words ---- */

const char *enum_words(const struct tenum *e, int32_t value)
{
    const char *name = tenum_name(e, value);
    char *words = (char *)lower_case(str_c(name ? name : "unknown")).p;
    for (char *p = words; (p = strchr(p, '_'));) *p = ' ';
    return words;
}

const char *addresses_text(const struct str *addresses, uint32_t n)
{
    const char *text = "";
    for (uint32_t i = 0; i < n; i++) text = textf("%s%s%s", text, i ? " " : "", one_line(addresses[i]));
    return text;
}

static const char *outcome_of_job(const struct api_release_job *j)
{
    static const char *const done[] = {
        [API_RELEASE_ACTION_NONE] = "unchanged", [API_RELEASE_ACTION_CREATE] = "created",
        [API_RELEASE_ACTION_UPDATE] = "updated", [API_RELEASE_ACTION_SCHEDULE] = "scheduled",
        [API_RELEASE_ACTION_RUN] = "succeeded",  [API_RELEASE_ACTION_STOP] = "stopped",
    };
    if (j->remark.n) return one_line(j->remark);
    if (j->state == API_RELEASE_JOB_STATE_DONE && (size_t)j->action < sizeof(done) / sizeof(*done))
        return done[j->action];
    return enum_words(&api_release_job_state_enum, j->state);
}

/* Appends what the job or its update has said, and the tail of the output. */
static void add_failure(struct buf *out, struct cluster *c, const struct api_release_failure *f)
{
    if (f->details.n && !strstr(f->reason.p, f->details.p)) diagnosis_add_line(out, "", f->details);
    diagnosis_add_exit(out, c, f->task_exit);
    if (!f->task_exit && !f->is_abort && f->job)
        diagnosis_add_checks(out, c, diagnosis_fetch(c, &(struct job_key){ .job = *f->job }, &client.arena));
}

const struct api_release *release_last_failed(const struct api_application *app)
{
    for (const struct api_release *r = app->releases; r < app->releases + app->n_releases; r++)
        if (r->state == API_RELEASE_STATE_FAILED && r->failure) return r;
    return NULL;
}

void release_print_last_failure(struct cluster *c, const struct api_application *app, const char *heading)
{
    const struct api_release *r = release_last_failed(app);
    struct buf out = { 0 };
    if (r) add_failure(&out, c, r->failure);
    if (out.len) printf("%s%s", heading, buf_cstr(&out));
    buf_release(&out);
}

/* ---- progress ---- */

static void show_jobs(struct follower *f, const struct api_release *r)
{
    uint32_t width = 0;
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (r->jobs[i].key->name.n > width) width = r->jobs[i].key->name.n;

    for (uint32_t i = 0; i < r->n_jobs && i < MAX_JOBS; i++) {
        const struct api_release_job *j = &r->jobs[i];
        if (!j->finished_ms || j->state == f->shown[i]) continue;
        f->shown[i] = j->state;

        int64_t seconds = (j->finished_ms - j->started_ms + 500) / 1000;
        printf("%s%*s  %s", job_key_text(j->key, &client.arena).p, (int)(width - j->key->name.n), "",
               outcome_of_job(j));
        if (j->state == API_RELEASE_JOB_STATE_DONE && seconds > 0) printf(" in %s", duration_text(seconds));
        if (j->state == API_RELEASE_JOB_STATE_DONE && j->has_moved_tag) printf(", with the new image of its tag");
        printf("\n");
    }
    (void)fflush(stdout);
}

static void show_watches(struct follower *f, const struct api_release *r)
{
    const char *version = r->reverts_to || r->failure ? "earlier" : "new";
    for (uint32_t i = 0; i < r->n_jobs && i < MAX_JOBS; i++) {
        const struct api_release_job *j = &r->jobs[i];
        /* A task that only has to start well is not worth a line. */
        if (j->watch_left_ms <= STARTUP_WATCH_MS || f->has_shown_watch[i]) continue;
        f->has_shown_watch[i] = true;

        const char *job = job_key_text(j->key, &client.arena).p, *left = duration_text((j->watch_left_ms + 500) / 1000);
        if (j->has_visitors)
            say("Visitors get the %s version of %s. It is watched for %s more.", version, job, left);
        else
            say("The %s version of %s runs. It is watched for %s more.", version, job, left);
    }
}

/* The cause is shown as soon as it is known, since the rollback may take minutes. */
static void show_failure(struct follower *f, const struct api_release *r)
{
    if (!r->failure || !r->failure->job || f->has_shown_failure) return;
    f->has_shown_failure = true;

    struct buf out = { 0 };
    if (!r->failure->is_abort)
        buf_addf(&out, "%s: %s\n", job_key_text(r->failure->job, &client.arena).p, one_line(r->failure->reason));
    add_failure(&out, f->cluster, r->failure);
    say_lines(&out);
}

/* Appends why an instance of a job in progress does not start, or fails its check. */
static void add_obstacles(struct buf *out, struct cluster *c, const struct api_release *r, struct arena *a)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!j->started_ms || j->finished_ms) continue;
        const struct api_job_status_result *status = diagnosis_fetch(c, &(struct job_key){ .job = *j->key }, a);
        if (status) diagnosis_add_pending(out, c, status);
        diagnosis_add_checks(out, c, status);
    }
}

/* Whether the release waits for a watch whose end the user has been told. */
static bool is_in_shown_watch(const struct follower *f, const struct api_release *r)
{
    for (uint32_t i = 0; i < r->n_jobs && i < MAX_JOBS && !r->remedy.n; i++)
        if (f->has_shown_watch[i] && r->jobs[i].watch_left_ms) return true;
    return false;
}

static void show_wait(struct follower *f, const struct api_release *r, struct arena *a)
{
    if (!r->waiting_for.n) return;
    if (!str_eq(r->waiting_for, str_c(buf_cstr(&f->wait)))) {
        buf_set(&f->wait, r->waiting_for);
        f->wait_ms = client_now_ms();
        f->has_shown_wait = false;
    }
    if (is_in_shown_watch(f, r)) f->wait_ms = client_now_ms();

    bool is_due = client.verbose || r->state == API_RELEASE_STATE_QUEUED ||
                  client_real_time(client_now_ms() - f->wait_ms) >= QUIET_DEPLOYMENT_MS || timeout_left_us() <= 0;
    if (!is_due || f->has_shown_wait) return;
    f->has_shown_wait = true;

    struct buf out = { 0 };
    diagnosis_add_line(&out, "", arena_strf(a, "Release %d is waiting. %s", r->number, buf_cstr(&f->wait)));
    add_obstacles(&out, f->cluster, r, a);

    if (r->remedy.n && !f->has_shown_remedy) {
        bool is_abort = r->state == API_RELEASE_STATE_DEPLOYING && !r->reverts_to;
        buf_addf(&out, "'aurora %s %s' %s.\n", one_line(r->remedy), job_text(f->cluster->name, r->application),
                 is_abort ? "ends the release" : "does not wait for room or an edge");
        f->has_shown_remedy = true;
    }
    say_lines(&out);
}

/* ---- the outcome ---- */

static bool has_ended(const struct api_release *r)
{
    return r->state >= API_RELEASE_STATE_SUCCEEDED;
}

static enum status status_of(const struct api_release *r, enum release_goal goal)
{
    if (!has_ended(r)) return STATUS_OK;

    /* An abort may come too late. */
    if (r->state == API_RELEASE_STATE_SUCCEEDED) return goal == GOAL_SUCCESS ? STATUS_OK : STATUS_FAILED;
    if (r->replaced_by) return STATUS_REPLACED;
    if (goal == GOAL_SUCCESS || (r->failure && r->failure->is_deployed)) return STATUS_FAILED;

    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (j->state == API_RELEASE_JOB_STATE_FAILED && j->action != API_RELEASE_ACTION_RUN) return STATUS_FAILED;
    return STATUS_OK;
}

static enum status show_outcome(const struct cluster *c, const struct api_release_result *result,
                                enum release_goal goal)
{
    const struct api_release *r = result->release;
    enum status st = status_of(r, goal);
    if (client.json) print_json(&api_release_result_desc, result);
    if (st && r->state == API_RELEASE_STATE_SUCCEEDED)
        return fail(st, "%s It is too late for an abort; 'aurora app revert' undoes it.", one_line(r->summary));
    if (st) return fail(st, "%s", one_line(r->summary));
    if (result->n_down_jobs)
        return fail(STATUS_FAILED, "No changes, but %s is down. 'aurora job status' says why.",
                    job_key_text(result->down_jobs, &client.arena).p);
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (j->image_remark.n && r->state == API_RELEASE_STATE_SUCCEEDED &&
            result->origin != API_RELEASE_ORIGIN_UNCHANGED)
            warn("Job %.*s %s.", STR_ARG(j->key->name), one_line(j->image_remark));
    if (client.json) return STATUS_OK;

    const char *name = job_key_text(r->application, &client.arena).p, *key = job_text(c->name, r->application);
    if (result->origin == API_RELEASE_ORIGIN_UNCHANGED) printf("No changes.\n");
    if (r->state == API_RELEASE_STATE_SUCCEEDED)
        printf("Release %d of %s is running%s%s\n", r->number, name, r->n_addresses ? ": " : ".",
               addresses_text(r->addresses, r->n_addresses));
    else if (r->awaits_promotion)
        printf("The canaries of release %d are running. Continue with 'aurora update promote %s', or undo with "
               "'aurora app abort %s'.\n",
               r->number, job_text(c->name, r->awaits_promotion), key);
    else if (has_ended(r))
        printf("%s\n", one_line(r->summary));
    else
        printf("%s 'aurora app status %s' shows the progress.\n", one_line(r->summary), key);
    return STATUS_OK;
}

/* ---- calls ---- */

static enum status take_release(const struct api_response *r, const struct api_release_result **ret)
{
    *ret = r->result ? r->result->release_result : NULL;
    enum status st = *ret && (*ret)->release && (*ret)->release->application ? STATUS_OK : fail_without_result();
    assert(st || (*ret && (*ret)->release));
    return st;
}

enum status release_call(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                         const struct api_release_result **ret)
{
    struct api_response *r;
    enum status st = rpc_ask(c, method, args, repeat, &client.arena, &r);
    if (st) return st;
    rpc_say_messages(r);
    return take_release(r, ret);
}

/* Sets result->release once there is nothing more to wait for. */
static enum status look(struct follower *f, const struct api_release *started, struct api_release_result *result,
                        struct arena *a)
{
    struct api_get_release_args args = { .application = started->application };
    THRIFT_SET(&args, number, started->number);
    struct api_response *response;
    const struct api_release_result *now = NULL;
    enum status st = rpc_ask(f->cluster, API_METHOD_GET_RELEASE, &args, RPC_REPEAT, a, &response);
    if (!st) st = take_release(response, &now);
    if (st) return st;

    /* After a restore, the number may be that of another release. */
    const struct api_release *r = now->release;
    if (r->created_ms != started->created_ms) return fail(STATUS_UNKNOWN, "The release is no longer stored.");

    if (!client.json) show_jobs(f, r);
    if (!client.json) show_watches(f, r);
    show_failure(f, r);
    show_wait(f, r, a);
    if (has_ended(r) || r->awaits_promotion) result->release = thrift_clone(&api_release_desc, r, &client.arena);
    return STATUS_OK;
}

static enum status show_unchanged(struct cluster *c, const struct api_release_result *started)
{
    struct api_release_result result = *started;
    for (uint32_t i = 0; !client.detaches && i < started->n_starting_jobs && !result.n_down_jobs; i++) {
        struct str why;
        enum status st = outcome_await(c, (struct outcome_question){ .job = &started->starting_jobs[i] }, &why);
        if (st) return st;
        if (!why.p) continue;

        say("%s", one_line(why));
        THRIFT_SET(&result, down_jobs, &started->starting_jobs[i]);
        result.n_down_jobs = 1;
    }
    if (!client.detaches) {
        result.n_starting_jobs = 0;
        result.has_starting_jobs = false;
    }
    return show_outcome(c, &result, GOAL_SUCCESS);
}

enum status release_follow(struct cluster *c, const struct api_release_result *started, enum release_goal goal)
{
    const struct api_release *r = started->release;
    if (started->origin == API_RELEASE_ORIGIN_UNDER_WAY)
        say("Release %d is already doing this, so this command joins it.", r->number);
    if (started->origin == API_RELEASE_ORIGIN_UNCHANGED) return show_unchanged(c, started);
    if (has_ended(r) || client.detaches) return show_outcome(c, started, goal);
    timeout_set_consequence(r->reverts_to ? "The revert continues."
                                          : "The release continues; 'aurora app abort' rolls it back.");

    struct follower f = { .cluster = c };
    for (uint32_t i = 0; goal == GOAL_ROLLBACK && i < r->n_jobs && i < MAX_JOBS; i++) f.shown[i] = r->jobs[i].state;

    struct api_release_result result = *started;
    result.release = NULL;
    enum status st = STATUS_OK;

    /* A larger release takes longer and has larger responses, so at one rate its cost would grow with the square. */
    int64_t pause_ms = wait_prompt_ms(POLL_MS, (int64_t)r->n_jobs * INSTANCES_PER_JOB);
    for (struct wait w = { .pause_ms = pause_ms }; !st && !result.release;) {
        struct arena a = { 0 };
        (void)wait_round(&w);
        st = look(&f, r, &result, &a);
        arena_release(&a);
    }
    buf_release(&f.wait);
    return st ? st : show_outcome(c, &result, goal);
}

static enum status preview_revert(struct api_response *dry)
{
    const struct api_release_result *result;
    enum status st = take_release(dry, &result);
    if (st) return st;

    rpc_print_warnings(dry);
    if (client.json) return print_json(&api_release_result_desc, result);
    printf("Would revert to release %d.\n", result->release->reverts_to);
    plan_print_steps(dry->plan);
    return STATUS_OK;
}

enum status release_revert(struct cluster *c, struct api_job_key key, struct revert_options options)
{
    struct api_revert_application_args args = { .application = &key, .message = str_c(options.message) };
    if (options.number) THRIFT_SET(&args, number, options.number);
    if (options.keep_data_jobs) THRIFT_SET(&args, keep_data_jobs, true);
    if (client.full_watch) THRIFT_SET(&args, full_watch, true);
    if (client.even_if_blocked) THRIFT_SET(&args, even_if_blocked, true);

    struct api_response *dry = NULL;
    const struct api_release_result *started;
    enum status st = rpc_wait_ready(c);
    if (!st) st = rpc_dry_run(c, API_METHOD_REVERT_APPLICATION, &args, &dry);
    if (st) return st;
    if (client.dry_run) return preview_revert(dry);

    /* The answer holds for this release, even if another one succeeds meanwhile. */
    const struct api_release_result *planned = dry->result ? dry->result->release_result : NULL;
    if (planned && planned->release) THRIFT_SET(&args, number, planned->release->reverts_to);

    rpc_print_warnings(dry);
    bool has_data_jobs = planned && planned->n_data_jobs;
    st = consent_obtain(dry->plan, API_METHOD_REVERT_APPLICATION,
                        has_data_jobs
                            ? "Nothing was changed. 'aurora app revert --keep-data-jobs' reverts only the other jobs."
                            : "Nothing was changed.");
    if (!st) st = release_call(c, API_METHOD_REVERT_APPLICATION, &args, RPC_ONCE, &started);
    if (st) return st;

    if (!client.json) printf("Reverting to release %d.\n", started->release->reverts_to);
    return release_follow(c, started, GOAL_SUCCESS);
}
