/* Tasks move with their state: windows, joins, levels and counters are taken from a member that runs the task, or
 * from the latest checkpoint if none does.
 *
 * A task that is to start here and has run before *seeks*: from that moment its input is held back, and the others
 * are asked which of them has it. If a member of the view runs the task, its state is taken, with the position of the last
 * entry in it. The task starts with that state and the held entries after that position.
 * If no member runs it, it starts with the newest checkpoint here, the points of the input log that this
 * lacks (stream/engine/recovery.h), and all held points. A task that is no
 * longer placed here continues until its new members have it.
 *
 * Threads: one of its own does everything that waits; functions as they say. Ownership: owned by the daemon. */
#ifndef KAP_CLUSTER_TRANSFER_TRANSFER_H
#define KAP_CLUSTER_TRANSFER_TRANSFER_H

#include "cluster/membership/peers.h"

struct kap_tasks;
struct kap_engine;
struct kap_transfer;
struct kap_input_log;
struct kap_saved_task;

/* The input of the cluster (cluster/input/cluster_input.h). Any thread. */
struct kap_transfer_feed {
    void *ctx;
    /* This member has all input of its view, and the view contains that member, unless its ID is empty. */
    bool (*is_in_sync)(void *ctx, struct kap_str with);
    int64_t (*position)(void *ctx);       /* of the latest entry that the engine was given */
    int64_t (*first_position)(void *ctx); /* of the first entry that this process has got from a leader; 0: none */
    /* Where this member last came into step. Other members may have logged the points before it at other positions. */
    int64_t (*merged_position)(void *ctx);
    /* The responses to all requests for points from this position on were loaded from the input log; 0: none were. */
    int64_t (*loaded_responses)(void *ctx);
    /* Appends the answer to kap_transfer_fetch_input() of another member. */
    enum kap_status (*serve_input)(void *ctx, struct kap_str to, struct kap_str request, struct kap_buf *out,
                                   struct kap_error *err);
    /* Waits for a moment until the points that tasks have looped back so far are committed. False: they are not. */
    bool (*await_looped)(void *ctx);
    void (*propose_change)(void *ctx, int64_t run_ns);     /* an entry for kap_transfer_apply_change_entry() */
    void (*set_refusing_clients)(void *ctx, bool refuses); /* clients that can use another member */
    void (*store_dedup_window)(void *ctx); /* the known points, if the input log lacks some; waits for the disk */
};

struct kap_transfer_options {
    const char *self; /* the member's ID; borrowed */
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_engine *engine;
    const struct kap_clock *clock;
    const char *data_dir;      /* borrowed */
    struct kap_input_log *log; /* NULL: there is none */
    int64_t checkpoint_interval_ns;
    struct kap_transfer_feed feed;
    /* Deliveries in progress end or are passed to others, and none begins any more; false: they continue here.
     * Waits. */
    void (*drain)(void *ctx, bool leaves);
    bool (*await_events)(void *ctx); /* see kap_alerts_await_logged() */
    void (*on_state_sent)(void *ctx, struct kap_str task);
    void (*on_state_discarded)(void *ctx, struct kap_str task); /* The task has stopped for a merge. */
    void *ctx;                                                  /* of these four */
};

/* Registers what it answers with the peers. */
struct kap_transfer *kap_transfer_new(const struct kap_transfer_options *options);
void kap_transfer_attach(struct kap_transfer *h, struct kap_tasks *tasks); /* before anything else is called */
/* Before the first input arrives: from now on it is held back for the tasks that were registered. */
void kap_transfer_buffer_input(struct kap_transfer *h);
/* Then: the position up to which the previous process has logged its input; 0: it has logged none. It ranks members that start
 * together. These often have the same position, so a log with a gap counts as up to a second older. */
int64_t kap_transfer_logged_position(const struct kap_transfer *h);
/* The loop is about to run. Registered tasks wait for this. */
enum kap_status kap_transfer_start(struct kap_transfer *h, struct kap_error *err);
/* Nothing moves any more. Any thread but the loop's, while the loop runs. */
void kap_transfer_stop(struct kap_transfer *h);
/* After kap_peers_stop(), while the loop runs: waits until no state is copied for another member. */
void kap_transfer_end_sending(struct kap_transfer *h);
/* After the states of tasks were saved: notes whether other members continue. */
void kap_transfer_record_stop(struct kap_transfer *h);
void kap_transfer_free(struct kap_transfer *h); /* NULL is fine */

/* For kap_tasks_options. */
bool kap_transfer_request_state(struct kap_transfer *h, struct kap_str id, int64_t run_ns, int64_t since_ns);
bool kap_transfer_can_send_state(struct kap_transfer *h, struct kap_str id);
void kap_transfer_send_checkpoint(struct kap_transfer *h, const struct kap_saved_task *task);
int64_t kap_transfer_position(const struct kap_transfer *h);

/* Asks a member for input. That one first waits for a moment until it has reached `position_ns`. Any thread but the loop's. */
enum kap_status kap_transfer_fetch_input(struct kap_transfer *h, const char *member, int64_t position_ns,
                                         struct kap_str request, struct kap_buf *ret, struct kap_error *err);
/* Returns when the tasks that also run on a member that is in step have stopped, and seek. On the thread that passes entries to the
 * engine. */
void kap_transfer_stop_replicas(struct kap_transfer *h);
bool kap_transfer_has_waiting_tasks(struct kap_transfer *h); /* Some tasks wait for their state. Any thread. */
/* This member has caught up with the input of its view. Any thread. */
void kap_transfer_on_in_sync(struct kap_transfer *h);
/* Members, or how they live, changed. Any thread. */
void kap_transfer_members_changed(struct kap_transfer *h);
/* This member takes no tasks any more; returns when others have what it runs, or out of time. Tasks that are starting get 6 s
 * before that time begins. Any thread but the loop's. */
void kap_transfer_leave(struct kap_transfer *h, int64_t timeout_ns);
/* From its cluster. Any thread. */
void kap_transfer_on_removed(struct kap_transfer *h);
/* Has another member do so, before it is removed. What goes wrong only costs state. Any thread but the loop's. */
void kap_transfer_request_leave(struct kap_transfer *h, struct kap_str member);

/* Another member on which a task runs. Any thread but the loop's. */
bool kap_transfer_find_replica(struct kap_transfer *h, struct kap_str task, int64_t run_ns, kap_uuid ret_member);
/* See kap_tasks_options.is_in_sync and .changes. kap_transfer_end_change() lets the input continue. */
bool kap_transfer_has_all_input(struct kap_transfer *h);
bool kap_transfer_is_in_sync(struct kap_transfer *h); /* It also reaches another member. */
void kap_transfer_await_change(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t next_run_ns);
void kap_transfer_end_change(struct kap_transfer *h);
/* On the thread that passes entries to the engine: returns when the task that changes to this run has stopped. */
void kap_transfer_apply_change_entry(struct kap_transfer *h, int64_t run_ns);
/* Waits until no other member has this run of the task, for a second at most, and then for their last alert events. False:
 * no other member is reached. */
bool kap_transfer_await_run_end(struct kap_transfer *h, struct kap_str task, int64_t run_ns);
/* The IDs of enabled tasks that do not run here and run elsewhere, in byte order. Any thread but the loop's. */
size_t kap_transfer_list_remote_tasks(struct kap_transfer *h, struct kap_arena *arena, struct kap_str **ret);

void kap_transfer_write_stats(struct kap_transfer *h, struct kap_stat_writer *w);

#endif
