/* The audit records who changed what, when, and how. Each member writes the changes that were made through it to a
 * journal in DATA_DIR/audit and to the server's log. cluster/records/records.h copies the journal to the other members.
 *
 * A change of a definition (a task, handler, user and so on) is recorded with the difference between its versions. Any
 * other HTTP request that may have changed something is recorded with its path, unless its route has
 * KAP_ROUTE_NO_AUDIT. The author of a change is the actor of the calling thread (base/daemon/actor.h). Logins and the
 * tokens of subscriptions are not recorded.
 *
 * A record is written to disk on the thread that makes the change, before the change returns. That may be any thread
 * but the control loop's. */
#ifndef KAP_SERVER_AUDIT_AUDIT_H
#define KAP_SERVER_AUDIT_AUDIT_H

#include "api/v1/api.h"
#include "config/definitions/definitions.h"

struct kap_audit;
struct kap_journal; /* Defined in storage/journal.h. */

/* Everything that the options point to is borrowed until kap_audit_free(). */
struct kap_audit_options {
    const char *data_dir;
    const char *server_id;
    const struct kap_config *config;
    const struct kap_clock *clock;
    struct kap_definitions *definitions; /* The definitions whose changes are recorded. May be NULL. */
};

/* Opens the audit. If its journal cannot be opened, records are written only to the server's log. */
struct kap_audit *kap_audit_new(const struct kap_audit_options *options);
/* Begins to record the requests of `httpd`, and to notify `records` of each new record, so that it is copied to other
 * members. */
void kap_audit_connect(struct kap_audit *a, struct kap_records *records, struct kap_httpd *httpd);
void kap_audit_free(struct kap_audit *a); /* Accepts NULL. */

/* Records a change that is neither a definition nor a request, such as the restore of a backup. */
void kap_audit_note(struct kap_audit *a, const char *kind, const char *id, const char *change);
/* Returns the journal, whose records are JSON objects, or NULL if it could not be opened. `a` owns it. */
struct kap_journal *kap_audit_journal(struct kap_audit *a);

/* Returns the word for a kind of definition in the records, such as "on-call". */
const char *kap_audit_get_kind_name(enum kap_definition_kind kind);

/* The routes at /audit, and GET /definitions/applied. Their context is a struct kap_api. */
extern const struct kap_route kap_routes_audit[];

#endif
