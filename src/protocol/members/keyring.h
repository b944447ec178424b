/* The cluster's own gossip keys: an entry of the catalog, so that every member gets them, also one that was away
 * during a change, and nobody else does. Pure functions over the catalog.
 *
 * A rotation has three steps, and each waits until all linked members have completed the previous one: the new key
 * is installed (all can decrypt with it), it is used (all encrypt with it), the old ones are deleted. Two members
 * can always read each other's messages. The member that began the rotation completes it; if that one is gone, the
 * member with the smallest ID does. Members that cannot be reached are not waited for: they get the keys by RPC,
 * before they gossip again. Threads: one at a time, as the catalog. */
#ifndef KAP_PROTOCOL_MEMBERS_KEYRING_H
#define KAP_PROTOCOL_MEMBERS_KEYRING_H

#include "base/random.h"
#include "protocol/catalog/catalog.h"
#include "net/gossip/seal.h"

#define KAP_KEYRING_ID "gossip"

enum kap_keyring_stage { KAP_KEYRING_STEADY, KAP_KEYRING_INSTALL, KAP_KEYRING_USE };
const char *kap_keyring_stage_name(enum kap_keyring_stage stage); /* "steady", "install", "use" */

struct kap_keyring {
    struct kap_seal_key keys[KAP_SEAL_KEYS]; /* the first one seals */
    size_t n;
    enum kap_keyring_stage stage;
};

/* As it goes over the wire; borrowed from the catalog, empty: there is none. */
struct kap_str kap_keyring_blob(struct kap_catalog *c);
/* False: there is none, or it cannot be read. */
bool kap_keyring_get(struct kap_catalog *c, struct kap_keyring *ret);
/* Begins a rotation, or creates the first keys. `alone`: no other member has to be waited for. random NULL: the
 * system's. */
void kap_keyring_rotate(struct kap_catalog *c, bool alone, struct kap_random *random);
/* Takes the next step of a rotation if it is due and ours to take. `linked`: the members that can be reached.
 * True: it was taken. */
bool kap_keyring_advance(struct kap_catalog *c, struct kap_str self, const struct kap_str *linked, size_t n);

#endif
