/* Scripts for simulated tasks: which states they go through, and when. There is one script for all tasks, and a task
 * can bring its own in its command. A script consists of settings, separated by blanks:
 *
 *     starting=10 running=50 lifetime=1000-5000 outcome=failed:10,finished:90 kill=0 message=words to the end
 *
 * Times are milliseconds since the previous state. From a range, a time is drawn at random. lifetime=- means forever.
 * The numbers of an outcome are relative weights. The status updates of the states STARTING and RUNNING, and that of a
 * killed task, have a message if one follows the time: starting=10:"Fetching files" */
#ifndef AURORA_MESOS_LOCAL_SIM_H
#define AURORA_MESOS_LOCAL_SIM_H

#include "core/base/buf.h"
#include "core/base/rng.h"
#include "mesos/local/master/master.h"

#include "mesos/mesos.pb-c.h"

struct sim_span {
    int64_t min_ms, max_ms; /* min_ms < 0: never */
};

enum { SIM_OUTCOMES = 5 };

enum { SIM_MESSAGE_BYTES = 128 };

struct sim_script {
    struct sim_span starting, running, lifetime, kill;
    uint32_t weight[SIM_OUTCOMES]; /* parallel to sim_outcomes[] */
    /* "" means the message of Mesos's command executor. The last one is that of the outcome. */
    char starting_message[SIM_MESSAGE_BYTES], running_message[SIM_MESSAGE_BYTES], kill_message[SIM_MESSAGE_BYTES];
    char message[SIM_MESSAGE_BYTES];
};

/* TASK_FINISHED, TASK_FAILED, TASK_KILLED, TASK_LOST, TASK_ERROR. */
extern const Mesos__TaskState sim_outcomes[SIM_OUTCOMES];

/* The default: STARTING and RUNNING at once, then until killed. */
void sim_defaults(struct sim_script *s);
/* Applies the settings in the text to a script. ERR_MALFORMED, with a reason in err_text; the script is then
 * unchanged. */
int sim_parse(struct str text, struct sim_script *s, struct buf *err_text);
/* Draws a time from a span. -1 means never. */
int64_t sim_draw(const struct sim_span *span, struct rng *r);
Mesos__TaskState sim_draw_outcome(const struct sim_script *s, struct rng *r);

/* The simulator of one master. */
struct simulation {
    struct simulator simulator; /* for struct master_config */
    struct sim_script script;
    struct label_script *label_scripts; /* the latest first */
};

/* With the default script. */
void simulation_init(struct simulation *s);
void simulation_release(struct simulation *s);
/* From now on, tasks with this label follow this script, unless they bring their own. Settings that it does not contain
 * are those of s->script. ERR_MALFORMED, or ERR_TOO_BIG for more than LIMIT_LOCAL_SCRIPTS. */
int simulation_add_script(struct simulation *s, const char *label, const char *value, struct str script,
                          struct buf *err_text);

#endif
