/* A rehearsal takes room that nothing else needs, and gives it up for the work of any environment. A backup with
 * `yields_room` does so for other transfers. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/placement/volumes/lent_room.h"

bool rehearsal_takes_room(const struct sched *s, struct str agent_id)
{
    for (const struct operation *op = NULL; (op = operation_next(s, op));) {
        if (!op->record.transfer || !op->record.transfer->rehearsal) continue;
        for (uint32_t i = 0; i < op->record.n_tasks; i++)
            if (str_eq(op->record.tasks[i].agent_id, agent_id)) return true;
    }
    return false;
}

static bool transfer_wants_room(const struct sched *s, const struct operation *op, struct str host)
{
    const struct api_volume_transfer *api = op->record.transfer;
    if (!api || api->rehearsal) return false;

    /* Give way before it chooses an agent, or decides to stop its instance for lack of room. */
    bool fills_volume = !api->shared && (api->kind == API_TRANSFER_KIND_IMPORT || api->kind == API_TRANSFER_KIND_MOVE);
    if (fills_volume && (!api->target_host.p || str_eq(api->target_host, host))) return true;

    return transfer_awaits_room(s, op) && (!op->needed_host.p || str_eq(op->needed_host, host));
}

bool transfer_room_is_wanted(const struct sched *s, const struct operation *op)
{
    for (const struct operation *other = s->operations->active; other; other = other->next)
        for (uint32_t i = 0; other != op && i < op->record.n_tasks; i++)
            if (transfer_wants_room(s, other, op->record.tasks[i].host)) return true;
    return false;
}

struct str rehearsal_room_wanted_by(struct sched *s, const struct transfer *rehearsal)
{
    const struct api_persistent_volume *v = store_volume(s->store, rehearsal->listed.api.id);
    if (!v) return (struct str){ 0 };

    /* The text names nothing of the other job, whose role may be another one. */
    for (const struct operation *op = s->operations->active; op; op = op->next)
        if (transfer_wants_room(s, op, v->host)) return STR("a transfer that needs its room");
    return lent_room_is_wanted(s, v) ? STR("a task that needs its room") : (struct str){ 0 };
}
