/* Keeps a task with `storage` pending until its agent has proved that it has the shared storage.
 *
 * The task chooses an agent like any other, and books it while a short Mesos task checks the storage there and creates
 * the job's directories. After a failure the config does not fit that agent, and so preempts nothing there. The check
 * is retried while anything still asks for the agent. No result is stored: a new leader checks again. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_STORAGE_CHECKS_H
#define AURORA_CORE_PLACEMENT_VOLUMES_STORAGE_CHECKS_H

#include "core/placement/fit/room_wait.h"
#include "core/volumes/directories.h"

extern const struct sched_feature storage_checks_feature;

struct group;
struct status_update;

/* The disk that the task of a script takes, since a task must have some resource. */
enum { SCRIPT_DISK_MB = 1 };
/* Whether the offer, which may be NULL, is held and has that disk. */
bool storage_script_fits(const struct held_offer *o);
/* Uses such an offer up. Copies the strings. */
void storage_script_launch(struct sched *s, struct held_offer *o, struct str task_id, struct str script);
/* From the last update of its task. */
enum storage_outcome storage_script_outcome(const struct status_update *u);
/* The offer of an agent that may have the storage, and fits a script; NULL: none. *cursor starts as 0, and each call
 * moves it on to another agent. */
struct held_offer *storage_next_agent(const struct sched *s, uint32_t *cursor);

/* Whether the last check of a config on some agent has not found the directory. */
bool storage_misses_directory(const struct sched *s, const struct api_job_key *key);

/* ---- only for a config with storage ---- */

/* False while a directory is lost or being transferred. The group then has the reason, and is tried again. */
bool storage_ready(struct sched *s, struct group *g);
/* What keeps the config from a->agent. Sets a->vetoes if anything does. */
enum obstacle_type storage_obstacle(const struct sched *s, const struct config *config, struct fit_answer *a);
/* For a pending task that fits the offer. True: a check runs, the offer is gone, and the task must book the agent. */
bool storage_delays_launch(struct sched *s, const struct task *t, struct held_offer *o);
/* For a successor whose room is ready. True: the agent of its hold is being checked, so ask again soon. After a failure
 * the room is no longer ready. An agent that offers nothing cannot be checked, and gets the benefit of the doubt. */
bool storage_delays_stop(struct sched *s, const struct room_wait *w);

#endif
