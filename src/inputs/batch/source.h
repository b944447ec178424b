/* What a query node asks its store for, and when: its InfluxQL, parsed once and printed with the
 * bounds of each query, or its Flux or PromQL, and its schedule. Ownership: the caller's; it borrows from the node's
 * graph. Threads: read-only once made, but one query at a time. */
#ifndef KAP_INPUTS_BATCH_SOURCE_H
#define KAP_INPUTS_BATCH_SOURCE_H

#include "base/buf.h"
#include "base/cron.h"
#include "net/influxdb/query.h"
#include "net/prometheus/client.h"
#include "stream/nodes/query.h"

struct kap_batch_source;

bool kap_batch_source_is_query_node(const struct kap_graph_node *node); /* does the node query? */
/* All of a task that do, in the order in which recordings have them: the reference's. Owned array. */
const struct kap_graph_node **kap_batch_source_list_nodes(const struct kap_graph *g, size_t *ret_n);
/* Texts are the reference's; `zone` is for cron expressions. */
enum kap_status kap_batch_source_new(const struct kap_graph_node *node, const struct kap_tz *zone,
                                     struct kap_batch_source **ret, struct kap_error *err);
void kap_batch_source_free(struct kap_batch_source *s); /* NULL is fine */
/* Its ticks are in the past: now() in its InfluxQL is the time of the tick. */
void kap_batch_source_set_past(struct kap_batch_source *s);

const struct kap_graph_node *kap_batch_source_node(const struct kap_batch_source *s);
int64_t kap_batch_source_offset(const struct kap_batch_source *s);
/* "batch query is not allowed to request data from \"other\".\"rp\"". Flux is not looked into. */
enum kap_status kap_batch_source_check_dbrps(const struct kap_batch_source *s, const struct kap_dbrp *dbrps, size_t n,
                                             struct kap_error *err);

/* For a range of the past: the tick after another one, as the reference counts from the start of the range. False:
 * there are no more. */
bool kap_batch_source_next_past_tick(const struct kap_batch_source *s, int64_t after_ns, int64_t *ret_ns);
/* Live: the first tick after a time. Without align and cron they are counted from `anchor_ns`, when the task
 * was enabled or reloaded, in both directions, so that they are the same instants on every member. */
bool kap_batch_source_next_live_tick(const struct kap_batch_source *s, int64_t anchor_ns, int64_t after_ns,
                                     int64_t *ret_ns);
/* The tick to ask for now that due_ns has come: that one, or when it is longer ago than ten ticks and a minute, the first that
 * is not. *left_out: how many lie between. */
int64_t kap_batch_source_catch_up(const struct kap_batch_source *s, int64_t due_ns, int64_t now_ns,
                                  uint64_t *ret_skipped);
/* Once a tick was answered: no batch that is older than this comes any more. */
int64_t kap_batch_source_progress(const struct kap_batch_source *s, int64_t anchor_ns, int64_t tick_ns);
/* The text of a tick's query; returns where its range ends. */
int64_t kap_batch_source_write_query(const struct kap_batch_source *s, int64_t tick_ns, struct kap_buf *out);
/* The time from a tick to the next one; 0: there is none. */
int64_t kap_batch_source_get_interval(const struct kap_batch_source *s, int64_t tick_ns);
/* The time between ticks that are counted from the anchor; 0: align or cron fixes them. */
int64_t kap_batch_source_get_free_interval(const struct kap_batch_source *s);
/* Appends the kind and the name of the store that a query node would ask now: "InfluxDB main". False: it is not configured. */
bool kap_batch_source_name_store(const struct kap_graph_node *node, struct kap_influxdb *db, struct kap_buf *out);
/* NULL: the source asks InfluxDB. */
const struct kap_prometheus_store *kap_batch_source_get_prometheus(const struct kap_batch_source *s);

struct kap_batch_request {
    const _Atomic bool *cancel;
    struct kap_buf *copy; /* gets the text of the answer; may be NULL */
    bool is_unavailable;  /* a result: the store has failed, and may answer the same query later */
    /* For queryProm. A live query has the client of its store, and passes kap_instance.incomplete_until_ns on in the copy. Without a client
     * the ticks up to `last_tick_ns` are fetched together. */
    struct kap_prometheus *prometheus;
    int64_t incomplete_until_ns, last_tick_ns;
};
/* Asks for a tick and waits; see kap_influxdb_query(). */
enum kap_status kap_batch_source_run_query(struct kap_batch_source *s, struct kap_influxdb *db, int64_t tick_ns,
                                           struct kap_batch_request *request, kap_result_fn fn, void *ctx,
                                           struct kap_error *err);
/* Reads the copy of an answer that another replica has asked for. */
enum kap_status kap_batch_source_read_response(const struct kap_batch_source *s, int64_t tick_ns,
                                               struct kap_str response, int64_t *ret_incomplete_until_ns,
                                               kap_result_fn fn, void *ctx, struct kap_error *err);
/* The time of a batch that came for a tick: the end of its range. kap_batch_source_set_block_time() sets it, unless the rows have times of
 * their own. */
int64_t kap_batch_source_time(const struct kap_batch_source *s, int64_t tick_ns);
void kap_batch_source_set_block_time(const struct kap_batch_source *s, int64_t tick_ns, struct kap_block *block);

#endif
