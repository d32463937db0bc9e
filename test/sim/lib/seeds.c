#include "test/sim/lib/seeds.h"

#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

enum { RULES = 40 };

static struct tally {
    const char *rule;
    uint64_t n_seeds, last_seed;
} tallies[RULES];
static bool is_tallying;

static uint64_t current_seed;
static const char *program;

static void print_replay(void)
{
    fprintf(stderr, "replay: SEED=%" PRIu64 " %s\n", current_seed, program);
}

static void on_abort(int sig)
{
    (void)sig;
    print_replay();
    _exit(134);
}

#ifdef SANITIZED
void __sanitizer_set_death_callback(void (*callback)(void));
#endif

static uint64_t number(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

uint64_t seeds_wanted(uint64_t *ret_first)
{
    *ret_first = number("SEED", number("FIRST", 1));
    return getenv("SEED") ? 1 : number("SEEDS", 100);
}

/* Prints and counts the first violation of each rule in a run. */
static void add_to_tally(const char *rule, const char *text)
{
    struct tally *t = tallies;
    while (t->rule && strcmp(t->rule, rule) != 0) {
        t++;
        assert_true(t < tallies + RULES);
    }
    if (t->rule && t->last_seed == current_seed) return;
    *t = (struct tally){ rule, t->n_seeds + 1, current_seed };
    printf("seed %" PRIu64 ": %s: %s\n", current_seed, rule, text);
    (void)fflush(stdout);
}

void seeds_violate(char why[256], const char *rule, const char *fmt, ...)
{
    const char *only = getenv("RULE");
    if (why[0] || (only && strcmp(only, rule) != 0)) return;

    char text[224];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (is_tallying)
        add_to_tally(rule, text);
    else
        (void)snprintf(why, 256, "%s: %s", rule, text);
}

static void end_tally(void)
{
    if (!tallies[0].rule) return;
    for (const struct tally *t = tallies; t < tallies + RULES && t->rule; t++)
        printf("%s: %" PRIu64 " seeds fail\n", t->rule, t->n_seeds);
    (void)fflush(stdout);
    _exit(1);
}

void seeds_init(const char *name)
{
    program = name;
    signal(SIGABRT, on_abort);
    if (getenv("TALLY")) (void)atexit(end_tally);
#ifdef SANITIZED
    __sanitizer_set_death_callback(print_replay);
#endif
}

uint64_t seeds_run(void (*run)(uint64_t seed, char why[256], void *arg), void *arg)
{
    uint64_t first, n = seeds_wanted(&first);
    is_tallying = getenv("TALLY") != NULL;
    for (uint64_t i = 0; i < n; i++) {
        char why[256] = "";
        current_seed = first + i;
        run(current_seed, why, arg);
        if (!why[0]) continue;
        if (is_tallying) {
            add_to_tally("other", why);
            continue;
        }
        print_replay();
        fail_msg("seed %" PRIu64 ": %s", current_seed, why);
    }
    is_tallying = false;
    return n;
}

void seeds_run_list(void (*run)(uint64_t seed, char why[256], void *arg), void *arg, const uint64_t *seeds, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char why[256] = "";
        current_seed = seeds[i];
        run(current_seed, why, arg);
        if (why[0]) fail_msg("seed %" PRIu64 ": %s", current_seed, why);
    }
}
