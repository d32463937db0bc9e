/* aurora_admin check: the subcommand, and the findings that follow from the table of features. */
#include "admin/client/operator/check.h"

#include "admin/client/job/backup_ages.h"
#include "admin/client/lib/passwords.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/verbs.h"

#include <math.h>

enum { DEFAULT_TIMEOUT_MS = 120 * 1000, MAX_TIMEOUT_SECS = 86400 };

static struct {
    bool probe;
    const char *may_stop;
    struct probe_options probes;
    int64_t timeout_ms;
} o = { .probes = { .role = "nobody", .environment = "test" }, .timeout_ms = DEFAULT_TIMEOUT_MS };

static bool parse_timeout(const char *text, void *to, struct buf *why)
{
    double seconds;
    if (!timeout_read(text, 1, MAX_TIMEOUT_SECS, "from a second to a day", &seconds, why)) return false;
    *(int64_t *)to = llround(seconds * 1000);
    return true;
}

static const struct option options[] = {
    GROUP(admin_options),
    GROUP(host_option_table),
    FLAG("probe", 0, &o.probe, "also run a small task for each feature on the hosts (default: on three agents)"),
    VALUE("image", 0, "IMAGE", parse_text, &o.probes.image, "an image with /bin/sh, to probe \"image\" and \"docker\""),
    VALUE("secret", 0, "NAME", parse_text, &o.probes.secret, "a secret of the role, to probe \"secrets\""),
    VALUE("role", 0, "ROLE", parse_text, &o.probes.role, "of the probes; a user of the agents (default: nobody)"),
    VALUE("environment", 0, "ENV", parse_text, &o.probes.environment, "of the probes (default: test)"),
    VALUE("timeout", 0, "TIME", parse_timeout, &o.timeout_ms,
          "how long to wait for the agents' flags, and for each probe (default: 2m)"),
    GROUP(rollback_options),
    VALUE("may-stop", 0, "SERVER", parse_text, &o.may_stop,
          "only say whether this server can go down now; the exit status is 0 if so"),
    OPTIONS_END,
};

/* ---- findings ---- */

const char *const cell_state_names[N_CELL_STATES] = {
    [CELL_OK] = "ok",           [CELL_PASSED] = "passed",   [CELL_OFF] = "off",       [CELL_LIMITED] = "limited",
    [CELL_UNKNOWN] = "unknown", [CELL_MISSING] = "missing", [CELL_FAILED] = "failed",
};

void check_add_finding(struct check *c, enum finding_level level, const char *host, const char *fmt, ...)
{
    struct buf message = { 0 };
    va_list args;
    va_start(args, fmt);
    buf_vaddf(&message, fmt, args);
    va_end(args);

    const char *text = buf_take(&message, &client.arena).p;
    struct finding **at = &c->findings;
    while (*at && strcmp((*at)->message, text) != 0) at = &(*at)->next;
    if (!*at) {
        *at = ARENA_NEW(&client.arena, struct finding);
        **at = (struct finding){ level, .message = text };
    }
    if (host) texts_add(&(*at)->hosts, host);
}

enum finding_level check_level(const struct check *c)
{
    enum finding_level level = LEVEL_NOTE;
    for (const struct finding *f = c->findings; f; f = f->next)
        if (f->level > level) level = f->level;
    return level;
}

static bool is_missing_everywhere(const struct check *c, uint32_t feature)
{
    for (uint32_t i = 0; i < c->n_agents; i++)
        if (c->agents[i].cells[feature].state != CELL_MISSING && c->agents[i].cells[feature].state != CELL_UNKNOWN)
            return false;
    return true;
}

static void find_in_feature(struct check *c, uint32_t feature)
{
    const char *name = c->features[feature];

    /* Docker is a program of its own, which a cluster may do without. If only some agents have it, jobs fail. */
    bool is_left_out = strcmp(name, "docker") == 0 && is_missing_everywhere(c, feature);

    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++) {
        const struct check_cell *cell = &a->cells[feature];
        if (cell->state == CELL_MISSING)
            check_add_finding(c, is_left_out ? LEVEL_NOTE : LEVEL_WARNING, a->host, "%s: needs %s.", name,
                              cell->reason);
        if (cell->state == CELL_FAILED)
            check_add_finding(c, LEVEL_WARNING, a->host, "%s: the probe failed: %s", name, cell->reason);
        if (cell->state == CELL_LIMITED)
            check_add_finding(c, LEVEL_NOTE, a->host, "%s: a known limit: %s.", name, cell->reason);
        if (cell->state == CELL_UNKNOWN && *cell->reason)
            check_add_finding(c, LEVEL_NOTE, a->host, "%s: unknown: %s.", name, cell->reason);

        /* Its name suggests that jobs cannot keep data. */
        if (cell->state == CELL_OFF && strcmp(name, "volumes") == 0)
            check_note(c,
                       "volumes: off; jobs cannot mount any path of the host that they choose, which would need "
                       "%s. This does not affect \"data\" and \"storage\".",
                       cell->reason);
        else if (cell->state == CELL_OFF)
            check_note(c, "%s: off; the scheduler would need %s.", name, cell->reason);
    }
}

static void find_in_agents(struct check *c)
{
    uint32_t n_usable = 0;
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++) {
        if (*a->problem) check_add_finding(c, LEVEL_WARNING, a->host, "The agent %s.", a->problem);
        n_usable += a->is_active && a->cells[0].state != CELL_MISSING && a->cells[0].state != CELL_FAILED;
    }
    if (!n_usable) check_critical(c, "None of these agents can run a task.");

    for (uint32_t feature = 0; feature < c->n_features; feature++) find_in_feature(c, feature);
}

static bool is_open(const char *access)
{
    return strcmp(access, "open") == 0;
}

/* These are notes: an open cluster runs jobs, and monitors rely on its exit status. */
static void find_in_access(struct check *c)
{
    const char *move = c->cluster->url ? passwords_move_command(c->cluster->url) : NULL;
    if (move)
        check_note(c,
                   "access: the operator's password is in ~/.netrc, from where other programs send it to any "
                   "port of the host, such as a job's. To move it, run: %s",
                   move);
    for (const struct check_scheduler *s = c->schedulers; s < c->schedulers + c->n_schedulers; s++)
        if (is_open(s->access)) check_note(c, "access: scheduler %s can be read without a login.", s->address);
    if (c->accepts_plain_logins)
        check_note(c,
                   "access: the schedulers accept passwords and secrets over plain HTTP. 'make-bundles --strict' "
                   "sets up HTTPS, and logins for ZooKeeper; see docs/reference/access.md#the-clusters-credentials.");
    if (is_open(c->master_access)) check_note(c, "access: master %s can be read without a login.", c->master_address);
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++) {
        if (is_open(a->access))
            check_add_finding(c, LEVEL_NOTE, a->host,
                              "access: the agent can be read without a login, with the secrets of its tasks; see "
                              "docs/security.md.");
        if (strcmp(a->access, "closed") == 0 && strcmp(a->program, "mesos-local") != 0)
            check_add_finding(c, LEVEL_NOTE, a->host,
                              "access: a known limit: Mesos follows links as root, so a role that starts containers "
                              "can reach root's files; see docs/security.md.");
    }
}

/* These are notes too. A backup that fails or is overdue is among the leader's problems. */
static void find_in_backups(struct check *c)
{
    enum { MOST_SHOWN = 50 };
    struct api_response *r;
    struct api_list_volumes_args all = { 0 };
    if (rpc_ask(c->cluster, API_METHOD_LIST_VOLUMES, &all, RPC_REPEAT, &client.arena, &r)) return;
    if (!r->result->volumes_result) return;

    struct texts ages = backup_ages(c->cluster, r->result->volumes_result);
    for (uint32_t i = 0; i < ages.n && i < MOST_SHOWN; i++) check_note(c, "off-site: %s", ages.v[i]);
    if (ages.n > MOST_SHOWN) check_note(c, "off-site: 'aurora volume list' shows %u more.", ages.n - MOST_SHOWN);
}

/* ---- the subcommand ---- */

static void check_cluster(struct check *c, const struct hosts *hosts)
{
    bool has_agents = check_read(c, hosts);
    o.probes.has_chosen_hosts = hosts->n > 0;
    if (has_agents && o.probe) check_probe(c, &o.probes);

    /* A probe that has started ends the problem of an agent whose launches failed. */
    if (c->n_schedulers) check_read_problems(c, hosts);
    if (has_agents) {
        find_in_agents(c);
        find_in_access(c);
        if (!hosts->n) find_in_backups(c);
        if (!hosts->n) check_environments(c);
        if (!o.probe)
            check_note(c, "Only versions, flags and addresses were checked. --probe runs tasks, which also shows "
                          "that agents reach the scheduler.");
    }
    check_print(c);
}

static enum status run(void)
{
    static const enum monitor_status statuses[] = { [LEVEL_NOTE] = MONITOR_OK,
                                                    [LEVEL_WARNING] = MONITOR_WARNING,
                                                    [LEVEL_UNKNOWN] = MONITOR_UNKNOWN,
                                                    [LEVEL_CRITICAL] = MONITOR_CRITICAL };
    struct check c = { .timeout_ms = o.timeout_ms };
    struct hosts hosts;
    if (!o.probe && (o.probes.image || o.probes.secret))
        return usage_error(&admin_check, "--image and --secret need --probe");
    if (o.probe && rollback_is_asked()) return usage_error(&admin_check, "--rollback-to excludes --probe");
    if (o.may_stop && (o.probe || rollback_is_asked() || host_options.list || host_options.file))
        return usage_error(&admin_check, "--may-stop excludes --probe, --rollback-to and a choice of hosts");
    if (admin_cluster(&c.cluster) || hosts_read(host_options.list, host_options.file, &hosts))
        return (enum status)MONITOR_UNKNOWN;

    if (o.may_stop)
        check_may_stop(&c, o.may_stop);
    else if (rollback_is_asked())
        check_rollback(&c);
    else
        check_cluster(&c, &hosts);
    return (enum status)statuses[check_level(&c)];
}

const struct verb admin_check = {
    .name = "check",
    .summary = "Show whether the cluster can run jobs, and how to fix what cannot",
    .description = "It reads the leader's problems, and the versions and flags of the schedulers, the leading master "
                   "and the agents. The exit status is 0 if all is well, 1 if a feature or a part of the cluster does "
                   "not work, 2 if no job can run, and 3 if the check itself has failed. The jobs of probes are "
                   "removed, also if this program is killed.",
    .options = options,
    .run = run,
    .is_monitor = true,
};
