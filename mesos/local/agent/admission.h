/* What a new task waits for before it gets its sandbox and its volumes. */
#ifndef AURORA_MESOS_LOCAL_ADMISSION_H
#define AURORA_MESOS_LOCAL_ADMISSION_H

#include "mesos/local/agent/run.h"

enum admission { ADMISSION_GRANTED, ADMISSION_WAITS, ADMISSION_REFUSED, ADMISSION_LACKS_ENGINE };

/* For the last two, *ret_why is a constant text. */
enum admission admission_check(const struct run *run, bool needs_engine, const char **ret_why);

#endif
