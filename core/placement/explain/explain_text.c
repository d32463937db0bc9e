/* What users read about a task that does not start. */
#include "core/placement/explain/explain.h"

#include "core/placement/placement_impl.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <stdio.h>

static const struct {
    const char *name, *unit, *little;
} kinds[RES_KINDS] = {
    [RES_CPUS] = { "CPU", "CPUs", "too little CPU" },
    [RES_RAM_MB] = { "RAM", "MB of RAM", "too little RAM" },
    [RES_DISK_MB] = { "disk", "MB of disk", "too little disk" },
    [RES_PORTS] = { "ports", "ports", "too few ports" },
    [RES_GPUS] = { "GPU", "GPUs", "too few GPUs" },
};

/* ---------------- amounts ---------------- */

struct amount {
    char text[32];
};

/* "2", "0.25" */
static struct amount amount(milli m)
{
    struct amount a;
    int n = snprintf(a.text, sizeof(a.text), "%lld.%03d", (long long)(m / MILLI), (int)(m % MILLI));
    while (a.text[n - 1] == '0') n--;
    if (a.text[n - 1] == '.') n--;
    a.text[n] = '\0';
    return a;
}

/* ---------------- near misses ---------------- */

static void add_values(const struct api_host_attributes *host, struct str name, struct buf *out)
{
    struct attribute_values a = host_attribute(host, name);
    for (uint32_t k = 0; k < a.n; k++) buf_addf(out, "%s%.*s", k ? ", " : " is ", STR_ARG(a.v[k]));
}

struct str explain_missing(const struct explanation *e, const struct fit_answer *c, struct arena *a)
{
    const struct vetoes *v = &c->vetoes;
    struct buf b = { 0 };
    for (uint32_t i = 0; i < v->n; i++) {
        if (i) buf_adds(&b, "; ");
        if (v->v[i].type != VETO_INSUFFICIENT_RESOURCES) {
            veto_text(&v->v[i], &b);
            if (v->v[i].type == VETO_CONSTRAINT_MISMATCH) add_values(c->agent.host, v->v[i].what, &b);
            continue;
        }
        if (veto_is_port(&v->v[i])) {
            buf_add_str(&b, port_obstacle_text(&c->port, a));
            continue;
        }
        enum resource_kind k = veto_resource(&v->v[i]);
        buf_addf(&b, "%s: %s needed, %s free", kinds[k].name, amount(e->request.total[k]).text,
                 amount(c->free[k]).text);
    }
    return buf_take(&b, a);
}

/* ---------------- obstacles ---------------- */

/* The reason, unless fit_hold_reason() has it, and the rest of a sentence about one agent and about several. */
static const struct {
    const char *reason, *one, *many;
} texts[] = {
    [OBSTACLE_LACKS] = { "Agent lacks the containerizer or image provider", "cannot run its container",
                         "cannot run its container" },
    [OBSTACLE_STORAGE_ELSEWHERE] = { "Not the agent of -shared_storage", "is not named in -shared_storage",
                                     "are not named in -shared_storage" },
    [OBSTACLE_STORAGE_MISSING] = { "Shared storage is not mounted, or unusable", "lacks a usable shared storage",
                                   "lack a usable shared storage" },
    [OBSTACLE_ABSENT] = { "Agent is not connected, or offers nothing", "is not connected, or offers nothing",
                          "are not connected, or offer nothing" },
    [OBSTACLE_FULL] = { "No free resources", "has no free resources", "have no free resources" },
    [OBSTACLE_RESTS] = { "Agent is quarantined: tasks fail at startup", "is quarantined because tasks fail at startup",
                         "are quarantined because tasks fail at startup" },
    [OBSTACLE_RESERVED] = { NULL, "is reserved for another task", "are reserved for other tasks" },
    [OBSTACLE_STARTING] = { "Agent is at its launch limit (-max_starting_tasks_per_agent)", "is at its launch limit",
                            "are at their launch limit" },
    [OBSTACLE_CLAIMED] = { NULL, "is claimed by an instance that belongs there",
                           "are claimed by instances that belong there" },
    [OBSTACLE_AWAITED] = { NULL, "is held for the next task of a running instance",
                           "are held for the next tasks of running instances" },
    [OBSTACLE_RETAINED] = { NULL, "is held for the rollback of an update", "are held for the rollbacks of updates" },
    [OBSTACLE_NO_VOLUME_DISK] = { "Insufficient: unreserved disk for a volume",
                                  "has too little unreserved disk for the volume",
                                  "have too little unreserved disk for the volume" },
    [OBSTACLE_IDLE_VOLUMES] = { "Disk is held by idle volumes", "holds idle volumes", "hold idle volumes" },
};

/* What so many agents have or do: the rest of a sentence. */
static void add_veto_phrase(const struct veto *v, bool one, struct buf *out)
{
    switch (v->type) {
    case VETO_DEDICATED_CONSTRAINT_MISMATCH:
        buf_addf(out, "%s dedicated to other jobs", one ? "is" : "are");
        return;
    case VETO_MAINTENANCE:
        buf_addf(out, "%s in maintenance", one ? "is" : "are");
        return;
    case VETO_CONSTRAINT_MISMATCH:
        buf_addf(out, "%s not meet the constraint '%.*s'", one ? "does" : "do", STR_ARG(v->what));
        return;
    case VETO_LIMIT_NOT_SATISFIED:
        buf_addf(out, "%s reached the limit of '%.*s'", one ? "has" : "have", STR_ARG(v->what));
        return;
    case VETO_INSUFFICIENT_RESOURCES:
        if (veto_is_port(v))
            buf_addf(out, "%s not have %.*s free", one ? "does" : "do", STR_ARG(v->what));
        else
            buf_addf(out, "%s %s free", one ? "has" : "have", kinds[veto_resource(v)].little);
        return;
    case VETO_TYPES:
        break;
    }
    assert(!"no such veto");
}

static void add_phrase(const struct obstacle *o, struct buf *out)
{
    buf_addf(out, "%u ", o->agents);
    if (o->type == OBSTACLE_VETO)
        add_veto_phrase(&o->veto, o->agents == 1, out);
    else
        buf_adds(out, o->agents == 1 ? texts[o->type].one : texts[o->type].many);
}

static int more_agents_first(const void *a, const void *b)
{
    const struct obstacle *x = *(const struct obstacle *const *)a, *y = *(const struct obstacle *const *)b;
    return (x->agents < y->agents) - (x->agents > y->agents);
}

struct obstacle_list {
    const struct obstacle **v;
    uint32_t n;
};

static struct obstacle_list sorted(const struct explanation *e, struct arena *a)
{
    struct obstacle_list l = { 0 };
    for (const struct obstacle *o = e->obstacles; o; o = o->next) l.n++;
    l.v = ARENA_ARRAY(a, const struct obstacle *, l.n);
    uint32_t n = 0;
    for (const struct obstacle *o = e->obstacles; o; o = o->next) l.v[n++] = o;
    if (l.n) qsort(l.v, l.n, sizeof(struct obstacle *), more_agents_first);
    return l;
}

/* ---------------- remedies ---------------- */

enum { MAX_REMEDIES = 32, LOST_VOLUME_MS = 120000 };

static void remedy(struct api_explain_result *r, struct str text)
{
    if (r->n_remedies < MAX_REMEDIES) r->remedies[r->n_remedies++] = text;
}

/* How much of the resource the task may ask for so that it fits at once. 0: there is no such amount. */
static milli enough(const struct explanation *e, int kind)
{
    milli free = e->best[kind].free - (e->request.total[kind] - e->request.task[kind]);
    return free > 0 ? free : 0;
}

static void ask_for_less(struct api_explain_result *r, const struct explanation *e, struct arena *a)
{
    for (int k = 0; k < RES_KINDS; k++) {
        if (enough(e, k))
            remedy(r, arena_strf(a, "Ask for %s %s instead of %s: %.*s has that much free.", amount(enough(e, k)).text,
                                 kinds[k].unit, amount(e->request.task[k]).text, STR_ARG(e->best[k].host)));
    }
}

static void wait_for_preemption(struct api_explain_result *r, const struct sched *s, const struct explanation *e,
                                struct arena *a)
{
    if (e->yielding && s->config.enable_preemptor)
        remedy(r,
               arena_strf(
                   a,
                   "Wait: after %lld s pending, the task may preempt other tasks. %u agent%s enough preemptible tasks.",
                   (long long)s->config.preemption_delay / 1000, e->yielding, e->yielding == 1 ? " has" : "s have"));
}

static void wait_for_room(struct api_explain_result *r, const struct explanation *e, struct arena *a)
{
    if (e->large_enough) {
        remedy(r, arena_strf(a, "Wait until tasks terminate. %u agent%s large enough, but in use.", e->large_enough,
                             e->large_enough == 1 ? " is" : "s are"));
        return;
    }
    for (int k = 0; e->too_small && k < RES_KINDS; k++)
        if (!enough(e, k) && e->request.total[k] > e->largest[k])
            remedy(r, arena_strf(a,
                                 "Add a larger agent, or ask for less: the task needs %s %s, and no eligible agent "
                                 "seems to have more than %s.",
                                 amount(e->request.total[k]).text, kinds[k].unit, amount(e->largest[k]).text));
}

static const struct api_task_constraint *constraint_of(const struct explanation *e, struct str name, bool is_limit)
{
    const struct api_task_config *c = e->config->api;
    for (uint32_t i = 0; i < c->n_constraints; i++) {
        const struct api_task_constraint *t = c->constraints[i].constraint;
        if (t && str_eq(c->constraints[i].name, name) && (is_limit ? t->limit != NULL : t->value != NULL)) return t;
    }
    return NULL;
}

static struct str constraint_remedy(const struct explanation *e, const struct obstacle *o, struct arena *a)
{
    const struct api_task_constraint *c = constraint_of(e, o->veto.what, false);
    struct buf b = { 0 };
    buf_addf(&b, "Change the constraint '%.*s'", STR_ARG(o->veto.what));
    for (uint32_t i = 0; c && i < c->value->n_values; i++)
        buf_addf(&b, "%s%.*s", i ? "," : c->value->negated ? " = !" : " = ", STR_ARG(c->value->values[i]));
    buf_addf(&b, ": %u agent%s ", o->agents, o->agents == 1 ? " has" : "s have");
    for (uint32_t i = 0; i < o->n_values; i++) buf_addf(&b, "%s%.*s", i ? ", " : "", STR_ARG(o->values[i]));
    buf_adds(&b, o->n_values == 0 ? "no such attribute." : o->n_values == MAX_VALUES ? ", ..." : ".");
    return buf_take(&b, a);
}

static void free_port(struct api_explain_result *r, const struct obstacle *o, struct arena *a)
{
    if (o->withheld.p) remedy(r, arena_strf(a, "%s.", o->withheld.p));
    if (o->not_offering)
        remedy(r, arena_strf(a,
                             "Add %.*s to the agents' --resources, or choose one that they offer: %u agent%s not "
                             "offer it.",
                             STR_ARG(o->veto.what), o->not_offering, o->not_offering == 1 ? " does" : "s do"));
    for (uint32_t i = 0; i < o->n_values; i++)
        remedy(r, arena_strf(a, "Choose another host port, or add agents: %.*s is in use by %.*s.",
                             STR_ARG(o->veto.what), STR_ARG(o->values[i])));
}

/* "a, b" */
static const char *list_values(const struct obstacle *o, struct arena *a)
{
    const char *list = "";
    for (uint32_t i = 0; i < o->n_values; i++)
        list = arena_textf(a, "%s%s%.*s", list, i ? ", " : "", STR_ARG(o->values[i]));
    return list;
}

static struct str storage_remedy(const struct sched *s, const struct launch_plan *plan, struct arena *a)
{
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        if (storage_misses_directory(s, &key))
            return arena_strf(
                a, "Put the directory back, restore it, or give its files up with 'aurora volume delete --shared %s'.",
                job_key_text(&key, a).p);
    }
    return STR("Mount the directory of -shared_storage on the agents. If it is mounted and new, create "
               "'aurora-storage' in it. If its files are gone, run 'aurora volume restore --shared'.");
}

static void overcome(struct api_explain_result *r, const struct sched *s, const struct explanation *e,
                     const struct obstacle *o, struct arena *a)
{
    const struct api_task_constraint *limit = constraint_of(e, o->veto.what, true);
    if (o->type == OBSTACLE_RESERVED || o->type == OBSTACLE_STARTING)
        remedy(r, STR("Wait a few minutes: agents are temporarily unavailable."));
    if (o->type == OBSTACLE_ABSENT)
        remedy(r, STR("See 'aurora agent list'. After a restart of the Mesos master, agents may take 75 s to return."));
    if (o->type == OBSTACLE_LACKS) remedy(r, STR("Give the agents the flags that 'aurora_admin check' names."));
    if (o->type == OBSTACLE_STORAGE_MISSING) remedy(r, storage_remedy(s, config_plan(e->config), a));
    if (o->type == OBSTACLE_CLAIMED)
        remedy(r, arena_strf(a, "Add agents, or stop an instance that has a claim: %s.", list_values(o, a)));
    if (o->type == OBSTACLE_AWAITED)
        remedy(r, arena_strf(a, "Add agents, or wait for the replacement of %s.", list_values(o, a)));
    if (o->type == OBSTACLE_RETAINED)
        remedy(r, arena_strf(a, "Wait until the update completes, or abort it. It keeps room for the rollback of %s.",
                             list_values(o, a)));
    if (o->type == OBSTACLE_NO_VOLUME_DISK)
        remedy(r,
               STR("Leave disk unreserved in the agents' --resources: a volume cannot use statically reserved disk."));
    if (o->type == OBSTACLE_IDLE_VOLUMES)
        remedy(r, arena_strf(a, "Free disk with 'aurora volume delete'. No task uses the volume of %s.",
                             list_values(o, a)));
    if (o->type != OBSTACLE_VETO) return;
    if (veto_is_port(&o->veto)) free_port(r, o, a);
    if (o->veto.type == VETO_CONSTRAINT_MISMATCH) remedy(r, constraint_remedy(e, o, a));
    if (o->veto.type == VETO_LIMIT_NOT_SATISFIED && limit)
        remedy(r, arena_strf(a, "Allow more than %d tasks of the job per '%.*s', or run fewer.", limit->limit->limit,
                             STR_ARG(o->veto.what)));
    if (o->veto.type == VETO_DEDICATED_CONSTRAINT_MISMATCH)
        remedy(r, STR("Add the constraint 'dedicated' if the job may use dedicated agents."));
    if (o->veto.type == VETO_MAINTENANCE) remedy(r, STR("Wait for the end of the maintenance."));
    if (o->veto.type == VETO_MAINTENANCE && e->volume_host.p)
        remedy(r, STR("Move the instance and its data to another agent with 'aurora volume move'."));
}

/* ---------------- the summary ---------------- */

enum { SUMMARY_OBSTACLES = 3 };

static void add_obstacles(const struct obstacle_list *l, struct buf *out)
{
    for (uint32_t i = 0; i < l->n && i < SUMMARY_OBSTACLES; i++) {
        buf_adds(out, i ? ", " : " ");
        add_phrase(l->v[i], out);
    }
    if (l->n) buf_addc(out, '.');
}

struct str explain_claim(struct sched *s, const struct task *t, struct arena *a)
{
    const struct hold *h = hold_of(s, task_job(t), t->instance_id);
    const struct api_host_attributes *host = h ? hold_agent(s, h).host : NULL;
    if (!host || !h->is_claim || h->prospect == PROSPECT_NONE) return STR("");
    return arena_strf(a, " It has a claim on %.*s.", STR_ARG(host->host));
}

static void add_next_attempt(struct sched *s, const struct explanation *e, struct buf *out)
{
    const struct group *g = e->task_id.p ? pending_group_of(s, e->task_id) : NULL;
    if (!g) return;
    if (!g->unbooked) buf_adds(out, " It has chosen an agent and waits for its next offer.");
    if (g->preemption) buf_adds(out, " An agent is reserved for it.");
    if (!e->fitting) return; /* the next attempt will not place it either */
    int64_t wait_ms = sched_timer_is_set(&g->timer) ? g->timer.timer.due_ms - s->mono_ms : 0;
    if (wait_ms > 1000)
        buf_addf(out, " The scheduler tries to place it within %lld s.", (long long)(wait_ms + 999) / 1000);
}

static struct str summary(struct sched *s, const struct explanation *e, const struct obstacle_list *l, struct arena *a)
{
    struct buf b = { 0 };
    const struct group *g = pending_group_of(s, e->task_id);
    bool waits_for_volume = g && (e->volume_host.p || g->data.obstacle.len);
    if (waits_for_volume) {
        group_reason(g, ", ", &b);
        buf_addc(&b, '.');
    } else if (g && g->pinned_host.n && !e->fitting)
        buf_addf(&b, "The instance belongs on %.*s, which cannot start it now:", STR_ARG(g->pinned_host));
    else if (!e->agents)
        buf_adds(&b, "There are no agents: Mesos offers nothing, and no task runs.");
    else if (e->fitting && e->task_id.p)
        buf_addf(&b, "The task is waiting to be placed; %u of %u agents have room for it.", e->fitting, e->agents);
    else if (e->fitting)
        buf_addf(&b, "%u of %u agents can start the task now.", e->fitting, e->agents);
    else
        buf_addf(&b,
                 e->agents == 1 ? "The only agent cannot start the task now:"
                                : "None of the %u agents can start the task now:",
                 e->agents);
    if (!e->fitting && !waits_for_volume) add_obstacles(l, &b);
    if (!waits_for_volume) add_next_attempt(s, e, &b);
    if (g) buf_add_str(&b, explain_claim(s, store_task(s->store, e->task_id), a));
    return buf_take(&b, a);
}

/* ---------------- all of it ---------------- */

static struct api_obstacle api_obstacle(const struct obstacle *o, struct arena *a)
{
    struct buf b = { 0 };
    if (o->type == OBSTACLE_VETO)
        veto_text(&o->veto, &b);
    else
        buf_adds(&b, texts[o->type].reason ? texts[o->type].reason : fit_hold_reason(o->type));
    struct str reason = buf_take(&b, a);
    return (struct api_obstacle){ .reason = reason, .has_agents = true, .agents = (int32_t)o->agents };
}

static void replace_volume(struct api_explain_result *r, const struct sched *s, const struct task *t, struct arena *a)
{
    /* The reason of a task with a lost volume names the remedies itself. */
    const struct api_persistent_volume *v = store_instance_volume(s->store, task_job(t), t->instance_id);
    if (!v || v->lost) return;

    for (const struct api_persistent_volume *spare = v;
         (spare = store_next_volume(s->store, VOLUMES_OF_INSTANCE, spare));) {
        if (!volume_is_kept(spare) || spare->incomplete) continue;
        remedy(r,
               arena_strf(
                   a, "The instance has a spare volume on %.*s, with older data. 'aurora volume use' switches to it.",
                   STR_ARG(spare->host)));
        return;
    }
    remedy(r, STR("If the agent or the volume is gone for good, 'aurora volume restore' or 'import' gives the "
                  "instance a new volume from a copy, and keeps this one as a spare."));
}

static void add_remedies(struct api_explain_result *r, const struct sched *s, const struct explanation *e,
                         const struct obstacle_list *l, struct arena *a)
{
    r->remedies = ARENA_ARRAY(a, struct str, MAX_REMEDIES);

    /* Older data is no advice for a task that has only just begun to wait. */
    const struct task *t = e->volume_host.p ? store_task(s->store, e->task_id) : NULL;
    if (t && task_age_ms(s, t) >= LOST_VOLUME_MS && (!e->agents || e->fitting)) replace_volume(r, s, t, a);
    if (e->fitting) return;
    wait_for_preemption(r, s, e, a);
    ask_for_less(r, e, a);
    wait_for_room(r, e, a);
    for (uint32_t i = 0; i < l->n; i++) overcome(r, s, e, l->v[i], a);
}

struct api_explain_result *explain_result(struct sched *s, const struct explanation *e, struct arena *a)
{
    struct api_explain_result *r = ARENA_NEW(a, struct api_explain_result);
    struct obstacle_list l = sorted(e, a);
    *r = (struct api_explain_result){ .has_agents = true,
                                      .agents = (int32_t)e->agents,
                                      .has_fitting = true,
                                      .fitting = (int32_t)e->fitting,
                                      .has_obstacles = true,
                                      .n_obstacles = l.n,
                                      .has_nearest = true,
                                      .n_nearest = e->n_nearest,
                                      .has_remedies = true };
    const struct group *waiting = pending_group_of(s, e->task_id);
    r->summary =
        waiting && waiting->secrets.error.p ? arena_strf(a, "%s.", waiting->secrets.error.p) : summary(s, e, &l, a);
    r->obstacles = ARENA_ARRAY(a, struct api_obstacle, l.n);
    for (uint32_t i = 0; i < l.n; i++) r->obstacles[i] = api_obstacle(l.v[i], a);
    r->nearest = ARENA_ARRAY(a, struct api_near_miss, e->n_nearest);
    for (uint32_t i = 0; i < e->n_nearest; i++)
        r->nearest[i] = (struct api_near_miss){ arena_str(a, e->nearest[i].host), arena_str(a, e->nearest[i].missing) };
    add_remedies(r, s, e, &l, a);
    return r;
}
