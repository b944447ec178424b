/* The parts of any URL or address are the whole text, and whatever is encoded is decoded again. */
#include "base/encoding/base64.h"
#include "base/encoding/percent.h"
#include "base/network/address.h"
#include "base/network/url.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_parts(struct kap_url url, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    const struct kap_address a = kap_address_split_optional(url.address);
    kap_buf_add(&whole, url.scheme);
    kap_buf_adds(&whole, url.has_scheme ? "://" : "");
    kap_buf_add(&whole, url.user);
    kap_buf_adds(&whole, url.has_password ? ":" : "");
    kap_buf_add(&whole, url.password);
    kap_buf_adds(&whole, url.login.n ? "@" : "");
    kap_buf_add(&whole, a.host);
    kap_buf_adds(&whole, a.has_port ? ":" : "");
    kap_buf_add(&whole, a.port);
    kap_buf_add(&whole, url.rest);
    assert(kap_str_eq(kap_buf_str(&whole), text));
    assert(!memchr(url.address.p, '@', url.address.n));
}

static void check_encodings(struct kap_str text)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf form = { 0 }, digits = { 0 }, bytes = { 0 };
    kap_url_escape(&form, text);
    assert(kap_str_eq(kap_percent_decode(arena, kap_buf_str(&form), KAP_PERCENT_FORM), text));
    kap_base64(&digits, text);
    assert(kap_base64_decode(&bytes, kap_buf_str(&digits)) && kap_str_eq(kap_buf_str(&bytes), text));
    (void)kap_percent_decode(arena, text, 0);
    (void)kap_base64_decode(&bytes, text);
    (void)kap_base64url_decode(&bytes, text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kap_str text = kap_strn((const char *)data, size);
    struct kap_url url;
    check_parts(kap_url_split(text), text);
    check_parts(kap_url_split_leniently(text), text);
    check_parts(kap_url_split_at_slash(text), text);
    if (kap_url_parse(text, &url, NULL) == KAP_OK)
        check_parts(url, kap_str_trim(text));
    check_encodings(text);
    return 0;
}
