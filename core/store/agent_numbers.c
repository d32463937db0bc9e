/* The hosts that have a number (core/placement/agents/agent_roster.h), by that number. */
#include "core/store/store_impl.h"

struct numbered_host {
    struct map_link by_number; /* first member */
    int32_t number;
    struct str host;
    char bytes[];
};

static struct numbered_host *find(const struct store *s, int32_t number)
{
    return (struct numbered_host *)map_find(&s->agent_numbers, (struct str){ (const char *)&number, sizeof(number) });
}

void store_index_agent_number(struct store *s, const struct api_host_attributes *h)
{
    if (host_number(h) < 0 || host_number(h) == INT32_MAX) return;
    struct numbered_host *n = find(s, host_number(h));
    if (n && str_eq(n->host, h->host)) return;
    if (n) map_delete(&s->agent_numbers, n);

    n = xcalloc(1, sizeof(*n) + h->host.n + 1);
    n->number = host_number(h);
    n->host = (struct str){ memcpy(n->bytes, h->host.p, h->host.n), h->host.n };
    map_add(&s->agent_numbers, &n->by_number, (struct str){ (const char *)&n->number, sizeof(n->number) });
    if (n->number >= s->next_agent_number) s->next_agent_number = n->number + 1;
}

void store_remove_agent_number(struct store *s, const struct api_host_attributes *h)
{
    struct numbered_host *n = find(s, host_number(h));
    if (n && str_eq(n->host, h->host)) map_delete(&s->agent_numbers, n);
}

void store_clear_agent_numbers(struct store *s)
{
    map_delete_all(&s->agent_numbers);
    s->next_agent_number = 0;
}

/* An older leader saves a host without its number. */
const struct api_host_attributes *store_numbered_host(const struct store *s, int32_t number)
{
    const struct numbered_host *n = find(s, number);
    const struct api_host_attributes *h = n ? store_host(s, n->host) : NULL;
    return h && host_number(h) == number ? h : NULL;
}

int32_t store_next_agent_number(const struct store *s)
{
    return s->next_agent_number;
}
