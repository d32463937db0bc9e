/* Compares a password with what a shiro.ini says, in one of the ways that Shiro has, named like its classes:
 *
 *   SimpleCredentialsMatcher      the password itself
 *   PasswordMatcher               $shiro1$SHA-256$500000$<salt>$<hash>: salted, and hashed that many times
 *   Md5CredentialsMatcher, Sha1..., Sha256..., Sha384..., Sha512...     a plain digest in hexadecimal
 *
 * The time of a comparison does not depend on how much of a password is right. */
#ifndef AURORA_ADMIN_API_AUTH_MATCHER_H
#define AURORA_ADMIN_API_AUTH_MATCHER_H

#include "core/base/buf.h"

enum matcher_kind { MATCH_PLAIN, MATCH_SALTED, MATCH_DIGEST };

struct matcher {
    enum matcher_kind kind;
    const char *digest; /* of MATCH_DIGEST: "SHA-256" */
};

/* Finds a matcher by the name of its class, with or without the package. ERR_NOT_FOUND. */
int matcher_find(struct str class_name, struct matcher *ret);

/* Whether a password can be compared with this text at all. */
bool matcher_reads(const struct matcher *m, struct str stored);
/* How often a comparison calculates the hash: 1 takes less than a microsecond. `stored` is readable. */
uint32_t matcher_rounds(const struct matcher *m, struct str stored);
/* May run on any thread. */
bool matcher_matches(const struct matcher *m, struct str stored, struct str password);

/* Appends the form that PasswordMatcher reads. */
void matcher_hash(struct str password, struct str salt, uint32_t rounds, struct buf *out);

#endif
