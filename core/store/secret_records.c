#include "core/store/secret_records.h"

#include "core/base/err.h"
#include "core/launch/task_secrets.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* How many secrets sort before this one. */
static uint32_t count_before(const struct store *s, struct str role, struct str name, struct str environment)
{
    uint32_t low = 0, high = s->n_sorted_secrets;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = str_cmp(s->sorted_secrets[middle]->role, role);
        if (!order) order = str_cmp(s->sorted_secrets[middle]->name, name);
        if (!order) order = str_cmp(s->sorted_secrets[middle]->environment, environment);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct stored_secrets store_secrets(const struct store *s, struct str role)
{
    struct stored_secrets all = { s->sorted_secrets, s->n_sorted_secrets };
    if (!role.p || !all.n) return all;

    /* Names are ASCII. */
    uint32_t first = count_before(s, role, STR(""), STR("")), end = count_before(s, role, STR("\xff"), STR(""));
    return (struct stored_secrets){ all.v + first, end - first };
}

const struct api_stored_secret *store_secret(const struct store *s, struct str role, struct str environment,
                                             struct str name)
{
    uint32_t at = count_before(s, role, name, environment);
    if (at == s->n_sorted_secrets) return NULL;
    const struct api_stored_secret *found = s->sorted_secrets[at];
    return str_eq(found->role, role) && str_eq(found->name, name) && str_eq(found->environment, environment) ? found
                                                                                                             : NULL;
}

const struct api_stored_secret *store_job_secret(const struct store *s, const struct api_job_key *job, struct str name)
{
    const struct api_stored_secret *own = store_secret(s, job->role, job->environment, name);
    return own ? own : store_secret(s, job->role, (struct str){ 0 }, name);
}

struct str stored_secret_key(const struct api_stored_secret *secret, struct arena *a)
{
    return str_c(secret_path(secret->role, secret->environment, secret->name, a));
}

static struct map *table_of(struct store *s, const struct api_stored_secret *secret)
{
    return secret->environment.p ? &s->records[API_RECORD_KIND_ENVIRONMENT_SECRET] : &s->secrets;
}

/* Returns the stored copy, or NULL if the secret cannot be stored. */
static const struct api_stored_secret *put_record(struct store *s, struct str key, struct api_stored_secret secret)
{
    struct map *table = table_of(s, &secret);
    if (!secret.environment.p) {
        if (record_put(s, table, key, &api_stored_secret_desc, &secret) != 0) return NULL;
        return record_get(table, key);
    }

    struct api_feature_record r = { .key = key, .environment_secret = &secret };
    THRIFT_SET(&r, kind, API_RECORD_KIND_ENVIRONMENT_SECRET);
    if (record_put(s, table, key, &api_feature_record_desc, &r) != 0) return NULL;
    return ((const struct api_feature_record *)record_get(table, key))->environment_secret;
}

static int put_secret(struct store *s, struct str key, uint32_t at, const struct api_stored_secret *secret)
{
    bool is_new = !record_get(table_of(s, secret), key);
    const struct api_stored_secret *stored = put_record(s, key, *secret);
    if (!stored) return ERR_INVALID;

    if (is_new) {
        uint32_t n = s->n_sorted_secrets++;
        ARRAY_GROW(s->sorted_secrets, n + 1, s->cap_sorted_secrets);
        memmove(s->sorted_secrets + at + 1, s->sorted_secrets + at, (n - at) * sizeof(void *));
    }
    s->sorted_secrets[at] = stored;
    return 0;
}

static void remove_secret(struct store *s, struct map *table, struct str key, uint32_t at)
{
    if (!record_get(table, key)) return;
    assert(at < s->n_sorted_secrets);
    record_remove(s, table, key);
    s->n_sorted_secrets--;
    memmove(s->sorted_secrets + at, s->sorted_secrets + at + 1, (s->n_sorted_secrets - at) * sizeof(void *));
}

int store_apply_secret(struct store *s, const struct api_stored_secret *secret)
{
    if (!secret_name_valid(secret->role) || !secret_name_valid(secret->name)) return ERR_INVALID;
    if (secret->environment.p && !identifier_valid(secret->environment)) return ERR_INVALID;
    if (secret->ciphertext.p && (!secret->key_id.p || !secret->user.p)) return ERR_INVALID;

    struct arena scratch = { 0 };
    struct str key = stored_secret_key(secret, &scratch);
    uint32_t at = count_before(s, secret->role, secret->name, secret->environment);
    int err = 0;
    if (secret->ciphertext.p)
        err = put_secret(s, key, at, secret);
    else
        remove_secret(s, table_of(s, secret), key, at);
    arena_release(&scratch);
    return err;
}

int store_apply_environment_secret(struct store *s, const struct api_feature_record *r)
{
    if (!r->environment_secret || !r->environment_secret->environment.p) return ERR_INVALID;
    return store_apply_secret(s, r->environment_secret);
}

void store_clear_secrets(struct store *s)
{
    record_clear(s, &s->secrets);
    free(s->sorted_secrets);
    s->sorted_secrets = NULL;
    s->n_sorted_secrets = s->cap_sorted_secrets = 0;
}
