/* getPendingReason. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/placement/placement_impl.h"
#include "core/sched/command.h"

/* The tasks of a group share one copy of its reason. */
struct known_reason {
    const struct group *group;
    struct str text;
    UT_hash_handle hh;
};

static struct str reason_of(struct command *c, const struct task *t, struct known_reason **all)
{
    const struct group *g = pending_group_of(c->s, t->id);
    if (!g) return STR("");
    struct known_reason *known;
    HASH_FIND_PTR(*all, &g, known);
    if (known) return known->text;

    struct buf b = { 0 };
    group_reason(g, ",", &b);
    known = ARENA_NEW(&c->s->step.scratch, struct known_reason);
    known->group = g;
    known->text = arena_str(c->a, (struct str){ buf_cstr(&b), (uint32_t)b.len });
    HASH_ADD_PTR(*all, group, known);
    buf_release(&b);
    return known->text;
}

void placement_pending_reason(const struct sched *s, struct str task_id, struct buf *out)
{
    const struct group *g = pending_group_of(s, task_id);
    if (g) group_reason(g, ", ", out);
}

void cmd_get_pending_reason(struct command *c)
{
    const struct api_get_pending_reason_args *args = c->args;
    struct api_task_query *q = command_normal(c, &api_task_query_desc, args->query);
    if (!q) {
        command_fail_blank(c);
        return;
    }
    if (q->n_slave_hosts || q->n_statuses) {
        struct str text = thrift_describe(&api_task_query_desc, args->query, c->a);
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "%s in %.*s",
                     q->n_slave_hosts ? "SlaveHosts are not supported" : "Statuses is not supported", STR_ARG(text));
        return;
    }
    enum api_schedule_status pending = API_SCHEDULE_STATUS_PENDING;
    q->n_statuses = 1;
    q->statuses = &pending;
    if (!command_ready(c)) return;
    struct task_list l = command_page(store_query(c->s->store, q, &c->s->step.scratch), q);
    struct api_get_pending_reason_result *r = ARENA_NEW(c->a, struct api_get_pending_reason_result);
    *r = (struct api_get_pending_reason_result){ .has_reasons = true, .n_reasons = l.n };
    r->reasons = ARENA_ARRAY(c->a, struct api_pending_reason, l.n);
    struct known_reason *known = NULL;
    bool has_image = l.n > LIMIT_STEP_PINS;
    if (has_image) step_pin_all(&c->s->step);
    for (uint32_t i = 0; i < l.n; i++) {
        r->reasons[i].task_id = has_image ? l.v[i]->id : arena_str(c->a, l.v[i]->id);
        r->reasons[i].reason = reason_of(c, l.v[i], &known);
    }
    HASH_CLEAR(hh, known);
    command_result(c)->get_pending_reason_result = r;
    command_workload(c, "scheduler_thrift_workload", l.n);
}
