#include "admin/client/lib/failed_check.h"

#include "admin/client/lib/outputs.h"
#include "core/base/text.h"
#include "core/launch/task_members.h"

#include <ctype.h>

enum {
    SEARCHED_LINES = 5000, /* if the last piece of the log has no failure */
    SHOWN_BYTES = 300,
};

struct search {
    struct arena *arena;
    struct buf last_line; /* of the output since the last result; in a shared log it may be the task's own */
    struct buf output;    /* that of the command whose result came last */
    struct str cause;
};

/* What follows the first occurrence of the phrase; unset if there is none. */
static struct str after(struct str text, const char *phrase)
{
    const char *found = text.n ? memmem(text.p, text.n, phrase, strlen(phrase)) : NULL;
    if (!found) return (struct str){ 0 };
    found += strlen(phrase);
    return (struct str){ found, (uint32_t)(text.p + text.n - found) };
}

/* `error` is curl's, as in "(7) Failed to connect to 127.0.0.1 port 80". Mesos gives it an address, and -L. */
static const char *explain_curl(struct str error)
{
    struct str host = after(error, "connect to ");
    bool has_left_task = host.n && (!isdigit((unsigned char)*host.p) || after(host, " port 443 ").p);
    if (has_left_task || str_has_prefix(error, "(6)") || str_has_prefix(error, "(47)"))
        return "The response was a redirect, which Mesos could not follow";
    if (str_has_prefix(error, "(35)")) return "TLS failed, as after a redirect to HTTPS, which Mesos follows";
    if (str_has_prefix(error, "(7)")) return "The connection was refused";
    return "The request failed";
}

/* `error` is that of Mesos's src/checks. */
static struct str explain(struct search *x, struct str error)
{
    struct arena *a = x->arena;
    struct str status = after(error, "Unexpected HTTP response code: "), curl = after(error, "curl: ");
    struct str time = after(error, " timed out after ");
    if (status.p) return arena_strf(a, "The response had the status %.*s.", STR_ARG(status));
    if (curl.p) return arena_strf(a, "%s. curl: %.*s", explain_curl(curl), STR_ARG(curl));
    if (time.p) return arena_strf(a, "It timed out after %.*s (health.timeout).", STR_ARG(time));
    if (str_has_prefix(error, "TCP connection failed")) return STR("The connection was refused.");
    if (!str_has_prefix(error, "Command ")) return arena_str(a, error);

    /* Mesos decodes the exit status twice, so these words name a signal that was never sent. */
    if (!x->output.len) return STR("The command failed without output.");

    /* An HTTP check with headers may be a command: script_of_http_check(). */
    status = after(str_c(buf_cstr(&x->output)), "curl: (22) The requested URL returned error: ");
    if (status.p) return arena_strf(a, "The response had the status %.*s.", STR_ARG(status));
    return arena_strf(a, "The command failed. Last line: %s", buf_cstr(&x->output));
}

/* The text before a record of glog, "I0131 10:00:00.000000  4242 file.cpp:12] ...", or the whole line. */
static struct str before_record(struct str line)
{
    struct str rest = after(line, ".cpp:");
    if (!after(rest, "] ").p) return line;
    for (uint32_t n = line.n - rest.n - 1; n-- > 0;)
        if ((line.p[n] == 'I' || line.p[n] == 'W') && isdigit((unsigned char)line.p[n + 1]))
            return (struct str){ line.p, n };
    return line;
}

static void read_line(const struct output *o, struct str line, void *search)
{
    (void)o;
    struct search *x = search;
    struct str own = before_record(line), record = { line.p + own.n, line.n - own.n };
    if (str_trim(own).n) {
        buf_set(&x->last_line, utf8_cut(str_trim(own), SHOWN_BYTES));
    }

    struct str result = after(record, " health check for task '");
    if (!result.n) return;
    struct str task_id = str_cut(&result, '\''), sidecar;
    if (str_has_prefix(result, " returned: ")) {
        buf_release(&x->output);
        x->output = x->last_line;
        x->last_line = (struct buf){ 0 };
    }
    if (!str_has_prefix(result, " failed: ")) return;

    x->cause = explain(x, utf8_cut(after(result, " failed: "), SHOWN_BYTES));
    (void)member_id_split(task_id, &sidecar);
    if (sidecar.p) x->cause = arena_strf(x->arena, MESSAGE_SIDECAR "%.*s: %s", STR_ARG(sidecar), x->cause.p);
}

struct str failed_check_find(struct cluster *c, struct str task_id, struct arena *a, const char **ret_error)
{
    struct search x = { .arena = a };
    struct output o = { .cluster = c, .task_id = task_id, .file = "stderr", .name = "", .next = -1, .raw = true };
    o.path = arena_textf(a, "%s&executor=1", output_path("output", task_id, NULL, "file", o.file, a));

    bool has_more;
    enum status st = output_read(&o, read_line, &x, &has_more);
    buf_reset(&o.line);
    if (!st && !o.error && !x.cause.p) st = output_read_last(&o, SEARCHED_LINES, read_line, &x);
    output_end(&o, read_line, &x);

    buf_release(&x.last_line);
    buf_release(&x.output);
    *ret_error = st ? "the request failed" : o.error;
    if (st == STATUS_AUTH) *ret_error = "that needs the permission to read the job's output";
    return x.cause;
}
