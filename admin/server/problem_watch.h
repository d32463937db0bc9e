/* Puts the problems of the cluster and of this process into the list (core/status/problems.h): the master, the other
 * schedulers, backups, snapshots, the disk, certificates and keys. A standby sends its own to the leader. */
#ifndef AURORA_ADMIN_SERVER_PROBLEM_WATCH_H
#define AURORA_ADMIN_SERVER_PROBLEM_WATCH_H

struct app;
struct problem_watch;

/* Looks once a second, until app_stop(). All other parts must be open. */
struct problem_watch *problem_watch_start(struct app *a);
/* Looks now, so that a client that has just repaired something is not told otherwise. w may be NULL, also below. */
void problem_watch_refresh(struct problem_watch *w);
/* After uv_run(). */
void problem_watch_free(struct problem_watch *w);

#endif
