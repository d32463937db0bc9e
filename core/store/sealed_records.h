/* Records of features that have a secret part, FeatureRecord.sealed. It is encrypted like a stored secret, so key
 * rotation and backups cover both. Its role is SEALED_ROLE, which no secret can have, except in a
 * DELETED_SECRET. */
#ifndef AURORA_CORE_STORE_SEALED_RECORDS_H
#define AURORA_CORE_STORE_SEALED_RECORDS_H

#include "core/store/feature_records.h"

#define SEALED_ROLE ".record"
/* How the id of a key begins that exists only in the memory of a leader without -secrets_key_file. */
#define TRANSIENT_KEY_PREFIX "~"

bool sealed_is_transient(const struct api_stored_secret *sealed);
/* The records that need a key of -secrets_key_file: the first one for NULL, and NULL after the last. */
const struct api_feature_record *store_next_sealed(const struct store *s, const struct api_feature_record *after);

#endif
