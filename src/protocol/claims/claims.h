/* Claims: the replicas of a task do some work once for all of them (base/once.h). A replica claims the work before
 * it does it. One member, the coordinator, grants each claim to the first replica that asks, and to the next one
 * when that replica is gone or takes too long. Every member keeps the grants and results that it receives, so another one can
 * continue as coordinator.
 *
 * The key of a claim is a hash of the work. Claims are kept for at least KAP_CLAIMS_NS, unless there are more than
 * 2 * KAP_CLAIMS_MAX of them. Threads: one at a time. */
#ifndef KAP_PROTOCOL_CLAIMS_CLAIMS_H
#define KAP_PROTOCOL_CLAIMS_CLAIMS_H

#include "base/str.h"
#include "base/uuid.h"

#define KAP_CLAIMS_NS (300 * INT64_C(1000000000))
enum { KAP_CLAIMS_MAX = 1 << 18 };

enum kap_claim {
    KAP_CLAIM_GRANTED, /* to who asks */
    KAP_CLAIM_TAKEN,   /* another replica is at it */
    KAP_CLAIM_DONE,
};

struct kap_claim_result {
    int64_t code;
    uint64_t size; /* of the data that the owner keeps; 0: there is none */
    kap_uuid owner;
};

struct kap_claims_options {
    bool (*lives)(void *ctx, const char *member); /* may its claims still come to an end? */
    void *ctx;
};

struct kap_claims;

struct kap_claims *kap_claims_new(const struct kap_claims_options *options);
void kap_claims_free(struct kap_claims *c); /* NULL is fine */

/* The same work may be due several times: two equal points. Returns the key for this time, by how often this
 * member has asked before. */
uint64_t kap_claims_next(struct kap_claims *c, uint64_t key, int64_t now_ns);
/* The coordinator is asked, by itself too. `most_ns`: the claim ends after this time. `ret` is set when it is done. */
enum kap_claim kap_claims_ask(struct kap_claims *c, uint64_t key, const char *member, int64_t most_ns, int64_t now_ns,
                              struct kap_claim_result *ret);
/* Is the result known here? */
bool kap_claims_find(const struct kap_claims *c, uint64_t key, struct kap_claim_result *ret);
void kap_claims_done(struct kap_claims *c, uint64_t key, const struct kap_claim_result *result, int64_t now_ns);
/* The member failed: the next one that asks is to try. */
void kap_claims_release(struct kap_claims *c, uint64_t key, const char *member);

#endif
