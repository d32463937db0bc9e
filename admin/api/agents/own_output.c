#include "admin/api/agents/own_output.h"

/* Tasks may use glog too, so a record is recognized by its source file and not only by its format. */
static const char *const mesos_sources[] = {
    "exec.cpp:",
    "executor.cpp:",
    "process.cpp:",
    "fetcher.cpp:",
    "logging.cpp:",
    "openssl.cpp:",
    "health_checker.cpp:",
    "checker_process.cpp:",
    "checker.cpp:",
    "docker.cpp:",
    "openssl_socket.cpp:",
    "libevent_ssl_socket.cpp:",
    "default_executor.cpp:",
};

/* How the lines begin that Mesos writes without the prefix of a record: the progress of its launcher, and the second
 * lines of records about TLS. */
static const char *const mesos_lines[] = {
    "Marked '/' as rslave",
    "Preparing rootfs at '/",
    "Changing root to /",
    "Executing pre-exec command '{",
    "Overwriting environment variable '",
    "LIBPROCESS_SSL_VERIFY_CERT set to true",
    "NOTE: Set LIBPROCESS_SSL_",
};

/* In a pattern, 9 stands for any digit. */
static bool fits_pattern(char c, char pattern)
{
    if (pattern == '9') return c >= '0' && c <= '9';
    return c == pattern;
}

/* Matches "I20240131 10:00:00.000000  4242 executor.cpp:". Older versions of glog omit the year. */
static bool starts_record(struct str s)
{
    if (*s.p != 'I' && *s.p != 'W') return false;
    uint32_t at = 1;
    for (const char *run = "9 9:9:9.9 9 "; *run; run++) {
        uint32_t from = at;
        while (at < s.n && fits_pattern(s.p[at], *run)) at++;
        if (at == from) return false;
    }

    for (size_t i = 0; i < sizeof(mesos_sources) / sizeof(*mesos_sources); i++)
        if (str_has_prefix((struct str){ s.p + at, s.n - at }, mesos_sources[i])) return true;
    return false;
}

/* The record of a kill continues with the process tree, from a line "[ " to a line "]". */
static void skip_record(struct str *text)
{
    static const char kill_record[] = "the following process trees:";
    struct str line = str_cut(text, '\n');
    if (!memmem(line.p, line.n, kill_record, strlen(kill_record)) || !str_has_prefix(*text, "[ ")) return;
    while (text->n && !str_eq(line, STR("]")) && !str_eq(line, STR("[  ]"))) line = str_cut(text, '\n');
}

/* The launcher writes a line in pieces, and the executor's records may come between them. Returns 0 at the end. */
static char take_between_records(struct str *text)
{
    while (text->n && starts_record(*text)) skip_record(text);
    if (!text->n) return 0;
    text->n--;
    return *text->p++;
}

static bool starts_mesos_line(struct str s)
{
    for (size_t i = 0; i < sizeof(mesos_lines) / sizeof(*mesos_lines); i++) {
        if (*s.p != *mesos_lines[i]) continue;
        const char *wanted = mesos_lines[i];
        for (struct str rest = s; *wanted && take_between_records(&rest) == *wanted;) wanted++;
        if (!*wanted) return true;
    }
    return false;
}

static void skip_mesos_line(struct str *text)
{
    while (text->n)
        if (take_between_records(text) == '\n') return;
}

/* A record may start in the middle of a line that the task has not finished. */
void own_output_filter(struct str text, struct buf *out)
{
    while (text.n) {
        uint32_t n = 0;
        for (; n < text.n; n++) {
            struct str rest = { text.p + n, text.n - n };
            bool starts_line = n == 0 || text.p[n - 1] == '\n';
            if (starts_record(rest) || (starts_line && starts_mesos_line(rest))) break;
        }
        buf_add(out, text.p, n);
        text = (struct str){ text.p + n, text.n - n };
        if (text.n && starts_record(text))
            skip_record(&text);
        else
            skip_mesos_line(&text);
    }
}

/* Drops the first line, which may be incomplete, unless it is the only one. */
static struct str from_second_line(struct str text)
{
    struct str rest = text;
    if (rest.n) str_cut(&rest, '\n');
    return rest.n ? rest : text;
}

bool own_tail_prepend(struct own_tail *t, struct str piece, int64_t offset, uint32_t max_bytes)
{
    if (piece.n > t->from - offset) piece.n = (uint32_t)(t->from - offset);
    struct str lines = offset > t->kept_from ? from_second_line(piece) : piece;
    t->from = offset + (piece.n - lines.n);

    struct buf joined = { 0 };
    own_output_filter(lines, &joined);
    buf_add(&joined, buf_cstr(&t->text), t->text.len);

    struct str kept = { buf_cstr(&joined), (uint32_t)joined.len };
    bool is_full = kept.n >= max_bytes;
    if (kept.n > max_bytes) {
        uint32_t excess = kept.n - max_bytes;
        kept = from_second_line((struct str){ kept.p + excess, max_bytes });

        /* At least as many bytes of the file are dropped. If records are among them, that may not be whole lines. */
        t->from += (int64_t)(joined.len - kept.n);
        while (t->from < offset + piece.n && piece.p[t->from - offset - 1] != '\n') t->from++;
    }
    buf_set(&t->text, kept);
    buf_release(&joined);
    return is_full || offset <= t->kept_from;
}
