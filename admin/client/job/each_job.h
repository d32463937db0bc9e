/* Lets a subcommand take a job file in place of a key, and act on each of its jobs.
 *
 *     ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_key_or_file, &key, JOB_OR_FILE),
 *     ...
 *     return for_key_or_file(&key, (struct each_job){ .heading = "Starting", .act = start });
 */
#ifndef AURORA_ADMIN_CLIENT_JOB_EACH_JOB_H
#define AURORA_ADMIN_CLIENT_JOB_EACH_JOB_H

#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/tasks.h"

#define JOB_OR_FILE "the job; or a job file, for all its jobs"

/* As the parsers of keys.h, but they also accept a job file. */
bool parse_key_or_file(const char *text, void *to, struct buf *why);
bool parse_instances_or_file(const char *text, void *to, struct buf *why);
bool parse_pattern_or_file(const char *text, void *to, struct buf *why);
/* The file that one of them has accepted, or NULL. */
const char *file_argument(void);

/* In client.arena. */
struct key_list {
    struct job_key *v;
    uint32_t n;
    const struct api_job_key *application; /* of their file; NULL: none */
};

typedef bool (*job_filter)(const struct api_job_configuration *job);
/* A service or a cron job. */
bool job_is_lasting(const struct api_job_configuration *job);

/* The jobs of file_argument(), in its order. `wants` may be NULL. */
enum status keys_of_file(job_filter wants, struct key_list *ret);
/* The same, or without a file, jobs_that_fit() for the completed pattern. */
enum status jobs_of_pattern_or_file(const struct verb *v, struct job_pattern *p, struct job_list *ret);
/* The active services that fit the pattern. It is an error if there is none. */
enum status services_of_pattern(struct job_pattern *p, struct key_list *ret);

struct each_job {
    enum status (*act)(struct cluster *c); /* on the job that is in *key */
    const char *heading;                   /* printed before each key; NULL: `act` names the job itself */
    job_filter wants;                      /* of a file; may be NULL */
    bool backwards;                        /* the last job goes first, since it may need those before it */
    bool prints_json;                      /* even without --json */
};

/* Puts each key into *key, and acts. JSON results become a list. The first error ends it, except that of a missing
 * job, STATUS_PARAMETER, which is returned at the end. */
enum status for_each_key(struct key_list keys, struct job_key *key, struct each_job how);
/* The same for the jobs of file_argument(). Without one, it only acts. */
enum status for_key_or_file(struct job_key *key, struct each_job how);
/* The same, but a file must have exactly one job that is wanted, and there is no list. */
enum status for_only_job(struct job_key *key, struct each_job how);
/* For a subcommand that takes [KEY] FILE and needs the jobs themselves: each is put into *job too. With a key or only
 * one job, it only acts. */
enum status for_each_job_in(const char *path, struct job_key *key, struct job *job, struct each_job how);

#endif
