/* The JSON of GET /state. It is written directly, since a tree of nodes for 100,000 tasks would be too slow. */
#include "mesos/local/master/state.h"

#include "core/base/text.h"

static void member(struct buf *out, const char *name, const char *value)
{
    buf_addf(out, "\"%s\":", name);
    text_json_string(out, str_c(value ? value : ""), false);
    buf_addc(out, ',');
}

static const char *agent_state_name(enum agent_state s)
{
    static const char *const names[] = { "registered", "disconnected", "unreachable", "gone", "recovered" };
    return names[s];
}

static const char *framework_state_name(const struct framework *f)
{
    static const char *const names[] = { "absent", "recovered", "connected", "disconnected" };
    return f->state == FRAMEWORK_CONNECTED && !f->active ? "inactive" : names[f->state];
}

const char *task_state_name(Mesos__TaskState s)
{
    const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(&mesos__task_state__descriptor, (int)s);
    return v ? v->name : "?";
}

static void write_framework(struct buf *out, const struct framework *f)
{
    char pid[UPID_TEXT_MAX];
    buf_addc(out, '{');
    member(out, "id", f->id);
    member(out, "name", f->name);
    member(out, "user", f->user);
    member(out, "hostname", f->hostname);
    member(out, "webui_url", f->webui_url);
    member(out, "principal", f->principal);
    member(out, "state", framework_state_name(f));
    member(out, "pid", f->state == FRAMEWORK_ABSENT ? "" : upid_text(&f->pid, pid));
    buf_adds(out, "\"roles\":[");
    text_json_string(out, str_c(f->role), false);
    buf_addf(out, "],\"checkpoint\":true,\"failover_timeout_ms\":%lld,\"tasks\":%u}", (long long)f->failover_timeout_ms,
             (unsigned)HASH_COUNT(f->tasks));
}

static void write_agent(struct buf *out, const struct agent *a)
{
    struct buf text = { 0 };
    char pid[UPID_TEXT_MAX];
    buf_addc(out, '{');
    member(out, "id", a->id);
    member(out, "hostname", a->hostname);
    member(out, "pid", agent_pid(a, pid));
    member(out, "state", agent_state_name(a->state));
    res_text(&a->total, NULL, &text);
    member(out, "resources", buf_cstr(&text));
    buf_reset(&text);
    res_text(&a->free, NULL, &text);
    buf_adds(out, "\"free\":");
    text_json_string(out, str_c(buf_cstr(&text)), false);
    buf_addc(out, '}');
    buf_release(&text);
}

static void write_attributes(struct buf *out, const struct agent *a)
{
    for (uint32_t i = 0; i < a->n_attributes; i++) {
        const Mesos__Attribute *p = a->attributes[i];
        if (i) buf_addc(out, ',');
        text_json_string(out, str_c(p->name), false);
        buf_addc(out, ':');
        if (p->scalar)
            java_double(out, p->scalar->value);
        else
            text_json_string(out, str_c(p->text ? p->text->value : ""), false);
    }
}

/* Scalars only; Mesos also lists ports. */
static void write_resources(struct buf *out, const struct res *r)
{
    static const char *const names[] = { "cpus", "mem", "disk", "gpus" };
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        buf_addf(out, "%s\"%s\":", i ? "," : "", names[i]);
        java_double(out, (double)res_scalar(r, names[i]) / 1000);
    }
}

static bool is_reserved_for(const struct res_item *it, const void *role)
{
    return it->kind->reserved_role && strcmp(it->kind->reserved_role, role) == 0;
}

static void write_reserved(struct buf *out, const struct res *total)
{
    for (uint32_t i = 0; i < total->n; i++) {
        const char *role = total->v[i].kind->reserved_role;
        uint32_t first = 0;
        while (role && !is_reserved_for(&total->v[first], role)) first++;
        if (!role || first < i) continue;

        struct res reserved = res_copy(total);
        res_keep(&reserved, is_reserved_for, role);
        if (out->data[out->len - 1] != '{') buf_addc(out, ',');
        text_json_string(out, str_c(role), false);
        buf_adds(out, ":{");
        write_resources(out, &reserved);
        buf_addc(out, '}');
        res_release(&reserved);
    }
}

void master_write_agents(const struct master *m, struct buf *out)
{
    char pid[UPID_TEXT_MAX];
    buf_adds(out, "{\"slaves\":[");
    for (const struct agent *a = m->agents; a; a = a->hh.next) {
        if (a->state != AGENT_REGISTERED && a->state != AGENT_DISCONNECTED) continue;
        buf_adds(out, out->data[out->len - 1] == '[' ? "{" : ",{");
        member(out, "id", a->id);
        member(out, "hostname", a->hostname);
        member(out, "pid", agent_pid(a, pid));
        buf_addf(out, "\"active\":%s,\"attributes\":{", a->state == AGENT_REGISTERED ? "true" : "false");
        write_attributes(out, a);
        buf_adds(out, "},\"resources\":{");
        write_resources(out, &a->total);
        buf_adds(out, "},\"reserved_resources\":{");
        write_reserved(out, &a->total);
        buf_adds(out, "}}");
    }
    buf_adds(out, "]}\n");
}

static void write_task(struct buf *out, const struct task *t)
{
    struct buf text = { 0 };
    const struct update *u;
    int waiting;
    LL_COUNT(t->queue, u, waiting);
    res_text(&t->res, NULL, &text);
    buf_addc(out, '{');
    member(out, "id", t->id);
    member(out, "name", t->name);
    member(out, "framework_id", t->fw->id);
    member(out, "agent_id", t->agent->id);
    member(out, "executor_id", t->executor_id);
    member(out, "command", t->command);
    member(out, "resources", buf_cstr(&text));
    member(out, "state", task_state_name(t->on_agent ? t->run_state : t->state));
    member(out, "master_state", t->at_master ? task_state_name(t->state) : t->unreachable ? "unreachable" : "");
    member(out, "sandbox", t->run_path);
    buf_addf(out, "\"on_agent\":%s,\"simulated\":%s,\"unacknowledged\":%d}", t->on_agent ? "true" : "false",
             t->run_path ? "false" : "true", waiting);
    buf_release(&text);
}

static void write_tasks(const struct master *m, uint32_t from, uint32_t n, struct buf *out)
{
    uint32_t at = 0;
    for (const struct agent *a = m->agents; a; a = a->hh.next) {
        const struct task *t;
        DL_FOREACH(a->tasks, t)
        {
            if (at >= from && at - from < n) {
                if (at > from) buf_addc(out, ',');
                write_task(out, t);
            }
            at++;
        }
    }
}

void master_write_state(const struct master *m, uint32_t from, uint32_t n, struct buf *out)
{
    struct master_totals all;
    const struct framework *f;
    uint32_t at = 0;
    master_totals(m, &all);
    buf_addf(out, "{\"id\":\"%s\",", m->id);
    buf_addf(out,
             "\"totals\":{\"agents\":%u,\"agents_registered\":%u,\"frameworks\":%u,\"offers\":%u,\"tasks\":%u,"
             "\"launched\":%llu,\"updates_sent\":%llu,\"acknowledged\":%llu,\"offers_sent\":%llu},",
             all.agents, all.agents_registered, all.frameworks, all.offers, all.tasks, (unsigned long long)all.launched,
             (unsigned long long)all.updates_sent, (unsigned long long)all.acknowledged,
             (unsigned long long)all.offers_sent);
    buf_adds(out, "\"frameworks\":[");
    DL_FOREACH(m->frameworks, f)
    {
        if (f != m->frameworks) buf_addc(out, ',');
        write_framework(out, f);
    }
    buf_adds(out, "],\"agents\":[");
    for (const struct agent *a = m->agents; a; a = a->hh.next, at++) {
        if (at < from || at - from >= n) continue;
        if (at > from) buf_addc(out, ',');
        write_agent(out, a);
    }
    buf_adds(out, "],\"offers\":[");
    at = 0;
    for (const struct offered *o = m->offers; o && at < n; o = o->hh.next, at++)
        buf_addf(out, "%s{\"id\":\"%s\",\"framework_id\":\"%s\",\"agent_id\":\"%s\"}", at ? "," : "", o->id, o->fw->id,
                 o->agent->id);
    buf_adds(out, "],\"tasks\":[");
    write_tasks(m, from, n, out);
    buf_adds(out, "]}\n");
}

void master_write_summary(const struct master *m, struct buf *out)
{
    buf_adds(out, "{\"frameworks\":[");
    for (const struct framework *f = m->frameworks; f; f = f->next) {
        unsigned running = 0;
        for (const struct task *t = f->tasks; t; t = t->hh.next)
            running += t->at_master && t->state == MESOS__TASK_STATE__TASK_RUNNING;

        buf_adds(out, f == m->frameworks ? "{" : ",{");
        member(out, "id", f->id);
        member(out, "name", f->name);
        buf_addf(out, "\"connected\":%s,\"TASK_RUNNING\":%u}", f->state == FRAMEWORK_CONNECTED ? "true" : "false",
                 running);
    }
    buf_adds(out, "]}\n");
}
