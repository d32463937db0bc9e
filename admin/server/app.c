#include "admin/server/app.h"

#include "admin/server/certificate_calls.h"
#include "admin/server/offsite_runner.h"
#include "admin/server/certificate_watch.h"
#include "admin/server/certificates/issuer.h"
#include "admin/server/cluster/census.h"
#include "admin/server/earlier_framework.h"
#include "admin/server/notifications.h"
#include "admin/server/secret_calls.h"
#include "admin/api/events/digest.h"
#include "admin/server/problem_watch.h"
#include "admin/server/process/logsink.h"
#include "admin/server/process/memory.h"
#include "admin/server/process/procstats.h"
#include "admin/server/token_watch.h"
#include "admin/server/trial_advice.h"
#include "admin/server/usage/exchange.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/origin.h"
#include "core/sched/group_support.h"
#include "net/tls.h"

#include <systemd/sd-daemon.h>

#include <assert.h>
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

/* After an orderly end has taken this long the process exits at once, which is as safe as kill -9. */
#define STOP_TIMEOUT_MS 5000
/* Return unused heap memory to the system every so many ticks of the statistics. */
#define TRIM_TICKS 5
/* A leader probes a master that has been silent for the first time span, and registers again after the second. */
#define MASTER_PROBE_MS 3000
#define MASTER_TIMEOUT_MS 6000

int64_t app_now_ms(void *arg)
{
    (void)arg;
    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

static uint64_t app_random_seed(void)
{
    uint64_t seed = 0;
    int rv = uv_random(NULL, NULL, &seed, sizeof(seed), 0, NULL);
    assert(rv == 0);
    return seed;
}

/* ---------------- phases ---------------- */

static const char *const state_names[] = {
    [PHASE_STARTING] = "IDLE",
    [PHASE_OPENING] = "PREPARING_STORAGE",
    [PHASE_STANDBY] = "STORAGE_PREPARED",
    [PHASE_ELECTED] = "LEADER_AWAITING_REGISTRATION",
    [PHASE_LEADING] = "LEADER_AWAITING_REGISTRATION",
    [PHASE_ACTIVE] = "ACTIVE",
    [PHASE_STOPPING] = "DEAD",
};

const char *app_state_name(const struct app *a)
{
    return state_names[a->phase];
}

static void app_enter(struct app *a, enum phase phase)
{
    assert(phase > a->phase);
    struct stat *before = a->phase_stats[a->phase], *now = a->phase_stats[phase];
    a->phase = phase;
    if (now == before) return; /* Aurora has one state for both phases */
    stat_set(before, 0);
    stat_set(now, 1);
    logline(LOG_INFO, "lifecycle", "state=%s", state_names[phase]);
    (void)sd_notifyf(0, "STATUS=%s", state_names[phase]);
}

void app_start_timer(struct app *a, enum app_timer t, uv_timer_cb cb, int64_t ms, int64_t repeat_ms)
{
    if (a->phase != PHASE_STOPPING) uv_timer_start(&a->timers[t], cb, (uint64_t)ms, (uint64_t)repeat_ms);
}

/* ---------------- leading ---------------- */

static void on_failed(const char *why, void *arg)
{
    app_stop(arg, 1, why);
}

static void on_master(const char *pid, void *arg)
{
    struct app *a = arg;
    if (a->phase == PHASE_STOPPING || !a->driver) return;
    agents_set_master(a->agents, pid);
    trial_advice_set_master(a->trial_advice, pid);
    survey_set_master(a->survey, pid);
    if (driver_set_master(a->driver, pid) != 0) app_stop(a, 1, "the master's address is malformed");
}

static void on_master_response(bool after_silence, void *arg)
{
    struct app *a = arg;
    standby_master_responded(a->standby);
    /* The driver's backoff may have grown to a minute. */
    if (after_silence && a->driver && !driver_connected(a->driver)) on_master(master_pid(a->master), a);
}

static void probe_mesos(void *arg)
{
    struct app *a = arg;
    master_probe(a->master);
}

/* The election's session is shared if the master's znodes are on the same servers, which saves a connection. */
static int start_master(struct app *a)
{
    const struct flags *f = a->flags;
    struct master_config c = { .loop = a->loop,
                               .address = flag_text(f, FLAG_mesos_master_address),
                               .session = a->lead ? lead_session(a->lead) : NULL,
                               .session_endpoints = flag_text(f, FLAG_zk_endpoints),
                               .session_credentials = flag_text(f, FLAG_zk_digest_credentials),
                               .lp = a->lp,
                               .on_response = on_master_response,
                               .on_master = on_master,
                               .arg = a };
    return master_new(&c, &a->master);
}

static void open_census(struct app *a)
{
    a->census = census_new(&(struct census_config){ .loop = a->loop,
                                                    .zookeepers = flag_text(a->flags, FLAG_zk_endpoints),
                                                    .session = a->lead ? lead_session(a->lead) : NULL,
                                                    .master = a->master,
                                                    .tls = a->mesos_tls,
                                                    .master_login = a->settings->master_authorization });
}

static struct str files_key(void *arg)
{
    const struct app *a = arg;
    return store_files_key(sched_store(a->sched));
}

/* Files may contain secrets, so HTTPS is preferred. */
static struct str files_origin(const struct app *a, struct buf *out)
{
    struct str given = flag_str(a->flags, FLAG_task_files_url);
    while (given.n && given.p[given.n - 1] == '/') given.n--;
    if (given.n) return given;
    ports_write_origin(a, out);
    return str_c(buf_cstr(out));
}

static int start_driver(struct app *a)
{
    const struct flags *f = a->flags;
    struct buf url = { 0 }, files_url = { 0 };
    const char *scheme = flag_text(f, FLAG_serverset_endpoint_name);
    uint16_t port = a->https_port && strcmp(scheme, "https") == 0 ? a->https_port : a->http_port;
    origin_write(&url, scheme, a->settings->hostname.p, port);
    struct driver_config c = {
        .loop = a->loop,
        .lp = a->lp,
        .framework = { .user = flag_str(f, FLAG_executor_user),
                       .name = flag_str(f, FLAG_framework_name),
                       .id = sched_framework_id(a->sched),
                       .hostname = a->settings->hostname,
                       .webui_url = str_c(buf_cstr(&url)),
                       .role = flag_str(f, FLAG_mesos_role),
                       .failover_timeout_secs = (double)flag_ms(f, FLAG_framework_failover_timeout) / 1000,
                       .checkpoint = true,
                       .announce_principal = flag_bool(f, FLAG_framework_announce_principal),
                       .revocable_resources = flag_bool(f, FLAG_receive_revocable_resources),
                       .gpu_resources = flag_bool(f, FLAG_allow_gpu_resource),
                       .partition_aware = flag_bool(f, FLAG_partition_aware) },
        .principal = a->settings->principal,
        .secret = a->settings->secret,
        .executors = a->settings->executors,
        .cluster_name = flag_str(f, FLAG_cluster_name),
        .populate_discovery_info = flag_bool(f, FLAG_populate_discovery_info),
        .cni_network = flag_str(f, FLAG_cni_network),
        .dns_domain = a->settings->sched.dns_domain,
        .files_origin = files_origin(a, &files_url),
        .files_key = files_key,
        .seed = app_random_seed(),
        .now_ms = app_now_ms,
        .stats = a->stats,
        .timing = { .probe_interval = MASTER_PROBE_MS, .answer_timeout = MASTER_TIMEOUT_MS },
        .may_call = steps_may_release,
        .on_event = steps_on_driver_event,
        .on_fatal = on_failed,
        .arg = a,
    };
    survey_set_files_origin(a->survey, c.files_origin);
    int err = driver_new(&c, &a->driver);
    buf_release(&url);
    buf_release(&files_url);
    return err;
}

static void start_usage_history(struct app *a)
{
    struct usage_history_config c = { .sampler = { a->loop, a->sched, a->settings->executors, a->agents },
                                      .survey = a->survey,
                                      .log_directory = flag_text(a->flags, FLAG_native_log_file_path),
                                      .now_ms = app_now_ms };
    a->usage_history = usage_history_start(&c);
    usage_exchange_fetch(a->usage_exchange, a->usage_history);
}

/* The log is replayed, and this process is its writer. */
static void on_leading(void *arg)
{
    struct app *a = arg;
    logline(LOG_INFO, "replayed", "tasks=%llu framework_id=%.*s",
            (unsigned long long)store_task_count(sched_store(a->sched)), STR_ARG(sched_framework_id(a->sched)));
    stat_timer_add(stats_timer(a->stats, "scheduler_storage_recover", "nanos"), (int64_t)(uv_hrtime() - a->elected_ns));
    secret_calls_report_keys(a);
    if (start_driver(a) != 0) {
        app_stop(a, 1, "the Mesos driver cannot be started");
        return;
    }
    app_enter(a, PHASE_LEADING);
    start_usage_history(a);
    struct sched_event ev = { .type = EV_LEADING };
    pipeline_step(a->pipeline, &ev);
    on_master(master_pid(a->master), a);
    master_lost(a->master); /* its name may have been resolved long ago */
    snapshots_start(a->snapshots, a->sched, a->stream);
    slastats_start(a->slastats, sched_store(a->sched));
    if (a->webhook) webhook_start(a->webhook, sched_store(a->sched));
}

/* ---------------- storage ---------------- */

/* Another process's snapshot has the state that this one knows, too, unless it has skipped entries, or a backup was
 * restored. */
static bool looks_known(const struct store *known, const struct store *state)
{
    return store_task_count(known) == store_task_count(state) && store_bytes(known) == store_bytes(state);
}

static struct store *on_snapshot(struct store *state, void *arg)
{
    struct app *a = arg;
    if (stream_has_skipped(a->stream) || !looks_known(sched_store(a->sched), state))
        events_break(a->events, stream_position(a->stream));
    a->changed_ms = app_now_ms(NULL);
    return sched_replace_store(a->sched, state);
}

static int on_op(const struct api_op *op, void *arg)
{
    struct app *a = arg;
    int err = sched_apply(a->sched, op);
    a->changed_ms = app_now_ms(NULL);
    if (!err) events_replay(a->events, op, stream_position(a->stream), a->changed_ms);
    return err;
}

static void on_replayed(void *arg)
{
    struct app *a = arg;
    standby_replayed(a->standby);
}

static int open_storage(struct app *a, struct buf *err_text)
{
    const struct flags *f = a->flags;
    bool alone = !flag_text(f, FLAG_native_log_zk_group_path) || !settings_zookeeper(f);
    struct log_config lc = {
        .loop = a->loop,
        .path = flag_text(f, FLAG_native_log_file_path),
        .quorum = (unsigned)flag_int(f, FLAG_native_log_quorum_size),
        .seed = app_random_seed(),
        .initialize = alone,
        .auto_initialize = flag_bool(f, FLAG_native_log_auto_initialize),
        .election_timeout_ms = (uint64_t)flag_ms(f, FLAG_native_log_election_timeout),
        .read_timeout_ms = (uint64_t)flag_ms(f, FLAG_native_log_read_timeout),
        .write_timeout_ms = (uint64_t)flag_ms(f, FLAG_native_log_write_timeout),
        .election_retries = (unsigned)flag_int(f, FLAG_native_log_election_retries),
        .stats = a->stats,
    };
    int err = log_open(&lc, &a->log, err_text);
    if (err) return err;
    struct stream_config sc = {
        .loop = a->loop,
        .log = a->log,
        .max_entry_bytes = (size_t)flag_bytes(f, FLAG_dlog_max_entry_size),
        .now_ms = app_now_ms,
        .stats = a->stats,
        .on_snapshot = on_snapshot,
        .on_op = on_op,
        .on_ready = on_replayed,
        .on_durable = steps_on_durable,
        .on_prepared = steps_on_prepared,
        .on_failed = on_failed,
        .arg = a,
    };
    return stream_new(&sc, &a->stream);
}

/* ---------------- snapshots, backups ---------------- */

static void on_restored(void *arg)
{
    app_stop(arg, 0, "a backup has been restored");
}

static bool accepts(const char **why, void *arg)
{
    return steps_accept(arg, false, why);
}

static int open_snapshots(struct app *a, struct buf *err_text)
{
    const struct flags *f = a->flags;
    struct snapshots_config c = { .loop = a->loop,
                                  .interval_ms = flag_ms(f, FLAG_dlog_snapshot_interval),
                                  .min_bytes = (uint64_t)flag_bytes(f, FLAG_dlog_snapshot_min_size),
                                  .backups = { .loop = a->loop,
                                               .dir = flag_text(f, FLAG_backup_dir),
                                               .interval_ms = flag_ms(f, FLAG_backup_interval),
                                               .max_saved = (uint32_t)flag_int(f, FLAG_max_saved_backups),
                                               .now_ms = app_now_ms,
                                               .stats = a->stats } };
    return snapshots_new(&c, &a->snapshots, err_text);
}

static void open_recovery(struct app *a)
{
    struct recovery_config c = { .loop = a->loop,
                                 .dir = flag_text(a->flags, FLAG_backup_dir),
                                 .hostname = a->settings->hostname,
                                 .sched = a->sched,
                                 .stream = a->stream,
                                 .snapshots = a->snapshots,
                                 .standby = a->standby,
                                 .accepts = accepts,
                                 .on_restored = on_restored,
                                 .arg = a };
    a->recovery = recovery_new(&c);
}

/* ---------------- other schedulers ---------------- */

static void on_elected(void *arg)
{
    struct app *a = arg;
    a->elected_ns = uv_hrtime();
    app_enter(a, PHASE_ELECTED);
}

static void on_active(void *arg)
{
    app_enter(arg, PHASE_ACTIVE);
}

static void on_features(unsigned level, void *arg)
{
    struct app *a = arg;
    sched_set_group_features(a->sched, level);
}

/* Nothing is written from here on: no event is stepped any more, and what is queued is dropped. */
static void on_over(int exit_status, const char *why, void *arg)
{
    app_stop(arg, exit_status, why);
}

static int open_standby(struct app *a, struct buf *err_text)
{
    struct standby_config c = { .loop = a->loop,
                                .flags = a->flags,
                                .hostname = a->settings->hostname.p,
                                .http_port = a->http_port,
                                .https_port = a->https_port,
                                .thrift_port = a->thrift ? http_server_port(a->thrift) : 0,
                                .lp = a->lp,
                                .log = a->log,
                                .stream = a->stream,
                                .stats = a->stats,
                                .seed = app_random_seed(),
                                .on_elected = on_elected,
                                .on_leading = on_leading,
                                .on_active = on_active,
                                .probe_mesos = probe_mesos,
                                .on_features = on_features,
                                .on_over = on_over,
                                .arg = a };
    int err = standby_new(&c, &a->standby, err_text);
    a->lead = standby_lead(a->standby);
    a->peers = standby_peers(a->standby);
    if (err) return err;

    const char *log_directory = flag_text(a->flags, FLAG_native_log_file_path);
    if (a->peers) a->usage_exchange = usage_exchange_new(a->loop, a->lp, a->peers, a->log, log_directory);

    err = start_master(a);
    if (err) buf_adds(err_text, "flag -mesos_master_address: the ZooKeeper servers cannot be used");
    return err;
}

/* ---------------- signals, timers ---------------- */

static void on_signal(uv_signal_t *s, int number)
{
    struct app *a = s->data;
    if (number == SIGHUP) {
        if (a->phase != PHASE_STOPPING) reload_files(a);
        return;
    }
    if (++a->signals > 1) _exit(128 + number);
    app_stop(a, 0, number == SIGINT ? "SIGINT" : "SIGTERM");
}

/* Standbys count, too, so that a new leader has a past. */
static void count_tasks(struct app *a)
{
    static const uint32_t families[TASK_FAMILIES] = {
        [FAMILY_RUNNING] = ST(RUNNING),
        [FAMILY_STARTING] = ST(ASSIGNED) | ST(STARTING),
        [FAMILY_WAITING] = ST(INIT) | ST(PENDING) | ST(THROTTLED),
        [FAMILY_STOPPING] = ST(KILLING) | ST(RESTARTING) | ST(PREEMPTING) | ST(DRAINING),
    };
    uint32_t counts[TASK_FAMILIES] = { 0 };
    for (int family = 0; family < TASK_FAMILIES; family++)
        for (int status = 0; status < TASK_STATES; status++)
            if (status_in((enum api_schedule_status)status, families[family]))
                counts[family] += store_status_count(sched_store(a->sched), (enum api_schedule_status)status);
    digest_sample(events_digest(a->events), app_now_ms(NULL), counts);
}

static void record_sampling(struct app *a, uint64_t begin_ns, bool more)
{
    a->is_sampling = more;
    a->sampling_ns += uv_hrtime() - begin_ns;
    if (more) return;
    stat_timer_add(stats_timer(a->stats, "variable_scrape", "micros"), (int64_t)a->sampling_ns / 1000);
    a->sampling_ns = 0;
}

bool app_continue_sampling(struct app *a)
{
    if (!a->is_sampling) return false;
    uint64_t begin = uv_hrtime();
    record_sampling(a, begin, stats_continue_tick(a->stats));
    return a->is_sampling;
}

static void on_tick(uv_timer_t *t)
{
    struct app *a = t->data;
    uint64_t begin = uv_hrtime();
    looplag_tick(&a->lag);
    count_tasks(a);
    procstats_tick(a->stats, app_now_ms(NULL));
    record_sampling(a, begin, stats_tick(a->stats, app_now_ms(NULL)));
    if (++a->ticks % TRIM_TICKS == 0 && pipeline_held(a->pipeline) == 0) memory_trim(a->loop, app_now_ms(NULL));
}

static void on_watchdog(uv_timer_t *t)
{
    (void)t;
    (void)sd_notify(0, "WATCHDOG=1");
}

static void open_handles(struct app *a)
{
    for (int i = 0; i < TIMER_COUNT; i++) {
        uv_timer_init(a->loop, &a->timers[i]);
        a->timers[i].data = a;
    }
    static const int numbers[APP_SIGNALS] = { SIGINT, SIGTERM, SIGHUP };
    for (int i = 0; i < APP_SIGNALS; i++) {
        uv_signal_init(a->loop, &a->signal_handles[i]);
        a->signal_handles[i].data = a;
        uv_signal_start(&a->signal_handles[i], on_signal, numbers[i]);
    }
}

/* After everything that blocks during the start, which is not the loop's lag. */
static void start_measuring(struct app *a)
{
    uv_update_time(a->loop);
    looplag_start(&a->lag, a->loop, a->stats);
    int64_t interval = flag_ms(a->flags, FLAG_stat_sampling_interval);
    stats_timer(a->stats, "variable_scrape", "micros"); /* listed before the first tick */
    app_start_timer(a, TIMER_TICK, on_tick, interval, interval);
    uint64_t usec;
    if (sd_watchdog_enabled(0, &usec) > 0)
        app_start_timer(a, TIMER_WATCHDOG, on_watchdog, (int64_t)(usec / 3000), (int64_t)(usec / 3000));
}

/* ---------------- start ---------------- */

static void open_stats(struct app *a)
{
    const struct flags *f = a->flags;
    a->stats = stats_new();
    int64_t points = flag_ms(f, FLAG_stat_retention_period) / flag_ms(f, FLAG_stat_sampling_interval);
    if (points < 1) points = 1;
    if (points > LIMIT_STATS_POINTS) points = LIMIT_STATS_POINTS;
    stats_retain(a->stats, (unsigned)points);
    for (int i = 0; i < PHASES; i++) a->phase_stats[i] = stats_intf(a->stats, "scheduler_lifecycle_%s", state_names[i]);
    stat_set(a->phase_stats[a->phase], 1);
    procstats_start(a->stats, f, app_now_ms(NULL));
}

static void open_slastats(struct app *a)
{
    uint32_t n_prod, n_others;
    const struct str *prod = flag_list(a->flags, FLAG_sla_prod_metrics, &n_prod);
    const struct str *others = flag_list(a->flags, FLAG_sla_non_prod_metrics, &n_others);
    struct slastats_config c = { .loop = a->loop,
                                 .stats = a->stats,
                                 .interval_ms = flag_ms(a->flags, FLAG_sla_stat_refresh_interval),
                                 .production = slastats_categories(prod, n_prod),
                                 .others = slastats_categories(others, n_others),
                                 .now_ms = app_now_ms };
    a->slastats = slastats_new(&c);
}

static void open_webhook(struct app *a)
{
    struct webhook_config c = { .loop = a->loop,
                                .stats = a->stats,
                                .events = a->events,
                                .settings = &a->settings->webhook,
                                .tls = a->trusted,
                                .now_ms = app_now_ms };
    if (c.settings->url.p) a->webhook = webhook_new(&c);
}

int app_start(struct app *a, uv_loop_t *loop, const struct flags *flags, struct settings *settings,
              struct buf *err_text)
{
    a->loop = loop;
    a->flags = flags;
    a->settings = settings;
    open_stats(a);
    open_slastats(a);
    settings->sched.seed = app_random_seed();
    settings->sched.new_files_key = arena_strf(&settings->arena, "%016" PRIx64 "%016" PRIx64 "%016" PRIx64,
                                               app_random_seed(), app_random_seed(), app_random_seed());
    a->sched = sched_new(&settings->sched, a->stats);
    stats_gauge(a->stats, "secrets_unreadable", secret_calls_count_unreadable, a);
    a->events = events_new(LIMIT_EVENTS, LIMIT_EVENTS_BYTES);
    open_handles(a);
    (void)tls_new(&(struct tls_config){ .verify_server = true }, &a->trusted, err_text); /* only a file can be wrong */
    open_webhook(a);
    steps_open(a);
    /* Ports first: if another scheduler runs already, its log's folder is not touched. */
    int err = ports_open_http(a, err_text);
    if (!err) err = ports_open_libprocess(a, err_text);
    if (!err) err = dns_port_open(a, err_text);
    if (!err) err = certificate_calls_open(a, err_text);
    if (!err) err = offsite_runner_open(a, err_text);
    if (!err) err = open_snapshots(a, err_text);
    if (err) return err;
    a->certificate_watch = certificate_watch_new(a);
    app_enter(a, PHASE_OPENING);
    err = open_storage(a, err_text);
    if (err) return err;
    err = open_standby(a, err_text);
    if (err) return err;
    open_census(a);
    a->earlier_framework = earlier_framework_new(a->loop, a->agents, flag_str(a->flags, FLAG_framework_name));
    open_recovery(a);
    notifications_open(a);
    app_enter(a, PHASE_STANDBY);
    a->token_watch = token_watch_start(a);
    start_measuring(a);
    a->problem_watch = problem_watch_start(a);
    (void)sd_notify(0, "READY=1");
    standby_start(a->standby);
    return 0;
}

/* ---------------- end ---------------- */

static void end_at_once(uv_timer_t *t)
{
    struct app *a = t->data;
    logline(LOG_ERROR, "stop-timeout", "after_ms=%d", STOP_TIMEOUT_MS);
    logsink_close();
    _exit(a->exit_status ? a->exit_status : 1);
}

/* libprocess carries the last messages of the driver and of the log, so it is closed after them. */
static void release_libprocess(void *arg)
{
    struct app *a = arg;
    if (--a->libprocess_users == 0 && a->lp) libprocess_close(a->lp, NULL, NULL);
}

/* Nothing can be written any more: others may lead, and the log can be closed. */
static void on_group_left(void *arg)
{
    struct app *a = arg;
    a->peers = NULL;
    a->lead = NULL;
    release_libprocess(a);
    if (a->log) log_close(a->log, NULL, NULL);
}

static void on_stream_closed(void *arg)
{
    struct app *a = arg;
    a->stream = NULL;
    if (a->standby)
        standby_close(a->standby, on_group_left, a);
    else
        on_group_left(a);
}

static void close_parts(uv_timer_t *t)
{
    struct app *a = t->data;
    uv_timer_start(t, end_at_once, STOP_TIMEOUT_MS, 0);

    /* The loop ends when all parts have closed, and the pool is idle. Until then the timeout and the signals work. */
    uv_unref((uv_handle_t *)t);
    for (int i = 0; i < APP_SIGNALS; i++) uv_unref((uv_handle_t *)&a->signal_handles[i]);
    looplag_stop(&a->lag);

    a->libprocess_users = 2;
    if (a->trial_advice) trial_advice_close(a->trial_advice);
    a->trial_advice = NULL;
    usage_history_stop(a->usage_history);
    usage_exchange_close(a->usage_exchange);
    if (a->http) http_server_close(a->http, NULL, NULL);
    if (a->thrift) http_server_close(a->thrift, NULL, NULL);
    if (a->https) http_server_close(a->https, NULL, NULL);
    if (a->streams) ports_close_site(a);
    dns_port_close(a->dns);
    census_close(a->census);
    certificate_watch_close(a->certificate_watch);
    issuer_stop(a->issuer);
    http_poster_close(a->poster);
    if (a->webhook) webhook_close(a->webhook);
    notifier_close(a->notifier);
    if (a->recovery) recovery_stop(a->recovery);
    if (a->snapshots) snapshots_close(a->snapshots);
    slastats_close(a->slastats);
    if (a->master) master_close(a->master); /* before the session that it may use */
    if (a->driver)
        driver_close(a->driver, release_libprocess, a);
    else
        release_libprocess(a);
    a->driver = NULL;
    if (a->stream)
        stream_close(a->stream, on_stream_closed, a);
    else
        on_stream_closed(a);
}

void app_stop(struct app *a, int exit_status, const char *why)
{
    if (a->phase == PHASE_STOPPING) return;
    logline(exit_status ? LOG_ERROR : LOG_INFO, "stopping", "status=%d reason=\"%s\"", exit_status, why);
    (void)sd_notify(0, "STOPPING=1");
    app_enter(a, PHASE_STOPPING);
    for (int i = 0; i < TIMER_COUNT; i++) uv_timer_stop(&a->timers[i]);
    if (a->standby) standby_stop(a->standby);
    if (a->snapshots) snapshots_stop(a->snapshots);
    a->exit_status = exit_status;
    /* Not at once: the part that calls this function may be in the middle of something. */
    uv_timer_start(&a->timers[TIMER_STOP], close_parts, 0, 0);
}

void app_free(struct app *a)
{
    for (int i = 0; i < TIMER_COUNT; i++) uv_close((uv_handle_t *)&a->timers[i], NULL);
    for (int i = 0; i < APP_SIGNALS; i++) uv_close((uv_handle_t *)&a->signal_handles[i], NULL);
    steps_close(a);
    uv_run(a->loop, UV_RUN_DEFAULT);
    if (a->pipeline) pipeline_free(a->pipeline);
    recovery_free(a->recovery);
    if (a->standby) standby_free(a->standby);
    earlier_framework_free(a->earlier_framework);
    issuer_free(a->issuer);
    proxies_release(&a->trusted_edges);
    problem_watch_free(a->problem_watch);
    usage_history_free(a->usage_history);
    calls_free(a->calls);
    site_free(a->site);
    auth_free(a->auth);
    token_watch_free(a->token_watch);
    tls_free(a->tls);
    tls_free(a->mesos_tls);
    tls_free(a->trusted);
    statuses_release(&a->statuses);
    events_free(a->events);
    if (a->sched) sched_free(a->sched);
    if (a->stats) stats_free(a->stats);
}
