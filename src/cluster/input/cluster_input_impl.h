/* The state of the cluster input (cluster_input.h), which gives the tasks of all members the same points in the same
 * order.
 *
 * A write passes three threads. The thread that received it encodes it and queues it. The control loop proposes it
 * to the replicated log, and queues the entries of that log. The apply thread removes copies from each entry, passes
 * the remaining points to the engine, and acknowledges this member's writes.
 *
 * Each subject has a header in internal/, which says what it owns and what other files may call:
 *
 *   writes.h        from a client to the replicated log
 *   entries.h       the format of the entries
 *   apply.h         from the replicated log to the tasks
 *   dedup.h         recognizing copies of points
 *   merge.h         catching up after this member has joined a view
 *   series_watch.h  whether the points that this member refuses reach another one
 *   task_data.h     sideload files, and the responses to the requests of tasks
 *
 * A view is the list of members that reach each other and share one replicated log. The input log is a different
 * thing: this member's record on disk of the points that its engine has received. */
#ifndef KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H
#define KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H

#include "base/numbers/random.h"
#include "base/threads/lock.h"
#include "cluster/input/direct_writes.h"
#include "cluster/input/internal/merge.h"
#include "cluster/input/internal/series_watch.h"
#include "cluster/input/internal/writes.h"
#include <semaphore.h>
#include <stdatomic.h>

/* Another member of the cluster. */
struct cluster_input_member {
    kap_uuid id;
    /* The member is in this member's current view. */
    bool is_in_view;
    /* Up to this position the member has certainly had the same input as this one. */
    kap_position common_position;
};

/* The state by which a server without other members recognizes copies (direct_writes.h). */
struct cluster_input_direct {
    /* Guards the other fields, and `unchecked` and `link` of each struct kap_direct_write. */
    kap_mutex lock;
    /* The points of the checked writes, or NULL if none is recent. */
    struct kap_dedup_window *window;
    /* The monotonic times until which the window is kept, and until which all writes are checked. */
    int64_t window_until_ns, checks_until_ns;
    /* The writes that were not checked, and whose clients have no response yet. */
    LIST_HEAD(kap_direct_writes, kap_direct_write) unchecked;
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
    _Atomic kap_position applied_position;
    /* The dedup window has all points after this position. It is updated with each entry. */
    _Atomic kap_position window_start;
    /* Wall-clock time at which this member last joined a view. */
    _Atomic int64_t joined_ns;
    /* Position of the first entry that this process has received, or 0. */
    _Atomic kap_position first_position;
    /* Position at which this member last got in sync. */
    _Atomic kap_position merged_position;
    /* The input log stores the responses to requests that tasks make, as with httpPost, so that a restart does not
     * repeat them. Those loaded at the start are complete from this position on. It is 0 if none were loaded. */
    _Atomic kap_position responses_from;
    /* Statistics:
     * - `sent`: writes that were proposed.
     * - `received`: entries with points that were applied; `repeated`: those from which copies were removed.
     * - `refused`: clients whose write was not confirmed.
     * - `merges`: merges that began; `gaps`: those for which no member supplied the missed input. */
    _Atomic uint64_t sent, received, repeated, refused, merges, gaps;
    /* Points up to this position arrived before the dedup window was restored, so `arrivals` does not have them. */
    _Atomic kap_position restored_position;
    /* A random number that identifies this process in its entries (internal/entries.h). */
    uint64_t process_id;
    struct cluster_input_series_watch series_watch;
    struct cluster_input_direct direct;

    struct {
        /* Number of points that were left out as copies. */
        _Atomic uint64_t points;
        /* The same number for each database, as uint64_t. Guarded by `lock`. */
        struct kap_map *by_database;
        /* Recent lines that arrived without a time and were given one, indexed by their hash. They belong to the apply
         * thread. */
        struct cluster_input_dated_line dated[256];
    } copies;

    /* A restart rebuilds the dedup window from the input log, which lacks the points of its gaps. So the window is
     * stored on disk after each gap. These fields determine when that is due (dedup_restore.c). */
    struct {
        /* End of the input log's latest gap when the window was stored. */
        kap_position gap_position;
        /* Earliest monotonic time at which to store it again. */
        int64_t next_ns;
    } stored_window;

    /* --- Fields of the control loop --- */
    /* The replicated log's count of views when `view` was last updated. */
    uint64_t views;
    struct kap_random random;
    /* The writes with points that were proposed, and that the replicated log has not returned yet. Each ends in a
     * trailer with the data by which copies of its points are recognized (trailers.c). */
    TAILQ_HEAD(cluster_input_writes, cluster_input_write) proposed;
    /* The input log has recorded the position from which it has all responses to the tasks' requests. */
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

    /* Guards `window` and `clock_ns`. It is held while an entry is passed to the engine, so both match
     * `applied_position`. */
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
    /* Counts how often this member has received the same point. A point that is sent twice to one member counts twice,
     * while one that is sent once to each member counts once (arrivals.h). */
    struct kap_arrivals arrivals;
};

/* Returns the time of the cluster's clock. */
static inline int64_t cluster_input_read_clock(const struct kap_cluster_input *input)
{
    return kap_clock_wall(input->clock);
}

/* Returns the database of a batch, which must not be empty. */
static inline struct kap_str cluster_input_get_database_name(const struct kap_line_batch *b)
{
    return kap_sym_str(b->points[0].series->family->source->db);
}

/* --- cluster_input.c: members and the view (any thread) --- */
/* Returns true if this member has all input of its view. */
bool cluster_input_is_in_sync(const struct kap_cluster_input *input);
/* Copies what is known about another member to `ret`. Returns false if that member is not in the view. */
bool cluster_input_find_member(struct kap_cluster_input *input, struct kap_str id, struct cluster_input_member *ret);
/* Copies the IDs of the view's members, the leader first, and returns their number. */
size_t cluster_input_copy_view(struct kap_cluster_input *input, kap_uuid ret[static KAP_MEMBERS_MAX]);
/* Returns true if there is an RPC connection to the member. */
bool cluster_input_is_linked(struct kap_cluster_input *input, const char *member);

#endif
