#include "mesos/volumes.h"

#include "mesos/proto.h"
#include "mesos/transfer_launch.h"

#include "core/launch/script.h"
#include "core/launch/task_members.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

#include <assert.h>

#define LABEL_ID "org.apache.aurora.volume.id"
#define LABEL_INSTANCE "org.apache.aurora.volume.instance"
#define LABEL_CLUSTER "org.apache.aurora.volume.cluster"
#define LABEL_COPY "org.apache.aurora.volume.copy"

/* ---------------- offers ---------------- */

static struct str label_value(const Mesos__Labels *labels, const char *key)
{
    for (size_t i = 0; i < labels->n_labels; i++)
        if (labels->labels[i]->value && strcmp(labels->labels[i]->key, key) == 0)
            return str_c(labels->labels[i]->value);
    return (struct str){ 0 };
}

bool volume_from_resource(const Mesos__Resource *r, struct offer_volume *ret)
{
    const Mesos__Labels *labels = r->reservation ? r->reservation->labels : NULL;
    if (!labels) return false;
    *ret = (struct offer_volume){ .id = label_value(labels, LABEL_ID),
                                  .instance = label_value(labels, LABEL_INSTANCE),
                                  .cluster = label_value(labels, LABEL_CLUSTER),
                                  .is_copy = label_value(labels, LABEL_COPY).p != NULL,
                                  .is_created = r->disk && r->disk->persistence };
    return identifier_valid(ret->id) && ret->instance.p && ret->cluster.p;
}

/* ---------------- launches ---------------- */

/* A copy of an array of pointers with room for more. */
static void *with_room(const void *v, size_t n, size_t more, struct arena *a)
{
    void **copy = ARENA_ARRAY(a, void *, n + more);
    if (n) memcpy((void *)copy, v, n * sizeof(*copy));
    return (void *)copy;
}

static Mesos__Volume *volume_at(struct str container_path, struct arena *a)
{
    Mesos__Volume *v = proto_new(&mesos__volume__descriptor, a);
    v->container_path = proto_str(container_path, a);
    v->mode = MESOS__VOLUME__MODE__RW;
    return v;
}

void volume_attach(Mesos__TaskInfo *info, const struct launch_task *lt, const Mesos__Offer *offer, struct arena *a)
{
    if (!lt->volume) return;
    assert(lt->volume->index < offer->n_resources);
    info->resources = with_room((void *)info->resources, info->n_resources, 1, a);
    info->resources[info->n_resources++] = offer->resources[lt->volume->index];
}

/* ---------------- operations ---------------- */

static Mesos__Resource *copy_resource(const Mesos__Resource *from, struct arena *a)
{
    Mesos__Resource *r = ARENA_NEW(a, Mesos__Resource);
    *r = *from;
    return r;
}

static Mesos__Value__Scalar *scalar_of(milli amount, struct arena *a)
{
    Mesos__Value__Scalar *scalar = proto_new(&mesos__value__scalar__descriptor, a);
    scalar->value = (double)amount / 1000;
    return scalar;
}

static Mesos__Resource *reserved_disk(const Mesos__Resource *unreserved, const struct offer_volume *v, struct str role,
                                      struct str principal, struct arena *a)
{
    const struct str labels[][2] = { { STR(LABEL_ID), v->id },
                                     { STR(LABEL_INSTANCE), v->instance },
                                     { STR(LABEL_CLUSTER), v->cluster },
                                     { STR(LABEL_COPY), STR("true") } };
    Mesos__Labels *m = proto_new(&mesos__labels__descriptor, a);
    m->n_labels = sizeof(labels) / sizeof(*labels);
    if (!v->is_copy) m->n_labels--;
    m->labels = ARENA_ARRAY(a, Mesos__Label *, m->n_labels);
    for (size_t i = 0; i < m->n_labels; i++) {
        m->labels[i] = proto_new(&mesos__label__descriptor, a);
        m->labels[i]->key = proto_str(labels[i][0], a);
        m->labels[i]->value = proto_str(labels[i][1], a);
    }

    Mesos__Resource *r = copy_resource(unreserved, a);
    r->scalar = scalar_of(v->size, a);
    r->role = proto_str(role, a);
    r->reservation = proto_new(&mesos__resource__reservation_info__descriptor, a);
    r->reservation->principal = proto_str(principal, a);
    r->reservation->labels = m;
    return r;
}

/* The same disk as a volume with this id, or with an unset id as plain disk. It keeps the source of a PATH disk. */
static Mesos__Resource *with_persistence(const Mesos__Resource *disk, struct str id, struct arena *a)
{
    Mesos__Resource *r = copy_resource(disk, a);
    Mesos__Resource__DiskInfo *info = proto_new(&mesos__resource__disk_info__descriptor, a);
    info->source = disk->disk ? disk->disk->source : NULL;
    r->disk = id.p || info->source ? info : NULL;
    if (!id.p) return r;

    info->persistence = proto_new(&mesos__resource__disk_info__persistence__descriptor, a);
    info->persistence->id = proto_str(id, a);
    info->persistence->principal = disk->reservation->principal;
    info->volume = volume_at(STR(DATA_DIRECTORY), a);
    return r;
}

static Mesos__Offer__Operation *operation(Mesos__Offer__Operation__Type type, Mesos__Resource *r, struct arena *a)
{
    Mesos__Resource **list = ARENA_NEW(a, Mesos__Resource *);
    *list = r;
    Mesos__Offer__Operation *op = proto_new(&mesos__offer__operation__descriptor, a);
    op->has_type = true;
    op->type = type;

    if (type == MESOS__OFFER__OPERATION__TYPE__RESERVE) {
        op->reserve = proto_new(&mesos__offer__operation__reserve__descriptor, a);
        op->reserve->resources = list;
        op->reserve->n_resources = 1;
    } else if (type == MESOS__OFFER__OPERATION__TYPE__UNRESERVE) {
        op->unreserve = proto_new(&mesos__offer__operation__unreserve__descriptor, a);
        op->unreserve->resources = list;
        op->unreserve->n_resources = 1;
    } else if (type == MESOS__OFFER__OPERATION__TYPE__CREATE) {
        op->create = proto_new(&mesos__offer__operation__create__descriptor, a);
        op->create->volumes = list;
        op->create->n_volumes = 1;
    } else {
        op->destroy = proto_new(&mesos__offer__operation__destroy__descriptor, a);
        op->destroy->volumes = list;
        op->destroy->n_volumes = 1;
    }
    return op;
}

static Mesos__Offer__Operation *launch_of(Mesos__TaskInfo *info, struct arena *a)
{
    Mesos__Offer__Operation *op = proto_new(&mesos__offer__operation__descriptor, a);
    op->has_type = true;
    op->type = MESOS__OFFER__OPERATION__TYPE__LAUNCH;
    op->launch = proto_new(&mesos__offer__operation__launch__descriptor, a);
    op->launch->task_infos = ARENA_NEW(a, Mesos__TaskInfo *);
    op->launch->task_infos[op->launch->n_task_infos++] = info;
    return op;
}

static Mesos__Offer__Operation *grow_operation(Mesos__Resource *volume, Mesos__Resource *addition, struct arena *a)
{
    Mesos__Offer__Operation *op = proto_new(&mesos__offer__operation__descriptor, a);
    op->has_type = true;
    op->type = MESOS__OFFER__OPERATION__TYPE__GROW_VOLUME;
    op->grow_volume = proto_new(&mesos__offer__operation__grow_volume__descriptor, a);
    op->grow_volume->volume = volume;
    op->grow_volume->addition = addition;
    return op;
}

/* A task that has only the volume. Mesos offers the volume when it has ended, so no instance starts before. */
static Mesos__Offer__Operation *launch_on_volume(Mesos__Resource *volume, struct str task_id, struct str script,
                                                 const Mesos__Offer *offer, struct arena *a)
{
    Mesos__TaskInfo *info = proto_new(&mesos__task_info__descriptor, a);
    info->task_id = proto_new(&mesos__task_id__descriptor, a);
    info->task_id->value = proto_str(task_id, a);
    info->name = info->task_id->value;
    info->slave_id = offer->slave_id;
    info->resources = ARENA_NEW(a, Mesos__Resource *);
    info->resources[info->n_resources++] = volume;
    info->command = proto_new(&mesos__command_info__descriptor, a);
    info->command->value = proto_str(script, a);
    return launch_of(info, a);
}

void volume_operations_add(Mesos__Offer__Operation ***operations, size_t *n_operations, const struct effect *e,
                           const Mesos__Offer *offer, struct str role, struct str principal,
                           struct task_files_source scheduler, struct arena *a)
{
    size_t n = *n_operations;
    if (!offer || !e->launch.n_volume_operations) return;
    Mesos__Offer__Operation **ops = with_room((void *)*operations, n, 3 * (size_t)e->launch.n_volume_operations, a);

    for (uint32_t i = 0; i < e->launch.n_volume_operations; i++) {
        const struct volume_operation *wanted = &e->launch.volume_operations[i];
        assert(wanted->volume.index < offer->n_resources);
        Mesos__Resource *offered = offer->resources[wanted->volume.index];

        if (wanted->transfer && !wanted->creates) {
            ops[n++] = launch_of(transfer_task_info(wanted->transfer, NULL, offer, scheduler, a), a);
            continue;
        }
        if (wanted->check.disk) {
            offered = copy_resource(offered, a);
            offered->scalar = scalar_of(wanted->check.disk, a);
        }
        if (wanted->check.task_id.p) {
            ops[n++] = launch_on_volume(offered, wanted->check.task_id, wanted->check.script, offer, a);
            continue;
        }
        if (wanted->growth) {
            /* Mesos adds only disk with the volume's own reservation and source. */
            Mesos__Resource *addition = with_persistence(offered, (struct str){ 0 }, a);
            addition->scalar = scalar_of(wanted->growth, a);
            ops[n++] = operation(MESOS__OFFER__OPERATION__TYPE__RESERVE, addition, a);
            ops[n++] = grow_operation(offered, addition, a);
            continue;
        }
        if (wanted->creates) {
            Mesos__Resource *disk = reserved_disk(offered, &wanted->volume, role, principal, a);
            ops[n++] = operation(MESOS__OFFER__OPERATION__TYPE__RESERVE, disk, a);
            Mesos__Resource *volume = with_persistence(disk, wanted->volume.id, a);
            ops[n++] = operation(MESOS__OFFER__OPERATION__TYPE__CREATE, volume, a);
            struct str opener = arena_strf(a, VOLUME_OPENER_PREFIX "%.*s", STR_ARG(wanted->volume.id));
            if (wanted->opens) ops[n++] = launch_on_volume(volume, opener, script_of_volume_opener(), offer, a);
            if (wanted->transfer)
                ops[n++] = launch_of(transfer_task_info(wanted->transfer, volume, offer, scheduler, a), a);
            continue;
        }
        if (wanted->volume.is_created) ops[n++] = operation(MESOS__OFFER__OPERATION__TYPE__DESTROY, offered, a);
        ops[n++] =
            operation(MESOS__OFFER__OPERATION__TYPE__UNRESERVE, with_persistence(offered, (struct str){ 0 }, a), a);
    }
    *operations = ops;
    *n_operations = n;
}
