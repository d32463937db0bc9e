/* The leader's cache of what each agent and the master can do (core/launch/agent_facts.h). It fills by itself.
 *
 * A survey reads the master's version and flags, then its list of agents, then the flags of those agents that are new,
 * have registered again, or could not be read before. An agent's flags change only when it restarts, so a survey of a
 * steady cluster asks only for their reports. Requests start at a bounded rate, and surveys are rarer in a larger
 * cluster. */
#ifndef AURORA_ADMIN_API_AGENTS_SURVEY_H
#define AURORA_ADMIN_API_AGENTS_SURVEY_H

#include "admin/api/agents/agents.h"
#include "core/launch/agent_facts.h"
#include "core/launch/output_status.h"

struct agent_survey;

/* How the last request for flags has ended. */
enum survey_outcome {
    SURVEY_PENDING,
    SURVEY_READ,
    SURVEY_INACTIVE, /* not asked: it does not respond to the master */
    SURVEY_UNREACHABLE,
    SURVEY_DENIED,
    SURVEY_MALFORMED,
};

/* Whether an agent or a master responds to a client that has neither a login nor a certificate. */
enum access { ACCESS_UNKNOWN, ACCESS_OPEN, ACCESS_CLOSED };
/* As in the check's report. */
const char *access_name(enum access access);

struct surveyed {
    struct agent_facts facts;
    enum survey_outcome outcome;
    enum access access;
    uint64_t read_ms;            /* with SURVEY_READ, on the loop's clock */
    struct output_status report; /* the last one; each survey that runs by itself asks for it */
    uint64_t report_ms;
};

struct survey_results {
    struct agent_list *list; /* NULL: none yet */
    struct surveyed *agents; /* one for each of the list */
    bool list_is_stale;      /* the last survey did not get a new one */

    char master_address[64]; /* "": no master is known */
    struct surveyed master;
    const char *master_problem; /* master_flags_problem() */
    const char *dead_service;   /* on one server, "docker" or "containerd" if it has long stopped responding */

    /* Over all agents, so that most jobs are judged without visiting each: an agent that is as bad as any of them. */
    struct agent_facts worst;
};

struct survey_config {
    uv_loop_t *loop;
    struct tls *tls;                      /* see agents_new() */
    struct str master_login, agent_login; /* see agents_set_logins() */
    struct framework_facts framework;     /* its strings are not copied */
    /* Whether surveys that no caller has requested should run now. */
    bool (*is_connected)(void *arg);
    /* Gets the part of a report that is for volume_line_next(). */
    void (*on_volumes)(struct str lines, void *arg);
    void *arg;
};

struct agent_survey *survey_new(const struct survey_config *c);
void survey_close(struct agent_survey *s);

/* The origin in the URLs of tasks' files. Before the first master. */
void survey_set_files_origin(struct agent_survey *s, struct str origin);
/* See agents_set_master(). */
void survey_set_master(struct agent_survey *s, const char *pid);
/* From now on, reports are read with the use of volumes. */
void survey_watch_volumes(struct agent_survey *s);

/* Valid until the loop's next iteration. */
const struct survey_results *survey_results(const struct agent_survey *s);

/* Has a survey start soon, and returns its number, which is at least 1. */
uint64_t survey_request(struct agent_survey *s);
/* The number of the last survey that has started, and that has completed. */
uint64_t survey_last_started(const struct agent_survey *s);
uint64_t survey_last_completed(const struct agent_survey *s);

#endif
