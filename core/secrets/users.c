#include "core/secrets/users.h"

#include "core/launch/plan.h"
#include "core/record/facts.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_routes.h"

/* The unit of work is a look at one task. */
enum { BATCH_WORK = 2 * LIMIT_READ_ROWS, SECRET_WORK = 4, PLAN_WORK = 20, PLAN_BYTES_PER_WORK = 4 };

static int by_name(const void *a, const void *b)
{
    const struct api_secret_summary *x = a, *y = b;
    int order = str_cmp(x->role, y->role);
    if (!order) order = str_cmp(x->name, y->name);
    return order ? order : str_cmp(x->environment, y->environment);
}

static int by_job(const void *a, const void *b)
{
    const struct api_job_key *x = a, *y = b;
    int order = str_cmp(x->environment, y->environment);
    return order ? order : str_cmp(x->name, y->name);
}

void secret_search_init(struct secret_search *x, const struct store *store, struct stored_secrets wanted)
{
    if (!wanted.n) return;
    struct arena *a = &x->read.arena;
    size_t bytes = wanted.n * sizeof(void *);
    x->wanted = (struct stored_secrets){ memcpy(arena_alloc_unset(a, bytes), wanted.v, bytes), wanted.n };
    x->environment = wanted.v[0]->environment;
    for (uint32_t i = 1; i < wanted.n; i++)
        if (!str_eq(wanted.v[i]->environment, x->environment)) x->environment = (struct str){ 0 };
    x->store = store;
    x->secrets = ARENA_ARRAY(a, struct api_secret_summary, wanted.n);
    x->read.image = image_open(store, IMAGE_TASKS | IMAGE_CRON_JOBS | IMAGE_JOB_RECORDS | IMAGE_UPDATES);
}

/* ---------------- from a config to its secrets ---------------- */

/* Keeps the jobs sorted. The array is full whenever their number is a power of two. */
static void add_job(struct secret_search *x, struct api_secret_summary *secret, const struct api_job_key *job)
{
    struct arena *a = &x->read.arena;
    uint32_t n = secret->n_jobs, at = 0;
    while (at < n && by_job(&secret->jobs[at], job) < 0) at++;
    x->work += SECRET_WORK + at / 2;
    if (at < n && by_job(&secret->jobs[at], job) == 0) return;

    if (n == LIMIT_SECRET_JOBS) {
        THRIFT_SET(secret, more_jobs, true);
        return;
    }
    if (!(n & (n - 1))) secret->jobs = ARENA_EXTEND(a, secret->jobs, n, n ? n : 1);
    memmove(secret->jobs + at + 1, secret->jobs + at, (n - at) * sizeof(*secret->jobs));
    secret->jobs[at] = (struct api_job_key){ secret->role, arena_str(a, job->environment), arena_str(a, job->name) };
    secret->n_jobs++;
}

static bool may_use_secrets(const struct secret_search *x, const struct api_task_config *task)
{
    if (!task || !task->job || !task->job->environment.p || !task->job->name.p) return false;
    if (x->environment.p && !str_eq(x->environment, task->job->environment)) return false;
    struct str first = x->secrets[0].role, last = x->secrets[x->n_secrets - 1].role;
    return str_cmp(first, task->job->role) <= 0 && str_cmp(task->job->role, last) <= 0;
}

static void add_use(struct secret_search *x, const struct api_job_key *job, struct str name, enum secret_use use)
{
    struct api_secret_summary wanted = { .role = job->role, .name = name };
    const struct api_stored_secret *used = store_job_secret(x->store, job, name);
    if (used) wanted.environment = used->environment;
    struct api_secret_summary *found = bsearch(&wanted, x->secrets, x->n_secrets, sizeof(wanted), by_name);
    if (!found) return;
    add_job(x, found, job);
    x->uses |= use;
}

static void add_config(struct secret_search *x, const struct api_task_config *task)
{
    if (!may_use_secrets(x, task)) return;
    x->work += PLAN_WORK + task->n_metadata;
    x->work += executor_data_bytes(task->executor_config) / PLAN_BYTES_PER_WORK;

    struct arena scratch = { 0 };
    struct secret_list named = launch_plan_make(task, &scratch)->secrets;
    for (uint32_t i = 0; i < named.n; i++) add_use(x, task->job, named.v[i].name, USE_IN_TASK);

    struct route_list routes = task_routes(task, &scratch);
    x->work += (size_t)routes.n * PLAN_WORK;
    for (uint32_t i = 0; i < routes.n; i++) {
        struct str password = route_password_in(&routes.v[i], task->job->environment);
        if (password.p) add_use(x, task->job, password, USE_AS_PASSWORD);
        if (routes.v[i].secret.p) add_use(x, task->job, routes.v[i].secret, USE_AS_CERTIFICATE);
    }
    arena_release(&scratch);
}

/* ---------------- the parts of the image ---------------- */

/* Each of these functions visits one entry, and returns false if there is none. */

static bool visit_secret(const struct sched *s, struct secret_search *x)
{
    (void)s;
    if (x->n_secrets == x->wanted.n) return false;
    const struct api_stored_secret *stored = x->wanted.v[x->n_secrets];
    struct api_secret_summary *out = &x->secrets[x->n_secrets++];
    struct arena *a = &x->read.arena;
    *out = (struct api_secret_summary){ .role = arena_str(a, stored->role),
                                        .name = arena_str(a, stored->name),
                                        .environment = arena_str(a, stored->environment),
                                        .has_changed_ms = true,
                                        .changed_ms = stored->changed_ms,
                                        .user = arena_str(a, stored->user),
                                        .key_id = arena_str(a, stored->key_id),
                                        .has_readable = true,
                                        .has_jobs = true };
    for (uint32_t i = 0; i < x->n_keys; i++) out->readable |= str_eq(x->key_ids[i], stored->key_id);
    x->work += SECRET_WORK;
    return true;
}

static bool visit_task(const struct sched *s, struct secret_search *x)
{
    (void)s;
    const struct task *t = image_next_task(x->read.image, &x->at);
    if (!t) return false;
    if (!status_in(t->status, TASKS_ACTIVE)) return true;

    /* The image keeps the configs, so an equal address means the same one. */
    const struct config **seen = &x->seen[t->config->hash % SEEN_CONFIGS];
    if (*seen != t->config) add_config(x, t->config->api);
    *seen = t->config;
    return true;
}

static bool visit_cron_job(const struct sched *s, struct secret_search *x)
{
    (void)s;
    const struct record_row *row = image_next_row(x->read.image, IMAGE_CRON_JOBS, &x->at);
    if (!row) return false;
    add_config(x, ((const struct api_job_configuration *)row->value)->task_config);
    return true;
}

static bool visit_record(const struct sched *s, struct secret_search *x)
{
    const struct record_row *row = image_next_row(x->read.image, IMAGE_JOB_RECORDS, &x->at);
    if (!row) return false;

    /* A job with one instance per agent has no task while no agent is eligible. */
    const struct api_job_record *r = row->value;
    bool follows_agents = r->per_agent && r->goal == API_JOB_GOAL_RUNNING;
    bool runs_with_releases = r->kind == API_JOB_KIND_BATCH && job_membership(s, job_key_text(r->key, &x->read.arena));
    if (follows_agents || runs_with_releases || r->goal == API_JOB_GOAL_STOPPED)
        add_config(x, record_job(s, r).task_config);

    /* A password outlasts the version that has named it. */
    if (r->goal == API_JOB_GOAL_ENDED) return true;
    struct arena scratch = { 0 };
    struct str_list kept = features_kept_secrets(s, r->key, &scratch);
    for (uint32_t i = 0; i < kept.n; i++) add_use(x, r->key, kept.v[i], USE_AS_PASSWORD);
    arena_release(&scratch);
    return true;
}

static bool visit_update(const struct sched *s, struct secret_search *x)
{
    (void)s;
    const struct update_row *row = image_next_row(x->read.image, IMAGE_UPDATES, &x->at);
    if (!row) return false;
    if (!update_is_active(&row->details)) return true;

    /* A rollback starts the earlier configs again. */
    const struct api_job_update_instructions *in = row->details.update->instructions;
    if (in->desired_state) add_config(x, in->desired_state->task);
    for (uint32_t i = 0; i < in->n_initial_state; i++) add_config(x, in->initial_state[i].task);
    return true;
}

bool secret_search_continue(struct sched *s, struct batched_read *read)
{
    static bool (*const stages[])(const struct sched *s, struct secret_search *x) = { visit_secret, visit_task,
                                                                                      visit_cron_job, visit_record,
                                                                                      visit_update };
    struct secret_search *x = (struct secret_search *)read;
    if (!x->wanted.n) return false;

    for (x->work = 0; x->work < BATCH_WORK; x->work++) {
        if (stages[x->stage](s, x)) continue;
        x->at = 0;
        if (++x->stage == sizeof(stages) / sizeof(*stages)) return false;
    }
    return true;
}
