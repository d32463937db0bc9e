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

    while (p < end && *p != '"') p += *p == '\\' && p + 1 < end ? 2 : 1;
    return p < end ? p + 1 : end;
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
        for (next = verbatim_end(p, end); p < next;) *out++ = *p++;
    }
    return (struct str){ copy, (uint32_t)(out - copy) };
}
