#include "admin/client/job/rolling_restart.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { ABORT_SECS = 5 }; /* for the calls that follow a signal */

struct follower {
    struct cluster *cluster;
    const struct job_key *key;
    struct api_restart_job_args args; /* of a rebalance, without settings */
    struct restart_outcome *outcome;
    bool is_accepted, said_busy, said_no_surge;
    int32_t turns;           /* that have been announced */
    int32_t left;            /* the others of their round */
    int32_t failures_before; /* that round */
};

/* ---------------- signals ---------------- */

static volatile sig_atomic_t caught;

static _Noreturn void exit_by_signal(void)
{
    if (caught == SIGTERM) {
        (void)signal(SIGTERM, SIG_DFL);
        (void)raise(SIGTERM);
    }
    _exit(STATUS_INTERRUPTED);
}

static void leave_running(int number)
{
    static const char text[] = "\nInterrupted. The restart may continue; 'aurora job restart --abort' ends it.\n";
    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    exit_by_signal();
}

static void on_signal(int number)
{
    if (caught) leave_running(number);
    caught = number;
    (void)signal(SIGALRM, leave_running);
    alarm(ABORT_SECS);
}

static enum status abort_own_restart(const struct follower *f)
{
    struct api_abort_job_restart_args args = { f->args.job, f->args.restart_id };
    return rpc_do(f->cluster, API_METHOD_ABORT_JOB_RESTART, &args, RPC_REPEAT);
}

static _Noreturn void abort_and_exit(const struct follower *f)
{
    if (abort_own_restart(f)) leave_running(0);
    say("\nInterrupted. No further instance is restarted.");
    exit_by_signal();
}

/* ---------------- following ---------------- */

void print_restart_batch(uint32_t n, uint32_t to_go)
{
    if (!client.json) printf("Restarting %s, %u to go\n", plural(n, "instance"), to_go);
    (void)fflush(stdout);
}

/* Each batch gets its line, also if it has come and gone between two polls. */
static void print_progress(struct follower *f, const struct api_job_restart *r)
{
    if (r->failures > f->outcome->failures) warn("%s", one_line(r->last_failure));
    if (r->failures > f->outcome->failures) diagnosis_report_failure(f->cluster, f->key);
    f->outcome->failures = r->failures;
    f->outcome->restarted = r->restarted;

    if (!f->args.settings) {
        if (f->turns < r->turns && r->last_move)
            say("Moving %s/%d from %s to %s.", f->key->text, r->last_move->instance, one_line(r->last_move->from_host),
                one_line(r->last_move->to_host));
        f->turns = r->turns;
        return;
    }

    if (r->without_surge.p && !f->said_no_surge)
        warn("update.surge is not used, because %s", one_line(r->without_surge));
    f->said_no_surge = r->without_surge.p != NULL;

    if (!f->turns) f->left = r->total;
    while (f->turns < r->turns) {
        /* A new round has the instances that have failed in the last one. */
        if (!f->left) {
            f->left = r->failures - f->failures_before;
            f->failures_before = r->failures;
        }

        int32_t n = f->left < r->settings->batch_size ? f->left : r->settings->batch_size;
        if (n <= 0) return;
        f->turns += n;
        f->left -= n;
        print_restart_batch((uint32_t)n, (uint32_t)f->left);
    }
}

static enum status send_call(struct follower *f, struct arena *a, struct api_response **ret)
{
    if (!f->args.settings) {
        struct api_rebalance_job_args args = { f->args.job, f->args.restart_id };
        return rpc_call(f->cluster, API_METHOD_REBALANCE_JOB, &args, RPC_REPEAT, a, ret);
    }

    int64_t left_us = timeout_left_us();
    if (left_us != INT64_MAX) THRIFT_SET(f->args.settings, timeout_ms, left_us > 1000 ? left_us / 1000 : 1);
    return rpc_call(f->cluster, API_METHOD_RESTART_JOB, &f->args, RPC_IF_KNOWN, a, ret);
}

static enum status begin(struct follower *f, struct arena *a, bool *ret_done)
{
    struct api_response *r;
    enum status st = send_call(f, a, &r);
    if (st) return st;

    const struct api_job_restart *restart = r->result->job_restart;
    if (restart && !str_eq(restart->id, f->args.restart_id)) {
        if (!f->said_busy)
            say("Waiting for the restart that %s has begun; 'aurora job restart --abort' ends it.",
                one_line(restart->user));
        f->said_busy = true;
        return STATUS_OK;
    }

    st = rpc_check(r);
    f->is_accepted = restart != NULL;
    *ret_done = f->outcome->is_unsupported = !st && !restart;
    return st;
}

static enum status follow(struct follower *f, struct arena *a, bool *ret_done)
{
    struct api_response *response;
    enum status st = rpc_ask(f->cluster, API_METHOD_GET_JOB_STATUS,
                             &(struct api_get_job_status_args){ .job = f->args.job }, RPC_IF_KNOWN, a, &response);
    if (st) return st;

    const struct api_job_status_result *status = response->result->job_status_result;
    const struct api_job_restart *r = NULL;
    for (uint32_t i = 0; status && i < status->n_restarts; i++)
        if (str_eq(status->restarts[i].id, f->args.restart_id)) r = &status->restarts[i];
    if (!r)
        return fail(STATUS_REFUSED, "The leading scheduler does not know the restart, so some instances may not have "
                                    "been restarted. Is it Java Aurora?");

    print_progress(f, r);
    if (r->state == API_RESTART_STATE_RUNNING) {
        diagnosis_report_wait(f->cluster, f->key, "the restarted instances to stay up");
        return STATUS_OK;
    }
    if (r->state == API_RESTART_STATE_ABORTED)
        return fail(STATUS_REFUSED, "The %s was aborted %s.", r->is_rebalance ? "rebalance" : "restart",
                    one_line(r->cause));

    f->outcome->job_has_stopped = r->state == API_RESTART_STATE_JOB_STOPPED;
    f->outcome->gave_up = r->state != API_RESTART_STATE_COMPLETED;
    *ret_done = true;
    return STATUS_OK;
}

static enum status poll_restart(struct follower *f, struct arena *a, bool *ret_done)
{
    enum status st = STATUS_OK;
    if (!caught && !f->is_accepted) st = begin(f, a, ret_done);
    if (!caught && !st && f->is_accepted) st = follow(f, a, ret_done);
    if (caught) abort_and_exit(f);
    return st;
}

enum status rolling_restart_run(struct cluster *c, const struct job_key *key, struct api_restart_settings *settings,
                                int64_t poll_ms, struct restart_outcome *ret)
{

    struct api_job_key job = key->job;
    struct follower f = { .cluster = c, .key = key, .outcome = ret };
    /* With an id of its own, the call may be retried. */
    f.args = (struct api_restart_job_args){ .job = &job,
                                            .has_instances = key->has_instances,
                                            .n_instances = key->n_instances,
                                            .instances = key->instances,
                                            .settings = settings,
                                            .restart_id = client_random_id() };
    *ret = (struct restart_outcome){ 0 };

    void (*on_interrupt)(int) = signal(SIGINT, on_signal), (*on_terminate)(int) = signal(SIGTERM, on_signal);
    enum status st = STATUS_OK;
    bool done = false;
    for (struct wait w = { .pause_ms = poll_ms, .ends_at_timeout = true }; !st && !done && wait_round(&w);) {
        struct arena a = { 0 };
        st = poll_restart(&f, &a, &done);
        arena_release(&a);
    }
    (void)signal(SIGINT, on_interrupt);
    (void)signal(SIGTERM, on_terminate);
    if (st || done) return st;

    /* Scripts rely on --timeout to end the restart, as it does when the client paces it. */
    if (!abort_own_restart(&f)) timeout_set_consequence("No further instance is restarted.");
    timeout_exit();
}

enum status rolling_restart_abort(struct cluster *c, const struct job_key *key, bool is_dry)
{
    struct api_job_key job = key->job;
    struct api_abort_job_restart_args args = { .job = &job };
    struct api_response *r;
    bool is_running;
    enum status st;
    if (is_dry) {
        const struct api_job_status_result *status = diagnosis_fetch(c, key, &client.arena);
        st = rpc_try(c, API_METHOD_ABORT_JOB_RESTART, &args);
        is_running = status && status->n_restarts && status->restarts[0].state == API_RESTART_STATE_RUNNING;
    } else {
        st = rpc_ask(c, API_METHOD_ABORT_JOB_RESTART, &args, RPC_REPEAT, &client.arena, &r);
        is_running = !st && r->result->job_restart;
    }
    if (st) return st;

    if (client.json)
        printf("{\"job\":\"%s\",\"aborted\":%s}\n", key->text, is_running ? "true" : "false");
    else if (is_running)
        printf("%s the restart of %s.\n", is_dry ? "Would abort" : "Aborted", key->text);
    else
        printf("No restart of %s is running.\n", key->text);
    return STATUS_OK;
}
