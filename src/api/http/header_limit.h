/* Enforces [http] max-header-size, which is `max_bytes` below. libmicrohttpd has one buffer for each connection, which
 * holds the request line, the headers, its index of them, and later the head of the response. When that buffer is
 * nearly full, the library passes the request on but cannot respond. So such requests are refused here first.
 *
 * Call these functions on the connection's thread. */
#ifndef KAP_API_HTTP_HEADER_LIMIT_H
#define KAP_API_HTTP_HEADER_LIMIT_H

#include "api/http/request.h"

/* Returns the size of the library's buffer. Only the pages that requests use take memory (sparse_buffers.h). */
size_t kap_header_limit_compute_buffer(size_t max_bytes);
/* The next two functions check the URI and the complete headers. If the request exceeds the limit, they set
 * `is_head_refused`, and close its connection. Over HTTPS they cannot send a response before that. */
void kap_header_limit_check_uri(struct kap_request *rq, size_t max_bytes, bool is_https);
void kap_header_limit_check_headers(struct kap_request *rq, size_t max_bytes, bool is_https);
/* Counts and logs the refusal if this message of the library reports one. It refuses much larger requests itself. */
void kap_header_limit_note_message(struct kap_httpd_stats *stats, const char *message);

#endif
