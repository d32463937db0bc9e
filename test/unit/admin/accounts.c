/* What a shiro.ini says, and passwords. The expected results are those of Apache Shiro 1.4.0, except where a comment
 * says otherwise. */
#include "admin/api/auth/accounts.h"
#include "admin/api/auth/permission.h"
#include "core/base/err.h"
#include "core/base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

/* ---------------- permissions ---------------- */

static bool allows(const char *grant, const char *wanted)
{
    struct str parts[8], rest = str_c(wanted);
    uint32_t n = 0;
    while (rest.n) parts[n++] = str_cut(&rest, ':');
    return permission_allows(str_c(grant), parts, n);
}

static void test_permissions(void **state)
{
    (void)state;
    static const char *const yes[][2] = {
        { "*", "a:b:c" },
        { "a:*", "a:b" },
        { "a", "a:b:c" },
        { "a:b:*", "a:b" },
        { "a,b:c", "b:c" },
        { "A:B", "a:b" },
        { "a:b", "A:B:c" },
        { "a:", "a:b" },
        { "a:,b", "a:b" },
        { " a ", "a" },
        { "a:*,b", "a:z" },
        { "a::", "a:x" },
        { "a:b:", "a:b:c" },
        { "a:*:*", "a" },
        { "thrift.AuroraSchedulerManager:*:www", "thrift.AuroraSchedulerManager:killTasks:www:prod:web" },
    };
    static const char *const no[][2] = {
        { "a:b:c", "a:b" },
        { "a: b", "a:b" },
        { "a :b", "a:b" },
        { "a:b, c", "a:c" },
        { "a::b", "a:x:b" },
        { "::a", "x" },
        { "a:*x", "a:yx" },
        { "a:b*", "a:bc" },
        { "a:b", "a" },
        { "a", "ab" },
        { "ab", "a" },
        { "a:*:b", "a:x" },
        { "thrift.AuroraAdmin", "thrift.AuroraSchedulerManager:killTasks:www:prod:web" },
    };
    for (size_t i = 0; i < sizeof(yes) / sizeof(yes[0]); i++)
        if (!allows(yes[i][0], yes[i][1])) fail_msg("'%s' must allow '%s'", yes[i][0], yes[i][1]);
    for (size_t i = 0; i < sizeof(no) / sizeof(no[0]); i++)
        if (allows(no[i][0], no[i][1])) fail_msg("'%s' must not allow '%s'", no[i][0], no[i][1]);
    static const char *const invalid[] = { "", " ", ":", "a:,", ",", "a:,:b", "::" };
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        if (permission_valid(str_c(invalid[i]))) fail_msg("'%s' is not a permission", invalid[i]);
    assert_true(permission_valid(STR("a::b")));
}

/* ---------------- the file ---------------- */

static const struct matcher plain = { MATCH_PLAIN, NULL };

/* The password of the user, "(nobody)", or the error. */
static const char *password(const char *ini, const char *user)
{
    static char text[200];
    struct accounts *a;
    struct buf err = { 0 };
    if (accounts_read(str_c(ini), &plain, &a, &err) != 0) {
        (void)snprintf(text, sizeof(text), "%s", buf_cstr(&err));
    } else {
        struct str p = accounts_password(a, str_c(user));
        (void)snprintf(text, sizeof(text), "%s", p.p ? p.p : "(nobody)");
        accounts_free(a);
    }
    buf_release(&err);
    return text;
}

static void test_lines(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        { "[users]\na = b, c\n# x\n; y\n  d:e\n f g\n", "a", "b" },
        { "[users]\na = b, c\n# x\n; y\n  d:e\n f g\n", "d", "e" },
        { "[users]\na = b, c\n# x\n; y\n  d:e\n f g\n", "f", "g" },
        { "[users]\r\na = b\r\n", "a", "b" },
        { "[ users ]\na=1", "a", "1" },
        { "[users]\na = b\\\n  c\nd=e", "a", "bc" },
        { "[users]\na = b\\\n# x\n\n  c\nd=e", "a", "bc" },
        { "[users]\na=a\\\\\nb=x", "a", "a\\\\" },
        { "[users]\na\\=b = c", "a\\=b", "c" },
        { "[users]\na == b", "a", "b" },
        { "[users]\nc = = d", "c", "d" },
        { "[users]\ne=f=g", "e", "f=g" },
        { "[users]\na=1 # c", "a", "1 # c" },
        { "[users]\na=1\na=2", "a", "2" },
        { "[users]\na = \"x,y\", r", "a", "x,y" },
        { "[users]\na=\"q\"\"\"", "a", "q\"" },
        { "[users]\na = a \"b\" c, r1", "a", "a b c" },
        { "[users]\na = , r1", "a", "" },
        { "[users]\nA = x", "a", "(nobody)" },
        { "[roles]\nr=x", "a", "(nobody)" },
        { "[users]\nonly\n", "", "2: 'only' has no value" },
        { "[users]\nonly=\n", "", "2: 'only' has no value" },
        { "[users]\n=x\n", "", "2: '' has no value" },
        { "a=b\n[users]\nc=d", "", "1: 'a' is outside the sections [users] and [roles]" },
        { "[users] # x\na=1", "a", "1" },
        { "[main]\n# none\n[users]\n[users]\na=1\n[urls]", "a", "1" },
        { "[main]\na=1", "", "2: only the sections [users] and [roles] are allowed (got [main])" },
        { "[Users]\na=1", "", "2: only the sections [users] and [roles] are allowed (got [Users])" },
        { "[users]\na=1\n[roles]\nr=a,:", "", "4: role 'r': ':' is not a permission" },
        { "", "", "1: there are no users and no roles" },
        { "[users]\n[roles]\n", "", "1: there are no users and no roles" },
        /* Shiro forgets the users of the first section, and a last line that ends with a backslash. */
        { "[users]\na=1\n[users]\nb=2", "", "4: section [users] occurs twice" },
        { "[users]\na=1\\", "a", "1" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_string_equal(password(rows[i][0], rows[i][1]), rows[i][2]);
}

static void test_roles(void **state)
{
    (void)state;
    static const char ini[] = "[users]\nbob = pw, r1, r2,r3\neve = pw, R1, \"r1,r2\"\nann = pw, \"r1\"\n"
                              "[roles]\nr1 = a:b, c:d\nr2 = \"e:f,g\", h\n";
    struct accounts *a;
    struct buf err = { 0 };
    assert_int_equal(accounts_read(str_c(ini), &plain, &a, &err), 0);
    assert_int_equal(accounts_count(a), 3);
#define MAY(user, x, y) accounts_allow(a, STR(user), (struct str[]){ STR(x), STR(y) }, 2)
    assert_true(MAY("bob", "a", "b") && MAY("bob", "c", "d") && MAY("bob", "e", "f") && MAY("bob", "e", "g"));
    assert_true(MAY("bob", "h", "x") && MAY("ann", "a", "b"));
    assert_false(MAY("bob", "a", "c") || MAY("bob", "g", "x") || MAY("nobody", "a", "b"));
    assert_false(MAY("eve", "a", "b") || MAY("eve", "h", "x") || MAY("ann", "h", "x"));
    accounts_free(a);
}

/* ---------------- passwords ---------------- */

static bool matches(const char *class_name, const char *stored, const char *given)
{
    struct matcher m;
    assert_int_equal(matcher_find(str_c(class_name), &m), 0);
    return matcher_reads(&m, str_c(stored)) && matcher_matches(&m, str_c(stored), str_c(given));
}

static void test_matchers(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        { "SimpleCredentialsMatcher", "secret", "secret" },
        { "org.apache.shiro.authc.credential.SimpleCredentialsMatcher", "", "" },
        { "Md5CredentialsMatcher", "5ebe2294ecd0e0f08eab7690d2a6ee69", "secret" },
        { "Md5CredentialsMatcher", "5EBE2294ECD0E0F08EAB7690D2A6EE69", "secret" },
        { "Sha1CredentialsMatcher", "e5e9fa1ba31ecd1ae84f75caaa474f3a663f05f4", "secret" },
        { "Sha256CredentialsMatcher", "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b", "secret" },
        { "Sha384CredentialsMatcher",
          "58a775ba4112be3005ae4407ce757d88fda71d40497bb8026ecac54d4e3ffc7232ce8de3ab5acb30ae39760fee7c53ed",
          "secret" },
        { "Sha512CredentialsMatcher",
          "bd2b1aaf7ef4f09be9f52ce2d8d599674d81aa9d6a4421696dc4d93dd0619d682ce56b4d64a9ef097761ced99e0f67265b5f76085e5b"
          "0ee"
          "7ca4696b2ad6fe2b2",
          "secret" },
        { "PasswordMatcher",
          "$shiro1$SHA-256$500000$2xrHEfjgJgZaRd1x8SCxqA==$Da2FEarXULyCIv/6hqnoHHMEY20Jfu77hbydCDtVNxA=", "secret" },
        { "PasswordMatcher", "$shiro1$MD5$3$AQID$A+N5LjgnBznNnAwdbIDn9g==", "p\xc3\xa4ssword" },
        { "PasswordMatcher", "$shiro1$SHA-1$3$AQID$JTX/c4MWVxtrhM3zyiavE2i+9IY=", "p\xc3\xa4ssword" },
        { "PasswordMatcher",
          "$shiro1$SHA-512$3$AQID$04bdsJ2kOYwGLRPs0IGrl0g1y60thAMZlxRDpLp6PqSBfyLj/"
          "Jg6E9+uPfK9mdkdOjFygi9bOUXBVPfzs3I7pg==",
          "p\xc3\xa4ssword" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (!matches(rows[i][0], rows[i][1], rows[i][2])) fail_msg("%s %s", rows[i][0], rows[i][1]);
        if (matches(rows[i][0], rows[i][1], "Secret")) fail_msg("%s %s", rows[i][0], rows[i][1]);
    }
}

static void test_bad_passwords(void **state)
{
    (void)state;
    static const char *const salted[] = { "secret",
                                          "",
                                          "$shiro1$",
                                          "$shiro1$SHA-256$x$AA==$AA==",
                                          "$shiro1$SHA-256$1$AA==",
                                          "$shiro1$SHA-999$1$AA==$AA==",
                                          "$shiro1$SHA-256$1$AQID$AA==",
                                          "$shiro1$MD5$0$AQID$A+N5LjgnBznNnAwdbIDn9g==",
                                          "$shiro1$MD5$10000001$AQID$A+N5LjgnBznNnAwdbIDn9g==" };
    struct matcher m = { MATCH_SALTED, NULL };
    for (size_t i = 0; i < sizeof(salted) / sizeof(salted[0]); i++)
        if (matcher_reads(&m, str_c(salted[i]))) fail_msg("%s", salted[i]);
    assert_int_equal(LIMIT_PASSWORD_ROUNDS, 10000000);
    assert_true(matcher_reads(&m, STR("$shiro1$MD5$10000000$AQID$A+N5LjgnBznNnAwdbIDn9g==")));
    m = (struct matcher){ MATCH_DIGEST, "MD5" };
    assert_false(matcher_reads(&m, STR("5ebe2294ecd0e0f08eab7690d2a6ee6")));
    assert_false(matcher_reads(&m, STR("5ebe2294ecd0e0f08eab7690d2a6ee6z")));
    assert_int_equal(matcher_find(STR("AllowAllCredentialsMatcher"), &m), ERR_NOT_FOUND);
    struct accounts *a;
    struct buf err = { 0 };
    assert_int_equal(accounts_read(STR("[users]\na=5ebe"), &m, &a, &err), ERR_INVALID);
    assert_string_equal(buf_cstr(&err),
                        "2: the password of user 'a' is not in the format of -shiro_credentials_matcher");
    buf_release(&err);
}

/* A long password of a file does not fit where salts are decoded. */
static void test_long_password(void **state)
{
    (void)state;
    struct matcher m = { MATCH_SALTED, NULL };
    struct buf b = { 0 };
    buf_adds(&b, "$shiro1$MD5$01$");
    while (b.len < LIMIT_PASSWORD_BYTES - 25) buf_addc(&b, 'A');
    buf_adds(&b, "$A+N5LjgnBznNnAwdbIDn9g==");
    assert_int_equal(b.len, LIMIT_PASSWORD_BYTES);
    assert_true(matcher_reads(&m, (struct str){ buf_cstr(&b), (uint32_t)b.len }));
    buf_addc(&b, '=');
    assert_false(matcher_reads(&m, (struct str){ buf_cstr(&b), (uint32_t)b.len }));
    buf_release(&b);
}

static void test_hash(void **state)
{
    (void)state;
    struct buf b = { 0 };
    matcher_hash(STR("p\xc3\xa4ssword"), STR("\1\2\3"), 3, &b);
    assert_string_equal(buf_cstr(&b), "$shiro1$SHA-256$3$AQID$buolnBpSeMrwpojDcEYN25lpsdLzpMnW7lA1aeOdLxM=");
    buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_permissions), cmocka_unit_test(test_lines),         cmocka_unit_test(test_roles),
        cmocka_unit_test(test_matchers),    cmocka_unit_test(test_bad_passwords), cmocka_unit_test(test_long_password),
        cmocka_unit_test(test_hash),
    };
    return cmocka_run_group_tests_name("admin/api/auth: accounts", tests, NULL, NULL);
}
