/* The pages: everything that is served over HTTP except the RPC. One table has all attributes of each; routing,
 * redirects, permissions, 405, OPTIONS, the index page and the reference follow from it. A POST to /name needs the
 * permission http:name. Only for admin/api/http. */
#ifndef AURORA_ADMIN_API_HTTP_ENDPOINTS_H
#define AURORA_ADMIN_API_HTTP_ENDPOINTS_H

#include "admin/api/http/gate.h"
#include "admin/api/http/page_queue.h"
#include "admin/api/http/site.h"
#include "admin/api/rpc/exchange.h"

#define PAGE_NOT_READY "Storage is not READY\n"

struct site {
    struct site_config c;
    struct gate *gate;
    struct page_queue queue;
    struct sandbox sandbox;
    struct job_usages job_usages;
    struct task_downloads *task_downloads; /* NULL before the first; one allocation */
    struct relay *relays;
};

/* What a handler gets. It appends the body and may change status (200) and type. */
struct page {
    struct site *site;
    const struct view *view;
    struct http_request *request;
    struct str user; /* unset: nobody has logged in */
    struct str rest; /* of the path, after that of a route which ends in /; decoded */
    int status;
    const char *content_type;
    struct buf *out;
    struct buf location; /* of a redirect */
    bool shows_storage;  /* the route has the trait STORAGE */
    bool taken;          /* the handler will answer by itself */
};

/* With -private_reads, a page that is neither PUBLIC nor for ALL_USERS needs the permission to read all jobs. */
enum route_trait {
    LEADER = 1 << 0,       /* a standby redirects to the leader */
    STORAGE = 1 << 1,      /* the handler runs only on a leader; the page waits until what it shows is durable */
    PUBLIC = 1 << 2,       /* reading never needs a login */
    ALL_USERS = 1 << 3,    /* shows no private data of jobs, or calls access_allows_job() */
    HEALTH_CHECK = 1 << 4, /* served at once, for any Host, and outside the limits on clients */
    READ_ONLY = 1 << 5,    /* even a POST changes nothing */
    LOGIN = 1 << 6,        /* credentials are checked even if reads are not private */
    LINK = 1 << 7,         /* the index page links to it */
};

struct route {
    const char *path;    /* one that ends in / also serves everything below it */
    const char *methods; /* as in the header Allow */
    void (*handler)(struct page *p);
    const char *content_type;
    unsigned traits;   /* enum route_trait */
    const char *about; /* what it answers; NULL: the same as the route before it, or an old name of it */
    const char *idle;  /* of STORAGE, the answer of a scheduler that does not lead; NULL: status 500, as in Aurora */
    const char *parameters; /* of the query, for OpenAPI: "task:string offset:integer" */
    const char *body_type;  /* of a POST, for OpenAPI */
    const char *file_type;  /* of a successful response, if content_type is only that of errors */
    /* In place of http:name. The handler checks it and the origin, and writes the audit line. */
    const char *own_permission;
};

extern const struct route endpoint_routes[];
extern const size_t endpoint_n_routes;

/* The route of a decoded path, or NULL. *rest is what follows its own path. */
const struct route *endpoint_find(struct str path, struct str *rest);
/* Whether a standby sends a request for the decoded path to the leader. `route` is the result of endpoint_find(). */
bool endpoint_redirects(const struct route *route, struct str path);

/* Writes the audit line of a POST to the path, before the answer. */
void page_record(struct site *s, const struct http_request *r, struct str user, const char *path, int status);

/* Makes the page an error with this text as its body. */
void page_refuse(struct page *p, int status, const char *text);

/* Whether the request is for a method of /api/v1, which need not exist. */
bool rejection_is_json(const struct http_request *r);
/* Rejects a request before it reaches a method or a page. A call of /api/v1 gets a Response in JSON, because generated
 * clients parse each status in one way only. Other requests get a line of text. `header` may be NULL. */
void rejection_send(struct http_request *r, int status, const struct http_header *header, const char *line);
/* Sends the page once everything that it may show is durable. */
void page_send_durable(struct site *s, struct exchange *x);
/* Calls then(x) at that time. If the process stops first, the client gets 503 instead. */
void page_when_durable(struct site *s, struct exchange *x, void (*then)(void *x));
/* Charges the client for the memory of a large page. Returns false, and ends the exchange, if none is left. */
bool page_charge(struct exchange *x, size_t bytes);

/* ---- handlers: endpoints.c ---- */
void page_login(struct page *p);
void page_ui(struct page *p);
void page_asset(struct page *p);
void page_index(struct page *p);
void page_root(struct page *p);
void page_health(struct page *p);
void page_leaderhealth(struct page *p);
void page_replica(struct page *p);
void page_quit(struct page *p);
void page_abort(struct page *p);
void page_services(struct page *p);
/* ---- endpoints_cluster.c ---- */
void page_quotas(struct page *p);
void page_utilization(struct page *p);
void page_maintenance(struct page *p);
void page_massfailure(struct page *p);
/* ---- endpoints_mname.c ---- */
void page_mname(struct page *p);
/* ---- endpoints_state.c ---- */
void page_agents(struct page *p);
void page_offers(struct page *p);
void page_pendingtasks(struct page *p);
void page_state(struct page *p);
void page_tiers(struct page *p);
void page_cron(struct page *p);
/* ---- endpoints_structdump.c ---- */
void page_dump_usage(struct page *p);
void page_dump_task(struct page *p);
void page_dump_cron(struct page *p);
/* ---- endpoints_process.c ---- */
void page_threads(struct page *p);
void page_contention(struct page *p);
void page_logconfig(struct page *p);
/* ---- endpoints_api.c ---- */
void page_methods(struct page *p);
void page_openapi(struct page *p);
void page_apihelp(struct page *p);
void page_apibeta(struct page *p);
void page_events(struct page *p);
/* ---- endpoints_overview.c ---- */
void page_cluster(struct page *p);
void page_history(struct page *p);
/* ---- endpoints_check.c ---- */
void page_check(struct page *p);
void page_release(struct page *p);
/* ---- endpoints_vars.c ---- */
void page_vars(struct page *p);
void page_vars_json(struct page *p);
void page_graphdata(struct page *p);
void page_metrics(struct page *p);
/* ---- endpoints_metrics.c ---- */
void page_targets(struct page *p);
/* ---- endpoints_taskfiles.c ---- */
void page_taskfiles(struct page *p);
/* ---- endpoints_sandbox.c ---- */
void page_output(struct page *p);
void page_files(struct page *p);
void page_download(struct page *p);
void page_usage(struct page *p);
void page_job_usage(struct page *p);
void page_machine(struct page *p);
/* A parameter that is a number from 0, cut to max. */
int64_t page_number(const struct page *p, const char *name, int64_t otherwise, int64_t max);
/* ---- endpoints_transfer.c ---- */
void page_transfer(struct page *p);
void page_task_transfer(struct page *p);
/* Responds to the requests that have waited long enough, or whose transfer has ended. */
void relays_continue(struct site *s);
/* After the loop has ended. */
void relays_free(struct site *s);
/* ---- endpoints_exec.c ---- */
void page_exec(struct page *p);
void page_exec_input(struct page *p);

/* Appends text, escaped for HTML. */
void html_escape(struct str s, struct buf *out);
void html_begin(struct buf *out, const char *title, const char *heading);
/* Begins a page "Aurora <cluster> <title>". */
void html_page(struct page *p, const char *title, const char *heading);
void html_end(struct buf *out);

#endif
