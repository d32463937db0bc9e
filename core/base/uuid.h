/* Random UUIDs (version 4, RFC 4122) as text. */
#ifndef AURORA_CORE_BASE_UUID_H
#define AURORA_CORE_BASE_UUID_H

#include "core/base/arena.h"
#include "core/base/rng.h"

enum { UUID_SIZE = 37 }; /* with the NUL */

/* From 128 random bits, of which the version and the variant replace six. */
void uuid_format(char out[UUID_SIZE], uint64_t high, uint64_t low);
void uuid_random(char out[UUID_SIZE], struct rng *r);
struct str uuid_new(struct rng *r, struct arena *a);

#endif
