/* Runs tasks as an agent and its executors do: each in a sandbox (sandbox.h), as a process with a session of its own or
 * in a container (container.h), and reports its end in the words of the executor. */
#ifndef AURORA_MESOS_LOCAL_RUNNER_H
#define AURORA_MESOS_LOCAL_RUNNER_H

#include "mesos/local/agent/process/guard.h"
#include "mesos/local/master/master.h"

#include <uv.h>

struct runner;

struct runner_config {
    uv_loop_t *loop;
    const char *work_dir;    /* absolute; created if missing */
    bool switch_user;        /* run a command as the user of its task or framework; needs root */
    bool is_private;         /* switch only to unprivileged users without a login shell, and confine containers */
    bool enforce_memory;     /* kill a command that uses more than its limit */
    bool enforce_disk;       /* the same for `disk` and volumes */
    bool trim_output;        /* keep output within `disk` */
    int64_t gc_delay_ms;     /* how long the sandbox of a terminated task stays; 0: forever */
    const char *engine;      /* see struct engine; this and the next two strings outlive the runner */
    const char *cni_network; /* the name of the only CNI network */
    const char *ip;          /* on which ports are published, unless the agent's host name is an address */
    uint16_t dns_port;       /* of the scheduler, at `ip`; 0: tasks get no names (names.h) */
    uint64_t seed;           /* of container ids */
    struct guard *guard;     /* outlives the runner */

    bool is_server;          /* isolate tasks; needs switch_user and is_private */
    const char *cgroup_root; /* cgroups.h; NULL: tasks get no cgroups of ours */
    uint32_t max_processes;  /* of a task; 0: any number */
    /* The options with these names, which outlive the runner. */
    const char *reserved_accounts, *public_ports, *fetch_ca, *cgroup_parent, *job_addresses;
    int64_t image_gc_delay_ms;
    uint32_t gc_headroom;
    struct volume_store *volumes; /* outlives the runner too */

    struct master *master; /* it hears of the runs that have a task */
    int64_t clock_base_ms; /* the master's clock minus the loop's */
};

/* ERR_IO if the work folder cannot be created. */
int runner_new(const struct runner_config *c, struct runner **ret);
/* Gives the tasks that an earlier mesos-local has stored to the master, and adopts their containers. Only from now on
 * does the runner change anything that the earlier one has left, so call it when nothing can make the start fail. */
void runner_start(struct runner *r);
/* The functions of struct master_io. The master hears of the task later, from the loop. */
void *runner_run(struct runner *r, struct task *t, const Mesos__TaskInfo *info);
void runner_kill(void *run, int64_t grace_ms);
void runner_check(void *run, int64_t request);
void runner_forget(void *run);
void runner_release(struct runner *r, const struct task *t);
/* Appends the answer to an agent's /monitor/statistics: what running tasks use. For the history, a server adds its
 * machine, and the peak of each task since the last such answer. */
void runner_write_statistics(struct runner *r, const struct memory_census *census, double now_secs, bool for_history,
                             struct buf *out);
/* False if cgroups answer for all tasks, so that the census may be empty. */
bool runner_needs_census(struct runner *r);

enum stop_scope {
    STOP_ALL,
    STOP_FOR_RESTART, /* spares the containers that the next mesos-local can adopt; exit without runner_close() */
};
/* Stops every task as a kill by its scheduler would, with its grace period, and any that is launched later
 * (enum wave). cb is called from the loop when none is left, unless runner_close() comes first. Another call
 * replaces this one. */
void runner_stop_tasks(struct runner *r, enum stop_scope scope, void (*cb)(void *arg), void *arg);
bool runner_is_stopping(const struct runner *r);
/* Kills all commands, and calls cb when all handles are closed. No event follows. */
void runner_close(struct runner *r, void (*cb)(void *arg), void *arg);

/* Appends "exited with status 3" or "terminated with signal Killed". */
void exit_text(int64_t exit_status, int term_signal, struct buf *out);

#endif
