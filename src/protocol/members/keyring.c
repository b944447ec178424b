/* Reads, writes and rotates the cluster's gossip keys, which are a protobuf message in one entry of the catalog (the
 * replicated store of a cluster). keyring.h explains the steps of a rotation. A new key is appended to the ring, then
 * moved to the front, where it encrypts, and finally is the only one left. */
#include "protocol/members/keyring.h"

#include "base/memory/mem.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"

static const struct kap_str ring_id = { .p = KAP_KEYRING_ID, .n = sizeof KAP_KEYRING_ID - 1 };

const char *kap_keyring_stage_name(enum kap_keyring_stage stage)
{
    static const char *const names[] = { "steady", "install", "use" };
    return (size_t)stage < KAP_COUNT(names) ? names[stage] : "unknown";
}

struct kap_str kap_keyring_blob(struct kap_catalog *c)
{
    const struct kap_catalog_entry *e = kap_catalog_get(c, KAP_CATALOG_KEYRING, ring_id);
    return e ? e->blob : KAP_STR("");
}

bool kap_keyring_get(struct kap_catalog *c, struct kap_keyring *ret)
{
    const struct kap_str blob = kap_keyring_blob(c);
    Kap__Rpc__Keyring *m = blob.n ? kap__rpc__keyring__unpack(NULL, blob.n, (const uint8_t *)blob.p) : NULL;
    if (!m)
        return false;
    struct kap_keyring ring = { .stage = (enum kap_keyring_stage)KAP_MIN((unsigned)m->stage, KAP_KEYRING_USE) };
    for (size_t i = 0; i < m->n_keys && ring.n < KAP_SEAL_KEYS; i++) {
        const ProtobufCBinaryData key = m->keys[i];
        if (key.len != 16 && key.len != 24 && key.len != 32)
            continue;
        memcpy(ring.keys[ring.n].bytes, key.data, key.len);
        ring.keys[ring.n++].n = (uint8_t)key.len;
    }
    kap__rpc__keyring__free_unpacked(m, NULL);
    if (ring.n)
        *ret = ring;
    return ring.n > 0;
}

static void put_ring(struct kap_catalog *c, const struct kap_keyring *ring)
{
    Kap__Rpc__Keyring m = KAP__RPC__KEYRING__INIT;
    ProtobufCBinaryData keys[KAP_SEAL_KEYS];
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (size_t i = 0; i < ring->n; i++)
        keys[i] = kap_pb(kap_strn((const char *)ring->keys[i].bytes, ring->keys[i].n));
    m.keys = keys;
    m.n_keys = ring->n;
    m.stage = (Kap__Rpc__Keyring__Stage)ring->stage;
    kap_rpc_pack(&b, &m.base);
    /* The result is ignored, as the entry is far below the size limit. */
    (void)kap_catalog_put(c, KAP_CATALOG_KEYRING, ring_id, kap_buf_str(&b), 0, NULL);
}

static struct kap_seal_key generate_key(struct kap_random *random)
{
    struct kap_seal_key key = { .n = KAP_SEAL_KEY_BYTES };
    if (!random)
        kap_random_system(key.bytes, sizeof key.bytes);
    for (size_t i = 0; random && i < sizeof key.bytes; i++)
        key.bytes[i] = (uint8_t)kap_random_u64(random);
    return key;
}

void kap_keyring_rotate(struct kap_catalog *c, bool alone, struct kap_random *random)
{
    struct kap_keyring ring;
    if (alone || !kap_keyring_get(c, &ring))
        ring = (struct kap_keyring){ .n = 0 };
    /* Rotations in quick succession may fill the ring. The last key is then replaced, as no member encrypts with it
     * yet. */
    if (ring.n == KAP_SEAL_KEYS)
        ring.n--;
    ring.keys[ring.n++] = generate_key(random);
    ring.stage = ring.n > 1 ? KAP_KEYRING_INSTALL : KAP_KEYRING_STEADY;
    put_ring(c, &ring);
}

/* Returns true if this member must continue the rotation. That is the job of `origin`, which wrote the last step, or of
 * the member with the smallest ID if `origin` is not connected. */
static bool is_responsible(struct kap_str self, struct kap_str origin, const struct kap_str *linked, size_t n)
{
    bool has_smallest_id = true;
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(linked[i], origin))
            return false;
        has_smallest_id &= kap_str_cmp(self, linked[i]) < 0;
    }
    return has_smallest_id || kap_str_eq(self, origin);
}

bool kap_keyring_advance(struct kap_catalog *c, struct kap_str self, const struct kap_str *linked, size_t n)
{
    struct kap_keyring ring;
    const struct kap_catalog_entry *e = kap_catalog_get(c, KAP_CATALOG_KEYRING, ring_id);
    if (!e || !kap_keyring_get(c, &ring) || ring.stage == KAP_KEYRING_STEADY ||
        !is_responsible(self, e->origin, linked, n))
        return false;
    for (size_t i = 0; i < n; i++)
        if (!kap_catalog_is_durable_at(c, KAP_CATALOG_KEYRING, ring_id, linked[i]))
            return false;
    if (ring.stage == KAP_KEYRING_INSTALL) {
        const struct kap_seal_key fresh = ring.keys[ring.n - 1];
        memmove(&ring.keys[1], &ring.keys[0], (ring.n - 1) * sizeof ring.keys[0]);
        ring.keys[0] = fresh;
        ring.stage = KAP_KEYRING_USE;
    } else {
        ring.n = 1;
        ring.stage = KAP_KEYRING_STEADY;
    }
    put_ring(c, &ring);
    return true;
}
