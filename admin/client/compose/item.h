/* A value of a Compose file or of the job file that is made from it. Everything is in client.arena. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_ITEM_H
#define AURORA_ADMIN_CLIENT_COMPOSE_ITEM_H

#include "admin/client/lib/client.h"

enum item_kind { ITEM_NULL, ITEM_TEXT, ITEM_LIST, ITEM_MAP };

/* What a value does to the one that it is merged with. */
enum item_tag { TAG_NONE, TAG_RESET, TAG_OVERRIDE };

struct item {
    enum item_kind kind;
    struct str name; /* of a field of a map */
    struct str text; /* also of a number or a boolean */
    struct item *first, *last, *next;

    /* In a Compose file: */
    const char *path;
    unsigned line;
    struct scope *scope; /* project.h */
    enum item_tag tag;
    struct str masked; /* the text with %secret:NAME% for its passwords; unset if it has none */
    bool is_read;

    /* In the job file: */
    bool is_bare; /* a number or a boolean, which gets no quotes */
    const char *comment;
};

#define EACH_ITEM(child, parent) for (struct item * (child) = item_first(parent); child; (child) = (child)->next)

/* `parent` may be NULL. */
struct item *item_first(const struct item *parent);
uint32_t item_count(const struct item *parent);
/* The field of this name, or NULL. `map` may be NULL or any other kind of item. */
struct item *item_find(const struct item *map, struct str name);
/* The same, which marks the field as read, and is NULL for a field without a value. */
struct item *item_take(const struct item *map, const char *name);
/* Marks the item and everything in it as read. It may be NULL. */
void item_skip(struct item *item);
/* Whether it is this text. It may be NULL. */
bool item_is(const struct item *item, const char *text);
bool item_is_true(const struct item *item);

struct item *item_new(enum item_kind kind);
/* Appends an item that has no parent. */
void item_append(struct item *parent, struct item *child);
/* A deep copy without a parent. */
struct item *item_copy(const struct item *item);
/* Turns a string into a list of one, and leaves other items. */
void item_make_list(struct item *item);
/* The field of this name, which is appended if the map lacks it, and is given this kind. */
struct item *item_field(struct item *map, struct str name, enum item_kind kind);
struct item *item_set_text(struct item *map, const char *name, struct str text);
struct item *item_set_number(struct item *map, const char *name, double number);
void item_set_boolean(struct item *map, const char *name, bool value);
struct item *item_add_element(struct item *list, enum item_kind kind, struct str text);

/* Moves the content of the buffer into client.arena, and releases the buffer. */
struct str keep_text(struct buf *text);
/* A `command` as one line, whether it is a string or a list. Empty for NULL. */
struct str command_line(const struct item *command);
/* The text after the first `n` bytes. */
struct str text_after(struct str text, size_t n);
/* Removes the next word from the text. It is empty at the end. */
struct str next_word(struct str *text, const char *separators);
/* With a letter in place of each {{name}}, so that the rest can be checked. */
struct str with_sample_values(struct str text);
/* Whether the word matches one of these shell patterns, which are separated by spaces. */
bool matches_any(struct str word, const char *patterns);
/* Whether a part of a name such as "db-migrate" is in a list. */
bool has_word(struct str name, const char *list);

#endif
