/* What container.c shares with the two ways to run a container that exists: detached.c and attached.c. */
#ifndef AURORA_MESOS_LOCAL_CONTAINER_IMPL_H
#define AURORA_MESOS_LOCAL_CONTAINER_IMPL_H

#include "mesos/local/agent/container/container.h"

struct container {
    struct container_config config;
    char *name, *image;
    struct child *step;    /* the call of the client that is in progress, other than the next */
    struct child *signal;  /* `kill` */
    uv_timer_t kill_timer; /* until it is given up after SIGKILL */

    /* At most one of these is set, from the start until container_note_end(). */
    struct detached *detached;
    struct attached *attached;

    bool creating;    /* it may exist in the engine */
    bool is_detached; /* or will be */
    bool was_seen;    /* an inspection has shown that it has started */
    bool terminating; /* no further step may start it */
    bool killing, kill_sent;
    bool kept; /* has exited, and is removed only by container_kill() */
    bool removed;

    pid_t pid;
    bool has_own_network;
    char *address, *stop_signal;
    struct container_progress progress;
    struct container_end end;
    struct buf failure; /* it counts only if the container has never run */
};

/* ---------------- container.c ---------------- */

/* Calls the client with the name of the container as its last argument. */
struct child *container_call(struct container *c, const char *verb, const char *option, const char *value,
                             engine_callback *cb);
/* The answer to `inspect` is a list with one entry. The caller deletes the result, which may be NULL. */
cJSON *container_parse_inspection(const struct child_result *result);
/* Empty if the field is no string. */
const char *container_json_text(const cJSON *object, const char *name);

void container_note_progress(struct container *c);
/* Takes in an inspection, which may be NULL: whether the container has started, and how it has exited. */
void container_note_state(struct container *c, const cJSON *inspection);
/* Nothing more will be learned of it. Its removal follows. */
void container_note_end(struct container *c);

/* ---------------- detached.c, attached.c ---------------- */

/* Each starts the container, and ends with container_note_end(). To abandon it leads there without delay. */
void detached_start(struct container *c);
void detached_adopt(struct container *c);
void detached_abandon(struct container *c);
void attached_start(struct container *c);
void attached_abandon(struct container *c);

#endif
