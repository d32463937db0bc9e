/* Patterns in which * stands for any characters, and ? for one. */
#ifndef AURORA_CORE_BASE_WILDCARD_H
#define AURORA_CORE_BASE_WILDCARD_H

#include "core/base/str.h"

bool wildcard_matches(struct str pattern, struct str text);

#endif
