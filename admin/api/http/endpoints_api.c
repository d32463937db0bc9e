/* What the RPC offers, for programs (/api/v1) and for people (/apihelp). */
#include "admin/api/http/elsewhere.h"
#include "admin/api/http/endpoints.h"
#include "admin/api/http/redirect.h"
#include "admin/api/rpc/openapi.h"

#include <stdlib.h>

static void write_method(const struct method *m, struct buf *out)
{
    const struct tdesc *args = m->idl->args;
    struct buf permission = { 0 };
    method_permission(m, &permission);
    buf_addf(out,
             "{\"name\":\"%s\",\"service\":\"%s\",\"writes\":%s,\"implemented\":true,\"permission\":\"%s\",\"doc\":",
             m->idl->name, m->idl->service, m->writes ? "true" : "false", buf_cstr(&permission));
    json_write_string(out, str_c(m->idl->doc), JSON_PLAIN);
    buf_adds(out, ",\"arguments\":[");
    for (uint16_t i = 0; i < args->n_fields; i++) buf_addf(out, "%s\"%s\"", i ? "," : "", args->fields[i].name);
    buf_adds(out, "]}");
    buf_release(&permission);
}

void page_methods(struct page *p)
{
    buf_addc(p->out, '[');
    for (int i = 0; i < API_METHODS; i++) {
        if (i) buf_addc(p->out, ',');
        write_method(method_by_id(i), p->out);
    }
    buf_addc(p->out, ']');
}

void page_openapi(struct page *p)
{
    struct openapi_page *pages = xcalloc(endpoint_n_routes, sizeof(*pages));
    size_t n = 0;
    for (const struct route *r = endpoint_routes; r < endpoint_routes + endpoint_n_routes; r++) {
        if (strncmp(r->path, "/api/v1", strlen("/api/v1")) != 0) continue;
        pages[n++] = (struct openapi_page){ .path = r->path,
                                            .verb = strstr(r->methods, "GET") ? "get" : "post",
                                            .description = r->about,
                                            .media_type = r->file_type ? r->file_type : r->content_type,
                                            .parameters = r->parameters ? r->parameters : "",
                                            .body_type = r->body_type };
    }
    openapi_write(pages, n, p->out);
    free(pages);
}

static void write_help(const struct method *m, struct buf *out)
{
    const struct tdesc *args = m->idl->args;
    buf_addf(out, "<tr><td>%s</td><td>", m->idl->name);
    for (uint16_t i = 0; i < args->n_fields; i++) buf_addf(out, "%s%s", i ? ", " : "", args->fields[i].name);
    buf_adds(out, "</td><td>");
    html_escape(str_c(m->idl->doc), out);
    buf_adds(out, "</td></tr>\n");
}

void page_apihelp(struct page *p)
{
    html_page(p, "API", "Methods of the API");
    buf_adds(p->out, "<p>POST /api/v1/&lt;method&gt; with a JSON object of arguments</p>\n"
                     "<table>\n<tr><th>Method</th><th>Arguments</th><th></th></tr>\n");
    for (int i = 0; i < API_METHODS; i++) write_help(method_by_id(i), p->out);
    buf_adds(p->out, "</table>\n");
    html_end(p->out);
}

void page_apibeta(struct page *p)
{
    struct str host = http_request_header(p->request, "Host");
    if (host.n) buf_addf(&p->location, "%s://%.*s", redirect_needs_https(p->request) ? "https" : "http", STR_ARG(host));
    buf_adds(&p->location, "/apihelp/index.html");
    p->status = 303;
}

void page_events(struct page *p)
{
    struct http_header allowed = { STR("Access-Control-Allow-Origin"), http_request_header(p->request, "Origin") };
    bool from_peer = !p->request->allow_origin.p && elsewhere_is(p->view->lead, allowed.value);
    streams_serve(p->site->c.streams, p->request, &allowed, from_peer ? 1 : 0);
    p->taken = true;
}
