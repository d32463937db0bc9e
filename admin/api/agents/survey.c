#include "admin/api/agents/survey.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/json/tree.h"
#include "core/launch/agent_features.h"
#include "net/handles.h"
#include "net/http_client.h"
#include "net/http_parser.h"
#include "net/tls.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* The status of aurora-output (core/launch/output_status.h). */
#define MACHINE_REPORT_TARGET "/files/read?path=/slave/log&offset=0&length=1024"
#define MACHINE_REPORT_WITH_VOLUMES_TARGET "/files/read?path=/slave/log&offset=0&length=65536"

enum {
    TICK_MS = 100,                    /* each starts at most LIMIT_SURVEY_REQUESTS agents */
    FIRST_PAUSE_MS = 1000,            /* between surveys. It doubles, since agents often start with their master */
    LONGEST_PAUSE_MS = 30 * 1000,     /* unless the cluster is large: */
    PAUSE_MS_PER_AGENT = 30,          /* five minutes for 10,000 agents */
    LOCAL_PAUSE_MS = 3000,            /* the longest one on one server, and on a trial with volumes */
    FAILED_PAUSE_MS = 5 * 60 * 1000,  /* the longest one while the master refuses its list */
    REQUESTED_PAUSE_MS_PER_AGENT = 1, /* before a survey that a caller has requested */
    MAX_AGE_MS = 10 * 60 * 1000,      /* a requested survey asks again, to see that the agent is still reachable */
};

enum stage { STAGE_IDLE, STAGE_MASTER, STAGE_LIST, STAGE_AGENTS };

struct visit;
typedef void visit_cb(struct agent_survey *s, struct visit *v, int err);

/* The requests to one agent, or to the master. */
struct visit {
    struct http_call call; /* first */
    visit_cb *on_response;
    bool is_busy;
    uint32_t agent; /* in the list */
    struct agent_facts facts;
    unsigned attempt; /* of probe_access() */
    struct http_header headers[2];
};

struct agent_survey {
    struct survey_config c;
    struct agents *agents;     /* its own, so that the age of the pages' list does not depend on surveys */
    struct tls *anonymous_tls; /* without a certificate, for probe_access(); NULL if Mesos has no TLS */
    uv_timer_t *timer;
    struct survey_results results;

    bool files_on_loopback;
    uv_interface_address_t *interfaces;
    int n_interfaces;

    uint64_t started, completed;
    uint64_t completed_ms, pause_ms;
    bool is_requested, watches_volumes;

    /* The survey in progress. */
    enum stage stage;
    bool was_requested;
    struct agents_waiter waiter;
    uint32_t next_agent;
    struct visit visits[LIMIT_SURVEY_REQUESTS];

    bool is_closing;
};

static void on_timer(uv_timer_t *t);

/* ---------------- addresses ---------------- */

static bool is_loopback(struct str host)
{
    return str_has_prefix(host, "127.") || str_eq(host, STR("localhost")) || str_has_prefix(host, "[::1]");
}

static bool is_this_machine(const struct agent_survey *s, struct str ip)
{
    struct sockaddr_in address;
    if (is_loopback(ip)) return true;
    if (uv_ip4_addr(ip.p, 0, &address) != 0) return false;
    for (int i = 0; i < s->n_interfaces; i++) {
        const struct sockaddr_in *own = &s->interfaces[i].address.address4;
        if (own->sin_family == AF_INET && own->sin_addr.s_addr == address.sin_addr.s_addr) return true;
    }
    return false;
}

void survey_set_files_origin(struct agent_survey *s, struct str origin)
{
    (void)str_cut(&origin, '/');
    (void)str_cut(&origin, '/');
    struct str authority = str_cut(&origin, '/'), rest = authority;
    s->files_on_loopback = is_loopback(authority) || is_loopback(str_cut(&rest, ':'));
}

/* What the master's list says about an agent. */
static struct agent_facts listed_facts(const struct agent_survey *s, const struct agent *a)
{
    struct agent_facts facts = { .version = a->version };
    const struct agent_attribute *resolver = a->attributes;
    while (resolver && !str_eq(resolver->name, STR("aurora_dns"))) resolver = resolver->next;
    if (!resolver) facts.lacks |= NEED_RESOLVER;

    if (!a->ip.p) return facts;
    if (is_loopback(a->ip)) facts.lacks |= NEED_OWN_ADDRESS;
    if (s->files_on_loopback && !is_this_machine(s, a->ip)) facts.lacks |= NEED_SCHEDULER_ADDRESS;
    return facts;
}

/* ---------------- requests ---------------- */

static void on_response(struct http_call *c, int err)
{
    struct agent_survey *s = c->data;
    struct visit *v = (struct visit *)c;
    if (!s->is_closing) v->on_response(s, v, err);
}

/* Goes to the visit's agent, or in an earlier stage to the master. Returns false if the request was not sent. */
static bool send_call(struct agent_survey *s, struct visit *v, struct http_call call, visit_cb *cb)
{
    v->on_response = cb;
    v->call = call;
    v->call.data = s;
    v->call.cb = on_response;
    v->call.timeout_ms = LIMIT_SURVEY_MS;
    v->call.max_body_bytes = LIMIT_SURVEY_RESPONSE_BYTES;
    if (s->stage == STAGE_AGENTS) {
        v->call.ip = s->results.list->v[v->agent].ip.p;
        v->call.port = s->results.list->v[v->agent].port;
        v->is_busy = v->call.ip && agents_call(s->agents, &v->call) == 0;
    } else {
        v->is_busy = agents_call_master(s->agents, &v->call) == 0;
    }
    return v->is_busy;
}

static bool send_request(struct agent_survey *s, struct visit *v, const char *target, visit_cb *cb)
{
    return send_call(s, v, (struct http_call){ .target = target }, cb);
}

static enum survey_outcome outcome_of(const struct http_call *c, int err)
{
    if (err == ERR_TOO_BIG || err == ERR_MALFORMED) return SURVEY_MALFORMED;
    if (err) return SURVEY_UNREACHABLE;
    if (c->status == 401 || c->status == 403) return SURVEY_DENIED;
    return c->status == 200 ? SURVEY_READ : SURVEY_MALFORMED;
}

/* ---------------- access without a login or a certificate ---------------- */

/* Mesos has one flag for the logins of /flags and /files, and another for those of /api/v1, which also reads. A server
 * with TLS may accept connections without it. */
static const struct {
    const char *target;
    bool has_tls;
} attempts[] = { { "/flags", false }, { "/api/v1", false }, { "/flags", true }, { "/api/v1", true } };
enum { N_ATTEMPTS = sizeof(attempts) / sizeof(*attempts) };

static void on_access(struct agent_survey *s, struct visit *v, enum access access);
static void attempt_access(struct agent_survey *s, struct visit *v);

static void on_attempt(struct agent_survey *s, struct visit *v, int err)
{
    /* Mesos checks the login first, so its 405 for a GET of /api/v1 shows that it needs none. */
    if (err == ERR_TOO_BIG || (!err && v->call.status != 401 && v->call.status != 403)) {
        on_access(s, v, ACCESS_OPEN);
        return;
    }

    /* Only TLS denies access by closing the connection. */
    if (err == ERR_TIMEOUT || (err && !s->anonymous_tls)) {
        on_access(s, v, ACCESS_UNKNOWN);
        return;
    }
    v->attempt++;
    attempt_access(s, v);
}

/* Repeats the visit's last call, to another target and without credentials. */
static void attempt_access(struct agent_survey *s, struct visit *v)
{
    if (v->attempt == N_ATTEMPTS || (attempts[v->attempt].has_tls && !s->anonymous_tls)) {
        on_access(s, v, ACCESS_CLOSED);
        return;
    }

    v->on_response = on_attempt;
    v->call.tls = attempts[v->attempt].has_tls ? s->anonymous_tls : NULL;
    v->call.method = "GET";
    v->call.target = attempts[v->attempt].target;
    v->call.n_headers = 0;
    v->call.body = (struct str){ 0 };
    if (http_client_call(agents_client(s->agents), &v->call)) on_access(s, v, ACCESS_UNKNOWN);
}

/* The last part of a visit, whose request has ended with this outcome. */
static void probe_access(struct agent_survey *s, struct visit *v, enum survey_outcome outcome)
{
    struct str login = s->stage == STAGE_AGENTS ? s->c.agent_login : s->c.master_login;
    v->attempt = 0;
    if (outcome != SURVEY_READ)
        on_access(s, v, ACCESS_UNKNOWN);
    else if (!s->c.tls && !login.p)
        on_access(s, v, ACCESS_OPEN); /* the scheduler itself has read without credentials */
    else
        attempt_access(s, v);
}

const char *access_name(enum access access)
{
    static const char *const names[] = {
        [ACCESS_UNKNOWN] = "unknown", [ACCESS_OPEN] = "open", [ACCESS_CLOSED] = "closed"
    };
    return names[access];
}

/* ---------------- the end of a survey ---------------- */

static uint32_t count_agents(const struct agent_survey *s)
{
    return s->results.list ? s->results.list->n : 0;
}

static bool watches_local_machine(const struct agent_survey *s)
{
    const struct agent_facts *master = &s->results.master.facts;
    return master->program == PROGRAM_LOCAL && (s->watches_volumes || master->server_features);
}

static void start_timer(struct agent_survey *s)
{
    uint64_t pause_ms = s->pause_ms;
    if (s->is_requested) pause_ms = TICK_MS + (uint64_t)count_agents(s) * REQUESTED_PAUSE_MS_PER_AGENT;

    uint64_t due_ms = s->completed_ms + pause_ms, now_ms = uv_now(s->c.loop);
    uv_timer_start(s->timer, on_timer, due_ms > now_ms ? due_ms - now_ms : 1, 0);
}

static void complete_survey(struct agent_survey *s)
{
    uint64_t longest_ms = s->results.list_is_stale ? FAILED_PAUSE_MS : LONGEST_PAUSE_MS;
    if (watches_local_machine(s) && !s->results.list_is_stale) longest_ms = LOCAL_PAUSE_MS;
    uint64_t shortest_ms = (uint64_t)count_agents(s) * PAUSE_MS_PER_AGENT;
    s->pause_ms *= 2;
    if (s->pause_ms > longest_ms) s->pause_ms = longest_ms;
    if (s->pause_ms < shortest_ms) s->pause_ms = shortest_ms;

    s->stage = STAGE_IDLE;
    s->completed = s->started;
    s->completed_ms = uv_now(s->c.loop);
    start_timer(s);
}

/* ---------------- agents ---------------- */

static void add_to_worst(struct agent_facts *worst, const struct agent_facts *facts)
{
    worst->lacks |= agent_facts_lacking(facts);
    worst->has_cgroups_v2 |= facts->has_cgroups_v2;
    if (facts->version && (!worst->version || facts->version < worst->version)) worst->version = facts->version;
}

static void release_report(struct output_status *report)
{
    free((char *)report->notice.p);
    *report = (struct output_status){ 0 };
}

/* The agent's clock may differ from ours. 0 if the response has no date; then no report counts as old. */
static int64_t agent_secs(const struct http_call *response, struct arena *a)
{
    struct str text = arena_str(a, http_header_find(response->ret_headers, response->n_ret_headers, "Date"));
    struct tm date = { 0 };
    return text.n && strptime(text.p, "%a, %d %b %Y %T GMT", &date) ? timegm(&date) : 0;
}

/* Replaces *report, whose notice is unset or malloc'ed, with a NUL. Appends the lines on volumes, unless they are
 * old. */
static void parse_report(struct output_status *report, const struct http_call *response, struct buf *volumes)
{
    /* An agent serves the file only if it existed at the agent's start, and if its ACLs allow that. */
    release_report(report);
    report->state = OUTPUT_UNREPORTED;
    if (response->status != 200 || !response->ret_body.n) return;

    struct arena a = { 0 };
    const struct node *data = node_member(node_read(arena_str(&a, response->ret_body), &a), "data");
    if (data && data->kind == NODE_STRING) {
        struct output_status status = output_status_parse(data->string, agent_secs(response, &a));
        status.notice.p = status.notice.n ? xstrndup(status.notice.p, status.notice.n) : NULL;
        *report = status;

        struct str lines = data->string;
        (void)str_cut(&lines, '\n');
        if (status.state != OUTPUT_STOPPED) buf_add_str(volumes, lines);
    }
    arena_release(&a);
}

static void read_report(struct agent_survey *s, struct output_status *report, const struct http_call *response)
{
    struct buf volumes = { 0 };
    parse_report(report, response, &volumes);
    if (volumes.len) s->c.on_volumes(buf_str(&volumes), s->c.arg);
    buf_release(&volumes);
}

static void on_report(struct agent_survey *s, struct visit *v, int err)
{
    /* After a failure the last report stays, so that its problems do not end and begin again. */
    struct surveyed *agent = &s->results.agents[v->agent];
    if (!err) read_report(s, &agent->report, &v->call);
    agent->report_ms = uv_now(s->c.loop);
    v->is_busy = false;
}

/* Ends a visit, or is all of it. */
static void ask_for_report(struct agent_survey *s, struct visit *v)
{
    struct surveyed *agent = &s->results.agents[v->agent];
    v->is_busy = false;
    if (agent->outcome != SURVEY_READ || !agent->facts.has_flags) return;
    if (!agent->facts.serves_report) {
        agent->report.state = OUTPUT_UNREPORTED;
        return;
    }

    /* A check of a large cluster does not wait for every agent again. */
    uint64_t pause_ms = (uint64_t)count_agents(s) * PAUSE_MS_PER_AGENT;
    if (agent->report_ms && uv_now(s->c.loop) - agent->report_ms < pause_ms) return;
    (void)send_request(s, v, s->watches_volumes ? MACHINE_REPORT_WITH_VOLUMES_TARGET : MACHINE_REPORT_TARGET,
                       on_report);
}

static void finish_visit(struct agent_survey *s, struct visit *v, enum survey_outcome outcome)
{
    struct surveyed *agent = &s->results.agents[v->agent];
    agent->outcome = outcome;

    /* After a failure, what was read from the same process is still true. */
    if (outcome == SURVEY_READ) {
        agent->facts = v->facts;
        agent->read_ms = uv_now(s->c.loop);
        add_to_worst(&s->results.worst, &agent->facts);
    }
    probe_access(s, v, outcome);
}

static void on_session(struct agent_survey *s, struct visit *v, int err)
{
    /* Only a timeout is worth another attempt. */
    if (!err) agent_facts_read_session(&v->facts, v->call.status, v->call.ret_body);
    finish_visit(s, v, err == ERR_TIMEOUT ? SURVEY_UNREACHABLE : SURVEY_READ);
}

/* `outcome` is that of the visit so far. */
static void ask_about_sessions(struct agent_survey *s, struct visit *v, enum survey_outcome outcome)
{
    if (outcome != SURVEY_READ || !agent_facts_depend_on_sessions(&v->facts)) {
        finish_visit(s, v, outcome);
        return;
    }

    const struct http_header *login = agents_login(s->agents);
    uint32_t n = 0;
    if (login) v->headers[n++] = *login;
    v->headers[n++] = (struct http_header){ STR("Content-Type"), STR("application/json") };
    struct http_call call = {
        .method = "POST", .target = "/api/v1", .headers = v->headers, .n_headers = n, .body = STR(AGENT_FACTS_SESSION)
    };
    if (!send_call(s, v, call, on_session)) finish_visit(s, v, SURVEY_UNREACHABLE);
}

static void on_processes(struct agent_survey *s, struct visit *v, int err)
{
    /* An operator may have disabled this endpoint. Only a timeout is worth another attempt. */
    enum survey_outcome outcome = outcome_of(&v->call, err);
    if (outcome == SURVEY_READ) agent_facts_read_processes(&v->facts, v->call.ret_body);
    ask_about_sessions(s, v, outcome == SURVEY_UNREACHABLE ? SURVEY_UNREACHABLE : SURVEY_READ);
}

static void on_agent_flags(struct agent_survey *s, struct visit *v, int err)
{
    enum survey_outcome outcome = outcome_of(&v->call, err);
    if (outcome == SURVEY_READ && !agent_facts_read_flags(&v->facts, v->call.ret_body)) outcome = SURVEY_MALFORMED;
    if (outcome != SURVEY_READ || !agent_facts_depend_on_cgroups(&v->facts))
        ask_about_sessions(s, v, outcome);
    else if (!send_request(s, v, "/__processes__", on_processes))
        finish_visit(s, v, SURVEY_UNREACHABLE);
}

static bool needs_visit(const struct agent_survey *s, const struct surveyed *agent)
{
    if (agent->outcome == SURVEY_INACTIVE || agent->facts.program == PROGRAM_LOCAL) return false;
    if (agent->outcome != SURVEY_READ || agent->access == ACCESS_UNKNOWN) return true;
    return s->was_requested && uv_now(s->c.loop) - agent->read_ms > MAX_AGE_MS;
}

/* One tick: gives each idle visit its next agent. */
static void visit_agents(struct agent_survey *s)
{
    const struct agent_list *list = s->results.list;
    bool is_waiting = false;
    for (struct visit *v = s->visits; v < s->visits + LIMIT_SURVEY_REQUESTS; v++) {
        for (; !v->is_busy && s->next_agent < list->n; s->next_agent++) {
            v->agent = s->next_agent;
            if (!needs_visit(s, &s->results.agents[v->agent])) {
                ask_for_report(s, v);
                continue;
            }
            v->facts = listed_facts(s, &list->v[v->agent]);
            if (!send_request(s, v, "/flags", on_agent_flags)) finish_visit(s, v, SURVEY_UNREACHABLE);
        }
        is_waiting |= v->is_busy;
    }

    if (is_waiting)
        uv_timer_start(s->timer, on_timer, TICK_MS, 0);
    else
        complete_survey(s);
}

/* `old` is what was known about the same process of the agent, or NULL. */
static struct surveyed first_result(const struct agent_survey *s, const struct agent *a, const struct surveyed *old)
{
    struct surveyed result = { .facts = listed_facts(s, a) };
    if (old) result = *old;
    if (result.outcome == SURVEY_INACTIVE) result.outcome = SURVEY_PENDING;

    /* Its agents are the master's own process. */
    if (s->results.master.facts.program == PROGRAM_LOCAL) result = s->results.master;
    if (result.report.notice.p) result.report.notice.p = xstrdup(result.report.notice.p);
    if (!a->active) result.outcome = SURVEY_INACTIVE;
    return result;
}

static void release_list(struct agent_survey *s)
{
    for (uint32_t i = 0; i < count_agents(s); i++) release_report(&s->results.agents[i].report);
    agents_return(s->results.list);
    free(s->results.agents);
}

/* Takes the reference. Both lists are sorted by id. */
static void replace_list(struct agent_survey *s, struct agent_list *list)
{
    struct survey_results *r = &s->results;
    struct surveyed *agents = xcalloc((size_t)list->n + 1, sizeof(*agents));
    uint32_t n_old = count_agents(s), old = 0;
    r->worst = (struct agent_facts){ .program = r->master.facts.program };
    for (uint32_t i = 0; i < list->n; i++) {
        const struct agent *a = &list->v[i];
        while (old < n_old && str_cmp(r->list->v[old].id, a->id) < 0) old++;
        bool is_same =
            old < n_old && str_eq(r->list->v[old].id, a->id) && r->list->v[old].registered_ms == a->registered_ms;
        agents[i] = first_result(s, a, is_same ? &r->agents[old] : NULL);
        add_to_worst(&r->worst, &agents[i].facts);
    }

    release_list(s);
    r->list = list;
    r->agents = agents;
}

static void on_list(void *survey)
{
    struct agent_survey *s = survey;
    if (s->is_closing) return;

    struct agent_list *list = agents_hold(s->agents);
    s->results.list_is_stale = !list || list == s->results.list;
    if (s->results.list_is_stale) {
        agents_return(list);
        complete_survey(s);
        return;
    }

    replace_list(s, list);
    s->stage = STAGE_AGENTS;
    s->next_agent = 0;
    visit_agents(s);
}

/* ---------------- the master ---------------- */

static void ask_for_list(struct agent_survey *s)
{
    s->visits[0].is_busy = false;
    if (s->results.master.outcome == SURVEY_UNREACHABLE) {
        s->results.list_is_stale = true;
        complete_survey(s);
        return;
    }

    s->stage = STAGE_LIST;
    s->waiter = (struct agents_waiter){ on_list, s, NULL };
    agents_want(s->agents, 0, &s->waiter);
}

static void on_access(struct agent_survey *s, struct visit *v, enum access access)
{
    if (s->stage == STAGE_AGENTS) {
        s->results.agents[v->agent].access = access;
        ask_for_report(s, v);
    } else {
        s->results.master.access = access;
        ask_for_list(s);
    }
}

static void finish_master(struct agent_survey *s, enum survey_outcome outcome)
{
    s->results.master.outcome = outcome;

    /* A master logs each denial, so it is probed only for a check. */
    if (s->was_requested)
        probe_access(s, &s->visits[0], outcome);
    else
        ask_for_list(s);
}

static void on_master_flags(struct agent_survey *s, struct visit *v, int err)
{
    enum survey_outcome outcome = outcome_of(&v->call, err);
    if (outcome == SURVEY_READ) s->results.master_problem = master_flags_problem(v->call.ret_body, &s->c.framework);
    finish_master(s, outcome);
}

static struct agent_facts read_version(struct str response, const char **ret_dead_service)
{
    struct arena a = { 0 };
    const struct node *root = response.n ? node_read(arena_str(&a, response), &a) : NULL;
    const struct node *version = node_member(root, "version"), *program = node_member(root, "program");

    struct agent_facts facts = { .version = version ? mesos_version_parse(version->string) : 0 };
    if (program && str_eq(program->string, STR("mesos-local"))) facts.program = PROGRAM_LOCAL;

    const struct node *features = node_member(root, "server_features");
    for (const struct node *name = features ? features->first : NULL; name; name = name->next)
        for (uint32_t id = 0; id < N_FEATURES; id++)
            if (str_eq(name->string, str_c(agent_features[id].name))) facts.server_features |= 1u << id;

    const struct node *dead = node_member(root, "not_responding");
    *ret_dead_service = NULL;
    if (dead) *ret_dead_service = str_eq(dead->string, STR("containerd")) ? "containerd" : "docker";
    arena_release(&a);
    return facts;
}

/* One report has the volumes of all agents of mesos-local. Ignore that the trimmer is down, since it starts with the
 * first task, and how full the disk of a trial is, which is the user's own. */
static void on_local_report(struct agent_survey *s, struct visit *v, int err)
{
    struct output_status *report = &s->results.master.report;
    if (!err) read_report(s, report, &v->call);
    if (!s->results.master.facts.server_features) report->blocks_percent = report->inodes_percent = 0;
    if (report->state != OUTPUT_UNABLE) report->state = OUTPUT_BOUNDED;
    finish_master(s, SURVEY_READ);
}

static void on_master_version(struct agent_survey *s, struct visit *v, int err)
{
    enum survey_outcome outcome = outcome_of(&v->call, err);
    if (outcome == SURVEY_READ) s->results.master.facts = read_version(v->call.ret_body, &s->results.dead_service);
    if (outcome == SURVEY_READ && s->results.master.facts.program == PROGRAM_LOCAL &&
        send_request(s, v, MACHINE_REPORT_WITH_VOLUMES_TARGET, on_local_report))
        return;

    if (outcome == SURVEY_UNREACHABLE || s->results.master.facts.program == PROGRAM_LOCAL)
        finish_master(s, outcome);
    else if (!send_request(s, v, "/master/flags", on_master_flags))
        finish_master(s, SURVEY_UNREACHABLE);
}

/* ---------------- the start of a survey ---------------- */

static void start_survey(struct agent_survey *s)
{
    s->started++;
    s->was_requested = s->is_requested;
    s->is_requested = false;
    s->stage = STAGE_MASTER;
    s->results.master_problem = NULL;
    if (!send_request(s, &s->visits[0], "/version", on_master_version)) finish_master(s, SURVEY_UNREACHABLE);
}

static void on_timer(uv_timer_t *t)
{
    struct agent_survey *s = t->data;
    if (s->stage == STAGE_AGENTS) {
        visit_agents(s);
        return;
    }

    assert(s->stage == STAGE_IDLE);
    if (s->is_requested || s->c.is_connected(s->c.arg))
        start_survey(s);
    else
        uv_timer_start(t, on_timer, FIRST_PAUSE_MS, 0);
}

void survey_set_master(struct agent_survey *s, const char *pid)
{
    struct str address = str_c(pid ? pid : "");
    (void)str_cut(&address, '@');
    (void)snprintf(s->results.master_address, sizeof(s->results.master_address), "%.*s", STR_ARG(address));
    agents_set_master(s->agents, pid);

    s->pause_ms = FIRST_PAUSE_MS;
    if (s->stage == STAGE_IDLE) start_timer(s);
}

void survey_watch_volumes(struct agent_survey *s)
{
    if (s->watches_volumes) return;
    s->watches_volumes = true;
    s->pause_ms = FIRST_PAUSE_MS;
    if (s->stage == STAGE_IDLE) start_timer(s);
}

uint64_t survey_request(struct agent_survey *s)
{
    s->is_requested = true;
    if (s->stage == STAGE_IDLE) start_timer(s);
    return s->started + 1;
}

uint64_t survey_last_started(const struct agent_survey *s)
{
    return s->started;
}

uint64_t survey_last_completed(const struct agent_survey *s)
{
    return s->completed;
}

const struct survey_results *survey_results(const struct agent_survey *s)
{
    return &s->results;
}

/* ---------------- life ---------------- */

struct agent_survey *survey_new(const struct survey_config *c)
{
    struct agent_survey *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    s->agents = agents_new(c->loop, c->tls);
    agents_set_logins(s->agents, c->master_login, c->agent_login);
    s->pause_ms = FIRST_PAUSE_MS;
    if (uv_interface_addresses(&s->interfaces, &s->n_interfaces) != 0) s->n_interfaces = 0;

    int err = c->tls ? tls_new(&(struct tls_config){ .ciphers = "ALL" }, &s->anonymous_tls, &(struct buf){ 0 }) : 0;
    assert(err == 0);
    s->timer = loop_timer_new(c->loop, s);
    return s;
}

void survey_close(struct agent_survey *s)
{
    s->is_closing = true;
    agents_close(s->agents);
    loop_handle_free(s->timer);

    uv_free_interface_addresses(s->interfaces, s->n_interfaces);
    release_list(s);
    tls_free(s->anonymous_tls);
    release_report(&s->results.master.report);
    free(s);
}
