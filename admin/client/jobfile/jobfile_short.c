/* The short form of a job, as the web interface has it (admin/ui/lib/jobfile.js): both make the same of a file. */
#include "admin/client/jobfile/jobfile_impl.h"
#include "core/base/text.h"

#include <math.h>
#include <strings.h>

#define COMMAND_EXECUTOR "CommandExecutor"

struct unit {
    const char *name;
    double factor;
};
/* The first one is meant if there is none. */
static const struct unit mb_units[] = { { "MB", 1 }, { "GB", 1024 }, { "TB", 1024 * 1024 }, { NULL, 0 } };
static const struct unit second_units[] = { { "s", 1 },    { "ms", 0.001 }, { "m", 60 },
                                            { "min", 60 }, { "h", 3600 },   { NULL, 0 } };

static const char *const members[] = { "job",       "command", "env",      "health",  "stop",  "fetch",
                                       "instances", "cpus",    "ram",      "disk",    "gpus",  "ports",
                                       "where",     "tier",    "priority", "contact", "links", "metadata",
                                       "service",   "cron",    "overlap",  "update",  NULL };
static const char *const health_members[] = {
    "path", "port", "command", "every", "timeout", "grace", "failures", NULL
};
static const char *const update_members[] = { "batch", "watch", "failures", NULL };

/* ---- values ---- */

static double with_unit(struct source *s, const struct node *n, const struct unit *units, const char *example)
{
    if (n->kind == NODE_NUMBER && n->number >= 0) return n->number;
    struct str text = n->kind == NODE_STRING ? str_trim(n->string) : STR("");
    struct str number = { text.p, (uint32_t)strspn(text.p, "0123456789.") };
    const char *name = text.p + number.n + strspn(text.p + number.n, " ");
    size_t length = (size_t)(text.p + text.n - name);
    double v;
    if (number.n && text_parse_double(number, &v))
        for (const struct unit *u = units; u->name; u++)
            if (!length || (strlen(u->name) == length && strncasecmp(u->name, name, length) == 0)) return v * u->factor;
    source_error(s, n->source.p, "\"%.*s\" must look like %s", STR_ARG(n->name), example);
    return 0;
}

static int64_t size_in_mb(struct source *s, const struct node *n, int64_t otherwise)
{
    return n ? llround(with_unit(s, n, mb_units, "\"512 MB\" or \"4 GB\"")) : otherwise;
}

static double seconds(struct source *s, const struct node *n, double otherwise)
{
    return n ? with_unit(s, n, second_units, "\"45s\" or \"5m\"") : otherwise;
}

/* ---- the command ---- */

static void add_number(struct buf *out, const char *name, double v)
{
    buf_addf(out, ",\"%s\":%.15g", name, v);
}

static void add_health(struct source *s, const struct node *h, struct buf *out)
{
    check_members(s, h, health_members);
    const struct node *path = node_member(h, "path"), *port = node_member(h, "port"),
                      *command = node_member(h, "command");
    buf_addf(out, ",\"healthCheck\":{\"intervalSecs\":%.15g", seconds(s, node_member(h, "every"), 5));
    add_number(out, "timeoutSecs", seconds(s, node_member(h, "timeout"), 5));
    if (node_member(h, "grace")) add_number(out, "gracePeriodSecs", seconds(s, node_member(h, "grace"), 0));
    if (node_member(h, "failures"))
        add_number(out, "maxConsecutiveFailures", read_integer(s, node_member(h, "failures"), 0));
    if (command) {
        buf_adds(out, ",\"command\":");
        text_json_string(out, read_string(s, command), false);
    } else {
        buf_adds(out, path ? ",\"http\":{\"port\":" : ",\"tcp\":{\"port\":");
        text_json_string(out, port ? node_text(port) : STR("http"), false);
        if (path) buf_adds(out, ",\"path\":");
        if (path) text_json_string(out, read_string(s, path), false);
        buf_addc(out, '}');
    }
    buf_addc(out, '}');
}

static struct api_executor_config *executor(struct source *s, const struct node *n)
{
    const struct node *env = read_object(s, node_member(n, "env"), "{\"NAME\": \"value\"}");
    const struct node *health = read_object(s, node_member(n, "health"), "{\"path\": \"/health\"}"),
                      *stop = node_member(n, "stop");
    struct api_executor_config *e = ARENA_NEW(&client.arena, struct api_executor_config);
    *e = (struct api_executor_config){ STR(COMMAND_EXECUTOR), read_string(s, node_member(n, "command")) };
    if (!env && !health && !stop) return e;
    struct buf out = { 0 };
    buf_adds(&out, "{\"command\":");
    text_json_string(&out, e->data, false);
    for (const struct node *m = env ? env->first : NULL; m; m = m->next) {
        buf_adds(&out, m == env->first ? ",\"environment\":{" : ",");
        text_json_string(&out, m->name, false);
        buf_addc(&out, ':');
        text_json_string(&out, node_text(m), false);
    }
    if (env) buf_adds(&out, env->first ? "}" : ",\"environment\":{}");
    if (health) add_health(s, health, &out);
    if (stop) add_number(&out, "killGraceSecs", seconds(s, stop, 0));
    buf_addc(&out, '}');
    e->data = arena_str(&client.arena, (struct str){ buf_cstr(&out), (uint32_t)out.len });
    buf_release(&out);
    return e;
}

/* ---- the task ---- */

static void set_resources(struct source *s, const struct node *n, struct api_task_config *c)
{
    struct str *ports = NULL;
    uint32_t n_ports = read_texts(s, node_member(n, "ports"), &ports);
    const struct node *gpus = node_member(n, "gpus");
    struct api_resource *r = c->resources = ARENA_ARRAY(&client.arena, struct api_resource, 4 + n_ports);
    *r++ = (struct api_resource){ .has_num_cpus = true, .num_cpus = read_number(s, node_member(n, "cpus"), 0.1) };
    *r++ = (struct api_resource){ .has_ram_mb = true, .ram_mb = size_in_mb(s, node_member(n, "ram"), 128) };
    *r++ = (struct api_resource){ .has_disk_mb = true, .disk_mb = size_in_mb(s, node_member(n, "disk"), 128) };
    if (gpus) *r++ = (struct api_resource){ .has_num_gpus = true, .num_gpus = read_integer(s, gpus, 0) };
    for (uint32_t i = 0; i < n_ports; i++) *r++ = (struct api_resource){ .named_port = ports[i] };
    c->has_resources = true;
    c->n_resources = (uint32_t)(r - c->resources);
}

/* "per host": 2, "not zone": ["x"], "rack": "a" */
static void set_constraint(struct source *s, const struct node *n, struct api_constraint *c)
{
    struct str name = n->name;
    bool is_limit = name.n > 4 && memcmp(name.p, "per ", 4) == 0,
         is_negated = name.n > 4 && memcmp(name.p, "not ", 4) == 0;
    struct api_task_constraint *t = c->constraint = ARENA_NEW(&client.arena, struct api_task_constraint);
    c->name = is_limit || is_negated ? (struct str){ name.p + 4, name.n - 4 } : name;
    if (is_limit) {
        t->limit = ARENA_NEW(&client.arena, struct api_limit_constraint);
        *t->limit = (struct api_limit_constraint){ true, read_integer(s, n, 0) };
        return;
    }
    t->value = ARENA_NEW(&client.arena, struct api_value_constraint);
    t->value->has_negated = t->value->has_values = true;
    t->value->negated = is_negated;
    t->value->n_values = read_texts(s, n, &t->value->values);
}

static void set_constraints(struct source *s, const struct node *where, struct api_task_config *c)
{
    c->has_constraints = true;
    c->constraints = ARENA_ARRAY(&client.arena, struct api_constraint, node_count(where));
    for (const struct node *m = where ? where->first : NULL; m; m = m->next)
        set_constraint(s, m, &c->constraints[c->n_constraints++]);
}

static void set_details(struct source *s, const struct node *n, struct api_task_config *c)
{
    struct str *uris = NULL;
    uint32_t n_uris = read_texts(s, node_member(n, "fetch"), &uris);
    const struct node *links = read_object(s, node_member(n, "links"), "{\"name\": \"https://..\"}");
    const struct node *metadata = read_object(s, node_member(n, "metadata"), "{\"name\": \"value\"}");
    c->has_mesos_fetcher_uris = n_uris > 0;
    c->mesos_fetcher_uris = ARENA_ARRAY(&client.arena, struct api_mesos_fetcher_uri, n_uris);
    while (c->n_mesos_fetcher_uris < n_uris) {
        c->mesos_fetcher_uris[c->n_mesos_fetcher_uris].value = uris[c->n_mesos_fetcher_uris];
        c->n_mesos_fetcher_uris++;
    }
    c->has_task_links = links != NULL;
    c->task_links = ARENA_ARRAY(&client.arena, struct str, node_count(links));
    c->task_links_keys = ARENA_ARRAY(&client.arena, struct str, node_count(links));
    for (const struct node *m = links ? links->first : NULL; m; m = m->next) {
        c->task_links_keys[c->n_task_links] = m->name;
        c->task_links[c->n_task_links++] = read_string(s, m);
    }
    c->has_metadata = metadata != NULL;
    c->metadata = ARENA_ARRAY(&client.arena, struct api_metadata, node_count(metadata));
    for (const struct node *m = metadata ? metadata->first : NULL; m; m = m->next)
        c->metadata[c->n_metadata++] = (struct api_metadata){ m->name, node_text(m) };
}

static struct api_task_config *task(struct source *s, const struct node *n)
{
    struct api_task_config *c = ARENA_NEW(&client.arena, struct api_task_config);
    c->has_is_service = c->has_max_task_failures = c->has_priority = true;
    c->is_service = read_truth(s, node_member(n, "service"), !node_member(n, "cron"));
    c->max_task_failures = c->is_service ? -1 : 1;
    c->priority = read_integer(s, node_member(n, "priority"), 0);
    c->tier = read_string(s, node_member(n, "tier"));
    c->contact_email = read_string(s, node_member(n, "contact"));
    c->executor_config = executor(s, n);
    set_resources(s, n, c);
    set_constraints(s, read_object(s, node_member(n, "where"), "{\"rack\": \"a\", \"per host\": 1}"), c);
    set_details(s, n, c);
    return c;
}

/* ---- the job ---- */

struct api_job_update_settings *default_settings(void)
{
    struct api_job_update_settings *u = ARENA_NEW(&client.arena, struct api_job_update_settings);
    u->has_update_group_size = u->has_max_per_instance_failures = u->has_max_failed_instances = true;
    u->has_min_wait_in_instance_running_ms = u->has_rollback_on_failure = u->has_wait_for_batch_completion = true;
    u->has_update_only_these_instances = true;
    u->update_group_size = 1;
    u->min_wait_in_instance_running_ms = 45000;
    u->rollback_on_failure = true;
    return u;
}

static void set_settings(struct source *s, const struct node *u, struct api_job_update_settings *to)
{
    if (!u) return;
    check_members(s, u, update_members);
    to->update_group_size = read_integer(s, node_member(u, "batch"), 1);
    to->max_failed_instances = read_integer(s, node_member(u, "failures"), 0);
    to->min_wait_in_instance_running_ms = (int32_t)lround(1000 * seconds(s, node_member(u, "watch"), 45));
}

static void set_cron(struct source *s, const struct node *n, struct api_job_configuration *j)
{
    static const char *const names[] = { "kill", "skip", "run" };
    struct str overlap = read_string(s, node_member(n, "overlap"));
    j->cron_schedule = read_string(s, node_member(n, "cron"));
    if (!j->cron_schedule.p) return;
    j->has_cron_collision_policy = true;
    for (int i = 0; i < 3; i++)
        if (str_eq(overlap, str_c(names[i]))) j->cron_collision_policy = (enum api_cron_collision_policy)i;
    if (overlap.p && !str_eq(overlap, str_c(names[j->cron_collision_policy])))
        source_error(s, node_member(n, "overlap")->source.p, "\"overlap\" must be kill, skip or run");
}

void set_job_key(struct api_job_configuration *j, const struct api_job_key *key)
{
    struct api_identity *owner = ARENA_NEW(&client.arena, struct api_identity);
    struct api_job_key *copy = ARENA_NEW(&client.arena, struct api_job_key);
    *copy = *key;
    owner->user = key->role;
    j->key = j->task_config->job = copy;
    if (!j->owner) j->owner = owner;
    if (!j->task_config->owner) j->task_config->owner = j->owner;
}

void short_job_read(struct source *s, const struct node *n, struct job *ret)
{
    const struct node *name = node_member(n, "job");
    check_members(s, n, members);
    if (!node_member(n, "command")) source_error(s, n->source.p, "\"command\" is missing: what shall it run?");
    struct api_job_configuration *j = ret->description = ARENA_NEW(&client.arena, struct api_job_configuration);
    j->has_instance_count = true;
    j->instance_count = read_integer(s, node_member(n, "instances"), 1);
    j->task_config = task(s, n);
    set_cron(s, n, j);
    set_settings(s, read_object(s, node_member(n, "update"), "{\"batch\": 10}"), ret->settings);
    if (!name || s->status) return;
    struct job_key key = { 0 };
    struct buf why = { 0 };
    if (job_name_read(read_string(s, name), &key, &why)) {
        ret->cluster = key.cluster;
        set_job_key(j, &key.job);
    } else {
        source_error(s, name->source.p, "%s", buf_cstr(&why));
    }
    buf_release(&why);
}
