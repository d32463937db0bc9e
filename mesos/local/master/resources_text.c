/* Resources as text: how Mesos prints them, and the form of an agent's flag. */
#include "core/base/text.h"
#include "mesos/local/master/resources.h"

#include "core/base/arena.h"
#include "core/base/err.h"
#include "mesos/proto.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

/* ---------------- printing ---------------- */

static void kind_text(const Mesos__Resource *p, const char *allocated, struct buf *out)
{
    buf_adds(out, p->name);
    if (allocated) buf_addf(out, "(allocated: %s)", allocated);
    if (p->n_reservations) buf_adds(out, "(reservations: [");
    for (size_t i = 0; i < p->n_reservations; i++) {
        const Mesos__Resource__ReservationInfo *r = p->reservations[i];
        const char *type = r->type == MESOS__RESOURCE__RESERVATION_INFO__TYPE__STATIC ? "STATIC" : "DYNAMIC";
        buf_addf(out, "%s(%s,%s", i ? "," : "", type, r->role ? r->role : "");
        if (r->principal) buf_addf(out, ",%s", r->principal);
        buf_addc(out, ')');
    }
    if (p->n_reservations) buf_adds(out, "])");
    if (p->disk) buf_addf(out, "[%s]", p->disk->persistence ? p->disk->persistence->id : "");
    if (p->revocable) buf_adds(out, "{REV}");
    if (p->shared) buf_adds(out, "<SHARED>");
    buf_addc(out, ':');
}

static void scalar_text(int64_t milli, struct buf *out)
{
    buf_addf(out, "%.15g", (double)milli / 1000.0);
}

static void item_text(const struct res_item *it, struct buf *out)
{
    if (it->kind->type == MESOS__VALUE__TYPE__SCALAR) {
        scalar_text(it->milli, out);
    } else {
        for (uint32_t i = 0; i < it->n; i++)
            buf_addf(out, "%s%llu-%llu", i ? ", " : "[", (unsigned long long)it->ranges[i].begin,
                     (unsigned long long)it->ranges[i].end);
        buf_addc(out, ']');
    }
}

void res_text(const struct res *r, const char *allocated, struct buf *out)
{
    if (!r->n) buf_adds(out, "{}");
    for (uint32_t i = 0; i < r->n; i++) {
        if (i) buf_adds(out, "; ");
        kind_text(r->v[i].kind->post, allocated, out);
        item_text(&r->v[i], out);
    }
}

void res_text_proto(const Mesos__Resource *p, struct buf *out)
{
    kind_text(p, p->allocation_info ? p->allocation_info->role : NULL, out);
    if (p->type == MESOS__VALUE__TYPE__SCALAR) scalar_text(p->scalar ? res_milli(p->scalar->value) : 0, out);
    if (p->ranges) buf_addc(out, '[');
    for (size_t i = 0; p->ranges && i < p->ranges->n_range; i++)
        buf_addf(out, "%s%llu-%llu", i ? ", " : "", (unsigned long long)p->ranges->range[i]->begin,
                 (unsigned long long)p->ranges->range[i]->end);
    if (p->ranges) buf_addc(out, ']');
}

/* ---------------- parsing ---------------- */

/* Cuts `text` at the first `sep`. *head is the part before it, without the blanks around it. */
static struct str cut(struct str text, char sep, struct str *head)
{
    *head = str_trim(str_cut(&text, sep));
    return text;
}

static size_t count_items(struct str list)
{
    size_t n = 1;
    for (uint32_t i = 0; i < list.n; i++) n += list.p[i] == ',';
    return n;
}

static bool parse_ranges(struct str list, Mesos__Resource *p, struct arena *a)
{
    p->ranges = proto_new(&mesos__value__ranges__descriptor, a);
    p->ranges->range = ARENA_ARRAY(a, Mesos__Value__Range *, count_items(list));
    while (list.n) {
        struct str one, begin, end;
        list = cut(list, ',', &one);
        end = cut(one, '-', &begin);
        Mesos__Value__Range *r = proto_new(&mesos__value__range__descriptor, a);
        int64_t first, last;
        if (!text_parse_i64(begin, &first) || !text_parse_i64(end, &last) || first > last) return false;
        r->begin = (uint64_t)first;
        r->end = (uint64_t)last;
        p->ranges->range[p->ranges->n_range++] = r;
    }
    return p->ranges->n_range > 0;
}

static bool parse_scalar(struct str s, Mesos__Resource *p, struct arena *a)
{
    char *end;
    if (!s.n) return false;
    errno = 0;
    double v = strtod(arena_str(a, s).p, &end);
    if (*end || errno || !isfinite(v) || v < 0 || v > 1e12) return false;
    p->scalar = proto_new(&mesos__value__scalar__descriptor, a);
    p->scalar->value = v;
    return true;
}

/* Parses "name", "name(role)" or "name{REV}". */
static bool parse_head(struct str head, Mesos__Resource *p, struct arena *a)
{
    struct str name;
    if (head.n > 5 && memcmp(head.p + head.n - 5, "{REV}", 5) == 0) {
        p->revocable = proto_new(&mesos__resource__revocable_info__descriptor, a);
        head.n -= 5;
    }
    struct str role = cut(head, '(', &name);
    if (!name.n || (role.n && role.p[role.n - 1] != ')')) return false;
    p->name = (char *)arena_str(a, name).p;
    if (role.n > 1) p->role = (char *)arena_str(a, (struct str){ role.p, role.n - 1 }).p;
    return true;
}

static bool in_brackets(struct str s, char open, char close)
{
    return s.n > 1 && s.p[0] == open && s.p[s.n - 1] == close;
}

static bool parse_value(struct str value, Mesos__Resource *p, struct arena *a)
{
    struct str inner = { value.p + 1, value.n > 2 ? value.n - 2 : 0 };
    if (in_brackets(value, '[', ']')) {
        p->type = MESOS__VALUE__TYPE__RANGES;
        return parse_ranges(inner, p, a);
    }
    p->type = MESOS__VALUE__TYPE__SCALAR;
    return parse_scalar(value, p, a);
}

static bool parse_one(struct res_table *t, struct str one, struct res *r)
{
    struct arena a = { 0 };
    Mesos__Resource p = MESOS__RESOURCE__INIT, *list = &p;
    struct str head, value = str_trim(cut(one, ':', &head));
    bool ok = parse_head(head, &p, &a) && parse_value(value, &p, &a);
    if (ok) res_add_proto(t, r, &list, 1);
    arena_release(&a);
    return ok;
}

int res_parse(struct res_table *t, struct str text, struct res *ret, struct buf *err_text)
{
    struct res r = { 0 };
    while (text.n) {
        struct str one;
        text = cut(text, ';', &one);
        if (!one.n) continue;
        if (!parse_one(t, one, &r)) {
            buf_addf(err_text, "cannot parse resource '%.*s'", STR_ARG(one));
            res_release(&r);
            return ERR_MALFORMED;
        }
    }
    *ret = r;
    return 0;
}
