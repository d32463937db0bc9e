/* The addresses of the other schedulers, for web pages whose own scheduler is gone. Each scheduler registers its
 * address beside the candidates of the election, in a znode `http_<10 digits>`, which others ignore. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_SCHEDULERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_SCHEDULERS_H

#include "core/base/limits.h"
#include "zk/election.h"

struct schedulers;

/* The first `n_present` are registered; the rest were until lately. */
struct schedulers_list {
    struct zk_endpoint v[LIMIT_SCHEDULERS];
    uint32_t n_present, n;
};

/* path: -serverset_path. The arguments are copied; the session outlives it. ERR_INVALID. */
int schedulers_new(struct zk_session *session, const char *path, const struct zk_endpoint *own,
                   struct schedulers **ret);
/* The others. Valid until the next pass of the loop. */
const struct schedulers_list *schedulers_others(const struct schedulers *s);
void schedulers_free(struct schedulers *s);

#endif
