#include "admin/api/http/access.h"
#include "admin/api/http/elsewhere.h"
#include "admin/api/http/endpoints.h"
#include "admin/api/http/redirect.h"
#include "admin/api/rpc/challenge.h"
#include "admin/api/rpc/dry_run.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "net/addr.h"

#include <stdio.h>
#include <stdlib.h>

#define UNREAD "Too many responses are waiting to be read.\n"

static void on_let_in(struct http_request *r, struct str user, void *site);

struct site *site_new(const struct site_config *c)
{
    struct site *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    s->sandbox = (struct sandbox){ .loop = c->loop, .agents = c->agents };
    s->job_usages = (struct job_usages){ .loop = c->loop, .agents = c->agents };
    s->gate = gate_new(c->loop, c->auth, on_let_in, s);
    return s;
}

void site_free(struct site *s)
{
    if (!s) return;
    page_queue_release(&s->queue);
    free(s->task_downloads);
    relays_free(s);
    gate_free(s->gate);
    free(s);
}

static bool cut_prefix(struct str *s, const char *prefix)
{
    if (!str_has_prefix(*s, prefix)) return false;
    *s = str_skip(*s, (uint32_t)strlen(prefix));
    return true;
}

/* Answers OPTIONS (200) or a method that is not allowed (405). */
static void answer_methods(struct site *s, struct http_request *r, const char *allow)
{
    struct http_header headers[CORS_HEADERS + 1];
    uint32_t n = calls_cors_headers(s->c.calls, headers);
    headers[n++] = (struct http_header){ STR("Allow"), str_c(allow) };
    bool asked = str_eq(r->method, STR("OPTIONS"));
    const char *text = asked ? allow : "Method Not Allowed\n";
    http_respond(r, asked ? 200 : 405, TYPE_TEXT, headers, n, text, strlen(text));
}

/* Whether a GET may call the method. One that does not exist is answered as such. */
static bool only_reads(struct str method)
{
    const struct method *m = method_find(method);
    return !m || !m->writes;
}

/* False: the path is not one of the RPC. */
static bool serve_rpc(struct site *s, struct http_request *r, struct str path, struct str user)
{
    bool thrift = str_eq(path, STR("/api"));
    enum rpc_form form = thrift ? RPC_TJSON : RPC_V1;
    if (!thrift && !cut_prefix(&path, "/api/v1/")) {
        if (!cut_prefix(&path, "/apibeta/")) return false;
        form = RPC_BETA;
    }
    if (path.n == 0) return false;
    /* Aurora also runs a GET of /api as a call. Without a body the answer is an error. */
    bool may_get = thrift || (form == RPC_V1 && only_reads(path));
    if (str_eq(r->method, STR("POST")) ||
        (may_get && (str_eq(r->method, STR("GET")) || str_eq(r->method, STR("HEAD")))))
        calls_serve(s->c.calls, r, form, path, user);
    else
        answer_methods(s, r, may_get ? "GET, HEAD, POST, OPTIONS" : "POST, OPTIONS");
    return true;
}

static void send_page(void *exchange)
{
    exchange_send(exchange);
}

void page_when_durable(struct site *s, struct exchange *x, void (*then)(void *x))
{
    if (!s->c.when_durable(then, x, s->c.arg)) exchange_send_text(x, 503, PAGE_NOT_READY);
}

void page_send_durable(struct site *s, struct exchange *x)
{
    if (x->request) http_charge(x->request, x->answer.body.cap);
    page_when_durable(s, x, send_page);
}

bool page_charge(struct exchange *x, size_t bytes)
{
    int status = http_answers_waiting(x->request);
    if (status)
        exchange_send_text(x, status, UNREAD);
    else
        http_charge(x->request, bytes);
    return !status;
}

/* An answer with a Location, which must live until it is sent. */
struct redirection {
    struct exchange x; /* first */
    struct http_header header;
    char location[];
};

static struct exchange *new_redirection(struct page *p)
{
    struct redirection *r = xcalloc(1, sizeof(*r) + p->location.len);
    memcpy(r->location, p->location.data, p->location.len);
    r->header = (struct http_header){ STR("Location"), { r->location, (uint32_t)p->location.len } };
    r->x =
        (struct exchange){ .answer.status = p->status, .free = exchange_free, .headers = &r->header, .n_headers = 1 };
    buf_release(&p->location);
    exchange_begin(&r->x, p->request, p->site->c.loop);
    return &r->x;
}

/* Whether the method is in the list, which is that of an Allow header. */
static bool allows(const struct route *route, struct str method)
{
    for (struct str rest = str_c(route->methods); rest.n;)
        if (str_eq(str_trim(str_cut(&rest, ',')), method)) return !str_eq(method, STR("OPTIONS"));
    return false;
}

/* What is served, and to whom. */
struct visit {
    struct http_request *request;
    const struct route *route;
    struct str rest; /* of the path */
    struct str user;
};

static bool is_change(const struct http_request *r, const struct route *route)
{
    return str_eq(r->method, STR("POST")) && !(route->traits & READ_ONLY);
}

void page_record(struct site *s, const struct http_request *r, struct str user, const char *path, int status)
{
    char outcome[12];
    (void)snprintf(outcome, sizeof(outcome), "%d", status);
    struct audit_entry e = { .user = user,
                             .client = auth_client(s->c.auth, r),
                             .method = str_c(path),
                             .outcome = str_c(outcome),
                             .detail = r->body.n ? r->body : (struct str){ 0 } };
    audit_write(auth_audit(s->c.auth), &e);
}

static void record(struct site *s, const struct visit *v, int status)
{
    if (!v->route->own_permission && is_change(v->request, v->route))
        page_record(s, v->request, v->user, v->route->path, status);
}

static void make_page(struct site *s, const struct visit *v, const struct view *view)
{
    const struct route *route = v->route;
    struct buf body = { 0 };
    struct page page = { .site = s,
                         .view = view,
                         .request = v->request,
                         .user = v->user,
                         .rest = v->rest,
                         .status = 200,
                         .content_type = route->content_type,
                         .shows_storage = route->traits & STORAGE,
                         .out = &body };
    bool changes = is_change(v->request, route); /* a handler that responds by itself ends the request */
    route->handler(&page);
    if (changes) record(s, v, page.status);
    if (page.taken) return;
    struct exchange *x = page.location.len ? new_redirection(&page)
                                           : exchange_new(v->request, page.status, page.content_type, &body, s->c.loop);
    if (route->traits & STORAGE)
        page_send_durable(s, x);
    else
        exchange_send(x);
}

static void answer_idle(struct site *s, const struct visit *v)
{
    struct http_request *r = v->request;
    const struct route *route = v->route;
    struct buf body = { 0 };
    int status = route->idle ? 200 : str_has_prefix(str_c(route->path), "/api/v1/") ? 503 : 500; /* as in Aurora */
    record(s, v, status);
    buf_adds(&body, route->idle ? route->idle : PAGE_NOT_READY);
    exchange_reply(r, status, route->idle ? route->content_type : TYPE_TEXT, &body, s->c.loop);
}

/* True: the page of another origin has sent the request, and may not. */
static bool refuse_origin(struct site *s, const struct visit *v)
{
    if (!is_change(v->request, v->route) || v->route->own_permission || calls_may_write(s->c.calls, v->request))
        return false;
    record(s, v, 403);
    exchange_reply_text(v->request, 403, ORIGIN_REFUSED "\n");
    return true;
}

/* True: the user may not have the page, and knows it. */
static bool refuse_user(struct site *s, const struct visit *v)
{
    struct http_request *r = v->request;
    struct denial why = { 0 };
    if (v->route->own_permission) return false;

    /* A browser gets the web interface without a login. It contains no data, and has the form to log in. */
    bool is_ui = v->route->handler == page_ui || v->route->handler == page_root;
    if (is_ui && auth_is_on(s->c.auth) && challenge_can_be_form(s->c.auth, r)) return false;

    enum auth_verdict verdict = is_change(r, v->route) ? auth_page(s->c.auth, v->user, v->route->path + 1, &why)
                                                       : access_check_read(s->c.auth, v->user, v->route, &why);
    if (verdict == AUTH_ALLOWED) return false;
    denial_attach(&why, r);
    buf_addc(&why.message, '\n');
    record(s, v, verdict == AUTH_LOGIN ? 401 : 403);
    if (verdict == AUTH_LOGIN)
        gate_ask_login(s->gate, r, buf_cstr(&why.message));
    else
        exchange_reply_text(r, 403, buf_cstr(&why.message));
    denial_release(&why);
    return true;
}

/* True: the client has yet to read so much that it gets no more. */
static bool refuse_greedy(const struct visit *v)
{
    struct http_request *r = v->request;
    int status = is_change(r, v->route) || site_is_health_check(r) ? 0 : http_client_overdrawn(r);
    if (status) exchange_reply_text(r, status, UNREAD);
    return status != 0;
}

/* True: the caller wants a dry run, which only the RPC has. */
static bool refuse_dry_run(struct site *s, const struct visit *v)
{
    if (!is_change(v->request, v->route) || dry_run_of_query(v->request->query) == DRY_RUN_OFF) return false;
    record(s, v, 400);
    exchange_reply_text(v->request, 400, "This endpoint does not support dryRun. Nothing was changed.\n");
    return true;
}

/* -enable_cors_for covers the pages of /api/v1 as it does the calls. answer_methods() adds the headers by itself. */
static void allow_other_origin(const struct site *s, const struct visit *v)
{
    struct http_header headers[CORS_HEADERS];
    struct str path = str_c(v->route->path);
    if (v->route->own_permission) return;
    if (cut_prefix(&path, "/api/v1") && allows(v->route, v->request->method) && calls_cors_headers(s->c.calls, headers))
        v->request->allow_origin = headers[0].value;
}

static void serve_page(struct site *s, const struct visit *v, const struct view *view)
{
    struct http_request *r = v->request;
    const struct route *route = v->route;
    if (!allows(route, r->method))
        answer_methods(s, r, route->methods);
    else if (refuse_origin(s, v) || refuse_user(s, v) || refuse_dry_run(s, v) || refuse_greedy(v))
        return;
    else if ((route->traits & STORAGE) && !s->c.leads(s->c.arg))
        answer_idle(s, v);
    else
        make_page(s, v, view);
}

/* A visit that may have to wait for its turn. */
struct queued_visit {
    struct exchange x; /* first */
    struct site *site;
    struct visit visit;
    struct arena arena; /* the strings of the visit */
};

static void free_visit(struct exchange *x)
{
    arena_release(&((struct queued_visit *)x)->arena);
    free(x);
}

static void serve_visit(struct exchange *x)
{
    struct queued_visit *q = (struct queued_visit *)x;
    struct view view;
    q->site->c.look(&view, q->site->c.arg);
    x->request->user = NULL;
    serve_page(q->site, &q->visit, &view);
    free_visit(x);
}

static void queue_visit(struct site *s, const struct visit *v)
{
    struct queued_visit *q = xcalloc(1, sizeof(*q));
    q->x.free = free_visit;
    q->site = s;
    q->visit = *v;
    q->visit.rest = arena_str(&q->arena, v->rest);
    q->visit.user = arena_str(&q->arena, v->user);
    exchange_begin(&q->x, v->request, s->c.loop);
    page_queue_submit(&s->queue, &q->x, auth_client(s->c.auth, v->request), serve_visit);
}

bool site_continue(struct site *s)
{
    relays_continue(s);
    return page_queue_continue(&s->queue);
}

bool site_is_health_check(const struct http_request *r)
{
    for (const struct route *route = endpoint_routes; route < endpoint_routes + endpoint_n_routes; route++)
        if ((route->traits & HEALTH_CHECK) && str_eq(r->path, str_c(route->path))) return true;
    return false;
}

/* True: the request is for the leader, which this scheduler is not, and has its response. */
static bool redirect_to_leader(struct site *s, struct http_request *r, const struct route *route, struct str path,
                               const struct view *view)
{
    return view->lead && endpoint_redirects(route, path) && !calls_accept_stale(r, path) &&
           redirect_request(view->lead, s->c.loop, r, flag_bool(s->c.flags, FLAG_require_https));
}

static void serve(struct site *s, struct http_request *r, struct str path, struct str user)
{
    struct view view;
    struct visit v = { .request = r, .user = user };
    s->c.look(&view, s->c.arg);
    v.route = endpoint_find(path, &v.rest); /* some are below /api/v1, where calls are, too */
    if (redirect_to_leader(s, r, v.route, path, &view)) return;
    if (!site_is_health_check(r)) elsewhere_tell_client(view.lead, flag_bool(s->c.flags, FLAG_require_https), r);
    if (v.route) allow_other_origin(s, &v);
    if (v.route && (site_is_health_check(r) || is_change(r, v.route)))
        serve_page(s, &v, &view);
    else if (v.route)
        queue_visit(s, &v);
    else if (!serve_rpc(s, r, path, user))
        exchange_reply_text(r, 404, "Not Found\n");
}

/* Whether it matters who has sent the request. Pages that everybody may read are not held up by passwords. */
static bool is_guarded(const struct site *s, const struct http_request *r, struct str path)
{
    struct str rest;
    const struct route *route = endpoint_find(path, &rest);
    if (route && auth_reads_are_private(s->c.auth)) return !(route->traits & PUBLIC);
    return auth_is_on(s->c.auth) && (!route || is_change(r, route) || (route->traits & LOGIN));
}

/* A token is checked where its request is served, because a standby may not know a new one yet. */
static void check_login(struct site *s, struct http_request *r, struct str path)
{
    struct view view;
    struct str rest;
    s->c.look(&view, s->c.arg);
    bool skips_check = !view.is_active && login_has_token(http_request_header(r, "Authorization"));
    if (!skips_check || !redirect_to_leader(s, r, endpoint_find(path, &rest), path, &view)) gate_enter(s->gate, r);
}

/* Of the request's path. False: it has been refused. */
static bool decode_path(struct http_request *r, struct buf *out)
{
    bool ok = url_decode(r->path, out, false) == 0;
    if (!ok) exchange_reply_text(r, 400, "The path has an invalid percent escape.\n");
    return ok;
}

static void on_let_in(struct http_request *r, struct str user, void *site)
{
    struct buf path = { 0 };
    if (decode_path(r, &path)) serve(site, r, buf_str(&path), user);
    buf_release(&path);
}

void site_on_abandoned(struct http_request *r, void *site)
{
    struct site *s = site;
    if (!streams_abandoned(s->c.streams, r) && !sandbox_abandoned(&s->sandbox, r) && !execs_abandoned(s->c.execs, r))
        exchange_abandoned(r, NULL);
}

void site_on_drain(struct http_request *r, void *site)
{
    struct site *s = site;
    exchange_drained(r, NULL); /* first: the others may end the request */
    streams_drained(s->c.streams, r);
    sandbox_drained(&s->sandbox, r);
    execs_drained(s->c.execs, r);
}

/* "[::1]:8081" gives "::1", and "example.com.:8081" gives "example.com". */
static struct str bare_name(struct str host)
{
    if (host.n && *host.p == '[') {
        host = (struct str){ host.p + 1, host.n - 1 };
        return str_cut(&host, ']');
    }
    struct str name = host.n ? str_cut(&host, ':') : host;
    if (name.n && name.p[name.n - 1] == '.') name.n--;
    return name;
}

static bool is_same_name(struct str name, struct str listed)
{
    listed = bare_name(listed);
    return name.n && str_eq_nocase(name, listed);
}

/* A web page can make its own name resolve to the scheduler's address (DNS rebinding). The browser then treats the
 * scheduler as part of that page's origin, and only the name in Host shows the difference. Ports, case and a final dot
 * are ignored. */
static bool host_is_allowed(const struct allowed_hosts *allowed, struct str host)
{
    /* Browsers always send Host, and DNS has no influence on an address. */
    if (!allowed->n || !host.n) return true;
    struct str name = bare_name(host);
    struct ip address;
    if (ip_parse(name, &address) == 0 || is_same_name(name, allowed->own_name)) return true;

    for (uint32_t i = 0; i < allowed->n; i++)
        if (str_eq(allowed->names[i], STR("*")) || is_same_name(name, allowed->names[i])) return true;
    return false;
}

/* True: the request names a host that is not allowed, and has been rejected. Load balancers send any name with their
 * health checks, which show nothing. */
static bool reject_foreign_host(const struct site *s, struct http_request *r)
{
    struct str host = http_request_header(r, "Host");
    if (site_is_health_check(r) || host_is_allowed(&s->c.allowed_hosts, host)) return false;

    struct buf why = { 0 };
    buf_addf(&why, "The header Host must be an address or a name in -allowed_hosts (got %s).\n", log_value(host).text);
    rejection_send(r, 403, NULL, buf_cstr(&why));
    buf_release(&why);
    return true;
}

static bool is_among(uint32_t uid, const struct str *uids, uint32_t n)
{
    int64_t allowed;
    for (uint32_t i = 0; i < n; i++)
        if (text_parse_i64(uids[i], &allowed) && allowed == uid) return true;
    return false;
}

/* True: -allowed_uids forbids the request, and it has been rejected. Tasks run as other users, and need only the public
 * pages, which show nothing without a key in their URL. */
static bool reject_foreign_user(const struct site *s, struct http_request *r, struct str path)
{
    uint32_t uid, n_allowed;
    const struct str *allowed = flag_list(s->c.flags, FLAG_allowed_uids, &n_allowed);
    if (!n_allowed) return false;
    struct str rest;
    const struct route *route = endpoint_find(path, &rest);
    if (route && (route->traits & PUBLIC)) return false;

    if (!http_request_owner(r, &uid) && is_among(uid, allowed, n_allowed)) return false;
    rejection_send(r, 403, NULL,
                   "This scheduler serves only the users of its machine in -allowed_uids, and the kernel does not name "
                   "you as one. To share a trial, start it with --logins.\n");
    return true;
}

/* True: -require_https forbids the request, and the client has been told where to go. */
static bool reject_plain_http(const struct site *s, struct http_request *r)
{
    if (!flag_bool(s->c.flags, FLAG_require_https) || !redirect_is_exposed(r) || site_is_health_check(r)) return false;

    struct view view;
    s->c.look(&view, s->c.arg);
    redirect_to_https(r, s->c.allowed_hosts.own_name.p, view.https_port);
    return true;
}

static void admit(struct site *s, struct http_request *r, struct str path)
{
    if (reject_foreign_user(s, r, path)) return;
    if (is_guarded(s, r, path))
        check_login(s, r, path);
    else
        serve(s, r, path, (struct str){ 0 });
}

void site_on_request(struct http_request *r, void *site)
{
    struct site *s = site;
    struct buf decoded = { 0 };

    /* setSecret takes no value in its query, but a client may try. */
    struct str shown = memmem(r->path.p, r->path.n, "setSecret", strlen("setSecret")) ? r->path : r->target;
    logline(LOG_DEBUG, "http", "method=%s target=%s body=%u", log_value(r->method).text, log_value(shown).text,
            r->body.n);
    if (!reject_foreign_host(s, r) && !reject_plain_http(s, r) && decode_path(r, &decoded))
        admit(s, r, buf_str(&decoded));
    buf_release(&decoded);
}
