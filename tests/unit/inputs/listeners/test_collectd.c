/* collectd's datagrams as points; what is cut short or not trusted. Signed and encrypted ones come from a real collectd
 * in tests/e2e/test_inputs.py. */
#include "inputs/listeners/collectd.h"

#include "base/memory/mem.h"
#include "test.h"

#include <math.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <unistd.h>

static char types[TEMP_PATH_BYTES];

static void add(struct kap_buf *b, int type, const void *body, size_t n)
{
    const char head[] = { (char)(type >> 8), (char)type, (char)((n + 4) >> 8), (char)(n + 4) };
    kap_buf_addn(b, head, sizeof head);
    kap_buf_addn(b, body, n);
}

static void add_text(struct kap_buf *b, int type, const char *s)
{
    add(b, type, s, strlen(s) + 1);
}

static struct kap_collectd *make(const char *security)
{
    struct kap_collectd_config config;
    struct kap_collectd *c;
    struct kap_error err;
    kap_collectd_section.init(&config);
    config.typesdb = kap_str(types);
    config.auth_file = kap_str(types);
    config.security_level = kap_str(security);
    OK(kap_collectd_new(&config, &c, &err), &err);
    return c;
}

static void add_values(struct kap_buf *b)
{
    static const char values[] = "\x00\x03"
                                 "\x00\x01\x02"                     /* counter, gauge, derive */
                                 "\x00\x00\x00\x00\x00\x00\x00\x05" /* big endian */
                                 "\x00\x00\x00\x00\x00\x00\xf8\x3f" /* 1.5, little endian */
                                 "\xff\xff\xff\xff\xff\xff\xff\xfe";
    add_text(b, 0, "web1");
    add(b, 8, "\x16\x5a\x0b\xc0\x20\x00\x00\x00", 8); /* 1500000000.5 s */
    add_text(b, 2, "interface");
    add_text(b, 3, "eth0");
    add_text(b, 4, "if_three");
    add(b, 6, values, sizeof values - 1);
}

TEST(each_value_is_a_point)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_collectd *c = make("none");
    struct kap_parsed_input taken = { 0 };
    add_values(&b);
    add_text(&b, 4, "");
    add_text(&b, 5, "free");
    add(&b, 6, "\x00\x01\x01\x00\x00\x00\x00\x00\x00\xf8\x7f", 11); /* NaN: not known */
    add(&b, 6, "\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00\x40", 11);
    assert_int_equal(kap_collectd_parse(c, kap_buf_str(&b), 1, &taken), b.n);
    assert_int_equal(taken.invalid, 0);
    STR_EQ(kap_buf_str(&taken.lines),
           "interface_rx,host=web1,instance=eth0,type=if_three value=5 1500000000500000000\n"
           "interface_tx,host=web1,instance=eth0,type=if_three value=1.5 1500000000500000000\n"
           "interface_2,host=web1,instance=eth0,type=if_three value=-2 1500000000500000000\n"
           "interface_value,host=web1,instance=eth0,type_instance=free value=2 1500000000500000000\n");
    kap_buf_done(&taken.lines);
    kap_collectd_free(c);
}

/* As collectd's network plugin does it: user, IV, and a SHA-1 with the parts in AES-256-OFB under the password's SHA-256. */
static void add_encrypted(struct kap_buf *b, const struct kap_buf *parts)
{
    enum { HEAD = 4 + 16, SUM = 20 };
    unsigned char body[1024] = "\0\2me0123456789abcdef", plain[1024], key[32];
    int n = 0;
    assert_true(parts->n + HEAD + SUM < sizeof body);
    memcpy(plain + SUM, parts->p, parts->n);
    assert_int_equal(EVP_Digest(parts->p, parts->n, plain, NULL, EVP_sha1(), NULL), 1);
    assert_int_equal(EVP_Digest("secret", 6, key, NULL, EVP_sha256(), NULL), 1);
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    assert_int_equal(EVP_EncryptInit_ex(ctx, EVP_aes_256_ofb(), NULL, key, body + 4), 1);
    assert_int_equal(EVP_EncryptUpdate(ctx, body + HEAD, &n, plain, (int)parts->n + SUM), 1);
    EVP_CIPHER_CTX_free(ctx);
    add(b, 0x0210, body, HEAD + (size_t)n);
}

TEST(what_is_encrypted_is_read_at_every_level)
{
    static const char *const levels[] = { "none", "sign", "encrypt" };
    KAP_AUTO_BUF struct kap_buf parts = { 0 };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    add_values(&parts);
    add_encrypted(&b, &parts);
    for (size_t i = 0; i < KAP_COUNT(levels); i++) {
        struct kap_collectd *c = make(levels[i]);
        struct kap_parsed_input taken = { 0 };
        (void)kap_collectd_parse(c, kap_buf_str(&b), 1, &taken);
        assert_int_equal(taken.invalid, 0);
        assert_non_null(strstr(kap_buf_str(&taken.lines).p, "interface_rx,host=web1"));
        kap_buf_done(&taken.lines);
        kap_collectd_free(c);
    }
}

TEST(what_is_cut_short_or_not_signed_is_wrong)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_collectd *none = make("none"), *sign = make("sign");
    add_values(&b);
    for (size_t n = 1; n < b.n; n++) {
        struct kap_parsed_input taken = { 0 };
        (void)kap_collectd_parse(none, kap_strn(b.p, n), 1, &taken);
        assert_int_equal(taken.lines.n, 0);
        kap_buf_done(&taken.lines);
    }
    struct kap_parsed_input taken = { 0 };
    (void)kap_collectd_parse(sign, kap_buf_str(&b), 1, &taken);
    assert_int_equal(taken.lines.n, 0);
    assert_string_equal(taken.first_error.msg, "values are not signed");
    kap_collectd_free(none);
    kap_collectd_free(sign);
}

int main(void)
{
    const int fd = mkstemp(TEMP_PATH(types, "kapacitor-types-XXXXXX"));
    const char text[] = "# types\nif_three\trx:DERIVE:0:U, tx:GAUGE:0:U\nme: secret\n";
    if (fd < 0 || write(fd, text, sizeof text - 1) != sizeof text - 1)
        return 1;
    close(fd);
    const int failed = run_all_tests(NULL, NULL);
    unlink(types);
    return failed;
}
