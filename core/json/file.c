#include "core/json/file.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/base/textfile.h"

enum { LIMIT_REPEATED_WARNINGS = 20 };

__attribute__((format(printf, 4, 0))) static void format_message(struct buf *out, const struct json_file *f,
                                                                 const struct node *n, const char *fmt, va_list ap)
{
    size_t start = out->len;
    buf_addf(out, "%s:", f->path);
    text_position(out, f->text, n->start);
    buf_adds(out, ": ");
    buf_vaddf(out, fmt, ap);
    for (size_t i = start; i < out->len; i++)
        if (out->data[i] < ' ') out->data[i] = '?';
}

int json_file_error(const struct json_file *f, const struct node *n, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    format_message(f->error, f, n, fmt, ap);
    va_end(ap);
    return ERR_INVALID;
}

void json_file_warning(const struct json_file *f, const struct node *n, const char *fmt, ...)
{
    struct buf message = { 0 };
    va_list ap;
    va_start(ap, fmt);
    format_message(&message, f, n, fmt, ap);
    va_end(ap);
    (f->warn ? f->warn : log_settings_warning)(buf_cstr(&message));
    buf_release(&message);
}

static bool decode_text(struct json_file *f)
{
    struct buf content = { 0 };
    uint32_t line;
    buf_add_str(&content, f->text);
    const char *problem = textfile_decode(&content, &line);
    if (problem)
        buf_addf(f->error, "%s:%u: %s", f->path, line, problem);
    else
        f->text = json_strip_comments(str_c(buf_cstr(&content)), f->arena);
    buf_release(&content);
    return !problem;
}

const struct node *json_file_parse(struct json_file *f)
{
    if (!decode_text(f)) return NULL;

    struct node place = { 0 };
    const char *why, *ignored;
    const struct node *root = node_parse(f->text, f->arena, &place.start, &why);
    if (!root) {
        /* Aurora and earlier releases stop reading after the value, so files with a stray brace are in use. */
        struct str value = { f->text.p, (uint32_t)(place.start - f->text.p) };
        root = node_parse(value, f->arena, &ignored, &ignored);
        if (!root) {
            json_file_error(f, &place, "%s", why);
            return NULL;
        }
        json_file_warning(f, &place, "text after the end of the value is ignored");
        f->text = value;
    }

    const struct node *n = NULL;
    for (int i = 0; i < LIMIT_REPEATED_WARNINGS && (n = node_next_repeated(root, n)); i++)
        json_file_warning(f, n, "field \"%.*s\" is repeated; remove one", STR_ARG(n->name));
    return root;
}

int json_file_check_object(const struct json_file *f, const struct node *n, const char *what, const char *known)
{
    if (n->kind != NODE_OBJECT) return json_file_error(f, n, "%s must be an object with the fields %s", what, known);

    for (const struct node *m = n->first; m; m = m->next) {
        bool found = false;
        for (struct str rest = str_c(known); rest.n && !found;) found = str_eq(str_trim(str_cut(&rest, ',')), m->name);
        if (!found) return json_file_error(f, m, "unknown field \"%.*s\"; %s has %s", STR_ARG(m->name), what, known);
    }
    return 0;
}

struct str json_file_scalar(const struct node *n)
{
    if (!n) return STR("");
    return n->kind == NODE_STRING ? n->string : n->source;
}
