/* Stored tokens, by name. The client makes a token's value, and only its hash is stored. A token that has expired or
 * was revoked stays until its name or its space is needed, so that its holder learns why it no longer works.
 * admin/api/auth/grants.h says what a token allows. */
#ifndef AURORA_CORE_TOKENS_TOKENS_H
#define AURORA_CORE_TOKENS_TOKENS_H

#include "core/store/feature_records.h"

/* NULL: there is none. A token is valid until its next change. */
const struct api_stored_token *token_find(const struct store *s, struct str name);
/* The first one for NULL, and NULL after the last. */
const struct api_stored_token *token_next(const struct store *s, const struct api_stored_token *after);
/* NULL if the record is of another kind, or incomplete, as in an edited backup. */
const struct api_stored_token *token_of_record(const struct api_feature_record *r);
/* The record that stores the token. It points into it. */
struct api_feature_record token_record(struct api_stored_token *stored);

enum api_token_state token_state(const struct api_token *t, int64_t now_ms);
/* Whether a --deploy grant covers some job of the environment. */
bool token_deploys_to(const struct api_token *t, struct str role, struct str environment);
/* Whether an earlier token of this name had the hash. */
bool token_has_replaced(const struct api_stored_token *stored, struct str hash);
/* Whether it is in use, and its users will soon be locked out or just have been. */
bool token_needs_renewal(const struct api_token *t, int64_t now_ms);
/* A copy for a response. */
struct api_token *token_describe(const struct api_token *t, int64_t now_ms, struct arena *a);

#endif
