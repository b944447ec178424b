/* Sets up the user-based security of SNMP version 3 (RFC 3414) for the `snmptrap` handler: the user and the keys with
 * which a trap is signed and encrypted. The sender of a trap is the "authoritative engine", so the receiver must know
 * the user under the sender's engine ID.
 *
 * net-snmp has global state, so the caller must let only one thread at a time start the library or set up a session. */
#ifndef KAP_ALERTS_HANDLERS_SNMPV3_H
#define KAP_ALERTS_HANDLERS_SNMPV3_H

#include <net-snmp/net-snmp-config.h>

#include <net-snmp/net-snmp-includes.h>

#include "base/error.h"
#include "base/memory/arena.h"

/* The settings for version 3. The strings are borrowed, and are empty if they are not set. */
struct kap_snmpv3 {
    /* The user's name. */
    struct kap_str security_name;
    /* "MD5", "SHA" (the default), or "SHA-224" to "SHA-512". */
    struct kap_str auth_protocol;
    /* If it is empty, traps are not signed. */
    struct kap_str auth_passphrase;
    /* "DES" or "AES" (the default). */
    struct kap_str priv_protocol;
    /* If it is empty, traps are not encrypted. Encryption requires `auth_passphrase` too. */
    struct kap_str priv_passphrase;
    struct kap_str context_name;
    /* Hexadecimal digits. By default, the ID is derived from the server's ID. */
    struct kap_str engine_id;
};

/* Initializes net-snmp for version 3. Call it once, before the first session. */
void kap_snmpv3_start(void);
/* Validates the settings. Returns KAP_EINVAL with a message that names the wrong one. */
enum kap_status kap_snmpv3_check(const struct kap_snmpv3 *v, struct kap_error *err);
/* Sets the version 3 fields of the initialized session `s`, with their strings in `arena`. `wall_ns` is the current
 * time, from which the engine's clock is derived. It must not go backwards while a receiver remembers it, or the
 * receiver rejects the traps as too old. */
enum kap_status kap_snmpv3_fill_session(netsnmp_session *s, const struct kap_snmpv3 *v, struct kap_str server_id,
                                        int64_t wall_ns, struct kap_arena *arena, struct kap_error *err);

#endif
