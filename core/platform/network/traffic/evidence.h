/* Whether the failed requests of an update's new version show that it is worse than the old one.
 *
 * While both versions run, the edges deal requests out at random. Whatever comes from outside, such as an outage, a
 * scanner or a page that always fails, then meets both alike, so a difference that chance does not explain is the
 * version's. A version that runs alone can only be compared with earlier times, which needs more care. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_TRAFFIC_EVIDENCE_H
#define AURORA_CORE_PLATFORM_NETWORK_TRAFFIC_EVIDENCE_H

#include "core/platform/network/traffic/traffic.h"

struct versions {
    struct tally new_tasks, old_tasks;
};

/* Set the first two fields, and zero the rest. */
struct evidence {
    double limit;        /* update.max_error_rate, from 0 to 1 */
    bool misses_history; /* an earlier leader may have had figures of the old version */

    /* While both versions run. In a *period* the same tasks serve, so each version has a constant share. */
    struct versions period;
    struct versions earlier;     /* the periods before it that have left a doubt */
    double scores, weights;      /* of those: the sum of their weighted scores, and of their squared weights */
    struct tally old_beside_new; /* in all periods */

    /* While the new version runs alone. */
    bool is_alone;         /* in the latest report */
    struct tally old_last; /* the last requests of old tasks that have stopped */
    struct tally good_run; /* of the new version, up to the last time that its rate was within the limit */
    struct tally bad_run;  /* since then */
};

/* Each takes one report of an edge. */
void evidence_add_side_by_side(struct evidence *e, struct versions report);
void evidence_add_alone(struct evidence *e, struct tally report);
/* A task has got its first request, or has stopped. */
void evidence_end_period(struct evidence *e);

/* `ret_basis` gets the figures on which the verdict rests. */
enum request_verdict evidence_judge(const struct evidence *e, struct versions *ret_basis);

#endif
