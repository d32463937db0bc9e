#include "admin/server/backup/backup_secrets.h"

#include "core/base/buf.h"
#include "core/store/sealed_records.h"

static void add_key(struct str id, struct str ids[LIMIT_SECRET_KEYS], uint32_t *n)
{
    if (*n < LIMIT_SECRET_KEYS && !strs_contain(ids, *n, id)) ids[(*n)++] = id;
}

uint32_t backup_secrets_keys(const struct store *backup, struct str ids[LIMIT_SECRET_KEYS])
{
    struct stored_secrets all = store_secrets(backup, (struct str){ 0 });
    uint32_t n_ids = 0;
    for (uint32_t k = 0; k < all.n; k++) add_key(all.v[k]->key_id, ids, &n_ids);
    for (const struct api_feature_record *r = NULL; (r = store_next_sealed(backup, r));)
        add_key(r->sealed->key_id, ids, &n_ids);
    return n_ids;
}

struct str backup_secrets_text(const struct store *backup, struct arena *a)
{
    uint32_t n = store_secrets(backup, (struct str){ 0 }).n;
    for (const struct api_feature_record *r = NULL; (r = store_next_sealed(backup, r));) n++;
    if (!n) return (struct str){ 0 };

    struct str ids[LIMIT_SECRET_KEYS];
    struct buf list = { 0 };
    uint32_t n_ids = backup_secrets_keys(backup, ids);
    for (uint32_t i = 0; i < n_ids; i++) buf_addf(&list, "%s%.*s", i ? ", " : "", STR_ARG(ids[i]));

    struct str text =
        arena_strf(a,
                   "The backup has only the ciphertext of %u stored secret%s, and no key. Decrypting needs "
                   "the key%s %s in -secrets_key_file.",
                   n, n == 1 ? "" : "s", n_ids == 1 ? "" : "s", buf_cstr(&list));
    buf_release(&list);
    return text;
}

struct str backup_secrets_loss_text(const struct store *backup, const struct store *present, struct arena *a)
{
    uint32_t n = 0;
    struct stored_secrets all = store_secrets(present, (struct str){ 0 });
    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_stored_secret *e = all.v[i];
        const struct api_stored_secret *saved = store_secret(backup, e->role, e->environment, e->name);
        n += !saved || saved->changed_ms != e->changed_ms;
    }
    if (!n) return (struct str){ 0 };
    return arena_strf(a, "Restoring it loses the present value of %u stored secret%s.", n, n == 1 ? "" : "s");
}
