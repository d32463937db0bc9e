#include "mesos/local/control.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "mesos/local/agent/machine_use.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/wire.h"

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <time.h>
#include <utlist.h>

/* A request, and its answer in `out`. */
struct control {
    struct memory_census census; /* for /monitor/statistics and /monitor/machine */
    struct machine_use *machine; /* for /monitor/machine */
    struct wire *w;
    struct http_request *r;
    const cJSON *body; /* of a POST; NULL: there is none */
    struct buf out;
    const char *type;
};

/* Each endpoint returns the HTTP status. For 4xx, `out` contains the reason as text. */
typedef int (*endpoint)(struct control *c);

static int refuse(struct control *c, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static int refuse(struct control *c, int status, const char *fmt, ...)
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

static const char *text_of(struct control *c, const char *name)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(c->body, name));
}

static bool flag_of(struct control *c, const char *name)
{
    return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(c->body, name));
}

static double number_of(struct control *c, const char *name, double fallback)
{
    const cJSON *v = cJSON_GetObjectItemCaseSensitive(c->body, name);
    return cJSON_IsNumber(v) && v->valuedouble >= -1 && v->valuedouble < 1e12 ? v->valuedouble : fallback;
}

/* The index of `name` in `names`, or -1. */
static int name_index(const char *const *names, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcmp(names[i], name) == 0) return i;
    return -1;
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
    buf_adds(&c->out, "}\n");
    return 200;
}

static int get_state(struct control *c)
{
    long long from, n;
    if (!query_number(c, "from", 0, &from) || !query_number(c, "n", UINT32_MAX, &n) || from < 0 || n < 0 ||
        from > UINT32_MAX || n > UINT32_MAX)
        return refuse(c, 400, "from and n must be non-negative numbers");
    master_write_state(c->w->m, (uint32_t)from, (uint32_t)n, &c->out);
    return 200;
}

static int get_slaves(struct control *c)
{
    master_write_agents(c->w->m, &c->out);
    return 200;
}

static int get_statistics(struct control *c)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (c->w->runner)
        runner_write_statistics(c->w->runner, &c->census, (double)now.tv_sec + (double)now.tv_nsec / 1e9, &c->out);
    else
        buf_adds(&c->out, "[]\n"); /* simulated tasks use nothing */
    return 200;
}

static int get_machine(struct control *c)
{
    if (!c->machine || !c->w->runner) return refuse(c, 404, "simulated tasks have no machine");

    long long names_images;
    if (!query_number(c, "images", 0, &names_images)) return refuse(c, 400, "images must be 0 or 1");
    machine_use_write(c->machine, c->w->runner, &c->census, names_images != 0, &c->out);
    return 200;
}

/* ---------------- files ---------------- */

/* Opens the path of the query. If the result is negative, the answer is complete and its status is in *ret_status. */
static int open_path(struct control *c, struct buf *path, int *ret_status)
{
    if (!query_text(c, "path", path) || !path->len) {
        *ret_status = refuse(c, 400, "Expecting 'path=value' in query.");
        return -1;
    }
    int fd = strlen(buf_cstr(path)) == path->len ? files_open(c->w->work_dir, buf_cstr(path)) : ERR_REFUSED;
    if (fd == ERR_REFUSED) *ret_status = refuse(c, 403, "The path is inaccessible");
    if (fd < 0 && fd != ERR_REFUSED) *ret_status = refuse(c, 404, "no such file");
    return fd;
}

static int read_error(struct control *c, int err)
{
    if (err == ERR_UNSUPPORTED) return refuse(c, 400, "Cannot read a directory.");
    return refuse(c, 500, "%s", err_str(err));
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
    if (!query_number(c, "offset", -1, &offset)) return refuse(c, 400, "Failed to parse offset.");
    if (offset < -1) return refuse(c, 400, "Negative offset provided: %lld.", offset);
    if (!query_number(c, "length", -1, &length)) return refuse(c, 400, "Failed to parse length.");
    if (length < -1) return refuse(c, 400, "Negative length provided: %lld.", length);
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
        return refuse(c, 413, "larger than %u bytes: use /files/read", LIMIT_LOCAL_DOWNLOAD_BYTES);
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
    if (fd == ERR_REFUSED) return refuse(c, 403, "The path is inaccessible");
    if (fd < 0) return refuse(c, 404, "no such file");
    return send_file(c, fd, "text/plain; charset=utf-8");
}

static int get_browse(struct control *c)
{
    struct buf path = { 0 };
    int status = 200, fd = open_path(c, &path, &status);
    int err = fd >= 0 ? files_list(c->w->work_dir, fd, buf_cstr(&path), &c->out) : 0;
    if (err == ERR_UNSUPPORTED) status = refuse(c, 400, "not a directory");
    buf_release(&path);
    return status;
}

/* ---------------- faults ---------------- */

static bool fault_of(struct control *c, struct fault *f)
{
    static const char *const actions[] = { "drop", "delay", "duplicate", "reorder" };
    const char *action = text_of(c, "action"), *name = text_of(c, "message"), *dir = text_of(c, "direction");
    if (!action || !name || !dir || strlen(name) >= sizeof(f->name)) return false;
    int index = name_index(actions, 4, action);
    bool in = strcmp(dir, "in") == 0, out = strcmp(dir, "out") == 0;
    if (index < 0 || (!in && !out)) return false;
    *f = (struct fault){ .action = (enum fault_action)index, .incoming = in };
    snprintf(f->name, sizeof(f->name), "%s", name);
    double count = number_of(c, "count", 1);
    f->count = count < 0 ? UINT32_MAX : (uint32_t)count;
    f->skip = (uint32_t)number_of(c, "skip", 0);
    f->delay_ms = (int64_t)number_of(c, "delay_ms", 0);
    return true;
}

static int post_faults(struct control *c)
{
    struct fault f;
    if (!fault_of(c, &f))
        return refuse(c, 400, "expecting action (drop, delay, duplicate, reorder), direction (in, out) and message");
    if (faults_add(c->w->faults, &f)) return refuse(c, 409, "no more than %d rules", LIMIT_LOCAL_FAULTS);
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_faults_clear(struct control *c)
{
    faults_clear(c->w->faults);
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int get_faults(struct control *c)
{
    const struct fault *v;
    uint32_t n = faults_list(c->w->faults, &v);
    buf_addc(&c->out, '[');
    for (uint32_t i = 0; i < n; i++) {
        buf_addf(&c->out, "%s{\"direction\":\"%s\",\"message\":", i ? "," : "", v[i].incoming ? "in" : "out");
        text_json_string(&c->out, str_c(v[i].name), false);
        buf_addf(&c->out, ",\"left\":%u,\"hits\":%llu}", v[i].count, (unsigned long long)v[i].hits);
    }
    buf_adds(&c->out, "]\n");
    return 200;
}

/* ---------------- agents, offers, tasks, the master ---------------- */

static struct agent *agent_of(struct control *c)
{
    const char *name = text_of(c, "agent");
    return name ? master_find_agent(c->w->m, name) : NULL;
}

static int post_lose(struct control *c)
{
    static const char *const losses[] = { "disconnect", "unreachable", "gone", "restart" };
    const char *how = text_of(c, "how");
    /* No default text here: gcc 12 at -O2 drops a comparison of the table with `how ? how : "unreachable"`. */
    int loss = how ? name_index(losses, 4, how) : AGENT_LOSS_UNREACHABLE;
    struct agent *a = agent_of(c);
    if (!a) return refuse(c, 404, "no such agent");
    if (loss < 0) return refuse(c, 400, "\"how\" must be disconnect, unreachable, gone or restart");
    if (master_lose_agent(c->w->m, a, (enum agent_loss)loss, flag_of(c, "kill_tasks"), wire_now(c->w)))
        return refuse(c, 409, "the agent is already in that state, or gone");
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_return(struct control *c)
{
    struct agent *a = agent_of(c);
    if (!a) return refuse(c, 404, "no such agent");
    if (master_return_agent(c->w->m, a, flag_of(c, "kill_tasks"), wire_now(c->w)))
        return refuse(c, 409, "the agent is connected, or permanently gone");
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_add(struct control *c)
{
    const struct options *o = &c->w->options;
    const char *resources = text_of(c, "resources"), *attributes = text_of(c, "attributes"),
               *hostname = text_of(c, "hostname");
    struct agent_spec spec = { str_c(resources ? resources : o->agent_resources),
                               str_c(attributes ? attributes : o->attributes),
                               str_c(hostname ? hostname : o->agent_hostname) };
    struct buf err_text = { 0 };
    double n = number_of(c, "n", 1);
    int status = 200;
    if (n < 1 || n > LIMIT_LOCAL_AGENTS) return refuse(c, 400, "n is 1 to %d", LIMIT_LOCAL_AGENTS);
    int err = master_add_agents(c->w->m, &spec, (uint32_t)n, wire_now(c->w), &err_text);
    if (err) {
        status = refuse(c, 400, "%s", err_text.len ? buf_cstr(&err_text) : err_str(err));
    } else {
        buf_adds(&c->out, "{}\n");
    }
    buf_release(&err_text);
    return status;
}

static int post_failover(struct control *c)
{
    int64_t down = (int64_t)number_of(c, "down_ms", 0), after = (int64_t)number_of(c, "agents_after_ms", 0),
            spread = (int64_t)number_of(c, "agents_spread_ms", 0);
    if (down < 0 || spread < 0) return refuse(c, 400, "times are milliseconds");
    if (wire_failover(c->w, down, after, spread)) return refuse(c, 409, "the master is down");
    buf_addf(&c->out, "{\"id\":\"%s\"}\n", master_id(c->w->m));
    return 200;
}

static int post_rescind(struct control *c)
{
    uint32_t n = master_rescind(c->w->m, text_of(c, "offer"), wire_now(c->w));
    buf_addf(&c->out, "{\"rescinded\":%u}\n", n);
    return 200;
}

static int post_task(struct control *c)
{
    const char *id = text_of(c, "task"), *state = text_of(c, "state"), *reason = text_of(c, "reason");
    struct task *t = id ? master_find_task(c->w->m, text_of(c, "framework"), id) : NULL;
    const ProtobufCEnumValue *s =
        state ? protobuf_c_enum_descriptor_get_value_by_name(&mesos__task_state__descriptor, state) : NULL;
    const ProtobufCEnumValue *why =
        reason ? protobuf_c_enum_descriptor_get_value_by_name(&mesos__task_status__reason__descriptor, reason) : NULL;
    if (!t) return refuse(c, 404, "no such task at any agent");
    if (!s || (reason && !why))
        return refuse(c, 400, "expecting state (TASK_FAILED, ...) and a reason (REASON_...) or none");
    if (task_is_real(t)) return refuse(c, 409, "the task is not simulated: kill its processes instead");
    master_task_event(c->w->m, t, (Mesos__TaskState)s->value, why ? why->value : -1, text_of(c, "message"),
                      wire_now(c->w));
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_script(struct control *c)
{
    const char *label = text_of(c, "label"), *value = text_of(c, "value"), *script = text_of(c, "script");
    struct buf err_text = { 0 };
    int status = 200;
    if (!label || !value || !script) return refuse(c, 400, "expecting label, value and script");
    int err = master_add_script(c->w->m, label, value, str_c(script), &err_text);
    if (err) {
        status = refuse(c, 400, "%s", err_text.len ? buf_cstr(&err_text) : err_str(err));
    } else {
        buf_adds(&c->out, "{}\n");
    }
    buf_release(&err_text);
    return status;
}

/* Acts as if the connection to the scheduler had broken. */
static int post_disconnect(struct control *c)
{
    const char *id = text_of(c, "framework");
    if (!id || master_disconnect(c->w->m, id, wire_now(c->w))) return refuse(c, 404, "no such connected framework");
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_teardown(struct control *c)
{
    const char *id = text_of(c, "framework");
    if (!id || master_teardown(c->w->m, id, wire_now(c->w))) return refuse(c, 404, "no such framework");
    buf_adds(&c->out, "{}\n");
    return 200;
}

static int post_response(struct control *c)
{
    const char *path = text_of(c, "path"), *body = text_of(c, "body");
    if (!path || !body) return refuse(c, 400, "path and body must be strings");
    if (!c->w->responses) c->w->responses = cJSON_CreateObject();
    cJSON_DeleteItemFromObjectCaseSensitive(c->w->responses, path);
    cJSON_AddStringToObject(c->w->responses, path, body);
    buf_adds(&c->out, "{}\n");
    return 200;
}

/* Returns whether a test has set the response to this request, which is then in `out`. */
static bool add_given_response(struct control *c)
{
    const cJSON *given;
    cJSON_ArrayForEach(given, c->w->responses)
    {
        if (!str_eq(c->r->path, str_c(given->string))) continue;
        buf_adds(&c->out, given->valuestring);
        return true;
    }
    return false;
}

/* ---------------- routing ---------------- */

static const struct {
    const char *method, *path;
    endpoint fn;
} endpoints[] = {
    { "GET", "/health", get_health },
    { "GET", "/master/health", get_health },
    { "GET", "/version", get_version },
    { "GET", "/state", get_state },
    { "GET", "/master/state", get_state },
    { "GET", "/slaves", get_slaves },
    { "GET", "/master/slaves", get_slaves },
    { "GET", "/monitor/statistics", get_statistics },
    { "GET", "/monitor/machine", get_machine },
    { "GET", "/files/read", get_read },
    { "GET", "/files/download", get_download },
    { "GET", "/files/browse", get_browse },
    { "GET", "/control/faults", get_faults },
    { "POST", "/control/faults", post_faults },
    { "POST", "/control/faults/clear", post_faults_clear },
    { "POST", "/control/agents/add", post_add },
    { "POST", "/control/agents/lose", post_lose },
    { "POST", "/control/agents/return", post_return },
    { "POST", "/control/frameworks/disconnect", post_disconnect },
    { "POST", "/control/frameworks/teardown", post_teardown },
    { "POST", "/control/master/failover", post_failover },
    { "POST", "/control/offers/rescind", post_rescind },
    { "POST", "/control/responses", post_response },
    { "POST", "/control/tasks/script", post_script },
    { "POST", "/control/tasks/update", post_task },
};

static int run(struct control *c, endpoint fn)
{
    if (!c->r->body.n) return fn(c);
    cJSON *doc = cJSON_ParseWithLength(c->r->body.p, c->r->body.n);
    if (!cJSON_IsObject(doc)) {
        cJSON_Delete(doc);
        return refuse(c, 400, "the body is not a JSON object");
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
    if (!c->w->options.control && str_has_prefix(path, "/control/")) return refuse(c, 404, "no such endpoint");
    if (path.n > 9 && memcmp(path.p, "/sandbox/", 9) == 0 && str_eq(c->r->method, STR("GET"))) return get_sandbox(c);
    for (size_t i = 0; i < sizeof(endpoints) / sizeof(*endpoints); i++) {
        if (!str_eq(path, str_c(endpoints[i].path))) continue;
        known = true;
        if (str_eq(c->r->method, str_c(endpoints[i].method))) return run(c, endpoints[i].fn);
    }
    return known ? refuse(c, 405, "method not allowed") : refuse(c, 404, "no such endpoint");
}

static void respond(struct http_request *r, int status, struct control *c)
{
    logline(LOG_DEBUG, "http", "method=%s path=%s status=%d", log_value(r->method).text, log_value(r->path).text,
            status);
    http_respond_buf(r, status, c->type, NULL, 0, &c->out);
}

/* Files are read in the thread pool, since a download is large and a directory can be huge. */
struct file_request {
    uv_work_t work;
    struct http_request *original; /* NULL once it is abandoned */
    struct http_request copy;      /* of its path and query, in the arena */
    struct arena arena;
    struct control c;
    int status;
    struct file_request *next;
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

static void read_files(uv_work_t *work)
{
    struct file_request *f = work->data;
    if (is_for_statistics(&f->copy))
        memory_census_take(&f->c.census);
    else
        f->status = dispatch(&f->c);
    if (f->c.machine) machine_use_measure(f->c.machine, &f->c.census);
}

static void on_files_read(uv_work_t *work, int status)
{
    (void)status;
    struct file_request *f = work->data;
    LL_DELETE(f->c.w->file_requests, f);
    if (f->original && is_for_statistics(&f->copy)) f->status = dispatch(&f->c);
    if (f->original) respond(f->original, f->status, &f->c);
    buf_release(&f->c.out);
    free(f->c.census.processes);
    arena_release(&f->arena);
    free(f);
}

static void queue_file_request(const struct control *c)
{
    struct file_request *f = xmalloc(sizeof(*f));
    *f = (struct file_request){ .work.data = f, .original = c->r, .c = *c, .copy.method = STR("GET") };
    f->copy.path = arena_str(&f->arena, c->r->path);
    f->copy.query = arena_str(&f->arena, c->r->query);
    f->c.r = &f->copy;
    if (is_for_machine(c->r) && c->w->runner) f->c.machine = machine_use_begin(c->w->runner, &f->arena);
    LL_PREPEND(c->w->file_requests, f);
    uv_queue_work(c->w->loop, &f->work, read_files, on_files_read);
}

void control_abandoned(const struct http_request *r, void *arg)
{
    for (struct file_request *f = ((struct wire *)arg)->file_requests; f; f = f->next) {
        if (f->original != r) continue;
        f->original = NULL;
        (void)uv_cancel((uv_req_t *)&f->work);
    }
}

void control_handle(struct http_request *r, void *arg)
{
    struct control c = { .w = arg, .r = r, .type = "application/json" };
    bool is_get = str_eq(r->method, STR("GET"));
    if (is_get && add_given_response(&c))
        respond(r, 200, &c);
    else if (is_get &&
             (str_has_prefix(r->path, "/files/") || str_has_prefix(r->path, "/sandbox/") || is_for_statistics(r)))
        queue_file_request(&c);
    else
        respond(r, dispatch(&c), &c);
    buf_release(&c.out);
}
