/* What container.c shares with the two ways to run a container that exists: detached.c and attached.c. */
#ifndef AURORA_MESOS_LOCAL_CONTAINER_IMPL_H
#define AURORA_MESOS_LOCAL_CONTAINER_IMPL_H

#include "mesos/local/agent/container/container.h"
#include "mesos/local/agent/container/first_process.h"

/* container_states.c has the steps between them. */
enum container_state {
    CONTAINER_PULLING,  /* the engine is searched for, and the image is inspected or pulled */
    CONTAINER_CREATING, /* from here on, it may exist in the engine */
    CONTAINER_STARTING, /* its driver watches it in this state and the next two. An adopted one begins here. */
    CONTAINER_RUNNING,  /* an inspection has shown that it has started */
    CONTAINER_EXITED,   /* its status is known, and the rest of its output is being copied */
    CONTAINER_HIDDEN,   /* the engine has lost it or calls it ended, but the kernel still has its process */
    CONTAINER_KEPT,     /* it has exited by itself, and is removed only by container_kill() */
    CONTAINER_REMOVING,
    CONTAINER_REMOVED, /* on_end follows when the last call has ended */
    CONTAINER_STATES
};

/* What its owner wants, in any state. It only rises. */
enum container_order {
    ORDER_RUN,
    ORDER_STOP, /* no further step may start it; if it runs, it gets its stop signal */
    ORDER_KILL,
    ORDER_KILL_SENT,
};

/* A way to run a container that has been created. */
struct container_driver {
    /* Starts and watches it, and ends with container_note_end(). */
    void (*start)(struct container *c);
    /* Leads to container_note_end() without delay. */
    void (*abandon)(struct container *c);
};

struct container {
    enum container_state state;
    enum container_order order;
    const struct container_driver *driver; /* NULL while it is pulling */
    struct detached *detached;             /* the data of the driver, while that watches it */
    struct attached *attached;

    struct container_config config;
    char *name, *image;
    struct child *step;    /* the call of the client that is in progress, other than the next */
    struct child *signal;  /* `kill` */
    uv_timer_t kill_timer; /* until it is given up after SIGKILL */
    uv_timer_t poll_timer; /* for looks at its process */
    uint64_t begun_ms;
    uint64_t kill_hidden_ms;          /* when a hidden one gets SIGKILL */
    struct container_request request; /* until it is created */
    char *image_id;
    bool needs_careful_removal;      /* it may have pins, or files to rescue: image_volumes.sh */
    struct docker_question question; /* after a failed launch */
    struct first_process process;

    pid_t pid;
    bool has_own_network;
    char *address, *stop_signal;
    struct container_progress progress;
    struct container_end end;
    struct buf failure; /* it counts only if the container has never run */
};

/* ---------------- container_states.c ---------------- */

/* Asserts that the table allows the step. */
void container_enter(struct container *c, enum container_state state);
bool container_is_watched(const struct container *c);

/* ---------------- container_signals.c ---------------- */

/* Sends what the order asks for, unless that has been done, or is impossible yet. */
void container_send_signal(struct container *c);
/* Stops watching the container, which leads to its removal by force. */
void container_abandon(struct container *c);

/* ---------------- container.c ---------------- */

void container_remove(struct container *c);
/* Leads to on_end if it has been removed, and no call is in progress. */
void container_close_if_idle(struct container *c);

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
/* For the time in which Docker cannot tell whether it has exited. */
void container_look_at_process(struct container *c);
/* The engine will say nothing more of it. Its removal follows when its process is gone. */
void container_note_end(struct container *c);

/* ---------------- detached.c, attached.c ---------------- */

extern const struct container_driver detached_driver, attached_driver;
/* In place of `start`, for a container of an earlier mesos-local. */
void detached_adopt(struct container *c);

#endif
