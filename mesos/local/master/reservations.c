/* The operations RESERVE, UNRESERVE, CREATE, DESTROY and GROW_VOLUME. Each converts offered resources into others of
 * the same amount. As in Mesos, an invalid one is dropped with a line in the log, and its framework is not told. */
#include "mesos/local/master/state.h"
#include "mesos/local/master/validate.h"

#include "core/base/logline.h"

#include <assert.h>

static bool is_volume(const struct res_kind *k)
{
    return k->post->disk && k->post->disk->persistence;
}

/* NULL unless the innermost reservation is a dynamic one. */
static const Mesos__Resource__ReservationInfo *dynamic_reservation(const struct res_kind *k)
{
    size_t n = k->post->n_reservations;
    const Mesos__Resource__ReservationInfo *last = n ? k->post->reservations[n - 1] : NULL;
    return last && last->type == MESOS__RESOURCE__RESERVATION_INFO__TYPE__DYNAMIC ? last : NULL;
}

/* Adds the resources as they are without their volumes, without their dynamic reservations, or without both. */
static void add_stripped(struct master *m, struct res *to, const struct res *from, bool volumes, bool reservations)
{
    struct arena a = { 0 };
    size_t n;
    Mesos__Resource **v = res_to_proto(from, &a, true, &n);
    assert(n == from->n);
    for (size_t i = 0; i < n; i++) {
        Mesos__Resource__DiskInfo disk = MESOS__RESOURCE__DISK_INFO__INIT;
        Mesos__Resource r = *v[i], *list = &r;
        if (volumes && r.disk) {
            disk.source = r.disk->source;
            r.disk = disk.source ? &disk : NULL;
        }
        if (reservations && dynamic_reservation(from->v[i].kind)) r.n_reservations--;
        res_add_proto(m->table, to, &list, 1);
    }
    arena_release(&a);
}

/* ---------------- checks: each returns the reason, or NULL ---------------- */

static bool is_principal(const struct framework *f, const char *principal)
{
    return !f->principal || (principal && strcmp(principal, f->principal) == 0);
}

static const char *check_reserve(const struct res_kind *k, const struct framework *f, const char *role)
{
    const Mesos__Resource__ReservationInfo *reservation = dynamic_reservation(k);
    if (!reservation) return "The resource is not dynamically reserved";
    if (k->revocable) return "Dynamically reserved resources cannot be created from revocable resources";
    if (!is_principal(f, reservation->principal)) return "The principal of the reservation is not the framework's";
    return strcmp(k->reserved_role, role) == 0 ? NULL : "The resource was allocated to another role";
}

static const char *check_unreserve(const struct res_kind *k)
{
    if (!dynamic_reservation(k)) return "The resource is not dynamically reserved";
    return is_volume(k) ? "A dynamically reserved persistent volume cannot be unreserved directly" : NULL;
}

static bool has_same_id(const struct res *r, const struct res_kind *volume, const struct res_item *except)
{
    for (const struct res_item *it = r->v; it < r->v + r->n; it++)
        if (it != except && is_volume(it->kind) && strcmp(it->kind->reserved_role, volume->reserved_role) == 0 &&
            strcmp(it->kind->post->disk->persistence->id, volume->post->disk->persistence->id) == 0)
            return true;
    return false;
}

static const char *check_create(const struct res_item *it, const struct res *all, const struct framework *f,
                                const struct agent *a)
{
    const struct res_kind *k = it->kind;
    if (!is_volume(k)) return "Not a persistent volume";
    const Mesos__Resource__DiskInfo *disk = k->post->disk;
    if (k->revocable) return "Persistent volumes cannot be created from revocable resources";
    if (!k->reserved_role) return "Persistent volumes cannot be created from unreserved resources";
    if (!disk->volume) return "Expecting 'volume' to be set for persistent volume";
    if (disk->volume->host_path) return "Expecting 'host_path' to be unset for persistent volume";
    if (disk->volume->mode != MESOS__VOLUME__MODE__RW) return "Read-only persistent volume not supported";
    if (k->post->shared) return "The framework has no SHARED_RESOURCES capability";

    struct buf why = { 0 };
    bool has_valid_id = validate_id(disk->persistence->id, &why);
    buf_release(&why);
    if (!has_valid_id) return "Invalid persistence ID for persistent volume";
    if (has_same_id(&a->total, k, NULL) || has_same_id(all, k, it)) return "The persistence ID is not unique";
    return is_principal(f, disk->persistence->principal) ? NULL : "The principal of the volume is not the framework's";
}

/* ---------------- operations ---------------- */

static bool is_checkpointed(const struct res_item *it, const void *arg)
{
    (void)arg;
    return is_volume(it->kind) || dynamic_reservation(it->kind);
}

static void checkpoint(struct master *m, const struct agent *a)
{
    if (!m->config.io.checkpoint) return;
    struct arena memory = { 0 };
    struct res kept = res_copy(&a->total);
    res_keep(&kept, is_checkpointed, NULL);
    Mesos__Offer__Operation__Reserve list = MESOS__OFFER__OPERATION__RESERVE__INIT;
    list.resources = res_to_proto(&kept, &memory, true, &list.n_resources);
    m->config.io.checkpoint(a->number, &list, m->config.io.arg);
    res_release(&kept);
    arena_release(&memory);
}

/* NULL for another type, and for an operation that lacks its field. */
static Mesos__Resource *const *resources_of(const Mesos__Offer__Operation *op, size_t *ret_n)
{
#define OPERATION(TYPE, field, list)                                                                                   \
    if (op->type == MESOS__OFFER__OPERATION__TYPE__##TYPE && op->field) {                                              \
        *ret_n = op->field->n_##list;                                                                                  \
        return op->field->list;                                                                                        \
    }
    OPERATION(RESERVE, reserve, resources)
    OPERATION(UNRESERVE, unreserve, resources)
    OPERATION(CREATE, create, volumes)
    OPERATION(DESTROY, destroy, volumes)
#undef OPERATION
    return NULL;
}

static const char *check_all(const Mesos__Offer__Operation *op, const struct res *named, const struct framework *f,
                             const struct agent *a, const char *role)
{
    const char *why = NULL;
    for (const struct res_item *it = named->v; it < named->v + named->n && !why; it++) {
        if (op->type == MESOS__OFFER__OPERATION__TYPE__RESERVE)
            why = check_reserve(it->kind, f, role);
        else if (op->type == MESOS__OFFER__OPERATION__TYPE__UNRESERVE)
            why = check_unreserve(it->kind);
        else if (op->type == MESOS__OFFER__OPERATION__TYPE__CREATE)
            why = check_create(it, named, f, a);
        else if (!is_volume(it->kind))
            why = "Not a persistent volume";
    }
    return why;
}

static void log_dropped(const Mesos__Offer__Operation *op, const struct agent *a, const char *why)
{
    logline(LOG_WARN, "operation-dropped", "type=%d agent=%s why=%s", (int)op->type, a->id, log_value(str_c(why)).text);
}

/* Takes `before` from the offer, and puts `after` into `result`. */
static void convert(const Mesos__Offer__Operation *op, struct agent *a, const struct res *before,
                    const struct res *after, struct res *offered, struct res *result)
{
    if (!res_contains(offered, before)) {
        log_dropped(op, a, "The offer does not contain the resources");
        return;
    }
    res_sub(offered, before);
    res_add(result, after);
    res_sub(&a->total, before);
    res_add(&a->total, after);
    checkpoint(a->m, a);
}

/* `parts` has the volume and the addition, unless one of them is empty. */
static const char *check_growth(struct master *m, const struct res *parts)
{
    if (parts->n != 2) return "The volume and the addition must be greater than zero";
    if (!is_volume(parts->v[0].kind)) return "Not a persistent volume";

    struct res plain = { 0 };
    add_stripped(m, &plain, parts, true, false);
    bool are_alike = plain.n == 1 && !is_volume(parts->v[1].kind);
    res_release(&plain);
    return are_alike ? NULL : "Incompatible resources in the 'GrowVolume.volume' and 'GrowVolume.addition' fields";
}

static void grow_volume(struct agent *a, const Mesos__Offer__Operation *op, struct res *offered, struct res *grown)
{
    Mesos__Resource *parts[] = { op->grow_volume->volume, op->grow_volume->addition };
    struct buf invalid = { 0 };
    struct res before = { 0 }, after = { 0 };
    bool is_valid = validate_resource_list(parts, 2, &invalid) && parts[0]->scalar && parts[1]->scalar;
    if (is_valid) res_add_proto(a->m->table, &before, parts, 2);
    const char *why = is_valid ? check_growth(a->m, &before) : buf_cstr(&invalid);

    if (!is_valid || why) {
        log_dropped(op, a, why);
    } else {
        Mesos__Value__Scalar sum = *parts[0]->scalar;
        Mesos__Resource volume = *parts[0], *list = &volume;
        sum.value += parts[1]->scalar->value;
        volume.scalar = &sum;
        res_add_proto(a->m->table, &after, &list, 1);
        convert(op, a, &before, &after, offered, grown);
    }
    res_release(&before);
    res_release(&after);
    buf_release(&invalid);
}

void reservation_operate(struct framework *f, struct agent *a, const char *role, const Mesos__Offer__Operation *op,
                         struct res *offered, struct res *grown)
{
    if (op->type == MESOS__OFFER__OPERATION__TYPE__GROW_VOLUME && op->grow_volume) {
        grow_volume(a, op, offered, grown);
        return;
    }

    size_t n = 0;
    Mesos__Resource *const *v = resources_of(op, &n);
    if (!v) return;

    struct buf invalid = { 0 };
    struct res named = { 0 }, plain = { 0 };
    bool is_valid = validate_resource_list(v, n, &invalid);
    if (is_valid) res_add_proto(a->m->table, &named, v, n);
    const char *why = is_valid ? check_all(op, &named, f, a, role) : buf_cstr(&invalid);

    bool adds = op->type == MESOS__OFFER__OPERATION__TYPE__RESERVE || op->type == MESOS__OFFER__OPERATION__TYPE__CREATE;
    bool of_volumes =
        op->type == MESOS__OFFER__OPERATION__TYPE__CREATE || op->type == MESOS__OFFER__OPERATION__TYPE__DESTROY;
    add_stripped(a->m, &plain, &named, of_volumes, !of_volumes);
    const struct res *before = adds ? &plain : &named, *after = adds ? &named : &plain;
    if (why)
        log_dropped(op, a, why);
    else
        convert(op, a, before, after, offered, offered);
    res_release(&named);
    res_release(&plain);
    buf_release(&invalid);
}

bool reservations_recover(struct agent *a, struct buf *err_text)
{
    struct master *m = a->m;
    if (!m->config.io.recover) return true;
    struct arena memory = { 0 };
    const Mesos__Offer__Operation__Reserve *list = m->config.io.recover(a->number, &memory, err_text, m->config.io.arg);
    struct res kept = { 0 }, plain = { 0 };

    bool ok = list && validate_resource_list(list->resources, list->n_resources, err_text);
    if (ok) res_add_proto(m->table, &kept, list->resources, list->n_resources);
    add_stripped(m, &plain, &kept, true, true);
    if (ok && !res_contains(&a->total, &plain)) {
        buf_addf(err_text, "the volumes of agent %u in the work directory need more than its resources", a->number);
        ok = false;
    }
    if (ok) {
        res_sub(&a->total, &plain);
        res_add(&a->total, &kept);
        res_sub(&a->free, &plain);
        res_add(&a->free, &kept);
    }
    res_release(&kept);
    res_release(&plain);
    arena_release(&memory);
    return ok;
}
