/* Access tokens of OAuth 2, from a token endpoint by the client credentials grant (RFC 6749 section 4.4).
 * Ownership: a request lives in the arena that it was made with. Threads: all. */
#ifndef KAP_ALERTS_HANDLERS_OAUTH_H
#define KAP_ALERTS_HANDLERS_OAUTH_H

#include "alerts/handlers/util.h"

struct kap_oauth_client { /* as configured */
    struct kap_str id, secret;
    struct kap_str token_url; /* empty: that of the tenant at Microsoft */
    struct kap_str tenant_id;
    struct kap_strings scopes;
    struct kap_pairs parameters;
};

struct kap_oauth_request {
    struct kap_str url, form;
    struct kap_str id, secret; /* encoded as in a form, also for HTTP Basic */
};

struct kap_oauth_request kap_oauth_make_request(const struct kap_oauth_client *c, struct kap_arena *arena);
struct kap_oauth_request kap_oauth_copy_request(const struct kap_oauth_request *r, struct kap_arena *arena);
/* Appends a new token to an empty buffer. Blocks for 20 s at most. */
enum kap_status kap_oauth_fetch_token(const struct kap_oauth_request *r, struct kap_buf *token, int64_t *life_ns,
                                      struct kap_error *err);

#endif
