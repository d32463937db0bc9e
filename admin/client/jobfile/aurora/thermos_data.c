/* The data of the Thermos executor: the job in Aurora's JSON. */
#include "admin/client/jobfile/aurora/config.h"
#include "core/base/text.h"
#include "core/json/write.h"

static bool has_path(const struct node *n, const char *path)
{
    return strcmp(config_value_of(n)->path, path) == 0;
}

/* In the data, a change of these would replace every task. */
static bool is_for_updates(const struct node *n)
{
    return has_path(n, "update_config") || has_path(n, "instances");
}

static bool same_scalar(const struct node *a, const struct node *b)
{
    return a->kind == b->kind && (a->kind == NODE_STRING ? str_eq(a->string, b->string) : a->number == b->number);
}

/* Values keep their spelling, and Thermos adds the defaults itself: a file yields the same bytes in every release. */
static void write_value(struct buf *out, const struct node *n)
{
    if (n->kind == NODE_OBJECT || n->kind == NODE_ARRAY) {
        const char *separator = "";
        buf_addc(out, n->kind == NODE_OBJECT ? '{' : '[');
        for (const struct node *m = n->first; m; m = m->next) {
            if (config_value_of(m)->is_default || is_for_updates(m)) continue;
            buf_adds(out, separator);
            separator = ", ";
            if (n->kind == NODE_OBJECT) {
                text_json_string(out, m->name, false);
                buf_adds(out, ": ");
            }
            write_value(out, m);
        }
        buf_addc(out, n->kind == NODE_OBJECT ? '}' : ']');
        return;
    }

    const struct node *written = config_value_of(n)->written;
    if (written->kind != NODE_STRING || str_eq(n->string, written->string))
        buf_add_str(out, written->source);
    else if (n->kind == NODE_STRING)
        text_json_string(out, n->string, false);
    else if (n->kind == NODE_BOOL)
        buf_adds(out, n->number != 0 ? "true" : "false");
    else
        json_add_number(out, n->number);
}

struct str thermos_data(const struct node *job)
{
    struct buf out = { 0 };
    write_value(&out, job);
    return buf_take(&out, &client.arena);
}

/* ---- equivalence ---- */

static bool is_named_after_first_process(const struct node *task)
{
    return str_eq(node_member(task, "name")->string, node_at(task, STR("processes[0].name"))->string);
}

static bool equivalent(const struct node *a, const struct node *b);

/* Whether b has every field or element of a, in any order. Aurora's client fills in tier and production, which Thermos
 * does not read; the scheduler compares them in the task itself. */
static bool is_contained(const struct node *a, const struct node *b)
{
    for (const struct node *m = a->first; m; m = m->next) {
        if (is_for_updates(m) || has_path(m, "tier") || has_path(m, "production")) continue;
        if (has_path(m, "task.name") && is_named_after_first_process(a) && is_named_after_first_process(b)) continue;
        const struct node *other = b->first;
        while (other && !(str_eq(m->name, other->name) && equivalent(m, other))) other = other->next;
        if (!other) return false;
    }
    return true;
}

/* Processes and their constraints are sets to Thermos, and Aurora's client lists those of combined tasks in hash
 * order. */
static bool equivalent(const struct node *a, const struct node *b)
{
    if (a->kind == NODE_OBJECT || has_path(a, "task.processes") || has_path(a, "task.constraints"))
        return is_contained(a, b) && is_contained(b, a);
    if (a->kind != NODE_ARRAY) return same_scalar(a, b);

    for (a = a->first, b = b->first; a && b; a = a->next, b = b->next)
        if (!equivalent(a, b)) return false;
    return !a && !b;
}

static const struct node *load_data(struct str data)
{
    struct source s = { .text = data, .is_quiet = true };
    struct node *job = node_read(data, &client.arena);
    if (job) job = config_load(&s, job);
    config_resolve(&s, job);
    return s.status ? NULL : job;
}

bool thermos_data_equivalent(struct str a, struct str b)
{
    const struct node *first = load_data(a), *second = load_data(b);
    return first && second && equivalent(first, second);
}
