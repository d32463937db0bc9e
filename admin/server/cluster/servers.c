#include "admin/server/cluster/servers.h"

#include "admin/server/cluster/group_status.h"
#include "core/json/write.h"

#include <stdio.h>
#include <stdlib.h>

enum { BAD_ROUNDS = 2 }; /* make a problem; a single one may have met an election */

static const char *const state_names[] = { [CENSUS_DOWN] = "down", [CENSUS_OUTSIDE] = "outside", [CENSUS_UP] = "up" };

/* ---------------- schedulers ---------------- */

static enum census_state judge_voter(const struct servers *s, const struct attendee *who, const struct upid *pid)
{
    if (!who || !who->present) return CENSUS_DOWN;

    /* Heartbeats show a death sooner than reports do. */
    if (pid && group_status_is_silent(s->leadership, pid)) return CENSUS_DOWN;
    return who->report.participates && who->report.holds_log ? CENSUS_UP : CENSUS_OUTSIDE;
}

static void add_voter(const struct servers *s, const struct roll_call *roll, const struct voter *v,
                      struct census_group *g)
{
    const struct attendee *who = roll_call_find(roll, v->id);
    const struct upid *pid = peers_address_of(s->peers, v->id);
    const char *colon = strrchr(v->name, ':');

    struct census_member *m = &g->members[g->n++];
    m->state = who == roll->attendees ? CENSUS_UP : judge_voter(s, who, pid);
    if (pid) (void)uv_inet_ntop(AF_INET, &pid->ip, m->ip, sizeof(m->ip));
    (void)snprintf(m->host, sizeof(m->host), "%.*s", colon ? (int)(colon - v->name) : VOTER_NAME_BYTES, v->name);
    if (colon) m->port = (uint16_t)strtoul(colon + 1, NULL, 10);
}

/* The leader comes first. */
static struct census_group list_schedulers(const struct servers *s)
{
    struct census_group g = { .size = 1 };
    if (!s->peers) {
        (void)snprintf(g.members->host, sizeof(g.members->host), "%.*s", STR_ARG(s->hostname));
        g.members[g.n++].state = CENSUS_UP;
        return g;
    }

    struct roll_call roll;
    peers_call_roll(s->peers, &roll);
    const struct membership *m = roll.membership;
    const struct voter *self = &roll.attendees[0].report.self;
    g.size = m->size;
    add_voter(s, &roll, self, &g);
    for (const struct voter *v = m->voters; v < m->voters + m->n && g.n < CENSUS_MEMBERS_MAX; v++)
        if (v->id != self->id) add_voter(s, &roll, v, &g);
    return g;
}

static bool is_loopback(const char *text)
{
    struct ip ip;
    return ip_parse(str_c(text), &ip) == 0 && ip_is_loopback(ip);
}

/* The scheduler that shares the member's machine, or NULL. */
static const struct census_member *scheduler_beside(const struct census_group *schedulers,
                                                    const struct census_member *m)
{
    for (const struct census_member *v = schedulers->members; v < schedulers->members + schedulers->n; v++)
        if (strcasecmp(v->host, m->host) == 0 || (*m->ip && strcmp(v->ip, m->ip) == 0)) return v;

    /* A member on the loopback is on the leader's machine, whose own name Debian resolves to 127.0.1.1. */
    return is_loopback(m->ip) ? schedulers->members : NULL;
}

/* A machine goes by the name of its scheduler, as in `replica list`. */
static const char *server_of(const struct census_group *schedulers, const struct census_member *m)
{
    const struct census_member *scheduler = scheduler_beside(schedulers, m);
    return scheduler ? scheduler->host : m->host;
}

/* ---------------- problems ---------------- */

static struct str describe_absent(const struct census_group *g, struct arena *a)
{
    struct str text = STR("");
    for (const struct census_member *m = g->members; m < g->members + g->n; m++)
        if (m->state != CENSUS_UP && *m->host)
            text = arena_strf(a, "%s %s:%u %s.", text.p, m->host, m->port,
                              m->state == CENSUS_DOWN ? "does not respond" : "runs, but has not joined the others");
    return text;
}

struct str servers_missing_schedulers(const struct servers *s, struct arena *a)
{
    struct census_group schedulers = list_schedulers(s);
    return describe_absent(&schedulers, a);
}

struct str servers_missing_zookeepers(const struct servers *s, struct arena *a)
{
    const struct census_group *g = &s->census->zookeepers;
    if (g->bad_rounds < BAD_ROUNDS) return (struct str){ 0 };
    return arena_strf(a, "Only %u of %u ZooKeeper servers work, and a failover needs %u.%s", census_count_up(g), g->n,
                      g->size / 2 + 1, describe_absent(g, a).p);
}

/* ZooKeeper keeps no trace of a stopped master. If the others are all beside schedulers, it was beside one too. */
static struct str describe_unregistered(const struct census_group *schedulers, const struct census_group *masters,
                                        struct arena *a)
{
    bool has_master[CENSUS_MEMBERS_MAX] = { false };
    struct str text = STR("");
    if (masters->size != schedulers->n) return text;
    for (unsigned i = 0; i < masters->n; i++) {
        const struct census_member *scheduler = scheduler_beside(schedulers, &masters->members[i]);
        if (!scheduler) return text;
        has_master[scheduler - schedulers->members] = true;
    }

    for (unsigned i = 0; i < schedulers->n; i++)
        if (!has_master[i]) text = arena_strf(a, "%s None runs on %s.", text.p, schedulers->members[i].host);
    return text;
}

struct str servers_missing_masters(const struct servers *s, struct arena *a)
{
    const struct census_group *g = &s->census->masters;
    if (g->bad_rounds < BAD_ROUNDS) return (struct str){ 0 };

    struct census_group schedulers = list_schedulers(s);
    return arena_strf(a, "Only %u of %u Mesos masters work, and Mesos needs %u.%s%s", census_count_up(g), g->size,
                      g->size / 2 + 1, describe_absent(g, a).p, describe_unregistered(&schedulers, g, a).p);
}

/* ---------------- the report ---------------- */

static void write_group(const char *name, const struct census_group *g, const struct census_group *schedulers,
                        struct buf *out)
{
    if (!g->size) return;
    json_begin_object_element(out);
    json_add_string_field(out, "group", str_c(name));
    json_add_int_field(out, "size", g->size);
    json_begin_array_field(out, "members");
    for (const struct census_member *m = g->members; m < g->members + g->n; m++) {
        json_begin_object_element(out);
        json_add_string_field(out, "server", str_c(server_of(schedulers, m)));
        json_add_string_field(out, "host", str_c(m->host));
        json_add_string_field(out, "ip", str_c(m->ip));
        json_add_string_field(out, "state", str_c(m->is_observer ? "observer" : state_names[m->state]));
        json_end_object(out);
    }
    json_end_array(out);
    json_end_object(out);
}

void servers_write(const struct servers *s, struct buf *out)
{
    const struct census_group schedulers = list_schedulers(s), *zookeepers = &s->census->zookeepers;
    json_begin_array_field(out, "servers");
    write_group("schedulers", &schedulers, &schedulers, out);
    write_group("ZooKeeper", zookeepers, &schedulers, out);
    write_group("masters", &s->census->masters, &schedulers, out);
    json_end_array(out);

    /* aurora-setup can repair only an ensemble on the schedulers' machines. */
    bool is_on_servers = false;
    for (unsigned i = 0; i < zookeepers->n; i++)
        is_on_servers |= scheduler_beside(&schedulers, &zookeepers->members[i]) != NULL;
    json_add_bool_field(out, "zookeeperNeedsRepair", is_on_servers && s->census->has_named_zookeepers);
}
