#include "core/volumes/volume_check.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/script.h"
#include "core/launch/task_members.h"
#include "core/tasks/status.h"
#include "core/volumes/layout.h"
#include "core/volumes/volumes_impl.h"

#include <assert.h>

enum { RESULT_TIMEOUT_MS = 30000, FIRST_RETRY_MS = 3000, LONGEST_RETRY_MS = 60000 };

void volume_check_release(struct volume_check *check)
{
    buf_release(&check->script);
    buf_release(&check->failure);
}

/* Unset if a task with this config mounts no subdirectory of the volume. */
static struct str script_for(struct sched *s, struct str id, const struct config *config, struct arena *a)
{
    const struct launch_plan *plan = volume_plan_for(store_volume(s->store, id), config, &s->step.scratch);
    return plan->n_data_mounts ? script_of_volume_check(plan, a) : (struct str){ 0 };
}

/* The last check of the volume if it was for the directories of this config, or else NULL. */
static const struct volume_check *check_for(struct sched *s, struct str id, const struct config *config)
{
    const struct volume_check *check = volume_check_of(s, id);
    if (!check || check->state == CHECK_NONE) return NULL;
    if (!str_eq(buf_view(&check->script), script_for(s, id, config, &s->step.scratch))) return NULL;
    return check;
}

bool volume_is_checked(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    if (!script_for(s, v->id, config, &s->step.scratch).p) return true;
    const struct volume_check *check = check_for(s, v->id, config);
    return check && check->state == CHECK_PASSED;
}

struct str volume_check_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    struct str misfit = volume_layout_obstacle(s, v, config);
    if (misfit.p) return misfit;
    const struct volume_check *check = check_for(s, v->id, config);
    if (!check || check->state == CHECK_PASSED || s->mono_ms >= check->retry_ms) return (struct str){ 0 };

    /* A failure stays visible while it is retried. */
    struct str why = check->failure.len ? buf_view(&check->failure) : STR("its directories are being checked");
    return arena_strf(&s->step.scratch, "Waiting for its volume on %.*s: %.*s", STR_ARG(v->host), STR_ARG(why));
}

bool volume_check_is_recent(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct volume_check *check = volume_check_of(s, v->id);
    return check && check->state != CHECK_NONE && s->mono_ms < check->retry_ms + RESULT_TIMEOUT_MS;
}

struct volume_operation *volume_check_begin(struct sched *s, const struct offer_volume *offered,
                                            const struct config *config)
{
    struct arena *a = &s->step.update->arena;
    volume_note_idle(s, offered->id, 0); /* the record of a spare may be newer than its offer */
    struct volume_check *check = volume_check_of(s, offered->id);
    assert(check != NULL);
    struct str script = script_for(s, offered->id, config, a);

    /* The failures of other directories say nothing about these. */
    if (!check_for(s, offered->id, config)) {
        volume_check_release(check);
        *check = (struct volume_check){ 0 };
        buf_add_str(&check->script, script);
    }
    check->state = CHECK_RUNNING;
    check->retry_ms = s->mono_ms + RESULT_TIMEOUT_MS;
    uuid_random(check->attempt, &s->rng);

    struct volume_operation *op = ARENA_NEW(a, struct volume_operation);
    op->volume.index = offered->index;
    op->check.task_id = arena_strf(a, VOLUME_OPENER_PREFIX "%.*s.%s", STR_ARG(offered->id), check->attempt);
    op->check.script = script;
    return op;
}

static void explain_failure(const struct status_update *u, struct buf *out)
{
    buf_reset(out);
    if (str_eq(u->message, STR("Command exited with status " SCRIPT_NO_DIRECTORY_STATUS))) {
        buf_adds(out, "a name in \"data.mounts\" is a file or a link there; choose another name, or rename it under "
                      "\"data.mount\"");
        return;
    }
    buf_addf(out, "the check of its directories, which needs the Mesos containerizer, has failed (%.*s)",
             STR_ARG(utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES)));
}

void volume_check_on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, VOLUME_OPENER_PREFIX) || !status_update_is_final(u)) return;

    struct str attempt = u->task_id;
    (void)str_cut(&attempt, '.');
    struct volume_check *check = volume_check_of(s, str_cut(&attempt, '.'));

    /* An earlier attempt may have run before the last task of the instance. */
    if (!check || check->state != CHECK_RUNNING || !str_eq(attempt, str_c(check->attempt))) return;

    /* A rejected launch says nothing about the volume, and is repeated with the next offer. */
    if (status_update_rejects_launch(u)) {
        check->state = CHECK_NONE;
        return;
    }
    if (u->state == MESOS_FINISHED) {
        check->state = CHECK_PASSED;
        return;
    }
    check->state = CHECK_FAILED;
    check->backoff_ms = truncated_backoff(s, check->backoff_ms, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    check->retry_ms = s->mono_ms + check->backoff_ms;
    explain_failure(u, &check->failure);
}
