#include "protocol/replicated_log/responses.h"
#include "test.h"

static uint64_t key_of(uint64_t n)
{
    return kap_str_hash(kap_strn((const char *)&n, sizeof n));
}

static const struct response *add(struct responses *all, uint64_t n, size_t bytes, int64_t now)
{
    struct kap_buf data = { 0 };
    struct response *r = responses_get(all, key_of(n), now);
    (void)kap_buf_reserve(&data, bytes);
    data.n = bytes;
    responses_set_data(all, r, &data, now);
    return r;
}

TEST(data_expire_before_their_response)
{
    struct responses all = { 0 };
    const struct response *r = add(&all, 1, 10, 0);
    responses_expire(&all, RESPONSE_DATA_NS - 1);
    assert_int_equal(response_data(r).n, 10);
    responses_expire(&all, KAP_RESPONSE_NS - 1);
    assert_ptr_equal(responses_find(&all, key_of(1)), r);
    assert_int_equal(response_data(r).n, 0);
    responses_expire(&all, KAP_RESPONSE_NS);
    assert_null(responses_find(&all, key_of(1)));
    responses_done(&all);
}

TEST(replaced_data_have_their_own_age)
{
    struct responses all = { 0 };
    add(&all, 1, 10, 0);
    const struct response *r = add(&all, 1, 20, KAP_S);
    responses_expire(&all, RESPONSE_DATA_NS);
    assert_int_equal(response_data(r).n, 20);
    responses_done(&all);
    assert_int_equal(all.data_bytes, 0);
}

TEST(the_oldest_data_make_way_for_new_ones)
{
    struct responses all = { 0 };
    const size_t bytes = KAP_RESPONSES_BYTES * 2 / 5;
    const struct response *first = add(&all, 1, bytes, 0), *second = add(&all, 2, bytes, 0);
    add(&all, 3, bytes, 0);
    assert_int_equal(response_data(first).n, 0);
    assert_int_equal(response_data(second).n, bytes);
    responses_done(&all);
}

TEST(the_number_of_responses_is_limited)
{
    struct responses all = { 0 };
    add(&all, 0, 10, 0);
    for (uint64_t n = 1; n <= KAP_RESPONSES_MAX; n++)
        responses_get(&all, key_of(n), 0);
    responses_expire(&all, 0);
    assert_null(responses_find(&all, key_of(0)));
    assert_non_null(responses_find(&all, key_of(1)));
    assert_int_equal(all.data_bytes, 0);
    responses_done(&all);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
