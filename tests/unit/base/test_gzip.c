/* What is packed in whatever parts comes out as it was. */
#include "test.h"
#include "base/encoding/gzip.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

#include <zlib.h>

enum { ROUNDS = 60, MOST = 300000 };

/* Words that come again, or bytes without any order. */
static void make_text(struct kap_random *random, struct kap_buf *out)
{
    const size_t n = kap_random_below(random, MOST);
    const uint64_t kinds = kap_random_below(random, 2) ? 256 : 5;
    while (out->n < n)
        if (kinds == 256)
            kap_buf_addc(out, (char)kap_random_below(random, kinds));
        else
            kap_buf_addf(out, "kapacitor_%d ", (int)kap_random_below(random, kinds));
}

TEST(parts_become_one_text)
{
    struct kap_random random;
    kap_random_seed(&random, 11);
    for (int round = 0; round < ROUNDS; round++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, packed = { 0 }, again = { 0 };
        if (round > 0)
            make_text(&random, &text);
        struct kap_packer *p = kap_packer_new(&packed);
        for (size_t at = 0, n; at < text.n; at += n) {
            n = 1 + kap_random_below(&random, MOST / 3);
            n = KAP_MIN(n, text.n - at);
            kap_packer_add(p, kap_strn(text.p + at, n));
        }
        kap_packer_end(p);
        assert_true(kap_gunzip(kap_buf_str(&packed), text.n + 1, &again));
        assert_true(kap_str_eq(kap_buf_str(&again), kap_buf_str(&text)));
    }
}

TEST(a_text_that_is_too_long_is_refused)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, text = { 0 };
    kap_gzip(KAP_STR("aaaaaaaaaaaaaaaaaaaa"), &packed);
    assert_false(kap_gunzip(kap_buf_str(&packed), 19, &text));
    assert_false(kap_gunzip(KAP_STR("no gzip"), 100, &text));
    assert_int_equal(text.n, 0);
    assert_true(kap_gunzip(kap_buf_str(&packed), 20, &text));
}

static void add_zlib_member(struct kap_random *random, struct kap_str text, struct kap_buf *out)
{
    Bytef name[] = "points.txt";
    gz_header header = { .name = name, .comment = name, .extra = name, .extra_len = 4, .hcrc = 1 };
    z_stream z = { .next_in = (Bytef *)(uintptr_t)text.p, .avail_in = (uInt)text.n };
    assert_int_equal(deflateInit2(&z, (int)kap_random_below(random, 7), Z_DEFLATED, 31, 8, Z_DEFAULT_STRATEGY), Z_OK);
    if (kap_random_below(random, 2))
        assert_int_equal(deflateSetHeader(&z, &header), Z_OK);
    z.avail_out = (uInt)deflateBound(&z, text.n) + 64;
    z.next_out = (Bytef *)kap_buf_reserve(out, z.avail_out);
    if (kap_random_below(random, 2)) /* Go ends with an empty block. */
        assert_int_equal(deflate(&z, Z_SYNC_FLUSH), Z_OK);
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    out->n += z.total_out;
    deflateEnd(&z);
}

static bool unpack_in_parts(struct kap_random *random, struct kap_str packed, struct kap_buf *out)
{
    struct kap_unpacker *u = kap_unpacker_new();
    const size_t most = ((size_t)1 << kap_random_below(random, 17)) + packed.n / 256;
    const size_t room = ((size_t)8 << kap_random_below(random, 13)) + packed.n / 16;
    kap_buf_reset(out);
    for (size_t at = 0; at < packed.n;) {
        const size_t wanted = 1 + kap_random_below(random, most);
        struct kap_str part = kap_strn(packed.p + at, KAP_MIN(wanted, packed.n - at));
        at += part.n;
        for (size_t n = room; n == room; out->n += n)
            n = kap_unpacker_read(u, &part, kap_buf_reserve(out, room), room);
    }
    const bool is_complete = kap_unpacker_is_complete(u);
    kap_unpacker_free(u);
    return is_complete;
}

TEST(members_of_zlib_are_read_in_any_parts)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 }, got = { 0 };
    struct kap_random random;
    kap_random_seed(&random, 12);
    for (int round = 0; round < 5 * ROUNDS; round++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, packed = { 0 };
        if (round % ROUNDS == 0) {
            kap_buf_reset(&all);
            make_text(&random, &all);
        }
        for (int member = 0; member <= round % 3; member++) {
            const struct kap_str part = kap_strn(all.p, all.n >> (1 + kap_random_below(&random, 19)));
            add_zlib_member(&random, part, &packed);
            kap_buf_add(&text, part);
        }
        assert_true(unpack_in_parts(&random, kap_buf_str(&packed), &got));
        assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&text)));
        assert_false(unpack_in_parts(&random, kap_strn(packed.p, packed.n - 1 - kap_random_below(&random, 18)), &got));
        packed.p[kap_random_below(&random, packed.n)] ^= 4;
        if (unpack_in_parts(&random, kap_buf_str(&packed), &got)) /* That bit has no meaning. */
            assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&text)));
    }
}

TEST(one_call_reads_all_members_up_to_the_limit)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    struct kap_random random;
    kap_random_seed(&random, 13);
    make_text(&random, &all);
    for (int round = 0; round < ROUNDS; round++) {
        KAP_AUTO_BUF struct kap_buf packed = { 0 }, got = { 0 };
        /* Some texts end exactly where a step of the output does. */
        const size_t power_of_two = (size_t)2 << kap_random_below(&random, 18);
        const struct kap_str text = kap_strn(all.p, KAP_MIN(all.n, power_of_two));
        const size_t first = kap_random_below(&random, text.n);
        add_zlib_member(&random, kap_strn(text.p, first), &packed);
        add_zlib_member(&random, kap_strn(text.p + first, text.n - first), &packed);
        kap_buf_addc(&got, '>');
        assert_false(kap_gunzip(kap_buf_str(&packed), text.n - 1, &got));
        assert_false(kap_gunzip(kap_strn(packed.p, packed.n - 1), MOST, &got));
        assert_string_equal(got.p, ">");
        assert_true(kap_gunzip(kap_buf_str(&packed), text.n, &got));
        assert_true(kap_str_eq(kap_strn(got.p + 1, got.n - 1), text));
    }
}

TEST(only_one_whole_member_that_fits_is_read_without_an_unpacker)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, packed = { 0 };
    char got[4096];
    for (int i = 0; i < 100; i++)
        kap_buf_addf(&text, "cpu,host=web%d usage=%d\n", i, i * 37 % 101);
    kap_gzip(kap_buf_str(&text), &packed);
    assert_int_equal(kap_gunzip_member(kap_buf_str(&packed), got, text.n), text.n);
    assert_memory_equal(got, text.p, text.n);
    assert_int_equal(kap_gunzip_member(kap_buf_str(&packed), got, text.n - 1), 0);
    for (size_t i = 0; i < packed.n; i++) {
        assert_int_equal(kap_gunzip_member(kap_strn(packed.p, i), got, sizeof got), 0);
        packed.p[i] ^= 1;
        const size_t n = kap_gunzip_member(kap_buf_str(&packed), got, sizeof got);
        assert_true(n == 0 || (i < packed.n - 8 && kap_str_eq(kap_strn(got, n), kap_buf_str(&text))));
        packed.p[i] ^= 1;
    }
    const size_t member_bytes = packed.n;
    for (int zeros = 0; zeros < 12; zeros++) {
        kap_buf_addc(&packed, 0);
        assert_int_equal(kap_gunzip_member(kap_buf_str(&packed), got, sizeof got), 0);
    }
    packed.n = member_bytes;
    kap_gzip(KAP_STR("more"), &packed);
    assert_int_equal(kap_gunzip_member(kap_buf_str(&packed), got, sizeof got), 0);
}

TEST(memory_follows_the_smaller_of_the_text_and_the_limit)
{
    enum { HUGE_BYTES = 16 << 20, MODEST_BYTES = 1 << 20 };
    KAP_AUTO_BUF struct kap_buf huge = { 0 }, small = { 0 }, got = { 0 };
    KAP_AUTO_FREE char *zeros = KAP_ARRAY(char, HUGE_BYTES);
    kap_gzip(kap_strn(zeros, HUGE_BYTES), &huge);
    kap_gzip(KAP_STR("a"), &small);
    assert_false(kap_gunzip(kap_buf_str(&huge), 1000, &got));
    assert_true(kap_gunzip(kap_buf_str(&small), HUGE_BYTES, &got));
    assert_true(got.cap < MODEST_BYTES);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
