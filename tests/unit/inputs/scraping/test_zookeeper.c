/* Parsing the responses of ZooKeeper. */
#include "seeded.h"

#include "inputs/scraping/zookeeper_client.h"

#include <arpa/inet.h>

static void add_integer(struct kap_buf *response, int32_t value)
{
    const uint32_t encoded = htonl((uint32_t)value);
    kap_buf_addn(response, &encoded, sizeof encoded);
}

static void begin_response(struct kap_buf *response, int32_t code)
{
    kap_buf_reset(response);
    for (int i = 0; i < 3; i++)
        add_integer(response, 1);
    add_integer(response, code);
}

static void collect_item(void *items, struct kap_str item)
{
    kap_buf_addf(items, "[%.*s]", KAP_STR_ARG(item));
}

static void check_children(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf response = { 0 }, expected = { 0 }, items = { 0 };
    const int32_t nchildren = (int32_t)kap_random_below(r, 20);
    begin_response(&response, 0);
    add_integer(&response, nchildren);
    for (int32_t i = 0; i < nchildren; i++) {
        const struct kap_str name = kap_str(ONE_OF(r, "", "a", "member_0000000001", "Zürich"));
        add_integer(&response, (int32_t)name.n);
        kap_buf_add(&response, name);
        collect_item(&expected, name);
    }
    const struct kap_str whole = kap_buf_str(&response), cut = kap_strn(whole.p, kap_random_below(r, whole.n));
    assert_int_equal(kap_zookeeper_parse_response(whole, KAP_ZOOKEEPER_GET_CHILDREN, collect_item, &items, NULL),
                     KAP_OK);
    assert_true(kap_str_eq(kap_buf_str(&items), kap_buf_str(&expected)));
    assert_int_equal(kap_zookeeper_parse_response(cut, KAP_ZOOKEEPER_GET_CHILDREN, collect_item, &items, NULL),
                     KAP_EIO);
}

TEST(whole_lists_are_read_and_cut_ones_refused)
{
    for_seeds(500, check_children);
}

TEST(only_a_missing_node_is_no_error)
{
    KAP_AUTO_BUF struct kap_buf response = { 0 }, items = { 0 };
    for (int32_t code = -130; code < 0; code++) {
        begin_response(&response, code);
        assert_int_equal(
            kap_zookeeper_parse_response(kap_buf_str(&response), KAP_ZOOKEEPER_GET_DATA, collect_item, &items, NULL),
            code == -101 ? KAP_OK : KAP_EIO);
    }
    assert_int_equal(items.n, 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
