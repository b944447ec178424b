#include "test.h"

#include "base/memory/mem.h"
#include "base/network/blocked_addresses.h"

#include <arpa/inet.h>
#include <netinet/in.h>

static bool is_blocked(const char *ip)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
    if (inet_pton(AF_INET, ip, &v4.sin_addr) == 1)
        return kap_blocked_has((const struct sockaddr *)&v4);
    assert_int_equal(inet_pton(AF_INET6, ip, &v6.sin6_addr), 1);
    return kap_blocked_has((const struct sockaddr *)&v6);
}

TEST(ranges_end_where_they_say)
{
    const struct kap_str ranges[] = { KAP_STR("127.0.0.8/30"), KAP_STR("::1/128") };
    struct kap_error err;
    assert_false(is_blocked("127.0.0.9"));
    OK(kap_blocked_set(ranges, KAP_COUNT(ranges), &err), &err);
    assert_false(is_blocked("127.0.0.7") || is_blocked("127.0.0.12") || is_blocked("::2"));
    assert_true(is_blocked("127.0.0.8") && is_blocked("127.0.0.11") && is_blocked("::1"));
    assert_true(is_blocked("::ffff:127.0.0.8")); /* the same address in another form */
    OK(kap_blocked_set((const struct kap_str[]){ KAP_STR("private") }, 1, &err), &err);
    assert_true(is_blocked("127.0.0.1") && is_blocked("::1"));
    OK(kap_blocked_set(NULL, 0, &err), &err);
    assert_false(is_blocked("127.0.0.8"));
}

TEST(what_is_no_range_is_named)
{
    static const char *const bad[] = {
        "127.0.0.1", "127.0.0.0/33", "::1/129", "localhost/8", "", "/8", "127.0.0.0/-1"
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_error err;
        assert_int_equal(kap_blocked_set((const struct kap_str[]){ kap_str(bad[i]) }, 1, &err), KAP_EINVAL);
        assert_non_null(strstr(err.msg, "invalid CIDR address: "));
    }
    OK(kap_blocked_set(NULL, 0, NULL), &(struct kap_error){ 0 });
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
