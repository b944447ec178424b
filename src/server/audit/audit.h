/* The audit: who changed what, when, and how. Each member records its own changes, in a journal below data_dir and in the
 * log; cluster/records/records.h copies the journal to the others.
 *
 * A change of a definition is recorded with its difference. Any other request that may have changed something is recorded
 * with its path, unless its route has KAP_ROUTE_NO_AUDIT. Who makes a change is found by base/actor.h. Logins and tokens of
 * subscriptions are no changes.
 * Ownership: options are borrowed. Threads: all but the loop's; a record is written before its change returns. */
#ifndef KAP_SERVER_AUDIT_AUDIT_H
#define KAP_SERVER_AUDIT_AUDIT_H

#include "api/v1/api.h"
#include "config/definitions/definitions.h"

struct kap_audit;
struct kap_journal; /* storage/journal.h */

struct kap_audit_options {
    const char *data_dir;
    const char *server_id;
    const struct kap_config *config;
    const struct kap_clock *clock;
    struct kap_definitions *definitions; /* whose changes are recorded; may be NULL */
};

struct kap_audit *kap_audit_new(const struct kap_audit_options *options);
/* From now on requests are recorded, and `records` is told of each record. */
void kap_audit_connect(struct kap_audit *a, struct kap_records *records, struct kap_httpd *httpd);
void kap_audit_free(struct kap_audit *a); /* NULL is fine */

/* Records what is neither a definition nor a request. */
void kap_audit_note(struct kap_audit *a, const char *kind, const char *id, const char *change);
/* Its records are JSON. NULL: it could not be opened. */
struct kap_journal *kap_audit_journal(struct kap_audit *a);

extern const struct kap_route kap_routes_audit[];

#endif
