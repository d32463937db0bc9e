/* Keeps the checkpoints of all agents (volumes.h). They are written and synced in the thread pool, in their order.
 * Until then nothing may rely on them: the master makes no offers, and tasks with a volume wait. */
#ifndef AURORA_MESOS_LOCAL_VOLUME_STORE_H
#define AURORA_MESOS_LOCAL_VOLUME_STORE_H

#include "mesos/local/agent/disk/volume_list.h"

#include <uv.h>

struct volume_store;

/* The path is borrowed. */
struct volume_store *volume_store_new(uv_loop_t *loop, const char *work_dir);
/* The loop first completes the writes that are in progress. */
void volume_store_free(struct volume_store *s);

/* The agent's last list, in `a`. NULL if it is lost or damaged, with a message in err_text. Blocks. */
const volume_list *volume_store_recover(const struct volume_store *s, uint32_t agent, struct arena *a,
                                        struct buf *err_text);
/* Stores the list, and then moves the volumes that have left it to the trash. */
void volume_store_save(struct volume_store *s, uint32_t agent, const volume_list *list);
bool volume_store_is_synced(const struct volume_store *s);
/* Repeats a write that has failed. */
void volume_store_retry(struct volume_store *s);
/* Whether the trash has grown since the last call. */
bool volume_store_has_new_trash(struct volume_store *s);

#endif
