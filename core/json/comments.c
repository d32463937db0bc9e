/* Turns JSON as people write it into strict JSON. */
#include "core/json/tree.h"

/* The end of the comment that starts at p, or p if none does. */
static const char *comment_end(const char *p, const char *end)
{
    size_t left = (size_t)(end - p);
    if (*p == '#' || (left > 1 && p[0] == '/' && p[1] == '/')) {
        while (p < end && *p != '\n' && *p != '\r') p++;
        return p;
    }
    if (left < 2 || p[0] != '/' || p[1] != '*') return p;

    const char *close = memmem(p + 2, left - 2, "*/", 2);
    return close ? close + 2 : p;
}

/* The end of what is copied unchanged from p: a string, or one byte. A slash that starts no comment makes the text
 * invalid, so the rest is not searched for comments. */
static const char *verbatim_end(const char *p, const char *end)
{
    if (*p == '/') return end;
    if (*p++ != '"') return p;

    /* A quote ends the string unless it follows an odd number of backslashes. */
    for (const char *quote; (quote = memchr(p, '"', (size_t)(end - p))); p = quote + 1) {
        const char *backslashes = quote;
        while (backslashes > p && backslashes[-1] == '\\') backslashes--;
        if ((quote - backslashes) % 2 == 0) return quote + 1;
    }
    return end;
}

struct str json_strip_comments(struct str text, struct arena *a)
{
    if (!text.n) return STR("");

    char *copy = arena_alloc(a, (size_t)text.n + 1), *out = copy;
    char *comma = NULL; /* the last token, if it is a comma that follows a value */
    bool after_value = false;
    for (const char *p = text.p, *end = p + text.n; p < end;) {
        const char *next = comment_end(p, end);
        if (next > p) {
            for (; p < next; p++)
                if ((*p & 0xc0) != 0x80) *out++ = *p == '\n' ? '\n' : ' ';
            continue;
        }

        if (!strchr(" \t\r\n", *p)) {
            if (comma && (*p == '}' || *p == ']')) *comma = ' ';
            comma = *p == ',' && after_value ? out : NULL;
            after_value = !strchr("{[,:", *p);
        }
        size_t n = (size_t)(verbatim_end(p, end) - p);
        memcpy(out, p, n);
        out += n;
        p += n;
    }
    return (struct str){ copy, (uint32_t)(out - copy) };
}
