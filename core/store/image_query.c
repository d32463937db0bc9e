/* Evaluation of TaskQuery on an image, which has no indexes: every task is compared with the query. */
#include "core/store/image.h"
#include "core/store/store_impl.h"

#include <stdlib.h>

struct task_filter {
    const struct api_task_query *q;
    uint32_t statuses;
    struct map ids, hosts;
    const struct config *config; /* that was compared last; neighbors often have the same */
    bool config_matches;
};

static struct map set_of_strings(const struct str *v, uint32_t n, struct arena *a)
{
    struct map set = { 0 };
    for (uint32_t i = 0; i < n; i++)
        if (v[i].p) map_add(&set, ARENA_NEW(a, struct map_link), v[i]);
    return set;
}

static int compare_job_keys(const void *a, const void *b)
{
    return thrift_compare(&api_job_key_desc, a, b);
}

static bool job_matches(const struct api_task_query *q, const struct api_job_key *key)
{
    if (!query_has_key_parts(q, key)) return false;
    if (!q->n_job_keys) return true;
    return bsearch(key, q->job_keys, q->n_job_keys, sizeof(*q->job_keys), compare_job_keys) != NULL;
}

static bool task_matches(struct task_filter *f, const struct task *t)
{
    const struct api_task_query *q = f->q;
    if (!status_in(t->status, f->statuses)) return false;
    if (t->config != f->config) {
        f->config = t->config;
        f->config_matches = job_matches(q, task_job(t));
    }
    if (!f->config_matches || !query_has_instance(q, t->instance_id)) return false;

    /* An empty list selects all. */
    if (q->n_slave_hosts && !map_find(&f->hosts, t->slave_host)) return false;
    if (q->n_task_ids && !map_find(&f->ids, t->id)) return false;
    return true;
}

struct task_list image_query(const struct image *image, const struct api_task_query *q, uint32_t max, struct arena *a)
{
    struct arena scratch = { 0 };
    struct task_filter f = { .q = q,
                             .statuses = query_statuses(q),
                             .ids = set_of_strings(q->task_ids, q->n_task_ids, &scratch),
                             .hosts = set_of_strings(q->slave_hosts, q->n_slave_hosts, &scratch) };
    struct task_list found = { ARENA_ARRAY(a, const struct task *, max), 0 };
    bool matches_all = store_query_is_unlimited(q);

    uint32_t at = 0;
    for (const struct task *t; found.n < max && (t = image_next_task(image, &at));)
        if (matches_all || task_matches(&f, t)) found.v[found.n++] = t;

    table_release(&f.ids.table);
    table_release(&f.hosts.table);
    arena_release(&scratch);
    return found;
}
