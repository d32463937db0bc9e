#include "mesos/transfer_launch.h"

#include "mesos/container.h"
#include "mesos/proto.h"
#include "mesos/task_info.h"
#include "mesos/agent/transfer/program.h"
#include "net/relay_end.h"

#include "core/launch/script.h"

#include <assert.h>

enum { MAX_VARIABLES = 17 };
enum { UNLIMITED_MB = 1 << 30 }; /* shared directories have no quota, and Mesos enforces that of a loader */

struct str transfer_ticket(struct str key, struct str transfer_id, enum transfer_side side, struct arena *a)
{
    return key.n ? task_files_sign(key, transfer_task_id(transfer_id, side, a), a) : (struct str){ 0 };
}

static void set_variable(Mesos__Environment *e, const char *name, struct str value, struct arena *a)
{
    assert(e->n_variables < MAX_VARIABLES);
    Mesos__Environment__Variable *v = proto_new(&mesos__environment__variable__descriptor, a);
    v->name = (char *)name;
    v->value = proto_str(value, a);
    e->variables[e->n_variables++] = v;
}

static struct str roots_of_disks(const Mesos__Offer *offer, struct arena *a)
{
    struct buf roots = { 0 };
    for (size_t i = 0; i < offer->n_resources; i++) {
        const Mesos__Resource__DiskInfo *disk = offer->resources[i]->disk;
        if (disk && disk->source && disk->source->path && disk->source->path->root)
            buf_addf(&roots, "%s:", disk->source->path->root);
    }
    return buf_take(&roots, a);
}

/* A dump enters the process of another task, which a locked agent would hide. */
static void share_processes(Mesos__TaskInfo *info, struct arena *a)
{
    Mesos__LinuxInfo *linux_info = container_of_task(info, a)->linux_info =
        proto_new(&mesos__linux_info__descriptor, a);
    linux_info->has_share_pid_namespace = linux_info->share_pid_namespace = true;
}

Mesos__TaskInfo *transfer_task_info(const struct transfer_task *t, Mesos__Resource *volume, const Mesos__Offer *offer,
                                    struct task_files_source scheduler, struct arena *a)
{
    assert((volume != NULL) == (t->side == SIDE_RECEIVER && !t->directory.p && !t->dump.script.p));
    Mesos__TaskInfo *info = proto_new(&mesos__task_info__descriptor, a);
    info->task_id = proto_new(&mesos__task_id__descriptor, a);
    info->name = info->task_id->value = proto_str(transfer_task_id(t->transfer_id, t->side, a), a);
    info->slave_id = offer->slave_id;
    info->resources = ARENA_ARRAY(a, Mesos__Resource *, (size_t)t->n_resources + 1);
    for (const struct carve *c = t->resources; c < t->resources + t->n_resources; c++)
        info->resources[info->n_resources++] = carve_resource(offer->resources[c->index], c, a);
    if (volume) info->resources[info->n_resources++] = volume;

    info->command = proto_new(&mesos__command_info__descriptor, a);
    struct str opener = volume && t->for_docker ? script_of_volume_opener() : STR("");
    const char *argument = t->directory.p ? " \"$" TRANSFER_DIRECTORY "\"" : "";
    info->command->value = proto_str(arena_strf(a, "%.*s\n" TRANSFER_COMMAND "%s", STR_ARG(opener), argument), a);

    Mesos__Environment *e = info->command->environment = proto_new(&mesos__environment__descriptor, a);
    e->variables = ARENA_ARRAY(a, Mesos__Environment__Variable *, MAX_VARIABLES);
    set_variable(e, TRANSFER_URL,
                 arena_strf(a, "%.*s" RELAY_TASK_ROUTE "?id=%s", STR_ARG(scheduler.origin), t->transfer_id.p), a);
    set_variable(e, TRANSFER_TICKET, transfer_ticket(scheduler.key, t->transfer_id, t->side, a), a);
    set_variable(e, TRANSFER_VOLUME, t->volume_id, a);
    if (volume) set_variable(e, TRANSFER_FILL_MB, arena_strf(a, "%.0f", volume->scalar->value), a);
    if (!volume) set_variable(e, TRANSFER_DISKS, roots_of_disks(offer, a), a);
    if (t->directory.p) set_variable(e, TRANSFER_DIRECTORY, t->directory, a);
    if (!volume && t->side == SIDE_RECEIVER) set_variable(e, TRANSFER_FILL_MB, arena_strf(a, "%d", UNLIMITED_MB), a);
    if (t->copy_bytes) set_variable(e, TRANSFER_BYTES, arena_strf(a, "%lld", (long long)t->copy_bytes), a);
    if (t->is_live) set_variable(e, TRANSFER_LIVE, STR("1"), a);
    if (t->backup.is_backup) set_variable(e, TRANSFER_BACKUP, STR("1"), a);
    if (t->backup.excluded.n) set_variable(e, TRANSFER_EXCLUDE, t->backup.excluded, a);
    if (t->backup.takes_listing)
        set_variable(e, TRANSFER_LISTING, arena_strf(a, "%lld", (long long)t->backup.known_listing), a);
    if (t->verifies) set_variable(e, TRANSFER_VERIFY, STR("1"), a);
    if (t->for_docker) set_variable(e, TRANSFER_DOCKER, STR("1"), a);
    if (t->layout.n) set_variable(e, TRANSFER_LAYOUT, t->layout, a);
    if (t->dump.script.p) {
        share_processes(info, a);
        set_variable(e, TRANSFER_SCRIPT, t->dump.script, a);
        if (t->dump.cover_script.p) set_variable(e, TRANSFER_COVER, t->dump.cover_script, a);
        set_variable(e, TRANSFER_TASK, t->dump.task_id, a);
        set_variable(e, TRANSFER_LAUNCH, str_c(t->dump.launch), a);
        if (t->side == SIDE_SENDER) set_variable(e, TRANSFER_HEARTBEAT, STR("1"), a);
    }
    if (t->dump.new_image.n) {
        set_variable(e, TRANSFER_NEW_IMAGE, t->dump.new_image, a);
        set_variable(e, TRANSFER_LOGIN_SCRIPT, t->dump.login_script, a);
        set_variable(e, TRANSFER_NEW_SCRIPT, t->dump.new_script, a);
    }
    return info;
}
