/* The permissions of a user of shiro.ini, or of a token. Both have their names in common, and the file wins.
 * These functions change nothing, so any thread may call them while the accounts and the token are kept. */
#ifndef AURORA_ADMIN_API_AUTH_SUBJECT_H
#define AURORA_ADMIN_API_AUTH_SUBJECT_H

#include "admin/api/auth/accounts.h"
#include "admin/api/auth/grants.h"

struct subject {
    struct accounts *accounts;
    struct str name;
    const struct api_token *token; /* a valid one; NULL: the accounts decide */
    bool ignores_read_grants;
};

/* Whether it has the permission, or another that includes it. */
bool subject_has(const struct subject *who, struct permission wanted);
/* Whether it may see the private data of the job; with NULL, of all jobs. */
bool subject_reads_job(const struct subject *who, const struct api_job_key *job);
/* Whether it may see what all users see. A token that is only for an edge may not. */
bool subject_reads_cluster(const struct subject *who);
/* Whether it can run a command in the job's name, and so reach its files and secrets. */
bool subject_runs_commands(const struct subject *who, const struct api_job_key *job);
/* Files that may have the job's data or secrets. The grant READ never allows them, and readJob not with
 * -private_data. */
bool subject_reads_data(const struct subject *who, const struct api_job_key *job, bool is_private);

#endif
