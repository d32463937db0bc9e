/* Brings the files of the other schedulers to a new leader (README.md). Every member of a group has one. */
#ifndef AURORA_ADMIN_SERVER_USAGE_EXCHANGE_H
#define AURORA_ADMIN_SERVER_USAGE_EXCHANGE_H

#include "admin/server/cluster/peers.h"
#include "admin/server/usage/history.h"

/* All but the directory must last until it is closed. It serves this scheduler's files from now on. */
struct usage_exchange *usage_exchange_new(uv_loop_t *loop, struct libprocess *lp, const struct peers *peers,
                                          const struct log *log, const char *log_directory);
/* This process leads: it serves no more, and fetches the files of each other member once. Both take NULL. */
void usage_exchange_fetch(struct usage_exchange *x, struct usage_history *history);
/* Together with usage_history_stop(). The loop frees it. */
void usage_exchange_close(struct usage_exchange *x);

#endif
