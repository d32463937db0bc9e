/* The answers of agents about files, and ours. */
#include "admin/api/agents/sandbox.h"
#include "admin/api/agents/task_place.h"
#include "core/base/err.h"
#include "core/base/text.h"
#include "core/base/uuid.h"
#include "core/json/write.h"
#include "core/launch/output_gap.h"
#include "core/launch/sandbox.h"
#include "net/url.h"

#include <cjson/cJSON.h>
#include <ctype.h>
#include <sys/param.h>

/* ---------------- a piece of a file ---------------- */

struct scan {
    const char *p, *end;
};

static void skip_blanks(struct scan *s)
{
    while (s->p < s->end && *s->p && strchr(" \t\r\n", *s->p)) s->p++;
}

static bool take(struct scan *s, char c)
{
    skip_blanks(s);
    if (s->p == s->end || *s->p != c) return false;
    s->p++;
    return true;
}

/* Mesos writes bytes either as they are or as \u00XX, which then stands for one byte. */
static bool add_escaped(struct scan *s, struct buf *out)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    if (s->p == s->end) return false;
    char c = *s->p++;
    const char *at = c ? strchr(from, c) : NULL;
    if (at) {
        buf_addc(out, to[at - from]);
        return true;
    }
    uint32_t code = 0;
    if (c != 'u' || s->end - s->p < 4) return false;
    for (int i = 0; i < 4; i++) {
        int digit = hex_digit(*s->p++);
        if (digit < 0) return false;
        code = code << 4 | (uint32_t)digit;
    }
    if (code < 256)
        buf_addc(out, (char)code);
    else
        utf8_add(out, code);
    return true;
}

static bool read_string(struct scan *s, struct buf *out)
{
    if (!take(s, '"')) return false;
    while (s->p < s->end) {
        const char *run = s->p;
        while (s->p < s->end && *s->p != '"' && *s->p != '\\') s->p++;
        buf_add(out, run, (size_t)(s->p - run));
        if (s->p == s->end) return false;
        if (*s->p++ == '"') return true;
        if (!add_escaped(s, out)) return false;
    }
    return false;
}

static bool read_number(struct scan *s, int64_t *ret)
{
    skip_blanks(s);
    const char *from = s->p;
    while (s->p < s->end && ((*s->p >= '0' && *s->p <= '9') || *s->p == '-')) s->p++;
    return text_parse_i64((struct str){ from, (uint32_t)(s->p - from) }, ret);
}

bool sandbox_read_piece(struct str json, struct buf *data, int64_t *ret_offset)
{
    struct scan s = { json.p, json.p + json.n };
    bool has_data = false, has_offset = false, ok = take(&s, '{');
    while (ok) {
        struct buf name = { 0 };
        ok = read_string(&s, &name) && take(&s, ':');
        if (ok && strcmp(buf_cstr(&name), "data") == 0)
            has_data = ok = read_string(&s, data);
        else if (ok)
            has_offset = ok = read_number(&s, ret_offset);
        buf_release(&name);
        if (ok && take(&s, '}')) return has_data && has_offset;
        ok = ok && take(&s, ',');
    }
    return false;
}

/* The length without a character at the end of which only the beginning is there. */
static uint32_t whole_characters(struct str data)
{
    for (uint32_t back = 1; back <= 3 && back < data.n; back++) {
        uint8_t c = (uint8_t)data.p[data.n - back];
        if (c < 0x80 || c > 0xf4) break; /* never a first byte */
        if (c < 0xc0) continue;          /* not the first byte */
        uint32_t length = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : 2;
        return length > back ? data.n - back : data.n;
    }
    return data.n;
}

static void begin_range(struct str data, int64_t offset, int64_t next, int64_t size, struct buf *out)
{
    json_begin_object(out);
    json_add_int_field(out, "offset", offset);
    json_add_int_field(out, "next", next);
    json_add_int_field(out, "size", size > next ? size : next);
    json_add_string_field(out, "data", data.p ? data : STR(""));
}

void sandbox_write_piece(struct str data, int64_t offset, int64_t size, struct buf *out)
{
    data.n = whole_characters(data);
    begin_range(data, offset, offset + data.n, size, out);
    json_end_object(out);
}

static void end_tail(int64_t kept_from, struct buf *out)
{
    if (kept_from > OUTPUT_HEAD_BYTES) json_add_int_field(out, "removedBefore", kept_from - OUTPUT_HEAD_BYTES);
    json_end_object(out);
}

int64_t sandbox_tail_start(struct str data, int64_t offset, int64_t kept_from)
{
    const char *newline = offset > kept_from && data.n ? memchr(data.p, '\n', data.n) : NULL;
    return newline ? offset + (newline + 1 - data.p) : offset;
}

void sandbox_write_tail(struct str data, int64_t offset, int64_t size, int64_t kept_from, struct buf *out)
{
    uint32_t skip = (uint32_t)(sandbox_tail_start(data, offset, kept_from) - offset);
    data = (struct str){ data.p + skip, data.n - skip };
    data.n = whole_characters(data);
    offset += skip;
    begin_range(data, offset, offset + data.n, size, out);
    end_tail(kept_from, out);
}

static void begin_own_range(struct str data, int64_t offset, int64_t size, struct buf *out)
{
    struct buf own = { 0 };
    own_output_filter(data, &own);
    begin_range(buf_str(&own), offset, offset + data.n, size, out);
    buf_release(&own);
}

void sandbox_write_own_piece(struct str data, int64_t offset, int64_t size, struct buf *out)
{
    data.n = whole_characters(data);
    begin_own_range(data, offset, size, out);
    json_end_object(out);
}

void sandbox_write_own_tail(struct own_tail *tail, int64_t size, struct buf *out)
{
    begin_range(buf_str(&tail->text), tail->from, size, size, out);
    end_tail(tail->kept_from, out);
}

int64_t sandbox_write_parts(const struct output_period *p, struct str data, int64_t offset,
                            const struct sandbox_query *q, struct buf *out)
{
    int64_t at = offset, end = offset + whole_characters(data);
    while (at < end) {
        struct period_part part = period_part_at(p, at);
        struct str bytes = { data.p + (at - offset), (uint32_t)(MIN(part.end, end) - at) };

        json_add_separator(out);
        if (q->own)
            begin_own_range(bytes, at, p->end, out);
        else
            begin_range(bytes, at, at + bytes.n, p->end, out);
        if (p->has_notes) json_add_int_field(out, "at", part.at_ms);
        if (part.may_be_outside) json_add_bool_field(out, "mayBeOutside", true);
        json_end_object(out);
        at += bytes.n;
    }
    return end;
}

void sandbox_end_period(const struct output_period *p, int64_t next, int64_t kept_from, struct buf *out)
{
    json_end_array(out);
    json_add_int_field(out, "start", p->start);
    json_add_int_field(out, "next", next);
    json_add_int_field(out, "size", MAX(p->end, next));

    /* A gap before the period has taken nothing from it. */
    end_tail(kept_from > p->start ? kept_from : 0, out);
}

void sandbox_write_gap(int64_t offset, int64_t resume, int64_t size, struct buf *out)
{
    struct buf line = { 0 };
    output_add_gap_line(&line, resume - offset);
    begin_range(str_c(buf_cstr(&line)), offset, resume, size, out);
    json_add_int_field(out, "removed", resume - offset);
    json_end_object(out);
    buf_release(&line);
}

void sandbox_write_gone(int64_t offset, int64_t resume, struct buf *out)
{
    if (offset < OUTPUT_HEAD_BYTES) offset = OUTPUT_HEAD_BYTES;
    struct buf why = { 0 };
    buf_addf(&why,
             "%lld bytes of the output were removed. A task with more disk keeps more. For the rest, use "
             "'aurora task logs --all' or the parameter skip=1",
             (long long)(resume - offset));

    json_begin_object(out);
    json_add_string_field(out, "error", str_c(buf_cstr(&why)));
    json_add_int_field(out, "removed", resume - offset);
    json_add_int_field(out, "next", resume);
    json_end_object(out);
    buf_release(&why);
}

/* ---------------- a folder ---------------- */

/* Sizes and times; whatever else an agent writes has no place in JSON. */
static double member_number(const cJSON *e, const char *name)
{
    const cJSON *v = cJSON_GetObjectItemCaseSensitive(e, name);
    return cJSON_IsNumber(v) && v->valuedouble >= 0 && v->valuedouble < 1e15 ? v->valuedouble : 0;
}

static bool write_entry(const cJSON *e, struct buf *out)
{
    const char *path = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(e, "path"));
    const char *mode = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(e, "mode"));
    const char *slash = path ? strrchr(path, '/') : NULL;
    if (!slash || !mode) return false;
    if (sandbox_name_is_internal(str_c(slash + 1))) return true;

    json_begin_object_element(out);
    json_add_string_field(out, "name", str_c(slash + 1));
    json_add_bool_field(out, "folder", *mode == 'd');
    json_add_raw_field(out, "size", "%.0f", member_number(e, "size"));
    json_add_raw_field(out, "at", "%.0f", member_number(e, "mtime") * 1000);
    json_end_object(out);
    return true;
}

bool sandbox_write_list(struct str json, struct buf *out)
{
    cJSON *list = cJSON_ParseWithLength(json.p, json.n);
    bool ok = cJSON_IsArray(list);
    const cJSON *e;
    buf_addc(out, '[');
    cJSON_ArrayForEach(e, list) ok = ok && write_entry(e, out);
    buf_addc(out, ']');
    cJSON_Delete(list);
    return ok;
}

enum { OTHERS_READ = 7 }; /* the position in "-rw-r--r--" */

/* NULL if it is malformed. */
static const char *mode_of(const cJSON *e)
{
    const char *mode = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(e, "mode"));
    return mode && strlen(mode) > OTHERS_READ ? mode : NULL;
}

bool sandbox_read_secret_sizes(struct str json, struct secret_sizes *ret, struct arena *a)
{
    cJSON *list = cJSON_ParseWithLength(json.p, json.n);
    bool is_list = cJSON_IsArray(list);
    *ret = (struct secret_sizes){ .v = ARENA_ARRAY(a, int64_t, (size_t)cJSON_GetArraySize(list)) };
    for (const cJSON *e = is_list ? list->child : NULL; e; e = e->next) {
        const char *mode = mode_of(e);
        if (mode && mode[OTHERS_READ] == 'r' && (int64_t)member_number(e, "mtime") == SECRET_MTIME)
            ret->v[ret->n++] = (int64_t)member_number(e, "size");
    }
    cJSON_Delete(list);
    return is_list;
}

static int check_entry(const cJSON *e, struct str name, struct secret_sizes sizes)
{
    const char *mode = mode_of(e);
    if (!mode) return ERR_MALFORMED;

    /* The agent will say that a directory cannot be read. */
    if (*mode == 'd') return 0;

    /* What may be a copy counts as if it had inherited a private mode. */
    bool is_public = mode[OTHERS_READ] == 'r';
    int64_t size = (int64_t)member_number(e, "size");
    for (uint32_t i = 0; i < sizes.n; i++) is_public &= size != sizes.v[i];
    return sandbox_file_is_private(name, is_public, (int64_t)member_number(e, "mtime")) ? ERR_REFUSED : 0;
}

int sandbox_check_entry(struct str json, struct str name, struct secret_sizes sizes)
{
    cJSON *list = cJSON_ParseWithLength(json.p, json.n);
    int err = cJSON_IsArray(list) ? ERR_NOT_FOUND : ERR_MALFORMED;
    for (const cJSON *e = cJSON_IsArray(list) ? list->child : NULL; e && err == ERR_NOT_FOUND; e = e->next) {
        const char *path = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(e, "path"));
        const char *slash = path ? strrchr(path, '/') : NULL;
        if (slash && str_eq(str_c(slash + 1), name)) err = check_entry(e, name, sizes);
    }
    cJSON_Delete(list);
    return err;
}

struct str sandbox_failed_member(struct str executor_log)
{
    /* The words are followed by PARENT.CHILD and a quote. */
    const struct str words = STR("Failed to fetch all URIs for container '");
    const char *found = memmem(executor_log.p, executor_log.n, words.p, words.n);
    if (!found) return (struct str){ 0 };
    struct str rest = { found + words.n, executor_log.n - (uint32_t)(found - executor_log.p) - words.n };
    struct str child = str_cut(&rest, '\'');
    (void)str_cut(&child, '.');

    /* The job can write to this log, and the id becomes part of a path. */
    if (child.n != UUID_SIZE - 1) return (struct str){ 0 };
    for (uint32_t i = 0; i < child.n; i++)
        if (!isxdigit((unsigned char)child.p[i]) && child.p[i] != '-') return (struct str){ 0 };
    return child;
}
