/* Deduplication: a point that reaches the cluster several times must count once.
 *
 * The dedup window has the hashes of the cluster's recent points (../dedup_window.h). A point that it already has is
 * a copy, unless the point's dedup marker says that it counts again (../dedup_markers.h).
 *
 * dedup_writes.c chooses the markers, by the settings that databases.c owns. dedup_restore.c owns the window's file
 * on disk, and copy_stats.c owns the counts of copies. direct_writes.c applies all this on a single server. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_DEDUP_H
#define KAP_CLUSTER_INPUT_INTERNAL_DEDUP_H

#include "base/containers/map.h"
#include "cluster/input/arrivals.h"
#include "cluster/input/internal/entries.h"
#include "cluster/input/writes.h"

/* A point that a client writes to several members is assumed to reach all of them within this time. */
#define CLUSTER_INPUT_SPREAD_NS (2 * KAP_S)

/* Where a write comes from. This determines the dedup markers of its points. */
struct cluster_input_origin {
    enum kap_writer writer;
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
    kap_position position;
};

/* --- dedup_writes.c: the dedup markers of a write (any thread but the control loop) --- */
/* Computes the keys and markers for the points of a batch. The caller releases `ret->points` with
 * kap_dedup_write_done(). */
void cluster_input_make_dedup_write(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                    const struct cluster_input_origin *from, struct cluster_input_dedup_write *ret);
/* Gives each point its number among the equal points that this member has received. The caller must hold `lock` until
 * the write is queued, so that writes reach the log in the order of their numbers. */
void cluster_input_number_dedup_write(struct kap_cluster_input *input, struct cluster_input_dedup_write *dedup);

/* --- dedup_restore.c: the dedup window across restarts --- */
/* Stores the dedup window on disk if the input log has had a new gap. The state transfer thread calls this
 * periodically. */
void cluster_input_store_window(void *cluster_input);
/* Calls `fn` with the points of each entry of the input log in the range (after_position, until_position], until it
 * returns false. Does nothing without an input log. Must not be called on the control loop. */
void cluster_input_read_log(struct kap_cluster_input *input, kap_position after_position, kap_position until_position,
                            bool (*fn)(void *ctx, kap_position position, struct kap_line_batch *b), void *ctx);
/* Does the same as cluster_input_store_window() once more, when the apply thread ends. The periodic calls must have
 * ended. */
void cluster_input_store_window_at_stop(struct kap_cluster_input *input);
/* Rebuilds the dedup window up to that position from the stored window and the input log. Runs on the apply thread. */
void cluster_input_restore_window(struct kap_cluster_input *input, kap_position position);

/* --- direct_writes.c: the dedup window of a server without other members --- */
/* Fills that window with the last points of the input log, and begins the checks if the previous process has crashed.
 * Call it before any input arrives. */
void cluster_input_restore_direct_window(struct kap_cluster_input *input);

/* --- copy_stats.c: statistics and warnings about copies --- */
/* Adds `points` to the counts of copies, in total and for the database. May be called on any thread. */
void cluster_input_count_database_copies(struct kap_cluster_input *input, struct kap_str db, size_t points);
/* Adds `points`, the number of points that were left out of `entry`, to the counts of copies, unless they were
 * resubmitted or made by the server. May be called on any thread. */
void cluster_input_count_copies(struct kap_cluster_input *input, struct kap_str entry, size_t points);
/* Reports a problem if equal lines without a time arrive at several members, as each of them counts. `sender` is the
 * `process_id` of the member that received the batch. Runs on the apply thread. */
void cluster_input_check_dated_lines(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                     const struct kap_dedup_window_entry *e, uint64_t sender);

/* --- databases.c: the settings of databases --- */
/* Returns the settings of a database, or the defaults. Takes `lock`. */
struct kap_database_settings cluster_input_get_database(struct kap_cluster_input *input, struct kap_str database);
void cluster_input_free_by_database(struct kap_map *map); /* Frees a map together with its values. Accepts NULL. */
/* Loads the settings, and keeps them up to date when their definitions change. */
enum kap_status cluster_input_watch_databases(struct kap_cluster_input *input, struct kap_error *err);
/* Returns true if the clients of the database can use another member. Takes `lock`. */
bool cluster_input_is_forwarded(struct kap_cluster_input *input, struct kap_str database);

#endif
