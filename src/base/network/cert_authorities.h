/* A cache of the certificate authorities (CAs) that the program's TLS clients trust. Parsing the system's CA file takes
 * 50 ms, and libcurl would do it for each connection, or at best for each handle. With this module, all connections
 * share the parsed file until it changes. The cache entry for each path lasts as long as the process. Thread-safe. */
#ifndef KAP_BASE_CERT_AUTHORITIES_H
#define KAP_BASE_CERT_AUTHORITIES_H

#include <curl/curl.h>

/* Makes the libcurl handle verify servers and TLS proxies with only the authorities in the PEM file `ca_file`. If
 * `ca_file` is NULL or "", it trusts those of the system, of $SSL_CERT_FILE and of the folders in $SSL_CERT_DIR. */
void kap_authorities_trust(CURL *h, const char *ca_file);
/* Returns the file of the default authorities for a library that would otherwise rely on OpenSSL's built-in paths.
 * Returns NULL if there is no such file, or if those paths exist, as they do unless OpenSSL came with the archive. */
const char *kap_authorities_find_fallback(void);

#endif
