/* Files of variables, with the syntax of Docker Compose, in any encoding that core/base/textfile.h accepts:
 *
 *     # a comment
 *     export PLAIN=a value    # ends at a # after whitespace
 *     DOUBLE="${PLAIN}\n"     # escapes and variables (core/base/interpolation.h); may span lines
 *     SINGLE='pa$$word'       # literal, except for \'; may span lines
 *
 * A file may be a secret, so no message quotes any of it. */
#ifndef AURORA_CORE_BASE_ENV_FILE_H
#define AURORA_CORE_BASE_ENV_FILE_H

#include "core/base/arena.h"
#include "core/base/interpolation.h"

struct env_variable {
    struct str name, value;
};

/* The line that sets `name` has used the variable `source`. */
struct env_reference {
    struct str name;
    struct env_variable source;
    struct env_reference *earlier;
};

struct env_file {
    struct env_variable *v; /* each name once, with its last value */
    uint32_t n;
    const char *problem;              /* NULL if the file is valid */
    uint32_t line;                    /* of the problem */
    uint32_t unset_line;              /* the first one in which a variable that is unset became "", or 0 */
    struct env_reference *references; /* the last one first; only with `outside` */
};

/* The result is in the arena.
 *
 * `outside` is the environment in which Compose would read the file. Its variables take precedence in references, and
 * are the values of lines that have only a name. With NULL, a line can refer only to those above it, and a variable
 * that is unset is a problem: it is usually a password with a dollar sign. */
struct env_file env_file_parse(struct str bytes, const struct variable_source *outside, struct arena *a);
/* Whether a line can set a variable of this name. */
bool env_file_name_valid(struct str name);

#endif
