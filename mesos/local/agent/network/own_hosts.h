/* Starts a process of the host with a file of its own at /etc/hosts, its mounts, and its isolation.
 *
 * libuv can do nothing between fork and exec, so mesos-local starts itself to enter a mount namespace first. That
 * process may be root, so the job's variables pass it under a prefix. */
#ifndef AURORA_MESOS_LOCAL_OWN_HOSTS_H
#define AURORA_MESOS_LOCAL_OWN_HOSTS_H

#include "mesos/local/agent/process/isolation.h"
#include "mesos/local/agent/process/words.h"

#include <stdbool.h>
#include <uv.h>

/* The first argument with which mesos-local is that process. */
#define OWN_HOSTS_MODE "--run-with-hosts"

/* Whether this system allows it: root needs CAP_SYS_ADMIN, and others need user namespaces. Waits for one short
 * process. */
bool own_hosts_are_possible(void);
/* As uv_spawn(), which it is if hosts_file is NULL and the other two are empty. Otherwise o->env must be set. A bind
 * has three words: a directory, the name of its mount point in o->cwd, and "ro" or "rw". */
int own_hosts_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *o, const char *hosts_file,
                    const struct words *binds, const struct isolation *isolation);

/* The main function of that process. */
int own_hosts_main(int argc, char **argv);

#endif
