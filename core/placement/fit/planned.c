#include "core/placement/fit/planned.h"

#include "core/placement/placement_impl.h"

#include <assert.h>
#include <utlist.h>

struct planned_job {
    struct map_link by_text; /* first member */
    struct planned_place *places;
};

struct planned_place {
    struct hold *hold;
    struct planned_job *job;
    struct planned_places *owner;
    struct planned_place *prev, *next, *prev_of_job, *next_of_job;
};

bool planned_any(const struct sched *s)
{
    return s->placement->planned.first != NULL;
}

static void free_place(struct sched *s, struct planned_place *p)
{
    hold_free(s, p->hold);
    DL_DELETE(p->owner->first, p);
    if (!p->owner->first) sched_timer_cancel(s, &p->owner->expiry);

    assert(p->job->places == p || p->prev_of_job->next_of_job == p);
    assert(p->job->places != p || p->next_of_job || p->prev_of_job == p);
    DL_DELETE2(p->job->places, p, prev_of_job, next_of_job);
    if (!p->job->places) map_delete(&s->placement->planned, p->job);
    free(p);
}

void planned_release(struct sched *s, struct planned_places *all)
{
    for (struct planned_place *p = all->first, *next; p; p = next) {
        next = p->next;
        free_place(s, p);
    }
}

void planned_release_all(struct sched *s)
{
    while (planned_any(s)) planned_release(s, ((struct planned_job *)s->placement->planned.first)->places->owner);
}

static void on_expiry(struct sched *s, struct sched_timer *t)
{
    planned_release(s, container_of(t, struct planned_places, expiry));
}

static void restart_expiry(struct sched *s, struct planned_places *all)
{
    assert(all->idle_ms > 0);
    sched_timer_set(s, &all->expiry, TIMER_NEEDS_NOTHING, all->idle_ms, on_expiry);
}

void planned_add(struct sched *s, struct planned_places *all, const struct task *leaving,
                 const struct api_host_attributes *host)
{
    struct str text = store_job_of(leaving)->text;
    struct planned_job *job = (struct planned_job *)map_find(&s->placement->planned, text);
    if (!job) job = map_add_new(&s->placement->planned, text, sizeof(*job));

    struct hold *h = hold_new(s, leaving->config, leaving->instance_id, HOLD_PLANNED);
    h->predecessor = task_ref(leaving);
    request_init(&h->request, leaving->config->api, &s->config);
    hold_move(s, h, host->host, host->slave_id);

    struct planned_place *p = xmalloc(sizeof(*p));
    *p = (struct planned_place){ .hold = h, .job = job, .owner = all };
    DL_APPEND(all->first, p);
    DL_APPEND2(job->places, p, prev_of_job, next_of_job);
    restart_expiry(s, all);
}

void planned_use(struct sched *s, struct str job, const struct api_host_attributes *host, const struct hold *own)
{
    const struct planned_job *j = (const struct planned_job *)map_find(&s->placement->planned, job);
    if (!j) return;
    assert(j->places);

    /* Use up no place if the task's promise is older than the plan, which has no place for it. */
    if (own && hold_is_promise(own) && own->seq < j->places->hold->seq) return;

    /* The task uses up a place on its host, or else the job's first one. */
    struct planned_place *used = j->places;
    for (; used && !str_eq(used->hold->agent_id, host->slave_id); used = used->next_of_job) s->step.sla_looks++;
    if (!used) used = j->places;
    restart_expiry(s, used->owner);
    free_place(s, used);
}
