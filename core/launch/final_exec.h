/* Finds the program with which a user's command replaces its shell.
 *
 * This guess is frozen. Any change would give some stored job another process 1 at its next start. A job for which it
 * is wrong sets `docker.init` or `process_group`.
 *
 * Quoted text, here-documents, subshells, pipelines and background commands do not count. Any text is accepted, in
 * linear time. */
#ifndef AURORA_CORE_LAUNCH_FINAL_EXEC_H
#define AURORA_CORE_LAUNCH_FINAL_EXEC_H

#include "core/base/str.h"

enum final_exec {
    FINAL_EXEC_NONE,
    FINAL_EXEC_SOMETIMES, /* the last program has `exec`, but another branch ends with a program that has none */
    FINAL_EXEC_ALWAYS,
};

enum { MAX_REPLACEMENTS = 8 };

struct command_ending {
    enum final_exec exec; /* whether the command's own shell starts its first or its last program with `exec` */

    /* The simple commands that may replace the shell: the first few with `exec`, and the last program, for which bash
     * and BusyBox need no `exec`. They point into the command. */
    struct replacement {
        struct str text;
        bool has_exec;
    } replacements[MAX_REPLACEMENTS];
    uint32_t n_replacements;
};

struct command_ending command_ending_of(struct str command);

#endif
