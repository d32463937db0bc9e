/* Small records of features: one table for each RecordKind, by key. The store does not look into them; each feature
 * limits the number and the size of its own, and checks what it reads, because a backup may have been edited.
 *
 * Leaders up to 0.6.0 drop the records, and they are no part of store_hash(). */
#ifndef AURORA_CORE_STORE_FEATURE_RECORDS_H
#define AURORA_CORE_STORE_FEATURE_RECORDS_H

#include "core/store/store.h"

/* NULL: there is none. A record is valid until its next change. */
const struct api_feature_record *store_record(const struct store *s, enum api_record_kind kind, struct str key);
/* In the order in which their keys were first stored: the first one for NULL, and NULL after the last. */
const struct api_feature_record *store_next_record(const struct store *s, enum api_record_kind kind,
                                                   const struct api_feature_record *after);
uint32_t store_record_count(const struct store *s, enum api_record_kind kind);
/* The records of DELETED_SECRET that a role has, or a secret with this key. */
uint32_t store_kept_value_count(const struct store *s, struct str owner);

/* For store_apply() and store_reset(). */
int store_apply_record(struct store *s, const struct api_feature_record *r);
void store_clear_records(struct store *s);

#endif
