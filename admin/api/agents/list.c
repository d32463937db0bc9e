/* Reads the answer of a Mesos master to /slaves. */
#include "admin/api/agents/agents.h"
#include "admin/api/agents/json.h"
#include "core/base/alloc.h"
#include "core/base/order.h"
#include "core/base/text.h"
#include "core/launch/agent_facts.h"

#include <stdlib.h>

static int on_resource(struct jsonin *in, struct str name, void *agent)
{
    struct agent *a = agent;
    if (str_eq(name, STR("cpus"))) return json_number(in, &a->cpus);
    if (str_eq(name, STR("mem"))) return json_number(in, &a->ram_mb);
    if (str_eq(name, STR("disk"))) return json_number(in, &a->disk_mb);
    return jsonin_skip(in);
}

/* Text or a number. */
static int on_attribute(struct jsonin *in, struct str name, void *agent)
{
    struct agent *a = agent;
    struct agent_attribute *t = ARENA_NEW(in->a, struct agent_attribute), **at = &a->attributes;
    bool is_string = jsonin_is_string(in);
    int err = is_string ? jsonin_string(in, &t->value) : jsonin_number(in, &t->value);
    if (!err && !is_string) t->value = arena_str(in->a, t->value); /* the list outlives the response */
    t->name = name;
    while (*at && str_cmp((*at)->name, name) < 0) at = &(*at)->next;
    t->next = *at;
    *at = t;
    return err;
}

/* "slave(1)@10.0.0.1:5051" */
static int read_pid(struct jsonin *in, struct agent *a)
{
    struct str pid;
    int64_t port;
    int err = jsonin_string(in, &pid);
    const char *at = err ? NULL : memchr(pid.p, '@', pid.n), *colon = at ? strrchr(at, ':') : NULL;
    if (!colon || !text_parse_i64(str_c(colon + 1), &port) || port < 1 || port > UINT16_MAX) return err;
    a->ip = arena_str(in->a, (struct str){ at + 1, (uint32_t)(colon - at - 1) });
    a->port = (uint16_t)port;
    return 0;
}

static int read_version(struct jsonin *in, struct agent *a)
{
    struct str text;
    int err = jsonin_string(in, &text);
    if (!err) a->version = mesos_version_parse(text);
    return err;
}

/* An agent that has registered again has two such fields. */
static int read_registration(struct jsonin *in, struct agent *a)
{
    double seconds;
    int err = json_number(in, &seconds);
    if (!err && seconds < 1e12 && seconds * 1000 > (double)a->registered_ms)
        a->registered_ms = (int64_t)(seconds * 1000);
    return err;
}

static int on_member(struct jsonin *in, struct str name, void *agent)
{
    struct agent *a = agent;
    if (str_eq(name, STR("id"))) return jsonin_string(in, &a->id);
    if (str_eq(name, STR("hostname"))) return jsonin_string(in, &a->host);
    if (str_eq(name, STR("pid"))) return read_pid(in, a);
    if (str_eq(name, STR("version"))) return read_version(in, a);
    if (str_eq(name, STR("registered_time")) || str_eq(name, STR("reregistered_time"))) return read_registration(in, a);
    if (str_eq(name, STR("resources"))) return json_each_member(in, on_resource, a);
    if (str_eq(name, STR("attributes"))) return json_each_member(in, on_attribute, a);
    if (!str_eq(name, STR("active"))) return jsonin_skip(in);
    a->active = jsonin_accept_word(in, STR("true"));
    return a->active ? 0 : jsonin_skip(in);
}

static int on_agent(struct jsonin *in, void *list)
{
    struct agent_list *l = list;
    struct agent a = { 0 };
    int err = json_each_member(in, on_member, &a);
    if (err || !a.id.p) return err ? err : ERR_MALFORMED;
    ARRAY_GROW(l->v, l->n + 1, l->cap);
    l->v[l->n++] = a;
    return 0;
}

static int on_agents(struct jsonin *in, struct str name, void *list)
{
    return str_eq(name, STR("slaves")) ? json_each_element(in, on_agent, list) : jsonin_skip(in);
}

int agent_list_read(struct str json, struct agent_list *ret)
{
    struct jsonin in = { .p = (const uint8_t *)json.p, .end = (const uint8_t *)json.p + json.n, .a = &ret->arena };
    int err = json_each_member(&in, on_agents, ret);
    if (!err) err = jsonin_end(&in);
    if (!err && ret->n) qsort(ret->v, ret->n, sizeof(*ret->v), compare_str);
    return err;
}

void agent_list_release(struct agent_list *l)
{
    free(l->v);
    arena_release(&l->arena);
    *l = (struct agent_list){ .refs = l->refs };
}
