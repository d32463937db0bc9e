/* Reads JSON without building a tree. The functions return what those of core/json/jsonin.h return. */
#ifndef AURORA_ADMIN_API_AGENTS_JSON_H
#define AURORA_ADMIN_API_AGENTS_JSON_H

#include "core/json/jsonin.h"

/* Calls on() for each member of an object, or each element of an array. It must read the value. */
int json_each_member(struct jsonin *in, int (*on)(struct jsonin *in, struct str name, void *arg), void *arg);
int json_each_element(struct jsonin *in, int (*on)(struct jsonin *in, void *arg), void *arg);
int json_number(struct jsonin *in, double *ret);

#endif
