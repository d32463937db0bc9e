#include "core/store/secret_records.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/launch/task_secrets.h"
#include "core/store/store_impl.h"

#include <assert.h>

struct key_space {
    char text[2 * LIMIT_IDENTIFIER_BYTES + 1];
};

/* "role/name", in `space`. */
static struct str key_of(struct str role, struct str name, struct key_space *space)
{
    assert(role.n <= LIMIT_IDENTIFIER_BYTES);
    assert(name.n <= LIMIT_IDENTIFIER_BYTES);
    memcpy(space->text, role.p, role.n);
    space->text[role.n] = '/';
    memcpy(space->text + role.n + 1, name.p, name.n);
    return (struct str){ space->text, role.n + 1 + name.n };
}

const struct api_stored_secret *store_secret(const struct store *s, struct str role, struct str name)
{
    if (!s->secrets.first || !secret_name_valid(role) || !secret_name_valid(name)) return NULL;
    struct key_space space;
    return record_get(&s->secrets, key_of(role, name, &space));
}

const struct api_stored_secret *store_next_secret(const struct store *s, const struct api_stored_secret *previous)
{
    struct key_space space;
    struct map_link *next = s->secrets.first;
    if (previous) next = map_find(&s->secrets, key_of(previous->role, previous->name, &space))->next;
    return next ? record_of(next)->obj : NULL;
}

uint32_t store_secret_count(const struct store *s)
{
    return map_count(&s->secrets);
}

int store_apply_secret(struct store *s, const struct api_stored_secret *secret)
{
    if (!secret_name_valid(secret->role) || !secret_name_valid(secret->name)) return ERR_INVALID;
    struct key_space space;
    struct str key = key_of(secret->role, secret->name, &space);

    if (!secret->ciphertext.p) {
        record_remove(s, &s->secrets, key);
        return 0;
    }
    if (!secret->key_id.p || !secret->user.p) return ERR_INVALID;
    return record_put(s, &s->secrets, key, &api_stored_secret_desc, secret);
}
