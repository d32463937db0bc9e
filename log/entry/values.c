#include "log/entry/values.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/limits.h"

#include <assert.h>

enum { PORTION = 256 << 10 };

void values_from_memory(struct values *v, const void *data, size_t n)
{
    *v = (struct values){ .at = data, .end = (const uint8_t *)data + n };
}

void values_from(struct values *v, values_get get, void *arg)
{
    *v = (struct values){ .get = get, .arg = arg };
}

void values_release(struct values *v)
{
    buf_release(&v->window);
    *v = (struct values){ 0 };
}

static size_t buffered(const struct values *v)
{
    return (size_t)(v->end - v->at);
}

/* At least doubles the buffered bytes, so that a long value is scanned only a few times. */
static int fill(struct values *v)
{
    if (!v->get) return ERR_TRUNCATED;
    size_t left = buffered(v), n;
    if (left >= LIMIT_STORED_VALUE_BYTES) return ERR_TOO_BIG;
    buf_consume(&v->window, v->window.len - left);
    size_t want = left > PORTION ? left : PORTION, room = LIMIT_STORED_VALUE_BYTES - left;
    if (want > room) want = room;
    int err = v->get(buf_reserve(&v->window, want), want, &n, v->arg);
    if (!err) {
        assert(n <= want);
        buf_commit(&v->window, n);
        if (!n) err = ERR_TRUNCATED;
    }
    v->at = v->window.data;
    v->end = v->at + v->window.len;
    return err;
}

static int need(struct values *v, size_t n)
{
    int err = 0;
    while (buffered(v) < n && !err) err = fill(v);
    return err;
}

int values_field(struct values *v, unsigned *ret_type, uint16_t *ret_id)
{
    int err = need(v, 1);
    if (err) return err;
    if (*v->at == TT_STOP) {
        v->at++;
        *ret_type = TT_STOP;
        return 0;
    }
    err = need(v, 3);
    if (err) return err;
    *ret_type = v->at[0];
    *ret_id = (uint16_t)(v->at[1] << 8 | v->at[2]);
    v->at += 3;
    return 0;
}

bool values_next_is(struct values *v, enum ttype type, uint16_t id)
{
    return need(v, 3) == 0 && v->at[0] == type && v->at[1] == id >> 8 && v->at[2] == (id & 0xff);
}

/* The number of elements needs no limit here, since each element must be present in the input. */
int values_list(struct values *v, uint32_t *ret_n)
{
    int err = need(v, 5);
    if (err) return err;
    uint32_t n = get_be32(v->at + 1);
    if (n > INT32_MAX || (n && *v->at != TT_STRUCT)) return ERR_MALFORMED;
    v->at += 5;
    *ret_n = n;
    return 0;
}

int values_i64(struct values *v, int64_t *ret)
{
    int err = need(v, 8);
    if (err) return err;
    *ret = (int64_t)get_be64(v->at);
    v->at += 8;
    return 0;
}

int values_skip(struct values *v, unsigned type, struct str *ret)
{
    for (;;) {
        size_t used;
        int err = buffered(v) ? tbinary_skip(v->at, buffered(v), type, &used) : ERR_TRUNCATED;
        if (!err) {
            if (ret) *ret = (struct str){ (const char *)v->at, (uint32_t)used };
            v->at += used;
            return 0;
        }
        if (err != ERR_TRUNCATED) return err;
        err = fill(v);
        if (err) return err;
    }
}

/* First tries to decode the buffered bytes, which usually hold the whole struct. If they do not, fetches all of it
 * before the second attempt, so that at most one attempt wastes memory. */
int values_struct_sharing(struct values *v, const struct tdesc *d, void **ret, struct arena *a,
                          struct known_configs *known)
{
    size_t used = 0;
    for (bool whole = false;; whole = true) {
        void *obj = arena_alloc(a, d->size);
        if (!obj) return ERR_TOO_BIG;
        int err = buffered(v) ? tbinary_read_sharing(v->at, buffered(v), d, obj, a, &used, known) : ERR_TRUNCATED;
        if (!err) {
            v->at += used;
            *ret = obj;
            return 0;
        }
        if (err != ERR_TRUNCATED || whole) return err;
        struct str bytes;
        err = values_skip(v, TT_STRUCT, &bytes);
        if (err) return err;
        v->at -= bytes.n;
    }
}

int values_struct(struct values *v, const struct tdesc *d, void **ret, struct arena *a)
{
    return values_struct_sharing(v, d, ret, a, NULL);
}

int values_end(struct values *v)
{
    if (buffered(v)) return ERR_MALFORMED;
    int err = fill(v);
    return err == ERR_TRUNCATED ? 0 : err ? err : ERR_MALFORMED;
}
