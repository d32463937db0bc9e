/* Names as DNS has them: in lower case, and with '-' for each '.'. */
#ifndef AURORA_CORE_THRIFT_FOLDED_NAME_H
#define AURORA_CORE_THRIFT_FOLDED_NAME_H

#include "core/thrift/job_key.h"

static inline char name_fold(char c)
{
    if (c >= 'A' && c <= 'Z') return (char)(c - 'A' + 'a');
    return c == '.' ? '-' : c;
}

static inline struct str name_folded(struct str name, struct arena *a)
{
    char *folded = arena_alloc(a, name.n + 1);
    for (uint32_t i = 0; i < name.n; i++) folded[i] = name_fold(name.p[i]);
    return (struct str){ folded, name.n };
}

static inline struct str job_key_folded(const struct api_job_key *key, struct arena *a)
{
    return name_folded(job_key_text(key, a), a);
}

#endif
