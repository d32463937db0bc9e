/* Deploys a service before those that name it. Compose starts both together, and restarts the client until it can
 * connect. `job run` would stop at the client's first failure. */
#include "admin/client/compose/project.h"

#include <assert.h>

struct order {
    struct service *services[LIMIT_COMPOSE_SERVICES];
    bool follows[LIMIT_COMPOSE_SERVICES][LIMIT_COMPOSE_SERVICES]; /* directly or not; it has no cycle */
    bool is_placed[LIMIT_COMPOSE_SERVICES];
    uint32_t n;
    struct service **end; /* of the new list */
};

/* Why one service should follow another. Where they would form a cycle, the earlier reason wins. */
enum reason { DEPENDS_ON_IT, NAMES_A_BACKEND, IS_LATER_STEP, NAMES_AN_EARLIER_ONE, NAMES_A_LATER_ONE, NO_REASON };

/* A release runs its migrations after the databases, and before the services that need their result. */
static bool is_later_step(const struct service *user, const struct service *used)
{
    if (user->is_batch) return !used->is_batch && service_is_backend(used);
    if (!used->is_batch || service_is_backend(user)) return false;

    /* A step that calls the service, such as a smoke test, stays after it. */
    return !service_uses(used, user);
}

static enum reason reason_to_follow(const struct order *o, uint32_t user, uint32_t used)
{
    if (service_depends_on(o->services[user], o->services[used])) return DEPENDS_ON_IT;
    if (is_later_step(o->services[user], o->services[used])) return IS_LATER_STEP;
    if (!service_uses(o->services[user], o->services[used])) return NO_REASON;
    if (service_is_backend(o->services[used]) && !service_is_backend(o->services[user])) return NAMES_A_BACKEND;

    /* A database often shares a file of variables with its clients. */
    if (service_is_backend(o->services[user]) && !service_is_backend(o->services[used])) return NO_REASON;
    return used < user ? NAMES_AN_EARLIER_ONE : NAMES_A_LATER_ONE;
}

static void let_follow(struct order *o, uint32_t user, uint32_t used)
{
    if (user == used || o->follows[used][user]) return;
    for (uint32_t i = 0; i < o->n; i++) {
        if ((i != user && !o->follows[i][user]) || o->follows[i][used]) continue;
        o->follows[i][used] = true;
        for (uint32_t k = 0; k < o->n; k++) o->follows[i][k] |= o->follows[used][k];
    }
}

static void place(struct order *o, uint32_t index)
{
    if (o->is_placed[index]) return;
    o->is_placed[index] = true;
    for (uint32_t i = 0; i < o->n; i++)
        if (o->follows[index][i]) place(o, i);

    *o->end = o->services[index];
    o->end = &o->services[index]->next;
    *o->end = NULL;
}

void order_by_use(struct project *p)
{
    struct order *o = ARENA_NEW(&client.arena, struct order);
    for (struct service *s = p->services; s; s = s->next) {
        assert(o->n < LIMIT_COMPOSE_SERVICES);
        o->services[o->n++] = s;
    }

    uint32_t n = o->n, n_pairs = n * n;
    enum reason *reasons = ARENA_ARRAY(&client.arena, enum reason, n_pairs);
    for (uint32_t pair = 0; pair < n_pairs; pair++) reasons[pair] = reason_to_follow(o, pair / n, pair % n);
    for (enum reason reason = DEPENDS_ON_IT; reason < NO_REASON; reason++)
        for (uint32_t pair = 0; pair < n_pairs; pair++)
            if (reasons[pair] == reason) let_follow(o, pair / n, pair % n);

    o->end = &p->services;
    for (uint32_t i = 0; i < n; i++) place(o, i);
}
