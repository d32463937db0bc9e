/* What is sent to a coordinator, and what it answers:
 *
 *     POST <url>?task=cluster/role/environment/name/instance
 *     {"taskConfig": <ScheduledTask>, "task": "cluster/role/environment/name/instance",
 *      "forceMaintenanceCountdownMs": "60000"}
 *
 *     {"drain": true} */
#include "core/replace/replace_impl.h"

#include "core/json/jsonin.h"
#include "core/json/write.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <ctype.h>

struct str coordinator_task_key(const struct sched *s, const struct task *t, struct arena *a)
{
    struct str job = job_key_text(task_job(t), a);
    return arena_strf(a, "%.*s/%.*s/%d", STR_ARG(s->config.cluster_name), STR_ARG(job), t->instance_id);
}

struct str coordinator_url(struct str url, struct str task_key, struct arena *a)
{
    struct buf b = { 0 };
    buf_add(&b, url.p, url.n);
    buf_adds(&b, memchr(url.p, '?', url.n) ? "&task=" : "?task=");
    for (uint32_t i = 0; i < task_key.n; i++) {
        unsigned char c = (unsigned char)task_key.p[i];
        if (isascii(c) && (isalnum(c) || strchr("-._", c)))
            buf_addc(&b, (char)c);
        else
            buf_addf(&b, "%%%02X", c);
    }
    return buf_take(&b, a);
}

struct str coordinator_request(const struct task *t, struct str task_key, int64_t countdown_ms, struct arena *a)
{
    struct buf b = { 0 };
    struct api_scheduled_task api;
    task_to_api(t, &api, a);
    json_begin_object(&b);
    json_add_name(&b, STR("taskConfig"));
    int err = json_write(&b, &api_scheduled_task_desc, &api, JSON_SIMPLE);
    assert(!err); /* it has been stored */
    json_add_name(&b, STR("task"));
    json_write_string(&b, task_key, JSON_SIMPLE);
    if (countdown_ms >= 0) json_add_raw_field(&b, "forceMaintenanceCountdownMs", "\"%lld\"", (long long)countdown_ms);
    json_end_object(&b);
    return buf_take(&b, a);
}

/* Reads the value of a member: true, or "true" as Aurora allows. */
static int read_value(struct jsonin *in, bool *ret)
{
    struct str text;
    *ret = jsonin_accept_word(in, STR("true"));
    if (*ret) return 0;
    if (jsonin_peek(in) != '"') return jsonin_skip(in);
    int err = jsonin_string(in, &text);
    *ret = !err && str_eq(text, STR("true"));
    return err;
}

bool coordinator_agrees(struct str answer, struct str key, struct arena *a)
{
    struct jsonin in = { .p = (const uint8_t *)answer.p, .end = (const uint8_t *)answer.p + answer.n, .a = a };
    bool agrees = false, more = true;
    if (jsonin_expect(&in, '{')) return false;
    if (jsonin_accept(&in, '}')) return false;
    while (more) {
        struct str name;
        bool value;
        if (jsonin_string(&in, &name) || jsonin_expect(&in, ':') || read_value(&in, &value)) return false;
        if (str_eq(name, key)) agrees = value;
        if (jsonin_more(&in, '}', &more)) return false;
    }
    return agrees && !jsonin_end(&in);
}
