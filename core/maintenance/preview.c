/* The places of a drain (plan.h) in words: for getPinnedInstances, and as the plan of slaDrainHosts. */
#include "core/base/limits.h"
#include "core/replace/surge.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/maintenance/plan.h"
#include "core/operation/migrations.h"
#include "core/operation/operation.h"
#include "core/quota/quota.h"
#include "core/sched/long_command.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

enum { GROUP_LOOKS = 50 }; /* what the report on a group counts in step.sla_looks */

/* The extras of a role that may keep their quota for as long as the drain lasts. */
struct lasting_extras {
    struct map_link by_role; /* first member */
    struct usage usage;
};

struct preview {
    struct long_command command;                /* first member */
    struct api_get_pinned_instances_args *args; /* in storage form, so the hosts are sorted as in a drain */
    uint32_t n_added;                           /* of them */
    struct drain_plan *plan;
    bool is_planned;
    const struct leaving_group *unsummed, *unreported; /* the next one of each kind; NULL: none */
    struct map roles;
    struct api_pinned_instances_result result;

    /* Only for slaDrainHosts. */
    struct call_plan steps;
    struct api_host_maintenance_request *request;
    drain_continuation *go_on;
    struct api_hosts *hosts;
    uint32_t n_tasks, n_moving;
};

static struct usage lasting_usage(const struct leaving_group *g)
{
    if (!group_lacks(g, FOR_SPARES) || g->config->quota_class != QUOTA_PROD_SHARED) return (struct usage){ 0 };
    return config_usage_of(g->config->api, g->wanted[FOR_EXTRAS]);
}

static struct usage *lasting_in_role(struct preview *x, const struct leaving_group *g)
{
    struct str role = g->config->api->job->role;
    struct lasting_extras *e = (struct lasting_extras *)map_find(&x->roles, role);
    if (!e) map_add(&x->roles, &(e = ARENA_NEW(&x->command.arena, struct lasting_extras))->by_role, role);
    return &e->usage;
}

/* NULL: the group gets its extras, or needs none. */
static const char *why_without_extras(struct sched *s, struct preview *x, const struct leaving_group *g)
{
    if (!g->wanted[FOR_EXTRAS]) return NULL;
    if (group_lacks(g, FOR_EXTRAS)) return "no agent can take the extra instance of update.surge";

    struct usage of_others = *lasting_in_role(x, g);
    usage_add(&of_others, lasting_usage(g), -1);
    if (quota_has_room_beside(s, g->config, g->wanted[FOR_EXTRAS], of_others)) return NULL;
    return "the role has no quota for the extra instance of update.surge";
}

static const char *why_unplaced(const struct leaving_group *g)
{
    if (task_data_mb(g->config->api)) return "its volume is on this host";
    if (g->outcome.lacks_room) return "no other agent has room for it";
    if (g->outcome.is_limited) return "a limit in \"where\" is reached on all other agents";
    if (g->config->api->n_constraints) return "\"where\" allows no other host that is in service";
    return "no other agent can take it";
}

static void plan_pinned(struct preview *x, const struct leaving_group *g, const struct api_pinned_instance *p)
{
    /* plan_task() has named a batch job. */
    if (!x->request || !g->config->api->is_service) return;
    x->n_moving -= x->n_moving > 0;

    /* --even-if-blocked states that instances stop without a successor. It says nothing about their data. */
    bool is_stated = p->blocks_drain && x->request->when_blocked == API_WHEN_BLOCKED_PROCEED;
    const char *instance =
        arena_textf(&x->command.arena, "%s/%d", job_key_text(p->job, &x->command.arena).p, p->instance);
    const char *cure =
        p->blocks_drain ? "" : arena_textf(&x->command.arena, " 'aurora volume move %s' moves both.", instance);
    plan_add(&x->steps, is_stated ? API_PLAN_STEP_KIND_STOP : API_PLAN_STEP_KIND_HARM,
             "%s cannot move from %.*s%s: %s.%s", instance, STR_ARG(p->host),
             p->lacks_extra ? " at full size, and will be down while it moves" : ", and will be down", p->reason.p,
             cure);
}

/* Lists the instances without a place. If `without_extras` is set, it is the reason why the others cannot move. */
static void list_pinned(struct preview *x, const struct leaving_group *g, const char *without_extras)
{
    struct api_pinned_instances_result *r = &x->result;
    int32_t unplaced = group_unplaced(g);
    for (const struct leaving_task *t = g->tasks; t && (unplaced > 0 || without_extras); t = t->next, unplaced--) {
        if (r->n_instances == LIMIT_PINNED_INSTANCES) return;
        struct api_pinned_instance *p = &r->instances[r->n_instances++];
        *p = (struct api_pinned_instance){ .job = g->config->api->job, .host = t->host };
        THRIFT_SET(p, instance, t->instance);
        p->reason = str_c(unplaced > 0 ? why_unplaced(g) : without_extras);
        if (!task_data_mb(g->config->api)) THRIFT_SET(p, blocks_drain, true);
        if (unplaced <= 0) THRIFT_SET(p, lacks_extra, true);
        plan_pinned(x, g, p);
    }
}

static void add_sentence(struct preview *x, const struct job *j, struct str *list, uint32_t *n, const char *predicate)
{
    if (*n < LIMIT_PINNED_INSTANCES)
        list[(*n)++] = arena_strf(&x->command.arena, "%.*s %s", STR_ARG(j->text), predicate);
}

/* For a group whose instances can all move. */
static void add_remarks(struct sched *s, struct preview *x, const struct leaving_group *g)
{
    struct api_pinned_instances_result *r = &x->result;
    const struct job *j = store_job(s->store, g->config->api->job);
    const struct task *t = j ? store_job_instance(j, g->tasks->instance) : NULL;
    if (!t) return;

    if (g->outcome.needs_preemption)
        add_sentence(x, j, r->warnings, &r->n_warnings, "fits on the other agents only by preempting tasks.");
    if (!g->wanted[FOR_SPARES] && budget_is_spent(s, t))
        add_sentence(x, j, r->warnings, &r->n_warnings,
                     "has too few available instances for its limits, so the drain waits until more are available.");
    if (task_awaits_readiness(s, t) && task_has_been_ready(t) && (job_present(j) > 1 || g->wanted[FOR_SPARES]))
        add_sentence(x, j, r->warnings, &r->n_warnings,
                     "is failing its health check, so the drain may wait until a new task passes it.");
    if (!group_lacks(g, FOR_SPARES)) return;

    /* The last task that serves never gives way. */
    if (surge_may_never_end(g->config) && job_present(j) > 1)
        add_sentence(x, j, r->warnings, &r->n_warnings,
                     "will not stay at full size in spite of update.surge: its extra instance must give its place to "
                     "the instance that moves.");
    else
        add_sentence(x, j, r->notes, &r->n_notes,
                     "has no place for both an instance and its extra. The extra instance will serve, and the instance "
                     "may stay pending until an agent has room.");
}

static void report_group(struct sched *s, struct preview *x, const struct leaving_group *g)
{
    const char *without_extras = why_without_extras(s, x, g);

    /* The default surge of a job with routes holds no drain up. */
    const struct job *j = store_job(s->store, g->config->api->job);
    if (without_extras && j && !surge_given_to_job(s, j)) {
        without_extras = NULL;
        if (!group_unplaced(g))
            add_sentence(x, j, x->result.warnings, &x->result.n_warnings,
                         "cannot have an extra instance, so its instances stop before their replacements start.");
    }

    if (without_extras || group_unplaced(g))
        list_pinned(x, g, without_extras);
    else
        add_remarks(s, x, g);
}

/* NULL: no release delays the task's stop. */
static const char *why_release_delays(struct sched *s, const struct task *t)
{
    if (task_is_migration(s, t))
        return "is the migration of a release. The drain waits for its end, and kills it only at the timeout.";

    struct str release = gate_lock_forecast(s, t, GATE_DRAIN);
    if (!release.p) return NULL;
    return arena_textf(&s->step.scratch, "stays until the end of %s, or the drain's timeout.", release.p);
}

static void plan_task(struct sched *s, struct preview *x, const struct task *t)
{
    if (!status_in(t->status, TASKS_TO_DRAIN) || t->is_extra) return;
    x->n_tasks++;

    struct str job = store_job_of(t)->text;
    if (t->config->is_per_agent) {
        plan_add(&x->steps, API_PLAN_STEP_KIND_STOP, "%.*s/%d stops last, since the job has one instance per agent.",
                 STR_ARG(job), t->instance_id);
        return;
    }
    if (t->config->api->is_service) {
        x->n_moving++;
        return;
    }

    /* The drain waits for a migration, and why_release_delays() says so. */
    if (task_is_migration(s, t)) return;
    const char *fate = task_moves_if_drained(t) ? "begins again from its start" : "does not start again";
    if (task_data_mb(t->config->api)) fate = "cannot run elsewhere until 'aurora volume move' has moved its volume";
    plan_add(&x->steps, API_PLAN_STEP_KIND_HARM, "The running batch job %.*s/%d is killed, and %s.", STR_ARG(job),
             t->instance_id, fate);
}

static void add_host(struct sched *s, struct preview *x, struct str host)
{
    drain_plan_add_host(s, x->plan, host);
    if (!s->operations->active && !x->request) return;

    struct task_list l = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n; i++) {
        if (x->request) plan_task(s, x, l.v[i]);
        const char *predicate = s->operations->active ? why_release_delays(s, l.v[i]) : NULL;
        if (predicate) add_sentence(x, store_job_of(l.v[i]), x->result.notes, &x->result.n_notes, predicate);
    }
}

static const struct leaving_group *next_group(const struct leaving_group *g)
{
    return (const struct leaving_group *)g->by_config.next;
}

static enum slice next_slice(struct sched *s, struct long_command *l)
{
    struct preview *x = container_of(l, struct preview, command);
    while (x->n_added < x->args->n_hosts && step_has_capacity(&s->step)) add_host(s, x, x->args->hosts[x->n_added++]);
    if (!x->is_planned) {
        if (x->n_added < x->args->n_hosts || !drain_plan_advance(s, x->plan)) return SLICE_MORE;
        x->is_planned = true;
        x->unsummed = x->unreported = drain_plan_groups(x->plan);
    }

    for (; x->unreported && step_has_capacity(&s->step); s->step.sla_looks += GROUP_LOOKS) {
        if (x->unsummed) {
            usage_add(lasting_in_role(x, x->unsummed), lasting_usage(x->unsummed), 1);
            x->unsummed = next_group(x->unsummed);
        } else {
            report_group(s, x, x->unreported);
            x->unreported = next_group(x->unreported);
        }
    }
    return x->unreported ? SLICE_MORE : SLICE_LAST;
}

static void finish(struct command *c, struct long_command *l)
{
    struct api_pinned_instances_result *r = &container_of(l, struct preview, command)->result;
    r->has_warnings = r->n_warnings > 0;
    r->has_notes = r->n_notes > 0;
    command_result(c)->pinned_instances_result = thrift_clone(&api_pinned_instances_result_desc, r, c->a);
}

static void finish_drain(struct command *c, struct long_command *l)
{
    struct preview *x = container_of(l, struct preview, command);
    const struct api_pinned_instances_result *r = &x->result;
    if (x->n_moving)
        plan_add(&x->steps, API_PLAN_STEP_KIND_CHANGE, "This moves %s to other agents.",
                 command_count(c, x->n_moving, "task"));
    if (!x->n_tasks) plan_add(&x->steps, API_PLAN_STEP_KIND_KEEP, "No task has to move.");
    for (uint32_t i = 0; i < r->n_warnings; i++) plan_add(&x->steps, API_PLAN_STEP_KIND_WAIT, "%s", r->warnings[i].p);
    for (uint32_t i = 0; i < r->n_notes; i++) plan_add(&x->steps, API_PLAN_STEP_KIND_WAIT, "%s", r->notes[i].p);
    if (!plan_settle(c, &x->steps)) return;

    c->is_dry = x->steps.is_shown;
    x->go_on(c, x->hosts, x->request, r);
}

static void release(struct sched *s, struct long_command *l)
{
    (void)s;
    struct preview *x = container_of(l, struct preview, command);
    drain_plan_free(x->plan);
    map_clear(&x->roles);
}

static struct preview *preview_new(const struct api_get_pinned_instances_args *args)
{
    struct preview *x = xcalloc(1, sizeof(*x));
    x->args = thrift_clone(&api_get_pinned_instances_args_desc, args, &x->command.arena);
    thrift_normalize(&api_get_pinned_instances_args_desc, x->args, &x->command.arena);
    x->plan = drain_plan_new();
    THRIFT_SET(&x->result, instances,
               ARENA_ARRAY(&x->command.arena, struct api_pinned_instance, LIMIT_PINNED_INSTANCES));
    x->result.warnings = ARENA_ARRAY(&x->command.arena, struct str, LIMIT_PINNED_INSTANCES);
    x->result.notes = ARENA_ARRAY(&x->command.arena, struct str, LIMIT_PINNED_INSTANCES);
    return x;
}

void cmd_get_pinned_instances(struct command *c)
{
    static const struct long_command_kind kind = { next_slice, finish, release };
    if (command_ready(c) && long_command_room(c)) long_command_start(c, &preview_new(c->args)->command, &kind);
}

void drain_preview(struct command *c, const struct api_hosts *hosts, const struct api_host_maintenance_request *request,
                   drain_continuation *go_on)
{
    static const struct long_command_kind kind = { next_slice, finish_drain, release };
    if (!command_ready(c) || !long_command_room(c)) return;

    struct preview *x = preview_new(&(struct api_get_pinned_instances_args){
        .has_hosts = true, .n_hosts = hosts->n_host_names, .hosts = hosts->host_names });
    x->steps = plan_begin(c, &x->command.arena);
    x->hosts = thrift_clone(&api_hosts_desc, hosts, &x->command.arena);
    x->request = thrift_clone(&api_host_maintenance_request_desc, request, &x->command.arena);
    x->go_on = go_on;
    long_command_start(c, &x->command, &kind);
}
