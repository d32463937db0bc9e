/* Decides when the next log entry waits for more commands (group commit).
 *
 * Busy clients send their next command as soon as they have a response. If the next entry left immediately, they would
 * just miss it, and the clients would split into two groups that take alternate entries. So the entry waits until as
 * many commands are held as before the responses, for COMMIT_DELAY_MS at most. A single client never waits. After a
 * delay in which no command came, further ones are skipped, with exponential backoff. */
#ifndef AURORA_ADMIN_SERVER_COMMIT_DELAY_H
#define AURORA_ADMIN_SERVER_COMMIT_DELAY_H

#include <stdbool.h>
#include <stddef.h>

enum {
    COMMIT_DELAY_MS = 2,
    COMMIT_DELAY_COMMANDS = 32, /* with more than these, entries are large enough without a delay */
    COMMIT_DELAY_SKIPS = 256,   /* the most that are skipped in a row */
};

/* Zeroed, it is ready. */
struct commit_delay {
    size_t awaited;   /* held commands that end the delay; 0: there is no delay */
    size_t initial;   /* held commands when it began */
    unsigned skips;   /* delays that are still to be skipped */
    unsigned backoff; /* how many the last useless delay has caused; 0: one has helped since */
};

/* An entry has become durable, and the held commands have gone from `before` to `held`. True: a delay begins. */
bool commit_delay_begins(struct commit_delay *d, size_t before, size_t held);
/* True: the commands that the delay waited for have come, and it ends now. */
bool commit_delay_ends(struct commit_delay *d, size_t held);
/* COMMIT_DELAY_MS have passed, so the delay ends. */
void commit_delay_expire(struct commit_delay *d, size_t held);

#endif
