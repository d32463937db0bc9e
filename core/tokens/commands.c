#include "core/tokens/commands.h"

#include "core/base/limits.h"
#include "core/sched/read.h"
#include "core/tokens/token_text.h"
#include "core/tokens/tokens.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define DAY_SECS INT64_C(86400)

enum { DEFAULT_DAYS = 90, LONGEST_DAYS = 36500, EARLIER_HASHES = 4 };
enum { TOKEN_WORK = 4 }; /* copying a token without its grants, in rows */

/* The message leaves out what it got, which may be a token's value. */
static bool name_ok(struct command *c, struct str name)
{
    if (token_name_valid(name)) return true;
    return REJECT(c,
                  "The name of a token must have 1 to %d letters, digits or '_.-', and start with a letter or digit.",
                  LIMIT_TOKEN_NAME_BYTES);
}

static void respond_with(struct command *c, struct api_token *tokens, uint32_t n)
{
    struct api_tokens_result *r = ARENA_NEW(c->a, struct api_tokens_result);
    *r = (struct api_tokens_result){ .has_tokens = true, .tokens = tokens, .n_tokens = n };
    command_result(c)->tokens_result = r;
}

static void save_and_respond(struct command *c, struct api_stored_token *stored)
{
    struct api_feature_record record = token_record(stored);
    step_save_record(&c->s->step, &record);
    respond_with(c, token_describe(stored->token, c->s->wall_ms, c->a), 1);
}

/* ---------------- createToken ---------------- */

static bool request_ok(struct command *c, const struct api_create_token_args *args)
{
    if (!name_ok(c, args->token_name)) return false;
    if (!token_hash_valid(args->hash)) return REJECT(c, "hash must be a SHA-256 in 64 lowercase hex digits.");
    if (args->lifetime_secs < 0 || args->lifetime_secs > LONGEST_DAYS * DAY_SECS)
        return REJECT(c, "The lifetime must be from 0 to %d days (got %" PRId64 " seconds).", LONGEST_DAYS,
                      args->lifetime_secs);
    return command_ready(c);
}

/* NULL if all are valid. */
static const struct api_token *oldest_invalid_token(const struct sched *s)
{
    const struct api_token *oldest = NULL;
    for (const struct api_stored_token *e = NULL; (e = token_next(s->store, e));) {
        if (token_state(e->token, s->wall_ms) == API_TOKEN_STATE_VALID) continue;
        if (!oldest || e->token->created_ms < oldest->created_ms) oldest = e->token;
    }
    return oldest;
}

/* `old` had the name before, or is NULL. */
static void store_new_token(struct command *c, const struct api_stored_token *old)
{
    const struct api_create_token_args *args = c->args;
    struct api_token token = { .name = args->token_name,
                               .created_by = c->ev->command.user,
                               .n_grants = args->n_grants };
    THRIFT_SET(&token, grants, args->grants);
    THRIFT_SET(&token, created_ms, c->s->wall_ms);
    int64_t lifetime_secs = args->has_lifetime_secs ? args->lifetime_secs : DEFAULT_DAYS * DAY_SECS;
    if (lifetime_secs) THRIFT_SET(&token, expires_ms, c->s->wall_ms + lifetime_secs * 1000);

    struct str earlier[EARLIER_HASHES];
    uint32_t n = 0;
    if (old && old->hash.p) earlier[n++] = arena_str(c->a, old->hash);
    for (uint32_t i = 0; old && i < old->n_earlier_hashes && n < EARLIER_HASHES; i++)
        earlier[n++] = arena_str(c->a, old->earlier_hashes[i]);

    struct api_stored_token stored = { .token = &token, .hash = args->hash, .n_earlier_hashes = n };
    THRIFT_SET(&stored, earlier_hashes, earlier);
    save_and_respond(c, &stored);
}

void cmd_create_token(struct command *c)
{
    const struct api_create_token_args *args = c->args;
    if (!request_ok(c, args)) return;

    /* A call with the hash of a valid token is a retry, and gets the token as it is stored. */
    const struct api_stored_token *old = token_find(c->s->store, args->token_name);
    if (old && token_state(old->token, c->s->wall_ms) == API_TOKEN_STATE_VALID) {
        if (str_eq(old->hash, args->hash))
            respond_with(c, token_describe(old->token, c->s->wall_ms, c->a), 1);
        else
            REJECT(c, "The token %s exists. Choose another name, or revoke it first.", args->token_name.p);
        return;
    }

    /* A late retry must not undo a revocation. */
    if (old && (str_eq(old->hash, args->hash) || token_has_replaced(old, args->hash))) {
        REJECT(c, "This value of the token %s has expired or was revoked. Make a new one.", args->token_name.p);
        return;
    }

    bool is_full = !old && store_record_count(c->s->store, API_RECORD_KIND_TOKEN) >= LIMIT_TOKENS;
    const struct api_token *dropped = is_full ? oldest_invalid_token(c->s) : NULL;
    if (is_full && !dropped) {
        REJECT(c, "The cluster can have at most %d valid tokens. Revoke one first.", LIMIT_TOKENS);
        return;
    }
    if (command_is_dry(c, "create the token %s.", args->token_name.p)) return;

    if (dropped) step_remove_record(&c->s->step, API_RECORD_KIND_TOKEN, arena_str(c->a, dropped->name));
    store_new_token(c, old);
}

/* ---------------- listTokens and revokeToken ---------------- */

struct listing {
    struct batched_read read; /* first member */
    uint32_t at;              /* in the image */
    struct api_token *tokens;
    uint32_t n, capacity;
};

static bool list_next_batch(struct sched *s, struct batched_read *read)
{
    struct listing *l = (struct listing *)read;
    for (uint32_t work = 0; work < LIMIT_READ_ROWS; work++) {
        const struct record_row *row = image_next_row(read->image, IMAGE_FEATURE_RECORDS, &l->at);
        if (!row) return false;
        const struct api_stored_token *stored = token_of_record(row->value);
        if (!stored) continue;

        assert(l->n < l->capacity);
        l->tokens[l->n++] = *token_describe(stored->token, s->wall_ms, &read->arena);
        work += TOKEN_WORK + stored->token->n_grants;
    }
    return true;
}

static int by_name(const void *a, const void *b)
{
    return str_cmp(((const struct api_token *)a)->name, ((const struct api_token *)b)->name);
}

static void finish_listing(struct command *c, struct batched_read *read)
{
    const struct listing *l = (struct listing *)read;
    if (l->n) qsort(l->tokens, l->n, sizeof(*l->tokens), by_name);
    respond_with(c, l->tokens, l->n);
}

void cmd_list_tokens(struct command *c)
{
    static const struct batched_read_kind kind = { list_next_batch, finish_listing };
    if (!command_ready(c)) return;

    struct listing *l = xcalloc(1, sizeof(*l));
    l->capacity = store_record_count(c->s->store, API_RECORD_KIND_TOKEN);
    l->tokens = ARENA_ARRAY(&l->read.arena, struct api_token, l->capacity);
    l->read.image = image_open(c->s->store, IMAGE_FEATURE_RECORDS);
    batched_read_start(c, &l->read, &kind);
}

void cmd_revoke_token(struct command *c)
{
    const struct api_revoke_token_args *args = c->args;
    if (!name_ok(c, args->token_name) || !command_ready(c)) return;
    const struct api_stored_token *old = token_find(c->s->store, args->token_name);
    if (!old) {
        REJECT(c, "There is no token %s.", args->token_name.p);
        return;
    }
    if (command_is_dry(c, "revoke the token %s.", args->token_name.p)) return;

    /* A retry keeps the first time and user. */
    struct api_stored_token *revoked = thrift_clone(&api_stored_token_desc, old, &c->s->step.scratch);
    if (!revoked->token->revoked_ms) {
        THRIFT_SET(revoked->token, revoked_ms, c->s->wall_ms);
        revoked->token->revoked_by = c->ev->command.user;
    }
    save_and_respond(c, revoked);
}
