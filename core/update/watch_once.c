/* The update of a release watches a version once. After one task has lasted the whole watch, and has then passed a
 * check, the others need only pass theirs; the verdict at the release's end watches them together. The release says so
 * in the job's record (ReleaseWatch in storage.thrift). */
#include "core/replace/surge.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_routes.h"
#include "core/update/updater_impl.h"

enum { SHORT_WATCH_MS = 5000 };

static bool extra_has_passed(struct sched *s, const struct updater *u, const struct job *j)
{
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->config != u->version || !task_is_available(s, t) || features_judge_requests(s, t) == REQUESTS_DOUBTED)
            continue;
        if (task_age_ms(s, t) >= u->watch_ms) return true;
    }
    return false;
}

static bool has_passed_once(struct sched *s, const struct updater *u, const struct job *j, bool with_extras)
{
    enum api_release_watch watch = j->record->release_watch;
    if (watch == API_RELEASE_WATCH_NO_TASK) return true;

    /* Each canary gets the whole watch. */
    if (watch != API_RELEASE_WATCH_FIRST_TASK || u->canaries) return false;

    /* A rollback returns to the version of an earlier release. */
    if (!u->forward || u->n_passed) return true;
    return with_extras && extra_has_passed(s, u, j);
}

void watch_once_review(struct sched *s, struct updater *u, bool with_extras)
{
    const struct job *j = updater_job(s, u);
    if (u->has_passed_once || !j || !j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return;

    /* A version that hangs within its watch shows that only when a check times out. */
    u->watch_ms = u->settings->min_wait_in_instance_running_ms;
    if (u->forward && u->version) u->watch_ms += config_check_round_ms(u->version);

    if (!has_passed_once(s, u, j, with_extras)) return;
    u->watch_ms = u->settings->min_wait_in_instance_running_ms;
    u->has_passed_once = true;
    if (u->watch_ms > SHORT_WATCH_MS) u->watch_ms = SHORT_WATCH_MS;

    /* Visitors get the earlier version of a revert or a rollback as soon as that is available. */
    if (j->record->release_watch == API_RELEASE_WATCH_NO_TASK && u->version && task_has_routes(u->version->api))
        u->watch_ms = 0;
}

bool updater_is_finishing(const struct sched *s, const struct updater *u)
{
    if (!u->forward || !u->has_passed_once || u->n_failed || u->at < u->plan.total || u->deferred) return false;
    for (const struct instance *i = u->working; i; i = i->working_next) {
        const struct task *t = instance_task(s, i);
        if (t && t->config != i->target && t->status != API_SCHEDULE_STATUS_KILLING) return false;
    }
    return true;
}
