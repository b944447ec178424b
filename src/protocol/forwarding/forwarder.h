/* The guarantee of an answered write, if writes are forwarded: every member that runs a task for it has the write,
 * or knows that it has to take the state of its tasks from a member that has it. Sans-I/O: each member has one of
 * these.
 *
 * A client is answered when all members that need its write have it. A member that does not accept it within
 * KAP_WRITE_WAIT_NS, or is gone, is *behind* from then on. The others continue without it, but only when all of them know
 * that. It learns this from the next message of any member. Then it
 *  1. holds back the input of its tasks, and refuses clients (fall_behind, until kap_forwarder_held());
 *  2. announces its next *step* to all others, a number that distinguishes new messages about it from old ones.
 *     They include it again as soon as it has nearly all writes that they kept for it;
 *  3. is *in step* when all have agreed: a state that another member now sends it contains all writes that it
 *     missed.
 * A process that starts is in 2. Writes from a member that is behind are refused: its clients may have sent them to
 * others.
 *
 * A member also stays in 2 while it does not reach one that others continue with: it would miss the writes of that one.
 *
 * When most others fall silent at once, this member is probably cut off: it refuses clients for KAP_CUT_OFF_NS. If both
 * sides of a partition continued, the smaller one is behind, or the one that was in step for a shorter time.
 *
 * A client without an answer sends its write once more, to any member. Its points count once: stream/engine/received.h.
 *
 * Ownership: bodies are the caller's, with a reference that drop() releases. Threads: one at a time. Limits: bytes
 * kept for members that are away, and their age. */
#ifndef KAP_PROTOCOL_FORWARDING_FORWARDER_H
#define KAP_PROTOCOL_FORWARDING_FORWARDER_H

#include "base/duration.h"
#include "base/liveness.h"
#include "base/uuid.h"
#include "protocol/forwarding/forward.h"
#include "protocol/members/member.h"

struct kap_forwarder;

typedef unsigned __int128 kap_forward_set; /* members, by kap_forwarder_place() */

/* What goes with a write. */
struct kap_forward_head {
    uint64_t origin, number, oldest; /* see forward.h */
    uint64_t serial;                 /* of the write, whomever it is sent to */
    uint64_t settled;                /* the clients of all up to this serial have their answer */
    uint64_t step, your_step;
    bool behind;             /* you are, since `your_step` */
    bool empty;              /* its client was refused: there is nothing to take in */
    bool open;               /* its client waits for the answer; for members of version 0.1 */
    int64_t age_ns, sent_ns; /* by the sender's clock */
};

/* The status message that members send each other; the answer has the same form. */
struct kap_forward_status {
    uint64_t step, your_step; /* your_step: as it is known there; what is newer was not agreed to yet */
    uint64_t settled;
    bool behind;        /* you are, since `your_step` */
    uint32_t group;     /* members that are in step with this one, including itself */
    int64_t in_step_ns; /* for so long */
    bool alone;         /* clients were answered whose writes you lack */
    bool joins;         /* the sender is joining: it has copied `behind` from other members */
    bool cut_off;       /* the sender has lost most members within the last minute */
    int64_t sent_ns;    /* by the sender's clock */
    size_t n;
    struct kap_forward_other {
        kap_uuid id;
        uint64_t step;
        bool behind;
        bool gone;             /* it has no connection */
    } others[KAP_MEMBERS_MAX]; /* that are either */
};

enum kap_forward_answer {
    KAP_FORWARD_TAKEN,
    KAP_FORWARD_RESEND,  /* not answered, on its way for too long, or one before it is still to come */
    KAP_FORWARD_REFUSED, /* it takes none */
    KAP_FORWARD_STALE,   /* the sender is behind */
};

struct kap_forwarder_io {
    void *ctx;
    /* Each is answered: kap_forwarder_answered(), kap_forwarder_heard(). */
    void (*write)(void *ctx, const char *member, const struct kap_forward_head *head, void *body);
    void (*status)(void *ctx, const char *member, const struct kap_forward_status *status);
    void (*answer)(void *ctx, void *client, bool taken);
    void (*drop)(void *ctx, void *body);
    void (*fall_behind)(void *ctx);
};

struct kap_forwarder_stats {
    uint64_t sent, repeated, gaps, gone_without, fell_behind, refused;
};

struct kap_forwarder *kap_forwarder_new(const char *self, uint64_t origin, const struct kap_forwarder_io *io,
                                        int64_t now_ns);
void kap_forwarder_free(struct kap_forwarder *f); /* clients that wait are refused; NULL is fine */

/* The others, whenever something about them changes. */
void kap_forwarder_members(struct kap_forwarder *f, const struct kap_member_life *members, size_t n, int64_t now_ns);
int kap_forwarder_place(const struct kap_forwarder *f, struct kap_str member); /* -1: not listed */
kap_forward_set kap_forwarder_unreached(const struct kap_forwarder *f);
kap_forward_set kap_forwarder_behind(const struct kap_forwarder *f);

/* No database is forwarded, so members need not reach each other. False at first. */
void kap_forwarder_set_idle(struct kap_forwarder *f, bool is_idle);

/* Whether clients may write here. */
bool kap_forwarder_ready(const struct kap_forwarder *f);
/* Are there other members with the states of tasks, as far as known? A member that does not reach them waits for
 * them. */
bool kap_forwarder_others_live(const struct kap_forwarder *f, int64_t now_ns);
/* Whether a state of another member that is taken now will do. */
bool kap_forwarder_in_step(const struct kap_forwarder *f);

/* A client's write; answer() comes at once or later. */
void kap_forwarder_write(struct kap_forwarder *f, kap_forward_set needs, void *body, size_t bytes, void *client,
                         int64_t now_ns);
void kap_forwarder_answered(struct kap_forwarder *f, const char *member, uint64_t number, enum kap_forward_answer how,
                            int64_t now_ns);
/* A write that came. *fresh: it is to be taken in, then answered; `body` is held in any case. */
enum kap_forward_answer kap_forwarder_take(struct kap_forwarder *f, struct kap_str from,
                                           const struct kap_forward_head *head, void *body, bool *fresh,
                                           int64_t now_ns);
void kap_forwarder_status(struct kap_forwarder *f, struct kap_str from, const struct kap_forward_status *status,
                          struct kap_forward_status *ret, int64_t now_ns);
/* The answer to a status message; NULL: there was none. */
void kap_forwarder_status_answered(struct kap_forwarder *f, const char *member, const struct kap_forward_status *status,
                                   int64_t now_ns);
/* After fall_behind(): the input of all tasks that can take a state is held back. */
void kap_forwarder_held(struct kap_forwarder *f, int64_t now_ns);
/* This process was suspended: others may have continued without it. */
void kap_forwarder_suspended(struct kap_forwarder *f, int64_t now_ns);
/* This member stops, or is about to be removed: it takes no more writes, and answers those that it has. */
void kap_forwarder_leave(struct kap_forwarder *f, int64_t now_ns);
void kap_forwarder_stay(struct kap_forwarder *f, int64_t now_ns); /* after all: as at a start */
bool kap_forwarder_has_clients(const struct kap_forwarder *f);    /* that wait for their answer */
/* Every KAP_FORWARDER_TICK_NS. False: there is nothing to wait for, four times as rare will do. */
#define KAP_FORWARDER_TICK_NS (100 * KAP_MS)
bool kap_forwarder_tick(struct kap_forwarder *f, int64_t now_ns);

struct kap_forwarder_stats kap_forwarder_stats(const struct kap_forwarder *f);

#endif
