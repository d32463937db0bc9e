/* How long instances have been up, the measure of SLA commands. */
#ifndef AURORA_ADMIN_CLIENT_LIB_UPTIMES_H
#define AURORA_ADMIN_CLIENT_LIB_UPTIMES_H

#include "admin/client/lib/client.h"

#include "api.gen.h"

struct uptimes {
    int64_t *seconds; /* ascending, in client.arena */
    uint32_t n;
};

/* Of the tasks that have begun to run. */
struct uptimes uptimes_of(const struct api_scheduled_task *v, uint32_t n);
/* How many percent of `total` instances have been up for so long. */
double uptimes_percent(const struct uptimes *u, int64_t seconds, uint32_t total);
/* The time that so many percent of the instances have been up. */
int64_t uptimes_at(const struct uptimes *u, double percentile);
/* Reads "1d2h3m4s", of which parts may be missing, as seconds. */
bool duration_read(struct str text, int64_t *ret);

#endif
