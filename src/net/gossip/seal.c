/* Encrypts (seals) and decrypts (opens) gossip datagrams and TCP messages with OpenSSL's AES-GCM, and maintains the
 * list of keys, of which the first encrypts and any decrypts. seal.h describes the format, including the label, an
 * optional cluster name in front of a message. */
#include "net/gossip/seal.h"
#include "net/gossip/wire.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include <openssl/crypto.h>
#include <openssl/evp.h>

/* Sizes in bytes. STREAM_HEAD is the type byte and the length in front of an encrypted message on a TCP stream. */
enum { NONCE = 12, TAG = 16, BLOCK = 16, STREAM_HEAD = 5, AAD_MAX = STREAM_HEAD + KAP_SEAL_LABEL_BYTES };

/* GCM's additional authenticated data: the stream header, if any, followed by the label. */
struct aad {
    uint8_t p[AAD_MAX];
    size_t n;
};

/* Builds the additional authenticated data. `stream_head` is NULL for a datagram. */
static struct aad make_aad(const struct kap_seal *s, const char *stream_head)
{
    struct aad a = { .n = 0 };
    if (stream_head) {
        memcpy(a.p, stream_head, STREAM_HEAD);
        a.n = STREAM_HEAD;
    }
    memcpy(a.p + a.n, s->label, s->label_n);
    a.n += s->label_n;
    return a;
}

void kap_seal_done(struct kap_seal *s)
{
    OPENSSL_cleanse(s, sizeof *s);
}

/* --- Key ring --- */

/* Returns the index of `key`, or SIZE_MAX if it is not in the ring. */
static size_t find_key(const struct kap_seal *s, struct kap_str key)
{
    for (size_t i = 0; i < s->n_keys; i++)
        if (s->keys[i].n == key.n && CRYPTO_memcmp(s->keys[i].bytes, key.p, key.n) == 0)
            return i;
    return SIZE_MAX;
}

enum kap_status kap_seal_add_key(struct kap_seal *s, struct kap_str key, struct kap_error *err)
{
    if (key.n != 16 && key.n != 24 && key.n != 32)
        return kap_fail(err, KAP_EINVAL, "a gossip key has 16, 24 or 32 bytes, not %zu", key.n);
    if (find_key(s, key) != SIZE_MAX)
        return KAP_OK;
    if (s->n_keys == KAP_SEAL_KEYS)
        return kap_fail(err, KAP_ELIMIT, "the key ring is full (%d keys)", KAP_SEAL_KEYS);
    struct kap_seal_key *const k = &s->keys[s->n_keys++];
    memcpy(k->bytes, key.p, key.n);
    k->n = (uint8_t)key.n;
    return KAP_OK;
}

void kap_seal_set_keys(struct kap_seal *s, const struct kap_seal_key *keys, size_t n)
{
    OPENSSL_cleanse(s->keys, sizeof s->keys);
    s->n_keys = KAP_MIN(n, (size_t)KAP_SEAL_KEYS);
    if (s->n_keys)
        memcpy(s->keys, keys, s->n_keys * sizeof *keys);
}

/* --- AES-GCM --- */

static const EVP_CIPHER *get_cipher(const struct kap_seal_key *key)
{
    return key->n == 16 ? EVP_aes_128_gcm() : key->n == 24 ? EVP_aes_192_gcm() : EVP_aes_256_gcm();
}

static void put_nonce(const struct kap_seal *s, uint8_t *p)
{
    if (s->nonce)
        s->nonce(p, NONCE);
    else
        kap_random_system(p, NONCE);
}

/* Returns the size that `n` bytes have after encrypt(). */
static size_t get_sealed_size(const struct kap_seal *s, size_t n)
{
    const size_t padding = s->send_version0 ? BLOCK - n % BLOCK : 0;
    return 1 + NONCE + n + padding + TAG;
}

/* Encrypts `text` with the first key, and appends the version, nonce, ciphertext and tag to `out`. */
static void encrypt(const struct kap_seal *s, struct kap_str text, const struct aad *aad, struct kap_buf *out)
{
    uint8_t nonce[NONCE], tag[TAG], padding[BLOCK];
    const size_t pad = s->send_version0 ? BLOCK - text.n % BLOCK : 0;
    put_nonce(s, nonce);
    kap_buf_addc(out, s->send_version0 ? 0 : 1);
    kap_buf_addn(out, nonce, NONCE);
    uint8_t *at = (uint8_t *)kap_buf_reserve(out, text.n + pad);
    if (!at)
        return;
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    int n = 0, done = 0;
    memset(padding, (int)pad, sizeof padding);
    EVP_EncryptInit_ex(ctx, get_cipher(&s->keys[0]), NULL, s->keys[0].bytes, nonce);
    if (aad->n)
        EVP_EncryptUpdate(ctx, NULL, &n, aad->p, (int)aad->n);
    EVP_EncryptUpdate(ctx, at, &done, (const uint8_t *)text.p, (int)text.n);
    if (pad) {
        EVP_EncryptUpdate(ctx, at + done, &n, padding, (int)pad);
        done += n;
    }
    EVP_EncryptFinal_ex(ctx, at + done, &n);
    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, TAG, tag);
    EVP_CIPHER_CTX_free(ctx);
    out->n += text.n + pad;
    kap_buf_addn(out, tag, TAG);
}

/* Decrypts the output of encrypt() with one key. Returns false if authentication fails. */
static bool decrypt_with_key(const struct kap_seal_key *key, struct kap_str in, const struct aad *aad, uint8_t *out)
{
    const uint8_t *p = (const uint8_t *)in.p;
    const size_t text = in.n - 1 - NONCE - TAG;
    uint8_t tag[TAG];
    memcpy(tag, p + in.n - TAG, TAG);
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    int n = 0;
    bool good = EVP_DecryptInit_ex(ctx, get_cipher(key), NULL, key->bytes, p + 1) == 1;
    if (aad->n)
        good = good && EVP_DecryptUpdate(ctx, NULL, &n, aad->p, (int)aad->n) == 1;
    good = good && EVP_DecryptUpdate(ctx, out, &n, p + 1 + NONCE, (int)text) == 1;
    good = good && EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, TAG, tag) == 1;
    good = good && EVP_DecryptFinal_ex(ctx, out + n, &n) == 1;
    EVP_CIPHER_CTX_free(ctx);
    return good;
}

/* Returns the length without the PKCS#7 padding, or SIZE_MAX if the padding is invalid. */
static size_t get_unpadded_size(const uint8_t *p, size_t n)
{
    if (n == 0 || n % BLOCK != 0)
        return SIZE_MAX;
    const size_t pad = p[n - 1];
    if (pad == 0 || pad > BLOCK)
        return SIZE_MAX;
    for (size_t i = n - pad; i < n; i++)
        if (p[i] != pad)
            return SIZE_MAX;
    return n - pad;
}

/* Tries every key of the ring. On success `*ret` points to the plain text in `scratch`. */
static enum kap_status decrypt(const struct kap_seal *s, struct kap_str in, const struct aad *aad,
                               struct kap_buf *scratch, struct kap_str *ret, struct kap_error *err)
{
    if (in.n < 1 + NONCE + TAG)
        return kap_fail(err, KAP_EINVAL, "too short to be encrypted");
    const uint8_t version = (uint8_t)in.p[0];
    if (version > 1)
        return kap_fail(err, KAP_EINVAL, "unknown encryption version %u", version);
    const size_t n = in.n - 1 - NONCE - TAG;
    kap_buf_reset(scratch);
    uint8_t *at = (uint8_t *)kap_buf_reserve(scratch, n + BLOCK);
    if (!at)
        return kap_fail(err, KAP_ELIMIT, "encrypted message of %zu bytes", n);
    for (size_t i = 0; i < s->n_keys; i++) {
        if (!decrypt_with_key(&s->keys[i], in, aad, at))
            continue;
        const size_t text = version == 0 ? get_unpadded_size(at, n) : n;
        if (text == SIZE_MAX)
            return kap_fail(err, KAP_EINVAL, "wrong padding");
        scratch->n = text;
        *ret = kap_buf_str(scratch);
        return KAP_OK;
    }
    return kap_fail(err, KAP_EINVAL, "no installed keys could decrypt the message");
}

/* --- Labels --- */

static void put_label(const struct kap_seal *s, struct kap_buf *out)
{
    if (s->label_n == 0)
        return;
    kap_buf_addc(out, (char)KAP_WIRE_LABEL);
    kap_buf_addc(out, (char)s->label_n);
    kap_buf_addn(out, s->label, s->label_n);
}

/* Checks that `*in` has our label, or none if we have none, and removes it. Returns KAP_MSGPACK_MORE if the label is
 * incomplete. A message cannot be mistaken for a label, because no message type has the value of KAP_WIRE_LABEL. */
static enum kap_msgpack_state strip_label(const struct kap_seal *s, struct kap_str *in, struct kap_error *err)
{
    const bool labelled = in->n > 0 && (uint8_t)in->p[0] == KAP_WIRE_LABEL;
    if (!labelled && s->label_n == 0)
        return KAP_MSGPACK_OK;
    if (in->n == 0)
        return KAP_MSGPACK_MORE;
    if (!labelled) {
        kap_fail(err, KAP_EINVAL, "no label, ours is '%.*s'", (int)s->label_n, (const char *)s->label);
        return KAP_MSGPACK_BAD;
    }
    if (in->n < 2)
        return KAP_MSGPACK_MORE;
    const size_t n = (uint8_t)in->p[1];
    if (n != 0 && in->n < 2 + n)
        return KAP_MSGPACK_MORE;
    if (n == 0 || n != s->label_n || memcmp(in->p + 2, s->label, n) != 0) {
        kap_fail(err, KAP_EINVAL, "label of another cluster");
        return KAP_MSGPACK_BAD;
    }
    *in = kap_strn(in->p + 2 + n, in->n - 2 - n);
    return KAP_MSGPACK_OK;
}

size_t kap_seal_overhead(const struct kap_seal *s)
{
    const size_t label = s->label_n ? 2 + (size_t)s->label_n : 0;
    if (s->n_keys == 0)
        return label;
    return label + KAP_SEAL_OVERHEAD + (s->send_version0 ? BLOCK : 0);
}

/* --- Datagrams --- */

void kap_seal_datagram(const struct kap_seal *s, struct kap_str message, struct kap_buf *out)
{
    put_label(s, out);
    if (s->n_keys == 0) {
        kap_buf_add(out, message);
        return;
    }
    const struct aad aad = make_aad(s, NULL);
    encrypt(s, message, &aad, out);
}

enum kap_status kap_open_datagram(const struct kap_seal *s, struct kap_str in, struct kap_buf *scratch,
                                  struct kap_str *ret, struct kap_error *err)
{
    switch (strip_label(s, &in, err)) {
    case KAP_MSGPACK_OK: break;
    case KAP_MSGPACK_MORE: return kap_fail(err, KAP_EINVAL, "cut short in the label");
    case KAP_MSGPACK_BAD: return KAP_EINVAL;
    }
    if (s->n_keys == 0) {
        *ret = in;
        return KAP_OK;
    }
    const struct aad aad = make_aad(s, NULL);
    const enum kap_status status = decrypt(s, in, &aad, scratch, ret, err);
    if (status == KAP_OK || !s->accept_plain)
        return status;
    *ret = in;
    return KAP_OK;
}

/* --- TCP streams --- */

void kap_seal_stream(const struct kap_seal *s, struct kap_str message, bool dialled, struct kap_buf *out)
{
    if (dialled)
        put_label(s, out);
    if (s->n_keys == 0) {
        kap_buf_add(out, message);
        return;
    }
    const size_t n = get_sealed_size(s, message.n);
    const char head[STREAM_HEAD] = { KAP_WIRE_ENCRYPT, (char)(n >> 24), (char)(n >> 16), (char)(n >> 8), (char)n };
    const struct aad aad = make_aad(s, head);
    kap_buf_addn(out, head, STREAM_HEAD);
    encrypt(s, message, &aad, out);
}

enum kap_open_result kap_open_stream(const struct kap_seal *s, struct kap_str in, bool is_response,
                                     struct kap_buf *scratch, struct kap_str *ret, struct kap_error *err)
{
    if (!is_response) {
        const enum kap_msgpack_state state = strip_label(s, &in, err);
        if (state != KAP_MSGPACK_OK)
            return state == KAP_MSGPACK_MORE ? KAP_OPEN_MORE : KAP_OPEN_BAD;
    }
    if (in.n == 0)
        return KAP_OPEN_MORE;
    const bool encrypted = in.p[0] == KAP_WIRE_ENCRYPT;
    if (!encrypted && (s->n_keys == 0 || s->accept_plain)) {
        *ret = in;
        return KAP_OPEN_PLAIN;
    }
    if (!encrypted) {
        kap_fail(err, KAP_EINVAL, "encryption is configured but remote state is not encrypted");
        return KAP_OPEN_BAD;
    }
    if (s->n_keys == 0) {
        kap_fail(err, KAP_EINVAL, "remote state is encrypted and encryption is not configured");
        return KAP_OPEN_BAD;
    }
    if (in.n < STREAM_HEAD)
        return KAP_OPEN_MORE;
    const uint8_t *p = (const uint8_t *)in.p;
    const size_t n = (size_t)p[1] << 24 | (size_t)p[2] << 16 | (size_t)p[3] << 8 | p[4];
    if (n > KAP_WIRE_STREAM_BYTES) {
        kap_fail(err, KAP_ELIMIT, "remote state is larger than limit (%zu)", n);
        return KAP_OPEN_BAD;
    }
    if (in.n - STREAM_HEAD < n)
        return KAP_OPEN_MORE;
    const struct aad aad = make_aad(s, in.p);
    const struct kap_str sealed = kap_strn(in.p + STREAM_HEAD, n);
    return decrypt(s, sealed, &aad, scratch, ret, err) == KAP_OK ? KAP_OPEN_WHOLE : KAP_OPEN_BAD;
}
