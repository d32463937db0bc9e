/* A restart stops no task whose successor would stay pending for lack of a secret. A secret can be deleted at any time,
 * so each batch has its own read. */
#ifndef AURORA_CORE_RESTART_PREFLIGHT_H
#define AURORA_CORE_RESTART_PREFLIGHT_H

#include "core/placement/secrets.h"

enum secrets_verdict { SECRETS_UNKNOWN, SECRETS_BEING_READ, SECRETS_USABLE, SECRETS_UNUSABLE };

/* Starts zeroed, except for on_verdict. */
struct restart_preflight {
    void (*on_verdict)(struct sched *s, struct restart_preflight *p);
    enum secrets_verdict verdict;
    uint64_t config_hash; /* of the config that the verdict is about */
    struct str error;     /* with SECRETS_UNUSABLE */
    struct secret_request request;
    struct arena arena;
};

/* Never SECRETS_UNKNOWN. After SECRETS_BEING_READ, on_verdict is called in a later step. */
enum secrets_verdict restart_preflight_ask(struct sched *s, struct restart_preflight *p, const struct config *config);
/* Cancels the read, forgets the verdict and releases the memory. */
void restart_preflight_reset(struct sched *s, struct restart_preflight *p);

#endif
