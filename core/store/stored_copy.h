/* The copy that the store keeps of a record, an update or a config. It is in storage form, and takes one allocation of
 * its exact size. The task configs and long texts in it are interned, so each is held once, however many versions,
 * releases, updates and tasks have it. Those parts must not be changed. */
#ifndef AURORA_CORE_STORE_STORED_COPY_H
#define AURORA_CORE_STORE_STORED_COPY_H

#include "core/base/arena.h"
#include "core/thrift/thrift.h"

struct config_pool;

struct stored_copy {
    void *obj;
    struct str key;
    /* Private. */
    struct arena arena; /* has this struct too */
    struct shared_part *parts;
    uint32_t n_parts;
};

/* Copies obj and the key, which may be unset. NULL if a config in obj cannot be encoded. */
struct stored_copy *stored_copy_new(struct config_pool *pool, const struct tdesc *d, const void *obj, struct str key);
/* c may be NULL. */
void stored_copy_free(struct stored_copy *c);

#endif
