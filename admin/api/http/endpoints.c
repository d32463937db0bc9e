#include "admin/api/http/endpoints.h"

#include "admin/server/cluster/group_status.h"
#include "admin/server/cluster/lead.h"
#include "admin/server/cluster/peers.h"
#include "admin/api/http/assets.h"
#include "admin/api/http/elsewhere.h"
#include "admin/server/config/settings.h"
#include "admin/server/process/metrics.h"
#include "core/base/logline.h"
#include "core/json/write.h"
#include "log/stream.h"
#include "mesos/driver.h"

#include <assert.h>
#include <unistd.h>

#define GET "HEAD, GET, OPTIONS"
#define POST "POST, OPTIONS"
#define ANY "HEAD, DELETE, POST, GET, OPTIONS, PUT"

const struct route endpoint_routes[] = {
    { "/", GET, page_root, "text/html", .traits = ALL_USERS,
      .about = "the list of pages, from which a browser goes on to /scheduler" },
    { "/index.html", GET, page_index, "text/html", .traits = ALL_USERS, .about = "the list of pages" },
    { "/scheduler", GET, page_ui, TYPE_HTML, .traits = LEADER | ALL_USERS | LINK, .about = "the web interface" },
    { "/scheduler/", GET, page_ui, NULL, .traits = LEADER | ALL_USERS },
    { "/applications/", GET, page_ui, NULL, .traits = LEADER | ALL_USERS },
    { "/updates", GET, page_ui, TYPE_HTML, .traits = LEADER | ALL_USERS | LINK,
      .about = "job updates, in the web interface" },
    { "/updates/", GET, page_ui, NULL, .traits = LEADER | ALL_USERS },
    { "/graphview", GET, page_ui, TYPE_HTML, .traits = ALL_USERS | LINK, .about = "graphs of metrics" },
    { "/graphview/", GET, page_ui, NULL, .traits = ALL_USERS },
    { "/assets/", GET, page_asset, NULL, .traits = PUBLIC, .about = "static files of the web interface" },
    { "/agents", GET, page_agents, TYPE_HTML, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "agents, their attributes and maintenance mode" },
    { "/slaves", GET, page_agents, TYPE_HTML, .traits = LEADER | STORAGE | ALL_USERS },
    { "/offers", GET, page_offers, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "held Mesos offers", .idle = "[]" },
    { "/pendingtasks", GET, page_pendingtasks, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "pending tasks, with reasons", .idle = "[]" },
    { "/state", GET, page_state, TYPE_JSON, .traits = LEADER | STORAGE | LINK, .about = "active tasks by agent",
      .idle = "{\"taskConfigs\":{},\"agents\":{}}" },
    { "/cron", GET, page_cron, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "the schedules of cron jobs", .idle = "{\"scheduled\":{}}" },
    { "/tiers", GET, page_tiers, TYPE_JSON, .traits = LEADER | ALL_USERS | LINK, .about = "the tiers" },
    { "/maintenance", GET, page_maintenance, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "hosts in maintenance, with their remaining tasks" },
    { "/massfailure", "HEAD, POST, GET, OPTIONS", page_massfailure, TYPE_JSON,
      .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "tasks held by the mass-failure circuit breaker; POST releases them" },
    { "/quotas", GET, page_quotas, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "quotas (?role=)" },
    { "/utilization", GET, page_utilization, TYPE_HTML, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "resource usage by kind, role and job" },
    { "/utilization/", GET, page_utilization, TYPE_HTML, .traits = LEADER | STORAGE | ALL_USERS },
    { "/mname", ANY, page_mname, TYPE_BYTES, .traits = LEADER | STORAGE | ALL_USERS | READ_ONLY,
      .about = "usage of /mname/" },
    { "/mname/", ANY, page_mname, TYPE_BYTES, .traits = LEADER | STORAGE | ALL_USERS | READ_ONLY,
      .about = "redirects to the HTTP port of a task: /mname/ROLE/ENVIRONMENT/JOB/INSTANCE/PATH" },
    { "/structdump", GET, page_dump_usage, TYPE_HTML, .traits = ALL_USERS, .about = "usage of /structdump/" },
    { "/structdump/task/", GET, page_dump_task, TYPE_HTML, .traits = STORAGE | ALL_USERS,
      .about = "a stored task: /structdump/task/ID" },
    { "/structdump/cron/", GET, page_dump_cron, TYPE_HTML, .traits = STORAGE | ALL_USERS,
      .about = "a stored cron job: /structdump/cron/ROLE/ENVIRONMENT/JOB" },
    { "/api/v1", GET, page_methods, TYPE_JSON, .traits = LEADER | ALL_USERS | LINK, .about = "methods of the RPC" },
    { "/api/v1/openapi.json", GET, page_openapi, TYPE_JSON, .traits = LEADER | ALL_USERS | LINK,
      .about = "OpenAPI 3 description of the RPC" },
    { "/api/v1/events", "GET, OPTIONS", page_events, "text/event-stream", .traits = ALL_USERS | LINK,
      .about = "event stream (docs/reference/api.md)",
      .parameters = "kind:string role:string job:string recent:integer lastEventId:string" },
    { "/api/v1/cluster", GET, page_cluster, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "the cluster at a glance" },
    { "/api/v1/check", GET, page_check, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "which features of jobs each agent supports", .parameters = "survey:integer census:integer" },
    { "/api/v1/history", GET, page_history, TYPE_JSON, .traits = LEADER | ALL_USERS | LINK,
      .about = "tasks in the last 24 hours (?since=MS&points=N)", .parameters = "since:integer points:integer" },
    { "/api/v1/targets", GET, page_targets, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS | LINK,
      .about = "ports of running tasks, for Prometheus" },
    { "/api/v1/output", "GET, OPTIONS", page_output, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "output of a task (?task=ID&file=stdout)",
      .parameters = "task:string sidecar:string file:string offset:integer length:integer own:integer executor:integer "
                    "since:integer until:integer" },
    { "/api/v1/files", "GET, OPTIONS", page_files, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "the files of a task (?task=ID&path=DIRECTORY)",
      .parameters = "task:string sidecar:string path:string" },
    { "/api/v1/usage", "GET, OPTIONS", page_usage, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "resource usage of a task (?task=ID)", .parameters = "task:string sidecar:string" },
    { "/api/v1/download", "GET, OPTIONS", page_download, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "a file of a task (?task=ID&file=NAME)",
      .parameters = "task:string sidecar:string file:string offset:integer skip:integer", .file_type = TYPE_BYTES },
    { "/taskfiles/", "GET, OPTIONS", page_taskfiles, TYPE_BYTES, .traits = LEADER | STORAGE | PUBLIC,
      .about = "the files of a starting task, for its agent: /taskfiles/ID/TOKEN" },
    { "/api/v1/jobusage", "GET, OPTIONS", page_job_usage, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "resource usage of a job's instances (?job=ROLE/ENVIRONMENT/NAME)",
      .parameters = "job:string from:integer" },
    { "/api/v1/machine", "GET, OPTIONS", page_machine, TYPE_JSON, .traits = LEADER | STORAGE | ALL_USERS,
      .about = "on one server, the real use of memory, CPUs and disks, and what uses them" },
    { "/api/v1/exec", POST, page_exec, TYPE_JSON, .traits = LEADER | STORAGE,
      .about = "runs a command in a task's container", .body_type = TYPE_JSON, .file_type = "application/x-ndjson",
      .own_permission = "task:exec" },
    { "/api/v1/exec/input", POST, page_exec_input, TYPE_JSON, .traits = LEADER | STORAGE,
      .about = "sends input to such a command (?session=ID)",
      .parameters = "session:string rows:integer columns:integer eof:integer", .body_type = TYPE_BYTES,
      .own_permission = "task:exec" },
    { "/api/v1/transfer", POST, page_transfer, TYPE_JSON, .traits = LEADER | STORAGE,
      .about = "a piece of the archive of exportVolume or importVolume (docs/reference/volumes.md)",
      .parameters = "id:string action:string offset:integer expected:integer sum:integer", .body_type = TYPE_BYTES,
      .file_type = TYPE_BYTES, .own_permission = "exportVolume or importVolume" },
    { "/tasktransfer", POST, page_task_transfer, TYPE_BYTES, .traits = LEADER | STORAGE | PUBLIC,
      .about = "the same for the task on the volume's agent", .own_permission = "Aurora-Ticket" },
    { "/apibeta", GET, page_apibeta, NULL, .traits = LEADER | ALL_USERS, .about = "redirects to /apihelp/index.html" },
    { "/apihelp/index.html", GET, page_apihelp, TYPE_HTML, .traits = LEADER | ALL_USERS | LINK,
      .about = "methods of the RPC, as HTML" },
    { "/health", GET, page_health, TYPE_TEXT, .traits = PUBLIC | HEALTH_CHECK | LINK,
      .about = "liveness check: OK if the process responds" },
    { "/healthz", GET, page_health, TYPE_TEXT, .traits = PUBLIC | HEALTH_CHECK },
    { "/leaderhealth", GET, page_leaderhealth, TYPE_TEXT, .traits = PUBLIC | HEALTH_CHECK | LINK,
      .about = "whether this scheduler is the leader" },
    { "/replica", GET, page_replica, TYPE_JSON, .traits = ALL_USERS | LINK,
      .about = "status of this scheduler's replica of the replicated log" },
    { "/release", GET, page_release, TYPE_JSON, .traits = ALL_USERS | LINK,
      .about = "this scheduler's release, and the features that its flags turn off" },
    { "/services", GET, page_services, TYPE_JSON, .traits = ALL_USERS | LINK,
      .about = "state of the scheduler's services" },
    { "/vars", GET, page_vars, TYPE_TEXT, .traits = ALL_USERS | LINK, .about = "metrics as text" },
    { "/vars.json", GET, page_vars_json, TYPE_JSON, .traits = ALL_USERS | LINK, .about = "metrics as JSON" },
    { "/metrics", GET, page_metrics, TYPE_METRICS, .traits = ALL_USERS | LINK,
      .about = "metrics for Prometheus (docs/monitoring.md)" },
    { "/graphdata/", GET, page_graphdata, TYPE_JSON, .traits = ALL_USERS | LINK,
      .about = "time series (?metrics=a,b&since=MS)" },
    { "/graphdata", GET, page_graphdata, TYPE_JSON, .traits = ALL_USERS },
    { "/threads", GET, page_threads, TYPE_TEXT, .traits = ALL_USERS | LINK, .about = "threads of the process" },
    { "/contention", GET, page_contention, TYPE_TEXT, .traits = ALL_USERS | LINK,
      .about = "threads blocked on disk I/O" },
    { "/logconfig", "HEAD, POST, GET, OPTIONS", page_logconfig, TYPE_HTML, .traits = ALL_USERS | LINK,
      .about = "level of the process log" },
    { "/quitquitquit", POST, page_quit, TYPE_TEXT, .traits = 0,
      .about = "shuts the scheduler down gracefully; another one takes over" },
    { "/abortabortabort", POST, page_abort, TYPE_TEXT, .traits = 0, .about = "makes the scheduler exit immediately" },
    { "/login", GET, page_login, TYPE_TEXT, .traits = ALL_USERS | LOGIN,
      .about = "prompts a browser for credentials, then redirects to the web interface" },
};
const size_t endpoint_n_routes = sizeof(endpoint_routes) / sizeof(endpoint_routes[0]);

const struct route *endpoint_find(struct str path, struct str *rest)
{
    for (size_t i = 0; i < endpoint_n_routes; i++) {
        const struct route *r = &endpoint_routes[i];
        uint32_t n = (uint32_t)strlen(r->path);
        bool is_folder = n > 1 && r->path[n - 1] == '/';
        if (is_folder ? path.n < n : path.n != n) continue;
        if (memcmp(path.p, r->path, n) != 0) continue;
        *rest = (struct str){ path.p + n, path.n - n };
        return r;
    }
    return NULL;
}

bool endpoint_redirects(const struct route *route, struct str path)
{
    if (route && path.n == strlen(route->path)) return route->traits & LEADER;

    /* Like Aurora, this compares beginnings, not folders: /statement redirects because /state does. Two beginnings have
     * no row: that of the RPC, and that of the files of Aurora's own web interface. */
    if (str_has_prefix(path, "/api") || str_has_prefix(path, "/assets/scheduler")) return true;
    for (const struct route *r = endpoint_routes; r < endpoint_routes + endpoint_n_routes; r++) {
        size_t n = strlen(r->path);
        n -= r->path[n - 1] == '/';
        if ((r->traits & LEADER) && path.n >= n && memcmp(path.p, r->path, n) == 0) return true;
    }
    return false;
}

void page_refuse(struct page *p, int status, const char *text)
{
    p->status = status;
    buf_adds(p->out, text);
}

bool rejection_is_json(const struct http_request *r)
{
    struct str prefix = STR("/api/v1/"), rest;
    return r->path.n > prefix.n && memcmp(r->path.p, prefix.p, prefix.n) == 0 && !endpoint_find(r->path, &rest);
}

static enum api_response_code response_code_of(int status)
{
    if (status == 401 || status == 403) return API_RESPONSE_CODE_AUTH_FAILED;
    return status == 503 ? API_RESPONSE_CODE_ERROR_TRANSIENT : API_RESPONSE_CODE_INVALID_REQUEST;
}

void rejection_send(struct http_request *r, int status, const struct http_header *header, const char *line)
{
    assert(status >= 400);
    if (!rejection_is_json(r)) {
        http_respond(r, status, TYPE_TEXT, header, header != NULL, line, strlen(line));
        return;
    }

    struct rpc_answer answer = { 0 };
    struct str message = { line, (uint32_t)strcspn(line, "\n") };
    rpc_write_error(RPC_V1, status, response_code_of(status), NULL, message, &answer);
    http_respond_buf(r, status, answer.content_type, header, header != NULL, &answer.body);
}

/* ---------------- the web interface ---------------- */

static void serve_asset(struct page *p, struct str name, const char *others)
{
    p->taken = assets_respond(p->request, name, others);
    if (p->taken) return;
    p->content_type = TYPE_TEXT;
    page_refuse(p, 404, "Not Found\n");
}

void page_ui(struct page *p)
{
    struct buf others = { 0 };
    elsewhere_write(p->view->lead, false, &others);
    serve_asset(p, STR("index.html"), buf_cstr(&others));
    buf_release(&others);
}

void page_asset(struct page *p)
{
    serve_asset(p, p->rest, "");
}

/* A page that a browser can open to be asked for a password. */
void page_login(struct page *p)
{
    struct site *s = p->site;
    if (auth_is_on(s->c.auth) && !p->user.p) {
        p->taken = true;
        gate_ask_login(s->gate, p->request, "Authentication required.\n");
        return;
    }
    p->status = 303;
    buf_adds(&p->location, "/scheduler");
}

/* ---------------- HTML ---------------- */

void html_escape(struct str s, struct buf *out)
{
    static const char *const entities[UINT8_MAX + 1] = {
        ['<'] = "&lt;", ['>'] = "&gt;", ['&'] = "&amp;", ['"'] = "&quot;", ['\''] = "&#39;",
    };
    for (uint32_t i = 0; i < s.n; i++) {
        const char *entity = entities[(uint8_t)s.p[i]];
        if (entity)
            buf_adds(out, entity);
        else
            buf_addc(out, s.p[i]);
    }
}

/* `meta` is HTML. */
static void html_begin_with(struct buf *out, const char *meta, const char *title, const char *heading)
{
    buf_addf(out, "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">%s<title>", meta);
    html_escape(str_c(title), out);
    buf_adds(out, "</title>\n<style>body{font:14px sans-serif;margin:2em}table{border-collapse:collapse}"
                  "td,th{border:1px solid #ccc;padding:.3em .6em;text-align:left}</style></head><body>\n<h1>");
    html_escape(str_c(heading), out);
    buf_adds(out, "</h1>\n");
}

void html_begin(struct buf *out, const char *title, const char *heading)
{
    html_begin_with(out, "", title, heading);
}

void html_page(struct page *p, const char *title, const char *heading)
{
    struct buf text = { 0 };
    buf_addf(&text, "Aurora %.*s %s", STR_ARG(p->view->settings->sched.cluster_name), title);
    html_begin(p->out, buf_cstr(&text), heading);
    buf_release(&text);
}

void html_end(struct buf *out)
{
    buf_adds(out, "</body></html>\n");
}

static void write_index(struct page *p, const char *meta)
{
    struct buf title = { 0 };
    buf_addf(&title, "Aurora scheduler %.*s", STR_ARG(p->view->settings->sched.cluster_name));
    html_begin_with(p->out, meta, buf_cstr(&title), buf_cstr(&title));
    buf_release(&title);
    buf_addf(p->out, "<p>%s</p>\n<table>\n", p->view->state);
    for (size_t i = 0; i < endpoint_n_routes; i++) {
        const struct route *r = &endpoint_routes[i];
        if (!(r->traits & LINK)) continue;
        buf_addf(p->out, "<tr><td><a href=\"%s\">%s</a></td><td>", r->path, r->path);
        html_escape(str_c(r->about), p->out);
        buf_adds(p->out, "</td></tr>\n");
    }
    buf_adds(p->out, "</table>\n");
    html_end(p->out);
}

void page_index(struct page *p)
{
    write_index(p, "");
}

/* ---------------- health ---------------- */

void page_health(struct page *p)
{
    buf_adds(p->out, "OK\n");
}

static enum lead_who who_leads(const struct view *v)
{
    if (v->is_active && !group_status_in_contact(v->leadership)) return LEAD_NOBODY;
    if (v->lead) return lead_who(v->lead, NULL);
    return v->is_active ? LEAD_US : LEAD_NOBODY;
}

/* Programs get the list with status 200. Without a leader there is no web interface, so browsers stay too. */
void page_root(struct page *p)
{
    /* A browser that must log in first gets only the way to the form. */
    if (auth_reads_are_private(p->site->c.auth) && !p->user.p) {
        p->status = 303;
        buf_adds(&p->location, "/scheduler");
        return;
    }

    write_index(p,
                who_leads(p->view) == LEAD_NOBODY ? "" : "<meta http-equiv=\"refresh\" content=\"0;url=/scheduler\">");
}

void page_leaderhealth(struct page *p)
{
    static const struct {
        int status;
        const char *text;
    } answers[] = { [LEAD_US] = { 200, "This is the leading scheduler." },
                    [LEAD_NOBODY] = { 502, "There is no leading scheduler or the leader is unknown." },
                    [LEAD_OTHER] = { 503, "Another instance is the leading scheduler." } };
    enum lead_who who = who_leads(p->view);
    p->status = answers[who].status;
    buf_addf(p->out, "Current status: %s\n\n", answers[who].text);
    buf_adds(p->out, "This endpoint can indicate to a load balancer which among a group of schedulers is leading.\n\n"
                     "The response codes are:\n");
    buf_addf(p->out, "200: %s\n503: %s\n502: %s", answers[LEAD_US].text, answers[LEAD_OTHER].text,
             answers[LEAD_NOBODY].text);
}

/* How far this replica is; `lag` counts positions that are not applied yet. */
void page_replica(struct page *p)
{
    const struct view *v = p->view;
    struct zk_endpoint leader;
    uint64_t begin = log_begin(v->log);
    buf_addf(p->out, "{\"state\":\"%s\",\"leader\":", v->state);
    if (v->lead && who_leads(v) != LEAD_NOBODY && lead_who(v->lead, &leader) != LEAD_NOBODY) {
        buf_adds(p->out, "{\"host\":");
        json_write_string(p->out, str_c(leader.host), JSON_GSON);
        buf_addf(p->out, ",\"port\":%u}", leader.port);
    } else {
        buf_adds(p->out, "null");
    }
    bool votes = v->peers ? peers_votes(v->peers) : log_votes(v->log);
    buf_addf(p->out, ",\"quorum\":%u,\"members\":%u,\"votes\":%s", log_quorum_record(v->log)->size,
             v->peers ? peers_members(v->peers) : 1, votes ? "true" : "false");
    group_status_write(v->leadership, p->out);
    group_status_write_membership(v->log, v->peers, p->out);
    buf_addf(p->out, ",\"begin\":%llu,\"known\":%llu,\"heard\":%llu,\"lag\":%llu}", (unsigned long long)begin,
             (unsigned long long)log_known(v->log, begin), (unsigned long long)log_heard(v->log),
             (unsigned long long)stream_lag(v->stream));
}

static void write_service(struct buf *out, const char *name, bool runs)
{
    json_add_separator(out);
    buf_addf(out, "{\"name\":\"%s\",\"state\":\"%s\"}", name, runs ? "RUNNING" : "NEW");
}

void page_services(struct page *p)
{
    const struct view *v = p->view;
    buf_addc(p->out, '[');
    write_service(p->out, "HttpServer", true);
    write_service(p->out, "LogStorage", v->has_storage);
    write_service(p->out, "SchedulerDriver", v->driver && driver_connected(v->driver));
    buf_addc(p->out, ']');
}

/* ---------------- shutting down ---------------- */

void page_quit(struct page *p)
{
    buf_adds(p->out, "Notifying quit listener.");
    p->site->c.quit(p->site->c.arg);
}

void page_abort(struct page *p)
{
    page_record(p->site, p->request, p->user, "/abortabortabort", p->status);
    audit_flush(auth_audit(p->site->c.auth));
    logline(LOG_ERROR, "aborting", "reason=/abortabortabort");
    _exit(0);
}
