/* What every unit test includes: cmocka with the headers it needs, and a few checks that print both sides. */
#ifndef KAP_TESTS_UNIT_TEST_H
#define KAP_TESTS_UNIT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
/* The tests must also build with cmocka 1, which lacks the successors of what cmocka 2 deprecates. */
#define CMOCKA_DISABLE_DEPRECTATION_WARNINGS /* This is the spelling of cmocka 2.0.1. */
#include <cmocka.h>
#undef stop /* cmocka 2 has a macro with this name, which many tests give to a function. */

#include "base/containers/buf.h"
#include "base/error.h"
#include "temp.h"

/* Defines a test and registers it for run_all_tests(). */
#define TEST(name) TEST_WITH(name, NULL, NULL)

/* The same, with functions that run before and after the test. They share *cmocka_state with it. */
#define TEST_WITH(name, setup, teardown) \
    static void name(void **cmocka_state); \
    __attribute__((constructor)) static void register_test_##name(void) \
    { \
        add_test(__LINE__, (struct CMUnitTest)cmocka_unit_test_setup_teardown(name, setup, teardown)); \
    } \
    static void name(void **cmocka_state)

#define TESTS_MAX 256

static struct {
    struct CMUnitTest tests[TESTS_MAX];
    int lines[TESTS_MAX];
    size_t n;
} registered_tests;

/* Keeps the tests sorted by line, because constructors run in no defined order. */
static inline void add_test(int line, struct CMUnitTest test)
{
    if (registered_tests.n == TESTS_MAX) {
        print_error("the file has more than %d tests\n", TESTS_MAX);
        abort();
    }
    size_t i = registered_tests.n++;
    for (; i > 0 && registered_tests.lines[i - 1] > line; i--) {
        registered_tests.tests[i] = registered_tests.tests[i - 1];
        registered_tests.lines[i] = registered_tests.lines[i - 1];
    }
    registered_tests.tests[i] = test;
    registered_tests.lines[i] = line;
}

/* Runs the tests in the order of the file, and returns the number of failures. `before_all` and `after_all` may be NULL. */
static inline int run_all_tests(CMFixtureFunction before_all, CMFixtureFunction after_all)
{
    return _cmocka_run_group_tests("tests", registered_tests.tests, registered_tests.n, before_all, after_all);
}

/* The call succeeds, else its message is shown. */
#define OK(call, err) \
    do { \
        if ((call) != KAP_OK) \
            fail_msg("%s: %s", #call, (err)->msg); \
    } while (0)

/* The call fails with exactly this message. */
#define FAILS(call, err, message) \
    do { \
        assert_int_not_equal((call), KAP_OK); \
        assert_string_equal((err)->msg, (message)); \
    } while (0)

#define STR_EQ(slice, text) check_str_eq((slice), (text), __FILE__, __LINE__)

static inline void check_str_eq(struct kap_str got, const char *want, const char *file, int line)
{
    if (kap_str_eq(got, kap_str(want)))
        return;
    print_error("got:  %.*s\nwant: %s\n", KAP_STR_ARG(got), want);
    _fail(file, line);
}

#endif
