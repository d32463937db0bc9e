/* Each restore onto new machines begins a *generation* of off-site copies, which is named by the time of that restore.
 * A cluster that was never restored writes generation 0. The *lineage* says which copies are the past of this cluster:
 * those of a replaced server that has come back are not, nor are those that `--at` has avoided. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_LINEAGE_H
#define AURORA_ADMIN_SERVER_BACKUP_LINEAGE_H

#include "core/store/store.h"

enum { LINEAGE_MAX_GENERATIONS = 16 };

struct generation {
    int64_t number;
    int64_t until_ms; /* its later copies are not in the lineage */
};

struct lineage {
    struct generation generations[LINEAGE_MAX_GENERATIONS]; /* this cluster's own, and then its ancestors */
    uint32_t n;
};

struct lineage lineage_of(const struct store *s);
bool lineage_has(const struct lineage *l, int64_t generation, int64_t time_ms);
/* The key under which a restore begins the next generation, with a record of the kind RESTORE. */
struct str lineage_next_key(const struct store *s, int64_t now_ms, struct arena *a);

#endif
