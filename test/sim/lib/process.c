#include "test/sim/lib/process.h"

#include "admin/server/app.h"
#include "core/sched/task_fsm.h"
#include "core/store/store.h"
#include "core/thrift/thrift.h"
#include "test/sim/lib/crons.h"
#include "test/sim/lib/master.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/system.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { HTTP_PORT = 8081, WATCH_MAX_US = 1000000 };

static struct host *host_of(const struct sim_node *n)
{
    return &((struct sched_cluster *)n->c)->hosts[n->id];
}

static struct sim_node *node_of(const struct host *h)
{
    return &h->s->c.nodes[h->id];
}

/* ---- what leaves: it must be in the log ---- */

static const enum api_schedule_status meaning[] = {
    [MESOS_STARTING] = API_SCHEDULE_STATUS_STARTING, [MESOS_RUNNING] = API_SCHEDULE_STATUS_RUNNING,
    [MESOS_FINISHED] = API_SCHEDULE_STATUS_FINISHED, [MESOS_FAILED] = API_SCHEDULE_STATUS_FAILED,
    [MESOS_KILLED] = API_SCHEDULE_STATUS_KILLED,     [MESOS_LOST] = API_SCHEDULE_STATUS_LOST,
};

/* Without leases, a leader that was deposed without knowing it may not know a task of its successor, or what has
 * happened to it since. The master has stopped listening to it. */
static bool is_stranger(const struct host *h, struct str task_id)
{
    const struct task *known = store_task(process_store(h), task_id), *t = store_task(h->s->truth.store, task_id);
    return !process_is_rightful(h) && (!known || (t && known->n_events < t->n_events));
}

static void check_launch(struct host *h, const struct effect *e)
{
    for (uint32_t i = 0; i < e->launch.n_tasks; i++)
        if (!truth_has_task(&h->s->truth, e->launch.tasks[i].task->id, API_SCHEDULE_STATUS_ASSIGNED))
            checker_fail(&h->s->c.check, "node %u launches a task that is not in the log", h->id);
}

static void check_kill(struct host *h, const struct effect *e)
{
    const struct task *t = store_task(h->s->truth.store, e->kill.task_id);
    if (is_stranger(h, e->kill.task_id)) return;
    if (t && status_in(t->status, ST(PENDING) | ST(ASSIGNED) | ST(STARTING) | ST(RUNNING)))
        checker_fail(&h->s->c.check, "node %u kills a task that is to run, says the log", h->id);
}

/* Not an update that would still change the task. */
static void check_ack(struct host *h, const struct effect *e)
{
    const struct truth *truth = &h->s->truth;
    enum api_schedule_status to = meaning[mesos_state_of(e->ack.uuid)];
    const struct task *t = store_task(truth->store, e->ack.task_id);
    struct task_facts facts = { .is_service = true };
    unsigned actions;
    if (!t || truth_has_task(truth, e->ack.task_id, to) || is_stranger(h, e->ack.task_id)) return;
    if (task_fsm(t->status, to, &facts, &actions) == TASK_CHANGED)
        checker_fail(&h->s->c.check, "node %u acknowledges an update that is not in the log", h->id);
}

/* Whether the process would release an effect now, by its own clock. It may be paused, and resume at any moment. */
static bool claims_lease(const struct host *h)
{
    return process_is_up(h) &&
           leadership_may_act(standby_leadership(h->app->standby), clock_monotonic_us(node_of(h)) / 1000);
}

/* Leaders act one after the other: once a leader has released a response or a call to Mesos, no predecessor does. */
static void check_not_deposed(struct host *h, const char *what)
{
    struct sched_cluster *s = h->s;
    uint64_t ballot = node_of(h)->ballot;
    if (!ballot) checker_fail(&s->c.check, "node %u releases %s and has never led", h->id, what);
    if (ballot < s->acting_ballot && s->leases)
        checker_fail(&s->c.check, "node %u releases %s after its successor has acted", h->id, what);
    for (unsigned i = 0; i < s->c.n && s->leases; i++)
        if (i != h->id && claims_lease(&s->hosts[i]))
            checker_fail(&s->c.check, "node %u releases %s while node %u holds a lease", h->id, what, i);
    if (ballot <= s->acting_ballot) return;

    s->acting_ballot = ballot;
    s->n_takeovers++;
    for (unsigned i = 0; i < s->c.n; i++) s->n_deposed += i != h->id && process_is_active(&s->hosts[i]);
}

WRAP(driver_effect);
void __wrap_driver_effect(struct driver *d, const struct effect *e)
{
    struct host *h = host_of(this_node());
    truth_advance(&h->s->truth);
    check_not_deposed(h, "a call to Mesos");
    if (e->type == EFFECT_LAUNCH) check_launch(h, e);
    if (e->type == EFFECT_KILL) check_kill(h, e);
    if (e->type == EFFECT_ACK) check_ack(h, e);
    __real_driver_effect(d, e);
}

WRAP(http_post);
void __wrap_http_post(struct http_poster *poster, const struct http_post *post)
{
    check_not_deposed(host_of(this_node()), "a request to an SLA coordinator");
    __real_http_post(poster, post);
}

/* ---- calls over HTTP ---- */

/* Passes a complete response to on_reply. A redirect or an error page counts as ERROR_TRANSIENT. */
static void on_response_data(struct socket *socket)
{
    static const char length_header[] = "Content-Length: ";
    struct host *h = host_of(socket->node);
    const char *head = buf_cstr(&socket->received), *end = strstr(head, "\r\n\r\n");
    const char *length = strstr(head, length_header);
    if (!end || !length) return;
    struct str body = str_c(end + 4);
    if (body.n < strtoul(length + strlen(length_header), NULL, 10)) return;

    struct arena a = { 0 };
    struct buf why = { 0 };
    struct api_response response = { .response_code = API_RESPONSE_CODE_ERROR_TRANSIENT };
    if (strstr(body.p, "\"responseCode\"") &&
        json_read(body.p, body.n, &api_response_desc, &response, &a, JSON_PLAIN, &why))
        checker_fail(&h->s->c.check, "node %u sends a malformed response: %s", h->id, buf_cstr(&why));

    truth_advance(&h->s->truth);
    node_trace(socket->node, "client: response to %p: %.*s", socket->arg, (int)strcspn(body.p, "\n"), body.p);
    if (response.response_code == API_RESPONSE_CODE_OK) check_not_deposed(h, "a response");
    h->s->on_reply(h, (uintptr_t)socket->arg, &response);
    socket_close(socket);
    arena_release(&a);
    buf_release(&why);
}

bool process_call(struct host *h, uint64_t cookie, const char *method, const char *args_json)
{
    if (!process_is_up(h)) return false;
    struct socket *socket = socket_attach(node_of(h), HTTP_PORT, on_response_data, (void *)(uintptr_t)cookie);
    if (!socket) return false;

    struct buf request = { 0 };
    buf_addf(&request, "POST /api/v1/%s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n", method,
             node_of(h)->ip);
    if (world_chance(&h->s->c.w, 500)) buf_adds(&request, "Bypass-Leader-Redirect: true\r\n");
    buf_addf(&request, "Content-Length: %zu\r\n\r\n%s", strlen(args_json), args_json);
    node_trace(node_of(h), "client: %s %p", method, socket->arg);
    socket_write(socket, request.data, request.len);
    buf_release(&request);
    return true;
}

/* ---- memory must equal the log ---- */

struct watch_event {
    struct sim_event e;
    struct sched_cluster *s;
};

/* The position below which the process has applied exactly the log. UINT64_MAX: there is none right now. */
static uint64_t applied_below(const struct host *h)
{
    const struct app *app = h->app;
    const struct sim_node *n = node_of(h);
    if (n->ballot) {
        /* A leader that was deposed while it took over may have heard of its successor's entries, too. */
        bool current = process_is_active(h) && n->ballot == h->s->c.check.elected;
        return current && !pipeline_held(app->pipeline) && !stream_queued_bytes(app->stream) ? n->next : UINT64_MAX;
    }

    if (stream_lag(app->stream) == 1) return UINT64_MAX; /* may only mean that the process is out of contact */

    /* A single replica marks a write as learned before it is durable, and has no time as a follower anyway. */
    uint64_t next = log_heard(app->log) - stream_lag(app->stream);
    if (h->s->c.n == 1 || next < truth_whole_from(&h->s->truth, log_begin(app->log))) return UINT64_MAX;
    return next == 1 ? 0 : next; /* position 0 has no data, and in a new log not even a record */
}

static void on_watch(struct sim_event *e)
{
    struct sched_cluster *s = ((struct watch_event *)e)->s;
    const struct host *h = &s->hosts[world_chance(&s->c.w, 500) ? s->c.writer : rng_below(&s->c.w.rng, s->c.n)];
    uint64_t hash, next = process_is_up(h) ? applied_below(h) : UINT64_MAX;
    e->at_us += world_between(&s->c.w, 1000, WATCH_MAX_US);
    if (next == UINT64_MAX) return;

    s->n_comparisons++;
    if (!truth_hash(&s->truth, next, &hash) || hash != store_hash(process_store(h)))
        checker_fail(&s->c.check, "the memory of node %u is not what the log says below %llu", h->id,
                     (unsigned long long)next);
}

/* ---- life ---- */

/* Shortens the scheduler's intervals, so that much happens in a virtual minute. */
static void configure(struct sched_cluster *s, struct sched_config *c)
{
    c->initial_schedule_penalty = 500;
    c->max_schedule_penalty = 4000;
    c->initial_flapping_task_delay = 500;
    c->max_flapping_task_delay = 5000;
    c->max_reschedule_task_delay_on_startup = 1000;
    c->min_offer_hold_time = 20000;
    c->offer_hold_jitter_window = 5000;
    c->offer_filter_duration = 1000;
    c->transient_task_state_timeout = 20000;
    c->initial_task_kill_retry_interval = 2000;
    c->reconciliation_explicit_interval = 60000;
    c->reconciliation_implicit_interval = 60000;
    c->reconciliation_schedule_spread = 60000;
    c->history_prune_threshold = 3600000;
    c->history_min_retention_threshold = 600000;
    c->job_update_history_pruning_interval = 20000;
    c->job_update_history_per_job_threshold = 1;
    c->cron_zone = &crons_zone;
    c->cron_catch_up = s->cron_catch_up_ms;
    c->mass_failure_max_tasks = s->mass_failure_max_tasks;
    c->mass_failure_tasks_per_min = 30;
    c->max_tasks_per_job = TRUTH_INSTANCES_MAX;
    c->min_required_instances_for_sla_check = SLA_LEAST_INSTANCES;
    c->sla_aware_kill_non_prod = true;
    c->sla_aware_kill_retry_min_delay = 1000;
    c->sla_aware_kill_retry_max_delay = 5000;
    c->host_maintenance_polling_interval = 5000;
    c->enable_update_affinity = rng_below(&s->c.w.rng, 2);
    c->update_affinity_reservation_hold_time = 5000;
    c->offer_reservation_duration = 5000;
    c->preemption_delay = 2000;
    c->preemption_slot_search_initial_delay = 3000;
    c->preemption_slot_search_interval = 2000;
    c->preemption_slot_hold_time = 10000;
}

static void parse_flags(const struct host *h, struct flags *flags, struct arena *a, struct buf *why)
{
    const struct sim_node *n = node_of(h);
    bool refers = h->s->config_references >> (7 * n->life + h->id) % 64 & 1;
    const char *const argv[] = {
        "aurora-scheduler",
        "-cluster_name=test",
        "-serverset_path=/aurora/scheduler",
        "-native_log_election_timeout=3secs",
        "-zk_session_timeout=4secs",
        "-dlog_max_entry_size=6KB",     /* so that entries get framed */
        "-stat_sampling_interval=1hrs", /* a sample reads the real /proc */
        arena_strf(a, "-zk_endpoints=%s", h->s->standalone ? "" : ZOOKEEPER_ADDRESS).p,
        arena_strf(a, "-mesos_master_address=%s", MESOS_ADDRESS).p,
        arena_strf(a, "-fast_failover=%s", h->s->leases ? "true" : "false").p,
        arena_strf(a, "-dlog_config_references=%s", refers ? "true" : "false").p,
        arena_strf(a, "-ip=%s", n->ip).p,
        arena_strf(a, "-hostname=%s", n->ip).p,
        arena_strf(a, "-http_port=%d", HTTP_PORT).p,
        arena_strf(a, "-native_log_zk_group_path=%s", LOG_GROUP_PATH).p,
        arena_strf(a, "-native_log_file_path=%s", n->directory).p,
        arena_strf(a, "-native_log_quorum_size=%u", n->quorum_flag).p,
        arena_strf(a, "-native_log_auto_initialize=%s", node_may_found(n) ? "true" : "false").p,
        arena_strf(a, "-dlog_snapshot_interval=%usecs", h->s->snapshot_secs ? h->s->snapshot_secs : 3600).p,
    };
    (void)flags_parse(flags, sizeof(argv) / sizeof(argv[0]), argv, settings_read_file, NULL, why);

    /* app_start() reads these before it first blocks. */
    setenv("LIBPROCESS_IP", n->ip, true);
    setenv("LIBPROCESS_PORT", arena_strf(a, "%u", n->port).p, true);
    setenv("SSL_CERT_FILE", "/dev/null", true); /* parsing the system's CAs takes longer than a whole run */
}

/* What main() of aurora-scheduler does. */
static void run_scheduler(struct sim_node *n)
{
    struct host *h = host_of(n);
    struct arena strings = { 0 };
    struct buf why = { 0 };
    struct flags flags = { 0 };
    struct settings settings = { 0 };
    h->app = NULL;
    parse_flags(h, &flags, &strings, &why);
    if (why.len || settings_from_flags(&settings, &flags, &why)) {
        checker_fail(&n->c->check, "%s", buf_cstr(&why));
        node_exit(n);
    }
    configure(h->s, &settings.sched);

    uv_loop_t loop;
    struct app app = { 0 };
    uv_loop_init(&loop);
    if (app_start(&app, &loop, &flags, &settings, &why)) app_stop(&app, 1, buf_cstr(&why));
    h->app = &app;
    uv_run(&loop, UV_RUN_DEFAULT);
    h->app = NULL;

    app_free(&app);
    if (uv_loop_close(&loop)) checker_fail(&n->c->check, "node %u exits with open handles", n->id);
    settings_release(&settings);
    flags_release(&flags);
    buf_release(&why);
    arena_release(&strings);
}

bool process_is_up(const struct host *h)
{
    return node_of(h)->log && h->app && strcmp(app_state_name(h->app), "DEAD") != 0;
}

static void on_command_ended(int err, const char *why, void *node)
{
    node_trace(node, "sim: command: %s", err ? why : "done");
}

static void run_command(void *node)
{
    const struct host *h = host_of(node);
    if (process_is_up(h)) (void)standby_change_replicas(h->app->standby, h->goal, on_command_ended, node);
}

void process_command(struct sim_node *n, struct reconfigure_goal goal)
{
    host_of(n)->goal = goal;
    if (n->up) thread_start(n, run_command, n);
}

bool process_is_rightful(const struct host *h)
{
    return h->s->leases || node_of(h)->ballot >= h->s->c.check.elected;
}

bool process_is_active(const struct host *h)
{
    return process_is_up(h) && strcmp(app_state_name(h->app), "ACTIVE") == 0;
}

const struct store *process_store(const struct host *h)
{
    return sched_store(h->app->sched);
}

uint64_t process_lag(const struct host *h)
{
    return stream_lag(h->app->stream);
}

void sched_cluster_init(struct sched_cluster *s, uint64_t seed, unsigned n, struct fault_counts *counts)
{
    *s = (struct sched_cluster){ 0 };
    cluster_init(&s->c, seed, n, run_scheduler, counts);
    truth_init(&s->truth, &s->c.check);
    s->truth.consents = &s->consents;
    s->consents.mesos = s->mesos = mesos_new(&s->c.w, &s->c.check);
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) s->hosts[i] = (struct host){ .s = s, .id = i };
    master_start(s);

    struct watch_event *watch = world_after(&s->c.w, WATCH_MAX_US, sizeof(*watch), on_watch);
    watch->s = s;
}
