/* HTTP Basic, which is user:password in base64; Negotiate, with a ticket of Kerberos; and Bearer, with a token. */
#include "admin/api/auth/auth_impl.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/tokens/token_text.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

struct kept_login {
    uint8_t key[LOGIN_KEY_BYTES];
    UT_hash_handle hh;
};

/* ---------------- logins that were right ---------------- */

static void drop(struct auth *a, struct kept_login *k)
{
    HASH_DEL(a->kept, k);
    free(k);
}

void logins_forget(struct auth *a)
{
    while (a->kept) drop(a, a->kept);
}

static void keep(struct auth *a, const struct login *l)
{
    struct kept_login *k;
    HASH_FIND(hh, a->kept, l->key, LOGIN_KEY_BYTES, k);
    if (k) return;
    if (HASH_COUNT(a->kept) == LIMIT_LOGINS_KEPT) drop(a, a->kept);
    k = xcalloc(1, sizeof(*k));
    memcpy(k->key, l->key, LOGIN_KEY_BYTES);
    HASH_ADD(hh, a->kept, key, LOGIN_KEY_BYTES, k);
}

/* The key tells nothing about the password, not even to somebody who can measure how long the search takes. */
static bool is_kept(const struct auth *a, struct login *l)
{
    struct kept_login *k;
    unsigned n = LOGIN_KEY_BYTES;
    const uint8_t *rv = HMAC(EVP_sha256(), a->secret, LOGIN_KEY_BYTES, l->text.data, l->text.len, l->key, &n);
    assert(rv && n == LOGIN_KEY_BYTES);
    HASH_FIND(hh, a->kept, l->key, LOGIN_KEY_BYTES, k);
    return k != NULL;
}

/* ---------------- one login ---------------- */

/* Decodes what follows the word Basic. As in Shiro, text without a colon is a user without a password. */
static bool read_basic(struct str value, struct login *l)
{
    uint32_t n;
    value = str_trim((struct str){ value.p + 5, value.n - 5 });
    if (!text_parse_base64(value, (char *)buf_reserve(&l->text, value.n + 1), &n) || !n) return false;
    buf_commit(&l->text, n);
    const char *text = buf_cstr(&l->text), *colon = memchr(text, ':', n);
    l->name = (struct str){ text, colon ? (uint32_t)(colon - text) : n };
    uint32_t used = l->name.n + (colon ? 1 : 0);
    l->password = (struct str){ text + used, n - used };
    return true;
}

static struct str stored_of(const struct login *l)
{
    return buf_view(&l->stored);
}

/* For an unknown user another password is compared, so that nobody can find out who is known. */
static void find_stored(const struct auth *a, struct login *l)
{
    struct str stored = accounts_password(a->accounts, l->name);
    l->known = stored.p != NULL;
    if (!l->known) stored = accounts_decoy(a->accounts);
    buf_add_str(&l->stored, stored);
    l->matcher = a->matcher;
}

static bool is_expensive(const struct login *l)
{
    return matcher_rounds(&l->matcher, stored_of(l)) > LIMIT_INLINE_PASSWORD_ROUNDS;
}

static bool begin_basic(struct auth *a, struct str authorization, struct login *l)
{
    if (authorization.n < 5 || strncasecmp(authorization.p, "Basic", 5) != 0) return true;
    l->wrong = true;
    if (!read_basic(authorization, l) || !accounts_count(a->accounts)) return true;
    find_stored(a, l);
    if (!is_expensive(l))
        login_work(l);
    else if (is_kept(a, l))
        l->matches = true;
    else
        return false;
    login_end(a, l);
    return true;
}

/* As in Aurora, anything but Negotiate and a token is a bad request. */
static bool begin_negotiate(struct auth *a, struct str authorization, struct login *l)
{
    static const char scheme[] = "Negotiate ";
    uint32_t n, skip = sizeof(scheme) - 1;
    l->malformed = true;
    if (authorization.n <= skip || memcmp(authorization.p, scheme, skip) != 0) return true;
    struct str token = str_trim((struct str){ authorization.p + skip, authorization.n - skip });
    if (!text_parse_base64(token, (char *)buf_reserve(&l->text, token.n + 1), &n) || !n) return true;
    buf_commit(&l->text, n);
    l->malformed = false;
    l->kerberos = a->kerberos;
    return false;
}

/* The value of a token, in l->text. Unset if the header has none of ours: a proxy may pass on its own bearer token. */
static struct str read_token(struct str authorization, struct login *l)
{
    struct str value = authorization, scheme = str_cut(&value, ' ');
    if (str_eq_nocase(scheme, STR("Bearer")) && str_has_prefix(str_trim(value), TOKEN_PREFIX)) {
        buf_add_str(&l->text, str_trim(value));
        return str_c(buf_cstr(&l->text));
    }

    bool is_basic = str_eq_nocase(scheme, STR("Basic")) && read_basic(authorization, l);
    if (is_basic && token_value_parse(str_trim(l->password), &(struct token_value){ 0 })) return str_trim(l->password);
    login_release(l);
    return (struct str){ 0 };
}

bool login_has_token(struct str authorization)
{
    struct login l = { 0 };
    bool has_token = authorization.p && read_token(authorization, &l).p;
    login_release(&l);
    return has_token;
}

bool login_begin(struct auth *a, struct str authorization, struct login *l)
{
    if (!a->on || !authorization.p) return true;

    struct str token = read_token(authorization, l);
    if (token.p) {
        token_login_check(a, token, l);
        return true;
    }
    return a->kerberos ? begin_negotiate(a, authorization, l) : begin_basic(a, authorization, l);
}

void login_work(struct login *l)
{
    if (l->kerberos)
        l->matches = kerberos_accept(l->kerberos, buf_str(&l->text), &l->principal, &l->error) == 0;
    else
        l->matches = matcher_matches(&l->matcher, stored_of(l), l->password);
}

/* A user whose password is not of a bundle gains no second one. */
static bool has_rotating_password(struct auth *a, const struct login *l)
{
    for (struct str lines = buf_str(&a->rotating_passwords); lines.n;) {
        struct str second = str_cut(&lines, '\n'), first = str_cut(&second, ' ');
        if (!first.n || !second.n) continue;
        if (str_eq(stored_of(l), first)) return matcher_matches(&l->matcher, second, l->password);
        if (str_eq(stored_of(l), second)) return matcher_matches(&l->matcher, first, l->password);
    }
    return false;
}

/* The file may have been read again during the comparison. */
static void end_basic(struct auth *a, struct login *l)
{
    bool is_current = str_eq(accounts_password(a->accounts, l->name), stored_of(l));
    if (!l->matches && l->matcher.kind == MATCH_PLAIN) l->matches = has_rotating_password(a, l);
    l->wrong = !l->known || !l->matches || !is_current;
    if (l->wrong) return;
    l->user = l->name;
    if (is_expensive(l)) keep(a, l);
}

void login_end(struct auth *a, struct login *l)
{
    /* A principal that has the name of a token would get its grants. */
    if (l->kerberos && l->matches && auth_subject(a, buf_str(&l->principal)).token) {
        buf_adds(&l->error, "A token has the name of this principal. Add the user to shiro.ini, or revoke the token.");
        l->matches = false;
    }

    l->wrong = !l->matches;
    if (!l->kerberos)
        end_basic(a, l);
    else if (l->matches)
        l->user = buf_str(&l->principal);
}

void login_release(struct login *l)
{
    buf_release(&l->principal);
    buf_release(&l->error);
    buf_release(&l->text);
    buf_release(&l->stored);
    *l = (struct login){ 0 };
}

uint32_t auth_logins_waiting(const struct auth *a)
{
    return a->kerberos ? LIMIT_CLIENT_TICKETS_WAITING : LIMIT_CLIENT_LOGINS_WAITING;
}

struct str auth_challenge(const struct auth *a)
{
    return a->kerberos ? STR("Negotiate") : STR("BASIC realm=\"Apache Aurora Scheduler\"");
}
