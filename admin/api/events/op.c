/* What an operation changes, in the words of the event stream. */
#include "admin/api/events/events.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/thrift/task_messages.h"
#include "core/thrift/thrift.h"

enum { USUAL_BYTES = 512 };

/* An event in the making. Its parts are places in the text, which may still move. */
struct draft {
    struct event e;
    struct buf data, subject;
    size_t task_at, task_n, host_at, host_n, message_at, message_n;
};

/* For the functions that take the name of a field: it is a literal, which the compiler then copies without a call. */
#define INLINE static inline __attribute__((always_inline))

/* Begins a member. */
INLINE struct buf *member(struct draft *d, const char *name)
{
    if (d->data.len > 1) buf_addc(&d->data, ',');
    buf_addc(&d->data, '"');
    buf_adds(&d->data, name);
    buf_adds(&d->data, "\":");
    return &d->data;
}

INLINE void add_number(struct draft *d, const char *name, int64_t v)
{
    text_i64(member(d, name), v);
}

INLINE void add_text(struct draft *d, const char *name, struct str s)
{
    if (s.p) text_json_string(member(d, name), s, false);
}

/* Also remembers where it is. */
INLINE void add_part(struct draft *d, const char *name, struct str s, size_t *ret_at, size_t *ret_n)
{
    if (!s.p) return;
    *ret_at = member(d, name)->len;
    text_json_string(&d->data, utf8_cut(s, LIMIT_EVENT_MESSAGE_BYTES), false);
    *ret_n = d->data.len - *ret_at;
}

INLINE void add_enum(struct draft *d, const char *name, const struct tenum *en, int value)
{
    const char *text = tenum_name(en, value);
    add_text(d, name, str_c(text ? text : "UNKNOWN"));
}

static struct draft begin(enum event_kind kind, int64_t at_ms)
{
    struct draft d = { .e = { .kind = kind, .at_ms = at_ms, .instance = -1, .status = -1 } };
    buf_reserve(&d.data, USUAL_BYTES);
    buf_reserve(&d.subject, USUAL_BYTES / 4);
    buf_addc(&d.data, '{');
    add_number(&d, "at", at_ms);
    return d;
}

static void add_job(struct draft *d, const struct api_job_key *job)
{
    add_text(d, "role", job->role);
    add_text(d, "environment", job->environment);
    add_text(d, "name", job->name);
    const struct str parts[] = { job->role, STR("/"), job->environment, STR("/"), job->name };
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) buf_add_str(&d->subject, parts[i]);
}

static void add_instance(struct draft *d, int32_t instance)
{
    d->e.instance = instance;
    add_number(d, "instance", instance);
}

/* Puts everything into one allocation. */
static struct event *end(struct draft *d)
{
    buf_addc(&d->data, '}');
    struct event *e = xmalloc(sizeof(*e) + d->data.len + d->subject.len);
    char *data = (char *)(e + 1), *subject = data + d->data.len;
    *e = d->e;
    memcpy(data, d->data.data, d->data.len);
    if (d->subject.len) memcpy(subject, d->subject.data, d->subject.len);
    e->data = (struct str){ data, (uint32_t)d->data.len };
    e->subject = (struct str){ subject, (uint32_t)d->subject.len };
    if (d->task_n) e->task = (struct str){ data + d->task_at, (uint32_t)d->task_n };
    if (d->host_n) e->host = (struct str){ data + d->host_at, (uint32_t)d->host_n };
    if (d->message_n) e->message = (struct str){ data + d->message_at, (uint32_t)d->message_n };
    buf_release(&d->data);
    buf_release(&d->subject);
    return e;
}

struct event *event_copy(const struct event *e)
{
    size_t n = sizeof(*e) + e->data.n + e->subject.n;
    struct event *copy = xmalloc(n);
    memcpy(copy, e, n);
    const char *from = (const char *)e, *to = (const char *)copy;
    copy->data.p = to + (e->data.p - from);
    copy->subject.p = to + (e->subject.p - from);
    if (e->task.p) copy->task.p = to + (e->task.p - from);
    if (e->host.p) copy->host.p = to + (e->host.p - from);
    if (e->message.p) copy->message.p = to + (e->message.p - from);
    return copy;
}

/* ---------------- tasks ---------------- */

/* A change into, within or out of RUNNING may change the endpoints of the job. */
static void add_endpoint(struct draft *d, const struct api_scheduled_task *t)
{
    bool runs = t->status == API_SCHEDULE_STATUS_RUNNING;
    bool ran = t->n_task_events > 1 && t->task_events[t->n_task_events - 2].status == API_SCHEDULE_STATUS_RUNNING;
    if (!runs && !ran) return;
    buf_adds(member(d, "available"), runs && !task_api_unhealthy(t) ? "true" : "false");

    const struct api_assigned_task *a = t->assigned_task;
    if (!a->n_assigned_ports) return;
    struct buf *out = member(d, "ports");
    for (uint32_t i = 0; i < a->n_assigned_ports; i++) {
        buf_addc(out, i ? ',' : '{');
        text_json_string(out, a->assigned_ports_keys[i], false);
        buf_addc(out, ':');
        text_i64(out, a->assigned_ports[i]);
    }
    buf_addc(out, '}');
}

static struct event *of_task(const struct api_scheduled_task *t, int64_t now_ms)
{
    const struct api_assigned_task *a = t->assigned_task;
    const struct api_task_event *last = t->n_task_events ? &t->task_events[t->n_task_events - 1] : NULL;
    struct draft d = begin(EVENT_TASK, last ? last->timestamp : now_ms);
    d.e.status = (int)t->status;
    d.e.is_new = t->n_task_events <= 1 && !t->ancestor_id.n;
    if (a->task && a->task->job) add_job(&d, a->task->job);
    add_instance(&d, a->instance_id);
    add_part(&d, "taskId", a->task_id, &d.task_at, &d.task_n);
    add_enum(&d, "status", &api_schedule_status_enum, (int)t->status);
    if (t->n_task_events > 1) add_enum(&d, "from", &api_schedule_status_enum, (int)last[-1].status);
    if (t->failure_count) add_number(&d, "failures", t->failure_count);
    add_part(&d, "host", a->slave_host, &d.host_at, &d.host_n);
    if (last) add_part(&d, "message", last->message, &d.message_at, &d.message_n);
    add_endpoint(&d, t);
    return end(&d);
}

static struct event *of_removed_task(struct str id, int64_t now_ms)
{
    struct draft d = begin(EVENT_TASK, now_ms);
    d.e.removed = true;
    add_text(&d, "taskId", id);
    buf_adds(member(&d, "removed"), "true");
    buf_add_str(&d.subject, id);
    return end(&d);
}

/* ---------------- job updates ---------------- */

static struct draft begin_update(const struct api_job_update_key *key, int64_t at_ms)
{
    struct draft d = begin(EVENT_UPDATE, at_ms);
    if (key->job) add_job(&d, key->job);
    add_text(&d, "updateId", key->id);
    return d;
}

static struct event *of_update(const struct api_save_job_update_event *op)
{
    struct draft d = begin_update(op->key, op->event->timestamp_ms);
    d.e.status = (int)op->event->status;
    add_enum(&d, "status", &api_job_update_status_enum, (int)op->event->status);
    add_text(&d, "user", op->event->user);
    add_part(&d, "message", op->event->message, &d.message_at, &d.message_n);
    return end(&d);
}

static struct event *of_instance(const struct api_save_job_instance_update_event *op)
{
    struct draft d = begin_update(op->key, op->event->timestamp_ms);
    add_instance(&d, op->event->instance_id);
    add_enum(&d, "action", &api_job_update_action_enum, (int)op->event->action);
    add_part(&d, "message", op->event->message, &d.message_at, &d.message_n);
    return end(&d);
}

static struct event *of_removed_update(const struct api_job_update_key *key, int64_t now_ms)
{
    struct draft d = begin_update(key, now_ms);
    buf_adds(member(&d, "removed"), "true");
    return end(&d);
}

/* ---------------- jobs ---------------- */

static struct event *of_job(const struct api_save_job_record *op)
{
    const struct api_job_record *r = op->record;
    struct draft d = begin(EVENT_JOB, op->timestamp_ms);
    add_job(&d, r->key);
    if (!r->has_goal) {
        buf_adds(member(&d, "removed"), "true");
        return end(&d);
    }
    add_enum(&d, "state", &api_job_state_enum, (int)r->state);
    add_enum(&d, "reasonCode", &api_job_reason_enum, (int)r->reason);
    add_part(&d, "reason", op->announcement, &d.message_at, &d.message_n);
    return end(&d);
}

/* ---------------- hosts ---------------- */

static struct event *of_host(const struct api_save_host_attributes *op, int64_t now_ms)
{
    const struct api_host_attributes *h = op->host_attributes;
    struct draft d = begin(EVENT_HOST, now_ms);
    d.e.status = h->has_mode ? (int)h->mode : API_MAINTENANCE_MODE_NONE;
    add_part(&d, "host", h->host, &d.host_at, &d.host_n);
    add_text(&d, "agentId", h->slave_id);
    add_enum(&d, "mode", &api_maintenance_mode_enum, d.e.status);
    if (op->has_trust) {
        d.e.trust = (int)op->trust;
        add_enum(&d, "trust", &api_agent_trust_enum, d.e.trust);
    }
    buf_add_str(&d.subject, h->host);
    return end(&d);
}

void event_each(const struct api_op *op, int64_t now_ms, void (*add)(struct event *e, void *arg), void *arg)
{
    const struct api_save_tasks *saved = op->save_tasks;
    const struct api_remove_tasks *removed = op->remove_tasks;
    const struct api_remove_job_updates *updates = op->remove_job_update;
    for (uint32_t i = 0; saved && i < saved->n_tasks; i++)
        if (saved->tasks[i].assigned_task) add(of_task(&saved->tasks[i], now_ms), arg);
    for (uint32_t i = 0; removed && i < removed->n_task_ids; i++)
        add(of_removed_task(removed->task_ids[i], now_ms), arg);
    for (uint32_t i = 0; updates && i < updates->n_keys; i++) add(of_removed_update(&updates->keys[i], now_ms), arg);
    const struct api_save_job_record *job = removed ? removed->job_record : NULL;
    if (job && job->announcement.p && job->record && job->record->key) add(of_job(job), arg);
    if (op->save_job_update_event) add(of_update(op->save_job_update_event), arg);
    if (op->save_job_instance_update_event) add(of_instance(op->save_job_instance_update_event), arg);

    /* Marking a host as absent changes nothing that its event shows. */
    const struct api_save_host_attributes *host = op->save_host_attributes;
    if (host && (host->has_trust || !host->host_attributes->absence)) add(of_host(host, now_ms), arg);
}
