/* The state of alerts that single handlers of a topic were sent last. Usually this is the state that the topic has sent
 * to all, and nothing is stored here. It differs outside the hours of a handler, after an endpoint has rejected an
 * event, and for handlers that are always sent the end of an alert.
 *
 * All members derive the same from the accepted events. A rejection is known only to the member that made the attempt.
 * Threads: with the lock of the registry held. Ownership: embedded in a topic. */
#ifndef KAP_ALERTS_STATE_RECEIVERS_H
#define KAP_ALERTS_STATE_RECEIVERS_H

#include "alerts/notify/escalation.h"
#include "base/map.h"
#include "base/table.h"

struct kap_receivers {
    struct kap_map *known; /* struct known, by handler and event ID; NULL: none */
    struct kap_table
        problems; /* series that are not OK, for handlers that are sent the end with the last series of an event ID */
};

void kap_receivers_done(struct kap_receivers *r);
/* Notes an event that changes the state of its ID. True: another series or task with that ID is not OK. */
bool kap_receivers_note(struct kap_receivers *r, const struct kap_event *ev);

struct kap_considered { /* circumstances of an event */
    int64_t wall_ns;
    bool is_silenced, was_silenced; /* was_silenced: it is sent now because its silence has ended */
    bool others_are_open;           /* see kap_receivers_note() */
    bool was_loaded;                /* the alert began before the server was started */
    bool escalates;                 /* there is somebody who decides whose turn it is: see alerts/notify/escalation.h */
};
bool kap_receiver_is_on(const struct kap_handler *h, int64_t wall_ns); /* whether its hours include this time */
/* Whether the event is sent to the handler. Also notes the state that the handler then has. */
bool kap_receiver_wants(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev, bool matches,
                        const struct kap_considered *c);
/* The endpoint has accepted or rejected the present state. */
void kap_receiver_answered(struct kap_receivers *r, struct kap_str handler, const struct kap_event *ev, bool refused);
void kap_receiver_was_sent(struct kap_receivers *r, struct kap_str handler, struct kap_str id, enum kap_level level);
bool kap_receiver_has_refused(const struct kap_receivers *r, struct kap_str handler, struct kap_str id);
/* The handler's definition was changed: it may accept events that it has rejected. */
void kap_receiver_changed(struct kap_receivers *r, struct kap_str handler);

/* The event is for a handler that escalates: notes whether it escalates this alert. */
void kap_receiver_escalate(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev,
                           bool matches);
void kap_receiver_escalate_loaded(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev);
/* Calls fn for each alert that the handler escalates, unless its next check is later than `now_s` (wall clock). */
void kap_receiver_each_escalated(struct kap_receivers *r, const struct kap_handler *h, int64_t now_s,
                                 void (*fn)(void *ctx, struct kap_str id, enum kap_level level), void *ctx);
/* Sets the time of the next check; 0: the escalation is over. */
void kap_receiver_check_at(struct kap_receivers *r, struct kap_str handler, struct kap_str id, int64_t at_s);
/* A contact was sent that level. */
void kap_receiver_note_contact(struct kap_receivers *r, struct kap_str contact, struct kap_str id, enum kap_level level,
                               int64_t now_ns);
struct kap_contact_known kap_receiver_contact(const struct kap_receivers *r, struct kap_str contact, struct kap_str id);

/* Calls fn for each event ID whose present state may be sent to the handler now. `known`: the level that it was sent
 * last. */
void kap_receiver_each_behind(struct kap_receivers *r, const struct kap_handler *h,
                              void (*fn)(void *ctx, struct kap_str id, enum kap_level known), void *ctx);

#endif
