/* Asks a user defined function (UDF), which is an external program, for its description: whether it takes and emits
 * points or batches, and which options it has. Scripts that call the UDF are checked against this. The request and the
 * wait are separate calls, so that several UDFs can be asked at the same time.
 *
 * Threads: one at a time for each session. kap_udf_await_info() blocks. */
#ifndef KAP_STREAM_UDF_INFO_H
#define KAP_STREAM_UDF_INFO_H

#include "stream/udf/session.h"

/* Starts a session of the UDF for this purpose alone, and sends the request. Pass the result to
 * kap_udf_await_info(). */
struct kap_udf_session *kap_udf_request_info(struct kap_udf_host *h, const struct kap_udf_program *program);
/* Waits for the description, and frees the session. `*ret` is allocated in `arena`. Unless `file` is NULL, the
 * description is also cached in that file. If the UDF fails or cannot be reached, the cached description is returned
 * instead, and `*ret_is_cached` is set. */
enum kap_status kap_udf_await_info(struct kap_udf_session *s, const char *file, struct kap_arena *arena,
                                   struct kap_udf_message *ret, bool *ret_is_cached, struct kap_error *err);

#endif
