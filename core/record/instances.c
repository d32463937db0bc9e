#include "core/record/instances.h"

#include "core/record/record_impl.h"
#include "core/sched/read.h"
#include "core/tasks/update_configs.h"

#include <assert.h>

/* ---------------- by the tasks ---------------- */

bool task_is_instance(const struct sched *s, const struct task *t)
{
    if (t->is_extra) return false;
    if (t->status != API_SCHEDULE_STATUS_KILLING) return true;

    /* An update replaces most of the tasks that it kills, but not those of the instances that it removes. */
    return replacement_config(s, t) != NULL;
}

static struct task_list list_instances(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    struct task_list all = store_job_current_tasks(s->store, key, a), l = { all.v, 0 };
    for (uint32_t i = 0; i < all.n; i++)
        if (status_in(all.v[i]->status, TASKS_ACTIVE) && task_is_instance(s, all.v[i])) l.v[l.n++] = all.v[i];
    tasks_sort_by_instance(l);
    return l;
}

struct task_list job_instance_tasks(struct sched *s, const struct api_job_key *key)
{
    return list_instances(s, key, &s->step.scratch);
}

/* The store's counters decide all cases but one: the tasks that updates have killed. */
int32_t job_size(const struct sched *s, const struct job *j)
{
    if (!j) return 0;
    uint32_t size = job_present(j), undecided = j->n_in[API_SCHEDULE_STATUS_KILLING] - j->n_leaving;
    for (const struct task *t = store_job_previous(j, NULL); t && undecided; t = store_job_previous(j, t)) {
        if (t->status != API_SCHEDULE_STATUS_KILLING || task_is_leaving(t) || t->is_extra) continue;
        undecided--;
        size -= !task_is_instance(s, t);
    }
    return (int32_t)size;
}

static struct api_range range_of(int32_t first, int32_t last)
{
    return (struct api_range){ .has_first = true, .first = first, .has_last = true, .last = last };
}

static struct instance_set first_instances(int32_t count, struct arena *a)
{
    struct instance_set set = { ARENA_NEW(a, struct api_range), count > 0, count };
    set.v[0] = range_of(0, count - 1);
    return set;
}

struct instance_set instances_of_tasks(struct task_list sorted, struct arena *a)
{
    struct instance_set set = { .v = ARENA_ARRAY(a, struct api_range, sorted.n) };
    for (uint32_t i = 0; i < sorted.n; i++) {
        int32_t id = sorted.v[i]->instance_id;
        if (id < 0 || (set.n && id == set.v[set.n - 1].last)) continue;
        set.count++;
        if (set.n && id - 1 == set.v[set.n - 1].last)
            set.v[set.n - 1].last = id;
        else
            set.v[set.n++] = range_of(id, id);
    }
    return set;
}

struct instance_set job_instances(const struct sched *s, const struct job *j, struct arena *a)
{
    int32_t size = job_size(s, j);
    if (!size || store_job_last_instance(j) == size - 1) return first_instances(size, a);
    return instances_of_tasks(list_instances(s, &j->key, a), a);
}

/* ---------------- by the record ---------------- */

int32_t instance_set_end(const struct instance_set *set)
{
    if (!set->n) return 0;
    int32_t last = set->v[set->n - 1].last;
    return last < INT32_MAX ? last + 1 : last;
}

struct instance_set record_instances(const struct api_job_record *r, struct arena *a)
{
    if (!r->n_instance_ids) return first_instances(r->per_agent ? 0 : r->instances, a);

    struct instance_set set = { .v = ARENA_ARRAY(a, struct api_range, r->n_instance_ids) };
    int64_t count = 0;
    for (; set.n < r->n_instance_ids; set.n++) {
        set.v[set.n] = r->instance_ids[set.n];
        count += (int64_t)set.v[set.n].last - set.v[set.n].first + 1;
    }
    set.count = count < INT32_MAX ? (int32_t)count : INT32_MAX;
    return set;
}

static int compare_with_range(const void *id, const void *range)
{
    const struct api_range *r = range;
    return (*(const int32_t *)id > r->last) - (*(const int32_t *)id < r->first);
}

bool record_has_instance(const struct api_job_record *r, int32_t id)
{
    if (!r->n_instance_ids) return !r->per_agent && id >= 0 && id < r->instances;
    return bsearch(&id, r->instance_ids, r->n_instance_ids, sizeof(*r->instance_ids), compare_with_range) != NULL;
}

void record_set_count(struct api_job_record *r, int32_t count)
{
    r->instances = count;
    r->has_instance_ids = false;
    r->n_instance_ids = 0;
}

void record_set_instances(struct api_job_record *r, struct instance_set set)
{
    assert(set.count >= 0);
    record_set_count(r, r->per_agent ? 1 : set.count);
    if (!set.n) return;

    /* The count alone describes the instances 0 to count - 1. */
    if (!r->per_agent && instance_set_end(&set) == set.count) return;

    THRIFT_SET(r, instance_ids, set.v);
    r->n_instance_ids = set.n;
}
