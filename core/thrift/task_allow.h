/* The job field `allow`, as a config stores it. */
#ifndef AURORA_CORE_THRIFT_TASK_ALLOW_H
#define AURORA_CORE_THRIFT_TASK_ALLOW_H

#include "core/base/limits.h"
#include "core/thrift/job_key.h"

enum { MAX_ALLOW_PATTERNS = 100 };

static inline bool allow_part_is_valid(struct str part)
{
    for (uint32_t i = 0; i < part.n; i++)
        if (part.p[i] != '*' && !identifier_valid((struct str){ part.p + i, 1 })) return false;
    return part.n > 0 && part.n <= LIMIT_IDENTIFIER_BYTES;
}

/* Whether it is ROLE/ENVIRONMENT, in which a star is a wildcard. */
static inline bool allow_pattern_is_valid(struct str pattern)
{
    return allow_part_is_valid(str_cut(&pattern, '/')) && allow_part_is_valid(pattern);
}

/* For the value of OPTION_ALLOW, which a client or an older leader may have stored as any metadata. */
static inline bool allow_list_is_valid(struct str list)
{
    uint32_t n = 0;
    while (list.n)
        if (++n > MAX_ALLOW_PATTERNS || !allow_pattern_is_valid(str_cut(&list, ','))) return false;
    return n > 0;
}

#endif
