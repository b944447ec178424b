/* Escalation: a handler whose type `escalates` notifies people one after the other until somebody has acknowledged the
 * alert. A person is reached by contacts: handlers that exist in every topic under the ID "PERSON/KIND".
 *
 * The topics know which alerts a handler escalates, and the level that each contact was sent last. The owner of struct
 * kap_escalation decides whose turn it is.
 * Threads: all. Ownership: strings are borrowed for the call. */
#ifndef KAP_ALERTS_NOTIFY_ESCALATION_H
#define KAP_ALERTS_NOTIFY_ESCALATION_H

#include "alerts/notify/instance.h"

struct kap_escalated { /* an alert that a handler escalates */
    struct kap_str topic, id, schedule;
    enum kap_level level;
    /* For how long all attempts at a contact have failed, whichever alerts of the topic they were for. Takes no lock. */
    int64_t (*failing_ns)(void *ctx, struct kap_str topic, struct kap_str contact);
    void *ctx;
};

struct kap_contact_known { /* what a contact was sent last about an alert */
    bool any;
    enum kap_level level;
    int64_t at_ns; /* wall clock */
};

/* The record of this contact, which no person has, says when the present occurrence of an alert began. What contacts were
 * sent before that time was about an earlier occurrence, whose end may not have been sent, or not by this member. */
#define KAP_CONTACT_BEGAN "/began"

struct kap_escalation {
    void *ctx;
    /* A reference to the handler of a contact; NULL: there is none. */
    struct kap_handler *(*contact)(void *ctx, struct kap_str id);
    /* Calls fn with each contact of the people in the schedule. */
    void (*contacts)(void *ctx, struct kap_str schedule, void (*fn)(void *fn_ctx, struct kap_str contact),
                     void *fn_ctx);
    /* Calls fn with each contact whose turn has come. What it was sent before `since_ns` does not count. Returns when to
     * ask again, by the wall clock. */
    int64_t (*turns)(void *ctx, const struct kap_escalated *a,
                     void (*fn)(void *fn_ctx, struct kap_str contact, int64_t since_ns), void *fn_ctx);
    void (*over)(void *ctx, const struct kap_escalated *a); /* the alert is OK, and all who were notified know it */
};

static inline bool kap_is_contact(struct kap_str handler)
{
    return handler.n && memchr(handler.p, '/', handler.n); /* no other handler has it in its ID */
}

#endif
