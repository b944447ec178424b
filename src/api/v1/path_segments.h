/* The path of a request, segment by segment: a slash that the client has escaped is part of a name.
 * Ownership: results live in the request's arena. Threads: that of the request. */
#ifndef KAP_API_V1_PATH_SEGMENTS_H
#define KAP_API_V1_PATH_SEGMENTS_H

#include "api/http/httpd.h"

/* What follows the route's path, as the client wrote it. */
struct kap_str kap_path_get_raw_tail(const struct kap_request *rq);
/* Cuts off the first segment, which is returned without its escapes. *ret_more: a slash followed (may be NULL). */
struct kap_str kap_path_cut_segment(struct kap_request *rq, struct kap_str *raw, bool *ret_more);
/* All of it as one name, without its escapes. */
struct kap_str kap_path_unescape(struct kap_request *rq, struct kap_str raw);

#endif
