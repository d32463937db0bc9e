/* getPendingReason. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/placement/placement_impl.h"
#include "core/placement/queue/pending_groups.h"
#include "core/sched/read.h"
#include "core/tasks/availability.h"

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
    known->text = buf_take(&b, c->a);
    HASH_ADD_PTR(*all, group, known);
    return known->text;
}

void placement_why_unavailable(const struct sched *s, const struct task *t, struct buf *out)
{
    const struct group *g = pending_group_of(s, t->id);
    struct buf reason = { 0 };
    if (g) group_reason(g, ", ", &reason);
    buf_adds(out, task_why_unavailable(s, t));
    if (reason.len) buf_addf(out, " (%s)", buf_cstr(&reason));
    buf_release(&reason);
}

/* Returns false if the query is too large for one step. */
static bool answer_immediately(struct command *c, struct api_task_query *q)
{
    struct task_list l;
    if (store_query_elements(q) > LIMIT_READ_QUERY_ELEMENTS) return false;
    thrift_normalize(&api_task_query_desc, q, c->a);
    if (!store_query_within(c->s->store, q, LIMIT_READ_TASK_LOOKS, &l, &c->s->step.scratch)) return false;
    l = command_page(l, q);
    if (l.n > LIMIT_STEP_PINS) return false;

    struct api_get_pending_reason_result *r = ARENA_NEW(c->a, struct api_get_pending_reason_result);
    *r = (struct api_get_pending_reason_result){ .has_reasons = true, .n_reasons = l.n };
    r->reasons = ARENA_ARRAY(c->a, struct api_pending_reason, l.n);
    struct known_reason *known = NULL;
    for (uint32_t i = 0; i < l.n; i++) {
        r->reasons[i].task_id = arena_str(c->a, l.v[i]->id);
        r->reasons[i].reason = reason_of(c, l.v[i], &known);
    }
    HASH_CLEAR(hh, known);
    command_result(c)->get_pending_reason_result = r;
    command_workload(c, "scheduler_thrift_workload", l.n);
    return true;
}

/* ---------------- many tasks: the reasons of all groups are gathered first ---------------- */

struct reason_read {
    struct batched_read read;
    struct api_task_query *query;
    struct pending_groups groups;
};

struct reason_answer {
    struct api_get_pending_reason_result result;
    const struct task_search *search;
    struct pending_groups groups;
};

static bool gather_reasons(struct sched *s, struct batched_read *r)
{
    (void)s;
    return pending_groups_gather(&((struct reason_read *)r)->groups, &r->cursor, ",", &r->arena);
}

static uint32_t fill_reasons(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct reason_answer *answer = arg;
    struct task_list l = task_search_result(answer->search, a);
    struct api_pending_reason *v = ARENA_ARRAY(a, struct api_pending_reason, l.n);
    struct map index = pending_groups_index(&answer->groups);
    for (uint32_t i = 0; i < l.n; i++) {
        const struct pending_group *g = pending_groups_find(&index, l.v[i]);
        v[i] = (struct api_pending_reason){ .task_id = l.v[i]->id, .reason = g ? g->reason : STR("") };
    }
    map_clear(&index);
    answer->result = (struct api_get_pending_reason_result){ .has_reasons = true, .n_reasons = l.n, .reasons = v };
    return l.n;
}

static void finish_reasons(struct command *c, struct batched_read *r)
{
    const struct reason_read *read = (struct reason_read *)r;
    struct reason_answer *answer = ARENA_NEW(c->a, struct reason_answer);
    answer->groups = read->groups;
    answer->search =
        read_tasks(c, read->query, store_query_bound(c->s->store, read->query) * sizeof(struct api_pending_reason));
    read_is_large(c, read->groups.n * sizeof(struct map_link));
    command_result(c)->get_pending_reason_result = &answer->result;
    read_complete(c, fill_reasons, answer, true);
}

static const struct batched_read_kind reason_read_kind = { gather_reasons, finish_reasons };

void cmd_get_pending_reason(struct command *c)
{
    const struct api_get_pending_reason_args *args = c->args;
    struct api_task_query *q = args->query ? thrift_clone(&api_task_query_desc, args->query, c->a) : NULL;
    if (!q) {
        command_fail_blank(c);
        return;
    }
    if (q->n_slave_hosts || q->n_statuses) {
        struct str text = thrift_describe(&api_task_query_desc, args->query, c->a);
        REJECT(c, "%s in %.*s", q->n_slave_hosts ? "SlaveHosts are not supported" : "Statuses is not supported",
               STR_ARG(text));
        return;
    }
    enum api_schedule_status pending = API_SCHEDULE_STATUS_PENDING;
    q->has_statuses = true;
    q->n_statuses = 1;
    q->statuses = &pending;
    if (!command_ready(c) || answer_immediately(c, q)) return;

    struct reason_read *read = xcalloc(1, sizeof(*read));
    read->query = thrift_clone(&api_task_query_desc, q, &read->read.arena);
    pending_groups_walk(c->s, &read->read.cursor);
    batched_read_start(c, &read->read, &reason_read_kind);
}
