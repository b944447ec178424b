/* The release logs a violated invariant once, and continues. */
#ifndef NDEBUG
#define NDEBUG
#endif
#include "test.h"

#include "base/containers/buf.h"
#include "base/logging/invariant.h"
#include "base/logging/log.h"

static void append_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                        const struct kap_kv *kvs, struct kap_str line)
{
    kap_buf_add(ctx, line);
}

static void check_count(int count)
{
    KAP_INVARIANT(count > 0);
}

TEST(a_violation_is_logged_once_with_its_condition_and_place)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const int handle = kap_log_subscribe(append_line, &text);
    check_count(1);
    assert_int_equal(text.n, 0);
    check_count(0);
    const size_t first_line_bytes = text.n;
    check_count(-1);
    kap_log_unsubscribe(handle);
    assert_int_equal(text.n, first_line_bytes);
    assert_non_null(strstr(kap_buf_str(&text).p, "condition=\"count > 0\""));
    assert_non_null(strstr(kap_buf_str(&text).p, "test_invariant.c"));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
