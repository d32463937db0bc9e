/* The scheduler's own tests are linked with this in place of core/platform. */
#include "core/sched/sched_impl.h"

const struct sched_extension sched_extension = { 0 };
