#include "admin/api/auth/matcher.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "net/url.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <assert.h>

#define SHIRO1 "$shiro1$"
#define PACKAGE "org.apache.shiro.authc.credential."

/* A hash with everything that is needed to calculate it again. */
struct hash {
    const EVP_MD *digest;
    uint32_t rounds;
    struct str salt;
    uint8_t value[EVP_MAX_MD_SIZE];
};

static const EVP_MD *digest_named(struct str name)
{
    static const struct {
        const char *name;
        const EVP_MD *(*digest)(void);
    } digests[] = { { "MD5", EVP_md5 },        { "SHA", EVP_sha1 },       { "SHA-1", EVP_sha1 },
                    { "SHA-256", EVP_sha256 }, { "SHA-384", EVP_sha384 }, { "SHA-512", EVP_sha512 } };
    for (size_t i = 0; i < sizeof(digests) / sizeof(digests[0]); i++)
        if (str_eq(name, str_c(digests[i].name))) return digests[i].digest();
    return NULL;
}

int matcher_find(struct str class_name, struct matcher *ret)
{
    static const struct {
        const char *name;
        struct matcher matcher;
    } classes[] = { { "SimpleCredentialsMatcher", { MATCH_PLAIN, NULL } },
                    { "PasswordMatcher", { MATCH_SALTED, NULL } },
                    { "Md5CredentialsMatcher", { MATCH_DIGEST, "MD5" } },
                    { "Sha1CredentialsMatcher", { MATCH_DIGEST, "SHA-1" } },
                    { "Sha256CredentialsMatcher", { MATCH_DIGEST, "SHA-256" } },
                    { "Sha384CredentialsMatcher", { MATCH_DIGEST, "SHA-384" } },
                    { "Sha512CredentialsMatcher", { MATCH_DIGEST, "SHA-512" } } };
    if (str_has_prefix(class_name, PACKAGE)) class_name = str_skip(class_name, strlen(PACKAGE));
    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (!str_eq(class_name, str_c(classes[i].name))) continue;
        *ret = classes[i].matcher;
        return 0;
    }
    return ERR_NOT_FOUND;
}

/* ---------------- what is stored ---------------- */

static bool read_hex(struct str hex, uint8_t *to, uint32_t n)
{
    if (hex.n != 2 * n) return false;
    for (uint32_t i = 0; i < hex.n; i++) {
        int digit = hex_digit(hex.p[i]);
        if (digit < 0) return false;
        to[i / 2] = (uint8_t)(to[i / 2] << 4 | digit);
    }
    return true;
}

/* The salt is decoded into `room`, of LIMIT_PASSWORD_BYTES. */
static bool read_salted(struct str stored, struct hash *ret, char *room)
{
    if (stored.n > LIMIT_PASSWORD_BYTES || !str_has_prefix(stored, SHIRO1)) return false;
    struct str rest = str_skip(stored, strlen(SHIRO1));
    ret->digest = digest_named(str_cut(&rest, '$'));
    int64_t rounds;
    if (!ret->digest || !text_parse_i64(str_cut(&rest, '$'), &rounds) || rounds < 1 || rounds > LIMIT_PASSWORD_ROUNDS)
        return false;
    ret->rounds = (uint32_t)rounds;
    ret->salt.p = room;
    char value[LIMIT_PASSWORD_BYTES];
    uint32_t n;
    if (!text_parse_base64(str_cut(&rest, '$'), room, &ret->salt.n) || !text_parse_base64(rest, value, &n))
        return false;
    if (n != (uint32_t)EVP_MD_get_size(ret->digest)) return false;
    memcpy(ret->value, value, n);
    return true;
}

static bool read_stored(const struct matcher *m, struct str stored, struct hash *ret, char *room)
{
    if (m->kind == MATCH_SALTED) return read_salted(stored, ret, room);
    *ret = (struct hash){ .digest = digest_named(STR("SHA-256")), .rounds = 1 };
    if (m->kind == MATCH_PLAIN) return true;
    ret->digest = digest_named(str_c(m->digest));
    return read_hex(stored, ret->value, (uint32_t)EVP_MD_get_size(ret->digest));
}

bool matcher_reads(const struct matcher *m, struct str stored)
{
    char room[LIMIT_PASSWORD_BYTES];
    struct hash h;
    return read_stored(m, stored, &h, room);
}

uint32_t matcher_rounds(const struct matcher *m, struct str stored)
{
    char room[LIMIT_PASSWORD_BYTES];
    struct hash h;
    bool ok = read_stored(m, stored, &h, room);
    assert(ok);
    return h.rounds;
}

/* ---------------- comparing ---------------- */

static void calculate(const struct hash *h, struct str text, uint8_t out[EVP_MAX_MD_SIZE])
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool ok = ctx && EVP_DigestInit_ex(ctx, h->digest, NULL) && EVP_DigestUpdate(ctx, h->salt.p, h->salt.n) &&
              EVP_DigestUpdate(ctx, text.p, text.n) && EVP_DigestFinal_ex(ctx, out, NULL);
    size_t n = (size_t)EVP_MD_get_size(h->digest);
    for (uint32_t i = 1; ok && i < h->rounds; i++)
        ok = EVP_DigestInit_ex(ctx, NULL, NULL) && EVP_DigestUpdate(ctx, out, n) && EVP_DigestFinal_ex(ctx, out, NULL);
    assert(ok);
    EVP_MD_CTX_free(ctx);
}

bool matcher_matches(const struct matcher *m, struct str stored, struct str password)
{
    char room[LIMIT_PASSWORD_BYTES];
    struct hash h;
    uint8_t value[EVP_MAX_MD_SIZE];
    if (!read_stored(m, stored, &h, room)) return false;
    if (m->kind == MATCH_PLAIN) calculate(&h, stored, h.value); /* of equal length, whatever the passwords are */
    calculate(&h, password, value);
    return CRYPTO_memcmp(value, h.value, (size_t)EVP_MD_get_size(h.digest)) == 0;
}

void matcher_hash(struct str password, struct str salt, uint32_t rounds, struct buf *out)
{
    struct hash h = { .digest = EVP_sha256(), .rounds = rounds, .salt = salt };
    calculate(&h, password, h.value);
    buf_addf(out, SHIRO1 "SHA-256$%u$", rounds);
    text_base64(out, salt, true);
    buf_addc(out, '$');
    text_base64(out, (struct str){ (const char *)h.value, (uint32_t)EVP_MD_get_size(h.digest) }, true);
}
