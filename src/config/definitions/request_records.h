/* Stores the records of requests that have an Idempotency-Key (api/v1/repeated_requests.h). A record is an opaque text
 * that belongs to a caller and a key. It is stored among the users, so every member has it, also after a restart.
 *
 * Threads: any but the control loop. */
#ifndef KAP_CONFIG_DEFINITIONS_REQUEST_RECORDS_H
#define KAP_CONFIG_DEFINITIONS_REQUEST_RECORDS_H

#include "base/containers/buf.h"

struct kap_users;

/* A record lasts for a day. Beyond these numbers, the oldest record of the caller or of all callers is deleted. */
enum { KAP_REQUEST_RECORDS_PER_CALLER = 500, KAP_REQUEST_RECORDS_MAX = 5000 };

/* Returns the ID of a record, which contains only hashes of the two texts. The caller frees it. */
char *kap_request_record_make_id(struct kap_str caller, struct kap_str key);
/* Appends the text of the record to `out`. Returns false if there is none, or if it has expired. */
bool kap_request_record_find(struct kap_users *u, const char *id, int64_t now_s, struct kap_buf *out);
/* Adds a record, whose text must be ASCII. An existing one stays unless `replaces` is set. If the store refuses the
 * record, this member keeps it in memory. */
void kap_request_record_put(struct kap_users *u, const char *id, const char *text, bool replaces, int64_t now_s);

#endif
