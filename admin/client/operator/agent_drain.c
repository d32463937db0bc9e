/* aurora agent drain and activate */
#include "admin/client/lib/consent.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/operator/maintenance.h"
#include "admin/client/verbs.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/thrift/job_key.h"

enum { POLL_MS = 1000 };

static struct {
    struct texts hosts;
    const char *cluster;
    bool detach;
} o = { .cluster = DEFAULT_CLUSTER };

static const struct option options[] = {
    SEVERAL_ARGUMENTS("HOST", parse_texts, &o.hosts, "the agents, as 'aurora agent list' names them"),
    VALUE("cluster", 0, "CLUSTER", parse_text, &o.cluster, "the cluster; required if there is no default"),
    FLAG("detach", 'd', &o.detach, "exit as soon as the scheduler has accepted the change"),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* Changes nothing unless all hosts are known. */
static enum status find_hosts(struct cluster **ret_cluster, struct hosts *ret)
{
    struct buf list = { 0 };
    struct host_statuses known = { 0 };
    for (uint32_t i = 0; i < o.hosts.n; i++) buf_addf(&list, "%s%s", i ? "," : "", o.hosts.v[i]);
    enum status st = hosts_read(buf_take(&list, &client.arena).p, NULL, ret);
    if (!st && !ret->n) st = fail(STATUS_USAGE, "The host is missing.");
    if (!st) st = cluster_find(o.cluster, ret_cluster);
    if (!st) st = maintenance_change(*ret_cluster, API_METHOD_MAINTENANCE_STATUS, ret, &known);

    for (uint32_t i = 0; !st && i < ret->n; i++)
        if (!maintenance_of(&known, ret->v[i]))
            st = fail(STATUS_PARAMETER, "Unknown host %s. 'aurora agent list' shows the agents.", one_line(ret->v[i]));
    return st;
}

/* ---- drain ---- */

static const struct option drain_options[] = {
    GROUP(options), GROUP(plan_options), GROUP(consent_options), GROUP(blocked_options), OPTIONS_END,
};

static enum status wait_until_drained(struct cluster *c, struct hosts *hosts)
{
    struct host_statuses now = { 0 };
    uint32_t shown = 0;
    for (struct wait w = { .pause_ms = POLL_MS }; wait_round(&w);) {
        struct host_statuses before = now;
        uint32_t n_drained = 0, n_tasks;
        enum status st = maintenance_change(c, API_METHOD_MAINTENANCE_STATUS, hosts, &now);
        if (!st) st = maintenance_count_tasks(c, hosts, &n_tasks);
        if (st) return st;

        for (const struct api_host_status *h = now.v; h < now.v + now.n; h++) {
            if (h->mode != API_MAINTENANCE_MODE_DRAINING && h->mode != API_MAINTENANCE_MODE_DRAINED)
                return fail(STATUS_FAILED, "The drain of %s was cancelled.", one_line(h->host));
            n_drained += h->mode == API_MAINTENANCE_MODE_DRAINED;
        }
        if (n_drained == now.n) break;
        if (n_tasks && n_tasks != shown) say("Waiting for %s to move.", plural(n_tasks, "task"));
        shown = n_tasks;
        maintenance_say_blocked(&now, &before);
    }
    return STATUS_OK;
}

/* An empty agent does not mean that its tasks have found another. */
static void warn_of_unplaced(struct cluster *c, const struct tasks *moved)
{
    for (uint32_t i = 0; i < moved->n; i++) {
        struct api_job_key *job = moved->v[i].assigned_task->task->job;
        uint32_t first = 0;
        while (!job_key_eq(moved->v[first].assigned_task->task->job, job)) first++;
        if (first < i) continue;

        struct arena a = { 0 };
        const struct api_explain_result *why =
            diagnosis_try(c, API_METHOD_EXPLAIN, &(struct api_explain_args){ .job = job }, &a).explain_result;
        if (why && why->has_fitting && !why->fitting)
            warn("%s has a pending instance. %s", job_text(c->name, job), one_line(why->summary));
        arena_release(&a);
    }
}

static void print_result(const struct hosts *hosts, const char *state, const char *words, uint32_t n_down)
{
    struct buf out = { 0 };
    if (client.json) {
        json_begin_object(&out);
        json_begin_array_field(&out, "hosts");
        for (uint32_t i = 0; i < hosts->n; i++) json_add_string_element(&out, hosts->v[i]);
        json_end_array(&out);
        json_add_string_field(&out, "state", str_c(state));
        json_add_int_field(&out, "cannotMove", n_down);
        json_end_object(&out);
    } else {
        for (uint32_t i = 0; i < hosts->n; i++) buf_addf(&out, "%s%s %s.", i ? "\n" : "", one_line(hosts->v[i]), words);
        if (n_down) buf_addf(&out, " %s cannot run until 'aurora agent activate'.", plural(n_down, "instance"));
    }
    print_buf(&out);
}

static uint32_t count_staying_down(const struct api_pinned_instances_result *pinned)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < pinned->n_instances; i++) n += !pinned->instances[i].lacks_extra;
    return n;
}

static enum status drain(void)
{
    struct cluster *c;
    struct hosts hosts;
    struct host_statuses statuses;
    struct tasks moving;
    enum status st = find_hosts(&c, &hosts);
    if (!st) st = maintenance_find_tasks(c, &hosts, &client.arena, &moving);
    if (st) return st;

    struct api_response *dry;
    uint32_t n_down = count_staying_down(maintenance_find_pinned(c, &hosts));
    st = maintenance_plan_drain(c, &hosts, &dry);
    if (st) return st;
    if (!dry->plan) maintenance_warn_pinned(c, &hosts);
    rpc_print_warnings(dry);
    if (client.dry_run) {
        plan_print_steps(dry->plan);
        const char *words = textf("would be drained, which stops %s in all", plural(moving.n, "task"));
        print_result(&hosts, "UNCHANGED", words, n_down);
        return STATUS_OK;
    }

    st = consent_obtain(dry->plan, API_METHOD_SLA_DRAIN_HOSTS, "Nothing was drained.");
    if (st) return st;

    st = maintenance_sla_drain(c, &hosts, DEFAULT_DRAIN_SLA, DRAIN_TIMEOUT_SECS, &statuses);
    if (!st && !o.detach) st = wait_until_drained(c, &hosts);
    if (!st && !o.detach) warn_of_unplaced(c, &moving);
    if (!st) print_result(&hosts, o.detach ? "DRAINING" : "DRAINED", o.detach ? "is draining" : "is drained", n_down);
    return st;
}

const struct verb agent_drain = {
    .name = "drain",
    .summary = "Move all tasks off agents, and wait until they are empty",
    .description = "It asks before it stops an instance that no other agent can run, or kills a batch job. Services "
                   "move as their availability settings allow. The exit status is 6 for an unknown host.",
    .options = drain_options,
    .run = drain,
};

/* ---- activate ---- */

static bool is_connected(const struct node *agents, struct str host)
{
    for (const struct node *a = agents ? agents->first : NULL; a; a = a->next)
        if (str_eq(member_string(a, "host"), host) && member_number(a, "active") > 0) return true;
    return false;
}

/* Sets *ret to the index of a host whose agent is not connected to Mesos, or to hosts->n. */
static enum status find_absent(struct cluster *c, const struct hosts *hosts, uint32_t *ret)
{
    struct arena a = { 0 };
    struct rpc_page page;
    enum status st = rpc_get_page(c, "/api/v1/cluster", &a, &page);
    const struct node *agents = node_member(page.root, "agents");
    if (!st && !agents)
        st = fail(STATUS_UNKNOWN, "The scheduler does not list its agents (HTTP status %ld).", page.status);
    for (*ret = 0; *ret < hosts->n && is_connected(agents, hosts->v[*ret]);) ++*ret;
    arena_release(&a);
    return st;
}

static enum status activate(void)
{
    struct cluster *c;
    struct hosts hosts;
    struct host_statuses statuses;
    enum status st = find_hosts(&c, &hosts);
    if (!st) st = maintenance_change(c, API_METHOD_END_MAINTENANCE, &hosts, &statuses);

    uint32_t shown = UINT32_MAX, absent;
    for (struct wait w = { .pause_ms = POLL_MS }; !st && !o.detach && wait_round(&w);) {
        st = find_absent(c, &hosts, &absent);
        if (st || absent == hosts.n) break;
        if (absent != shown) say("Waiting for the agent on %s to connect.", one_line(hosts.v[absent]));
        shown = absent;
    }
    if (!st) print_result(&hosts, "ACTIVE", o.detach ? "is no longer in maintenance" : "is active", 0);
    return st;
}

const struct verb agent_activate = {
    .name = "activate",
    .summary = "Put agents back into service, and wait until they are connected",
    .description = "It also cancels a drain. Tasks that have moved stay where they are. The exit status is 6 for an "
                   "unknown host.",
    .options = options,
    .run = activate,
};
