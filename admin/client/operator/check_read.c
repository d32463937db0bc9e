/* aurora_admin check: reads the leader's report, and the release of each scheduler. */
#include "admin/client/operator/check.h"

#include "admin/client/lib/http.h"
#include "admin/client/lib/wait.h"

enum {
    POLL_MS = 100,
    LONGEST_POLL_MS = 1000,
    REQUEST_MS = 15000,
    OTHER_SCHEDULER_MS = 3000,
    FAILOVER_MS = 10000, /* a monitor cannot wait for ten minutes, as other subcommands do */
};

struct page {
    long status; /* 0: no response */
    const struct node *root;
    const char *error;
    bool is_untrusted;
};

static struct page get_page(struct cluster *cluster, const char *path, long timeout_ms)
{
    struct http_exchange x = { .cluster = cluster, .path = path, .timeout_ms = timeout_ms };
    http_run(&x);
    struct page page = { .status = x.status, .is_untrusted = x.is_untrusted };
    page.root = node_read(buf_take(&x.answer, &client.arena), &client.arena);
    page.error = buf_take(&x.error, &client.arena).p;
    return page;
}

/* ---- the report ---- */

static bool is_absent(struct page page)
{
    return !page.is_untrusted && (page.status == 0 || page.status >= 502);
}

/* Has the leader repeat an inquiry: the "survey" of the agents, or the "census" of the servers. If that takes too
 * long, it reports what it has. */
static struct page wait_for_report(struct check *c, const char *inquiry)
{
    struct page page = { 0 };
    double round = 0;

    /* The limit is for a failover: each response of a leader starts it again. */
    struct wait w = { .pause_ms = POLL_MS, .growth_percent = 50, .max_pause_ms = LONGEST_POLL_MS };
    for (w.limit_ms = FAILOVER_MS; wait_round(&w);) {
        bool is_late = wait_elapsed_ms(&w) >= c->timeout_ms;
        const char *path = is_late ? "/api/v1/check" : textf("/api/v1/check?%s=%.0f", inquiry, round);
        page = get_page(c->cluster, path, REQUEST_MS);
        if (is_late && page.status == 200)
            check_warning(c, "The scheduler has not asked all %s within --timeout.",
                          strcmp(inquiry, "survey") == 0 ? "agents" : "servers");
        if (is_late) break;

        if (page.status == 202) {
            round = member_number(page.root, inquiry);
            wait_progress(&w);
        } else if (is_absent(page)) {
            c->cluster->url = NULL;
        } else {
            break;
        }
    }
    return page;
}

/* NULL after a finding. */
static const struct node *fetch_report(struct check *c, const char *inquiry)
{
    struct page page = wait_for_report(c, inquiry);
    if (page.status == 200 && node_member(page.root, "groups") && member_first(page.root, "features")) return page.root;

    if (page.is_untrusted)
        check_unknown(c, "%s", page.error);
    else if (page.status == 0)
        check_critical(c, "No scheduler responds: %s", page.error);
    else if (is_absent(page))
        check_critical(c,
                       "No scheduler leads (HTTP status %ld). A leader needs a quorum and the Mesos master; see the "
                       "schedulers' logs.",
                       page.status);
    else if (*page.error)
        check_unknown(c, "%s", page.error);
    else if (page.status == 401 || page.status == 403)
        check_unknown(
            c,
            "The scheduler denied access (HTTP status %ld). Check its credentials in ~/.aurora/passwords or ~/.netrc.",
            page.status);
    else
        check_unknown(c, "The scheduler has no check (HTTP status %ld). Is it Java Aurora?", page.status);
    return NULL;
}

/* ---- schedulers ---- */

/* Reports the flags that one scheduler has and the other lacks. */
static void compare_flags(struct check *c, const struct node *with, const struct node *without, const char *name)
{
    for (const struct node *off = member_first(without, "off"); off; off = off->next)
        if (off->kind == NODE_STRING && !node_member(node_member(with, "off"), off->name.p))
            check_warning(c, "Scheduler %s lacks %s, which another one has.", name, off->string.p);
}

static void read_other_scheduler(struct check *c, const char *origin, const struct node *leader)
{
    struct cluster other = *c->cluster;
    other.url = origin;
    other.others = other.stand_in = NULL;
    struct page page = get_page(&other, "/release", OTHER_SCHEDULER_MS);
    const char *release = page.status == 200 ? member_string(page.root, "release").p : "";
    c->schedulers[c->n_schedulers++] = (struct check_scheduler){ origin, release, member_string(page.root, "access").p,
                                                                 member_string(page.root, "configReferences").p };

    /* Only the leader's address may be open to clients. The count of voters tells whether a scheduler is down. */
    if (!*release && page.status != 404) {
        check_note(c, "The release and flags of scheduler %s cannot be read from here.", origin);
        return;
    }
    if (strcmp(release, c->schedulers[0].release) != 0)
        check_warning(c, "Scheduler %s has another release than the leader.", origin);
    if (!*release) return;
    compare_flags(c, leader, page.root, origin);
    compare_flags(c, page.root, leader, c->schedulers[0].address);
}

static void read_schedulers(struct check *c, const struct node *report)
{
    const struct node *leader = node_member(report, "leader");
    c->schedulers = ARENA_ARRAY(&client.arena, struct check_scheduler, node_count(node_member(report, "others")) + 1);
    c->schedulers[c->n_schedulers++] =
        (struct check_scheduler){ member_string(leader, "host").p, member_string(leader, "release").p,
                                  member_string(leader, "access").p, member_string(leader, "configReferences").p };

    const char *scheme = cluster_scheme_of_others(c->cluster, node_member(report, "others"));
    for (const struct node *other = member_first(report, "others"); other; other = other->next)
        if (str_has_prefix(other->string, scheme)) read_other_scheduler(c, other->string.p, leader);

    const char *https = member_string(leader, "https").p;
    c->accepts_plain_logins =
        strcmp(c->schedulers[0].access, "closed") == 0 && *https && strcmp(https, "required") != 0;
    if (strcmp(member_string(report, "backups").p, "off") == 0)
        check_note(c, "backups: off; the scheduler would need -backup_dir.");
}

/* ---- the master ---- */

/* Returns whether the agents in the report are the present ones. */
static bool read_master(struct check *c, const struct node *report)
{
    const struct node *master = node_member(report, "master");
    const char *problem = member_string(master, "problem").p;
    c->master_address = member_string(master, "address").p;
    c->master_version = member_string(master, "version").p;
    c->master_access = member_string(master, "access").p;

    if (!*c->master_address) {
        check_critical(c, "The scheduler finds no Mesos master; check -mesos_master_address.");
        return false;
    }
    if (member_number(report, "registered") == 0) {
        check_critical(c, "The scheduler is not registered with the master %s. %s", c->master_address,
                       *problem ? problem
                                : "The master must reach it at LIBPROCESS_IP and LIBPROCESS_PORT; see both logs.");
        return false;
    }

    bool lists_agents = member_number(master, "listsAgents") > 0;
    if (*problem)
        check_add_finding(c, lists_agents ? LEVEL_WARNING : LEVEL_UNKNOWN, NULL, "Master %s: %s", c->master_address,
                          problem);
    return lists_agents;
}

/* ---- agents ---- */

static struct check_cell *read_cells(const struct check *c, const struct node *group)
{
    struct check_cell *cells = ARENA_ARRAY(&client.arena, struct check_cell, c->n_features);
    for (uint32_t i = 0; i < c->n_features; i++) {
        const struct node *n = node_member(node_member(group, "features"), c->features[i]);
        cells[i] = (struct check_cell){ CELL_UNKNOWN, member_string(n, "reason").p };
        for (enum cell_state state = 0; state < N_CELL_STATES; state++)
            if (strcmp(member_string(n, "state").p, cell_state_names[state]) == 0) cells[i].state = state;
    }
    return cells;
}

static void read_group(struct check *c, const struct node *group, const struct hosts *only)
{
    struct check_agent agent = { .program = member_string(group, "program").p,
                                 .version = member_string(group, "version").p,
                                 .problem = member_string(group, "problem").p,
                                 .access = member_string(group, "access").p,
                                 .is_active = member_number(group, "active") > 0,
                                 .cells = read_cells(c, group) };
    for (const struct node *n = member_first(group, "agents"); n; n = n->next) {
        agent.id = member_string(n, "id").p;
        agent.host = member_string(n, "host").p;
        agent.selector = node_member(n, "hostAttribute") ? member_string(n, "hostAttribute").p : agent.host;
        agent.is_dedicated = node_member(n, "dedicated") != NULL;
        if (only->n && !hosts_have(only, str_c(agent.host))) continue;

        c->agents = client_grow(c->agents, c->n_agents, sizeof(agent));
        c->agents[c->n_agents++] = agent;
        const char *output = member_string(group, "output").p;
        if (*output) check_add_finding(c, LEVEL_NOTE, agent.host, "output: %s; see docs/output.md.", output);
        const char *exec_limit = member_string(group, "execLimit").p;
        if (*exec_limit) check_add_finding(c, LEVEL_NOTE, agent.host, "exec: a known limit: %s.", exec_limit);
    }
}

static void read_agents(struct check *c, const struct node *report, const struct hosts *only)
{
    c->features = ARENA_ARRAY(&client.arena, const char *, node_count(node_member(report, "features")));
    for (const struct node *n = member_first(report, "features"); n; n = n->next)
        c->features[c->n_features++] = member_string(n, "name").p;

    for (const struct node *group = member_first(report, "groups"); group; group = group->next)
        read_group(c, group, only);

    for (uint32_t i = 0; i < only->n; i++) {
        uint32_t k = 0;
        while (k < c->n_agents && strcmp(c->agents[k].host, only->v[i].p) != 0) k++;
        if (k == c->n_agents) check_add_finding(c, LEVEL_WARNING, only->v[i].p, "The master has no such agent.");
    }
}

/* ---- problems ---- */

/* The text of a problem or a notice, after the job or the scheduler that it is about. */
static const char *with_subject(const struct node *n, const char *text)
{
    const struct node *job = node_member(n, "job");
    struct str line = str_c(text);
    if (job)
        line = strf("%s/%s/%s: %s", member_string(job, "role").p, member_string(job, "environment").p,
                    member_string(job, "name").p, text);
    if (node_member(n, "scheduler")) line = strf("Scheduler %s: %s", member_string(n, "scheduler").p, text);
    return line.p;
}

static void read_problem(struct check *c, const struct node *problem, const struct hosts *only)
{
    /* A script may check one host while that is drained, or while others have problems. */
    const char *host = member_string(problem, "host").p;
    bool is_about_voters = strcmp(member_string(problem, "kind").p, "scheduler_missing") == 0;
    if (only->n && !is_about_voters && !hosts_have(only, str_c(host))) return;

    enum finding_level level = LEVEL_NOTE;
    if (strcmp(member_string(problem, "level").p, "WARNING") == 0) level = LEVEL_WARNING;
    if (strcmp(member_string(problem, "level").p, "CRITICAL") == 0) level = LEVEL_CRITICAL;
    check_add_finding(c, level, *host ? host : NULL, "%s", with_subject(problem, member_string(problem, "reason").p));
}

void check_read_problems(struct check *c, const struct hosts *only)
{
    struct page page = get_page(c->cluster, "/api/v1/getClusterStatus", REQUEST_MS);
    const struct node *status = node_member(node_member(page.root, "result"), "clusterStatusResult");
    if (!status) check_unknown(c, "The leader's problems cannot be read (HTTP status %ld).", page.status);
    for (const struct node *n = member_first(status, "problems"); n; n = n->next) read_problem(c, n, only);
    if (only->n) return;

    if (member_number(status, "omittedProblems") > 0)
        check_note(c, "Further problems: %.0f.", member_number(status, "omittedProblems"));
    for (const struct node *n = member_first(status, "notices"); n; n = n->next)
        check_add_finding(c, member_number(n, "isWarning") > 0 ? LEVEL_WARNING : LEVEL_NOTE, NULL, "%s",
                          with_subject(n, member_string(n, "message").p));
}

bool check_finds_leader(struct check *c)
{
    const struct node *report = fetch_report(c, "survey");
    if (!report) return false;
    read_agents(c, report, &(struct hosts){ 0 });

    /* Differences between the schedulers are no findings here: they are normal during a rollback. */
    struct check all = { .cluster = c->cluster };
    read_schedulers(&all, report);
    c->schedulers = all.schedulers;
    c->n_schedulers = all.n_schedulers;
    return true;
}

const struct node *check_read_servers(struct check *c)
{
    /* A new leader has no list of agents yet, and an earlier list may lack one. */
    if (!fetch_report(c, "survey")) return NULL;

    const struct node *report = fetch_report(c, "census");
    if (report) read_agents(c, report, &(struct hosts){ 0 });
    return report;
}

void check_zookeeper_repair(struct check *c, const struct node *report)
{
    if (member_number(report, "zookeeperNeedsRepair") > 0)
        check_note(c, "ZooKeeper needs a repair: its lines server.N have names instead of addresses, so a server "
                      "may not rejoin after a reboot. Run 'sudo aurora-setup upgrade'.");
}

bool check_read(struct check *c, const struct hosts *only)
{
    const struct node *report = fetch_report(c, "survey");
    if (!report) return false;

    read_schedulers(c, report);
    check_zookeeper_repair(c, report);
    if (!read_master(c, report)) return false;

    read_agents(c, report, only);
    if (c->n_agents) return true;

    /* With --hosts, the cluster may well have others. */
    check_critical(
        c, "%s", only->n ? "No agent matches --hosts." : "There is no agent to run a task. Start one, or see its log.");
    return false;
}
