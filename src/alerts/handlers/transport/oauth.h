/* Fetches OAuth 2 access tokens from a token endpoint, by the client credentials grant (RFC 6749, section 4.4). They
 * are used for logins to Kafka (kafka_oauth.h), to mail servers (smtp_token.h) and to Azure (discovery_azure.c). The
 * functions have no state, and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_OAUTH_H
#define KAP_ALERTS_HANDLERS_OAUTH_H

#include "alerts/handlers/util.h"

/* The OAuth settings of a configuration section. */
struct kap_oauth_client {
    struct kap_str id, secret;
    /* The token endpoint. If it is empty, Microsoft's endpoint for `tenant_id` is used. */
    struct kap_str token_url;
    struct kap_str tenant_id;
    struct kap_strings scopes;
    /* Additional fields for the request's form. */
    struct kap_pairs parameters;
};

/* A prepared token request, which can be sent repeatedly. */
struct kap_oauth_request {
    /* The token endpoint, and the URL-encoded form without the client's ID and secret. */
    struct kap_str url, form;
    /* The client's credentials. They are URL-encoded, which HTTP Basic needs here too. */
    struct kap_str id, secret;
    /* An optional flag that aborts the request when it becomes true. A copy of the request does not have it. */
    const _Atomic bool *cancel;
};

/* Prepares the request for a client's settings. Its strings are in `arena`. */
struct kap_oauth_request kap_oauth_make_request(const struct kap_oauth_client *c, struct kap_arena *arena);
/* Returns a copy of the request with its strings in `arena`. */
struct kap_oauth_request kap_oauth_copy_request(const struct kap_oauth_request *r, struct kap_arena *arena);
/* Fetches a new token into the empty buffer `token`, and sets `life_ns` to the time for which it is valid. Blocks for
 * at most 20 s. */
enum kap_status kap_oauth_fetch_token(const struct kap_oauth_request *r, struct kap_buf *token, int64_t *life_ns,
                                      struct kap_error *err);

#endif
