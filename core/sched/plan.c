#include "core/sched/plan.h"

#include "core/base/buf.h"
#include "core/base/hash.h"

#include <assert.h>

struct call_plan plan_begin(const struct command *c, struct arena *a)
{
    assert(c->ev);
    return (
        struct call_plan){ .arena = a, .is_shown = c->is_dry, .consent = arena_str(a, c->ev->command.options.consent) };
}

static bool needs_consent(enum api_plan_step_kind kind)
{
    return kind == API_PLAN_STEP_KIND_HARM || kind == API_PLAN_STEP_KIND_STOP || kind == API_PLAN_STEP_KIND_CANCEL;
}

static void add_step(struct call_plan *p, enum api_plan_step_kind kind, struct str text)
{
    /* A sum does not depend on the order of the steps. */
    if (needs_consent(kind)) p->digest += hash_bytes(text.p, text.n, kind);

    /* Harms have room of their own, so that no other step can crowd one out. */
    if (p->n_steps >= (kind == API_PLAN_STEP_KIND_HARM ? 2 * PLAN_STEPS : PLAN_STEPS)) {
        p->n_omitted++;
        return;
    }

    if (p->n_steps == p->capacity) {
        p->capacity = 2 * p->capacity + 8;
        p->steps = ARENA_EXTEND(p->arena, p->steps, p->n_steps, p->capacity - p->n_steps);
    }
    p->steps[p->n_steps++] =
        (struct api_plan_step){ .has_kind = true, .kind = kind, .text = arena_str(p->arena, text) };
}

void plan_add(struct call_plan *p, enum api_plan_step_kind kind, const char *fmt, ...)
{
    if (!plan_is_needed(p)) return;

    struct buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);
    add_step(p, kind, str_c(buf_cstr(&text)));
    buf_release(&text);
}

void plan_note(struct command *c, struct call_plan *p, enum api_plan_step_kind kind, struct str text)
{
    command_note(c, text.p);
    plan_add(p, kind, "%s", text.p);
}

const char *plan_instances(struct call_plan *p, const int32_t *ids, uint32_t n)
{
    enum { MAX_BYTES = 200 };
    assert(n > 0);
    if (n == 1) return arena_textf(p->arena, "instance %d", ids[0]);

    struct buf list = { 0 };
    for (uint32_t first = 0, last = 0; first < n; first = ++last) {
        if (list.len > MAX_BYTES) {
            buf_adds(&list, ", and more");
            break;
        }
        while (last + 1 < n && ids[last + 1] - 1 == ids[last]) last++;
        buf_addf(&list, "%s%d", first ? ", " : "", ids[first]);
        if (last > first) buf_addf(&list, "-%d", ids[last]);
    }
    const char *text = arena_textf(p->arena, "%u instances (%s)", n, buf_cstr(&list));
    buf_release(&list);
    return text;
}

void plan_add_tasks(struct call_plan *p, enum api_plan_step_kind kind, const char *verb, struct task_list tasks)
{
    if (!tasks.n || !plan_is_needed(p)) return;

    int32_t *ids = ARENA_ARRAY(p->arena, int32_t, tasks.n);
    uint32_t n = 0;
    for (uint32_t i = 0; i < tasks.n; i++)
        if (!n || ids[n - 1] != tasks.v[i]->instance_id) ids[n++] = tasks.v[i]->instance_id;
    plan_add(p, kind, "This %s %s.", verb, plan_instances(p, ids, n));
}

bool plan_settle(struct command *c, const struct call_plan *p)
{
    if (!plan_is_needed(p)) return true;

    struct api_plan plan = { .has_steps = true, .steps = p->steps, .n_steps = p->n_steps };
    THRIFT_SET(&plan, omitted, (int32_t)p->n_omitted);
    plan.consent = arena_strf(c->a, "%016llx", (unsigned long long)p->digest);
    if (p->is_shown) c->response->plan = thrift_clone(&api_plan_desc, &plan, c->a);

    if (!p->consent.p || str_eq(p->consent, plan.consent)) return true;
    return REJECT(c, "Nothing was changed, because the plan is no longer the one that was shown. Review it again.");
}
