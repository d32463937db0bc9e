/* Nothing stops before the images of its successor are on that one's agent. */
#include "core/replace/replace_impl.h"

#include "core/base/ipv4.h"
#include "core/replace/pulls.h"
#include "core/launch/plan.h"
#include "core/operation/operation.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/filter.h"
#include "core/placement/fit/holds.h"
#include "core/placement/placement.h"
#include "core/record/images.h"

enum {
    EXAMINED_TASKS = 16,
    EXAMINED_HOSTS = 200,
    MOST_CANDIDATES = 16,
    RETRY_MS = 30 * 1000, /* after a pull has failed */
};

static bool may_have_images(const struct config *config)
{
    const struct launch_plan *plan = config_plan(config);
    bool has_image = plan->in_docker;
    for (uint32_t i = 0; i < plan->n_processes; i++) has_image |= plan->processes[i].has_image;
    return has_image || plan->has_image;
}

static bool runs_image(struct sched *s, const struct task *t, const struct pull_request *request, uint32_t process)
{
    if (t->status != API_SCHEDULE_STATUS_RUNNING) return false;
    if (!str_eq(t->slave_id, request->agent_id) && !host_is_loopback(t->slave_host)) return false;
    if (request->image.reference.p) return str_eq(task_image_id(t), request->image.id);

    const struct launch_plan *plan = config_plan(t->config);
    if (process >= plan->n_processes || plan->in_docker != image_is_for_docker(request->job)) return false;
    return str_eq(image_of_process(t->config->api, process, &s->step.scratch), request->name);
}

/* Whether the image is known to be on the agent. `own` is the task that will stop, or NULL. */
static bool is_present(struct sched *s, const struct pull_request *request, uint32_t process, const struct task *own)
{
    if (request->mode == PULL_ALWAYS) return false;
    if ((own && runs_image(s, own, request, process)) || pull_has_delivered(s, request)) return true;

    const struct job *j = store_job(s->store, request->job->job);
    const struct task *t = NULL;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++)
        if (runs_image(s, t, request, process)) return true;
    return false;
}

/* As gate_check_images(), but *ret_why is only the failure. */
static enum gate_verdict pull_images(struct sched *s, const struct task *own, const struct config *config,
                                     struct str agent_id, int64_t since_ms, struct str *ret_why)
{
    struct arena *a = &s->step.scratch;
    const struct launch_plan *plan = config_plan(config);
    if (!may_have_images(config)) return GATE_ALLOWS;

    struct pull_request request = { .job = config->api, .agent_id = agent_id, .since_ms = since_ms };
    request.image = image_of_launch(s, config, job_is_on_one_server(s, config->api->job), a);
    if (plan->always_pulls || (own && operations_pull_for(s, own))) request.mode = PULL_ALWAYS;
    if (request.image.reference.p) request.mode = PULL_IF_MISSING;

    for (uint32_t i = 0; i < plan->n_processes; i++) {
        request.name = image_of_process(config->api, i, a);
        if (!request.name.p || is_present(s, &request, i, own)) continue;

        /* An agent that cannot run the probe gets the benefit of the doubt. A full one has room only after the stop. */
        struct pull_result result = pull_ask(s, &request);
        if (result.state == PULL_UNDER_WAY) return GATE_WAITS_FOR_IMAGE;
        if (result.state != PULL_FAILED) continue;
        *ret_why = result.failure;
        return GATE_WAITS_FOR_LAUNCH;
    }
    return GATE_ALLOWS;
}

enum gate_verdict gate_check_images(struct sched *s, const struct task *own, const struct config *config,
                                    struct str agent_id, int64_t since_ms, struct str *ret_why)
{
    struct str failure = { 0 };
    enum gate_verdict v = pull_images(s, own, config, agent_id, since_ms, &failure);
    if (v != GATE_WAITS_FOR_LAUNCH) return v;

    *ret_why = arena_strf(&s->step.scratch, "Its image could not be pulled: %.*s", STR_ARG(failure));
    ret_why->n -= ret_why->p[ret_why->n - 1] == '.'; /* callers end the sentence */
    return v;
}

/* Whether placement must stay free to choose another agent than that of the hold. A hold is only the first place that
 * fits: it neither spreads the job nor follows its preferences. */
static bool chooses_after_stop(const struct sched *s, const struct replacement_request *w)
{
    static const struct api_task_config no_preferences;
    struct fit_agent home;
    if (w->target.p || fit_home(s, w->successor, w->task->instance_id, &home)) return false;
    if (!placement_same_preferences(w->successor->api, &no_preferences)) return true;
    if (!placement_same_preferences(w->successor->api, w->task->config->api)) return true;

    const struct job *j = store_job(s->store, task_job(w->task));
    return party_of(w) == PARTY_DRAIN && j && j->n_tasks - j->n_terminal > 1;
}

/* Pulls on each agent that placement may choose, unless there are too many. Returns whether that is over. A failure
 * delays nothing, since the agent of the hold has the images. */
static bool pull_on_candidates(struct sched *s, const struct replacement *r)
{
    struct str agents[MOST_CANDIDATES], why;
    uint32_t n = 0, n_hosts = 0;
    const struct api_host_attributes *host = store_next_host(s->store, (struct str){ 0 });
    for (; host; host = store_next_host(s->store, host->host)) {
        if (++n_hosts > EXAMINED_HOSTS) return true;
        if (!host->slave_id.n || !host_is_in_service(host) || !filter_host(host, r->request.successor->api)) continue;
        if (n == MOST_CANDIDATES) return true;
        agents[n++] = host->slave_id;
    }

    bool is_over = true;
    for (uint32_t i = 0; i < n; i++)
        if (pull_images(s, r->request.task, r->request.successor, agents[i], r->pulls_ms, &why) == GATE_WAITS_FOR_IMAGE)
            is_over = false;
    return is_over;
}

enum gate_verdict image_check(struct sched *s, struct replacement *r, struct str *ret_why)
{
    /* A successor without a hold takes the place of its predecessor. */
    const struct task *t = r->request.task;
    struct str agent_id = r->room.status == ROOM_READY ? r->room.hold->agent_id : t->slave_id;
    if (!agent_id.p || !may_have_images(r->request.successor)) return GATE_ALLOWS;

    /* After a failure, pulls_ms is the time of the next attempt. */
    if (s->mono_ms < r->pulls_ms) {
        *ret_why = arena_str(&s->step.scratch, str_c(buf_cstr(&r->pull_failure)));
        r->pull_has_failed = true;
        return GATE_WAITS_FOR_LAUNCH;
    }
    if (!r->pulls_ms) r->pulls_ms = s->mono_ms;

    enum gate_verdict v = gate_check_images(s, t, r->request.successor, agent_id, r->pulls_ms, ret_why);
    bool has_choice = !host_is_loopback(t->slave_host) && chooses_after_stop(s, &r->request);
    if (v != GATE_WAITS_FOR_LAUNCH && has_choice && !pull_on_candidates(s, r)) return GATE_WAITS_FOR_IMAGE;
    if (v == GATE_WAITS_FOR_IMAGE) return v;

    r->pull_has_failed = v == GATE_WAITS_FOR_LAUNCH;
    if (r->pull_has_failed) {
        buf_set(&r->pull_failure, *ret_why);
        r->pulls_ms = s->mono_ms + RETRY_MS;
    }
    return v;
}

void image_bind_successor(struct sched *s, const struct replacement_request *w)
{
    const struct task *t = w->task;
    if (!may_have_images(w->successor) || host_is_loopback(t->slave_host) || chooses_after_stop(s, w)) return;

    struct hold *h = hold_of(s, task_job(t), t->instance_id);
    if (h) h->is_target = true;
}
