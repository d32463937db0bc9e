/* aurora job endpoints
 *
 * With --watch, events only say when to read the list again: the scheduler alone decides what is available. The list is
 * also read periodically, which detects a leader that has frozen, and retries a reload that has failed. */
#include "admin/client/job/backends.h"
#include "admin/client/job/each_job.h"
#include "admin/client/lib/event_stream.h"
#include "admin/client/lib/http.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"
#include "core/json/tree.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

#include <stdio.h>
#include <unistd.h>

enum {
    REFRESH_MS = 2000,
    LOOKUP_MS = 10000,
    READ_TIMEOUT_MS = 3000,
    RECONNECT_MS = 250,
    MAX_SCHEDULERS = 16,
    MAX_URL_BYTES = 300
};

static struct {
    struct job_key key;
    struct backend_style style;
    const char *output, *reload;
    bool watch;
} o = { .style.format = "text" };

static const struct option options[] = {
    CHOICE("format", 0, "text,nginx,haproxy", &o.style.format,
           "HOST:PORT lines (the default), the servers of an nginx upstream, or an HAProxy backend"),
    VALUE("port", 0, "NAME", parse_text, &o.style.port, "the named port (default: the only one, or http)"),
    VALUE("backend", 0, "NAME", parse_text, &o.style.name, "the name of the HAProxy backend (default: the job's name)"),
    VALUE("output", 'o', "FILE", parse_text, &o.output,
          "replace this file instead of printing; '-' is standard output"),
    VALUE("reload", 0, "COMMAND", parse_text, &o.reload, "run this shell command after the file has been replaced"),
    FLAG("watch", 0, &o.watch, "repeat on every change, until interrupted"),
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_key_or_file, &o.key, "the job; or a job file, for its services with ports"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

struct watcher {
    struct cluster *cluster;
    const char *read_path, *events_path;
    struct event_stream events;
    struct buf published; /* the last text that was written and reloaded */
    bool has_published;
    bool is_disconnected; /* the warning has been printed */
    bool is_watching;     /* the first round is over */
    int64_t next_read_ms, next_lookup_ms;
    enum status fatal;
    /* The other schedulers of the group, which are tried in turn with the configured address. */
    char others[MAX_SCHEDULERS][MAX_URL_BYTES], current[MAX_URL_BYTES];
    uint32_t n_others, next_other;
};

/* ---- one list ---- */

static enum status emit(const struct buf *text)
{
    if (o.output) {
        enum status st = backends_write(o.output, text);
        return st || !o.reload ? st : backends_reload(o.reload);
    }
    if (text->len) (void)fwrite(text->data, 1, text->len, stdout);
    if (o.watch && !client.json) (void)putchar('\n');
    return fflush(stdout) == 0 ? STATUS_OK : fail(STATUS_FAILED, "Cannot write to standard output.");
}

/* Names are looked up again now and then, and after a failed reload, whose cause may be one of them. */
static enum status render(struct watcher *w, const struct api_job_endpoints_result *r, struct buf *text,
                          struct buf *problem)
{
    if (!w->has_published || client_now_ms() >= w->next_lookup_ms) {
        agent_names_expire(&o.style.names);
        w->next_lookup_ms = client_now_ms() + LOOKUP_MS;
    }
    enum backends_outcome outcome = backends_render(r, &o.style, text, problem);

    /* Later the empty list is published: the old addresses are dead, and other jobs will get their ports. */
    if (outcome == BACKENDS_NONE_FITS && !w->is_watching) return fail(STATUS_PARAMETER, "%s", buf_cstr(problem));
    /* A load balancer that runs still has the addresses of the old list. */
    if (outcome == BACKENDS_NO_NAME_SERVER && o.output && access(o.output, F_OK) == 0)
        return fail(STATUS_FAILED, "No name server responds. %s stays as it is.", o.output);
    return STATUS_OK;
}

/* Does nothing if the text is the one that was published last. */
static enum status publish(struct watcher *w, const struct api_job_endpoints_result *r)
{
    struct buf text = { 0 }, problem = { 0 };
    enum status st = STATUS_OK;
    if (client.json) {
        json_write(&text, &api_job_endpoints_result_desc, r, JSON_PLAIN);
        buf_addc(&text, '\n');
    } else {
        st = render(w, r, &text, &problem);
    }

    if (!st && (!w->has_published || strcmp(buf_cstr(&text), buf_cstr(&w->published)) != 0)) {
        if (problem.len) warn("%s", buf_cstr(&problem));
        if (!r->n_endpoints) warn("%s has no available instances.", o.key.text);
        st = emit(&text);
        w->has_published = !st;
        buf_set(&w->published, str_c(buf_cstr(&text)));
    }
    buf_release(&text);
    buf_release(&problem);
    return st;
}

/* STATUS_NETWORK, without a message: the response has no list. */
static enum status publish_response(struct watcher *w, struct str body)
{
    struct arena a = { 0 };
    struct api_response r = { 0 };
    int err = json_read(body.p, body.n, &api_response_desc, &r, &a, 0, NULL);
    bool has_list = !err && r.response_code == API_RESPONSE_CODE_OK && r.result && r.result->job_endpoints_result;
    enum status st = has_list ? publish(w, r.result->job_endpoints_result) : STATUS_NETWORK;
    arena_release(&a);
    return st;
}

static enum status publish_once(struct watcher *w)
{
    struct rpc_page page = { 0 };
    enum status st = rpc_wait_ready(w->cluster);
    if (!st) st = rpc_get_page(w->cluster, w->read_path, &client.arena, &page);
    if (!st) st = publish_response(w, page.body);
    if (st != STATUS_NETWORK) return st;
    return fail(STATUS_REFUSED, "The scheduler did not return the endpoints (HTTP status %ld).", page.status);
}

/* ---- watching ---- */

/* Never falls back from HTTPS to HTTP. */
static void learn_schedulers(struct watcher *w, const struct node *others)
{
    const char *scheme = cluster_scheme_of_others(w->cluster, others);
    if (!node_count(others)) return;
    w->n_others = 0;
    for (const struct node *n = others->first; n && w->n_others < MAX_SCHEDULERS - 1; n = n->next) {
        char *url = w->others[w->n_others];
        if (n->kind != NODE_STRING || n->string.n >= MAX_URL_BYTES) continue;
        (void)snprintf(url, MAX_URL_BYTES, "%.*s", STR_ARG(n->string));
        w->n_others += strncmp(url, scheme, strlen(scheme)) == 0;
    }
    if (w->cluster->url == w->current) memcpy(w->others[w->n_others++], w->current, MAX_URL_BYTES);
}

static void try_next_scheduler(struct watcher *w)
{
    w->cluster->url = NULL;
    if (w->next_other >= w->n_others) {
        w->next_other = 0;
        return;
    }
    memcpy(w->current, w->others[w->next_other++], MAX_URL_BYTES);
    w->cluster->url = w->current;
}

static void on_event(struct str kind, struct str data, void *arg)
{
    struct watcher *w = arg;
    struct arena a = { 0 };
    const struct node *event = node_read(data, &a);
    learn_schedulers(w, node_member(event, "others"));
    if (!str_eq(kind, STR("task")) || node_member(event, "available")) w->next_read_ms = 0;
    arena_release(&a);
}

/* Returns false if this scheduler is of no use. The last list stays in place then. */
static bool refresh_if_due(void *arg)
{
    struct watcher *w = arg;
    if (client_now_ms() < w->next_read_ms) return true;
    struct http_exchange x = { .cluster = w->cluster, .path = w->read_path, .timeout_ms = READ_TIMEOUT_MS };
    http_run(&x);
    enum status st = publish_response(w, str_c(buf_cstr(&x.answer)));
    w->next_read_ms = client_now_ms() + REFRESH_MS;

    bool failed = st == STATUS_NETWORK;
    if (failed && x.status && !x.is_explained) buf_addf(&x.error, "HTTP status %ld", x.status);
    if ((x.is_untrusted || x.status == 401) && !w->has_published)
        w->fatal = fail(STATUS_AUTH, "Cannot read the endpoints: %s", buf_cstr(&x.error));
    else if (failed && !w->is_disconnected)
        warn("Cannot read the endpoints (%s). Keeping the last list and retrying.", buf_cstr(&x.error));
    if (!failed && w->is_disconnected) say("Connected to the scheduler again.");
    w->is_disconnected = failed;
    if (st == STATUS_FAILED && !o.output) w->fatal = st; /* the reader of the output has gone */
    http_release(&x);
    return !failed && !w->fatal;
}

static bool on_piece(struct str piece, void *arg)
{
    struct watcher *w = arg;
    event_stream_feed(&w->events, piece);
    return refresh_if_due(w);
}

static enum status watch(struct watcher *w)
{
    w->is_watching = true;
    for (struct wait retry = { .pause_ms = RECONNECT_MS }; !w->fatal && wait_round(&retry);) {
        struct http_exchange x = {
            .cluster = w->cluster, .path = w->events_path, .on_piece = on_piece, .on_tick = refresh_if_due, .arg = w
        };
        w->next_read_ms = 0;
        if (refresh_if_due(w)) http_run(&x);
        http_release(&x);
        buf_reset(&w->events.text);
        try_next_scheduler(w);
    }
    return w->fatal;
}

static enum status list_endpoints(struct cluster *c)
{
    static struct watcher w = { .events = { .on_event = on_event, .arg = &w } };
    w.cluster = c;
    w.has_published = false;
    if (o.reload && !o.output) return usage_error(&job_endpoints, "--reload requires --output with a file");
    if (client.json && strcmp(o.style.format, "text") != 0)
        return usage_error(&job_endpoints, "--json and --format exclude each other");
    if (!o.style.name) o.style.name = arena_str(&client.arena, o.key.job.name).p;
    if (!identifier_valid(str_c(o.style.name)))
        return usage_error(&job_endpoints, "--backend may contain only letters, digits, '_', '.' and '-' (got '%s')",
                           o.style.name);

    const char *job = job_key_text(&o.key.job, &client.arena).p;
    w.read_path = textf("/api/v1/getJobEndpoints?job=%s", job);
    w.events_path = textf("/api/v1/events?kind=task&job=%s", job);

    /* Errors in the first round are mistakes in the command line. Later ones are retried. */
    enum status st = publish_once(&w);
    return st || !o.watch ? st : watch(&w);
}

static bool serves_a_port(const struct api_job_configuration *job)
{
    return job->task_config->is_service && task_has_ports(job->task_config);
}

static enum status run(void)
{
    if (o.output && strcmp(o.output, "-") == 0) o.output = NULL;

    /* A load balancer's list is that of one job. */
    bool takes_one = o.watch || o.output || strcmp(o.style.format, "text") != 0;
    struct each_job how = { .act = list_endpoints, .heading = "Endpoints of", .wants = serves_a_port };
    return takes_one ? for_only_job(&o.key, how) : for_key_or_file(&o.key, how);
}

const struct verb job_endpoints = {
    .name = "endpoints",
    .summary = "List the addresses of a job's available instances, for a load balancer",
    .description = "An instance is available if it is running, healthy, reachable and not being stopped. With --watch, "
                   "the last list stays in place while no scheduler responds. See docs/reference/edge.md.",
    .options = options,
    .run = run,
};
