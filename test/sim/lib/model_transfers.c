/* The two sides of a transfer: tasks on agents, or the user's client. Each makes a request to the leader's relay once a
 * second, which becomes an EV_TRANSFER. A task talks to the leader directly, so it goes on while its agent's process is
 * down. It exits when the leader no longer has its transfer in progress. */
#include "core/operation/operation.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/thrift/job_key.h"
#include "test/sim/lib/model_impl.h"

#include <assert.h>

enum { REQUEST_MS = 1000, MB_PER_REQUEST = 10, SUM = 1234 };

/* Asks only the scheduler, because most simulations are linked without the platform. */
static const struct api_volume_transfer *stored_transfer(struct model *m, struct str id)
{
    const struct operation *op = operation_find(m->rig.s, id);
    return op ? op->record.transfer : NULL;
}

struct model_transfer *model_transfer(struct model *m, struct str id)
{
    for (struct model_transfer *t = m->transfers; t < m->transfers + m->n_transfers; t++)
        if (str_eq(t->id, id)) return t;

    const struct api_volume_transfer *api = stored_transfer(m, id);
    assert(api && m->n_transfers < MODEL_TRANSFERS);
    struct model_transfer *t = &m->transfers[m->n_transfers++];
    *t = (struct model_transfer){
        .id = arena_str(&m->arena, id),
        .instance = arena_strf(&m->arena, "%s/%d", job_key_text(api->job, &m->arena).p, api->instance),
        .kind = api->kind,
        .is_dump = api->dump,
        .is_rehearsal = api->rehearsal,
        .size_mb = model_draw(m, 1, 100),
        .began_ms = m->rig.now_ms,
        .ended_ms = NOT_YET,
    };
    EACH_RESERVATION(m, r)
    {
        if (api->source_id.p && r->state == DISK_IS_VOLUME && str_eq(r->id, api->source_id)) t->source = r;
    }
    if (t->source && t->source->used_mb) t->size_mb = t->source->used_mb;
    return t;
}

void model_launch_side(struct model *m, int agent, const struct transfer_task *task, struct model_reservation *created)
{
    struct model_transfer *t = model_transfer(m, task->transfer_id);
    struct model_process *p =
        model_add_process(m, agent, transfer_task_id(t->id, task->side, &m->arena), task->resources, task->n_resources);
    p->name = str_c(task->side == SIDE_SENDER ? "sender" : "receiver");
    p->transfer = t;
    t->tasks[task->side] = p;
    model_trace(m, "launch the %s of %s on a%d", p->name.p, t->instance.p, agent);

    /* The receiver of a dump only feeds the loader, which has the volume. */
    if (task->side == SIDE_RECEIVER && t->is_dump) {
        EACH_RESERVATION(m, r)
        {
            if (r->state == DISK_IS_VOLUME && str_eq(r->id, t->id)) t->target = r;
        }
        return;
    }

    if (task->side == SIDE_RECEIVER) {
        t->target = p->volume = created;
        if (!created) model_exit(m, p, RIG_LOST);
        return;
    }
    assert(t->source && t->source->agent == agent && str_eq(t->source->id, task->volume_id));
    model_require(m, task->is_live || !model_is_written(m, t->source, NULL), "once: %s is copied while it is written",
                  t->instance.p);
}

static bool is_talking(const struct model *m, const struct model_transfer *t, const struct api_volume_transfer *api,
                       enum transfer_side side)
{
    if (transfer_side_is_client(api, side)) return !t->is_done[side];
    const struct model_process *p = t->tasks[side];
    return p && p->is_alive && !m->agents[p->agent].is_cut_off;
}

static void complete_target(struct model_transfer *t)
{
    if (!t->target || t->is_corrupt) return;
    enum volume_content content = t->source ? t->source->content : CONTENT_IMPORTED;
    t->target->content = content == CONTENT_CURRENT ? CONTENT_COPY : content;
}

static void make_request(struct model *m, struct model_transfer *t, enum transfer_side side)
{
    struct transfer_report report = { .id = t->id,
                                      .side = side,
                                      .kind = REPORT_ALIVE,
                                      .content = t->is_dump ? CONTENT_DUMP : CONTENT_UNKNOWN,
                                      .bytes = (int64_t)t->sent_mb << 20,
                                      .is_delivered = t->sent_mb == t->size_mb };
    if (side == SIDE_RECEIVER && t->target && t->sent_mb > t->target->size_mb) {
        report.kind = REPORT_FAILED;
        report.text = STR("the files need more than the volume's size");
    } else if (report.is_delivered && !t->is_done[side]) {
        report.kind = REPORT_DONE;
        report.stream_sum = SUM + (side == SIDE_RECEIVER && t->is_corrupt);
        t->is_done[side] = true;
        if (side == SIDE_RECEIVER) complete_target(t);
    }
    rig_step(&m->rig, &(struct sched_event){ .type = EV_TRANSFER, .transfer = &report });

    /* A receiver stays until the switch. */
    if (side == SIDE_SENDER && t->is_done[side] && t->tasks[side]) model_exit(m, t->tasks[side], RIG_FINISHED);
}

static void copy(struct model *m, struct model_transfer *t, const struct api_volume_transfer *api)
{
    bool talks[TRANSFER_SIDES];
    for (enum transfer_side side = 0; side < TRANSFER_SIDES; side++) talks[side] = is_talking(m, t, api, side);

    if (talks[SIDE_SENDER] && talks[SIDE_RECEIVER] && t->sent_mb < t->size_mb) {
        model_require(m, t->kind != API_TRANSFER_KIND_MOVE || !model_is_written(m, t->source, NULL),
                      "once: %s is moved while it is written", t->instance.p);
        t->sent_mb += MB_PER_REQUEST;
        if (t->sent_mb > t->size_mb) t->sent_mb = t->size_mb;
        m->changed_ms = m->rig.now_ms;
    }
    for (enum transfer_side side = 0; side < TRANSFER_SIDES; side++)
        if (talks[side]) make_request(m, t, side);
}

static void dismiss_tasks(struct model *m, const struct model_transfer *t)
{
    for (enum transfer_side side = 0; side < TRANSFER_SIDES; side++) {
        struct model_process *p = t->tasks[side];
        if (p && p->is_alive) model_exit(m, p, t->has_succeeded ? RIG_FINISHED : RIG_FAILED);
    }
}

void model_run_transfers(struct model *m)
{
    bool is_due = m->rig.now_ms >= m->next_request_ms;
    if (is_due) m->next_request_ms = m->rig.now_ms + REQUEST_MS;

    for (struct model_transfer *t = m->transfers; t < m->transfers + m->n_transfers; t++) {
        if (t->ended_ms != NOT_YET) {
            if (is_due) dismiss_tasks(m, t);
            continue;
        }

        const struct api_volume_transfer *api = stored_transfer(m, t->id);
        if (api && !transfer_has_ended(api)) {
            if (is_due) copy(m, t, api);
            continue;
        }
        t->has_succeeded = api && api->phase == API_TRANSFER_PHASE_SUCCEEDED;
        t->ended_ms = m->changed_ms = m->rig.now_ms;
        model_trace(m, "the transfer of %s has %s", t->instance.p, t->has_succeeded ? "succeeded" : "failed");
        if (!t->has_succeeded || !t->target || t->is_rehearsal) continue;

        model_require(m, t->target->content != CONTENT_PARTIAL, "data: %s is switched to a bad copy", t->instance.p);
        model_make_current(m, t->target);
    }
}
