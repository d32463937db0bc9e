#include "mesos/local/wire.h"

#include "mesos/local/agent/disk/volume_store.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "mesos/local/advice.h"
#include "mesos/local/agent_api.h"
#include "mesos/local/endpoints.h"
#include "mesos/local/machine.h"
#include "mesos/local/private.h"
#include "mesos/agent/output/arrivals.h"
#include "mesos/agent/output/paths.h"
#include "mesos/proto.h"
#include "net/tls.h"

#include "mesos/scheduler.pb-c.h"

#include <cjson/cJSON.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* DEATH_MS gives the answer to the request for the fail-over the time to leave. */
enum { DEATH_MS = 20, RETRY_MS = 50 };

int64_t wire_now(const struct wire *w)
{
    return w->clock_base_ms + (int64_t)uv_now(w->loop);
}

static int64_t now_of(void *arg)
{
    return wire_now(arg);
}

/* ---------------- messages out ---------------- */

static void send_message(const struct upid *to, const ProtobufCMessage *msg, void *arg)
{
    struct wire *w = arg;
    if (!w->process) return;
    buf_reset(&w->scratch);
    proto_pack(msg, &w->scratch);
    faults_pass(w->faults, false, to, str_c(proto_name(msg)), (struct str){ 0 }, w->scratch.data, w->scratch.len,
                wire_now(w));
}

static void link_peer(const struct upid *peer, void *arg)
{
    struct wire *w = arg;
    if (w->process) lp_link(w->process, peer);
}

/* ---------------- messages in ---------------- */

static void deliver(bool incoming, const struct upid *peer, struct str name, const void *body, size_t n, void *arg)
{
    struct wire *w = arg;
    if (!incoming) {
        if (w->process) lp_send(w->process, peer, name.p, body, n);
    } else if (!w->process) {
        return;
    } else if (str_eq(name, STR("mesos.internal.AuthenticateMessage"))) {
        authn_start(w->authn, w->lp, w->process, peer, body, n);
    } else {
        master_receive(w->m, peer, name, body, n, wire_now(w));
    }
}

/* The type of a call, like "ACKNOWLEDGE". Decodes the call only if there are rules that may need it. */
static struct str call_type(struct wire *w, struct str name, const void *body, size_t n)
{
    const struct fault *rules;
    if (!faults_list(w->faults, &rules) || !str_eq(name, STR("mesos.scheduler.Call"))) return (struct str){ 0 };
    Mesos__Scheduler__Call *c = mesos__scheduler__call__unpack(NULL, n, body);
    if (!c) return (struct str){ 0 };
    struct str type = proto_enum_name(&mesos__scheduler__call__type__descriptor, (int)c->type);
    mesos__scheduler__call__free_unpacked(c, NULL);
    return type;
}

static void record_call(struct wire *w, struct str name, const void *body, size_t n)
{
    buf_reset(&w->scratch);
    text_base64(&w->scratch, (struct str){ body, (uint32_t)n }, true);
    fprintf(w->calls, "%.*s %s\n", STR_ARG(name), buf_cstr(&w->scratch));
    fflush(w->calls);
}

static void on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    struct wire *w = arg;
    (void)p;
    if (w->calls) record_call(w, name, body, n);
    faults_pass(w->faults, true, from, name, call_type(w, name, body, n), body, n, wire_now(w));
}

static void on_exited(struct lp_process *p, const struct upid *peer, void *arg)
{
    struct wire *w = arg;
    (void)p;
    master_exited(w->m, peer, wire_now(w));
}

static void on_authentication(const struct upid *scheduler, const char *principal, void *arg)
{
    struct wire *w = arg;
    master_authenticated(w->m, scheduler, principal);
}

/* ---------------- tasks ---------------- */

static void *run_task(struct task *t, const Mesos__TaskInfo *info, void *arg)
{
    struct wire *w = arg;
    return runner_run(w->runner, t, info);
}

static void release_task(const struct task *t, void *arg)
{
    struct wire *w = arg;
    /* At the end the master drops all tasks, but the next mesos-local still has to report them. */
    if (!w->closing) runner_release(w->runner, t);
}

/* ---------------- time ---------------- */

static void on_timer(uv_timer_t *timer)
{
    (void)timer; /* it only wakes the loop up; on_prepare() does the work */
}

/* Runs the timers that are due each time before the loop waits, and sets the loop's timer for the next one. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct wire *w = prepare->data;
    int64_t now = wire_now(w);
    alarms_run(&w->timers, now, 1000);
    master_run(w->m, now);
    int64_t a = timers_next(&w->timers), b = master_next(w->m);
    int64_t next = a < b ? a : b;
    if (next != INT64_MAX) uv_timer_start(&w->timer, on_timer, next > now ? (uint64_t)(next - now) : 0, 0);
}

/* ---------------- start ---------------- */

static void on_http(struct http_request *r, void *arg)
{
    struct wire *w = arg;
    if (str_eq(r->method, STR("POST")) && str_eq(r->path, STR("/api/v1")))
        agent_api_serve(w->api, r);
    else if (w->advisor && str_eq(r->method, STR("POST")) && str_eq(r->path, STR("/advice")))
        advisor_serve(w->advisor, r);
    else
        endpoints_serve(r, w);
}

static void on_http_abandoned(struct http_request *r, void *wire)
{
    const struct wire *w = wire;
    agent_api_abandoned(w->api, r);
    endpoints_abandoned(r, wire);
    if (w->advisor) advisor_abandoned(w->advisor, r);
}

static void on_http_drain(struct http_request *r, void *wire)
{
    agent_api_drained(((struct wire *)wire)->api, r);
}

static int open_port(struct wire *w, struct buf *err_text)
{
    struct libprocess_config c = { .loop = w->loop,
                                   .ip = w->options.ip,
                                   .port = w->port ? w->port : w->options.port,
                                   .max_out_bytes = LIMIT_LOCAL_OUT_BYTES,
                                   .tls = w->tls };
    struct lp_handlers h = { .on_message = on_message, .on_exited = on_exited, .arg = w };
    int err = libprocess_new(&c, &w->lp);
    if (err) {
        buf_addf(err_text, "cannot listen on %s:%u: %s", c.ip, c.port, err_str(err));
        return err;
    }
    w->port = libprocess_port(w->lp);
    err = lp_spawn(w->lp, "master", &h, &w->process);
    assert(err == 0);
    libprocess_on_http(w->lp, &(struct lp_http_handlers){ on_http, on_http_abandoned, on_http_drain, w });
    master_set_self(w->m, lp_self(w->process));
    return 0;
}

static int open_work_dir(struct wire *w, struct buf *err_text)
{
    char own[64];
    const char *path = w->options.work_dir;
    if (!path) {
        snprintf(own, sizeof(own), "/tmp/mesos-local.%d.%llx", (int)getpid(), (unsigned long long)w->clock_base_ms);
        path = own;
    }
    /* The default folder must be new. The user's may exist, and realpath() reports any other error. */
    bool made = mkdir(path, 0755) == 0;
    char *real = made || w->options.work_dir ? realpath(path, NULL) : NULL;
    int n = real ? snprintf(w->work_dir, sizeof(w->work_dir), "%s", real) : -1;
    free(real);
    if (n > 0 && (size_t)n < sizeof(w->work_dir)) return 0;
    buf_addf(err_text, "cannot use the work directory %s", path);
    return ERR_IO;
}

/* Tasks in their grace period outlast their scheduler, which would start them again here on the same volumes. The
 * descriptor, and with it the lock, lasts as long as the process. */
static int lock_work_dir(const struct wire *w, struct buf *err_text)
{
    int fd = open(path_format("%s/lock", w->work_dir).text, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        buf_addf(err_text, "cannot write into the work directory %s", w->work_dir);
        return ERR_IO;
    }

    /* Some file systems have no locks, which is no reason to stay down. */
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return 0;
    close(fd);
    buf_addf(err_text, "another mesos-local still uses %s; stop it, or wait until its tasks have stopped", w->work_dir);
    return ERR_IO;
}

static void checkpoint_volumes(uint32_t agent, const Mesos__Offer__Operation__Reserve *list, void *arg)
{
    volume_store_save(((struct wire *)arg)->volumes, agent, list);
}

static const Mesos__Offer__Operation__Reserve *recover_volumes(uint32_t agent, struct arena *a, struct buf *err_text,
                                                               void *arg)
{
    return volume_store_recover(((struct wire *)arg)->volumes, agent, a, err_text);
}

/* An offer tells the scheduler that a volume exists, so it waits for the checkpoint. While mesos-local stops, it would
 * only start tasks that are then killed. */
static bool withholds_offers(void *arg)
{
    const struct wire *w = arg;
    return !volume_store_is_synced(w->volumes) || runner_is_stopping(w->runner);
}

static struct master_config master_settings(struct wire *w)
{
    const struct options *o = &w->options;
    struct master_config c = { .hostname = o->hostname ? o->hostname : o->ip,
                               .seed = o->seed,
                               .allocation_interval_ms = o->allocation_interval_ms,
                               .agent_reregister_ms = o->agent_reregister_ms,
                               .authenticate = o->authenticate,
                               .simulator = &w->simulation.simulator,
                               .shared_ports = o->shared_ports,
                               .http_command_executor = o->http_command_executor,
                               .io = { .send = send_message, .link = link_peer, .arg = w } };
    if (!o->simulate) {
        c.io.run = run_task;
        c.io.kill = runner_kill;
        c.io.check = runner_check;
        c.io.forget = runner_forget;
        c.io.release = release_task;
        c.io.checkpoint = checkpoint_volumes;
        c.io.recover = recover_volumes;
        c.io.withholds_offers = withholds_offers;
    }
    return c;
}

static void make_parts(struct wire *w)
{
    const struct options *o = &w->options;
    struct master_config mc = master_settings(w);
    struct authn_config ac = { .timers = &w->timers,
                               .timeout_ms = o->authentication_timeout_ms,
                               .seed = o->seed,
                               .hostname = mc.hostname,
                               .now_ms = now_of,
                               .on_change = on_authentication,
                               .arg = w };
    struct faults_config fc = { .timers = &w->timers, .deliver = deliver, .arg = w };
    w->volumes = volume_store_new(w->loop, w->work_dir);
    simulation_init(&w->simulation);
    w->simulation.script = o->script;
    w->m = master_new(&mc, wire_now(w));
    w->authn = authn_new(&ac);
    w->faults = faults_new(&fc);
}

static int add_agents(struct wire *w, struct buf *err_text)
{
    const struct options *o = &w->options;
    struct machine machine;
    if (o->server && !machine_measure(w->work_dir, &machine)) {
        buf_addf(err_text, "cannot measure the file system of %s: %s", w->work_dir, strerror(errno));
        return ERR_IO;
    }

    struct buf resources = { 0 };
    if (o->server)
        machine_write_resources(&machine, o->agents, o->agent_resources, &resources);
    else
        buf_adds(&resources, o->agent_resources);
    struct agent_spec spec = { str_c(buf_cstr(&resources)), str_c(o->attributes), str_c(o->agent_hostname) };
    int err = master_add_agents(w->m, &spec, o->agents, wire_now(w), err_text);
    buf_release(&resources);
    return err;
}

static void start_handles(struct wire *w)
{
    uv_timer_init(w->loop, &w->timer);
    uv_timer_init(w->loop, &w->restart);
    uv_prepare_init(w->loop, &w->prepare);
    w->timer.data = w->restart.data = w->prepare.data = w;
    w->api = agent_api_new(w->loop, w->runner, w->guard);
    w->open_handles = w->runner ? 5 : 4;
    if (w->runner && w->options.private_file) {
        w->advisor = advisor_new(w->runner, w->m);
        w->open_handles++;
    }
    uv_prepare_start(&w->prepare, on_prepare);
}

static void free_parts(struct wire *w)
{
    authn_free(w->authn);
    faults_free(w->faults);
    simulation_release(&w->simulation);
    volume_store_free(w->volumes);
    tls_free(w->tls);
    /* Remove the default folder if it is empty. */
    if (!w->options.work_dir && w->work_dir[0]) rmdir(w->work_dir);
    timers_release(&w->timers);
    buf_release(&w->scratch);
    cJSON_Delete(w->responses);
    if (w->calls) fclose(w->calls);
}

static int open_calls(struct wire *w, struct buf *err_text)
{
    if (!w->options.calls) return 0;
    w->calls = fopen(w->options.calls, "ae");
    if (w->calls) return 0;
    buf_addf(err_text, "cannot write %s", w->options.calls);
    return ERR_IO;
}

int wire_start(struct wire *w, uv_loop_t *loop, const struct options *o, struct str credentials, struct guard *guard,
               struct buf *err_text)
{
    *w = (struct wire){ .loop = loop, .options = *o, .guard = guard };
    w->clock_base_ms = wall_clock_ms() - (int64_t)uv_now(loop);
    make_parts(w);
    int err = credentials.p ? authn_load(w->authn, credentials, err_text) : 0;
    if (!err) err = open_work_dir(w, err_text);
    if (!err && (o->stop_gracefully || o->server) && o->work_dir) err = lock_work_dir(w, err_text);
    if (!err) err = add_agents(w, err_text);
    if (!err) err = open_calls(w, err_text);
    struct runner_config rcfg = { .loop = loop,
                                  .work_dir = w->work_dir,
                                  .switch_user = o->switch_user && geteuid() == 0,
                                  .is_private = o->private_file != NULL,
                                  .is_server = o->server,
                                  .cgroup_root = o->cgroup_root,
                                  .max_processes = o->max_processes,
                                  .reserved_accounts = o->reserved_accounts,
                                  .public_ports = o->public_ports,
                                  .fetch_ca = o->fetch_ca,
                                  .cgroup_parent = o->cgroup_parent,
                                  .seed = o->seed,
                                  .enforce_memory = o->enforce_memory || (o->server && !o->cgroup_root),
                                  .enforce_disk = o->enforce_disk,
                                  .trim_output = o->trim_output,
                                  .gc_delay_ms = o->gc_delay_ms,
                                  .image_gc_delay_ms = o->image_gc_delay_ms,
                                  .gc_headroom = o->gc_headroom,
                                  .volumes = w->volumes,
                                  .engine = o->container_engine,
                                  .cni_network = o->cni_network,
                                  .ip = o->ip,
                                  .dns_port = o->dns_port,
                                  .job_addresses = o->job_addresses,
                                  .guard = guard,
                                  .master = w->m,
                                  .clock_base_ms = w->clock_base_ms };
    if (!err && !o->simulate) err = runner_new(&rcfg, &w->runner);
    if (!err && o->private_file) err = private_tls_new(o->private_file, o->keep_key, o->ip, &w->tls, err_text);
    if (!err && !o->private_file) err = libprocess_tls(&w->tls, err_text);
    if (!err) err = open_port(w, err_text);
    if (err) {
        master_free(w->m);
        if (w->runner) runner_close(w->runner, NULL, NULL);
        free_parts(w);
        return err;
    }
    if (w->runner) runner_start(w->runner);
    start_handles(w);
    return 0;
}

/* ---------------- fail-over ---------------- */

static void on_restart(uv_timer_t *timer)
{
    struct wire *w = timer->data;
    struct buf err_text = { 0 };
    if (w->closing) return;
    if (open_port(w, &err_text)) {
        /* Another program has taken the port. Schedulers know only this one, so try again. */
        logline(LOG_WARN, "restart", "error=%s", buf_cstr(&err_text));
        uv_timer_start(&w->restart, on_restart, RETRY_MS, 0);
    }
    buf_release(&err_text);
}

static void on_died(void *arg)
{
    struct wire *w = arg;
    if (!w->closing) uv_timer_start(&w->restart, on_restart, (uint64_t)w->down_ms, 0);
}

static void drop_connections(struct wire *w, void (*cb)(void *arg))
{
    struct libprocess *lp = w->lp;
    w->lp = NULL;
    w->process = NULL;
    authn_reset(w->authn);
    faults_forget(w->faults);
    libprocess_close(lp, cb, w);
}

static void on_death(uv_timer_t *timer)
{
    struct wire *w = timer->data;
    if (w->lp && !w->closing) drop_connections(w, on_died);
}

int wire_failover(struct wire *w, int64_t down_ms, int64_t agents_after_ms, int64_t agents_spread_ms)
{
    if (!w->lp || uv_is_active((uv_handle_t *)&w->restart)) return ERR_BUSY;
    w->down_ms = down_ms;
    uv_timer_start(&w->restart, on_death, DEATH_MS, 0);
    /* The new master knows nobody yet, so it sends nothing in the meantime. */
    int64_t after = agents_after_ms < 0 ? -1 : DEATH_MS + down_ms + agents_after_ms;
    master_failover(w->m, after, agents_spread_ms, wire_now(w));
    return 0;
}

/* ---------------- the end ---------------- */

static void on_part_closed(void *arg)
{
    struct wire *w = arg;
    if (--w->open_handles == 0) free_parts(w);
}

static void on_handle_closed(uv_handle_t *h)
{
    on_part_closed(h->data);
}

static void on_runner_closed(void *arg)
{
    struct wire *w = arg;
    w->runner = NULL;
    on_part_closed(w);
}

void wire_close(struct wire *w)
{
    assert(!w->closing);
    w->closing = true;
    uv_close((uv_handle_t *)&w->timer, on_handle_closed);
    uv_close((uv_handle_t *)&w->restart, on_handle_closed);
    uv_close((uv_handle_t *)&w->prepare, on_handle_closed);
    if (w->lp) {
        w->open_handles++;
        drop_connections(w, on_part_closed);
    }
    agent_api_close(w->api, on_part_closed, w);
    if (w->advisor) advisor_close(w->advisor, on_part_closed, w);
    w->advisor = NULL;
    /* This also ends the commands of its tasks. */
    master_free(w->m);
    w->m = NULL;
    if (w->runner) runner_close(w->runner, on_runner_closed, w);
}
