/* Internal types and functions of the cluster input (cluster_input.h), which gives the tasks of all members the same
 * points in the same order.
 *
 * A write passes three threads. The thread that received it encodes it and queues it. The control loop proposes it to
 * the replicated log, and queues the entries of that log. The apply thread (named "cluster input") removes copies from
 * each entry, passes the remaining points to the engine, and acknowledges this member's writes.
 *
 * Terms:
 * - View: the members that reach each other and share one replicated log. Its first member is the leader.
 * - Position: the place of an entry in the replicated log, expressed as a time that always increases.
 * - Input log: this member's record on disk of the points that its engine has received, with their positions.
 * - Dedup window: the hashes of the cluster's recent points (dedup_window.h). A point that it already has is a copy.
 *   Each point of an entry has a dedup marker, which says whether the point counts although the window has an equal one
 *   (dedup_markers.h).
 * - Merge: after joining a view, a member fetches the input that it has missed, and resubmits the points that only it
 *   has. Afterwards it is in sync, which means that it has all input of its view.
 * - Epoch: a local counter of this member's view changes. It shows whether a merge is still for the current view.
 * - Responses of tasks: the results of the requests that tasks make, such as those of httpPost nodes.
 * - Quarantine: the list of work that has crashed the server, and is refused (base/daemon/quarantine.h).
 *
 * Files:
 *   cluster_input.c   start and stop, the list of members, and the callbacks of the replicated log
 *   writes.c          encodes writes, proposes them, and reports their results
 *   entries.c         the format of the entries
 *   dedup_writes.c    chooses the dedup markers for the points of a write
 *   trailers.c        stores these markers at the end of an entry
 *   apply.c           the apply thread and its queue
 *   merge.c           the steps of a merge
 *   merge_requests.c  fetches the dedup window and the missed points from another member
 *   dedup_restore.c   stores the dedup window, and restores it after a restart
 *   copy_stats.c      counts copies, and warns about copies that cannot be recognised
 *   databases.c       the settings of each database
 *   responses.c       stores the responses of tasks in the input log
 *   sideloads.c       reloads the sources of sideload nodes on all members */
#ifndef KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H
#define KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H

#include "base/containers/map.h"
#include "base/data/binary.h"
#include "base/numbers/random.h"
#include "base/threads/activity.h"
#include "base/threads/lock.h"
#include "cluster/input/arrivals.h"
#include "cluster/input/cluster_input.h"
#include "protocol/replicated_log/input.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/ordered_input.h"

#include <semaphore.h>
#include <stdatomic.h>

/* An entry consists of flags, a database, a retention policy, the time for lines that have none, and the points. An
 * empty entry is a tick, which only makes time pass for tasks. The following constants are the flags.
 * - CLUSTER_INPUT_PACKED: the points are in the format of base/data/packed.h instead of line protocol.
 * - CLUSTER_INPUT_OWN: the server has made the points itself, as it does its statistics. */
enum { CLUSTER_INPUT_PACKED = 1, CLUSTER_INPUT_OWN = 2 };

/* A member that has joined the view resubmits these points from its former view. */
enum { CLUSTER_INPUT_RESUBMITTED = 16 };
/* The flags 4 and 8 mark entries without points (entries.c). */
enum {
    /* The entry ends with a trailer (trailers.c). */
    CLUSTER_INPUT_TRAILER = 32,
    /* The proposing member has proposed this write in an earlier view, whose log may have it already. */
    CLUSTER_INPUT_RESENT = 64
};

/* A point that a client writes to several members is assumed to reach all of them within this time. */
#define CLUSTER_INPUT_SPREAD_NS (2 * KAP_S)

/* The decoded trailer of an entry. The strings point into the entry. All fields are zero if the entry has no
 * trailer. */
struct cluster_input_trailer {
    /* Size of the whole trailer in bytes. */
    size_t size;
    /* The encoded dedup markers of the points, and the bookmark that says how far Kafka messages have been read
     * (inputs/log/bookmarks.h). Both may be empty. */
    struct kap_str markers, bookmark;
    /* The `process_id` of the proposing member, and the hash by which the quarantine identifies the write. */
    uint64_t sender, content_hash;
};

/* Where a write comes from. This determines the dedup markers of its points. */
struct cluster_input_origin {
    /* The write comes from an InfluxDB subscription. */
    bool is_subscription;
    /* The server has made or scraped the points. */
    bool is_from_server;
    /* The kapacitorLoopback node that has written the points, or NULL. */
    const struct kap_loop_origin *loop;
    /* Reports whether the client has stopped waiting, and is called with `ctx`. NULL if no client waits for a
     * response. */
    kap_has_client_left_fn has_client_left;
    void *ctx;
    /* The Kafka messages that contained the points, or NULL if the write is not from Kafka. */
    const struct kap_cluster_input_messages *messages;
};

/* The dedup keys and markers of one write, with the options that apply to all its points. */
struct cluster_input_dedup_write {
    struct kap_dedup_write points;
    /* A point that brings its own time is a copy of any equal point, even of one that arrived at this member. */
    bool counts_once;
    /* The Kafka messages of the write, or NULL. Borrowed until the write is queued. */
    const struct kap_cluster_input_messages *messages;
};

/* A recent line that had no time, so that the server assigned one. copy_stats.c looks for equal lines from other
 * members. */
struct cluster_input_dated_line {
    /* The hash of the line without its time, and the `process_id` of the member that received it. */
    uint64_t hash, sender;
    int64_t position_ns;
};

/* A caller that waits for the result of its points. A large batch is split into several writes, which share one
 * client. */
struct cluster_input_client {
    /* Called with `ctx` when all writes have completed. */
    kap_write_result_fn done;
    void *ctx;
    /* Number of writes that have not completed yet. */
    _Atomic size_t pending_writes;
    /* At least one write was not committed. */
    _Atomic bool is_refused;
    struct cluster_input_dedup_write dedup;
    /* `is_listed` is set while the client is in the list `clients`. After `is_cancelled` is set, `done` must not be
     * called. Both are guarded by `lock`. */
    bool is_listed, is_cancelled;
    LIST_ENTRY(cluster_input_client) link;
};

/* A write of this member, from when it is queued until it is committed or refused. It becomes one entry. */
struct cluster_input_write {
    /* What the replicated log sees. It must be the first field, as the log's callback casts its address. */
    struct kap_replog_write proposal;
    /* The encoded entry. */
    struct kap_buf bytes;
    /* The caller that waits for the result, or NULL. */
    struct cluster_input_client *client;
    /* Next write in the queue to the control loop. */
    struct cluster_input_write *next;
    /* Number of points in `bytes`. */
    size_t points;
    /* The dedup markers of the points. They go into the trailer, as does the Kafka bookmark. */
    struct kap_dedup_marker_writer markers;
    struct kap_buf bookmark;
    /* Identifies Kafka messages for the quarantine. If it is 0, the digest of the write is used. */
    uint64_t identity;
    /* Link in the list `proposed`, while the write has a trailer. */
    TAILQ_ENTRY(cluster_input_write) link;
    /* This write has its own entry in the log. If it is committed without one, the log took an equal write instead. */
    bool has_entry;
    /* A former view has committed this write already, so other members may have its points. */
    bool is_repeated;
};
_Static_assert(offsetof(struct cluster_input_write, proposal) == 0, "its address is cast to the struct");

/* An item in the queue from the control loop to the apply thread. */
struct cluster_input_item {
    struct cluster_input_item *next;
    /* The kinds of items:
     * - ITEM_ENTRY: an entry of the replicated log.
     * - ITEM_COMMITTED: a write of this member was committed, and is to be acknowledged.
     * - ITEM_BEGAN_VIEW: this member has begun a view of its own, which needs no merge.
     * - ITEM_JOINED_VIEW: this member has joined a view or dropped entries, and has to merge.
     * - ITEM_HAS_MEMBERS: the server has got other members, so it needs a dedup window.
     * - ITEM_ALONE: the server has no other members any more. */
    enum { ITEM_ENTRY, ITEM_COMMITTED, ITEM_BEGAN_VIEW, ITEM_JOINED_VIEW, ITEM_HAS_MEMBERS, ITEM_ALONE } kind;
    /* Position and time of an entry. ITEM_HAS_MEMBERS has only a position. */
    struct kap_entry_time at;
    /* Hash of an entry's write, as the replicated log reports it. */
    uint64_t digest;
    /* The epoch that begins with ITEM_BEGAN_VIEW or ITEM_JOINED_VIEW. */
    unsigned epoch;
    /* The write of ITEM_COMMITTED, which the item owns. */
    struct cluster_input_write *committed;
    /* The size and the content of an entry. */
    size_t n;
    char bytes[];
};

/* Another member of the cluster. */
struct cluster_input_member {
    kap_uuid id;
    /* The member is in this member's current view. */
    bool is_in_view;
    /* Up to this position the member has certainly had the same input as this one. */
    int64_t common_until_ns;
};

/* Another member's response to a merge request. Zero it before use, and release it with
 * cluster_input_response_done(). */
struct cluster_input_response {
    /* Position and time of the latest entry that the responding member had applied. */
    int64_t position_ns, clock_ns;
    /* Up to this position both members have had the same input. */
    int64_t common_until_ns;
    /* The response has all points after this position. */
    int64_t complete_after_ns;
    /* The encoded dedup window of the responding member. */
    struct kap_str window;
    /* The missed entries that cluster_input_next_entry() has not returned yet. */
    struct kap_reader entries;
    /* The whole response, into which the two fields above point. */
    struct kap_buf bytes;
};

/* Maximum number of earlier dedup windows that a merge keeps. */
enum { CLUSTER_INPUT_FORMER_MAX = 4 };

/* The state of a merge (merge.c). It belongs to the apply thread. */
struct cluster_input_merge {
    /* The dedup window of the joined view, as it was at the position `view_window_ns`. It replaces this member's window
     * when that position is reached. NULL afterwards, and if there is no merge. */
    struct kap_dedup_window *view_window;
    /* The position of `view_window`, and the position up to which this member and the view had the same input. */
    int64_t view_window_ns, common_until_ns;
    /* Selects the missing points while missed points are applied or own points are resubmitted. It is zeroed at other
     * times. */
    struct kap_dedup_window_exchange exchange;
    /* The dedup windows that this member used before. They keep its tasks from getting the resubmitted points a second
     * time, and are freed when those points are committed. There are several if another merge begins before that. */
    struct kap_dedup_window *former_windows[CLUSTER_INPUT_FORMER_MAX];
    size_t nformer;
    /* Number of resubmissions that have not completed yet. */
    _Atomic size_t pending_resubmissions;
    /* The epoch for which this merge runs. */
    unsigned epoch;
    /* A merge is to begin before the next entry. */
    bool is_due;
    /* This member has left the view during the merge. It lacks the input before the queued entries, so these are
     * skipped. */
    bool is_abandoned;
};

/* The cluster input of this server. The fields up to `process_id` are atomic, or constant once the server has started.
 * The others are grouped by the thread or lock that they belong to. */
struct kap_cluster_input {
    struct kap_cluster_input_options opts;
    struct kap_transfer *state_transfer;
    struct kap_replog *replog;
    /* The cluster's clock. */
    const struct kap_clock *clock;

    /* Points go through the replicated log instead of straight to the engine. */
    _Atomic bool has_members;
    /* This member is being removed, so it refuses writes to databases whose clients can use another member. */
    _Atomic bool is_refusing_clients;
    /* A tick has been queued, and has not completed yet. */
    _Atomic bool is_tick_pending;
    /* The epoch increases whenever this member enters or leaves a view, or drops entries. */
    _Atomic unsigned epoch;
    /* The latest epoch in which this member had all input of its view. The member is in sync while this equals
     * `epoch`. */
    _Atomic unsigned synced_epoch;
    /* Position of the latest entry that was passed to the engine. */
    _Atomic int64_t applied_ns;
    /* The dedup window has all points after this position. It is updated with each entry. */
    _Atomic int64_t window_since_ns;
    /* Wall-clock time at which this member last joined a view. */
    _Atomic int64_t joined_ns;
    /* Position of the first entry that this process has received, or 0. */
    _Atomic int64_t first_ns;
    /* Position at which this member last got in sync. */
    _Atomic int64_t merged_ns;
    /* The responses of tasks for all points from this position on were loaded from the input log. It is 0 if none
     * were. */
    _Atomic int64_t responses_from_ns;
    /* Statistics:
     * - `sent`: writes that were proposed.
     * - `received`: entries with points that were applied; `repeated`: those from which copies were removed.
     * - `refused`: clients whose write was not confirmed.
     * - `merges`: merges that began; `gaps`: those for which no member supplied the missed input. */
    _Atomic uint64_t sent, received, repeated, refused, merges, gaps;
    /* Points up to this position arrived before the dedup window was restored, so `arrivals` does not have them. */
    _Atomic int64_t restored_until_ns;
    /* A random number that identifies this process in trailers. */
    uint64_t process_id;

    struct {
        /* Number of points that were left out as copies. */
        _Atomic uint64_t points;
        /* The same number for each database, as uint64_t. Guarded by `lock`. */
        struct kap_map *by_database;
        /* Recent lines without a time, indexed by their hash. They belong to the apply thread. */
        struct cluster_input_dated_line dated[256];
    } copies;

    /* When the dedup window was stored on disk, and when it may be stored again (dedup_restore.c). */
    struct {
        /* End of the input log's latest gap when the window was stored. */
        int64_t gap_ns;
        /* Earliest monotonic time at which to store it again. */
        int64_t next_ns;
    } stored_window;

    /* --- Fields of the control loop --- */
    /* The replicated log's count of views when `view` was last updated. */
    uint64_t views;
    struct kap_random random;
    /* The proposed writes that have a trailer. */
    TAILQ_HEAD(cluster_input_writes, cluster_input_write) proposed;
    /* The input log has recorded the position from which it has all responses of tasks. */
    bool has_all_responses;
    /* `is_closed` is set by kap_cluster_input_close(). `is_alone` means that the list of members is empty;
     * `has_members` then stays set until the remaining writes have completed. */
    bool is_closed, is_alone;

    /* --- Fields of the apply thread --- */
    pthread_t thread;
    /* The thread was started, and has not been joined. */
    bool is_running;
    /* Posted when the engine has space for input again, and when the thread is to end. */
    sem_t engine_space;
    struct cluster_input_merge merge;
    /* An entry was applied since this server got other members. The input log has a gap before the first such entry. */
    bool has_entries;

    /* Guards `window` and `clock_ns`. It is held while an entry is passed to the engine, so both match `applied_ns`. */
    kap_mutex window_lock;
    /* The dedup window, or NULL if this server has no other members. */
    struct kap_dedup_window *window;
    /* Time of the latest entry that was applied. */
    int64_t clock_ns;

    /* Guards all following fields. */
    kap_mutex lock;
    /* `has_items` wakes the apply thread. `write_completed` wakes the threads that wait for pending writes. */
    pthread_cond_t has_items, write_completed;
    /* The queue for the apply thread. */
    struct cluster_input_item *items, *last_item;
    /* Total size of the queued items. */
    size_t item_bytes;
    /* The clients whose wait can be cancelled. */
    LIST_HEAD(cluster_input_clients, cluster_input_client) clients;
    /* The writes that the control loop has yet to propose. */
    struct cluster_input_write *writes, *last_write;
    /* Total size of the writes that have not completed. */
    size_t write_bytes;
    /* Numbers of queued and of completed writes with points of kapacitorLoopback. */
    uint64_t looped, looped_completed;
    /* - `is_posted`: a call of cluster_input_propose_all() is posted to the loop.
     * - `is_stopping`: the apply thread is to end.
     * - `refuses_all_writes`: the server is stopping, and accepts no more writes. */
    bool is_posted, is_stopping, refuses_all_writes;
    /* All members except this one. */
    struct cluster_input_member members[KAP_MEMBERS_MAX];
    size_t nmembers;
    /* The IDs of the members of the current view, the leader first. */
    kap_uuid view[KAP_MEMBERS_MAX];
    size_t nview;
    /* Maps a database name to its struct kap_database_settings, unless it has the defaults. */
    struct kap_map *databases;
    /* Counts the equal points that this member has received. */
    struct kap_arrivals arrivals;
};

/* Returns the time of the cluster's clock. */
static inline int64_t cluster_input_read_clock(const struct kap_cluster_input *o)
{
    return kap_clock_wall(o->clock);
}

/* Returns the database of a batch, which must not be empty. */
static inline struct kap_str cluster_input_get_database_name(const struct kap_line_batch *b)
{
    return kap_sym_str(b->points[0].series->family->source->db);
}

/* --- cluster_input.c: members and the view (any thread) --- */
/* Returns true if this member has all input of its view. */
bool cluster_input_is_in_sync(const struct kap_cluster_input *o);
/* Copies what is known about another member to `ret`. Returns false if that member is not in the view. */
bool cluster_input_find_member(struct kap_cluster_input *o, struct kap_str id, struct cluster_input_member *ret);
/* Copies the IDs of the view's members, the leader first, and returns their number. */
size_t cluster_input_copy_view(struct kap_cluster_input *o, kap_uuid ret[static KAP_MEMBERS_MAX]);
/* Returns true if there is an RPC connection to the member. */
bool cluster_input_is_linked(struct kap_cluster_input *o, const char *member);

/* --- entries.c: the format of the entries (any thread) --- */
/* Appends the head of an entry: the flags, and the database, retention policy and time of `w`. */
void cluster_input_put_head(struct kap_buf *out, unsigned flags, const struct kap_write *w);
/* Appends the head of an entry for the database and policy of `source`. The caller appends packed points. */
void cluster_input_put_source(struct kap_buf *out, unsigned flags, const struct kap_source *source);
/* Decodes an entry. The strings of `ret` point into `bytes`. Returns false if the entry is damaged. */
bool cluster_input_read_write(struct kap_str bytes, struct kap_write *ret);
/* Returns true if the entry has the flag CLUSTER_INPUT_RESUBMITTED. */
bool cluster_input_is_resubmitted(struct kap_str bytes);
/* Returns the description by which crash reports and the quarantine (base/daemon/quarantine.h) identify an entry.
 * `digest`, the replicated log's hash of the write, is used only if the entry has no trailer. */
struct kap_work cluster_input_describe_work(struct kap_str bytes, uint64_t digest);

/* --- writes.c: proposing writes (any thread, unless noted) --- */
/* Proposes points that only this member has, during a merge. Takes ownership of `markers`. `done` gets `o` as its
 * context. */
void cluster_input_resubmit(struct kap_cluster_input *o, const struct kap_line_batch *b,
                            struct kap_dedup_marker *markers, kap_write_result_fn done);
/* Reports that the merge has resubmitted all points, so that the newer writes of this member may follow. */
void cluster_input_end_resubmission(struct kap_cluster_input *o);
/* Waits up to 2 s until the kapacitorLoopback writes queued so far have completed. Returns false on a timeout. */
bool cluster_input_await_looped(void *cluster_input);
/* Proposes a tick, unless one is pending. */
void cluster_input_propose_tick(void *cluster_input);
/* Proposes a control entry. */
void cluster_input_propose_control_entry(void *cluster_input, struct kap_control_entry control);
/* Proposes the entry at which the replicas of a task change to the run `run_ns`. */
void cluster_input_propose_change(void *cluster_input, int64_t run_ns);
/* Frees a write that was committed or refused. After the last write of a client, it reports the result to that
 * client. */
void cluster_input_complete_write(struct kap_cluster_input *o, struct cluster_input_write *w, bool is_committed);
/* Handles a committed write whose entry this member has skipped. Queues it again if its origin (a subscription, a
 * datagram or a scrape) will not repeat it, and refuses it otherwise. Takes ownership of `w`. */
void cluster_input_repeat_or_refuse_write(struct kap_cluster_input *o, struct cluster_input_write *w);
/* Proposes all queued writes to the replicated log, or refuses them after kap_cluster_input_refuse_writes(). Runs on
 * the control loop. */
void cluster_input_propose_all(void *cluster_input);

/* --- apply.c: the apply thread --- */
/* Allocates an item with a copy of `bytes`. `kind` is one of the ITEM_ constants. */
struct cluster_input_item *cluster_input_item_new(int kind, struct kap_str bytes);
/* Passes an item to the apply thread, and takes ownership of it. Runs on the control loop. */
void cluster_input_queue_item(struct kap_cluster_input *o, struct cluster_input_item *item);
/* The main function of the apply thread. */
void *cluster_input_run_apply_thread(void *cluster_input);
/* Removes the copies from an entry, and passes it to the engine. `digest` is the hash of its write, and `at` its
 * position and time. Blocks while the engine has no space. */
void cluster_input_apply_entry(struct kap_cluster_input *o, struct kap_str bytes, uint64_t digest,
                               const struct kap_entry_time *at);
/* Sleeps for `ns`. Returns false if the apply thread is to end. */
bool cluster_input_pause(struct kap_cluster_input *o, int64_t ns);

/* --- dedup_restore.c: the dedup window across restarts --- */
/* Stores the dedup window on disk if the input log has had a new gap. The state transfer thread calls this
 * periodically. */
void cluster_input_store_window(void *cluster_input);
/* Calls `fn` with the points of each entry of the input log in the range (after_ns, until_ns], until it returns false.
 * Does nothing without an input log. Must not be called on the control loop. */
void cluster_input_read_log(struct kap_cluster_input *o, int64_t after_ns, int64_t until_ns,
                            bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *b), void *ctx);
/* Does the same as cluster_input_store_window() once more, when the apply thread ends. The periodic calls must have
 * ended. */
void cluster_input_store_window_at_stop(struct kap_cluster_input *o);
/* Rebuilds the dedup window up to that position from the stored window and the input log. Runs on the apply thread. */
void cluster_input_restore_window(struct kap_cluster_input *o, int64_t position_ns);

/* --- merge.c: merging after a join (apply thread, unless noted) --- */
/* Returns true if the points from index `i` on begin with the two that report a failed scrape: `up` with the value 0,
 * and `scrape_duration_seconds`. May be called on any thread. */
bool cluster_input_is_failed_scrape(const struct kap_line_batch *b, size_t i);
/* Fetches the view's dedup window, and applies the missed points. `first` is the entry that will be applied next. */
void cluster_input_begin_merge(struct kap_cluster_input *o, const struct kap_entry_time *first);
/* Returns true if a merge has to begin before the entry at position `next_ns` is applied. */
bool cluster_input_needs_merge(const struct cluster_input_merge *m, int64_t next_ns);
/* Performs the next step of a merge if its condition is met. It is called after each item. */
void cluster_input_continue_merge(struct kap_cluster_input *o);
/* Declares this member in sync for the epoch of the merge, and notifies the state transfer. */
void cluster_input_end_merge(struct kap_cluster_input *o);
/* Frees the windows in `former_windows`, and empties that array. */
void cluster_input_free_former_windows(struct cluster_input_merge *m);

/* --- merge_requests.c: fetching missed input (any thread but the control loop) --- */
/* Appends the response to the merge request of the member `to`. Fails with KAP_ESTATE if this member is not in sync
 * with that one, and with KAP_ETIMEOUT if it has not reached the requested position yet. */
enum kap_status cluster_input_serve_merge_request(void *cluster_input, struct kap_str to, struct kap_str request,
                                                  struct kap_buf *out, struct kap_error *err);
/* Requests the dedup window and the missed points from one member of the view after the other, until one that has
 * reached `position_ns` responds. Returns false, and zeroes `ret`, if none does. */
bool cluster_input_request_input(struct kap_cluster_input *o, int64_t position_ns, struct cluster_input_response *ret);
/* Reads the next missed entry of a response. Returns false if there is no further entry up to the position
 * `until_ns`. */
bool cluster_input_next_entry(struct cluster_input_response *r, int64_t until_ns, int64_t *ret_position_ns,
                              struct kap_str *ret);
/* Frees the bytes of a response. */
void cluster_input_response_done(struct cluster_input_response *r);

/* --- sideloads.c: reloading the sources of sideload nodes --- */
/* Proposes the entry at which all replicas switch to the reloaded values. `failures` lists the sources that keep their
 * old values. Defined in writes.c. */
void cluster_input_propose_reload(struct kap_cluster_input *o, struct kap_str failures, kap_write_result_fn done,
                                  void *ctx);
/* Serves the RPC that makes this member read its sideload sources. The response lists those that failed. */
enum kap_status cluster_input_read_sideloads(void *cluster_input, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                             struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                             struct kap_error *err);

/* --- responses.c: responses to the requests that tasks make, as with httpPost (control loop) --- */
/* Records in the input log that it will get the responses for all points from this position on. Position 0 withdraws
 * that promise. Like the next two functions, it does nothing without an input log or without the option
 * `stores_responses`. */
void cluster_input_store_responses_from(struct kap_cluster_input *o, int64_t position_ns);
/* Adds the result `code` of the request `key` to the input log. */
void cluster_input_store_response(void *cluster_input, uint64_t key, int64_t code);
/* Loads the recent responses from the input log into the replicated log when the server starts. */
void cluster_input_load_responses(struct kap_cluster_input *o);

/* --- dedup_writes.c: the dedup markers of a write (any thread but the control loop) --- */
/* Computes the keys and markers for the points of a batch. The caller releases `ret->points` with
 * kap_dedup_write_done(). */
void cluster_input_make_dedup_write(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                    const struct cluster_input_origin *from, struct cluster_input_dedup_write *ret);
/* Gives each point its number among the equal points that this member has received. The caller must hold `lock` until
 * the write is queued, so that writes reach the log in the order of their numbers. */
void cluster_input_number_dedup_write(struct kap_cluster_input *o, struct cluster_input_dedup_write *dedup);

/* --- trailers.c: the trailer of an entry (control loop, unless noted) --- */
/* Decodes the trailer of an entry. May be called on any thread. */
struct cluster_input_trailer cluster_input_read_trailer(struct kap_str bytes);
/* Appends the trailer to a write with points before it is proposed, and adjusts the write's digest. */
void cluster_input_add_trailer(struct kap_cluster_input *o, struct cluster_input_write *w);
/* Removes the trailer from a write that the replicated log has returned. Returns false if the write has none. */
bool cluster_input_remove_trailer(struct kap_cluster_input *o, struct cluster_input_write *w);
/* Sets CLUSTER_INPUT_RESENT in all proposed writes, after this member has left its view. */
void cluster_input_flag_resent(struct kap_cluster_input *o);
/* Sets `has_entry` in the proposed write from which the entry was made, if that write is this member's. */
void cluster_input_note_entry(struct kap_cluster_input *o, const struct kap_replog_entry *e);

/* --- copy_stats.c: statistics and warnings about copies --- */
/* Adds `points`, the number of points that were left out of `entry`, to the counts of copies, unless they were
 * resubmitted or made by the server. May be called on any thread. */
void cluster_input_count_copies(struct kap_cluster_input *o, struct kap_str entry, size_t points);
/* Reports a problem if equal lines without a time arrive at several members, as each of them counts. `sender` is the
 * `process_id` of the member that received the batch. Runs on the apply thread. */
void cluster_input_check_dated_lines(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                     const struct kap_dedup_window_entry *e, uint64_t sender);

/* --- databases.c: the settings of databases --- */
/* Returns the settings of a database, or the defaults. Takes `lock`. */
struct kap_database_settings cluster_input_get_database(struct kap_cluster_input *o, struct kap_str database);
void cluster_input_free_by_database(struct kap_map *map); /* Frees a map together with its values. Accepts NULL. */
/* Loads the settings, and keeps them up to date when their definitions change. */
enum kap_status cluster_input_watch_databases(struct kap_cluster_input *o, struct kap_error *err);
/* Returns true if the clients of the database can use another member. Takes `lock`. */
bool cluster_input_is_forwarded(struct kap_cluster_input *o, struct kap_str database);

#endif
