#include "admin/client/job/last_look.h"

#include "admin/client/job/outcome.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"

enum { REPORT_MS = 1000 }; /* between two reports of the wait */

/* Sets *undecided to the job if it is the first that needs more time. Only crashes since the first look count, because
 * a service may have needed a later job of the file. */
static enum status look_at(struct deployed_job *j, int64_t waited_ms, bool is_final,
                           const struct deployed_job **undecided)
{
    if (!j->result.is_service || j->result.awaits_promotion || j->has_failed) return STATUS_OK;

    struct arena a = { 0 };
    const struct api_job_status_result *s;
    struct outcome_question q = { .job = &j->rollout.key->job, .waited_ms = waited_ms, .cause = API_WAIT_CAUSE_OTHER };
    enum status st = outcome_ask(j->rollout.cluster, q, &a, &s);

    /* A stop or an update since the rollout is another command's business. */
    if (!st && s->active && !s->update_id.p && s->outcome != API_SERVICE_OUTCOME_WORKS) {
        j->has_failed = s->outcome == API_SERVICE_OUTCOME_FAILS || (is_final && s->failing);
        if (j->has_failed) st = rollout_report_late_failure(&j->rollout, s);
        if (!*undecided) *undecided = j;
    }
    arena_release(&a);
    return st;
}

/* What one round reads. Each call counts as several instances. */
static int64_t count_rows(const struct deployed_job *jobs, uint32_t n)
{
    enum { ROWS_PER_CALL = 10 };
    int64_t rows = 0;
    for (uint32_t i = 0; i < n; i++)
        if (jobs[i].result.is_service) rows += ROWS_PER_CALL + jobs[i].result.n_instances;
    return rows;
}

enum status last_look(struct deployed_job *jobs, uint32_t n, bool waits)
{
    enum status st = STATUS_OK;
    const struct deployed_job *undecided = NULL;
    struct wait w = { .pause_ms = wait_prompt_ms(REPORT_MS, count_rows(jobs, n)), .ends_at_timeout = true };
    int64_t next_report_ms = 0;
    while (waits && !st && wait_round(&w)) {
        undecided = NULL;
        for (uint32_t i = 0; i < n && !st; i++) st = look_at(&jobs[i], wait_elapsed_ms(&w), false, &undecided);
        if (!st && !undecided) return STATUS_OK;
        if (st || wait_elapsed_ms(&w) < next_report_ms) continue;
        next_report_ms = wait_elapsed_ms(&w) + REPORT_MS;
        diagnosis_report_wait(undecided->rollout.cluster, undecided->rollout.key,
                              textf("%s to stay available", undecided->rollout.key->text));
    }

    /* The time is up, or the command has failed anyway. */
    undecided = NULL;
    for (uint32_t i = 0; i < n && (!st || st == STATUS_FAILED); i++) {
        enum status own = look_at(&jobs[i], 0, true, &undecided);
        if (own) st = own;
    }
    if (waits && !st && undecided) timeout_exit();
    return st;
}
