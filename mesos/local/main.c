/* mesos-local: the runtime of one server. It runs the scheduler's tasks on this machine, and speaks to it as a Mesos
 * master with its agents would. The trial, tests and benchmarks use it too. README.md describes its parts. */
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/wire.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "mesos/local/agent/network/gateway.h"
#include "mesos/local/agent/network/own_hosts.h"
#include "mesos/local/agent/disk/transfer.h"
#include "mesos/local/agent/disk/upkeep.h"
#include "mesos/local/agent/process/cgroups.h"
#include "mesos/agent/output/program.h"
#include "mesos/agent/transfer/program.h"

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct program {
    uv_loop_t loop;
    struct wire wire;
    struct guard guard;
    uv_signal_t signals[3];
    uv_timer_t delivery; /* of the last status updates */
    unsigned n_delivery_polls;
    bool stops_all, ending;
};

enum { DELIVERY_POLL_MS = 20, DELIVERY_POLLS = 100, CREDENTIALS_BYTES = 1 << 20 };

static void log_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)arg;
    fprintf(stderr, "%s\n", line);
}

static void end(void *arg)
{
    struct program *p = arg;
    assert(!p->ending);
    p->ending = true;
    for (int i = 0; i < 3; i++) uv_close((uv_handle_t *)&p->signals[i], NULL);
    uv_close((uv_handle_t *)&p->delivery, NULL);
    wire_close(&p->wire);
}

static void on_delivery_poll(uv_timer_t *timer)
{
    struct program *p = timer->data;
    struct master_totals totals;
    master_totals(p->wire.m, &totals);
    if (!totals.tasks || ++p->n_delivery_polls == DELIVERY_POLLS) end(p);
}

/* The scheduler of a server may run on, and must not go on showing the tasks as running. */
static void on_tasks_stopped(void *arg)
{
    struct program *p = arg;
    if (p->wire.options.server)
        uv_timer_start(&p->delivery, on_delivery_poll, 0, DELIVERY_POLL_MS);
    else
        end(p);
}

/* What the next mesos-local needs is stored at all times, so a restart ends as a crash does. */
static void leave_containers(void *arg)
{
    struct program *p = arg;
    guard_stop(&p->guard);
    _exit(0);
}

static void on_signal(uv_signal_t *s, int signo)
{
    struct program *p = s->data;
    struct runner *runner = p->wire.runner;
    if (p->ending) return;

    /* systemd sends SIGHUP for a restart. A stop that has begun goes on. */
    if (signo == SIGHUP && p->wire.options.server && runner) {
        logline(LOG_INFO, "restarting", "signal=%d", signo);
        if (!p->stops_all) runner_stop_tasks(runner, STOP_FOR_RESTART, leave_containers, p);
        return;
    }
    if (p->wire.options.stop_gracefully && runner && !p->stops_all) {
        logline(LOG_INFO, "stopping-tasks", "signal=%d", signo);
        p->stops_all = true;
        runner_stop_tasks(runner, STOP_ALL, on_tasks_stopped, p);
        return;
    }
    logline(LOG_INFO, "ending", "signal=%d", signo);
    end(p);
}

static void watch_signals(struct program *p)
{
    static const int numbers[] = { SIGTERM, SIGINT, SIGHUP };
    uv_timer_init(&p->loop, &p->delivery);
    p->delivery.data = p;
    for (int i = 0; i < 3; i++) {
        uv_signal_init(&p->loop, &p->signals[i]);
        p->signals[i].data = p;
        uv_signal_start(&p->signals[i], on_signal, numbers[i]);
    }
}

/* Scripts wait for this line. */
static void say_ready(const struct wire *w)
{
    printf("listening ip=%s port=%u\n", w->options.ip, w->port);
    fflush(stdout);
}

static int complain(const char *text)
{
    fprintf(stderr, "mesos-local: %s\n", text);
    return 1;
}

static int serve(struct program *p, const struct options *o)
{
    struct buf err_text = { 0 }, credentials = { 0 };
    struct str text = { 0 };
    int err = 0;
    if (o->credentials) {
        int fd = open(o->credentials, O_RDONLY | O_CLOEXEC);
        err = files_read(fd, 0, CREDENTIALS_BYTES, &credentials, &(uint64_t){ 0 });
        if (err) buf_addf(&err_text, "cannot read %s", o->credentials);
        text = buf_str(&credentials);
    }
    if (!err && guard_start(&p->guard)) {
        buf_adds(&err_text, "cannot start the guard of tasks");
        err = ERR_IO;
    }
    uv_loop_init(&p->loop);
    if (!err) err = wire_start(&p->wire, &p->loop, o, text, &p->guard, &err_text);
    if (!err) {
        watch_signals(p);
        say_ready(&p->wire);
    }
    uv_run(&p->loop, UV_RUN_DEFAULT);
    guard_stop(&p->guard);
    int left = uv_loop_close(&p->loop);
    assert(left == 0);
    if (err) complain(buf_cstr(&err_text));
    buf_release(&err_text);
    buf_release(&credentials);
    return err ? 1 : 0;
}

static int usage(void)
{
    struct buf text = { 0 };
    options_usage(&text);
    fputs(buf_cstr(&text), stdout);
    buf_release(&text);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], GATEWAY_MODE) == 0) return gateway_main();
    if (argc > 1 && strcmp(argv[1], OWN_HOSTS_MODE) == 0) return own_hosts_main(argc, argv);
    if (argc > 1 && strcmp(argv[1], OUTPUT_MODE) == 0) return output_program(argc - 1, argv + 1);
    if (argc > 1 && strcmp(argv[1], TRANSFER_MODE) == 0) return transfer_program(argc - 1, argv + 1);

    static struct program p;
    struct options o;
    struct buf err_text = { 0 };
    if (options_parse(argc, argv, &o, &err_text)) {
        complain(buf_cstr(&err_text));
        buf_release(&err_text);
        return 1;
    }
    if (o.help) return usage();
    if (!o.seed) {
        struct timespec ts;
        clock_gettime(CLOCK_REALTIME, &ts);
        o.seed = (uint64_t)ts.tv_sec * 1000000007u + (uint64_t)ts.tv_nsec + (uint64_t)getpid();
    }
    logline_set_sink(log_line, NULL);
    if (o.verbose) logline_set_level(LOG_DEBUG);

    /* Without cgroups, services still run: their memory is polled, and `job plan` warns. */
    char *cgroup_root = o.server ? cgroups_take_over(o.cgroup_parent, &err_text) : NULL;
    if (err_text.len) logline(LOG_ERROR, "no-cgroups", "why=%s", log_value(str_c(buf_cstr(&err_text))).text);
    buf_release(&err_text);
    o.cgroup_root = cgroup_root;
    int status = serve(&p, &o);
    free(cgroup_root);
    return status;
}
