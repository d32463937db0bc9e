#include "mesos/local/master/resources.h"

#include "mesos/proto.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <uthash.h>

struct kind_entry {
    struct res_kind kind; /* must be first, since a pointer to a kind is also one to its entry */
    uint8_t *key;
    UT_hash_handle hh;
};

struct res_table {
    struct kind_entry *kinds;
};

int64_t res_milli(double value)
{
    return llround(value * 1000.0);
}

/* ---------------- kinds ---------------- */

struct res_table *res_table_new(void)
{
    return xcalloc(1, sizeof(struct res_table));
}

void res_table_free(struct res_table *t)
{
    if (!t) return;
    struct kind_entry *e = t->kinds, *next;
    HASH_CLEAR(hh, t->kinds);
    for (; e; e = next) {
        next = e->hh.next;
        mesos__resource__free_unpacked(e->kind.post, NULL);
        mesos__resource__free_unpacked(e->kind.pre, NULL);
        free(e->key);
        free(e);
    }
    free(t);
}

static Mesos__Resource without_values(const Mesos__Resource *p)
{
    Mesos__Resource r = *p;
    r.scalar = NULL;
    r.ranges = NULL;
    r.allocation_info = NULL;
    return r;
}

/* Returns p in the format with `reservations`. `one` and `list` provide the memory for a single reservation. */
static Mesos__Resource refined(const Mesos__Resource *p, Mesos__Resource__ReservationInfo *one,
                               Mesos__Resource__ReservationInfo **list)
{
    static const Mesos__Resource blank = MESOS__RESOURCE__INIT;
    Mesos__Resource r = without_values(p);
    r.role = blank.role; /* protobuf-c recognises the default by its address and does not pack it */
    r.reservation = NULL;
    if (p->n_reservations > 0) return r;
    if (!p->role || strcmp(p->role, "*") == 0) return r;
    if (p->reservation) *one = *p->reservation;
    one->has_type = true;
    one->type = p->reservation ? MESOS__RESOURCE__RESERVATION_INFO__TYPE__DYNAMIC
                               : MESOS__RESOURCE__RESERVATION_INFO__TYPE__STATIC;
    one->role = p->role;
    *list = one;
    r.reservations = list;
    r.n_reservations = 1;
    return r;
}

/* Converts `post` to the old format. This format cannot express refined reservations, but frameworks that use it are
 * not offered such resources. */
static Mesos__Resource *unrefined(const Mesos__Resource *post)
{
    Mesos__Resource r = *post;
    Mesos__Resource__ReservationInfo info = MESOS__RESOURCE__RESERVATION_INFO__INIT;
    r.role = (char *)"*";
    r.n_reservations = 0;
    r.reservations = NULL;
    if (post->n_reservations > 0) {
        const Mesos__Resource__ReservationInfo *last = post->reservations[post->n_reservations - 1];
        r.role = last->role;
        if (last->type == MESOS__RESOURCE__RESERVATION_INFO__TYPE__DYNAMIC) {
            info = *last;
            info.has_type = false;
            info.role = NULL;
            r.reservation = &info;
        }
    }
    return proto_copy(&r);
}

static const struct res_kind *intern(struct res_table *t, const Mesos__Resource *p)
{
    Mesos__Resource__ReservationInfo one = MESOS__RESOURCE__RESERVATION_INFO__INIT, *list = NULL;
    Mesos__Resource post = refined(p, &one, &list);
    size_t n = mesos__resource__get_packed_size(&post);
    uint8_t *key = xmalloc(n);
    mesos__resource__pack(&post, key);
    struct kind_entry *e;
    HASH_FIND(hh, t->kinds, key, n, e);
    if (e) {
        free(key);
        return &e->kind;
    }
    e = xcalloc(1, sizeof(*e));
    e->key = key;
    e->kind.post = proto_copy(&post);
    e->kind.pre = unrefined(e->kind.post);
    e->kind.name = e->kind.post->name;
    e->kind.type = e->kind.post->type;
    e->kind.revocable = e->kind.post->revocable != NULL;
    size_t last = e->kind.post->n_reservations;
    if (last) e->kind.reserved_role = e->kind.post->reservations[last - 1]->role;
    HASH_ADD_KEYPTR(hh, t->kinds, e->key, n, e);
    return &e->kind;
}

/* ---------------- items ---------------- */

static bool item_empty(const struct res_item *it)
{
    return it->kind->type == MESOS__VALUE__TYPE__SCALAR ? it->milli == 0 : it->n == 0;
}

static struct res_item item_copy(const struct res_item *it)
{
    struct res_item c = *it;
    if (it->kind->type == MESOS__VALUE__TYPE__RANGES) {
        c.ranges = xmalloc(it->n * sizeof(*c.ranges));
        memcpy(c.ranges, it->ranges, it->n * sizeof(*c.ranges));
    }
    return c;
}

static struct res_item *find(const struct res *r, const struct res_kind *kind)
{
    for (uint32_t i = 0; i < r->n; i++)
        if (r->v[i].kind == kind) return &r->v[i];
    return NULL;
}

static int range_cmp(const void *a, const void *b)
{
    const struct res_range *x = a, *y = b;
    if (x->begin != y->begin) return x->begin < y->begin ? -1 : 1;
    return (x->end > y->end) - (x->end < y->end);
}

/* Sorts and coalesces ranges in place. Returns the number that is left. */
static uint32_t coalesce(struct res_range *v, uint32_t n)
{
    if (!n) return 0;
    qsort(v, n, sizeof(*v), range_cmp);
    uint32_t last = 0;
    for (uint32_t i = 1; i < n; i++) {
        if (v[last].end != UINT64_MAX && v[i].begin > v[last].end + 1) {
            v[++last] = v[i];
        } else if (v[i].end > v[last].end) {
            v[last].end = v[i].end;
        }
    }
    return last + 1;
}

static void ranges_add(struct res_item *a, const struct res_item *b)
{
    a->ranges = xrealloc(a->ranges, (a->n + b->n) * sizeof(*a->ranges));
    memcpy(a->ranges + a->n, b->ranges, b->n * sizeof(*a->ranges));
    a->n = coalesce(a->ranges, a->n + b->n);
}

static void ranges_sub(struct res_item *a, const struct res_item *b)
{
    /* Each range of b can split one range of a. */
    struct res_range *out = xmalloc((a->n + b->n) * sizeof(*out));
    uint32_t n = 0, j = 0;
    for (uint32_t i = 0; i < a->n; i++) {
        uint64_t begin = a->ranges[i].begin, end = a->ranges[i].end;
        bool rest = true;
        while (j < b->n && b->ranges[j].end < begin) j++;
        for (uint32_t k = j; k < b->n && b->ranges[k].begin <= end; k++) {
            if (b->ranges[k].begin > begin) out[n++] = (struct res_range){ begin, b->ranges[k].begin - 1 };
            rest = b->ranges[k].end < end;
            if (!rest) break;
            begin = b->ranges[k].end + 1;
        }
        if (rest) out[n++] = (struct res_range){ begin, end };
    }
    assert(n <= a->n + b->n);
    free(a->ranges);
    a->ranges = out;
    a->n = n;
}

static bool ranges_contain(const struct res_item *a, const struct res_item *b)
{
    uint32_t i = 0;
    for (uint32_t j = 0; j < b->n; j++) {
        while (i < a->n && a->ranges[i].end < b->ranges[j].begin) i++;
        if (i == a->n || a->ranges[i].begin > b->ranges[j].begin || a->ranges[i].end < b->ranges[j].end) return false;
    }
    return true;
}

static bool item_contains(const struct res_item *a, const struct res_item *b)
{
    if (b->kind->post->disk && b->kind->post->disk->persistence) return b->milli == a->milli; /* it is indivisible */
    if (b->kind->type == MESOS__VALUE__TYPE__SCALAR) return b->milli <= a->milli;
    return ranges_contain(a, b);
}

static void add_item(struct res *r, const struct res_item *it)
{
    if (item_empty(it)) return;
    struct res_item *have = find(r, it->kind);
    if (!have) {
        r->v = xrealloc(r->v, (r->n + 1) * sizeof(*r->v));
        r->v[r->n++] = item_copy(it);
    } else if (it->kind->type == MESOS__VALUE__TYPE__SCALAR) {
        have->milli += it->milli;
    } else {
        ranges_add(have, it);
    }
}

static void drop_item(struct res *r, uint32_t i)
{
    free(r->v[i].ranges);
    memmove(&r->v[i], &r->v[i + 1], (r->n - i - 1) * sizeof(*r->v));
    r->n--;
}

/* ---------------- sets ---------------- */

void res_add(struct res *a, const struct res *b)
{
    assert(a != b);
    for (uint32_t i = 0; i < b->n; i++) add_item(a, &b->v[i]);
}

void res_sub(struct res *a, const struct res *b)
{
    assert(a != b);
    for (uint32_t i = 0; i < b->n; i++) {
        struct res_item *have = find(a, b->v[i].kind);
        if (!have) continue;
        if (have->kind->type == MESOS__VALUE__TYPE__SCALAR) {
            have->milli = have->milli > b->v[i].milli ? have->milli - b->v[i].milli : 0;
        } else {
            ranges_sub(have, &b->v[i]);
        }
        if (item_empty(have)) drop_item(a, (uint32_t)(have - a->v));
    }
}

bool res_contains(const struct res *a, const struct res *b)
{
    for (uint32_t i = 0; i < b->n; i++) {
        const struct res_item *have = find(a, b->v[i].kind);
        if (!have) return false;
        if (!item_contains(have, &b->v[i])) return false;
    }
    return true;
}

struct res res_copy(const struct res *a)
{
    struct res r = { a->n ? xmalloc(a->n * sizeof(*r.v)) : NULL, a->n };
    for (uint32_t i = 0; i < a->n; i++) r.v[i] = item_copy(&a->v[i]);
    return r;
}

void res_release(struct res *r)
{
    for (uint32_t i = 0; i < r->n; i++) free(r->v[i].ranges);
    free(r->v);
    *r = (struct res){ 0 };
}

void res_order(struct res *r, const struct res *like)
{
    uint32_t to = 0;
    for (uint32_t i = 0; i < like->n && to < r->n; i++) {
        struct res_item *it = find(r, like->v[i].kind);
        if (!it || it < &r->v[to]) continue;
        struct res_item tmp = r->v[to];
        r->v[to++] = *it;
        *it = tmp;
    }
}

void res_keep(struct res *r, bool (*want)(const struct res_item *it, const void *arg), const void *arg)
{
    for (uint32_t i = r->n; i-- > 0;)
        if (!want(&r->v[i], arg)) drop_item(r, i);
}

/* Keeps the numbers from the first to before the last, counted from 0 over all ranges. */
static void keep_numbers(struct res_item *it, uint64_t first, uint64_t last)
{
    uint64_t passed = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < it->n; i++) {
        struct res_range r = it->ranges[i];
        uint64_t n = r.end - r.begin + 1, from = first > passed ? first - passed : 0, to = last - passed;
        if (to > n) to = n;
        if (last > passed && from < to) it->ranges[kept++] = (struct res_range){ r.begin + from, r.begin + to - 1 };
        passed += n;
    }
    it->n = kept;
}

void res_keep_part(struct res *r, uint32_t part, uint32_t parts)
{
    for (uint32_t i = r->n; i-- > 0;) {
        struct res_item *it = &r->v[i];
        uint64_t total = 0;
        if (it->kind->type != MESOS__VALUE__TYPE__RANGES) continue;
        for (uint32_t j = 0; j < it->n; j++) total += it->ranges[j].end - it->ranges[j].begin + 1;
        keep_numbers(it, total * part / parts, total * (part + 1) / parts);
        if (!it->n) drop_item(r, i);
    }
}

int64_t res_scalar(const struct res *r, const char *name)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < r->n; i++)
        if (r->v[i].kind->type == MESOS__VALUE__TYPE__SCALAR && strcmp(r->v[i].kind->name, name) == 0)
            sum += r->v[i].milli;
    return sum;
}

bool res_overlap(const struct res *a, const struct res *b)
{
    for (uint32_t i = 0; i < b->n; i++) {
        const struct res_item *it = &b->v[i], *have = find(a, it->kind);
        if (!have) continue;
        for (uint32_t j = 0; j < it->n; j++)
            for (uint32_t k = 0; k < have->n; k++)
                if (it->ranges[j].begin <= have->ranges[k].end && have->ranges[k].begin <= it->ranges[j].end)
                    return true;
    }
    return false;
}

/* ---------------- from messages ---------------- */

void res_add_proto(struct res_table *t, struct res *r, Mesos__Resource *const *v, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct res_item it = { .kind = intern(t, v[i]) };
        if (v[i]->type == MESOS__VALUE__TYPE__SCALAR) {
            it.milli = res_milli(v[i]->scalar->value);
        } else {
            it.ranges = xmalloc(v[i]->ranges->n_range * sizeof(*it.ranges));
            for (size_t j = 0; j < v[i]->ranges->n_range; j++)
                it.ranges[j] = (struct res_range){ v[i]->ranges->range[j]->begin, v[i]->ranges->range[j]->end };
            it.n = coalesce(it.ranges, (uint32_t)v[i]->ranges->n_range);
        }
        add_item(r, &it);
        free(it.ranges);
    }
}

/* ---------------- to messages ---------------- */

static void fill_value(Mesos__Resource *p, const struct res_item *it, struct arena *a)
{
    if (it->kind->type == MESOS__VALUE__TYPE__SCALAR) {
        p->scalar = proto_new(&mesos__value__scalar__descriptor, a);
        p->scalar->value = (double)it->milli / 1000.0;
    } else {
        p->ranges = proto_new(&mesos__value__ranges__descriptor, a);
        p->ranges->n_range = it->n;
        p->ranges->range = ARENA_ARRAY(a, Mesos__Value__Range *, it->n);
        for (uint32_t i = 0; i < it->n; i++) {
            p->ranges->range[i] = proto_new(&mesos__value__range__descriptor, a);
            p->ranges->range[i]->begin = it->ranges[i].begin;
            p->ranges->range[i]->end = it->ranges[i].end;
        }
    }
}

Mesos__Resource **res_to_proto(const struct res *r, struct arena *a, bool is_refined, size_t *ret_n)
{
    Mesos__Resource **v = ARENA_ARRAY(a, Mesos__Resource *, r->n);
    for (uint32_t i = 0; i < r->n; i++) {
        v[i] = ARENA_NEW(a, Mesos__Resource);
        *v[i] = is_refined ? *r->v[i].kind->post : *r->v[i].kind->pre;
        fill_value(v[i], &r->v[i], a);
    }
    *ret_n = r->n;
    return v;
}
