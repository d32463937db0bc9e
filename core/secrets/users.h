/* Finds the jobs that use stored secrets, in batches on an image. A job uses the secrets in the launch plan of each
 * config that it runs, or will run without another deployment: those of its active tasks, of its schedule, of both
 * sides of its active update, and the one that it was stopped with. A batch job of an application runs again with
 * the next release. The passwords and certificates of their routes count too. */
#ifndef AURORA_CORE_SECRETS_USERS_H
#define AURORA_CORE_SECRETS_USERS_H

#include "core/base/limits.h"
#include "core/sched/read.h"
#include "core/store/secret_records.h"

enum { SEEN_CONFIGS = 251 };

enum secret_use { USE_IN_TASK = 1, USE_AS_PASSWORD = 2, USE_AS_CERTIFICATE = 4 };

/* The first member of the caller's struct, which is malloc'ed and zeroed: see batched_read_start(). */
struct secret_search {
    struct batched_read read;
    struct str key_ids[LIMIT_SECRET_KEYS]; /* set by the caller, for `readable` */
    uint32_t n_keys;
    struct api_secret_summary *secrets; /* the result, in read.arena */
    uint32_t n_secrets;
    unsigned uses; /* all kinds of enum secret_use that were found, for any of the secrets */

    const struct store *store;
    struct stored_secrets wanted; /* the image keeps them */
    struct str environment;       /* that all of them belong to; unset: there is none */
    uint32_t stage, at;           /* the part of the image, and the place in it */
    size_t work;                  /* of this batch */
    const struct config *seen[SEEN_CONFIGS];
};

void secret_search_init(struct secret_search *x, const struct store *store, struct stored_secrets wanted);
/* For batched_read_kind.next_batch. */
bool secret_search_continue(struct sched *s, struct batched_read *read);

#endif
