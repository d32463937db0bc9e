/* Who is next: whatever waits is taken client by client, one of each at a time, so that a client that asks for much
 * holds up only itself. What one client waits for is taken in the order in which it came. */
#ifndef AURORA_ADMIN_API_RPC_TURNS_H
#define AURORA_ADMIN_API_RPC_TURNS_H

#include "net/addr.h"

struct turn_client;

/* Part of what waits. Zeroed: it does not. */
struct turn {
    struct turn_client *client;
    struct turn *prev, *next;
};

/* Zeroed: nobody waits. */
struct turns {
    struct turn_client *by_ip;
    struct turn_client *next; /* a ring */
    uint32_t n;
};

void turns_add(struct turns *t, struct turn *x, struct ip client);
/* Removes and returns the next one, or NULL. */
struct turn *turns_take(struct turns *t);
/* Has no effect if x does not wait. */
void turns_remove(struct turns *t, struct turn *x);
/* What the client waits for, the first one first, linked by `next`; and how much that is. */
struct turn *turns_of(const struct turns *t, struct ip client, uint32_t *n);

#endif
