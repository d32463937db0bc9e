/* Writes job files. The short form is tried first, and read again to see whether anything was lost. */
#include "admin/client/jobfile/jobfile_impl.h"
#include "core/base/text.h"

#define COMMAND_EXECUTOR "CommandExecutor"

/* ---- the short form ---- */

static void add_name(struct buf *out, const char *name)
{
    buf_addf(out, "%s\"%s\":", out->data[out->len - 1] == '{' ? "" : ",", name);
}

static void add_text(struct buf *out, const char *name, struct str text)
{
    if (!text.n) return;
    add_name(out, name);
    text_json_string(out, text, false);
}

static void add_number(struct buf *out, const char *name, double v, const char *unit)
{
    add_name(out, name);
    buf_addf(out, *unit ? "\"%.15g%s\"" : "%.15g%s", v, unit);
}

static void add_size(struct buf *out, const char *name, int64_t mb)
{
    bool is_gb = mb && mb % 1024 == 0;
    add_number(out, name, (double)(is_gb ? mb / 1024 : mb), is_gb ? " GB" : " MB");
}

/* A list; a single value stands alone if `single` is set. */
static void add_texts(struct buf *out, const char *name, const struct str *v, uint32_t n, bool single)
{
    if (name) add_name(out, name);
    if (n != 1 || !single) buf_addc(out, '[');
    for (uint32_t i = 0; i < n; i++) {
        if (i) buf_addc(out, ',');
        text_json_string(out, v[i], false);
    }
    if (n != 1 || !single) buf_addc(out, ']');
}

static void add_seconds(struct buf *out, const char *name, const struct node *v)
{
    if (v) add_number(out, name, v->number, "s");
}

static void add_health(struct buf *out, const struct node *h)
{
    const struct node *http = node_member(h, "http"), *tcp = node_member(h, "tcp"),
                      *command = node_member(h, "command");
    const struct node *port = node_member(http ? http : tcp, "port"), *path = node_member(http, "path");
    add_name(out, "health");
    buf_addc(out, '{');
    if (path) add_text(out, "path", path->string);
    if (port) add_text(out, "port", port->string);
    if (command) add_text(out, "command", command->string);
    add_seconds(out, "every", node_member(h, "intervalSecs"));
    add_seconds(out, "timeout", node_member(h, "timeoutSecs"));
    add_seconds(out, "grace", node_member(h, "gracePeriodSecs"));
    if (node_member(h, "maxConsecutiveFailures"))
        add_number(out, "failures", node_member(h, "maxConsecutiveFailures")->number, "");
    buf_addc(out, '}');
}

/* The data of the executor: a command, or an object with options. */
static void add_command(struct buf *out, struct str data)
{
    const char *at, *why;
    const struct node *task = data.n && data.p[0] == '{' ? node_parse(data, &client.arena, &at, &why) : NULL;
    const struct node *command = node_member(task, "command"), *env = node_member(task, "environment");
    if (!command) {
        add_text(out, "command", data);
        return;
    }
    add_text(out, "command", command->string);
    if (env) {
        add_name(out, "env");
        buf_add_str(out, env->source);
    }
    if (node_member(task, "healthCheck")) add_health(out, node_member(task, "healthCheck"));
    add_seconds(out, "stop", node_member(task, "killGraceSecs"));
}

static void add_resources(struct buf *out, const struct api_task_config *c)
{
    struct str *ports = ARENA_ARRAY(&client.arena, struct str, c->n_resources);
    struct api_resource all = { 0 };
    uint32_t n_ports = 0;
    for (uint32_t i = 0; i < c->n_resources; i++) {
        const struct api_resource *r = &c->resources[i];
        if (r->has_num_cpus) all.has_num_cpus = true, all.num_cpus = r->num_cpus;
        if (r->has_ram_mb) all.has_ram_mb = true, all.ram_mb = r->ram_mb;
        if (r->has_disk_mb) all.has_disk_mb = true, all.disk_mb = r->disk_mb;
        if (r->has_num_gpus) all.has_num_gpus = true, all.num_gpus = r->num_gpus;
        if (r->named_port.p) ports[n_ports++] = r->named_port;
    }
    if (all.has_num_cpus) add_number(out, "cpus", all.num_cpus, "");
    if (all.has_ram_mb) add_size(out, "ram", all.ram_mb);
    if (all.has_disk_mb) add_size(out, "disk", all.disk_mb);
    if (all.has_num_gpus) add_number(out, "gpus", (double)all.num_gpus, "");
    if (n_ports) add_texts(out, "ports", ports, n_ports, false);
}

static void add_constraints(struct buf *out, const struct api_task_config *c)
{
    if (!c->n_constraints) return;
    add_name(out, "where");
    buf_addc(out, '{');
    for (uint32_t i = 0; i < c->n_constraints; i++) {
        const struct api_task_constraint *t = c->constraints[i].constraint;
        const struct api_value_constraint *v = t ? t->value : NULL;
        const char *prefix = t && t->limit ? "per " : v && v->negated ? "not " : "";
        if (i) buf_addc(out, ',');
        text_json_string(out, arena_strf(&client.arena, "%s%.*s", prefix, STR_ARG(c->constraints[i].name)), false);
        buf_addc(out, ':');
        if (v)
            add_texts(out, NULL, v->values, v->n_values, true);
        else
            buf_addf(out, "%d", t && t->limit ? t->limit->limit : 0);
    }
    buf_addc(out, '}');
}

static void add_map(struct buf *out, const char *name, const struct str *keys, const struct str *values, uint32_t n)
{
    if (!n) return;
    add_name(out, name);
    buf_addc(out, '{');
    for (uint32_t i = 0; i < n; i++) {
        if (i) buf_addc(out, ',');
        text_json_string(out, keys[i], false);
        buf_addc(out, ':');
        text_json_string(out, values[i], false);
    }
    buf_addc(out, '}');
}

static void add_details(struct buf *out, const struct api_task_config *c)
{
    struct str *uris = ARENA_ARRAY(&client.arena, struct str, c->n_mesos_fetcher_uris);
    struct str *names = ARENA_ARRAY(&client.arena, struct str, c->n_metadata),
               *values = ARENA_ARRAY(&client.arena, struct str, c->n_metadata);
    for (uint32_t i = 0; i < c->n_mesos_fetcher_uris; i++) uris[i] = c->mesos_fetcher_uris[i].value;
    for (uint32_t i = 0; i < c->n_metadata; i++) names[i] = c->metadata[i].key, values[i] = c->metadata[i].value;
    if (c->n_mesos_fetcher_uris) add_texts(out, "fetch", uris, c->n_mesos_fetcher_uris, false);
    add_text(out, "tier", c->tier);
    if (c->priority) add_number(out, "priority", c->priority, "");
    add_text(out, "contact", c->contact_email);
    add_map(out, "links", c->task_links_keys, c->task_links, c->n_task_links);
    add_map(out, "metadata", names, values, c->n_metadata);
}

static void add_schedule(struct buf *out, const struct api_job_configuration *job)
{
    static const char *const overlaps[] = { "kill", "skip", "run" };
    bool is_cron = job->cron_schedule.n > 0;
    add_text(out, "cron", job->cron_schedule);
    if (is_cron && (unsigned)job->cron_collision_policy < 3)
        add_text(out, "overlap", str_c(overlaps[job->cron_collision_policy]));
    if (job->task_config->is_service != is_cron) return;
    add_name(out, "service");
    buf_adds(out, job->task_config->is_service ? "true" : "false");
}

static void add_short(struct buf *out, const struct api_job_configuration *job)
{
    const struct api_task_config *c = job->task_config;
    buf_addc(out, '{');
    if (job->key) add_text(out, "job", str_c(job_text("", job->key) + 1));
    if (c->executor_config) add_command(out, c->executor_config->data);
    add_number(out, "instances", job->instance_count, "");
    add_resources(out, c);
    add_constraints(out, c);
    add_details(out, c);
    add_schedule(out, job);
    buf_addc(out, '}');
}

/* ---- comparing ---- */

/* A copy without what the scheduler derives, in the form in which equal values have equal bytes. */
static struct api_job_configuration *comparable(const struct api_job_configuration *job)
{
    struct api_job_configuration *copy = thrift_clone(&api_job_configuration_desc, job, &client.arena);
    copy->task_config->has_production = copy->task_config->production = false;
    if (!copy->cron_schedule.n) copy->has_cron_collision_policy = false;
    thrift_normalize(&api_job_configuration_desc, copy, &client.arena);
    return copy;
}

static bool reads_the_same(struct str text, const struct api_job_configuration *job)
{
    struct source s = { .path = "", .text = text, .is_quiet = true };
    struct job again = { .settings = default_settings() };
    const char *at, *why;
    const struct node *n = node_parse(text, &client.arena, &at, &why);
    if (n) short_job_read(&s, n, &again);
    return n && !s.status &&
           thrift_compare(&api_job_configuration_desc, comparable(job), comparable(again.description)) == 0;
}

bool jobfile_is_short(const struct api_job_configuration *job)
{
    const struct api_executor_config *e = job->task_config->executor_config;
    if (!e || !str_eq(e->name, STR(COMMAND_EXECUTOR))) return false;
    struct buf text = { 0 };
    add_short(&text, job);
    bool same = reads_the_same((struct str){ buf_cstr(&text), (uint32_t)text.len }, job);
    buf_release(&text);
    return same;
}

/* ---- the long form ---- */

/* Executor data that are JSON are easier to change as such. Only if reading them gives the same bytes. */
static bool is_readable(struct str data, bool is_command)
{
    const char *at, *why;
    if (!data.n || data.p[0] != '{' || !node_parse(data, &client.arena, &at, &why)) return false;
    struct buf again = { 0 };
    json_layout(&again, data, is_command ? LAYOUT_COMPACT : LAYOUT_PYTHON, 0);
    bool same = str_eq(data, (struct str){ buf_cstr(&again), (uint32_t)again.len });
    buf_release(&again);
    return same;
}

static void add_long(struct buf *out, const struct api_job_configuration *job)
{
    struct api_job_configuration *copy = thrift_clone(&api_job_configuration_desc, job, &client.arena);
    const struct api_executor_config *e = copy->task_config->executor_config;
    const char *at, *why;
    copy->task_config->has_production = false;
    size_t start = out->len;
    json_write(out, &api_job_configuration_desc, copy, JSON_PLAIN);
    if (!e || !is_readable(e->data, str_eq(e->name, STR(COMMAND_EXECUTOR)))) return;
    struct str text = arena_str(&client.arena, (struct str){ buf_cstr(out) + start, (uint32_t)(out->len - start) });
    const struct node *root = node_parse(text, &client.arena, &at, &why);
    const struct node *data = node_at(root, STR("taskConfig.executorConfig.data"));
    out->len = start;
    buf_add(out, text.p, (size_t)(data->source.p - text.p));
    buf_add_str(out, e->data);
    buf_adds(out, data->source.p + data->source.n);
}

void jobfile_write(struct buf *out, const struct api_job_configuration *job, bool allow_short)
{
    struct buf text = { 0 };
    if (allow_short && jobfile_is_short(job))
        add_short(&text, job);
    else
        add_long(&text, job);
    json_layout(out, (struct str){ buf_cstr(&text), (uint32_t)text.len }, LAYOUT_PRETTY, 0);
    buf_addc(out, '\n');
    buf_release(&text);
}
