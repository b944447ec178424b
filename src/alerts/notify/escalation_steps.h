/* The interface between the alert table and on-call schedules. It gives the steps of a schedule, with the people whom
 * each step names at a given time. A handler whose type `escalates` notifies the steps one after the other, until
 * somebody acknowledges the alert (alerts/state/escalation/escalation.c). One pass through all steps is a round. The
 * module `oncall` implements struct kap_schedules.
 *
 * Ownership: the caller owns the steps that it gets. Threads: any thread may call the functions. */
#ifndef KAP_ALERTS_NOTIFY_ESCALATION_STEPS_H
#define KAP_ALERTS_NOTIFY_ESCALATION_STEPS_H

#include "alerts/notify/handler_instance.h"

/* Maximum number of steps in a schedule. */
enum { KAP_SCHEDULE_STEPS = 16 };

/* One way to reach a person, such as mail or a chat. It holds a reference to its handler. */
struct kap_step_contact {
    struct kap_handler *handler;
    int64_t after_ns; /* Delay from the beginning of the step until this contact is notified. */
};

struct kap_step_person {
    struct kap_str id;
    struct kap_step_contact *contacts;
    size_t n;
};

/* Returns the delay of the person's contact `i`. The first one has none, or deleting the contact before it would leave
 * the person without a prompt page. */
static inline int64_t kap_step_get_contact_delay(const struct kap_step_person *p, size_t i)
{
    return i ? p->contacts[i].after_ns : 0;
}

/* One step, with the people whom it notifies. */
struct kap_step_people {
    /* Delay from the beginning of the round until this step. */
    int64_t after_ns;
    /* Whether the step names fixed people, those on call now, or those on call next. The last two change with the
     * shift. */
    enum { KAP_PEOPLE_FIXED, KAP_PEOPLE_ON_CALL, KAP_PEOPLE_NEXT } selection;
    /* The step names nobody whom no earlier step names. kap_steps_mark_repetitions() sets this. */
    bool repeats;
    struct kap_step_person *v;
    size_t n;
};

/* The steps of one schedule. The arena holds all their memory. */
struct kap_steps {
    struct kap_arena *arena;
    struct kap_step_people v[KAP_SCHEDULE_STEPS];
    size_t n;
    int64_t repeat_ns; /* Delay from the last step until the next round. 0 if there is no further round. */
    int64_t until_ns;  /* Other people may be on call from this time on, by the wall clock. */
};

/* Returns an empty list of steps that never expires. */
struct kap_steps *kap_steps_new(void);
/* Sets `repeats` in each step. */
void kap_steps_mark_repetitions(struct kap_steps *s);
/* Returns whether a step after this one names somebody whom no earlier step names. */
bool kap_steps_have_new_people_after(const struct kap_steps *s, size_t step);
/* Returns how long the schedule waits for a person's answer. That is the length of its first step, or five minutes if
 * it has no later one. */
int64_t kap_steps_get_response_time(const struct kap_steps *s);
/* Frees the steps, and releases the handlers of their contacts. Accepts NULL. */
void kap_steps_free(struct kap_steps *s);

/* Each person has a *personal schedule*, such as "@ann", whose only step notifies that person. No definition can have
 * such an ID. */
#define KAP_PERSONAL_SCHEDULE_PREFIX "@"
static inline bool kap_schedule_is_personal(struct kap_str schedule)
{
    return kap_str_has_prefix(schedule, KAP_STR(KAP_PERSONAL_SCHEDULE_PREFIX));
}

/* Where a name comes from, in order of precedence: the ID of a schedule or topic, the ID of a person, that person's
 * list `names`, or the mail address of a contact. */
enum kap_name_kind {
    KAP_NAME_KIND_TEAM,
    KAP_NAME_KIND_PERSON,
    KAP_NAME_KIND_ALIAS,
    KAP_NAME_KIND_ADDRESS,
    KAP_NAME_KINDS
};
/* Receives a name of the schedule or person `id`. The strings are valid only during the call. */
typedef void kap_name_fn(void *ctx, struct kap_str name, struct kap_str id, enum kap_name_kind kind);

/* The callbacks by which the alert table reads people and schedules. They may be called with the lock of the topics
 * held, because they take only a lock that comes later in the lock order. */
struct kap_schedules {
    void *ctx;
    /* Returns a number that changes with each definition and calendar. */
    uint64_t (*revision)(void *ctx);
    /* Returns the steps of a schedule at that time, or NULL if there is no such schedule. */
    struct kap_steps *(*steps)(void *ctx, struct kap_str schedule, int64_t now_ns);
    /* Returns a single step with this person. The step is empty if there is no such person. */
    struct kap_steps *(*person)(void *ctx, struct kap_str id);
    /* Returns a new reference to the handler of a contact, or NULL if there is none. */
    struct kap_handler *(*contact)(void *ctx, struct kap_str id);
    /* Calls `fn` with the ID of each contact of all people who belong to the schedule. */
    void (*contacts)(void *ctx, struct kap_str schedule, void (*fn)(void *fn_ctx, struct kap_str contact),
                     void *fn_ctx);
    /* Calls `fn` with each name of all schedules and people. */
    void (*names)(void *ctx, kap_name_fn *fn, void *fn_ctx);
};

#endif
