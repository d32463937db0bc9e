/* The master's side of CRAM-MD5. Each attempt has a libprocess process of its own. */
#ifndef AURORA_MESOS_LOCAL_AUTHN_H
#define AURORA_MESOS_LOCAL_AUTHN_H

#include "core/base/buf.h"
#include "core/base/rng.h"
#include "mesos/local/master/alarms.h"
#include "net/libprocess.h"

struct authn;

struct authn_config {
    struct timers *timers;
    int64_t timeout_ms;
    uint64_t seed;
    const char *hostname; /* appears in challenges */
    int64_t (*now_ms)(void *arg);
    /* The principal is NULL when an attempt to authenticate the scheduler begins, and when it fails. */
    void (*on_change)(const struct upid *scheduler, const char *principal, void *arg);
    void *arg;
};

struct authn *authn_new(const struct authn_config *c);
void authn_free(struct authn *a);
/* Reads lines "principal secret" or {"credentials": [{"principal": .., "secret": ..}]}. ERR_MALFORMED or ERR_TOO_BIG,
 * with a reason in err_text. */
int authn_load(struct authn *a, struct str text, struct buf *err_text);
/* Handles an AuthenticateMessage that came to the process `master`. If there are no credentials, the answer is that
 * there is no authenticator. */
void authn_start(struct authn *a, struct libprocess *lp, struct lp_process *master, const struct upid *from,
                 const void *body, size_t n);
/* Forgets all attempts, after their connections and processes have gone. */
void authn_reset(struct authn *a);

/* Checks an answer, which consists of a principal, a blank and the HMAC-MD5 of the challenge. Returns the principal, or
 * NULL if the answer is wrong. */
const char *authn_check(const struct authn *a, struct str answer, struct str challenge);

#endif
