/* YAML, translated into JSON so that one reader and one set of messages serve both.
 *
 * An unquoted value becomes a number or a boolean only if JSON would spell it the same way, and a number keeps its
 * digits. `null`, `~` and a missing value are null. Everything else is a string, also `no` and `0755`. Aliases and
 * merge keys are expanded. Several documents become one list. Time and memory are linear in the size of the text. */
#ifndef AURORA_CORE_JSON_YAML_H
#define AURORA_CORE_JSON_YAML_H

#include "core/json/tree.h"

struct yaml_place;

/* JSON that may have been written as YAML. */
struct json_text {
    struct str json;
    const struct yaml_place *places; /* NULL if it was written as JSON */
    uint32_t n_places;
};

/* The way from a value up to the document. */
struct yaml_path {
    struct str name;                /* unset for an element of a list */
    const struct yaml_path *parent; /* NULL at the top level */
};

struct yaml_reader {
    struct arena *arena;
    uint32_t max_bytes;                             /* of the JSON; aliases can make it much larger than the YAML */
    bool (*keeps_text)(const struct yaml_path *at); /* optional: whether `~` and a missing value are strings here */
    const char *const *tags;                        /* optional: those allowed besides !!str, up to a NULL */
    /* Optional. */
    struct str (*rewrite)(struct str key_or_value, void *arg);
    void *rewrite_arg;
    uint32_t n_documents; /* a result: those that are not empty */
    struct text_location error_at;
    struct str error;
};

/* Whether a text begins as only YAML does, and neither JSON nor Python. */
bool yaml_is_likely(struct str text);
/* The text must end with a NUL. Returns false with r->error. */
bool yaml_to_json(struct yaml_reader *r, struct str yaml, struct json_text *ret);
/* Where the user wrote what is at this address of t->json. */
struct text_location json_text_locate(const struct json_text *t, struct text_cursor *cursor, const char *at);
/* 1 + the index in yaml_reader.tags of the tag of the value at this address, or 0. */
unsigned json_text_tag(const struct json_text *t, const char *at);
/* Whether the value at this address was written without quotes, block or !!str. */
bool json_text_is_plain(const struct json_text *t, const char *at);
/* Whether an alias refers to this part of t->json, or to a value within it. */
bool json_text_is_aliased(const struct json_text *t, struct str part);

#endif
