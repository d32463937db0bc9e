#include "core/base/uuid.h"

static char *put_hex(char *out, uint64_t v, int digits)
{
    while (digits--) *out++ = "0123456789abcdef"[v >> (4 * digits) & 15];
    return out;
}

/* Each new task has one, so this does without snprintf(), which takes ten times as long. */
void uuid_format(char out[UUID_SIZE], uint64_t high, uint64_t low)
{
    out = put_hex(out, high >> 32, 8);
    *out++ = '-';
    out = put_hex(out, high >> 16, 4);
    *out++ = '-';
    out = put_hex(out, 0x4000 | (high & 0xfff), 4);
    *out++ = '-';
    out = put_hex(out, 0x8000 | (low >> 48 & 0x3fff), 4);
    *out++ = '-';
    *put_hex(out, low, 12) = 0;
}

void uuid_random(char out[UUID_SIZE], struct rng *r)
{
    uint64_t high = rng_next(r), low = rng_next(r);
    uuid_format(out, high, low);
}

struct str uuid_new(struct rng *r, struct arena *a)
{
    char *text = arena_alloc(a, UUID_SIZE);
    uuid_random(text, r);
    return str_c(text);
}
