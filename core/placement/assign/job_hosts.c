/* Where the tasks of a job run, for limit constraints and for jobs that are spread: how many there are per agent, and
 * per value of each attribute of their hosts.
 *
 * Counted when the first group of the job needs it, which looks at all tasks of the job; from then on each task is
 * counted as it comes and goes. A limit that was reached is no longer reached when a task has gone: the groups of the
 * job then look again at hosts with these values, and only at these. */
#include "core/base/limits.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/placement_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

static struct job_hosts *find(const struct sched *s, struct str job)
{
    return (struct job_hosts *)map_find(&s->placement->job_hosts, job);
}

static uint32_t tasks_on_agents(const struct job *job)
{
    if (!job) return 0;
    return job->n_tasks - job->n_terminal - job->n_in[API_SCHEDULE_STATUS_PENDING] -
           job->n_in[API_SCHEDULE_STATUS_THROTTLED];
}

/* A small job is counted per agent immediately, a large one agent by agent as placement comes to them. */
static struct job_hosts *job_hosts_new(struct sched *s, const struct group *g)
{
    struct job_hosts *j = map_add_new(&s->placement->job_hosts, g->name, sizeof(*j));
    j->is_stale = true;

    const struct job *job = store_job(s->store, g->config->api->job);
    j->has_all_agents = !tasks_on_agents(job);
    if (j->has_all_agents || job->n_tasks - job->n_terminal > LIMIT_STEP_COUNTED_TASKS) return j;
    struct task_list l = store_job_current_tasks(s->store, &job->key, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->slave_id.p) ++*agent_counts_get(&j->per_agent, agent_key(l.v[i]->slave_id));
    j->has_all_agents = true;
    return j;
}

static struct job_hosts *job_hosts_of(struct sched *s, struct group *g)
{
    if (g->job_hosts) return g->job_hosts;
    g->job_hosts = find(s, g->name);
    if (!g->job_hosts) g->job_hosts = job_hosts_new(s, g);
    DL_APPEND2(g->job_hosts->groups, g, prev_of_job, next_of_job);
    return g->job_hosts;
}

static void set_stale(struct sched *s, struct job_hosts *j, bool stale)
{
    s->placement->jobs_by_attribute += j->is_stale - stale;
    j->is_stale = stale;
}

static void drop_if_unused(struct sched *s, struct job_hosts *j)
{
    if (j->groups || j->is_large || (j->n_tasks && !j->is_stale)) return;
    set_stale(s, j, true);
    aggregate_release(&j->tasks);
    agent_counts_release(&j->per_agent);
    map_delete(&s->placement->job_hosts, j);
}

static void add(struct job_hosts *j, const struct api_host_attributes *host, int n)
{
    j->n_tasks += (uint32_t)n;
    if (host) aggregate_add(&j->tasks, host, n);
}

static void count_all(struct sched *s, struct job_hosts *j, const struct api_job_key *job)
{
    aggregate_release(&j->tasks);
    j->n_tasks = 0;
    set_stale(s, j, false);
    struct task_list l = store_job_current_tasks(s->store, job, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++)
        if (status_in(l.v[i]->status, TASKS_SLAVE_ASSIGNED)) add(j, store_host(s->store, l.v[i]->slave_host), 1);
    for (const struct group *g = j->groups; g; g = g->next_of_job) {
        for (const struct pending_task *p = g->head; p != g->unbooked; p = p->next) {
            add(j, offer_host(s, p->booking->offer), 1);
            p->booking->host_version = store_host_version(s->store);
        }
    }
}

const struct aggregate *group_aggregate(struct sched *s, struct group *g)
{
    static const struct aggregate none;
    if (!g->counts_hosts) return &none;
    if (job_hosts_of(s, g)->is_stale) count_all(s, g->job_hosts, g->config->api->job);
    return &g->job_hosts->tasks;
}

uint32_t group_tasks_on(struct sched *s, struct group *g, const struct held_offer *o, uint32_t *visits)
{
    struct job_hosts *j = job_hosts_of(s, g);
    const uint32_t *known = agent_counts_find(&j->per_agent, o->key);
    if (known || j->has_all_agents) return known ? *known : 0;

    uint32_t n = 0;
    struct task_list l = store_host_current_tasks(s->store, o->offer.hostname, UINT32_MAX, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++)
        n += job_key_eq(task_job(l.v[i]), g->config->api->job) && str_eq(l.v[i]->slave_id, o->offer.agent_id);
    *visits += l.n;
    *agent_counts_get(&j->per_agent, o->key) = n;
    return n;
}

void job_hosts_forget_group(struct sched *s, struct group *g)
{
    if (!g->job_hosts) return;
    DL_DELETE2(g->job_hosts->groups, g, prev_of_job, next_of_job);
    g->job_hosts->is_large = tasks_on_agents(store_job(s->store, g->config->api->job)) > LIMIT_STEP_COUNTED_TASKS;
    drop_if_unused(s, g->job_hosts);
    g->job_hosts = NULL;
}

void job_hosts_release(struct sched *s)
{
    for (struct map_link *l = s->placement->job_hosts.first, *next; l; l = next) {
        struct job_hosts *j = container_of(l, struct job_hosts, by_name);
        next = l->next;
        set_stale(s, j, true); /* it does not matter any more what runs */
        j->is_large = false;
        drop_if_unused(s, j);
    }
    assert(!s->placement->job_hosts.first);
}

/* ---------------- changes ---------------- */

void job_hosts_on_placed(struct sched *s, struct group *g, struct held_offer *o)
{
    uint32_t visits = 0, before = group_tasks_on(s, g, o, &visits);
    *agent_counts_get(&g->job_hosts->per_agent, o->key) = before + 1;
    if (!g->job_hosts->is_stale) add(g->job_hosts, offer_host(s, o), 1);
}

static void subtract(struct job_hosts *j, uint64_t agent, const struct api_host_attributes *host)
{
    uint32_t *count = agent_counts_find(&j->per_agent, agent);
    if (count && *count) --*count;
    if (!j->is_stale) add(j, host, -1);
}

static void revive_host(struct sched *s, const struct job_hosts *j, const struct api_host_attributes *host)
{
    for (struct group *g = j->groups; host && g; g = g->next_of_job) {
        if (!g->counts_hosts) continue;
        attribute_set_add_host(&g->revived, host);
        group_look_again(s, g);
    }
}

void job_hosts_recount(struct sched *s, struct job_hosts *j)
{
    set_stale(s, j, true);
    for (struct group *g = j->groups; g; g = g->next_of_job) {
        memset(&g->revived, 0xff, sizeof(g->revived));
        group_look_again(s, g);
    }
}

void job_hosts_on_unbooked(struct sched *s, const struct hold *b, bool cancelled)
{
    struct job_hosts *j = b->task->group->job_hosts;
    const struct api_host_attributes *host = offer_host(s, b->offer);
    if (!j->is_stale && b->host_version != store_host_version(s->store)) job_hosts_recount(s, j);
    subtract(j, b->offer->key, host);
    if (cancelled) revive_host(s, j, host);
}

void job_hosts_on_gone(struct sched *s, const struct task *t)
{
    if (!s->placement->job_hosts.first) return;
    struct job_hosts *j = find(s, job_key_text(task_job(t), &s->step.scratch));
    if (!j) return;
    const struct api_host_attributes *host = store_host(s->store, t->slave_host);
    subtract(j, agent_key(t->slave_id), host);
    revive_host(s, j, host);
    j->is_large = tasks_on_agents(store_job(s->store, task_job(t))) > LIMIT_STEP_COUNTED_TASKS;
    drop_if_unused(s, j);
}

/* The tasks on the host were counted by its old attributes. */
void job_hosts_on_host_changed(struct sched *s, struct str hostname)
{
    if (!s->placement->jobs_by_attribute) return;
    struct task_list l = store_host_current_tasks(s->store, hostname, UINT32_MAX, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) {
        struct job_hosts *j = find(s, job_key_text(task_job(l.v[i]), &s->step.scratch));
        if (!j || j->is_stale) continue;
        job_hosts_recount(s, j);
        drop_if_unused(s, j);
    }
}
