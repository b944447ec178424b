/* What the files of the hand-over share: transfer.c drives, transfer_receive.c takes, transfer_send.c gives, and
 * transfer_checkpoints.c copies checkpoints. */
#ifndef KAP_CLUSTER_TRANSFER_TRANSFER_IMPL_H
#define KAP_CLUSTER_TRANSFER_TRANSFER_IMPL_H

#include "base/timeouts.h"
#include "cluster/transfer/transfer.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/ordered_input.h"
#include "inputs/log/feed.h"
#include "tasks/task.h"
#include "base/lock.h"
#include <stdatomic.h>

#define TRANSFER_CALL_NS (5 * KAP_S)
#define TRANSFER_STATUS_NS KAP_FRESH_NS  /* Tasks wait meanwhile. */
#define TRANSFER_SESSION_NS (30 * KAP_S) /* for the next piece */
#define TRANSFER_PIECE_BYTES (1u << 20)

struct transfer_state_info { /* see TaskPiece; only that of the last piece counts */
    struct kap_entry_time at;
    int64_t queried_ns;
    size_t keys_bytes;
};

struct incoming_state { /* a state that arrives, over several rounds if it is large */
    uint64_t number;    /* of the transfer; 0: none is under way */
    kap_uuid donor;
    int64_t merged_ns;  /* see kap_transfer_feed.merged_position; at the first piece */
    int64_t warn_at_ns; /* when to report that no piece comes */
};

struct waiting_task { /* the thread's own once it is off the list of new ones */
    struct waiting_task *next;
    _Atomic int refs; /* + 1: a start that takes long uses its state and what is held for it */
    char *id;
    int64_t run_ns, first_run_ns; /* see struct kap_task_replica */
    /* Since then it has known no donor. Time in which it waited for its turn at a donor must not use up the wait for one that is
     * slow to answer, or is changing the task. */
    int64_t no_donor_since_ns;
    int64_t state_since_ns;    /* see kap_tasks_options.request_state */
    int64_t buffered_after_ns; /* the position in the input log after which its input is held */
    bool is_done;              /* off the list when this is set */
    struct kap_task_copy definition;
    bool has_definition;
    bool is_new_run;                        /* it was enabled a moment ago, and has run nowhere */
    bool is_restart;                        /* it seeks since this process has started */
    int64_t outputs_known_ns;               /* see struct kap_buffered_input */
    struct kap_input_buffer *buffer;        /* NULL: the task cannot start anyway */
    struct kap_recovery *recovery;          /* NULL: it did not run here before, or there is no input log */
    struct kap_recovery *takeover_recovery; /* see recover_moved(); NULL: there is none */
    bool has_recovery;                      /* one of these two was planned */
    kap_uuid donor;                         /* "": none yet */
    bool has_next_donor;                    /* a member that is in step is starting it */
    bool is_unneeded;                       /* it is not placed here, and another member has a state that is as good */
    bool is_deferring;                      /* another member runs it, starts it, is about to seek it, or is silent */
    int64_t deferring_since_ns;             /* since when it yields, in step and without a donor; 0: it does not */
    bool awaits_backfill;                   /* another member reads its past, or does so first */
    int64_t awaited_backfill_ns;            /* when that was so for the last time; 0: never */
    struct incoming_state incoming;
    struct kap_buf state;                    /* taken from the donor */
    struct kap_point_set *backfilled_points; /* the points that it has from filling; NULL: none */
};

struct transfer_session { /* a state under way, in either direction */
    struct transfer_session *next;
    uint64_t number;
    kap_uuid peer;
    char *id;
    int64_t until_ns;     /* 0: it was given up */
    struct kap_buf bytes; /* incoming */
    /* The rest is for outgoing ones. */
    struct kap_buf *pieces; /* Those before `nsent` are freed. */
    size_t nsent, npieces, pieces_cap;
    uint64_t sent_bytes, size;
    bool is_growing; /* A thread adds pieces, so the transfer must stay on its list. */
    /* When it has stopped growing: */
    struct transfer_state_info info;
    enum kap_status status;
    struct kap_error err;
};

struct kap_transfer_stats {
    size_t waiting, leaving;
    uint64_t received, sent, from_checkpoint, checkpoints_sent, checkpoints_stored, failed;
};

/* A member remembers so many entries for changes. They may arrive while it is still busy with an earlier change. */
enum { TRANSFER_CHANGES = 64 };

struct kap_transfer {
    struct kap_transfer_options opts;
    struct kap_tasks *tasks;
    struct waiting_task *waiting_tasks; /* the thread's, as are the next two */
    bool was_alone;                     /* since it refuses clients */
    bool others_continued;              /* others continued when this member was stopped before this start */
    int64_t gap_penalty_ns;             /* see kap_transfer_logged_position() */
    /* The position up to which the previous process has had input. 0: it had none, or the tasks of this start have begun. */
    _Atomic int64_t state_ns;
    pthread_t thread;
    bool is_running;
    kap_mutex lock; /* of all that follows */
    pthread_cond_t wakeup;
    struct waiting_task *new_tasks;
    bool has_work, is_stopping, is_leaving;
    int64_t leaving_until_ns;
    int64_t members_changed_ns;                /* when the members changed; 0: checkpoints were sent since */
    int64_t refuses_until_ns;                  /* clients, as it is being removed; 0: it does not */
    int64_t applied_runs_ns[TRANSFER_CHANGES]; /* the runs of the latest entries for changes, as a ring */
    size_t nchanges;
    int64_t awaited_run_ns; /* the next run of the task that waits for its change; 0: none does */
    bool is_change_due;     /* then: its entry has come, and the input waits */
    bool has_missed_input;  /* see kap_transfer_stop_replicas() */
    struct transfer_session *outgoing, *incoming;
    uint64_t last_session;
    struct kap_transfer_stats stats;
};

static inline int64_t transfer_now(const struct kap_transfer *h)
{
    return kap_clock_mono(h->opts.clock);
}

struct replica_report {
    enum kap_replica_status status;
    bool is_backfilling, is_starting; /* see struct kap_task_replica */
    int64_t saved_ns;                 /* seeking or absent: see kap_tasks_saved_position() */
    int64_t state_ns;                 /* see struct kap_transfer */
    bool is_in_sync;                  /* both members have all input of one view */
    int64_t running_since_ns;         /* see kap_transfer_feed.first_position */
};

/* The answer to a member that asks for this run and this graph of a task; 0 stands for any. */
struct replica_report transfer_report_replica(struct kap_task_replica here, int64_t run_ns, uint64_t graph);

struct contender { /* a member that may begin a task which none runs */
    bool is_placed;
    int64_t saved_ns;
};
enum transfer_precedence {
    TRANSFER_UNDECIDED,  /* The placement does not decide between them. */
    TRANSFER_GOES_FIRST, /* The other member gives way. */
    TRANSFER_GIVES_WAY,  /* This member stops seeking. */
    TRANSFER_WAITS,      /* The other member is about to seek, and has the newer checkpoint. */
};
/* What a member that seeks a task does about another member. */
enum transfer_precedence transfer_decide_precedence(struct contender own, struct contender other,
                                                    enum kap_replica_status other_status);

/* What a member has of some tasks: presences[i] for ids[i]. False: it did not answer. */
bool transfer_request_status(struct kap_transfer *h, const char *member, struct waiting_task *const *tasks, size_t n,
                             int64_t timeout_ns, struct replica_report *reports);
bool transfer_find_replica(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t timeout_ns,
                           kap_uuid ret_member);

/* Those that seek: transfer_receive.c. Their input is held back from transfer_prepare_waiting_tasks() on; the array is the caller's. */
void transfer_advance_waiting_tasks(struct kap_transfer *h);
/* Who runs what? `donor` of each is set. True: all that may be alive have been heard, `nheard` of them. */
bool transfer_find_donors(struct kap_transfer *h, struct waiting_task **tasks, size_t n, size_t *nresponded);
void transfer_adopt_new_tasks(struct kap_transfer *h); /* new ones are among those that seek */
struct waiting_task **transfer_prepare_waiting_tasks(struct kap_transfer *h, size_t *ret_n);
void transfer_waiting_task_free(struct waiting_task *s);
/* Appends the next piece of a state or of the input, which may be empty. Sets the number of the transfer, its size and its head in
 * `ask`. It is complete when `bytes` have that size. */
enum kap_status transfer_fetch_piece(struct kap_transfer *h, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                     Kap__Rpc__TaskPiece *request, struct kap_buf *bytes, struct kap_error *err);
/* Waits for a moment until the engine was given the entry of that position. False: it was not. */
bool transfer_await_position(struct kap_transfer *h, int64_t position_ns);

bool transfer_reaches_other_member(struct kap_transfer *h); /* another member that can be reached */
void transfer_wait(struct kap_transfer *h, int64_t ns);     /* under the lock, for any change */
/* Sleeps, but not into the end. False: it has come. */
bool transfer_sleep(struct kap_transfer *h, int64_t ns);
/* After a start, and after input was missed: transfer_missed_input.c. */
void transfer_plan_restart(struct kap_transfer *h);
void transfer_handle_missed_input(struct kap_transfer *h);

void transfer_register_handlers(struct kap_transfer *h);
/* Drops transfers that were not continued; all of them when `all`. */
void transfer_expire_sessions(struct kap_transfer *h, bool all);
void transfer_session_free(struct transfer_session *t);
/* The next three need the lock. A new transfer is on the list; NULL: the list is full. */
struct transfer_session *transfer_session_new(struct transfer_session **list, uint64_t number, struct kap_str peer,
                                              struct kap_str id);
struct transfer_session *transfer_session_find(struct transfer_session *list, struct kap_str peer, uint64_t number);
void transfer_session_unlink(struct transfer_session **at, const struct transfer_session *t);

/* transfer_checkpoints.c */
enum kap_status transfer_receive_checkpoint(void *state_transfer, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                            struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                            struct kap_error *err);
/* Adjusts the position of a copy to the input log of a member that came into step at `merged_ns`. False: no position fits. */
bool transfer_fit_checkpoint(struct kap_saved_task *copy, int64_t merged_ns);

#endif
