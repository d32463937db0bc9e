/* A backup that is loaded to be restored, separate from the scheduler's state, and the methods that show and change it:
 * listBackups, downloadBackup, stageRecovery, queryRecovery, compareRecovery, deleteRecoveryTasks, relocateRecovery,
 * unloadRecovery. They block on files and on large stores, so they run in libuv's pool, one at a time. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_STAGED_H
#define AURORA_ADMIN_SERVER_BACKUP_STAGED_H

#include "core/methods.h"
#include "core/store/answer_tasks.h"
#include "core/store/image.h"

/* Zero-initialised: no backup is loaded. */
struct staged {
    struct store *store; /* NULL: none */
    int64_t timestamp_ms;
    struct image *present; /* the scheduler's state, which the caller lends for compareRecovery and relocateRecovery */
    bool is_relocated;
};

bool staged_serves(const struct method *m);
/* Runs the method on the backups in dir (NULL: -backup_dir is unset). *r is OK and without details. Its new parts are
 * in a, except for tasks, which are listed in *ret_tasks and valid until the next call. Returns false if an
 * argument is invalid; the code is then ERROR, as in Aurora. */
bool staged_run(struct staged *g, const char *dir, const struct method *m, const void *args, struct api_response *r,
                struct answer_tasks *ret_tasks, struct arena *a);
void staged_release(struct staged *g);

/* Sets the response code and adds a message, which may be NULL. */
void response_fail(struct api_response *r, struct arena *a, enum api_response_code code, const char *text);

#endif
