/* A byte stream to one peer, with or without TLS. The HTTP server, the HTTP client and libprocess reach the network
 * only through this interface, and need not know which of the two it is.
 *
 * A channel begins with channel_accept() or channel_connect() and ends with channel_close(). Its memory belongs to
 * the caller, who may free it in on_closed. All handlers are called from the loop, never from within a channel
 * function.
 *
 * Reading is off until channel_read() turns it on, and can be turned off at any time: the peer is then held back by
 * TCP. Writing is one write at a time: while `is_writing`, the caller collects further output itself, and so decides
 * how much may wait for a slow reader and what happens beyond that.
 *
 * With `tls`, a channel that connects is encrypted. A channel that was accepted is encrypted if the peer's first byte
 * says so: `is_encrypted` is known from the first on_read, and nothing may be written before. The caller decides what a
 * peer without encryption may do. */
#ifndef AURORA_NET_CHANNEL_H
#define AURORA_NET_CHANNEL_H

#include "core/base/buf.h"

#include <uv.h>

struct channel;
struct secure;
struct tls;

struct channel_handlers {
    /* The outcome of channel_connect(), TLS included: 0, ERR_REFUSED, ERR_TIMEOUT, ERR_CLOSED, ERR_IO, or
     * ERR_UNSUPPORTED if the peer does not speak TLS. After an error the channel can only be closed. */
    void (*on_connected)(struct channel *ch, int err);
    /* n > 0 bytes from the peer. They are valid until the handler returns. */
    void (*on_read)(struct channel *ch, const char *data, size_t n);
    /* Nothing more will be read. err is 0 if the peer has closed its side, which may still be reading; else
     * ERR_CLOSED (the connection was reset, or a server left without the goodbye of TLS), or what on_connected has. */
    void (*on_end)(struct channel *ch, int err);
    /* The write that was under way has been handed to the kernel, or has failed. */
    void (*on_written)(struct channel *ch, int err);
    /* The last call for this channel. */
    void (*on_closed)(struct channel *ch);
};

struct channel {
    /* Set by the caller before it connects or accepts. */
    void *data;
    struct tls *tls;  /* NULL: never encrypted */
    const char *host; /* to connect: the name that the peer's certificate must have; NULL: tls decides */
    /* Read-only for the caller. */
    struct sockaddr_storage peer; /* zero if the peer was gone before it was accepted */
    const char *error;            /* the cause of the last error, for log lines: "ECONNRESET" */
    bool is_reading;
    bool is_writing;
    bool is_closing;
    bool is_encrypted; /* or tries to become so */
    bool more_to_read; /* in on_read: the peer has probably sent more than this */
    /* Private. */
    const struct channel_handlers *handlers;
    union {
        uv_tcp_t tcp;
        uv_pipe_t pipe; /* if the peer is a Unix socket; both begin as a uv_stream_t */
    };
    uv_connect_t connect;
    uv_write_t write;
    uv_shutdown_t shutdown;
    struct buf writing[2];
    uint64_t written_bytes;
    struct secure *secure; /* NULL: not encrypted */
    bool is_undecided;     /* accepted; the first byte tells whether it is TLS */
    bool is_sending;       /* `write` is in use */
    bool has_ended;
};

/* Starts to connect, also to a Unix socket. If it fails at once, on_connected is not called; channel_close() is due all
 * the same. */
int channel_connect(struct channel *ch, uv_loop_t *loop, const struct sockaddr_storage *peer,
                    const struct channel_handlers *handlers);

/* Turns reading on or off. Has no effect after on_end. */
void channel_read(struct channel *ch, bool on);

/* Writes the bytes of a and then those of b, which may be NULL. Both buffers become empty; no byte is copied. What
 * the socket does not take at once is under way until on_written. An error means that the peer will get no more
 * output. Must not be called while `is_writing`. */
int channel_write(struct channel *ch, struct buf *a, struct buf *b);
/* Bytes of the write under way that the kernel has not taken yet. */
size_t channel_waiting(const struct channel *ch);
/* Bytes on the wire that the peer's host has acknowledged so far: grows for as long as the peer reads, however
 * slowly. */
uint64_t channel_acknowledged(const struct channel *ch);

/* The number of the socket's descriptor, for net/descriptors.h. */
uint32_t channel_descriptor(const struct channel *ch);

/* Closes our side after the write under way. The peer gets everything, sees the end, and may still send. */
void channel_end(struct channel *ch);
/* Closes the connection and drops what was not written. Calls after the first have no effect. */
void channel_close(struct channel *ch);

/* Accepts connections at one address. */
struct listener {
    void *data; /* the caller's */
    uint16_t port;
    /* Private. */
    uv_tcp_t tcp;
    void (*on_connection)(struct listener *l);
    void (*on_closed)(struct listener *l);
};

/* Listens at an IPv4 or IPv6 literal; port 0 takes a free one. on_connection must call channel_accept() once.
 * ERR_BUSY: the address is in use; ERR_INVALID: it is not an address of this host; ERR_IO. listener_close() is due
 * in any case. */
int listener_open(struct listener *l, uv_loop_t *loop, const char *ip, uint16_t port,
                  void (*on_connection)(struct listener *l));
/* on_closed comes later, and frees the memory. */
void listener_close(struct listener *l, void (*on_closed)(struct listener *l));
/* Turns the waiting connection into a channel. If it fails, channel_close() is due all the same. */
int channel_accept(struct channel *ch, struct listener *l, const struct channel_handlers *handlers);

#endif
