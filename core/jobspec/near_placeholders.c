/* Text that was probably meant as a placeholder. It is not replaced, so a program may get it as its password. Percent
 * signs are also common in URLs, SQL and log formats, which must not cause a warning. */
#include "core/jobspec/field.h"
#include "core/launch/placeholders.h"

#include <ctype.h>

enum { MAX_WORD_BYTES = 100, MAX_KEYWORD_BYTES = 16, SHORT_KEYWORD_BYTES = 4 };

static const struct spelling {
    const char *keyword;
    bool has_name;
} spellings[] = { { "host_port", true }, { "secret", true },    { "port", true },
                  { "host", false },     { "instance", false }, { "job", false } };

/* Whether it is the keyword with two neighboring letters exchanged. */
static bool is_transposed(struct str typed, const char *keyword)
{
    if (typed.n != strlen(keyword)) return false;
    uint32_t i = 0;
    while (i + 2 < typed.n && typed.p[i] == keyword[i]) i++;
    return typed.p[i] == keyword[i + 1] && typed.p[i + 1] == keyword[i] &&
           memcmp(typed.p + i + 2, keyword + i + 2, typed.n - i - 2) == 0;
}

/* As in %HOST%, %jobs%, %instance_id% and %secret.db%. */
static bool extends_keyword(struct str typed, const struct spelling *s)
{
    uint32_t n = (uint32_t)strlen(s->keyword);
    if (typed.n < n || edit_distance((struct str){ typed.p, n }, s->keyword) > 0) return false;
    struct str rest = { typed.p + n, typed.n - n };
    if (!rest.n || str_eq(rest, STR("s")) || str_eq(rest, STR("name"))) return true;
    return !isalnum((unsigned char)rest.p[0]);
}

static bool resembles(struct str typed, bool has_name, const struct spelling *s)
{
    /* A first letter is seldom mistyped, and this keeps the search cheap. */
    if (!typed.n || tolower((unsigned char)typed.p[0]) != s->keyword[0]) return false;

    if (extends_keyword(typed, s) || is_transposed(typed, s->keyword)) return true;
    if (has_name != s->has_name || typed.n > MAX_KEYWORD_BYTES) return false;
    if (strlen(s->keyword) > SHORT_KEYWORD_BYTES) return edit_distance(typed, s->keyword) <= (has_name ? 2u : 1u);

    /* One letter turns a short keyword into another word, such as "post". */
    return has_name && edit_distance(typed, s->keyword) == 1;
}

/* `word` follows a percent sign. NULL if it is unlike any placeholder. */
static const struct spelling *find_meant(struct str word, bool is_closed)
{
    struct str name = word, typed = str_trim(str_cut(&name, ':'));
    name = str_trim(name);

    /* Without the second sign, as in date +%H:%M, only a secret is worth the risk of a false warning. */
    bool is_prose = memchr(typed.p, ' ', typed.n) || (name.n && memchr(name.p, ' ', name.n));
    if ((!is_closed || is_prose) && !str_has_prefix(word, "secret:")) return NULL;

    for (size_t i = 0; i < sizeof(spellings) / sizeof(*spellings); i++)
        if (resembles(typed, name.n > 0, &spellings[i])) return &spellings[i];
    return NULL;
}

static const char *corrected(struct str word, const struct spelling *meant, struct arena *a)
{
    if (!meant->has_name) return arena_textf(a, "%%%s%%", meant->keyword);
    str_cut(&word, ':');
    struct str name = str_trim(word);
    if (!secret_name_valid(name)) name = STR("NAME");
    return arena_textf(a, "%%%s:%.*s%%", meant->keyword, STR_ARG(name));
}

/* `text` has no placeholder. */
static void search_between(struct jobspec_report *r, const char *where, struct str text)
{
    const char *end = text.p + text.n;
    for (const char *at = text.p; r->n_warnings < LIMIT_JOB_WARNINGS && (at = memchr(at, '%', (size_t)(end - at)));) {
        struct str word = { ++at, 0 };
        while (at + word.n < end && word.n < MAX_WORD_BYTES && !strchr("%\n", at[word.n])) word.n++;
        bool is_closed = at + word.n < end && at[word.n] == '%';
        const struct spelling *meant = word.n ? find_meant(word, is_closed) : NULL;
        if (!meant) continue;

        report_warning(r, NULL, "%s: %s is no placeholder, and stays as it is; did you mean %s?", where,
                       report_quote(r, (struct str){ at - 1, word.n + 1 + is_closed }),
                       corrected(word, meant, r->arena));
        at += word.n + is_closed;
    }
}

void report_near_placeholders(struct jobspec_report *r, const char *where, struct str text)
{
    if (!text.n) return;
    struct placeholder p;
    for (const char *done = text.p; placeholder_next(&text, &p); done = text.p)
        search_between(r, where, (struct str){ done, (uint32_t)(p.whole.p - done) });
    search_between(r, where, text);
}
