#include "admin/client/lib/outputs.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"
#include "core/base/mask.h"
#include "core/json/tree.h"
#include "core/launch/output_gap.h"
#include "net/url.h"

#include <stdlib.h>

const char *output_path(const char *page, struct str task_id, const char *sidecar, const char *param, const char *value,
                        struct arena *a)
{
    struct buf out = { 0 };
    buf_addf(&out, "/api/v1/%s?task=", page);
    url_encode(task_id, &out);
    if (sidecar) {
        buf_adds(&out, "&sidecar=");
        url_encode(str_c(sidecar), &out);
    }
    buf_addf(&out, "&%s=", param);
    url_encode(str_c(value), &out);
    return buf_take(&out, a).p;
}

/* The answer as JSON, in the arena. NULL: *ret_why says why there is none. */
static enum status ask(struct cluster *c, const char *path, struct arena *a, const struct node **ret,
                       const char **ret_why)
{
    struct rpc_page page;
    enum status st = rpc_get_page(c, path, a, &page);
    *ret = !st && page.status == 200 ? page.root : NULL;
    *ret_why = NULL;
    if (!st && !*ret) {
        struct str error = member_string(page.root, "error");
        *ret_why = error.n ? error.p : "This scheduler does not serve task output.";
    }
    return st;
}

/* ---- which files there are ---- */

/* NULL unless the entry is a directory. */
static const char *folder_name(const struct node *n)
{
    const struct node *name = node_member(n, "name");
    return member_number(n, "folder") != 0 && name ? name->string.p : NULL;
}

/* The newest run of a process: its folders are numbers. */
static int newest_run(const struct node *list)
{
    int newest = 0;
    for (const struct node *n = list ? list->first : NULL; n; n = n->next)
        if (folder_name(n) && atoi(folder_name(n)) > newest) newest = atoi(folder_name(n));
    return newest;
}

/* Thermos runs its processes in the subdirectory `sandbox` of the one that Mesos gives it. Other executors may use its
 * layout without that. */
static const char *const log_directories[] = { "sandbox/.logs", ".logs" };

enum status outputs_find(struct cluster *c, struct str task_id, const char *sidecar,
                         void (*fn)(const char *process, const char *file, void *arg), void *arg)
{
    struct arena scratch = { 0 }, *a = &scratch;
    const struct node *processes = NULL, *runs;
    const char *why, *logs = NULL;
    bool any = false;
    enum status st = STATUS_OK;
    for (size_t i = 0; !st && !sidecar && !processes && i < sizeof(log_directories) / sizeof(*log_directories); i++) {
        logs = log_directories[i];
        st = ask(c, output_path("files", task_id, NULL, "path", logs, a), a, &processes, &why);
    }
    for (const struct node *n = processes ? processes->first : NULL; n && !st; n = n->next) {
        const char *name = folder_name(n);
        if (!name) continue;
        st =
            ask(c, output_path("files", task_id, NULL, "path", arena_textf(a, "%s/%s", logs, name), a), a, &runs, &why);
        fn(name, arena_textf(a, "%s/%s/%d/stdout", logs, name, newest_run(runs)), arg);
        fn(name, arena_textf(a, "%s/%s/%d/stderr", logs, name, newest_run(runs)), arg);
        any = true;
    }
    if (!st && !any) fn("", "stdout", arg);
    if (!st && !any) fn("", "stderr", arg);
    arena_release(a);
    return st;
}

/* ---- gaps ---- */

/* 0 if it is missing. */
static int64_t integer(const struct node *piece, const char *name)
{
    return (int64_t)member_number(piece, name);
}

const char *output_take_removed(struct output *o, struct arena *a)
{
    long long removed = o->removed;
    o->removed = 0;
    if (!removed) return NULL;
    return arena_textf(a, "%lld bytes of output were removed", removed);
}

/* ---- reading ---- */

static void pass_lines(struct output *o, struct str data, output_line_cb fn, void *arg)
{
    for (uint32_t at = 0; at < data.n;) {
        const char *end = memchr(data.p + at, '\n', data.n - at);
        uint32_t n = end ? (uint32_t)(end - data.p) - at : data.n - at;
        buf_add(&o->line, data.p + at, n);
        at += n + 1;
        if (!end) return;
        fn(o, buf_str(&o->line), arg);
        buf_reset(&o->line);
    }
}

static void take_piece(struct output *o, const struct node *piece, output_line_cb fn, void *arg)
{
    const struct node *data = node_member(piece, "data");
    if (!data || data->kind != NODE_STRING) return;

    if (node_member(piece, "removed")) {
        /* The end of an incomplete line is gone, so the line counts as removed. */
        o->removed += integer(piece, "next") - integer(piece, "offset") + (int64_t)o->line.len;
        buf_reset(&o->line);
        if (!o->pause_at) o->pause_at = integer(piece, "size");
        return;
    }
    if (!data->string.n) return;

    bool has_time = node_member(piece, "at") != NULL;
    o->at_ms = has_time ? integer(piece, "at") : o->started_ms;
    o->lacks_times |= !has_time;
    o->may_be_outside |= node_member(piece, "mayBeOutside") != NULL;
    pass_lines(o, data->string, fn, arg);
}

/* The response is a piece, or has a list of them. Returns whether more is there already. */
static bool take_response(struct output *o, const struct node *response, output_line_cb fn, void *arg)
{
    const struct node *list = node_member(response, "pieces");
    const struct node *first = list ? list->first : response;
    int64_t from = o->next, next = integer(response, "next");
    if (from < 0) o->is_cut = (first ? integer(first, "offset") : next) > integer(response, "start");

    for (const struct node *piece = first; piece; piece = list ? piece->next : NULL) take_piece(o, piece, fn, arg);
    o->removed += integer(response, "removedBefore");
    o->next = next;
    return next < integer(response, "size") && next != from;
}

static const char *path_of_next(struct output *o, struct arena *a)
{
    if (!o->path) o->path = output_path("output", o->task_id, o->sidecar, "file", o->file, &client.arena);
    const char *path = o->next < 0 ? o->path : arena_textf(a, "%s&offset=%lld", o->path, (long long)o->next);
    if (!o->raw) path = arena_textf(a, "%s&own=1", path);
    if (!o->period) return path;

    path = arena_textf(a, "%s&length=%u&since=%lld", path, o->period->response_bytes, (long long)o->period->since_ms);
    return o->period->until_ms ? arena_textf(a, "%s&until=%lld", path, (long long)o->period->until_ms) : path;
}

enum status output_read(struct output *o, output_line_cb fn, void *arg, bool *ret_more)
{
    struct arena a = { 0 };
    const struct node *response;
    const char *why;
    enum status st = ask(o->cluster, path_of_next(o, &a), &a, &response, &why);
    if (!why || !o->error || strcmp(why, o->error) != 0) o->error = why ? arena_str(&client.arena, str_c(why)).p : NULL;
    *ret_more = !st && node_member(response, "next") && take_response(o, response, fn, arg);
    arena_release(&a);

    /* A reader that has met a gap may never reach the end, and other files are waiting. */
    o->is_behind = *ret_more && o->pause_at && o->next >= o->pause_at;
    if (o->is_behind) *ret_more = false;
    if (!*ret_more) o->pause_at = 0;
    return st;
}

void output_end(struct output *o, output_line_cb fn, void *arg)
{
    if (o->line.len && !o->is_behind) fn(o, buf_str(&o->line), arg);
    buf_release(&o->line);
}

/* ---- lines that are held back ---- */

void output_lines_add(const struct output *o, struct str line, void *lines)
{
    struct output_lines *l = lines;
    buf_add_str(&l->text, line);
    ARRAY_GROW(l->v, l->n + 1, l->cap);
    l->v[l->n++] = (struct held_line){ l->text.len, o->at_ms };
}

struct str output_lines_text(struct output_lines *lines, uint32_t i)
{
    size_t from = i ? lines->v[i - 1].end : 0;
    return (struct str){ buf_cstr(&lines->text) + from, (uint32_t)(lines->v[i].end - from) };
}

void output_lines_release(struct output_lines *lines)
{
    free(lines->v);
    buf_release(&lines->text);
    *lines = (struct output_lines){ 0 };
}

/* ---- the last lines ---- */

enum status output_read_last(struct output *o, uint32_t n_lines, output_line_cb fn, void *arg)
{
    struct output_lines lines = { 0 };
    bool more;

    /* The first attempt is the piece that the scheduler chooses. Each further one reads four times as far back, up to
     * the same end. Its first line may be incomplete, so it must have a line more than is wanted. */
    o->next = -1;
    enum status st = output_read(o, output_lines_add, &lines, &more);
    for (int64_t end = o->next, start = end, window = LIMIT_SANDBOX_PIECE_BYTES; !st && !o->error && start > 0;) {
        if (lines.n > n_lines) break;
        window *= 4;
        o->next = start = end > window ? end - window : 0;
        output_lines_release(&lines);
        buf_reset(&o->line);
        for (more = true; !st && more && o->next < end;) {
            int64_t removed = o->removed;
            st = output_read(o, output_lines_add, &lines, &more);
            if (o->removed == removed) continue;

            /* The last lines are those after a gap, however few they are. */
            output_lines_release(&lines);
            o->removed = o->next - OUTPUT_HEAD_BYTES;
            start = 0;
        }
    }

    /* An unfinished last line is one of those that are wanted. */
    uint32_t n_whole = n_lines - (n_lines && o->line.len);
    if (!n_lines) buf_reset(&o->line);
    if (lines.n > n_whole) lines.first = lines.n - n_whole;

    /* People are not warned of a gap that lies before the lines that they asked for. */
    if (lines.first && !client.json) o->removed = 0;
    int64_t last_ms = o->at_ms;
    for (uint32_t i = lines.first; i < lines.n; i++) {
        o->at_ms = lines.v[i].at_ms;
        fn(o, output_lines_text(&lines, i), arg);
    }
    o->at_ms = last_ms;
    output_lines_release(&lines);
    return st;
}

/* The offset in the text at which its last n lines begin. Its last line is complete. */
static size_t start_of_last_lines(const struct buf *text, uint32_t n)
{
    size_t from = text->len;
    for (uint32_t lines = 0; from; from--)
        if (text->data[from - 1] == '\n' && lines++ == n) break;
    return from;
}

struct tail {
    struct cluster *cluster;
    struct str task_id;
    const char *sidecar;
    unsigned n_lines;
    struct buf *out;
    const char *error;
};

static void collect_line(const struct output *o, struct str line, void *text)
{
    if (*o->name) buf_addf(text, "%s: ", o->name);
    buf_add_str(text, line);
    buf_addc(text, '\n');
}

/* Whether the line is a frame or a continuation of a traceback. Rake prints Ruby's frames without indentation. */
static bool is_inside_traceback(struct str line)
{
    if (line.n && (line.p[0] == ' ' || line.p[0] == '\t')) return true;
    if (str_has_prefix(line, "Caused by:")) return true;

    /* The first line of Ruby's own report has a frame too, but continues with the message. */
    for (uint32_t i = 0; i + 4 < line.n; i++)
        if (memcmp(line.p + i, ":in ", 4) == 0)
            return line.p[line.n - 1] == '\'' && !memchr(line.p + i, '(', line.n - i);
    return false;
}

/* The line that begins at the offset, without the `skip` bytes of its process's name. */
static struct str line_at(const struct buf *text, size_t from, size_t skip)
{
    struct str rest = { (const char *)text->data + from, (uint32_t)(text->len - from) };
    struct str line = str_cut(&rest, '\n');
    return line.n < skip ? line : (struct str){ line.p + skip, (uint32_t)(line.n - skip) };
}

static size_t start_of_previous_line(const struct buf *text, size_t from)
{
    from--;
    while (from && text->data[from - 1] != '\n') from--;
    return from;
}

/* Appends the head of the traceback that the tail cuts, because Ruby, Java and Node print the message first. */
static void add_traceback_head(struct buf *out, const struct buf *text, size_t tail, size_t skip)
{
    enum { LINES_BEFORE = 2, HEAD_LINES = 6 }; /* a message may have several lines */
    if (!tail || !is_inside_traceback(line_at(text, tail, skip))) return;

    size_t from = tail;
    while (from && is_inside_traceback(line_at(text, from, skip))) from = start_of_previous_line(text, from);
    for (int i = 0; from && i < LINES_BEFORE; i++) from = start_of_previous_line(text, from);

    size_t end = from;
    for (int i = 0; end < tail && i < HEAD_LINES; i++) end += line_at(text, end, 0).n + 1;
    buf_add(out, text->data + from, end - from);
    if (end < tail) buf_adds(out, "...\n");
}

static void add_file_tail(const char *process, const char *file, void *tail)
{
    struct tail *t = tail;
    struct output o = {
        .cluster = t->cluster, .task_id = t->task_id, .sidecar = t->sidecar, .file = file, .name = process, .next = -1
    };
    struct buf text = { 0 };
    bool more;
    if (output_read(&o, collect_line, &text, &more)) o.error = "the request failed";
    if (o.error) t->error = o.error;
    output_end(&o, collect_line, &text);

    const char *removed = output_take_removed(&o, &client.arena);
    if (removed) buf_addf(t->out, "(%s: %s)\n", file, removed);
    size_t from = start_of_last_lines(&text, t->n_lines);
    add_traceback_head(t->out, &text, from, *process ? strlen(process) + strlen(": ") : 0);
    buf_add(t->out, buf_cstr(&text) + from, text.len - from);
    buf_release(&text);
}

void output_tail(struct cluster *c, struct str task_id, const char *sidecar, unsigned n_lines, struct buf *out)
{
    struct tail t = { c, task_id, sidecar, n_lines, out, NULL };
    if (outputs_find(c, task_id, sidecar, add_file_tail, &t)) t.error = "the request failed";
    if (t.error) buf_addf(out, "(cannot read the output: %s)\n", t.error);
    mask_url_credentials(out);
}
