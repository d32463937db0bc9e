/* What the subcommands share that reach a task's agent through the scheduler (docs/rpc.md). */
#ifndef AURORA_ADMIN_CLIENT_TASK_AGENT_PROXY_H
#define AURORA_ADMIN_CLIENT_TASK_AGENT_PROXY_H

#include "admin/client/lib/tasks.h"

#include <sys/types.h>

/* A command that a signal has ended has this exit status plus the signal's number, as in a shell. */
enum { STATUS_SIGNAL_BASE = 128 };

/* Fails if the scheduler lacks the routes to agents, as Java Aurora does. */
enum status proxy_check_release(struct cluster *c);

enum task_choice {
    TASK_RUNNING,  /* it has started, and is active */
    TASK_LATEST,   /* the newest one that has a sandbox */
    TASK_PREVIOUS, /* the one before the newest */
};
/* A task of the key's instance; without one, of the first instance that has such a task. It is in client.arena. */
enum status proxy_choose_task(struct cluster *c, const struct job_key *key, enum task_choice choice,
                              struct str *ret_task_id);
bool task_has_sandbox(const struct api_scheduled_task *t);
/* Says why the key has no task, and returns STATUS_PARAMETER. */
enum status fail_without_tasks(struct cluster *c, const struct job_key *key);

/* Prints the error of a response, or the cause if there was none, and returns the exit status for it. */
enum status proxy_fail(long http_status, struct str body, const char *cause);

struct download {
    struct cluster *cluster;
    struct str task_id;
    const char *sidecar, *file;
    int64_t offset; /* of the next byte; advances */
    /* Gets the bytes unchanged. Returns false, after printing why, to stop. NULL: they go to standard output. */
    bool (*on_data)(struct str data, void *arg);
    void *arg;
    bool quiet; /* an error of the scheduler or the agent is not printed */
    /* Gaps in trimmed output arrive as lines. `offset` then only counts bytes, so the transfer cannot be resumed. */
    bool skips_gaps;

    struct download_gap {
        int64_t bytes; /* 0: the last call has met no gap */
        int64_t end;
    } gap;
};
/* Reads the file up to its present end. A transfer that breaks is resumed. If trimming has removed a part of what it
 * should read, it sets `gap` and returns STATUS_FAILED without a message. */
enum status proxy_download(struct download *d);

/* A usage error if a word of a command is not UTF-8, which JSON would change. */
enum status proxy_check_words(const struct verb *v, const struct texts *words);
/* After the status for "not found", explains that a single word with shell syntax needs `sh -c`. */
void proxy_hint_at_shell(enum status status, const struct texts *words);
/* Starts a process in a session of its own, which ignores the signals that end this one, and so can clean up after it.
 * Returns as fork() does; both processes get their end of a socket. Upon SIGINT and SIGTERM, this process prints
 * `interrupted`, calls keeper_await(), and exits. */
pid_t keeper_fork(const char *interrupted, int *ret_socket);
/* Closes the socket, and waits for the keeper's exit. Does nothing if there is no keeper. */
void keeper_await(void);
/* Installs the handler, unless the signal is ignored, as under nohup. */
void proxy_catch_signal(int number, void (*handler)(int));

/* Writes the output of a command to stdout or stderr; with --json, as {"stdout":BASE64} on a line of stdout. */
bool proxy_print_output(bool is_stderr, struct str data);

#endif
