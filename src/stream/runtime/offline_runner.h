/* A rig: one graph on a private shard, without threads, fed by its caller, on a clock that its caller moves. It runs
 * each task that is not live: for `kapacitor test`, backtests, replays, filling and the unit tests of nodes.
 *
 *     struct kap_runner *rig;
 *     must(kap_runner_new(graph, &(struct kap_runner_options){ 0 }, &rig, &err));
 *     kap_runner_collect(rig, "window1", out);               // text of what window1 emits, into a kap_buf
 *     must(kap_runner_write(rig, "db", "rp", "cpu,host=a v=1 1\n", &err));
 *     kap_runner_advance(rig, 10 * KAP_S);
 *     kap_runner_finish(rig);
 *
 * Ownership: the rig references the graph; services are borrowed (NULL: services that do nothing; where their
 * clock is NULL or services are NULL it is the rig's). Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_OFFLINE_RUNNER_H
#define KAP_STREAM_RUNTIME_OFFLINE_RUNNER_H

#include "base/data/block.h"
#include "base/log.h"
#include "stream/runtime/capture.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/services.h"

struct kap_runner;

/* Services that do nothing: no topic, no network. Its clock is NULL: copy and set one. */
extern const struct kap_services kap_services_none;

struct kap_runner_options {
    struct kap_str task; /* ID; "": "test" */
    struct kap_str run;  /* of its events; borrowed while the rig lives */
    const struct kap_services *services;
    int64_t now_ns; /* where the rig's clock starts */
};

enum kap_status kap_runner_new(struct kap_graph *g, const struct kap_runner_options *opts, struct kap_runner **ret,
                               struct kap_error *err);
void kap_runner_free(struct kap_runner *runner); /* closes all; NULL is fine */
/* For nodes without a script: a graph of one root ("stream" or "batch", given by `edge`) that passes all on,
 * and below it one node of `type`, whose zeroed and init()ed config `setup` fills. The node is called KIND1.
 */
enum kap_status kap_runner_new_node(const struct kap_node_type *type, enum kap_edge edge,
                                    void (*setup)(void *config, struct kap_graph_node *node, void *ctx), void *ctx,
                                    const struct kap_runner_options *opts, struct kap_runner **ret,
                                    struct kap_error *err);

struct kap_node *kap_runner_node(struct kap_runner *runner, const char *name);
struct kap_groups *kap_runner_groups(struct kap_runner *runner);
struct kap_instance *kap_runner_instance(struct kap_runner *runner); /* stream/runtime/instance.h */

/* Points enter at the root; `lines` is line protocol, times in nanoseconds. All or nothing. */
enum kap_status kap_runner_write(struct kap_runner *runner, const char *db, const char *rp, const char *lines,
                                 struct kap_error *err);
/* A point enters at a node ("" or NULL: the root). Without a group it is in the group "nil", unless it enters
 * at a root, from where from() finds its group. */
void kap_runner_point(struct kap_runner *runner, const char *node, const struct kap_point *p);
void kap_runner_batch(struct kap_runner *runner, const char *node, const struct kap_batch *b);
/* A batch that has no group yet: it gets that of its tags. */
void kap_runner_block(struct kap_runner *runner, const char *node, const struct kap_block *b);
/* A batch in text: its points as lines of line protocol, all of one group by the tags named in `dims` ("" :
 * none; "host,dc"); its time is `time_ns`. */
enum kap_status kap_runner_write_batch(struct kap_runner *runner, const char *node, const char *name, int64_t time_ns,
                                       const char *dims, const char *lines, struct kap_error *err);
void kap_runner_barrier(struct kap_runner *runner, const char *node, const struct kap_barrier *b);
/* A node that queries has its whole response, whose batches have this time. */
void kap_runner_end_response(struct kap_runner *runner, const char *node, int64_t time_ns);
/* What such a node emits from now on is not older than this. */
void kap_runner_progress(struct kap_runner *runner, const char *node, int64_t time_ns);
void kap_runner_delete_group(struct kap_runner *runner, const char *node, struct kap_group *g);
/* What the task sends into its own input, for kap_services.loopback: it waits until kap_runner_flush_loopback(). */
void kap_runner_queue_loopback(struct kap_runner *runner, const struct kap_point *p);
/* After each input: feeds these points and what comes of them. Returns the error with which a node has ended the task. */
enum kap_status kap_runner_flush_loopback(struct kap_runner *runner, struct kap_error *err);
enum kap_status kap_runner_check(struct kap_runner *runner,
                                 struct kap_error *err); /* the same, as "the task failed: .." */
void kap_runner_finish(struct kap_runner *runner);       /* the input has ended */

int64_t kap_runner_now(const struct kap_runner *runner);
/* Moves the clock on to the time and fires what is due on the way, each at its time. */
void kap_runner_advance(struct kap_runner *runner, int64_t to_ns);
void kap_runner_advance_if_later(struct kap_runner *runner,
                                 int64_t ns); /* the same, unless the clock is there or further */
/* Where the clock is when a point of that time comes. It does not go with one that is dated far ahead of the next. */
int64_t kap_runner_clock_at(int64_t time_ns, int64_t next_ns);

/* What a node emits: to callbacks (borrowed, one capture for each node; `capture` is copied)... */
void kap_runner_capture(struct kap_runner *runner, const char *node, const struct kap_capture *capture);
/* ...or as text, one line for each message, appended to `out`:
 *     point NAME GROUP-ID {tag=v,..} {field=v,..} TIME-NS       fields sorted by name, ints with i, strings
 * quoted begin NAME GROUP-ID TIME-NS / "  point .." / end barrier GROUP-ID TIME-NS / delete GROUP-ID */
void kap_runner_collect(struct kap_runner *runner, const char *node, struct kap_buf *out);

/* True when a node ended the task by kap_node_fail(); the text in err. */
bool kap_runner_has_failed(const struct kap_runner *runner, struct kap_error *err);
/* Appends an error that was logged during a run: "mean2: ..". */
void kap_runner_error_text(const char *msg, const struct kap_kv *kvs, struct kap_buf *out);
void kap_runner_stats(const struct kap_runner *runner, struct kap_task_stats *ret); /* owned: kap_task_stats_done() */
/* State of all nodes, and its way back into a rig of the same graph. */
void kap_runner_save(struct kap_runner *runner, struct kap_buf *out);
/* The same in parts, a group each, with input in between: the state at the beginning. */
void kap_runner_save_begin(struct kap_runner *runner);
bool kap_runner_save_part(struct kap_runner *runner, struct kap_buf *out); /* true: that was all */
enum kap_status kap_runner_load(struct kap_runner *runner, struct kap_str data, struct kap_error *err);

#endif
