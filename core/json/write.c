#include "core/json/write.h"

#include "core/base/text.h"

void json_add_separator(struct buf *out)
{
    if (out->len && !strchr("{[:,", out->data[out->len - 1])) buf_addc(out, ',');
}

void json_add_name(struct buf *out, struct str name)
{
    json_add_separator(out);
    text_json_string(out, name, false);
    buf_addc(out, ':');
}

void json_add_string_field(struct buf *out, const char *name, struct str value)
{
    json_add_name(out, str_c(name));
    text_json_string(out, value, false);
}

void json_add_number(struct buf *out, double value)
{
    size_t start = out->len;
    for (int digits = 15; digits <= 17; digits++) {
        out->len = start;
        buf_addf(out, "%.*g", digits, value);
        struct str written = { (const char *)out->data + start, (uint32_t)(out->len - start) };
        double again;
        if (text_parse_double(written, &again) && again == value) return;
    }
}

void json_add_int_field(struct buf *out, const char *name, int64_t value)
{
    json_add_name(out, str_c(name));
    buf_add_decimal(out, value);
}

void json_add_bool_field(struct buf *out, const char *name, bool value)
{
    json_add_name(out, str_c(name));
    buf_adds(out, value ? "true" : "false");
}

void json_add_base64_field(struct buf *out, const char *name, struct str bytes)
{
    json_add_name(out, str_c(name));
    buf_addc(out, '"');
    text_base64(out, bytes, true);
    buf_addc(out, '"');
}

void json_add_raw_field(struct buf *out, const char *name, const char *fmt, ...)
{
    json_add_name(out, str_c(name));
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(out, fmt, ap);
    va_end(ap);
}

void json_add_string_element(struct buf *out, struct str value)
{
    json_add_separator(out);
    text_json_string(out, value, false);
}

void json_add_int_element(struct buf *out, int64_t value)
{
    json_add_separator(out);
    buf_add_decimal(out, value);
}

/* ---- objects and arrays ---- */

void json_begin_object(struct buf *out)
{
    buf_addc(out, '{');
}

void json_begin_object_field(struct buf *out, const char *name)
{
    json_add_name(out, str_c(name));
    buf_addc(out, '{');
}

void json_begin_object_element(struct buf *out)
{
    json_add_separator(out);
    buf_addc(out, '{');
}

void json_end_object(struct buf *out)
{
    buf_addc(out, '}');
}

void json_end_objects(struct buf *out, unsigned n)
{
    for (unsigned i = 0; i < n; i++) json_end_object(out);
}

void json_begin_array_field(struct buf *out, const char *name)
{
    json_add_name(out, str_c(name));
    buf_addc(out, '[');
}

void json_begin_array_element(struct buf *out)
{
    json_add_separator(out);
    buf_addc(out, '[');
}

void json_end_array(struct buf *out)
{
    buf_addc(out, ']');
}

/* ---- layouts ---- */

static void new_line(struct buf *out, unsigned indent)
{
    buf_addf(out, "\n%*s", (int)(2 * indent), "");
}

/* The length of the string that begins at p. */
static uint32_t string_length(const char *p, const char *end)
{
    for (const char *q = p + 1; (q = memchr(q, '"', (size_t)(end - q))); q++) {
        const char *escapes = q;
        while (escapes[-1] == '\\') escapes--;
        if ((q - escapes) % 2 == 0) return (uint32_t)(q + 1 - p);
    }
    return (uint32_t)(end - p);
}

static bool is_empty_container(const char *p, const char *end)
{
    const char *q = p + 1;
    while (q < end && strchr(" \t\r\n", *q)) q++;
    return q < end && (*q == '}' || *q == ']');
}

void json_layout(struct buf *out, struct str json, enum json_layout layout, unsigned indent)
{
    bool pretty = layout == LAYOUT_PRETTY, was_empty = false;
    for (const char *p = json.p, *end = json.p + json.n; p < end; p++) {
        uint32_t n = *p == '"' ? string_length(p, end) : 1;
        if (strchr(" \t\r\n", *p)) continue;
        if ((*p == '}' || *p == ']') && pretty && !was_empty) new_line(out, --indent);
        buf_add(out, p, n);
        if (*p == '{' || *p == '[') {
            was_empty = is_empty_container(p, end);
            if (pretty && !was_empty) new_line(out, ++indent);
            continue;
        }
        was_empty = false;
        if (*p == ',' && pretty) new_line(out, indent);
        if ((*p == ',' && layout == LAYOUT_PYTHON) || (*p == ':' && layout != LAYOUT_COMPACT)) buf_addc(out, ' ');
        p += n - 1;
    }
}
