/* aurora_admin host_activate, host_deactivate, host_status and sla_host_drain */
#include "admin/client/lib/consent.h"
#include "admin/client/operator/admin.h"
#include "core/json/tree.h"
#include "core/thrift/job_key.h"
#include "admin/client/operator/maintenance.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"

static const struct option options[] = {
    GROUP(admin_options),
    GROUP(host_option_table),
    OPTIONS_END,
};

/* The results of the four methods are the same: a set of HostStatus. */
static enum status call(struct cluster *c, enum api_method method, const void *args, struct host_statuses *ret)
{
    struct api_response *r;
    enum rpc_repeat repeat = method == API_METHOD_MAINTENANCE_STATUS ? RPC_REPEAT : RPC_ONCE;
    enum status st = rpc_ask(c, method, args, repeat, &client.arena, &r);
    if (st) return st;

    const void *all[] = { r->result->start_maintenance_result, r->result->drain_hosts_result,
                          r->result->maintenance_status_result, r->result->end_maintenance_result };
    *ret = (struct host_statuses){ 0 };
    for (unsigned i = 0; i < 4; i++) {
        const struct api_maintenance_status_result *found = all[i];
        if (found) *ret = (struct host_statuses){ found->statuses, found->n_statuses };
    }
    return STATUS_OK;
}

enum status maintenance_change(struct cluster *c, enum api_method method, struct hosts *hosts,
                               struct host_statuses *ret)
{
    struct api_hosts h = { .has_host_names = true, .n_host_names = hosts->n, .host_names = hosts->v };
    return call(c, method, &(struct api_maintenance_status_args){ &h }, ret);
}

static const struct api_sla_drain_hosts_args *drain_args(struct hosts *hosts, struct sla sla, int64_t timeout_secs)
{
    struct api_hosts h = { .has_host_names = true, .n_host_names = hosts->n, .host_names = hosts->v };
    struct api_percentage_sla_policy percentage = { true, sla.percentage, true, sla.seconds };
    struct api_sla_policy policy = { .percentage_sla_policy = &percentage };
    struct api_sla_drain_hosts_args args = { .hosts = &h, .default_sla_policy = &policy };
    THRIFT_SET(&args, timeout_secs, timeout_secs);
    THRIFT_SET(&args, even_if_blocked, client.even_if_blocked); /* without it, a Thrift call goes ahead */
    return thrift_clone(&api_sla_drain_hosts_args_desc, &args, &client.arena);
}

enum status maintenance_plan_drain(struct cluster *c, struct hosts *hosts, struct api_response **ret)
{
    return rpc_dry_run(c, API_METHOD_SLA_DRAIN_HOSTS, drain_args(hosts, DEFAULT_DRAIN_SLA, DRAIN_TIMEOUT_SECS), ret);
}

enum status maintenance_sla_drain(struct cluster *c, struct hosts *hosts, struct sla sla, int64_t timeout_secs,
                                  struct host_statuses *ret)
{
    return call(c, API_METHOD_SLA_DRAIN_HOSTS, drain_args(hosts, sla, timeout_secs), ret);
}

enum status maintenance_find_tasks(struct cluster *c, const struct hosts *group, struct arena *a, struct tasks *ret)
{
    struct api_task_query q = { .has_slave_hosts = true, .n_slave_hosts = group->n, .slave_hosts = group->v };
    struct tasks found;
    enum status st = tasks_query(c, &q, a, &found);
    *ret = (struct tasks){ found.v, 0 };
    for (uint32_t i = 0; i < found.n; i++)
        if (status_is_active(found.v[i].status)) ret->v[ret->n++] = found.v[i];
    return st;
}

enum status maintenance_count_tasks(struct cluster *c, const struct hosts *group, uint32_t *ret)
{
    struct arena a = { 0 };
    struct tasks active;
    enum status st = maintenance_find_tasks(c, group, &a, &active);
    *ret = active.n;
    arena_release(&a);
    return st;
}

const struct api_pinned_instances_result *maintenance_find_pinned(struct cluster *c, const struct hosts *hosts)
{
    static const struct api_pinned_instances_result none;
    struct api_get_pinned_instances_args args = { .has_hosts = true, .n_hosts = hosts->n, .hosts = hosts->v };
    const struct api_pinned_instances_result *found =
        diagnosis_try(c, API_METHOD_GET_PINNED_INSTANCES, &args, &client.arena).pinned_instances_result;
    for (uint32_t i = 0; found && i < found->n_instances; i++) {
        const struct api_pinned_instance *p = &found->instances[i];
        rpc_skip_warnings_about(textf("%s/%d", job_key_text(p->job, &client.arena).p, p->instance));
    }
    return found ? found : &none;
}

void maintenance_warn_pinned(struct cluster *c, const struct hosts *hosts)
{
    const struct api_pinned_instances_result *found = maintenance_find_pinned(c, hosts);
    for (uint32_t i = 0; i < found->n_instances; i++) {
        const struct api_pinned_instance *p = &found->instances[i];
        bool waits = p->blocks_drain && !client.even_if_blocked;
        const char *outcome = p->lacks_extra ? "and will be down while it moves" : "and will be down";
        const char *instance = textf("%s/%d", job_text(c->name, p->job), p->instance);
        const char *cure = "";
        if (!p->blocks_drain) cure = textf(" 'aurora volume move %s' moves both.", instance);
        warn("%s cannot move from %s%s, %s: %s.%s", instance, one_line(p->host), p->lacks_extra ? " at full size" : "",
             waits ? "so without --even-if-blocked the drain waits" : outcome, one_line(p->reason), cure);
    }
    for (uint32_t i = 0; i < found->n_warnings; i++) warn("%s/%s", c->name, one_line(found->warnings[i]));
    for (uint32_t i = 0; i < found->n_notes; i++) say("%s/%s", c->name, one_line(found->notes[i]));

    /* The response to each drain names the other volumes of its hosts. */
    rpc_resume_warnings(NULL);
}

const struct api_host_status *maintenance_of(const struct host_statuses *l, struct str host)
{
    for (uint32_t i = 0; i < l->n; i++)
        if (str_eq(l->v[i].host, host)) return &l->v[i];
    return NULL;
}

void maintenance_warn_unknown(const struct hosts *hosts, const struct host_statuses *l)
{
    for (uint32_t i = 0; i < hosts->n && hosts->n != l->n; i++)
        if (!maintenance_of(l, hosts->v[i])) warn("Unknown host %.*s.", STR_ARG(hosts->v[i]));
}

void maintenance_say_blocked(const struct host_statuses *now, const struct host_statuses *before)
{
    for (const struct api_host_status *h = now->v; h && h < now->v + now->n; h++) {
        const struct api_host_status *earlier = h->waiting_for.n && before ? maintenance_of(before, h->host) : NULL;
        if (h->waiting_for.n && !(earlier && str_eq(earlier->waiting_for, h->waiting_for)))
            say("The drain of %s is waiting: %s", one_line(h->host), one_line(h->waiting_for));
    }
}

static void print_statuses(const struct host_statuses *l)
{
    struct buf out = { 0 };
    if (client.json) buf_addc(&out, '{');
    for (uint32_t i = 0; i < l->n; i++)
        buf_addf(&out, client.json ? "%s\"%.*s\":\"%s\"" : "%s%.*s is in state: %s\n", client.json && i ? "," : "",
                 STR_ARG(l->v[i].host), enum_text(&api_maintenance_mode_enum, l->v[i].mode));
    if (client.json) buf_addc(&out, '}');
    if (out.len) print_buf(&out);
}

static enum status change(struct cluster *c, enum api_method method)
{
    struct hosts hosts;
    struct host_statuses statuses;
    enum status st = hosts_given(&hosts);
    if (!st) st = maintenance_change(c, method, &hosts, &statuses);
    if (st) return st;
    maintenance_warn_unknown(&hosts, &statuses);
    print_statuses(&statuses);
    maintenance_say_blocked(&statuses, NULL);
    return STATUS_OK;
}

static enum status activate(struct cluster *c)
{
    return change(c, API_METHOD_END_MAINTENANCE);
}

static enum status deactivate(struct cluster *c)
{
    return change(c, API_METHOD_START_MAINTENANCE);
}

/* ---- host_status ---- */

/* The hosts in one mode: a list, or an object that also has their tasks. */
static void add_mode(struct table_out *t, struct buf *json, const struct node *mode)
{
    for (const struct node *h = mode->first; h; h = h->next) {
        struct str host = mode->kind == NODE_OBJECT ? h->name : h->string;
        const char *tasks = mode->kind == NODE_OBJECT ? textf("%u", node_count(h)) : "";
        buf_addf(json, "%s\"%.*s\":\"%.*s\"", json->len > 1 ? "," : "", STR_ARG(host), STR_ARG(mode->name));
        table_row(t, arena_str(&client.arena, host).p, arena_str(&client.arena, mode->name).p, tasks, NULL);
    }
}

static void print_maintenance(const struct node *modes)
{
    struct table_out t = { 0 };
    struct buf json = { 0 };
    buf_addc(&json, '{');
    table_row(&t, "HOST", "STATE", "TASKS LEFT", NULL);
    for (const struct node *m = modes->first; m; m = m->next) add_mode(&t, &json, m);
    bool none = json.len == 1;
    buf_addc(&json, '}');
    if (client.json)
        print_buf(&json);
    else if (none)
        say("No host is in maintenance.");
    else
        table_print(&t);
    buf_release(&json);
}

/* The page does not say why drains are blocked. Its only object is that of the draining hosts. */
static void explain_drains(struct cluster *c, const struct node *modes)
{
    const struct node *draining = modes->first;
    while (draining && draining->kind != NODE_OBJECT) draining = draining->next;
    if (!draining || !draining->first) return;

    struct hosts hosts = { ARENA_ARRAY(&client.arena, struct str, node_count(draining)), 0 };
    for (const struct node *h = draining->first; h; h = h->next) hosts.v[hosts.n++] = h->name;

    struct host_statuses statuses;
    if (!maintenance_change(c, API_METHOD_MAINTENANCE_STATUS, &hosts, &statuses))
        maintenance_say_blocked(&statuses, NULL);
}

/* All hosts in maintenance. */
static enum status show_all(struct cluster *c)
{
    struct rpc_page page;
    enum status st = rpc_get_page(c, "/maintenance", &client.arena, &page);
    if (st) return st;
    if (page.status != 200 || !page.root) return fail(STATUS_CRASH, "%s has no /maintenance endpoint.", c->url);

    print_maintenance(page.root);
    if (!client.json) explain_drains(c, page.root); /* the table needs no permission for the call */
    return STATUS_OK;
}

static enum status show(struct cluster *c)
{
    bool all = !host_options.list && !host_options.file;
    return all ? show_all(c) : change(c, API_METHOD_MAINTENANCE_STATUS);
}

const struct verb admin_host_activate = {
    .name = "host_activate",
    .summary = "End the maintenance of hosts",
    .options = options,
    .run_in = activate,
};

const struct verb admin_host_deactivate = {
    .name = "host_deactivate",
    .summary = "Schedule hosts for maintenance",
    .description = "New tasks prefer other hosts. To move running tasks, use host_drain. Deactivate all hosts before "
                   "you drain the first, so that tasks do not move to a host that is drained next.",
    .options = options,
    .run_in = deactivate,
};

const struct verb admin_host_status = {
    .name = "host_status",
    .summary = "Show whether hosts are in maintenance",
    .description = "Without a list of hosts, shows all hosts in maintenance and their remaining tasks.",
    .options = options,
    .run_in = show,
};

/* ---- sla_host_drain ---- */

static struct {
    double percentage;
    int64_t seconds, timeout_secs;
} s = { 95, 30 * 60, DRAIN_TIMEOUT_SECS };

static const struct option sla_options[] = {
    GROUP(options),
    VALUE("default_percentage", 0, "N", parse_percentage, &s.percentage,
          "for jobs without an SLA policy: percentage of instances that must be up (default: 95)"),
    VALUE("default_duration", 0, "TIME", parse_duration, &s.seconds,
          "uptime that an instance needs to count as up (default: 30m)"),
    VALUE("force_drain_timeout", 0, "TIME", parse_duration, &s.timeout_secs,
          "after this time, move tasks even if that violates their SLAs (default: 7d)"),
    GROUP(blocked_options),
    OPTIONS_END,
};

static enum status sla_drain(struct cluster *c)
{
    struct hosts hosts;
    struct host_statuses statuses;
    enum status st = hosts_given(&hosts);
    client.even_if_blocked = true; /* as in Aurora */
    if (!st) st = maintenance_sla_drain(c, &hosts, (struct sla){ s.percentage, s.seconds }, s.timeout_secs, &statuses);
    if (st) return st;
    maintenance_warn_unknown(&hosts, &statuses);
    print_statuses(&statuses);
    return STATUS_OK;
}

const struct verb admin_sla_host_drain = {
    .name = "sla_host_drain",
    .summary = "Start an SLA-aware drain of hosts",
    .description =
        "Returns immediately. The scheduler moves the tasks as soon as that does not violate the SLA policies of "
        "their jobs; a service without one moves one instance at a time. host_status shows when a host is DRAINED.",
    .options = sla_options,
    .run_in = sla_drain,
};
