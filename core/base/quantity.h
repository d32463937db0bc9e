/* Durations, sizes and CPU counts as people write them in flags, options and files.
 *
 * A number is a decimal that is not negative: 3, 1.5, .5, 1e3. Units are case-insensitive, and spaces are allowed
 * around them. Results are finite and not rounded; the caller checks the range. */
#ifndef AURORA_CORE_BASE_QUANTITY_H
#define AURORA_CORE_BASE_QUANTITY_H

#include "core/base/str.h"

/* Units for the result. */
#define QUANTITY_MS 1e6
#define QUANTITY_SECONDS 1e9
#define QUANTITY_BYTES 1.0
#define QUANTITY_MB 1048576.0

enum quantity_bare {
    QUANTITY_UNIT_REQUIRED, /* only 0 may stand without a unit */
    QUANTITY_UNIT_OPTIONAL, /* a number without a unit is in the unit of the result */
};

/* "30s", "30secs", "1.5 hours", "1m30s"; from nanoseconds to weeks. No unit may appear twice. */
bool quantity_duration(struct str text, double unit, enum quantity_bare bare, double *ret);
/* "512M", "512 MB", "512MiB", "1Gi", "1.5g", "100B". Every prefix is a power of 1024, as in Aurora and Mesos. */
bool quantity_size(struct str text, double unit, enum quantity_bare bare, double *ret);
/* "0.5", or "500m" in thousandths. "500M" is rejected: it looks like a size. */
bool quantity_cpus(struct str text, double *ret);

#endif
