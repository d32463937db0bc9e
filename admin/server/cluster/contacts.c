#include "admin/server/cluster/contacts.h"

enum {
    PAUSE_MS = 200, /* a longer time between two events means that this process did not run */
    REDIAL_MS = 2000,
    FORGET_MS = 600000,     /* how long a silent former member is still sent heartbeats */
    RESPONSE_GAP_MS = 400,  /* responses closer together count as one */
    RESPONSE_AGE_MS = 3000, /* all replicas are queried once a second (log/paxos/catchup.h, standby.c) */
    MUTE_RESPONSES = 4,
};

void contacts_init(struct contacts *c, uint64_t process, uint64_t now_ms)
{
    c->process = process;
    c->now_ms = now_ms;
    c->awake_ms = 1;
    c->n = 0;
}

void contacts_advance(struct contacts *c, uint64_t now_ms)
{
    uint64_t passed = now_ms - c->now_ms;
    c->awake_ms += passed < PAUSE_MS ? passed : PAUSE_MS;
    c->now_ms = now_ms;
}

static struct contact *find_contact(struct contacts *c, uint64_t address)
{
    for (unsigned i = 0; i < c->n; i++)
        if (c->v[i].address == address) return &c->v[i];
    return NULL;
}

/* In a full table the new contact replaces the non-member that has been silent longest. NULL: there is none. */
static struct contact *find_or_add_contact(struct contacts *c, uint64_t address)
{
    struct contact *p = find_contact(c, address);
    if (p) return p;

    if (c->n < HEARTBEAT_PEERS_MAX)
        p = &c->v[c->n++];
    else
        for (unsigned i = 0; i < c->n; i++)
            if (!c->v[i].member && (!p || c->v[i].alive_ms < p->alive_ms)) p = &c->v[i];
    if (p) *p = (struct contact){ .address = address, .alive_ms = c->awake_ms };
    return p;
}

void contacts_set_members(struct contacts *c, const uint64_t *addresses, unsigned n)
{
    for (unsigned i = c->n; i-- > 0;) {
        struct contact *p = &c->v[i];
        p->member = false;
        for (unsigned k = 0; k < n; k++) p->member |= addresses[k] == p->address;
        if (!p->member && (!p->last.process || c->awake_ms - p->alive_ms > FORGET_MS)) *p = c->v[--c->n];
    }
    for (unsigned k = 0; k < n; k++) {
        struct contact *p = find_or_add_contact(c, addresses[k]);
        if (p) p->member = true;
    }
}

void contacts_receive(struct contacts *c, uint64_t address, const struct heartbeat *h, uint64_t now_ms)
{
    contacts_advance(c, now_ms);
    struct contact *p = h->process == c->process ? NULL : find_or_add_contact(c, address);
    if (!p) return;

    if (h->process == p->last.process) {
        if (h->sequence <= p->last.sequence) return;
    } else {
        if (h->process == p->predecessor && !contact_is_suspect(c, p)) return;
        *p = (struct contact){
            .address = address, .member = p->member, .predecessor = p->last.process, .alive_ms = c->awake_ms
        };
    }
    p->last = *h;
    p->mute_responses = 0;
    p->asks = h->ballot != 0;

    /* What a killed process sent last may be read after its connection has closed. That is no sign of life. */
    if (h->echo_process != c->process || h->echo_ms <= p->echo_ms || h->echo_ms < p->broke_ms) return;
    if (!contact_is_reached(c, p)) p->send_ms = 0;
    p->echo_ms = h->echo_ms;
    p->alive_ms = c->awake_ms;
    p->breaks = 0;
}

void contacts_broken(struct contacts *c, uint64_t address, uint64_t now_ms)
{
    struct contact *p = find_contact(c, address);
    if (!p) return;
    p->broke_ms = now_ms;
    if (p->breaks == 0) p->send_ms = 0; /* an immediate heartbeat tries a new connection */
    if (p->breaks < 2) p->breaks++;
}

void contacts_responded(struct contacts *c, uint64_t address, uint64_t now_ms)
{
    struct contact *p = find_contact(c, address);
    if (!p || now_ms < p->responded_ms + RESPONSE_GAP_MS) return;
    p->responded_ms = now_ms;
    if (p->mute_responses < MUTE_RESPONSES) p->mute_responses++;
}

bool contact_is_suspect(const struct contacts *c, const struct contact *p)
{
    if (p->breaks >= 2 || contact_says(p, HEARTBEAT_STOPPED)) return true;
    uint64_t silence = c->awake_ms - p->alive_ms;
    return silence >= CONTACT_SILENCE_MAX_MS || (silence >= CONTACT_SILENCE_MS && silence >= p->last.patience_ms);
}

bool contact_is_reached(const struct contacts *c, const struct contact *p)
{
    return p->echo_ms && !contact_is_suspect(c, p);
}

static bool is_reached_voter(const struct contacts *c, const struct contact *p)
{
    if (c->membership && !membership_counts(c->membership, p->last.replica)) return false;
    return p->member && contact_is_reached(c, p) && contact_says(p, HEARTBEAT_VOTES);
}

bool contact_counts(const struct contacts *c, const struct contact *p)
{
    for (const struct contact *earlier = c->v; earlier < p; earlier++)
        if (earlier->last.replica == p->last.replica && is_reached_voter(c, earlier)) return false;
    return is_reached_voter(c, p);
}

bool contact_responds(const struct contact *p, uint64_t now_ms)
{
    return p->responded_ms && now_ms < p->responded_ms + RESPONSE_AGE_MS;
}

bool contact_is_mute(const struct contact *p)
{
    return p->mute_responses == MUTE_RESPONSES && !contact_says(p, HEARTBEAT_STOPPED);
}

bool contact_redial(const struct contacts *c, struct contact *p)
{
    if (c->awake_ms < p->alive_ms + REDIAL_MS || c->awake_ms < p->redialed_ms + REDIAL_MS) return false;
    p->redialed_ms = c->awake_ms;
    return true;
}
