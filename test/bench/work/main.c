/* Whole schedulers on virtual time (test/sim/README.md), for test/bench/group_work.py to count their instructions.
 *
 *     bench_work tasks|log DIRECTORY
 *
 * Cachegrind writes its counts only when a process exits, but a child inherits them. So a child that exits at once
 * marks a moment. Each line of output has the name of a count, its number of units, and the ids of two children. */
#include "admin/server/app.h"
#include "core/base/logline.h"
#include "test/bench/work/script.h"
#include "test/sim/lib/isolation.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/thread.h"

#include <err.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { JOBS = 10, INSTANCES = 500, TASKS = JOBS * INSTANCES, UPDATED_JOBS = 2, WAITING_JOBS = 20 };
enum { OFFER_ROUNDS = 10, APPENDS = 500 };
enum { SEED = 1, HTTP_PORT = 8081, POLL_US = 1000, SHORT_DELAY_US = 100, RUN_MAX_SECONDS = 600 };

static struct cluster cluster;
static struct app *apps[SIM_NODES_MAX];
static const char *directory;

const char *isolation_directory(void)
{
    return directory;
}

/* Valgrind has less address space than the log reserves. */
WRAP(mdb_env_set_mapsize);
int __wrap_mdb_env_set_mapsize(MDB_env *env, size_t size)
{
    const size_t most = (size_t)4 << 30;
    return __real_mdb_env_set_mapsize(env, size < most ? size : most);
}

/* A busy iteration of the loop takes a random time, which decides what shares a batch of the log. So that one more
 * random number drawn elsewhere does not change the counts, all short delays are equal. */
WRAP(thread_sleep);
void __wrap_thread_sleep(uint64_t us)
{
    __real_thread_sleep(us <= SHORT_DELAY_US ? SHORT_DELAY_US / 2 : us);
}

/* ---- the cluster ---- */

static void on_log_line(enum log_level level, const char *line, void *arg)
{
    (void)arg;
    if (level == LOG_ERROR) warnx("%s", line);
}

static void run_scheduler(struct sim_node *n)
{
    struct arena a = { 0 };
    const char *const argv[] = {
        "aurora-scheduler",
        "-cluster_name=bench",
        "-serverset_path=/aurora/scheduler",
        "-native_log_auto_initialize=true",
        "-stat_sampling_interval=1hrs", /* a sample reads the real /proc */
        arena_strf(&a, "-zk_endpoints=%s", cluster.n == 1 ? "" : ZOOKEEPER_ADDRESS).p,
        arena_strf(&a, "-mesos_master_address=%s", MESOS_ADDRESS).p,
        arena_strf(&a, "-ip=%s", n->ip).p,
        arena_strf(&a, "-hostname=%s", n->ip).p,
        arena_strf(&a, "-http_port=%d", HTTP_PORT).p,
        arena_strf(&a, "-native_log_zk_group_path=%s", LOG_GROUP_PATH).p,
        arena_strf(&a, "-native_log_file_path=%s", n->directory).p,
        arena_strf(&a, "-native_log_quorum_size=%u", n->quorum_flag).p,
    };
    setenv("LIBPROCESS_IP", n->ip, true);
    setenv("LIBPROCESS_PORT", arena_strf(&a, "%u", n->port).p, true);
    setenv("SSL_CERT_FILE", "/dev/null", true);

    struct buf why = { 0 };
    struct flags flags = { 0 };
    struct settings settings = { 0 };
    (void)flags_parse(&flags, sizeof(argv) / sizeof(argv[0]), argv, settings_read_file, NULL, &why);
    if (why.len || settings_from_flags(&settings, &flags, &why)) errx(1, "%s", buf_cstr(&why));

    uv_loop_t loop;
    struct app app = { 0 };
    uv_loop_init(&loop);
    if (app_start(&app, &loop, &flags, &settings, &why)) errx(1, "%s", buf_cstr(&why));
    apps[n->id] = &app;
    uv_run(&loop, UV_RUN_DEFAULT);
    errx(1, "scheduler %u has exited", n->id);
}

static void pass_time(uint64_t us, const char *awaited)
{
    if (!cluster_run(&cluster, us)) errx(1, "%s", cluster.check.text);
    if (cluster.w.now_us > RUN_MAX_SECONDS * SECOND_US) errx(1, "timeout while waiting for %s", awaited);
}

static struct sim_node *await_leader(void)
{
    for (;;) {
        for (unsigned i = 0; i < cluster.n; i++)
            if (apps[i] && strcmp(app_state_name(apps[i]), "ACTIVE") == 0) return &cluster.nodes[i];
        pass_time(POLL_US, "a leader");
    }
}

static void start_cluster(unsigned schedulers)
{
    static struct fault_counts unused;
    cluster_init(&cluster, SEED, schedulers, run_scheduler, &unused);
    logline_set_sink(on_log_line, NULL);
    logline_set_level(LOG_INFO);

    /* Each delay is the least that its model has. If they varied, any change would reorder all later events. */
    cluster.faults =
        (struct faults){ .delay_max_us = 50, .disk_max_us = 50, .work_max_us = 20, .restart_max_us = 1000 };
    script_start(&cluster);
    for (unsigned i = 0; i < schedulers; i++) node_start(&cluster.nodes[i]);
    await_leader();
    pass_time(5 * SECOND_US, "offers");
}

static void keep_data(struct socket *s)
{
    (void)s;
}

static void call(const char *method, const char *json)
{
    struct socket *s = socket_attach(await_leader(), HTTP_PORT, keep_data, NULL);
    struct buf request = { 0 };
    buf_addf(&request, "POST /api/v1/%s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n", method,
             s->node->ip);
    buf_addf(&request, "Content-Length: %zu\r\n\r\n%s", strlen(json), json);
    socket_write(s, request.data, request.len);
    buf_release(&request);

    while (!s->received.len) pass_time(POLL_US, method);
    if (!strstr(buf_cstr(&s->received), "\"responseCode\":\"OK\"")) errx(1, "%s: %s", method, buf_cstr(&s->received));
    socket_close(s);
}

static void apply_job(unsigned number, unsigned version, unsigned instances, unsigned cpus)
{
    char json[512];
    snprintf(json, sizeof(json),
             "{\"job\":\"www/prod/job%u\",\"service\":true,\"command\":\"./server --version %u\",\"instances\":%u,"
             "\"cpus\":%u,\"ram\":\"%d MB\",\"disk\":\"%d MB\",\"env\":{\"MODE\":\"production\"},"
             "\"update\":{\"batch\":50,\"watch\":\"1s\"}}",
             number, version, instances, cpus, SLOT_MB, SLOT_MB);
    call("applyJob", json);
}

/* ---- the kinds of work: each returns its number of units ---- */

static unsigned deploy(unsigned jobs, unsigned version)
{
    unsigned goal = script_counts().running + jobs * INSTANCES;
    for (unsigned i = 0; i < jobs; i++) apply_job(i, version, INSTANCES, SLOT_CPUS);
    while (script_counts().running < goal) pass_time(POLL_US, "tasks");
    pass_time(2 * SECOND_US, "the last watch");
    if (script_counts().launched != goal) errx(1, "%u launches for %u tasks", script_counts().launched, goal);
    return jobs * INSTANCES;
}

static unsigned launch_tasks(void)
{
    return deploy(JOBS, 1);
}

static unsigned update_instances(void)
{
    return deploy(UPDATED_JOBS, 2);
}

static unsigned take_offers(void)
{
    struct script_counts before = script_counts();
    for (unsigned i = 0; i < OFFER_ROUNDS; i++) {
        script_rescind_offers();
        pass_time(SECOND_US, "offers");
    }
    if (script_counts().running != before.running) errx(1, "an offer has fit a task");
    return script_counts().offers - before.offers;
}

static unsigned write_snapshot(void)
{
    call("snapshot", "{}");
    return TASKS;
}

static unsigned load_snapshot(void)
{
    if (script_counts().registrations != 1) errx(1, "the scheduler has lost its connection to the master");
    apps[0] = NULL;
    node_crash(&cluster.nodes[0]);
    await_leader();
    if (store_status_count(sched_store(apps[0]->sched), API_SCHEDULE_STATUS_RUNNING) != TASKS)
        errx(1, "tasks are missing after the start");
    return TASKS;
}

static unsigned append_entries(void)
{
    char json[256];
    for (unsigned i = 1; i <= APPENDS; i++) {
        snprintf(json, sizeof(json),
                 "{\"ownerRole\":\"www\",\"quota\":{\"resources\":[{\"numCpus\":%u},{\"ramMb\":1},{\"diskMb\":1}]}}",
                 i);
        call("setQuota", json);
    }
    return APPENDS;
}

static pid_t mark(void)
{
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) _exit(0);
    if (child < 0 || waitpid(child, NULL, 0) != child) err(1, "fork");
    return child;
}

static void count(const char *name, unsigned (*work)(void))
{
    pid_t before = mark();
    unsigned units = work();
    pid_t after = mark();
    printf("%s %u %d %d\n", name, units, (int)before, (int)after);
}

int main(int argc, char **argv)
{
    if (argc != 3) errx(2, "usage: bench_work tasks|log DIRECTORY");
    directory = argv[2];

    if (strcmp(argv[1], "log") == 0) {
        start_cluster(3);
        count("append", append_entries);
        return 0;
    }

    start_cluster(1);
    count("launch", launch_tasks);
    count("update", update_instances);

    /* These would fit an empty agent, and none is empty. */
    for (unsigned i = 0; i < WAITING_JOBS; i++) apply_job(JOBS + i, 1, 1, SCRIPT_SLOTS * SLOT_CPUS);
    count("offer", take_offers);
    write_snapshot();
    count("load", load_snapshot);

    /* A start empties the journal. Otherwise the snapshot might fill it, and pay for moving earlier records to LMDB. */
    pass_time(5 * SECOND_US, "offers");
    count("write", write_snapshot);
    return 0;
}
