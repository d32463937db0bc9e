/* The tasks of a job that have not ended, by instance id: a hash table with open addressing. */
#ifndef AURORA_CORE_STORE_INSTANCES_H
#define AURORA_CORE_STORE_INSTANCES_H

#include <stdint.h>

struct slot;

/* A zeroed table is empty. */
struct instances {
    struct slot **v;
    uint32_t n, cap; /* cap is 0 or a power of 2, and at least half of v is NULL */
    int32_t highest; /* no id is higher, but this one may have gone */
};

/* Makes room for n more tasks, so that adding them takes no long pause. */
void instances_reserve(struct instances *t, uint32_t n);
/* The log may hold several tasks of one instance; all of them are kept. */
void instances_add(struct instances *t, struct slot *slot);
/* The slot must be in the table, with the instance id that it had when it was added. */
void instances_remove(struct instances *t, struct slot *slot);
/* NULL if there is none. */
struct slot *instances_find(const struct instances *t, int32_t id);
/* The table must not be empty. Looks at all entries if the highest id that was added has gone. */
int32_t instances_highest(const struct instances *t);
void instances_release(struct instances *t);

#endif
