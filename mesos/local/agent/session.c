#include "mesos/local/agent/session.h"

#include "core/launch/script.h"
#include "mesos/local/agent/container/container.h"
#include "mesos/local/agent/network/own_hosts.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STREAMS = 3, READ_BYTES = 64 << 10 };
/* The exit status of `docker exec` if it cannot ask Docker for that of the command. */
enum { STATUS_NO_DAEMON = 255 };

struct session {
    struct session_config c;
    uv_process_t process, reaper;
    struct words reaper_argv; /* empty: no process needs a reaper */
    char mark[24];            /* of its processes in a container; otherwise empty */
    uint64_t begun_ms;
    uv_pipe_t streams[STREAMS]; /* by the command's descriptor */
    bool is_open[STREAMS];
    uv_write_t write;
    struct buf writing;
    bool closes_input; /* after this write */
    bool is_running, has_started;
    int status;
    unsigned open_handles;
};

static void on_closed(uv_handle_t *handle)
{
    struct session *s = handle->data;
    if (--s->open_handles) return;
    if (s->has_started) s->c.on_end(s->status, s->c.arg);
    buf_release(&s->writing);
    words_release(&s->reaper_argv);
    free(s);
}

static void close_stream(struct session *s, int fd)
{
    if (s->is_open[fd]) uv_close((uv_handle_t *)&s->streams[fd], on_closed);
    s->is_open[fd] = false;
}

/* ---- output ---- */

static void allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
    static char data[READ_BYTES];
    (void)handle, (void)suggested;
    *ret = uv_buf_init(data, sizeof(data));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *data)
{
    struct session *s = stream->data;
    int fd = (int)((uv_pipe_t *)stream - s->streams);
    if (n > 0) s->c.on_output(fd == STDERR_FILENO, (struct str){ data->base, (uint32_t)n }, s->c.arg);

    /* After a hang-up, libuv takes a short read for the end. A terminal yields its rest in pieces of 4 KiB. */
    uv_os_fd_t master;
    if (n == UV_EOF && s->c.terminal.ws_row && uv_fileno((uv_handle_t *)stream, &master) == 0) {
        char rest[PIPE_BUF];
        for (ssize_t got; (got = read(master, rest, sizeof(rest))) > 0;)
            s->c.on_output(false, (struct str){ rest, (uint32_t)got }, s->c.arg);
    }
    if (n < 0) close_stream(s, fd);
}

void session_pause(struct session *s, bool paused)
{
    for (int fd = STDOUT_FILENO; fd < STREAMS; fd++) {
        if (s->is_open[fd] && paused) uv_read_stop((uv_stream_t *)&s->streams[fd]);
        if (s->is_open[fd] && !paused) uv_read_start((uv_stream_t *)&s->streams[fd], allocate, on_read);
    }
}

/* ---- input ---- */

static void on_written(uv_write_t *write, int err)
{
    struct session *s = write->handle->data;
    buf_release(&s->writing);
    if (err || s->closes_input) close_stream(s, STDIN_FILENO);
    s->c.on_written(!err, s->c.arg);
}

bool session_write(struct session *s, struct buf *data, bool eof)
{
    assert(!s->writing.len);
    if (!s->is_open[STDIN_FILENO]) return false;
    buf_reserve(data, 1);
    uv_buf_t bytes = uv_buf_init((char *)data->data, (unsigned)data->len);
    if (uv_write(&s->write, (uv_stream_t *)&s->streams[STDIN_FILENO], &bytes, 1, on_written)) return false;

    s->writing = *data;
    *data = (struct buf){ 0 };
    s->closes_input = eof && !s->c.terminal.ws_row;
    return true;
}

void session_resize(struct session *s, struct winsize size)
{
    uv_os_fd_t fd;
    if (s->is_open[STDIN_FILENO] && uv_fileno((uv_handle_t *)&s->streams[STDIN_FILENO], &fd) == 0)
        ioctl(fd, TIOCSWINSZ, &size);
}

/* ---- the process ---- */

static void on_reaped(uv_process_t *reaper, int64_t exit_status, int term_signal)
{
    (void)exit_status, (void)term_signal;
    uv_close((uv_handle_t *)reaper, on_closed);
}

static void start_reaper(struct session *s)
{
    uv_process_options_t o = { .exit_cb = on_reaped, .file = s->reaper_argv.v[0], .args = s->reaper_argv.v };
    s->reaper.data = s;
    s->open_handles++;
    if (uv_spawn(s->c.loop, &s->reaper, &o)) uv_close((uv_handle_t *)&s->reaper, on_closed);
}

/* Docker forgets a command when it restarts, and neither ends it nor closes its input. The host sees its processes. */
static void reap_from_host(struct session *s)
{
    struct arena a = { 0 };
    words_release(&s->reaper_argv);
    WORDS_ADD(&s->reaper_argv, "/bin/sh", "-c", script_of_reaper(s->mark, &a).p);
    arena_release(&a);
}

static bool may_have_lost_docker(const struct session *s, int64_t exit_status)
{
    if (!*s->mark) return false;

    /* While Docker shuts down, its client notices that before the stream of events ends. */
    if (exit_status == STATUS_NO_DAEMON) return true;
    return s->c.has_docker_failed_since(s->begun_ms, s->c.arg);
}

static void on_exit_of(uv_process_t *process, int64_t exit_status, int term_signal)
{
    struct session *s = process->data;
    s->is_running = false;
    s->status = W_EXITCODE((int)exit_status, term_signal);
    session_signal(process->pid, SIGKILL);
    guard_remove(s->c.guard, process->pid);
    close_stream(s, STDIN_FILENO);
    if (may_have_lost_docker(s, exit_status)) reap_from_host(s);
    if (s->reaper_argv.n) start_reaper(s);
    uv_close((uv_handle_t *)process, on_closed);
}

void session_kill(struct session *s)
{
    if (s->is_running) session_signal(s->process.pid, SIGKILL);
    close_stream(s, STDOUT_FILENO);
    close_stream(s, STDERR_FILENO);
}

/* Both ends of the three streams; -1 where there is none. */
struct descriptors {
    int ours[STREAMS], theirs[STREAMS];
    char terminal[PATH_MAX];
};

static bool open_pipes(struct descriptors *d)
{
    for (int fd = 0; fd < STREAMS; fd++) {
        int ends[2];
        if (pipe2(ends, O_CLOEXEC) != 0) return false;
        d->ours[fd] = ends[fd == STDIN_FILENO];
        d->theirs[fd] = ends[fd != STDIN_FILENO];
    }
    return true;
}

static bool open_terminal(struct descriptors *d, struct winsize size)
{
    int master = d->ours[STDIN_FILENO] = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (master < 0 || unlockpt(master) || ptsname_r(master, d->terminal, sizeof(d->terminal))) return false;
    d->ours[STDOUT_FILENO] = fcntl(master, F_DUPFD_CLOEXEC, 0);
    bool ok = d->ours[STDOUT_FILENO] >= 0 && ioctl(master, TIOCSWINSZ, &size) == 0;
    for (int fd = 0; ok && fd < STREAMS; fd++) {
        d->theirs[fd] = open(d->terminal, O_RDWR | O_NOCTTY | O_CLOEXEC);
        ok = d->theirs[fd] >= 0;
    }
    return ok;
}

/* Mesos's own containerizer kills all processes of a session, but an engine does not. Its Docker containerizer leaves
 * them running, so that is what happens here, too. */
static void add_command(struct session *s, struct words *argv)
{
    const struct run *run = s->c.run;
    struct arena a = { 0 };
    bool is_docker = run->info->container && run->info->container->type == MESOS__CONTAINER_INFO__TYPE__DOCKER;
    if (run->container) {
        (void)snprintf(s->mark, sizeof(s->mark), "%020llu", (unsigned long long)uv_hrtime());
        container_exec_words(run->container, true, s->c.terminal.ws_row > 0, script_mark_variable(s->mark, &a), argv);
    }
    if (run->container && !is_docker) {
        container_exec_words(run->container, false, false, NULL, &s->reaper_argv);
        WORDS_ADD(&s->reaper_argv, "/bin/sh", "-c", script_of_reaper(s->mark, &a).p);
    }
    WORDS_ADD(argv, "/bin/sh", "-c", s->c.script);
    arena_release(&a);
}

static int spawn(struct session *s, const struct descriptors *d)
{
    const struct run *run = s->c.run;
    const struct sandbox *sandbox = &run->sandbox;
    struct words argv = { 0 };

    /* The leader of a session gets its controlling terminal by opening it. */
    if (s->c.terminal.ws_row) WORDS_ADD(&argv, "/bin/sh", "-c", ": <>\"$0\"; exec \"$@\"", d->terminal);
    add_command(s, &argv);

    /* An engine's client has the user and the environment of mesos-local, never those of the job. */
    uv_stdio_container_t io[STREAMS];
    for (int fd = 0; fd < STREAMS; fd++) io[fd] = (uv_stdio_container_t){ UV_INHERIT_FD, { .fd = d->theirs[fd] } };
    uv_process_options_t o = { .exit_cb = on_exit_of,
                               .file = argv.v[0],
                               .args = argv.v,
                               .env = run->container ? NULL : run->env,
                               .cwd = run->container ? NULL : sandbox->path,
                               .flags = UV_PROCESS_DETACHED,
                               .stdio = io,
                               .stdio_count = STREAMS };
    if (!run->container && sandbox->has_user && sandbox->uid != geteuid()) {
        o.flags |= UV_PROCESS_SETUID | UV_PROCESS_SETGID;
        o.uid = sandbox->uid;
        o.gid = sandbox->gid;
        /* Programs open their terminal, or /dev/stdout, by name. */
        for (int fd = 0; fd < STREAMS; fd++) (void)!fchown(d->theirs[fd], o.uid, o.gid);
    }

    s->process.data = s;
    s->open_handles++;
    process_marks_begin(run->mark);
    int err = own_hosts_spawn(s->c.loop, &s->process, &o, run->hosts_file, &run->binds, &run->isolation);
    process_marks_end();
    if (err) uv_close((uv_handle_t *)&s->process, on_closed);
    words_release(&argv);
    return err;
}

struct session *session_start(const struct session_config *c, int *ret_err)
{
    struct session *s = xcalloc(1, sizeof(*s));
    struct descriptors d = { .ours = { -1, -1, -1 }, .theirs = { -1, -1, -1 } };
    s->c = *c;
    s->begun_ms = uv_now(c->loop);
    bool opened = c->terminal.ws_row ? open_terminal(&d, c->terminal) : open_pipes(&d);
    *ret_err = opened ? spawn(s, &d) : uv_translate_sys_error(errno);
    s->has_started = s->is_running = opened && !*ret_err;

    for (int fd = 0; fd < STREAMS; fd++) {
        if (d.theirs[fd] >= 0) close(d.theirs[fd]);
        if (d.ours[fd] >= 0 && !s->has_started) close(d.ours[fd]);
        if (d.ours[fd] < 0 || !s->has_started) continue;
        uv_pipe_init(c->loop, &s->streams[fd], 0);
        uv_pipe_open(&s->streams[fd], d.ours[fd]);
        s->streams[fd].data = s;
        s->is_open[fd] = true;
        s->open_handles++;
    }
    if (!opened) {
        free(s);
        return NULL;
    }
    if (!s->has_started) return NULL; /* on_closed() frees it */

    guard_add(c->guard, s->process.pid);
    session_pause(s, false);
    return s;
}
