/* Carries out EFFECT_OFFSITE (core/platform/backup/offsite/README.md), each in a thread of its own, and steps the
 * results. In PHASE_STOPPING all work is cancelled, and the loop ends once restic has exited. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_RUNNER_H
#define AURORA_ADMIN_SERVER_OFFSITE_RUNNER_H

#include "admin/server/app.h"

/* Checks the flags and the file, and turns the core's feature on. ERR_INVALID with one line in err_text. */
int offsite_runner_open(struct app *a, struct buf *err_text);

/* See pipeline_config.carry_out. */
void offsite_runner_carry_out(const struct effect *e, void *app);
/* See site_config.on_relay. */
void offsite_runner_wake(void *app);

#endif
