/* Encrypts and decrypts all gossip traffic, in the format of HashiCorp's memberlist. To seal means to encrypt and
 * authenticate, and to open means to verify and decrypt. The gossip core (swim.h) passes every datagram and TCP message
 * through here. Without keys, the bytes are not encrypted.
 *
 * The cipher is AES-GCM. The keys form a key ring, so that they can be rotated: the first key seals, and any key opens.
 * A sealed message is:
 *   version (1 byte), nonce (12), ciphertext, tag (16)
 * Version 1 is plain GCM, and version 0 first pads the text to a multiple of 16 bytes. On a TCP stream, the type byte
 * 0x0a and a 4-byte length come first and are authenticated too.
 *
 * A label is an optional name that tells clusters apart. It is authenticated, and is sent in front of every datagram
 * and every request on a stream, but not in front of responses.
 *
 * struct kap_seal is embedded by value, is valid when zeroed, and is not thread-safe. Error messages contain no
 * secrets. */
#ifndef KAP_NET_GOSSIP_SEAL_H
#define KAP_NET_GOSSIP_SEAL_H

#include "base/containers/buf.h"

enum {
    KAP_SEAL_KEYS = 8, /* Maximum number of keys in a key ring. */
    KAP_SEAL_KEY_BYTES = 32,
    KAP_SEAL_LABEL_BYTES = 255,
    KAP_SEAL_OVERHEAD = 29, /* Bytes that version 1 adds to a datagram. A label adds its length plus 2. */
};

struct kap_seal_key {
    uint8_t bytes[KAP_SEAL_KEY_BYTES];
    uint8_t n; /* Length of the key: 16, 24 or 32 bytes. */
};

struct kap_seal {
    struct kap_seal_key keys[KAP_SEAL_KEYS];
    /* Number of keys. With none, gossip is plain text. */
    size_t n_keys;
    uint8_t label[KAP_SEAL_LABEL_BYTES];
    /* Length of the label, or 0 for none. The Serf agents that we interoperate with do not support labels. */
    uint8_t label_n;
    /* Seal with version 0, for peers that use memberlist protocol 1. */
    bool send_version0;
    /* Accept unencrypted input too, while a cluster changes from plain text to encryption. */
    bool accept_plain;
    /* Fills in a nonce, for tests. If it is NULL, the system's random generator is used. */
    void (*nonce)(void *p, size_t n);
};

/* Wipes the whole struct, including the keys, from memory. */
void kap_seal_done(struct kap_seal *s);

/* Adds a key to the ring, unless it is there already. Returns KAP_EINVAL if it does not have 16, 24 or 32 bytes, and
 * KAP_ELIMIT if the ring is full. */
enum kap_status kap_seal_add_key(struct kap_seal *s, struct kap_str key, struct kap_error *err);

/* Replaces all keys, without checking their lengths. Keys beyond KAP_SEAL_KEYS are ignored. If `n` is 0, gossip becomes
 * plain text. */
void kap_seal_set_keys(struct kap_seal *s, const struct kap_seal_key *keys, size_t n);

/* Returns the maximum number of bytes that sealing adds to a datagram. */
size_t kap_seal_overhead(const struct kap_seal *s);

/* Appends the sealed form of a datagram to `out`. */
void kap_seal_datagram(const struct kap_seal *s, struct kap_str message, struct kap_buf *out);
/* Opens a datagram. `*ret` borrows from `in` or from `scratch`. Returns KAP_EINVAL if the label is wrong or no key
 * decrypts the datagram. With `accept_plain`, a datagram that cannot be decrypted is instead returned as plain text. */
enum kap_status kap_open_datagram(const struct kap_seal *s, struct kap_str in, struct kap_buf *scratch,
                                  struct kap_str *ret, struct kap_error *err);

/* Appends the sealed form of a stream message to `out`. `dialled` says that we opened the stream, so that the message
 * is a request and gets the label. */
void kap_seal_stream(const struct kap_seal *s, struct kap_str message, bool dialled, struct kap_buf *out);

enum kap_open_result {
    /* More bytes are needed. */
    KAP_OPEN_MORE,
    /* The stream is not encrypted. `*ret` is what has arrived so far, and the caller has to find the end of the
     * message. */
    KAP_OPEN_PLAIN,
    /* `*ret` is the whole decrypted message. */
    KAP_OPEN_WHOLE,
    /* The stream cannot be opened, and `err` has the reason. */
    KAP_OPEN_BAD,
};
/* Opens the message on a stream. `in` is everything received so far, and `*ret` borrows from it or from `scratch`.
 * `is_response` says that we opened the stream, so that no label is expected. */
enum kap_open_result kap_open_stream(const struct kap_seal *s, struct kap_str in, bool is_response,
                                     struct kap_buf *scratch, struct kap_str *ret, struct kap_error *err);

#endif
