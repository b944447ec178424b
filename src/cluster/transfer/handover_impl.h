/* What the files of the hand-over share: handover.c drives, handover_take.c takes, handover_give.c gives, and
 * handover_copies.c copies checkpoints. */
#ifndef KAP_CLUSTER_TRANSFER_HANDOVER_IMPL_H
#define KAP_CLUSTER_TRANSFER_HANDOVER_IMPL_H

#include "base/timeouts.h"
#include "cluster/transfer/handover.h"
#include "stream/engine/held_input.h"
#include "stream/engine/ordered.h"
#include "inputs/log/feed.h"
#include "tasks/task.h"
#include "base/lock.h"
#include <stdatomic.h>

#define HANDOVER_CALL_NS (5 * KAP_S)
#define HANDOVER_WHO_NS KAP_FRESH_NS      /* Tasks wait meanwhile. */
#define HANDOVER_TRANSFER_NS (30 * KAP_S) /* for the next piece */
#define HANDOVER_PIECE_BYTES (1u << 20)

struct transfer_head { /* see TaskPiece; only that of the last piece counts */
    struct kap_entry_time at;
    int64_t queried_ns;
    size_t read_bytes;
};

struct taking {      /* a state that arrives, over several rounds if it is large */
    uint64_t number; /* of the transfer; 0: none is under way */
    kap_uuid donor;
    int64_t merged_ns; /* see kap_handover_feed.merged_position; at the first piece */
    int64_t warns_ns;  /* when to report that no piece comes */
};

struct seeker { /* the thread's own once it is off the list of new ones */
    struct seeker *next;
    _Atomic int refs; /* + 1: a start that takes long uses its state and what is held for it */
    char *id;
    int64_t run_ns, sought_ns; /* see struct kap_task_here */
    /* Since then it has known no donor. Time in which it waited for its turn at a donor must not use up the wait for one that is
     * slow to answer, or is changing the task. */
    int64_t since_ns;
    int64_t state_since_ns; /* see kap_tasks_options.seeks */
    int64_t held_ns;        /* the position in the input log after which its input is held */
    bool started;           /* off the list when this is set */
    struct kap_task_copy copy;
    bool has_copy;
    bool is_new_run;               /* it was enabled a moment ago, and has run nowhere */
    bool is_restart;               /* it seeks since this process has started */
    int64_t outputs_known_ns;      /* see struct kap_held */
    struct kap_hold *held;         /* NULL: the task cannot start anyway */
    struct kap_recovery *recovery; /* NULL: it did not run here before, or there is no input log */
    struct kap_recovery *moved;    /* see recover_moved(); NULL: there is none */
    bool has_recovery;             /* one of these two was planned */
    kap_uuid donor;                /* "": none yet */
    bool has_next_donor;           /* a member that is in step is starting it */
    bool is_needless;              /* it is not placed here, and another member has a state that is as good */
    bool yields;                   /* another member runs it, starts it, is about to seek it, or is silent */
    int64_t yields_since_ns;       /* since when it yields, in step and without a donor; 0: it does not */
    bool awaits_fill;              /* another member reads its past, or does so first */
    int64_t awaited_ns;            /* when that was so for the last time; 0: never */
    struct taking taking;
    struct kap_buf state;       /* taken from the donor */
    struct kap_point_set *read; /* the points that it has from filling; NULL: none */
};

struct transfer { /* a state under way, in either direction */
    struct transfer *next;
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
    struct transfer_head head;
    enum kap_status status;
    struct kap_error err;
};

struct kap_handover_stats {
    size_t seeking, leaving;
    uint64_t taken, given, from_checkpoint, copies_sent, copies_kept, failed;
};

/* A member remembers so many entries for changes. They may arrive while it is still busy with an earlier change. */
enum { HANDOVER_CHANGES = 64 };

struct kap_handover {
    struct kap_handover_options opts;
    struct kap_tasks *tasks;
    struct seeker *seekers; /* the thread's, as are the next two */
    bool was_alone;         /* since it refuses clients */
    bool outlived;          /* others continued when this member was stopped before this start */
    int64_t penalty_ns;     /* see kap_handover_logged_position() */
    /* The position up to which the previous process has had input. 0: it had none, or the tasks of this start have begun. */
    _Atomic int64_t state_ns;
    pthread_t thread;
    bool running;
    kap_mutex lock; /* of all that follows */
    pthread_cond_t woken;
    struct seeker *arrived;
    bool wake, stopping, leaving;
    int64_t leaving_until_ns;
    int64_t changed_ns;                      /* when the members changed; 0: checkpoints were sent since */
    int64_t refuses_until_ns;                /* clients, as it is being removed; 0: it does not */
    int64_t changed_to_ns[HANDOVER_CHANGES]; /* the runs of the latest entries for changes, as a ring */
    size_t nchanges;
    int64_t changes_to_ns; /* the next run of the task that waits for its change; 0: none does */
    bool is_change_due;    /* then: its entry has come, and the input waits */
    bool has_missed;       /* see kap_handover_stop_replicas() */
    struct transfer *outgoing, *incoming;
    uint64_t last_transfer;
    struct kap_handover_stats stats;
};

static inline int64_t handover_now(const struct kap_handover *h)
{
    return kap_clock_mono(h->opts.clock);
}

struct presence {
    enum kap_task_presence presence;
    bool fills, starts;       /* see struct kap_task_here */
    int64_t saved_ns;         /* seeking or absent: see kap_tasks_saved_position() */
    int64_t state_ns;         /* see struct kap_handover */
    bool in_step;             /* both members have all input of one view */
    int64_t running_since_ns; /* see kap_handover_feed.first_position */
};

/* The answer to a member that asks for this run and this graph of a task; 0 stands for any. */
struct presence handover_presence(struct kap_task_here here, int64_t run_ns, uint64_t graph);

struct contender { /* a member that may begin a task which none runs */
    bool is_placed;
    int64_t saved_ns;
};
enum handover_precedence {
    HANDOVER_UNDECIDED,  /* The placement does not decide between them. */
    HANDOVER_GOES_FIRST, /* The other member gives way. */
    HANDOVER_GIVES_WAY,  /* This member stops seeking. */
    HANDOVER_WAITS,      /* The other member is about to seek, and has the newer checkpoint. */
};
/* What a member that seeks a task does about another member. */
enum handover_precedence handover_precedence(struct contender own, struct contender other,
                                             enum kap_task_presence there);

/* What a member has of some tasks: presences[i] for ids[i]. False: it did not answer. */
bool handover_who(struct kap_handover *h, const char *member, struct seeker *const *tasks, size_t n, int64_t timeout_ns,
                  struct presence *presences);
bool handover_who_runs(struct kap_handover *h, struct kap_str task, int64_t run_ns, int64_t timeout_ns,
                       kap_uuid ret_member);

/* Those that seek: handover_take.c. Their input is held back from handover_all_seekers() on; the array is the caller's. */
void handover_seek(struct kap_handover *h);
/* Who runs what? `donor` of each is set. True: all that may be alive have been heard, `nheard` of them. */
bool handover_find_donors(struct kap_handover *h, struct seeker **tasks, size_t n, size_t *nheard);
void handover_take_arrived(struct kap_handover *h); /* new ones are among those that seek */
struct seeker **handover_all_seekers(struct kap_handover *h, size_t *ret_n);
void handover_seeker_free(struct seeker *s);
/* Appends the next piece of a state or of the input, which may be empty. Sets the number of the transfer, its size and its head in
 * `ask`. It is complete when `bytes` have that size. */
enum kap_status handover_take_piece(struct kap_handover *h, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                    Kap__Rpc__TaskPiece *ask, struct kap_buf *bytes, struct kap_error *err);
/* Waits for a moment until the engine was given the entry of that position. False: it was not. */
bool handover_await_position(struct kap_handover *h, int64_t position_ns);

bool handover_somebody_stays(struct kap_handover *h);   /* another member that can be reached */
void handover_wait(struct kap_handover *h, int64_t ns); /* under the lock, for any change */
/* Sleeps, but not into the end. False: it has come. */
bool handover_pass(struct kap_handover *h, int64_t ns);
/* After a start, and after input was missed: handover_missed.c. */
void handover_recall(struct kap_handover *h);
void handover_see_to_missed(struct kap_handover *h);

void handover_give_serve(struct kap_handover *h);
/* Drops transfers that were not continued; all of them when `all`. */
void handover_give_expire(struct kap_handover *h, bool all);
void handover_transfer_free(struct transfer *t);
/* The next three need the lock. A new transfer is on the list; NULL: the list is full. */
struct transfer *handover_transfer_new(struct transfer **list, uint64_t number, struct kap_str peer, struct kap_str id);
struct transfer *handover_transfer_find(struct transfer *list, struct kap_str peer, uint64_t number);
void handover_transfer_unlink(struct transfer **at, const struct transfer *t);

/* handover_copies.c */
enum kap_status handover_keep_copy(void *handover, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                   struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err);
/* Adjusts the position of a copy to the input log of a member that came into step at `merged_ns`. False: no position fits. */
bool handover_place_copy(struct kap_saved_task *copy, int64_t merged_ns);

#endif
