#include "mesos/agent/output/program.h"

#include "mesos/agent/output/file_system.h"
#include "mesos/agent/output/links.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/reserve.h"
#include "mesos/agent/output/trim.h"
#include "mesos/agent/output/trimmer.h"
#include "mesos/agent/output/volume_meter.h"

#include "core/base/logline.h"
#include "core/base/quantity.h"
#include "core/launch/output_status.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define MAX_SIZE_BYTES 1e18

enum { EXIT_USAGE = 2 };

static const char usage[] =
    "aurora-output: keeps the output of Aurora's tasks on a Mesos agent within their disk.\n\n"
    "  --work_dir=DIR            the agent's --work_dir; required\n"
    "  --links_dir=DIR           where to keep hard links to the output, for a shipper; on the same file system\n"
    "  --terminated_output=SIZE  for the output of all terminated tasks, like 20GB (a tenth of the file system)\n"
    "  --notice_file=FILE        while it exists, report its first line to the scheduler; may be given twice\n"
    "  --docker=PROGRAM          the agent's --docker, which removes a container that has filled the disk\n"
    "  --docker_socket=PATH      the agent's --docker_socket (/var/run/docker.sock)\n"
    "  --no-trim                 remove no output\n"
    "  --help                    show this help\n";

struct program {
    struct output_settings settings;
    char work_dir[PATH_MAX], links_dir[PATH_MAX];
    const char *notice_files[2];    /* the first that has a notice counts */
    const char *file_system_notice; /* or NULL */
    struct volume_meter volumes;
    struct reserve_guard reserve;
    const char *reserve_notice; /* or NULL */
    bool wants_help;
    enum output_state state;
    int status_fd;
};

/* Prints the problem, and returns false. */
static bool reject(const char *rule, const char *value)
{
    (void)fprintf(stderr, "aurora-output: %s (got %s)\n", rule, log_value(str_c(value)).text);
    return false;
}

/* Prints the failure in errno, and returns false. */
static bool fail(const char *action, const char *path)
{
    const char *why = strerror(errno);
    (void)fprintf(stderr, "aurora-output: cannot %s %s: %s\n", action, log_value(str_c(path)).text, why);
    return false;
}

/* ---------------- the command line ---------------- */

static bool parse_size(const char *text, int64_t *ret)
{
    double bytes;
    if (!quantity_size(str_c(text), QUANTITY_BYTES, QUANTITY_UNIT_REQUIRED, &bytes) || bytes < 1 ||
        bytes > MAX_SIZE_BYTES)
        return reject("--terminated_output must be a size above 0, like 20GB", text);
    *ret = (int64_t)bytes;
    return true;
}

static bool parse_options(struct program *p, int argc, char **argv)
{
    static const struct option options[] = {
        { "work_dir", required_argument, NULL, 'w' },
        { "links_dir", required_argument, NULL, 'l' },
        { "terminated_output", required_argument, NULL, 't' },
        { "notice_file", required_argument, NULL, 'f' },
        { "docker", required_argument, NULL, 'd' },
        { "docker_socket", required_argument, NULL, 's' },
        { "no-trim", no_argument, NULL, 'n' },
        { "help", no_argument, NULL, 'h' },
        { 0 },
    };
    struct output_settings *s = &p->settings;
    for (int option = 0; option != -1; option = getopt_long(argc, argv, "", options, NULL)) {
        if (option == '?') return false; /* getopt_long() has printed why */
        if (option == 't' && !parse_size(optarg, &s->terminated_bytes)) return false;
        if (option == 'w') s->work_dir = optarg;
        if (option == 'l') s->links_dir = optarg;
        if (option == 'f') p->notice_files[p->notice_files[0] != NULL] = optarg;
        if (option == 'd') s->docker = optarg;
        if (option == 's') s->docker_socket = optarg;
        if (option == 'n') p->state = OUTPUT_TURNED_OFF;
        if (option == 'h') p->wants_help = true;
    }

    if (p->wants_help) return true;
    if (optind < argc) return reject("every argument must be an option; see --help", argv[optind]);
    if (s->work_dir[0] != '/') return reject("--work_dir must be an absolute path", s->work_dir);
    if (s->links_dir && s->links_dir[0] != '/') return reject("--links_dir must be an absolute path", s->links_dir);
    return true;
}

/* ---------------- the start ---------------- */

/* Creates the directory if it is missing, and replaces *path with its real path. */
static bool prepare_directory(const char **path, mode_t mode, char real[PATH_MAX])
{
    bool is_new = access(*path, F_OK) != 0;
    if (!path_make_parents(*path) || (mkdir(*path, mode) != 0 && errno != EEXIST)) return fail("create", *path);
    if ((is_new && chmod(*path, mode) != 0) || !realpath(*path, real)) return fail("use", *path);
    *path = real;
    return true;
}

/* Two trimmers could overwrite each other's marks, so the second one waits. */
static bool lock_status(struct program *p, struct arena *a)
{
    const char *path = arena_textf(a, "%s/" OUTPUT_STATUS_FILE, p->work_dir);
    p->status_fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (p->status_fd < 0) return fail("open", path);

    /* Any reader could lock the status file itself. The descriptor stays open. */
    path = arena_textf(a, "%s/aurora-output.lock", p->work_dir);
    int lock = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (lock < 0) return fail("open", path);
    if (flock(lock, LOCK_EX | LOCK_NB) == 0) return true;

    logline(LOG_WARN, "waiting-for-other-trimmer", "lock=%s", log_value(str_c(path)).text);
    return flock(lock, LOCK_EX) == 0 || fail("lock", path);
}

/* Neither failure stops the program: the other half of its work goes on. */
static void probe(struct program *p, struct arena *a)
{
    /* A full disk is when trimming is needed most. */
    int err = trim_probe(p->work_dir, p->status_fd);
    if (err && err != ENOSPC && p->state == OUTPUT_BOUNDED) {
        logline(LOG_ERROR, "output-unbounded", "needs=\"Linux 5.6, and a file system that punches holes\" error=%s",
                log_value(str_c(strerror(err))).text);
        p->state = OUTPUT_UNABLE;
    }
    if (!p->settings.links_dir) return;

    const char *link = arena_textf(a, "%s/.probe", p->links_dir);
    if (!output_link_make(link, p->status_fd) && errno != EEXIST)
        logline(LOG_ERROR, "output-not-linked", "needs=\"--links_dir on the file system of --work_dir\" error=%s",
                log_value(str_c(strerror(errno))).text);
    unlink(link);
}

static bool prepare(struct program *p, struct arena *a)
{
    struct output_settings *s = &p->settings;
    if (!prepare_directory(&s->work_dir, 0755, p->work_dir)) return false;
    if (s->links_dir && !prepare_directory(&s->links_dir, 0700, p->links_dir)) return false;
    if (!lock_status(p, a)) return false;

    probe(p, a);
    p->volumes.work_dir = s->work_dir;
    p->reserve.settings = s;
    s->trims = p->state == OUTPUT_BOUNDED;

    /* Each stream takes a descriptor. */
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    return true;
}

/* ---------------- the loop ---------------- */

/* As `df` counts: what only root may use is not available. */
static uint8_t percent_used(uint64_t total, uint64_t unused, uint64_t available)
{
    if (total <= unused) return 0;
    uint64_t used = total - unused;
    return (uint8_t)(100 * used / (used + available));
}

static struct str read_notice(const char *path, char text[OUTPUT_NOTICE_BYTES])
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return STR("");

    ssize_t n = read(fd, text, OUTPUT_NOTICE_BYTES);
    close(fd);
    if (n < 0) return STR("");
    return (struct str){ text, (uint32_t)n };
}

static void write_status(const struct program *p, enum output_state state)
{
    struct output_status status = { .state = state };
    char notice[OUTPUT_NOTICE_BYTES];
    status.notice = str_c(p->reserve_notice);
    for (int i = 0; i < 2 && p->notice_files[i] && !status.notice.n; i++)
        status.notice = read_notice(p->notice_files[i], notice);
    if (!status.notice.n && p->file_system_notice) status.notice = str_c(p->file_system_notice);

    struct statvfs fs;
    if (fstatvfs(p->status_fd, &fs) == 0) {
        status.blocks_percent = percent_used(fs.f_blocks, fs.f_bfree, fs.f_bavail);
        status.inodes_percent = percent_used(fs.f_files, fs.f_ffree, fs.f_favail);
    }

    struct buf line = { 0 };
    output_status_write(&line, &status, time(NULL));
    if (p->volumes.lines.len) buf_add(&line, p->volumes.lines.data, p->volumes.lines.len);
    if (pwrite(p->status_fd, line.data, line.len, 0) < 0 || ftruncate(p->status_fd, (off_t)line.len) != 0)
        (void)fail("write", OUTPUT_STATUS_FILE);
    buf_release(&line);
}

static void run_until_signal(struct program *p)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    struct trimmer *trimmer = trimmer_new(&p->settings);
    const struct timespec tick = { .tv_nsec = TRIMMER_TICK_MS * 1000000L };
    time_t status_secs = 0;
    do {
        struct timespec now;
        clock_gettime(CLOCK_MONOTONIC, &now);
        int64_t now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
        bool is_able = trimmer_tick(trimmer, now_ms);
        bool has_stopped_task = reserve_guard_tick(&p->reserve, now_ms);
        if (volume_meter_tick(&p->volumes, now_ms) || has_stopped_task || now.tv_sec >= status_secs) {
            p->reserve_notice = reserve_guard_notice(&p->reserve, now_ms);
            p->file_system_notice = file_system_prepare(p->work_dir);
            write_status(p, is_able ? p->state : OUTPUT_UNABLE);
            status_secs = now.tv_sec + OUTPUT_STATUS_INTERVAL_SECS;
        }
    } while (sigtimedwait(&signals, NULL, &tick) < 0);
}

static void print_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)arg;
    (void)fprintf(stderr, "%s\n", line);
}

int output_program(int argc, char **argv)
{
    struct program p = { .settings = { .work_dir = "", .docker_socket = "/var/run/docker.sock" },
                         .state = OUTPUT_BOUNDED };
    if (!parse_options(&p, argc, argv)) return EXIT_USAGE;
    if (p.wants_help) return fputs(usage, stdout) < 0;

    logline_set_sink(print_line, NULL);
    struct arena a = { 0 };
    bool is_ready = prepare(&p, &a);
    arena_release(&a);
    if (!is_ready) return EXIT_FAILURE;

    run_until_signal(&p);
    write_status(&p, OUTPUT_STOPPED);

    /* Chores may still run. Each can be interrupted anywhere. */
    _exit(EXIT_SUCCESS);
}
