#include "admin/client/lib/forced_kills.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "core/thrift/job_key.h"

struct watched_job {
    struct cluster *cluster;
    struct api_job_key *key;
    int64_t since_ms; /* on the client's clock */
    struct watched_job *next;
};

static struct watched_job *watched;

void forced_kills_watch(struct cluster *c, const struct api_job_key *job)
{
    struct watched_job **at = &watched;
    for (; *at; at = &(*at)->next)
        if ((*at)->cluster == c && job_key_eq((*at)->key, job)) return;

    *at = ARENA_NEW(&client.arena, struct watched_job);
    **at = (struct watched_job){ c, thrift_clone(&api_job_key_desc, job, &client.arena), client_now_ms(), NULL };
}

void forced_kills_report(void)
{
    for (const struct watched_job *j = watched; j; j = j->next) {
        const struct api_job_status_result *status =
            diagnosis_fetch(j->cluster, &(struct job_key){ .job = *j->key }, &client.arena);
        if (!status || !status->forced_kill) continue;
        if (status->forced_kill_age_ms > client_real_time(client_now_ms() - j->since_ms)) continue;
        warn("%s/%d: %s", job_text(j->cluster->name, j->key), status->forced_kill->instance_id,
             one_line(status->forced_kill->message));
    }
}
