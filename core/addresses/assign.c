/* Which job has which address. The leader reviews a job whenever it changes, and stores the result. */
#include "core/addresses/addresses_impl.h"

#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

#include <assert.h>

enum {
    UPKEEP_MS = 1000,
    KEPT_MS = 7 * 24 * 3600 * 1000, /* for how long a freed address is kept for its job */
    KEPT_IF_FULL_MS = 3600 * 1000,  /* the same while other jobs wait for one */
    REVIEW_LOOKS = 50,
    PROBES_PER_LOOK = 16, /* for step.sla_looks */
};

uint32_t job_address(const struct sched *s, const struct job *j)
{
    if (!s->addresses) return 0;
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_JOB_ADDRESS, j->text);
    if (!r || !r->job_address || r->job_address->freed_ms) return 0;
    uint32_t address = address_parse(r->job_address->address);
    return range_has(s->addresses->range, address) ? address : 0;
}

/* ---------------- the leader's jobs ---------------- */

static struct addressed_job *find_job(const struct sched *s, const struct api_job_key *key)
{
    struct arena a = { 0 };
    const struct job *j = store_job(s->store, key);
    struct map_link *l = map_find(&s->addresses->feed, j ? j->text : job_key_text(key, &a));
    arena_release(&a);
    return (struct addressed_job *)l;
}

static struct str name_of(const struct addressed_job *job)
{
    return job->subject.in_feed.key;
}

static struct addressed_job *add_job(struct addresses *all, const struct api_job_key *key)
{
    struct addressed_job *job = xcalloc(1, sizeof(*job));
    job->key = thrift_clone(&api_job_key_desc, key, &job->arena);
    feed_add(all, &job->subject, ADDRESSED_JOB, job_key_text(key, &job->arena));
    return job;
}

static void queue_review(struct addresses *all, struct addressed_job *job)
{
    if (!job->is_queued) map_add(&all->queue, &job->in_queue, name_of(job));
    job->is_queued = true;
}

static void set_state(struct addresses *all, struct addressed_job *job, enum address_state state)
{
    if (job->state == ADDRESS_WAITING) map_remove(&all->waiting, &job->in_state);
    if (job->state == ADDRESS_FREED) map_remove(&all->freed, &job->in_state);
    job->state = state;
    if (state == ADDRESS_WAITING) map_add(&all->waiting, &job->in_state, name_of(job));
    if (state == ADDRESS_FREED) map_add(&all->freed, &job->in_state, name_of(job));
    feed_note_change(all, &job->subject);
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
    if (job->state == ADDRESS_WAITING) map_remove(&all->waiting, &job->in_state);
    if (job->state == ADDRESS_FREED) map_remove(&all->freed, &job->in_state);
    if (job->is_queued) map_remove(&all->queue, &job->in_queue);
    feed_remove(all, &job->subject);
    arena_release(&job->arena);
    free(job);
}

/* ---------------- stored addresses ---------------- */

static void store_address(struct sched *s, const struct addressed_job *job)
{
    struct api_stored_address stored = { .job = job->key, .address = address_text(job->address, &s->step.scratch) };
    if (job->state == ADDRESS_FREED) THRIFT_SET(&stored, freed_ms, job->freed_ms);
    struct api_feature_record record = { .key = name_of(job), .job_address = &stored };
    THRIFT_SET(&record, kind, API_RECORD_KIND_JOB_ADDRESS);
    step_save_record(&s->step, &record);
}

static void remove_stored_address(struct sched *s, const struct addressed_job *job)
{
    if (store_record(s->store, API_RECORD_KIND_JOB_ADDRESS, name_of(job)))
        step_remove_record(&s->step, API_RECORD_KIND_JOB_ADDRESS, name_of(job));
}

static void load_address(struct sched *s, const struct api_feature_record *r)
{
    struct addresses *all = s->addresses;
    const struct api_stored_address *stored = r->job_address;
    if (!stored || !job_key_valid(stored->job) || !str_eq(job_key_text(stored->job, &s->step.scratch), r->key)) return;
    struct addressed_job *job = find_job(s, stored->job);
    if (!job) job = add_job(all, stored->job);
    queue_review(all, job);

    /* The review replaces an address of an earlier range, and one that an edited backup has twice. */
    uint32_t address = address_parse(stored->address);
    if (!range_has(all->range, address) || *taken_flag(all, address)) return;
    take_address(all, job, address);
    job->freed_ms = stored->freed_ms;
    set_state(all, job, stored->freed_ms ? ADDRESS_FREED : ADDRESS_IN_USE);
}

/* ---------------- reviews ---------------- */

static bool config_has_ports(const struct api_task_config *task)
{
    for (uint32_t i = 0; task && i < task->n_resources; i++)
        if (task->resources[i].named_port.p) return true;
    return false;
}

/* `j` may be NULL. While an update removes a job's ports, the old tasks need its address. */
static bool needs_address(struct sched *s, const struct job *j)
{
    if (!j) return false;
    if (j->record && config_has_ports(record_job(s, j->record).task_config)) return true;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (t->n_ports) return true;
    return false;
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

static void give_address(struct sched *s, struct addressed_job *job)
{
    struct addresses *all = s->addresses;
    if (job->state == ADDRESS_IN_USE) return;
    if (!job->address && all->n_taken == range_capacity(all->range)) {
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

    if (needs_address(s, store_job(s->store, job->key))) {
        give_address(s, job);
    } else if (!job->address) {
        forget_job(s, job);
    } else if (job->state == ADDRESS_IN_USE) {
        job->freed_ms = s->wall_ms;
        set_state(s->addresses, job, ADDRESS_FREED);
        store_address(s, job);
    }
}

/* An older leader would drop the records, and its DNS would give the agents' addresses. */
static bool has_work(const struct sched *s)
{
    return s->addresses->queue.first && s->leading && sched_group_supports(s, GROUP_FEATURES_0_8);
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

static void reuse_freed_addresses(struct sched *s)
{
    const struct map *waiting = &s->addresses->waiting;
    for (struct addressed_job *job; (job = oldest_in(&s->addresses->freed)) && step_has_capacity(&s->step);) {
        if (s->wall_ms - job->freed_ms < (waiting->first ? KEPT_IF_FULL_MS : KEPT_MS)) return;
        s->step.sla_looks += REVIEW_LOOKS;
        forget_job(s, job);
        if (waiting->first) give_address(s, oldest_in(waiting));
    }
}

/* Unset if every job with ports has an address. */
static struct str why_addresses_are_missing(struct sched *s)
{
    const struct addresses *all = s->addresses;
    if (!sched_group_supports(s, GROUP_FEATURES_0_8))
        return STR("Jobs get no addresses until all schedulers of the group run release 0.8 or later.");
    if (!all->waiting.first) return (struct str){ 0 };
    return arena_strf(&s->step.scratch,
                      "The range of -job_addresses is full, so %s has no address, and tasks cannot call it by name. "
                      "Forget jobs that are no longer needed, or choose a larger range.",
                      name_of(oldest_in(&all->waiting)).p);
}

static void upkeep(struct sched *s, struct sched_timer *t)
{
    if (sched_group_supports(s, GROUP_FEATURES_0_8) && !s->addresses->queue.first) reuse_freed_addresses(s);
    feed_follow_brake(s);
    problem_set(s, PROBLEM_ADDRESSES_MISSING, STR(""), s->wall_ms, why_addresses_are_missing(s));
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, UPKEEP_MS, upkeep);
}

/* ---------------- the feature ---------------- */

/* A new leader hears of every job here, as it checks their records. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!s->addresses) return;
    struct addressed_job *job = find_job(s, key);
    if (!job && needs_address(s, store_job(s->store, key))) job = add_job(s->addresses, key);
    if (job) queue_review(s->addresses, job);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!s->addresses || !c->task->n_ports) return;
    struct addressed_job *job = find_job(s, task_job(c->task));
    if (!job) job = add_job(s->addresses, task_job(c->task));
    queue_review(s->addresses, job);

    const uint32_t listed = ST(RUNNING) | ST(PARTITIONED);
    bool was_listed = c->from >= 0 && status_in((enum api_schedule_status)c->from, listed);
    bool is_listed = was_listed || status_in(c->task->status, listed);
    if (is_listed || host_is_loopback(c->task->slave_host)) feed_note_change(s->addresses, &job->subject);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (!s->addresses || ev->type != EV_LEADING) return;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, API_RECORD_KIND_JOB_ADDRESS, r));)
        load_address(s, r);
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
    feed_wake_calls(s);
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
    for (struct map_link *l = all->feed.first, *next; l; l = next) {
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
    .on_event = on_event,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
    .on_step_end = on_step_end,
};
