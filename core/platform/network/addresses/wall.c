/* -closed_environments: what a job's users are told. The machines enforce it (admin/addresses/wall.py). */
#include "core/platform/network/addresses/addresses_impl.h"

#include "core/base/text.h"
#include "core/launch/wall.h"
#include "core/record/record.h"
#include "core/thrift/task_allow.h"

enum { REFUSAL_SHOWN_MS = 3600 * 1000, REFUSALS_PER_CALL = 100, MAX_ALLOWED_PORTS = 100 };

const char *host_ports_flag_problem(struct str list)
{
    for (int n = 1; list.n; n++) {
        int64_t port;
        if (n > MAX_ALLOWED_PORTS || !text_parse_i64(str_cut(&list, ','), &port) || port < 1 || port > UINT16_MAX)
            return "must be a list of at most 100 ports, such as 25,5432";
    }
    return NULL;
}

static bool has_fixed_port(const struct launch_plan *plan, int64_t port)
{
    const struct api_command_task *c = launch_command(plan);
    for (uint32_t i = 0; i < c->n_ports; i++)
        if (c->ports[i].host == port) return true;
    return false;
}

/* For a token that may not deploy to the whole role. What a job has already can still be deployed. */
static bool accepts_from_token(struct command *c, const struct launch_plan *plan)
{
    const struct job *j = store_job(c->s->store, plan->task->job);
    const struct api_task_config *so_far = j && j->record ? record_job(c->s, j->record).task_config : NULL;
    const struct launch_plan *present = so_far ? launch_plan_make(so_far, c->a) : NULL;
    if (launch_escapes_role(plan) && !(present && launch_escapes_role(present)))
        return REJECT(c, "Only a login that may deploy to the whole role can let a job leave its environment: %s.",
                      launch_wall_gap(plan, c->a));

    int64_t port;
    for (struct str list = c->s->config.allowed_host_ports; list.n && text_parse_i64(str_cut(&list, ','), &port);)
        if (has_fixed_port(plan, port) && !(present && has_fixed_port(present, port)))
            return REJECT(c,
                          "Port %d is in --allow-host-ports, so it belongs to a program of the machine. Give "
                          "\"host\" another number, or leave it out.",
                          (int)port);
    return true;
}

bool wall_accepts_config(struct command *c, const struct api_task_config *task)
{
    if (!c->s->config.closed_environments) {
        if (task_option(task, OPTION_ALLOW).p)
            command_warn(c, STR("field \"allow\" has no effect: the environments are not closed, so every task can "
                                "call this job. See 'aurora-setup init --closed-environments'; the trial has no such "
                                "option"));
        return true;
    }

    const struct launch_plan *plan = launch_plan_make(task, c->a);
    if (command_is_confined(c) && !accepts_from_token(c, plan)) return false;

    const char *gap = launch_wall_gap(plan, c->a);
    if (gap) WARN(c, "this job is not confined to its environment: %s", gap);
    return true;
}

bool config_has_role_user(const struct api_task_config *task)
{
    return task && !(task->container && task->container->docker);
}

void wall_describe_job(struct command *c, const struct job *j, struct api_addressed_job *out)
{
    const struct api_task_config *wanted = j->record ? record_job(c->s, j->record).task_config : NULL;
    bool has_commands = config_has_role_user(wanted);
    for (const struct task *t = NULL; !has_commands && (t = store_job_previous(j, t));)
        has_commands = config_has_role_user(t->config->api);
    if (has_commands) THRIFT_SET(out, runs_as_role, true);

    struct str list = task_option(wanted, OPTION_ALLOW);
    if (!allow_list_is_valid(list)) return;
    THRIFT_SET(out, allow, ARENA_ARRAY(c->a, struct str, MAX_ALLOW_PATTERNS));
    while (list.n) out->allow[out->n_allow++] = arena_str(c->a, str_cut(&list, ','));
}

bool wall_confines(const struct sched *s, const struct task *t)
{
    return s->config.closed_environments && launch_gets_wall_mac(t->config->api);
}

const struct task *wall_find_unconfined(const struct sched *s, struct str task_ids)
{
    while (task_ids.n) {
        const struct task *t = store_task(s->store, str_cut(&task_ids, '\n'));
        if (t && status_in(t->status, TASKS_SLAVE_ASSIGNED) && wall_confines(s, t)) return t;
    }
    return NULL;
}

/* ---------------- refused calls ---------------- */

/* NULL unless the key is that of a job with an address. */
static struct addressed_job *job_of_key(const struct sched *s, struct str key)
{
    struct subject *found = s->addresses ? (struct subject *)map_find(&s->addresses->feed.entries, key) : NULL;
    return found && found->kind == ADDRESSED_JOB ? (struct addressed_job *)found : NULL;
}

void wall_note_refusals(struct sched *s, const struct api_address_request *request)
{
    for (uint32_t i = 0; i < request->n_refusals && i < REFUSALS_PER_CALL; i++) {
        const struct api_refused_call *call = &request->refusals[i];
        struct addressed_job *job = job_of_key(s, call->job);
        if (!job || !(identifier_valid(call->caller) || allow_pattern_is_valid(call->caller))) continue;
        buf_set(&job->refused_caller, call->caller);
        job->refused_ms = s->mono_ms;
    }
}

struct str wall_last_refusal(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a)
{
    if (fact != FACT_REFUSED_CALL || !s->config.closed_environments) return (struct str){ 0 };
    struct addressed_job *job = job_of_key(s, job_key_text(key, a));
    if (!job || !job->refused_caller.len || s->mono_ms - job->refused_ms > REFUSAL_SHOWN_MS) return (struct str){ 0 };

    const char *caller = buf_cstr(&job->refused_caller);
    return arena_strf(a,
                      "A call from %s%s was refused within the last hour. To admit such calls, name their environment "
                      "in the job's \"allow\".",
                      strchr(caller, '/') ? "" : "a command of the role ", caller);
}
