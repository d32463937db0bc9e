/* Ends the default shutdown delay of a task early, once no request can be left for it.
 *
 * A *departure* is a stopping task that only edges seem to send requests to. Each edge reports when it has no request
 * open there, and the last report sends the kill. Whatever goes wrong, such as an old or silent edge or a failover,
 * leaves the task its whole delay: the usual timer (core/tasks/task_timers.c) runs in any case. */
#include "core/platform/network/edges/edges_impl.h"

#include "core/store/config_ports.h"
#include "core/tasks/availability.h"
#include "core/tasks/kills.h"

#include <assert.h>

enum {
    MAX_DEPARTURES = 1000, /* further tasks get their whole delay */
    NAME_CACHE_MS = 3000,  /* the TTL of a job's name in DNS, and a second to spare */
    MAX_SEARCHED_JOBS = 1000,
    MAX_SEARCHED_BYTES = 256 * 1024,
};

struct departure {
    struct map_link by_id; /* first member */
    struct sched_timer kill;
    int64_t began_ms; /* on the monotonic clock */
    uint32_t n_idle;
    uint32_t idle_edges[LIMIT_EDGES]; /* their serials */
};

static struct departure *find_departure(const struct sched *s, struct str task_id)
{
    return (struct departure *)map_find(&s->edges->departures, task_id);
}

static void end_departure(struct sched *s, struct departure *d)
{
    sched_timer_cancel(s, &d->kill);
    map_delete(&s->edges->departures, d);
}

/* ---------------- who else may send requests ---------------- */

/* A port without a route, or with a fixed number on the agent, exists for clients other than the edges. */
static bool has_only_routed_ports(const struct task *t, struct route_list routes)
{
    for (uint32_t i = 0; i < t->n_ports; i++) {
        const struct api_port_details *details = config_port_details(t->config, t->ports[i].name);
        if (!routes_lead_to_port(routes, t->ports[i].name) || (details && details->host)) return false;
    }
    return true;
}

static bool has_word(struct str text, struct str word)
{
    for (uint32_t at = 0; at + word.n <= text.n; at++) {
        if (text.p[at] != word.p[0] || memcmp(text.p + at, word.p, word.n) != 0) continue;
        bool begins = at == 0 || !char_is_alnum_or(text.p[at - 1], "-_");
        if (begins && (at + word.n == text.n || !char_is_alnum_or(text.p[at + word.n], "-_"))) return true;
    }
    return false;
}

struct caller_search {
    struct arena *arena;
    const struct job *callee;
    struct str long_name; /* NAME.ENV, with which its name begins in other environments */
    uint32_t n_jobs;
    size_t n_bytes;
    bool may_have_caller;
};

/* Returns whether the search goes on. */
static bool search_job(const struct job *j, void *arg)
{
    struct caller_search *search = arg;
    const struct task *t = j != search->callee && j->n_tasks > j->n_terminal ? store_job_previous(j, NULL) : NULL;
    const struct api_executor_config *executor = t ? t->config->api->executor_config : NULL;

    /* Assume a caller if the role is too large to search in one step. */
    search->n_bytes += executor_data_bytes(executor);
    if (++search->n_jobs > MAX_SEARCHED_JOBS || search->n_bytes > MAX_SEARCHED_BYTES) {
        search->may_have_caller = true;
        return false;
    }

    struct str text = executor_data(executor, search->arena);
    bool is_neighbor = str_eq(j->key.environment, search->callee->key.environment);
    search->may_have_caller = has_word(text, is_neighbor ? search->callee->key.name : search->long_name);
    return !search->may_have_caller;
}

/* Whether another job of the role has the job's name in its command, variables or files. */
static bool may_be_called_by_name(struct sched *s, const struct job *j)
{
    struct caller_search search = {
        .callee = j,
        .arena = &s->step.scratch,
        .long_name = arena_strf(&s->step.scratch, "%.*s.%.*s", STR_ARG(j->key.name), STR_ARG(j->key.environment)),
    };
    store_each_job(s->store, j->key.role, search_job, &search);
    s->step.bytes += search.n_bytes; /* bounds what one step searches */
    return search.may_have_caller;
}

/* ---------------- the course of a departure ---------------- */

void departures_note_change(struct sched *s, const struct task_changed *change)
{
    const struct task *t = change->task;
    if (change->deleted || !status_in(t->status, TASKS_STOPPING)) {
        struct departure *d = find_departure(s, t->id);
        if (d) end_departure(s, d);
        return;
    }

    if (change->from != API_SCHEDULE_STATUS_RUNNING || !s->edges->contacts.first || find_departure(s, t->id)) return;
    if (map_count(&s->edges->departures) == MAX_DEPARTURES || !task_has_default_delay(t->config->api)) return;

    struct departure *d = map_add_new(&s->edges->departures, t->id, sizeof(*d));
    d->began_ms = s->mono_ms;
}

bool departure_awaits_edges(const struct sched *s, const struct task *t)
{
    return status_in(t->status, TASKS_STOPPING) && find_departure(s, t->id);
}

/* An edge that has left counts neither as a contact nor as idle, so nothing ends early around its end. */
static bool all_edges_are_idle(const struct sched *s, const struct departure *d)
{
    return d->began_ms >= s->edges->complete_ms && d->n_idle == map_count(&s->edges->contacts);
}

static void on_kill_due(struct sched *s, struct sched_timer *timer)
{
    struct departure *d = container_of(timer, struct departure, kill);
    if (!all_edges_are_idle(s, d)) return;

    const struct task *t = store_task(s->store, d->by_id.key);
    end_departure(s, d);
    if (!t || !kill_delay_left_ms(s, t) || !task_has_default_delay(t->config->api)) return;

    if (!has_only_routed_ports(t, task_routes(t->config->api, &s->step.scratch))) return;
    if (!may_be_called_by_name(s, store_job_of(t))) kill_send_early(s, t);
}

/* Callers that no config shows get the time to find another instance, if there is one. */
static int64_t least_delay_left_ms(const struct sched *s, const struct departure *d)
{
    const struct task *t = store_task(s->store, d->by_id.key);
    int64_t left_ms = d->began_ms + NAME_CACHE_MS - s->mono_ms;
    return t && job_running_healthy(store_job_of(t)) && left_ms > 0 ? left_ms : 0;
}

static bool has_reported(const struct departure *d, uint32_t edge_serial)
{
    for (uint32_t i = 0; i < d->n_idle; i++)
        if (d->idle_edges[i] == edge_serial) return true;
    return false;
}

void departures_note_idle(struct sched *s, uint32_t edge_serial, const struct api_edge_request *request)
{
    assert(edge_serial);
    for (uint32_t i = 0; i < request->n_idle_tasks && i < MAX_DEPARTURES; i++) {
        struct departure *d = find_departure(s, request->idle_tasks[i]);
        if (!d || d->n_idle == LIMIT_EDGES || has_reported(d, edge_serial)) continue;

        d->idle_edges[d->n_idle++] = edge_serial;
        if (all_edges_are_idle(s, d))
            sched_timer_set(s, &d->kill, TIMER_NEEDS_FRAMEWORK, least_delay_left_ms(s, d), on_kill_due);
    }
}
