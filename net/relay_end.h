/* One side of a volume's transfer, for the client and for aurora-volume: it moves an archive between a file descriptor
 * and the leader. docs/reference/volumes.md#transfers has the protocol. All calls block, and use SIGALRM. */
#ifndef AURORA_NET_RELAY_END_H
#define AURORA_NET_RELAY_END_H

#include "core/base/buf.h"

#include <sys/types.h>

#define RELAY_CLIENT_ROUTE "/api/v1/transfer"
#define RELAY_TASK_ROUTE "/tasktransfer"
/* A task sends both: what its launch has given it, and a random string. */
#define RELAY_TICKET_HEADER "Aurora-Ticket"
#define RELAY_SESSION_HEADER "Aurora-Session"

enum relay_status { RELAY_OK = 200, RELAY_RETRY = 202, RELAY_EOF = 204, RELAY_FAILED = 410 };

struct relay_end {
    /* Posts the body, with these parameters appended to its URL. Appends the response, or an error, to `response`.
     * Returns the status; 0: there is none. */
    long (*post)(const char *parameters, struct str body, struct buf *response, void *arg);
    void *arg;
    int64_t expected_bytes; /* 0: unknown */
    /* Optional, for a sender: takes the place of read(2) on its file descriptor. */
    ssize_t (*read)(void *source, void *bytes, size_t n);
    void *source;

    int64_t bytes;
    uint64_t sum;
    int file_errno;      /* after a failure of the file descriptor; else 0 */
    struct buf response; /* the last one; the caller releases it */
};

/* Continues the checksum of an archive, which starts at 0. */
uint64_t relay_sum(uint64_t sum, const uint8_t *bytes, size_t n);

/* Each returns false if the transfer cannot go on. */
bool relay_send(struct relay_end *e, int fd);
bool relay_receive(struct relay_end *e, int fd);
/* A side that is busy otherwise must call it every few seconds. */
bool relay_ping(struct relay_end *e);
/* For a receiver, it returns when the transfer has ended. */
bool relay_finish(struct relay_end *e, uint64_t files_sum, const char *warning);
void relay_fail(struct relay_end *e, const char *why);

#endif
