/* The off-site copy that an upgrade makes and then loads (core/platform/backup/transfer/transfer.h). One lane does
 * both. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include <assert.h>
#include <stdio.h>

static struct lane *lane_of(struct sched *s, struct str upgrade_id)
{
    for (struct lane *lane = &s->offsite->lanes[LANE_RESTORE]; lane < s->offsite->lanes + LANES; lane++)
        if (str_eq(str_c(lane->upgrade_id), upgrade_id)) return lane;
    return NULL;
}

static void on_dumped(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct str id = str_c(lane->upgrade_id);
    if (!id.n) return;
    if (result->error.p) {
        const char *advice = "--id loads an earlier dump";
        transfer_abort(
            s, id,
            arena_textf(&s->step.scratch, "the dump of the old version has failed (%s): %s", advice, result->error.p));
        return;
    }
    (void)snprintf(lane->upgrade_copy_id, sizeof(lane->upgrade_copy_id), "%.*s", STR_ARG(result->copy_id));
    offsite_note_state_change(s);
    transfer_note_dumped(s, id);
}

static const char *dump(struct sched *s, const struct api_volume_transfer *upgrade)
{
    struct item it = offsite_item(s, upgrade->job, upgrade->instance);
    struct transfer_request request = offsite_export_of(&it, API_BACKUP_MODE_IDLE);
    request.access = ACCESS_UPGRADE;

    struct transfer_refusal refusal;
    const struct api_volume_transfer *t = transfer_start(s, &request, &refusal);
    if (!t) return refusal.why.p;

    struct offsite_work work = { .task = OFFSITE_COPY_DATA,
                                 .item = it.key,
                                 .job = job_key_text(upgrade->job, &s->step.scratch),
                                 .cluster = offsite_repository(s)->cluster_id,
                                 .series = it.series,
                                 .transfer_id = t->id };
    lane_start(s, lane_of(s, upgrade->id), work, it.policy.time_limit_secs * INT64_C(1000), on_dumped);
    return NULL;
}

static void send(struct sched *s, const struct api_volume_transfer *upgrade)
{
    struct lane *lane = lane_of(s, upgrade->id);
    struct offsite_work work = { .task = OFFSITE_RESTORE,
                                 .item = offsite_key(upgrade->job, upgrade->instance, &s->step.scratch),
                                 .transfer_id = upgrade->id,
                                 .copy_id = str_c(lane->upgrade_copy_id) };
    offsite_start_restore(s, lane, work);
}

static void on_end(struct sched *s, const struct api_volume_transfer *upgrade)
{
    struct lane *lane = lane_of(s, upgrade->id);
    assert(lane);
    lane->upgrade_id[0] = '\0';
}

void offsite_start_upgrade(struct command *c, struct lane *lane, struct transfer_request request)
{
    static const struct upgrade_hooks hooks = { .dump = dump, .send = send };
    if (!offsite_mode_ok(c, OFFSITE_ON)) return;
    if (!offsite_repository(c->s)->cluster_id.n) {
        REJECT(c, "No backup has succeeded yet. See 'aurora volume list'.");
        return;
    }

    request.upgrade = &hooks;
    request.on_end = on_end;
    const struct api_volume_transfer *t = transfer_start_for(c, &request, NULL);
    if (t) (void)snprintf(lane->upgrade_id, sizeof(lane->upgrade_id), "%s", t->id.p);
    if (c->response->response_code == API_RESPONSE_CODE_OK)
        command_warn(c, STR("the file has another image, so the instance is dumped anew, and is down until it has "
                            "loaded that dump"));
}
