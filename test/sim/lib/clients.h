/* The users of the cluster. Each creates jobs, reads, restarts, updates, enlarges and kills them, drains hosts, and
 * sets the quota. It asks the scheduler that it believes to lead, and repeats a question until the answer is definite.
 * Every answer is compared with the history of the log when it leaves the scheduler.
 *
 * With -fast_failover=false one kind of answer cannot be compared: a leader that has been deposed without knowing it
 * answers requests that need no log entry (a read, a kill of nothing) from its memory. Such answers are counted but not
 * trusted. They must still match some state of the log. */
#ifndef AURORA_SIM_CLIENTS_H
#define AURORA_SIM_CLIENTS_H

#include "test/sim/lib/drains.h"
#include "test/sim/lib/process.h"
#include "test/sim/lib/promises.h"
#include "test/sim/lib/updates.h"

#define CLIENTS 3
/* Live instances of all jobs together. They fit on the agents even if one agent is away. */
#define CLIENTS_INSTANCES_MAX 14

enum ask { ASK_CREATE, ASK_READ, ASK_RESTART, ASK_KILL, ASK_UPDATE, ASK_STEER, ASK_MAINTAIN, ASK_ADD, ASK_QUOTA, ASKS };
/* JOB_KILLED: or never created, for lack of quota */
enum job_state { JOB_UNKNOWN, JOB_LIVE, JOB_KILLED };

struct test_job {
    unsigned owner, instances;
    bool grows; /* users may give it more instances */
    struct promises promises;
    enum job_state state;
    struct version version; /* that its last update asked for */
    char update[40];        /* the id of its last update; "": there was none */
};

struct client {
    struct clients *all;
    unsigned id, host; /* host: it asks next */
    bool busy;         /* with this: */
    enum ask ask;
    unsigned job, instance;
    enum steering steering;
    enum maintenance maintenance;
    unsigned agent;     /* that is maintained */
    unsigned count;     /* of instances after an update, or of cpus in the quota */
    char settings[512]; /* of an update: JSON */
    uint64_t attempt;   /* grows over all questions */
    unsigned delivered;
    uint64_t floor; /* what was known when it was asked */
    uint64_t give_up_us;
};

struct clients {
    struct sched_cluster *s;
    unsigned lose; /* of messages; per mille */
    uint64_t delay_max_us;
    unsigned tick_ms;
    bool stopped; /* no new questions */
    bool has_large_quota;
    struct client v[CLIENTS];
    struct test_job jobs[TRUTH_JOBS_MAX];
    unsigned n_jobs;
    uint64_t known; /* the latest op that some client knows to be in the log */
    unsigned answers[ASKS], doubtful;
};

void clients_init(struct clients *all, struct sched_cluster *s);
/* For sched_cluster.on_reply. */
void clients_on_reply(struct clients *all, struct host *h, uint64_t cookie, const struct api_response *response);
bool clients_are_idle(const struct clients *all);
/* Lets the first client do what an operator must do before all jobs come to rest: end maintenance, resume updates,
 * send pulses, and replace bad versions. All clients must be idle. `store` is that of the leader. Returns true if
 * nothing is left. */
bool clients_settle(struct clients *all, const struct store *store);
/* Lets the first client, which must be idle, create a job. Returns the job's number. */
unsigned clients_create(struct clients *all);

#endif
