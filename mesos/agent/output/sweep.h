/* What terminated tasks leave behind. An agent keeps their sandboxes for up to a week, outside any task's `disk`. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_SWEEP_H
#define AURORA_MESOS_AGENT_OUTPUT_SWEEP_H

#include "mesos/agent/output/settings.h"

/* Removes the links whose sandboxes are gone, and links the output of tasks that were never seen running. It
 * also removes the secrets from the sandboxes of terminated tasks.
 *
 * If terminated tasks have more output than the settings allow, or than the file system has free, it trims them. A
 * task goes the sooner, the more output the later tasks of its job have, so a crash loop displaces its own first.
 *
 * It keeps no state, and visits every sandbox. */
void output_sweep(const struct output_settings *settings);

#endif
