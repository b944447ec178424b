/* The entries of the cluster input that have no points. */
#include "cluster/input/entries.h"

#include "seeded.h"

static struct cluster_input_entry encode_and_decode(struct cluster_input_entry entry, struct kap_buf *bytes)
{
    kap_buf_reset(bytes);
    cluster_input_encode_entry(&entry, 1, bytes);
    const struct cluster_input_entry decoded = cluster_input_decode_entry(kap_buf_str(bytes));
    assert_int_equal(decoded.kind, entry.kind);
    return decoded;
}

TEST(each_kind_is_decoded_as_it_was_encoded)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    const struct cluster_input_entry change = { CLUSTER_INPUT_ENTRY_TASK_CHANGE, .run_id = 77 };
    assert_int_equal(encode_and_decode(change, &bytes).run_id, 77);
    const struct cluster_input_entry reload = { CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD, .failed_sources = KAP_STR("a") };
    assert_true(kap_str_is(encode_and_decode(reload, &bytes).failed_sources, "a"));
    for (enum kap_control_entry_kind kind = 0; kind < KAP_CONTROL_ENTRY_KINDS; kind++) {
        const struct cluster_input_entry control = { CLUSTER_INPUT_ENTRY_CONTROL, .control = { kind, KAP_STR("db") } };
        const struct kap_control_entry decoded = encode_and_decode(control, &bytes).control;
        assert_int_equal(decoded.kind, kind);
        assert_true(kap_str_is(decoded.subject, "db"));
    }
}

TEST(a_damaged_entry_or_one_of_a_later_release_is_unknown)
{
    assert_int_equal(cluster_input_decode_entry(KAP_STR("")).kind, CLUSTER_INPUT_ENTRY_POINTS);
    assert_int_equal(cluster_input_decode_entry(KAP_STR("\4\7")).kind, CLUSTER_INPUT_ENTRY_UNKNOWN);
    assert_int_equal(cluster_input_decode_entry(KAP_STR("\10\1x\1z\2")).kind, CLUSTER_INPUT_ENTRY_UNKNOWN);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
