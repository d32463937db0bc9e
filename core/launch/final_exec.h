/* Finds the program with which a user's command replaces its shell. */
#ifndef AURORA_CORE_LAUNCH_FINAL_EXEC_H
#define AURORA_CORE_LAUNCH_FINAL_EXEC_H

#include "core/base/str.h"

/* Whether the command's own shell starts its first or its last program with `exec`. Quoted text, here-documents,
 * subshells, pipelines and background commands do not count. Any text is accepted, in linear time. */
bool command_ends_in_exec(struct str command);

#endif
