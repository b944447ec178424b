/* Users of SNMP version 3 (RFC 3414): what a trap is signed and encrypted with. The sender of a trap is the authoritative
 * engine, so the receiver knows the user under the sender's engine ID.
 * Ownership: strings are borrowed. Threads: the caller keeps net-snmp's globals to one thread at a time. */
#ifndef KAP_ALERTS_HANDLERS_SNMPV3_H
#define KAP_ALERTS_HANDLERS_SNMPV3_H

#include <net-snmp/net-snmp-config.h>

#include <net-snmp/net-snmp-includes.h>

#include "base/arena.h"
#include "base/error.h"

struct kap_snmpv3 { /* "": not given */
    struct kap_str security_name;
    struct kap_str auth_protocol;   /* "MD5", "SHA", "SHA-224", .. "SHA-512"; "": "SHA" */
    struct kap_str auth_passphrase; /* "": messages are not signed */
    struct kap_str priv_protocol;   /* "DES", "AES"; "": "AES" */
    struct kap_str priv_passphrase; /* "": messages are not encrypted */
    struct kap_str context_name;
    struct kap_str engine_id; /* in hexadecimal digits; "": made of the server's ID */
};

/* Once, before the first session. */
void kap_snmpv3_start(void);
/* KAP_EINVAL names what is wrong. */
enum kap_status kap_snmpv3_check(const struct kap_snmpv3 *v, struct kap_error *err);
/* Fills the session; strings in it live in the arena. `wall_ns` is the time of the engine: it must not go back while a
 * receiver remembers it. */
enum kap_status kap_snmpv3_fill_session(netsnmp_session *s, const struct kap_snmpv3 *v, struct kap_str server_id,
                                        int64_t wall_ns, struct kap_arena *arena, struct kap_error *err);

#endif
