#include "log/paxos/tally.h"

#include <assert.h>

bool tally_add(struct tally *t, unsigned member, uint32_t replica)
{
    assert(member < TALLY_MEMBERS_MAX);
    uint64_t bit = (uint64_t)1 << member;

    if (member != 0 && replica == 0) t->has_anonymous = true;
    if (tally_is_void(t) || t->members & bit || t->n == TALLY_MEMBERS_MAX) return false;
    for (unsigned i = 0; i < t->n; i++)
        if (replica != 0 && t->replicas[i] == replica) return false;

    t->members |= bit;
    t->replicas[t->n++] = replica;
    return true;
}

void tally_members_changed(struct tally *t)
{
    t->members_changed = true;
    t->members &= 1; /* only the own replica is sure to keep its number */
}

bool tally_is_void(const struct tally *t)
{
    return t->has_anonymous && t->members_changed;
}
