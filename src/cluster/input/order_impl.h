/* What the files of cluster/input share:
 *   order      members and views, on the loop        writes     from any thread to the replicated log
 *   apply      the thread that reads the entries     merge      what that thread does after this member has joined a view
 *   databases  the settings of databases             responses  those of external systems, on the disk
 *   requests   to another member, for its input      recall     the known points after a start
 *   tickets    the marks of a write's points         trailers   these marks in an entry
 *   copies     what users learn about copies */
#ifndef KAP_CLUSTER_INPUT_ORDER_IMPL_H
#define KAP_CLUSTER_INPUT_ORDER_IMPL_H

#include "base/activity.h"
#include "base/data/binary.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/random.h"
#include "cluster/input/arrivals.h"
#include "cluster/input/order.h"
#include "protocol/delivery/input.h"
#include "stream/engine/notices.h"
#include "stream/engine/ordered.h"

#include <semaphore.h>
#include <stdatomic.h>

/* The bytes of an entry are flags, database, policy, the time for lines without one, and the points. */
enum { ORDER_PACKED = 1 /* else line protocol */, ORDER_OWN = 2 /* see struct kap_write */ };
enum { ORDER_BROUGHT = 16 }; /* see struct kap_entry_time */
/* With this flag the entry has no points, and its time is the next run of a task: see kap_handover_change_is_due(). */
enum { ORDER_CHANGE = 4 };
/* The entry has a notice: its database is the subject, and its policy the kind as a digit. Release 0.3.0 reads an empty write. */
enum { ORDER_NOTICE = 8 };
enum { ORDER_TRAILER = 32 /* see trailers.c */, ORDER_RESENT = 64 /* see struct kap_known_entry */ };

#define ORDER_SPREAD_NS (2 * KAP_S) /* A point that is written to several servers reaches them within this time. */

struct order_trailer { /* zeros: the entry has none */
    size_t size;
    struct kap_str marks, bookmark;
    uint64_t sender, content;
};

struct order_origin { /* of a write */
    bool is_subscription;
    bool is_server; /* The server has made or scraped the points. */
    const struct kap_loop_origin *loop;
    kap_has_left_fn has_left; /* NULL: no client waits for a response */
    void *ctx;
    const struct kap_order_messages *messages; /* NULL: it is not from Kafka */
};

struct order_ticket {
    struct kap_ticket points;
    bool counts_once;                          /* Its points with a time are copies of any equal ones. */
    const struct kap_order_messages *messages; /* see struct order_origin; borrowed until its writes are queued */
};

struct order_dated { /* a recent line without a time */
    uint64_t hash, sender;
    int64_t position_ns;
};

struct order_client { /* waits for the writes into which its points were divided */
    kap_forwarded_fn done;
    void *ctx;
    _Atomic size_t left;
    _Atomic bool is_refused;
    struct order_ticket ticket;
    bool is_listed, is_cancelled; /* under the lock: see kap_order_cancel_wait() */
    LIST_ENTRY(order_client) link;
};

struct order_write {
    struct kap_delivery_write w;
    struct kap_buf bytes;
    struct order_client *client; /* NULL: there is none */
    struct order_write *next;    /* on the way to the loop */
    size_t points;
    struct kap_mark_writer marks;
    struct kap_buf bookmark;
    uint64_t identity;             /* see struct kap_order_messages; 0: its digest serves as that */
    TAILQ_ENTRY(order_write) link; /* while it has a trailer */
    bool has_entry;                /* False at its commit: the log has an equal write instead. */
    bool is_repeated;              /* A former view has committed it, so other members may have its points. */
};

struct order_item { /* for the thread that reads the entries */
    struct order_item *next;
    enum { ITEM_ENTRY, ITEM_ANSWER, ITEM_BEGAN, ITEM_JOINED, ITEM_MEMBERS, ITEM_ALONE } kind;
    struct kap_entry_time at;
    uint64_t digest; /* see struct kap_delivery_entry */
    unsigned epoch;
    struct order_write *committed;
    size_t n;
    char bytes[];
};

struct order_member {
    kap_uuid id;
    bool in_view;
    int64_t apart_ns; /* up to this position it has certainly had the same input as this member */
};

struct order_response {            /* zeroed at first */
    int64_t position_ns, clock_ns; /* of the latest entry that it covers */
    int64_t apart_ns;              /* up to here both members had the same input */
    int64_t complete_after_ns;     /* It has all points after this position. */
    struct kap_str known;
    struct kap_reader entries; /* see order_next_entry() */
    struct kap_buf bytes;
};

enum { ORDER_MERGES = 4 };

struct order_merge {
    struct kap_known *theirs; /* the known points of the view, up to the position `until_ns`; NULL: they are in use */
    int64_t until_ns, apart_ns;
    struct kap_known_exchange exchange; /* while missed points are applied or own ones are brought; else zeros */
    /* Those that this member has used before, until the view has all of them. A merge may begin before that. */
    struct kap_known *former[ORDER_MERGES];
    size_t nformer;
    _Atomic size_t unanswered; /* writes of those points */
    unsigned epoch;
    bool is_due; /* it begins with the next entry */
    bool
        is_abandoned; /* this member has left the view meanwhile, and lacks the input before the entries that are queued */
};

struct kap_order {
    struct kap_order_options opts;
    struct kap_handover *handover;
    struct kap_delivery *delivery;
    const struct kap_clock *clock; /* of the cluster */

    _Atomic bool has_members;
    _Atomic bool refuses;           /* forwarded databases, as this member is being removed */
    _Atomic bool wants_tick;        /* a tick is on its way */
    _Atomic unsigned epoch;         /* counts how often this member has entered or left a view */
    _Atomic unsigned merged;        /* the epoch in which it has all input of its view */
    _Atomic int64_t applied_ns;     /* the position of the latest entry that the engine was given */
    _Atomic int64_t known_since_ns; /* kap_known_since() after that entry */
    _Atomic int64_t joined_ns;      /* when this member last joined a view, by its wall clock */
    _Atomic int64_t first_ns;       /* see kap_handover_feed.first_position */
    _Atomic int64_t merged_ns;      /* see kap_handover_feed.merged_position */
    _Atomic int64_t loaded_from_ns; /* see kap_handover_feed.loaded_responses */
    _Atomic uint64_t sent, received, repeated, refused, joins, gaps;
    _Atomic int64_t recalled_ns; /* `arrivals` lacks the points up to this position */
    uint64_t process;            /* a random number */

    struct {
        _Atomic uint64_t points;
        struct kap_map *by_database;   /* of uint64_t; under `lock` */
        struct order_dated dated[256]; /* by hash; the thread's own */
    } copies;

    struct {             /* of the known points on the disk; see recall.c */
        int64_t gap_ns;  /* the end of the input log's latest gap before it was stored */
        int64_t next_ns; /* the earliest time for the next one */
    } copy;

    /* The loop's own. */
    uint64_t views;
    struct kap_random random;
    TAILQ_HEAD(order_writes, order_write) proposed; /* the writes with a trailer */
    bool has_all_responses;   /* The input log records a position from which it has all responses. */
    bool is_closed, is_alone; /* alone: it has no members, but writes from the time when it had */

    /* The thread's own. */
    pthread_t thread;
    bool runs;
    sem_t room;
    struct order_merge merge;
    bool has_entries; /* since this server has had members; the input log has a gap before the first one */

    kap_mutex known_lock;    /* is held while an entry is passed on */
    struct kap_known *known; /* NULL: this server has no members */
    int64_t clock_ns;        /* of the latest entry */

    kap_mutex lock; /* of all that follows */
    pthread_cond_t has_items, has_room;
    struct order_item *items, *last_item;
    size_t item_bytes;
    LIST_HEAD(order_clients, order_client) clients; /* whose wait can be cancelled */
    struct order_write *writes, *last_write;        /* for the loop */
    size_t write_bytes;                             /* of all writes without an answer */
    uint64_t looped, looped_answered;               /* writes with points of kapacitorLoopback */
    bool is_posted, is_stopping, is_ended;          /* ended: writes are refused */
    struct order_member members[KAP_MEMBERS_MAX];   /* the others */
    size_t nmembers;
    kap_uuid view[KAP_MEMBERS_MAX];
    size_t nview;
    struct kap_map *databases; /* of struct kap_database_settings */
    struct kap_arrivals arrivals;
};

static inline int64_t order_read_clock(const struct kap_order *o)
{
    return kap_clock_wall(o->clock);
}

static inline struct kap_str order_get_database_name(const struct kap_line_batch *b)
{
    return kap_sym_str(b->points[0].series->family->source->db);
}

/* order.c; any thread */
bool order_is_in_step(const struct kap_order *o);
/* False: that member is not in the view. */
bool order_find_member(struct kap_order *o, struct kap_str id, struct order_member *ret);
size_t order_copy_view(struct kap_order *o, kap_uuid ret[static KAP_MEMBERS_MAX]);
bool order_is_linked(struct kap_order *o, const char *member);

/* writes.c */
void order_put_source(struct kap_buf *out, const struct kap_source *source); /* Packed points follow it. */
bool order_read_write(struct kap_str bytes, struct kap_write *ret);
bool order_is_brought(struct kap_str bytes);
struct kap_work order_work_on(struct kap_str bytes, uint64_t digest); /* of an entry */
/* Takes the marks. `done` gets `o` as its context. */
void order_send_again(struct kap_order *o, const struct kap_line_batch *b, struct kap_mark *marks,
                      kap_forwarded_fn done);
void order_sent_all_again(struct kap_order *o); /* newer writes may follow */
bool order_await_looped(void *order);
void order_tick(void *order);
void order_propose_notice(void *order, struct kap_notice notice);
bool order_apply_notice(struct kap_order *o, struct kap_str bytes, int64_t clock_ns); /* false: it is another entry */
void order_propose_change(void *order, int64_t run_ns);
int64_t order_read_change(struct kap_str bytes);                                  /* 0: it is another entry */
void order_answer(struct kap_order *o, struct order_write *w, bool is_committed); /* frees it */
void order_repeat_or_refuse_write(struct kap_order *o, struct order_write *w);
void order_propose_all(void *order); /* on the loop */

/* apply.c */
struct order_item *order_item_new(int kind, struct kap_str bytes);
void order_queue(struct kap_order *o, struct order_item *item); /* on the loop */
void *order_apply_all(void *order);
void order_apply(struct kap_order *o, struct kap_str bytes, uint64_t digest, const struct kap_entry_time *at);
bool order_pause(struct kap_order *o, int64_t ns); /* false: the thread is to end */

/* recall.c; on that thread, except for the first two */
void order_store_known(void *order);
void order_read_log(struct kap_order *o, int64_t after_ns, int64_t until_ns,
                    bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *b), void *ctx);
void order_store_known_at_stop(struct kap_order *o); /* The calls of order_store_known() have ended. */
void order_recall_points(struct kap_order *o, int64_t position_ns);

/* merge.c; on that thread */
bool order_is_failed_scrape(const struct kap_line_batch *b, size_t i); /* from that point on; any thread */
void order_begin_merge(struct kap_order *o, const struct kap_entry_time *first);
bool order_needs_merge(const struct order_merge *m, int64_t next_ns); /* before the entry of that position */
void order_continue_merge(struct kap_order *o);
void order_end_merge(struct kap_order *o);
void order_drop_former(struct order_merge *m);

/* requests.c; any thread but the loop's */
enum kap_status order_give_input(void *order, struct kap_str to, struct kap_str request, struct kap_buf *out,
                                 struct kap_error *err);
/* Asks one member after the other, each of which must have reached that position. A failure leaves *ret zeroed. */
bool order_ask_view(struct kap_order *o, int64_t position_ns, struct order_response *ret);
/* False: the response has no further entry up to that position. */
bool order_next_entry(struct order_response *r, int64_t until_ns, int64_t *ret_position_ns, struct kap_str *ret);
void order_response_done(struct order_response *r);

/* sideloads.c; the first one is in writes.c */
/* The entry is an ORDER_CHANGE with a negative time, which release 0.3.0 ignores. */
void order_propose_reload(struct kap_order *o, struct kap_str failures, kap_forwarded_fn done, void *ctx);
enum kap_status order_read_sideloads(void *order, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                     struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err);
void order_apply_sideloads(struct kap_str bytes, const struct kap_entry_time *at);

/* responses.c; on the loop */
void order_store_responses_from(struct kap_order *o, int64_t position_ns); /* 0: no more responses come */
void order_store_response(void *order, uint64_t key, int64_t code);
void order_load_responses(struct kap_order *o);

/* tickets.c; any thread but the loop's */
void order_make_ticket(struct kap_order *o, const struct kap_line_batch *b, const struct order_origin *from,
                       struct order_ticket *ret);
void order_number_ticket(struct kap_order *o,
                         struct order_ticket *ticket); /* Hold the lock until its writes are queued. */

/* trailers.c; on the loop, except for the first one */
struct order_trailer order_read_trailer(struct kap_str bytes);
void order_add_trailer(struct kap_order *o, struct order_write *w);    /* before it is proposed; changes its digest */
bool order_remove_trailer(struct kap_order *o, struct order_write *w); /* false: it has none */
void order_flag_resent(struct kap_order *o);                           /* This member has left its view. */
void order_note_entry(struct kap_order *o, const struct kap_delivery_entry *e);

/* copies.c; the second one on the thread that reads the entries */
void order_count_copies(struct kap_order *o, struct kap_str entry, size_t points);
void order_watch_dated(struct kap_order *o, const struct kap_line_batch *b, const struct kap_known_entry *e,
                       uint64_t sender);

/* databases.c */
struct kap_database_settings order_get_database(struct kap_order *o, struct kap_str database);
void order_free_by_database(struct kap_map *map); /* with its values; NULL is fine */
enum kap_status order_watch_databases(struct kap_order *o, struct kap_error *err);
bool order_is_forwarded(struct kap_order *o, struct kap_str database);

#endif
