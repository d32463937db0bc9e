/* Which job has which address. The leader reviews a job whenever it changes, and stores the result. */
#include "core/platform/network/addresses/addresses_impl.h"

#include "core/placement/fit/freed_ports.h"
#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

#include <assert.h>

enum {
    UPKEEP_MS = 1000,
    KEPT_MS = 7 * 24 * 3600 * 1000, /* for how long a freed address is kept for its job */
    KEPT_IF_FULL_MS = 3600 * 1000,  /* the same while other jobs wait for one */
    REVIEW_LOOKS = 50,
    SURVEY_LOOKS = 5,
    PROBES_PER_LOOK = 16, /* for step.sla_looks */
};

static uint32_t stored_address(const struct sched *s, struct str name)
{
    if (!s->addresses) return 0;
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_JOB_ADDRESS, name);
    if (!r || !r->job_address || r->job_address->freed_ms) return 0;
    uint32_t address = address_parse(r->job_address->address);
    return range_has(s->addresses->range, address) ? address : 0;
}

/* The key of a record, and of a subject of the feed. */
static struct str subject_name(const struct api_job_key *key, int32_t instance, struct arena *a)
{
    struct str text = job_key_text(key, a);
    return instance == WHOLE_JOB ? text : arena_strf(a, "%s/%d", text.p, instance);
}

uint32_t job_address(const struct sched *s, const struct job *j)
{
    return stored_address(s, j->text);
}

uint32_t instance_address(const struct sched *s, const struct job *j, int32_t instance)
{
    struct arena a = { 0 };
    uint32_t address = stored_address(s, subject_name(&j->key, instance, &a));
    arena_release(&a);
    return address;
}

bool addresses_cover_instances(const struct sched *s)
{
    return s->addresses && range_covers_instances(s->addresses->range);
}

bool names_give_addresses(const struct sched *s, const struct api_task_config *task)
{
    if (task_has_ports(task)) return true;
    return task->container && task->container->docker && addresses_cover_instances(s);
}

bool job_name_gives_address(const struct sched *s, const struct job *j)
{
    /* Unless the environments are closed, no other job has an address. */
    const struct task *t = store_job_previous(j, NULL);
    return !s->config.closed_environments || !t || names_give_addresses(s, t->config->api);
}

/* ---------------- the leader's jobs ---------------- */

static struct addressed_job *find_job(const struct sched *s, const struct api_job_key *key, int32_t instance)
{
    struct arena a = { 0 };
    struct map_link *l = map_find(&s->addresses->feed.entries, subject_name(key, instance, &a));
    arena_release(&a);
    return (struct addressed_job *)l;
}

static struct str name_of(const struct addressed_job *job)
{
    return job->subject.entry.by_name.key;
}

/* Adds the job or instance if it is new. */
static struct addressed_job *queue_review(struct sched *s, const struct api_job_key *key, int32_t instance)
{
    struct addressed_job *job = find_job(s, key, instance);
    if (!job) {
        job = xcalloc(1, sizeof(*job));
        job->key = thrift_clone(&api_job_key_desc, key, &job->arena);
        job->instance = instance;
        job->subject.kind = ADDRESSED_JOB;
        feed_add(&s->addresses->feed, &job->subject.entry, subject_name(key, instance, &job->arena));
    }

    if (!job->is_queued) map_add(&s->addresses->queue, &job->in_queue, name_of(job));
    job->is_queued = true;
    return job;
}

/* NULL if its state has none. */
static struct map *list_of(struct addresses *all, const struct addressed_job *job)
{
    if (job->state == ADDRESS_FREED) return &all->freed;
    if (job->state != ADDRESS_WAITING) return NULL;
    return job->instance == WHOLE_JOB ? &all->waiting : &all->waiting_instances;
}

static void set_state(struct addresses *all, struct addressed_job *job, enum address_state state)
{
    if (list_of(all, job)) map_remove(list_of(all, job), &job->in_state);
    job->state = state;
    if (list_of(all, job)) map_add(list_of(all, job), &job->in_state, name_of(job));
    feed_note_change(&all->feed, &job->subject.entry);
}

static bool *taken_flag(struct addresses *all, uint32_t address)
{
    assert(range_has(all->range, address));
    return &all->is_taken[address - all->range.base];
}

static void take_address(struct addresses *all, struct addressed_job *job, uint32_t address)
{
    assert(!job->address && !*taken_flag(all, address));
    job->address = address;
    *taken_flag(all, address) = true;
    all->n_taken++;
}

static void free_job(struct addresses *all, struct addressed_job *job)
{
    if (job->address) {
        *taken_flag(all, job->address) = false;
        all->n_taken--;
    }
    if (list_of(all, job)) map_remove(list_of(all, job), &job->in_state);
    if (job->is_queued) map_remove(&all->queue, &job->in_queue);
    feed_remove(&all->feed, &job->subject.entry);
    buf_release(&job->refused_caller);
    arena_release(&job->arena);
    free(job);
}

/* ---------------- stored addresses ---------------- */

static void store_address(struct sched *s, const struct addressed_job *job)
{
    struct api_stored_address stored = { .job = job->key, .address = address_text(job->address, &s->step.scratch) };
    if (job->state == ADDRESS_FREED) THRIFT_SET(&stored, freed_ms, job->freed_ms);
    if (job->instance != WHOLE_JOB) THRIFT_SET(&stored, instance, job->instance);
    struct api_feature_record record = { .kind = API_RECORD_KIND_JOB_ADDRESS,
                                         .key = name_of(job),
                                         .job_address = &stored };
    step_save_record(&s->step, &record);
}

static void remove_stored_address(struct sched *s, const struct addressed_job *job)
{
    if (store_record(s->store, API_RECORD_KIND_JOB_ADDRESS, name_of(job)))
        step_remove_record(&s->step, API_RECORD_KIND_JOB_ADDRESS, name_of(job));
}

/* Skips the record unless it has the key of this instance, or with WHOLE_JOB that of its job. */
static void load_address(struct sched *s, const struct api_feature_record *r, int32_t instance)
{
    struct addresses *all = s->addresses;
    const struct api_stored_address *stored = r->job_address;
    if (!str_eq(subject_name(stored->job, instance, &s->step.scratch), r->key)) return;
    struct addressed_job *job = queue_review(s, stored->job, instance);

    /* The review replaces an address of an earlier range, and one that an edited backup has twice. */
    uint32_t address = address_parse(stored->address);
    if (!range_has(all->range, address) || *taken_flag(all, address)) return;
    take_address(all, job, address);
    job->freed_ms = stored->freed_ms;
    set_state(all, job, stored->freed_ms ? ADDRESS_FREED : ADDRESS_IN_USE);
}

/* Jobs come first, since a leader of 0.8.0 may have given one the address of an instance. */
static void load_addresses(struct sched *s)
{
    const enum api_record_kind kind = API_RECORD_KIND_JOB_ADDRESS;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, kind, r));)
        if (r->job_address && job_key_valid(r->job_address->job)) load_address(s, r, WHOLE_JOB);
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, kind, r));)
        if (r->job_address && job_key_valid(r->job_address->job) && r->job_address->instance >= 0)
            load_address(s, r, r->job_address->instance);
}

/* ---------------- reviews ---------------- */

/* With closed environments every job has one, by which machines know its tasks as callers. `task` may be NULL. */
static bool config_needs_address(const struct sched *s, const struct api_task_config *task)
{
    return task && (s->config.closed_environments || names_give_addresses(s, task));
}

/* `j` may be NULL. While an update removes a job's ports, the old tasks need its address. */
static bool job_needs_address(struct sched *s, const struct job *j)
{
    if (!j) return false;
    if (j->record && config_needs_address(s, record_job(s, j->record).task_config)) return true;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (config_needs_address(s, t->config->api)) return true;
    return false;
}

static bool task_needs_address(const struct sched *s, const struct task *t)
{
    return t && addresses_cover_instances(s) && task_has_ports(t->config->api);
}

static bool needs_address(struct sched *s, const struct addressed_job *job)
{
    const struct job *j = store_job(s->store, job->key);
    if (job->instance == WHOLE_JOB) return job_needs_address(s, j);
    return j && task_needs_address(s, store_job_instance(j, job->instance));
}

/* Finds the instances without an address, and the ports to which the last leader's agents may still lead. */
static void survey_tasks(struct sched *s, struct addressed_job *job)
{
    const struct job *j = store_job(s->store, job->key);
    job->is_surveyed = true;
    if (!j) return;

    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks += SURVEY_LOOKS)
        if (task_needs_address(s, t)) (void)queue_review(s, job->key, t->instance_id);
    for (const struct task *t = store_job_last_terminal(j); t; t = store_job_previous(j, t)) {
        freed_ports_add(s, t, s->addresses->feed.version);
        s->step.sla_looks += SURVEY_LOOKS;
    }
}

/* The search begins at a place that follows from the job's key (FNV-1a). So most jobs get their address back after an
 * earlier release has dropped the records, or after the restore of a backup that lacks them. */
static uint32_t find_free_address(struct sched *s, struct str name)
{
    struct addresses *all = s->addresses;
    uint32_t capacity = range_capacity(all->range), hash = 2166136261u, probes = 0;
    assert(all->n_taken < capacity);
    for (uint32_t i = 0; i < name.n; i++) hash = (uint32_t)((uint64_t)(hash ^ (uint8_t)name.p[i]) * 16777619u);

    uint32_t first = hash % capacity;
    while (*taken_flag(all, range_address(all->range, (first + probes) % capacity))) probes++;
    s->step.sla_looks += probes / PROBES_PER_LOOK;
    return range_address(all->range, (first + probes) % capacity);
}

/* Instances leave a quarter of the range to jobs. */
static bool has_room_for(const struct addresses *all, const struct addressed_job *job)
{
    uint32_t capacity = range_capacity(all->range);
    return all->n_taken < (job->instance == WHOLE_JOB ? capacity : capacity - capacity / 4);
}

static void give_address(struct sched *s, struct addressed_job *job)
{
    struct addresses *all = s->addresses;
    if (job->state == ADDRESS_IN_USE) return;
    if (!job->address && !has_room_for(all, job)) {
        if (job->state != ADDRESS_WAITING) set_state(all, job, ADDRESS_WAITING);
        remove_stored_address(s, job);
        return;
    }

    if (!job->address) take_address(all, job, find_free_address(s, name_of(job)));
    set_state(all, job, ADDRESS_IN_USE);
    store_address(s, job);
}

static void forget_job(struct sched *s, struct addressed_job *job)
{
    remove_stored_address(s, job);
    free_job(s->addresses, job);
}

static void review_job(struct sched *s, struct addressed_job *job)
{
    map_remove(&s->addresses->queue, &job->in_queue);
    job->is_queued = false;
    s->step.sla_looks += REVIEW_LOOKS;

    if (job->instance == WHOLE_JOB && !job->is_surveyed) survey_tasks(s, job);
    if (needs_address(s, job)) {
        give_address(s, job);
    } else if (!job->address) {
        forget_job(s, job);
    } else if (job->state == ADDRESS_IN_USE) {
        job->freed_ms = s->wall_ms;
        set_state(s->addresses, job, ADDRESS_FREED);
        store_address(s, job);
    }
}

/* Java Aurora would drop the records. */
static bool has_work(const struct sched *s)
{
    return s->addresses->queue.first && s->leading && !sched_group_is_mixed(s);
}

static void work(struct sched *s, struct sched_timer *t)
{
    while (has_work(s) && step_has_capacity(&s->step))
        review_job(s, container_of(s->addresses->queue.first, struct addressed_job, in_queue));
    if (has_work(s) && !sched_timer_is_set(t)) sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, work);
}

/* ---------------- upkeep ---------------- */

static struct addressed_job *oldest_in(const struct map *m)
{
    return m->first ? container_of(m->first, struct addressed_job, in_state) : NULL;
}

/* NULL: none waits. */
static struct addressed_job *next_waiting(const struct addresses *all)
{
    return oldest_in(all->waiting.first ? &all->waiting : &all->waiting_instances);
}

static void reuse_freed_addresses(struct sched *s)
{
    struct addresses *all = s->addresses;
    for (struct addressed_job *job; (job = oldest_in(&all->freed)) && step_has_capacity(&s->step);) {
        if (s->wall_ms - job->freed_ms < (next_waiting(all) ? KEPT_IF_FULL_MS : KEPT_MS)) return;
        s->step.sla_looks += REVIEW_LOOKS;
        forget_job(s, job);
        if (next_waiting(all)) give_address(s, next_waiting(all));
    }
}

/* Unset if every job with ports has an address. */
static struct str why_addresses_are_missing(struct sched *s)
{
    const struct addresses *all = s->addresses;
    if (sched_group_is_mixed(s)) return STR("Jobs get no addresses while a scheduler may run Java Aurora.");
    if (!next_waiting(all)) return (struct str){ 0 };
    return arena_strf(&s->step.scratch,
                      "The range of -job_addresses is full, so %s has no address, and tasks cannot call it by name. "
                      "Forget jobs that are no longer needed, or choose a larger range.",
                      name_of(next_waiting(all)).p);
}

static void upkeep(struct sched *s, struct sched_timer *t)
{
    if (!sched_group_is_mixed(s) && !s->addresses->queue.first) reuse_freed_addresses(s);
    addresses_follow_brake(s);
    problem_set(s, PROBLEM_ADDRESSES_MISSING, STR(""), s->wall_ms, why_addresses_are_missing(s));
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, UPKEEP_MS, upkeep);
}

/* ---------------- the feature ---------------- */

/* A new leader hears of every job here, as it checks their records. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!s->addresses) return;
    if (!find_job(s, key, WHOLE_JOB) && !job_needs_address(s, store_job(s->store, key))) return;
    struct addressed_job *job = queue_review(s, key, WHOLE_JOB);

    /* Its `allow` may have changed. */
    if (s->config.closed_environments) feed_note_change(&s->addresses->feed, &job->subject.entry);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!s->addresses || !config_needs_address(s, t->config->api)) return;
    struct addressed_job *job = queue_review(s, task_job(t), WHOLE_JOB);
    if (task_needs_address(s, t))
        feed_note_change(&s->addresses->feed, &queue_review(s, task_job(t), t->instance_id)->subject.entry);

    const uint32_t listed = ST(RUNNING) | ST(PARTITIONED);
    bool is_listed = task_was_in(c, listed) || status_in(t->status, listed);
    bool has_left = task_has_left(c, TASKS_SLAVE_ASSIGNED);
    if (has_left || (t->n_ports && (is_listed || host_is_loopback(t->slave_host))))
        feed_note_change(&s->addresses->feed, &job->subject.entry);
    if (has_left || (c->deleted && !job->is_surveyed)) freed_ports_add(s, t, s->addresses->feed.version);
    if (c->deleted && !sched_group_is_mixed(s)) freed_ports_outlast_task(s, t);
}

static void on_leading(struct sched *s)
{
    if (!s->addresses) return;
    load_addresses(s);
    freed_ports_load(s, ++s->addresses->feed.version);
    sched_timer_set(s, &s->addresses->upkeep, TIMER_NEEDS_NOTHING, UPKEEP_MS, upkeep);
    machines_start(s);
}

static void on_step_end(struct sched *s)
{
    struct addresses *all = s->addresses;
    if (!all) return;

    /* What a full step leaves belongs to the timer, since a read must not change the store. */
    if (!sched_timer_is_set(&all->work)) work(s, &all->work);
    all->is_ready |= s->leading && records_are_checked(s) && !all->queue.first;
    feed_wake_calls(s, &all->feed);
}

static void init(struct sched *s)
{
    struct address_range range = range_of(s->config.job_addresses);
    if (!range.size) return;
    s->addresses = xcalloc(1, sizeof(*s->addresses));
    s->addresses->range = range;
}

static void release(struct sched *s)
{
    struct addresses *all = s->addresses;
    if (!all) return;
    machines_release(s);
    for (struct map_link *l = all->feed.entries.first, *next; l; l = next) {
        next = l->next;
        free_job(all, (struct addressed_job *)l);
    }
    sched_timer_cancel(s, &all->work);
    sched_timer_cancel(s, &all->upkeep);
    free(all);
    s->addresses = NULL;
}

const struct sched_feature addresses_feature = {
    .init = init,
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
    .hears_rewrites = true,
    .on_job_changed = on_job_changed,
    .accepts_config = wall_accepts_config,
    .on_step_end = on_step_end,
    .job_fact = wall_last_refusal,
};
