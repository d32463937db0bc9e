/* Evaluation of TaskQuery. The criterion that leaves the fewest tasks is the index; each of its tasks is compared with
 * the other criteria, which costs the same however many elements they have. */
#include "core/base/order.h"
#include "core/store/store_impl.h"

#include <assert.h>

static struct task_list list_of(struct arena *a, uint64_t cap)
{
    struct task_list l = { ARENA_ARRAY(a, const struct task *, cap), 0 };
    assert(l.v);
    return l;
}

static void add_index(struct task_list *out, const struct index_list *l, enum task_index i)
{
    for (struct slot *slot = l ? l->head : NULL; slot; slot = slot->link[i].next) out->v[out->n++] = slot->task;
}

struct task_list store_job_current_tasks(const struct store *s, const struct api_job_key *key, struct arena *a)
{
    struct job_entry *j = store_job_entry(s, key);
    struct task_list out = list_of(a, j ? j->current.n : 0);
    add_index(&out, j ? &j->current : NULL, BY_JOB);
    return out;
}

static const struct interned *host_entry(const struct store *s, struct str hostname)
{
    struct str known = intern_find(&s->strings, hostname);
    return known.p ? intern_of(known) : NULL;
}

struct task_list store_host_tasks(const struct store *s, struct str hostname, struct arena *a)
{
    const struct interned *h = host_entry(s, hostname);
    struct task_list out = list_of(a, h ? h->by_host.n + h->ended_by_host.n : 0);
    add_index(&out, h ? &h->by_host : NULL, BY_HOST);
    add_index(&out, h ? &h->ended_by_host : NULL, BY_HOST);
    return out;
}

struct task_list store_host_current_tasks(const struct store *s, struct str hostname, uint32_t max, struct arena *a)
{
    const struct interned *h = host_entry(s, hostname);
    if (!h || h->by_host.n < max) max = h ? h->by_host.n : 0;
    struct task_list out = list_of(a, max);
    for (const struct slot *slot = max ? h->by_host.head : NULL; out.n < max; slot = slot->link[BY_HOST].next)
        out.v[out.n++] = slot->task;
    return out;
}

struct task_list store_status_tasks(const struct store *s, uint32_t statuses, struct arena *a)
{
    uint32_t n = 0;
    for (unsigned i = 0; i < TASK_STATES; i++)
        if (statuses & STATUS_BIT(i)) n += s->by_status[i].n;
    struct task_list out = list_of(a, n);
    for (unsigned i = 0; i < TASK_STATES; i++)
        if (statuses & STATUS_BIT(i)) add_index(&out, &s->by_status[i], BY_STATUS);
    return out;
}

/* ---------------- sets of pointers ---------------- */

/* An open hash table that is at most half full. Only membership is asked, so the addresses, which differ from run to
 * run, have no influence on the result. */
struct pointer_set {
    const void **v;
    uint32_t mask;
    uint64_t *cost;
};

/* Where p is, or where it would be: NULL then. */
static const void **set_place(const struct pointer_set *set, const void *p)
{
    uint32_t i = (uint32_t)(((uintptr_t)p * UINT64_C(0x9e3779b97f4a7c15)) >> 32) & set->mask;
    for (; set->v[i] && set->v[i] != p; i = (i + 1) & set->mask) ++*set->cost;
    return &set->v[i];
}

/* ---------------- what is searched ---------------- */

/* The tasks that satisfy one criterion. */
struct index {
    enum task_index link;
    const struct index_list **lists;
    uint32_t n_lists;
    uint64_t n_tasks;
    struct pointer_set *proves; /* of the search: what its tasks satisfy anyway; NULL: none */
};

struct search {
    const struct store *store;
    const struct api_task_query *q;
    struct arena *arena;
    uint32_t statuses;
    uint32_t max_looks;
    struct pointer_set jobs, hosts; /* the lists of q->job_keys and q->slave_hosts; unset if there are none */
    struct index index;             /* the smallest one */
    uint64_t *marks;                /* of places in the store's versions; NULL: the order is that of the index */
    struct task_list found;
    uint64_t *cost;
};

static bool has_role(const struct api_task_query *q)
{
    return str_trim(q->role).n > 0;
}

static struct index index_new(struct search *f, enum task_index link, uint32_t max_lists)
{
    return (struct index){ .link = link, .lists = ARENA_ARRAY(f->arena, const struct index_list *, max_lists) };
}

static void index_add(struct search *f, struct index *i, const struct index_list *l)
{
    if (!l || !l->n) return;
    ++*f->cost;
    i->lists[i->n_lists++] = l;
    i->n_tasks += l->n;
}

static void propose(struct search *f, struct index i)
{
    if (i.n_tasks <= f->index.n_tasks) f->index = i;
}

static struct index by_statuses(struct search *f)
{
    struct index i = index_new(f, BY_STATUS, TASK_STATES);
    for (unsigned k = 0; k < TASK_STATES; k++)
        if (f->statuses & STATUS_BIT(k)) index_add(f, &i, &f->store->by_status[k]);
    return i;
}

/* The lists that can have tasks of the wanted statuses. */
static void add_job(struct search *f, struct index *i, const struct job_entry *j)
{
    index_add(f, i, j && f->statuses & ~TASKS_TERMINAL ? &j->current : NULL);
    index_add(f, i, j && f->statuses & TASKS_TERMINAL ? &j->ended : NULL);
}

bool query_has_key_parts(const struct api_task_query *q, const struct api_job_key *key)
{
    return (!q->role.p || str_eq(key->role, q->role) || !has_role(q)) &&
           (!q->environment.p || str_eq(key->environment, q->environment)) &&
           (!q->job_name.p || str_eq(key->name, q->job_name));
}

/* Looking at each job of the role pays only if there are fewer of them than tasks to look at. */
static void propose_role(struct search *f)
{
    struct role_entry *r = store_role_entry(f->store, f->q->role);
    if (r && (r->n_entries >= f->index.n_tasks || r->n_entries > f->max_looks)) return;
    struct index i = index_new(f, BY_JOB, r ? 2 * r->n_entries : 0);
    for (struct job_entry *j = r ? r->head : NULL; j; j = j->next)
        if (query_has_key_parts(f->q, &j->pub.key)) add_job(f, &i, j);
    propose(f, i);
}

static struct index by_jobs(struct search *f, const struct api_job_key *keys, uint32_t n)
{
    struct index i = index_new(f, BY_JOB, 2 * n);
    for (uint32_t k = 0; k < n; k++) add_job(f, &i, store_job_entry(f->store, &keys[k]));
    return i;
}

static struct index by_hosts(struct search *f)
{
    struct index i = index_new(f, BY_HOST, 2 * f->q->n_slave_hosts);
    for (uint32_t k = 0; k < f->q->n_slave_hosts; k++) {
        const struct interned *h = host_entry(f->store, f->q->slave_hosts[k]);
        index_add(f, &i, h && f->statuses & ~TASKS_TERMINAL ? &h->by_host : NULL);
        index_add(f, &i, h && f->statuses & TASKS_TERMINAL ? &h->ended_by_host : NULL);
    }
    return i;
}

static struct pointer_set set_of_lists(struct search *f, const struct index *i)
{
    uint32_t size = 2;
    while (size < 2 * i->n_lists) size *= 2;
    struct pointer_set set = { ARENA_ARRAY(f->arena, const void *, size), size - 1, f->cost };
    for (uint32_t k = 0; k < i->n_lists; k++) *set_place(&set, i->lists[k]) = i->lists[k];
    return set;
}

uint32_t query_statuses(const struct api_task_query *q)
{
    uint32_t set = q->n_statuses ? 0 : UINT32_MAX;
    for (uint32_t i = 0; i < q->n_statuses; i++)
        if ((unsigned)q->statuses[i] < TASK_STATES) set |= STATUS_BIT(q->statuses[i]);
    return set;
}

static void choose_index(struct search *f)
{
    const struct api_task_query *q = f->q;
    f->index = by_statuses(f);
    if (q->n_job_keys) {
        struct index i = by_jobs(f, q->job_keys, q->n_job_keys);
        f->jobs = set_of_lists(f, &i);
        i.proves = &f->jobs;
        propose(f, i);
    }
    if (q->n_slave_hosts) {
        struct index i = by_hosts(f);
        f->hosts = set_of_lists(f, &i);
        i.proves = &f->hosts;
        propose(f, i);
    }
    if (has_role(q) && q->environment.p && q->job_name.p)
        propose(f, by_jobs(f, &(struct api_job_key){ q->role, q->environment, q->job_name }, 1));
    else if (has_role(q))
        propose_role(f);
}

/* ---------------- the other criteria ---------------- */

/* The storage form has sorted them. */
bool query_has_instance(const struct api_task_query *q, int32_t instance_id)
{
    return !q->n_instance_ids ||
           bsearch(&instance_id, q->instance_ids, q->n_instance_ids, sizeof(int32_t), compare_i32);
}

static bool has_host(const struct search *f, const struct slot *slot)
{
    if (!f->hosts.v) return true;
    const struct index_list *l = host_list(slot->task);
    return l && *set_place(&f->hosts, l);
}

static bool has_status(const struct search *f, const struct slot *slot)
{
    return !f->q->n_statuses || status_in(slot->task->status, f->statuses);
}

static bool has_job(const struct search *f, const struct slot *slot)
{
    return query_has_key_parts(f->q, &slot->job->pub.key) && (!f->jobs.v || *set_place(&f->jobs, job_list(slot)));
}

/* Most of the time goes into waiting for memory, so the task is read only for a criterion that needs it. */
static void look_at(struct search *f, const struct slot *slot)
{
    ++*f->cost;
    if (!has_status(f, slot) || !has_job(f, slot) || !has_host(f, slot) || !query_has_instance(f->q, slot->instance_id))
        return;
    if (f->marks)
        f->marks[slot->at / 64] |= UINT64_C(1) << slot->at % 64;
    else
        f->found.v[f->found.n++] = slot->task;
}

/* ---------------- the search ---------------- */

static void look_at_ids(struct search *f)
{
    for (uint32_t i = 0; i < f->q->n_task_ids; i++) {
        const struct slot *slot = store_slot(f->store, f->q->task_ids[i]);
        if (slot) look_at(f, slot);
    }
}

static void look_at_index(struct search *f)
{
    if (f->index.proves) f->index.proves->v = NULL;
    for (uint32_t i = 0; i < f->index.n_lists; i++)
        for (const struct slot *slot = f->index.lists[i]->head; slot; slot = slot->link[f->index.link].next)
            look_at(f, slot);
}

static void list_marked(struct search *f)
{
    for (uint32_t w = 0; w <= f->store->versions.n / 64; w++)
        for (uint64_t left = f->marks[w]; left; left &= left - 1)
            f->found.v[f->found.n++] = version_at(&f->store->versions.tasks, 64 * w + (uint32_t)__builtin_ctzll(left));
}

static struct task_list all_tasks(const struct store *s, struct arena *a)
{
    struct task_list out = list_of(a, s->versions.n_tasks);
    for (uint32_t i = 0; i < s->versions.n; i++)
        if (version_at(&s->versions.tasks, i)) out.v[out.n++] = version_at(&s->versions.tasks, i);
    return out;
}

/* Returns false, without a result, if it would take more than f->max_looks. */
static bool search(struct search *f)
{
    const struct store *s = f->store;
    const struct api_task_query *q = f->q;
    if (store_query_is_unlimited(q)) {
        if (s->versions.n > f->max_looks) return false;
        *f->cost += s->versions.n;
        f->found = all_tasks(s, f->arena);
        return true;
    }

    f->statuses = query_statuses(q);
    choose_index(f);
    uint64_t looks = q->n_task_ids ? q->n_task_ids : f->index.n_tasks;
    if (looks > f->max_looks) return false;

    f->found = list_of(f->arena, looks);
    if (q->offset > 0 || q->limit > 0) f->marks = ARENA_ARRAY(f->arena, uint64_t, s->versions.n / 64 + 1);
    if (q->n_task_ids)
        look_at_ids(f);
    else
        look_at_index(f);
    if (f->marks) list_marked(f);
    return true;
}

struct task_list store_query_counted(const struct store *s, const struct api_task_query *q, struct arena *a,
                                     uint64_t *cost)
{
    struct search f = { .store = s, .q = q, .arena = a, .max_looks = UINT32_MAX };
    f.cost = cost;
    (void)search(&f);
    return f.found;
}

struct task_list store_query(const struct store *s, const struct api_task_query *q, struct arena *a)
{
    uint64_t cost = 0;
    return store_query_counted(s, q, a, &cost);
}

bool store_query_within(const struct store *s, const struct api_task_query *q, uint32_t max_looks,
                        struct task_list *ret, struct arena *a)
{
    uint64_t cost = 0;
    struct search f = { .store = s, .q = q, .arena = a, .max_looks = max_looks, .cost = &cost };
    bool found = search(&f);
    *ret = f.found;
    return found;
}

uint32_t store_query_bound(const struct store *s, const struct api_task_query *q)
{
    uint32_t n = 0, statuses = query_statuses(q);
    for (unsigned i = 0; i < TASK_STATES; i++)
        if (statuses & STATUS_BIT(i)) n += s->by_status[i].n;
    return q->n_task_ids && q->n_task_ids < n ? q->n_task_ids : n;
}

uint32_t store_query_elements(const struct api_task_query *q)
{
    return q->n_task_ids + q->n_statuses + q->n_instance_ids + q->n_slave_hosts + q->n_job_keys;
}

bool store_query_is_unlimited(const struct api_task_query *q)
{
    return !has_role(q) && !q->environment.p && !q->job_name.p && !q->n_task_ids && !q->n_statuses &&
           !q->n_instance_ids && !q->n_slave_hosts && !q->n_job_keys;
}
