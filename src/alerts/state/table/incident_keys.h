/* Chooses the keys of incidents at services that merge equal keys in the whole account, such as Opsgenie. There, a
 * request for other responders only raises the count of the open incident, and pages nobody.
 *
 * The first destination of an event ID gets the *plain key*, which is that of Kapacitor 1.5.7. One with other
 * responders gets a key with a *suffix* while the plain key may be open. Destinations with the same responders share
 * their key. The leader records its choice in the notification log, so the recovery closes what was opened, whatever
 * has changed since. Handlers with `group` need none of this, because the ID of a group differs by handler.
 *
 * Threads: the caller holds the lock of the topics, except where noted. */
#ifndef KAP_ALERTS_STATE_INCIDENT_KEYS_H
#define KAP_ALERTS_STATE_INCIDENT_KEYS_H

#include "alerts/state/table/nflog_entry.h"
#include "alerts/state/table/table.h"

struct kap_active_alert;

/* Chooses the key of the row's entry, unless it has one. Call it before a notification is recorded. `h` is NULL for a
 * former destination. */
void kap_incident_key_choose(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_nflog_entry *r,
                             const struct kap_handler *h);
/* Returns whether the handler's service may have an open incident with the plain key of this event ID. The
 * row `o`, which may be NULL, counts even if it has no pinned destination. */
bool kap_incident_key_is_taken(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_str id,
                               const struct kap_handler *h);
/* Returns the key for the delivery of an event. That is the plain one if `ts` is NULL. A recovery whose entry is gone,
 * as after a merge or for a dead letter, closes both keys that its handler may have used. Any thread may call it,
 * without the lock. */
struct kap_incident_key kap_incident_key_find(struct kap_topics *ts, const struct kap_event *ev,
                                              struct kap_str handler);
/* Makes the open alerts due again whose incident this successful recovery may have closed. Both sides of a partition
 * may have given the plain key to different responders. The caller holds the lock. */
void kap_incident_key_note_recovery(struct kap_topics *ts, const struct kap_active_alert *o,
                                    const struct kap_nflog_entry *closed);

#endif
