/* Encodes, signs and checks the tokens of action links, by which people acknowledge or silence an alert without a
 * login. action_link.h describes the format. */
#include "alerts/notify/action_link.h"

#include "base/base64.h"
#include "base/mem.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

enum {
    VERSION = 1,
    /* The version byte of a link that covers an incident. */
    INCIDENT_VERSION = 2,
    /* Size of the version and the fields, which precede the signature. */
    SIGNED_BYTES = 20,
    SIGNATURE_BYTES = 16,
    TOKEN_BYTES = SIGNED_BYTES + SIGNATURE_BYTES
};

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

/* --- Tokens --- */

static void sign(const unsigned char *data, struct kap_str key, unsigned char ret[SHA256_DIGEST_LENGTH])
{
    unsigned n = SHA256_DIGEST_LENGTH;
    HMAC(EVP_sha256(), key.p, (int)key.n, data, SIGNED_BYTES, ret, &n);
}

void kap_action_link_write(const struct kap_action_link *a, struct kap_str key, char ret[KAP_ACTION_LINK_TOKEN_LEN + 1])
{
    unsigned char bytes[TOKEN_BYTES], signature[SHA256_DIGEST_LENGTH], *to = bytes;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    to = put_number(to, a->covers_incident ? INCIDENT_VERSION : VERSION, 1);
    to = put_number(to, a->key, sizeof a->key);
    to = put_number(to, a->expires_s, sizeof a->expires_s);
    to = put_number(to, a->alert, sizeof a->alert);
    to = put_number(to, a->receiver, sizeof a->receiver);
    to = put_number(to, a->state.ack_hash, sizeof a->state.ack_hash);
    to = put_number(to, a->state.silence_count, sizeof a->state.silence_count);
    sign(bytes, key, signature);
    memcpy(to, signature, SIGNATURE_BYTES);
    kap_base64url(&text, kap_strn((const char *)bytes, TOKEN_BYTES));
    memcpy(ret, text.p, KAP_ACTION_LINK_TOKEN_LEN + 1);
}

static bool is_token_char(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_';
}

/* Converts a token from base64url to its bytes. Returns false if it has the wrong length or characters. */
static bool decode_token(struct kap_str token, unsigned char ret[TOKEN_BYTES])
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    if (token.n != KAP_ACTION_LINK_TOKEN_LEN || !kap_base64url_decode(&bytes, token))
        return false;
    memcpy(ret, bytes.p, TOKEN_BYTES);
    return true;
}

bool kap_action_link_read(struct kap_str token, struct kap_action_link *ret)
{
    unsigned char bytes[TOKEN_BYTES];
    const unsigned char *at = bytes;
    const uint64_t version = decode_token(token, bytes) ? get_number(&at, 1) : 0;
    if (version != VERSION && version != INCIDENT_VERSION)
        return false;
    ret->covers_incident = version == INCIDENT_VERSION;
    ret->key = (uint16_t)get_number(&at, sizeof ret->key);
    ret->expires_s = (uint32_t)get_number(&at, sizeof ret->expires_s);
    ret->alert = get_number(&at, sizeof ret->alert);
    ret->receiver = (uint16_t)get_number(&at, sizeof ret->receiver);
    ret->state.ack_hash = (uint16_t)get_number(&at, sizeof ret->state.ack_hash);
    ret->state.silence_count = (uint8_t)get_number(&at, sizeof ret->state.silence_count);
    return true;
}

bool kap_action_link_is_signed(struct kap_str token, struct kap_str key)
{
    unsigned char bytes[TOKEN_BYTES], signature[SHA256_DIGEST_LENGTH];
    if (!decode_token(token, bytes))
        return false;
    sign(bytes, key, signature);
    return CRYPTO_memcmp(bytes + SIGNED_BYTES, signature, SIGNATURE_BYTES) == 0;
}

/* --- Hiding tokens in stored texts --- */

/* Returns the position after the next "/a/", or NULL if there is none. Also finds the percent-encoded path, as in the
 * body of a form. */
static const char *find_token_start(const char *from, const char *end)
{
    static const char *const paths[] = { KAP_ACTION_LINK_PATH, "%2Fa%2F" };
    const char *first = NULL;
    for (size_t i = 0; i < KAP_COUNT(paths); i++) {
        const size_t n = strlen(paths[i]);
        const char *at = memmem(from, (size_t)(end - from), paths[i], n);
        if (at && (!first || at + n < first))
            first = at + n;
    }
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
        if (n == KAP_ACTION_LINK_TOKEN_LEN || (n && token + n == end)) {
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
