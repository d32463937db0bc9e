/* Where stored secrets are kept. The core has no key, so it sees only their ciphertext. Like the records of volumes,
 * they are dropped by older leaders, and are no part of store_hash(). */
#ifndef AURORA_CORE_STORE_SECRET_RECORDS_H
#define AURORA_CORE_STORE_SECRET_RECORDS_H

#include "core/store/store.h"

/* Results are valid until the next change of that secret. NULL: there is none. */
const struct api_stored_secret *store_secret(const struct store *s, struct str role, struct str name);
/* The secret that was first stored after `previous`, or the first of all for NULL. */
const struct api_stored_secret *store_next_secret(const struct store *s, const struct api_stored_secret *previous);
uint32_t store_secret_count(const struct store *s);

/* For store_apply(). A record without ciphertext is a removal. */
int store_apply_secret(struct store *s, const struct api_stored_secret *secret);

#endif
