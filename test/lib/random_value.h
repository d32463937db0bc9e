/* Random values of any type of the IDL, for tests of codecs and storage. */
#ifndef AURORA_TEST_RANDOM_VALUE_H
#define AURORA_TEST_RANDOM_VALUE_H

#include "core/base/rng.h"
#include "core/thrift/thrift.h"

/* A random value of type d. Any field may be unset. Unions have one member, enums have a declared value, doubles are
 * finite, and containers have up to 4 elements. Strings are UTF-8 with escapes, control characters and rare
 * characters. */
void *random_value(struct rng *r, const struct tdesc *d, struct arena *a);
/* One that refers to no stored config, so the log has all of its fields. */
struct api_op *random_complete_op(struct rng *r, struct arena *a);
/* Draws a few fields of obj anew, at any depth. */
void random_change(struct rng *r, const struct tdesc *d, void *obj, struct arena *a);
/* The seed in $SEED, or a fixed one. Prints it with the command that repeats the test. */
uint64_t random_seed(const char *program);

#endif
