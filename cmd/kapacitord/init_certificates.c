/* Implements init_certificates.h with OpenSSL. Keys are on the curve P-256, which all browsers accept. The certificates
 * have the extensions that RFC 5280 requires, because strict clients such as Python refuse them otherwise. */
#include "init_certificates.h"

#include "base/containers/buf.h"
#include "base/numbers/random.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

enum { AUTHORITY_DAYS = 20 * 365, COMMON_NAME_BYTES = 64 };

/* --- PEM --- */

/* Returns the first certificate of the text, or NULL if it has none. */
static X509 *parse_certificate(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, NULL);
    BIO_free(in);
    return certificate;
}

/* Returns the first private key of the text, or NULL if it has none that can be read without a passphrase. */
static EVP_PKEY *parse_key(const char *pem)
{
    char passphrase[] = ""; /* Without one, OpenSSL would ask at the terminal. */
    BIO *in = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, passphrase);
    BIO_free(in);
    return key;
}

static const char *copy_text(BIO *memory, struct kap_arena *arena)
{
    char *text = NULL;
    const long n = BIO_get_mem_data(memory, &text);
    return kap_arena_str(arena, kap_strn(text, (size_t)n)).p;
}

static bool encode_pair(const X509 *certificate, const EVP_PKEY *key, struct kap_arena *arena, struct key_pair *ret)
{
    BIO *certificate_pem = BIO_new(BIO_s_mem()), *key_pem = BIO_new(BIO_s_mem());
    const bool is_encoded = PEM_write_bio_X509(certificate_pem, certificate) &&
                            PEM_write_bio_PrivateKey(key_pem, key, NULL, NULL, 0, NULL, NULL);
    if (is_encoded)
        *ret = (struct key_pair){ copy_text(certificate_pem, arena), copy_text(key_pem, arena) };
    BIO_free(certificate_pem);
    BIO_free(key_pem);
    return is_encoded;
}

/* --- Creating --- */

/* What a new certificate says. */
struct profile {
    struct kap_str common_name;
    int days;
    /* The values of extensions, in the syntax of openssl.cnf. Those that are NULL are left out. */
    const char *constraints, *key_usage, *extended_key_usage, *alternative_names;
    /* Both are NULL if the certificate signs itself. */
    X509 *issuer;
    EVP_PKEY *issuer_key;
};

static bool add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = { 0 };
    if (!value)
        return true;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    const bool is_added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

/* The certificate is valid from yesterday, so that a client whose clock is behind accepts it. */
static bool fill_certificate(X509 *x, EVP_PKEY *key, const struct profile *p)
{
    X509 *issuer = p->issuer ? p->issuer : x;
    const struct kap_str name = kap_utf8_cut(p->common_name, COMMON_NAME_BYTES);
    return X509_set_version(x, X509_VERSION_3) &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), kap_random_system_seed() | 1) &&
           X509_time_adj_ex(X509_getm_notBefore(x), -1, 0, NULL) &&
           X509_time_adj_ex(X509_getm_notAfter(x), p->days, 0, NULL) &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (const unsigned char *)name.p,
                                      (int)name.n, -1, 0) &&
           X509_set_issuer_name(x, X509_get_subject_name(issuer)) && X509_set_pubkey(x, key) &&
           add_extension(x, issuer, NID_basic_constraints, p->constraints) &&
           add_extension(x, issuer, NID_key_usage, p->key_usage) &&
           add_extension(x, issuer, NID_ext_key_usage, p->extended_key_usage) &&
           add_extension(x, issuer, NID_subject_alt_name, p->alternative_names) &&
           add_extension(x, issuer, NID_subject_key_identifier, "hash") &&
           add_extension(x, issuer, NID_authority_key_identifier, p->issuer ? "keyid,issuer" : NULL);
}

static enum kap_status create_pair(const struct profile *p, struct kap_arena *arena, struct key_pair *ret,
                                   struct kap_error *err)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *certificate = X509_new();
    const bool is_created = key && certificate && fill_certificate(certificate, key, p) &&
                            X509_sign(certificate, p->issuer_key ? p->issuer_key : key, EVP_sha256()) > 0 &&
                            encode_pair(certificate, key, arena, ret);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return is_created ? KAP_OK
                      : kap_fail(err, KAP_EINTERNAL, "cannot create a certificate: %s",
                                 ERR_error_string(ERR_peek_last_error(), NULL));
}

enum kap_status certificate_create_authority(struct kap_arena *arena, struct key_pair *ret, struct kap_error *err)
{
    /* The name has a random part, because a client may trust the authorities of several clusters. */
    const char *name = kap_arena_printf(arena, "Kapacitor CA %08x", (unsigned)kap_random_system_seed());
    const struct profile p = { .common_name = kap_str(name),
                               .days = AUTHORITY_DAYS,
                               .constraints = "critical,CA:TRUE,pathlen:0",
                               .key_usage = "critical,keyCertSign,cRLSign" };
    return create_pair(&p, arena, ret, err);
}

bool certificate_is_ip_address(const char *host)
{
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

enum kap_status certificate_issue(struct key_pair authority, const char *const *hosts, struct kap_arena *arena,
                                  struct key_pair *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    KAP_TRY(certificate_check(authority, err));
    for (size_t i = 0; hosts[i]; i++)
        kap_buf_addf(&names, "%s%s:%s", i ? "," : "", certificate_is_ip_address(hosts[i]) ? "IP" : "DNS", hosts[i]);
    const struct profile p = { .common_name = kap_str(hosts[0]),
                               .days = CERTIFICATE_DAYS,
                               .constraints = "critical,CA:FALSE",
                               .key_usage = "critical,digitalSignature",
                               .extended_key_usage = "serverAuth",
                               .alternative_names = names.p,
                               .issuer = parse_certificate(authority.certificate),
                               .issuer_key = parse_key(authority.key) };
    const enum kap_status st = create_pair(&p, arena, ret, err);
    X509_free(p.issuer);
    EVP_PKEY_free(p.issuer_key);
    return st;
}

/* --- Checking --- */

enum kap_status certificate_check(struct key_pair pair, struct kap_error *err)
{
    X509 *certificate = parse_certificate(pair.certificate);
    EVP_PKEY *key = parse_key(pair.key);
    const char *fault = NULL;
    if (!certificate)
        fault = "there is no certificate in the PEM format";
    else if (!key && strstr(pair.key, "ENCRYPTED"))
        fault = "the private key has a passphrase: remove it with `openssl pkey`";
    else if (!key)
        fault = "there is no private key in the PEM format";
    else if (X509_check_private_key(certificate, key) != 1)
        fault = "the private key does not belong to the first certificate of the file";
    else if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0)
        fault = "the certificate has expired";
    X509_free(certificate);
    EVP_PKEY_free(key);
    return fault ? kap_fail(err, KAP_EINVAL, "%s", fault) : KAP_OK;
}

bool certificate_covers_host(const char *certificate, const char *host)
{
    X509 *x = parse_certificate(certificate);
    const bool is_covered = x && (certificate_is_ip_address(host) ? X509_check_ip_asc(x, host, 0)
                                                                  : X509_check_host(x, host, 0, 0, NULL)) == 1;
    X509_free(x);
    return is_covered;
}
