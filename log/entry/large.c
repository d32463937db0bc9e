#include "log/entry/large.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/store/config_references.h"
#include "log/entry/entry.h"

#include <assert.h>

void large_transaction_init(struct large_transaction *t)
{
    *t = (struct large_transaction){ 0 };
    deflater_init(&t->deflater);
}

void large_transaction_release(struct large_transaction *t)
{
    deflater_release(&t->deflater);
    buf_release(&t->plain);
    part_release(&t->ops);
}

int large_transaction_add(struct large_transaction *t, const struct api_op *op)
{
    int err = op_write_for_log(&t->plain, op);
    if (!err) t->n_ops++;
    return err;
}

int large_transaction_pack(struct large_transaction *t)
{
    struct part p = { 0 };
    if (t->plain.len > LIMIT_LOG_ENTRY_BYTES - ENTRY_TRANSACTION_FRAME - t->ops.plain_n) return ERR_TOO_BIG;
    deflater_make(&t->deflater, &t->plain, &p, false);
    part_append(&t->ops, &p);
    part_release(&p);
    return t->ops.deflated.len > LIMIT_LOG_LARGE_BYTES ? ERR_TOO_BIG : 0;
}

/* The operations are put into the frame of an empty transaction, in which only their number is changed. */
int large_transaction_finish(struct large_transaction *t, struct buf *out)
{
    struct entry_transaction frame = { 0 };
    struct deflated_entry e;
    struct part head = { 0 }, tail = { 0 };
    assert(t->plain.len == 0);
    entry_transaction_begin(&frame);
    size_t n = frame.bytes.len;
    frame.n_ops = t->n_ops;
    entry_transaction_end(&frame);
    assert(frame.bytes.len == ENTRY_TRANSACTION_FRAME);
    buf_add(&t->plain, frame.bytes.data, n);
    deflater_make(&t->deflater, &t->plain, &head, false);
    buf_add(&t->plain, frame.bytes.data + n, frame.bytes.len - n);
    deflater_make(&t->deflater, &t->plain, &tail, true);
    deflated_entry_begin(&e, out);
    deflated_entry_add(&e, &head);
    deflated_entry_add(&e, &t->ops);
    deflated_entry_add(&e, &tail);
    part_release(&head);
    part_release(&tail);
    buf_release(&frame.bytes);
    return deflated_entry_end(&e);
}
