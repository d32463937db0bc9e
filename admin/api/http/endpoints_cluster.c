/* Pages about the cluster's resources and hosts: /quotas, /utilization, /maintenance, /massfailure. */
#include "admin/api/http/pool_page.h"

#include "core/base/map.h"
#include "core/quota/quota.h"
#include "core/tasks/brake.h"

/* ---------------- /quotas ---------------- */

static void write_quota(struct buf *out, struct str role, const struct api_resource_aggregate *quota)
{
    struct usage u = quota_amount(quota);
    json_write_string(out, role, JSON_GSON);
    buf_adds(out, ":{\"cpu_cores\":");
    java_double(out, (double)u.cpus / 1000);
    buf_addf(out, ",\"ram_mb\":%lld,\"disk_mb\":%lld}", (long long)u.ram_mb, (long long)u.disk_mb);
}

static int write_quotas(struct pool_page *p, struct buf *out)
{
    const struct record_row *quota = image_next_row(p->image, IMAGE_QUOTAS, &p->at.row);
    if (!quota) {
        buf_addc(out, '}');
        return 0;
    }
    if (p->at.item++) buf_addc(out, ',');
    write_quota(out, quota->key, quota->value);
    return 1;
}

/* All quotas, or that of ?role=. */
void page_quotas(struct page *p)
{
    struct buf text = { 0 };
    buf_addc(p->out, '{');
    if (query_param(p->request->query, "role", &text) == 0) {
        struct str role = { buf_cstr(&text), (uint32_t)text.len };
        const struct api_resource_aggregate *quota = store_quota(sched_store(p->view->sched), role);
        if (quota) write_quota(p->out, role, quota);
        buf_addc(p->out, '}');
    } else {
        page_from_pool(p, (struct pool_page){ .parts = IMAGE_QUOTAS, .write = write_quotas });
    }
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
        if (str_eq_nocase(name, str_c(metrics[i].name))) return &metrics[i];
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

static int end_table(struct buf *out)
{
    buf_adds(out, "</table>\n");
    html_end(out);
    return 0;
}

static int write_totals(struct pool_page *p, struct buf *out)
{
    for (int i = 0; i < N_METRICS; i++) {
        struct usage_table t = { .out = out, .metric = &metrics[i] };
        uint32_t at = 0;
        for (const struct role_row *row; (row = image_next_row(p->image, IMAGE_ROLES, &at));) add(&t, row->role.active);
        end_row(&t, str_c(metrics[i].title), metrics[i].name);
    }
    return end_table(out);
}

/* The data of the next two pages is the index of the metric, in one byte, and the role. */
static int write_role(struct pool_page *p, struct buf *out)
{
    const struct role_row *row = image_next_row(p->image, IMAGE_ROLES, &p->at.row);
    if (!row) return end_table(out);
    struct usage_table t = { .out = out, .metric = &metrics[p->data.data[0]] };
    add(&t, row->role.active);
    if (!t.any) return 1;
    struct buf link = { 0 };
    buf_addf(&link, "%s/%.*s", t.metric->name, STR_ARG(row->role.name));
    end_row(&t, row->role.name, buf_cstr(&link));
    buf_release(&link);
    return 1;
}

static int write_job(struct pool_page *p, struct buf *out)
{
    const struct job_row *row = image_next_row(p->image, IMAGE_JOBS, &p->at.row);
    if (!row) return end_table(out);
    struct str role = { (const char *)p->data.data + 1, (uint32_t)p->data.len - 1 };
    struct usage_table t = { .out = out, .metric = &metrics[p->data.data[0]] };
    if (str_eq(row->job.key.role, role)) add(&t, row->job.used);
    if (t.any) end_row(&t, row->job.key.name, "");
    return 1;
}

/* /utilization, /utilization/<metric> by role, /utilization/<metric>/<role> by job. */
void page_utilization(struct page *p)
{
    struct str role = p->rest, name = str_cut(&role, '/');
    const struct metric *metric = find_metric(name);
    if (name.n && !metric) {
        page_refuse(p, 400, "Invalid metric type.");
        return;
    }
    html_page(p, "utilization", "Cluster utilization");
    buf_adds(p->out, "<table>\n<tr><th>Type</th><th>CPU</th><th>RAM</th><th>Disk</th></tr>\n");

    struct pool_page how = { .parts = IMAGE_ROLES, .write = write_totals };
    if (name.n) {
        bool has_role = name.n < p->rest.n;
        how = (struct pool_page){ .parts = has_role ? IMAGE_JOBS : IMAGE_ROLES,
                                  .write = has_role ? write_job : write_role };
        buf_addc(&how.data, (char)(metric - metrics));
        buf_add_str(&how.data, role);
    }
    page_from_pool(p, how);
}

/* ---------------- /maintenance ---------------- */

static bool has_mode(const struct record_row *row, enum api_maintenance_mode mode)
{
    const struct api_host_attributes *host = row->value;
    return host->has_mode && host->mode == mode;
}

struct draining_task {
    uint32_t host; /* its place among the image's hosts */
    uint32_t change;
    const struct task *task; /* NULL: the end of the list */
};

struct draining_host {
    struct map_link by_name; /* first member */
    uint32_t at;
};

static int compare_draining_tasks(const void *a, const void *b)
{
    const struct draining_task *x = a, *y = b;
    if (x->host != y->host) return x->host < y->host ? -1 : 1;
    return (x->change > y->change) - (x->change < y->change);
}

/* By host, the least recently changed first. */
static struct draining_task *list_draining_tasks(const struct image *image, struct arena *a)
{
    struct map hosts = { 0 };
    uint32_t at = 0, n = 0;
    for (const struct record_row *row; (row = image_next_row(image, IMAGE_HOSTS, &at));) {
        if (!has_mode(row, API_MAINTENANCE_MODE_DRAINING)) continue;
        struct draining_host *host = ARENA_NEW(a, struct draining_host);
        host->at = at;
        map_add(&hosts, &host->by_name, row->key);
    }

    uint32_t n_tasks = hosts.first ? image->n : 0;
    struct draining_task *v = ARENA_ARRAY(a, struct draining_task, n_tasks + 1);
    for (uint32_t i = 0; i < n_tasks; i++) {
        const struct task *t = image->tasks[i];
        const struct map_link *host =
            status_in(t->status, TASKS_SLAVE_ASSIGNED) ? map_find(&hosts, t->slave_host) : NULL;
        if (host) v[n++] = (struct draining_task){ ((const struct draining_host *)host)->at, t->change, t };
    }
    table_release(&hosts.table);
    qsort(v, n, sizeof(*v), compare_draining_tasks);
    return v;
}

static int write_draining_task(struct pool_page *p, struct buf *out)
{
    if (!p->at.state) p->at.state = list_draining_tasks(p->image, &p->arena);
    const struct draining_task *v = p->at.state;
    size_t i = p->at.item++;
    if (!v[i].task) {
        buf_adds(out, i ? "]}}" : "}}");
        return 0;
    }
    if (i && v[i - 1].host == v[i].host) {
        buf_addc(out, ',');
    } else {
        if (i) buf_adds(out, "],");
        json_write_string(out, v[i].task->slave_host, JSON_GSON);
        buf_adds(out, ":[");
    }
    json_write_string(out, v[i].task->id, JSON_GSON);
    return 1;
}

static int write_maintenance(struct pool_page *p, struct buf *out)
{
    enum { DRAINED, SCHEDULED, DRAINING };
    struct page_cursor *at = &p->at;
    if (at->section == DRAINING) return write_draining_task(p, out);

    const struct record_row *host = image_next_row(p->image, IMAGE_HOSTS, &at->row);
    if (!host) {
        buf_adds(out, at->section == DRAINED ? "],\"SCHEDULED\":[" : "],\"DRAINING\":{");
        *at = (struct page_cursor){ .section = at->section + 1 };
    } else if (has_mode(host, at->section == DRAINED ? API_MAINTENANCE_MODE_DRAINED : API_MAINTENANCE_MODE_SCHEDULED)) {
        if (at->item++) buf_addc(out, ',');
        json_write_string(out, host->key, JSON_GSON);
    }
    return 1;
}

/* Hosts by mode, and the tasks that draining hosts still have. */
void page_maintenance(struct page *p)
{
    buf_adds(p->out, "{\"DRAINED\":[");
    page_from_pool(p, (struct pool_page){ .parts = IMAGE_HOSTS | IMAGE_TASKS, .write = write_maintenance });
}

/* The brake on mass failure (core/tasks/brake.h). */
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
