#include "core/base/interpolation.h"

#include <assert.h>
#include <ctype.h>

enum { MAX_DEPTH = 16 }; /* of defaults within defaults */

#define MALFORMED "\"${\" must be followed by a name and \"}\"; write $$ for a dollar sign"

/* Empty if the text does not start with a name. */
static struct str take_name(struct str *rest)
{
    struct str name = { rest->p, 0 };
    if (rest->n && isdigit((unsigned char)rest->p[0])) return name;
    while (name.n < rest->n && (isalnum((unsigned char)rest->p[name.n]) || rest->p[name.n] == '_')) name.n++;
    *rest = str_skip(*rest, name.n);
    return name;
}

/* Takes the text up to the brace that closes an open one, and that brace. False if there is none. */
static bool take_braced(struct str *rest, struct str *ret)
{
    uint32_t open = 1;
    for (uint32_t i = 0; i < rest->n; i++) {
        if (rest->p[i] == '{') open++;
        if (rest->p[i] == '}') open--;
        if (open) continue;
        *ret = (struct str){ rest->p, i };
        *rest = str_skip(*rest, i + 1);
        return true;
    }
    return false;
}

static void add_variable(struct interpolation *in, struct str name, struct buf *out)
{
    struct str value = in->source.lookup(in->source.arg, name);
    if (value.p)
        buf_add_str(out, value);
    else if (!in->unset.p)
        in->unset = name;
}

static const char *add_text(struct interpolation *in, struct str text, unsigned depth, struct buf *out);

/* `inner` is what stands between "${" and "}". */
static const char *add_expression(struct interpolation *in, struct str inner, unsigned depth, struct buf *out)
{
    struct str name = take_name(&inner);
    if (!name.n) return MALFORMED;
    if (!inner.n) {
        add_variable(in, name, out);
        return NULL;
    }

    bool has_colon = inner.p[0] == ':';
    if (has_colon) inner = str_skip(inner, 1);
    if (!inner.n) return MALFORMED;
    char operation = inner.p[0];
    struct str word = str_skip(inner, 1), value = in->source.lookup(in->source.arg, name);
    bool is_set = value.p && (value.n || !has_colon);

    if (operation == '+') return is_set ? add_text(in, word, depth + 1, out) : NULL;
    if (operation != '-' && operation != '?') return MALFORMED;
    if (is_set) {
        buf_add_str(out, value);
        return NULL;
    }
    if (operation == '-') return add_text(in, word, depth + 1, out);

    in->required = name;
    in->message = word;
    return "a required variable is not set";
}

/* *rest follows a dollar sign. */
static const char *add_reference(struct interpolation *in, struct str *rest, unsigned depth, struct buf *out)
{
    if (str_has_prefix(*rest, "{")) {
        struct str inner;
        *rest = str_skip(*rest, 1);
        if (!take_braced(rest, &inner)) return MALFORMED;
        return add_expression(in, inner, depth, out);
    }

    struct str name = take_name(rest);
    if (name.n) {
        add_variable(in, name, out);
        return NULL;
    }

    if (str_has_prefix(*rest, "$")) *rest = str_skip(*rest, 1);
    buf_addc(out, '$');
    return NULL;
}

static const char *add_text(struct interpolation *in, struct str text, unsigned depth, struct buf *out)
{
    if (depth > MAX_DEPTH) return "the variables are nested too deeply";
    while (text.n) {
        uint32_t n = text.n;
        struct str plain = str_cut(&text, '$');
        buf_add_str(out, plain);
        const char *problem = plain.n < n ? add_reference(in, &text, depth, out) : NULL;
        if (problem) return problem;
        if (out->len > in->max_bytes) return "the values are too large once their variables are replaced";
    }
    return NULL;
}

const char *interpolate(struct interpolation *in, struct str text, struct buf *out)
{
    assert(in->source.lookup);
    in->unset = in->required = in->message = (struct str){ 0 };
    return add_text(in, text, 0, out);
}
