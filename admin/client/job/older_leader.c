#include "admin/client/job/older_leader.h"

#include <math.h>

/* How the scheduler begins such a rejection. */
#define QUOTA_REJECTION "Insufficient resource quota: "

enum {
    MAX_POLL_MS = 2000,          /* a poll that takes longer has been waiting for a scheduler, not for the job */
    MIN_ROLLBACK_MS = 30 * 1000, /* most rollbacks complete, and the caller should see that */
};

/* A status does not tell. The method restartJob is of the same release as `overdue`. */
bool leader_is_older(struct cluster *c)
{
    struct buf methods = { 0 };
    long http = 0;
    bool is_older =
        !rpc_get(c, "/api/v1", &methods, &http) && http == 200 && !strstr(buf_cstr(&methods), "\"restartJob\"");
    buf_release(&methods);
    return is_older;
}

enum status leader_require_safety_nets(struct cluster *c, const char *what, const char *advice)
{
    struct buf methods = { 0 };
    long http = 0;
    enum status st = rpc_get(c, "/api/v1", &methods, &http);
    bool has_them = http == 200 && strstr(buf_cstr(&methods), "\"restoreSecret\"");
    buf_release(&methods);
    if (st || has_them) return st;
    return fail(STATUS_REFUSED, "Nothing was deleted: %s needs version 0.9.0 or later on the leading scheduler. %s",
                what, advice);
}

/* ---- the progress deadline ---- */

static bool has_progressed(const struct stall *w, const struct api_job_status_result *status, bool is_rolling_back)
{
    /* The watch and a shutdown are deliberate waits. */
    int32_t waiting = status->active - status->available;
    if (!waiting || status->reason_code == API_JOB_REASON_STOPPING) return true;

    if (is_rolling_back) return waiting != w->waiting;

    /* On the way forward the updater has the deadline. */
    if (status->update_id.p) return true;

    /* Instances of a batch job may queue while others run. */
    if (!status->is_service && status->available) return true;
    return !w->waiting || waiting < w->waiting;
}

const char *older_leader_overdue(struct stall *w, const struct api_job_status_result *status, bool is_rolling_back,
                                 struct arena *a)
{
    if (!w->deadline_ms) w->deadline_ms = status->progress_deadline_ms;
    if (w->deadline_ms <= 0) return NULL;

    int64_t now_ms = client_real_time(client_now_ms()), passed_ms = now_ms - w->polled_ms;
    w->polled_ms = now_ms;
    w->stalled_ms += passed_ms < MAX_POLL_MS ? passed_ms : MAX_POLL_MS;
    if (has_progressed(w, status, is_rolling_back)) {
        w->waiting = status->active - status->available;
        w->stalled_ms = 0;
    }
    if (w->stalled_ms < w->deadline_ms || (is_rolling_back && w->stalled_ms < MIN_ROLLBACK_MS)) return NULL;

    /* The leader may change during the wait, so it is asked again after another deadline. */
    w->stalled_ms = 0;
    if (!leader_is_older(w->cluster)) return NULL;

    if (is_rolling_back)
        return arena_strf(a, "The update did not succeed, and its rollback is still waiting. %.*s",
                          STR_ARG(status->update_waiting_for))
            .p;
    return arena_strf(a, "No progress within the deadline of %g s. %.*s The scheduler keeps trying.",
                      (double)w->deadline_ms / 1000, STR_ARG(status->summary))
        .p;
}

/* ---- quota ---- */

enum { MILLI_CPUS, RAM_MB, DISK_MB, RESOURCES };

struct amount {
    int64_t of[RESOURCES];
};

static struct amount amount_of(const struct api_resource_aggregate *a)
{
    struct amount sum = { 0 };
    for (uint32_t i = 0; a && i < a->n_resources; i++) {
        sum.of[MILLI_CPUS] += llround(a->resources[i].num_cpus * 1000);
        sum.of[RAM_MB] += a->resources[i].ram_mb;
        sum.of[DISK_MB] += a->resources[i].disk_mb;
    }
    return sum;
}

static void change_aggregate(struct api_resource_aggregate *a, struct amount change)
{
    struct amount old = amount_of(a);
    for (uint32_t i = 0; a && i < a->n_resources; i++) {
        struct api_resource *r = &a->resources[i];
        if (r->has_num_cpus) r->num_cpus = (double)(old.of[MILLI_CPUS] + change.of[MILLI_CPUS]) / 1000;
        if (r->has_ram_mb) r->ram_mb += change.of[RAM_MB];
        if (r->has_disk_mb) r->disk_mb += change.of[DISK_MB];
    }
}

/* As in the scheduler, a role above its quota may still make changes that need no more. NULL: the quota suffices. */
static const char *describe_excess(const struct api_quota_plan *q)
{
    struct amount after = amount_of(q->after), before = amount_of(q->before), quota = amount_of(q->quota);
    for (int r = 0; r < RESOURCES; r++) {
        int64_t used = after.of[r], limit = quota.of[r];
        if (used <= before.of[r] || used <= limit) continue;
        if (r == MILLI_CPUS)
            return arena_strf(&client.arena, "%g of %g CPU", (double)used / 1000, (double)limit / 1000).p;
        return arena_strf(&client.arena, "%lld of %lld MB of %s", (long long)used, (long long)limit,
                          r == RAM_MB ? "RAM" : "disk")
            .p;
    }
    return NULL;
}

void older_leader_add_quota(struct api_plan_job_result *plan, const struct api_quota_claim *taken)
{
    if (!plan->quota) return;
    struct amount sum = { { taken->milli_cpus, taken->ram_mb, taken->disk_mb } };
    bool exceeds_alone = describe_excess(plan->quota) != NULL;
    change_aggregate(plan->quota->before, sum);
    change_aggregate(plan->quota->after, sum);

    /* The earlier jobs may have taken the quota, or have freed it. */
    const char *excess = describe_excess(plan->quota);
    if (excess && !plan->rejection.p)
        plan->rejection = arena_strf(
            &client.arena, QUOTA_REJECTION "with the jobs before it in the file, the role would use %s", excess);
    else if (!excess && exceeds_alone && str_has_prefix(plan->rejection, QUOTA_REJECTION))
        plan->rejection = (struct str){ 0 };

    /* What this job frees counts only if the next one waits for it. */
    struct amount before = amount_of(plan->quota->before), after = amount_of(plan->quota->after);
    for (int r = 0; r < RESOURCES; r++)
        if (taken->is_sequential || after.of[r] > before.of[r]) sum.of[r] += after.of[r] - before.of[r];

    struct api_quota_claim *next = plan->quota_taken = ARENA_NEW(&client.arena, struct api_quota_claim);
    THRIFT_SET(next, milli_cpus, sum.of[MILLI_CPUS]);
    THRIFT_SET(next, ram_mb, sum.of[RAM_MB]);
    THRIFT_SET(next, disk_mb, sum.of[DISK_MB]);
    THRIFT_SET(next, is_sequential, taken->is_sequential);
}
