#include "core/json/yaml.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/text.h"
#include "core/json/jsonin.h"

#include <ctype.h>
#include <stdlib.h>
#include <yaml.h>

enum {
    MAX_ANCHORS = 1000,
    MAX_VALUES = 200000,       /* read, and again written */
    MAX_NAME_BYTES = 64 << 20, /* of all field names that are looked at; a merge key repeats them without output */
    MAX_TAG_DIRECTIVES = 100,  /* libyaml compares each with all earlier ones */
};

struct yaml_place {
    uint32_t offset; /* in the JSON */
    bool is_aliased, is_plain;
    uint8_t tag;
    struct text_location where;
};

struct value {
    enum { NOTHING, LITERAL, STRING, LIST, MAPPING, ALIAS } kind;
    bool is_plain;   /* written without quotes */
    bool is_aliased; /* an alias refers to it */
    uint8_t tag;     /* see json_text_tag() */
    struct str text;
    struct text_location where;
    struct value *first; /* elements, alternating keys and values, or the target of an alias */
    struct value *next;
};

struct anchor {
    struct map_link link; /* first member */
    struct value *value;
};

struct translation {
    struct yaml_reader *r;
    struct str yaml;
    yaml_parser_t parser;
    yaml_event_t event;
    struct arena values;
    struct map anchors; /* of the current document */
    uint32_t n_anchors, n_read, n_written;
    size_t n_name_bytes;
    const struct yaml_path *path; /* of the value that is being written */
    struct buf json;
    struct yaml_place *places;
    uint32_t n_places, cap_places;
};

static bool reject(struct translation *t, struct text_location where, const char *why)
{
    t->r->error_at = where;
    t->r->error = arena_str(t->r->arena, str_c(why));
    return false;
}

/* ---------------- reading ---------------- */

/* libyaml reads all directives of a document in one call, so they are counted before. One starts a line, and YAML
 * also has line breaks outside ASCII. */
static bool check_directives(struct translation *t)
{
    const char *end = t->yaml.p + t->yaml.n;
    uint32_t count = 0;
    for (const char *p = t->yaml.p; (p = memmem(p, (size_t)(end - p), "%TAG", 4)); p++) {
        bool is_within_line = p > t->yaml.p && p[-1] >= ' ' && p[-1] <= '~';
        if (!is_within_line && ++count > MAX_TAG_DIRECTIVES)
            return reject(t, text_locate(t->yaml, p), "the file has too many %TAG directives");
    }
    return true;
}

static struct text_location location_of(yaml_mark_t mark)
{
    return (struct text_location){ (unsigned)mark.line + 1, (unsigned)mark.column + 1 };
}

static const char *advice_for(struct str yaml, const char *problem, const char *context)
{
    if (strstr(context, "an alias") || strstr(context, "an anchor"))
        return "; put a value that begins with * or & in quotes";
    if (strstr(yaml.p, ":\xc2\xa0")) return "; replace the non-breaking space after a colon";
    if (strstr(yaml.p, "```")) return "; remove the Markdown code fence";
    if (strstr(problem, "mapping values")) return "; put a value that contains \": \" in quotes";
    if (strstr(problem, "cannot start")) return "; indent with spaces, and put the value in quotes";
    if (strstr(context, "a tag") || strstr(problem, "comment or line break"))
        return "; put a value that begins with !, | or > in quotes";
    return "";
}

static bool next_event(struct translation *t)
{
    yaml_event_delete(&t->event);
    if (yaml_parser_parse(&t->parser, &t->event)) return true;

    const yaml_parser_t *p = &t->parser;
    const char *problem = p->problem ? p->problem : "out of memory";
    if (p->error == YAML_READER_ERROR) return reject(t, text_locate(t->yaml, t->yaml.p + p->problem_offset), problem);
    const char *advice = advice_for(t->yaml, problem, p->context ? p->context : "");
    return reject(t, location_of(p->problem_mark), arena_textf(&t->values, "invalid YAML: %s%s", problem, advice));
}

static bool is_json_number(struct str text)
{
    struct jsonin in = { .p = (const uint8_t *)text.p, .end = (const uint8_t *)text.p + text.n };
    struct str digits;
    double number;
    bool has_leading_zero = text.n > 1 && text.p[0] == '0' && isdigit((unsigned char)text.p[1]);
    return !has_leading_zero && jsonin_number(&in, &digits) == 0 && in.p == in.end &&
           text_parse_double(digits, &number);
}

static void read_scalar(struct translation *t, struct value *v)
{
    const yaml_event_t *e = &t->event;
    v->text =
        arena_str(&t->values, (struct str){ (const char *)e->data.scalar.value, (uint32_t)e->data.scalar.length });
    if (t->r->rewrite) v->text = t->r->rewrite(v->text, t->r->rewrite_arg);
    v->kind = STRING;
    v->is_plain = e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && (!e->data.scalar.tag || v->tag);
    if (!v->is_plain) return;

    bool is_word = str_eq(v->text, STR("true")) || str_eq(v->text, STR("false")) || str_eq(v->text, STR("null"));
    if (is_word || is_json_number(v->text)) v->kind = LITERAL;
    if (!v->text.n || str_eq(v->text, STR("~"))) v->kind = NOTHING;
}

/* A later anchor of the same name replaces the earlier one. */
static void define_anchor(struct translation *t, struct str name, struct value *v)
{
    struct anchor *anchor = (struct anchor *)map_find(&t->anchors, name);
    if (!anchor) {
        anchor = ARENA_NEW(&t->values, struct anchor);
        map_add(&t->anchors, &anchor->link, name);
    }
    anchor->value = v;
    t->n_anchors++;
}

static bool read_alias(struct translation *t, struct value *v)
{
    struct str name = str_c((const char *)t->event.data.alias.anchor);
    const struct anchor *anchor = (const struct anchor *)map_find(&t->anchors, name);
    if (!anchor) return reject(t, v->where, "this alias has no anchor; put a value that begins with * in quotes");

    v->kind = ALIAS;
    v->first = anchor->value;
    v->first->is_aliased = true;
    return true;
}

static struct value *read_value(struct translation *t, unsigned depth);

static bool read_children(struct translation *t, struct value *v, unsigned depth)
{
    if (depth >= LIMIT_CODEC_DEPTH) return reject(t, v->where, "objects and lists are nested too deeply");
    v->kind = t->event.type == YAML_MAPPING_START_EVENT ? MAPPING : LIST;
    for (struct value **tail = &v->first; next_event(t); tail = &(*tail)->next) {
        if (t->event.type == YAML_MAPPING_END_EVENT || t->event.type == YAML_SEQUENCE_END_EVENT) return true;
        *tail = read_value(t, depth + 1);
        if (!*tail) return false;
    }
    return false;
}

/* Reads the value that begins with the current event. An anchor counts only after its value, so there are no cycles. */
static struct value *read_value(struct translation *t, unsigned depth)
{
    const yaml_event_t *e = &t->event;
    struct value *v = ARENA_NEW(&t->values, struct value);
    v->where = location_of(e->start_mark);
    if (++t->n_read > MAX_VALUES) return reject(t, v->where, "the file has too many values"), NULL;
    if (e->type == YAML_ALIAS_EVENT) return read_alias(t, v) ? v : NULL;

    /* Scalars, sequences and mappings begin with the same two fields. */
    const char *tag = (const char *)e->data.scalar.tag, *anchor = (const char *)e->data.scalar.anchor;
    struct str name = anchor ? arena_str(&t->values, str_c(anchor)) : (struct str){ 0 };
    for (uint8_t i = 0; tag && t->r->tags && t->r->tags[i]; i++)
        if (strcmp(tag, t->r->tags[i]) == 0) v->tag = (uint8_t)(i + 1);
    if (tag && !v->tag && (e->type != YAML_SCALAR_EVENT || strcmp(tag, YAML_STR_TAG) != 0))
        return reject(t, v->where, "tags other than !!str are not supported; put the value in quotes"), NULL;
    if (anchor && t->n_anchors + depth >= MAX_ANCHORS)
        return reject(t, v->where, "the file has too many anchors"), NULL;

    if (e->type == YAML_SCALAR_EVENT)
        read_scalar(t, v);
    else if (!read_children(t, v, depth))
        return NULL;
    if (name.p) define_anchor(t, name, v);
    return v;
}

/* Returns the only document, or a list of all, in which lists are spliced. Empty documents do not count. */
static struct value *read_documents(struct translation *t)
{
    struct value *all = ARENA_NEW(&t->values, struct value), *last = NULL, **tail = &all->first;
    *all = (struct value){ .kind = LIST, .where = { 1, 1 } };
    uint32_t n = 0;
    while (next_event(t)) {
        if (t->event.type == YAML_STREAM_END_EVENT && !n) return reject(t, all->where, "the file is empty"), NULL;
        if (t->event.type == YAML_STREAM_END_EVENT) return n == 1 ? last : all;
        if (t->event.type != YAML_DOCUMENT_START_EVENT) continue;

        t->n_anchors = 0;
        map_clear(&t->anchors);
        struct value *document = next_event(t) ? read_value(t, 1) : NULL;
        if (!document) return NULL;
        if (document->is_plain && !document->text.n) continue;
        last = document;
        t->r->n_documents = ++n;
        for (*tail = document->kind == LIST ? document->first : document; *tail;) tail = &(*tail)->next;
    }
    return NULL;
}

/* ---------------- writing ---------------- */

static const struct value *target_of(const struct value *v)
{
    return v->kind == ALIAS ? v->first : v;
}

static bool spend(struct translation *t, const struct value *v, unsigned depth)
{
    if (depth >= LIMIT_CODEC_DEPTH) return reject(t, v->where, "objects and lists are nested too deeply");
    if (++t->n_written <= MAX_VALUES && t->json.len <= t->r->max_bytes && t->n_name_bytes <= MAX_NAME_BYTES)
        return true;
    return reject(t, v->where, "the file is too large once its aliases are expanded");
}

static void note_place(struct translation *t, const struct value *v)
{
    ARRAY_GROW(t->places, t->n_places + 1, t->cap_places);
    t->places[t->n_places++] = (struct yaml_place){ (uint32_t)t->json.len, v->is_aliased, target_of(v)->is_plain,
                                                    target_of(v)->tag, v->where };
}

static bool write_value(struct translation *t, const struct value *v, unsigned depth);

static bool is_merge_key(const struct value *key)
{
    return key->kind == STRING && key->is_plain && str_eq(key->text, STR("<<"));
}

static bool write_child(struct translation *t, struct str name, const struct value *v, unsigned depth)
{
    struct yaml_path path = { name, t->path };
    t->path = &path;
    bool ok = write_value(t, v, depth + 1);
    t->path = path.parent;
    return ok;
}

/* The names that an object has so far. */
struct names {
    struct map seen;
    uint32_t n_mappings; /* the object itself, and those that were merged into it */
};

struct name {
    struct map_link link; /* first member */
    uint32_t mapping;     /* the number of the one that has contributed it */
};

static bool write_fields(struct translation *t, const struct value *mapping, struct names *names, unsigned depth);

static bool write_merged(struct translation *t, const struct value *v, struct names *names, unsigned depth)
{
    if (!spend(t, v, depth)) return false;
    const struct value *source = target_of(v);
    if (source->kind == MAPPING) return write_fields(t, source, names, depth + 1);
    if (source->kind != LIST) return reject(t, v->where, "<< must be followed by an object, or a list of objects");

    for (const struct value *item = source->first; item; item = item->next)
        if (!write_merged(t, item, names, depth + 1)) return false;
    return true;
}

/* Fields that the object already has take precedence over those that are merged into it. */
static bool write_fields(struct translation *t, const struct value *mapping, struct names *names, unsigned depth)
{
    uint32_t this_mapping = names->n_mappings++;
    for (const struct value *key = mapping->first; key; key = key->next->next) {
        const struct value *name = target_of(key);
        if (name->kind == LIST || name->kind == MAPPING)
            return reject(t, key->where, "a field name must be text; put a value that begins with { in quotes");
        t->n_name_bytes += name->text.n;
        if (!spend(t, key, depth)) return false;
        if (is_merge_key(key)) continue;

        /* A name that one mapping repeats is written again, for the reader of the JSON to report. */
        struct name *earlier = (struct name *)map_find(&names->seen, name->text);
        if (earlier && earlier->mapping != this_mapping) continue;

        if (map_count(&names->seen)) buf_adds(&t->json, ", ");
        if (!earlier) {
            struct name *added = ARENA_NEW(&t->values, struct name);
            added->mapping = this_mapping;
            map_add(&names->seen, &added->link, name->text);
        }
        note_place(t, key);
        text_json_string(&t->json, name->text, false);
        buf_adds(&t->json, ": ");
        if (!write_child(t, name->text, key->next, depth)) return false;
    }

    for (const struct value *key = mapping->first; key; key = key->next->next)
        if (is_merge_key(key) && !write_merged(t, key->next, names, depth)) return false;
    return true;
}

static bool write_value(struct translation *t, const struct value *v, unsigned depth)
{
    if (!spend(t, v, depth)) return false;
    note_place(t, v);
    v = target_of(v);

    bool ok = true;
    if (v->kind == STRING || (v->kind == NOTHING && t->path && t->r->keeps_text && t->r->keeps_text(t->path))) {
        text_json_string(&t->json, v->text, false);
    } else if (v->kind == NOTHING) {
        buf_adds(&t->json, "null");
    } else if (v->kind == LITERAL) {
        buf_add_str(&t->json, v->text);
    } else if (v->kind == LIST) {
        buf_addc(&t->json, '[');
        for (const struct value *item = v->first; item && ok; item = item->next) {
            if (item != v->first) buf_adds(&t->json, ", ");
            ok = write_child(t, (struct str){ 0 }, item, depth);
        }
        buf_addc(&t->json, ']');
    } else {
        struct names names = { 0 };
        buf_addc(&t->json, '{');
        ok = write_fields(t, v, &names, depth);
        buf_addc(&t->json, '}');
        map_clear(&names.seen);
    }
    return ok;
}

/* ---------------- the whole ---------------- */

bool yaml_to_json(struct yaml_reader *r, struct str yaml, struct json_text *ret)
{
    struct translation *t = xcalloc(1, sizeof(*t));
    t->r = r;
    t->yaml = yaml.p ? yaml : STR("");
    if (!yaml_parser_initialize(&t->parser)) abort(); /* out of memory */
    yaml_parser_set_encoding(&t->parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&t->parser, (const unsigned char *)t->yaml.p, t->yaml.n);

    const struct value *root = check_directives(t) ? read_documents(t) : NULL;
    bool ok = root && write_value(t, root, 0) && spend(t, root, 0);
    if (ok) {
        struct yaml_place *places = ARENA_EXTEND(r->arena, t->places, t->n_places, 0);
        *ret = (struct json_text){ arena_str(r->arena, str_c(buf_cstr(&t->json))), places, t->n_places };
    }

    yaml_event_delete(&t->event);
    yaml_parser_delete(&t->parser);
    map_clear(&t->anchors);
    arena_release(&t->values);
    buf_release(&t->json);
    free(t->places);
    free(t);
    return ok;
}

/* Whether the text begins with a name, a colon and a space. `also` has the characters of a name besides letters and
 * digits. */
static bool begins_with_field(struct str text, const char *also)
{
    uint32_t n = 0;
    while (n < text.n && (isalnum((unsigned char)text.p[n]) || (text.p[n] && strchr(also, text.p[n])))) n++;
    return n && n < text.n && text.p[n] == ':' && (n + 1 == text.n || isspace((unsigned char)text.p[n + 1]));
}

/* Skips white space, comments, and any of these characters. */
static struct str skip_to_content(struct str text, const char *also)
{
    while (text.n) {
        if (text.p[0] == '#')
            str_cut(&text, '\n');
        else if (isspace((unsigned char)text.p[0]) || (text.p[0] && strchr(also, text.p[0])))
            text = (struct str){ text.p + 1, text.n - 1 };
        else
            break;
    }
    return text;
}

bool yaml_is_likely(struct str text)
{
    text = skip_to_content(text, "");

    /* Flow style differs from JSON by a first name without quotes, or by an anchor. */
    if (str_has_prefix(text, "{") || str_has_prefix(text, "[")) {
        text = skip_to_content(text, "{[");
        return begins_with_field(text, "_-$.<") || str_has_prefix(text, "&");
    }

    struct str line = str_trim(str_cut(&text, '\n'));
    if (str_has_prefix(line, "---") || str_has_prefix(line, "- ") || str_eq(line, STR("-"))) return true;
    if (str_has_prefix(line, "%YAML") || str_has_prefix(line, "%TAG") || str_has_prefix(line, "&")) return true;

    /* These lines of Python look like fields. */
    if (str_has_prefix(line, "try:") || str_has_prefix(line, "\"\"\"") || str_has_prefix(line, "'''")) return false;
    return begins_with_field(line, "_-$.<\"'");
}

/* The last place that does not begin after `at`. */
static uint32_t place_at(const struct json_text *t, const char *at)
{
    uint32_t low = 0, high = t->n_places;
    while (at && high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (t->json.p + t->places[middle].offset <= at)
            low = middle;
        else
            high = middle;
    }
    return low;
}

struct text_location json_text_locate(const struct json_text *t, struct text_cursor *cursor, const char *at)
{
    if (!t->places) return text_cursor_move(cursor, t->json, at);
    return t->places[place_at(t, at)].where;
}

unsigned json_text_tag(const struct json_text *t, const char *at)
{
    return t->places ? t->places[place_at(t, at)].tag : 0;
}

bool json_text_is_plain(const struct json_text *t, const char *at)
{
    return t->places && t->places[place_at(t, at)].is_plain;
}

bool json_text_is_aliased(const struct json_text *t, struct str part)
{
    if (!t->places) return false;
    for (uint32_t i = place_at(t, part.p); i < t->n_places && t->json.p + t->places[i].offset < part.p + part.n; i++)
        if (t->places[i].is_aliased) return true;
    return false;
}
