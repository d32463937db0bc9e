#include "admin/client/task/exec_input.h"

#include "admin/client/task/agent_proxy.h"
#include "core/base/limits.h"
#include "core/base/uuid.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

struct winsize exec_window_size(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        struct winsize size;
        if (ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_row && size.ws_col) return size;
    }
    return (struct winsize){ .ws_row = 24, .ws_col = 80 };
}

/* ---- the child ---- */

/* Returns only if the scheduler has taken it. A request without a response is not sent again: it may have arrived. */
static void send_input(struct cluster *c, const char *session, const char *parameters, struct str data)
{
    struct buf path = { 0 };
    buf_addf(&path, "/api/v1/exec/input?session=%s%s", session, parameters);
    for (long status = 0; status != 200;) {
        struct http_exchange x = {
            .cluster = c, .path = buf_cstr(&path), .body = data, .content_type = "application/octet-stream"
        };
        http_run(&x);
        status = x.status;
        if (status == 404) _exit(0); /* the output tells how the command has ended */
        if (status != 200 && status != 409)
            _exit((int)proxy_fail(status, str_c(buf_cstr(&x.answer)), buf_cstr(&x.error)));
        http_release(&x);
    }
    buf_release(&path);
}

static volatile sig_atomic_t was_resized;

static void on_resize(int signal)
{
    (void)signal;
    was_resized = 1;
}

/* Reads what is there without waiting again. A pipe yields at most 64 KiB at a time. */
static size_t read_available(char *data, size_t max, bool *ret_ended)
{
    size_t n = 0;
    struct pollfd input = { STDIN_FILENO, POLLIN, 0 };
    do {
        ssize_t got = read(STDIN_FILENO, data + n, max - n);
        if (got < 0 && errno != EINTR && errno != EAGAIN && errno != EIO)
            _exit((int)fail(STATUS_CRASH, "Standard input cannot be read: %s", strerror(errno)));
        *ret_ended = got == 0 || (got < 0 && errno == EIO);
        if (got <= 0) break;
        n += (size_t)got;
    } while (n < max && poll(&input, 1, 0) > 0);
    return n;
}

/* SIGWINCH is blocked except in ppoll(), so that no change is missed. */
static _Noreturn void forward_input(struct cluster *c, int parent, bool reads_stdin, bool has_terminal)
{
    static char data[LIMIT_EXEC_INPUT_BYTES];
    char session[UUID_SIZE] = "";
    if (read(parent, session, sizeof(session) - 1) <= 0) _exit(0);
    if (!reads_stdin) send_input(c, session, "&eof=1", STR(""));

    sigset_t none;
    sigemptyset(&none);
    struct pollfd input = { reads_stdin ? STDIN_FILENO : -1, POLLIN, 0 };
    for (was_resized = has_terminal; input.fd >= 0 || has_terminal;) {
        if (was_resized && has_terminal) {
            struct winsize size = exec_window_size();
            char parameters[sizeof("&rows=65535&columns=65535")];
            (void)snprintf(parameters, sizeof(parameters), "&rows=%u&columns=%u", size.ws_row, size.ws_col);
            send_input(c, session, parameters, STR(""));
        }
        was_resized = 0;
        if (ppoll(&input, 1, NULL, &none) <= 0) continue;

        bool ended = true;
        size_t n = input.revents & POLLNVAL ? 0 : read_available(data, sizeof(data), &ended);
        send_input(c, session, ended ? "&eof=1" : "", (struct str){ data, (uint32_t)n });
        if (ended) input.fd = -1;
    }
    _exit(0);
}

/* ---- the parent ---- */

enum status exec_sender_start(struct exec_sender *s, struct cluster *c, bool reads_stdin, bool has_terminal)
{
    int ends[2];
    (void)fflush(stdout);
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid < 0) return fail(STATUS_CRASH, "Cannot start a process: %s", strerror(errno));
    if (pid > 0) {
        close(ends[0]);
        *s = (struct exec_sender){ pid, ends[1] };
        return STATUS_OK;
    }

    /* If the parent has exited before this call, the pipe is closed. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(ends[1]);
    http_forget_connections();
    sigset_t resize;
    sigemptyset(&resize);
    sigaddset(&resize, SIGWINCH);
    sigprocmask(SIG_BLOCK, &resize, NULL);
    (void)signal(SIGWINCH, on_resize);
    (void)signal(SIGINT, SIG_IGN);
    forward_input(c, ends[0], reads_stdin, has_terminal);
}

void exec_sender_begin(const struct exec_sender *s, struct str session)
{
    (void)!write(s->pipe, session.p, session.n);
}

bool exec_sender_failed(struct exec_sender *s)
{
    int status = 0;
    if (s->pid && waitpid(s->pid, &status, WNOHANG) == s->pid) s->pid = 0;
    return status != 0;
}

void exec_sender_stop(struct exec_sender *s)
{
    close(s->pipe);
    if (!s->pid) return;
    kill(s->pid, SIGKILL);
    waitpid(s->pid, NULL, 0);
}
