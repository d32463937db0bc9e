#include "admin/client/compose/item.h"

#include "core/jobspec/jobspec.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <fnmatch.h>

struct item *item_first(const struct item *parent)
{
    return parent ? parent->first : NULL;
}

uint32_t item_count(const struct item *parent)
{
    uint32_t n = 0;
    EACH_ITEM (child, parent) n++;
    return n;
}

struct item *item_find(const struct item *map, struct str name)
{
    if (!map || map->kind != ITEM_MAP) return NULL;
    EACH_ITEM (field, map)
        if (str_eq(field->name, name)) return field;
    return NULL;
}

struct item *item_take(const struct item *map, const char *name)
{
    struct item *field = item_find(map, str_c(name));
    if (!field) return NULL;
    field->is_read = true;
    return field->kind == ITEM_NULL ? NULL : field;
}

void item_skip(struct item *item)
{
    if (item) item->is_read = true;
    EACH_ITEM (child, item) item_skip(child);
}

bool item_is(const struct item *item, const char *text)
{
    return item && str_eq(item->text, str_c(text));
}

bool item_is_true(const struct item *item)
{
    return item && is_listed(item->text, "true True TRUE yes Yes YES on On ON y Y");
}

struct item *item_new(enum item_kind kind)
{
    struct item *item = ARENA_NEW(&client.arena, struct item);
    item->kind = kind;
    return item;
}

void item_append(struct item *parent, struct item *child)
{
    assert(parent->kind == ITEM_LIST || parent->kind == ITEM_MAP);
    child->next = NULL;
    if (parent->last)
        parent->last->next = child;
    else
        parent->first = child;
    parent->last = child;
}

struct item *item_copy(const struct item *item)
{
    struct item *copy = ARENA_NEW(&client.arena, struct item);
    *copy = *item;
    copy->first = copy->last = copy->next = NULL;
    EACH_ITEM (child, item) item_append(copy, item_copy(child));
    return copy;
}

void item_make_list(struct item *item)
{
    if (item->kind != ITEM_TEXT) return;
    struct item *element = item_copy(item);
    element->name = (struct str){ 0 };
    item->kind = ITEM_LIST;
    item_append(item, element);
}

struct item *item_field(struct item *map, struct str name, enum item_kind kind)
{
    struct item *field = item_find(map, name);
    if (!field) {
        field = ARENA_NEW(&client.arena, struct item);
        field->name = name;
        item_append(map, field);
    }
    field->kind = kind;
    return field;
}

struct item *item_set_text(struct item *map, const char *name, struct str text)
{
    struct item *field = item_field(map, str_c(name), ITEM_TEXT);
    field->text = text;
    return field;
}

struct item *item_set_number(struct item *map, const char *name, double number)
{
    struct item *field = item_set_text(map, name, strf("%.15g", number));
    field->is_bare = true;
    return field;
}

void item_set_boolean(struct item *map, const char *name, bool value)
{
    item_set_text(map, name, value ? STR("true") : STR("false"))->is_bare = true;
}

struct item *item_add_element(struct item *list, enum item_kind kind, struct str text)
{
    struct item *element = item_new(kind);
    element->text = text;
    item_append(list, element);
    return element;
}

struct str keep_text(struct buf *text)
{
    return buf_take(text, &client.arena);
}

struct str command_line(const struct item *command)
{
    struct buf line = { 0 };
    if (command) buf_addf(&line, "%.*s", STR_ARG(command->text));
    EACH_ITEM (word, command) buf_addf(&line, " %.*s", STR_ARG(word->text));
    return keep_text(&line);
}

struct str text_after(struct str text, size_t n)
{
    assert(n <= text.n);
    return (struct str){ text.p + n, text.n - (uint32_t)n };
}

struct str next_word(struct str *text, const char *separators)
{
    while (text->n && strchr(separators, text->p[0])) *text = text_after(*text, 1);
    struct str word = { text->p, 0 };
    while (word.n < text->n && !strchr(separators, text->p[word.n])) word.n++;
    if (!word.n) return STR("");
    *text = text_after(*text, word.n);
    return arena_str(&client.arena, word);
}

struct str with_sample_values(struct str text)
{
    struct buf out = { 0 };
    for (struct str rest = text, name; jobspec_next_unbound(&rest, &name); text = rest) {
        if (!identifier_valid((struct str){ name.p + 2, name.n - 4 })) break;
        buf_addf(&out, "%.*sx", (int)(name.p - text.p), text.p);
    }
    buf_add_str(&out, text);
    return keep_text(&out);
}

bool matches_any(struct str word, const char *patterns)
{
    const char *text = arena_str(&client.arena, word).p;
    for (struct str rest = str_c(patterns); rest.n;) {
        char pattern[128];
        struct str next = str_cut(&rest, ' ');
        assert(next.n < sizeof(pattern));
        memcpy(pattern, next.p, next.n);
        pattern[next.n] = '\0';
        if (fnmatch(pattern, text, 0) == 0) return true;
    }
    return false;
}

bool has_word(struct str name, const char *list)
{
    for (struct str word; (word = next_word(&name, "-_")).n;)
        if (is_listed(word, list)) return true;
    return false;
}
