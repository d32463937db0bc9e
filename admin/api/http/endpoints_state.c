/* Pages that show the scheduler's state. */
#include "admin/api/http/pool_page.h"

#include "admin/server/config/settings.h"
#include "core/base/err.h"
#include "core/cron/cron.h"
#include "core/placement/black_holes.h"
#include "core/placement/placement.h"
#include "core/store/image.h"
#include "mesos/driver.h"

#include <stdlib.h>

static void json_str(struct buf *out, struct str s)
{
    json_write_string(out, s, JSON_GSON);
}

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
    const struct api_snapshot *state = &p->image->rest;
    if (p->at.item < state->n_host_attributes) {
        write_agent(&state->host_attributes[p->at.item++], out);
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
    page_from_image(p, write_hosts);
}

/* ---------------- /offers ---------------- */

struct offers {
    struct driver *driver;
    struct buf data;
};

/* Copies the offer as it came from Mesos, after its length. */
static void copy_offer(const struct offer *o, void *arg)
{
    struct offers *offers = arg;
    size_t n = 0;
    const void *packed = driver_offer(offers->driver, o->id, &n);
    if (!packed) return; /* the driver no longer has it */
    buf_add(&offers->data, &n, sizeof(n));
    buf_add(&offers->data, packed, n);
}

static int write_offers(struct pool_page *p, struct buf *out)
{
    size_t at = p->at.item, n;
    if (at == p->data.len) {
        buf_adds(out, at ? "]" : "[]");
        return 0;
    }
    memcpy(&n, p->data.data + at, sizeof(n));
    buf_addc(out, at ? ',' : '[');
    driver_write_offer(p->data.data + at + sizeof(n), n, out);
    p->at.item += sizeof(n) + n;
    return 1;
}

void page_offers(struct page *p)
{
    struct offers offers = { .driver = p->view->driver };
    placement_each_offer(p->view->sched, copy_offer, &offers);
    page_from_data(p, &offers.data, write_offers);
}

/* ---------------- /pendingtasks ---------------- */

static void copy_str(struct buf *to, struct str s)
{
    buf_add(to, &s.n, sizeof(s.n));
    buf_add_str(to, s);
}

static struct str next_str(const struct buf *from, size_t *at)
{
    struct str s;
    memcpy(&s.n, from->data + *at, sizeof(s.n));
    s.p = (const char *)from->data + *at + sizeof(s.n);
    *at += sizeof(s.n) + s.n;
    return s;
}

/* There may be very many ids: they are only copied here. */
static void copy_group(const struct pending_group *g, void *arg)
{
    struct buf *to = arg;
    buf_add(to, &g->penalty_ms, sizeof(g->penalty_ms));
    buf_add(to, &g->n_task_ids, sizeof(g->n_task_ids));
    copy_str(to, g->name);
    copy_str(to, g->reason);
    for (uint32_t i = 0; i < g->n_task_ids; i++) copy_str(to, g->task_ids[i]);
}

/* Writes a group up to its task ids, and returns their number. */
static uint32_t begin_group(const struct buf *from, size_t *at, struct buf *out)
{
    int64_t penalty_ms;
    uint32_t n;
    memcpy(&penalty_ms, from->data + *at, sizeof(penalty_ms));
    memcpy(&n, from->data + *at + sizeof(penalty_ms), sizeof(n));
    *at += sizeof(penalty_ms) + sizeof(n);
    buf_addf(out, "{\"penaltyMs\":%lld,\"name\":", (long long)penalty_ms);
    json_str(out, next_str(from, at));
    buf_adds(out, ",\"reason\":");
    json_str(out, next_str(from, at));
    buf_adds(out, ",\"taskIds\":[");
    return n;
}

static int write_groups(struct pool_page *p, struct buf *out)
{
    struct page_cursor *at = &p->at; /* item: the offset in the data; inner: the ids that the group has left */
    if (at->item == p->data.len) {
        buf_adds(out, at->item ? "]" : "[]");
        return 0;
    }
    if (at->inner) {
        json_str(out, next_str(&p->data, &at->item));
        if (--at->inner) buf_addc(out, ',');
    } else {
        buf_addc(out, at->item ? ',' : '[');
        at->inner = begin_group(&p->data, &at->item, out);
    }
    if (!at->inner) buf_adds(out, "]}");
    return 1;
}

void page_pendingtasks(struct page *p)
{
    struct buf groups = { 0 };
    placement_each_group(p->view->sched, copy_group, &groups);
    page_from_data(p, &groups, write_groups);
}

/* ---------------- /tiers ---------------- */

void page_tiers(struct page *p)
{
    const struct sched_config *c = &p->view->settings->sched;
    buf_adds(p->out, "{\"default\":");
    json_str(p->out, c->default_tier);
    buf_adds(p->out, ",\"tiers\":{");
    for (uint32_t i = 0; i < c->n_tiers; i++) {
        const struct tier_setting *t = &c->tiers[i];
        if (i) buf_addc(p->out, ',');
        json_str(p->out, t->name);
        buf_addf(p->out, ":{\"preemptible\":%s,\"revocable\":%s}", t->preemptible ? "true" : "false",
                 t->revocable ? "true" : "false");
    }
    buf_adds(p->out, "}}");
}

/* ---------------- /cron ---------------- */

static void write_schedule(struct str job, const struct schedule *schedule, void *arg)
{
    struct buf *out = arg;
    if (out->data[out->len - 1] != '{') buf_addc(out, ',');
    json_str(out, job);
    buf_adds(out, ":\"");
    schedule_print(schedule, out);
    buf_addc(out, '"');
}

void page_cron(struct page *p)
{
    buf_adds(p->out, "{\"scheduled\":{");
    cron_each_schedule(p->view->sched, write_schedule, p->out);
    buf_adds(p->out, "}}");
}

/* ---------------- /state ---------------- */

static bool is_active(const struct task *t)
{
    return t->slave_id.p && t->status != API_SCHEDULE_STATUS_FINISHED && t->status != API_SCHEDULE_STATUS_FAILED &&
           t->status != API_SCHEDULE_STATUS_KILLED && t->status != API_SCHEDULE_STATUS_LOST;
}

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
    json_str(out, (struct str){ buf_cstr(&key), (uint32_t)key.len });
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
        json_str(out, tasks[i]->slave_id);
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
        if (is_active(image->tasks[i])) active->v[active->n++] = image->tasks[i];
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
    page_from_image(p, write_state);
}
