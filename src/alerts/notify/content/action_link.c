/* Encodes, signs and checks the tokens of action links, by which people acknowledge or silence an alert without a
 * login. action_link.h describes the format. */
#include "alerts/notify/content/action_link.h"

#include "base/encoding/base64.h"
#include "base/memory/mem.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

enum { SIGNATURE_BYTES = 16, TIME_BYTES = 6, TOKEN_BYTES_MAX = KAP_ACTION_LINK_TOKEN_MAX / 4 * 3 };

/* --- Big-endian numbers --- */

static unsigned char *put_number(unsigned char *to, uint64_t v, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        to[i] = (unsigned char)(v >> 8 * (bytes - 1 - i));
    return to + bytes;
}

static uint64_t get_number(const unsigned char **from, size_t bytes)
{
    uint64_t v = 0;
    for (size_t i = 0; i < bytes; i++)
        v = v << 8 | *(*from)++;
    return v;
}

/* Returns the first `bytes` bytes of the text's SHA-256 as a number. A cryptographic hash is used so that nobody can
 * choose an event ID that has the number of another alert. */
static uint64_t hash_text(struct kap_str text, size_t bytes)
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    const unsigned char *at = digest;
    SHA256((const unsigned char *)text.p, text.n, digest);
    return get_number(&at, bytes);
}

uint64_t kap_action_link_alert(struct kap_str topic, struct kap_str event)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_add(&text, topic);
    kap_buf_addc(&text, '\0');
    kap_buf_add(&text, event);
    return hash_text(kap_buf_str(&text), sizeof(uint64_t));
}

uint16_t kap_action_link_receiver(struct kap_str handler)
{
    return (uint16_t)hash_text(handler, sizeof(uint16_t));
}

uint64_t kap_action_link_get_subject(const struct kap_action_link *a)
{
    return a->alert ^ (uint64_t)a->first_ms ^ (uint64_t)a->last_ms << 32;
}

/* --- Tokens --- */

static void sign(const unsigned char *data, size_t bytes, struct kap_str key, unsigned char ret[SHA256_DIGEST_LENGTH])
{
    unsigned n = SHA256_DIGEST_LENGTH;
    HMAC(EVP_sha256(), key.p, (int)key.n, data, bytes, ret, &n);
}

void kap_action_link_write(const struct kap_action_link *a, struct kap_str key, char ret[KAP_ACTION_LINK_TOKEN_MAX + 1])
{
    unsigned char bytes[TOKEN_BYTES_MAX], signature[SHA256_DIGEST_LENGTH], *to = bytes;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    to = put_number(to, a->scope + 1U, 1);
    to = put_number(to, a->key, sizeof a->key);
    to = put_number(to, a->expires_s, sizeof a->expires_s);
    to = put_number(to, a->alert, sizeof a->alert);
    to = put_number(to, a->receiver, sizeof a->receiver);
    to = put_number(to, a->state.ack_hash, sizeof a->state.ack_hash);
    to = put_number(to, a->state.silence_count, sizeof a->state.silence_count);
    if (a->scope == KAP_LINK_MESSAGE) {
        to = put_number(to, (uint64_t)a->first_ms, TIME_BYTES);
        to = put_number(to, (uint64_t)a->last_ms, TIME_BYTES);
    }
    const size_t n = (size_t)(to - bytes);
    sign(bytes, n, key, signature);
    memcpy(to, signature, SIGNATURE_BYTES);
    kap_base64url(&text, kap_strn((const char *)bytes, n + SIGNATURE_BYTES));
    memcpy(ret, text.p, text.n + 1);
}

static bool has_token_length(size_t n)
{
    return n == KAP_ACTION_LINK_TOKEN_LEN || n == KAP_ACTION_LINK_TOKEN_MAX;
}

static bool is_token_char(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_';
}

/* Converts a token from base64url to its bytes, and returns how many of them precede the signature. Returns 0 if the
 * token has wrong characters, an unknown version, or the wrong length for its version. */
static size_t decode_token(struct kap_str token, unsigned char ret[TOKEN_BYTES_MAX])
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    if (!has_token_length(token.n) || !kap_base64url_decode(&bytes, token))
        return 0;
    memcpy(ret, bytes.p, bytes.n);
    const int scope = ret[0] - 1;
    const bool is_valid = token.n == KAP_ACTION_LINK_TOKEN_MAX ? scope == KAP_LINK_MESSAGE
                                                               : scope == KAP_LINK_ALERT || scope == KAP_LINK_INCIDENT;
    return is_valid ? bytes.n - SIGNATURE_BYTES : 0;
}

bool kap_action_link_read(struct kap_str token, struct kap_action_link *ret)
{
    unsigned char bytes[TOKEN_BYTES_MAX];
    const unsigned char *at = bytes;
    if (decode_token(token, bytes) == 0)
        return false;
    *ret = (struct kap_action_link){ .scope = (enum kap_link_scope)(get_number(&at, 1) - 1) };
    ret->key = (uint16_t)get_number(&at, sizeof ret->key);
    ret->expires_s = (uint32_t)get_number(&at, sizeof ret->expires_s);
    ret->alert = get_number(&at, sizeof ret->alert);
    ret->receiver = (uint16_t)get_number(&at, sizeof ret->receiver);
    ret->state.ack_hash = (uint16_t)get_number(&at, sizeof ret->state.ack_hash);
    ret->state.silence_count = (uint8_t)get_number(&at, sizeof ret->state.silence_count);
    if (ret->scope == KAP_LINK_MESSAGE) {
        ret->first_ms = (int64_t)get_number(&at, TIME_BYTES);
        ret->last_ms = (int64_t)get_number(&at, TIME_BYTES);
    }
    return true;
}

bool kap_action_link_is_signed(struct kap_str token, struct kap_str key)
{
    unsigned char bytes[TOKEN_BYTES_MAX], signature[SHA256_DIGEST_LENGTH];
    const size_t n = decode_token(token, bytes);
    if (n == 0)
        return false;
    sign(bytes, n, key, signature);
    return CRYPTO_memcmp(bytes + n, signature, SIGNATURE_BYTES) == 0;
}

/* --- Hiding tokens in stored texts --- */

/* Returns the position after the next "/a/" or "/a/twilio/", or NULL if there is none. Also finds the percent-encoded
 * path, as in the body of a form. */
static const char *find_token_start(const char *from, const char *end)
{
    static const char *const paths[] = { KAP_ACTION_LINK_PATH, "%2Fa%2F" };
    static const char *const callbacks[] = { KAP_TWILIO_SEGMENT "/", KAP_TWILIO_SEGMENT "%2F" };
    const char *first = NULL;
    for (size_t i = 0; i < KAP_COUNT(paths); i++) {
        const size_t n = strlen(paths[i]);
        const char *at = memmem(from, (size_t)(end - from), paths[i], n);
        if (at && (!first || at + n < first))
            first = at + n;
    }
    for (size_t i = 0; first && i < KAP_COUNT(callbacks); i++)
        if (kap_str_has_prefix(kap_strn(first, (size_t)(end - first)), kap_str(callbacks[i])))
            return first + strlen(callbacks[i]);
    return first;
}

void kap_action_link_hide(struct kap_buf *text)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const char *from = text->p, *end = from + text->n, *token;
    while (from < end && (token = find_token_start(from, end))) {
        size_t n = 0;
        while (token + n < end && is_token_char(token[n]))
            n++;
        kap_buf_addn(&out, from, (size_t)(token - from));
        from = token;
        /* A shorter token at the end of the text may have been truncated. */
        if (has_token_length(n) || (n && token + n == end)) {
            kap_buf_adds(&out, "***");
            from += n;
        }
    }
    if (out.n == 0)
        return;
    kap_buf_addn(&out, from, (size_t)(end - from));
    const struct kap_buf old = *text;
    *text = out;
    out = old;
}
