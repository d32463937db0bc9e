/* A time zone: periods of a constant offset from UTC. They come from a TZif file (RFC 8536), whose bytes the caller
 * reads. What the file says about the far future is written out until ZONE_LAST_YEAR. */
#ifndef AURORA_CORE_CRON_ZONE_H
#define AURORA_CORE_CRON_ZONE_H

#include "core/base/arena.h"

enum { ZONE_LAST_YEAR = 2400 };

struct zone_period {
    int64_t begin;  /* in seconds since the epoch; the period ends where the next one begins */
    int32_t offset; /* in seconds; positive east of Greenwich */
};

struct zone {
    const struct zone_period *periods; /* at least one; the first begins at INT64_MIN */
    uint32_t n;
};

extern const struct zone zone_gmt;

struct zone_file {
    struct str name; /* "Europe/Berlin" */
    struct str tzif;
};

struct zone_database {
    struct zone_file *files;
    uint32_t n;
};

/* Returns ERR_INVALID if the bytes are not a TZif file, or if it counts leap seconds. The periods are in a. */
int zone_read(struct str tzif, struct zone *ret, struct arena *a);
/* A zone without daylight-saving time. */
void zone_fixed(int32_t offset, struct zone *ret, struct arena *a);
/* The index of the period at that time. */
uint32_t zone_find(const struct zone *z, int64_t time);

#endif
