#include "core/tokens/tokens.h"

#include "core/base/wildcard.h"

#define DAY_MS INT64_C(86400000)

enum {
    WARNING_DAYS = 14,
    IN_USE_DAYS = 35, /* a monthly pipeline counts */
};

const struct api_stored_token *token_of_record(const struct api_feature_record *r)
{
    if (r->kind != API_RECORD_KIND_TOKEN || !r->token || !r->token->token) return NULL;
    return str_eq(r->token->token->name, r->key) ? r->token : NULL;
}

const struct api_stored_token *token_find(const struct store *s, struct str name)
{
    if (!name.n) return NULL;
    const struct api_feature_record *r = store_record(s, API_RECORD_KIND_TOKEN, name);
    return r ? token_of_record(r) : NULL;
}

const struct api_stored_token *token_next(const struct store *s, const struct api_stored_token *after)
{
    const struct api_feature_record *r = after ? store_record(s, API_RECORD_KIND_TOKEN, after->token->name) : NULL;
    while ((r = store_next_record(s, API_RECORD_KIND_TOKEN, r)))
        if (token_of_record(r)) return r->token;
    return NULL;
}

struct api_feature_record token_record(struct api_stored_token *stored)
{
    return (struct api_feature_record){
        .has_kind = true, .kind = API_RECORD_KIND_TOKEN, .key = stored->token->name, .token = stored
    };
}

enum api_token_state token_state(const struct api_token *t, int64_t now_ms)
{
    if (t->revoked_ms) return API_TOKEN_STATE_REVOKED;
    if (t->expires_ms && now_ms >= t->expires_ms) return API_TOKEN_STATE_EXPIRED;
    return API_TOKEN_STATE_VALID;
}

bool token_deploys_to(const struct api_token *t, struct str role, struct str environment)
{
    for (const struct api_grant *g = t->grants; g < t->grants + t->n_grants; g++) {
        struct str pattern = g->value;
        if (!g->has_kind || g->kind != API_GRANT_KIND_DEPLOY || !wildcard_matches(str_cut(&pattern, '/'), role))
            continue;
        if (!pattern.n || wildcard_matches(str_cut(&pattern, '/'), environment)) return true;
    }
    return false;
}

bool token_has_replaced(const struct api_stored_token *stored, struct str hash)
{
    return strs_contain(stored->earlier_hashes, stored->n_earlier_hashes, hash);
}

bool token_needs_renewal(const struct api_token *t, int64_t now_ms)
{
    if (t->revoked_ms || !t->expires_ms) return false;
    if (t->used_ms < now_ms - IN_USE_DAYS * DAY_MS) return false;

    /* It counts for a day after its expiry, so that the problem does not end when requests begin to fail. */
    return t->expires_ms <= now_ms + WARNING_DAYS * DAY_MS && t->expires_ms > now_ms - DAY_MS;
}

struct api_token *token_describe(const struct api_token *t, int64_t now_ms, struct arena *a)
{
    struct api_token *copy = thrift_clone(&api_token_desc, t, a);
    THRIFT_SET(copy, state, token_state(t, now_ms));

    /* The store turns an unset time into 0. */
    copy->has_expires_ms = t->expires_ms != 0;
    copy->has_used_ms = t->used_ms != 0;
    copy->has_revoked_ms = t->revoked_ms != 0;
    return copy;
}
