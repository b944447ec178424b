/* The certificate authorities of this program's TLS clients. Parsing the system's list takes 50 ms, and libcurl does it for each
 * connection, or at best for each handle. Here all connections share the result, until the file changes.
 * Ownership: one list for each path lasts as long as the process. Threads: all. */
#ifndef KAP_BASE_CERT_AUTHORITIES_H
#define KAP_BASE_CERT_AUTHORITIES_H

#include <curl/curl.h>

/* Servers, and proxies with TLS, are verified with the authorities of this PEM file alone. NULL or "": with those of the system, of
 * SSL_CERT_FILE and of the folders of SSL_CERT_DIR. */
void kap_authorities_trust(CURL *h, const char *ca_file);

#endif
