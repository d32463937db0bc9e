/* aurora_admin check. The scheduler judges each feature of each agent (GET /api/v1/check); the client adds the results
 * of its probes, and prints.
 *
 *   check_read.c        asks the schedulers
 *   check_probe.c       chooses agents and features to probe
 *   probe_run.c         runs their jobs, and removes them
 *   check_environments.c  routes and secrets that cross environments
 *   check_stop.c        --may-stop
 *   check.c             the subcommand, and the findings that follow from the table
 *   check_print.c       text and JSON
 *
 * All memory is in client.arena. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_CHECK_H
#define AURORA_ADMIN_CLIENT_OPERATOR_CHECK_H

#include "admin/client/operator/admin.h"
#include "core/json/tree.h"

enum cell_state {
    CELL_OK, /* by its flags and version */
    CELL_PASSED,
    CELL_OFF,
    CELL_LIMITED,
    CELL_UNKNOWN,
    CELL_MISSING,
    CELL_FAILED,
    N_CELL_STATES
};
extern const char *const cell_state_names[N_CELL_STATES];

/* One feature on one agent. */
struct check_cell {
    enum cell_state state;
    const char *reason; /* may be "" */
};

struct check_agent {
    const char *id, *host, *program, *version;
    const char *selector; /* the value of a constraint "host" that matches it */
    const char *problem;  /* why its flags were not read, or "" */
    const char *access;   /* to a read without a login: "open", "closed" or "unknown" */
    bool is_active, is_dedicated;
    struct check_cell *cells; /* one for each feature; equal agents share them until they are probed */
};

/* By rising severity. A note does not change the exit status. */
enum finding_level { LEVEL_NOTE, LEVEL_WARNING, LEVEL_UNKNOWN, LEVEL_CRITICAL };

struct finding {
    enum finding_level level;
    const char *message;
    struct texts hosts; /* the agents that it concerns; none: the cluster */
    struct finding *next;
};

struct check_scheduler {
    const char *address;
    const char *release;           /* "": unknown */
    const char *access;            /* as that of an agent */
    const char *config_references; /* as in /release; "": unknown */
};

struct check {
    struct cluster *cluster;
    int64_t timeout_ms; /* of the survey, and of each probe */

    struct check_scheduler *schedulers; /* the leader first */
    uint32_t n_schedulers;
    bool accepts_plain_logins; /* the leader requires a login, but not HTTPS */
    const char *master_address, *master_version, *master_access;
    const char **features; /* their names; the first is that of any task */
    uint32_t n_features;
    struct check_agent *agents; /* equal ones are adjacent */
    uint32_t n_agents;
    struct finding *findings;
};

/* `host` may be NULL. Findings with the same message are merged. */
void check_add_finding(struct check *c, enum finding_level level, const char *host, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for a finding about no host. */
#define check_note(c, ...) check_add_finding(c, LEVEL_NOTE, NULL, __VA_ARGS__)
#define check_warning(c, ...) check_add_finding(c, LEVEL_WARNING, NULL, __VA_ARGS__)
#define check_unknown(c, ...) check_add_finding(c, LEVEL_UNKNOWN, NULL, __VA_ARGS__)
#define check_critical(c, ...) check_add_finding(c, LEVEL_CRITICAL, NULL, __VA_ARGS__)
enum finding_level check_level(const struct check *c);

/* Keeps only the agents on these hosts, if there are any. Returns false, after a finding, if the cluster cannot run
 * jobs or there is no report. */
bool check_read(struct check *c, const struct hosts *only);
/* Adds the leader's problems and notices. If there are hosts, only what concerns them or the voters. */
void check_read_problems(struct check *c, const struct hosts *only);
/* Only waits for the leader's report, and takes the schedulers and agents. Returns false after a finding. */
bool check_finds_leader(struct check *c);
/* The report after a new survey and a new count of the servers. Takes its agents. NULL after a finding. */
const struct node *check_read_servers(struct check *c);
void check_zookeeper_repair(struct check *c, const struct node *report);

void check_environments(struct check *c);
/* Also prints the answer. */
void check_may_stop(struct check *c, const char *server);

struct probe_options {
    const char *role, *environment;
    const char *image, *secret; /* NULL: features that need one are not probed */
    bool has_chosen_hosts;
};
void check_probe(struct check *c, const struct probe_options *options);

void check_print(const struct check *c);
/* Prints only one of the two sentences, and the findings. */
void check_print_answer(const struct check *c, const char *yes, const char *no);

extern const struct option rollback_options[];
bool rollback_is_asked(void);
/* Adds the findings of --rollback-to, and prints them. */
void check_rollback(struct check *c);

#endif
