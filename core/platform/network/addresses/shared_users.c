/* All commands of a role run as one Unix user, so each can read the others' files, and call what they may call. A token
 * for some environments therefore gets no command while the role has one outside them. A pair that exists anyway is the
 * problem user_shared. */
#include "core/platform/network/addresses/addresses_impl.h"

#include "core/record/record.h"
#include "core/status/problems.h"
#include "core/thrift/job_key.h"
#include "core/tokens/tokens.h"

enum { SWEEP_DELAY_MS = 5 * 1000, LOOKS_PER_STEP = 500 };

/* A pass through the jobs, some time after one has changed. */
struct shared_users {
    struct sched_timer timer;
    struct arena arena;
    struct api_job_key *last_job; /* NULL: it begins */
    bool is_outdated;             /* a job has changed during the pass */
};

static bool is_command(const struct sched *s, const struct job *j)
{
    if (!j || !j->record) return false;
    if (j->record->goal == API_JOB_GOAL_ENDED && j->n_tasks == j->n_terminal) return false;
    return config_has_role_user(record_job(s, j->record).task_config);
}

struct search {
    const struct sched *s;
    const struct api_job_key *job;
    const struct api_stored_token *token; /* NULL: it is no longer stored */
    const struct job *found;
    uint32_t looks;
};

static bool examine_job(const struct job *j, void *arg)
{
    struct search *x = arg;
    x->looks++;
    if (str_eq(j->key.environment, x->job->environment) || !is_command(x->s, j)) return true;
    if (x->token && token_deploys_to(x->token->token, j->key.role, j->key.environment)) return true;
    x->found = j;
    return false;
}

/* Searches the job's role for a command in an environment to which the token may not deploy. */
static struct search find_foreign_command(const struct sched *s, const struct api_job_key *job, struct str token)
{
    struct search x = { .s = s, .job = job, .token = token.p ? token_find(s->store, token) : NULL };
    store_each_job(s->store, job->role, examine_job, &x);
    return x;
}

static bool accepts_config(struct command *c, const struct api_task_config *task)
{
    if (!config_has_role_user(task) || !command_is_confined(c)) return true;

    const struct job *other = find_foreign_command(c->s, task->job, c->user).found;
    if (!other) return true;
    return REJECT(c,
                  "Without \"docker\", this job would share its Unix user with %.*s, to which the token may not "
                  "deploy. Give the job an image with \"docker\", or give the two environments different roles.",
                  STR_ARG(other->text));
}

/* ---------------- the problem ---------------- */

/* Returns the number of jobs that it has looked at. */
static uint32_t review_job(struct sched *s, const struct job *j)
{
    struct search x = { 0 };
    const struct api_stored_job_version *v =
        j->record ? store_job_version(s->store, &j->key, j->record->release) : NULL;
    if (v && v->is_confined && is_command(s, j)) x = find_foreign_command(s, &j->key, v->info->user);

    struct str reason = { 0 };
    if (x.found)
        reason =
            arena_strf(&s->step.scratch,
                       "It shares its Unix user with %.*s, whose files and secrets it can read, although its token "
                       "may not deploy there. Give one of them \"docker\", or another role.",
                       STR_ARG(x.found->text));
    problem_set(s, PROBLEM_USER_SHARED, j->text, s->wall_ms, reason);
    return 1 + x.looks;
}

static void sweep_jobs(struct sched *s, struct sched_timer *t)
{
    struct shared_users *all = s->shared_users;
    const struct job *j = store_next_job(s->store, all->last_job);
    for (uint32_t looks = 0; j && (looks += review_job(s, j)) < LOOKS_PER_STEP;) j = store_next_job(s->store, &j->key);

    arena_release(&all->arena);
    all->last_job = j ? thrift_clone(&api_job_key_desc, &j->key, &all->arena) : NULL;
    if (j) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, sweep_jobs);
        return;
    }
    if (all->is_outdated) sched_timer_set(s, t, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_jobs);
    all->is_outdated = false;
}

/* A new leader hears of every job here, as it checks their records. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!store_record_count(s->store, API_RECORD_KIND_TOKEN) || !job_key_valid(key)) return;
    if (!store_job(s->store, key)) problem_end(s, PROBLEM_USER_SHARED, job_key_text(key, &s->step.scratch));

    struct shared_users *all = s->shared_users;
    all->is_outdated |= all->last_job != NULL;
    if (!sched_timer_is_set(&all->timer))
        sched_timer_set(s, &all->timer, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_jobs);
}

static void release(struct sched *s)
{
    arena_release(&s->shared_users->arena);
}

const struct sched_feature shared_users_feature = {
    .state = FEATURE_STATE(shared_users),
    .release = release,
    .on_job_changed = on_job_changed,
    .accepts_config = accepts_config,
};
