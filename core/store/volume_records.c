#include "core/store/volume_records.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

#include <assert.h>
#include <stdio.h>
#include <utlist.h>

/* The place of a record in the indexes. */
struct volume_entry {
    struct map_link by_id; /* first member */
    const struct api_persistent_volume *record;
    struct volume_link {
        struct volume_list *list;
        struct volume_entry *prev, *next;
    } in[VOLUME_INDEXES];
    struct volume_usage counted; /* in the usage of its role */
    enum quota_class counted_class;
    char id[];
};

/* The records with one key in one index. It exists while it has any. */
struct volume_list {
    struct map_link by_key; /* first member */
    struct volume_entry *head;
    struct volume_usage usage[QUOTA_CLASSES]; /* only of a role */
    uint64_t version;                         /* only of a job */
};

struct instance_key {
    char text[3 * LIMIT_IDENTIFIER_BYTES + 16];
};

static struct str instance_key(struct instance_key *space, const struct api_job_key *job, int32_t instance)
{
    (void)snprintf(space->text, sizeof(space->text), "%d/%.*s/%.*s/%.*s", instance, STR_ARG(job->role),
                   STR_ARG(job->environment), STR_ARG(job->name));
    return str_c(space->text);
}

static struct str job_key(struct instance_key *space, const struct api_job_key *job)
{
    return instance_key(space, job, 0);
}

/* ---------------- reading ---------------- */

static struct volume_entry *find_entry(const struct store *s, struct str id)
{
    return (struct volume_entry *)map_find(&s->volume_entries, id);
}

const struct api_persistent_volume *store_volume(const struct store *s, struct str id)
{
    return record_get(&s->volumes, id);
}

const struct api_persistent_volume *store_first_volume(const struct store *s, enum volume_index index, struct str key)
{
    const struct volume_list *list =
        (struct volume_list *)map_find(&s->volume_lists[index], index == VOLUMES_OF_CLUSTER ? STR("") : key);
    return list ? list->head->record : NULL;
}

const struct api_persistent_volume *store_first_instance_volume(const struct store *s, const struct api_job_key *job,
                                                                int32_t instance)
{
    struct instance_key space;
    if (!store_volume_count(s)) return NULL;
    return store_first_volume(s, VOLUMES_OF_INSTANCE, instance_key(&space, job, instance));
}

const struct api_persistent_volume *store_first_job_volume(const struct store *s, const struct api_job_key *job)
{
    struct instance_key space;
    if (!store_volume_count(s)) return NULL;
    return store_first_volume(s, VOLUMES_OF_JOB, job_key(&space, job));
}

const struct api_persistent_volume *store_next_volume(const struct store *s, enum volume_index index,
                                                      const struct api_persistent_volume *v)
{
    const struct volume_entry *next = find_entry(s, v->id)->in[index].next;
    return next ? next->record : NULL;
}

uint32_t store_volume_count(const struct store *s)
{
    return map_count(&s->volumes);
}

uint64_t store_volume_version(const struct store *s)
{
    return s->volume_version;
}

uint64_t store_job_volume_version(const struct store *s, const struct api_job_key *job)
{
    struct instance_key space;
    const struct volume_list *list =
        (struct volume_list *)map_find(&s->volume_lists[VOLUMES_OF_JOB], job_key(&space, job));
    return list ? list->version : 0;
}

const struct api_persistent_volume *store_instance_volume(const struct store *s, const struct api_job_key *job,
                                                          int32_t instance)
{
    const struct api_persistent_volume *v = store_first_instance_volume(s, job, instance);
    while (v && (!volume_is_kept(v) || v->incomplete)) v = store_next_volume(s, VOLUMES_OF_INSTANCE, v);
    return v;
}

/* ---------------- usage ---------------- */

enum quota_class volume_quota_class(const struct api_persistent_volume *v)
{
    if (v->production) return v->dedicated ? QUOTA_PROD_DEDICATED : QUOTA_PROD_SHARED;
    return v->dedicated ? QUOTA_NON_PROD_DEDICATED : QUOTA_NON_PROD_SHARED;
}

static int32_t update_data_mb(const struct api_job_update_details *d, int32_t instance)
{
    const struct api_instance_task_config *desired = d->update->instructions->desired_state;
    for (uint32_t i = 0; desired && i < desired->n_instances; i++)
        if (desired->instances[i].first <= instance && instance <= desired->instances[i].last)
            return task_data_mb(desired->task);
    return 0;
}

/* The largest `data.size` among the configs that use the volume; 0: it is idle. */
static int32_t covered_mb(const struct store *s, const struct api_persistent_volume *v)
{
    const struct job *j = store_job(s, v->job);
    if (!j || store_instance_volume(s, v->job, v->instance) != v) return 0;

    const struct task *t = store_job_instance(j, v->instance);
    int32_t most = t ? task_data_mb(t->config->api) : 0;
    int32_t of_cron = j->cron && v->instance < j->cron->instance_count ? task_data_mb(j->cron->task_config) : 0;
    int32_t of_update = j->active_update ? update_data_mb(j->active_update, v->instance) : 0;
    if (of_cron > most) most = of_cron;
    if (of_update > most) most = of_update;
    return most;
}

int64_t store_volume_uncovered_mb(const struct store *s, const struct api_persistent_volume *v)
{
    return find_entry(s, v->id)->counted.uncovered_mb;
}

bool store_volume_is_idle(const struct store *s, const struct api_persistent_volume *v)
{
    return find_entry(s, v->id)->counted.idle_mb > 0;
}

struct volume_usage store_volume_usage(const struct store *s, struct str role, enum quota_class class)
{
    const struct volume_list *list = (struct volume_list *)map_find(&s->volume_lists[VOLUMES_OF_ROLE], role);
    return list ? list->usage[class] : (struct volume_usage){ 0 };
}

static void uncount(struct volume_entry *e)
{
    struct volume_list *role = e->in[VOLUMES_OF_ROLE].list;
    if (!role) return;
    role->usage[e->counted_class].kept_mb -= e->counted.kept_mb;
    role->usage[e->counted_class].idle_mb -= e->counted.idle_mb;
    role->usage[e->counted_class].uncovered_mb -= e->counted.uncovered_mb;
    e->counted = (struct volume_usage){ 0 };
}

/* Counts the entry again, and those that follow it in the index. */
static void recount(struct store *s, struct volume_entry *first, enum volume_index index)
{
    for (struct volume_entry *e = first; e; e = e->in[index].next) {
        uncount(e);
        e->counted_class = volume_quota_class(e->record);
        if (volume_is_kept(e->record)) e->counted.kept_mb = e->record->size_mb;
        int32_t covered = covered_mb(s, e->record);
        if (!covered) e->counted.idle_mb = e->counted.kept_mb;
        if (covered < e->counted.kept_mb) e->counted.uncovered_mb = e->counted.kept_mb - covered;

        struct volume_usage *sum = &e->in[VOLUMES_OF_ROLE].list->usage[e->counted_class];
        sum->kept_mb += e->counted.kept_mb;
        sum->idle_mb += e->counted.idle_mb;
        sum->uncovered_mb += e->counted.uncovered_mb;
    }
}

void store_recount_instance_volumes(struct store *s, const struct task *t)
{
    if (!store_volume_count(s) || !task_data_mb(t->config->api)) return;
    const struct api_persistent_volume *first = store_first_instance_volume(s, task_job(t), t->instance_id);
    if (first) recount(s, find_entry(s, first->id), VOLUMES_OF_INSTANCE);
}

void store_recount_job_volumes(struct store *s, const struct api_job_key *job)
{
    const struct api_persistent_volume *first = store_first_job_volume(s, job);
    if (first) recount(s, find_entry(s, first->id), VOLUMES_OF_JOB);
}

/* ---------------- changing ---------------- */

static void leave_list(struct store *s, struct volume_entry *e, int index)
{
    struct volume_list *list = e->in[index].list;
    if (!list) return;
    DL_DELETE2(list->head, e, in[index].prev, in[index].next);
    e->in[index].list = NULL;
    if (list->head) return;
    map_delete(&s->volume_lists[index], list);
}

/* A record whose key has not changed keeps its place. */
static void join_list(struct store *s, struct volume_entry *e, int index, struct str key)
{
    if (e->in[index].list && str_eq(e->in[index].list->by_key.key, key)) return;
    leave_list(s, e, index);

    struct volume_list *list = (struct volume_list *)map_find(&s->volume_lists[index], key);
    if (!list) list = map_add_new(&s->volume_lists[index], key, sizeof(*list));
    DL_APPEND2(list->head, e, in[index].prev, in[index].next);
    e->in[index].list = list;
}

static void remove_volume(struct store *s, struct volume_entry *e)
{
    uncount(e);
    e->in[VOLUMES_OF_JOB].list->version = s->volume_version;
    for (int index = 0; index < VOLUME_INDEXES; index++) leave_list(s, e, index);
    record_remove(s, &s->volumes, e->by_id.key);
    map_delete(&s->volume_entries, e);
}

int store_apply_volume(struct store *s, const struct api_persistent_volume *v)
{
    if (!v->id.n) return ERR_INVALID;
    struct volume_entry *e = find_entry(s, v->id);
    s->volume_version++;
    if (!v->has_state) {
        if (!e) return 0;
        /* A spare may take its place. */
        struct volume_entry *next = e->in[VOLUMES_OF_INSTANCE].next;
        remove_volume(s, e);
        recount(s, next, VOLUMES_OF_INSTANCE);
        return 0;
    }
    if (!job_key_valid(v->job) || v->instance < 0 || !v->host.p || !v->agent_id.p) return ERR_INVALID;

    bool keeps_place = e && str_eq(e->record->host, v->host) && volume_is_kept(e->record) == volume_is_kept(v);

    /* The new record may share memory with the old one, which record_put() frees. */
    struct volume_entry *new_entry = e ? NULL : xcalloc(1, sizeof(*e) + v->id.n + 1);
    struct str id = e ? e->by_id.key : (struct str){ memcpy(new_entry->id, v->id.p, v->id.n), v->id.n };
    int err = record_put(s, &s->volumes, id, &api_persistent_volume_desc, v);
    if (err) {
        free(new_entry);
        return err;
    }
    if (!e) {
        e = new_entry;
        map_add(&s->volume_entries, &e->by_id, id);
    }

    struct instance_key space;
    e->record = store_volume(s, id);
    assert(e->record);
    uncount(e);
    join_list(s, e, VOLUMES_OF_INSTANCE, instance_key(&space, e->record->job, e->record->instance));
    join_list(s, e, VOLUMES_OF_JOB, job_key(&space, e->record->job));
    join_list(s, e, VOLUMES_OF_HOST, e->record->host);
    join_list(s, e, VOLUMES_OF_ROLE, e->record->job->role);
    join_list(s, e, VOLUMES_OF_CLUSTER, STR(""));
    if (!keeps_place) e->in[VOLUMES_OF_JOB].list->version = s->volume_version;
    recount(s, e->in[VOLUMES_OF_INSTANCE].list->head, VOLUMES_OF_INSTANCE);
    return 0;
}

void store_clear_volumes(struct store *s)
{
    while (s->volume_entries.first) remove_volume(s, (struct volume_entry *)s->volume_entries.first);
}
