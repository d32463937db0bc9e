/* Inside admin/api/auth: what its files share. */
#ifndef AURORA_ADMIN_API_AUTH_AUTH_IMPL_H
#define AURORA_ADMIN_API_AUTH_AUTH_IMPL_H

#include "admin/api/auth/auth.h"
#include "admin/api/auth/kerberos.h"
#include "admin/api/auth/proxies.h"
#include "admin/api/auth/subject.h"
#include "admin/api/auth/token_login.h"

/* A login that was right, by a keyed hash of the header. */
struct kept_login;

struct auth {
    uv_loop_t *loop;
    bool on, private_reads, private_data;
    struct proxies proxies;
    struct audit *audit;
    const char *path; /* of the shiro.ini */
    struct matcher matcher;
    struct kerberos *kerberos; /* NULL: users have passwords */
    struct accounts *accounts;
    struct buf rotating_passwords; /* the text of -rotating_passwords_file */
    struct token_source tokens;    /* zeroed: there are none */
    struct kept_login *kept;       /* the oldest first */
    uint8_t secret[LOGIN_KEY_BYTES];
    bool reloading, reload_again;
    struct stat *failures, *bad_requests;
};

/* After the accounts have changed. */
void logins_forget(struct auth *a);

/* Valid until the accounts or the tokens change. */
struct subject auth_subject(const struct auth *a, struct str user);
/* Completes a login with a token's value. */
void token_login_check(struct auth *a, struct str value, struct login *l);

#endif
