#include "mesos/agent/transfer/dump.h"

#include "mesos/agent/transfer/dump_files.h"
#include "mesos/agent/transfer/census.h"
#include "mesos/agent/transfer/program.h"
#include "mesos/agent/transfer/writer.h"
#include "net/archive_sum.h"

#include "core/base/logline.h"
#include "core/launch/dump_script.h"

#include "scripts.gen.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

enum { READ_END, WRITE_END, MESSAGE_BYTES = 400, SUCCESS_BYTES = sizeof(DUMP_SUCCESS) - 1, COVER_BYTES = 64 << 10 };

/* A script in the task, with our ends of its standard streams. */
struct session {
    pid_t pid;
    int input, output, errors;
};

struct dump {
    int fd; /* of the framed dump */
    const char *volume;
    struct copy_options options;
    struct copy_result *result;
    struct arena arena;
    struct buf pending;

    /* What begins the files; empty if there are none. */
    char boundary[DUMP_BOUNDARY_BYTES + 1];
};

/* Moves a session's bytes. It runs in a process of its own. */
typedef bool mover(const struct session *s, struct dump *d);

/* Moves the text into the last report. */
static void report_directories(struct dump *d, struct buf *text)
{
    (void)snprintf(d->result->directories, sizeof(d->result->directories), "%s", buf_cstr(text));
    buf_release(text);
}

static bool ends_with_success(const struct buf *b)
{
    return b->len >= SUCCESS_BYTES && memcmp(b->data + b->len - SUCCESS_BYTES, DUMP_SUCCESS, SUCCESS_BYTES) == 0;
}

/* Reads the rest of a script's output. Returns whether the script has succeeded. */
static bool read_cover(const struct session *s, struct buf *lines)
{
    while (read_more(s->output, lines)) keep_last(lines, COVER_BYTES);
    return ends_with_success(lines);
}

/* ---------------- saving ---------------- */

static bool pass_cover_on(const struct session *s, struct dump *d)
{
    return read_cover(s, &d->pending) && write_all(d->fd, d->pending.data, d->pending.len);
}

static bool write_framed(struct dump *d, struct dump_sum *sum, const void *bytes, size_t n)
{
    dump_sum_add(sum, bytes, n);
    return write_all(d->fd, bytes, n);
}

static bool frame_output(const struct session *s, struct dump *d)
{
    struct dump_sum sum = { 0 };
    struct buf *pending = &d->pending;
    buf_adds(pending, *d->boundary ? DUMP_HEAD_WITH_FILES : DUMP_HEAD);
    if (*d->boundary) buf_addf(pending, DUMP_ANNOUNCEMENT "%s\n", d->boundary + strlen(DUMP_BOUNDARY));

    size_t head = pending->len, written = 0;
    while (read_more(s->output, pending)) {
        if (pending->len <= SUCCESS_BYTES) continue;
        if (!write_framed(d, &sum, pending->data, pending->len - SUCCESS_BYTES)) return false;
        written += pending->len - SUCCESS_BYTES;
        keep_last(pending, SUCCESS_BYTES);
    }
    if (!ends_with_success(pending)) return false;
    if (written == head) return copy_fail(d->result, "the command that saves the dump has written nothing");

    /* The files come last, so that they include each one that a row names. */
    if (*d->boundary && !(write_framed(d, &sum, d->boundary, DUMP_BOUNDARY_BYTES) &&
                          dump_files_write(d->fd, &sum, d->volume, &d->options, d->result)))
        return false;

    char tail[DUMP_TAIL_BYTES + 1];
    dump_sum_make_tail(&sum, tail);
    return write_all(d->fd, (const uint8_t *)tail, DUMP_TAIL_BYTES);
}

/* ---------------- loading ---------------- */

static bool read_input(struct dump *d, struct archive_sum *sum)
{
    size_t known = d->pending.len;
    if (!read_more(d->fd, &d->pending)) return false;
    archive_sum_add(sum, d->pending.data + known, d->pending.len - known);
    return true;
}

static bool is_whole(struct dump *d, const struct archive_sum *sum)
{
    const char *damage = archive_verdict_problem(archive_sum_verdict(sum));
    return !damage || copy_fail(d->result, "%s", damage);
}

static bool take_head(struct dump *d, struct archive_sum *sum)
{
    struct buf *pending = &d->pending;
    while (pending->len < DUMP_LONGEST_HEAD_BYTES && read_input(d, sum)) {
    }
    size_t head = dump_read_head(pending->data, pending->len, d->boundary);
    if (!head) return is_whole(d, sum) && copy_fail(d->result, "the first lines of the dump were changed");
    keep_last(pending, pending->len - head);
    return true;
}

/* The script gets the last bytes only if the dump is whole. */
static bool feed_up_to_tail(const struct session *s, struct dump *d, struct archive_sum *sum)
{
    struct buf *pending = &d->pending;
    do {
        if (pending->len <= DUMP_LONGEST_TAIL_BYTES) continue;
        if (!write_all(s->input, pending->data, pending->len - DUMP_LONGEST_TAIL_BYTES)) return false;
        keep_last(pending, DUMP_LONGEST_TAIL_BYTES);
    } while (read_input(d, sum));
    if (!is_whole(d, sum)) return false;

    size_t tail = dump_sum_tail_bytes(&sum->dump);
    return pending->len <= tail || write_all(s->input, pending->data, pending->len - tail);
}

static bool feed_up_to_files(const struct session *s, struct dump *d, struct archive_sum *sum)
{
    struct buf *pending = &d->pending;
    do {
        if (pending->len < DUMP_BOUNDARY_BYTES) continue;
        const uint8_t *end = memmem(pending->data, pending->len, d->boundary, DUMP_BOUNDARY_BYTES);
        size_t n = end ? (size_t)(end - pending->data) : pending->len - DUMP_BOUNDARY_BYTES;
        if (!write_all(s->input, pending->data, n)) return false;
        keep_last(pending, pending->len - n - (end ? DUMP_BOUNDARY_BYTES : 0));
        if (end) return true;
    } while (read_input(d, sum));
    return is_whole(d, sum) && copy_fail(d->result, "the dump lacks the files that its second line announces");
}

static bool restore_files(struct dump *d, struct archive_sum *sum, struct buf *cover_lines)
{
    struct cover cover = cover_parse(str_c(buf_cstr(cover_lines)), &d->arena);
    struct buf copied = { 0 };
    cover_narrow_for_restore(&cover, d->volume, &copied);
    report_directories(d, &copied);
    if (!cover.is_exact && cover.n > 1)
        (void)snprintf(d->result->remark, sizeof(d->result->remark),
                       "the load has written into %u directories of the volume, such as %.60s and %.60s, so those "
                       "have not got the copy's files",
                       cover.n, log_value(cover.directories[0]).text, log_value(cover.directories[1]).text);

    struct copy_options options = d->options;
    options.cover = &cover;

    /* A command runs as its role, which may have other ids here than where the copy was made. */
    struct stat top;
    if (!str_eq(str_c(getenv(TRANSFER_LAUNCH)), STR("docker")) && stat(d->volume, &top) == 0) options.owner = &top;
    return dump_files_read(d->fd, &d->pending, sum, d->volume, &options, d->result) && is_whole(d, sum);
}

static bool feed_input(const struct session *s, struct dump *d)
{
    struct archive_sum sum = { 0 };
    if (!take_head(d, &sum)) return false;
    if (!(*d->boundary ? feed_up_to_files(s, d, &sum) : feed_up_to_tail(s, d, &sum))) return false;
    close(s->input);

    struct buf lines = { 0 };
    bool ok = read_cover(s, &lines) && (!*d->boundary || restore_files(d, &sum, &lines));
    buf_release(&lines);
    return ok;
}

/* ---------------- the processes ---------------- */

static bool start_session(const char *script, struct session *ret)
{
    int input[2], output[2], errors[2];
    assert(script);
    if (pipe2(input, O_CLOEXEC) != 0 || pipe2(output, O_CLOEXEC) != 0 || pipe2(errors, O_CLOEXEC) != 0) return false;
    *ret = (struct session){ fork(), input[WRITE_END], output[READ_END], errors[READ_END] };
    if (ret->pid == 0) {
        (void)signal(SIGPIPE, SIG_DFL);
        (void)setenv(TRANSFER_SCRIPT, script, 1);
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
        keep_last(b, DUMP_WARNING_BYTES);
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

/* A further process moves the bytes, so that the script never waits for a reader of its errors. */
static bool run_session(const char *script, mover *move, const char *verb, struct dump *d)
{
    struct session s;
    struct copy_result *r = d->result;
    pid_t child = start_session(script, &s) ? fork() : -1;
    if (child < 0) return copy_fail(r, "cannot start a process: %s", strerror(errno));
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(!move(&s, d));
    }
    close(s.input);
    close(s.output);

    /* The child dies with this process, and the leader then kills the loader. */
    struct buf b = { 0 };
    if (!watch_session(&s, d->options.size_mb ? d->volume : NULL, &b)) {
        buf_release(&b);
        return copy_fail(r, "%s", DUMP_NO_SPACE);
    }
    close(s.errors);

    int status = await_exit(s.pid);
    bool is_moved = await_exit(child) == 0;
    const char *messages = as_ascii_line(&b), *warning = strstr(messages, DUMP_WARNING);
    if (warning && !*r->remark) (void)snprintf(r->remark, sizeof(r->remark), "%s", warning + strlen(DUMP_WARNING));
    if (b.len > MESSAGE_BYTES) messages += b.len - MESSAGE_BYTES;
    if (status)
        copy_fail(r, "the command that %s the dump has exited with status %d%s%s", verb, status, *messages ? ": " : "",
                  messages);
    else if (!is_moved)
        copy_fail(r, "the connection to the command that %s the dump was lost", verb);
    buf_release(&b);
    return !status && is_moved;
}

/* ---------------- the two sides ---------------- */

static bool ask_for_cover(struct dump *d, struct cover *ret)
{
    struct dump question = *d;
    question.fd = memfd_create("cover", MFD_CLOEXEC);
    if (question.fd < 0) return copy_fail(d->result, "cannot create a file in memory: %s", strerror(errno));

    struct buf lines = { 0 };
    bool ok = run_session(getenv(TRANSFER_COVER), pass_cover_on, "saves", &question);
    (void)lseek(question.fd, 0, SEEK_SET);
    while (read_more(question.fd, &lines)) {
    }
    *ret = cover_parse(str_c(buf_cstr(&lines)), &d->arena);
    buf_release(&lines);
    close(question.fd);
    return ok;
}

/* A row may have any text, but not one that is chosen after it. */
static void choose_boundary(struct dump *d)
{
    uint64_t random[2];
    if (getentropy(random, sizeof(random)) != 0) abort();
    (void)snprintf(d->boundary, sizeof(d->boundary), DUMP_BOUNDARY "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

static bool plan_files(struct dump *d, struct cover *cover)
{
    if (!ask_for_cover(d, cover)) return false;

    /* Only a rehearsal can tell whether a job's own commands cover all of their directory. */
    struct buf census = { 0 };
    if (cover->wants_census) census_take(cover, d->volume, &d->options, &census);
    report_directories(d, &census);

    cover_narrow_for_backup(cover, d->volume);
    d->options.cover = cover;
    if (cover_omits_files(cover, d->volume)) choose_boundary(d);
    return true;
}

bool dump_save(int fd, const char *volume, const struct copy_options *o, struct copy_result *r)
{
    struct dump d = { .fd = fd, .volume = volume, .options = *o, .result = r };
    struct cover cover = { 0 };

    /* The check of a loaded dump is run like one that saves, and has no cover. */
    bool ok = !getenv(TRANSFER_COVER) || plan_files(&d, &cover);
    ok = ok && run_session(getenv(TRANSFER_SCRIPT), frame_output, "saves", &d);
    arena_release(&d.arena);
    return ok;
}

bool dump_load(int fd, const char *volume, const struct copy_options *o, struct copy_result *r)
{
    struct dump d = { .fd = fd, .volume = volume, .options = *o, .result = r };
    return run_session(getenv(TRANSFER_SCRIPT), feed_input, "loads", &d);
}
