/* The key ring with which members encrypt gossip, if the cluster generates its own keys. It is an entry of the catalog
 * (protocol/catalog/catalog.h), so every member gets it, also one that was away during a change, and no other server
 * does. These functions have no state besides that entry.
 *
 * A rotation replaces the key in three steps:
 * 1. The new key is installed, so that all members can decrypt with it.
 * 2. All members encrypt with it.
 * 3. The old keys are deleted.
 *
 * Each step waits until all connected members have completed the previous one, so they can always read each other's
 * messages. The member that began the rotation completes it; if that one is gone, the member with the smallest ID does.
 * Unreachable members are not waited for, as they get the keys by RPC before they gossip again.
 *
 * Threads: that of the catalog. */
#ifndef KAP_PROTOCOL_MEMBERS_KEYRING_H
#define KAP_PROTOCOL_MEMBERS_KEYRING_H

#include "base/numbers/random.h"
#include "protocol/catalog/catalog.h"
#include "net/gossip/seal.h"

/* ID of the key ring's entry in the catalog. */
#define KAP_KEYRING_ID "gossip"

/* The progress of a rotation. STEADY means that none is running, INSTALL is step 1, and USE is step 2. */
enum kap_keyring_stage { KAP_KEYRING_STEADY, KAP_KEYRING_INSTALL, KAP_KEYRING_USE };
const char *kap_keyring_stage_name(enum kap_keyring_stage stage); /* Returns "steady", "install" or "use". */

struct kap_keyring {
    struct kap_seal_key keys[KAP_SEAL_KEYS]; /* The first key encrypts, and all of them decrypt. */
    size_t n;
    enum kap_keyring_stage stage;
};

/* Returns the serialized key ring, borrowed from the catalog, or an empty string if there is none. */
struct kap_str kap_keyring_blob(struct kap_catalog *c);
/* Decodes the key ring into `ret`. Returns false if there is none, or if it is invalid. */
bool kap_keyring_get(struct kap_catalog *c, struct kap_keyring *ret);
/* Begins a rotation, or creates the first key. With `alone`, there is no other member to wait for, so the new key
 * replaces the old ones at once. If `random` is NULL, the system's generator is used. */
void kap_keyring_rotate(struct kap_catalog *c, bool alone, struct kap_random *random);
/* Takes the next step of a rotation, if this member is responsible for it and the `n` other members in `linked` have
 * the current step. `self` is our own ID, and `linked` has the IDs of the connected members. Returns true if a step was
 * taken. */
bool kap_keyring_advance(struct kap_catalog *c, struct kap_str self, const struct kap_str *linked, size_t n);

#endif
