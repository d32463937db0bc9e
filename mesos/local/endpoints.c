#include "mesos/local/endpoints.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "mesos/local/agent/machine_use.h"
#include "mesos/local/agent/run.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/testing/controls.h"
#include "mesos/agent/output/arrivals.h"

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <utlist.h>

int endpoint_reject(struct control *c, int status, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    c->type = "text/plain; charset=utf-8";
    buf_reset(&c->out);
    buf_vaddf(&c->out, fmt, ap);
    buf_addc(&c->out, '\n');
    va_end(ap);
    return status;
}

/* ---------------- parameters ---------------- */

static bool query_text(struct control *c, const char *name, struct buf *out)
{
    return c->r->query.p && query_param(c->r->query, name, out) == 0;
}

static bool query_number(struct control *c, const char *name, long long fallback, long long *ret)
{
    struct buf text = { 0 };
    char *end;
    *ret = fallback;
    bool ok = true;
    if (query_text(c, name, &text)) {
        *ret = strtoll(buf_cstr(&text), &end, 10);
        ok = text.len > 0 && !*end;
    }
    buf_release(&text);
    return ok;
}

/* ---------------- reading ---------------- */

static int get_health(struct control *c)
{
    c->type = NULL;
    return 200;
}

static int get_version(struct control *c)
{
    buf_adds(&c->out, "{\"version\":\"1.12.0\",\"program\":\"mesos-local\"");

    /* The features of core/launch/agent_features.h in which a server, unlike a trial, equals a real agent. */
    const struct options *o = &c->w->options;
    if (o->server) {
        buf_adds(&c->out, ",\"server_features\":[\"users\"");
        if (o->cgroup_root) buf_adds(&c->out, ",\"isolation\"");
        if (o->enforce_disk) buf_adds(&c->out, ",\"disk_quota\"");
        buf_addc(&c->out, ']');
    }

    /* The scheduler makes a problem of this. */
    const char *dead_part = c->w->runner ? engine_dead_part(runner_engine(c->w->runner)) : NULL;
    if (o->server && dead_part) buf_addf(&c->out, ",\"not_responding\":\"%s\"", dead_part);
    buf_adds(&c->out, "}\n");
    return 200;
}

static int get_state(struct control *c)
{
    long long from, n;
    if (!query_number(c, "from", 0, &from) || !query_number(c, "n", UINT32_MAX, &n) || from < 0 || n < 0 ||
        from > UINT32_MAX || n > UINT32_MAX)
        return endpoint_reject(c, 400, "from and n must be non-negative numbers");
    master_write_state(c->w->m, (uint32_t)from, (uint32_t)n, &c->out);
    return 200;
}

static int get_slaves(struct control *c)
{
    master_write_agents(c->w->m, &c->out);
    return 200;
}

static int get_state_summary(struct control *c)
{
    master_write_summary(c->w->m, &c->out);
    return 200;
}

static int get_statistics(struct control *c)
{
    long long with_machine;
    if (!query_number(c, "machine", 0, &with_machine)) return endpoint_reject(c, 400, "machine must be 0 or 1");

    double now_secs = (double)wall_clock_ms() / 1000;
    if (c->w->runner)
        runner_write_statistics(c->w->runner, &c->census, now_secs, with_machine != 0, &c->out);
    else
        buf_adds(&c->out, "[]\n"); /* simulated tasks use nothing */
    return 200;
}

static int get_machine(struct control *c)
{
    if (!c->machine || !c->w->runner) return endpoint_reject(c, 404, "simulated tasks have no machine");

    long long names_images;
    if (!query_number(c, "images", 0, &names_images)) return endpoint_reject(c, 400, "images must be 0 or 1");
    machine_use_write(c->machine, c->w->runner, &c->census, names_images != 0, &c->out);
    return 200;
}

/* ---------------- files ---------------- */

/* Opens the path of the query. If the result is negative, the answer is complete and its status is in *ret_status. */
static int open_path(struct control *c, struct buf *path, int *ret_status)
{
    if (!query_text(c, "path", path) || !path->len) {
        *ret_status = endpoint_reject(c, 400, "Expecting 'path=value' in query.");
        return -1;
    }
    int fd = strlen(buf_cstr(path)) == path->len ? files_open(c->w->work_dir, buf_cstr(path)) : ERR_REFUSED;
    if (fd == ERR_REFUSED) *ret_status = endpoint_reject(c, 403, "The path is inaccessible");
    if (fd < 0 && fd != ERR_REFUSED) *ret_status = endpoint_reject(c, 404, "no such file");
    return fd;
}

static int read_error(struct control *c, int err)
{
    if (err == ERR_UNSUPPORTED) return endpoint_reject(c, 400, "Cannot read a directory.");
    return endpoint_reject(c, 500, "%s", err_str(err));
}

/* Like Mesos, which does not care whether the bytes are text. */
static void add_data(struct buf *out, const struct buf *data)
{
    buf_addc(out, '"');
    for (size_t i = 0; i < data->len; i++) {
        uint8_t byte = data->data[i];
        if (byte == '"' || byte == '\\')
            buf_addf(out, "\\%c", byte);
        else if (byte < ' ')
            buf_addf(out, "\\u%04X", byte);
        else
            buf_addc(out, (char)byte);
    }
    buf_addc(out, '"');
}

/* The offset -1 asks for the size of the file, which Mesos returns as `offset`. */
static int get_read(struct control *c)
{
    struct buf path = { 0 }, data = { 0 };
    long long offset, length;
    uint64_t size = 0;
    int status = 200;
    if (!query_number(c, "offset", -1, &offset)) return endpoint_reject(c, 400, "Failed to parse offset.");
    if (offset < -1) return endpoint_reject(c, 400, "Negative offset provided: %lld.", offset);
    if (!query_number(c, "length", -1, &length)) return endpoint_reject(c, 400, "Failed to parse length.");
    if (length < -1) return endpoint_reject(c, 400, "Negative length provided: %lld.", length);
    int fd = open_path(c, &path, &status);
    if (fd >= 0) {
        uint64_t want = length < 0 || length > LIMIT_LOCAL_READ_BYTES ? LIMIT_LOCAL_READ_BYTES : (uint64_t)length;
        int err = files_read(fd, offset < 0 ? 0 : (uint64_t)offset, offset < 0 ? 0 : want, &data, &size);
        if (err) status = read_error(c, err);
    }
    if (status == 200) {
        buf_adds(&c->out, "{\"data\":");
        add_data(&c->out, &data);
        buf_addf(&c->out, ",\"offset\":%llu}", offset < 0 ? (unsigned long long)size : (unsigned long long)offset);
    }
    buf_release(&path);
    buf_release(&data);
    return status;
}

static int send_file(struct control *c, int fd, const char *type)
{
    uint64_t size = 0;
    c->type = type;
    int err = files_read(fd, 0, LIMIT_LOCAL_DOWNLOAD_BYTES, &c->out, &size);
    if (err) return read_error(c, err);
    if (size > LIMIT_LOCAL_DOWNLOAD_BYTES)
        return endpoint_reject(c, 413, "larger than %u bytes: use /files/read", LIMIT_LOCAL_DOWNLOAD_BYTES);
    return 200;
}

static int get_download(struct control *c)
{
    struct buf path = { 0 };
    int status, fd = open_path(c, &path, &status);
    if (fd >= 0) status = send_file(c, fd, "application/octet-stream");
    buf_release(&path);
    return status;
}

/* /sandbox/<task id>/<file> */
static int get_sandbox(struct control *c)
{
    struct buf path = { 0 };
    struct str rest = { c->r->path.p + strlen("/sandbox/"), c->r->path.n - (uint32_t)strlen("/sandbox/") };
    int fd = ERR_NOT_FOUND;
    if (url_decode(rest, &path, false) == 0 && strlen(buf_cstr(&path)) == path.len) {
        char *id = (char *)path.data, *slash = strchr(id, '/');
        if (slash) *slash++ = 0;
        fd = files_open_sandbox(c->w->work_dir, id, slash ? slash : "");
    }
    buf_release(&path);
    if (fd == ERR_REFUSED) return endpoint_reject(c, 403, "The path is inaccessible");
    if (fd < 0) return endpoint_reject(c, 404, "no such file");
    return send_file(c, fd, "text/plain; charset=utf-8");
}

static int get_browse(struct control *c)
{
    struct buf path = { 0 };
    int status = 200, fd = open_path(c, &path, &status);
    int err = fd >= 0 ? files_list(c->w->work_dir, fd, buf_cstr(&path), &c->out) : 0;
    if (err == ERR_UNSUPPORTED) status = endpoint_reject(c, 400, "not a directory");
    buf_release(&path);
    return status;
}

/* ---------------- routing ---------------- */

static const struct endpoint endpoints[] = {
    { "GET", "/health", get_health },
    { "GET", "/master/health", get_health },
    { "GET", "/version", get_version },
    { "GET", "/state", get_state },
    { "GET", "/master/state", get_state },
    { "GET", "/master/state-summary", get_state_summary },
    { "GET", "/slaves", get_slaves },
    { "GET", "/master/slaves", get_slaves },
    { "GET", "/monitor/statistics", get_statistics },
    { "GET", "/monitor/machine", get_machine },
    { "GET", "/files/read", get_read },
    { "GET", "/files/download", get_download },
    { "GET", "/files/browse", get_browse },
    { 0 },
};

static int run(struct control *c, int (*fn)(struct control *c))
{
    if (!c->r->body.n) return fn(c);
    cJSON *doc = cJSON_ParseWithLength(c->r->body.p, c->r->body.n);
    if (!cJSON_IsObject(doc)) {
        cJSON_Delete(doc);
        return endpoint_reject(c, 400, "the body is not a JSON object");
    }
    c->body = doc;
    int status = fn(c);
    cJSON_Delete(doc);
    return status;
}

static int dispatch(struct control *c)
{
    bool known = false;
    struct str path = c->r->path;
    bool is_control = str_has_prefix(path, "/control/");
    if (is_control && !c->w->options.control) return endpoint_reject(c, 404, "no such endpoint");
    if (path.n > 9 && memcmp(path.p, "/sandbox/", 9) == 0 && str_eq(c->r->method, STR("GET"))) return get_sandbox(c);
    for (const struct endpoint *e = is_control ? controls : endpoints; e->path; e++) {
        if (!str_eq(path, str_c(e->path))) continue;
        known = true;
        if (!str_eq(c->r->method, str_c(e->method))) continue;

        int status = run(c, e->fn);
        if (is_control && !c->out.len) buf_adds(&c->out, "{}\n");
        return status;
    }
    return known ? endpoint_reject(c, 405, "method not allowed") : endpoint_reject(c, 404, "no such endpoint");
}

static void respond(struct http_request *r, int status, struct control *c)
{
    logline(LOG_DEBUG, "http", "method=%s path=%s status=%d", log_value(r->method).text, log_value(r->path).text,
            status);
    http_respond_buf(r, status, c->type, NULL, 0, &c->out);
}

/* Files are read in the thread pool, since a download is large and a directory can be huge. */
struct file_request {
    bool needs_census;
    uv_work_t work;
    struct http_request *original; /* NULL once it is abandoned */
    struct http_request copy;      /* of its path and query, in the arena */
    struct arena arena;
    struct control c;
    int status;
    struct file_request *next;
    struct file_request *next_in_batch; /* of those that share a search of /proc */
};

static bool is_for_machine(const struct http_request *r)
{
    return str_eq(r->path, STR("/monitor/machine"));
}

/* Only the search of /proc happens in the pool for these. */
static bool is_for_statistics(const struct http_request *r)
{
    return str_eq(r->path, STR("/monitor/statistics")) || is_for_machine(r);
}

static void finish(struct file_request *f)
{
    LL_DELETE(f->c.w->file_requests, f);
    if (f->original) respond(f->original, f->status, &f->c);
    buf_release(&f->c.out);
    arena_release(&f->arena);
    free(f);
}

static void read_files(uv_work_t *work)
{
    struct file_request *f = work->data;
    f->status = dispatch(&f->c);
}

static void on_files_read(uv_work_t *work, int status)
{
    (void)status;
    finish(work->data);
}

static void measure(uv_work_t *work)
{
    struct file_request *first = work->data;
    if (!first->c.w->runner) return; /* simulated tasks have no processes */
    if (first->needs_census) memory_census_take(&first->c.census);
    memory_census_apportion(&first->c.census);
    for (const struct file_request *f = first; f; f = f->next_in_batch)
        if (f->c.machine) machine_use_measure(f->c.machine);
}

static void start_measuring(struct wire *w);

static void on_measured(uv_work_t *work, int status)
{
    (void)status;
    struct file_request *first = work->data;
    struct wire *w = first->c.w;
    struct memory_census census = first->c.census;
    for (struct file_request *f = first, *next; f; f = next) {
        next = f->next_in_batch;
        f->c.census = census;
        if (f->original) f->status = dispatch(&f->c);
        finish(f);
    }
    free(census.processes);
    w->is_measuring = false;
    start_measuring(w);
}

/* On a busy machine, a search of /proc takes seconds. One runs at a time, for all requests that have waited for it, so
 * that the pool keeps threads for output and volumes. */
static void start_measuring(struct wire *w)
{
    if (w->is_measuring) return;
    struct file_request *first = NULL;
    for (struct file_request *f = w->file_requests, *next; f; f = next) {
        next = f->next;
        if (!is_for_statistics(&f->copy)) continue;
        if (!f->original) {
            finish(f);
            continue;
        }
        if (is_for_machine(&f->copy) && w->runner) f->c.machine = machine_use_begin(w->runner, &f->arena);
        f->next_in_batch = first;
        first = f;
    }
    if (!first) return;
    first->needs_census = w->runner && runner_needs_census(w->runner);
    w->is_measuring = true;
    uv_queue_work(w->loop, &first->work, measure, on_measured);
}

static void queue_file_request(const struct control *c)
{
    struct file_request *f = xmalloc(sizeof(*f));
    *f = (struct file_request){ .work.data = f, .original = c->r, .c = *c, .copy.method = STR("GET") };
    f->copy.path = arena_str(&f->arena, c->r->path);
    f->copy.query = arena_str(&f->arena, c->r->query);
    f->c.r = &f->copy;
    LL_PREPEND(c->w->file_requests, f);
    if (is_for_statistics(c->r))
        start_measuring(c->w);
    else
        uv_queue_work(c->w->loop, &f->work, read_files, on_files_read);
}

void endpoints_abandoned(const struct http_request *r, struct wire *w)
{
    for (struct file_request *f = w->file_requests; f; f = f->next) {
        if (f->original != r) continue;
        f->original = NULL;
        if (!is_for_statistics(&f->copy)) (void)uv_cancel((uv_req_t *)&f->work);
    }
}

void endpoints_serve(struct http_request *r, struct wire *w)
{
    struct control c = { .w = w, .r = r, .type = "application/json" };
    bool is_get = str_eq(r->method, STR("GET"));
    if (is_get && controls_add_given_response(&c))
        respond(r, 200, &c);
    else if (is_get &&
             (str_has_prefix(r->path, "/files/") || str_has_prefix(r->path, "/sandbox/") || is_for_statistics(r)))
        queue_file_request(&c);
    else
        respond(r, dispatch(&c), &c);
    buf_release(&c.out);
}
