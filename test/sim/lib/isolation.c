#include "test/sim/lib/isolation.h"

#include "test/sim/lib/disk.h"
#include "test/sim/lib/seeds.h"

#include <errno.h>
#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { FAILURES_MAX = 10, REPEATED_RUNS = 3 };
#ifdef SANITIZED
/* A run that loses its majority waits for ten virtual minutes, which takes over 20 s under sanitizers. */
enum { RUN_CPU_SECONDS = 40 };
#else
enum { RUN_CPU_SECONDS = 20 };
#endif

/* In memory that parent and child share. */
struct outcome {
    char why[256];
    uint64_t totals[128];
};

static char directory[64];

const char *isolation_directory(void)
{
    return directory;
}

static void run_in_child(void (*run)(uint64_t seed, char why[256], void *totals), uint64_t seed, struct outcome *o)
{
    static const int caught_by_cmocka[] = { SIGFPE, SIGILL, SIGSEGV, SIGBUS, SIGSYS };
    snprintf(directory, sizeof(directory), "%s/aurora-sim.XXXXXX", access("/dev/shm", W_OK) ? "/tmp" : "/dev/shm");
    assert_non_null(mkdtemp(directory));
    o->why[0] = 0;
    fflush(NULL);

    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        for (size_t i = 0; i < sizeof(caught_by_cmocka) / sizeof(int); i++) signal(caught_by_cmocka[i], SIG_DFL);
        setrlimit(RLIMIT_CPU, &(struct rlimit){ RUN_CPU_SECONDS, RUN_CPU_SECONDS + 1 }); /* ends an endless loop */
        run(seed, o->why, o->totals);
        exit(0);
    }

    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    remove_tree(directory);
    if (status && !o->why[0])
        snprintf(o->why, sizeof(o->why), "%s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "see the report above");
}

uint64_t isolation_run(void (*run)(uint64_t seed, char why[256], void *totals), void *totals, size_t size)
{
    uint64_t first, n = seeds_wanted(&first);
    struct outcome *o = mmap(NULL, 2 * sizeof(*o), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    const char *limit = getenv("FAILURES");
    unsigned failures = 0, failures_max = limit ? (unsigned)strtoul(limit, NULL, 10) : FAILURES_MAX;
    assert_true(o != MAP_FAILED && size <= sizeof(o->totals));

    for (uint64_t seed = first; seed < first + n && failures < failures_max; seed++) {
        struct outcome *again = &o[1];
        *again = *o;
        run_in_child(run, seed, o);
        if (!o->why[0] && n > 1 && seed < first + REPEATED_RUNS) {
            run_in_child(run, seed, again);
            if (memcmp(o->totals, again->totals, size) != 0) snprintf(o->why, sizeof(o->why), "a second run differs");
        }

        if (!o->why[0]) continue;
        fprintf(stderr, "seed %" PRIu64 ": %s\nreplay: SEED=%" PRIu64 " %s\n", seed, o->why, seed,
                program_invocation_name);
        failures++;
    }

    memcpy(totals, o->totals, size);
    munmap(o, 2 * sizeof(*o));
    if (failures) fail_msg("%u seeds failed", failures);
    return n;
}
