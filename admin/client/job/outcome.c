#include "admin/client/job/outcome.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/wait.h"
#include "core/thrift/job_key.h"

enum { POLL_MS = 250 };

enum status outcome_ask(struct cluster *c, struct outcome_question q, struct arena *a,
                        const struct api_job_status_result **ret)
{
    struct api_job_wait wait = { 0 };
    THRIFT_SET(&wait, waited_ms, client_real_time(q.waited_ms));
    THRIFT_SET(&wait, asks_outcome, true);
    if (q.cause) THRIFT_SET(&wait, cause, q.cause);
    if (client.full_watch) THRIFT_SET(&wait, full_watch, true);

    struct api_response *r;
    struct api_job_key job = *q.job;
    struct api_get_job_status_args args = { .job = &job, .wait = &wait };
    if (q.instance) {
        THRIFT_SET(&args, instances, ARENA_COPY(a, q.instance));
        args.n_instances = 1;
    }
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_STATUS, &args, RPC_REPEAT, a, &r);
    if (st) return st;
    const struct api_job_status_result *s = r->result->job_status_result;
    if (!s || !s->has_outcome) return fail_without_result();

    *ret = s;
    return STATUS_OK;
}

enum status outcome_await(struct cluster *c, struct outcome_question q, struct str *ret_why)
{
    struct job_key key = { .job = *q.job };
    const char *awaited = textf("%s to work", job_key_text(q.job, &client.arena).p);
    enum api_service_outcome outcome = API_SERVICE_OUTCOME_UNDECIDED;
    enum status st = STATUS_OK;
    *ret_why = (struct str){ 0 };
    for (struct wait w = { .pause_ms = POLL_MS }; !st && outcome == API_SERVICE_OUTCOME_UNDECIDED && wait_round(&w);) {
        struct arena a = { 0 };
        const struct api_job_status_result *status = NULL;
        q.waited_ms = wait_elapsed_ms(&w);
        st = outcome_ask(c, q, &a, &status);
        if (status) outcome = status->outcome;
        if (outcome == API_SERVICE_OUTCOME_FAILS) *ret_why = arena_str(&client.arena, status->outcome_reason);
        if (status && outcome == API_SERVICE_OUTCOME_UNDECIDED) diagnosis_report_wait(c, &key, awaited);
        arena_release(&a);
    }
    return st;
}
