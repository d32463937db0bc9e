/* Finds the processes of a task that have left its session, as daemons do. An agent has cgroups for that, which an
 * ordinary user lacks.
 *
 * A mark is a number in the limit of file locks. Linux does not enforce that limit, and passes it on through fork(),
 * setsid() and execve(). A variable would not do, because servers overwrite their environment with their title. */
#ifndef AURORA_MESOS_LOCAL_PROCESS_MARKS_H
#define AURORA_MESOS_LOCAL_PROCESS_MARKS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* A range of marks. */
struct process_marks {
    uint64_t first, count;
};

/* A large range at a random place, so that each mesos-local of a machine has its own. */
bool process_marks_draw(struct process_marks *ret);
/* Removes the first mark from the range, and returns it. Both are empty once the range is used up. */
struct process_marks process_marks_take(struct process_marks *range);

/* Each process that is started between these calls has the mark, unless a hard limit forbids that. */
void process_marks_begin(struct process_marks mark);
void process_marks_end(void);

/* Sends SIGKILL to each process with one of the marks. */
void process_marks_kill(struct process_marks marks);
/* Writes their ids into a new file, in the format of cgroup.procs. */
void process_marks_list(struct process_marks marks, const char *path);
/* The mark of the process, if it is the runner of core/launch/scripts/shelter.sh; otherwise 0. */
uint64_t process_marks_of_runner(pid_t pid);

#endif
