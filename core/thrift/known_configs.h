/* Each task in the log repeats its config, which is most of its bytes. A reader that meets the bytes of a config again
 * skips them, and points to the one that it has already decoded. */
#ifndef AURORA_CORE_THRIFT_KNOWN_CONFIGS_H
#define AURORA_CORE_THRIFT_KNOWN_CONFIGS_H

#include "core/thrift/thrift.h"

enum { KNOWN_CONFIGS = 16 };

/* The configs that were decoded last. A zeroed one is empty. It is valid as long as the arena of the reads. */
struct known_configs {
    struct known_config {
        struct str bytes;
        void *decoded;
    } v[KNOWN_CONFIGS];
    unsigned added; /* the next one replaces v[added % KNOWN_CONFIGS] */
};

/* Like tbinary_read(), but the results share their configs, so these must not be changed. `known` may be NULL. */
int tbinary_read_sharing(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a,
                         size_t *ret_used, struct known_configs *known);

#endif
