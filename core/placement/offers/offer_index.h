/* Finds offers by what is free on them and by the attributes of their hosts, in the order of their positions.
 *
 * It is a tree over the positions. Each node has the most that any offer below it has, so that a search skips ranges in
 * which nothing suits. A search never skips an offer that suits, but may stop at one that does not: only the filter
 * knows (core/placement/fit/filter.h). */
#ifndef AURORA_CORE_PLACEMENT_OFFERS_OFFER_INDEX_H
#define AURORA_CORE_PLACEMENT_OFFERS_OFFER_INDEX_H

#include "core/placement/fit/filter.h"

/* A set of attributes with their values. Different ones may look the same, so it may seem to have more than it has. */
enum { ATTRIBUTE_WORDS = 4 };
struct attribute_set {
    uint64_t w[ATTRIBUTE_WORDS];
};
void attribute_set_add_host(struct attribute_set *s, const struct api_host_attributes *host);
static inline bool attribute_sets_meet(const struct attribute_set *a, const struct attribute_set *b)
{
    uint64_t common = 0;
    for (int i = 0; i < ATTRIBUTE_WORDS; i++) common |= a->w[i] & b->w[i];
    return common != 0;
}

enum { TAKES_LAUNCHES = 1, TAKES_BOOKINGS = 2 };

/* What the index knows of an offer, or of all offers below a node. */
struct offer_traits {
    milli free[2][RES_KINDS]; /* for tasks that are not revocable, and for those that are */
    struct attribute_set attributes;
    uint32_t takes;     /* TAKES_*; 0: there is no usable agent */
    uint32_t is_shared; /* the host is not dedicated */
};
/* Sets what follows from the host, which may be NULL, and clears the rest. */
void offer_traits_init(struct offer_traits *t, const struct api_host_attributes *host);

/* Adds those of another offer. */
void offer_traits_join(struct offer_traits *sum, const struct offer_traits *t);

/* What a task needs. */
enum { NEED_VALUES = 4 };
struct offer_need {
    milli least[RES_KINDS];
    bool revocable;
    bool dedicated;                      /* it may go to dedicated hosts */
    uint32_t n_values;                   /* value constraints; further ones are left to the filter */
    struct attribute_set v[NEED_VALUES]; /* of each set the host must have a member */
};
void offer_need_init(struct offer_need *n, const struct request *r, const struct api_task_config *config);

/* ---------------- the tree ---------------- */

enum { INDEX_WIDTH = 8, INDEX_LEVELS = 12, INDEX_CHANGES = 64 };

/* Zero-initialised is empty and valid. */
struct offer_index {
    struct offer_traits *level[INDEX_LEVELS]; /* the first one has the offers themselves */
    uint32_t cap;                             /* positions */
    /* Positions whose offers have changed, but not yet the nodes above them. Neighbours often come or go together, and
     * share these nodes. */
    uint32_t changed[INDEX_CHANGES];
    uint32_t n_changed;
};

void offer_index_grow(struct offer_index *x, uint32_t cap);
/* NULL: there is no offer at this position any more. */
void offer_index_set(struct offer_index *x, uint32_t at, const struct offer_traits *t);
/* Some of the offer has been used. The nodes above it may seem to have more than they have until it is set again, which
 * happens soon, since a used offer leaves. */
void offer_index_use(struct offer_index *x, uint32_t at, const struct offer_traits *t);
/* Closes gaps: move offers to lower positions, then say how many there are. */
void offer_index_move(struct offer_index *x, uint32_t from, uint32_t to);
void offer_index_moved(struct offer_index *x, uint32_t n);
void offer_index_release(struct offer_index *x);

/* The first position in [from, end) whose offer passes the test, or `end`. A node must pass if any offer below it does.
 * Adds the number of tests to *tests. */
typedef bool (*traits_test)(const struct offer_traits *t, const void *arg);
uint32_t offer_index_next(struct offer_index *x, uint32_t from, uint32_t end, traits_test test, const void *arg,
                          uint32_t *tests);

/* Three such tests. `arg` is a struct offer_need. */
bool traits_may_fit(const struct offer_traits *t, const void *need);
/* Also passes agents whose offer is due. */
bool traits_may_fit_soon(const struct offer_traits *t, const void *need);
/* Not above the score of the vetoes that any offer below the node gets (vetoes_score()). */
int64_t traits_least_score(const struct offer_traits *t, const struct offer_need *need);

#endif
