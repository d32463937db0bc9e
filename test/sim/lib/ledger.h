/* The checker's notes on what one replica holds. The replica never reads them. */
#ifndef AURORA_SIM_LEDGER_H
#define AURORA_SIM_LEDGER_H

#include "log/paxos/message.h"

struct ledger {
    enum replica_status status;
    uint64_t promised;
    struct message **records; /* by position */
    size_t n;
};

/* Leaves the ledger EMPTY, without records. It may have been zeroed. */
void ledger_clear(struct ledger *l);
/* NULL: there is no record. */
const struct action *ledger_get(const struct ledger *l, uint64_t position);
/* Copies the action. */
void ledger_put(struct ledger *l, const struct action *a);
void ledger_mark_learned(struct ledger *l, uint64_t position);

#endif
