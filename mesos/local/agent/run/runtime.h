/* What executes a task: a process of the host, or a container of Docker or Podman. The rest of run/ calls only this.
 *
 * A runtime calls run_set_running() when the task runs, and run_finish() when nothing of it is left. */
#ifndef AURORA_MESOS_LOCAL_RUNTIME_H
#define AURORA_MESOS_LOCAL_RUNTIME_H

#include "mesos/local/agent/answer.h"
#include "mesos/local/agent/run.h"

struct runtime {
    void (*start)(struct run *run);
    void (*terminate)(struct run *run); /* sends the stop signal; called at most once */
    void (*kill)(struct run *run);
    enum answer (*is_alive)(const struct run *run);
};

extern const struct runtime runtime_of_processes, runtime_of_containers;

/* In place of `start`, for the container of an earlier mesos-local. */
void runtime_adopt_container(struct run *run, const Mesos__Stored__Progress *stored);

#endif
