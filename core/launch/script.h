/* The shell scripts that Mesos runs for the scheduler, put together from scripts/. They are made for each launch and
 * never stored, so a change restarts no job. They need a POSIX shell; without id(1), setsid(1) and sleep(1) they
 * still run the command. The user's text appears only as a quoted word. */
#ifndef AURORA_CORE_LAUNCH_SCRIPT_H
#define AURORA_CORE_LAUNCH_SCRIPT_H

#include "core/launch/plan.h"
#include "core/launch/variables.h"

/* With VARIABLES_FROM_SCRIPT, a secret reaches the shell under this prefix, so that a job cannot set LD_PRELOAD for an
 * executor that is root. */
#define SCRIPT_SECRET_PREFIX "AURORA_SECRET_"
/* The exit status of a script whose fetched files could not be verified or unpacked. */
#define SCRIPT_FETCH_STATUS "97"
/* The exit status of script_of_volume_check() for a name that is a file or a link. */
#define SCRIPT_NO_DIRECTORY_STATUS "98"

/* Appends `before` as it is, and the word in quotes, so that a shell reads it literally. */
void add_shell_word(struct buf *out, const char *before, struct str word);

/* The short form is for a command that leaves no room for the whole one. It lacks the lines that scripts/ marks as
 * optional, and must not be longer than the script of 0.4.0. */
enum script_form { FORM_WHOLE_SCRIPT, FORM_SHORT_SCRIPT };

/* Prepares the sandbox, runs the command of the process in a shell of its own, and gives it its grace period. */
struct str script_of_process(const struct launch_plan *plan, const struct launch_process *process,
                             const struct launch_policy *policy, enum script_form form, struct arena *a);
/* The content of SCRIPT_SECRETS_FILE. */
struct str script_of_secrets(struct variable_list secrets, struct arena *a);
/* Runs the command check of the process, with the same variables. A check with `arguments` must get them as the
 * script's own. */
struct str script_of_check(const struct launch_plan *plan, const struct launch_process *process, enum script_form form,
                           struct arena *a);
/* Does what Mesos's HTTP check does, with the headers in the URL's fragment (check_headers.h). */
struct str script_of_http_check(struct str url, struct arena *a);
/* Runs the words literally beside the process, with its variables; without words, a shell. terminal_type may be
 * unset. */
struct str script_of_session(const struct launch_plan *plan, const struct launch_process *process,
                             const struct str *words, uint32_t n_words, struct str terminal_type, struct arena *a);

/* The script for a terminal of that size. Mesos ignores the size in a launch. */
struct str script_with_terminal_size(struct str script, uint16_t rows, uint16_t columns, struct arena *a);
/* The script with a mark that its programs inherit. It keeps the marks that it has inherited itself, since mesos-local
 * marks a session, too. A mark consists of letters, digits and dashes. */
struct str script_with_mark(struct str script, const char *mark, struct arena *a);
/* The same mark as NAME=value, with which the first shell has it, too. */
const char *script_mark_variable(const char *mark, struct arena *a);
/* Suspends the processes with that mark at the line REAPER_SUSPEND, lets them continue at REAPER_RESUME, and kills them
 * when its input ends. It prints one line when it has started. */
#define REAPER_SUSPEND "suspend\n"
#define REAPER_RESUME "resume\n"
struct str script_of_reaper(const char *mark, struct arena *a);

/* The kind of launch for enter_task.sh. NULL: only the task's executor knows its processes. */
const char *script_launch_word(const struct launch_plan *plan);

/* The command of a task group's executor. */
struct str script_of_group_executor(void);
/* Opens the volume in its sandbox to VOLUME_GROUP_ID. */
struct str script_of_volume_opener(void);
/* Succeeds if each of plan->data_mounts can be mounted from the volume in its sandbox without following a link. */
struct str script_of_volume_check(const struct launch_plan *plan, struct arena *a);

#endif
