/* Compressed messages between members. */
#include "net/rpc/compression.h"

#include "seeded.h"

static void add_noise(struct kap_random *r, uint64_t n, struct kap_buf *out)
{
    for (; n > 0; n--)
        kap_buf_addc(out, (char)kap_random_below(r, 256));
}

static void add_keys(struct kap_random *r, uint64_t n, struct kap_buf *out)
{
    for (; n > 0; n--)
        kap_buf_adds(out, ONE_OF(r, "cpu,dc=east,host=web1,role=web", "mem,dc=west,host=db2,role=database"));
}

/* Each packet is sent three times with headers of various sizes, and sometimes changes in between. */
static void check_messages(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf packet = { 0 }, got = { 0 };
    struct kap_rpc_compressor c = { 0 };
    for (int i = 0; i < 12; i++) {
        KAP_AUTO_BUF struct kap_buf message = { 0 };
        if (i % 3 == 0) {
            kap_buf_reset(&packet);
            add_keys(r, 100 + kap_random_below(r, 3000), &packet);
        } else if (kap_random_below(r, 3) == 0) {
            packet.p[kap_random_below(r, packet.n)] ^= 1;
        }
        add_noise(r, kap_random_below(r, 400), &message);
        kap_buf_add(&message, kap_buf_str(&packet));
        const struct kap_str body = kap_rpc_compress_message(&c, kap_buf_str(&message));
        assert_in_range(body.n, 1, message.n / 2);
        assert_true(kap_rpc_decompress_message(body, &got) && kap_str_eq(kap_buf_str(&got), kap_buf_str(&message)));
        assert_false(kap_rpc_decompress_message(kap_strn(body.p, kap_random_below(r, body.n)), &got));
    }
    kap_rpc_compressor_done(&c);
}

TEST(random_messages_come_back_unless_they_are_cut)
{
    for_seeds(50, check_messages);
}

TEST(compression_pauses_after_a_message_that_does_not_shrink)
{
    KAP_AUTO_BUF struct kap_buf noise = { 0 }, keys = { 0 };
    struct kap_rpc_compressor c = { 0 };
    struct kap_random r;
    kap_random_seed(&r, 1);
    add_keys(&r, 100, &keys);
    add_noise(&r, keys.n, &noise);
    assert_int_equal(kap_rpc_compress_message(&c, kap_buf_str(&noise)).n, 0);
    for (int i = 0; i < 10; i++)
        assert_int_equal(kap_rpc_compress_message(&c, kap_buf_str(&keys)).n > 0, i >= 8);
    kap_rpc_compressor_done(&c);
}

TEST(a_huge_size_is_refused_before_memory_is_taken)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    assert_false(kap_rpc_decompress_message(KAP_STR("\x01h\xff\xff\xff\xff\x07"), &got));
    assert_in_range(got.cap, 0, 1024);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
