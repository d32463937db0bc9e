/* A string with a length, in memory that somebody else owns. `p == NULL` means "unset", which differs from "". The
 * program puts a NUL byte after every str that it creates, not counted in `n`, so that `%s` works on text without NUL
 * bytes. */
#ifndef AURORA_CORE_BASE_STR_H
#define AURORA_CORE_BASE_STR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct str {
    const char *p;
    uint32_t n;
};

/* A string literal as a str. */
#define STR(lit) ((struct str){ "" lit, sizeof(lit) - 1 })
/* The arguments for "%.*s". */
#define STR_ARG(s) (int)(s).n, (s).p ? (s).p : ""

/* A C string as a str. NULL becomes the unset str. */
static inline struct str str_c(const char *z)
{
    return (struct str){ z, z ? (uint32_t)strlen(z) : 0 };
}

/* Two unset strings are equal. An unset string differs from "". */
static inline bool str_eq(struct str a, struct str b)
{
    if (!a.p || !b.p) return a.p == b.p;
    return a.n == b.n && (a.p == b.p || memcmp(a.p, b.p, a.n) == 0);
}

/* Ignores the case of ASCII letters. An unset string equals "". */
static inline bool str_eq_nocase(struct str a, struct str b)
{
    return a.n == b.n && (!a.n || strncasecmp(a.p, b.p, a.n) == 0);
}

static inline bool str_has_prefix(struct str s, const char *prefix)
{
    size_t n = strlen(prefix);
    return s.n >= n && memcmp(s.p, prefix, n) == 0;
}

static inline bool str_has_suffix(struct str s, struct str suffix)
{
    return s.n >= suffix.n && memcmp(s.p + s.n - suffix.n, suffix.p, suffix.n) == 0;
}

static inline bool str_contains(struct str s, const char *part)
{
    return s.n && memmem(s.p, s.n, part, strlen(part));
}

/* Whether it is a letter or a digit of ASCII, or one of `others`. */
static inline bool char_is_alnum_or(char c, const char *others)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || (c && strchr(others, c));
}

/* Whether it is not empty, and has only such characters. */
static inline bool str_is_alnum_or(struct str s, const char *others)
{
    for (uint32_t i = 0; i < s.n; i++)
        if (!char_is_alnum_or(s.p[i], others)) return false;
    return s.n > 0;
}

/* Without its first n bytes, which it must have. */
static inline struct str str_skip(struct str s, uint32_t n)
{
    return (struct str){ s.p + n, s.n - n };
}

/* Compares bytes, as memcmp() does. A prefix sorts before the longer string, and an unset string before "". */
static inline int str_cmp(struct str a, struct str b)
{
    if (!a.p || !b.p) return (a.p != NULL) - (b.p != NULL);
    uint32_t n = a.n < b.n ? a.n : b.n;
    int d = n ? memcmp(a.p, b.p, n) : 0;
    return d ? d : (a.n > b.n) - (a.n < b.n);
}

/* Without the blanks (space, \t, \n, \v, \f, \r) at both ends. */
static inline struct str str_trim(struct str s)
{
    static const char blanks[6] = " \t\n\v\f\r";
    while (s.n && memchr(blanks, s.p[0], sizeof(blanks))) s.p++, s.n--;
    while (s.n && memchr(blanks, s.p[s.n - 1], sizeof(blanks))) s.n--;
    return s;
}

/* Copies s and a NUL to *at, and moves *at past them. An unset str stays unset, and takes no room. */
static inline struct str str_put(char **at, struct str s)
{
    if (!s.p) return s;
    char *copy = memcpy(*at, s.p, s.n);
    copy[s.n] = 0;
    *at += s.n + 1;
    return (struct str){ copy, s.n };
}

/* The text up to the first `sep`, or all of it. *rest keeps what follows. */
static inline struct str str_cut(struct str *rest, char sep)
{
    const char *at = rest->n ? memchr(rest->p, sep, rest->n) : NULL;
    struct str head = { rest->p, at ? (uint32_t)(at - rest->p) : rest->n };
    uint32_t used = head.n + (at ? 1 : 0);
    *rest = (struct str){ rest->p + used, rest->n - used };
    return head;
}

static inline bool strs_contain(const struct str *v, uint32_t n, struct str s)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(v[i], s)) return true;
    return false;
}

/* Whether the item is in a list with this separator. */
static inline bool str_list_has(struct str list, char sep, struct str item)
{
    while (list.n)
        if (str_eq(str_cut(&list, sep), item)) return true;
    return false;
}

static inline bool str_is_one_of(struct str word, const char *words)
{
    return str_list_has(str_c(words), ' ', word);
}

#endif
