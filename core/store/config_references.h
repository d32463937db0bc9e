/* With -dlog_config_references, an op in the log names a task that has the same config, instead of repeating that
 * (docs/reference/replicas.md#tools has the format).
 *
 * A reference means the config that the named task has at that point of the log. It depends only on the stored tasks,
 * so writers and readers keep no table that a snapshot, a truncation or a failover could invalidate.
 *
 * In memory an op has both the reference and the config. Only the log omits the config. store_apply() rejects that
 * form, as every earlier release does. */
#ifndef AURORA_CORE_STORE_CONFIG_REFERENCES_H
#define AURORA_CORE_STORE_CONFIG_REFERENCES_H

#include "core/store/store.h"

/* The `configOf` of a task that keeps its config. */
#define CONFIG_OF_SAME_TASK STR("")

/* A stored task whose config->api is `config`, or NULL. Looks only at the tasks of its job that changed last. */
const struct task *store_task_with_config(const struct store *s, const struct api_task_config *config);

bool op_has_references(const struct api_op *op);
/* tbinary_write() of the op as the log has it. */
int op_write_for_log(struct buf *out, const struct api_op *op);
/* Fills in the configs of an op that was decoded from the log, which must be the next one to apply. They are valid
 * until the op after it. ERR_INVALID: a reference names no task. */
int op_resolve_references(const struct store *s, const struct api_op *op);

#endif
