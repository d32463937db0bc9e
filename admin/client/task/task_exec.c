/* aurora task exec */
#include "admin/client/lib/terminal.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/task/exec_input.h"
#include "admin/client/verbs.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

static struct {
    struct job_key key;
    struct texts command;
    const char *sidecar;
    bool tty, no_tty, no_stdin;
} o;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_key, &o.key,
             "the instance (default: the first running one)"),
    COMMAND_WORDS("COMMAND", &o.command, "a program and its arguments, which no shell interprets (default: a shell)"),
    VALUE("sidecar", 0, "NAME", parse_text, &o.sidecar, "use the container of this sidecar"),
    FLAG("tty", 't', &o.tty, "give the command a terminal (default: if input and output are terminals)"),
    FLAG("no-tty", 'T', &o.no_tty, "give it no terminal"),
    FLAG("no-stdin", 'n', &o.no_stdin, "do not read standard input"),
    OPTIONS_END,
};

/* ---- our terminal ---- */

static struct termios saved_mode;
static volatile sig_atomic_t is_raw;

static void restore_terminal(void)
{
    if (is_raw) tcsetattr(STDIN_FILENO, TCSANOW, &saved_mode);
    is_raw = 0;
}

/* Every key, Ctrl-C included, then goes to the command's terminal. */
static void make_terminal_raw(void)
{
    if (tcgetattr(STDIN_FILENO, &saved_mode) != 0) return;
    struct termios raw = saved_mode;
    cfmakeraw(&raw);
    is_raw = 1;
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
}

/* The connection closes with the process, which kills the command. */
static void on_signal(int signal)
{
    restore_terminal();
    _exit(STATUS_SIGNAL_BASE + signal);
}

/* ---- the output ---- */

struct session {
    struct exec_sender sender;
    bool has_terminal, has_begun, has_ended;
    bool was_cut_off;   /* the scheduler has ended it, not the command */
    enum status status; /* once it has ended */
    struct buf lines;   /* the incomplete last one */
};

/* A user who asks for a terminal wants its control sequences, so they bypass the filter of stdout. */
static bool write_to_terminal(struct str data)
{
    while (data.n) {
        ssize_t n = write(STDOUT_FILENO, data.p, data.n);
        if (n < 0 && errno != EINTR && errno != EAGAIN) return false;
        if (n > 0) data = (struct str){ data.p + n, data.n - (uint32_t)n };
    }
    return true;
}

static void end_session(struct session *s, enum status status)
{
    s->has_ended = true;
    s->status = status;
}

static void on_data(struct session *s, const struct node *field, struct arena *a)
{
    char *bytes = arena_alloc(a, field->string.n + 1);
    struct str data = { bytes, 0 };
    bool ok = text_parse_base64(field->string, bytes, &data.n);
    if (ok)
        ok = s->has_terminal && !client.json ? write_to_terminal(data)
                                             : proxy_print_output(str_eq(field->name, STR("stderr")), data);
    if (!ok) end_session(s, STATUS_CRASH);
}

static void on_last_line(struct session *s, const struct node *field, struct str line)
{
    restore_terminal();
    if (client.json) printf("%.*s\n", STR_ARG(line));

    int number = field->number >= 0 && field->number <= UINT8_MAX ? (int)field->number : 0;
    s->was_cut_off = str_eq(field->name, STR("error"));
    if (s->was_cut_off)
        end_session(s, fail(STATUS_FAILED, "The session has ended. %.*s.", STR_ARG(field->string)));
    else if (str_eq(field->name, STR("signal")))
        end_session(s, fail((enum status)(STATUS_SIGNAL_BASE + number), "The command was terminated by signal %d (%s).",
                            number, strsignal(number)));
    else
        end_session(s, (enum status)number);
}

static void on_line(struct session *s, struct str line)
{
    struct arena a = { 0 };
    const struct node *object = node_read(arena_str(&a, line), &a);
    const struct node *field = object ? object->first : NULL;

    if (field && str_eq(field->name, STR("session"))) {
        s->has_begun = true;
        if (s->has_terminal && !o.no_stdin) make_terminal_raw();
        exec_sender_begin(&s->sender, field->string);
    } else if (field && is_listed(field->name, "stdout stderr")) {
        on_data(s, field, &a);
    } else if (field && is_listed(field->name, "exit signal error")) {
        on_last_line(s, field, line);
    }
    arena_release(&a);
}

static bool on_piece(struct str piece, void *session)
{
    struct session *s = session;
    buf_add_str(&s->lines, piece);
    struct str rest = buf_str(&s->lines);
    while (!s->has_ended && memchr(rest.p, '\n', rest.n)) on_line(s, str_cut(&rest, '\n'));
    buf_consume(&s->lines, s->lines.len - rest.n);
    return !s->has_ended;
}

static bool on_tick(void *session)
{
    struct session *s = session;
    return !exec_sender_failed(&s->sender);
}

/* ---- the request ---- */

static void write_request(struct str task_id, bool has_terminal, struct buf *out)
{
    json_begin_object(out);
    json_add_string_field(out, "task", task_id);
    if (o.sidecar) json_add_string_field(out, "sidecar", str_c(o.sidecar));

    json_begin_array_field(out, "command");
    for (uint32_t i = 0; i < o.command.n; i++) json_add_string_element(out, str_c(o.command.v[i]));
    json_end_array(out);

    if (has_terminal) {
        struct winsize size = exec_window_size();
        const char *type = getenv("TERM");
        json_begin_object_field(out, "terminal");
        json_add_int_field(out, "rows", size.ws_row);
        json_add_int_field(out, "columns", size.ws_col);
        json_add_string_field(out, "type", str_c(type && *type ? type : "xterm"));
        json_end_object(out);
    }
    json_end_object(out);
}

static enum status run(struct cluster *c)
{
    struct str task_id;
    struct session s = { .has_terminal =
                             o.tty || (!o.no_tty && !o.no_stdin && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) };
    if (o.tty && o.no_tty) return usage_error(&task_exec, "--tty cannot be combined with --no-tty");

    /* Otherwise a connection would get the descriptor of a closed standard input. */
    if (fcntl(STDIN_FILENO, F_GETFD) < 0) (void)open("/dev/null", O_RDONLY);
    enum status st = proxy_check_words(&task_exec, &o.command);
    if (!st) st = proxy_choose_task(c, &o.key, TASK_RUNNING, &task_id);
    if (!st) st = exec_sender_start(&s.sender, c, !o.no_stdin, s.has_terminal);
    if (st) return st;

    static const int signals[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE };
    for (size_t i = 0; i < sizeof(signals) / sizeof(*signals); i++) proxy_catch_signal(signals[i], on_signal);
    terminal_allow_raw_pipes();

    struct buf body = { 0 };
    write_request(task_id, s.has_terminal, &body);
    struct http_exchange x = { .cluster = c,
                               .path = "/api/v1/exec",
                               .body = buf_str(&body),
                               .content_type = "application/json",
                               .on_piece = on_piece,
                               .only_success = true,
                               .on_tick = on_tick,
                               .arg = &s };
    http_run(&x);
    restore_terminal();
    exec_sender_stop(&s.sender);

    if (s.has_ended)
        st = s.status;
    else if (s.has_begun)
        st = fail(STATUS_NETWORK, "The session has ended. The connection to the scheduler was lost.");
    else if (!x.status)
        st = fail(STATUS_NETWORK, "%s\nThe command is not retried, because it may have started.", buf_cstr(&x.error));
    else
        st = proxy_fail(x.status, str_c(buf_cstr(&x.answer)), buf_cstr(&x.error));
    if (s.has_begun && (!s.has_ended || s.was_cut_off) && !s.has_terminal)
        say("The output may be incomplete. For all of it, run the command again.");
    proxy_hint_at_shell(st, &o.command);
    http_release(&x);
    buf_release(&body);
    buf_release(&s.lines);
    return st;
}

const struct verb task_exec = {
    .name = "exec",
    .summary = "Run a command or a shell in the container of an instance",
    .description = "The command has the task's user, variables and secrets, and its exit status is that of this "
                   "program. It is killed when this program exits. Options must precede it. The scheduler needs "
                   "-enable_task_exec; the agents need not be reachable.",
    .options = options,
    .run_in = run,
};
