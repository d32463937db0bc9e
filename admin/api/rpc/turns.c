#include "admin/api/rpc/turns.h"

#include "core/base/alloc.h"

#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

struct turn_client {
    struct ip ip;
    struct turn *waiting;
    uint32_t n;
    struct turn_client *prev, *next; /* in the ring */
    UT_hash_handle hh;
};

static struct turn_client *find(const struct turns *t, struct ip ip)
{
    struct turn_client *c;
    ip = ip_client(ip);
    HASH_FIND(hh, t->by_ip, &ip, sizeof(ip), c);
    return c;
}

/* A client that has not waited before is the last one of the round that has begun. */
static struct turn_client *add_client(struct turns *t, struct ip ip)
{
    struct turn_client *c = xcalloc(1, sizeof(*c));
    c->ip = ip_client(ip);
    HASH_ADD(hh, t->by_ip, ip, sizeof(c->ip), c);
    CDL_APPEND(t->next, c);
    return c;
}

void turns_add(struct turns *t, struct turn *x, struct ip client)
{
    struct turn_client *c = find(t, client);
    if (!c) c = add_client(t, client);
    x->client = c;
    DL_APPEND(c->waiting, x);
    c->n++;
    t->n++;
}

void turns_remove(struct turns *t, struct turn *x)
{
    struct turn_client *c = x->client;
    if (!c) return;
    DL_DELETE(c->waiting, x);
    *x = (struct turn){ 0 };
    c->n--;
    t->n--;
    if (c->n) return;
    CDL_DELETE(t->next, c);
    HASH_DEL(t->by_ip, c);
    free(c);
}

struct turn *turns_take(struct turns *t)
{
    if (!t->next) return NULL;
    struct turn *x = t->next->waiting;
    t->next = t->next->next;
    turns_remove(t, x);
    return x;
}

struct turn *turns_of(const struct turns *t, struct ip client, uint32_t *n)
{
    const struct turn_client *c = find(t, client);
    *n = c ? c->n : 0;
    return c ? c->waiting : NULL;
}
