#include "admin/server/config/credential_file.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "core/base/textfile.h"

#include <stdlib.h>

#define PRINCIPAL "aurora_authentication_principal"
#define SECRET "aurora_authentication_secret"
#define SPACES " \t\f\r"

struct properties {
    const char *path, *p;
    uint32_t line;
    const char *problem;
    bool dropped_backslash;
    struct arena *arena;
};

/* Skips whitespace, and the ends of continued lines. */
static void skip_spaces(struct properties *r)
{
    for (r->p += strspn(r->p, SPACES); strncmp(r->p, "\\\n", 2) == 0; r->line++) r->p += 2 + strspn(r->p + 2, SPACES);
}

static bool read_code_unit(struct properties *r, uint32_t *ret)
{
    if (strncmp(r->p, "\\u", 2) != 0 || strspn(r->p + 2, "0123456789abcdefABCDEF") < 4) return false;
    const char digits[] = { r->p[2], r->p[3], r->p[4], r->p[5], 0 };
    *ret = (uint32_t)strtoul(digits, NULL, 16);
    r->p += 6;
    return true;
}

static void read_escape(struct properties *r, struct buf *out)
{
    static const char letters[] = "tnrf", controls[] = "\t\n\r\f";
    uint32_t code, low;
    if (read_code_unit(r, &code)) {
        if ((code & 0xfc00) == 0xd800 && read_code_unit(r, &low))
            code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
        utf8_add(out, code);
        return;
    }

    if (!*++r->p) return;
    const char *letter = strchr(letters, *r->p);
    if (*r->p == 'u') r->problem = "\\u must be followed by four hexadecimal digits; write a backslash as \\\\";
    r->dropped_backslash |= !letter && !strchr("\\=:#! ", *r->p);
    buf_add(out, letter ? &controls[letter - letters] : r->p, 1);
    r->p++;
}

/* Reads a key or a value, up to an unescaped character of `ends`. */
static struct str read_token(struct properties *r, const char *ends)
{
    struct buf out = { 0 };
    size_t trimmed = 0;
    while (!r->problem && !strchr(ends, *r->p)) {
        bool is_space = strchr(SPACES, *r->p) != NULL;
        if (*r->p != '\\')
            buf_addc(&out, *r->p++);
        else if (r->p[1] == '\n')
            skip_spaces(r);
        else
            read_escape(r, &out);
        if (!is_space) trimmed = out.len;
    }

    out.len = trimmed;
    return buf_take(&out, r->arena);
}

static void warn_about(const struct properties *r, struct str key, const char *what)
{
    log_settings_warning(arena_textf(r->arena, "%s:%u: %s %s", r->path, r->line, key.p, what));
}

/* NULL for a key that is not ours. */
static struct str *setting_of(struct settings *s, struct str key)
{
    if (str_eq(key, STR(PRINCIPAL))) return &s->principal;
    if (str_eq(key, STR(SECRET))) return &s->secret;
    return NULL;
}

static bool is_quoted(struct str value)
{
    return value.n > 1 && strchr("\"'", *value.p) && value.p[value.n - 1] == *value.p;
}

static void read_property(struct properties *r, struct settings *s)
{
    struct str key = read_token(r, SPACES "=:\n");
    skip_spaces(r);
    if (*r->p == '=' || *r->p == ':') r->p++;
    skip_spaces(r);
    r->dropped_backslash = false;
    struct str value = read_token(r, "\n");

    struct str *to = setting_of(s, key);
    if (!to || r->problem) return;
    if (to->p) warn_about(r, key, "is repeated; the last value is used");
    if (r->dropped_backslash) warn_about(r, key, "has a backslash that is dropped; double it to keep it");
    if (strstr(value.p, " #") || is_quoted(value))
        warn_about(r, key, "has quotes or a comment, which are part of the value in a properties file");
    *to = value;
}

int credential_file_read(struct settings *s, const char *path, struct str bytes, struct buf *err_text)
{
    struct properties r = { .path = path, .line = 1, .arena = &s->arena };
    struct buf text = { 0 };
    buf_add_str(&text, bytes);
    r.problem = textfile_decode_properties(&text, &r.line);

    for (r.p = buf_cstr(&text); !r.problem && *r.p;) {
        if (strchr(SPACES "\n", *r.p))
            r.line += *r.p++ == '\n';
        else if (*r.p == '#' || *r.p == '!')
            r.p += strcspn(r.p, "\n");
        else
            read_property(&r, s);
    }
    buf_release(&text);

    if (r.problem)
        buf_addf(err_text, "%s:%u: %s", path, r.line, r.problem);
    else if (!s->principal.n || !s->secret.n)
        buf_addf(err_text, "%s: the file must set " PRINCIPAL " and " SECRET, path);
    else
        return 0;
    return ERR_INVALID;
}
