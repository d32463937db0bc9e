/* Programs and files on the agents of tasks, by ssh. */
#ifndef AURORA_ADMIN_CLIENT_TASK_REMOTE_H
#define AURORA_ADMIN_CLIENT_TASK_REMOTE_H

#include "admin/client/lib/tasks.h"

/* --ssh-user, --ssh-options, --executor-sandbox, for the verbs that use ssh. */
struct remote_options {
    const char *user; /* NULL: the role of the job */
    struct texts ssh; /* more arguments for ssh */
    bool executor_sandbox;
};
extern struct remote_options remote_options;
extern const struct option remote_option_table[];

/* The tasks of the job that have an agent, with their configs; of the instances in the key, if it has some. */
enum status remote_tasks(struct cluster *c, const struct job_key *key, struct tasks *ret);
/* Where the task's files are on its agent, in client.arena. */
const char *remote_sandbox(const struct cluster *c, const struct api_scheduled_task *t, bool executor_sandbox);
/* "cd SANDBOX || exit;command", with {{thermos.task_id}}, {{thermos.ports[x]}} and {{mesos.instance}} replaced. */
const char *remote_command(const struct cluster *c, const struct api_scheduled_task *t, const char *command);
/* A command for the agent that runs `command`, or a shell if that is NULL, in the container of the task or of its
 * sidecar. It becomes root with sudo. */
enum status remote_container_command(const struct cluster *c, const struct api_scheduled_task *t, const char *sidecar,
                                     const char *command, const char **ret);
/* Where ssh finds the task's agent. */
const char *remote_host(const struct api_scheduled_task *t);
/* "user@host" */
const char *remote_address(const struct api_scheduled_task *t);
/* The port with this name, or 0. */
int32_t remote_port(const struct api_scheduled_task *t, struct str name);

/* Splits at blanks; for options that hold several arguments of another program. */
bool parse_words(const char *text, void *to, struct buf *why); /* struct texts */
/* Replaces this process by the program. Returns only if that fails. args end with NULL. */
enum status remote_exec(const struct texts *args);

#endif
