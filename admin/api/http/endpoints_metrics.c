/* For Prometheus: where the programs that this scheduler runs can be reached. */
#include "admin/api/http/pool_page.h"

#include "core/base/map.h"
#include "core/store/image.h"
#include "core/store/task.h"

/* Only [a-zA-Z0-9_] may occur in a label. It has one value: the first one, if keys are equal. */
static void write_metadata(const struct api_task_config *c, struct buf *out)
{
    struct arena scratch = { 0 };
    struct map seen = { 0 };
    for (uint32_t i = 0; i < c->n_metadata; i++) {
        struct str key = c->metadata[i].key;
        char *name = arena_alloc(&scratch, key.n);
        for (uint32_t k = 0; k < key.n; k++) name[k] = char_is_alnum_or(key.p[k], "") ? key.p[k] : '_';
        struct str label = { name, key.n };
        if (map_find(&seen, label)) continue;
        map_add(&seen, ARENA_NEW(&scratch, struct map_link), label);

        buf_addf(out, ",\"__meta_aurora_metadata_%.*s\":", STR_ARG(label));
        json_write_string(out, c->metadata[i].value, JSON_PLAIN);
    }
    table_release(&seen.table);
    arena_release(&scratch);
}

static void write_label(const char *name, struct str value, struct buf *out)
{
    buf_addf(out, ",\"__meta_aurora_%s\":", name);
    json_write_string(out, value.p ? value : STR(""), JSON_PLAIN);
}

static void write_target(const struct task *t, const struct assigned_port *port, struct buf *out)
{
    const struct api_job_key *job = task_job(t);
    buf_adds(out, "{\"targets\":[");
    struct buf address = { 0 };
    bool is_ipv6 = t->slave_host.n && t->slave_host.p[0] != '[' && memchr(t->slave_host.p, ':', t->slave_host.n);
    buf_addf(&address, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", STR_ARG(t->slave_host), port->port);
    json_write_string(out, buf_str(&address), JSON_PLAIN);
    buf_release(&address);
    buf_addf(out, "],\"labels\":{\"__meta_aurora_instance\":\"%d\"", t->instance_id);
    write_label("role", job->role, out);
    write_label("environment", job->environment, out);
    write_label("job", job->name, out);
    write_label("task", t->id, out);
    write_label("host", t->slave_host, out);
    write_label("port", port->name, out);
    write_label("healthy", t->unhealthy ? STR("false") : STR("true"), out);
    write_metadata(t->config->api, out);
    buf_adds(out, "}}");
}

static int write_targets(struct pool_page *p, struct buf *out)
{
    struct page_cursor *at = &p->at; /* item: the task; inner: its port */
    for (; at->item < p->image->n; at->item++, at->inner = 0) {
        const struct task *t = p->image->tasks[at->item];
        if (t->status != API_SCHEDULE_STATUS_RUNNING || at->inner == t->n_ports) continue;
        buf_addc(out, at->needs_comma ? ',' : '[');
        at->needs_comma = true;
        write_target(t, &t->ports[at->inner++], out);
        return 1;
    }
    buf_adds(out, at->needs_comma ? "]" : "[]");
    return 0;
}

void page_targets(struct page *p)
{
    page_from_pool(p, (struct pool_page){ .parts = IMAGE_TASKS, .write = write_targets });
}
