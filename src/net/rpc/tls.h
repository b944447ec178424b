/* TLS 1.3 for the RPC connections between cluster members, using OpenSSL. struct kap_tls has this member's credentials.
 * struct kap_tls_stream encrypts one connection; it works on byte buffers, and the caller (conn.c) does the socket I/O.
 *
 * There are two kinds of credentials:
 * - Own keys. Each member creates an Ed25519 key pair at its first start, stores it in a file of mode 0600, and
 *   presents it in a self-signed certificate. Any peer with such a key completes the handshake, which proves that it
 *   has the private key. The caller then identifies the peer by its public key (protocol/members/member.h).
 * - Certificates from the operator's CA. A peer must have a certificate of that CA, and its public key is not used.
 *
 * Both sides always present a certificate. Host names are not checked, because members are identified by ID. Session
 * resumption and early data are off.
 *
 * Credentials must outlive their streams, and neither is thread-safe. Error messages name the file, or what was wrong
 * with the peer. */
#ifndef KAP_NET_RPC_TLS_H
#define KAP_NET_RPC_TLS_H

#include "base/containers/buf.h"

enum {
    /* The first byte of every TLS connection, which is the type of a handshake record. */
    KAP_TLS_FIRST_BYTE = 0x16,
    /* Largest size of a public key as SubjectPublicKeyInfo. Ed25519 needs 44 bytes, and P-256 91. */
    KAP_KEY_BYTES = 128,
    /* Buffer size for a fingerprint such as "3f2a-91c0-..", which has 8 groups of 4 hexadecimal digits. */
    KAP_FINGERPRINT_BYTES = 40,
};

/* Formats the fingerprint of a public key, which is the first 16 bytes of its SHA-256, and returns `out`. An empty key
 * gives "". */
const char *kap_key_fingerprint(struct kap_str key, char out[KAP_FINGERPRINT_BYTES]);
/* Returns true if `fingerprint` is that of `key`. Case, dashes, colons and spaces in it are ignored. */
bool kap_key_has_fingerprint(struct kap_str key, struct kap_str fingerprint);

struct kap_tls;

/* Creates credentials from the key pair in the file `path`, which is generated if it does not exist. `name` becomes the
 * certificate's subject. Returns KAP_EIO if the file cannot be accessed, and KAP_EINVAL if it has no Ed25519 or EC
 * (such as P-256) key or other users have access to it. */
enum kap_status kap_tls_new_self_signed(const char *path, const char *name, struct kap_tls **ret,
                                        struct kap_error *err);
/* Appends the public key of the key pair in the file `path` to `ret`. Returns KAP_ENOTFOUND if the file does not exist,
 * KAP_EIO if it cannot be opened, and KAP_EINVAL if it is damaged. */
enum kap_status kap_tls_read_public_key(const char *path, struct kap_buf *ret);
/* Creates credentials from the paths of three PEM files. Returns KAP_EINVAL if one cannot be read, or if the key does
 * not match the certificate. */
enum kap_status kap_tls_new_with_ca(const char *ca, const char *certificate, const char *key, struct kap_tls **ret,
                                    struct kap_error *err);
void kap_tls_free(struct kap_tls *tls); /* Accepts NULL. */
/* Moves the credentials of `fresh` into `tls`, and frees `fresh`. Only new streams use them; open ones keep the old
 * ones. */
void kap_tls_replace(struct kap_tls *tls, struct kap_tls *fresh);
/* Returns true if `why`, the reason for which a connection ended, says that one side refused the other's certificate or
 * key, or that only one side uses TLS. It searches the text for known phrases. */
bool kap_tls_is_refusal(const char *why);
/* Returns our public key as SubjectPublicKeyInfo, borrowed from `tls`. It is empty with a CA. */
struct kap_str kap_tls_key(const struct kap_tls *tls);

struct kap_tls_stream;

/* Creates the TLS state of one connection. `dialled` says that we are the client, which must call
 * kap_tls_stream_decrypt() once with no bytes to start the handshake. */
struct kap_tls_stream *kap_tls_stream_new(struct kap_tls *tls, bool dialled);
void kap_tls_stream_free(struct kap_tls_stream *s); /* Accepts NULL. */
/* Processes `bytes` received from the peer, including those of the handshake. Appends the decrypted data to `plain`,
 * and bytes that have to be sent to the peer to `wire`. After a failure `wire` may have a TLS alert, and the stream
 * must only be freed. */
enum kap_status kap_tls_stream_decrypt(struct kap_tls_stream *s, struct kap_str bytes, struct kap_buf *plain,
                                       struct kap_buf *wire, struct kap_error *err);
bool kap_tls_stream_is_ready(const struct kap_tls_stream *s); /* Returns true once the handshake is complete. */
/* Returns the peer's public key, borrowed from `s`, once the handshake is complete. It is empty with a CA. */
struct kap_str kap_tls_stream_peer_key(const struct kap_tls_stream *s);
/* Encrypts `plain` and appends the result to `wire`. The handshake must be complete. */
enum kap_status kap_tls_stream_encrypt(struct kap_tls_stream *s, struct kap_str plain, struct kap_buf *wire,
                                       struct kap_error *err);

#endif
