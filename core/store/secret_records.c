#include "core/store/secret_records.h"

#include "core/base/err.h"
#include "core/launch/task_secrets.h"
#include "core/store/store_impl.h"

#include <assert.h>

/* How many secrets sort before this one. */
static uint32_t count_before(const struct store *s, struct str role, struct str name)
{
    uint32_t low = 0, high = map_count(&s->secrets);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = str_cmp(s->sorted_secrets[middle]->role, role);
        if (!order) order = str_cmp(s->sorted_secrets[middle]->name, name);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct stored_secrets store_secrets(const struct store *s, struct str role)
{
    struct stored_secrets all = { s->sorted_secrets, map_count(&s->secrets) };
    if (!role.p || !all.n) return all;

    /* Names are ASCII. */
    uint32_t first = count_before(s, role, STR("")), end = count_before(s, role, STR("\xff"));
    return (struct stored_secrets){ all.v + first, end - first };
}

const struct api_stored_secret *store_secret(const struct store *s, struct str role, struct str name)
{
    uint32_t at = count_before(s, role, name);
    if (at == map_count(&s->secrets)) return NULL;
    const struct api_stored_secret *found = s->sorted_secrets[at];
    return str_eq(found->role, role) && str_eq(found->name, name) ? found : NULL;
}

static int put_secret(struct store *s, struct str key, uint32_t at, const struct api_stored_secret *secret)
{
    uint32_t n = map_count(&s->secrets);
    int err = record_put(s, &s->secrets, key, &api_stored_secret_desc, secret);
    if (err) return err;

    if (map_count(&s->secrets) > n) {
        ARRAY_GROW(s->sorted_secrets, n + 1, s->cap_sorted_secrets);
        memmove(s->sorted_secrets + at + 1, s->sorted_secrets + at, (n - at) * sizeof(void *));
    }
    s->sorted_secrets[at] = record_get(&s->secrets, key);
    return 0;
}

static void remove_secret(struct store *s, struct str key, uint32_t at)
{
    const struct api_stored_secret *stored = record_get(&s->secrets, key);
    if (!stored) return;
    assert(s->sorted_secrets[at] == stored);
    record_remove(s, &s->secrets, key);
    memmove(s->sorted_secrets + at, s->sorted_secrets + at + 1, (map_count(&s->secrets) - at) * sizeof(void *));
}

int store_apply_secret(struct store *s, const struct api_stored_secret *secret)
{
    if (!secret_name_valid(secret->role) || !secret_name_valid(secret->name)) return ERR_INVALID;
    if (secret->ciphertext.p && (!secret->key_id.p || !secret->user.p)) return ERR_INVALID;

    struct arena scratch = { 0 };
    struct str key = arena_strf(&scratch, "%.*s/%.*s", STR_ARG(secret->role), STR_ARG(secret->name));
    uint32_t at = count_before(s, secret->role, secret->name);
    int err = 0;
    if (secret->ciphertext.p)
        err = put_secret(s, key, at, secret);
    else
        remove_secret(s, key, at);
    arena_release(&scratch);
    return err;
}

void store_clear_secrets(struct store *s)
{
    record_clear(s, &s->secrets);
    free(s->sorted_secrets);
    s->sorted_secrets = NULL;
    s->cap_sorted_secrets = 0;
}
