#include "admin/server/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#define SECOND_NS UINT64_C(1000000000)

enum { POLL_MS = 100, EXIT_POLL_MS = 2, GRACE_SECS = 1, MESSAGE_BYTES = 16384, CHILD_FDS = 4, NOT_STARTED = 127 };

/* ---------------- the environment ---------------- */

static bool starts_with_any(const char *text, const char *const *prefixes)
{
    while (*prefixes && !str_has_prefix(str_c(text), *prefixes)) prefixes++;
    return *prefixes != NULL;
}

static void add_variable(char **all, const char *variable)
{
    size_t name_bytes = strcspn(variable, "=") + 1;
    while (*all && strncmp(*all, variable, name_bytes) != 0) all++;
    if (!*all) *all = (char *)variable;
}

char **child_environment(const char *const *own, const char *const *prefixes, struct arena *a)
{
    static const char *const network[] = {
        "SSL_CERT_", "HTTPS_PROXY=", "https_proxy=", "NO_PROXY=", "no_proxy=", NULL
    };
    size_t n = 1;
    for (const char *const *v = own; *v; v++) n++;
    for (char **v = environ; *v; v++) n++;

    char **all = ARENA_ARRAY(a, char *, n);
    for (const char *const *v = own; *v; v++) add_variable(all, *v);
    for (char **v = environ; *v; v++)
        if (starts_with_any(*v, network) || starts_with_any(*v, prefixes)) add_variable(all, *v);
    return all;
}

/* ---------------- the start ---------------- */

struct launch {
    const char *const *argv;
    char *const *environment;
    int fds[CHILD_FDS]; /* by their numbers in the child */
    pid_t parent;
    int error;
};

/* Runs in the child, which shares the scheduler's memory, so it makes only system calls. Returns after a failure. */
static __attribute__((no_sanitize_address)) void become_program(const struct launch *l)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != l->parent || setsid() < 0) return;
    for (int fd = 0; fd < CHILD_FDS; fd++)
        if (dup2(l->fds[fd], fd) < 0) return;
    closefrom(CHILD_FDS);

    sigset_t none;
    sigemptyset(&none);
    for (int signo = 1; signo < SIGSYS; signo++) (void)signal(signo, SIG_DFL);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    execvpe(l->argv[0], (char *const *)l->argv, l->environment);
}

static int run_child(void *launch)
{
    struct launch *l = launch;
    become_program(l);
    l->error = errno;
    return NOT_STARTED;
}

/* fork() copies the page tables, which would stall the loop, and posix_spawn() cannot set PR_SET_PDEATHSIG. */
static pid_t spawn(struct launch *l)
{
    enum { STACK_BYTES = 256 << 10 };
    char *stack = xmalloc(STACK_BYTES);
    sigset_t all, before;
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t pid = clone(run_child, stack + STACK_BYTES, CLONE_VM | CLONE_VFORK | SIGCHLD, l);
    if (pid < 0) l->error = errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    free(stack);
    return pid;
}

/* Makes the child the kernel's first choice when memory runs out. It has inherited the protection of the scheduler, but
 * its work is only tried again. The child cannot do this itself, since the value belongs to the memory that it shares
 * until its exec. */
static void expose_to_oom_killer(pid_t pid)
{
    char path[sizeof("/proc/2147483647/oom_score_adj")];
    (void)snprintf(path, sizeof(path), "/proc/%d/oom_score_adj", (int)pid);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return;
    (void)dprintf(fd, "1000");
    close(fd);
}

static void close_if_open(int *fd)
{
    if (*fd >= 0) close(*fd);
    *fd = -1;
}

static void reap(struct child *c)
{
    while (c->pid > 0 && waitpid(c->pid, &c->status, 0) < 0 && errno == EINTR) continue;
    close_if_open(&c->data_fd);
    close_if_open(&c->message_fd);
}

int child_start(struct child *c, const char *const *argv, char *const *environment)
{
    int messages[2] = { -1, -1 }, data[2] = { -1, -1 };
    struct launch l = { .argv = argv, .environment = environment, .parent = getpid() };
    if (pipe2(messages, O_CLOEXEC) != 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, data) != 0)
        l.error = errno;
    c->message_fd = messages[0];
    c->data_fd = data[0];
    c->deadline_ns = c->limit_secs ? uv_hrtime() + (uint64_t)c->limit_secs * SECOND_NS : UINT64_MAX;

    /* The child also holds our end of its input, so only shutdown() can end that. */
    l.fds[STDIN_FILENO] = data[1];
    l.fds[STDOUT_FILENO] = c->data == CHILD_WRITES_DATA ? data[1] : messages[1];
    l.fds[STDERR_FILENO] = messages[1];
    l.fds[CHILD_FDS - 1] = data[0];
    if (!l.error && c->data != CHILD_READS_DATA) child_end_input(c);
    c->pid = l.error ? -1 : spawn(&l);
    if (!l.error) expose_to_oom_killer(c->pid);

    close_if_open(&messages[1]);
    close_if_open(&data[1]);
    if (l.error) reap(c);
    return l.error;
}

/* ---------------- while it runs ---------------- */

/* Waits for a message or for these events of the data. Returns whether there was a message. */
static bool await_events(struct child *c, short events, int ms)
{
    struct pollfd fds[] = { { .fd = c->message_fd, .events = POLLIN },
                            { .fd = events ? c->data_fd : -1, .events = events } };
    if (poll(fds, 2, ms) <= 0 || !fds[0].revents) return false;

    ssize_t n = read(c->message_fd, buf_reserve(&c->messages, MESSAGE_BYTES), MESSAGE_BYTES);
    if (n == 0) close_if_open(&c->message_fd);
    if (n > 0) buf_commit(&c->messages, (size_t)n);
    if (c->messages.len > MESSAGE_BYTES) buf_consume(&c->messages, c->messages.len - MESSAGE_BYTES);
    return n > 0;
}

/* It stays a zombie, so its id cannot be reused before its group is killed. */
static bool has_exited(const struct child *c)
{
    siginfo_t info = { 0 };
    return waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

static bool is_wanted(const struct child *c)
{
    return !*c->is_cancelled && uv_hrtime() < c->deadline_ns;
}

bool child_goes_on(struct child *c)
{
    (void)await_events(c, 0, 0);
    return is_wanted(c) && !has_exited(c);
}

bool child_write(struct child *c, const void *bytes, size_t n)
{
    for (size_t at = 0; at < n;) {
        (void)await_events(c, POLLOUT, POLL_MS);
        ssize_t sent = send(c->data_fd, (const char *)bytes + at, n - at, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent > 0)
            at += (size_t)sent;
        else if (errno != EAGAIN || !child_goes_on(c))
            return false;
    }
    return true;
}

void child_end_input(struct child *c)
{
    (void)shutdown(c->data_fd, SHUT_WR);
}

bool child_read(struct child *c, struct buf *out, size_t n)
{
    while (is_wanted(c)) {
        (void)await_events(c, POLLIN, POLL_MS);
        ssize_t got = recv(c->data_fd, buf_reserve(out, n), n, MSG_DONTWAIT);
        if (got > 0) buf_commit(out, (size_t)got);
        if (got >= 0) return got > 0;
        if (errno != EAGAIN) break;
    }

    /* Some data may be unread, so this is no success even if it has exited. */
    child_stop(c);
    c->was_stopped = true;
    return false;
}

/* ---------------- the end ---------------- */

static void await_exit_briefly(struct child *c)
{
    (void)await_events(c, 0, c->message_fd < 0 ? EXIT_POLL_MS : POLL_MS);
}

/* SIGINT comes first, so that restic removes its lock. */
void child_stop(struct child *c)
{
    if (!c->was_stopped && !has_exited(c)) {
        c->was_stopped = true;
        (void)kill(c->pid, SIGINT);
        uint64_t end_ns = uv_hrtime() + GRACE_SECS * SECOND_NS;
        while (!has_exited(c) && uv_hrtime() < end_ns) await_exit_briefly(c);
    }
    (void)kill(-c->pid, SIGKILL);
}

bool child_finish(struct child *c)
{
    while (child_goes_on(c)) await_exit_briefly(c);
    child_stop(c);
    while (await_events(c, 0, 0) && is_wanted(c)) continue;
    reap(c);
    return !c->was_stopped && c->status == 0;
}
