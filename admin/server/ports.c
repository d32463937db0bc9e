/* The ports: HTTP and HTTPS with the RPC and the pages; -thrift_port, which also accepts Thrift without HTTP;
 * libprocess. */
#include "admin/server/app.h"

#include "admin/api/http/elsewhere.h"
#include "admin/api/rpc/exchange.h"
#include "admin/server/certificate_calls.h"
#include "admin/server/offsite_runner.h"
#include "admin/server/exposed_secrets.h"
#include "admin/server/job_warnings.h"
#include "admin/server/problem_watch.h"
#include "admin/server/notifications.h"
#include "admin/server/replica_calls.h"
#include "admin/server/secret_calls.h"
#include "admin/server/token_calls.h"
#include "admin/server/token_watch.h"
#include "admin/server/trial_advice.h"
#include "admin/server/usage/history.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/origin.h"
#include "core/base/text.h"
#include "core/json/write.h"
#include "core/placement/placement.h"
#include "net/descriptors.h"
#include "net/tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/sysinfo.h>
#include <unistd.h>

/* monit's documented probe waits two seconds for its answer. */
#define BARE_REQUEST_MS 300

/* ---------------- calls ---------------- */

/* How far this process is behind the leader. False: it leads, or does not follow the log yet. */
static bool read_lag(const struct app *a, struct api_lag *ret)
{
    *ret = (struct api_lag){ .has_positions = true, .has_changed_ms = true, .changed_ms = a->changed_ms };
    if (a->phase != PHASE_STANDBY && a->phase != PHASE_ELECTED) return false;
    ret->positions = (int64_t)stream_lag(a->stream);
    return log_votes(a->log);
}

/* Refuses a method that a flag turns off, as old releases of Aurora do. */
static bool refuse_disabled(const struct app *a, struct rpc_call *call)
{
    static const struct {
        const char *method;
        enum flag_id flag;
    } switches[] = { { "createJob", FLAG_enable_job_creation }, { "startJobUpdate", FLAG_enable_job_updates } };
    const char *method = rpc_call_request(call)->method->idl->name;
    char why[80];
    for (size_t i = 0; i < sizeof(switches) / sizeof(*switches); i++) {
        if (strcmp(method, switches[i].method) != 0 || flag_bool(a->flags, switches[i].flag)) continue;
        (void)snprintf(why, sizeof(why), "The %s feature is currently disabled on this scheduler.", method);
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR, why);
        return true;
    }
    return false;
}

/* See calls_config.run. */
static void run_call(struct rpc_call *call, void *app)
{
    struct app *a = app;
    const struct rpc_request *q = rpc_call_request(call);
    const char *why;
    if (refuse_disabled(a, call) || token_calls_respond(a, call)) return;
    if (certificate_calls_refuse(a, call)) return;
    if (a->recovery && recovery_serves(q->method)) {
        recovery_call(a->recovery, call);
        return;
    }
    if (replica_calls_serves(q->method)) {
        replica_calls_run(a, call);
        return;
    }
    if (q->method->writes && a->recovery && recovery_bars_changes(a->recovery)) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "A backup is being restored");
        return;
    }
    if (method_id(q->method) == API_METHOD_TEST_NOTIFICATIONS) {
        notifications_test(a, call);
        return;
    }
    if (method_id(q->method) == API_METHOD_GET_JOB_USAGE_HISTORY) {
        if (steps_lead(a))
            usage_history_serve(a->usage_history, call);
        else
            rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "Storage is not READY");
        return;
    }
    /* A scheduler that does not lead answers what needs no storage. The commands refuse the rest. */
    if (a->phase >= PHASE_LEADING && !steps_accept(a, q->method->urgent, &why)) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, why);
        return;
    }
    if (method_id(q->method) == API_METHOD_GET_CLUSTER_STATUS) problem_watch_refresh(a->problem_watch);

    struct api_lag lag;
    struct sched_event ev = { .type = EV_COMMAND };
    ev.command.cookie = (uint64_t)(uintptr_t)call;
    ev.command.method = q->method;
    ev.command.args = q->args;
    ev.command.user = rpc_call_user(call);
    ev.command.lenient_isset = q->form == RPC_BETA;
    ev.command.options = *rpc_call_options(call);
    struct api_job_key space;
    ev.command.options.job = method_subject(q->method, q->args, &space);
    if (rpc_call_accepts_stale(call) && read_lag(a, &lag)) ev.command.options.lag = &lag;

    struct arena scratch = { 0 };
    secret_calls_prepare(a, &ev, &scratch);
    token_calls_prepare(a, &ev, &scratch);
    pipeline_step(a->pipeline, &ev);
    arena_release(&scratch);
}

void ports_on_charge(uint64_t cookie, size_t bytes)
{
    rpc_call_charge((struct rpc_call *)(uintptr_t)cookie, bytes);
}

static void unpin(void *held)
{
    held_unpin(held);
}

void ports_on_reply(uint64_t cookie, const struct api_response *response, struct held *h, void *app)
{
    struct rpc_call *call = (struct rpc_call *)(uintptr_t)cookie;
    if (method_id(rpc_call_request(call)->method) == API_METHOD_REVOKE_TOKEN)
        token_watch_wake(((struct app *)app)->token_watch);
    certificate_calls_add_keys(app, rpc_call_request(call), response, held_arena(h));
    exposed_secrets_mark(app, response);
    response = job_warnings_add(app, rpc_call_request(call), response, held_arena(h));
    held_pin(h);
    trial_advice_respond(app, call, &(struct rpc_result){ response, held_update(h)->answer, unpin, h }, held_arena(h));
}

/* ---------------- pages ---------------- */

static void look(struct view *v, void *app)
{
    const struct app *a = app;
    *v = (struct view){ .settings = a->settings,
                        .state = app_state_name(a),
                        .has_storage = a->phase == PHASE_LEADING || a->phase == PHASE_ACTIVE,
                        .is_active = a->phase == PHASE_ACTIVE,
                        .https_port = a->https_port,
                        .sched = a->sched,
                        .log = a->log,
                        .stream = a->stream,
                        .driver = a->driver,
                        .leadership = standby_leadership(a->standby),
                        .census = a->census,
                        .lead = a->lead,
                        .peers = a->peers };
}

static bool leads(void *app)
{
    return steps_lead(app);
}

static bool when_durable(void (*then)(void *x), void *x, void *app)
{
    struct app *a = app;
    if (a->phase == PHASE_STOPPING) return false;
    pipeline_after(a->pipeline, then, x);
    return true;
}

static void quit(void *app)
{
    app_stop(app, 0, "/quitquitquit");
}

static void confirm_failure(void *app)
{
    struct app *a = app;
    struct sched_event ev = { .type = EV_CONFIRM_FAILURE };
    if (steps_run(a)) pipeline_step(a->pipeline, &ev);
}

static void report_transfer(const struct transfer_report *r, void *app)
{
    struct app *a = app;
    if (steps_run(a)) pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_TRANSFER, .transfer = r });
}

static void add_url(struct buf *out, const char *member, const char *scheme, const char *host, uint16_t port)
{
    struct buf url = { 0 };
    origin_write(&url, scheme, host, port);
    json_add_string_field(out, member, str_c(buf_cstr(&url)));
    buf_release(&url);
}

/* See streams_config.describe. */
static bool describe_leader(struct buf *out, void *app)
{
    const struct app *a = app;
    struct zk_endpoint leader = { .port = a->http_port, .https_port = a->https_port };
    enum lead_who who = a->lead ? lead_who(a->lead, &leader) : steps_run(a) ? LEAD_US : LEAD_NOBODY;
    json_add_string_field(out, "cluster", a->settings->sched.cluster_name);
    json_add_bool_field(out, "leads", who == LEAD_US);
    const char *host = a->lead ? leader.host : a->settings->hostname.p;
    if (who == LEAD_NOBODY)
        json_add_raw_field(out, "leader", "null");
    else
        add_url(out, "leader", "http", host, leader.port);
    if (who != LEAD_NOBODY && leader.https_port) add_url(out, "leaderHttps", "https", host, leader.https_port);
    json_add_name(out, STR("others"));
    elsewhere_write_json(a->lead, flag_bool(a->flags, FLAG_require_https), out);
    return who == LEAD_US;
}

static void open_streams(struct app *a)
{
    struct streams_config c = { .loop = a->loop,
                                .events = a->events,
                                .stats = a->stats,
                                .describe = describe_leader,
                                .now_ms = app_now_ms,
                                .arg = a };
    a->streams = streams_new(&c);
}

void ports_close_site(struct app *a)
{
    streams_close(a->streams);
    agents_close(a->agents);
    placement_set_agent_lacks(a->sched, NULL, NULL);
    survey_close(a->survey);
    execs_close(a->execs);
}

/* See execs_config.why_end. */
static const char *why_end_exec(struct str task_id, void *app)
{
    struct app *a = app;
    if (a->phase != PHASE_LEADING && a->phase != PHASE_ACTIVE) return "The scheduler no longer leads";
    return exec_why_end(store_task(sched_store(a->sched), task_id));
}

static bool is_connected_to_mesos(void *app)
{
    const struct app *a = app;
    return a->driver && driver_connected(a->driver);
}

static uint32_t settings_lacking(struct str agent_id, void *survey)
{
    const struct survey_results *r = survey_results(survey);
    const struct agent *agent = agent_list_find(r->list, agent_id);
    return agent ? agent_facts_lacking(&r->agents[agent - r->list->v].facts) : 0;
}

static void report_volumes(struct str lines, void *app)
{
    const struct app *a = app;
    if (a->phase == PHASE_ACTIVE)
        pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_VOLUME_USE, .volume_use = lines });
}

static void open_survey(struct app *a)
{
    struct survey_config c = { .loop = a->loop,
                               .tls = a->mesos_tls,
                               .master_login = a->settings->master_authorization,
                               .agent_login = a->settings->agent_authorization,
                               .framework = { .role = flag_str(a->flags, FLAG_mesos_role),
                                              .is_root = str_eq(flag_str(a->flags, FLAG_executor_user), STR("root")),
                                              .has_login = a->settings->principal.p != NULL },
                               .is_connected = is_connected_to_mesos,
                               .on_volumes = report_volumes,
                               .arg = a };
    a->survey = survey_new(&c);
    placement_set_agent_lacks(a->sched, settings_lacking, a->survey);
}

static void open_site(struct app *a)
{
    open_streams(a);
    open_survey(a);
    a->agents = agents_new(a->loop, a->mesos_tls);
    agents_set_logins(a->agents, a->settings->master_authorization, a->settings->agent_authorization);
    a->trial_advice = trial_advice_new(a->loop, a->mesos_tls);
    a->execs = execs_new(&(struct execs_config){ a->loop, a->agents, a->auth, why_end_exec, a });
    struct str origin = flag_str(a->flags, FLAG_enable_cors_for);
    if (!origin.p && flag_bool(a->flags, FLAG_enable_cors_support)) origin = STR("*");
    struct calls_config cc = { .loop = a->loop,
                               .stats = a->stats,
                               .auth = a->auth,
                               .server = { .cluster_name = a->settings->sched.cluster_name,
                                           .stats_url_prefix = a->settings->sched.stats_url_prefix },
                               .cors_origin = origin,
                               .run = run_call,
                               .arg = a };
    a->calls = calls_new(&cc);
    struct site_config sc = { .loop = a->loop,
                              .events = a->events,
                              .streams = a->streams,
                              .agents = a->agents,
                              .survey = a->survey,
                              .now_ms = app_now_ms,
                              .execs = a->execs,
                              .flags = a->flags,
                              .stats = a->stats,
                              .calls = a->calls,
                              .auth = a->auth,
                              .look = look,
                              .leads = leads,
                              .when_durable = when_durable,
                              .quit = quit,
                              .confirm_failure = confirm_failure,
                              .report_transfer = report_transfer,
                              .on_relay = offsite_runner_wake,
                              .arg = a };
    sc.allowed_hosts.names = flag_list(a->flags, FLAG_allowed_hosts, &sc.allowed_hosts.n);
    sc.allowed_hosts.own_name = a->settings->hostname;
    a->site = site_new(&sc);
}

/* ---------------- sockets ---------------- */

/* How calls without HTTP are handled. Their clients can't follow a redirect: if this process does not lead, they get
 * ERROR_TRANSIENT. */
static struct http_header thrift_headers[] = { { STR("Content-Type"), STR(TYPE_TBINARY) },
                                               { STR("Accept"), STR(TYPE_TBINARY) },
                                               { STR("Bypass-Leader-Redirect"), STR("true") } };
static const struct http_request thrift_call = {
    .method = STR("POST"), .path = STR("/api"), .headers = thrift_headers, .n_headers = 3
};

static int listen_one(struct app *a, enum flag_id flag, struct tls *tls, struct http_server **ret, struct buf *err_text)
{
    struct http_server_config c = {
        .tls = tls,
        .hosts = &a->hosts,
        .stats = a->stats,
        .bare_request_ms = BARE_REQUEST_MS,
        .thrift_as = flag == FLAG_thrift_port ? &thrift_call : NULL,
        .is_health_check = site_is_health_check,
        .on_request = site_on_request,
        .on_abandoned = site_on_abandoned,
        .on_drain = site_on_drain,
        .arg = a->site,
    };

    /* Listen on -ip, or on all addresses. The IPv6 address takes IPv4 connections too, but a machine may lack it. */
    const char *ip = flag_text(a->flags, FLAG_ip);
    uint16_t port = (uint16_t)flag_int(a->flags, flag);
    int err = http_server_open(a->loop, &c, ip ? ip : "::", port, ret);
    if (err && err != ERR_BUSY && !ip) err = http_server_open(a->loop, &c, "0.0.0.0", port, ret);
    if (err)
        buf_addf(err_text, "cannot listen on %s:%u (flags -ip, -%s): %s", ip ? ip : "all addresses", port,
                 flag_name(flag), err_str(err));
    return err;
}

static int open_https(struct app *a, struct buf *err_text)
{
    struct tls_config c = { .cert_file = flag_text(a->flags, FLAG_tls_cert),
                            .key_file = flag_text(a->flags, FLAG_tls_key) };
    if (!flag_text(a->flags, FLAG_https_port)) return 0;
    int err = tls_new(&c, &a->tls, err_text);
    if (!err) err = listen_one(a, FLAG_https_port, a->tls, &a->https, err_text);
    if (!err) a->https_port = http_server_port(a->https);
    return err;
}

void ports_write_origin(const struct app *a, struct buf *out)
{
    if (a->https_port)
        origin_write(out, "https", a->settings->hostname.p, a->https_port);
    else
        origin_write(out, "http", a->settings->hostname.p, a->http_port);
}

static bool is_loopback(const char *ip)
{
    return ip && (strncmp(ip, "127.", 4) == 0 || strcmp(ip, "::1") == 0);
}

/* Raises the limit of open files. If it stays low, one address still gets only half of the connections. */
static uint32_t connections_per_address(void)
{
    descriptors_raise_limit();
    uint32_t budget = descriptors_budget(DESCRIPTOR_CLIENT);
    if (budget >= LIMIT_HTTP_CONNECTIONS) return LIMIT_HOST_CONNECTIONS;
    logline(LOG_WARN, "low-file-limit",
            "connections=%u wanted=%u reason=\"the hard limit of open files is low; raise it with ulimit -n or "
            "LimitNOFILE\"",
            budget, LIMIT_HTTP_CONNECTIONS);
    return budget / 2;
}

/* These flags suggest a protection that only another flag turns on. */
static void warn_of_idle_flags(const struct app *a)
{
    bool kerberos = str_eq(flag_str(a->flags, FLAG_http_authentication_mechanism), STR("NEGOTIATE"));
    const struct {
        enum flag_id flag;
        bool acts;
        const char *needs;
    } flags[] = {
        { FLAG_tls_cert, a->tls != NULL, "https_port" },
        { FLAG_tls_key, a->tls != NULL, "https_port" },
        { FLAG_shiro_ini_path, auth_is_on(a->auth), "http_authentication_mechanism" },
        { FLAG_kerberos_server_keytab, kerberos, "http_authentication_mechanism=NEGOTIATE" },
        { FLAG_kerberos_server_principal, kerberos, "http_authentication_mechanism=NEGOTIATE" },
    };
    for (size_t i = 0; i < sizeof(flags) / sizeof(*flags); i++)
        if (!flags[i].acts && flag_text(a->flags, flags[i].flag))
            logline(LOG_WARN, "no-effect", "flag=%s reason=\"it needs -%s\"", flag_name(flags[i].flag), flags[i].needs);
}

int ports_open_http(struct app *a, struct buf *err_text)
{
    int err = auth_new(a->loop, a->flags, a->stats, &a->auth, err_text);
    if (!err) err = libprocess_tls(&a->mesos_tls, err_text);
    if (err) return err;
    a->hosts = (struct http_hosts){
        .limit = { LIMIT_HTTP_CONNECTIONS, LIMIT_HTTP_REQUEST_BYTES, LIMIT_HTTP_ANSWER_BYTES },
        .share = { connections_per_address(), LIMIT_HOST_REQUEST_BYTES, LIMIT_HOST_ANSWER_BYTES },
        .is_common = auth_is_proxy,
        .arg = a->auth,
    };
    open_site(a);
    err = listen_one(a, FLAG_http_port, NULL, &a->http, err_text);
    if (!err && flag_text(a->flags, FLAG_thrift_port))
        err = listen_one(a, FLAG_thrift_port, NULL, &a->thrift, err_text);
    if (!err) err = open_https(a, err_text);
    if (err) return err;
    const char *ip = flag_text(a->flags, FLAG_ip);
    a->http_port = http_server_port(a->http);
    (void)snprintf(a->http_address, sizeof(a->http_address), "%s:%u", ip ? ip : "0.0.0.0", a->http_port);
    warn_of_idle_flags(a);
    if (auth_is_on(a->auth) && !auth_reads_are_private(a->auth))
        logline(
            LOG_WARN, "public-reads",
            "flag=private_reads reason=\"the files, output and environment of every job can be read without a login\"");
    uint32_t n_allowed_hosts;
    (void)flag_list(a->flags, FLAG_allowed_hosts, &n_allowed_hosts);
    if (!auth_is_on(a->auth) && !n_allowed_hosts)
        logline(LOG_WARN, "any-host",
                "flag=allowed_hosts reason=\"by DNS rebinding, a web page can use this scheduler through any browser "
                "that reaches it\"");
    if (!auth_is_on(a->auth) && !is_loopback(ip))
        logline(LOG_WARN, "unprotected",
                "address=%s flag=http_authentication_mechanism reason=\"any client that reaches this address can run "
                "commands on "
                "the agents, kill jobs and stop the scheduler\"",
                a->http_address);
    return 0;
}

/* Reads a port from the environment; 0 if it is unset. */
static int env_port(const char *name, uint16_t *ret, struct buf *err_text)
{
    const char *text = getenv(name);
    *ret = 0;
    if (!text || !*text) return 0;
    char *end;
    unsigned long v = strtoul(text, &end, 10);
    if (*end || *text < '0' || *text > '9' || v > 65535)
        return flags_error(err_text, "%s: '%s' is not a port", name, text);
    *ret = (uint16_t)v;
    return 0;
}

/* ---------------- statistics for operators of libmesos ---------------- */

static void add_number(struct buf *out, const char *name, double value)
{
    json_add_name(out, str_c(name));
    java_double(out, value);
}

static void add_machine(struct buf *out)
{
    struct sysinfo m;
    double load = 1 << SI_LOAD_SHIFT;
    if (sysinfo(&m) != 0) return;
    add_number(out, "system/cpus_total", (double)sysconf(_SC_NPROCESSORS_ONLN));
    add_number(out, "system/load_15min", (double)m.loads[2] / load);
    add_number(out, "system/load_1min", (double)m.loads[0] / load);
    add_number(out, "system/load_5min", (double)m.loads[1] / load);
    add_number(out, "system/mem_free_bytes", (double)m.freeram * m.mem_unit);
    add_number(out, "system/mem_total_bytes", (double)m.totalram * m.mem_unit);
}

/* The port of libprocess also answers what libmesos has there. Aurora's guide for upgrades waits for log/recovered. */
static void on_libprocess_request(struct http_request *r, void *app)
{
    const struct app *a = app;
    struct buf out = { 0 };
    if (!str_eq(r->path, STR("/metrics/snapshot"))) {
        exchange_reply_text(r, 404, "404 Not Found.");
        return;
    }
    json_begin_object(&out);
    add_number(&out, "log/ensemble_size", a->peers ? peers_members(a->peers) : 1);
    add_number(&out, "log/recovered", a->log && log_votes(a->log));
    add_machine(&out);
    json_end_object(&out);
    exchange_reply(r, 200, TYPE_JSON, &out, a->loop);
}

int ports_open_libprocess(struct app *a, struct buf *err_text)
{
    const char *ip = getenv("LIBPROCESS_IP");
    const char *advertise = getenv("LIBPROCESS_ADVERTISE_IP");
    struct libprocess_config c = { .loop = a->loop,
                                   .ip = ip && *ip ? ip : "0.0.0.0",
                                   .advertise_ip = advertise && *advertise ? advertise : NULL,
                                   .stats = a->stats,
                                   .tls = a->mesos_tls };
    int err = env_port("LIBPROCESS_PORT", &c.port, err_text);
    if (!err) err = env_port("LIBPROCESS_ADVERTISE_PORT", &c.advertise_port, err_text);
    if (!err) err = libprocess_ip_match(&c.require_peer_address_ip_match, err_text);
    if (err) return err;
    err = libprocess_new(&c, &a->lp);
    if (err) {
        buf_addf(err_text, "cannot listen for Mesos on %s:%u (LIBPROCESS_IP, LIBPROCESS_PORT): %s", c.ip, c.port,
                 err_str(err));
        return err;
    }
    libprocess_on_http(a->lp, &(struct lp_http_handlers){ on_libprocess_request, exchange_abandoned, .arg = a });
    (void)snprintf(a->libprocess_address, sizeof(a->libprocess_address), "%s:%u", c.ip, libprocess_port(a->lp));
    if (!is_loopback(c.ip) && !tls_authenticates_clients(c.tls))
        logline(LOG_WARN, "unprotected",
                "address=%s variable=LIBPROCESS_SSL_REQUIRE_CLIENT_CERT reason=\"any host that reaches this libprocess "
                "port can write to the replicated log and act as the Mesos master\"",
                a->libprocess_address);
    return 0;
}
