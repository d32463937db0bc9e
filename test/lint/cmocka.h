/* Stands in for <cmocka.h> under the analyzer, which does not know that a failed assertion leaves the test. */
#ifndef AURORA_TEST_LINT_CMOCKA_H
#define AURORA_TEST_LINT_CMOCKA_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#include_next <cmocka.h>

#undef assert_true
#undef assert_non_null
#undef assert_int_equal
#undef fail
#define assert_true(c) ((c) ? (void)0 : abort())
#define assert_non_null(p) assert_true((p) != NULL)
#define assert_int_equal(a, b) assert_true((uintmax_t)(a) == (uintmax_t)(b))
#define fail() abort()

#endif
