/* Any two operations of pairs.def may meet. The second begins at a random moment of the first, beside a neighbor
 * environment, and only this is judged, from the processes and the responses:
 *
 *   rows     no acknowledged row is lost, and the neighbor notices nothing
 *   waits    queries, requests and operations fail or wait only where the manual says so
 *   success  status 0 is true a minute later: the named version runs and works
 *   ends     everything ends, or a problem names what it waits for
 *   repairs  when the application is down, a revert or a restore begins within ten seconds, whatever other kind of
 *            work runs or waits (pairs_repairs.c)
 *
 * With PAIR=first,second a seed skips its other pairs. */
#ifndef AURORA_SIM_PAIRS_H
#define AURORA_SIM_PAIRS_H

#include <stdint.h>

enum { PAIRS_PER_SEED = 4 }; /* consecutive seeds go through the table */

struct pairs_totals {
    unsigned played, overlapping; /* pairs, and those whose first operation was still in progress */
    unsigned succeeded, failed;   /* operations */
};

unsigned pairs_in_table(void);
void pairs_run_seed(uint64_t seed, char why[256], void *totals);

struct repairs_totals {
    unsigned played, contested; /* incidents, and those whose repair has met another operation */
    unsigned begun;             /* repairs; in the other incidents, something else has brought the application back */
};
/* Two operations meet, the application goes down, and a user asks for its repair. */
void repairs_run_seed(uint64_t seed, char why[256], void *totals);

#endif
