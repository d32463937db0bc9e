/* --timeout, for every subcommand that waits. When the time is up the process exits, with STATUS_TIMEOUT or, as
 * aurora_admin, with STATUS_CRASH. That happens at the next pause of a wait (wait.h), so that it gets a last look, or
 * shortly afterwards if a call does not return. The time is real, whatever the client's speed. */
#ifndef AURORA_ADMIN_CLIENT_LIB_TIMEOUT_H
#define AURORA_ADMIN_CLIENT_LIB_TIMEOUT_H

#include "admin/client/lib/options.h"

/* The usual option. It starts the timeout. */
extern const struct option timeout_options[];

/* For an option with other bounds, which `bounds` puts into words: "of at most a year". */
bool timeout_read(const char *text, double least, double most, const char *bounds, double *ret_secs, struct buf *why);
/* `consequence` is the second sentence of the message. A call in progress gets `grace_secs` more. 0 seconds: never. */
void timeout_start(double seconds, unsigned grace_secs, const char *consequence);
void timeout_cancel(void);

/* INT64_MAX without a timeout. */
int64_t timeout_left_us(void);
/* Replaces the sentence that follows "Timed out after ...". */
void timeout_set_consequence(const char *consequence);
_Noreturn void timeout_exit(void);

#endif
