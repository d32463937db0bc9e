/* Job updates in the simulation of scheduler clusters: what clients ask for, and what the log must say.
 *
 * Each operation of the log is checked:
 *   - it goes forward, then perhaps back, then ends; and only one update of a job is active
 *   - no instance is begun after more have failed than may
 *   - no instance is without a task when a user pauses, aborts or rolls it back
 *   - when it has rolled forward, all its instances have the new configuration. */
#ifndef AURORA_SIM_UPDATES_H
#define AURORA_SIM_UPDATES_H

#include "core/base/buf.h"
#include "core/base/rng.h"
#include "core/store/store.h"
#include "test/sim/lib/checker.h"

/* After this operation, whatever it is. */
void update_check(struct checker *c, const struct store *s, const struct api_op *op);

/* ---- requests ---- */

/* A configuration of a test job. Tasks of a bad version fail soon after they have started. */
struct version {
    unsigned number;
    bool bad;
};
/* The members of a TaskConfig that say it. */
void version_json(struct version v, struct buf *b);
bool version_is_bad(const struct api_task_config *c);

/* The settings of an update: random ones, or, if g is NULL, the careful ones of an operator. */
void update_settings_json(struct rng *g, unsigned instances, bool has_sla, struct buf *b);

/* What a client does with an update that it has started. */
enum steering { STEER_PAUSE, STEER_RESUME, STEER_ABORT, STEER_ROLLBACK, STEER_PULSE, STEERINGS };
extern const char *const steering_methods[STEERINGS];
/* Whether an update whose steering was acknowledged may be in this state. */
bool steering_explains(enum steering s, enum api_job_update_status status);

/* What an operator must do before the job comes to rest. */
enum duty { DUTY_NONE, DUTY_WAIT, DUTY_STEER, DUTY_UPDATE };
enum duty update_duty(const struct store *s, const struct api_job_key *job, unsigned instances,
                      enum steering *ret_steering);

#endif
