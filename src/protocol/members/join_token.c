/* Implements join tokens and their proofs (join_token.h). A join token is an admin's permission to add this server to a
 * cluster. The adding member sends a proof, which shows that it has the token without revealing it. Proofs use
 * HMAC-SHA256, and the token of a shared secret is derived with PBKDF2. The issued tokens, and the clusters that have
 * proved one, are kept in two small rings, in which a new item overwrites the oldest. */
#include "protocol/members/join_token.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/numbers/uuid.h"
#include "base/threads/lock.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

enum { RING_SLOTS = 8, TOKEN_BYTES = 16 };
/* For this long after a proof, any member of that cluster may complete the add without a token, because the adding
 * member may fail in the middle of it. */
#define PERMITTED_NS (INT64_C(600) * 1000000000)

/* `tokens` has the issued tokens. `permitted` has the clusters that have proved one, and until when they may add this
 * server. */
struct kap_join_tokens {
    const struct kap_clock *clock;
    /* Guards all fields below. */
    kap_mutex lock;
    struct {
        char text[KAP_JOIN_TOKEN_LEN + 1];
        /* Monotonic time of expiry, or 0 if the slot is free. */
        int64_t until_ns;
    } tokens[RING_SLOTS];
    struct {
        kap_uuid cluster_id;
        int64_t until_ns;
    } permitted[RING_SLOTS];
    /* Totals so far. Modulo RING_SLOTS, they give the next slot. */
    size_t ntokens, npermitted;
};

struct kap_join_tokens *kap_join_tokens_new(const struct kap_clock *clock)
{
    struct kap_join_tokens *c = KAP_NEW(struct kap_join_tokens);
    c->clock = clock;
    kap_mutex_init(&c->lock, "members/consent");
    return c;
}

void kap_join_tokens_free(struct kap_join_tokens *c)
{
    if (!c)
        return;
    kap_mutex_destroy(&c->lock);
    OPENSSL_cleanse(c, sizeof *c);
    kap_free(c);
}

void kap_join_tokens_create(struct kap_join_tokens *c, char ret[KAP_JOIN_TOKEN_LEN + 1])
{
    unsigned char random[TOKEN_BYTES];
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_random_system(random, sizeof random);
    for (size_t i = 0; i < sizeof random; i++)
        kap_buf_addf(&text, "%s%02x", i && i % 2 == 0 ? "-" : "", random[i]);
    memcpy(ret, text.p, KAP_JOIN_TOKEN_LEN + 1);
    kap_lock(&c->lock);
    const size_t at = c->ntokens++ % RING_SLOTS;
    memcpy(c->tokens[at].text, ret, KAP_JOIN_TOKEN_LEN + 1);
    c->tokens[at].until_ns = kap_clock_mono(c->clock) + KAP_JOIN_TOKEN_NS;
    kap_unlock(&c->lock);
}

static void add_part(struct kap_buf *out, struct kap_str s)
{
    kap_buf_addf(out, "%zu:", s.n); /* The length keeps the boundaries between parts unambiguous. */
    kap_buf_add(out, s);
}

void kap_join_prove(struct kap_str token, const struct kap_join_parties *join, unsigned char ret[KAP_JOIN_PROOF_BYTES])
{
    KAP_AUTO_BUF struct kap_buf secret = { 0 }, message = { 0 };
    unsigned n = KAP_JOIN_PROOF_BYTES;
    for (size_t i = 0; i < token.n; i++)
        if (isalnum((unsigned char)token.p[i]))
            kap_buf_addc(&secret, (char)tolower((unsigned char)token.p[i]));
    kap_buf_adds(&message, join->is_join_request ? "kapacitor ask 1\n" : "kapacitor join 1\n");
    add_part(&message, join->cluster_id);
    add_part(&message, join->adder_key);
    add_part(&message, join->member_key);
    HMAC(EVP_sha256(), secret.n ? secret.p : "", (int)secret.n, (const unsigned char *)message.p, message.n, ret, &n);
    if (secret.n)
        OPENSSL_cleanse(secret.p, secret.n);
}

void kap_join_derive_token(struct kap_str secret, char ret[KAP_JOIN_SECRET_LEN + 1])
{
    enum { ROUNDS = 100000 };
    static const unsigned char salt[] = "kapacitor cluster";
    unsigned char bytes[KAP_JOIN_SECRET_LEN / 2];
    PKCS5_PBKDF2_HMAC(secret.p, (int)secret.n, salt, sizeof salt - 1, ROUNDS, EVP_sha256(), sizeof bytes, bytes);
    for (size_t i = 0; i < sizeof bytes; i++)
        snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
    OPENSSL_cleanse(bytes, sizeof bytes);
}

bool kap_join_is_proved(struct kap_str token, const struct kap_join_parties *join, struct kap_str proof)
{
    unsigned char expected[KAP_JOIN_PROOF_BYTES];
    if (token.n == 0 || proof.n != sizeof expected)
        return false;
    kap_join_prove(token, join, expected);
    return CRYPTO_memcmp(expected, proof.p, sizeof expected) == 0;
}

/* Returns true if `proof` matches a valid token, and erases that token. The caller holds the lock. */
static bool consume_token(struct kap_join_tokens *c, const struct kap_join_parties *join, struct kap_str proof,
                          int64_t now_ns)
{
    for (size_t i = 0; i < RING_SLOTS; i++) {
        if (c->tokens[i].until_ns <= now_ns || !kap_join_is_proved(kap_str(c->tokens[i].text), join, proof))
            continue;
        OPENSSL_cleanse(&c->tokens[i], sizeof c->tokens[i]);
        return true;
    }
    return false;
}

bool kap_join_tokens_redeem(struct kap_join_tokens *c, const struct kap_join_parties *join, struct kap_str proof)
{
    const int64_t now_ns = kap_clock_mono(c->clock);
    bool is_permitted = false;
    kap_lock(&c->lock);
    for (size_t i = 0; i < RING_SLOTS && !is_permitted; i++)
        is_permitted = c->permitted[i].until_ns > now_ns && kap_str_is(join->cluster_id, c->permitted[i].cluster_id);
    if (!is_permitted && join->cluster_id.n == KAP_UUID_LEN && consume_token(c, join, proof, now_ns)) {
        const size_t at = c->npermitted++ % RING_SLOTS;
        memcpy(c->permitted[at].cluster_id, join->cluster_id.p, KAP_UUID_LEN);
        c->permitted[at].until_ns = now_ns + PERMITTED_NS;
        is_permitted = true;
    }
    kap_unlock(&c->lock);
    return is_permitted;
}
