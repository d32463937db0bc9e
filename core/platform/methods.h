/* The methods of platform.thrift. Callers find them through core/methods.h. */
#ifndef AURORA_CORE_PLATFORM_METHODS_H
#define AURORA_CORE_PLATFORM_METHODS_H

#include "core/sched/method.h"

#include "api.gen.h"

extern const struct method platform_methods[API_METHODS];

#endif
