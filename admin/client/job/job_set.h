/* The jobs that one `job plan` or `job run` is about: the job that the command line names, or else all jobs of the
 * file, in their order. Everything is in client.arena. */
#ifndef AURORA_ADMIN_CLIENT_JOB_JOB_SET_H
#define AURORA_ADMIN_CLIENT_JOB_JOB_SET_H

#include "admin/client/lib/keys.h"

struct set_job {
    struct job_key key;
    struct cluster *cluster;
    struct api_deploy_request request;
    struct api_plan_job_result *plan;    /* after job_set_plan(); an invalid job's has only a rejection */
    const struct api_plan *harms;        /* the same; NULL: the scheduler does not say */
    struct str consent;                  /* the digest of the harms to which the user has agreed; may be unset */
    struct str warnings;                 /* of the plan, one per line; may be empty */
    struct api_quota_claim *quota_taken; /* for the next plan of its role; NULL: the job does not change it */
};

struct job_set {
    struct set_job *v;
    uint32_t n;
    struct api_release_request *release; /* without jobs; NULL unless the set is the whole file of an application */
};

/* `key` is all zero if the command line names no job. Fails if the file has a job twice. */
enum status job_set_read(const char *path, const struct job_key *key, const char *message, struct job_set *ret);

/* Asks for the plan of every job, and changes nothing. Each plan's placement, quota and rejection take the jobs before
 * it into account. `waits`: each job is finished before the next begins, so that it can pass on what it frees. */
enum status job_set_plan(struct job_set *set, bool waits);

/* Prints the reason for each rejected plan. STATUS_REFUSED if there is one. */
enum status job_set_report_rejections(const struct job_set *set);

#endif
