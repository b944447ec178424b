/* What the files of cluster/input share:
 *   order      members and views, on the loop        writes     from any thread to the replicated log
 *   apply      the thread that reads the entries     merge      what that thread does after this member has joined a view
 *   databases  the settings of databases             responses  those of external systems, on the disk
 *   requests   to another member, for its input      recall     the known points after a start
 *   tickets    the marks of a write's points         trailers   these marks in an entry
 *   copies     what users learn about copies */
#ifndef KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H
#define KAP_CLUSTER_INPUT_CLUSTER_INPUT_IMPL_H

#include "base/activity.h"
#include "base/data/binary.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/random.h"
#include "cluster/input/arrivals.h"
#include "cluster/input/cluster_input.h"
#include "protocol/replicated_log/input.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/ordered_input.h"

#include <semaphore.h>
#include <stdatomic.h>

/* The bytes of an entry are flags, database, policy, the time for lines without one, and the points. */
enum { CLUSTER_INPUT_PACKED = 1 /* else line protocol */, CLUSTER_INPUT_OWN = 2 /* see struct kap_write */ };
enum { CLUSTER_INPUT_RESUBMITTED = 16 }; /* see struct kap_entry_time */
/* With this flag the entry has no points, and its time is the next run of a task: see kap_transfer_apply_change_entry(). */
enum { CLUSTER_INPUT_CHANGE = 4 };
/* The entry has a notice: its database is the subject, and its policy the kind as a digit. Release 0.3.0 reads an empty write. */
enum { CLUSTER_INPUT_CONTROL = 8 };
enum {
    CLUSTER_INPUT_TRAILER = 32 /* see trailers.c */,
    CLUSTER_INPUT_RESENT = 64 /* see struct kap_dedup_window_entry */
};

#define CLUSTER_INPUT_SPREAD_NS \
    (2 * KAP_S) /* A point that is written to several servers reaches them within this time. */

struct cluster_input_trailer { /* zeros: the entry has none */
    size_t size;
    struct kap_str markers, bookmark;
    uint64_t sender, content_hash;
};

struct cluster_input_origin { /* of a write */
    bool is_subscription;
    bool is_from_server; /* The server has made or scraped the points. */
    const struct kap_loop_origin *loop;
    kap_has_client_left_fn has_client_left; /* NULL: no client waits for a response */
    void *ctx;
    const struct kap_cluster_input_messages *messages; /* NULL: it is not from Kafka */
};

struct cluster_input_dedup_write {
    struct kap_dedup_write points;
    bool counts_once; /* Its points with a time are copies of any equal ones. */
    const struct kap_cluster_input_messages
        *messages; /* see struct cluster_input_origin; borrowed until its writes are queued */
};

struct cluster_input_dated_line { /* a recent line without a time */
    uint64_t hash, sender;
    int64_t position_ns;
};

struct cluster_input_client { /* waits for the writes into which its points were divided */
    kap_write_result_fn done;
    void *ctx;
    _Atomic size_t pending_writes;
    _Atomic bool is_refused;
    struct cluster_input_dedup_write dedup;
    bool is_listed, is_cancelled; /* under the lock: see kap_cluster_input_cancel_wait() */
    LIST_ENTRY(cluster_input_client) link;
};

struct cluster_input_write {
    struct kap_replog_write proposal;
    struct kap_buf bytes;
    struct cluster_input_client *client; /* NULL: there is none */
    struct cluster_input_write *next;    /* on the way to the loop */
    size_t points;
    struct kap_dedup_marker_writer markers;
    struct kap_buf bookmark;
    uint64_t identity;                     /* see struct kap_cluster_input_messages; 0: its digest serves as that */
    TAILQ_ENTRY(cluster_input_write) link; /* while it has a trailer */
    bool has_entry;                        /* False at its commit: the log has an equal write instead. */
    bool is_repeated;                      /* A former view has committed it, so other members may have its points. */
};

struct cluster_input_item { /* for the thread that reads the entries */
    struct cluster_input_item *next;
    enum { ITEM_ENTRY, ITEM_COMMITTED, ITEM_BEGAN_VIEW, ITEM_JOINED_VIEW, ITEM_HAS_MEMBERS, ITEM_ALONE } kind;
    struct kap_entry_time at;
    uint64_t digest; /* see struct kap_replog_entry */
    unsigned epoch;
    struct cluster_input_write *committed;
    size_t n;
    char bytes[];
};

struct cluster_input_member {
    kap_uuid id;
    bool is_in_view;
    int64_t common_until_ns; /* up to this position it has certainly had the same input as this member */
};

struct cluster_input_response {    /* zeroed at first */
    int64_t position_ns, clock_ns; /* of the latest entry that it covers */
    int64_t common_until_ns;       /* up to here both members had the same input */
    int64_t complete_after_ns;     /* It has all points after this position. */
    struct kap_str window;
    struct kap_reader entries; /* see cluster_input_next_entry() */
    struct kap_buf bytes;
};

enum { CLUSTER_INPUT_FORMER_MAX = 4 };

struct cluster_input_merge {
    struct kap_dedup_window
        *view_window; /* the known points of the view, up to the position `until_ns`; NULL: they are in use */
    int64_t view_window_ns, common_until_ns;
    struct kap_dedup_window_exchange exchange; /* while missed points are applied or own ones are brought; else zeros */
    /* Those that this member has used before, until the view has all of them. A merge may begin before that. */
    struct kap_dedup_window *former_windows[CLUSTER_INPUT_FORMER_MAX];
    size_t nformer;
    _Atomic size_t pending_resubmissions; /* writes of those points */
    unsigned epoch;
    bool is_due; /* it begins with the next entry */
    bool
        is_abandoned; /* this member has left the view meanwhile, and lacks the input before the entries that are queued */
};

struct kap_cluster_input {
    struct kap_cluster_input_options opts;
    struct kap_transfer *state_transfer;
    struct kap_replog *replog;
    const struct kap_clock *clock; /* of the cluster */

    _Atomic bool has_members;
    _Atomic bool is_refusing_clients;  /* forwarded databases, as this member is being removed */
    _Atomic bool is_tick_pending;      /* a tick is on its way */
    _Atomic unsigned epoch;            /* counts how often this member has entered or left a view */
    _Atomic unsigned synced_epoch;     /* the epoch in which it has all input of its view */
    _Atomic int64_t applied_ns;        /* the position of the latest entry that the engine was given */
    _Atomic int64_t window_since_ns;   /* kap_dedup_window_since() after that entry */
    _Atomic int64_t joined_ns;         /* when this member last joined a view, by its wall clock */
    _Atomic int64_t first_ns;          /* see kap_transfer_feed.first_position */
    _Atomic int64_t merged_ns;         /* see kap_transfer_feed.merged_position */
    _Atomic int64_t responses_from_ns; /* see kap_transfer_feed.loaded_responses */
    _Atomic uint64_t sent, received, repeated, refused, merges, gaps;
    _Atomic int64_t restored_until_ns; /* `arrivals` lacks the points up to this position */
    uint64_t process_id;               /* a random number */

    struct {
        _Atomic uint64_t points;
        struct kap_map *by_database;                /* of uint64_t; under `lock` */
        struct cluster_input_dated_line dated[256]; /* by hash; the thread's own */
    } copies;

    struct {             /* of the known points on the disk; see dedup_restore.c */
        int64_t gap_ns;  /* the end of the input log's latest gap before it was stored */
        int64_t next_ns; /* the earliest time for the next one */
    } stored_window;

    /* The loop's own. */
    uint64_t views;
    struct kap_random random;
    TAILQ_HEAD(cluster_input_writes, cluster_input_write) proposed; /* the writes with a trailer */
    bool has_all_responses;   /* The input log records a position from which it has all responses. */
    bool is_closed, is_alone; /* alone: it has no members, but writes from the time when it had */

    /* The thread's own. */
    pthread_t thread;
    bool is_running;
    sem_t engine_space;
    struct cluster_input_merge merge;
    bool has_entries; /* since this server has had members; the input log has a gap before the first one */

    kap_mutex window_lock;           /* is held while an entry is passed on */
    struct kap_dedup_window *window; /* NULL: this server has no members */
    int64_t clock_ns;                /* of the latest entry */

    kap_mutex lock; /* of all that follows */
    pthread_cond_t has_items, write_completed;
    struct cluster_input_item *items, *last_item;
    size_t item_bytes;
    LIST_HEAD(cluster_input_clients, cluster_input_client) clients; /* whose wait can be cancelled */
    struct cluster_input_write *writes, *last_write;                /* for the loop */
    size_t write_bytes;                                             /* of all writes without an answer */
    uint64_t looped, looped_completed;                              /* writes with points of kapacitorLoopback */
    bool is_posted, is_stopping, refuses_all_writes;                /* ended: writes are refused */
    struct cluster_input_member members[KAP_MEMBERS_MAX];           /* the others */
    size_t nmembers;
    kap_uuid view[KAP_MEMBERS_MAX];
    size_t nview;
    struct kap_map *databases; /* of struct kap_database_settings */
    struct kap_arrivals arrivals;
};

static inline int64_t cluster_input_read_clock(const struct kap_cluster_input *o)
{
    return kap_clock_wall(o->clock);
}

static inline struct kap_str cluster_input_get_database_name(const struct kap_line_batch *b)
{
    return kap_sym_str(b->points[0].series->family->source->db);
}

/* cluster_input.c; any thread */
bool cluster_input_is_in_sync(const struct kap_cluster_input *o);
/* False: that member is not in the view. */
bool cluster_input_find_member(struct kap_cluster_input *o, struct kap_str id, struct cluster_input_member *ret);
size_t cluster_input_copy_view(struct kap_cluster_input *o, kap_uuid ret[static KAP_MEMBERS_MAX]);
bool cluster_input_is_linked(struct kap_cluster_input *o, const char *member);

/* writes.c */
void cluster_input_put_source(struct kap_buf *out, const struct kap_source *source); /* Packed points follow it. */
bool cluster_input_read_write(struct kap_str bytes, struct kap_write *ret);
bool cluster_input_is_resubmitted(struct kap_str bytes);
struct kap_work cluster_input_describe_work(struct kap_str bytes, uint64_t digest); /* of an entry */
/* Takes the marks. `done` gets `o` as its context. */
void cluster_input_resubmit(struct kap_cluster_input *o, const struct kap_line_batch *b,
                            struct kap_dedup_marker *markers, kap_write_result_fn done);
void cluster_input_end_resubmission(struct kap_cluster_input *o); /* newer writes may follow */
bool cluster_input_await_looped(void *cluster_input);
void cluster_input_propose_tick(void *cluster_input);
void cluster_input_propose_control_entry(void *cluster_input, struct kap_control_entry control);
bool cluster_input_apply_control_entry(struct kap_cluster_input *o, struct kap_str bytes,
                                       int64_t clock_ns); /* false: it is another entry */
void cluster_input_propose_change(void *cluster_input, int64_t run_ns);
int64_t cluster_input_read_change(struct kap_str bytes); /* 0: it is another entry */
void cluster_input_complete_write(struct kap_cluster_input *o, struct cluster_input_write *w,
                                  bool is_committed); /* frees it */
void cluster_input_repeat_or_refuse_write(struct kap_cluster_input *o, struct cluster_input_write *w);
void cluster_input_propose_all(void *cluster_input); /* on the loop */

/* apply.c */
struct cluster_input_item *cluster_input_item_new(int kind, struct kap_str bytes);
void cluster_input_queue_item(struct kap_cluster_input *o, struct cluster_input_item *item); /* on the loop */
void *cluster_input_run_apply_thread(void *cluster_input);
void cluster_input_apply_entry(struct kap_cluster_input *o, struct kap_str bytes, uint64_t digest,
                               const struct kap_entry_time *at);
bool cluster_input_pause(struct kap_cluster_input *o, int64_t ns); /* false: the thread is to end */

/* dedup_restore.c; on that thread, except for the first two */
void cluster_input_store_window(void *cluster_input);
void cluster_input_read_log(struct kap_cluster_input *o, int64_t after_ns, int64_t until_ns,
                            bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *b), void *ctx);
void cluster_input_store_window_at_stop(
    struct kap_cluster_input *o); /* The calls of cluster_input_store_window() have ended. */
void cluster_input_restore_window(struct kap_cluster_input *o, int64_t position_ns);

/* merge.c; on that thread */
bool cluster_input_is_failed_scrape(const struct kap_line_batch *b, size_t i); /* from that point on; any thread */
void cluster_input_begin_merge(struct kap_cluster_input *o, const struct kap_entry_time *first);
bool cluster_input_needs_merge(const struct cluster_input_merge *m,
                               int64_t next_ns); /* before the entry of that position */
void cluster_input_continue_merge(struct kap_cluster_input *o);
void cluster_input_end_merge(struct kap_cluster_input *o);
void cluster_input_free_former_windows(struct cluster_input_merge *m);

/* merge_requests.c; any thread but the loop's */
enum kap_status cluster_input_serve_merge_request(void *cluster_input, struct kap_str to, struct kap_str request,
                                                  struct kap_buf *out, struct kap_error *err);
/* Asks one member after the other, each of which must have reached that position. A failure leaves *ret zeroed. */
bool cluster_input_request_input(struct kap_cluster_input *o, int64_t position_ns, struct cluster_input_response *ret);
/* False: the response has no further entry up to that position. */
bool cluster_input_next_entry(struct cluster_input_response *r, int64_t until_ns, int64_t *ret_position_ns,
                              struct kap_str *ret);
void cluster_input_response_done(struct cluster_input_response *r);

/* sideloads.c; the first one is in writes.c */
/* The entry is an CLUSTER_INPUT_CHANGE with a negative time, which release 0.3.0 ignores. */
void cluster_input_propose_reload(struct kap_cluster_input *o, struct kap_str failures, kap_write_result_fn done,
                                  void *ctx);
enum kap_status cluster_input_read_sideloads(void *cluster_input, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                             struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                             struct kap_error *err);
void cluster_input_apply_sideloads(struct kap_str bytes, const struct kap_entry_time *at);

/* responses.c; on the loop */
void cluster_input_store_responses_from(struct kap_cluster_input *o,
                                        int64_t position_ns); /* 0: no more responses come */
void cluster_input_store_response(void *cluster_input, uint64_t key, int64_t code);
void cluster_input_load_responses(struct kap_cluster_input *o);

/* dedup_writes.c; any thread but the loop's */
void cluster_input_make_dedup_write(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                    const struct cluster_input_origin *from, struct cluster_input_dedup_write *ret);
void cluster_input_number_dedup_write(
    struct kap_cluster_input *o,
    struct cluster_input_dedup_write *dedup); /* Hold the lock until its writes are queued. */

/* trailers.c; on the loop, except for the first one */
struct cluster_input_trailer cluster_input_read_trailer(struct kap_str bytes);
void cluster_input_add_trailer(struct kap_cluster_input *o,
                               struct cluster_input_write *w); /* before it is proposed; changes its digest */
bool cluster_input_remove_trailer(struct kap_cluster_input *o, struct cluster_input_write *w); /* false: it has none */
void cluster_input_flag_resent(struct kap_cluster_input *o); /* This member has left its view. */
void cluster_input_note_entry(struct kap_cluster_input *o, const struct kap_replog_entry *e);

/* copy_stats.c; the second one on the thread that reads the entries */
void cluster_input_count_copies(struct kap_cluster_input *o, struct kap_str entry, size_t points);
void cluster_input_check_dated_lines(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                     const struct kap_dedup_window_entry *e, uint64_t sender);

/* databases.c */
struct kap_database_settings cluster_input_get_database(struct kap_cluster_input *o, struct kap_str database);
void cluster_input_free_by_database(struct kap_map *map); /* with its values; NULL is fine */
enum kap_status cluster_input_watch_databases(struct kap_cluster_input *o, struct kap_error *err);
bool cluster_input_is_forwarded(struct kap_cluster_input *o, struct kap_str database);

#endif
