#include "core/placement/volumes/transfer_tasks.h"

#include "core/placement/agents/agent_roster.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/fit/bookings.h"
#include "core/placement/placement_impl.h"
#include "core/store/config_ports.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"
#include "core/volumes/layout.h"
#include "core/volumes/volume_check.h"

#include <assert.h>

/* What a task of a transfer takes if the offer has it, and the memory without which it is not launched. */
enum { TASK_CPUS = MILLI / 4, TASK_RAM = 256 * MILLI, LEAST_RAM = 32 * MILLI };
/* For one search, in units of filter_cost(). */
enum { SEARCH_COST = 2000 };

static milli spare_for_task(const struct sched *s, struct held_offer *o, const struct api_persistent_volume *v,
                            enum resource_kind kind, bool revocable)
{
    return holds_leave_to_transfer(s, offer_agent(s, o), v, kind, bag_available(&o->bag, kind, revocable, &s->config));
}

/* It needs no free CPU: an agent gives each executor a small share, and a full agent must have backups too. */
static bool has_room_for_task(const struct sched *s, struct held_offer *o, const struct api_persistent_volume *v,
                              bool revocable)
{
    return o && o->is_held && spare_for_task(s, o, v, RES_RAM_MB, revocable) >= LEAST_RAM;
}

/* ---------------- choosing an agent ---------------- */

struct copy_search {
    const struct copy_target *target;
    struct fit_question question; /* only with a config */
    struct request request;
    struct aggregate siblings;
};

/* A volume counts for the job's constraints even while its instance does not run, and while it is being filled. */
static bool pins_sibling(const struct sched *s, const struct api_persistent_volume *v,
                         const struct api_persistent_volume *own)
{
    if (v->lost || v->instance == own->instance || !job_key_eq(v->job, own->job)) return false;
    const struct listed_transfer *t = transfer_of_instance(s, v->job, v->instance);
    return (t && str_eq(t->api.target_id, v->id)) || store_instance_volume(s->store, v->job, v->instance) == v;
}

static void count_siblings(const struct sched *s, const struct api_persistent_volume *own,
                           const struct api_task_config *config, struct aggregate *siblings)
{
    if (!config_has_limit_constraint(config)) return;
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, own->job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        const struct api_host_attributes *host = store_host(s->store, v->host);
        if (host && pins_sibling(s, v, own)) aggregate_add(siblings, host, 1);
    }
}

static void begin_search(struct sched *s, const struct copy_target *target, struct copy_search *search)
{
    *search = (struct copy_search){ .target = target };
    if (!target->config) return;

    request_init(&search->request, target->config->api, &s->config);
    search->request.total[RES_DISK_MB] += target->volume.size_mb * MILLI;
    struct fit_question *q = &search->question;
    *q = fit_question_for(s, target->config, target->volume.instance);
    q->horizon = FIT_OFFERED;
    q->force = TAKES_VACATED;
    q->may_preempt = false;
    q->request = &search->request;
    q->new_volume = target->volume.size_mb * MILLI;
    q->siblings = &search->siblings;
    count_siblings(s, &target->volume, target->config->api, &search->siblings);
}

static bool instance_runs_on(const struct sched *s, const struct copy_target *target, const struct held_offer *o)
{
    const struct task *t = store_instance(s->store, target->volume.job, target->volume.instance);
    return t && str_eq(t->slave_id, o->offer.agent_id);
}

static bool unsuited(struct buf *why, const char *obstacle)
{
    buf_adds(why, obstacle);
    return false;
}

/* Whether the agent gets data that no user has sent to it. */
static bool is_fit_for_data(const struct sched *s, const struct held_offer *o)
{
    if (o->rank == OFFER_PLAIN) return true;

    /* Jobs that crash without their database cause a doubt, which must not keep that database from returning. */
    return o->rank == OFFER_POSTPONED && !offer_is_leaving(o) && no_agent_is_trusted(s);
}

static bool agent_suits(struct sched *s, const struct copy_search *search, struct held_offer *o, struct buf *why)
{
    const struct copy_target *target = search->target;
    buf_reset(why);
    buf_addf(why, "%.*s: ", STR_ARG(o->offer.hostname));
    if (!has_room_for_task(s, o, &target->volume, search->request.revocable)) return unsuited(why, "no memory is free");
    if (!disk_for_volume(&o->bag, target->volume.size_mb * MILLI)) return unsuited(why, "Insufficient: disk");

    if (!target->config) {
        bool is_open = filter_host(offer_host(s, o), &(struct api_task_config){ .job = target->volume.job });
        return (is_open && is_fit_for_data(s, o)) || unsuited(why, "it is dedicated, suspect or in maintenance");
    }

    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_HOST, o->offer.hostname);
    for (; v && config_fixed_ports(target->config); v = store_next_volume(s->store, VOLUMES_OF_HOST, v))
        if (str_eq(v->agent_id, o->offer.agent_id) && pins_sibling(s, v, &target->volume))
            return unsuited(why, "another instance needs the job's ports there");

    /* No offer has the ports of the instance's present task. */
    struct fit_question q = search->question;
    if (instance_runs_on(s, target, o)) q.horizon = FIT_DUE;

    struct fit_answer answer;
    bool fits = fit_on_agent(s, &q, offer_agent(s, o), &answer) == FIT_YES;

    /* Pending tasks may have booked a part of the offer. */
    q.horizon = FIT_DUE;
    if (fits && (!o->bookings || fit_on_agent(s, &q, offer_agent(s, o), &answer) == FIT_YES)) return true;
    fit_write_obstacle(s, &answer, why);
    if (target->host.p && !filter_host(offer_host(s, o), target->config->api))
        buf_adds(why, "; deploy a \"where\" that allows this host, and move while the update waits");
    return false;
}

static struct held_offer *search_agents(struct sched *s, const struct copy_search *search, struct buf *why)
{
    const struct copy_target *target = search->target;
    const struct api_persistent_volume *present =
        store_instance_volume(s->store, target->volume.job, target->volume.instance);
    if (present && present->lost) present = NULL;
    struct held_offer *own = present ? data_agent(s, present) : NULL;
    if (present && !target->leaves_agent) {
        if (target->awaits_own_offer && !(own && own->is_held)) return NULL;
        if (own && agent_suits(s, search, own, why)) return own;
    }

    /* A search of a large cluster is incomplete, so each begins elsewhere. */
    const struct offers *all = &s->placement->offers;
    uint32_t n = offers_end(all), first = n ? (uint32_t)rng_below(&s->rng, n) : 0;
    for (uint32_t i = 0, cost = 0; i < n && cost < SEARCH_COST; i++) {
        struct held_offer *o = offers_at(all, (first + i) % n);
        if (!o || o == own) continue;
        if (target->host.p ? !str_eq(target->host, o->offer.hostname) : !is_fit_for_data(s, o)) continue;

        if (agent_suits(s, search, o, why)) return o;
        cost += 1 + (target->config ? filter_cost(target->config->api) : 0);
    }
    return NULL;
}

const struct offer *copy_find_agent(struct sched *s, const struct copy_target *target, struct buf *why)
{
    struct copy_search search;
    begin_search(s, target, &search);
    buf_adds(why, "the candidates are down, full or in maintenance, or there are none");
    const struct held_offer *o = search_agents(s, &search, why);
    aggregate_release(&search.siblings);
    return o ? &o->offer : NULL;
}

bool spare_has_room(struct sched *s, const struct api_persistent_volume *v, const struct task *t, struct buf *why)
{
    struct copy_target target = { .volume = { .job = v->job, .instance = v->instance }, .config = t->config };
    struct copy_search search;
    begin_search(s, &target, &search);
    search.question.horizon = FIT_SETTLED;

    /* The spare grows before the launch. */
    search.request.total[RES_DISK_MB] += volume_shortfall_mb(v, t->config->api) * MILLI;

    struct fit_answer answer;
    struct fit_agent agent = fit_agent_of(s, store_host(s->store, v->host), v->agent_id);
    bool fits = fit_on_agent(s, &search.question, agent, &answer) == FIT_YES;
    if (!fits) fit_write_obstacle(s, &answer, why);
    aggregate_release(&search.siblings);
    return fits;
}

const char *copy_host_obstacle(struct sched *s, const struct api_persistent_volume *v,
                               const struct api_task_config *config)
{
    struct filter_agent agent = { store_host(s->store, v->host), roster_unavailable_from(s, v->host) };
    if (agent.host && !host_is_in_service(agent.host)) return "it is drained";
    if (!config) return NULL;

    struct aggregate siblings = { 0 };
    struct vetoes vetoes;
    count_siblings(s, v, config, &siblings);
    bool admits = filter_agent(&agent, config, &siblings, &s->config, s->wall_ms, &vetoes);
    aggregate_release(&siblings);
    if (admits) return NULL;

    struct buf why = { 0 };
    veto_text(&vetoes.v[0], &why);
    return buf_take(&why, &s->step.scratch).p;
}

bool copy_agent_is_offered(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct held_offer *o = data_agent(s, v);
    return o && o->is_held;
}

/* ---------------- launching ---------------- */

static void raise_to(struct request *r, enum resource_kind kind, milli wanted, milli available)
{
    if (wanted > available) wanted = available;
    if (r->task[kind] < wanted) r->task[kind] = wanted;
}

static void record_task(struct sched *s, struct operation *owner, struct str id, const struct offer *o,
                        const struct request *r)
{
    struct api_operation_task stored = { .id = id, .agent_id = o->agent_id, .host = o->hostname };
    THRIFT_SET(&stored, milli_cpus, r->task[RES_CPUS]);
    THRIFT_SET(&stored, ram_mb, r->task[RES_RAM_MB] / MILLI);
    THRIFT_SET(&stored, disk_mb, r->task[RES_DISK_MB] / MILLI);
    operation_add_task(s, owner, &stored);
}

/* The task also takes the resources and the fixed ports of `kept`, unless that is NULL. */
static void launch(struct sched *s, struct operation *owner, struct held_offer *o, struct volume_operation *op,
                   struct transfer_task task, const struct api_persistent_volume *v, const struct config *kept)
{
    struct arena *a = &s->step.update->arena;
    struct request of_instance = { 0 };
    if (kept) request_init(&of_instance, kept->api, &s->config);
    uint32_t n_ports = kept ? config_fixed_ports(kept) : 0, *ports = ARENA_ARRAY(a, uint32_t, n_ports);
    for (uint32_t i = 0; i < n_ports; i++) ports[i] = kept->ports->fixed[i].number;

    struct request r = { .revocable = of_instance.revocable };
    for (enum resource_kind kind = 0; kind < RES_KINDS; kind++)
        if (kind != RES_PORTS)
            raise_to(&r, kind, of_instance.total[kind], bag_available(&o->bag, kind, r.revocable, &s->config));
    raise_to(&r, RES_CPUS, TASK_CPUS, spare_for_task(s, o, v, RES_CPUS, r.revocable));
    bool is_rehearsal = owner->record.transfer && owner->record.transfer->rehearsal; /* it leaves room for backups */
    raise_to(&r, RES_RAM_MB, is_rehearsal ? LEAST_RAM : TASK_RAM, spare_for_task(s, o, v, RES_RAM_MB, r.revocable));

    struct carves taken, of_executor;
    bag_take(&o->bag, &r, ports, n_ports, &s->config, a, &taken, &of_executor);
    task.resources = taken.v;
    task.n_resources = taken.n;
    task.transfer_id = arena_str(a, task.transfer_id);
    task.volume_id = arena_str(a, task.volume_id);
    task.directory = arena_str(a, task.directory);
    const struct api_persistent_volume *stored = store_volume(s->store, task.volume_id);
    if (stored) task.layout = layout_text(layout_of_volume(stored), a);
    task.backup.excluded = arena_str(a, task.backup.excluded);
    task.dump.task_id = arena_str(a, task.dump.task_id);
    task.dump.script = arena_str(a, task.dump.script);
    task.dump.cover_script = arena_str(a, task.dump.cover_script);
    task.dump.new_image = arena_str(a, task.dump.new_image);
    task.dump.login_script = arena_str(a, task.dump.login_script);
    task.dump.new_script = arena_str(a, task.dump.new_script);
    op->transfer = ARENA_COPY(a, &task);

    record_task(s, owner, transfer_task_id(task.transfer_id, task.side, a), &o->offer, &r);
    offer_accept(s, o, op, 1);
}

static struct volume_operation *begin_creation(struct sched *s, const struct copy_target *target, struct held_offer *o)
{
    assert(o);
    if (!store_volume(s->store, target->volume.id))
        volume_begin_copy(s, target->volume, target->config, &o->offer, target->is_for_dump);
    struct volume_operation *creation = data_take_disk(s, &target->volume, o);
    creation->volume.is_copy = true;
    return creation;
}

void copy_launch_receiver(struct sched *s, struct operation *op, const struct copy_target *target,
                          const struct offer *offer, struct transfer_task task)
{
    const struct api_persistent_volume *v = &target->volume;
    struct held_offer *o = offer_of_agent(s, offer->agent_id);
    struct volume_operation *creation = begin_creation(s, target, o);

    /* The receiver keeps room for the instance, unless that has its room there and may need it during the copy. */
    const struct hold *h = hold_of(s, v->job, v->instance);
    bool has_room = instance_runs_on(s, target, o) || (h && str_eq(h->agent_id, o->offer.agent_id));
    launch(s, op, o, creation, task, v, has_room ? NULL : target->config);
}

const char *copy_launch_beside(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                               struct transfer_task task)
{
    struct held_offer *o = data_agent(s, v);
    if (!has_room_for_task(s, o, v, false)) return "the agent of the volume " COPY_LACKS_ROOM;

    /* Only an offer proves that no task writes the volume, not even an unknown one. */
    if (!task.is_live && (!volume_in_offer(v, &o->offer) || volume_busy_ms(s, v)))
        return "the volume's last task has not released it yet";

    launch(s, op, o, ARENA_NEW(&s->step.update->arena, struct volume_operation), task, v, NULL);
    return NULL;
}

void copy_create_volume(struct sched *s, const struct copy_target *target, const struct offer *offer)
{
    struct held_offer *o = offer_of_agent(s, offer->agent_id);
    struct volume_operation *creation = begin_creation(s, target, o);
    creation->opens = target->volume.for_docker;
    offer_accept(s, o, creation, 1);
}

bool copy_repeat_creation(struct sched *s, const struct copy_target *target)
{
    struct held_offer *o = data_agent(s, store_volume(s->store, target->volume.id));
    if (!o || !o->is_held || !disk_for_volume(&o->bag, target->volume.size_mb * MILLI)) return false;
    copy_create_volume(s, target, &o->offer);
    return true;
}

void copy_launch_script(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                        struct str task_id, struct str script)
{
    struct arena *a = &s->step.update->arena;
    struct held_offer *o = data_agent(s, v);
    assert(o && o->is_held);

    struct volume_operation *launch = ARENA_NEW(a, struct volume_operation);
    launch->volume.index = volume_in_offer(v, &o->offer)->index;
    launch->check.task_id = arena_str(a, task_id);
    launch->check.script = arena_str(a, script);
    record_task(s, op, task_id, &o->offer, &(struct request){ 0 });
    offer_accept(s, o, launch, 1);
}

const char *copy_prepare_volume(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    struct str obstacle = volume_check_obstacle(s, v, config);
    if (obstacle.p) return obstacle.p;

    struct held_offer *o = data_agent(s, v);
    const struct offer_volume *offered = o && o->is_held ? volume_in_offer(v, &o->offer) : NULL;
    if (!offered) return "the agent is still preparing the new volume";
    if (volume_busy_ms(s, v)) return "the new volume waits for -volume_reuse_delay";
    if (volume_is_checked(s, v, config)) return NULL;

    offer_accept(s, o, volume_check_begin(s, offered, config), 1);
    return "the new volume's directories are being created";
}

static bool has_room_for_loader(const struct sched *s, struct held_offer *o, const struct api_persistent_volume *v,
                                const struct request *r)
{
    if (!bag_covers(&o->bag, r, &s->config)) return false;
    return spare_for_task(s, o, v, RES_CPUS, r->revocable) >= r->total[RES_CPUS] &&
           spare_for_task(s, o, v, RES_RAM_MB, r->revocable) >= r->total[RES_RAM_MB];
}

bool copy_loader_fits(struct sched *s, const struct api_persistent_volume *v, const struct api_task_config *loader)
{
    struct request r = request_of(loader, &s->config);
    r.total[RES_PORTS] = 0;
    r.total[RES_RAM_MB] += LEAST_RAM;
    struct held_offer *o = data_agent(s, v);
    return o && o->is_held && has_room_for_loader(s, o, v, &r);
}

const char *copy_launch_loader(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                               const struct task *loader, struct launch_image image, struct secret_list secrets)
{
    const char *obstacle = copy_prepare_volume(s, v, loader->config);
    if (obstacle) return obstacle;

    /* The loader's ports are in a network of its own. */
    struct request r = request_of(loader->config->api, &s->config);
    r.task[RES_PORTS] = r.total[RES_PORTS] = 0;
    struct held_offer *o = data_agent(s, v);
    if (!has_room_for_loader(s, o, v, &r)) return "the new volume's agent has no room for the job";

    const struct offer_volume *offered = volume_in_offer(v, &o->offer);
    struct carve *whole = ARENA_NEW(&o->arena, struct carve);
    *whole = (struct carve){ .index = offered->index, .kind = RES_DISK_MB, .amount = offered->size };
    const struct launch_plan *plan = volume_plan_for(v, loader->config, &o->arena);
    volume_on_launch(s, v, loader->config);

    struct carves taken = { 0 }, of_executor = { 0 };
    bag_take(&o->bag, &r, NULL, 0, &s->config, &o->arena, &taken, &of_executor);
    record_task(s, op, loader->id, &o->offer, &r);
    offer_use(s, o,
              &(struct launch_task){ .task = loader,
                                     .tier = r.tier,
                                     .volume = whole,
                                     .plan = plan,
                                     .image = { arena_str(&o->arena, image.reference), arena_str(&o->arena, image.id) },
                                     .secrets = secret_list_copy(secrets, &o->arena),
                                     .task_resources = taken.v,
                                     .n_task_resources = taken.n });
    offer_launch(s, o);
    return NULL;
}

/* No hold belongs to this, so the task takes only what all of them leave. */
static struct api_persistent_volume directory_as_volume(const struct operation *op)
{
    return (struct api_persistent_volume){ .job = op->record.transfer->job, .instance = SHARED_DIRECTORY };
}

bool copy_fits_offer(const struct sched *s, const struct operation *op, struct held_offer *o)
{
    struct api_persistent_volume v = directory_as_volume(op);
    return has_room_for_task(s, o, &v, false);
}

void copy_launch_on(struct sched *s, struct operation *op, struct held_offer *o, struct transfer_task task)
{
    struct api_persistent_volume v = directory_as_volume(op);
    launch(s, op, o, ARENA_NEW(&s->step.update->arena, struct volume_operation), task, &v, NULL);
}

void copy_on_task_gone(struct sched *s, struct str host)
{
    holds_wake(s, host, HOST_FREED);
}

void placement_follow_volume(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct task *t = store_instance(s->store, job, instance);
    if (!t) return;
    hold_review(s, job, instance);

    struct pending_task *waiting = pending_find(s, t->id);
    if (waiting && waiting->booking) booking_cancel(s, waiting->booking);
    if (waiting) pending_wake_group(s, waiting->group);
}
