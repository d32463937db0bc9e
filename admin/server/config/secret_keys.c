#include "admin/server/config/secret_keys.h"

#include "core/base/err.h"
#include "core/base/text.h"
#include "core/store/sealed_records.h"
#include "core/base/textfile.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_LETTERS = 44, NONCE_BYTES = 12, TAG_BYTES = 16, PADDING_BYTES = 64 };

/* These calls of OpenSSL fail only without memory or randomness. Going on could store a value unencrypted. */
static void require(bool succeeded)
{
    if (!succeeded) abort();
}

static void hmac(const uint8_t key[SECRET_KEY_BYTES], struct str text, uint8_t out[SECRET_KEY_BYTES])
{
    require(HMAC(EVP_sha256(), key, SECRET_KEY_BYTES, (const uint8_t *)text.p, text.n, out, NULL) != NULL);
}

/* ---------------- the file ---------------- */

static bool parse_key(struct str line, struct secret_key *ret)
{
    uint8_t bytes[KEY_LETTERS], id[SECRET_KEY_BYTES];
    uint32_t n;
    if (line.n > KEY_LETTERS || !text_parse_base64(line, (char *)bytes, &n) || n != SECRET_KEY_BYTES) return false;

    hmac(bytes, STR("aurora secrets: cipher"), ret->for_cipher);
    hmac(bytes, STR("aurora secrets: digest"), ret->for_digest);
    hmac(bytes, STR("aurora secrets: id"), id);
    (void)snprintf(ret->id, sizeof(ret->id), "%02x%02x%02x%02x", id[0], id[1], id[2], id[3]);
    return true;
}

/* Returns NULL, or what is wrong in line *ret_line. */
static const char *parse_keys(struct str text, struct secret_keys *keys, uint32_t *ret_line)
{
    for (*ret_line = 1; text.n; ++*ret_line) {
        struct str line = str_cut(&text, '\n');
        line = str_trim(str_cut(&line, '#'));
        if (!line.n) continue;

        if (keys->n == LIMIT_SECRET_KEYS) return "the file has too many keys";
        if (!parse_key(line, &keys->v[keys->n++]))
            return "a key must be 32 bytes in base64, as from 'head -c 32 /dev/urandom | base64'";
    }
    *ret_line = 1;
    return keys->n ? NULL : "the file has no key; 'head -c 32 /dev/urandom | base64' prints one";
}

int secret_keys_read(struct secret_keys *keys, const char *path, struct str text, struct buf *err_text)
{
    struct secret_keys found = { 0 };
    struct buf content = { 0 };
    uint32_t line;
    buf_add_str(&content, text);
    const char *problem = textfile_decode(&content, &line);
    if (!problem) problem = parse_keys(str_c(buf_cstr(&content)), &found, &line);
    buf_release(&content);

    if (problem) {
        buf_addf(err_text, "%s:%u: %s", path, line, problem);
        return ERR_INVALID;
    }
    *keys = found;
    return 0;
}

const struct secret_key *secret_keys_find(const struct secret_keys *keys, struct str id)
{
    for (uint32_t i = 0; i < keys->n; i++)
        if (str_eq(id, str_c(keys->v[i].id))) return &keys->v[i];
    return NULL;
}

uint32_t secret_keys_count_unreadable(const struct secret_keys *keys, const struct store *store)
{
    uint32_t n = 0;
    struct stored_secrets all = store_secrets(store, (struct str){ 0 });
    for (uint32_t i = 0; i < all.n; i++) n += !secret_keys_find(keys, all.v[i]->key_id);
    for (const struct api_feature_record *r = NULL; (r = store_next_sealed(store, r));)
        n += !secret_keys_find(keys, r->sealed->key_id);
    return n;
}

/* ---------------- the cipher ---------------- */

enum direction { DECRYPT = 0, ENCRYPT = 1 }; /* as in OpenSSL */

/* Transforms a ciphertext's `n` bytes between nonce and tag in place. Encrypting writes the tag, and decrypting returns
 * whether it is right. */
static bool run_cipher(const struct secret_key *key, enum direction direction, const struct api_stored_secret *secret,
                       uint8_t *nonce, uint32_t n, struct arena *a)
{
    uint8_t *text = nonce + NONCE_BYTES, *tag = text + n;
    struct str name = stored_secret_key(secret, a);
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    int written;
    require(ctx != NULL);
    require(EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key->for_cipher, nonce, (int)direction) == 1);
    require(EVP_CipherUpdate(ctx, NULL, &written, (const uint8_t *)name.p, (int)name.n) == 1);
    require(EVP_CipherUpdate(ctx, text, &written, text, (int)n) == 1 && written == (int)n);

    if (direction == DECRYPT) require(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1);
    bool is_authentic = EVP_CipherFinal_ex(ctx, tag, &written) == 1;
    if (direction == ENCRYPT) require(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(ctx);
    return is_authentic;
}

void secret_encrypt(const struct secret_key *key, struct str value, struct api_stored_secret *secret, struct arena *a)
{
    assert(value.n > 0);
    assert(!memchr(value.p, 0, value.n));
    uint32_t padded = (value.n + PADDING_BYTES - 1) / PADDING_BYTES * PADDING_BYTES;
    uint32_t n = NONCE_BYTES + padded + TAG_BYTES;
    uint8_t *bytes = ARENA_ARRAY(a, uint8_t, (size_t)n + 1);
    require(RAND_bytes(bytes, NONCE_BYTES) == 1);
    memcpy(bytes + NONCE_BYTES, value.p, value.n);
    require(run_cipher(key, ENCRYPT, secret, bytes, padded, a));

    secret->key_id = arena_str(a, str_c(key->id));
    secret->ciphertext = (struct str){ (const char *)bytes, n };
}

const char *secret_decrypt(const struct secret_keys *keys, const struct api_stored_secret *secret, struct str *ret,
                           struct arena *a)
{
    static const char corrupt[] = "cannot be decrypted: its ciphertext is corrupt";
    const struct secret_key *key = secret_keys_find(keys, secret->key_id);
    if (!keys->n) return "cannot be decrypted: the leading scheduler has no -secrets_key_file";
    if (!key)
        return arena_textf(a, "cannot be decrypted: the leading scheduler's -secrets_key_file lacks the key %.*s",
                           STR_ARG(secret->key_id));
    if (secret->ciphertext.n <= NONCE_BYTES + TAG_BYTES) return corrupt;

    uint32_t padded = secret->ciphertext.n - NONCE_BYTES - TAG_BYTES;
    char *bytes = (char *)arena_str(a, secret->ciphertext).p;
    if (!run_cipher(key, DECRYPT, secret, (uint8_t *)bytes, padded, a)) return corrupt;

    bytes[NONCE_BYTES + padded] = 0;
    *ret = str_c(bytes + NONCE_BYTES);
    return NULL;
}

struct str secret_digest(const struct secret_key *key, struct str value, struct arena *a)
{
    uint8_t digest[SECRET_KEY_BYTES];
    hmac(key->for_digest, value, digest);
    return arena_str(a, (struct str){ (const char *)digest, sizeof(digest) });
}
