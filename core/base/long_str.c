#include "core/base/long_str.h"

#include <assert.h>

struct str long_str_join(struct long_str s, struct arena *a)
{
    if (!s.parts) return s.str;
    char *joined = arena_alloc_unset(a, (size_t)s.str.n + 1), *end = joined;
    assert(joined);
    for (const struct str *part = s.parts; part < s.parts + s.n_parts; end += part++->n) memcpy(end, part->p, part->n);
    assert(end == joined + s.str.n);
    *end = 0;
    return (struct str){ joined, s.str.n };
}

int long_str_cmp(struct long_str x, struct long_str y)
{
    if (x.parts && x.parts == y.parts) return 0;
    struct arena a = { 0 };
    int order = str_cmp(long_str_join(x, &a), long_str_join(y, &a));
    arena_release(&a);
    return order;
}

/* The next double quote that no backslash escapes, or NULL. */
static const char *next_quote(const char *from, const char *end)
{
    for (const char *quote = from; (quote = memchr(quote, '"', (size_t)(end - quote))); quote++) {
        const char *escapes = quote;
        while (escapes > from && escapes[-1] == '\\') escapes--;
        if ((quote - escapes) % 2 == 0) return quote;
    }
    return NULL;
}

struct long_str long_str_cut(struct str s, uint32_t min_bytes, struct arena *a)
{
    if (s.n < min_bytes) return long_str(s);
    const char *rest = s.p, *end = s.p + s.n, *open, *close;
    struct str *parts = NULL;
    uint32_t n = 0;
    for (const char *at = s.p; (open = next_quote(at, end)) && (close = next_quote(++open, end)); at = close + 1) {
        if (close - open < min_bytes) continue;
        if (!parts) parts = ARENA_ARRAY(a, struct str, (size_t)s.n / min_bytes * 2 + 1);
        parts[n++] = (struct str){ rest, (uint32_t)(open - rest) };
        parts[n++] = (struct str){ open, (uint32_t)(close - open) };
        rest = close;
    }
    if (parts) parts[n++] = (struct str){ rest, (uint32_t)(end - rest) };
    return (struct long_str){ s, parts, n };
}
