/* The ZooKeeper side of leadership: the session, this process's candidate and advertisement at -serverset_path, and the
 * leader that clients are sent to. It reports facts to the state machine (leadership.h) and executes its decisions. A
 * single scheduler (without -zk_endpoints) has no struct lead. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_LEAD_H
#define AURORA_ADMIN_SERVER_CLUSTER_LEAD_H

#include "admin/server/cluster/leadership.h"
#include "admin/server/config/flags.h"
#include "core/base/limits.h"
#include "zk/election.h"

#include <uv.h>

struct lead;

struct lead_config {
    uv_loop_t *loop;
    const struct flags *flags; /* borrowed */
    struct zk_endpoint own;    /* without a thrift_port, which only the leader advertises */
    uint16_t thrift_port;      /* 0: none */
    struct stats *stats;
    const struct leadership *leadership; /* borrowed; initialized */
    /* lead_read_facts() may have news. */
    void (*on_changed)(void *arg);
    /* The path cannot be used, so the process must exit. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. Follows the advertised leader from now on. ERR_INVALID with a line in err_text. */
int lead_new(const struct lead_config *c, struct lead **ret, struct buf *err_text);
/* Before a step: fills in the facts about ZooKeeper. */
void lead_read_facts(struct lead *l, struct leadership_facts *f);
/* After a step: brings the znodes into line with its output. */
void lead_apply(struct lead *l);
/* Gives up candidacy, advertisement and session. No callback runs after the call. */
void lead_close(struct lead *l);

enum lead_who {
    LEAD_NOBODY, /* nobody, more than one, or unknown */
    LEAD_US,
    LEAD_OTHER,
};
/* The leader by its heartbeats, or else by its advertisement. *ret (may be NULL) is set for LEAD_OTHER and LEAD_US. */
enum lead_who lead_who(const struct lead *l, struct zk_endpoint *ret);

/* The first `n_present` are registered; the rest were until lately. */
struct schedulers_list {
    struct zk_endpoint v[LIMIT_SCHEDULERS];
    uint32_t n_present, n;
};
/* The other schedulers, for web pages whose own scheduler is gone. Valid until the next pass of the loop. */
const struct schedulers_list *lead_others(const struct lead *l);

/* A session that does not apply -zk_chroot_path. */
struct zk_session *lead_session(const struct lead *l);

#endif
