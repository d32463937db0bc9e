#include "core/sched/hooks.h"

#include "core/sched/command.h"

#include <assert.h>

bool feature_has_hooks(const struct sched_feature *f)
{
    return f->on_deployment || f->accepts_environment || f->delays_stop || f->reach || f->judge_requests ||
           f->job_fact || f->urls || f->kept_secrets || f->withholds_secret;
}

bool features_admit_deployment(struct command *c, enum deploy_phase phase, struct deployed_job job)
{
    for (const struct sched_feature *const *f = c->s->hooked; *f; f++)
        if ((*f)->on_deployment && !(*f)->on_deployment(c, phase, &job)) return false;
    return true;
}

void features_note_deployment(struct command *c, enum deploy_phase phase, struct deployed_job job)
{
    bool is_admitted = features_admit_deployment(c, phase, job);
    assert(is_admitted);
}

bool features_accept_environment(struct command *c, struct str role, struct str environment)
{
    for (const struct sched_feature *const *f = c->s->hooked; *f; f++)
        if ((*f)->accepts_environment && !(*f)->accepts_environment(c, role, environment)) return false;
    return true;
}

bool features_delay_stop(const struct sched *s, const struct task *t)
{
    for (const struct sched_feature *const *f = s->hooked; *f; f++)
        if ((*f)->delays_stop && (*f)->delays_stop(s, t)) return true;
    return false;
}

struct task_reach features_reach(const struct sched *s, const struct task *t)
{
    struct task_reach worst = { .reach = REACH_EVERY_EDGE };
    for (const struct sched_feature *const *f = s->hooked; *f; f++) {
        if (!(*f)->reach) continue;
        struct task_reach answer = (*f)->reach(s, t);
        if (answer.reach < worst.reach) worst = answer;
    }
    return worst;
}

enum request_verdict features_judge_requests(const struct sched *s, const struct task *t)
{
    enum request_verdict worst = REQUESTS_ACCEPTED;
    for (const struct sched_feature *const *f = s->hooked; *f; f++) {
        if (!(*f)->judge_requests) continue;
        enum request_verdict answer = (*f)->judge_requests(s, t, NULL, NULL);
        if (answer > worst) worst = answer;
    }
    return worst;
}

struct str features_explain_requests(const struct sched *s, const struct task *t, struct arena *a)
{
    struct str why = { 0 };
    for (const struct sched_feature *const *f = s->hooked; *f && !why.p; f++)
        if ((*f)->judge_requests) (void)(*f)->judge_requests(s, t, a, &why);
    return why;
}

struct str features_job_fact(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a)
{
    struct str answer = { 0 };
    for (const struct sched_feature *const *f = s->hooked; *f && !answer.p; f++)
        if ((*f)->job_fact) answer = (*f)->job_fact(s, key, fact, a);
    return answer;
}

struct str_list features_urls(const struct sched *s, const struct api_task_config *task, struct arena *a)
{
    struct str_list answer = { 0 };
    for (const struct sched_feature *const *f = s->hooked; *f && !answer.n; f++)
        if ((*f)->urls) answer = (*f)->urls(s, task, a);
    return answer;
}

struct str_list features_kept_secrets(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    struct str_list answer = { 0 };
    for (const struct sched_feature *const *f = s->hooked; *f && !answer.n; f++)
        if ((*f)->kept_secrets) answer = (*f)->kept_secrets(s, key, a);
    return answer;
}

struct str features_withhold_secret(const struct sched *s, const struct api_task_config *task, struct str name,
                                    struct arena *a)
{
    struct str why = { 0 };
    for (const struct sched_feature *const *f = s->hooked; *f && !why.p; f++)
        if ((*f)->withholds_secret) why = (*f)->withholds_secret(s, task, name, a);
    return why;
}
