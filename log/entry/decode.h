/* Decodes an entry in parts, so that memory use does not grow with its size: an entry may be 2 GiB long, and longer
 * when inflated. The decoder can read everything that this program, its earlier versions and Java Aurora write. */
#ifndef AURORA_LOG_ENTRY_DECODE_H
#define AURORA_LOG_ENTRY_DECODE_H

#include "core/store/store.h"
#include "log/entry/values.h"

#include <zlib.h>

/* An operation that saves many tasks is decoded in parts. A part ends when it reaches either limit. */
#define ENTRY_PART_TASKS 200
#define ENTRY_PART_BYTES (1u << 20)

enum entry_kind { ENTRY_NOOP, ENTRY_TRANSACTION, ENTRY_SNAPSHOT };

/* Must not be moved while in use. */
struct entry_decoder {
    enum entry_kind kind;
    bool deflated;
    bool deduplicated;    /* the snapshot lists tasks and configs separately */
    int64_t timestamp_ms; /* of a snapshot, after entry_decoder_state() */
    struct values values;
    z_stream z;
    int z_status;
    uint32_t adler; /* of the bytes inflated so far */
    /* The position in a transaction: the number of operations left in the list, and of tasks left in the operation. */
    uint32_t ops, tasks;
    bool in_save_tasks;
};

/* All of these return 0 or ERR_CORRUPT, with the reason appended to why. */

/* The entry's bytes must stay valid until entry_decoder_release(), which must be called even after an error. */
int entry_decoder_init(struct entry_decoder *d, struct str entry, struct buf *why);
/* For an ENTRY_TRANSACTION: decodes the next operation into the arena; *ret is NULL at the end. An operation that saves
 * many tasks is returned in several parts. */
int entry_decoder_op(struct entry_decoder *d, struct arena *a, const struct api_op **ret, struct buf *why);
/* For an ENTRY_SNAPSHOT: reads the state into a new store. After a failure the store can only be freed. */
int entry_decoder_state(struct entry_decoder *d, struct store *s, struct buf *why);
void entry_decoder_release(struct entry_decoder *d);

/* Returns the compressed bytes of a deflated entry; unset for a plain one. They may be longer than other strings. */
struct str entry_deflated_part(struct str entry);

#endif
