/* Compresses a transaction in libuv's thread pool before it is written. A transaction with many tasks of one job is
 * mostly repetition, above all if each has its whole config.
 *
 * Compression is optional. A write waits only briefly for the pool, which other work may occupy. */
#ifndef AURORA_LOG_DEFLATION_H
#define AURORA_LOG_DEFLATION_H

#include "core/base/buf.h"

#include <uv.h>

/* Smaller entries are written sooner than they reach another thread. */
#define DEFLATION_MIN_BYTES ((size_t)32 << 10)
/* With less for each task, the configs are tiny, and compressing costs more than it saves. */
#define DEFLATION_MIN_TASK_BYTES ((size_t)2 << 10)
#define DEFLATION_WAIT_MS 100

struct deflation;

/* `deflated` is the compressed entry, which the callback then owns. NULL: the plain entry must be written. */
typedef void (*deflation_cb)(struct buf *deflated, void *arg);

struct deflation *deflation_new(uv_loop_t *loop, deflation_cb cb, void *arg);
/* Returns false if the entry must be written as it is; otherwise the callback follows. The entry must not change until
 * it is passed to deflation_release_entry(). */
bool deflation_start(struct deflation *d, const struct buf *entry);
bool deflation_is_awaited(const struct deflation *d);
/* Releases an entry, as soon as no pool thread reads it. No callback follows for it. */
void deflation_release_entry(struct deflation *d, struct buf *entry);
/* All entries must have been released. Does not wait for the pool. */
void deflation_close(struct deflation *d);

#endif
