/* The statistics in /vars about the process, the machine, the build and the command line. Aurora's names that begin
 * with jvm_ are kept if they have a meaning without a JVM. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_PROCSTATS_H
#define AURORA_ADMIN_SERVER_PROCESS_PROCSTATS_H

#include "admin/server/config/flags.h"
#include "core/base/stats.h"

/* Sets those that never change: build, environment, command line, flag_<name> for every flag. Secrets are masked. */
void procstats_start(struct stats *s, const struct flags *f, int64_t now_ms);
/* Updates the others. Call it at each sampling. */
void procstats_tick(struct stats *s, int64_t now_ms);

#endif
