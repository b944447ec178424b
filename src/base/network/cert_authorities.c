/* Implements base/network/cert_authorities.h, the cache of trusted certificate authorities (CAs). It keeps one OpenSSL
 * X509_STORE for each CA file, reloads it when the file changes, and attaches it to each new TLS connection from a
 * libcurl callback. */
#include "base/network/cert_authorities.h"

#include "base/memory/mem.h"
#include "base/text/str.h"
#include "base/threads/lock.h"

#include <dirent.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYSTEM_FOLDER "/etc/ssl/certs"

/* The cache entry for one CA file. Entries are never freed. */
struct authorities {
    struct authorities *next;
    /* Path of the CA file, or NULL for the system's default authorities. */
    char *path;
    /* The parsed certificates, or NULL before the first successful load. */
    X509_STORE *store;
    /* The file's status when `store` was loaded, to detect changes. */
    struct stat loaded_stat;
};

/* Protects `next`, `store` and `loaded_stat` of all entries. It is not held while a file is read. */
static kap_mutex lock = KAP_MUTEX("base/authorities");
static struct authorities defaults; /* The entry for the default authorities, which is also the head of the list. */

/* Returns the file in which this system keeps its authorities, or Debian's path if it has none. The path that libcurl
 * was built with comes last, because a library from conda-forge does not know the system's. */
static const char *find_system_file(void)
{
    const char *const paths[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu and Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL and Amazon Linux */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        curl_version_info(CURLVERSION_NOW)->cainfo,
    };
    for (size_t i = 0; i < KAP_COUNT(paths); i++)
        if (paths[i] && access(paths[i], R_OK) == 0)
            return paths[i];
    return paths[0];
}

/* Loads every file in the folder except hidden ones. OpenSSL by itself would only find files that are named by their
 * hash. */
static void load_folder(X509_STORE *store, const char *folder)
{
    DIR *d = opendir(folder);
    for (const struct dirent *e; d && (e = readdir(d)) != NULL;) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, e->d_name);
        if (e->d_name[0] != '.')
            (void)X509_STORE_load_file(store, path);
    }
    if (d)
        closedir(d);
}

/* Adds the system's folder and the folders in $SSL_CERT_DIR to a store that already has `loaded_file`. The system's
 * folder has the same authorities as the system's file, so it is not loaded, but only searched on demand. If
 * $SSL_CERT_DIR names the system's folder, the system's file is loaded in its place, unless that file is
 * `loaded_file`. */
static void load_default_folders(X509_STORE *store, const char *loaded_file)
{
    (void)X509_STORE_load_path(store, SYSTEM_FOLDER);
    for (const char *p = getenv("SSL_CERT_DIR"); p && *p;) {
        const size_t n = strcspn(p, ":");
        KAP_AUTO_FREE char *folder = kap_strndup(p, n);
        for (size_t end = n; end > 1 && folder[end - 1] == '/';)
            folder[--end] = '\0';
        if (strcmp(folder, SYSTEM_FOLDER) != 0)
            load_folder(store, folder);
        else if (strcmp(loaded_file, find_system_file()) != 0)
            (void)X509_STORE_load_file(store, find_system_file());
        p += n + (p[n] == ':');
    }
}

/* Returns a new store with the authorities of `file`, and with those of the default folders if `with_defaults` is set.
 * Returns NULL if the file cannot be loaded and is the only source. */
static X509_STORE *load_store(const char *file, bool with_defaults)
{
    X509_STORE *store = X509_STORE_new();
    if (!store)
        return NULL;
    /* As in libcurl, trusting an intermediate authority is enough. */
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    if (!X509_STORE_load_file(store, file) && !with_defaults)
        X509_STORE_free(KAP_STEAL(store));
    if (with_defaults)
        load_default_folders(store, file);
    ERR_clear_error();
    return store;
}

/* Returns the CA file of an entry. The default is $SSL_CERT_FILE if that is readable, or else the system's file. */
static const char *choose_file(const struct authorities *a)
{
    if (a->path)
        return a->path;
    const char *named = getenv("SSL_CERT_FILE");
    return named && access(named, R_OK) == 0 ? named : find_system_file();
}

const char *kap_authorities_find_fallback(void)
{
    const char *file = choose_file(&defaults);
    return access(X509_get_default_cert_dir(), F_OK) != 0 && access(file, R_OK) == 0 ? file : NULL;
}

static bool is_same_version(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* Loads the entry's store if it has none or its file has changed. Returns false if the entry has a `path` and that file
 * has no usable authorities, or if OpenSSL cannot allocate a store. */
static bool refresh_store(struct authorities *a)
{
    const char *file = choose_file(a);
    struct stat now = { 0 };
    (void)stat(file, &now);
    kap_lock(&lock);
    const bool is_current = a->store && is_same_version(&a->loaded_stat, &now);
    kap_unlock(&lock);
    X509_STORE *store = is_current ? NULL : load_store(file, a == &defaults);
    if (!store)
        return is_current;
    kap_lock(&lock);
    X509_STORE_free(a->store); /* Open connections have their own references to the old store. */
    a->store = store;
    a->loaded_stat = now;
    kap_unlock(&lock);
    return true;
}

/* Refreshes the cached store of the entry `ctx`, and attaches it to a new TLS context (CURLOPT_SSL_CTX_FUNCTION).
 * libcurl fills the context's ordinary store before or after this call, depending on its version, but does not touch
 * the verify store and the chain store. The chain store completes the chain of the client's certificate. */
static CURLcode attach_store(CURL *h, void *ssl_ctx, void *ctx)
{
    struct authorities *a = ctx;
    if (!refresh_store(a))
        return CURLE_SSL_CACERT_BADFILE;
    kap_lock(&lock);
    const bool is_set = SSL_CTX_set1_verify_cert_store(ssl_ctx, a->store) &&
                        SSL_CTX_set1_chain_cert_store(ssl_ctx, a->store);
    kap_unlock(&lock);
    return is_set ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

static struct authorities *find_or_add_path(const char *path)
{
    kap_lock(&lock);
    struct authorities *a = defaults.next;
    while (a && strcmp(a->path, path) != 0)
        a = a->next;
    if (!a) {
        a = KAP_NEW(struct authorities);
        *a = (struct authorities){ .next = defaults.next, .path = kap_strdup(path) };
        defaults.next = a;
    }
    kap_unlock(&lock);
    return a;
}

void kap_authorities_trust(CURL *h, const char *ca_file)
{
    struct authorities *a = ca_file && *ca_file ? find_or_add_path(ca_file) : &defaults;
    /* libcurl reuses a connection or a TLS session only for requests with the same CA folder. Passing the file's path
     * as the folder prevents reuse between requests that trust different authorities, and adds no authority. */
    curl_easy_setopt(h, CURLOPT_CAPATH, a->path ? a->path : SYSTEM_FOLDER);
    /* Let libcurl load the file itself if the file is unusable, so that libcurl's error names it, or if libcurl is not
     * built with OpenSSL. */
    if ((a->path && !refresh_store(a)) || curl_easy_setopt(h, CURLOPT_SSL_CTX_FUNCTION, attach_store) != CURLE_OK) {
        curl_easy_setopt(h, CURLOPT_CAINFO, choose_file(a));
        return;
    }
    curl_easy_setopt(h, CURLOPT_SSL_CTX_DATA, a);
    curl_easy_setopt(h, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(h, CURLOPT_PROXY_CAINFO, NULL);
}
