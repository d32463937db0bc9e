/* Arithmetic with Mesos resources: sets of named amounts, which are added, subtracted and compared as in Mesos, with
 * three decimals and coalesced ranges.
 *
 * Two resources can be added if they have the same name, type, reservations, disk info and so on. These properties are
 * stored once, as a `res_kind`, so that arithmetic only compares pointers. The role of an allocation is not part of a
 * kind: all resources of an offer or task have the same one, and the owner of the set knows it. */
#ifndef AURORA_MESOS_LOCAL_RESOURCES_H
#define AURORA_MESOS_LOCAL_RESOURCES_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include "mesos/mesos.pb-c.h"

struct res_table;

/* Owned by its res_table. */
struct res_kind {
    const char *name;
    Mesos__Value__Type type;
    const char *reserved_role; /* the role of the innermost reservation; NULL: unreserved */
    bool revocable;
    Mesos__Resource *post; /* without values, in the format with `reservations` */
    Mesos__Resource *pre;  /* the same with `role` and `reservation`, as in offers */
};

struct res_range {
    uint64_t begin, end; /* both inclusive */
};

struct res_item {
    const struct res_kind *kind;
    int64_t milli;            /* scalars */
    uint32_t n;               /* number of ranges */
    struct res_range *ranges; /* sorted, disjoint, not adjacent */
};

/* A zeroed set is empty. A set contains no empty items. */
struct res {
    struct res_item *v;
    uint32_t n;
};

struct res_table *res_table_new(void);
void res_table_free(struct res_table *t);

/* Parses resources in the form of an agent's flag: "cpus:4;mem:4096;ports:[31000-32000];disk(prod):100;cpus{REV}:2".
 * ERR_MALFORMED, with a reason in err_text. */
int res_parse(struct res_table *t, struct str text, struct res *ret, struct buf *err_text);
/* Adds resources that have passed the checks of validate.h. */
void res_add_proto(struct res_table *t, struct res *r, Mesos__Resource *const *v, size_t n);

void res_add(struct res *a, const struct res *b);
/* Subtracts b from a. Ignores what is only in b. */
void res_sub(struct res *a, const struct res *b);
bool res_contains(const struct res *a, const struct res *b);
struct res res_copy(const struct res *a);
void res_release(struct res *r);
/* Sorts the items into the order of `like`. */
void res_order(struct res *r, const struct res *like);
/* Removes the items for which the filter returns false. */
void res_keep(struct res *r, bool (*want)(const struct res_item *it, const void *arg), const void *arg);
/* Keeps one of `parts` equal parts of each set of ranges: the one with this number, from 0. */
void res_keep_part(struct res *r, uint32_t part, uint32_t parts);
/* The sum of all scalars with this name, in thousandths. */
int64_t res_scalar(const struct res *r, const char *name);
/* True if a port is in both sets, so that adding them would lose it. */
bool res_overlap(const struct res *a, const struct res *b);

/* Appends the set as Mesos prints it: "cpus(allocated: *):4; ports(allocated: *):[31000-32000]", or "{}" if it is
 * empty. allocated may be NULL. */
void res_text(const struct res *r, const char *allocated, struct buf *out);
/* Appends one resource of a message, which need not be valid. */
void res_text_proto(const Mesos__Resource *p, struct buf *out);

/* Builds messages in the arena, which point to names and reservations in the table. `refined` selects the format
 * with `reservations`. */
Mesos__Resource **res_to_proto(const struct res *r, struct arena *a, bool refined, size_t *ret_n);

/* Converts to thousandths. Rounds half away from zero, as Mesos does. */
int64_t res_milli(double value);

#endif
