/* Variables in text, with the syntax of Docker Compose:
 *
 *     $NAME  ${NAME}  ${NAME:-default}  ${NAME:+replacement}  ${NAME:?message}  $$
 *
 * With the colon, an empty variable counts as unset; without it, as set. The word after the operator may have variables
 * too. Any other dollar sign is text. Values are not searched for further variables. */
#ifndef AURORA_CORE_BASE_INTERPOLATION_H
#define AURORA_CORE_BASE_INTERPOLATION_H

#include "core/base/buf.h"

struct variable_source {
    /* Unset if there is no such variable. */
    struct str (*lookup)(void *arg, struct str name);
    void *arg;
};

struct interpolation {
    struct variable_source source;
    size_t max_bytes; /* of the output buffer */

    /* Results, which point into the text: */
    struct str unset;             /* the first variable that had neither a value nor a default, and became "" */
    struct str required, message; /* of the ${NAME:?message} that failed */
};

/* Appends the text with its variables replaced. Returns NULL, or the problem, which quotes nothing of the text. */
const char *interpolate(struct interpolation *in, struct str text, struct buf *out);

#endif
