/* aurora status and aurora agent list */
#include "admin/client/lib/output.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/operator/troubles.h"
#include "admin/client/verbs.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/launch/agent_facts.h"

#include <math.h>
#include <stdio.h>

static const char *cluster_argument = DEFAULT_CLUSTER;

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER", parse_text, &cluster_argument, "the cluster; required if there is no default"),
    OPTIONS_END,
};

struct overview {
    const struct node *replicas, *voters, *agents; /* of /api/v1/cluster */
    struct api_cluster_status_result *status;
};

static enum status fetch_overview(struct cluster *c, struct overview *o)
{
    struct api_response *r;
    struct rpc_page page;
    enum status st = rpc_ask(c, API_METHOD_GET_CLUSTER_STATUS, &(struct api_get_cluster_status_args){ 0 }, RPC_REPEAT,
                             &client.arena, &r);
    if (!st) st = rpc_get_page(c, "/api/v1/cluster", &client.arena, &page);
    if (st) return st;

    o->replicas = node_member(page.root, "replicas");
    o->voters = node_member(page.root, "voters");
    o->agents = node_member(page.root, "agents");
    o->status = r->result->cluster_status_result;
    if (o->replicas && o->agents && o->status) return STATUS_OK;
    say("The scheduler's response is not an overview (HTTP status %ld).", page.status);
    return STATUS_UNKNOWN;
}

/* ---- status ---- */

static void print_replicas(const struct node *replicas)
{
    struct table_out table = { 0 };
    printf("\n");
    table_row(&table, "REPLICA", "STATE", "BEHIND", NULL);
    for (const struct node *r = replicas->first; r; r = r->next) {
        const struct node *behind = node_member(r, "behind"), *reachable = node_member(r, "reachable");
        const char *state = "unknown";
        if (reachable && reachable->kind == NODE_BOOL) state = reachable->number > 0 ? "follower" : "unreachable";

        /* The name that `replica list` shows, if the replica has one. */
        bool is_named = member_string(r, "name").n > 0;
        table_row(&table, member_string(r, is_named ? "name" : "address").p,
                  member_number(r, "self") > 0 ? "leader" : state,
                  behind && behind->kind == NODE_NUMBER ? arena_str(&client.arena, behind->source).p : "-", NULL);
    }
    table_print(&table);
}

enum { TERMINAL_TIMEOUT_SECS = 5, MAX_TIMEOUT_SECS = 86400 };

static double timeout_secs = -1; /* -1: not given */

static bool parse_timeout(const char *text, void *to, struct buf *why)
{
    return timeout_read(text, 0, MAX_TIMEOUT_SECS, "of at most a day", to, why);
}

static const struct option status_options[] = {
    GROUP(options),
    VALUE("timeout", 0, "TIME", parse_timeout, &timeout_secs,
          "exit with 9 after this time; with 0, retry for 10 minutes (default: 5s at a terminal, otherwise 0)"),
    OPTIONS_END,
};

static const char *silence_text(const struct cluster *c)
{
    const char *address = c->scheduler_uri ? c->scheduler_uri : c->zk;
    if (!address) address = c->name;

    /* A URL may have a password. */
    const char *login_end = strrchr(address, '@');
    return textf("No scheduler responds at %s. Check that one runs there; if it has moved, change AURORA_URL or "
                 "clusters.json, or run 'aurora login' again. Tasks keep running without it.",
                 login_end ? login_end + 1 : address);
}

/* Only a person gets a timeout by default, because a script may use this command to wait for a scheduler. */
static enum status fetch_in_time(struct cluster *c, struct overview *o)
{
    double seconds = timeout_secs;
    if (seconds < 0 && output_is_terminal()) seconds = TERMINAL_TIMEOUT_SECS;
    timeout_start(seconds, 0, silence_text(c));
    enum status st = fetch_overview(c, o);

    /* Only an explicit timeout also limits the details, which may come from a slow agent. */
    if (timeout_secs < 0) timeout_cancel();
    timeout_set_consequence("The status is incomplete.");
    return st;
}

static enum status show_status(struct cluster *c)
{
    struct overview o;
    enum status st = fetch_in_time(c, &o);
    if (st) return st;

    const char *leader = member_string(o.replicas->first, "address").p; /* the leader lists itself first */
    if (client.json) {
        struct buf out = { 0 };
        json_write(&out, &api_cluster_status_result_desc, o.status, JSON_PLAIN);
        out.len--; /* continue the object */
        json_add_string_field(&out, "leader", str_c(leader));
        if (o.voters) json_add_raw_field(&out, "voters", "%.*s", STR_ARG(o.voters->source));
        json_add_int_field(&out, "agents", node_count(o.agents));
        json_add_raw_field(&out, "replicas", "%.*s", STR_ARG(o.replicas->source));
        json_end_object(&out);
        return print_buf(&out);
    }
    int n_absent = 0;
    for (const struct node *a = o.agents->first; a; a = a->next) n_absent += member_number(a, "active") <= 0;
    printf("Leader: %s\nMesos: %s, %s", leader, o.status->connected_to_mesos ? "connected" : "not connected",
           plural(node_count(o.agents), "agent"));
    if (n_absent) printf(" (%d inactive)", n_absent);
    printf("\n");
    if (node_count(o.replicas) > 1) print_replicas(o.replicas);
    troubles_print(c, o.status);
    return STATUS_OK;
}

const struct verb cluster_status = {
    .name = "status",
    .summary = "Show the leader, the replicas and the problems",
    .options = status_options,
    .run_in = show_status,
};

/* ---- agent list ---- */

/* 0 if Mesos has none scheduled. */
static int64_t maintenance_start_ms(const struct overview *o, const struct node *agent)
{
    struct str host = member_string(agent, "host");
    for (uint32_t i = 0; i < o->status->n_maintenance; i++)
        if (str_eq(o->status->maintenance[i].host, host)) return o->status->maintenance[i].start_ms;
    return 0;
}

static const char *amount_text(const struct node *n, const char *resource, bool in_gb)
{
    if (!n) return "?";
    if (strcmp(resource, "cpus") == 0) return textf("%.7g", n->number);
    return textf("%.0f %s", in_gb ? n->number / 1024 : n->number, in_gb ? "GB" : "MB");
}

/* Both amounts have the same unit. */
static const char *usage_text(const struct node *agent, const char *resource)
{
    const struct node *used = node_member(node_member(agent, "used"), resource);
    const struct node *total = node_member(node_member(agent, "total"), resource);
    if (strcmp(resource, "cpus") == 0 && total && total->number >= UNLIMITED_CPUS)
        return textf("%s (weights)", amount_text(used, resource, false));

    bool in_gb = used && total && total->number > 0 && fmod(used->number, 1024) == 0 && fmod(total->number, 1024) == 0;
    return textf("%s/%s", amount_text(used, resource, in_gb), amount_text(total, resource, in_gb));
}

static void print_agents(const struct overview *o)
{
    struct table_out table = { 0 };
    table_row(&table, "HOST", "STATE", "TASKS", "CPUS REQUESTED", "RAM REQUESTED", "DISK REQUESTED",
              "MESOS MAINTENANCE", NULL);
    for (const struct node *a = o->agents->first; a; a = a->next) {
        const char *state = member_string(a, "mode").p;
        if (strcmp(state, "NONE") == 0) state = member_number(a, "active") > 0 ? "ACTIVE" : "INACTIVE";
        int64_t start_ms = maintenance_start_ms(o, a);
        table_row(&table, member_string(a, "host").p, state, textf("%.0f", member_number(a, "tasks")),
                  usage_text(a, "cpus"), usage_text(a, "ramMb"), usage_text(a, "diskMb"),
                  start_ms ? time_text(start_ms) : "-", NULL);
    }
    table_print(&table);
}

static enum status list_agents(struct cluster *c)
{
    struct overview o;
    enum status st = fetch_overview(c, &o);
    if (st) return st;
    if (!client.json) {
        print_agents(&o);
        return STATUS_OK;
    }

    struct buf out = { 0 };
    json_begin_array_element(&out);
    for (const struct node *a = o.agents->first; a; a = a->next) {
        int64_t start_ms = maintenance_start_ms(&o, a);
        json_add_separator(&out);
        buf_add(&out, a->source.p, a->source.n - 1); /* without its closing brace */
        if (start_ms) json_add_int_field(&out, "maintenanceStartMs", start_ms);
        json_end_object(&out);
    }
    json_end_array(&out);
    return print_buf(&out);
}

const struct verb agent_list = {
    .name = "list",
    .summary = "List the agents with their capacity, use and maintenance",
    .description = "The amounts are what tasks have requested. 'aurora task top' shows what they consume.",
    .options = options,
    .run_in = list_agents,
};
