/* Replaces {{name}} in a job file. With an application, an unbound name is an error, and {{{{ stands for {{. */
#ifndef AURORA_CORE_JOBSPEC_BINDINGS_H
#define AURORA_CORE_JOBSPEC_BINDINGS_H

#include "core/base/arena.h"
#include "core/json/tree.h"

struct bindings {
    struct arena *arena;
    const struct str *names, *values; /* the first of a name counts */
    uint32_t n;
    bool is_strict;    /* the file is that of an application */
    size_t bytes_left; /* that the values may add to the file */

    /* What the replacements have found. */
    bool *is_used;      /* for each name; may be NULL */
    struct str unbound; /* the first such name, with its braces; only if is_strict */
    bool is_too_large;
};

/* For yaml_reader.rewrite, with the bindings as its argument. */
struct str bindings_apply_yaml(struct str key_or_value, void *bindings);
/* For a whole file in JSON. The result has no comments. */
struct str bindings_apply_json(struct bindings *b, struct str text);
/* What is wrong after the replacements in this file, and where; unset if nothing is. */
struct str bindings_error(const struct bindings *b, struct str written, struct text_location *ret_at);
/* Returns a copy that stands for this very text in the file of an application. */
struct str bindings_escape(struct str text, struct arena *a);

#endif
