/* Which of several schedulers leads: the ZooKeeper session, this process's candidacy and advertisement at
 * -serverset_path, and the leader that is advertised there. A single scheduler (without -zk_endpoints) has no struct
 * lead.
 *
 * A leader keeps leading while it is disconnected for less than the session timeout. Once the session is lost, it has
 * to end. on_over() is called by the local clock, before the server can let another scheduler lead. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_LEAD_H
#define AURORA_ADMIN_SERVER_CLUSTER_LEAD_H

#include "admin/server/config/flags.h"
#include "core/base/stats.h"
#include "zk/election.h"

#include <uv.h>

struct lead;

struct lead_config {
    uv_loop_t *loop;
    const struct flags *flags; /* borrowed */
    const char *host;          /* advertised */
    uint16_t port;
    uint16_t https_port; /* 0: none */
    struct stats *stats;
    void (*on_elected)(void *arg);
    /* The process must end: leadership is lost, or the path cannot be used. Last callback. */
    void (*on_over)(int exit_status, const char *why, void *arg);
    void *arg;
};

/* Strings are copied. Follows the advertised leader from now on. ERR_INVALID with a line in err_text. */
int lead_new(const struct lead_config *c, struct lead **ret, struct buf *err_text);
void lead_stand(struct lead *l);     /* become a candidate */
void lead_advertise(struct lead *l); /* elected and active: send clients here */
/* Gives up candidacy, advertisement and session, then calls cb. No other callback runs after the call. */
void lead_close(struct lead *l, void (*cb)(void *arg), void *arg);

enum lead_who {
    LEAD_NOBODY, /* nobody, more than one, or unknown */
    LEAD_US,
    LEAD_OTHER,
};
/* The advertised leader. *ret (may be NULL) is set for LEAD_OTHER and LEAD_US. */
enum lead_who lead_who(const struct lead *l, struct zk_endpoint *ret);

/* The other schedulers. Valid until the next pass of the loop. */
const struct schedulers_list *lead_others(const struct lead *l);

/* A session that does not apply -zk_chroot_path. */
struct zk_session *lead_session(const struct lead *l);

#endif
