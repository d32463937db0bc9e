/* Tasks in the store: slots, versions, and the indexes that hang on them. */
#include "core/thrift/job_key.h"
#include "core/store/store_impl.h"

#include <assert.h>

static_assert(sizeof(struct slot) <= 88, "every task has a slot");

static struct slot *slot_of(struct table_link *l)
{
    return container_of(l, struct slot, by_id);
}

static struct slot *find_slot(const struct store *s, struct str task_id, uint32_t hash)
{
    struct table_link *l = table_first(&s->tasks, hash);
    while (l && !str_eq(slot_of(l)->task->id, task_id)) l = table_next(l);
    if (l) ((struct store *)s)->found = slot_of(l);
    return l ? slot_of(l) : NULL;
}

struct slot *store_slot(const struct store *s, struct str task_id)
{
    if (!task_id.p) return NULL;
    if (s->found && str_eq(s->found->task->id, task_id)) return s->found;
    return find_slot(s, task_id, hash_key(task_id.p, task_id.n));
}

void store_fetch_hashed(const struct store *s, const struct str *ids, uint32_t n, uint32_t *hashes)
{
    const struct task *tasks[STORE_FETCHED_AT_ONCE];
    struct table_link *links[STORE_FETCHED_AT_ONCE];
    assert(n <= STORE_FETCHED_AT_ONCE);
    for (uint32_t i = 0; i < n; i++) hashes[i] = ids[i].p ? hash_key(ids[i].p, ids[i].n) : 0;
    for (uint32_t i = 0; i < n; i++) table_fetch_bucket(&s->tasks, hashes[i]);
    for (uint32_t i = 0; i < n; i++) links[i] = table_fetch_entry(&s->tasks, hashes[i]);
    for (uint32_t i = 0; i < n; i++) {
        tasks[i] = links[i] ? slot_of(links[i])->task : NULL;
        if (!tasks[i]) continue;
        __builtin_prefetch(tasks[i]);
        __builtin_prefetch(&tasks[i]->slave_id);
        __builtin_prefetch(&tasks[i]->slot);
    }
    for (uint32_t i = 0; i < n; i++)
        if (tasks[i]) __builtin_prefetch(tasks[i]->id.p);
}

void store_fetch_tasks(const struct store *s, const struct str *ids, uint32_t n)
{
    uint32_t hashes[STORE_FETCHED_AT_ONCE];
    store_fetch_hashed(s, ids, n, hashes);
}

void store_fetch_task_bucket(const struct store *s, uint32_t hash)
{
    table_fetch_bucket(&s->tasks, hash);
}

void store_fetch_task_slot(const struct store *s, uint32_t hash)
{
    (void)table_fetch_entry(&s->tasks, hash);
}

void store_fetch_agents(const struct store *s, const struct str *agents, const struct str *hosts, uint32_t n)
{
    struct str names[2 * STORE_FETCHED_AT_ONCE];
    assert(n <= STORE_FETCHED_AT_ONCE);
    for (uint32_t i = 0; i < n; i++) {
        names[2 * i] = agents[i];
        names[2 * i + 1] = hosts[i];
    }
    intern_fetch(&s->strings, names, 2 * n);
    map_fetch(&s->hosts, hosts, n);
}

void store_fetch_host_tasks(const struct store *s, const struct str *hosts, uint32_t n)
{
    const struct slot *first[STORE_FETCHED_AT_ONCE];
    uint32_t found = 0;
    assert(n <= STORE_FETCHED_AT_ONCE);
    intern_fetch(&s->strings, hosts, n);
    for (uint32_t i = 0; i < n; i++) {
        struct str known = intern_find(&s->strings, hosts[i]);
        if (known.p && (first[found] = intern_of(known)->by_host.head)) __builtin_prefetch(first[found++]);
    }
    for (uint32_t i = 0; i < found; i++) {
        __builtin_prefetch(&first[i]->link[BY_HOST].next);
        __builtin_prefetch(first[i]->task);
        __builtin_prefetch(&first[i]->task->slave_id);
    }
    for (uint32_t i = 0; i < found; i++) __builtin_prefetch(first[i]->task->slave_id.p);
}

/* ---------------- indexes ---------------- */

void index_list_add(struct index_list *l, enum task_index i, struct slot *slot)
{
    slot->link[i].prev = l->tail;
    slot->link[i].next = NULL;
    if (l->tail)
        l->tail->link[i].next = slot;
    else
        l->head = slot;
    l->tail = slot;
    l->n++;
}

void index_list_remove(struct index_list *l, enum task_index i, struct slot *slot)
{
    assert(l->n > 0);
    struct slot *prev = slot->link[i].prev, *next = slot->link[i].next;
    if (prev)
        prev->link[i].next = next;
    else
        l->head = next;
    if (next)
        next->link[i].prev = prev;
    else
        l->tail = prev;
    l->n--;
}

struct index_list *host_list(const struct task *t)
{
    if (!t->slave_host.p) return NULL;
    struct interned *host = intern_of(t->slave_host);
    return status_in(t->status, TASKS_TERMINAL) ? &host->ended_by_host : &host->by_host;
}

/* An agent is busy as long as it has a task that has not ended. */
static void count_on_agent(struct store *s, const struct task *t, int by)
{
    if (!t->slave_id.p || status_in(t->status, TASKS_TERMINAL)) return;
    struct interned *agent = intern_of(t->slave_id);
    s->n_busy_agents -= agent->n_current > 0;
    agent->n_current += (uint32_t)by;
    s->n_busy_agents += agent->n_current > 0;
    if (status_in(t->status, TASKS_STARTING)) agent->n_starting += (uint32_t)by;
    if (!t->config->api->is_service) s->n_batch_on_agents += (uint32_t)by;
}

static void index_version(struct store *s, struct slot *slot)
{
    const struct task *t = slot->task;
    s->task_bytes += task_bytes(t) - t->config->n_bytes;
    index_list_add(&s->by_status[t->status], BY_STATUS, slot);
    if (host_list(t)) index_list_add(host_list(t), BY_HOST, slot);
    count_on_agent(s, t, 1);
}

static void unindex_version(struct store *s, struct slot *slot)
{
    const struct task *t = slot->task;
    s->task_bytes -= task_bytes(t) - t->config->n_bytes;
    index_list_remove(&s->by_status[t->status], BY_STATUS, slot);
    if (host_list(t)) index_list_remove(host_list(t), BY_HOST, slot);
    count_on_agent(s, t, -1);
}

/* ---------------- versions ---------------- */

/* The slot shows t from now on. */
static void set_version(struct slot *slot, const struct task *t)
{
    slot->task = t;
    slot->instance_id = t->instance_id;
    ((struct task *)t)->slot = slot;
}

/* An image may still show the version. */
static void retire_version(struct store *s, const struct task *t)
{
    ((struct task *)t)->slot = NULL;
    store_retire_task(s, t);
}

static struct slot *slot_new(const struct task *t, uint32_t hash)
{
    struct slot *slot = xcalloc(1, sizeof(*slot));
    slot->task = t;
    slot->by_id.hash = hash;
    return slot;
}

struct slot *store_slot_new(const struct task *t)
{
    return slot_new(t, hash_key(t->id.p, t->id.n));
}

enum { FETCHED_AHEAD = 8 };

void store_add_slots(struct store *s, struct slot **v, uint32_t n)
{
    if (!n) return;
    struct job_entry *job = store_get_job(s, task_job(v[0]->task));
    if (n > 1) job_leave_quota(job); /* its share is computed once for all of them */
    instances_reserve(&job->instances, n);
    for (uint32_t i = 0; i < n; i++) {
        if (i + FETCHED_AHEAD < n) table_fetch_bucket(&s->tasks, v[i + FETCHED_AHEAD]->by_id.hash);
        set_version(v[i], v[i]->task);
        versions_add(&s->versions, v[i]->task);
        table_add(&s->tasks, &v[i]->by_id, v[i]->by_id.hash);
        index_version(s, v[i]);
        job_add_task(job, v[i]);
    }
    if (n > 1) job_enter_quota(job);
    job_row_outdate(s, job);
}

/* Most changes leave a task with its job, instance and config, and do not end it. */
static bool only_moves(const struct task *old, const struct task *t)
{
    return old->config == t->config && old->instance_id == t->instance_id && !status_in(old->status, TASKS_TERMINAL) &&
           !status_in(t->status, TASKS_TERMINAL);
}

/* A task that only gets another config keeps its place in the job's order of changes. Returns the slot that must
 * follow it, or NULL. */
static struct slot *place_to_keep(const struct slot *slot, const struct task *t)
{
    const struct task *old = slot->task;
    if (old->status != t->status || task_last_event_ms(old) != task_last_event_ms(t)) return NULL;
    if (old->config == t->config || !job_key_eq(task_job(old), task_job(t))) return NULL;
    return slot->link[BY_JOB].next;
}

static void move_before(struct slot *slot, struct slot *next)
{
    struct index_list *l = job_list(slot);
    index_list_remove(l, BY_JOB, slot);
    struct slot *prev = next->link[BY_JOB].prev;
    slot->link[BY_JOB].prev = prev;
    slot->link[BY_JOB].next = next;
    next->link[BY_JOB].prev = slot;
    if (prev)
        prev->link[BY_JOB].next = slot;
    else
        l->head = slot;
    l->n++;
}

static void replace_version(struct store *s, struct slot *slot, const struct task *t)
{
    const struct task *old = slot->task;
    struct job_entry *old_job = slot->job;
    bool moves = only_moves(old, t);
    struct slot *next = moves ? NULL : place_to_keep(slot, t);
    unindex_version(s, slot);
    if (!moves) job_remove_task(slot);
    set_version(slot, t);
    versions_replace(&s->versions, slot->at, t);
    index_version(s, slot);
    if (moves) {
        job_move_task(slot, old);
    } else {
        job_add_task(store_get_job(s, task_job(t)), slot);
        if (next) move_before(slot, next);
        store_drop_job_if_empty(s, old_job);
    }
    job_row_outdate(s, slot->job);
    retire_version(s, old);
}

void store_put_task(struct store *s, const struct api_scheduled_task *api, const uint32_t *hash, struct config *config)
{
    struct str id = api->assigned_task->task_id;
    struct slot *slot = hash ? find_slot(s, id, *hash) : store_slot(s, id);
    const struct task *t = task_version_new(&s->strings, config, api, slot ? slot->task : NULL);
    if (slot) {
        replace_version(s, slot, t);
        return;
    }
    slot = hash ? slot_new(t, *hash) : store_slot_new(t);
    store_add_slots(s, &slot, 1);
}

static void remove_slot(struct store *s, struct slot *slot)
{
    if (s->found == slot) s->found = NULL;
    unindex_version(s, slot);
    job_remove_task(slot);
    store_drop_job_if_empty(s, slot->job);
    table_remove(&s->tasks, &slot->by_id);
    versions_remove(&s->versions, slot->at);
    retire_version(s, slot->task);
    free(slot);
}

void store_remove_tasks(struct store *s, const struct str *ids, uint32_t n)
{
    uint32_t hashes[STORE_FETCHED_AT_ONCE];
    for (uint32_t i = 0; i < n; i++) {
        uint32_t k = i % STORE_FETCHED_AT_ONCE, left = n - i;
        if (left > STORE_FETCHED_AT_ONCE) __builtin_prefetch(ids[i + STORE_FETCHED_AT_ONCE].p); /* to be hashed next */
        if (!k) store_fetch_hashed(s, ids + i, left < STORE_FETCHED_AT_ONCE ? left : STORE_FETCHED_AT_ONCE, hashes);
        struct slot *slot = ids[i].p ? find_slot(s, ids[i], hashes[k]) : NULL;
        if (slot) remove_slot(s, slot);
    }
}

/* The last one first: those that move meanwhile come before it. */
void store_clear_tasks(struct store *s)
{
    for (uint32_t i = s->versions.n; i-- > 0;)
        if (version_at(&s->versions.tasks, i)) remove_slot(s, version_at(&s->versions.tasks, i)->slot);
    versions_release(&s->versions);
    table_release(&s->tasks);
}

struct dated_slot {
    int64_t ms;
    struct slot *slot;
};

static int by_time(const void *a, const void *b)
{
    const struct dated_slot *x = a, *y = b;
    if (x->ms != y->ms) return x->ms < y->ms ? -1 : 1;
    return (x->slot->at > y->slot->at) - (x->slot->at < y->slot->at);
}

static void sort_by_time(struct index_list *l)
{
    uint32_t n = 0;
    struct dated_slot *v = xmalloc(l->n * sizeof(*v));
    for (struct slot *slot = l->head; slot; slot = slot->link[BY_JOB].next)
        v[n++] = (struct dated_slot){ task_last_event_ms(slot->task), slot };
    qsort(v, n, sizeof(*v), by_time);
    *l = (struct index_list){ 0 };
    for (uint32_t i = 0; i < n; i++) index_list_add(l, BY_JOB, v[i].slot);
    free(v);
}

void store_sort_jobs(struct store *s)
{
    store_sort_updates(s);
    for (struct map_link *l = s->jobs.first; l; l = l->next) {
        struct job_entry *j = container_of(l, struct job_entry, by_text);
        if (!j->unsorted) continue;
        sort_by_time(&j->current);
        sort_by_time(&j->ended);
        j->unsorted = false;
        job_row_outdate(s, j);
    }
}

/* ---------------- reading ---------------- */

const struct task *store_task(const struct store *s, struct str task_id)
{
    const struct slot *slot = store_slot(s, task_id);
    return slot ? slot->task : NULL;
}

size_t store_bytes(const struct store *s)
{
    return s->task_bytes + s->configs.bytes + s->update_bytes + s->record_bytes;
}

uint32_t store_task_changes(const struct store *s)
{
    return s->versions.n_changes;
}

uint64_t store_task_count(const struct store *s)
{
    return s->tasks.n;
}

uint32_t store_status_count(const struct store *s, enum api_schedule_status status)
{
    assert((unsigned)status < TASK_STATES);
    return s->by_status[status].n;
}

uint32_t store_batch_tasks_on_agents(const struct store *s)
{
    return s->n_batch_on_agents;
}

uint32_t store_busy_agents(const struct store *s)
{
    return s->n_busy_agents;
}

uint32_t store_agent_starting(const struct store *s, struct str agent_id)
{
    struct str known = intern_find(&s->strings, agent_id);
    return known.p ? intern_of(known)->n_starting : 0;
}

uint32_t store_host_active(const struct store *s, struct str hostname)
{
    struct str known = intern_find(&s->strings, hostname);
    return known.p ? intern_of(known)->by_host.n : 0;
}

struct config *store_intern_config(struct store *s, const struct api_task_config *api)
{
    struct config *c = config_intern(&s->configs, api);
    config_pool_end(&s->configs);
    return c;
}
