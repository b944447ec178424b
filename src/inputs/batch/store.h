/* A store is a server that batch tasks query, such as one [[influxdb]]. This file decides when a query may begin there.
 *
 * Each store runs a limited number of queries at a time. When several different queries fail in a row, the store is paused: it
 * gets one query at a time, the probe, until one is answered. A query that keeps failing while others are answered is at fault
 * itself, and does not count against the store.
 * No I/O; times are monotonic. Threads: one at a time. */
#ifndef KAP_INPUTS_BATCH_STORE_H
#define KAP_INPUTS_BATCH_STORE_H

#include "base/duration.h"

enum { KAP_STORE_QUERIES = 64 }; /* at a time: 2,000 tasks at 30 s need them all if an answer takes a second */

struct kap_store_limiter { /* Zeros: the store works. */
    size_t running;
    uint64_t responses;
    size_t failing; /* different queries that have failed since the latest answer */
    unsigned failed_probes;
    bool has_probe;
    bool is_down;      /* A query has failed that began a pause after the first of `failing`. */
    int64_t failed_ns; /* when that first one began */
    int64_t probe_ns;  /* when the next probe may begin */
    bool should_yield; /* The latest request of this member has failed, so other members get the queries first. */
};

struct kap_store_attempts { /* of one query node. Zeros: its latest query was answered. */
    unsigned failures;
    unsigned lone_failures; /* those before which the store had answered another query, and the first one */
    uint64_t responses_at_failure;
    int64_t began_ns;
    bool is_probe;
};

enum kap_store_outcome {
    KAP_STORE_RESPONDED,           /* also with an error about the query */
    KAP_STORE_RESPONDED_ELSEWHERE, /* another member has got the answer */
    KAP_STORE_FAILED,
    KAP_STORE_CANCELLED,
};

/* From when a further query may begin. INT64_MAX: not before one has ended. */
int64_t kap_store_get_next_start(const struct kap_store_limiter *g);
void kap_store_begin_query(struct kap_store_limiter *g, struct kap_store_attempts *q, int64_t now_ns);
void kap_store_end_query(struct kap_store_limiter *g, struct kap_store_attempts *q, enum kap_store_outcome outcome);
/* When no query waits for the store any more. */
void kap_store_forget_failures(struct kap_store_limiter *g);

bool kap_store_is_query_at_fault(const struct kap_store_attempts *q);
/* The time before the next attempt, after so many failed ones. */
int64_t kap_store_get_pause(unsigned failures);

#endif
