/* What the files of run/ share with each other and with runner.c. */
#ifndef AURORA_MESOS_LOCAL_RUN_IMPL_H
#define AURORA_MESOS_LOCAL_RUN_IMPL_H

#include "core/base/rng.h"
#include "mesos/local/agent/run/runtime.h"

struct runner {
    struct runner_config config;
    char *work_dir;
    struct rng rng;
    struct http_client *client;
    struct engine engine;
    struct names *names;   /* NULL without --dns-port, and once it has closed */
    struct upkeep *upkeep; /* NULL before runner_start(), and once it has closed */
    struct run *runs;
    uint64_t sequence; /* of the last launch */
    struct group *groups;
    uv_timer_t *stopper; /* NULL until runner_stop_tasks() */
    enum stop_scope stop_scope;
    struct memory_census census;
    uint64_t census_period; /* of MEMORY_POLL_MS on the loop's clock, in which it was taken */
    bool closing;
    void (*cb)(void *arg);
    void *arg;
};

/* ---------------- runner.c ---------------- */

/* Completes runner_close() if nothing is left. */
void runner_maybe_closed(struct runner *r);

/* ---------------- states.c ---------------- */

/* Asserts that the table allows the step. */
void run_enter(struct run *run, enum run_state state);
/* Takes the step that the table has for a kill. SIGKILL is due at `kill_at`. */
void run_enter_killed(struct run *run, uint64_t kill_at);
/* Whether `runtime` has the task, which may be starting, running or stopping. */
bool run_is_with_runtime(const struct run *run);

/* ---------------- run.c ---------------- */

struct run *run_new(struct runner *r, const Mesos__TaskInfo *info, enum run_state state);
/* Each counts one of `open_parts` as closed. The last one frees the run. */
void run_part_closed(void *run);
void run_handle_closed(uv_handle_t *h);
/* Starts a process in the sandbox, as the task's user. Returns libuv's error. After a success, the caller must close
 * the handle with run_handle_closed(). */
int run_spawn(struct run *run, uv_process_t *process, uv_process_options_t o);

/* ---------------- launch.c ---------------- */

/* The CNI network of the task, or of its group; NULL if it uses the host's. */
const Mesos__NetworkInfo *task_info_cni_network(const Mesos__TaskInfo *info);
void run_join_names(struct run *run);
void run_join_group(struct run *run);
/* Goes on with the launch from the loop, since the master may still be handling it. */
void run_start_soon(void *run);

/* ---------------- checks.c ---------------- */

/* Does nothing unless the task has checks, and they can begin. */
void run_start_checks(struct run *run);
void run_stop_checks(struct run *run);
/* Stores and reports a result (health.h). */
void run_note_health(bool healthy, bool kill, void *run);

/* ---------------- kill.c ---------------- */

/* Immediately ends whatever the runtime has of the task. run_finish() follows. */
void run_kill_now(struct run *run);

/* ---------------- metering.c ---------------- */

/* When the task runs, and its meter is open if it has one. It takes the run's timer. */
void run_start_metering(struct run *run);
/* Takes the last reading. Call it before the task's files are deleted, which would pass their cache off as need. */
void run_end_metering(struct run *run);
/* Whether the last reading has new kills for memory. It adds them to `told`. */
bool run_take_memory_kills(struct run *run);
/* Both are about the last kill in `told`. The first only writes to the task's stderr. */
void run_complain_of_memory(const struct run *run);
void run_report_lost_process(struct run *run);

/* ---------------- status.c ---------------- */

int64_t run_now_ms(const struct run *run); /* on the master's clock */
void run_report(struct run *run, Mesos__TaskState state, int reason, const char *message);
/* Reports TASK_STARTING, unless that has been done. */
void run_say_starting(struct run *run);
void run_set_running(struct run *run, pid_t pid);

bool run_has_outcome(const struct run *run);
/* The first outcome counts. */
void run_set_outcome(struct run *run, Mesos__TaskState state, int reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void run_set_launch_failure(struct run *run, const char *why);
/* The task is lost, which is no failure of its job. */
void run_set_engine_failure(struct run *run, const char *why);
/* Blames whoever `told` names. */
void run_set_out_of_memory(struct run *run, uint64_t used_bytes);

/* Nothing of the task runs any more. Without an outcome, it was killed before it started. */
void run_finish(struct run *run);
void run_finish_exited(struct run *run, int64_t exit_status, int term_signal);
/* The last step, when the task has also left its group. */
void run_report_outcome(void *run);

#endif
