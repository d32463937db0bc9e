/* Shared by the two files of channels; not for other files.
 *
 *   channel.c  the socket: connecting, reading, writing, closing, listening
 *   secure.c   TLS between the socket and the handlers
 *
 * A channel without TLS has no struct secure, and costs what it would cost if there were none. */
#ifndef AURORA_NET_CHANNEL_IMPL_H
#define AURORA_NET_CHANNEL_IMPL_H

#include "core/base/logline.h"
#include "net/channel.h"
#include "net/tls.h"

struct secure {
    struct channel *ch;
    struct tls_session *session;
    uv_timer_t *timer;        /* limits the handshake; later, delivers what came while the caller did not read */
    struct buf plain[2];      /* the write under way, as far as it is not encrypted */
    size_t encrypted;         /* of the first of them */
    uv_getnameinfo_t *lookup; /* of the peer's name, during which nothing is read; NULL: none */
    bool accepted;
    bool is_open; /* the handshake is over */
    bool heard;   /* the peer has sent something */
    bool is_ending;
};

/* ---- channel.c ---- */
/* Hands the bytes of both buffers to the socket; b may be NULL. What it does not take now is under way, `is_sending`.
 * later: leave everything to the next pass of the loop. */
int socket_send(struct channel *ch, struct buf *a, struct buf *b, bool later);
/* Reads from the socket if the caller or the handshake wants it. */
void socket_read(struct channel *ch);
/* Closes our side after what is under way. */
void socket_end(struct channel *ch);
/* Nothing more will be read: stops reading and tells the caller. */
void channel_ended(struct channel *ch, int err, void (*tell)(struct channel *ch, int err));

/* ---- secure.c ---- */
/* Begins the handshake. */
void secure_start(struct channel *ch, bool accepted);
/* Logs why a connection was refused; once a second at most, since anybody can connect. */
void secure_report(const struct channel *ch, enum log_level level, const char *why);
/* It is not known yet whether the channel is encrypted, or the handshake is not over. */
bool secure_is_shaking(const struct channel *ch);
/* Too much time went into handshakes in this pass of the loop; this one must wait for the next. */
bool secure_must_wait(const struct channel *ch);
/* Bytes have come. */
void secure_receive(struct channel *ch, const char *data, size_t n);
/* The connection has ended below TLS; err: 0 if the peer closed it. */
void secure_lost(struct channel *ch, int err);
/* Delivers what was received before the caller began to read. */
void secure_wake(struct channel *ch);
/* The bytes that were under way have been sent, or not. */
void secure_sent(struct channel *ch, int err);
/* See channel_write(), channel_waiting(), channel_end(). */
int secure_write(struct channel *ch, struct buf *a, struct buf *b);
size_t secure_waiting(const struct channel *ch);
void secure_end(struct channel *ch);
/* Says goodbye to the peer, if that is possible at once. */
void secure_close(struct channel *ch);
/* After the socket has closed. Calls on_closed. */
void secure_free(struct channel *ch);

#endif
