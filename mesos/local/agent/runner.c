#include "mesos/local/agent/run/run_impl.h"

#include "core/base/err.h"
#include "mesos/local/agent/disk/task_store.h"
#include "mesos/local/agent/disk/upkeep.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/agent/output/paths.h"
#include "net/addr.h"
#include "net/handles.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define DNS_DOMAIN "aurora"
#define STOP_POLL_MS 50

int runner_new(const struct runner_config *c, struct runner **ret)
{
    if (!path_make_directory(c->work_dir)) return ERR_IO;

    struct runner *r = xcalloc(1, sizeof(*r));
    r->config = *c;
    r->work_dir = xstrdup(c->work_dir);
    r->config.work_dir = r->work_dir;
    r->rng.state = c->seed ^ 0x72756e6e6572;
    r->client = http_client_new(c->loop);
    engine_init(&r->engine, c->loop, c->guard, r->client, c->engine, r->work_dir);
    r->engine.is_server = c->is_server;

    struct sockaddr_storage dns_server = { 0 };
    if (c->dns_port && addr_parse(c->ip, c->dns_port, &dns_server) == 0)
        r->names = names_new(&r->engine, &dns_server, DNS_DOMAIN, c->job_addresses);
    *ret = r;
    return 0;
}

const struct runner_config *runner_config(const struct runner *r)
{
    return &r->config;
}

struct engine *runner_engine(struct runner *r)
{
    return &r->engine;
}

const struct inventory *runner_inventory(struct runner *r)
{
    return r->upkeep ? upkeep_inventory(r->upkeep) : NULL;
}

struct run *runner_runs(struct runner *r)
{
    return r->runs;
}

struct run *runner_find(struct runner *r, const char *container_id)
{
    struct run *run = r->runs;
    while (run && !(run_is_running(run) && run->task && strcmp(run_container_id(run), container_id) == 0))
        run = run->next;
    return run;
}

void runner_release(struct runner *r, const struct task *t)
{
    if (r->config.is_server) task_store_remove(r->work_dir, task_id(t));
}

/* ---------------- the end ---------------- */

/* The order in which mesos-local stops its tasks before it exits. */

/* No task starts meanwhile, so the sites stay up while a worker completes its work. The databases outlast both. */
enum wave { WAVE_WORKERS, WAVE_SERVERS, WAVE_DATA };

static bool are_of_one_task(const struct run *a, const struct run *b)
{
    return a == b || (a->member.group && a->member.group == b->member.group);
}

static bool has_ports(const Mesos__TaskInfo *info)
{
    for (size_t i = 0; i < info->n_resources; i++)
        if (strcmp(info->resources[i]->name, "ports") == 0) return true;
    return false;
}

static enum wave wave_of_process(const Mesos__TaskInfo *info)
{
    if (volumes_any(info)) return WAVE_DATA;
    return has_ports(info) ? WAVE_SERVERS : WAVE_WORKERS;
}

/* A sidecar stops with its main process. */
static enum wave wave_of(const struct run *run)
{
    enum wave wave = wave_of_process(run->info);
    for (const struct run *other = run->member.group ? runner_runs(run->r) : NULL; other; other = other->next)
        if (are_of_one_task(run, other) && wave_of_process(other->info) > wave) wave = wave_of_process(other->info);
    return wave;
}

static bool runs_detached(const struct run *run)
{
    const struct container *c = run->container;
    return c && container_is_detached(c) && container_progress(c)->has_run;
}

/* The processes of a task can only outlast mesos-local together. */
static bool can_be_adopted(const struct run *run)
{
    for (const struct run *other = runner_runs(run->r); other; other = other->next)
        if (are_of_one_task(run, other) && !runs_detached(other)) return false;
    return engine_keeps_containers(runner_engine(run->r));
}

/* Returns whether there are any. */
static bool stop_those(struct runner *r, enum stop_scope scope, enum wave wave)
{
    bool found = false;
    for (struct run *run = runner_runs(r); run; run = run->next) {
        if (wave_of(run) != wave || (scope == STOP_FOR_RESTART && can_be_adopted(run))) continue;
        found = true;

        /* The end of a sidecar would cut the main process's time short. Sidecars follow it by the group's rule. */
        if (run->task && !run_is_killed(run) && group_is_first(&run->member)) runner_kill(run, run_grace_ms(run));
    }
    return found;
}

/* Kills the tasks whose turn has come, each with its grace period. Returns whether none is left. */
static bool stop_order_advance(struct runner *r, enum stop_scope scope)
{
    return !stop_those(r, scope, WAVE_WORKERS) && !stop_those(r, scope, WAVE_SERVERS) &&
           !stop_those(r, scope, WAVE_DATA);
}

static void stop_remaining(uv_timer_t *stopper)
{
    struct runner *r = stopper->data;
    if (!stop_order_advance(r, r->stop_scope)) return;
    uv_timer_stop(stopper);
    r->cb(r->arg);
}

void runner_stop_tasks(struct runner *r, enum stop_scope scope, void (*cb)(void *arg), void *arg)
{
    assert(!r->closing);
    r->stop_scope = scope;
    r->cb = cb;
    r->arg = arg;
    if (r->stopper) return;
    r->stopper = loop_timer_new(r->config.loop, r);
    uv_timer_start(r->stopper, stop_remaining, 0, STOP_POLL_MS);
}

bool runner_is_stopping(const struct runner *r)
{
    return r->stopper != NULL;
}

static void free_runner(void *runner)
{
    struct runner *r = runner;
    void (*cb)(void *) = r->cb;
    void *arg = r->arg;
    free(r->census.processes);
    free(r->work_dir);
    free(r);
    if (cb) cb(arg);
}

void runner_maybe_closed(struct runner *r)
{
    if (!r->closing || r->runs || r->names || r->upkeep) return;
    engine_release(&r->engine);
    http_client_close(r->client, free_runner, r);
}

static void on_names_closed(void *arg)
{
    struct runner *r = arg;
    r->names = NULL;
    runner_maybe_closed(r);
}

static void on_upkeep_closed(void *arg)
{
    struct runner *r = arg;
    r->upkeep = NULL;
    runner_maybe_closed(r);
}

void runner_close(struct runner *r, void (*cb)(void *arg), void *arg)
{
    struct run *run, *next;
    r->closing = true;
    r->cb = cb;
    r->arg = arg;
    DL_FOREACH_SAFE(r->runs, run, next)
    {
        runner_forget(run);
    }
    if (r->stopper) loop_handle_free(r->stopper);
    if (r->names) names_close(r->names, on_names_closed, r);
    if (r->upkeep) upkeep_close(r->upkeep, on_upkeep_closed, r);
    runner_maybe_closed(r);
}
