/* The audit: who changed which definition, when, and how. Each member records its own changes, in a journal of limited size
 * below data_dir and in the log, and sends them to the others, which keep them as well.
 *
 * Who makes a change is found by base/actor.h. Logins and tokens of subscriptions are no changes.
 * Ownership: options are borrowed. Threads: all functions from any; one of its own writes and sends. */
#ifndef KAP_SERVER_AUDIT_AUDIT_H
#define KAP_SERVER_AUDIT_AUDIT_H

#include "api/v1/api.h"
#include "config/definitions/definitions.h"

struct kap_audit;

struct kap_audit_options {
    const char *data_dir;
    struct kap_str hostname;
    const struct kap_config *config;
    const struct kap_clock *clock;
    struct kap_definitions *definitions;
};

struct kap_audit *kap_audit_new(const struct kap_audit_options *options);
/* The definitions of the options; changes through this interface are recorded. */
struct kap_definitions *kap_audit_definitions(struct kap_audit *a);
/* Changes are sent to the other members from now on, and API calls that change the cluster are recorded. */
void kap_audit_connect(struct kap_audit *a, const struct kap_api *api, struct kap_httpd *httpd);
void kap_audit_stop(struct kap_audit *a); /* writes and sends what waits; NULL is fine */
void kap_audit_free(struct kap_audit *a); /* the same */

/* A record of another member. KAP_EINVAL: it is none. */
enum kap_status kap_audit_take(struct kap_audit *a, struct kap_str json, struct kap_error *err);
/* Calls fn with each record as JSON, the newest first, until it returns false. */
void kap_audit_read(struct kap_audit *a, int64_t from_ns, bool (*fn)(void *ctx, int64_t time_ns, struct kap_str json),
                    void *ctx);

extern const struct kap_route kap_routes_audit[];

#endif
