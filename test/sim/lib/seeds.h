/* Runs of a simulation, one per seed:
 *
 *   SEEDS=n  how many (default 100); SEED=n  only that one; FIRST=n  the first of them.
 *   RULE=name  only that rule of seeds_violate() counts.
 *   TALLY=1    runs go on after violations of these rules, and the program fails at its end with a count for each.
 *
 * Whatever ends a run badly, an assertion and a sanitizer included, prints the command that replays it. */
#ifndef AURORA_SIM_SEEDS_H
#define AURORA_SIM_SEEDS_H

#include <stddef.h>
#include <stdint.h>

/* Must be called first in main(). */
void seeds_init(const char *program);
/* Returns how many runs the environment asks for. */
uint64_t seeds_wanted(uint64_t *ret_first);
/* run() puts a text into `why` if the run failed, which ends the test. Returns the number of runs. */
uint64_t seeds_run(void (*run)(uint64_t seed, char why[256], void *arg), void *arg);
/* The same for given seeds, whatever the environment says. */
void seeds_run_list(void (*run)(uint64_t seed, char why[256], void *arg), void *arg, const uint64_t *seeds, size_t n);
/* A rule of the present run is broken. `why` keeps the first one that ends the run. */
void seeds_violate(char why[256], const char *rule, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
