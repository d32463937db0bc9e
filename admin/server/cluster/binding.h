/* Binds an election to one log, so that schedulers that share -serverset_path but not a log never lead in turn with
 * different states. The persistent znode <serverset path>-log names the log of the last leader:
 *
 *   replica=<id> promised=0 log=group <-native_log_zk_group_path>
 *   replica=<id> promised=<n> log=directory <machine>,<advertised host>:<-native_log_file_path>
 *
 * A scheduler may lead if its log has that name, or if it continues that replica's log under another name: a directory
 * that was moved, or a single scheduler that has become a group. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_BINDING_H
#define AURORA_ADMIN_SERVER_CLUSTER_BINDING_H

#include "admin/server/config/flags.h"
#include "zk/session.h"

struct binding;

struct binding_config {
    struct zk_session *zk; /* without a chroot; borrowed, like all pointers here */
    const struct flags *flags;
    const char *hostname;
    struct log *log;
    /* binding_judge() may have another result now. */
    void (*on_changed)(void *arg);
    void *arg;
};

struct binding *binding_new(const struct binding_config *c);
/* Whether this scheduler may stand for election or, if `elected`, take over the log. Once elected, it writes the znode,
 * but waits for that only if the log's name changes. why gets the reason, if it is one for an operator. */
enum quorum_verdict binding_judge(struct binding *b, bool elected, struct buf *why);
/* No callback runs after the call. b may be NULL. */
void binding_free(struct binding *b);

#endif
