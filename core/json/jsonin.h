/* A scanner for JSON text, as strict as RFC 8259. It accepts valid UTF-8 only; unpaired surrogates in escapes become
 * U+FFFD. All functions skip white space first. They return 0, ERR_MALFORMED, ERR_TRUNCATED, ERR_TOO_BIG or
 * ERR_TOO_DEEP. */
#ifndef AURORA_CORE_JSON_JSONIN_H
#define AURORA_CORE_JSON_JSONIN_H

#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/base/str.h"

struct jsonin {
    const uint8_t *p, *end;
    struct arena *a; /* for decoded strings */
    unsigned depth;  /* objects and arrays around p, at most LIMIT_CODEC_DEPTH */
    bool lax;        /* allow control characters in strings, since Thrift's Python library does not escape them */
    bool gson;       /* allow comments, and strings in single quotes, as Gson does */
};

/* Skips comments and the white space after them. */
void jsonin_skip_comments(struct jsonin *in);

/* The next character, without consuming it, or 0 at the end. */
static inline int jsonin_peek(struct jsonin *in)
{
    while (in->p < in->end && *in->p <= ' ' && (*in->p == ' ' || *in->p == '\n' || *in->p == '\r' || *in->p == '\t'))
        in->p++;
    if (in->gson) jsonin_skip_comments(in);
    return in->p < in->end ? *in->p : 0;
}

static inline bool jsonin_is_string(struct jsonin *in)
{
    int c = jsonin_peek(in);
    return c == '"' || (in->gson && c == '\'');
}

/* Consumes c if it is next. */
static inline bool jsonin_accept(struct jsonin *in, char c)
{
    if (jsonin_peek(in) != c) return false;
    in->p++;
    return true;
}

static inline int jsonin_expect(struct jsonin *in, char c)
{
    if (jsonin_accept(in, c)) return 0;
    return in->p == in->end ? ERR_TRUNCATED : ERR_MALFORMED;
}

/* After a member or element: *ret_more is true after a comma, false after `close`. */
static inline int jsonin_more(struct jsonin *in, char close, bool *ret_more)
{
    *ret_more = jsonin_accept(in, ',');
    return *ret_more ? 0 : jsonin_expect(in, close);
}

/* Decodes a string into the arena. It may take LIMIT_CODEC_STRING_BYTES in the text. */
int jsonin_string(struct jsonin *in, struct str *ret);
/* The same, but returns a part of the text, without a NUL after it, if the string has no escapes. */
int jsonin_borrow_string(struct jsonin *in, struct str *ret);
/* The characters of a number. The caller parses them. */
int jsonin_number(struct jsonin *in, struct str *ret);
/* Consumes the word (true, false or null) if it is next. */
bool jsonin_accept_word(struct jsonin *in, struct str word);
/* Skips any value. */
int jsonin_skip(struct jsonin *in);
/* Returns 0 at the end of the text. */
int jsonin_end(struct jsonin *in);
int jsonin_enter(struct jsonin *in);
static inline void jsonin_leave(struct jsonin *in)
{
    in->depth--;
}

#endif
