/* Implements the concurrency limit and the circuit breaker for a server (store) that batch tasks query. store.h
 * explains the rules and terms. */
#include "inputs/batch/store.h"

#include "base/logging/invariant.h"
#include "base/memory/mem.h"
#include "net/http/client.h"

#include <assert.h>

#define PAUSE_MIN_NS KAP_S
#define PAUSE_MAX_NS (10 * KAP_S)

enum {
    /* This many different failing queries pause the store. Fewer are slowed down enough by their own retry delays. */
    FAILING_QUERIES = 3,
    /* A query is at fault itself once its `lone_failures` reach this number. */
    LONE_FAILURES = 3,
};

static bool is_paused(const struct kap_store_limiter *g)
{
    return g->failing >= FAILING_QUERIES;
}

int64_t kap_store_get_pause(unsigned failures)
{
    return kap_http_get_backoff(failures, PAUSE_MIN_NS, PAUSE_MAX_NS);
}

bool kap_store_is_query_at_fault(const struct kap_store_attempts *q)
{
    return q->lone_failures >= LONE_FAILURES;
}

int64_t kap_store_get_next_start(const struct kap_store_limiter *g)
{
    if (g->running == KAP_STORE_QUERIES || (is_paused(g) && g->has_probe))
        return INT64_MAX;
    return is_paused(g) ? g->probe_ns : 0;
}

void kap_store_begin_query(struct kap_store_limiter *g, struct kap_store_attempts *q, int64_t now_ns)
{
    assert(kap_store_get_next_start(g) <= now_ns);
    g->running++;
    q->began_ns = now_ns;
    q->is_probe = is_paused(g);
    g->has_probe |= q->is_probe;
}

void kap_store_forget_failures(struct kap_store_limiter *g)
{
    g->failing = 0;
    g->is_down = false;
    g->failed_probes = 0;
}

/* Records a failed query, and sets the time of the next probe. The delay counts from the beginning of the query, so
 * after a timeout the next probe may follow at once. */
static void note_failure(struct kap_store_limiter *g, struct kap_store_attempts *q)
{
    const bool is_lone = q->failures == 0 || q->responses_at_failure != g->responses;
    g->should_yield = true;
    q->failures++;
    q->lone_failures += is_lone;
    q->responses_at_failure = g->responses;
    if (!kap_store_is_query_at_fault(q)) {
        g->failed_ns = g->failing ? g->failed_ns : q->began_ns;
        g->is_down |= q->began_ns - g->failed_ns >= PAUSE_MIN_NS;
        g->failing += is_lone;
    }
    g->failed_probes += q->is_probe;
    g->probe_ns = KAP_MAX(g->probe_ns, q->began_ns + kap_store_get_pause(g->failed_probes + 1));
}

void kap_store_end_query(struct kap_store_limiter *g, struct kap_store_attempts *q, enum kap_store_outcome outcome)
{
    KAP_INVARIANT(g->running > 0);
    g->running--;
    g->has_probe &= !q->is_probe;
    if (outcome == KAP_STORE_FAILED)
        note_failure(g, q);
    if (outcome == KAP_STORE_FAILED || outcome == KAP_STORE_CANCELLED)
        return;
    g->should_yield &= outcome == KAP_STORE_RESPONDED_ELSEWHERE;
    g->responses++;
    kap_store_forget_failures(g);
    *q = (struct kap_store_attempts){ 0 };
}
