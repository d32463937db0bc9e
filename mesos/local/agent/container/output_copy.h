/* Copies the output of a detached container from Docker's socket into the files `stdout` and `stderr` of its sandbox.
 * What cannot be written is dropped, so a full disk never holds the container back.
 *
 * The source is Docker's log, where a copy can continue after a restart, but which has a line only once it is complete.
 * Without a log, the copy attaches to the container, and gets what that writes from then on.
 *
 * A full disk leaves half a record in the log. Docker cannot read past it, but can read the log's last N records if
 * all of them follow it. So the copy searches for the largest such N, and goes on from there. Records that
 * are added between its last two requests shift the tail, and as many of the first ones are lost. */
#ifndef AURORA_MESOS_LOCAL_OUTPUT_COPY_H
#define AURORA_MESOS_LOCAL_OUTPUT_COPY_H

#include "mesos/local/agent/container/docker_daemon.h"
#include "mesos/local/agent/sandbox/sandbox.h"

enum { OUTPUT_STREAMS = 2 }; /* stdout, then stderr */

/* Docker sends output in frames. Each has its kind, three zeroes, its length in four bytes, and its content. */
enum { FRAME_LENGTH_AT = 4, FRAME_HEAD_BYTES = 8 };

/* The last message of a stream that has been copied. A zeroed position precedes all. */
struct output_position {
    int64_t time_ns;
    uint32_t count; /* of the messages with this time: the parts of a long line share one */
};

/* The owner sets the first part, and zeroes the rest. */
struct output_copy {
    struct docker_daemon *daemon;
    const char *name; /* of the container */
    const struct sandbox *sandbox;
    struct output_position *positions; /* one for each stream; they are advanced */
    bool has_log;
    void (*on_begin)(void *arg); /* Docker has accepted the request */
    void (*on_advance)(void *arg);
    /* The request has ended. is_complete: Docker has sent all that it has. */
    void (*on_end)(bool is_complete, void *arg);
    void *arg;

    bool is_calling;
    uint64_t n_bytes; /* received so far */

    /* Private. */
    struct http_call call;
    struct buf target, input;
    bool follows;
    enum output_step { OUTPUT_FROM_START, OUTPUT_SEARCHING, OUTPUT_FROM_TAIL } step;
    bool is_corrupt;
    bool has_got_message, has_got_error; /* in the present request */
    uint32_t readable, unreadable;       /* numbers of last records, between which it searches */
    uint32_t n_widenings;
    struct output_stream {
        int fd; /* 0: not open */
        bool is_catching_up;
        uint32_t n_skipped; /* of the messages with the time of the position */
        struct buf pending;
    } streams[OUTPUT_STREAMS];
};

/* Begins a request for what follows the positions. With `follows`, it lasts until the container exits. Only a log
 * can be read without that. */
void output_copy_start(struct output_copy *o, bool follows);
/* Ends the request, if there is one, without a call of on_end. */
void output_copy_cancel(struct output_copy *o);
/* Also cancels. */
void output_copy_release(struct output_copy *o);

#endif
