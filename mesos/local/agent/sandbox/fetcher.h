/* Downloads and unpacks the URIs of a command, by the rules of the Mesos fetcher. Like that one it is a process of its
 * own, with the permissions of the task's user. */
#ifndef AURORA_MESOS_LOCAL_FETCHER_H
#define AURORA_MESOS_LOCAL_FETCHER_H

#include "mesos/mesos.pb-c.h"

/* The arguments of a shell that does so in its working directory and exits with 0 or 1. Free them with words_free(). */
char **fetcher_arguments(const Mesos__CommandInfo *c);

#endif
