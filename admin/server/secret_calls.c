#include "admin/server/secret_calls.h"

#include "core/base/logline.h"
#include "core/sched/repeat.h"
#include "core/store/sealed_records.h"

/* NULL without keys. */
static struct secret_input *input_new(const struct secret_keys *keys, struct arena *a)
{
    if (!keys->n) return NULL;
    struct str *ids = ARENA_ARRAY(a, struct str, keys->n);
    for (uint32_t i = 0; i < keys->n; i++) ids[i] = str_c(keys->v[i].id);

    struct secret_input *in = ARENA_NEW(a, struct secret_input);
    *in = (struct secret_input){ .key_ids = ids, .n_keys = keys->n };
    return in;
}

/* Returns NULL, or the end of a sentence about the value. */
static const char *value_of(const struct api_set_secret_args *args, struct str *ret, struct arena *a)
{
    if (!args->value.p && !args->bytes.p) return "is missing: send \"value\" or \"bytes\"";
    if (args->value.p && args->bytes.p) return "is ambiguous: send only one of \"value\" and \"bytes\"";
    return secret_value_of(arena_str(a, args->value.p ? args->value : args->bytes), ret, a);
}

static bool store_has_value(const struct secret_keys *keys, const struct store *store,
                            const struct api_stored_secret *secret, struct str value, struct arena *a)
{
    if (!secret->role.p || !secret->name.p) return false;
    const struct api_stored_secret *stored = store_secret(store, secret->role, secret->environment, secret->name);
    struct str old;
    if (!stored || secret_decrypt(keys, stored, &old, a)) return false;

    /* Compare digests, so that the time of the call says nothing about the stored value. */
    return str_eq(secret_digest(&keys->v[0], old, a), secret_digest(&keys->v[0], value, a));
}

static void encrypt_value(const struct secret_keys *keys, const struct store *store, struct sched_event *ev,
                          struct arena *a)
{
    const struct api_set_secret_args *sent = ev->command.args;
    struct api_set_secret_args *args = ARENA_NEW(a, struct api_set_secret_args);
    *args = (struct api_set_secret_args){ .role = sent->role, .name = sent->name, .environment = sent->environment };
    ev->command.args = args;

    struct api_set_secret_args hashed = *args;
    struct secret_input *in = input_new(keys, a);
    struct str value = { 0 };
    if (in) in->problem = value_of(sent, &value, a);
    if (in && !in->problem) {
        struct api_stored_secret *secret = ARENA_NEW(a, struct api_stored_secret);
        *secret =
            (struct api_stored_secret){ .role = sent->role, .name = sent->name, .environment = sent->environment };
        secret_encrypt(&keys->v[0], value, secret, a);
        in->encrypted = secret;
        in->n_encrypted = 1;
        bool *is_unchanged = ARENA_NEW(a, bool);
        *is_unchanged = store_has_value(keys, store, secret, value, a);
        in->is_unchanged = is_unchanged;
        hashed.bytes = secret_digest(&keys->v[0], value, a);
    }
    ev->command.secrets = in;

    /* The hash of a call with an Idempotency-Key is stored, and one of the value itself would confirm a guess. */
    ev->command.options.hash = repeat_hash(ev->command.method, ev->command.user, &hashed);
}

/* Returns a deep copy with the first key, because storing it frees the old record. NULL: it is not in this batch. */
static struct api_stored_secret *reencrypt(const struct secret_keys *keys, const struct api_stored_secret *e,
                                           struct secret_input *in, struct arena *a)
{
    const struct secret_key *key = secret_keys_find(keys, e->key_id);
    struct str value;
    if (key == &keys->v[0]) return NULL;

    if (key && in->n_encrypted + in->n_records == LIMIT_REENCRYPTED_SECRETS) {
        in->n_remaining++;
        return NULL;
    }
    if (!key || secret_decrypt(keys, e, &value, a)) {
        in->n_unreadable++;
        return NULL;
    }

    struct api_stored_secret *copy = thrift_clone(&api_stored_secret_desc, e, a);
    secret_encrypt(&keys->v[0], value, copy, a);
    return copy;
}

static void encrypt_next_batch(const struct secret_keys *keys, const struct store *store, struct sched_event *ev,
                               struct arena *a)
{
    struct secret_input *in = input_new(keys, a);
    if (!in) return;
    struct api_stored_secret *batch = ARENA_ARRAY(a, struct api_stored_secret, LIMIT_REENCRYPTED_SECRETS);
    struct api_feature_record *records = ARENA_ARRAY(a, struct api_feature_record, LIMIT_REENCRYPTED_SECRETS);
    in->encrypted = batch;
    in->records = records;
    ev->command.secrets = in;

    struct stored_secrets all = store_secrets(store, (struct str){ 0 });
    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_stored_secret *copy = reencrypt(keys, all.v[i], in, a);
        if (copy) batch[in->n_encrypted++] = *copy;
    }

    for (const struct api_feature_record *r = NULL; (r = store_next_sealed(store, r));) {
        struct api_stored_secret *sealed = reencrypt(keys, r->sealed, in, a);
        if (!sealed) continue;
        struct api_feature_record *copy = thrift_clone(&api_feature_record_desc, r, a);
        copy->sealed = sealed;
        records[in->n_records++] = *copy;
    }
}

/* A ciphertext is bound to its environment, so each value is encrypted again for the target. */
static void encrypt_copies(const struct secret_keys *keys, const struct store *store, struct sched_event *ev,
                           struct arena *a)
{
    const struct api_copy_secrets_args *args = ev->command.args;
    struct secret_input *in = input_new(keys, a);
    ev->command.secrets = in;
    if (!in || !args->role.n || !args->source.n) return;

    struct api_stored_secret *batch = ARENA_ARRAY(a, struct api_stored_secret, LIMIT_REENCRYPTED_SECRETS);
    bool *is_unchanged = ARENA_ARRAY(a, bool, LIMIT_REENCRYPTED_SECRETS);
    in->encrypted = batch;
    in->is_unchanged = is_unchanged;
    struct stored_secrets all = store_secrets(store, args->role);
    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_stored_secret *source = all.v[i];
        if (!str_eq(source->environment, args->source)) continue;
        if (args->after.n && str_cmp(source->name, args->after) <= 0) continue;

        struct str value;
        if (in->n_encrypted == LIMIT_REENCRYPTED_SECRETS) {
            in->n_remaining++;
        } else if (secret_decrypt(keys, source, &value, a)) {
            in->n_unreadable++;
        } else {
            struct api_stored_secret *copy = &batch[in->n_encrypted++];
            *copy = (struct api_stored_secret){ .role = args->role,
                                                .name = arena_str(a, source->name),
                                                .environment = args->environment };
            secret_encrypt(&keys->v[0], value, copy, a);
            is_unchanged[copy - batch] = store_has_value(keys, store, copy, value, a);
        }
    }
}

void secret_calls_prepare(const struct app *a, struct sched_event *ev, struct arena *scratch)
{
    const struct secret_keys *keys = &a->settings->secret_keys;
    enum api_method method = method_id(ev->command.method);
    if (method == API_METHOD_SET_SECRET) encrypt_value(keys, sched_store(a->sched), ev, scratch);
    if (method == API_METHOD_LIST_SECRETS) ev->command.secrets = input_new(keys, scratch);
    if (method == API_METHOD_COPY_SECRETS) encrypt_copies(keys, sched_store(a->sched), ev, scratch);
    if (method == API_METHOD_REENCRYPT_SECRETS) encrypt_next_batch(keys, sched_store(a->sched), ev, scratch);
}

int64_t secret_calls_count_unreadable(void *app)
{
    const struct app *a = app;
    return secret_keys_count_unreadable(&a->settings->secret_keys, sched_store(a->sched));
}

void secret_calls_report_keys(const struct app *a)
{
    const struct secret_keys *keys = &a->settings->secret_keys;
    if (keys->n) logline(LOG_INFO, "secret-keys", "keys=%u encrypts=%s", keys->n, keys->v[0].id);

    uint32_t n = secret_keys_count_unreadable(keys, sched_store(a->sched));
    if (n)
        logline(LOG_ERROR, "secrets-unreadable", "secrets=%u reason=\"%s; new tasks that use them stay pending\"", n,
                keys->n ? "-secrets_key_file lacks their key" : "-secrets_key_file is not set");
}
