/* aurora_admin check --may-stop: whether each group keeps its quorum, the sites an edge, and each job with data an
 * instance, without one server. */
#include "admin/client/operator/check.h"

#include "admin/client/lib/output.h"
#include "core/thrift/job_key.h"

enum { MAX_NAMES = 64 };

/* All names and addresses of one machine. */
struct server {
    const char *given;
    const char *names[MAX_NAMES];
    uint32_t n_names;
    bool is_known;
};

/* "aurora1" is also "aurora1.example.com", but "10" is not "10.0.0.1". */
static bool is_short_for(const char *name, const char *full)
{
    size_t n = strlen(name);
    return !strchr(name, '.') && strspn(name, "0123456789") < n && strncasecmp(name, full, n) == 0 && full[n] == '.';
}

static bool has_name(const struct server *s, const char *name)
{
    for (uint32_t i = 0; *name && i < s->n_names; i++)
        if (strcasecmp(s->names[i], name) == 0 || is_short_for(s->names[i], name) || is_short_for(name, s->names[i]))
            return true;
    return false;
}

static const char *const name_fields[] = { "server", "host", "ip", NULL };

static bool has_member(const struct server *s, const struct node *member)
{
    for (const char *const *field = name_fields; *field; field++)
        if (has_name(s, member_string(member, *field).p)) return true;
    return false;
}

static void learn_names(struct server *s, const struct node *member)
{
    s->is_known = true;
    for (const char *const *field = name_fields; *field; field++) {
        const char *name = member_string(member, *field).p;
        if (*name && !has_name(s, name) && s->n_names < MAX_NAMES) s->names[s->n_names++] = name;
    }
}

static struct server find_server(const struct node *report, const char *given)
{
    /* Drop the port of a name from `replica list`. An IPv6 address has several colons. */
    struct server s = { .given = given, .names = { given }, .n_names = 1 };
    if (strchr(given, ':') == strrchr(given, ':')) s.names[0] = textf("%.*s", (int)strcspn(given, ":"), given);

    for (uint32_t n_before = 0; n_before < s.n_names;) {
        n_before = s.n_names;
        for (const struct node *group = member_first(report, "servers"); group; group = group->next)
            for (const struct node *member = member_first(group, "members"); member; member = member->next)
                if (has_member(&s, member)) learn_names(&s, member);
    }
    return s;
}

static void judge_group(struct check *c, const struct server *s, const struct node *group)
{
    const char *name = member_string(group, "group").p, *absent = "";
    unsigned size = (unsigned)member_number(group, "size"), quorum = size / 2 + 1, n_left = 0, n_here = 0;
    for (const struct node *member = member_first(group, "members"); member; member = member->next) {
        if (has_member(s, member))
            n_here++;
        else if (strcmp(member_string(member, "state").p, "up") == 0)
            n_left++;
        else
            absent = textf("%s The one on %s does not vote.", absent, member_string(member, "server").p);
    }

    /* A working group loses nothing with a server that has none of its members. */
    if (!n_here && n_left) {
        check_note(c, "%s: none runs on %s.", name, s->given);
        return;
    }
    check_add_finding(c, n_left < quorum ? LEVEL_WARNING : LEVEL_NOTE, NULL,
                      "%s: %u of %u would be left, and the quorum is %u.%s", name, n_left, size, quorum, absent);
}

static void judge_edges(struct check *c, struct server *s)
{
    struct api_response *r;
    struct api_list_routes_args all = { 0 };
    if (rpc_ask(c->cluster, API_METHOD_LIST_ROUTES, &all, RPC_REPEAT, &client.arena, &r) || !r->result->routes_result) {
        check_unknown(c, "edges: their list cannot be read.");
        return;
    }

    const struct api_routes_result *routes = r->result->routes_result;
    unsigned n_left = 0, n_here = 0;
    for (uint32_t i = 0; i < routes->n_edges; i++) {
        const struct api_edge_status *e = &routes->edges[i];
        if (e->edge && e->edge->name.p && has_name(s, e->edge->name.p))
            n_here++;
        else if (!e->problem.p)
            n_left++;
    }
    if (!n_here) return;

    s->is_known = true;
    if (routes->n_routes && !n_left)
        check_warning(c, "edges: no other one works, so the sites would be down.");
    else
        check_note(c, "edges: %u would be left.", n_left);
}

static bool is_used_on(const struct api_persistent_volume *v, const struct server *s)
{
    return v->task_id.p && v->host.p && has_name(s, v->host.p);
}

static bool runs_elsewhere(const struct api_volumes_result *all, const struct api_job_key *job, const struct server *s)
{
    for (const struct api_persistent_volume *v = all->volumes; v < all->volumes + all->n_volumes; v++)
        if (v->task_id.p && job_key_eq(v->job, job) && !is_used_on(v, s)) return true;
    return false;
}

/* Those that a volume binds are judged with the volumes. */
static void judge_pinned_instances(struct check *c, const struct server *s)
{
    struct str hosts[MAX_NAMES];
    for (uint32_t i = 0; i < s->n_names; i++) hosts[i] = str_c(s->names[i]);

    struct api_response *r;
    struct api_get_pinned_instances_args args = { .has_hosts = true, .n_hosts = s->n_names, .hosts = hosts };
    if (rpc_ask(c->cluster, API_METHOD_GET_PINNED_INSTANCES, &args, RPC_REPEAT, &client.arena, &r) ||
        !r->result->pinned_instances_result) {
        check_unknown(c, "instances: those that can run nowhere else cannot be read.");
        return;
    }

    const struct api_pinned_instances_result *found = r->result->pinned_instances_result;
    for (const struct api_pinned_instance *p = found->instances; p < found->instances + found->n_instances; p++) {
        if (!p->blocks_drain || p->lacks_extra) continue;
        check_warning(c, "%s/%d can run nowhere else, and would be down: %s.", job_key_text(p->job, &client.arena).p,
                      p->instance, one_line(p->reason));
    }
}

/* Each volume names its host, so this holds even if the master does not list its agents. */
static void judge_volumes(struct check *c, const struct server *s)
{
    struct api_response *r;
    struct api_list_volumes_args everything = { 0 };
    if (rpc_ask(c->cluster, API_METHOD_LIST_VOLUMES, &everything, RPC_REPEAT, &client.arena, &r) ||
        !r->result->volumes_result) {
        check_unknown(c, "volumes: their list cannot be read.");
        return;
    }

    const struct api_volumes_result *all = r->result->volumes_result;
    for (const struct api_persistent_volume *v = all->volumes; v < all->volumes + all->n_volumes; v++) {
        if (!is_used_on(v, s) || runs_elsewhere(all, v->job, s)) continue;
        check_warning(c,
                      "volumes: %s has its only instance there. Move it with 'aurora volume move', or drain the "
                      "agent to accept the outage.",
                      job_key_text(v->job, &client.arena).p);
    }
}

static void judge_server(struct check *c, const struct node *report, const char *given)
{
    if (member_number(report, "registered") == 0) {
        check_critical(c, "masters: the leader is not connected to one.");
        return;
    }

    struct server s = find_server(report, given);
    judge_edges(c, &s);
    if (!s.is_known) {
        check_unknown(c,
                      "No server is named '%s'; see 'aurora_admin replica list'. For an agent, run 'aurora agent "
                      "drain --dry-run'.",
                      given);
        return;
    }
    for (const struct node *group = member_first(report, "servers"); group; group = group->next)
        judge_group(c, &s, group);

    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++) {
        if (!has_name(&s, a->host)) continue;
        check_note(c, "It is also the agent %s, which you should drain first.", a->host);
        if (s.n_names < MAX_NAMES) s.names[s.n_names++] = a->host;
    }
    judge_pinned_instances(c, &s);
    judge_volumes(c, &s);
    check_zookeeper_repair(c, report);
}

void check_may_stop(struct check *c, const char *server)
{
    const struct node *report = check_read_servers(c);
    if (report) judge_server(c, report, server);

    check_print_answer(c, textf("%s may stop now.", server), textf("%s must not stop now.", server));
}
