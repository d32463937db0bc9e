/* Reservations and persistent volumes. As in Mesos, operations have no result. Each call is judged by what exists on
 * the agents:
 *
 *   data     a task with `data` is launched on its instance's data or a whole copy, and no other task on any volume
 *   size     that volume has at least `data.size`, unless the master has dropped operations
 *   once     no two processes write a volume, not even while the agent destroys one
 *   single   only a transfer creates a volume for an instance that has one
 *   kept     only volumes that a user has deleted are destroyed, and copies that no instance has used */
#include "core/launch/output_status.h"
#include "core/placement/offers/resources.h"
#include "test/sim/lib/model_impl.h"

#include <assert.h>

enum { SURVEY_MS = 5000 };

struct model_reservation *model_volume(struct model *m, struct str instance)
{
    EACH_RESERVATION(m, r)
    {
        bool is_current = r->state == DISK_IS_VOLUME && r->content == CONTENT_CURRENT && !r->is_deleted;
        if (is_current && str_eq(r->instance, instance)) return r;
    }
    return NULL;
}

struct model_reservation *model_offered_entry(struct model *m, struct str offer_id, uint32_t index)
{
    assert(index >= FIRST_RESERVATION_ENTRY);
    struct model_reservation *r = &m->reservations[index - FIRST_RESERVATION_ENTRY];
    assert(r->offer_id.p && str_eq(r->offer_id, offer_id));
    return r;
}

/* ---------------- operations ---------------- */

/* NULL: the master has dropped RESERVE or CREATE. */
static struct model_reservation *create_volume(struct model *m, int agent, const struct offer_volume *v)
{
    assert(v->index == DISK_ENTRY && m->n_reservations < MODEL_RESERVATIONS);
    if (model_happens(m, m->drop_percent)) return NULL;
    bool is_duplicate = false;
    EACH_RESERVATION(m, other)
    {
        is_duplicate |= other->state == DISK_IS_VOLUME && other->agent == agent && str_eq(other->id, v->id);
    }

    struct model_reservation *r = &m->reservations[m->n_reservations++];
    *r = (struct model_reservation){ .state = DISK_RESERVED,
                                     .content = v->is_copy ? CONTENT_PARTIAL : CONTENT_CURRENT,
                                     .id = arena_str(&m->arena, v->id),
                                     .instance = arena_str(&m->arena, v->instance),
                                     .agent = agent,
                                     .size_mb = (int)(v->size / MILLI),
                                     .is_copy = v->is_copy };
    if (is_duplicate || model_happens(m, m->drop_percent)) return NULL;

    model_require(m, r->is_copy || !model_volume(m, r->instance), "single: a second volume for %s", r->instance.p);
    r->state = DISK_IS_VOLUME;
    model_trace(m, "create %s for %s on a%d", r->id.p, r->instance.p, agent);
    return r;
}

/* RESERVE may succeed without GROW_VOLUME. */
static void grow_volume(struct model *m, struct model_reservation *r, int mb)
{
    assert(r->state == DISK_IS_VOLUME && m->n_reservations < MODEL_RESERVATIONS);
    if (model_happens(m, m->drop_percent)) return;
    if (!model_happens(m, m->drop_percent)) {
        r->size_mb += mb;
        return;
    }
    m->reservations[m->n_reservations++] = (struct model_reservation){
        .state = DISK_RESERVED, .id = r->id, .instance = r->instance, .agent = r->agent, .size_mb = mb
    };
}

static void give_back(struct model *m, struct model_reservation *r, bool destroys)
{
    bool is_worthless = r->is_deleted || (r->is_copy && !r->was_used && r->content != CONTENT_CURRENT);
    model_require(m, !destroys || is_worthless, "kept: the volume of %s is destroyed", r->instance.p);
    if (destroys && !model_happens(m, m->drop_percent)) r->state = DISK_RESERVED;
    if (r->state == DISK_RESERVED && !model_happens(m, m->drop_percent)) r->state = DISK_UNRESERVED;
}

void model_operate(struct model *m, int agent, struct str offer_id, const struct volume_operation *op)
{
    /* The model runs no script, so a search for files gets no answer. */
    if (op->check.task_id.p) return;

    if (op->creates || op->transfer) {
        struct model_reservation *created = op->creates ? create_volume(m, agent, &op->volume) : NULL;
        if (op->transfer) model_launch_side(m, agent, op->transfer, created);
        return;
    }

    struct model_reservation *r = model_offered_entry(m, offer_id, op->volume.index);
    if (op->growth)
        grow_volume(m, r, (int)(op->growth / MILLI));
    else
        give_back(m, r, op->volume.is_created);
}

/* ---------------- use ---------------- */

bool model_is_written(struct model *m, const struct model_reservation *r, const struct model_process *except)
{
    EACH_PROCESS(m, p)
    {
        if (p != except && p->volume == r && (p->is_alive || p->destroyed_ms > m->rig.now_ms)) return true;
    }
    return false;
}

void model_make_current(struct model *m, struct model_reservation *used)
{
    EACH_RESERVATION(m, r)
    {
        bool was_equal = r->content == CONTENT_CURRENT || r->content == CONTENT_COPY;
        if (was_equal && r->state == DISK_IS_VOLUME && str_eq(r->instance, used->instance)) r->content = CONTENT_STALE;
    }
    used->content = CONTENT_CURRENT;
}

void model_mount(struct model *m, struct model_process *p, int wanted_mb)
{
    struct model_reservation *r = p->volume;
    model_require(m, (wanted_mb > 0) == (r != NULL), "data: %s is launched on the wrong volume, or on none", p->name.p);
    if (!r) return;

    bool is_own = r->state == DISK_IS_VOLUME && !r->is_deleted && str_eq(r->instance, p->name);
    model_require(m, is_own && r->content != CONTENT_PARTIAL && r->content != CONTENT_STALE,
                  "data: %s is launched on a volume without its data", p->name.p);
    model_require(m, m->may_refuse_growth || r->size_mb >= wanted_mb,
                  "size: %s is launched on a volume that is too small", p->name.p);
    model_require(m, !model_is_written(m, r, p), "once: %s runs twice", p->name.p);

    bool is_forgotten = !r->was_used && !r->is_copy && model_happens(m, m->forget_percent);
    model_make_current(m, r);
    r->was_used = true;
    if (!is_forgotten) return;
    r->state = DISK_UNRESERVED;
    model_exit(m, p, RIG_LOST);
}

void model_survey_volumes(struct model *m)
{
    if (m->rig.now_ms < m->next_survey_ms) return;
    m->next_survey_ms = m->rig.now_ms + SURVEY_MS;

    struct buf lines = { 0 };
    EACH_RESERVATION(m, r)
    {
        if (!r->used_mb || r->state != DISK_IS_VOLUME || m->agents[r->agent].is_cut_off) continue;
        volume_line_write(&lines, (struct volume_line){ .id = r->id, .used_bytes = (int64_t)r->used_mb << 20 });
        r->reported_mb = r->used_mb;
    }
    if (lines.len)
        rig_step(&m->rig, &(struct sched_event){ .type = EV_VOLUME_USE, .volume_use = str_c(buf_cstr(&lines)) });
    buf_release(&lines);
}
