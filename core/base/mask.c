#include "core/base/mask.h"

#include <ctype.h>

/* True if the authority has a colon that does not introduce a port or belong to an IPv6 address. */
static bool begins_password(const char *authority, const char *end)
{
    const char *p = memchr(authority, ':', (size_t)(end - authority));
    if (!p || *authority == '[') return false;
    for (p++; p < end && isdigit((unsigned char)*p);) p++;
    return p < end && !strchr(",:;)'\"\\?", *p);
}

/* Returns the '@' after the credentials, or NULL. A password that is not percent-encoded may itself contain '@', '/'
 * and spaces, so the search goes on past the authority if that ends in the middle of a password. */
static const char *end_of_credentials(const char *authority, const char *limit)
{
    const char *end = authority;
    while (end < limit && *end != '/' && !isspace((unsigned char)*end)) end++;

    const char *at = memrchr(authority, '@', (size_t)(end - authority));
    if (at || !begins_password(authority, end)) return at;
    return memrchr(end, '@', (size_t)(limit - end));
}

void mask_url_credentials(struct buf *text)
{
    if (!text->len || !memchr(text->data, '@', text->len)) return;

    struct buf masked = { 0 };
    const char *copied = (const char *)text->data, *end = copied + text->len;
    for (const char *next = memmem(copied, text->len, "://", 3); next;) {
        const char *authority = next + 3;
        next = memmem(authority, (size_t)(end - authority), "://", 3);
        const char *at = end_of_credentials(authority, next ? next : end);
        if (!at) continue;
        buf_add(&masked, copied, (size_t)(authority - copied));
        buf_adds(&masked, MASKED);
        copied = at;
    }
    buf_add(&masked, copied, (size_t)(end - copied));

    buf_release(text);
    *text = masked;
}
