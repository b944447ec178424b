/* The *offline runner* runs one task without the engine and without threads. Its caller feeds the input and advances a
 * simulated clock. It is used for every task that is not live: in `kapacitor test`, backtests, replays, backfills and
 * the unit tests of nodes.
 *
 *      struct kap_runner *runner;
 *      must(kap_runner_new(graph, &(struct kap_runner_options){ 0 }, &runner, &err));
 *      kap_runner_collect(runner, "window1", out); // appends what window1 emits to a kap_buf, as text
 *      must(kap_runner_write(runner, "db", "rp", "cpu,host=a v=1 1\n", &err));
 *      kap_runner_advance(runner, 10 * KAP_S);
 *      kap_runner_finish(runner);
 *
 * A string parameter `node` is the name of a node. If it is NULL or empty, it means the root of the graph.
 *
 * Ownership: a runner holds a reference to the graph, and borrows what its services point to. Threads: one at a
 * time. */
#ifndef KAP_STREAM_RUNTIME_OFFLINE_RUNNER_H
#define KAP_STREAM_RUNTIME_OFFLINE_RUNNER_H

#include "base/data/block.h"
#include "base/logging/log.h"
#include "stream/runtime/capture.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/services.h"

struct kap_runner;

/* Services that do nothing, with no topics and no network. Their `clock` is NULL. To change a member, make a copy. */
extern const struct kap_services kap_services_none;

struct kap_runner_options {
    /* The ID of the task. It is "test" if this is empty. */
    struct kap_str task;
    /* The ID of the run, which its events carry. Borrowed as long as the runner exists. */
    struct kap_str run;
    /* If this is NULL, kap_services_none is used. Services without a clock get the runner's simulated one. */
    const struct kap_services *services;
    /* The time at which the simulated clock starts. */
    int64_t now_ns;
};

/* Creates a runner for the graph, and opens its nodes. */
enum kap_status kap_runner_new(struct kap_graph *g, const struct kap_runner_options *opts, struct kap_runner **ret,
                               struct kap_error *err);
void kap_runner_free(struct kap_runner *runner); /* Closes all nodes and frees the runner. Accepts NULL. */
/* Creates a runner for testing one node without a script. The graph has a root ("stream" or "batch", according to
 * `edge`) that passes everything on to a node of `type`. `setup`, unless it is NULL, fills in the node's config after
 * that has got its defaults. The node's name is its kind followed by 1, such as "window1". */
enum kap_status kap_runner_new_node(const struct kap_node_type *type, enum kap_edge edge,
                                    void (*setup)(void *config, struct kap_graph_node *node, void *ctx), void *ctx,
                                    const struct kap_runner_options *opts, struct kap_runner **ret,
                                    struct kap_error *err);

/* Returns the node with that name, or NULL if there is none. */
struct kap_node *kap_runner_node(struct kap_runner *runner, const char *name);
/* Returns the task's table of groups. */
struct kap_groups *kap_runner_groups(struct kap_runner *runner);
/* Returns the task instance (instance.h), which the runner owns. */
struct kap_instance *kap_runner_instance(struct kap_runner *runner);

/* Feeds points to the root. `lines` is line protocol with times in nanoseconds. If a line is invalid, nothing is
 * fed. */
enum kap_status kap_runner_write(struct kap_runner *runner, const char *db, const char *rp, const char *lines,
                                 struct kap_error *err);
/* Feeds a point to a node. A point without a group is put into the group "nil", which has no dimensions, unless it
 * enters at a root, below which from() finds its group. */
void kap_runner_point(struct kap_runner *runner, const char *node, const struct kap_point *p);
/* Feeds a batch to a node. */
void kap_runner_batch(struct kap_runner *runner, const char *node, const struct kap_batch *b);
/* Feeds a block, which is a batch that has no group yet, and gets that of its tags. An empty block named
 * KAP_PROMETHEUS_END stands for kap_runner_end_response(). */
void kap_runner_block(struct kap_runner *runner, const char *node, const struct kap_block *b);
/* Feeds one batch with the measurement `name` and the time `time_ns`. `lines` has its points in line protocol. They
 * must belong to one group by the tags in `dims`, which is a list such as "host,dc", or empty. */
enum kap_status kap_runner_write_batch(struct kap_runner *runner, const char *node, const char *name, int64_t time_ns,
                                       const char *dims, const char *lines, struct kap_error *err);
/* Feeds a barrier to a node. */
void kap_runner_barrier(struct kap_runner *runner, const char *node, const struct kap_barrier *b);
/* Notifies a query node that all batches of a response have been fed. `time_ns` is the time of those batches. */
void kap_runner_end_response(struct kap_runner *runner, const char *node, int64_t time_ns);
/* Notifies the nodes below a query node that it will emit nothing older than `time_ns`. */
void kap_runner_progress(struct kap_runner *runner, const char *node, int64_t time_ns);
/* Feeds the deletion of a group to a node. */
void kap_runner_delete_group(struct kap_runner *runner, const char *node, struct kap_group *g);
/* Queues a copy of a point that the task writes into its own input. Call it from kap_services.loopback. The point is
 * fed by kap_runner_flush_loopback(). */
void kap_runner_queue_loopback(struct kap_runner *runner, const struct kap_point *p);
/* Feeds the queued loopback points, and those that result from them. Call it after each input. Returns the error of a
 * node that has ended the task, or KAP_OK. */
enum kap_status kap_runner_flush_loopback(struct kap_runner *runner, struct kap_error *err);
/* Like kap_runner_flush_loopback(), but the error begins with "the task failed: ". */
enum kap_status kap_runner_check(struct kap_runner *runner, struct kap_error *err);
/* Notifies the nodes that the input has ended, so that they emit what they have buffered. */
void kap_runner_finish(struct kap_runner *runner);

/* Returns the time of the simulated clock. */
int64_t kap_runner_now(const struct kap_runner *runner);
/* Advances the clock to `to_ns`, and fires the timers that are due until then, each at its own time. The clock never
 * goes back. */
void kap_runner_advance(struct kap_runner *runner, int64_t to_ns);
/* Like kap_runner_advance(), but fires no timer if the clock has already reached `ns`. */
void kap_runner_advance_if_later(struct kap_runner *runner, int64_t ns);
/* Returns the time that the clock should have when a point dated `time_ns` is fed. That is `time_ns`, unless it is more
 * than ten minutes ahead of `next_ns`, the time of the next point. It is then `next_ns`, so that the clock does not
 * follow a wrong timestamp. */
int64_t kap_runner_clock_at(int64_t time_ns, int64_t next_ns);

/* Passes what a node emits to the callbacks of `capture`, which is copied. It replaces an earlier capture of that
 * node. */
void kap_runner_capture(struct kap_runner *runner, const char *node, const struct kap_capture *capture);
/* Appends what a node emits to `out`, as one line of text for each message:
 *
 *      point NAME GROUP-ID {tag=v,..} {field=v,..} TIME-NS
 *      begin NAME GROUP-ID TIME-NS
 *        point ..
 *      end
 *      barrier GROUP-ID TIME-NS
 *      delete GROUP-ID
 *
 * Fields are sorted by name, integers end in i, and strings are quoted. */
void kap_runner_collect(struct kap_runner *runner, const char *node, struct kap_buf *out);

/* Returns whether a node has ended the task with kap_node_fail(). If so, it copies the error to `err`, which may be
 * NULL. */
bool kap_runner_has_failed(const struct kap_runner *runner, struct kap_error *err);
/* Formats a log entry about an error during a run, and appends it to `out` as "NODE: ERROR". `msg` and `kvs` are the
 * entry's message and its key-value pairs. */
void kap_runner_error_text(const char *msg, const struct kap_kv *kvs, struct kap_buf *out);
/* Reads the statistics of the task. The caller releases `ret` with kap_task_stats_done(). */
void kap_runner_stats(const struct kap_runner *runner, struct kap_task_stats *ret);
/* Appends a snapshot of the state of all nodes. */
void kap_runner_save(struct kap_runner *runner, struct kap_buf *out);
/* Begins a snapshot that is taken in parts. Input may be fed between the parts, and the result is still the state at
 * the beginning. */
void kap_runner_save_begin(struct kap_runner *runner);
/* Appends the next part of the snapshot, which is about one group. Returns true if that was the last part. */
bool kap_runner_save_part(struct kap_runner *runner, struct kap_buf *out);
/* Restores a snapshot into a new runner of the same graph. */
enum kap_status kap_runner_load(struct kap_runner *runner, struct kap_str data, struct kap_error *err);

#endif
