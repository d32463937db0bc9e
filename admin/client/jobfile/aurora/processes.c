/* The rules of Thermos for the names and the order of processes. Breaking one would only show on the agent. */
#include "admin/client/jobfile/aurora/config.h"

struct dependency {
    struct process *before;
    struct dependency *next;
};

struct process {
    const struct node *node;
    struct str name;
    struct dependency *dependencies;
    bool can_start;
};

struct plan {
    struct process *v;
    uint32_t n;
};

static bool has_flag(const struct process *p, const char *name)
{
    return node_member(p->node, name)->number != 0;
}

static struct process *find_process(const struct plan *plan, struct str name)
{
    for (uint32_t i = plan->n; i > 0; i--)
        if (str_eq(plan->v[i - 1].name, name)) return &plan->v[i - 1];
    return NULL;
}

static const char *why_cannot_follow(const struct process *after, const struct process *before)
{
    if (has_flag(before, "final") != has_flag(after, "final")) return "only one of them is final";
    if (has_flag(before, "daemon")) return "a daemon never finishes";
    if (has_flag(before, "ephemeral") && !has_flag(after, "ephemeral")) return "only the earlier one is ephemeral";
    return NULL;
}

static void add_order(struct source *s, const struct plan *plan, const struct node *constraint)
{
    const struct node *order = node_member(constraint, "order"), *unknown = NULL;
    const char *path = config_value_of(constraint)->path;
    if (!order || !order->first) {
        source_error(s, constraint->source.p, "\"%s.order\" must name at least one process", path);
        return;
    }

    struct process *before = NULL;
    for (const struct node *m = order->first; m; m = m->next) {
        struct process *p = find_process(plan, m->string);
        if (!p) {
            unknown = m;
            continue;
        }
        if (before) {
            const char *why = why_cannot_follow(p, before);
            if (why)
                source_error(s, m->source.p, "process \"%s\" cannot wait for \"%s\": %s", p->name.p, before->name.p,
                             why);
            struct dependency *d = ARENA_NEW(&client.arena, struct dependency);
            *d = (struct dependency){ before, p->dependencies };
            p->dependencies = d;
        }
        before = p;
    }

    /* Thermos ignores an order of which it knows no process at all. */
    if (unknown && before)
        source_error(s, unknown->source.p, "\"%s.order\" names the unknown process \"%s\"", path, unknown->string.p);
    else if (unknown)
        source_warning(s, order->source.p, "\"%s.order\" has no effect: it names no process of the task", path);
}

/* Marks processes whose dependencies can start, until no more are found. The rest waits for a cycle. */
static void check_cycles(struct source *s, const struct plan *plan)
{
    for (bool found = true; found;) {
        found = false;
        for (struct process *p = plan->v; p < plan->v + plan->n; p++) {
            while (p->dependencies && p->dependencies->before->can_start) p->dependencies = p->dependencies->next;
            if (!p->dependencies && !p->can_start) found = p->can_start = true;
        }
    }

    for (const struct process *p = plan->v; p < plan->v + plan->n; p++)
        if (!p->can_start)
            source_error(s, p->node->source.p, "process \"%s\" never starts: \"task.constraints\" has a cycle",
                         p->name.p);
}

void config_check_processes(struct source *s, const struct node *task)
{
    const struct node *processes = node_member(task, "processes");
    struct plan plan = { ARENA_ARRAY(&client.arena, struct process, node_count(processes) + 1), 0 };
    if (s->is_strict && (!processes || (!processes->first && config_value_of(node_member(task, "name"))->is_default)))
        source_error(s, task->source.p, "\"task.processes\" is missing or empty");

    for (const struct node *m = processes ? processes->first : NULL; m; m = m->next) {
        struct str name = node_member(m, "name")->string;
        if (!name.n || name.p[0] == '.' || strchr(name.p, '/'))
            source_error(s, m->source.p,
                         "a process name must not be empty, start with a dot or contain a slash (got \"%s\")", name.p);
        if (find_process(&plan, name))
            source_warning(s, m->source.p, "several processes are named \"%s\"; only one of them runs", name.p);
        plan.v[plan.n++] = (struct process){ .node = m, .name = name };
    }

    for (const struct node *m = node_member(task, "constraints")->first; m; m = m->next) add_order(s, &plan, m);
    check_cycles(s, &plan);
}
