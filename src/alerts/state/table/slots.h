/* A *slot* is one incident at a service, which the entries of several rows and handlers may share. The service has one
 * for an address and a key, whichever topics and tasks report the event ID. So only the last of its alerts sends the
 * recovery, and a request for one of them changes the incident of all. The alerts of one grouped message form a slot
 * too.
 *
 * Slots are not stored, but found through the index of the rows with *pinned* destinations, which are owed a recovery
 * even if their handler is removed. A *holder* is another open alert that was sent to the same incident. Threads: the
 * caller holds the lock of the topics. */
#ifndef KAP_ALERTS_STATE_SLOTS_H
#define KAP_ALERTS_STATE_SLOTS_H

#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

struct kap_slot_member {
    struct kap_active_alert *alert;
    struct kap_nflog_entry *entry;
};

struct kap_slot {
    struct kap_slot_member *v;
    size_t n, cap;
};

/* A variable that is declared with this attribute is freed at the end of its scope. */
#define KAP_AUTO_SLOT __attribute__((cleanup(kap_slot_done)))
void kap_slot_done(struct kap_slot *slot);
/* Adds those entries of the row that share the incident of `r`, or all of them if `r` is NULL. */
void kap_slot_add_row(struct kap_slot *slot, struct kap_active_alert *o, const struct kap_nflog_entry *r);
/* Returns these entries of all rows with the event ID, including ended ones. Those of `o`, if any, come first. */
struct kap_slot kap_slot_find(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_str id,
                              const struct kap_nflog_entry *r);
/* Returns whether the member holds the incident for another alert than that of `o`, which may be NULL. */
bool kap_slot_is_holder(const struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_slot_member *m);
/* Returns the entry of the first such member in the slot of `r`, or NULL. */
const struct kap_nflog_entry *kap_slot_find_holder(const struct kap_topics *ts, const struct kap_active_alert *o,
                                                   struct kap_str id, const struct kap_nflog_entry *r);
/* Returns the type of handler that the options of a pinned destination name, or NULL. */
const struct kap_handler_type *kap_topics_find_type_of(const struct kap_topics *ts, const struct kap_sym *options);
/* Returns whether the entry's service has one incident for each event ID. `h` may be NULL. */
bool kap_nflog_has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h);
/* Sets the timers of the rows that may share an incident or a page with this changed row, if one of the two has ended.
 * The recovery of one waits for the results of the other, and one page may have covered both. */
void kap_slots_wake_rows(struct kap_topics *ts, const struct kap_active_alert *o);
/* Call this for a merged row. If it shares an incident with another row and one of them has ended, each side may have
 * closed that incident, or left it to an alert that has ended on the other side. */
void kap_slots_note_merge(struct kap_topics *ts, struct kap_active_alert *o);

#endif
