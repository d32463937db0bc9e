/* startMaintenance, drainHosts, slaDrainHosts, maintenanceStatus, endMaintenance. Each is a long command over the hosts
 * that it names, and answers with their modes. Unknown hosts are left out. */
#include "core/base/limits.h"
#include "core/replace/replace.h"
#include "core/jobs/volume_commands.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"
#include "core/volumes/directories.h"
#include "core/tasks/tasks.h"

struct host_command;

struct host_method {
    void (*change)(struct sched *s, struct str host, const struct host_command *h); /* NULL: the method only reads */
    void (*answer)(struct api_result *r, struct api_host_status *v, uint32_t n, struct arena *a);
    bool warns; /* of blocked successors, although the drain has a timeout */
};

struct host_command {
    struct long_command l;
    const struct host_method *method;
    const struct api_hosts *hosts;                       /* in arena, in storage form */
    struct api_host_maintenance_request *request;        /* to drain; for each host with its name */
    const struct api_pinned_instances_result *consented; /* in arena; NULL: the call has no consent */
    struct api_host_status *statuses;                    /* of the hosts so far, in arena */
    uint32_t at, n_statuses;
};

/* ---------------- what happens to a host ---------------- */

static void schedule_host(struct sched *s, struct str host, const struct host_command *h)
{
    (void)h;
    maintenance_set_mode(s, host, API_MAINTENANCE_MODE_SCHEDULED);
}

static void end_host(struct sched *s, struct str host, const struct host_command *h)
{
    (void)h;
    maintenance_end(s, host, API_MAINTENANCE_MODE_NONE);
}

/* NULL: none on this host. */
static struct api_instance_keys *consented_on(struct str host, const struct api_pinned_instances_result *all,
                                              struct arena *a)
{
    struct api_instance_keys *keys = NULL;
    for (uint32_t i = 0; all && i < all->n_instances; i++) {
        const struct api_pinned_instance *p = &all->instances[i];
        if (!p->blocks_drain || !str_eq(p->host, host)) continue;
        if (!keys) {
            keys = ARENA_NEW(a, struct api_instance_keys);
            THRIFT_SET(keys, instances, ARENA_ARRAY(a, struct api_instance_key, all->n_instances - i));
        }
        keys->instances[keys->n_instances++] =
            (struct api_instance_key){ .job_key = p->job, .has_instance_id = true, .instance_id = p->instance };
    }
    return keys;
}

static void sla_drain_host(struct sched *s, struct str host, const struct host_command *h)
{
    h->request->host = host;
    h->request->consented = consented_on(host, h->consented, &s->step.scratch);

    /* All hosts of the call get the same time, by which every leader knows that they are one drain. */
    if (!h->request->has_created_timestamp_ms) THRIFT_SET(h->request, created_timestamp_ms, s->wall_ms);
    maintenance_drain(s, h->request);
}

/* Unlike slaDrainHosts, this answers with DRAINED for a host without tasks. */
static void drain_host(struct sched *s, struct str host, const struct host_command *h)
{
    if (!drain_host_is_empty(s, host))
        sla_drain_host(s, host, h);
    else
        maintenance_end(s, host, API_MAINTENANCE_MODE_DRAINED);
}

/* ---------------- the answers ---------------- */

#define ANSWER(result)                                                                                                 \
    static void answer_##result(struct api_result *r, struct api_host_status *v, uint32_t n, struct arena *a)          \
    {                                                                                                                  \
        r->result = ARENA_NEW(a, __typeof__(*r->result));                                                              \
        r->result->has_statuses = true;                                                                                \
        r->result->n_statuses = n;                                                                                     \
        r->result->statuses = v;                                                                                       \
    }
ANSWER(start_maintenance_result)
ANSWER(drain_hosts_result)
ANSWER(maintenance_status_result)
ANSWER(end_maintenance_result)

/* ---------------- the long command ---------------- */

static enum slice next_hosts(struct sched *s, struct long_command *l)
{
    struct host_command *h = (struct host_command *)l;
    for (int i = 0; i < LIMIT_STEP_HOSTS && h->at < h->hosts->n_host_names; i++) {
        struct str host = h->hosts->host_names[h->at++];
        if (!store_host(s->store, host)) continue;
        if (h->method->change) h->method->change(s, host, h);
        h->statuses[h->n_statuses++] =
            (struct api_host_status){ .host = host, .has_mode = true, .mode = store_host(s->store, host)->mode };
        if (!h->method->change)
            h->statuses[h->n_statuses - 1].waiting_for = maintenance_waiting_for(s, host, &h->l.arena);
    }
    return h->at < h->hosts->n_host_names ? SLICE_MORE : SLICE_LAST;
}

static void warn_of_successors(struct command *c, const struct api_hosts *hosts)
{
    struct task_list all = { ARENA_ARRAY(c->a, const struct task *, LIMIT_HOST_VICTIMS), 0 };
    for (uint32_t i = 0; i < hosts->n_host_names && i < LIMIT_STEP_HOSTS; i++) {
        struct task_list l = store_host_current_tasks(c->s->store, hosts->host_names[i], LIMIT_HOST_VICTIMS, c->a);
        for (uint32_t k = 0; k < l.n && all.n < LIMIT_HOST_VICTIMS; k++)
            if (task_moves_if_drained(l.v[k])) all.v[all.n++] = l.v[k];
    }
    gate_warn(c, all, NULL, INT32_MAX);
}

static void finish(struct command *c, struct long_command *l)
{
    const struct host_command *h = (struct host_command *)l;
    struct api_host_status *v = ARENA_ARRAY(c->a, struct api_host_status, h->n_statuses);
    for (uint32_t i = 0; i < h->n_statuses; i++) {
        v[i] = h->statuses[i];
        v[i].host = arena_str(c->a, v[i].host);
        v[i].waiting_for = arena_str(c->a, v[i].waiting_for);
    }
    h->method->answer(command_result(c), v, h->n_statuses, c->a);
    command_workload(c, "thrift_workload", h->hosts->n_host_names);

    if (h->request && (h->request->timeout_secs <= 0 || h->method->warns)) warn_of_successors(c, h->hosts);
}

static const struct long_command_kind host_command_kind = { next_hosts, finish, NULL };

static void warn_of_directories(struct command *c, const struct api_hosts *hosts)
{
    enum { MAX_NAMED = 100 };
    struct str host = storage_site_of(c->s->config.shared_storage).host;
    if (!host.p || !strs_contain(hosts->host_names, hosts->n_host_names, host)) return;
    uint32_t n = 0;

    for (const struct api_shared_directory *d = NULL; (d = directory_next(c->s->store, d));) {
        if (!directory_has_files(d) && !d->n_copies) continue;
        if (n++ == MAX_NAMED) {
            command_warn(c, STR("further shared directories stay; 'aurora volume list --shared' shows all"));
            return;
        }
        WARN(c,
             "the shared directory %s is only on %.*s, and stays there; its jobs cannot run "
             "elsewhere until 'aurora-setup remove-agent' moves it",
             job_key_text(d->key, c->a).p, STR_ARG(host));
    }
}

static void run(struct command *c, const struct host_method *m, const struct api_hosts *sent,
                const struct api_host_maintenance_request *request, const struct api_pinned_instances_result *consented)
{
    if (!sent) {
        command_fail_blank(c);
        return;
    }
    if (!command_ready(c) || !long_command_room(c)) return;
    if (request) volumes_warn_of_drain(c, sent);
    if (request) warn_of_directories(c, sent);
    if (command_is_dry(c, "change the maintenance mode of %s.", command_count(c, sent->n_host_names, "host"))) {
        if (request) warn_of_successors(c, sent);
        return;
    }
    struct host_command *h = xcalloc(1, sizeof(*h));
    struct api_hosts *hosts = thrift_clone(&api_hosts_desc, sent, &h->l.arena);
    thrift_normalize(&api_hosts_desc, hosts, &h->l.arena);
    h->method = m;
    h->hosts = hosts;
    if (request) h->request = thrift_clone(&api_host_maintenance_request_desc, request, &h->l.arena);
    if (consented) h->consented = thrift_clone(&api_pinned_instances_result_desc, consented, &h->l.arena);
    h->statuses = ARENA_ARRAY(&h->l.arena, struct api_host_status, hosts->n_host_names);
    long_command_start(c, &h->l, &host_command_kind);
}

/* ---------------- the methods ---------------- */

void cmd_start_maintenance(struct command *c)
{
    static const struct host_method m = { .change = schedule_host, .answer = answer_start_maintenance_result };
    run(c, &m, ((const struct api_start_maintenance_args *)c->args)->hosts, NULL, NULL);
}

void cmd_maintenance_status(struct command *c)
{
    static const struct host_method m = { .answer = answer_maintenance_status_result };
    run(c, &m, ((const struct api_maintenance_status_args *)c->args)->hosts, NULL, NULL);
}

void cmd_end_maintenance(struct command *c)
{
    static const struct host_method m = { .change = end_host, .answer = answer_end_maintenance_result };
    run(c, &m, ((const struct api_end_maintenance_args *)c->args)->hosts, NULL, NULL);
}

/* Nothing has to keep running, and the deadline passes at once. */
void cmd_drain_hosts(struct command *c)
{
    static const struct host_method m = { .change = drain_host, .answer = answer_drain_hosts_result };
    struct api_host_maintenance_request request = drain_request(0, c->a);
    run(c, &m, ((const struct api_drain_hosts_args *)c->args)->hosts, &request, NULL);
}

/* An argument that is left out must not stop more tasks, or stop them earlier. */
static bool drain_is_complete(struct command *c, const struct api_sla_drain_hosts_args *args)
{
    const struct api_sla_policy *p = args->default_sla_policy;
    if (!sla_policy_complete(p)) return REJECT(c, "A complete default SLA policy is required.");
    const struct api_coordinator_sla_policy *coordinator = p->coordinator_sla_policy;
    if (coordinator && coordinator->coordinator_url.n + coordinator->status_key.n > LIMIT_COORDINATOR_BYTES)
        return REJECT(c, "The default SLA policy is too long.");
    return args->has_timeout_secs || REJECT(c, "A timeout is required.");
}

/* Whether the drain stops an instance that fits nowhere else. */
static bool drain_goes_ahead(const struct command *c, const struct api_sla_drain_hosts_args *args)
{
    if (args->has_even_if_blocked) return args->even_if_blocked;
    return c->ev->command.options.expects_aurora_drain;
}

static const struct host_method plain_drain = { .change = sla_drain_host, .answer = answer_drain_hosts_result };
static const struct host_method warning_drain = { .change = sla_drain_host,
                                                  .answer = answer_drain_hosts_result,
                                                  .warns = true };

static void drain_as_planned(struct command *c, const struct api_hosts *hosts,
                             const struct api_host_maintenance_request *request,
                             const struct api_pinned_instances_result *pinned)
{
    run(c, request->has_when_blocked ? &warning_drain : &plain_drain, hosts, request, pinned);
}

void cmd_sla_drain_hosts(struct command *c)
{
    const struct api_sla_drain_hosts_args *args = c->args;
    struct api_host_maintenance_request request = { .default_sla_policy = args->default_sla_policy,
                                                    .has_timeout_secs = true,
                                                    .timeout_secs = args->timeout_secs };

    if (drain_goes_ahead(c, args)) THRIFT_SET(&request, when_blocked, API_WHEN_BLOCKED_PROCEED);
    if (args->hosts && !drain_is_complete(c, args)) return;

    struct call_plan plan = plan_begin(c, c->a);
    if (args->hosts && plan_is_needed(&plan)) {
        drain_preview(c, args->hosts, &request, drain_as_planned);
        return;
    }

    /* A drain that waits says why in its status. One that goes ahead by Aurora's default gets Aurora's response. */
    bool warns = request.has_when_blocked && (args->even_if_blocked || c->ev->command.options.is_by_aurora_admin);
    run(c, warns ? &warning_drain : &plain_drain, args->hosts, &request, NULL);
}
