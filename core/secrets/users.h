/* Finds the jobs that use stored secrets, in batches on an image. A job uses the secrets in the launch plan of each
 * config that it runs, or will run without another deployment: those of its active tasks, of its schedule, of both
 * sides of its active update, and the one that it was stopped with. */
#ifndef AURORA_CORE_SECRETS_USERS_H
#define AURORA_CORE_SECRETS_USERS_H

#include "core/sched/read.h"

enum { SEEN_CONFIGS = 251 };

/* The first member of the caller's struct, which is malloc'ed and zeroed: see batched_read_start(). */
struct secret_search {
    struct batched_read read;
    struct api_secret_summary *secrets; /* sorted, in read.arena; `readable` is left to the caller */
    uint32_t n_secrets;

    struct str role;
    uint32_t stage, at; /* the part of the image, and the place in it */
    size_t work;        /* of this batch */
    const struct config *seen[SEEN_CONFIGS];
};

/* Selects the secrets. An unset role or name means all. */
void secret_search_init(struct secret_search *x, const struct store *store, struct str role, struct str name);
/* For batched_read_kind.next_batch. */
bool secret_search_continue(struct sched *s, struct batched_read *read);

#endif
