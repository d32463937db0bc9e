/* What makes a transfer fail, whichever step it is in. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/base/limits.h"
#include "core/placement/fit/fit.h"
#include "core/quota/quota.h"
#include "core/volumes/volume_use.h"

const char *transfer_creation_obstacle(const struct sched *s, const struct api_persistent_volume *v)
{
    if (!s->config.has_mesos_role) return "the scheduler runs without -mesos_role";
    if (store_volume_count(s->store) >= LIMIT_VOLUMES) return "the cluster has too many volumes";
    enum quota_class class = volume_quota_class(v);
    if (class != QUOTA_PROD_SHARED && !volume_needs_quota(s, class)) return NULL;

    int64_t needed_mb = quota_used(s, v->job->role, QUOTA_PROD_SHARED).disk_mb + v->size_mb;

    /* The new volume takes the place of a lost one. */
    const struct api_persistent_volume *present = store_instance_volume(s->store, v->job, v->instance);
    if (present && present->lost && v->size_mb <= present->size_mb) return NULL;
    if (present && present->lost) needed_mb -= present->size_mb;

    if (needed_mb <= quota_amount(store_quota(s->store, v->job->role)).disk_mb) return NULL;
    return "the role's disk quota has no room for a further volume; raise it, or delete a spare";
}

const char *transfer_size_obstacle(struct sched *s, const struct api_volume_transfer *api, int64_t size_mb)
{
    if (api->kind != API_TRANSFER_KIND_MOVE) return NULL;
    const struct api_persistent_volume *source = store_volume(s->store, api->source_id);
    int64_t used_mb = source ? volume_used_bytes(s, source) / (1 << 20) : 0;
    if (used_mb <= size_mb) return NULL;
    return arena_textf(&s->step.scratch,
                       "its files took %lld MB when they were last measured, and the new volume has %lld MB; raise "
                       "\"data.size\", or delete files",
                       (long long)used_mb, (long long)size_mb);
}

const struct api_persistent_volume *transfer_remote_target(const struct sched *s, const struct api_volume_transfer *api)
{
    const struct api_persistent_volume *target = api->target_id.p ? store_volume(s->store, api->target_id) : NULL;
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    if (api->rehearsal || !target || !present || present->lost || str_eq(present->host, target->host)) return NULL;

    /* An instance that is not running may be switched to any spare. */
    bool stops = api->has_stopped || transfer_writer(s, api->job, api->instance);
    return api->kind != API_TRANSFER_KIND_USE || stops ? target : NULL;
}

const char *transfer_side_name(const struct api_volume_transfer *api, enum transfer_side side)
{
    if (transfer_side_is_client(api, side)) return api->offsite ? "restic" : "the client";
    if (api->copy_id.p) return "restic";
    if (api->shared) return "the task on the agent of the shared storage";
    return side == SIDE_SENDER ? "the task on the volume's agent" : "the task on the new volume's agent";
}

/* The receiver of a volume stays after its work, because it holds the instance's room. */
bool transfer_side_is_needed(const struct transfer *t, enum transfer_side side)
{
    if (t->load.options.is_restarted) return false;
    if (side == SIDE_RECEIVER && !t->listed.api.shared) return !t->listed.op.killed_ms;
    return t->sides[side].state != SIDE_DONE;
}

static const char *find_obstacle_to_dump(const struct sched *s, const struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (api->kind == API_TRANSFER_KIND_IMPORT && t->content == CONTENT_DUMP && !t->can_load)
        return "the copy is a dump, which only a deployed job with \"data.backup.dump\" can load";
    if (!api->dump) return NULL;
    if (t->is_part_of_upgrade && !upgrade_awaiting_dump(s, api->job, api->instance)) return "its restore has ended";

    /* The files of a running database must never count as its dump. */
    if (t->content == CONTENT_FILES) return "the aurora-volume of the volume's agent has sent files instead of a dump";
    if (api->target_id.p && !store_volume(s->store, api->target_id)) return "the new volume is gone";
    return NULL;
}

static const char *find_obstacle_to_rehearsal(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (t->content == CONTENT_FILES) return "the copy has files, and only a dump can be rehearsed";
    if (!t->new_job && !transfer_next_config(s, api->job, api->instance)) return "the job is gone";

    struct str other = transfer_rehearsal_obstacle(s, api->job);
    if (!other.p) other = rehearsal_room_wanted_by(s, t);
    if (!other.p && !t->listed.op.claim.must_end) return NULL;
    t->has_given_way = true;
    return arena_textf(&s->step.scratch, "it has given way to %s", other.p ? other.p : "a deployment");
}

const char *transfer_find_obstacle(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    struct arena *a = &s->step.scratch;
    if (op->claim.must_end && op->claim.rank != LOCK_BACKGROUND) return "a revert or a restore has ended it";
    if (op->claim.must_end && !api->rehearsal) return "it has given way to other work, and will be repeated";

    for (enum transfer_side side = 0; side < TRANSFER_SIDES; side++)
        if (t->sides[side].state != SIDE_ABSENT && transfer_side_is_needed(t, side) &&
            s->mono_ms - t->sides[side].heard_ms > SILENCE_MS)
            return arena_textf(a, "%s has been silent for %d seconds", transfer_side_name(api, side),
                               SILENCE_MS / 1000);

    const char *of_rehearsal = api->rehearsal ? find_obstacle_to_rehearsal(s, t) : NULL;
    if (of_rehearsal) return of_rehearsal;

    if (t->yields_room && transfer_room_is_wanted(s, op)) {
        t->has_given_way = true;
        return "it has given way to a transfer that needs its room, and will be repeated";
    }

    if (t->old_config && !store_volume(s->store, t->old_volume_id)) return "the volume is gone";

    const char *of_dump = find_obstacle_to_dump(s, t);
    if (of_dump || api->shared) return of_dump;

    /* An unreachable volume cannot be read, and its task may be serving. */
    const struct task *writer = transfer_writer(s, api->job, api->instance);
    if (api->source_id.p && !t->spares_instance && writer && writer->status == API_SCHEDULE_STATUS_PARTITIONED)
        return "the volume's agent is unreachable";

    /* After the stop, the copy itself tells whether the files fit. */
    const char *excess = api->has_stopped ? NULL : transfer_size_obstacle(s, api, t->target.volume.size_mb);
    if (excess) return excess;

    const struct api_persistent_volume *target = transfer_remote_target(s, api);
    if (!target) return NULL;

    /* The target keeps room only for the config with which the copy began. */
    const struct api_task_config *next = transfer_next_config(s, api->job, api->instance);
    if (next && t->target.config && config_is_larger(&(struct config){ .usage = config_usage(next) }, t->target.config))
        return "an update has made the instance larger than its room on the new volume's agent";

    const char *misfit = copy_host_obstacle(s, target, next);
    return misfit ? arena_textf(a, "the instance could not start on %.*s (%s)", STR_ARG(target->host), misfit) : NULL;
}
