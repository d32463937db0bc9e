#include "admin/client/job/secret_value.h"

#include "admin/client/lib/input_file.h"
#include "core/base/limits.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

enum {
    MAX_INPUT_BYTES = 4 * LIMIT_TASK_SECRET_BYTES, /* UTF-16 is longer than the value that it stands for */
    CHUNK_BYTES = 4096,
    TERMINAL_LINE_BYTES = 4095, /* Linux drops the rest of a longer line */
    PASTE_MS = 100,             /* the next line of pasted text arrives within this time */
};

/* Returns what read() does. */
static ssize_t read_chunk(int fd, struct buf *out)
{
    ssize_t n = read(fd, buf_reserve(out, CHUNK_BYTES), CHUNK_BYTES);
    if (n > 0) buf_commit(out, (size_t)n);
    return n;
}

/* ---------------- at a terminal ---------------- */

static const int ending_signals[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };
enum { ENDING_SIGNALS = sizeof(ending_signals) / sizeof(*ending_signals) };

static struct termios usual_mode;

static void restore_echo_and_end(int number)
{
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &usual_mode);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

/* Discards the rest of a paste, which the shell would run and keep in its history. Returns whether it had any text. */
static bool discard_further_lines(struct termios mode)
{
    mode.c_lflag &= ~(tcflag_t)ICANON; /* the last line may have no ending */
    mode.c_cc[VMIN] = 1;
    mode.c_cc[VTIME] = 0;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &mode);

    bool has_text = false;
    struct buf rest = { 0 };
    struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
    while (poll(&input, 1, PASTE_MS) > 0 && read_chunk(STDIN_FILENO, &rest) > 0) {
        has_text |= strspn(buf_cstr(&rest), "\r\n") < rest.len;
        buf_reset(&rest);
    }
    buf_release(&rest);
    return has_text;
}

static enum status ask(const char *name, struct buf *out)
{
    if (tcgetattr(STDIN_FILENO, &usual_mode) != 0) return fail(STATUS_PARAMETER, "The terminal: %s", strerror(errno));
    struct termios silent = usual_mode;
    silent.c_lflag = (silent.c_lflag | ICANON) & ~(tcflag_t)ECHO;
    silent.c_cc[VSUSP] = _POSIX_VDISABLE; /* the shell would turn the echo on again */

    struct sigaction restoring = { .sa_handler = restore_echo_and_end }, usual[ENDING_SIGNALS];
    for (int i = 0; i < ENDING_SIGNALS; i++) sigaction(ending_signals[i], &restoring, &usual[i]);
    if (tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent) != 0)
        return fail(STATUS_PARAMETER, "The terminal: %s", strerror(errno));

    (void)fprintf(stderr, "Value of %s: ", name);
    (void)read_chunk(STDIN_FILENO, out);
    bool has_further_lines = discard_further_lines(silent);
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &usual_mode);
    for (int i = 0; i < ENDING_SIGNALS; i++) sigaction(ending_signals[i], &usual[i], NULL);
    (void)fputc('\n', stderr);

    if (has_further_lines || out->len > TERMINAL_LINE_BYTES)
        return fail(STATUS_PARAMETER, "Nothing was set. Give a value that is long or has several lines with --file.");
    return STATUS_OK;
}

enum status secret_value_read(const char *path, const char *name, struct str *ret)
{
    if (path && strcmp(path, "-") == 0) path = NULL;
    bool asks = !path && isatty(STDIN_FILENO);
    struct buf content = { 0 };
    enum status st = asks ? ask(name, &content) : STATUS_OK;
    int err = asks ? 0 : input_read_bytes(path, MAX_INPUT_BYTES, &content);
    *ret = buf_take(&content, &client.arena);

    const char *source = path ? path : "Standard input";
    if (err == EFBIG)
        return fail(STATUS_PARAMETER, "%s is too large: a secret may have %u bytes.", source, LIMIT_TASK_SECRET_BYTES);
    return err ? fail(STATUS_PARAMETER, "%s: %s", source, strerror(err)) : st;
}
