#include "core/status/older_secrets.h"

#include "core/launch/plan.h"
#include "core/store/secret_records.h"

enum { MAX_LOOKS = 1000 }; /* at tasks and their secrets, in one job */

/* A task gets the values that are stored when it is assigned: see secrets_are_outdated(). */
bool task_has_older_secret(const struct task *t, const struct api_stored_secret *secret)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    return assigned && assigned->timestamp_ms < secret->changed_ms;
}

static bool uses_older_secret(const struct sched *s, const struct task *t, uint32_t *looks)
{
    struct secret_list named = config_plan(t->config)->secrets;
    *looks += 1 + named.n;
    for (uint32_t i = 0; i < named.n; i++) {
        const struct api_stored_secret *stored = store_job_secret(s->store, task_job(t), named.v[i].name);
        if (stored && task_has_older_secret(t, stored)) return true;
    }
    return false;
}

bool older_secret_notice_of(const struct sched *s, const struct job *j, struct arena *a, uint32_t *looks,
                            struct api_cluster_notice *ret)
{
    uint32_t end = *looks + MAX_LOOKS;
    for (const struct task *t = store_job_previous(j, NULL); t && *looks < end; t = store_job_previous(j, t)) {
        if (!uses_older_secret(s, t, looks)) continue;

        /* Every user can read a notice, so it does not name the secret. */
        *ret = (struct api_cluster_notice){
            .job = thrift_clone(&api_job_key_desc, &j->key, a),
            .message = STR("It runs with an older value of a secret. 'aurora job restart --if-outdated' applies the "
                           "new one; a database whose password you have changed in SQL can do without."),
        };
        THRIFT_SET(ret, is_warning, false);
        return true;
    }
    return false;
}
