#include "test/sim/lib/ledger.h"

#include "core/base/alloc.h"

#include <stdlib.h>

void ledger_clear(struct ledger *l)
{
    for (size_t i = 0; i < l->n; i++) free(l->records[i]);
    free(l->records);
    *l = (struct ledger){ .status = REPLICA_EMPTY };
}

const struct action *ledger_get(const struct ledger *l, uint64_t position)
{
    return position < l->n && l->records[position] ? &l->records[position]->action : NULL;
}

void ledger_put(struct ledger *l, const struct action *a)
{
    if (a->position >= l->n) {
        size_t n = a->position + 64;
        l->records = xrealloc(l->records, n * sizeof(struct message *));
        while (l->n < n) l->records[l->n++] = NULL;
    }
    free(l->records[a->position]);
    l->records[a->position] = message_copy(&(struct message){ .action = *a });
}

void ledger_mark_learned(struct ledger *l, uint64_t position)
{
    if (ledger_get(l, position)) l->records[position]->action.learned = true;
}
