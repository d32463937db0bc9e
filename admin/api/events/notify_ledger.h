/* What one receiver of notifications knows of the problems, and what it has yet to be told. There is no queue of
 * messages: each is written from the ledger when it is sent, so a receiver that was down gets one summary.
 *
 *   WATCHED ─ has lasted ─► BEGAN ─ delivered ─► TOLD ─ stays away ─► ENDED ─ delivered ─► (removed)
 *      └─ stays away ─► (removed)                  ▲───── returns ──────┘
 *
 * It does no I/O. Times are on the monotonic clock of the scheduler's events. */
#ifndef AURORA_ADMIN_API_EVENTS_NOTIFY_LEDGER_H
#define AURORA_ADMIN_API_EVENTS_NOTIFY_LEDGER_H

#include "core/base/map.h"
#include "core/status/problems.h"

enum ledger_state { LEDGER_WATCHED, LEDGER_BEGAN, LEDGER_TOLD, LEDGER_ENDED };

struct ledger_entry {
    struct map_link by_id;  /* first member */
    struct problem problem; /* a copy, which outlives it. If an earlier leader told of it, it has no reason. */
    enum ledger_state state;
    bool is_cured; /* it has left the list because its cause has gone */
    /* Private. */
    int64_t reviewed_ms, lasted_ms, away_ms;
    char *strings;
};

/* Zeroed at first, except after_ms. */
struct notify_ledger {
    int64_t after_ms;
    struct map entries;
    uint32_t counts[PROBLEM_KINDS]; /* at most LIMIT_NOTIFY_PROBLEMS each */
    /* Private. */
    bool has_news;
    int64_t news_ms;
};

/* Follows the problem, unless the ledger has it already, or is full of its kind. */
void notify_ledger_watch(struct notify_ledger *l, const struct problem *p, int64_t now_ms);
/* Compares the entries with the list of problems. Returns whether any began or ended, and was not told yet. */
bool notify_ledger_review(struct notify_ledger *l, const struct sched *s, int64_t now_ms);
/* Whether there is news, and related problems have had the time to join it. */
bool notify_ledger_is_due(const struct notify_ledger *l, int64_t now_ms);
/* The news has been delivered. There must have been no review since its message was written. */
void notify_ledger_note_delivery(struct notify_ledger *l);

/* Appends what the receiver takes for open problems. `out` has the capacity for all entries, and points into them. */
void notify_ledger_export(const struct notify_ledger *l, int32_t receiver, struct api_notified_problems *out);
/* Takes over what an earlier leader has exported for the receiver. `stored` may be NULL. */
void notify_ledger_import(struct notify_ledger *l, int32_t receiver, const struct api_notified_problems *stored,
                          int64_t now_ms);
void notify_ledger_release(struct notify_ledger *l);

#endif
