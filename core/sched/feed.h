/* A feed lets programs on other machines follow a table of the leader. Its entries are in the order of their last
 * change. A call names a cursor, and gets the entries that have changed since, a page at a time. Without any, it waits.
 *
 * Nothing is stored. A cursor of another leader, or one that may have missed a removal, *resets* its caller: that drops
 * what it has, and gets all entries. admin/edge/follower.py is the callers' side. */
#ifndef AURORA_CORE_SCHED_FEED_H
#define AURORA_CORE_SCHED_FEED_H

#include "core/base/map.h"
#include "core/sched/command.h"

/* Zero is an empty one. */
struct feed {
    struct map entries;         /* the least recently changed first */
    uint64_t version;           /* of the last change */
    uint64_t forgotten_version; /* changes up to it may be missing, because their entries are gone */
    uint64_t woken_version;     /* when the waiting calls were last woken */
    int64_t epoch;              /* tells this leader's cursors from those of others; 0: it has made none */
};

struct feed_entry {
    struct map_link by_name; /* first member */
    uint64_t version;        /* of its last change */
};

/* The name must live as long as the entry. */
void feed_add(struct feed *feed, struct feed_entry *entry, struct str name);
void feed_note_change(struct feed *feed, struct feed_entry *entry);
/* Resets the callers that have not seen the entry's last change. */
void feed_remove(struct feed *feed, struct feed_entry *entry);
void feed_reset_callers(struct feed *feed);
/* For the end of each step. */
void feed_wake_calls(struct sched *s, struct feed *feed);
/* The version that a caller with this cursor has applied; 0: none of this leader. */
uint64_t feed_version_of(const struct feed *feed, struct str cursor);

/* "EPOCH-VERSION-BEGAN" in the RPC, and "-more" after that while pages are missing. */
struct feed_position {
    int64_t epoch;
    int64_t version; /* the caller has all changes up to it */
    int64_t began;   /* the feed's version at the caller's last reset; it needs no earlier removal */
    bool is_partial; /* the caller applies nothing before the last page */
};

struct feed_page {
    bool is_reset;
    const struct feed_entry *next; /* NULL: the caller has all changes */
    const struct feed *feed;
    struct feed_position position;
};

/* Returns page->next, which must exist, and moves past it. */
const struct feed_entry *feed_page_take(struct feed_page *page);
/* For the caller's next call, after the entries that have been taken. */
struct str feed_page_cursor(const struct feed_page *page, struct arena *a);

struct feed_method {
    void (*respond)(struct command *c, struct feed_page *page); /* takes as many entries as fit into a response */
    uint32_t max_waiting_calls;                                 /* they must leave room for other long commands */
};

/* Responds as soon as there is a change, or after wait_ms. The cursor may be unset. */
void feed_serve(struct command *c, struct feed *feed, const struct feed_method *method, struct str cursor,
                int32_t wait_ms);
/* Keeps what a caller reports of itself as one line. */
void feed_keep_report(struct buf *to, struct str text, uint32_t max_bytes);

#endif
