#include "mesos/local/agent/process/child.h"

#include "core/base/buf.h"
#include "mesos/agent/output/paths.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OUTPUT_BYTES = 1 << 20, ERROR_BYTES = 600, STATUS_NOT_STARTED = 127, STATUS_SIGNAL = 128 };

struct child {
    uv_process_t process;
    uv_timer_t timer;
    struct guard *guard;
    bool running, timed_out;
    int status, spawn_error;
    int output_fd, error_fd; /* for reading; -1: none */
    off_t error_offset;      /* where its own text begins */
    void (*on_end)(const struct child_result *result, void *arg);
    void *arg;
};

static void read_part(int fd, off_t offset, size_t length, struct buf *out)
{
    ssize_t n = fd < 0 ? 0 : pread(fd, buf_reserve(out, length), length, offset);
    if (n > 0) buf_commit(out, (size_t)n);
}

static off_t size_of(int fd)
{
    struct stat st;
    return fd >= 0 && fstat(fd, &st) == 0 ? st.st_size : 0;
}

/* The text becomes part of a status message, so it is reduced to printable ASCII. */
static void read_error(const struct child *child, struct buf *out)
{
    off_t from = size_of(child->error_fd) - ERROR_BYTES;
    read_part(child->error_fd, from > child->error_offset ? from : child->error_offset, ERROR_BYTES, out);
    for (size_t i = 0; i < out->len; i++)
        if (out->data[i] < ' ' || out->data[i] > '~') out->data[i] = ' ';
    while (out->len && out->data[out->len - 1] == ' ') out->len--;

    if (child->spawn_error) buf_adds(out, uv_strerror(child->spawn_error));
    if (child->timed_out) buf_adds(out, out->len ? " (timed out)" : "timed out");
}

static void on_timer_closed(uv_handle_t *timer)
{
    struct child *child = timer->data;
    struct buf output = { 0 }, error = { 0 };
    off_t size = size_of(child->output_fd);
    read_part(child->output_fd, 0, size < OUTPUT_BYTES ? (size_t)size : OUTPUT_BYTES, &output);
    read_error(child, &error);
    if (child->output_fd >= 0) close(child->output_fd);
    if (child->error_fd >= 0) close(child->error_fd);

    child->on_end(&(struct child_result){ child->status, buf_cstr(&output), buf_cstr(&error) }, child->arg);
    buf_release(&output);
    buf_release(&error);
    free(child);
}

static void on_process_closed(uv_handle_t *process)
{
    struct child *child = process->data;
    uv_close((uv_handle_t *)&child->timer, on_timer_closed);
}

static void on_exit_of(uv_process_t *process, int64_t status, int term_signal)
{
    struct child *child = process->data;
    child->running = false;
    child->status = term_signal ? STATUS_SIGNAL + term_signal : (int)status;
    guard_remove(child->guard, process->pid);
    uv_timer_stop(&child->timer);
    uv_close((uv_handle_t *)process, on_process_closed);
}

static void on_timeout(uv_timer_t *timer)
{
    struct child *child = timer->data;
    child->timed_out = true;
    child_kill(child);
}

/* A file in memory, positioned at its beginning. -1 on failure. */
static int memory_file(struct str content)
{
    int fd = memfd_create("mesos-local", MFD_CLOEXEC);
    if (fd < 0 || !content.n || pwrite(fd, content.p, content.n, 0) == (ssize_t)content.n) return fd;
    close(fd);
    return -1;
}

static uv_stdio_container_t inherit(int fd)
{
    return (uv_stdio_container_t){ .flags = fd < 0 ? UV_IGNORE : UV_INHERIT_FD, .data.fd = fd };
}

struct child *child_start(const struct child_config *c)
{
    struct child *child = xmalloc(sizeof(*child));
    *child = (struct child){ .guard = c->guard, .on_end = c->on_end, .arg = c->arg };
    child->output_fd = c->stdout_fd > 0 ? -1 : memory_file((struct str){ 0 });
    child->error_fd = c->stderr_fd > 0 ? open(path_of_descriptor(c->stderr_fd).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
                                       : memory_file((struct str){ 0 });
    child->error_offset = size_of(child->error_fd);
    uv_timer_init(c->loop, &child->timer);
    child->timer.data = child->process.data = child;

    int input_fd = c->input.p ? memory_file(c->input) : -1;
    uv_stdio_container_t io[] = { inherit(input_fd), inherit(c->stdout_fd > 0 ? c->stdout_fd : child->output_fd),
                                  inherit(c->stderr_fd > 0 ? c->stderr_fd : child->error_fd) };
    if (c->input.p && input_fd < 0) { /* it must not run without its input */
        child->status = STATUS_NOT_STARTED;
        child->spawn_error = UV_EIO;
        uv_close((uv_handle_t *)&child->timer, on_timer_closed);
        return child;
    }
    uv_process_options_t o = { .exit_cb = on_exit_of,
                               .cwd = c->cwd,
                               .file = c->argv[0],
                               .args = c->argv,
                               .env = c->env,
                               .flags = UV_PROCESS_DETACHED,
                               .stdio = io,
                               .stdio_count = 3 };
    child->spawn_error = uv_spawn(c->loop, &child->process, &o);
    if (input_fd >= 0) close(input_fd);

    if (child->spawn_error) {
        child->status = STATUS_NOT_STARTED;
        uv_close((uv_handle_t *)&child->process, on_process_closed);
        return child;
    }
    child->running = true;
    guard_add(c->guard, child->process.pid);
    if (c->timeout_ms) uv_timer_start(&child->timer, on_timeout, c->timeout_ms, 0);
    return child;
}

void child_kill(struct child *child)
{
    if (child && child->running) kill(-child->process.pid, SIGKILL);
}
