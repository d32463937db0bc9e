/* Pages that show the scheduler's state. */
#include "admin/api/http/pool_page.h"

#include "admin/server/config/settings.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/cron/schedule.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/placement.h"
#include "core/placement/queue/pending_groups.h"
#include "core/store/image.h"
#include "mesos/driver.h"

#include <stdlib.h>

/* ---------------- /agents ---------------- */

static int by_name(const void *x, const void *y)
{
    const struct api_attribute *const *a = x;
    const struct api_attribute *const *b = y;
    return str_cmp((*a)->name, (*b)->name);
}

static void write_attribute(const struct api_attribute *attribute, struct buf *out)
{
    html_escape(attribute->name, out);
    buf_adds(out, "=[");
    for (uint32_t i = 0; i < attribute->n_values; i++) {
        if (i) buf_addc(out, ',');
        html_escape(attribute->values[i], out);
    }
    buf_addc(out, ']');
}

static void write_attributes(const struct api_host_attributes *h, struct buf *out)
{
    const struct api_attribute **sorted = xcalloc(h->n_attributes, sizeof(struct api_attribute *));
    for (uint32_t i = 0; i < h->n_attributes; i++) sorted[i] = &h->attributes[i];
    qsort(sorted, h->n_attributes, sizeof(struct api_attribute *), by_name);
    for (uint32_t i = 0; i < h->n_attributes; i++) {
        if (i) buf_adds(out, ", ");
        write_attribute(sorted[i], out);
    }
    free(sorted);
}

static void write_agent(const struct api_host_attributes *h, struct buf *out)
{
    const char *mode =
        tenum_name(&api_maintenance_mode_enum, h->has_mode ? (int32_t)h->mode : API_MAINTENANCE_MODE_NONE);
    buf_adds(out, "<tr><td><a href=\"http://");
    html_escape(h->host, out);
    buf_adds(out, ":1338\">");
    html_escape(h->host, out);
    buf_adds(out, "</a></td><td>");
    html_escape(h->slave_id, out);
    buf_addf(out, "</td><td>%s</td><td>", mode ? mode : "");
    write_attributes(h, out);
    buf_adds(out, "</td></tr>\n");
}

static int write_hosts(struct pool_page *p, struct buf *out)
{
    const struct record_row *host = image_next_row(p->image, IMAGE_HOSTS, &p->at.row);
    if (host) {
        write_agent(host->value, out);
        return 1;
    }
    buf_adds(out, "</table>\n");
    html_end(out);
    return 0;
}

enum { MAX_DOUBTFUL = 100 }; /* agents in the list */

struct doubtful_list {
    struct buf out;
    uint32_t n;
};

static void write_doubtful(const struct doubtful_agent *a, void *arg)
{
    struct doubtful_list *l = arg;
    struct buf *out = &l->out;
    if (++l->n > MAX_DOUBTFUL) return;
    buf_adds(out, "<li>");
    html_escape(a->host, out);
    buf_addf(out, " (%u %s): %s %lld s</li>\n", a->n_jobs, a->n_jobs == 1 ? "job" : "jobs",
             a->trust == AGENT_RESTS ? "quarantined for" : "deprioritized for", (long long)(a->left_ms + 999) / 1000);
}

static void write_black_holes(const struct sched *s, struct buf *out)
{
    struct doubtful_list l = { 0 };
    black_holes_each(s, write_doubtful, &l);
    if (l.n) buf_addf(out, "<p>Agents on which tasks fail at startup: %u</p>\n<ul>\n%s</ul>\n", l.n, buf_cstr(&l.out));
    buf_release(&l.out);
}

void page_agents(struct page *p)
{
    html_page(p, "agents", "Agent Hosts");
    write_black_holes(p->view->sched, p->out);
    buf_adds(p->out, "<table>\n<tr><th>Host</th><th>Agent ID</th><th>Maintenance mode</th><th>Attributes</th></tr>\n");
    page_from_pool(p, (struct pool_page){ .parts = IMAGE_HOSTS, .write = write_hosts });
}

/* ---------------- /offers ---------------- */

/* As it came from Mesos. */
struct offer_copy {
    struct offer_copy *next;
    size_t n;
    char packed[];
};

struct offer_copies {
    struct offer_copy *first, *last;
};

static bool gather_offers(struct pool_page *p, const struct view *view)
{
    if (!p->copies) {
        p->copies = ARENA_NEW(&p->gathered, struct offer_copies);
        placement_walk_offers(view->sched, &p->cursor);
    }
    struct offer_copies *offers = p->copies;
    size_t full = p->gathered.used + LIMIT_STEP_BYTES;
    for (int i = 0; p->cursor.at && i < LIMIT_READ_ROWS && p->gathered.used < full; i++) {
        size_t n = 0;
        const void *packed = driver_offer(view->driver, placement_next_offer(&p->cursor)->id, &n);
        if (!packed) continue; /* the driver no longer has it */
        struct offer_copy *copy = arena_alloc(&p->gathered, sizeof(*copy) + n);
        copy->n = n;
        memcpy(copy->packed, packed, n);
        *(offers->first ? &offers->last->next : &offers->first) = copy;
        offers->last = copy;
    }
    return p->cursor.at;
}

static int write_offers(struct pool_page *p, struct buf *out)
{
    const struct offer_copy *previous = p->at.state;
    struct offer_copy *offer = previous ? previous->next : ((struct offer_copies *)p->copies)->first;
    if (!offer) {
        buf_adds(out, previous ? "]" : "[]");
        return 0;
    }
    buf_addc(out, previous ? ',' : '[');
    driver_write_offer((const void *)offer->packed, offer->n, out);
    p->at.state = offer;
    return 1;
}

void page_offers(struct page *p)
{
    page_from_pool(p, (struct pool_page){ .gather = gather_offers, .write = write_offers });
}

/* ---------------- /pendingtasks ---------------- */

static bool gather_groups(struct pool_page *p, const struct view *view)
{
    if (!p->copies) {
        p->copies = ARENA_NEW(&p->gathered, struct pending_groups);
        pending_groups_walk(view->sched, &p->cursor);
    }
    return pending_groups_gather(p->copies, &p->cursor, ", ", &p->gathered);
}

struct grouped_task {
    const struct pending_group *group; /* NULL: the end of the list */
    uint32_t at;                       /* in the image */
};

/* Groups of the same job are ordered by the id of their first task. */
static int compare_grouped_tasks(const void *a, const void *b)
{
    const struct grouped_task *x = a, *y = b;
    if (x->group == y->group) return (x->at > y->at) - (x->at < y->at);
    int d = str_cmp(x->group->name, y->group->name);
    if (!d) d = str_cmp(x->group->first_task_id, y->group->first_task_id);
    return d ? d : x->group->number < y->group->number ? -1 : 1;
}

static struct grouped_task *list_grouped_tasks(struct pool_page *p)
{
    struct map index = pending_groups_index(p->copies);
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->image->n; i++) n += p->image->tasks[i]->status == API_SCHEDULE_STATUS_PENDING;
    struct grouped_task *v = ARENA_ARRAY(&p->arena, struct grouped_task, n + 1);

    n = 0;
    for (uint32_t i = 0; i < p->image->n; i++) {
        const struct task *t = p->image->tasks[i];
        const struct pending_group *g =
            t->status == API_SCHEDULE_STATUS_PENDING ? pending_groups_find(&index, t) : NULL;
        if (g) v[n++] = (struct grouped_task){ g, i };
    }
    table_release(&index.table);
    qsort(v, n, sizeof(*v), compare_grouped_tasks);
    return v;
}

static void begin_group(const struct pending_group *g, struct buf *out)
{
    struct buf reason = { 0 };
    buf_addf(&reason, "[%.*s]", STR_ARG(g->reason));
    buf_addf(out, "{\"penaltyMs\":%lld,\"name\":", (long long)g->penalty_ms);
    json_write_string(out, g->name, JSON_GSON);
    buf_adds(out, ",\"reason\":");
    json_write_string(out, buf_str(&reason), JSON_GSON);
    buf_adds(out, ",\"taskIds\":[");
    buf_release(&reason);
}

static int write_groups(struct pool_page *p, struct buf *out)
{
    if (!p->at.state) p->at.state = list_grouped_tasks(p);
    size_t i = p->at.item++;
    const struct grouped_task *v = p->at.state;
    if (!v[i].group) {
        buf_adds(out, i ? "]" : "[]");
        return 0;
    }
    buf_addc(out, i ? ',' : '[');
    if (!i || v[i - 1].group != v[i].group) begin_group(v[i].group, out);
    json_write_string(out, p->image->tasks[v[i].at]->id, JSON_GSON);
    if (v[i + 1].group != v[i].group) buf_adds(out, "]}");
    return 1;
}

void page_pendingtasks(struct page *p)
{
    page_from_pool(p, (struct pool_page){ .gather = gather_groups, .parts = IMAGE_TASKS, .write = write_groups });
}

/* ---------------- /tiers ---------------- */

void page_tiers(struct page *p)
{
    const struct sched_config *c = &p->view->settings->sched;
    buf_adds(p->out, "{\"default\":");
    json_write_string(p->out, c->default_tier, JSON_GSON);
    buf_adds(p->out, ",\"tiers\":{");
    for (uint32_t i = 0; i < c->n_tiers; i++) {
        const struct tier_setting *t = &c->tiers[i];
        if (i) buf_addc(p->out, ',');
        json_write_string(p->out, t->name, JSON_GSON);
        buf_addf(p->out, ":{\"preemptible\":%s,\"revocable\":%s}", t->preemptible ? "true" : "false",
                 t->revocable ? "true" : "false");
    }
    buf_adds(p->out, "}}");
}

/* ---------------- /cron ---------------- */

static int write_schedules(struct pool_page *p, struct buf *out)
{
    const struct job_row *row = image_next_row(p->image, IMAGE_JOBS, &p->at.row);
    if (!row) {
        buf_adds(out, "}}");
        return 0;
    }
    struct schedule schedule;
    if (!row->job.cron || !row->job.next_run_ms || schedule_parse(row->job.cron->cron_schedule, &schedule)) return 1;
    if (p->at.item++) buf_addc(out, ',');
    json_write_string(out, row->job.text, JSON_GSON);
    buf_adds(out, ":\"");
    schedule_print(&schedule, out);
    buf_addc(out, '"');
    return 1;
}

/* The schedules of all cron jobs that will run. */
void page_cron(struct page *p)
{
    buf_adds(p->out, "{\"scheduled\":{");
    page_from_pool(p, (struct pool_page){ .parts = IMAGE_JOBS, .write = write_schedules });
}

/* ---------------- /state ---------------- */

static int by_config(const void *x, const void *y)
{
    const struct task *const *a = x;
    const struct task *const *b = y;
    if ((*a)->config == (*b)->config) return 0;
    const struct api_job_key *j = (*a)->config->api->job;
    const struct api_job_key *k = (*b)->config->api->job;
    int d = str_cmp(j->role, k->role);
    if (!d) d = str_cmp(j->environment, k->environment);
    if (!d) d = str_cmp(j->name, k->name);
    if (d) return d;
    return (*a)->config->hash < (*b)->config->hash ? -1 : 1;
}

static int by_agent(const void *x, const void *y)
{
    const struct task *const *a = x;
    const struct task *const *b = y;
    int d = str_cmp((*a)->slave_id, (*b)->slave_id);
    return d ? d : by_config(x, y);
}

static void write_config_key(const struct config *c, struct buf *out)
{
    struct buf key = { 0 };
    const struct api_job_key *j = c->api->job;
    buf_addf(&key, "%.*s/%.*s/%.*s-%016llx", STR_ARG(j->role), STR_ARG(j->environment), STR_ARG(j->name),
             (unsigned long long)c->hash);
    json_write_string(out, buf_str(&key), JSON_GSON);
    buf_release(&key);
}

/* The config of task i, unless the task before it has the same. */
static int write_config_of(const struct task **tasks, size_t i, struct buf *out)
{
    const struct config *config = tasks[i]->config;
    if (i && tasks[i - 1]->config == config) return 0;
    if (i) buf_addc(out, ',');
    write_config_key(config, out);
    buf_addc(out, ':');
    return json_write(out, &api_task_config_desc, config->api, JSON_GSON | JSON_UNION_SET_FIELD);
}

static void write_task_of_agent(const struct task **tasks, size_t i, struct buf *out)
{
    if (i == 0 || !str_eq(tasks[i]->slave_id, tasks[i - 1]->slave_id)) {
        buf_adds(out, i ? "]," : "");
        json_write_string(out, tasks[i]->slave_id, JSON_GSON);
        buf_adds(out, ":[");
    } else {
        buf_addc(out, ',');
    }
    write_config_key(tasks[i]->config, out);
}

static struct task_list *list_active_tasks(const struct image *image, struct arena *a)
{
    struct task_list *active = ARENA_NEW(a, struct task_list);
    active->v = ARENA_ARRAY(a, const struct task *, image->n);
    for (uint32_t i = 0; i < image->n; i++)
        if (image->tasks[i]->slave_id.p && !status_in(image->tasks[i]->status, TASKS_TERMINAL))
            active->v[active->n++] = image->tasks[i];
    return active;
}

/* Goes through the active tasks twice: sorted by config, then sorted by agent. */
static int write_state(struct pool_page *p, struct buf *out)
{
    enum { CONFIGS, AGENTS };
    struct page_cursor *at = &p->at;
    if (!at->state) at->state = list_active_tasks(p->image, &p->arena);
    struct task_list *active = at->state;
    if (!at->item) {
        buf_adds(out, at->section == CONFIGS ? "{\"taskConfigs\":{" : "},\"agents\":{");
        qsort(active->v, active->n, sizeof(const struct task *), at->section == CONFIGS ? by_config : by_agent);
    }

    if (at->item < active->n && at->section == CONFIGS) {
        int err = write_config_of(active->v, at->item++, out);
        if (err) return err;
    } else if (at->item < active->n) {
        write_task_of_agent(active->v, at->item++, out);
    } else if (at->section == CONFIGS) {
        at->section = AGENTS;
        at->item = 0;
    } else {
        buf_adds(out, active->n ? "]}}" : "}}");
        return 0;
    }
    return 1;
}

void page_state(struct page *p)
{
    page_from_pool(p, (struct pool_page){ .parts = IMAGE_TASKS, .write = write_state });
}
