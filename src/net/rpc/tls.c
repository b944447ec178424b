/* Implements TLS 1.3 for the RPC connections between cluster members with OpenSSL; tls.h describes the functions. A
 * member either has its own key pair in a self-signed certificate, and is identified by the public key, or has a
 * certificate from the operator's CA. OpenSSL never touches a socket here: a custom BIO reads and writes the caller's
 * buffers. */
#include "net/rpc/tls.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The maximum plain text in a TLS record, the size of a SHA-256, the part of it that is a fingerprint, and the validity
 * of a self-signed certificate. */
enum { RECORD_BYTES = 16384, DIGEST_BYTES = 32, FINGERPRINT_RAW_BYTES = 16, CERTIFICATE_DAYS = 36500 };

struct kap_tls {
    SSL_CTX *ctx;
    /* Our public key as SubjectPublicKeyInfo. */
    char key[KAP_KEY_BYTES];
    /* Length of `key`, or 0 if the credentials come from a CA. */
    size_t key_n;
};

struct kap_tls_stream {
    SSL *ssl;
    /* The received bytes that OpenSSL has not read yet. Valid only during a call. */
    struct kap_str received;
    /* The buffer to which OpenSSL appends the bytes to send. Valid only during a call. */
    struct kap_buf *wire;
    /* `is_self_signed` says that no CA is used, and `is_ready` that the handshake is complete. */
    bool is_self_signed, is_ready;
    /* The peer's public key, if certificates are self-signed. */
    char peer_key[KAP_KEY_BYTES];
    size_t peer_key_n;
};

/* --- Fingerprints --- */

const char *kap_key_fingerprint(struct kap_str key, char out[KAP_FINGERPRINT_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    size_t n = 0;
    out[0] = '\0';
    if (key.n == 0 || EVP_Digest(key.p, key.n, digest, NULL, EVP_sha256(), NULL) != 1)
        return out;
    for (size_t i = 0; i < FINGERPRINT_RAW_BYTES; i++)
        n += (size_t)snprintf(out + n, KAP_FINGERPRINT_BYTES - n, "%s%02x", i && i % 2 == 0 ? "-" : "", digest[i]);
    return out;
}

bool kap_key_has_fingerprint(struct kap_str key, struct kap_str fingerprint)
{
    char own[KAP_FINGERPRINT_BYTES];
    const char *at = kap_key_fingerprint(key, own);
    for (size_t i = 0; i < fingerprint.n; i++) {
        char c = fingerprint.p[i];
        if (c == '-' || c == ':' || c == ' ')
            continue;
        if (c >= 'A' && c <= 'F')
            c = (char)(c - 'A' + 'a');
        if (*at == '-')
            at++;
        if (*at == '\0' || *at++ != c)
            return false;
    }
    return own[0] != '\0' && *at == '\0';
}

/* --- Errors --- */

/* Returns the text of the oldest error in OpenSSL's error queue. */
static const char *get_ssl_reason(void)
{
    const unsigned long code = ERR_peek_error();
    const char *text = code ? ERR_reason_error_string(code) : NULL;
    return text ? text : "no reason given";
}

/* Sets `err` to `what` and OpenSSL's reason, clears OpenSSL's error queue, and returns `status`. */
static enum kap_status fail_ssl(struct kap_error *err, enum kap_status status, const char *what)
{
    kap_fail(err, status, "%s: %s", what, get_ssl_reason());
    ERR_clear_error();
    return status;
}

/* --- This member's key pair --- */

static enum kap_status write_key(const char *path, const EVP_PKEY *key, struct kap_error *err)
{
    BIO *pem = BIO_new(BIO_s_secmem()); /* A secure memory BIO wipes the key when it is freed. */
    char *text = NULL;
    const long n = pem && PEM_write_bio_PrivateKey(pem, key, NULL, NULL, 0, NULL, NULL) == 1
                       ? BIO_get_mem_data(pem, &text)
                       : 0;
    const enum kap_status status = n > 0 ? kap_file_replace(path, kap_strn(text, (size_t)n), err)
                                         : fail_ssl(err, KAP_EINTERNAL, "cannot encode the key");
    BIO_free(pem);
    return status;
}

/* Generates an Ed25519 key pair and stores it in the file `path`. */
static enum kap_status make_key(const char *path, EVP_PKEY **ret, struct kap_error *err)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    if (!key)
        return fail_ssl(err, KAP_EINTERNAL, "cannot make a key pair");
    const enum kap_status status = write_key(path, key, err);
    if (status == KAP_OK)
        *ret = key;
    else
        EVP_PKEY_free(key);
    return status;
}

/* Loads the key pair from `path`. Returns KAP_ENOTFOUND if there is no such file. Refuses a file to which other users
 * have access. */
static enum kap_status read_key(const char *path, EVP_PKEY **ret, struct kap_error *err)
{
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return kap_fail(err, errno == ENOENT ? KAP_ENOTFOUND : KAP_EIO, "cannot open the key %s: %s", path,
                        strerror(errno));
    FILE *f = fdopen(fd, "r");
    if (!f) {
        close(fd);
        return kap_fail(err, KAP_EIO, "cannot read the key %s: %s", path, strerror(errno));
    }
    const bool is_exposed = fstat(fd, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO));
    EVP_PKEY *key = is_exposed ? NULL : PEM_read_PrivateKey(f, NULL, NULL, NULL);
    fclose(f);
    if (is_exposed)
        return kap_fail(err, KAP_EINVAL,
                        "others may read the private key %s: chmod 600 it, or remove the file and "
                        "add this member again",
                        path);
    if (!key)
        return kap_fail(
            err, KAP_EINVAL,
            "%s is damaged, or no private key: put back a copy, or remove the file and add this member again", path);
    if (!EVP_PKEY_is_a(key, "ED25519") && !EVP_PKEY_is_a(key, "EC")) {
        EVP_PKEY_free(key);
        return kap_fail(err, KAP_EINVAL, "%s holds neither an Ed25519 nor a P-256 key", path);
    }
    *ret = key;
    return KAP_OK;
}

enum kap_status kap_tls_read_public_key(const char *path, struct kap_buf *ret)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return errno == ENOENT ? KAP_ENOTFOUND : KAP_EIO;
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    fclose(f);
    unsigned char *der = NULL;
    const int n = key ? i2d_PUBKEY(key, &der) : 0;
    if (n > 0)
        kap_buf_addn(ret, der, (size_t)n);
    OPENSSL_free(der);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return n > 0 ? KAP_OK : KAP_EINVAL;
}

/* Returns a new self-signed certificate for `key`, or NULL on failure. Peers use only the key in it, and the other
 * fields are there because TLS requires them. */
static X509 *make_self_signed_cert(EVP_PKEY *key, const char *name)
{
    X509 *cert = X509_new();
    X509_NAME *subject = cert ? X509_get_subject_name(cert) : NULL;
    const bool ok = subject && X509_set_version(cert, X509_VERSION_3) &&
                    ASN1_INTEGER_set(X509_get_serialNumber(cert), 1) &&
                    X509_gmtime_adj(X509_getm_notBefore(cert), -86400) &&
                    X509_time_adj_ex(X509_getm_notAfter(cert), CERTIFICATE_DAYS, 0, NULL) &&
                    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0) &&
                    X509_set_issuer_name(cert, subject) && X509_set_pubkey(cert, key) &&
                    X509_sign(cert, key, EVP_PKEY_is_a(key, "ED25519") ? NULL : EVP_sha256());
    if (ok)
        return cert;
    X509_free(cert);
    return NULL;
}

/* Copies the certificate's public key to `out` as SubjectPublicKeyInfo. Returns its length, or 0 if it does not fit. */
static size_t extract_public_key(const X509 *cert, char out[KAP_KEY_BYTES])
{
    unsigned char *der = NULL;
    const int n = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &der);
    const size_t kept = n > 0 && n <= KAP_KEY_BYTES ? (size_t)n : 0;
    if (kept)
        memcpy(out, der, kept);
    OPENSSL_free(der);
    return kept;
}

/* --- Credentials --- */

/* Replaces OpenSSL's chain verification for self-signed certificates, and accepts any that has an Ed25519 or EC key.
 * The handshake itself proves that the peer has the private key, and the caller decides whether it trusts that key. */
static int verify_key_type(X509_STORE_CTX *store, void *arg)
{
    (void)arg;
    const X509 *cert = X509_STORE_CTX_get0_cert(store);
    const EVP_PKEY *key = cert ? X509_get0_pubkey(cert) : NULL;
    const bool ok = key && (EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "EC"));
    if (!ok)
        X509_STORE_CTX_set_error(store, X509_V_ERR_CA_KEY_TOO_SMALL);
    return ok;
}

/* Creates credentials with the settings that both kinds share, but without a certificate. Returns NULL on failure. */
static struct kap_tls *new_tls(struct kap_error *err)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    if (!ctx || !SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) || !SSL_CTX_set_num_tickets(ctx, 0)) {
        SSL_CTX_free(ctx);
        fail_ssl(err, KAP_EINTERNAL, "cannot set up TLS");
        return NULL;
    }
    (void)SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_verify_depth(ctx, 8);
    struct kap_tls *tls = KAP_NEW(struct kap_tls);
    tls->ctx = ctx;
    return tls;
}

enum kap_status kap_tls_new_self_signed(const char *path, const char *name, struct kap_tls **ret, struct kap_error *err)
{
    EVP_PKEY *key = NULL;
    enum kap_status status = read_key(path, &key, err);
    if (status == KAP_ENOTFOUND)
        status = make_key(path, &key, err);
    if (status != KAP_OK)
        return status;
    X509 *cert = make_self_signed_cert(key, name);
    struct kap_tls *tls = cert ? new_tls(err) : NULL;
    if (tls && SSL_CTX_use_certificate(tls->ctx, cert) && SSL_CTX_use_PrivateKey(tls->ctx, key)) {
        SSL_CTX_set_cert_verify_callback(tls->ctx, verify_key_type, NULL);
        tls->key_n = extract_public_key(cert, tls->key);
        *ret = tls;
    } else {
        status = fail_ssl(err, KAP_EINVAL, path);
        kap_tls_free(tls);
    }
    X509_free(cert);
    EVP_PKEY_free(key);
    return status;
}

/* Reports that OpenSSL could not load the file that the configuration option `option` names. */
static enum kap_status fail_file(struct kap_error *err, const char *option, const char *path)
{
    kap_fail(err, KAP_EINVAL, "%s %s: %s", option, path, get_ssl_reason());
    ERR_clear_error();
    return KAP_EINVAL;
}

enum kap_status kap_tls_new_with_ca(const char *ca, const char *certificate, const char *key, struct kap_tls **ret,
                                    struct kap_error *err)
{
    struct kap_tls *tls = new_tls(err);
    if (!tls)
        return KAP_EINTERNAL;
    enum kap_status status = KAP_OK;
    if (!SSL_CTX_load_verify_locations(tls->ctx, ca, NULL))
        status = fail_file(err, "tls-ca", ca);
    else if (!SSL_CTX_use_certificate_chain_file(tls->ctx, certificate))
        status = fail_file(err, "tls-cert", certificate);
    else if (!SSL_CTX_use_PrivateKey_file(tls->ctx, key, SSL_FILETYPE_PEM) || !SSL_CTX_check_private_key(tls->ctx))
        status = fail_file(err, "tls-key", key);
    if (status != KAP_OK) {
        kap_tls_free(tls);
        return status;
    }
    /* A member uses one certificate both as client and as server, so the purpose in certificates is not checked. */
    SSL_CTX_set_purpose(tls->ctx, X509_PURPOSE_ANY);
    *ret = tls;
    return KAP_OK;
}

void kap_tls_free(struct kap_tls *tls)
{
    if (!tls)
        return;
    SSL_CTX_free(tls->ctx);
    kap_free(tls);
}

void kap_tls_replace(struct kap_tls *tls, struct kap_tls *fresh)
{
    SSL_CTX_free(tls->ctx); /* Each open stream has its own reference to the context. */
    *tls = *fresh;
    kap_free(fresh);
}

bool kap_tls_is_refusal(const char *why)
{
    return strstr(why, "certificate") || strstr(why, "another key") || strncmp(why, "refused: ", 9) == 0;
}

struct kap_str kap_tls_key(const struct kap_tls *tls)
{
    return kap_strn(tls->key, tls->key_n);
}

/* --- Streams --- */

/* The read method of our BIO, which reads straight from the caller's buffer. OpenSSL's memory BIO would copy and clear
 * all data once more. */
static int read_received(BIO *bio, char *to, size_t most, size_t *ret_n)
{
    struct kap_tls_stream *s = BIO_get_data(bio);
    const size_t n = *ret_n = KAP_MIN(most, s->received.n);
    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, s->received.p, n);
    s->received = kap_strn(s->received.p + n, s->received.n - n);
    return 1;
}

/* The write method of our BIO, which appends to the caller's buffer. */
static int write_wire(BIO *bio, const char *bytes, size_t n, size_t *ret_n)
{
    const struct kap_tls_stream *s = BIO_get_data(bio);
    kap_buf_addn(s->wire, bytes, n);
    *ret_n = n;
    return 1;
}

/* The control method of our BIO. A flush succeeds, and all other commands are unsupported. */
static long handle_bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *buffers_method;

static void make_buffers_method(void)
{
    buffers_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "buffers");
    if (!buffers_method)
        abort(); /* Out of memory, on which kap_alloc() aborts too. */
    BIO_meth_set_read_ex(buffers_method, read_received);
    BIO_meth_set_write_ex(buffers_method, write_wire);
    BIO_meth_set_ctrl(buffers_method, handle_bio_control);
}

struct kap_tls_stream *kap_tls_stream_new(struct kap_tls *tls, bool dialled)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_buffers_method);
    struct kap_tls_stream *s = KAP_NEW(struct kap_tls_stream);
    s->is_self_signed = tls->key_n > 0;
    s->ssl = SSL_new(tls->ctx);
    BIO *bio = BIO_new(buffers_method);
    if (!s->ssl || !bio)
        abort(); /* Out of memory, on which kap_alloc() aborts too. */
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    if (dialled)
        SSL_set_connect_state(s->ssl);
    else
        SSL_set_accept_state(s->ssl);
    return s;
}

void kap_tls_stream_free(struct kap_tls_stream *s)
{
    if (!s)
        return;
    SSL_free(s->ssl);
    kap_free(s);
}

/* Turns OpenSSL's error into `err`, and says which side refused the other's certificate if that is the cause. */
static enum kap_status fail_stream(struct kap_tls_stream *s, struct kap_error *err)
{
    const long verdict = SSL_get_verify_result(s->ssl);
    if (verdict != X509_V_OK && !s->is_ready) {
        kap_fail(err, KAP_EINVAL, "its certificate is refused: %s",
                 s->is_self_signed ? "not an Ed25519 or P-256 key" : X509_verify_cert_error_string(verdict));
        ERR_clear_error();
        return KAP_EINVAL;
    }
    const int reason = ERR_GET_REASON(ERR_peek_error());
    if (reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA || reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE ||
        reason == SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN || reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED ||
        reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR)
        return fail_ssl(err, KAP_EINVAL, "the peer refuses our certificate");
    return fail_ssl(err, KAP_EINVAL, "TLS");
}

/* Continues the handshake. When it is complete, stores the peer's key and sets `is_ready`. Also returns KAP_OK if more
 * bytes are needed. */
static enum kap_status continue_handshake(struct kap_tls_stream *s, struct kap_error *err)
{
    const int done = SSL_do_handshake(s->ssl);
    if (done != 1)
        return SSL_get_error(s->ssl, done) == SSL_ERROR_WANT_READ ? KAP_OK : fail_stream(s, err);
    const X509 *cert = SSL_get0_peer_certificate(s->ssl);
    if (s->is_self_signed && cert)
        s->peer_key_n = extract_public_key(cert, s->peer_key);
    if (s->is_self_signed && s->peer_key_n == 0)
        return kap_fail(err, KAP_EINVAL, "its certificate is refused: not an Ed25519 or P-256 key");
    s->is_ready = true;
    return KAP_OK;
}

/* Decrypts all complete records that were received, and appends their contents to `plain`. */
static enum kap_status read_plain(struct kap_tls_stream *s, struct kap_buf *plain, struct kap_error *err)
{
    for (;;) {
        size_t n;
        char *to = kap_buf_reserve(plain, RECORD_BYTES);
        if (!to)
            return kap_fail(err, KAP_ELIMIT, "too much was received");
        const int ok = SSL_read_ex(s->ssl, to, RECORD_BYTES, &n);
        if (ok == 1) {
            plain->n += n;
            plain->p[plain->n] = '\0';
            continue;
        }
        switch (SSL_get_error(s->ssl, ok)) {
        case SSL_ERROR_WANT_READ:
        case SSL_ERROR_ZERO_RETURN: /* The socket's EOF will report the close. */ return KAP_OK;
        default: return fail_stream(s, err);
        }
    }
}

enum kap_status kap_tls_stream_decrypt(struct kap_tls_stream *s, struct kap_str bytes, struct kap_buf *plain,
                                       struct kap_buf *wire, struct kap_error *err)
{
    s->received = bytes;
    s->wire = wire;
    ERR_clear_error();
    enum kap_status status = s->is_ready ? KAP_OK : continue_handshake(s, err);
    if (status == KAP_OK && s->is_ready)
        status = read_plain(s, plain, err);
    s->received = KAP_STR("");
    return status;
}

bool kap_tls_stream_is_ready(const struct kap_tls_stream *s)
{
    return s->is_ready;
}

struct kap_str kap_tls_stream_peer_key(const struct kap_tls_stream *s)
{
    return kap_strn(s->peer_key, s->peer_key_n);
}

enum kap_status kap_tls_stream_encrypt(struct kap_tls_stream *s, struct kap_str plain, struct kap_buf *wire,
                                       struct kap_error *err)
{
    s->wire = wire;
    ERR_clear_error();
    for (size_t at = 0; at < plain.n;) {
        size_t n = 0;
        if (SSL_write_ex(s->ssl, plain.p + at, KAP_MIN(plain.n - at, (size_t)RECORD_BYTES), &n) != 1)
            return fail_stream(s, err);
        at += n;
    }
    return KAP_OK;
}
