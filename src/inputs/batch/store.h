/* Decides when a query of a batch task may begin at a store. A store is a server that batch tasks query, such as one
 * [[influxdb]]. The scheduler (schedule.c) has one limiter for each store.
 *
 * The limiter is a concurrency limit with a circuit breaker. When several different queries fail in a row, the store is
 * paused: only one query at a time, the probe, is sent until one gets a response. A query that keeps failing while
 * others succeed is at fault itself, and does not count against the store.
 *
 * The module does no I/O, and its times are monotonic. The caller must serialize the calls. */
#ifndef KAP_INPUTS_BATCH_STORE_H
#define KAP_INPUTS_BATCH_STORE_H

#include "base/time/duration.h"

/* Maximum of concurrent queries per store. 2,000 tasks with an interval of 30 s need them all if a response takes a
 * second. */
enum { KAP_STORE_QUERIES = 64 };

/* The state of one store. A zeroed struct stands for a working store. */
struct kap_store_limiter {
    /* Number of queries in progress. */
    size_t running;
    /* Number of responses so far. */
    uint64_t responses;
    /* Number of different queries that have failed since the latest response. */
    size_t failing;
    /* Number of probes that have failed since the latest response. */
    unsigned failed_probes;
    /* A probe is in progress. */
    bool has_probe;
    /* The failures have lasted: a query has failed that began at least a second after the first failed one. */
    bool is_down;
    /* When the first of the `failing` queries began. */
    int64_t failed_ns;
    /* Earliest time for the next probe. */
    int64_t probe_ns;
    /* The latest request from this cluster member has failed, so other members get the first chance to send the
     * queries. */
    bool should_yield;
};

/* The attempts of one query node since its latest response, which zeroes this struct. */
struct kap_store_attempts {
    /* Number of failures in a row. */
    unsigned failures;
    /* Counts the first failure, and each further one before which the store had responded to another query. */
    unsigned lone_failures;
    /* The limiter's `responses` at the latest failure. */
    uint64_t responses_at_failure;
    /* When the latest attempt began. */
    int64_t began_ns;
    /* The latest attempt is a probe. */
    bool is_probe;
};

enum kap_store_outcome {
    /* The store has responded, possibly with an error about the query. */
    KAP_STORE_RESPONDED,
    /* Another cluster member has received the response. */
    KAP_STORE_RESPONDED_ELSEWHERE,
    /* The store was unavailable. */
    KAP_STORE_FAILED,
    KAP_STORE_CANCELLED,
};

/* Returns the earliest time at which another query may begin, or INT64_MAX if a running query has to end first. */
int64_t kap_store_get_next_start(const struct kap_store_limiter *g);
/* Record the beginning and the end of a query. It must not begin before kap_store_get_next_start(). */
void kap_store_begin_query(struct kap_store_limiter *g, struct kap_store_attempts *q, int64_t now_ns);
void kap_store_end_query(struct kap_store_limiter *g, struct kap_store_attempts *q, enum kap_store_outcome outcome);
/* Resets the store's failures and ends its pause. Call it when no query waits for the store any more. */
void kap_store_forget_failures(struct kap_store_limiter *g);

/* Returns whether the failures are attributed to the query instead of the store. */
bool kap_store_is_query_at_fault(const struct kap_store_attempts *q);
/* Returns the delay before the next attempt after that many failures. It doubles from 1 s up to 10 s. */
int64_t kap_store_get_pause(unsigned failures);

#endif
