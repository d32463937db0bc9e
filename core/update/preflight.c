/* An update touches no instance until the secrets of its new version can be read. Otherwise it would stop a running
 * task for one that stays pending. Each updater checks for itself, because a new leader has other files, and because a
 * secret may have been deleted during a pause. */
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

#include <assert.h>

static void on_retry(struct sched *s, struct sched_timer *t)
{
    secrets_request(s, &container_of(t, struct updater, preflight.retry)->preflight.request);
}

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct updater *u = container_of(r, struct updater, preflight.request);
    assert(!u->preflight.has_passed);
    buf_reset(&u->preflight.error);
    if (result->error.p) {
        buf_add_str(&u->preflight.error, result->error);
        sched_timer_set(s, &u->preflight.retry, TIMER_NEEDS_NOTHING, SECRETS_RETRY_MS, on_retry);
        return;
    }

    u->preflight.has_passed = true;
    update_wake(s, u->owner);
}

bool preflight_passes(struct sched *s, struct updater *u)
{
    if (u->preflight.has_passed || u->preflight.request.task) return u->preflight.has_passed;

    const struct api_instance_task_config *desired = u->details->update->instructions->desired_state;
    u->preflight.has_passed = !u->forward || !desired || !launch_plan_make(desired->task, &s->step.scratch)->secrets.n;
    if (u->preflight.has_passed) return true;

    u->preflight.request = (struct secret_request){ .task = desired->task, .done = on_secrets };
    secrets_request(s, &u->preflight.request);
    return false;
}

void preflight_release(struct sched *s, struct updater *u)
{
    secrets_cancel(s, &u->preflight.request);
    sched_timer_cancel(s, &u->preflight.retry);
    buf_release(&u->preflight.error);
}
