/* Backup files, read in portions: no bytes do harm, and what is read is written and read again as the same state. */
#include "log/entry/backup.h"

#include "core/base/buf.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

struct bytes {
    const uint8_t *p;
    size_t n, portion;
};

static int get(void *to, size_t n, size_t *ret_n, void *arg)
{
    struct bytes *b = arg;
    if (n > b->n) n = b->n;
    if (n > b->portion) n = b->portion;
    if (n) memcpy(to, b->p, n);
    b->p += n;
    b->n -= n;
    *ret_n = n;
    return 0;
}

static int put(const void *data, size_t n, void *arg)
{
    buf_add(arg, data, n);
    return 0;
}

static void check_again(struct store *s, int64_t timestamp_ms)
{
    struct buf out = { 0 };
    struct image *i = image_take(s, timestamp_ms);
    assert(backup_encode(i, 1, put, &out) == 0);
    image_unref(i);
    struct bytes again = { out.data, out.len, out.len };
    struct store *back = store_new();
    struct backup_head head;
    assert(backup_decode(get, &again, back, &head) == 0);
    assert(head.timestamp_ms == timestamp_ms);
    assert(store_hash(back) == store_hash(s));
    store_free(back);
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    if (n < 1) return 0;
    struct bytes in = { data + 1, n - 1, 1 + (size_t)data[0] * data[0] };
    struct store *s = store_new();
    struct backup_head head;
    if (backup_decode(get, &in, s, &head) == 0) check_again(s, head.timestamp_ms);
    store_free(s);
    return 0;
}
