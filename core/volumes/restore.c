#include "core/volumes/restore.h"

#include "core/store/feature_records.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/volumes/directories.h"

#define NO_MACHINE "-"

const struct api_restore *restore_find(const struct store *s)
{
    const struct api_feature_record *r = store_record(s, API_RECORD_KIND_RESTORE, STR(RESTORE_KEY));
    return r ? r->restore : NULL;
}

bool restore_is_rehearsal(const struct store *s)
{
    const struct api_restore *restore = restore_find(s);
    return restore && restore->rehearsal;
}

bool restore_has_survivor(const struct api_restore *restore, struct str host)
{
    return strs_contain(restore->survivors, restore->n_survivors, host);
}

struct api_persistent_volume volume_as_lost(const struct api_persistent_volume *v)
{
    struct api_persistent_volume lost = *v;
    lost.host = lost.agent_id = STR(NO_MACHINE);
    lost.mesos_role = (struct str){ 0 };
    lost.inferred = lost.has_inferred = lost.undecided = lost.has_undecided = false;
    lost.incomplete = lost.has_incomplete = false;
    THRIFT_SET(&lost, state, API_VOLUME_STATE_READY);
    THRIFT_SET(&lost, lost, true);
    return lost;
}

static struct str volume_name(const struct api_persistent_volume *v, struct arena *a)
{
    return arena_strf(a, "%s/%d", job_key_text(v->job, a).p, v->instance);
}

/* A job that has ended does not count: only its history is lost, and the operator may have tried the new cluster. */
static bool find_live_job(const struct job *j, void *found)
{
    bool is_live =
        j->n_tasks > j->n_terminal || j->cron || j->active_update || job_is_stopped(j) || job_follows_agents(j);
    if (is_live) *(const struct job **)found = j;
    return !is_live;
}

struct str restore_obstacle(const struct store *s, const struct api_restore *restore, struct arena *a)
{
    const struct job *live = NULL;
    store_each_job(s, (struct str){ 0 }, find_live_job, (void *)&live);
    if (live) return arena_strf(a, "This cluster has jobs, such as %.*s.", STR_ARG(live->text));

    for (const struct api_persistent_volume *v = store_first_volume(s, VOLUMES_OF_CLUSTER, STR("")); v;
         v = store_next_volume(s, VOLUMES_OF_CLUSTER, v))
        if (volume_is_kept(v) && !restore_has_survivor(restore, v->host))
            return arena_strf(a, "This cluster has volumes, such as that of %s.", volume_name(v, a).p);
    return (struct str){ 0 };
}

struct str *restore_awaited(const struct store *s, uint32_t max, uint32_t *ret_n, struct arena *a)
{
    uint32_t n = 0, most = store_volume_count(s) + store_record_count(s, API_RECORD_KIND_SHARED_DIRECTORY);
    struct str *names = ARENA_ARRAY(a, struct str, most < max ? most : max);
    for (const struct api_persistent_volume *v = store_first_volume(s, VOLUMES_OF_CLUSTER, STR("")); v && n < max;
         v = store_next_volume(s, VOLUMES_OF_CLUSTER, v))
        if (v->lost && v == store_instance_volume(s, v->job, v->instance)) names[n++] = volume_name(v, a);
    for (const struct api_shared_directory *d = NULL; n < max && (d = directory_next(s, d));)
        if (d->lost) names[n++] = job_key_text(d->key, a);
    *ret_n = n;
    return names;
}

struct str restore_problem(const struct store *s, struct arena *a)
{
    uint32_t n;
    const struct str *names = restore_awaited(s, 2, &n, a);
    if (!n) return (struct str){ 0 };
    return arena_strf(a, "The data of %s%s is not restored, and its tasks wait. See 'aurora volume list'.", names[0].p,
                      n > 1 ? " and others" : "");
}

void cmd_get_restore(struct command *c)
{
    if (!command_ready(c)) return;
    const struct store *s = c->s->store;
    struct api_restore_result *result = ARENA_NEW(c->a, struct api_restore_result);
    command_result(c)->restore_result = result;
    const struct api_get_restore_args *args = c->args;
    struct api_restore planned = { .survivors = args->survivors, .n_survivors = args->n_survivors };
    result->obstacle = restore_obstacle(s, &planned, c->a);
    if (!restore_find(s)) return;

    struct api_restore *restore = thrift_clone(&api_restore_desc, restore_find(s), c->a);
    THRIFT_SET(restore, awaited, restore_awaited(s, UINT32_MAX, &restore->n_awaited, c->a));
    result->restore = restore;
}
