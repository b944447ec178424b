/* What the files of the forwarder share. forwarder.c: writes, and the members that they wait for. forwarder_step.c:
 * members that are behind. */
#ifndef KAP_PROTOCOL_FORWARDING_FORWARDER_IMPL_H
#define KAP_PROTOCOL_FORWARDING_FORWARDER_IMPL_H

#include "base/mem.h"
#include "base/timeouts.h"
#include "protocol/forwarding/forwarder.h"

#define SETTLED_NS (200 * KAP_MS) /* until an answer has reached its client */
#define TOGETHER_NS (3 * KAP_S)   /* who fell silent within this time did so at once */
#define NEAR_NS (200 * KAP_MS)    /* an answer within this time shows the difference of clocks precisely enough */
#define STALE_NS (500 * KAP_MS)   /* in which requests are worked off that waited while this process was suspended */
#define KEEP_NS (600 * KAP_S)     /* less than points are remembered: stream/engine/received.h */

enum state {
    FALLEN,  /* others continued without this member, and the input of its tasks is not held back yet */
    JOINING, /* it is; the others are asked to wait for this member again */
    ASKING,  /* they may have continued: they are asked */
    CUT_OFF, /* most others fell silent at once */
    IN_STEP,
    LEAVING,
};

struct own {          /* a write of a client of this member */
    struct own *next; /* in the order of serials */
    unsigned refs, queued;
    uint64_t serial;
    int64_t since_ns, answered_ns;
    size_t bytes;
    void *body;   /* NULL: it is in no queue any more */
    void *client; /* NULL: it has its answer */
    kap_forward_set waits;
    bool doubtful; /* others may not take it any more: if they do not in time, the client is refused */
    bool refused;
};

struct waiting {
    struct waiting *next;
    struct own *what;
};

struct forwarder_peer { /* another member */
    kap_uuid id;
    bool listed, linked, silent;
    bool gone;         /* nor do others reach it */
    int64_t active_ns; /* when another member said last that it reaches this one and waits for it; 0: never */
    int64_t lost_ns;   /* when it was found silent */
    int64_t mute_ns;   /* nothing comes from it since then; 0: something does */
    struct kap_forward_out out;
    struct kap_forward_in in;
    struct waiting *first, *last; /* what it has to get, from out.done + 1 on */
    uint64_t came;                /* serial of its latest write here */
    uint64_t lost;          /* the latest one when this member fell behind: it is to be in the state that is taken */
    uint64_t settled_there; /* its clients of all up to this have their answer */
    bool failed;            /* the last call did */
    int64_t trip_ns;        /* its quickest answer; INT64_MAX: there was none */
    int64_t wait_ns;        /* it is waited for since then */
    uint64_t step;          /* its latest */
    bool behind;            /* since that step */
    unsigned slow;          /* how often it was too slow, one time soon after the other */
    int64_t slow_ns;        /* the last time */
    uint64_t version;       /* of what is known here of those that are behind, when it fell behind */
    /* words */
    uint64_t told, heard; /* versions: under way, and answered */
    bool asked, probe;    /* probe: is it there? */
    int64_t asked_ns;
    int64_t sign_ns; /* when something came from it */
    uint64_t agreed; /* to this step of ours */
    uint64_t settled;
    int64_t learned_ns; /* when the latest question that it answered was asked */
    bool alone;         /* it has answered clients whose writes this member lacks */
    bool cut_off;       /* it said so in its latest status */
    uint32_t group;
    int64_t in_step_ns;
};

struct kap_forwarder {
    struct kap_forwarder_io io;
    kap_uuid id;
    uint64_t origin, serial, settled, step, version;
    enum state state;
    bool is_idle;     /* see kap_forwarder_set_idle() */
    int64_t since_ns; /* in this state */
    int64_t ticked_ns;
    int64_t written_ns;       /* the latest write of a client */
    int64_t resumed_ns;       /* clients write again after a pause, and nothing has come from another member since */
    int64_t waits_until_ns;   /* see forwarder_resume() */
    bool waited_in_vain;      /* and nothing has come from another member since */
    int64_t paused_ns;        /* when this process continued after it was suspended */
    struct own *first, **end; /* until they are settled */
    struct forwarder_peer peers[KAP_MEMBERS_MAX];
    int nfellows;            /* places in use, some perhaps not listed */
    kap_forward_set without; /* behind, and all others know it */
    size_t kept_bytes;
    struct kap_forwarder_stats stats;
};

static inline kap_forward_set forwarder_bit(const struct kap_forwarder *f, const struct forwarder_peer *p)
{
    return (kap_forward_set)1 << (p - f->peers);
}
static inline bool forwarder_waits_for(const struct forwarder_peer *p)
{
    return p->listed && p->linked && !p->behind;
}

/* forwarder.c */
void forwarder_answer(struct kap_forwarder *f, struct own *w, bool taken, int64_t now_ns);
void forwarder_answer_ready(struct kap_forwarder *f, int64_t now_ns); /* that wait for no other member any more */
void forwarder_settle(struct forwarder_peer *p, uint64_t settled);
bool forwarder_awaited(const struct kap_forwarder *f, const struct forwarder_peer *p, int64_t before_ns);

/* forwarder_step.c */
void forwarder_enter(struct kap_forwarder *f, enum state state, int64_t now_ns);
void forwarder_set_behind(struct kap_forwarder *f, struct forwarder_peer *p, bool behind, int64_t now_ns);
/* True: it may be so, and what comes has to wait. */
bool forwarder_report_behind(struct kap_forwarder *f, struct forwarder_peer *p, uint64_t step, int64_t now_ns);
void forwarder_sign(struct kap_forwarder *f, struct forwarder_peer *p); /* something came from it */
void forwarder_time(struct kap_forwarder *f, int64_t now_ns);           /* first in each input */
void forwarder_send_status(struct kap_forwarder *f, int64_t now_ns);    /* last in each input */
void forwarder_resume(struct kap_forwarder *f, int64_t now_ns);         /* a client writes */
void forwarder_see_to_steps(struct kap_forwarder *f, int64_t now_ns);

#endif
