/* The steps of an on-call schedule with the people whom they name at one time. A handler whose type `escalates` notifies
 * them one after the other, until somebody has acknowledged the alert: see alerts/state/escalation.c.
 * Ownership: the caller owns the steps that it is given. Threads: all. */
#ifndef KAP_ALERTS_NOTIFY_ESCALATION_STEPS_H
#define KAP_ALERTS_NOTIFY_ESCALATION_STEPS_H

#include "alerts/notify/handler_instance.h"

enum { KAP_SCHEDULE_STEPS = 16 };

struct kap_step_contact {
    struct kap_handler *handler;
    int64_t after_ns; /* the beginning of the step */
};

struct kap_step_person {
    struct kap_str id;
    struct kap_step_contact *contacts;
    size_t n;
};

struct kap_step_people {
    int64_t after_ns;                                                         /* the beginning of the round */
    enum { KAP_PEOPLE_FIXED, KAP_PEOPLE_ON_CALL, KAP_PEOPLE_NEXT } selection; /* the latter two change with the shift */
    bool repeats; /* an earlier step has the same `notify`, so its people are notified once more */
    struct kap_step_person *v;
    size_t n;
};

struct kap_steps {
    struct kap_arena *arena;
    struct kap_step_people v[KAP_SCHEDULE_STEPS];
    size_t n;
    int64_t repeat_ns; /* after the last step, until the next round; 0: there is none */
    int64_t until_ns;  /* wall clock: then other people may be on call */
};

struct kap_steps *kap_steps_new(void);
void kap_steps_free(struct kap_steps *s); /* with the references of its handlers; NULL is fine */

/* What the alert table asks of people and schedules. The functions take only a lock that stands below that of the topics. */
struct kap_schedules {
    void *ctx;
    uint64_t (*revision)(void *ctx); /* changes with each definition and calendar */
    struct kap_steps *(*steps)(void *ctx, struct kap_str schedule,
                               int64_t now_ns);                   /* NULL: there is no such schedule */
    struct kap_steps *(*person)(void *ctx, struct kap_str id);    /* one step with this person, or with nobody */
    struct kap_handler *(*contact)(void *ctx, struct kap_str id); /* a reference; NULL: there is none */
    /* Calls fn with each contact of all people who belong to the schedule. */
    void (*contacts)(void *ctx, struct kap_str schedule, void (*fn)(void *fn_ctx, struct kap_str contact),
                     void *fn_ctx);
};

#endif
