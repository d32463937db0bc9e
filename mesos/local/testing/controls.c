#include "mesos/local/testing/controls.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"

#include <stdio.h>

/* ---------------- parameters ---------------- */

static const char *text_of(struct control *c, const char *name)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(c->body, name));
}

static bool flag_of(struct control *c, const char *name)
{
    return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(c->body, name));
}

static double number_of(struct control *c, const char *name, double fallback)
{
    const cJSON *v = cJSON_GetObjectItemCaseSensitive(c->body, name);
    return cJSON_IsNumber(v) && v->valuedouble >= -1 && v->valuedouble < 1e12 ? v->valuedouble : fallback;
}

/* The index of `name` in `names`, or -1. */
static int name_index(const char *const *names, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcmp(names[i], name) == 0) return i;
    return -1;
}

/* ---------------- faults ---------------- */

static bool fault_of(struct control *c, struct fault *f)
{
    static const char *const actions[] = { "drop", "delay", "duplicate", "reorder" };
    const char *action = text_of(c, "action"), *name = text_of(c, "message"), *dir = text_of(c, "direction");
    if (!action || !name || !dir || strlen(name) >= sizeof(f->name)) return false;
    int index = name_index(actions, 4, action);
    bool in = strcmp(dir, "in") == 0, out = strcmp(dir, "out") == 0;
    if (index < 0 || (!in && !out)) return false;
    *f = (struct fault){ .action = (enum fault_action)index, .incoming = in };
    snprintf(f->name, sizeof(f->name), "%s", name);
    double count = number_of(c, "count", 1);
    f->count = count < 0 ? UINT32_MAX : (uint32_t)count;
    f->skip = (uint32_t)number_of(c, "skip", 0);
    f->delay_ms = (int64_t)number_of(c, "delay_ms", 0);
    return true;
}

static int post_faults(struct control *c)
{
    struct fault f;
    if (!fault_of(c, &f))
        return endpoint_reject(c, 400,
                               "expecting action (drop, delay, duplicate, reorder), direction (in, out) and message");
    if (faults_add(c->w->faults, &f)) return endpoint_reject(c, 409, "no more than %d rules", LIMIT_LOCAL_FAULTS);
    return 200;
}

static int post_faults_clear(struct control *c)
{
    faults_clear(c->w->faults);
    return 200;
}

static int get_faults(struct control *c)
{
    const struct fault *v;
    uint32_t n = faults_list(c->w->faults, &v);
    buf_addc(&c->out, '[');
    for (uint32_t i = 0; i < n; i++) {
        buf_addf(&c->out, "%s{\"direction\":\"%s\",\"message\":", i ? "," : "", v[i].incoming ? "in" : "out");
        text_json_string(&c->out, str_c(v[i].name), false);
        buf_addf(&c->out, ",\"left\":%u,\"hits\":%llu}", v[i].count, (unsigned long long)v[i].hits);
    }
    buf_adds(&c->out, "]\n");
    return 200;
}

/* ---------------- agents, offers, tasks, the master ---------------- */

static struct agent *agent_of(struct control *c)
{
    const char *name = text_of(c, "agent");
    return name ? master_find_agent(c->w->m, name) : NULL;
}

static int post_lose(struct control *c)
{
    static const char *const losses[] = { "disconnect", "unreachable", "gone", "restart" };
    const char *how = text_of(c, "how");
    /* No default text here: gcc 12 at -O2 drops a comparison of the table with `how ? how : "unreachable"`. */
    int loss = how ? name_index(losses, 4, how) : AGENT_LOSS_UNREACHABLE;
    struct agent *a = agent_of(c);
    if (!a) return endpoint_reject(c, 404, "no such agent");
    if (loss < 0) return endpoint_reject(c, 400, "\"how\" must be disconnect, unreachable, gone or restart");
    if (master_lose_agent(c->w->m, a, (enum agent_loss)loss, flag_of(c, "kill_tasks"), wire_now(c->w)))
        return endpoint_reject(c, 409, "the agent is already in that state, or gone");
    return 200;
}

static int post_return(struct control *c)
{
    struct agent *a = agent_of(c);
    if (!a) return endpoint_reject(c, 404, "no such agent");
    if (master_return_agent(c->w->m, a, flag_of(c, "kill_tasks"), wire_now(c->w)))
        return endpoint_reject(c, 409, "the agent is connected, or permanently gone");
    return 200;
}

static int post_add(struct control *c)
{
    const struct options *o = &c->w->options;
    const char *resources = text_of(c, "resources"), *attributes = text_of(c, "attributes"),
               *hostname = text_of(c, "hostname");
    struct agent_spec spec = { str_c(resources ? resources : o->agent_resources),
                               str_c(attributes ? attributes : o->attributes),
                               str_c(hostname ? hostname : o->agent_hostname) };
    struct buf err_text = { 0 };
    double n = number_of(c, "n", 1);
    int status = 200;
    if (n < 1 || n > LIMIT_LOCAL_AGENTS) return endpoint_reject(c, 400, "n is 1 to %d", LIMIT_LOCAL_AGENTS);
    int err = master_add_agents(c->w->m, &spec, (uint32_t)n, wire_now(c->w), &err_text);
    if (err) status = endpoint_reject(c, 400, "%s", err_text.len ? buf_cstr(&err_text) : err_str(err));
    buf_release(&err_text);
    return status;
}

static int post_failover(struct control *c)
{
    int64_t down = (int64_t)number_of(c, "down_ms", 0), after = (int64_t)number_of(c, "agents_after_ms", 0),
            spread = (int64_t)number_of(c, "agents_spread_ms", 0);
    if (down < 0 || spread < 0) return endpoint_reject(c, 400, "times are milliseconds");
    if (wire_failover(c->w, down, after, spread)) return endpoint_reject(c, 409, "the master is down");
    buf_addf(&c->out, "{\"id\":\"%s\"}\n", master_id(c->w->m));
    return 200;
}

static int post_rescind(struct control *c)
{
    uint32_t n = master_rescind(c->w->m, text_of(c, "offer"), wire_now(c->w));
    buf_addf(&c->out, "{\"rescinded\":%u}\n", n);
    return 200;
}

static int post_task(struct control *c)
{
    const char *id = text_of(c, "task"), *state = text_of(c, "state"), *reason = text_of(c, "reason");
    struct task *t = id ? master_find_task(c->w->m, text_of(c, "framework"), id) : NULL;
    const ProtobufCEnumValue *s =
        state ? protobuf_c_enum_descriptor_get_value_by_name(&mesos__task_state__descriptor, state) : NULL;
    const ProtobufCEnumValue *why =
        reason ? protobuf_c_enum_descriptor_get_value_by_name(&mesos__task_status__reason__descriptor, reason) : NULL;
    if (!t) return endpoint_reject(c, 404, "no such task at any agent");
    if (!s || (reason && !why))
        return endpoint_reject(c, 400, "expecting state (TASK_FAILED, ...) and a reason (REASON_...) or none");
    if (task_is_real(t)) return endpoint_reject(c, 409, "the task is not simulated: kill its processes instead");
    master_task_event(c->w->m, t, (Mesos__TaskState)s->value, why ? why->value : -1, text_of(c, "message"),
                      wire_now(c->w));
    return 200;
}

static int post_script(struct control *c)
{
    const char *label = text_of(c, "label"), *value = text_of(c, "value"), *script = text_of(c, "script");
    struct buf err_text = { 0 };
    int status = 200;
    if (!label || !value || !script) return endpoint_reject(c, 400, "expecting label, value and script");
    int err = simulation_add_script(&c->w->simulation, label, value, str_c(script), &err_text);
    if (err) status = endpoint_reject(c, 400, "%s", err_text.len ? buf_cstr(&err_text) : err_str(err));
    buf_release(&err_text);
    return status;
}

/* Acts as if the connection to the scheduler had broken. */
static int post_disconnect(struct control *c)
{
    const char *id = text_of(c, "framework");
    if (!id || master_disconnect(c->w->m, id, wire_now(c->w)))
        return endpoint_reject(c, 404, "no such connected framework");
    return 200;
}

static int post_teardown(struct control *c)
{
    const char *id = text_of(c, "framework");
    if (!id || master_teardown(c->w->m, id, wire_now(c->w))) return endpoint_reject(c, 404, "no such framework");
    return 200;
}

static int post_response(struct control *c)
{
    const char *path = text_of(c, "path"), *body = text_of(c, "body");
    if (!path || !body) return endpoint_reject(c, 400, "path and body must be strings");
    if (!c->w->responses) c->w->responses = cJSON_CreateObject();
    cJSON_DeleteItemFromObjectCaseSensitive(c->w->responses, path);
    cJSON_AddStringToObject(c->w->responses, path, body);
    return 200;
}

bool controls_add_given_response(struct control *c)
{
    const cJSON *given;
    cJSON_ArrayForEach(given, c->w->responses)
    {
        if (!str_eq(c->r->path, str_c(given->string))) continue;
        buf_adds(&c->out, given->valuestring);
        return true;
    }
    return false;
}

const struct endpoint controls[] = {
    { "GET", "/control/faults", get_faults },
    { "POST", "/control/faults", post_faults },
    { "POST", "/control/faults/clear", post_faults_clear },
    { "POST", "/control/agents/add", post_add },
    { "POST", "/control/agents/lose", post_lose },
    { "POST", "/control/agents/return", post_return },
    { "POST", "/control/frameworks/disconnect", post_disconnect },
    { "POST", "/control/frameworks/teardown", post_teardown },
    { "POST", "/control/master/failover", post_failover },
    { "POST", "/control/offers/rescind", post_rescind },
    { "POST", "/control/responses", post_response },
    { "POST", "/control/tasks/script", post_script },
    { "POST", "/control/tasks/update", post_task },
    { 0 },
};
