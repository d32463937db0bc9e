/* The key file and the cipher of stored secrets. */
#include "admin/server/config/secret_keys.h"

#include "core/base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define KEY_A "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define KEY_B "BBECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

static struct arena arena;

static int release_arena(void **state)
{
    (void)state;
    arena_release(&arena);
    return 0;
}

/* "" if the file is valid. */
static const char *read_keys(struct secret_keys *keys, const char *text)
{
    struct buf why = { 0 };
    int err = secret_keys_read(keys, "keys", str_c(text), &why);
    assert_int_equal(err != 0, why.len > 0);
    const char *copy = arena_str(&arena, str_c(buf_cstr(&why))).p;
    buf_release(&why);
    return copy;
}

static struct secret_keys keys_of(const char *text)
{
    struct secret_keys keys;
    assert_string_equal(read_keys(&keys, text), "");
    return keys;
}

static struct api_stored_secret encrypted(const struct secret_keys *keys, struct str value)
{
    struct api_stored_secret secret = { .role = STR("shop"), .name = STR("db") };
    secret_encrypt(&keys->v[0], value, &secret, &arena);
    return secret;
}

/* The value, or the problem. */
static const char *decrypted(const struct secret_keys *keys, struct api_stored_secret secret)
{
    struct str value = { 0 };
    const char *problem = secret_decrypt(keys, &secret, &value, &arena);
    assert_true(!problem != !value.p);
    return problem ? problem : value.p;
}

static void files_as_editors_save_them(void **state)
{
    (void)state;
    struct secret_keys keys = keys_of("\xef\xbb\xbf# new\r\n " KEY_B " # since May\r\n\r\n" KEY_A);
    assert_int_equal(keys.n, 2);
    assert_string_equal(keys.v[1].id, keys_of(KEY_A "\n").v[0].id);
    assert_string_not_equal(keys.v[0].id, keys.v[1].id);
}

static void an_invalid_file_changes_nothing(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "", "keys:1: the file has no key" },
        { "# only this\n", "keys:1: the file has no key" },
        { KEY_B "\npassword", "keys:2: a key must be 32 bytes" },
        { KEY_B KEY_B, "keys:1: a key must be 32 bytes" },
        { "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHg==", "keys:1: a key must be 32 bytes" },
        { "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g", "keys:1: a key must be 32 bytes" },
    };
    struct secret_keys keys = keys_of(KEY_A);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_true(str_has_prefix(str_c(read_keys(&keys, cases[i][0])), cases[i][1]));
        assert_int_equal(keys.n, 1);
        assert_string_equal(keys.v[0].id, keys_of(KEY_A).v[0].id);
    }

    const char *many = "";
    for (int i = 0; i < LIMIT_SECRET_KEYS; i++) many = arena_strf(&arena, "%s" KEY_A "\n", many).p;
    assert_int_equal(keys_of(many).n, LIMIT_SECRET_KEYS);
    assert_string_equal(read_keys(&keys, arena_strf(&arena, "%s" KEY_B, many).p),
                        "keys:17: the file has too many keys");
}

static void every_length_comes_back_and_is_hidden(void **state)
{
    (void)state;
    struct secret_keys keys = keys_of(KEY_A), rotated = keys_of(KEY_B "\n" KEY_A);
    char value[131] = "";
    for (uint32_t n = 1; n < sizeof(value); n++) {
        value[n - 1] = (char)(256 - n);
        struct api_stored_secret secret = encrypted(&keys, str_c(value));
        assert_string_equal(decrypted(&rotated, secret), value);
        assert_int_equal(secret.ciphertext.n, 28 + (n + 63) / 64 * 64);
        assert_false(str_eq(secret.ciphertext, encrypted(&keys, str_c(value)).ciphertext));
    }
}

/* Made with Python's hmac and cryptography, from the description in the header. Stored secrets must stay readable. */
static void the_format_is_fixed(void **state)
{
    (void)state;
    static const char text[] = "ZGVmZ2hpamtsbW5vwctBcS/bZEjDROf1e5KxLyxw9gaSwtSgCIfDId/sm+BEgpY5"
                               "lko4NvSOVxU7YL4oxtg583ozHETdemE0lbeddks6lIARWR0N4NrCH69t1CA=";
    char bytes[sizeof(text)];
    struct api_stored_secret secret = {
        .role = STR("shop"), .name = STR("db"), .key_id = STR("99818dfe"), .ciphertext.p = bytes
    };
    assert_true(text_parse_base64(str_c(text), bytes, &secret.ciphertext.n));
    struct secret_keys keys = keys_of(KEY_A);
    assert_string_equal(decrypted(&keys, secret), "swordfish");
}

static void any_change_is_noticed(void **state)
{
    (void)state;
    static const char corrupt[] = "cannot be decrypted: its ciphertext is corrupt";
    struct secret_keys keys = keys_of(KEY_A "\n" KEY_B);
    const struct api_stored_secret secret = encrypted(&keys, STR("swordfish"));
    struct api_stored_secret others[] = { secret, secret, secret };
    others[0].role = STR("ads");
    others[1].name = STR("db2");
    others[2].key_id = str_c(keys.v[1].id);
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
        assert_string_equal(decrypted(&keys, others[i]), corrupt);

    for (uint32_t i = 0; i < secret.ciphertext.n; i++) {
        struct api_stored_secret flipped = secret, cut = secret;
        flipped.ciphertext = arena_str(&arena, secret.ciphertext);
        ((char *)flipped.ciphertext.p)[i] ^= 1;
        cut.ciphertext.n = i;
        assert_string_equal(decrypted(&keys, flipped), corrupt);
        assert_string_equal(decrypted(&keys, cut), corrupt);
    }
}

static void a_digest_depends_on_the_key(void **state)
{
    (void)state;
    struct secret_keys keys = keys_of(KEY_A "\n" KEY_B);
    struct str digest = secret_digest(&keys.v[0], STR("a"), &arena);
    assert_true(str_eq(digest, secret_digest(&keys.v[0], STR("a"), &arena)));
    assert_false(str_eq(digest, secret_digest(&keys.v[0], STR("b"), &arena)));
    assert_false(str_eq(digest, secret_digest(&keys.v[1], STR("a"), &arena)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_as_editors_save_them),
        cmocka_unit_test(an_invalid_file_changes_nothing),
        cmocka_unit_test(every_length_comes_back_and_is_hidden),
        cmocka_unit_test(the_format_is_fixed),
        cmocka_unit_test(any_change_is_noticed),
        cmocka_unit_test(a_digest_depends_on_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, release_arena);
}
