/* /api/v1/cluster and /api/v1/history: a cluster at a glance. Offers and pending groups are examined on the loop, in
 * batches; roles and agents are written in the pool, from an image. */
#include "admin/api/events/events.h"
#include "admin/api/http/endpoints.h"

#include "admin/api/events/digest.h"
#include "admin/server/cluster/group_status.h"
#include "admin/server/cluster/peers.h"
#include "admin/server/config/settings.h"
#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/base/text.h"
#include "core/json/write.h"
#include "core/placement/placement.h"
#include "core/placement/queue/pending_groups.h"
#include "core/quota/quota.h"
#include "core/status/status.h"
#include "core/store/image.h"
#include "core/store/operation_records.h"
#include "core/store/task.h"
#include "net/url.h"

#include <assert.h>
#include <stdlib.h>

/* How old the list of agents may be. */
#define AGENTS_MS 10000
#define DAY_MS (INT64_C(24) * 3600 * 1000)
/* What the client is charged for each agent on the page. */
#define AGENT_BYTES 512
#define POINTS 360

static void add_string(struct buf *out, const char *name, struct str s)
{
    buf_adds(out, name);
    text_json_string(out, s.p ? s : STR(""), false);
}

static void add_usage(struct buf *out, const char *name, struct usage u)
{
    buf_addf(out, "%s{\"cpus\":%.10g,\"ramMb\":%lld,\"diskMb\":%lld}", name, (double)u.cpus / 1000, (long long)u.ram_mb,
             (long long)u.disk_mb);
}

/* ---------------- tasks ---------------- */

static void write_tasks(const struct store *store, struct buf *out)
{
    bool any = false;
    buf_adds(out, ",\"tasks\":{");
    for (uint32_t i = 0; i < api_schedule_status_enum.n; i++) {
        int32_t status = api_schedule_status_enum.values[i];
        uint32_t n = store_status_count(store, (enum api_schedule_status)status);
        if (n) buf_addf(out, "%s\"%s\":%u", any ? "," : "", api_schedule_status_enum.names[i], n);
        any |= n > 0;
    }
    buf_addc(out, '}');
}

/* ---------------- offers and those who wait for them ---------------- */

/* The most that an offer has of each resource, and which host offers it. Hosts that are drained do not count. */
struct most {
    struct usage free;
    struct buf cpus_host, ram_host, disk_host;
    uint32_t n_offers;
};

static void take_most(int64_t amount, int64_t *most, struct str host, struct buf *ret_host)
{
    if (amount <= *most) return;
    *most = amount;
    buf_set(ret_host, host);
}

/* Whether tasks may be placed there. */
static bool is_open(const struct store *store, struct str host)
{
    const struct api_host_attributes *h = store_host(store, host);
    return !h || !h->has_mode || (h->mode != API_MAINTENANCE_MODE_DRAINING && h->mode != API_MAINTENANCE_MODE_DRAINED);
}

static void look_at_offer(struct most *m, const struct store *store, const struct offer *o)
{
    milli sums[RES_KINDS] = { 0 };
    m->n_offers++;
    if (!is_open(store, o->hostname)) return;
    for (uint32_t i = 0; i < o->n_resources; i++) sums[o->resources[i].kind] += o->resources[i].amount;
    take_most(sums[RES_CPUS], &m->free.cpus, o->hostname, &m->cpus_host);
    take_most(sums[RES_RAM_MB] / 1000, &m->free.ram_mb, o->hostname, &m->ram_host);
    take_most(sums[RES_DISK_MB] / 1000, &m->free.disk_mb, o->hostname, &m->disk_host);
}

/* The largest groups of pending tasks so far. */
struct waiting {
    struct most most;
    struct cursor cursor;
    bool has_offers; /* the cursor has gone on to the groups */
    struct group {
        uint32_t n_tasks;
        struct buf json;
    } groups[LIMIT_DIGEST_JOBS];
    uint32_t n;
    uint32_t least_tasks; /* no group in a full list has fewer */
};

static void write_most(const struct most *m, const struct api_veto *vetoes, uint32_t n_vetoes, struct buf *out)
{
    const struct buf *host = &m->cpus_host;
    for (uint32_t i = 0; i < n_vetoes; i++) {
        if (vetoes[i].kind == API_VETO_KIND_RAM) host = &m->ram_host;
        if (vetoes[i].kind == API_VETO_KIND_DISK) host = &m->disk_host;
    }
    if (!host->len) return;
    add_usage(out, ",\"most\":", m->free);
    out->len--; /* continue the object */
    add_string(out, ",\"host\":", buf_view(host));
    buf_addc(out, '}');
}

static void write_group(const struct waiting *w, const struct sched *sched, const struct pending_group *g,
                        struct buf *out)
{
    const struct task *t = store_task(sched_store(sched), g->first_task_id);
    if (!t) return;
    const struct api_job_key *job = task_job(t);
    add_string(out, "{\"role\":", job->role);
    add_string(out, ",\"environment\":", job->environment);
    add_string(out, ",\"name\":", job->name);
    buf_addf(out, ",\"tasks\":%u,\"since\":%lld,\"penaltyMs\":%lld", g->n_tasks, (long long)task_last_event_ms(t),
             (long long)g->penalty_ms);
    add_string(out, ",\"reason\":", g->reason);

    struct arena a = { 0 };
    uint32_t n_vetoes;
    const struct api_veto *vetoes = pending_vetoes(sched, t->id, &n_vetoes, &a);
    buf_adds(out, ",\"vetoes\":[");
    for (uint32_t i = 0; i < n_vetoes; i++) {
        if (i) buf_addc(out, ',');
        (void)json_write(out, &api_veto_desc, &vetoes[i], JSON_PLAIN);
    }
    buf_addc(out, ']');
    add_usage(out, ",\"needs\":", t->config->usage);
    write_most(&w->most, vetoes, n_vetoes, out);
    buf_addc(out, '}');
    arena_release(&a);
}

static void look_at_group(struct waiting *w, const struct sched *sched, const struct pending_group *g)
{
    struct group *least = &w->groups[w->n];
    if (w->n == LIMIT_DIGEST_JOBS) {
        if (g->n_tasks <= w->least_tasks) return;
        least = w->groups;
        for (uint32_t i = 1; i < w->n; i++)
            if (w->groups[i].n_tasks < least->n_tasks) least = &w->groups[i];
        w->least_tasks = least->n_tasks;
        if (least->n_tasks >= g->n_tasks) return;
    } else {
        w->n++;
    }
    least->n_tasks = g->n_tasks;
    buf_reset(&least->json);
    write_group(w, sched, g, &least->json);
}

static int by_tasks(const void *a, const void *b)
{
    uint32_t x = ((const struct group *)a)->n_tasks, y = ((const struct group *)b)->n_tasks;
    return (x < y) - (x > y);
}

/* Looks at the next batch of offers, or else of pending groups. Returns whether more remain. */
static bool survey_waiting(struct waiting *w, const struct sched *sched)
{
    const struct store *store = sched_store(sched);
    if (!w->has_offers) {
        for (int i = 0; w->cursor.at && i < LIMIT_READ_ROWS; i++)
            look_at_offer(&w->most, store, placement_next_offer(&w->cursor));
        if (w->cursor.at) return true;
        w->has_offers = true;
        pending_groups_walk(sched, &w->cursor);
    }

    struct arena scratch = { 0 };
    struct pending_groups batch = { 0 };
    bool has_more = pending_groups_gather(&batch, &w->cursor, ", ", &scratch);
    for (const struct pending_group *g = batch.first; g; g = g->next) look_at_group(w, sched, g);
    arena_release(&scratch);
    return has_more;
}

static void release_waiting(struct waiting *w)
{
    cursor_end(&w->cursor);
    for (uint32_t i = 0; i < w->n; i++) buf_release(&w->groups[i].json);
    buf_release(&w->most.cpus_host);
    buf_release(&w->most.ram_host);
    buf_release(&w->most.disk_host);
}

static void write_waiting(struct waiting *w, struct buf *out)
{
    qsort(w->groups, w->n, sizeof(*w->groups), by_tasks);
    buf_addf(out, ",\"offers\":%u,\"waiting\":[", w->most.n_offers);
    bool any = false;
    for (uint32_t i = 0; i < w->n; i++) {
        if (any && w->groups[i].json.len) buf_addc(out, ',');
        any |= w->groups[i].json.len > 0;
        buf_add(out, w->groups[i].json.data, w->groups[i].json.len);
    }
    buf_addc(out, ']');
}

/* ---------------- verdicts on jobs ---------------- */

/* A zeroed one has not begun. */
struct overview_jobs {
    struct attention_search search;
    struct image *image;
    struct arena arena;
};

/* Examines the next batch of jobs. Returns whether more remain. */
static bool survey_jobs(struct overview_jobs *jobs, const struct sched *sched)
{
    if (!jobs->image) {
        jobs->image = image_open(sched_store(sched), 0);
        attention_begin(&jobs->search, jobs->image, (struct str){ 0 }, &jobs->arena);
    }
    return attention_next_batch(&jobs->search, sched);
}

/* May be called again. */
static void release_jobs(struct overview_jobs *jobs)
{
    image_unref(jobs->image);
    arena_release(&jobs->arena);
    *jobs = (struct overview_jobs){ 0 };
}

struct failing_job {
    const struct api_job_attention *entry;
    const struct task *last;
};

static int latest_first(const void *a, const void *b)
{
    int64_t x = task_last_event_ms(((const struct failing_job *)a)->last);
    int64_t y = task_last_event_ms(((const struct failing_job *)b)->last);
    return (x < y) - (x > y);
}

static void append_event(struct event *e, void *out)
{
    buf_add_str(out, e->data);
    free(e);
}

/* The task is written as the event stream has shown it. */
static void write_failing_job(const struct failing_job *job, struct buf *out)
{
    const struct api_job_attention *entry = job->entry;
    json_begin_object_element(out);
    json_add_string_field(out, "role", entry->job->role);
    json_add_string_field(out, "environment", entry->job->environment);
    json_add_string_field(out, "name", entry->job->name);
    json_add_string_field(out, "reasonCode", str_c(tenum_name(&api_job_reason_enum, (int32_t)entry->reason_code)));
    json_add_int_field(out, "failures", entry->failures);
    json_add_int_field(out, "since", entry->since_ms);
    json_begin_array_field(out, "instances");
    for (uint32_t i = 0; i < entry->n_instances; i++) json_add_int_element(out, entry->instances[i]);
    json_end_array(out);

    struct arena a = { 0 };
    struct api_scheduled_task task;
    task_to_api(job->last, &task, &a);
    json_add_name(out, STR("last"));
    event_each(&(struct api_op){ .save_tasks = &(struct api_save_tasks){ true, 1, &task } }, 0, append_event, out);
    json_end_object(out);
    arena_release(&a);
}

static void write_jobs(const struct overview_jobs *jobs, const struct store *store, struct buf *out)
{
    const struct api_cluster_status_result *found = jobs->search.result;
    assert(found);
    json_begin_array_field(out, "attention");
    for (uint32_t i = 0; i < found->n_attention && i < LIMIT_DIGEST_JOBS; i++) {
        json_add_separator(out);
        (void)json_write(out, &api_job_attention_desc, &found->attention[i], JSON_PLAIN);
    }
    json_end_array(out);

    /* A task may have been pruned since its job was examined. */
    struct failing_job *failing = xcalloc(found->n_attention + 1, sizeof(*failing));
    uint32_t n = 0;
    for (uint32_t i = 0; i < found->n_attention; i++) {
        failing[n] = (struct failing_job){ &found->attention[i], store_task(store, found->attention[i].task_id) };
        n += failing[n].last != NULL;
    }
    qsort(failing, n, sizeof(*failing), latest_first);

    json_begin_array_field(out, "failing");
    for (uint32_t i = 0; i < n && i < LIMIT_DIGEST_JOBS; i++) write_failing_job(&failing[i], out);
    json_end_array(out);
    free(failing);
}

/* ---------------- roles ---------------- */

/* Those that use most of their quota first. */
static int by_cpus(const void *a, const void *b)
{
    const struct role *x = *(const struct role *const *)a, *y = *(const struct role *const *)b;
    int64_t mine = x->used[QUOTA_PROD_SHARED].cpus, other = y->used[QUOTA_PROD_SHARED].cpus;
    return mine == other ? str_cmp(x->name, y->name) : mine < other ? 1 : -1;
}

static void write_roles(const struct image *image, struct buf *out)
{
    uint32_t n = 0, at = 0;
    const struct role **roles = xmalloc(image_count(image, IMAGE_ROLES) * sizeof(struct role *));
    for (const struct role_row *row; (row = image_next_row(image, IMAGE_ROLES, &at));)
        if (row->role.n_in_use || row->role.n_jobs) roles[n++] = &row->role;
    if (n) qsort(roles, n, sizeof(const struct role *), by_cpus);
    if (n > LIMIT_DIGEST_JOBS) n = LIMIT_DIGEST_JOBS;

    const struct api_resource_aggregate *quotas[LIMIT_DIGEST_JOBS] = { 0 };
    at = 0;
    for (const struct record_row *row; (row = image_next_row(image, IMAGE_QUOTAS, &at));)
        for (uint32_t i = 0; i < n; i++)
            if (str_eq(row->key, roles[i]->name)) quotas[i] = row->value;

    buf_adds(out, ",\"roles\":[");
    for (uint32_t i = 0; i < n; i++) {
        const struct role *r = roles[i];
        add_string(out, i ? ",{\"role\":" : "{\"role\":", r->name);
        buf_addf(out, ",\"jobs\":%u,\"tasks\":%u", r->n_jobs, r->n_tasks);
        add_usage(out, ",\"quota\":", quota_amount(quotas[i]));
        add_usage(out, ",\"used\":", r->used[QUOTA_PROD_SHARED]);
        buf_addc(out, '}');
    }
    buf_addc(out, ']');
    free(roles);
}

/* ---------------- the replicated log ---------------- */

/* What the other replicas have acknowledged. One that misses earlier positions fetches them by itself. */
static void write_replicas(const struct view *v, struct buf *out)
{
    uint64_t last = log_heard(v->log), position;
    const char *pid;
    last -= last > 0;
    add_string(out, ",\"replicas\":[{\"address\":", v->settings->hostname);
    buf_addf(out, ",\"reachable\":true,\"self\":true,\"position\":%llu,\"behind\":0}", (unsigned long long)last);
    for (unsigned i = 0; log_peer(v->log, i, &pid, &position); i++) {
        const char *at = strchr(pid, '@');
        add_string(out, ",{\"address\":", str_c(at ? at + 1 : pid));
        if (v->peers) add_string(out, ",\"name\":", str_c(peers_name_of(v->peers, pid)));
        buf_addf(out, ",\"reachable\":%s", group_status_reachable(v->leadership, pid));
        buf_adds(out, ",\"self\":false,\"position\":");
        if (position)
            buf_addf(out, "%llu,\"behind\":%llu}", (unsigned long long)position,
                     (unsigned long long)(last > position ? last - position : 0));
        else
            buf_adds(out, "null,\"behind\":null}");
    }
    buf_addc(out, ']');
}

/* ---------------- agents, in the pool ---------------- */

struct overview {
    struct exchange x; /* first */
    struct site *site;
    struct ip client;
    struct agents_waiter waiter;
    struct waiting waiting;
    struct overview_jobs jobs;
    bool has_waiting; /* the jobs are examined next */
    bool has_begun;
    struct image *image;
    struct agent_list *agents; /* NULL: the master could not be asked */
};

/* The tasks that an agent has. */
struct load {
    struct str id, host;       /* id is first, for compare_str() */
    const struct agent *agent; /* NULL: the master does not know it any more */
    struct usage used;
    uint32_t tasks;
};

struct loads {
    struct load *v;
    uint32_t n, cap;
};

/* Leaves one load for each agent, sorted by id. */
static void merge_loads(struct loads *l)
{
    if (l->n) qsort(l->v, l->n, sizeof(*l->v), compare_str);
    uint32_t n = 0;
    for (uint32_t i = 0; i < l->n; i++) {
        struct load *to = n ? &l->v[n - 1] : NULL, from = l->v[i];
        if (!to || !str_eq(to->id, from.id)) {
            l->v[n++] = from;
            continue;
        }
        if (from.agent) to->agent = from.agent;
        usage_add(&to->used, from.used, 1);
        to->tasks += from.tasks;
    }
    l->n = n;
}

/* Merges before the array grows, so that its size follows the number of agents and not that of tasks. */
static void add_load(struct loads *l, struct load load)
{
    if (l->n == l->cap) {
        merge_loads(l);
        ARRAY_GROW(l->v, 2 * l->n + 1, l->cap);
    }
    l->v[l->n++] = load;
}

/* One for each agent and one for each task, which are then summed up. */
static void sum_up(const struct overview *o, struct loads *l)
{
    for (uint32_t i = 0; o->agents && i < o->agents->n; i++) {
        const struct agent *a = &o->agents->v[i];
        add_load(l, (struct load){ .id = a->id, .host = a->host, .agent = a });
    }
    uint32_t at = 0;
    for (const struct task *t; (t = image_next_task(o->image, &at));) {
        if (t->slave_id.n && status_in(t->status, TASKS_SLAVE_ASSIGNED))
            add_load(l,
                     (struct load){ .id = t->slave_id, .host = t->slave_host, .used = t->config->usage, .tasks = 1 });
    }
    at = 0;
    for (const struct record_row *row; (row = image_next_row(o->image, IMAGE_OPERATIONS, &at));) {
        const struct api_operation *op = row->value;
        for (const struct api_operation_task *t = op->tasks; t < op->tasks + op->n_tasks; t++)
            add_load(l,
                     (struct load){ .id = t->agent_id, .host = t->host, .used = operation_task_usage(t), .tasks = 1 });
    }
    merge_loads(l);
}

static int by_host(const void *a, const void *b)
{
    return str_cmp(((const struct api_host_attributes *)a)->host, ((const struct api_host_attributes *)b)->host);
}

/* Hosts in maintenance, by name. */
static struct api_host_attributes *find_maintenance(const struct image *image, uint32_t *ret_n)
{
    struct api_host_attributes *v = xcalloc(image_count(image, IMAGE_HOSTS) + 1, sizeof(*v));
    uint32_t at = 0;
    *ret_n = 0;
    for (const struct record_row *row; (row = image_next_row(image, IMAGE_HOSTS, &at));) {
        const struct api_host_attributes *host = row->value;
        if (host->has_mode && host->mode != API_MAINTENANCE_MODE_NONE) v[(*ret_n)++] = *host;
    }
    if (*ret_n) qsort(v, *ret_n, sizeof(*v), by_host);
    return v;
}

static void write_known_agent(const struct agent *a, struct buf *out)
{
    buf_addf(out, ",\"active\":%s,\"total\":{\"cpus\":%.10g,\"ramMb\":%.0f,\"diskMb\":%.0f},\"attributes\":{",
             a->active ? "true" : "false", a->cpus, a->ram_mb, a->disk_mb);
    for (const struct agent_attribute *t = a->attributes; t; t = t->next) {
        if (t != a->attributes) buf_addc(out, ',');
        text_json_string(out, t->name, false);
        add_string(out, ":", t->value);
    }
    buf_addc(out, '}');
}

static void write_agent(const struct load *l, const char *mode, bool has_list, struct buf *out)
{
    add_string(out, "{\"id\":", l->id);
    add_string(out, ",\"host\":", l->host);
    buf_addf(out, ",\"mode\":\"%s\",\"tasks\":%u", mode, l->tasks);
    add_usage(out, ",\"used\":", l->used);
    if (l->agent)
        write_known_agent(l->agent, out);
    else
        buf_addf(out, ",\"active\":%s,\"total\":null,\"attributes\":{}", has_list ? "false" : "true");
    buf_addc(out, '}');
}

static void write_agents(struct exchange *x)
{
    struct overview *o = (struct overview *)x;
    struct buf *out = &x->answer.body;
    struct loads l = { 0 };
    uint32_t n;
    struct api_host_attributes *hosts = find_maintenance(o->image, &n);
    sum_up(o, &l);
    write_roles(o->image, out);
    buf_adds(out, ",\"agents\":[");
    for (uint32_t i = 0; i < l.n; i++) {
        struct api_host_attributes key = { .host = l.v[i].host };
        const struct api_host_attributes *h = n ? bsearch(&key, hosts, n, sizeof(*hosts), by_host) : NULL;
        if (i) buf_addc(out, ',');
        write_agent(&l.v[i], tenum_name(&api_maintenance_mode_enum, h ? (int32_t)h->mode : API_MAINTENANCE_MODE_NONE),
                    o->agents, out);
    }
    buf_adds(out, "]}");
    free(hosts);
    free(l.v);
    exchange_compress(x);
}

/* ---------------- the whole ---------------- */

static void free_overview(struct exchange *x)
{
    struct overview *o = (struct overview *)x;
    image_unref(o->image);
    agents_return(o->agents);
    release_waiting(&o->waiting);
    release_jobs(&o->jobs);
    free(o);
}

static void on_written(struct exchange *x)
{
    struct overview *o = (struct overview *)x;
    image_unref(o->image);
    o->image = NULL;
    page_send_durable(o->site, x);
}

static void write_state(struct overview *o, const struct view *v, struct buf *out)
{
    const struct store *store = sched_store(v->sched);
    const struct digest *digest = events_digest(o->site->c.events);
    int64_t now = o->site->c.now_ms(o->site->c.arg);
    uint64_t age = agents_age_ms(o->site->c.agents);
    add_string(out, "{\"cluster\":", v->settings->sched.cluster_name);
    buf_addf(out, ",\"now\":%lld,\"agentsAt\":", (long long)now);
    if (age == UINT64_MAX)
        buf_adds(out, "null");
    else
        buf_addf(out, "%lld", (long long)(now - (int64_t)age));
    if (survey_results(o->site->c.survey)->master.facts.server_features) buf_adds(out, ",\"oneServer\":true");
    write_tasks(store, out);
    write_waiting(&o->waiting, out);
    write_replicas(v, out);
    group_status_write_voters(v->log, v->leadership, out);
    write_jobs(&o->jobs, store, out);
    release_jobs(&o->jobs);
    buf_adds(out, ",\"changes\":");
    digest_write_changes(digest, out);
}

static void write_overview(struct exchange *x)
{
    struct overview *o = (struct overview *)x;
    struct view view;
    o->site->c.look(&view, o->site->c.arg);
    if (!o->site->c.leads(o->site->c.arg)) {
        o->x.answer.status = 503;
        exchange_send(&o->x);
        return;
    }
    if (!o->has_begun) placement_walk_offers(view.sched, &o->waiting.cursor);
    o->has_begun = true;
    if (!o->has_waiting) o->has_waiting = !survey_waiting(&o->waiting, view.sched);
    if (!o->has_waiting || survey_jobs(&o->jobs, view.sched)) {
        page_queue_resume(&o->site->queue, x, o->client, write_overview);
        return;
    }

    o->x.answer.status = 200;
    write_state(o, &view, &o->x.answer.body);
    o->image =
        image_open(sched_store(view.sched), IMAGE_TASKS | IMAGE_HOSTS | IMAGE_ROLES | IMAGE_QUOTAS | IMAGE_OPERATIONS);
    o->agents = agents_hold(o->site->c.agents);
    size_t agents_bytes = (size_t)image_count(o->image, IMAGE_HOSTS) * AGENT_BYTES;
    if (page_charge(x, image_bytes(o->image) + x->answer.body.cap + agents_bytes))
        exchange_offload(x, write_agents, on_written);
}

/* The agents are known, or will not be. Many requests may have waited for that. */
static void on_agents(void *overview)
{
    struct overview *o = overview;
    page_queue_submit(&o->site->queue, &o->x, o->client, write_overview);
}

void page_cluster(struct page *p)
{
    struct overview *o = xcalloc(1, sizeof(*o));
    o->site = p->site;
    o->client = auth_client(p->site->c.auth, p->request);
    o->x.free = free_overview;
    o->x.answer.content_type = p->content_type;
    o->waiter = (struct agents_waiter){ on_agents, o, NULL };
    exchange_begin(&o->x, p->request, p->site->c.loop);
    p->taken = true;
    agents_want(p->site->c.agents, AGENTS_MS, &o->waiter);
}

static int64_t number(const struct page *p, const char *name, int64_t otherwise)
{
    struct arena a = { 0 };
    (void)text_parse_i64(query_value(p->request->query, name, &a), &otherwise);
    arena_release(&a);
    return otherwise;
}

void page_history(struct page *p)
{
    int64_t now = p->site->c.now_ms(p->site->c.arg);
    digest_write_history(events_digest(p->site->c.events), now, number(p, "since", now - DAY_MS),
                         number(p, "points", POINTS), p->out);
}
