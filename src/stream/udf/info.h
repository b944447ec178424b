/* What a UDF says of itself: the edges that it wants and provides, and its options. */
#ifndef KAP_STREAM_UDF_INFO_H
#define KAP_STREAM_UDF_INFO_H

#include "stream/udf/session.h"

/* Begins to ask: starts the UDF for this alone. */
struct kap_udf_session *kap_udf_request_info(struct kap_udf_host *h, const struct kap_udf_program *program);
/* Waits for the answer, which is borrowed from the arena; frees the session. `file` (NULL: none) keeps it: a UDF that
 * cannot be reached is what it was the last time (*ret_recalled). */
enum kap_status kap_udf_await_info(struct kap_udf_session *s, const char *file, struct kap_arena *arena,
                                   struct kap_udf_message *ret, bool *ret_is_cached, struct kap_error *err);

#endif
