/* Makes and checks keys and certificates with OpenSSL. These functions take milliseconds, and may run on any thread.
 * New keys are ECDSA P-256. Those that return a string return NULL, or the end of a sentence about their input. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATES_PEM_H
#define AURORA_ADMIN_SERVER_CERTIFICATES_PEM_H

#include "core/base/arena.h"

/* What a chain has of the certificate that has signed the host's own. */
enum pem_issuer {
    PEM_ISSUER_MISSING,
    PEM_ISSUER_ROOT,         /* it is self-signed, so clients must have it anyway; it may be the host's own */
    PEM_ISSUER_INTERMEDIATE, /* clients get it from the chain */
};

struct pem {
    struct str text;        /* the chain and then the key, without anything between them */
    struct str chain;       /* its public part */
    struct str fingerprint; /* the chain's SHA-256; for an account, its thumbprint (RFC 7638) */
    int64_t from_ms, until_ms;
    enum pem_issuer issuer;
};

/* Only a key, in the form that lego reads. */
struct pem pem_new_account(int64_t now_ms, struct arena *a);
struct pem pem_new_ca(int64_t now_ms, struct arena *a);
const char *pem_sign(struct str ca, const char *host, int64_t now_ms, struct pem *ret, struct arena *a);
/* Returns a certificate request for a new key. */
struct str pem_new_request(const char *host, struct str *ret_key, struct arena *a);
/* Accepts certificates and their key in any order and among other text, if HAProxy can serve the host with them. */
const char *pem_check(struct str text, const char *host, struct pem *ret, struct arena *a);

#endif
