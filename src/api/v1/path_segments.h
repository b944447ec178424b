/* Splits the path of a request into segments before it is percent-decoded. Routes need this where names may contain
 * slashes: "a%2Fb/events" has the two segments "a/b" and "events".
 *
 * Results live as long as the request. Call the functions on the thread that runs it. */
#ifndef KAP_API_V1_PATH_SEGMENTS_H
#define KAP_API_V1_PATH_SEGMENTS_H

#include "api/http/httpd.h"

/* Returns the part of the path after the route's pattern, still escaped as the client sent it, and without the
 * query. */
struct kap_str kap_path_get_raw_tail(const struct kap_request *rq);
/* Removes the first segment and its slash from `raw`, and returns the segment decoded. Sets `ret_more`, which may be
 * NULL, to whether a slash followed. */
struct kap_str kap_path_cut_segment(struct kap_request *rq, struct kap_str *raw, bool *ret_more);
/* Returns all of `raw` decoded, as one name. */
struct kap_str kap_path_unescape(struct kap_request *rq, struct kap_str raw);

#endif
