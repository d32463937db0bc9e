/* /mname/<role>/<environment>/<name>/<instance>/<path>: sends the client to the HTTP port of a running task. */
#include "admin/api/http/endpoints.h"

#include "core/base/text.h"
#include "core/sched/sched.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"

static const char usage[] =
    "<html>HTTP redirector from the canonical name of a task to its current HTTP endpoint. <p>Forwards GET, PUT, POST "
    "and DELETE requests using HTTP status code 307. This allows compliant clients to seamlessly perform re-directed "
    "mutations.</p>Usage: /mname/{role}/{env}/{job}/{instance}</html>";

static int32_t http_port(const struct task *t)
{
    static const char *const names[] = { "health", "http", "HTTP", "web", "admin" };
    for (size_t n = 0; n < sizeof(names) / sizeof(names[0]); n++)
        for (uint32_t i = 0; i < t->n_ports; i++)
            if (str_eq(t->ports[i].name, str_c(names[n]))) return t->ports[i].port;
    return 0;
}

/* The rest of the request's address is passed on as it came, with its escapes. */
static void forward(struct page *p, const struct task *t, int32_t port)
{
    struct str path = p->request->path;
    for (int i = 0; i < 6; i++) str_cut(&path, '/'); /* "", mname, role, environment, name, instance */
    p->status = 307;
    buf_addf(&p->location, "http://%.*s:%d/%.*s", STR_ARG(t->slave_host), port, STR_ARG(path));
    if (p->request->query.n) buf_addf(&p->location, "?%.*s", STR_ARG(p->request->query));
}

/* Sends the client to the instance, or says why that is not possible. */
static void serve_instance(struct page *p, const struct api_job_key *key, int32_t instance)
{
    const struct job *j = store_job(sched_store(p->view->sched), key);
    const struct task *t = j ? store_job_instance(j, instance) : NULL;
    if (!t) {
        page_refuse(p, 404, "No such live instance found.");
    } else if (t->status != API_SCHEDULE_STATUS_RUNNING) {
        page_refuse(p, 404, "The selected instance is currently in state ");
        buf_adds(p->out, tenum_name(&api_schedule_status_enum, (int32_t)t->status));
    } else if (!http_port(t)) {
        page_refuse(p, 404, "The task does not have a registered http port.");
    } else {
        forward(p, t, http_port(t));
    }
}

void page_mname(struct page *p)
{
    struct str path = p->rest;
    struct api_job_key key = { 0 };
    int64_t instance;
    key.role = str_cut(&path, '/');
    key.environment = str_cut(&path, '/');
    key.name = str_cut(&path, '/');
    if (!p->rest.n)
        page_refuse(p, 400, usage);
    else if (!text_parse_i64(str_cut(&path, '/'), &instance) || instance < 0 || instance > INT32_MAX)
        page_refuse(p, 404, "Not Found\n");
    else if (!job_key_valid(&key))
        page_refuse(p, 500, "Invalid job key\n"); /* the status is Aurora's */
    else
        serve_instance(p, &key, (int32_t)instance);
}
