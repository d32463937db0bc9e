/* Jobs and roles: entries that exist while something is stored for them, and the sums that they keep. */
#include "core/thrift/job_key.h"
#include "core/store/store_impl.h"

#include <assert.h>
#include <utlist.h>

/* ---------------- sums ---------------- */

static void count_status(struct job *j, const struct task *t, int sign)
{
    j->n_in[t->status] += (uint32_t)sign;
    if (t->unhealthy && t->status == API_SCHEDULE_STATUS_RUNNING) j->n_unhealthy += (uint32_t)sign;
    if (t->is_extra && !status_in(t->status, TASKS_TERMINAL))
        j->n_extra += (uint32_t)sign;
    else if (task_is_leaving(t))
        j->n_leaving += (uint32_t)sign;
}

static bool is_listed(const struct job *j)
{
    return j->n_tasks || job_is_stopped(j);
}

static void count_task(struct job_entry *j, const struct task *t, int sign)
{
    struct role *r = &j->role->pub;
    r->n_jobs -= is_listed(&j->pub);
    r->n_tasks += (uint32_t)sign;
    j->pub.n_tasks += (uint32_t)sign;
    count_status(&j->pub, t, sign);
    j->instances_hash += (uint64_t)sign * task_revision(t);
    r->n_jobs += is_listed(&j->pub);
    if (status_in(t->status, TASKS_TERMINAL)) {
        j->pub.n_terminal += (uint32_t)sign;
        return;
    }
    job_count_usage(j, t, sign);
    store_recount_instance_volumes(j->role->store, t);
}

struct index_list *job_list(const struct slot *slot)
{
    return status_in(slot->task->status, TASKS_TERMINAL) ? &slot->job->ended : &slot->job->current;
}

/* Behind those that have changed before. */
static void add_last(struct job_entry *j, struct slot *slot)
{
    int64_t ms = task_last_event_ms(slot->task);
    index_list_add(job_list(slot), BY_JOB, slot);
    if (ms < j->newest_ms)
        j->unsorted = true;
    else
        j->newest_ms = ms;
}

void job_move_task(struct slot *slot, const struct task *old)
{
    struct job_entry *j = slot->job;
    index_list_remove(&j->current, BY_JOB, slot);
    add_last(j, slot);
    count_status(&j->pub, old, -1);
    count_status(&j->pub, slot->task, 1);
    j->instances_hash += task_revision(slot->task) - task_revision(old);
}

void job_add_task(struct job_entry *j, struct slot *slot)
{
    slot->job = j;
    add_last(j, slot);
    if (job_list(slot) == &j->current) instances_add(&j->instances, slot);
    count_task(j, slot->task, 1);
}

void job_remove_task(struct slot *slot)
{
    index_list_remove(job_list(slot), BY_JOB, slot);
    if (job_list(slot) == &slot->job->current) instances_remove(&slot->job->instances, slot);
    count_task(slot->job, slot->task, -1);
}

void job_set_cron(struct job_entry *j, const struct api_job_configuration *cron)
{
    job_leave_quota(j);
    j->role->pub.n_cron_jobs -= j->pub.cron != NULL;
    j->pub.cron = cron;
    j->role->pub.n_cron_jobs += j->pub.cron != NULL;
    job_enter_quota(j);
    store_recount_job_volumes(j->role->store, &j->pub.key);
}

static void count_record(struct store *s, struct job_entry *j, int sign)
{
    const struct api_job_record *r = j->pub.record;
    j->role->pub.n_jobs += (uint32_t)sign * is_listed(&j->pub);
    s->job_counts.stopped += (uint32_t)sign * job_is_stopped(&j->pub);
    if (r && r->has_state && (unsigned)r->state < JOB_STATES) s->job_counts.in_state[r->state] += (uint32_t)sign;
}

void job_set_record(struct store *s, struct job_entry *j, const struct api_job_record *record)
{
    count_record(s, j, -1);
    j->pub.record = record;
    count_record(s, j, 1);
}

/* ---------------- entries ---------------- */

struct job_entry *store_job_entry(const struct store *s, const struct api_job_key *key)
{
    if (s->found_job && key && job_key_eq(&s->found_job->pub.key, key)) return s->found_job;
    struct arena a = { 0 };
    struct str text = job_key_text(key, &a);
    struct map_link *l = map_find(&s->jobs, text);
    arena_release(&a);
    if (!l) return NULL;
    return ((struct store *)s)->found_job = container_of(l, struct job_entry, by_text);
}

struct role_entry *store_role_entry(const struct store *s, struct str name)
{
    struct role_entry *r = NULL;
    if (name.p) HASH_FIND(hh, s->roles, name.p, name.n, r);
    return r;
}

static struct role_entry *role_get(struct store *s, struct str name)
{
    struct role_entry *r = store_role_entry(s, name);
    if (r) return r;
    r = xcalloc(1, sizeof(*r) + name.n + 1);
    if (name.n) memcpy(r->bytes, name.p, name.n);
    r->store = s;
    r->pub.name = (struct str){ r->bytes, name.n };
    HASH_ADD_KEYPTR(hh, s->roles, r->bytes, r->pub.name.n, r);
    rows_add(&s->role_rows, sizeof(struct role_row), &r->row);
    return r;
}

static void enter_role(struct job_entry *j, struct role_entry *r)
{
    j->role = r;
    DL_APPEND(r->head, j);
    r->n_entries++;
}

static void leave_role(struct store *s, struct job_entry *j)
{
    struct role_entry *r = j->role;
    DL_DELETE(r->head, j);
    if (--r->n_entries) return;
    HASH_DEL(s->roles, r);
    rows_remove(&s->role_rows, r->row);
    store_retire_block(s, r);
}

struct job_entry *store_get_job(struct store *s, const struct api_job_key *key)
{
    struct job_entry *j = store_job_entry(s, key);
    if (j) return j;
    struct arena a = { 0 };
    struct str text = job_key_text(key, &a);
    j = xcalloc(1, sizeof(*j) + 2 * ((size_t)text.n + 2));
    char *at = j->bytes;
    j->pub.text = str_put(&at, text);
    j->pub.key.role = str_put(&at, key->role);
    j->pub.key.environment = str_put(&at, key->environment);
    j->pub.key.name = str_put(&at, key->name);
    arena_release(&a);
    enter_role(j, role_get(s, key->role));
    map_add(&s->jobs, &j->by_text, j->pub.text);
    job_name_add(s, j);
    rows_add(&s->job_rows, sizeof(struct job_row), &j->row);
    return j;
}

void store_drop_job_if_empty(struct store *s, struct job_entry *j)
{
    if (j->pub.n_tasks || j->pub.cron || j->updates || j->pub.record) {
        job_row_outdate(s, j);
        return;
    }
    job_row_remove(s, j);
    if (s->found_job == j) s->found_job = NULL;
    leave_role(s, j);
    map_remove(&s->jobs, &j->by_text);
    job_name_remove(s, j);
    instances_release(&j->instances);
    store_retire_block(s, j);
}

/* ---------------- reading ---------------- */

const struct job *store_job(const struct store *s, const struct api_job_key *key)
{
    struct job_entry *j = store_job_entry(s, key);
    return j ? &j->pub : NULL;
}

const struct job *store_job_of(const struct task *t)
{
    assert(task_is_present(t));
    return &t->slot->job->pub;
}

const struct job *store_next_job(const struct store *s, const struct api_job_key *key)
{
    const struct job_entry *known = key ? store_job_entry(s, key) : NULL;
    struct map_link *next = known ? known->by_text.next : s->jobs.first;
    return next ? &container_of(next, struct job_entry, by_text)->pub : NULL;
}

bool store_job_has_tasks(const struct store *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s, key);
    return j && j->n_tasks;
}

const struct task *store_job_latest_task(const struct job *j)
{
    const struct job_entry *e = (const struct job_entry *)j;
    const struct slot *slot = e->current.tail ? e->current.tail : e->ended.tail;
    return slot ? slot->task : NULL;
}

static int64_t newest_of(const struct slot *tail, int64_t max_ms)
{
    enum { LOOKED_AT = 32 };
    int64_t newest = 0;
    for (int i = 0; tail && i < LOOKED_AT; i++, tail = tail->link[BY_JOB].prev) {
        int64_t ms = tail->task->n_events ? tail->task->events[0].timestamp_ms : 0;
        if (ms > newest && ms <= max_ms) newest = ms;
    }
    return newest;
}

int64_t store_job_created_ms(const struct job *j, int64_t max_ms)
{
    const struct job_entry *e = (const struct job_entry *)j;
    int64_t current = newest_of(e->current.tail, max_ms), ended = newest_of(e->ended.tail, max_ms);
    return current > ended ? current : ended;
}

const struct task *store_job_instance(const struct job *j, int32_t id)
{
    const struct slot *slot = instances_find(&((const struct job_entry *)j)->instances, id);
    return slot ? slot->task : NULL;
}

const struct task *store_instance(const struct store *s, const struct api_job_key *job, int32_t id)
{
    const struct job *j = store_job(s, job);
    return j ? store_job_instance(j, id) : NULL;
}

int32_t store_job_last_instance(const struct job *j)
{
    return instances_highest(&((const struct job_entry *)j)->instances);
}

const struct task *store_job_previous(const struct job *j, const struct task *t)
{
    const struct slot *slot = t ? t->slot->link[BY_JOB].prev : ((const struct job_entry *)j)->current.tail;
    return slot ? slot->task : NULL;
}

const struct task *store_job_last_terminal(const struct job *j)
{
    const struct slot *slot = ((const struct job_entry *)j)->ended.tail;
    return slot ? slot->task : NULL;
}

void store_each_job(const struct store *s, struct str role, bool (*fn)(const struct job *j, void *arg), void *arg)
{
    if (!role.p) {
        for (struct map_link *l = s->jobs.first; l; l = l->next)
            if (!fn(&container_of(l, struct job_entry, by_text)->pub, arg)) return;
        return;
    }
    struct role_entry *r = store_role_entry(s, role);
    for (struct job_entry *j = r ? r->head : NULL; j; j = j->next)
        if (!fn(&j->pub, arg)) return;
}

const struct role *store_role(const struct store *s, struct str name)
{
    struct role_entry *r = store_role_entry(s, name);
    return r ? &r->pub : NULL;
}

void store_each_role(const struct store *s, bool (*fn)(const struct role *r, void *arg), void *arg)
{
    for (struct role_entry *r = s->roles; r; r = r->hh.next)
        if (!fn(&r->pub, arg)) return;
}
