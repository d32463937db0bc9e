/* What a user has asked for, and what must come of it, according to the manual. This model of test/sim/jobs.c knows
 * nothing of tasks, time or the scheduler's code: it jumps from one settled state to the next.
 *
 * Each wish_...() changes the model, and returns whether the scheduler must accept the request. */
#ifndef AURORA_SIM_WISHES_H
#define AURORA_SIM_WISHES_H

#include <stdbool.h>

enum { WISH_INSTANCES = 6, WISH_RELEASES = 20, WISH_RUNS = 10 };

enum wish_life {
    LIFE_UNKNOWN,
    LIFE_RUNNING,
    LIFE_STOPPED, /* it is kept until a user forgets it */
    LIFE_ENDED,   /* it may be pruned at any time */
};

/* ---------------- services ---------------- */

/* Versions count from 1. The odd ones crash as soon as they start. */
static inline bool version_is_broken(int version)
{
    return version % 2;
}

struct wish_file {
    int version, size, batch;
    bool has_canary, rolls_back;
    unsigned ids; /* of a start or a revert, as bits; 0: the first `size` */
};

struct wish_release {
    struct wish_file file;
    bool has_failed; /* its update was aborted, failed or was rolled back */
};

struct wished_service {
    enum wish_life life;
    int on[WISH_INSTANCES]; /* the version of each instance; 0: there is none */
    unsigned idle_ids;      /* what a stopped or ended job starts with, as bits */
    struct wish_release releases[WISH_RELEASES];
    int n_releases, current; /* the second is an index */
    bool is_updating, awaits_promotion;
    int before[WISH_INSTANCES]; /* the update */
};

int wished_size(const struct wished_service *w);
bool wished_is_mixed(const struct wished_service *w);
bool wished_is_broken(const struct wished_service *w);
/* The index of the release that a revert without a number deploys; -1: none. */
int wished_previous(const struct wished_service *w);

/* Begins a deploy. If is_updating is set afterwards, one of the next four follows. */
bool wish_run(struct wished_service *w, struct wish_file file);
/* The update rolls until it ends or needs a promotion. */
void wish_roll(struct wished_service *w);
void wish_promote(struct wished_service *w);
void wish_rollback(struct wished_service *w);
/* Each instance keeps what it has at that moment. */
void wish_abort(struct wished_service *w, const int on[WISH_INSTANCES]);

/* `release` is an index, or -1 for the default. Like wish_run(). */
bool wish_revert(struct wished_service *w, int release);
bool wish_scale(struct wished_service *w, int size);
bool wish_stop(struct wished_service *w);
bool wish_start(struct wished_service *w);
/* Kills one instance, which must not be the last; -1: all. */
bool wish_kill(struct wished_service *w, int instance);
bool wish_forget(struct wished_service *w);

/* ---------------- batch and cron jobs ---------------- */

/* From the best to the worst; a run has the worst outcome that applies. */
enum wish_outcome { OUTCOME_SUCCEEDED, OUTCOME_KILLED, OUTCOME_REPLACED, OUTCOME_FAILED, OUTCOME_SKIPPED };

struct wished_runs {
    enum wish_life life;
    bool is_cron, replaces; /* the second: a run that is due kills the one in progress */
    int size;
    unsigned active; /* instances of the run in progress, as bits */
    struct wish_run {
        enum wish_outcome outcome; /* so far */
        bool is_open;
    } runs[WISH_RUNS]; /* newest first */
    int n_runs;
};

/* A run is due, or a user starts one. */
void wish_trigger(struct wished_runs *w);
/* The last attempt of an instance ends. */
void wish_end_instance(struct wished_runs *w, int instance, enum wish_outcome outcome);
void wish_end_run(struct wished_runs *w, enum wish_outcome outcome);
/* The newest run that was started and is over, or NULL. */
const struct wish_run *wished_last_run(const struct wished_runs *w);
bool wished_is_overdue(const struct wished_runs *w);

#endif
