/* Pages about the cluster's resources and hosts: /quotas, /utilization, /maintenance, /massfailure. */
#include "admin/api/http/endpoints.h"

#include "admin/server/config/settings.h"
#include "core/quota/quota.h"
#include "core/sched/brake.h"

static void json_str(struct buf *out, struct str s)
{
    json_write_string(out, s, JSON_GSON);
}

/* ---------------- /quotas ---------------- */

static void write_quota(struct buf *out, struct str role, const struct api_resource_aggregate *quota)
{
    struct usage u = quota_amount(quota);
    if (out->len > 1) buf_addc(out, ',');
    json_str(out, role);
    buf_adds(out, ":{\"cpu_cores\":");
    java_double(out, (double)u.cpus / 1000);
    buf_addf(out, ",\"ram_mb\":%lld,\"disk_mb\":%lld}", (long long)u.ram_mb, (long long)u.disk_mb);
}

static bool write_each_quota(struct str role, const struct api_resource_aggregate *quota, void *out)
{
    write_quota(out, role, quota);
    return true;
}

/* All quotas, or that of ?role=. */
void page_quotas(struct page *p)
{
    const struct store *store = sched_store(p->view->sched);
    struct buf text = { 0 };
    buf_addc(p->out, '{');
    if (query_param(p->request->query, "role", &text) == 0) {
        struct str role = { buf_cstr(&text), (uint32_t)text.len };
        const struct api_resource_aggregate *quota = store_quota(store, role);
        if (quota) write_quota(p->out, role, quota);
    } else {
        store_each_quota(store, write_each_quota, p->out);
    }
    buf_addc(p->out, '}');
    buf_release(&text);
}

/* ---------------- /utilization ---------------- */

/* What a metric counts: a set of enum quota_class. */
static const struct metric {
    const char *name, *title;
    unsigned classes;
} metrics[] = {
    { "total_consumed", "total consumed", (1u << QUOTA_CLASSES) - 1 },
    { "dedicated_consumed", "dedicated consumed", 1u << QUOTA_PROD_DEDICATED | 1u << QUOTA_NON_PROD_DEDICATED },
    { "quota_consumed", "quota consumed", 1u << QUOTA_PROD_SHARED },
    { "free_pool_consumed", "free pool consumed", 1u << QUOTA_NON_PROD_SHARED },
};
enum { N_METRICS = sizeof(metrics) / sizeof(metrics[0]) };

static const struct metric *find_metric(struct str name)
{
    for (int i = 0; i < N_METRICS; i++)
        if (name.n == strlen(metrics[i].name) && strncasecmp(metrics[i].name, name.p, name.n) == 0) return &metrics[i];
    return NULL;
}

/* A table in the making. A row sums up what is added between two calls of end_row(). */
struct usage_table {
    struct buf *out;
    const struct metric *metric;
    struct usage sum;
    bool any;
};

static void add(struct usage_table *t, const struct usage used[QUOTA_CLASSES])
{
    for (int c = 0; c < QUOTA_CLASSES; c++) {
        if (!(t->metric->classes & 1u << c)) continue;
        t->any |= used[c].cpus || used[c].ram_mb || used[c].disk_mb;
        usage_add(&t->sum, used[c], 1);
    }
}

/* link: what follows /utilization/ in the address of the page with more details; "": there is none. */
static void end_row(struct usage_table *t, struct str title, const char *link)
{
    buf_adds(t->out, "<tr><td>");
    if (*link) {
        buf_adds(t->out, "<a href=\"/utilization/");
        html_escape(str_c(link), t->out);
        buf_adds(t->out, "\">");
    }
    html_escape(title, t->out);
    buf_addf(t->out, "%s</td><td>%lld</td><td>%lld MB</td><td>%lld MB</td></tr>\n", *link ? "</a>" : "",
             (long long)(t->sum.cpus / 1000), (long long)t->sum.ram_mb, (long long)t->sum.disk_mb);
    t->sum = (struct usage){ 0 };
    t->any = false;
}

static bool add_role(const struct role *r, void *table)
{
    add(table, r->active);
    return true;
}

static void write_totals(const struct store *store, struct buf *out)
{
    for (int i = 0; i < N_METRICS; i++) {
        struct usage_table t = { .out = out, .metric = &metrics[i] };
        store_each_role(store, add_role, &t);
        end_row(&t, str_c(metrics[i].title), metrics[i].name);
    }
}

static bool write_role(const struct role *r, void *arg)
{
    struct usage_table *t = arg;
    add(t, r->active);
    if (!t->any) return true;
    struct buf link = { 0 };
    buf_addf(&link, "%s/%.*s", t->metric->name, STR_ARG(r->name));
    end_row(t, r->name, buf_cstr(&link));
    buf_release(&link);
    return true;
}

static bool write_job(const struct job *j, void *arg)
{
    struct usage_table *t = arg;
    add(t, j->used);
    if (t->any) end_row(t, j->key.name, "");
    return true;
}

/* /utilization, /utilization/<metric> by role, /utilization/<metric>/<role> by job. */
void page_utilization(struct page *p)
{
    const struct store *store = sched_store(p->view->sched);
    const char *slash = p->rest.n ? memchr(p->rest.p, '/', p->rest.n) : NULL;
    struct str name = { p->rest.p, slash ? (uint32_t)(slash - p->rest.p) : p->rest.n };
    struct usage_table t = { .out = p->out, .metric = find_metric(name) };
    if (name.n && !t.metric) {
        p->status = 400;
        buf_adds(p->out, "Invalid metric type.");
        return;
    }
    html_page(p, "utilization", "Cluster utilization");
    buf_adds(p->out, "<table>\n<tr><th>Type</th><th>CPU</th><th>RAM</th><th>Disk</th></tr>\n");
    if (!name.n) {
        write_totals(store, p->out);
    } else if (!slash) {
        store_each_role(store, write_role, &t);
    } else {
        struct str role = { slash + 1, (uint32_t)(p->rest.p + p->rest.n - slash - 1) };
        store_each_job(store, role, write_job, &t);
    }
    buf_adds(p->out, "</table>\n");
    html_end(p->out);
}

/* ---------------- /maintenance ---------------- */

struct hosts {
    struct buf *out;
    const struct store *store;
    enum api_maintenance_mode mode;
    bool any;
};

static void write_host_tasks(const struct store *store, struct str host, struct buf *out)
{
    struct arena a = { 0 };
    struct task_list l = store_host_tasks(store, host, &a);
    bool any = false;
    for (uint32_t i = 0; i < l.n; i++) {
        if (!status_in(l.v[i]->status, TASKS_SLAVE_ASSIGNED)) continue;
        buf_addc(out, any ? ',' : '[');
        any = true;
        json_str(out, l.v[i]->id);
    }
    buf_adds(out, any ? "]" : "[]");
    arena_release(&a);
}

static bool write_host(const struct api_host_attributes *h, void *arg)
{
    struct hosts *hosts = arg;
    bool draining = hosts->mode == API_MAINTENANCE_MODE_DRAINING;
    if (!h->has_mode || h->mode != hosts->mode) return true;
    if (draining && !store_host_active(hosts->store, h->host)) return true;
    if (hosts->any) buf_addc(hosts->out, ',');
    hosts->any = true;
    json_str(hosts->out, h->host);
    if (!draining) return true;
    buf_addc(hosts->out, ':');
    write_host_tasks(hosts->store, h->host, hosts->out);
    return true;
}

static void write_hosts(struct page *p, enum api_maintenance_mode mode)
{
    const struct store *store = sched_store(p->view->sched);
    struct hosts hosts = { .out = p->out, .store = store, .mode = mode };
    store_each_host(store, write_host, &hosts);
}

/* Hosts by mode, and the tasks that draining hosts still have. */
void page_maintenance(struct page *p)
{
    buf_adds(p->out, "{\"DRAINED\":[");
    write_hosts(p, API_MAINTENANCE_MODE_DRAINED);
    buf_adds(p->out, "],\"SCHEDULED\":[");
    write_hosts(p, API_MAINTENANCE_MODE_SCHEDULED);
    buf_adds(p->out, "],\"DRAINING\":{");
    write_hosts(p, API_MAINTENANCE_MODE_DRAINING);
    buf_adds(p->out, "}}");
}

/* The brake on mass failure (core/sched/brake.h). */
void page_massfailure(struct page *p)
{
    struct brake_state b;
    if (str_eq(p->request->method, STR("POST"))) p->site->c.confirm_failure(p->site->c.arg);
    brake_look(p->view->sched, &b);
    buf_addf(p->out, "{\"waitingTasks\":%u,\"sinceMs\":", b.waiting);
    if (b.waiting)
        buf_addf(p->out, "%lld", (long long)b.since_ms);
    else
        buf_adds(p->out, "null");
    buf_addf(p->out, ",\"failedTasks\":%u,\"failedAgents\":%u,\"confirmedForMs\":%lld}", b.tasks, b.agents,
             (long long)b.confirmed_ms);
}
