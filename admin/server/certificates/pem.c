#include "admin/server/certificates/pem.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "net/tls_validity.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <inttypes.h>
#include <stdlib.h>

enum {
    CA_DAYS = 20 * 365,
    HOST_DAYS = 90,
    BACKDATE_SECS = 3600,        /* for clients whose clock is behind */
    CA_BACKDATE_DAYS = 10 * 365, /* so that a CA from a clock that was ahead stays usable */
    COORDINATE_BYTES = 32,
    SECURITY_LEVEL = 2, /* Debian's: HAProxy would reject anything weaker */
};

/* For calls that fail only without memory. */
static void require(bool ok)
{
    if (!ok) abort();
}

/* ---------------- text ---------------- */

static BIO *new_output(void)
{
    BIO *out = BIO_new(BIO_s_mem());
    require(out);
    return out;
}

static struct str take_output(BIO *out, struct arena *a)
{
    char *bytes;
    long n = BIO_get_mem_data(out, &bytes);
    struct str text = arena_str(a, (struct str){ bytes, (uint32_t)n });
    BIO_free(out);
    return text;
}

static struct str key_text(const EVP_PKEY *key, struct arena *a)
{
    BIO *out = new_output();
    require(PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL));
    return take_output(out, a);
}

static struct str base64url(const uint8_t *bytes, uint32_t n, struct arena *a)
{
    struct buf out = { 0 };
    text_base64(&out, (struct str){ (const char *)bytes, n }, false);
    for (uint8_t *c = out.data; c < out.data + out.len; c++) {
        if (*c == '+') *c = '-';
        if (*c == '/') *c = '_';
    }
    return buf_take(&out, a);
}

static struct str digest_of(struct str text, struct arena *a)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    require(SHA256((const uint8_t *)text.p, text.n, digest));
    return base64url(digest, sizeof(digest), a);
}

/* ---------------- a key with its chain ---------------- */

struct identity {
    EVP_PKEY *key;
    X509 *own; /* the certificate of that key */
    STACK_OF(X509) * issuers;
};

static void release_identity(struct identity *id)
{
    EVP_PKEY_free(id->key);
    X509_free(id->own);
    sk_X509_pop_free(id->issuers, X509_free);
    ERR_clear_error();
}

static bool has_signed(const X509 *issuer, X509 *cert)
{
    EVP_PKEY *key = X509_get0_pubkey(issuer);
    return key && X509_verify(cert, key) == 1;
}

static enum pem_issuer find_issuer(const struct identity *id)
{
    if (has_signed(id->own, id->own)) return PEM_ISSUER_ROOT;
    for (int i = 0; i < sk_X509_num(id->issuers); i++) {
        X509 *issuer = sk_X509_value(id->issuers, i);
        if (has_signed(issuer, id->own)) return has_signed(issuer, issuer) ? PEM_ISSUER_ROOT : PEM_ISSUER_INTERMEDIATE;
    }
    return PEM_ISSUER_MISSING;
}

static struct pem write_identity(const struct identity *id, struct arena *a)
{
    BIO *out = new_output();
    require(PEM_write_bio_X509(out, id->own));
    for (int i = 0; i < sk_X509_num(id->issuers); i++) require(PEM_write_bio_X509(out, sk_X509_value(id->issuers, i)));

    struct str chain = take_output(out, a);
    return (struct pem){ .text = arena_strf(a, "%s%s", chain.p, key_text(id->key, a).p),
                         .chain = chain,
                         .fingerprint = digest_of(chain, a),
                         .from_ms = tls_time_ms(X509_get0_notBefore(id->own)),
                         .until_ms = tls_time_ms(X509_get0_notAfter(id->own)),
                         .issuer = find_issuer(id) };
}

/* OpenSSL rejects indented lines, and the boundaries that `cat` joins if a file lacks its last newline. */
static BIO *open_tidied(struct str text)
{
    static const char joined[] = "----------BEGIN", dashes[] = "-----";
    BIO *tidy = new_output();
    while (text.n) {
        struct str line = str_trim(str_cut(&text, '\n'));
        const char *joint = memmem(line.p, line.n, joined, strlen(joined));
        int head = joint ? (int)(joint - line.p + strlen(dashes)) : 0;
        if (head) require(BIO_printf(tidy, "%.*s\n", head, line.p) > 0);
        if (line.n) require(BIO_write(tidy, line.p + head, (int)line.n - head) > 0 && BIO_puts(tidy, "\n") > 0);
    }
    return tidy;
}

/* Blocks of other types, such as parameters, are skipped. */
static const char *take_block(struct identity *id, const char *type, const char *header, const uint8_t *der, long n)
{
    if (strcmp(type, PEM_STRING_X509) == 0) {
        X509 *cert = d2i_X509(NULL, &der, n);
        if (!cert) return "has a corrupt certificate";
        require(sk_X509_push(id->issuers, cert) > 0);
    }
    if (!strstr(type, "PRIVATE KEY")) return NULL;

    if (strstr(type, "ENCRYPTED") || strstr(header, "ENCRYPTED")) return "has a private key with a password";
    if (id->key) return "has more than one private key";
    id->key = d2i_AutoPrivateKey(NULL, &der, n);
    return id->key ? NULL : "has a corrupt private key";
}

static const char *read_blocks(struct str text, struct identity *id)
{
    BIO *in = open_tidied(text);
    const char *error = NULL;
    char *type, *header;
    uint8_t *der;
    long n;
    while (!error && PEM_read_bio(in, &type, &header, &der, &n)) {
        error = take_block(id, type, header, der, n);
        OPENSSL_free(type);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)n);
    }
    BIO_free(in);

    if (!error && ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return "is cut off or corrupt";
    return error;
}

/* release_identity() is due in any case. */
static const char *read_identity(struct str text, struct identity *id)
{
    *id = (struct identity){ .issuers = sk_X509_new_null() };
    const char *error = read_blocks(text, id);
    if (error) return error;
    if (sk_X509_num(id->issuers) == 0) return "has no certificate in PEM format";
    if (!id->key) return "has no private key";

    for (int i = 0; i < sk_X509_num(id->issuers) && !id->own; i++)
        if (X509_check_private_key(sk_X509_value(id->issuers, i), id->key) == 1)
            id->own = sk_X509_delete(id->issuers, i);
    return id->own ? NULL : "has a private key that does not belong to its certificate";
}

static const char *check_use(const struct identity *id, const char *host)
{
    if (X509_check_host(id->own, host, 0, 0, NULL) != 1) return "has a certificate for other host names";

    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    require(ctx);
    SSL_CTX_set_security_level(ctx, SECURITY_LEVEL);
    bool is_strong = SSL_CTX_use_cert_and_key(ctx, id->own, id->key, id->issuers, 1) == 1;
    SSL_CTX_free(ctx);
    return is_strong ? NULL : "has a key or signature that is too weak, such as RSA below 2048 bits or SHA-1";
}

const char *pem_check(struct str text, const char *host, struct pem *ret, struct arena *a)
{
    struct identity id;
    const char *error = read_identity(text, &id);
    if (!error) error = check_use(&id, host);
    if (!error) *ret = write_identity(&id, a);
    release_identity(&id);

    if (!error && ret->text.n > LIMIT_CERTIFICATE_BYTES)
        return arena_textf(a, "has a chain and key of more than %d bytes", LIMIT_CERTIFICATE_BYTES);
    return error;
}

/* ---------------- for lego ---------------- */

static EVP_PKEY *new_key(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    require(key);
    return key;
}

static const char *coordinate(const EVP_PKEY *key, const char *name, struct arena *a)
{
    BIGNUM *number = NULL;
    uint8_t bytes[COORDINATE_BYTES];
    require(EVP_PKEY_get_bn_param(key, name, &number));
    require(BN_bn2binpad(number, bytes, sizeof(bytes)) > 0);
    BN_free(number);
    return base64url(bytes, sizeof(bytes), a).p;
}

struct pem pem_new_account(int64_t now_ms, struct arena *a)
{
    EVP_PKEY *key = new_key();
    struct str jwk =
        arena_strf(a, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}",
                   coordinate(key, OSSL_PKEY_PARAM_EC_PUB_X, a), coordinate(key, OSSL_PKEY_PARAM_EC_PUB_Y, a));

    BIO *out = new_output();
    require(PEM_write_bio_PrivateKey_traditional(out, key, NULL, NULL, 0, NULL, NULL));
    EVP_PKEY_free(key);
    return (struct pem){ .text = take_output(out, a), .fingerprint = digest_of(jwk, a), .from_ms = now_ms };
}

static X509_EXTENSION *new_host_extension(const char *host)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, host, 0);
    require(name && sk_GENERAL_NAME_push(names, name) > 0);

    X509_EXTENSION *extension = X509V3_EXT_i2d(NID_subject_alt_name, 0, names);
    require(extension);
    GENERAL_NAMES_free(names);
    return extension;
}

static void add_name(X509_NAME *name, const char *field, const char *value)
{
    require(X509_NAME_add_entry_by_txt(name, field, MBSTRING_ASC, (const uint8_t *)value, -1, -1, 0));
}

/* A host that is too long for a common name is only in the extension. */
static void add_common_name(X509_NAME *name, const char *text)
{
    if (strlen(text) <= ub_common_name) add_name(name, "CN", text);
}

struct str pem_new_request(const char *host, struct str *ret_key, struct arena *a)
{
    EVP_PKEY *key = new_key();
    X509_REQ *request = X509_REQ_new();
    X509_EXTENSIONS *extensions = sk_X509_EXTENSION_new_null();
    require(request && sk_X509_EXTENSION_push(extensions, new_host_extension(host)) > 0);
    add_common_name(X509_REQ_get_subject_name(request), host);
    require(X509_REQ_add_extensions(request, extensions) && X509_REQ_set_pubkey(request, key));
    require(X509_REQ_sign(request, key, EVP_sha256()) > 0);

    BIO *out = new_output();
    require(PEM_write_bio_X509_REQ(out, request));
    *ret_key = key_text(key, a);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    X509_REQ_free(request);
    EVP_PKEY_free(key);
    return take_output(out, a);
}

/* ---------------- the own CA ---------------- */

static uint64_t random_number(void)
{
    uint64_t number;
    require(RAND_bytes((uint8_t *)&number, sizeof(number)) == 1);
    return number;
}

/* Its certificate is not signed yet. */
static struct identity new_identity(const char *name, int days, int64_t now_ms)
{
    struct identity id = { .key = new_key(), .own = X509_new() };
    time_t now = (time_t)(now_ms / 1000);
    require(id.own && X509_set_version(id.own, X509_VERSION_3) && X509_set_pubkey(id.own, id.key));
    require(ASN1_INTEGER_set_uint64(X509_get_serialNumber(id.own), random_number() | 1));
    require(X509_time_adj_ex(X509_getm_notBefore(id.own), 0, -BACKDATE_SECS, &now));
    require(X509_time_adj_ex(X509_getm_notAfter(id.own), days, 0, &now));
    add_name(X509_get_subject_name(id.own), "O", "Aurora");
    add_common_name(X509_get_subject_name(id.own), name);
    return id;
}

static void add_extension(X509 *cert, X509_EXTENSION *extension)
{
    require(extension && X509_add_ext(cert, extension, -1));
    X509_EXTENSION_free(extension);
}

static void sign(X509 *cert, const struct identity *issuer, const char *constraints, const char *usage)
{
    X509V3_CTX ctx = { 0 };
    X509V3_set_ctx(&ctx, issuer->own, cert, NULL, NULL, 0);
    require(X509_set_issuer_name(cert, X509_get_subject_name(issuer->own)));
    add_extension(cert, X509V3_EXT_conf_nid(NULL, &ctx, NID_basic_constraints, constraints));
    add_extension(cert, X509V3_EXT_conf_nid(NULL, &ctx, NID_key_usage, usage));
    add_extension(cert, X509V3_EXT_conf_nid(NULL, &ctx, NID_ext_key_usage, "serverAuth"));
    add_extension(cert, X509V3_EXT_conf_nid(NULL, &ctx, NID_subject_key_identifier, "hash"));
    add_extension(cert, X509V3_EXT_conf_nid(NULL, &ctx, NID_authority_key_identifier, "keyid:always"));
    require(X509_sign(cert, issuer->key, EVP_sha256()) > 0);
}

struct pem pem_new_ca(int64_t now_ms, struct arena *a)
{
    struct identity ca = new_identity(arena_textf(a, "Aurora routes %016" PRIx64, random_number()), CA_DAYS, now_ms);
    time_t now = (time_t)(now_ms / 1000);
    require(X509_time_adj_ex(X509_getm_notBefore(ca.own), -CA_BACKDATE_DAYS, 0, &now));
    sign(ca.own, &ca, "critical,CA:true,pathlen:0", "critical,keyCertSign");
    struct pem pem = write_identity(&ca, a);
    release_identity(&ca);
    return pem;
}

const char *pem_sign(struct str ca, const char *host, int64_t now_ms, struct pem *ret, struct arena *a)
{
    struct identity issuer;
    const char *error = read_identity(ca, &issuer);
    if (!error) {
        struct identity id = new_identity(host, HOST_DAYS, now_ms);
        add_extension(id.own, new_host_extension(host));
        sign(id.own, &issuer, "critical,CA:false", "critical,digitalSignature");
        *ret = write_identity(&id, a);
        release_identity(&id);
    }
    release_identity(&issuer);
    return error;
}
