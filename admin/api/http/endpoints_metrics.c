/* For Prometheus: the statistics of this scheduler, and where the programs that it runs can be reached. */
#include "admin/api/http/pool_page.h"

#include "admin/server/process/metrics.h"
#include "core/base/limits.h"
#include "core/store/image.h"
#include "core/store/task.h"

void page_metrics(struct page *p)
{
    int64_t max = p->site->c.max_job_series;
    metrics_write(p->site->c.stats, max < LIMIT_METRICS_JOB_SERIES ? max : LIMIT_METRICS_JOB_SERIES, p->out);
}

/* ---------------- targets ---------------- */

/* What metadata is called in a label, where only [a-zA-Z0-9_] may occur. */
static char label_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ? c : '_';
}

static bool same_label(struct str a, struct str b)
{
    if (a.n != b.n) return false;
    for (uint32_t i = 0; i < a.n; i++)
        if (label_character(a.p[i]) != label_character(b.p[i])) return false;
    return true;
}

/* A label has one value: the first one, if keys are equal. */
static void write_metadata(const struct api_task_config *c, struct buf *out)
{
    for (uint32_t i = 0; i < c->n_metadata; i++) {
        uint32_t first = 0;
        while (!same_label(c->metadata[first].key, c->metadata[i].key)) first++;
        if (first < i) continue;
        buf_adds(out, ",\"__meta_aurora_metadata_");
        for (uint32_t k = 0; k < c->metadata[i].key.n; k++) buf_addc(out, label_character(c->metadata[i].key.p[k]));
        buf_adds(out, "\":");
        json_write_string(out, c->metadata[i].value, JSON_PLAIN);
    }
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
    buf_addf(&address, "%.*s:%d", STR_ARG(t->slave_host), port->port);
    json_write_string(out, (struct str){ buf_cstr(&address), (uint32_t)address.len }, JSON_PLAIN);
    buf_release(&address);
    buf_addf(out, "],\"labels\":{\"__meta_aurora_instance\":\"%d\"", t->instance_id);
    write_label("role", job->role, out);
    write_label("environment", job->environment, out);
    write_label("job", job->name, out);
    write_label("task", t->id, out);
    write_label("host", t->slave_host, out);
    write_label("port", port->name, out);
    write_metadata(t->config->api, out);
    buf_adds(out, "}}");
}

static int write_targets(struct pool_page *p, struct buf *out)
{
    char separator = '[';
    for (uint32_t i = 0; i < p->image->n; i++) {
        const struct task *t = p->image->tasks[i];
        for (uint32_t k = 0; t->status == API_SCHEDULE_STATUS_RUNNING && k < t->n_ports; k++) {
            buf_addc(out, separator);
            write_target(t, &t->ports[k], out);
            separator = ',';
        }
    }
    buf_adds(out, separator == '[' ? "[]" : "]");
    return 200;
}

void page_targets(struct page *p)
{
    page_from_image(p, write_targets);
}
