/* Verifies the signatures of Twilio's callbacks, as twilio_signature.h describes. */
#include "alerts/handlers/phone/twilio_signature.h"

#include "base/encoding/base64.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

struct field {
    struct kap_str name, value;
};

/* Returns the text before the first `separator`, or all of it, and removes that and the separator from `rest`. */
static struct kap_str cut_before(struct kap_str *rest, char separator)
{
    const char *end = memchr(rest->p, separator, rest->n);
    const struct kap_str ret = kap_strn(rest->p, end ? (size_t)(end - rest->p) : rest->n);
    const size_t used = ret.n + (end != NULL);
    *rest = kap_strn(rest->p + used, rest->n - used);
    return ret;
}

static int compare_fields(const void *a, const void *b)
{
    const struct field *x = a, *y = b;
    const int order = kap_str_cmp(x->name, y->name);
    return order ? order : kap_str_cmp(x->value, y->value);
}

/* Appends the decoded names and values in order. A field that is repeated with the same value counts once. */
static void add_sorted_fields(struct kap_buf *out, struct kap_str form)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct field *fields = NULL;
    size_t n = 0;
    while (form.n) {
        struct kap_str value = cut_before(&form, '&');
        const struct kap_str name = cut_before(&value, '=');
        fields = KAP_ARENA_GROW(arena, fields, n);
        fields[n++] = (struct field){ kap_percent_decode(arena, name, KAP_PERCENT_FORM),
                                      kap_percent_decode(arena, value, KAP_PERCENT_FORM) };
    }
    if (n)
        qsort(fields, n, sizeof *fields, compare_fields);
    for (size_t i = 0; i < n; i++) {
        if (i && compare_fields(&fields[i - 1], &fields[i]) == 0)
            continue;
        kap_buf_add(out, fields[i].name);
        kap_buf_add(out, fields[i].value);
    }
}

/* Appends the URL as Twilio signs it, without a user and password. */
static void add_url(struct kap_buf *out, struct kap_url url, bool with_port)
{
    const struct kap_address address = kap_address_split_optional(url.address);
    const struct kap_str usual_port = kap_str_is_nocase(url.scheme, "https") ? KAP_STR("443") : KAP_STR("80");
    kap_buf_addf(out, "%.*s://%.*s", KAP_STR_ARG(url.scheme), KAP_STR_ARG(address.host));
    if (with_port) {
        kap_buf_addc(out, ':');
        kap_buf_add(out, address.has_port ? address.port : usual_port);
    }
    kap_buf_add(out, url.rest);
}

bool kap_twilio_verify_signature(struct kap_str auth_token, struct kap_str url, struct kap_str form,
                                 struct kap_str signature)
{
    for (int with_port = 0; with_port < 2 && auth_token.n; with_port++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, expected = { 0 };
        unsigned char digest[EVP_MAX_MD_SIZE];
        unsigned n = 0;
        add_url(&text, kap_url_split(url), with_port);
        add_sorted_fields(&text, form);
        if (!HMAC(EVP_sha1(), auth_token.p, (int)auth_token.n, (const unsigned char *)text.p, text.n, digest, &n))
            return false;
        kap_base64(&expected, kap_strn((const char *)digest, n));
        if (expected.n == signature.n && CRYPTO_memcmp(expected.p, signature.p, signature.n) == 0)
            return true;
    }
    return false;
}
