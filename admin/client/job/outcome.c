#include "admin/client/job/outcome.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/wait.h"
#include "core/thrift/job_key.h"

enum { POLL_MS = 500 };

enum status outcome_await(struct cluster *c, const struct api_job_key *job, struct str *ret_why)
{
    struct job_key key = { .job = *job };
    const char *awaited = arena_strf(&client.arena, "%s to work", job_key_text(job, &client.arena).p).p;
    enum api_service_outcome outcome = API_SERVICE_OUTCOME_UNDECIDED;
    enum status st = STATUS_OK;
    *ret_why = (struct str){ 0 };
    for (struct wait w = { .pause_ms = POLL_MS }; !st && outcome == API_SERVICE_OUTCOME_UNDECIDED && wait_round(&w);) {
        struct api_job_wait wait = { 0 };
        THRIFT_SET(&wait, waited_ms, client_real_time(wait_elapsed_ms(&w)));
        THRIFT_SET(&wait, asks_outcome, true);

        struct arena a = { 0 };
        struct api_response *r;
        struct api_get_job_status_args args = { .job = &key.job, .wait = &wait };
        st = rpc_ask(c, API_METHOD_GET_JOB_STATUS, &args, RPC_REPEAT, &a, &r);
        const struct api_job_status_result *status = st ? NULL : r->result->job_status_result;
        if (status && status->has_outcome) outcome = status->outcome;

        /* The previous release gives no verdict. */
        if (status && !status->has_outcome && status->available > status->failing) outcome = API_SERVICE_OUTCOME_WORKS;

        if (outcome == API_SERVICE_OUTCOME_FAILS) *ret_why = arena_str(&client.arena, status->outcome_reason);
        if (status && outcome == API_SERVICE_OUTCOME_UNDECIDED) diagnosis_report_wait(c, &key, awaited);
        arena_release(&a);
    }
    return st;
}
