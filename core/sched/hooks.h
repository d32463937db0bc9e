/* What the scheduler asks of its features. Each function calls one hook of struct sched_feature in every feature that
 * has it, and says what holds if none has. The scheduler reaches core/platform in no other way. */
#ifndef AURORA_CORE_SCHED_HOOKS_H
#define AURORA_CORE_SCHED_HOOKS_H

#include "core/base/arena.h"
#include "core/base/str.h"

#include "api.gen.h"

struct command;
struct sched;
struct task;

struct str_list {
    struct str *v;
    uint32_t n;
};

/* ---------------- commands that deploy a job ---------------- */

/* In the order in which a command passes them. It omits those that do not apply. */
enum deploy_phase {
    DEPLOY_CHECK_UPDATE, /* the options of `update_request` */
    DEPLOY_WARN,
    DEPLOY_WARN_OF_REVERT,
    DEPLOY_ADMIT,
    DEPLOY_ADMIT_FILE,    /* the config comes from a file, and belongs to no release */
    DEPLOY_ADMIT_SECRETS, /* that file changes the job, and its user has not accepted a blocked job */
    /* These follow the command's change, also after an error and in a dry run. */
    DEPLOY_BEGIN_FILE,
    DEPLOY_BEGIN_REVERT,
    DEPLOY_BEGIN,
};

/* What becomes of a route that another job has. */
enum route_claim {
    ROUTES_ASK,    /* the command is rejected */
    ROUTES_TAKE,   /* it moves, within the role */
    ROUTES_RESUME, /* it stays there: a revert, a start or a scaling must not fail for it */
};

struct deployed_job {
    const struct api_task_config *task;
    enum route_claim claim;
    const struct api_job_update_request *update_request; /* with DEPLOY_CHECK_UPDATE */
    const struct api_job_update_key *update;             /* with DEPLOY_BEGIN_FILE; NULL: none has started */
};

/* Returns false, with an error in the response, if a feature rejects the job. */
bool features_admit_deployment(struct command *c, enum deploy_phase phase, struct deployed_job job);
/* For the phases that cannot reject. */
void features_note_deployment(struct command *c, enum deploy_phase phase, struct deployed_job job);
/* Returns false, with an error in the response, while a feature needs the environment to stay as it is. */
bool features_accept_environment(struct command *c, struct str role, struct str environment);

/* ---------------- replacing an instance ---------------- */

/* From the worst to the best. */
enum reach {
    REACH_NO_EDGE,    /* none is current */
    REACH_NONE,       /* none has connected to the task */
    REACH_SOME,       /* another edge is in contact, and has not */
    REACH_EVERY_EDGE, /* also for a task without routes, and in a cluster that has never had an edge */
};

struct task_reach {
    enum reach reach;
    struct str edge; /* one that has not reached the task; unset if none is in contact. Valid in this step. */
    bool has_failed; /* that edge has tried to connect for a while */
};

/* From the best to the worst. */
enum request_verdict {
    REQUESTS_ACCEPTED,
    REQUESTS_DOUBTED, /* the rate of errors looks too high, but there are too few requests */
    REQUESTS_REJECTED,
};

/* Whether the available task must keep running, because its visitors would not find a successor. By default, no. */
bool features_delay_stop(const struct sched *s, const struct task *t);
/* Whether visitors can reach the available task. The worst answer counts; by default it is REACH_EVERY_EDGE. */
struct task_reach features_reach(const struct sched *s, const struct task *t);
/* Whether the task runs the new version of an active update, and that version fails too many requests. The worst answer
 * counts; by default it is REQUESTS_ACCEPTED. */
enum request_verdict features_judge_requests(const struct sched *s, const struct task *t);
/* For REQUESTS_REJECTED: "the new version failed 20 of 40 requests ...". Unset for any other verdict. */
struct str features_explain_requests(const struct sched *s, const struct task *t, struct arena *a);

/* ---------------- what features know of a job. The first answer counts. ---------------- */

enum job_fact {
    FACT_REFUSED_CALL,     /* the field refusedCall of its status */
    FACT_FAILING_REQUESTS, /* the reason of the problem of that name, for a job in the store */
};

/* Unset: there is nothing to say. */
struct str features_job_fact(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a);

/* The addresses under which visitors find a job with this config. */
struct str_list features_urls(const struct sched *s, const struct api_task_config *task, struct arena *a);
/* The names of the passwords that the job keeps, whether or not its config still names them. */
struct str_list features_kept_secrets(const struct sched *s, const struct api_job_key *key, struct arena *a);

/* Why a task with this config must not get the secret, to follow "Secret NAME "; unset: it may. */
struct str features_withhold_secret(const struct sched *s, const struct api_task_config *task, struct str name,
                                    struct arena *a);

#endif
