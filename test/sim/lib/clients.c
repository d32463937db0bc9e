#include "test/sim/lib/clients.h"

#include "core/base/buf.h"

#include <assert.h>
#include <stdio.h>

#define ANSWER_TIMEOUT_US 3000000

struct client_message {
    struct sim_event e;
    struct client *k;
    uint64_t attempt;
    unsigned host;
    bool definite; /* the answer settles the question */
    bool refused;  /* it changes nothing because of a job update */
    uint64_t explained;
};

/* ---- network ---- */

static struct client_message *message(struct client *k, unsigned host, void (*run)(struct sim_event *e))
{
    struct clients *all = k->all;
    struct world *w = &all->s->c.w;
    if (world_chance(w, all->lose)) return NULL;
    struct client_message *m = world_after(w, world_between(w, 50, all->delay_max_us), sizeof(*m), run);
    m->k = k;
    m->host = host;
    m->attempt = k->attempt;
    return m;
}

static void forget_answer(struct client *k)
{
    k->give_up_us = 0;
    k->host = (unsigned)rng_below(&k->all->s->c.w.rng, k->all->s->c.n);
}

static void done(struct client *k)
{
    struct test_job *j = &k->all->jobs[k->job];
    if (k->ask == ASK_CREATE) j->state = JOB_LIVE;
    if (k->ask == ASK_KILL) j->state = JOB_KILLED;
    k->all->answers[k->ask]++;
    k->busy = false;
}

static void on_answer(struct sim_event *e)
{
    const struct client_message *m = (struct client_message *)e;
    struct client *k = m->k;
    if (!k->busy || m->attempt != k->attempt) return;
    if (!m->definite) {
        forget_answer(k);
        return;
    }
    if (m->explained > k->all->known) k->all->known = m->explained;
    if (m->refused && k->ask == ASK_CREATE) k->all->jobs[k->job].state = JOB_KILLED;
    if (m->refused)
        k->busy = false;
    else
        done(k);
}

static void answer(struct client *k, unsigned host, bool definite, uint64_t explained, bool refused)
{
    struct client_message *m = message(k, host, on_answer);
    if (!m) return;
    m->definite = definite;
    m->explained = explained;
    m->refused = refused;
}

/* ---- questions ---- */

static void key_json(const struct client *k, struct buf *b)
{
    buf_addf(b, "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%u\"}", k->job);
}

static void task_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"job\":");
    key_json(k, b);
    buf_adds(b, ",\"owner\":{\"user\":\"user\"},\"isService\":true,"
                "\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"true\"},"
                "\"resources\":[{\"numCpus\":1.0},{\"ramMb\":128},{\"diskMb\":64}]");
    version_json(k->all->jobs[k->job].version, b);
    buf_adds(b, k->all->jobs[k->job].promises.json);
    buf_addc(b, '}');
}

static void create_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"description\":{\"key\":");
    key_json(k, b);
    buf_addf(b, ",\"owner\":{\"user\":\"user\"},\"instanceCount\":%u,\"taskConfig\":", k->all->jobs[k->job].instances);
    task_json(k, b);
    buf_adds(b, "}}");
}

static void update_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"request\":{\"taskConfig\":");
    task_json(k, b);
    buf_addf(b, ",\"instanceCount\":%u,\"settings\":%s}}", k->count, k->settings);
}

static void steer_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"key\":{\"job\":");
    key_json(k, b);
    buf_addf(b, ",\"id\":\"%s\"}}", k->all->jobs[k->job].update);
}

static void read_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"query\":{\"jobKeys\":[");
    key_json(k, b);
    buf_adds(b, "]}}");
}

static void restart_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"job\":");
    key_json(k, b);
    buf_addf(b, ",\"shardIds\":[%u]}", k->instance);
}

static void kill_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"job\":");
    key_json(k, b);
    buf_addc(b, '}');
}

static void hosts_json(const struct client *k, struct buf *b)
{
    maintenance_json(k->maintenance, k->agent, b);
}

static void add_json(const struct client *k, struct buf *b)
{
    buf_adds(b, "{\"key\":{\"jobKey\":");
    key_json(k, b);
    buf_adds(b, ",\"instanceId\":0},\"count\":1}");
}

static void cpus_json(const struct client *k, struct buf *b)
{
    quota_json(k->count, b);
}

static const char *method_by_id(const struct client *k)
{
    static const char *const methods[ASKS] = {
        [ASK_CREATE] = "createJob", [ASK_READ] = "getTasksStatus",   [ASK_RESTART] = "restartShards",
        [ASK_KILL] = "killTasks",   [ASK_UPDATE] = "startJobUpdate", [ASK_ADD] = "addInstances",
        [ASK_QUOTA] = "setQuota"
    };
    if (k->ask == ASK_STEER) return steering_methods[k->steering];
    if (k->ask == ASK_MAINTAIN) return maintenance_methods[k->maintenance];
    return methods[k->ask];
}

static bool ask(struct client *k, struct host *h)
{
    static void (*const args[ASKS])(const struct client *k, struct buf *b) = {
        [ASK_CREATE] = create_json,  [ASK_READ] = read_json,     [ASK_RESTART] = restart_json,
        [ASK_KILL] = kill_json,      [ASK_UPDATE] = update_json, [ASK_STEER] = steer_json,
        [ASK_MAINTAIN] = hosts_json, [ASK_ADD] = add_json,       [ASK_QUOTA] = cpus_json,
    };
    struct buf b = { 0 };
    args[k->ask](k, &b);
    bool taken = process_call(h, (uint64_t)k->id << 32 | k->attempt, method_by_id(k), buf_cstr(&b));
    buf_release(&b);
    return taken;
}

static void on_question(struct sim_event *e)
{
    const struct client_message *m = (struct client_message *)e;
    struct client *k = m->k;
    struct host *h = &k->all->s->hosts[m->host];
    if (!k->busy || m->attempt != k->attempt) return; /* the connection has been closed since */
    if (node_is_paused(&k->all->s->c.nodes[m->host])) {
        e->at_us = k->all->s->c.nodes[m->host].resume_us;
        return;
    }
    k->delivered++;
    if (ask(k, h)) return;
    k->delivered--;
    answer(k, m->host, false, 0, false);
}

static void try_again(struct client *k)
{
    struct world *w = &k->all->s->c.w;
    k->attempt++;
    k->floor = k->all->known;
    k->give_up_us = w->now_us + ANSWER_TIMEOUT_US;
    message(k, k->host, on_question);
}

static void begin(struct client *k, enum ask what, unsigned job)
{
    k->busy = true;
    k->ask = what;
    k->job = job;
    k->delivered = 0;
    unsigned instances = k->all->jobs[job].instances; /* 0: job 0 has not been created */
    k->instance = instances ? (unsigned)rng_below(&k->all->s->c.w.rng, instances) : 0;
    try_again(k);
}

/* A job that grows counts with all instances that it may ever have. */
static unsigned most_instances(const struct test_job *j)
{
    return j->grows ? TRUTH_INSTANCES_MAX : j->instances;
}

static unsigned live_instances(const struct clients *all)
{
    unsigned n = 0;
    for (unsigned i = 0; i < all->n_jobs; i++)
        if (all->jobs[i].state != JOB_KILLED) n += most_instances(&all->jobs[i]);
    return n;
}

static bool begin_create(struct client *k)
{
    struct clients *all = k->all;
    struct rng *g = &all->s->c.w.rng;
    struct test_job j = { .owner = k->id, .instances = 1 + (unsigned)rng_below(g, TRUTH_INSTANCES_MAX) };
    j.grows = rng_below(g, 3) == 0;
    if (all->n_jobs == TRUTH_JOBS_MAX || live_instances(all) + most_instances(&j) > CLIENTS_INSTANCES_MAX) return false;
    promises_choose(&j.promises, j.instances, g);
    all->jobs[all->n_jobs] = j;
    begin(k, ASK_CREATE, all->n_jobs++);
    return true;
}

/* g = NULL: the update of an operator, to a good version. */
static void begin_update(struct client *k, unsigned job, struct rng *g)
{
    struct test_job *j = &k->all->jobs[job];
    struct buf b = { 0 };
    j->version = (struct version){ j->version.number + 1, g && rng_below(g, 3) == 0 };
    k->count = g ? 1 + (unsigned)rng_below(g, most_instances(j)) : j->instances;
    update_settings_json(g, j->instances, j->promises.has_sla, &b);
    assert(b.len < sizeof(k->settings));
    memcpy(k->settings, buf_cstr(&b), b.len + 1);
    buf_release(&b);
    begin(k, ASK_UPDATE, job);
}

static void begin_steering(struct client *k, unsigned job, enum steering s)
{
    k->steering = s;
    begin(k, ASK_STEER, job);
}

/* Job 0 only stands for the answer. */
static void begin_maintenance(struct client *k, enum maintenance m, unsigned agent)
{
    k->maintenance = m;
    k->agent = agent;
    begin(k, ASK_MAINTAIN, 0);
}

static void begin_quota(struct client *k, unsigned cpus)
{
    k->count = cpus;
    begin(k, ASK_QUOTA, 0);
}

/* Only its owner changes a job, with one request at a time. All clients read it. */
static void begin_something(struct client *k)
{
    struct clients *all = k->all;
    unsigned dice = (unsigned)rng_below(&all->s->c.w.rng, 100);
    if ((dice < 25 || !all->n_jobs) && begin_create(k)) return;
    if (!all->n_jobs) return;
    if (dice >= 30 && dice < 35) {
        struct rng *g = &all->s->c.w.rng;
        begin_maintenance(k, (enum maintenance)rng_below(g, MAINTENANCES), (unsigned)rng_below(g, MESOS_AGENTS));
        return;
    }
    if (dice >= 27 && dice < 30) {
        begin_quota(k, (unsigned)rng_below(&all->s->c.w.rng, CLIENTS_INSTANCES_MAX));
        return;
    }
    unsigned job = (unsigned)rng_below(&all->s->c.w.rng, all->n_jobs);
    const struct test_job *j = &all->jobs[job];
    bool mine = j->owner == k->id && j->state == JOB_LIVE;
    if (mine && dice >= 85)
        begin(k, ASK_KILL, job);
    else if (mine && dice >= 70)
        begin(k, ASK_RESTART, job);
    else if (mine && dice >= 55)
        begin_update(k, job, &all->s->c.w.rng);
    else if (mine && dice >= 50 && j->grows)
        begin(k, ASK_ADD, job);
    else if (mine && dice >= 35 && j->update[0])
        begin_steering(k, job, (enum steering)rng_below(&all->s->c.w.rng, STEERINGS));
    else
        begin(k, ASK_READ, job);
}

static void on_tick(struct sim_event *e)
{
    struct client *k = ((struct client_message *)e)->k;
    struct world *w = &k->all->s->c.w;
    if (k->busy && k->give_up_us && k->give_up_us <= w->now_us)
        forget_answer(k);
    else if (k->busy && !k->give_up_us)
        try_again(k);
    else if (!k->busy && !k->all->stopped)
        begin_something(k);
    e->at_us += world_between(w, 1000, (uint64_t)k->all->tick_ms * 1000);
}

/* ---- answers ---- */

static struct checker *check_of(const struct client *k)
{
    return &k->all->s->c.check;
}

static bool has_text(const struct api_response *r, const char *text)
{
    for (uint32_t i = 0; i < r->n_details; i++)
        if (r->details[i].message.p && strstr(r->details[i].message.p, text)) return true;
    return false;
}

static uint64_t explain_read(const struct client *k, const struct api_response *r, bool rightful)
{
    const struct api_schedule_status_result *tasks = r->result->schedule_status_result;
    struct job_view v = { 0 };
    for (uint32_t i = 0; i < tasks->n_tasks; i++)
        view_add(&v, tasks->tasks[i].assigned_task->task_id, tasks->tasks[i].status, tasks->tasks[i].n_task_events);
    uint64_t op = truth_explains(&k->all->s->truth, k->job, &v, rightful ? k->floor : 0);
    if (op == UINT64_MAX)
        checker_fail(check_of(k), "client %u reads a state of j%u that %s", k->id, k->job,
                     rightful ? "is older than what was known, or never was" : "never was in the log");
    return op;
}

static uint64_t explain_kill(const struct client *k, bool rightful)
{
    struct truth *t = &k->all->s->truth;
    uint64_t op = truth_killed(t, k->job);
    if (op != UINT64_MAX)
        truth_kill_acknowledged(t, k->job);
    else if (rightful)
        checker_fail(check_of(k), "the kill of j%u is acknowledged and not in the log", k->job);
    return op;
}

static const struct api_job_update_details *update_in_log(const struct client *k, struct str id)
{
    char name[16];
    struct api_job_key job = { STR("role"), STR("prod"), { name, (uint32_t)snprintf(name, 16, "j%u", k->job) } };
    return store_update(k->all->s->truth.store, &(struct api_job_update_key){ &job, id });
}

/* Whatever it answers, a leader knows which update is in progress: the new one, or one that was there before. */
static uint64_t explain_update(const struct client *k, const struct api_response *r)
{
    const struct api_start_job_update_result *s = r->result ? r->result->start_job_update_result : NULL;
    bool unchanged = has_text(r, "Job is unchanged");
    if (unchanged && k->delivered > 1) return 0; /* by an earlier attempt */
    if (!s || !update_in_log(k, s->key->id)) {
        struct str why = r->n_details ? r->details[0].message : STR("acknowledged and not in the log");
        checker_fail(check_of(k), "the update of j%u: %.*s", k->job, STR_ARG(why));
        return UINT64_MAX;
    }
    snprintf(k->all->jobs[k->job].update, sizeof(k->all->jobs[k->job].update), "%.*s", STR_ARG(s->key->id));
    return 0;
}

static uint64_t explain_steering(const struct client *k, const struct api_response *r)
{
    const struct api_job_update_details *d = update_in_log(k, str_c(k->all->jobs[k->job].update));
    bool ok = r->response_code == API_RESPONSE_CODE_OK;
    if (ok && d && !steering_explains(k->steering, d->update->summary->state->status))
        checker_fail(check_of(k), "%s of j%u is acknowledged, but the update is in state %d",
                     steering_methods[k->steering], k->job, (int)d->update->summary->state->status);
    return 0;
}

/* The op that explains the answer; UINT64_MAX: the answer is not usable. */
static uint64_t explain(const struct client *k, const struct api_response *r, bool rightful)
{
    const struct truth *t = &k->all->s->truth;
    bool ok = r->response_code == API_RESPONSE_CODE_OK;
    if (k->ask == ASK_UPDATE || k->ask == ASK_STEER) {
        if (!rightful || r->response_code == API_RESPONSE_CODE_ERROR_TRANSIENT) return UINT64_MAX;
        return k->ask == ASK_UPDATE ? explain_update(k, r) : explain_steering(k, r);
    }
    if ((k->ask == ASK_MAINTAIN || k->ask == ASK_ADD || k->ask == ASK_QUOTA) && ok) return 0;
    bool exists = k->ask == ASK_CREATE && has_text(r, "already exists");
    if (exists && k->delivered < 2) checker_fail(check_of(k), "j%u exists before it is created", k->job);
    if (!ok && !exists && rightful && r->response_code != API_RESPONSE_CODE_ERROR_TRANSIENT)
        checker_fail(check_of(k), "question %u about j%u is answered with code %d", k->ask, k->job,
                     (int)r->response_code);
    if (!ok && !exists) return UINT64_MAX;
    if (k->ask == ASK_READ) return explain_read(k, r, rightful);
    if (k->ask == ASK_KILL) return explain_kill(k, rightful);
    if (k->ask == ASK_RESTART) return 0; /* a task that does not run yet is not restarted, and that is OK, too */
    if (truth_created(t, k->job) == UINT64_MAX)
        checker_fail(check_of(k), "the creation of j%u is acknowledged and not in the log", k->job);
    return truth_created(t, k->job);
}

/* The job is being updated, its last update has left it without the instance, or it must not have so many. */
static bool is_refused(const struct client *k, const struct api_response *r)
{
    bool updated = k->all->jobs[k->job].version.number > 0; /* perhaps without an answer */
    if (r->response_code == API_RESPONSE_CODE_JOB_UPDATING_ERROR) return true;
    if (k->ask == ASK_RESTART) return updated && has_text(r, "Not all requested shards");
    if (k->ask == ASK_ADD && updated && has_text(r, "No active task found")) return true;
    return has_text(r, "Insufficient resource quota") || has_text(r, "less then current prod reservation") ||
           has_text(r, "Instance count must be between") || has_text(r, "SlaPolicy") ||
           has_text(r, "some are irrelevant");
}

void clients_on_reply(struct clients *all, struct host *h, uint64_t cookie, const struct api_response *response)
{
    struct client *k = &all->v[cookie >> 32];
    if (!k->busy || (cookie & UINT32_MAX) != k->attempt) return;
    if (response->response_code == API_RESPONSE_CODE_ERROR_TRANSIENT && !h->s->c.nodes[h->id].ballot) k->delivered--;
    bool rightful = process_is_rightful(h);
    if (is_refused(k, response)) {
        answer(k, h->id, rightful, 0, true);
        return;
    }
    uint64_t op = explain(k, response, rightful);
    all->doubtful += !rightful;
    /* Reads answered by a deposed leader add no knowledge. */
    bool tells = rightful || k->ask == ASK_CREATE || k->ask == ASK_KILL;
    answer(k, h->id, op != UINT64_MAX, tells ? op : 0, false);
}

/* ---- the whole ---- */

void clients_init(struct clients *all, struct sched_cluster *s)
{
    *all = (struct clients){ .s = s, .delay_max_us = 2000, .tick_ms = 300 };
    for (unsigned i = 0; i < CLIENTS; i++) {
        all->v[i] = (struct client){ .all = all, .id = i };
        struct client_message *m = world_after(&s->c.w, 1000, sizeof(*m), on_tick);
        m->k = &all->v[i];
    }
}

bool clients_are_idle(const struct clients *all)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        if (all->v[i].busy) return false;
    return true;
}

/* Returns whether the job is at rest. */
static bool settle_job(struct client *k, const struct store *store, unsigned job)
{
    char name[16];
    struct api_job_key key = { STR("role"), STR("prod"), { name, (uint32_t)snprintf(name, 16, "j%u", job) } };
    enum steering steering;
    enum duty duty = update_duty(store, &key, k->all->jobs[job].instances, &steering);
    if (duty == DUTY_UPDATE) begin_update(k, job, NULL);
    if (duty == DUTY_STEER) {
        struct str id = store_job(store, &key)->active_update->update->summary->key->id;
        snprintf(k->all->jobs[job].update, sizeof(k->all->jobs[job].update), "%.*s", STR_ARG(id));
        begin_steering(k, job, steering);
    }
    return duty == DUTY_NONE;
}

bool clients_settle(struct clients *all, const struct store *store)
{
    if (!all->has_large_quota) {
        all->has_large_quota = true;
        begin_quota(&all->v[0], 1000);
        return false;
    }
    bool draining;
    int agent = drained_agent(store, &draining);
    bool settled = agent < 0 && !draining;
    if (agent >= 0) begin_maintenance(&all->v[0], MAINTAIN_END, (unsigned)agent);
    for (unsigned i = 0; i < all->n_jobs && !all->v[0].busy; i++)
        if (all->jobs[i].state == JOB_LIVE) settled &= settle_job(&all->v[0], store, i);
    return settled;
}

unsigned clients_create(struct clients *all)
{
    assert(!all->v[0].busy);
    assert(all->n_jobs < TRUTH_JOBS_MAX);
    all->jobs[all->n_jobs] = (struct test_job){ .instances = 1 };
    begin(&all->v[0], ASK_CREATE, all->n_jobs++);
    return all->n_jobs - 1;
}
