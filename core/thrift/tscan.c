#include "core/base/endian.h"
#include "core/thrift/tscan.h"

/* What `head` is. Old messages have no version and begin with the length of the name. */
enum { PART_VERSION, PART_NAME, PART_FIELD, PART_STRING, PART_LIST, PART_MAP };

static void want(struct tscan *s, uint8_t part, uint8_t bytes)
{
    s->part = part;
    s->need = bytes;
    s->have = 0;
}

void tscan_begin(struct tscan *s)
{
    *s = (struct tscan){ 0 };
    want(s, PART_VERSION, 4);
}

/* The size of a value of this type, or 0 if it varies. */
static unsigned width(uint8_t type)
{
    static const uint8_t widths[] = {
        [TT_BOOL] = 1, [TT_I8] = 1, [TT_DOUBLE] = 8, [TT_I16] = 2, [TT_I32] = 4, [TT_I64] = 8
    };
    return type < sizeof(widths) ? widths[type] : 0;
}

static bool push(struct tscan *s, struct tscan_level l)
{
    if (s->depth == LIMIT_CODEC_DEPTH) return false;
    s->levels[s->depth++] = l;
    return true;
}

/* Begins a value. False: the type is unknown, or the nesting too deep. */
static bool enter(struct tscan *s, uint8_t type)
{
    s->skip += width(type);
    if (type == TT_STRUCT) return push(s, (struct tscan_level){ .type = TT_STRUCT });
    if (type == TT_STRING) want(s, PART_STRING, 4);
    if (type == TT_LIST || type == TT_SET) want(s, PART_LIST, 5);
    if (type == TT_MAP) want(s, PART_MAP, 6);
    return s->need || width(type);
}

/* In a list or set, key and value are both the type of the elements. */
static bool enter_container(struct tscan *s, uint8_t type, uint8_t key, uint8_t value, uint32_t n)
{
    unsigned per = type == TT_MAP ? 2 : 1;
    if (n > INT32_MAX) return false;
    if (!width(key) || !width(value))
        return push(s, (struct tscan_level){ .type = type, .v = { value, key }, .left = (uint64_t)n * per });
    s->skip += (uint64_t)n * (per == 2 ? width(key) + width(value) : width(key));
    return true;
}

/* Handles a complete `head`. */
static bool take(struct tscan *s)
{
    const uint8_t *h = s->head;
    uint32_t n = get_be32(h);
    s->need = 0;
    switch (s->part) {
    case PART_VERSION:
        if (n > INT32_MAX) {
            want(s, PART_NAME, 4);
            return true;
        }
        s->skip = (uint64_t)n + 5; /* name, type, number */
        return enter(s, TT_STRUCT);
    case PART_NAME:
        s->skip = (uint64_t)n + 4; /* name, number */
        return n <= INT32_MAX && enter(s, TT_STRUCT);
    case PART_FIELD:
        if (*h == TT_STOP) {
            s->depth--;
            return true;
        }
        s->skip = 2; /* the field's id */
        return enter(s, *h);
    case PART_STRING:
        s->skip = n;
        return n <= INT32_MAX;
    case PART_LIST:
        return enter_container(s, TT_LIST, h[0], h[0], get_be32(h + 1));
    default:
        return enter_container(s, TT_MAP, h[0], h[1], get_be32(h + 2));
    }
}

/* Continues until a `head` must be read or the message ends. False: it is not valid. */
static bool find_next(struct tscan *s)
{
    while (!s->need && s->depth) {
        struct tscan_level *l = &s->levels[s->depth - 1];
        if (l->type == TT_STRUCT)
            want(s, PART_FIELD, 1);
        else if (!l->left)
            s->depth--;
        else if (!enter(s, l->v[--l->left & 1 && l->type == TT_MAP]))
            return false;
    }
    return true;
}

enum tscan_result tscan_feed(struct tscan *s, const void *data, size_t n, size_t *ret_used)
{
    const uint8_t *p = data;
    size_t at = 0;
    while (s->need) {
        size_t skipped = s->skip < n - at ? (size_t)s->skip : n - at;
        s->skip -= skipped;
        at += skipped;
        if (at == n) break;
        s->head[s->have++] = p[at++];
        if (s->have == s->need && !(take(s) && find_next(s))) return TSCAN_BAD;
    }
    *ret_used = at;
    return s->need ? TSCAN_MORE : TSCAN_DONE;
}
