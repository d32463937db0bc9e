/* One evaluation of a group: shared by pending.c, assign.c and the ways to choose an agent. */
#ifndef AURORA_CORE_PLACEMENT_ASSIGN_ASSIGNMENT_H
#define AURORA_CORE_PLACEMENT_ASSIGN_ASSIGNMENT_H

#include "core/base/limits.h"
#include "core/placement/assign/agent_counts.h"
#include "core/placement/placement_impl.h"

/* So many tests of index nodes take as long as one run of the filter. */
enum { TESTS_PER_LOOK = 20 };

enum fit {
    FITS_NOT,
    FITS_NOW, /* on the offer that is held */
    FITS_SOON /* on the offer that is due */
};

struct choice {
    struct held_offer *agent; /* NULL: none, or the evaluation is interrupted */
    enum fit fit;
};

/* Where the extra instances of a job are (core/replace/surge.h). They leave soon, so spreading does not count them: an
 * instance goes where it would without surge. Limit constraints do count them.
 *
 * An extra may leave no room for an instance on its agent. That of a drain therefore goes to the rack that the moving
 * instance wants least. */
struct placed_extras {
    struct agent_counts per_agent;
    struct aggregate hosts; /* for a drain, also those of the instances that it will move */
    bool are_for_drain;
};

/* What the attempts of one evaluation share. */
struct assignment {
    struct sched *s;
    struct group *group;
    const struct job *job;    /* of the group; NULL: not looked up yet */
    uint32_t match_at;        /* position: no held offer before it fits */
    struct held_offer *match; /* the one at match_at, if it fits the next task */
    uint32_t known_end;       /* plain offers before this position have been vetoed before */
    bool may_book;            /* the next task may wait for an offer that is due */
    uint32_t spread_at;       /* position of group->spread.after_seq */
    uint32_t share_left;      /* further tasks that belong on the agent that was chosen last */
    struct held_offer *best;  /* of the last search of best.c; NULL: none yet */
    uint32_t best_at;
    struct points best_points;
    struct placed_extras extras;
    bool wants_fullest_rack; /* the next task is the extra of a drain */
    uint32_t looks, tests;   /* runs of the filter, and tests of index nodes */
    bool is_interrupted;     /* by the budget of the step */
    bool is_exhausted;       /* no agent takes the next task */
};

static inline uint32_t assignment_spent(const struct assignment *as)
{
    return as->looks + as->tests / TESTS_PER_LOOK;
}
/* Interrupts the evaluation if it has used up the budget of the step. */
static inline bool assignment_must_yield(struct assignment *as)
{
    as->is_interrupted = assignment_spent(as) >= LIMIT_STEP_OFFER_LOOKS;
    return as->is_interrupted;
}

/* assign.c */
struct attempt {
    uint32_t tried, placed;
};
struct assignment *assignment_begin(struct sched *s, struct group *g);
/* Tries to place the first max_tasks tasks of the group. */
struct attempt assignment_attempt(struct sched *s, struct assignment *a, uint32_t max_tasks);
/* Returns how many offers were looked at. */
uint32_t assignment_end(struct assignment *a);
struct fit_question group_question(struct sched *s, struct group *g, enum fit_horizon horizon);
/* Whether a task of the group fits what remains of the offer. */
bool group_fits_offer(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret);
/* Assigns g->unbooked to an offer that it fits, or creates its volume there and books the agent. Frees the group with
 * its last task, unless it is being evaluated. */
void group_place_next(struct sched *s, struct group *g, struct held_offer *o);
/* The next position, at or after `from`, of a held offer that may fit; offers_end() if there is none. */
uint32_t assignment_seek_held(struct assignment *as, uint32_t from);
/* The same, including agents that the next task may book. */
uint32_t assignment_seek_any(struct assignment *as, uint32_t from);
enum fit assignment_fit(struct assignment *as, struct held_offer *o);
/* Tasks of the group's job that are on the agent or have booked it, without its extras. */
uint32_t assignment_siblings(struct assignment *as, const struct held_offer *o);

/* spread.c */
void spread_resume(struct assignment *as);
/* Chooses only among agents that are neither in maintenance nor suspect. */
struct choice spread_choose(struct assignment *as);
/* The evaluation ends, with tasks left that will be placed in the next step (`continues`) or on later offers. */
void spread_suspend(struct assignment *as, bool continues);

/* pinned.c */
struct choice pinned_choose(struct assignment *as);

/* best.c */
struct choice best_choose(struct assignment *as);
struct points best_points_of(struct assignment *as, struct held_offer *o);

/* retries.c */
/* The policy's choice for the next task, or another agent if tasks have just failed on that one. */
struct choice retry_choose(struct assignment *as, struct choice best);

#endif
