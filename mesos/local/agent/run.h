/* A task that the runner (runner.h) runs: as a process of the host, or in a container. Other files of the agent may
 * read it; only run/ changes it, except for the results of disk_survey.c and stored_run.c. */
#ifndef AURORA_MESOS_LOCAL_RUN_H
#define AURORA_MESOS_LOCAL_RUN_H

#include "mesos/local/agent/confinement.h"
#include "mesos/local/agent/group.h"
#include "mesos/local/agent/runner.h"
#include "mesos/local/agent/process/isolation.h"
#include "mesos/local/agent/process/meter.h"

/* run/states.c has the steps between them. */
enum run_state {
    RUN_RECOVERED, /* it has just been read from the task store */
    RUN_ADMITTING, /* it waits for admission_check() */
    RUN_PREPARING, /* it has its sandbox, unless that has failed, and waits for the names of jobs */
    RUN_FETCHING,  /* its URIs are being fetched */
    RUN_JOINING,   /* it waits for the container that holds its group's network */
    RUN_STARTING,  /* its runtime has it, but has not yet seen it run */
    RUN_RUNNING,
    RUN_CANCELLED, /* it was killed before its runtime had it, and ends with the present step */
    RUN_ABORTING,  /* it was killed while starting */
    RUN_STOPPING,  /* it was killed while running */
    RUN_ENDED,     /* its outcome is reported when its namespace and its network are gone */
    RUN_STATES
};

/* What its health checks have found so far. */
struct run_checks {
    bool was_healthy;
    bool have_failed; /* so often that it must be killed */
};

/* The last status of a task. */
struct outcome {
    Mesos__TaskState state;
    int reason;
    struct buf message; /* empty as long as there is no outcome */
};

/* Of a task's executor, when it was last measured. A limit is 0 before that, and if there is none. */
struct run_disk {
    int64_t used_bytes, limit_bytes;
    int64_t volume_used_bytes, volume_limit_bytes;
};

enum memory_shortage { SHORTAGE_OF_TASK, SHORTAGE_OF_MACHINE };

/* What the scheduler has been told of a meter's readings. */
struct run_told {
    uint64_t kills, shortages;
    enum memory_shortage shortage; /* that of the last kill */
    double cpu_secs;
    uint64_t cpu_at_ms; /* in the time of uv_now() */
};

struct run {
    enum run_state state;
    const struct runtime *runtime; /* run/runtime.h; NULL before RUN_STARTING */
    Mesos__TaskState reported;     /* the last state that the master has got */
    struct runner *r;
    const struct runner_config *config;
    struct task *task;            /* NULL once the master has forgotten the task */
    Mesos__TaskInfo *info;        /* a copy */
    Mesos__TaskInfo *stored_info; /* the part that a server stores; NULL elsewhere, and once it is adopted */
    uint64_t sequence;            /* of its launch, among the stored ones */
    struct confinement confinement;
    struct sandbox sandbox;
    struct words volumes; /* of its persistent volumes, in pairs: the name in the sandbox, and the directory */
    char **env;
    struct task_limits limits;
    char *records; /* the directory of its executor's checkpoints; NULL without a sandbox, and after the end */
    struct run_disk disk;
    bool was_warned_of_disk;

    struct named_task *names;   /* NULL without --dns-port, and after the end */
    const char *hosts_file;     /* of a process of the host; NULL: it has the host's */
    struct words binds;         /* of a process of the host: own_hosts.h */
    struct isolation isolation; /* of a process of the host */
    struct group_member member;
    struct container *container; /* NULL for a process of the host, and before and after */
    uv_process_t process;
    int shelter;               /* the result of run_session(), once that is not `pid` */
    struct process_marks mark; /* of a process of the host and its descendants */
    pid_t pid;                 /* of the first process, which leads a session, also in a container; 0 unless it runs */
    uv_process_t fetcher;
    uv_timer_t timer;      /* fires for admission and the start, then to measure memory, and last for SIGKILL */
    struct health *health; /* NULL: no checks, or no more */
    int open_parts;        /* the timer, the health checks, and each process after an attempt to spawn it */
    struct run_checks checks;
    uint64_t launched_ms;           /* in the time of uv_now() */
    bool has_own_network;           /* its ports are published at its agent's address */
    bool ignores_image_user;        /* its image names a user, which the Mesos containerizer does not take */
    uint64_t kill_at;               /* when SIGKILL follows, in the time of uv_now(); 0: it was never killed */
    struct session_process used;    /* by all processes together, when it was last measured */
    struct meter meter;             /* closed: it has no cgroup, and its processes are summed up instead */
    uint64_t metered_ms, exited_ms; /* the meter's beginning and end, in the time of uv_now(); 0: not yet */
    uint64_t kill_seen_ms;          /* of the first kill for memory that is not told yet; 0: none */
    struct run_told told;
    struct outcome outcome; /* if it is set before the start, the task does not start */
    struct run *prev, *next;
};

/* Whether it has been killed, and has not ended yet. */
bool run_is_killed(const struct run *run);
/* Also while it is being stopped. */
bool run_is_running(const struct run *run);

const struct runner_config *runner_config(const struct runner *r);
struct engine *runner_engine(struct runner *r);
/* upkeep_inventory(); NULL before the start and after the end. */
const struct inventory *runner_inventory(struct runner *r);
/* The first of all runs. */
struct run *runner_runs(struct runner *r);
/* The run with this container id, if it is running; otherwise NULL. */
struct run *runner_find(struct runner *r, const char *container_id);
/* The id that Mesos gives to the task's container. The task must have a sandbox. */
const char *run_container_id(const struct run *run);
/* Whether the task has not ended, and belongs to the executor with these records. */
bool run_has_executor(const struct run *run, const char *records);
/* The time between the task's stop signal and SIGKILL, unless a kill names another. */
int64_t run_grace_ms(const struct run *run);
void run_kill_for_disk(struct run *run, const char *message);

/* statistics.c: the session whose processes, and those of the sessions that it has started, count as the task's. */
int run_session(struct run *run, const struct memory_census *census);
/* statistics.c: sets `used` of each run. The first running task of an executor stands for all, and has their sum. */
void runner_count_use(struct runner *r, const struct memory_census *census);
bool run_stands_for_executor(const struct run *run);
struct session_process run_executor_use(const struct run *run);
/* statistics.c: what the executor has used since the last call. False if its peak is not known. */
bool run_take_recent_use(struct run *run, struct recent_use *ret);
/* statistics.c: the limits of the executor of a task group. */
struct task_limits run_group_limits(const struct run *run);

#endif
