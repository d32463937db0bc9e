/* Where stored secrets are kept. The core has no key, so it sees only their ciphertext. Like the records of volumes,
 * they are dropped by older leaders, and are no part of store_hash(). */
#ifndef AURORA_CORE_STORE_SECRET_RECORDS_H
#define AURORA_CORE_STORE_SECRET_RECORDS_H

#include "core/store/store.h"

/* Sorted by role and name. */
struct stored_secrets {
    const struct api_stored_secret *const *v;
    uint32_t n;
};

/* Those of a role, or all if it is unset. The array is valid until any secret changes. */
struct stored_secrets store_secrets(const struct store *s, struct str role);
/* Valid until that secret changes. NULL: there is none. */
const struct api_stored_secret *store_secret(const struct store *s, struct str role, struct str name);

/* For store_apply(). A record without ciphertext is a removal. */
int store_apply_secret(struct store *s, const struct api_stored_secret *secret);
void store_clear_secrets(struct store *s);

#endif
