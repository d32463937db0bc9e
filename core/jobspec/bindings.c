#include "core/jobspec/bindings.h"

#include "core/base/text.h"

#include <ctype.h>

/* The index of the name whose {{name}} begins the text, or b->n. */
static uint32_t find_name(const struct bindings *b, struct str text)
{
    for (uint32_t i = 0; i < b->n; i++) {
        struct str name = b->names[i];
        if (text.n < name.n + 4 || memcmp(text.p + 2, name.p, name.n) != 0) continue;
        if (str_has_prefix(str_skip(text, name.n + 2), "}}")) return i;
    }
    return b->n;
}

/* The text begins with two braces. Other programs' templates, such as {{.State}} and {{json .}}, are no names, and
 * Thermos binds its own on the agent. */
static void note_unbound(struct bindings *b, struct str text)
{
    uint32_t end = 2;
    while (end < text.n && text.p[end] && (isalnum((unsigned char)text.p[end]) || strchr("_-. ", text.p[end]))) end++;
    struct str name = str_trim((struct str){ text.p + 2, end - 2 });
    if (!name.n || !str_has_prefix(str_skip(text, end), "}}")) return;
    if (name.p[0] == '.' || name.p[0] == '-' || memchr(name.p, ' ', name.n)) return;
    if (str_has_prefix(name, "thermos.") || str_has_prefix(name, "mesos.")) return;
    b->unbound = arena_str(b->arena, (struct str){ text.p, end + 2 });
}

static void add_value(struct bindings *b, struct buf *out, struct str value, bool in_json)
{
    b->is_too_large |= value.n > b->bytes_left;
    if (b->is_too_large) return;
    b->bytes_left -= value.n;
    if (!in_json) {
        buf_add_str(out, value);
        return;
    }

    struct buf quoted = { 0 };
    text_json_string(&quoted, value, false);
    buf_add(out, quoted.data + 1, quoted.len - 2);
    buf_release(&quoted);
}

/* Appends what the two braces at the beginning of the text stand for. Returns the number of bytes that it has read. */
static uint32_t replace_one(struct bindings *b, struct buf *out, struct str text, bool in_json)
{
    if (b->is_strict && str_has_prefix(text, "{{{{")) {
        buf_adds(out, "{{");
        return 4;
    }

    uint32_t i = find_name(b, text);
    if (i == b->n) {
        if (b->is_strict && !b->unbound.p) note_unbound(b, text);
        buf_addc(out, '{');
        return 1;
    }
    if (b->is_used) b->is_used[i] = true;
    add_value(b, out, b->values[i], in_json);
    return b->names[i].n + 4;
}

static struct str replace_all(struct bindings *b, struct str text, bool in_json)
{
    const char *braces = text.n ? memmem(text.p, text.n, "{{", 2) : NULL;
    if (!braces) return text;

    struct buf out = { 0 };
    for (; braces; braces = memmem(text.p, text.n, "{{", 2)) {
        buf_add(&out, text.p, (size_t)(braces - text.p));
        text = str_skip(text, (uint32_t)(braces - text.p));
        text = str_skip(text, replace_one(b, &out, text, in_json));
    }
    buf_add_str(&out, text);
    return buf_take(&out, b->arena);
}

struct str bindings_apply_yaml(struct str key_or_value, void *bindings)
{
    return replace_all(bindings, key_or_value, false);
}

struct str bindings_apply_json(struct bindings *b, struct str text)
{
    /* A name in a comment needs no value. */
    if (b->is_strict) text = json_strip_comments(text, b->arena);
    return json_strip_comments(replace_all(b, text, true), b->arena);
}

struct str bindings_error(const struct bindings *b, struct str written, struct text_location *ret_at)
{
    *ret_at = (struct text_location){ 1, 1 };
    if (b->is_too_large) return STR("the file is too large with its values");
    if (!b->unbound.p) return (struct str){ 0 };

    const char *at = memmem(written.p, written.n, b->unbound.p, b->unbound.n);
    if (at) *ret_at = text_locate(written, at);

    struct str inside = { b->unbound.p + 2, b->unbound.n - 4 }, name = str_trim(inside);
    if (name.n < inside.n)
        return arena_strf(b->arena, "%s is not bound. Remove its spaces, or write {{%s to keep it as text.",
                          b->unbound.p, b->unbound.p);
    return arena_strf(b->arena, "%s is not bound. Add --bind %.*s=VALUE, or write {{%s to keep it as text.",
                      b->unbound.p, STR_ARG(name), b->unbound.p);
}

struct str bindings_escape(struct str text, struct arena *a)
{
    struct buf out = { 0 };
    const char *rest = text.p, *end = text.p + text.n;
    for (const char *braces; (braces = memmem(rest, (size_t)(end - rest), "{{", 2)); rest = braces + 2) {
        buf_add(&out, rest, (size_t)(braces - rest));
        buf_adds(&out, "{{{{");
    }
    buf_add(&out, rest, (size_t)(end - rest));

    return buf_take(&out, a);
}
