/* Transport security of RPC: a member's credentials, and TLS 1.3 over byte buffers (OpenSSL, memory BIOs).
 * No I/O here beside the files of the keys.
 *
 * Two kinds of credentials. Own keys: an Ed25519 pair in a file that is made at first start (mode 0600), in a
 * self-signed certificate; any peer with such a key completes the handshake and so proves that it holds it,
 * and who that is to us is decided by its public key (see protocol/members/member.h). A CA of the operator: a peer
 * must have a certificate of that CA, and its public key means nothing. Host names are not looked at: members
 * are known by ID. Both sides show certificates, always; no resumption, no early data.
 * Ownership: credentials outlive their streams. Threads: one at a time. Failure: messages name the file, or
 * what was wrong with the peer. */
#ifndef KAP_NET_RPC_TLS_H
#define KAP_NET_RPC_TLS_H

#include "base/buf.h"

enum {
    KAP_TLS_FIRST_BYTE = 0x16,  /* of every TLS connection: a handshake record */
    KAP_KEY_BYTES = 128,        /* a public key as SubjectPublicKeyInfo, at most (Ed25519 44, P-256 91) */
    KAP_FINGERPRINT_BYTES = 40, /* "3f2a-91c0-..": 8 groups of 4 hexadecimal digits, terminated */
};

/* The first 16 bytes of the public key's SHA-256. "" for no key. */
const char *kap_key_fingerprint(struct kap_str key, char out[KAP_FINGERPRINT_BYTES]);
/* As people write one: in any case, with or without the dashes. */
bool kap_key_has_fingerprint(struct kap_str key, struct kap_str fingerprint);

struct kap_tls;

/* The key pair in `path`, made when there is none. KAP_EIO; KAP_EINVAL: the file holds no key of ours, or
 * others may read it. `name` goes into the certificate. */
enum kap_status kap_tls_new_self_signed(const char *path, const char *name, struct kap_tls **ret,
                                        struct kap_error *err);
/* Appends the public key of that pair. KAP_ENOTFOUND; KAP_EIO; KAP_EINVAL: the file is damaged. */
enum kap_status kap_tls_read_public_key(const char *path, struct kap_buf *ret);
/* PEM files. KAP_EINVAL: cannot be read, or do not fit each other. */
enum kap_status kap_tls_new_with_ca(const char *ca, const char *certificate, const char *key, struct kap_tls **ret,
                                    struct kap_error *err);
void kap_tls_free(struct kap_tls *tls); /* NULL is fine */
/* New streams of `tls` use the credentials of `fresh`, which this takes. Open streams keep theirs. */
void kap_tls_replace(struct kap_tls *tls, struct kap_tls *fresh);
/* Does the reason for the end of a connection say that one side refused the certificate or the key of the other? */
bool kap_tls_is_refusal(const char *why);
/* Ours, as SubjectPublicKeyInfo; empty with a CA. */
struct kap_str kap_tls_key(const struct kap_tls *tls);

struct kap_tls_stream;

/* The dialling side has to call kap_tls_stream_decrypt() with nothing once, to say the first word. */
struct kap_tls_stream *kap_tls_stream_new(struct kap_tls *tls, bool dialled);
void kap_tls_stream_free(struct kap_tls_stream *s); /* NULL is fine */
/* Takes what came from the peer; appends what it said to `plain` and what is to be sent to it to `wire`, also
 * on failure (an alert). Nothing may follow a failure. */
enum kap_status kap_tls_stream_decrypt(struct kap_tls_stream *s, struct kap_str bytes, struct kap_buf *plain,
                                       struct kap_buf *wire, struct kap_error *err);
bool kap_tls_stream_is_ready(const struct kap_tls_stream *s);           /* the handshake is done */
struct kap_str kap_tls_stream_peer_key(const struct kap_tls_stream *s); /* once ready; empty with a CA */
/* Once ready: appends the sealed form to `wire`. */
enum kap_status kap_tls_stream_encrypt(struct kap_tls_stream *s, struct kap_str plain, struct kap_buf *wire,
                                       struct kap_error *err);

#endif
