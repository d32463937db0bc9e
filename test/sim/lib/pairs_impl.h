/* What the judges in pairs.c and pairs_repairs.c share. */
#ifndef AURORA_SIM_PAIRS_IMPL_H
#define AURORA_SIM_PAIRS_IMPL_H

#include "test/sim/lib/pairs.h"
#include "test/sim/lib/pairs_shop.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, PATIENCE_MS = 20 * MINUTE, RETURN_MS = 90 * SECOND };
enum { DEPLOYS = 1, STOPS_DB = 2, STOPS_ALL = 4, ENDS_COPY = 8, REWINDS = 16 };

/* What the command of an operation would exit with. */
enum outcome {
    NOT_BEGUN,
    IN_PROGRESS,
    SUCCEEDED,
    FAILED,
    REJECTED, /* with a reason, and without a change */
};

struct pair;
struct action;

/* Begins the action if its outcome is NOT_BEGUN, and otherwise looks at it. Returns its outcome. */
typedef enum outcome operation_fn(struct pair *p, struct action *a);

struct operation_row {
    const char *name;
    operation_fn *advance;
    int seconds;
    unsigned effects;
};

struct action {
    const struct operation_row *row;
    enum outcome outcome;
    int64_t began_ms, ended_ms;
    struct str why; /* of a failure */

    int number;        /* of its release */
    int version, code; /* that its release deploys */
    bool must_fail, changes_db;
    struct str id; /* of its transfer or restart */
    int agent, n_dumps;
    int64_t until_ms;
};

struct pair {
    struct shop *shop;
    struct model *m;
    struct action actions[2];
    int n_files, db_version;
    int versions[SHOP_VERSIONS]; /* by the number of the release */
};

/* The row of pairs.def with this name. */
const struct operation_row *pair_row(const char *name);
/* An open shop, in which neither action has begun. */
struct pair pair_open(uint64_t seed, const struct operation_row *first, const struct operation_row *second,
                      char why[256]);

#endif
