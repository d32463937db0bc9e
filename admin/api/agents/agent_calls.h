/* The calls of an agent's POST /api/v1 that run a command in a container, and their responses, in JSON. */
#ifndef AURORA_ADMIN_API_AGENTS_AGENT_CALLS_H
#define AURORA_ADMIN_API_AGENTS_AGENT_CALLS_H

#include "core/base/arena.h"
#include "core/base/buf.h"

struct window_size {
    uint16_t rows, columns; /* rows is 0 without a terminal */
};

/* `container` is a ContainerID as JSON in all functions. */

/* The ContainerID of a container inside `parent`, which is a ContainerID too. */
struct str agent_nested_id(const char *name, const char *parent, struct arena *a);
void agent_write_get_tasks(struct buf *out);
/* Appends the ContainerID of a running task from the response to GET_TASKS, or to the master's /tasks. ERR_NOT_FOUND,
 * ERR_MALFORMED, ... */
int agent_find_container(struct str response, struct str framework_id, struct str task_id, struct buf *out);
/* LAUNCH_NESTED_CONTAINER_SESSION of a shell script. Without a user, the agent takes that of the parent container. */
void agent_write_launch(struct buf *out, const char *container, struct str script, struct str user,
                        struct window_size terminal);
/* WAIT_CONTAINER or REMOVE_CONTAINER. `field` is the type in lower case. */
void agent_write_call(struct buf *out, const char *type, const char *field, const char *container);
/* A whole ATTACH_CONTAINER_INPUT request, in RecordIO. Its end does not close the command's input; only `eof` does. */
void agent_write_input(struct buf *out, const char *container, struct window_size resize, struct str data, bool eof);
/* Removes Mesos's notice that a session has cleared the executor's token. It precedes the command's output. */
struct notice_filter {
    bool has_terminal;
    /* Private; zero at first. */
    bool is_over;
    uint32_t n_matched;
};
/* Appends {"stdout":BASE64} or {"stderr":BASE64} and a newline if the ProcessIO record has data. ERR_MALFORMED. */
int agent_convert_output(struct str record, struct notice_filter *filter, struct buf *out);
/* Whether the ProcessIO record has data of the standard output. */
bool agent_is_stdout(struct str record);
/* The status of waitpid(2) from the response to WAIT_CONTAINER, or -1. */
int agent_read_wait_status(struct str response);

#endif
