#include "mesos/transfer/dump.h"

#include "mesos/transfer/writer.h"
#include "net/archive_sum.h"

#include "core/launch/dump_script.h"

#include "scripts.gen.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { READ_END, WRITE_END, PIECE_BYTES = 64 << 10, MESSAGE_BYTES = 400, SUCCESS_BYTES = sizeof(DUMP_SUCCESS) - 1 };

/* The script in the task, with our ends of its standard streams. */
struct session {
    pid_t pid;
    int input, output, errors;
};

/* ---------------- the bytes ---------------- */

/* Returns false at the end of the input. */
static bool read_more(int fd, struct buf *b)
{
    uint8_t piece[PIECE_BYTES];
    ssize_t n = TEMP_FAILURE_RETRY(read(fd, piece, sizeof(piece)));
    if (n > 0) buf_add(b, piece, (size_t)n);
    return n > 0;
}

static void keep_last(struct buf *b, size_t n)
{
    if (b->len <= n) return;
    memmove(b->data, b->data + b->len - n, n);
    b->len = n;
}

static bool is_success(const struct buf *last)
{
    return last->len == SUCCESS_BYTES && memcmp(last->data, DUMP_SUCCESS, SUCCESS_BYTES) == 0;
}

static bool frame_output(const struct session *s, int fd, struct buf *pending, struct copy_result *r)
{
    struct dump_sum sum = { 0 };
    size_t written = 0;
    buf_adds(pending, DUMP_HEAD);
    while (read_more(s->output, pending)) {
        if (pending->len <= SUCCESS_BYTES) continue;
        size_t n = pending->len - SUCCESS_BYTES;
        dump_sum_add(&sum, pending->data, n);
        if (!write_all(fd, pending->data, n)) return false;
        written += n;
        keep_last(pending, SUCCESS_BYTES);
    }
    if (!is_success(pending)) return false;
    if (written == DUMP_HEAD_BYTES) return copy_fail(r, "the command that saves the dump has written nothing");

    char tail[DUMP_TAIL_BYTES + 1];
    dump_sum_make_tail(&sum, tail);
    return write_all(fd, (const uint8_t *)tail, DUMP_TAIL_BYTES);
}

static bool feed_input(const struct session *s, int fd, struct buf *pending, struct copy_result *r)
{
    struct archive_sum sum = { 0 };
    size_t head = 0;
    for (size_t known = 0; read_more(fd, pending); known = pending->len) {
        if (!sum.bytes) head = dump_head_bytes(pending->data[0]);
        archive_sum_add(&sum, pending->data + known, pending->len - known);
        if (pending->len <= head + DUMP_LONGEST_TAIL_BYTES) continue;
        if (!write_all(s->input, pending->data + head, pending->len - head - DUMP_LONGEST_TAIL_BYTES)) return false;
        head = 0;
        keep_last(pending, DUMP_LONGEST_TAIL_BYTES);
    }
    const char *damage = archive_verdict_problem(archive_sum_verdict(&sum));
    if (damage) return copy_fail(r, "%s", damage);

    size_t frame = head + dump_sum_tail_bytes(&sum.dump);
    if (pending->len > frame && !write_all(s->input, pending->data + head, pending->len - frame)) return false;
    close(s->input);
    buf_reset(pending);
    while (read_more(s->output, pending)) keep_last(pending, SUCCESS_BYTES);
    return is_success(pending);
}

/* ---------------- the processes ---------------- */

static bool start_session(struct session *ret)
{
    int input[2], output[2], errors[2];
    if (pipe2(input, O_CLOEXEC) != 0 || pipe2(output, O_CLOEXEC) != 0 || pipe2(errors, O_CLOEXEC) != 0) return false;
    *ret = (struct session){ fork(), input[WRITE_END], output[READ_END], errors[READ_END] };
    if (ret->pid == 0) {
        (void)signal(SIGPIPE, SIG_DFL);
        if (dup2(input[READ_END], STDIN_FILENO) >= 0 && dup2(output[WRITE_END], STDOUT_FILENO) >= 0 &&
            dup2(errors[WRITE_END], STDERR_FILENO) >= 0)
            execlp("bash", "bash", "-c", SCRIPT_ENTER_TASK SCRIPT_ENTER_FOR_DUMP, (char *)NULL);
        perror("bash");
        _exit(EXIT_FAILURE);
    }
    close(input[READ_END]);
    close(output[WRITE_END]);
    close(errors[WRITE_END]);
    return ret->pid > 0;
}

/* Collects the last of the script's errors until they end. Returns false if the volume's disk fills first. */
static bool watch_session(const struct session *s, const char *volume, struct buf *b)
{
    enum { WATCH_MS = 100 };
    while (!volume || disk_has_room(volume, 0)) {
        if (poll(&(struct pollfd){ .fd = s->errors, .events = POLLIN }, 1, WATCH_MS) == 0) continue;
        if (!read_more(s->errors, b)) return true;
        keep_last(b, MESSAGE_BYTES);
    }
    return false;
}

static const char *as_ascii_line(struct buf *b)
{
    while (b->len && b->data[b->len - 1] <= ' ') b->len--;
    for (size_t i = 0; i < b->len; i++) {
        if (b->data[i] < ' ') b->data[i] = ' ';
        if (b->data[i] > '~') b->data[i] = '?';
    }
    return buf_cstr(b);
}

/* The exit status as a shell shows it. */
static int await_exit(pid_t pid)
{
    int status = 0;
    if (waitpid(pid, &status, 0) != pid) return EXIT_FAILURE;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* A further process moves the dump, so that the script never waits for a reader of its errors. */
static bool run_session(int fd, bool (*move)(const struct session *, int, struct buf *, struct copy_result *),
                        const char *verb, const char *volume, struct copy_result *r)
{
    struct session s;
    struct buf b = { 0 };
    pid_t mover = start_session(&s) ? fork() : -1;
    if (mover < 0) return copy_fail(r, "cannot start a process: %s", strerror(errno));
    if (mover == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(!move(&s, fd, &b, r));
    }
    close(s.input);
    close(s.output);

    /* The mover dies with this process, and the leader then kills the loader. */
    if (!watch_session(&s, volume, &b)) {
        buf_release(&b);
        return copy_fail(r, "%s", DUMP_NO_SPACE);
    }

    const char *messages = as_ascii_line(&b), *warning = strstr(messages, DUMP_WARNING);
    if (warning) (void)snprintf(r->remark, sizeof(r->remark), "%s", warning + strlen(DUMP_WARNING));

    int status = await_exit(s.pid);
    bool is_moved = await_exit(mover) == 0;
    if (status)
        copy_fail(r, "the command that %s the dump has exited with status %d%s%s", verb, status, *messages ? ": " : "",
                  messages);
    else if (!is_moved)
        copy_fail(r, "the connection to the command that %s the dump was lost", verb);
    buf_release(&b);
    return !status && is_moved;
}

bool dump_save(int fd, struct copy_result *r)
{
    return run_session(fd, frame_output, "saves", NULL, r);
}

bool dump_load(int fd, const char *volume, struct copy_result *r)
{
    return run_session(fd, feed_input, "loads", volume, r);
}
