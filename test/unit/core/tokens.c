/* The life of stored tokens, on virtual time. Logins and grants: test/e2e/test_tokens.py. */
#include "test/lib/sched_rig.h"

#include "core/base/limits.h"
#include "core/sched/group_support.h"
#include "core/tokens/tokens.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#define DAY_MS INT64_C(86400000)

enum { GRANTS = 16 };

/* The token is named by its number, with as many digits as a name may have. */
static const char *create(struct rig *r, int number, int hash)
{
    char name[LIMIT_TOKEN_NAME_BYTES + 1], digits[65];
    (void)snprintf(name, sizeof(name), "%064d", number);
    (void)snprintf(digits, sizeof(digits), "%064d", hash);
    struct api_grant grants[GRANTS];
    for (int i = 0; i < GRANTS; i++) grants[i] = (struct api_grant){ .has_kind = true, .value = STR("shop") };
    struct api_create_token_args args = { .token_name = str_c(name), .hash = str_c(digits), .n_grants = GRANTS };
    THRIFT_SET(&args, grants, grants);
    return rig_answer(r, rig_call(r, "createToken", &args));
}

static void revoke_token(struct rig *r, int number)
{
    char json[100];
    (void)snprintf(json, sizeof(json), "{\"tokenName\":\"%064d\"}", number);
    assert_string_equal(rig_answer(r, rig_call_json(r, "revokeToken", json)), "OK");
}

static const struct api_tokens_result *list(struct rig *r)
{
    return rig_call_json(r, "listTokens", "{}")->result->tokens_result;
}

static void a_retry_revives_nothing(void **state)
{
    struct rig *r = *state;
    assert_string_equal(create(r, 1, 1), "OK");
    assert_string_equal(create(r, 1, 1), "OK");
    assert_non_null(strstr(create(r, 1, 2), "exists"));

    revoke_token(r, 1);
    revoke_token(r, 1);
    rig_fail_over(r, 0);
    rig_lead(r);
    assert_non_null(strstr(create(r, 1, 1), "was revoked"));
    for (int hash = 2; hash < 10; hash++) {
        assert_string_equal(create(r, 1, hash), "OK");
        revoke_token(r, 1);
        assert_non_null(strstr(create(r, 1, hash - 1), "was revoked"));
    }
}

static void expiry_and_its_warning(void **state)
{
    struct rig *r = *state;
    assert_string_equal(create(r, 1, 1), "OK");
    r->clock_set_ms += 90 * DAY_MS - 1;
    assert_int_equal(list(r)->tokens->state, API_TOKEN_STATE_VALID);
    r->clock_set_ms++;
    struct api_token t = *list(r)->tokens;
    assert_int_equal(t.state, API_TOKEN_STATE_EXPIRED);

    assert_false(token_needs_renewal(&t, t.expires_ms - 1));
    THRIFT_SET(&t, used_ms, t.created_ms);
    assert_false(token_needs_renewal(&t, t.expires_ms - 1));
    t.used_ms = t.expires_ms - 20 * DAY_MS;
    assert_false(token_needs_renewal(&t, t.expires_ms - 14 * DAY_MS - 1));
    assert_true(token_needs_renewal(&t, t.expires_ms - 14 * DAY_MS));
    assert_true(token_needs_renewal(&t, t.expires_ms));
    assert_false(token_needs_renewal(&t, t.expires_ms + DAY_MS));
}

static void only_valid_tokens_fill_the_table(void **state)
{
    struct rig *r = *state;
    r->compares_seldom = true;
    for (int i = 0; i < LIMIT_TOKENS; i++) assert_string_equal(create(r, i * 387 % LIMIT_TOKENS, i), "OK");
    assert_non_null(strstr(create(r, LIMIT_TOKENS, 1), "at most"));
    revoke_token(r, 7);
    assert_string_equal(create(r, LIMIT_TOKENS, 1), "OK");

    r->clock_set_ms += 365 * DAY_MS;
    assert_string_equal(create(r, LIMIT_TOKENS + 1, 1), "OK");
    const struct api_tokens_result *all = list(r);
    assert_int_equal(all->n_tokens, LIMIT_TOKENS);
    for (uint32_t i = 1; i < all->n_tokens; i++) assert_true(str_cmp(all->tokens[i - 1].name, all->tokens[i].name) < 0);
}

static void only_creating_waits_for_the_group(void **state)
{
    struct rig *r = *state;
    assert_string_equal(create(r, 1, 1), "OK");
    sched_set_group_features(r->s, GROUP_FEATURES_NONE);
    assert_non_null(strstr(create(r, 2, 2), "may run Java Aurora"));
    revoke_token(r, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_retry_revives_nothing),
        RIG_TEST(expiry_and_its_warning),
        RIG_TEST(only_valid_tokens_fill_the_table),
        RIG_TEST(only_creating_waits_for_the_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
