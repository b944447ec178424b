/* Pushes changes to open pages of the console, as server-sent events (text/event-stream) on GET /changes. The daemon
 * reports changes of alerts, deliveries, silences, handlers and members here. They are collected for a quarter of a
 * second and then sent to all *readers*, which are the clients that have the stream open. A reader that is too slow
 * gets a "missed" event instead of the changes that did not fit into its buffer.
 *
 * Ownership: the daemon owns the object. Threads: thread-safe. Reporting a change never waits for a reader. */
#ifndef KAP_API_CONSOLE_CHANGES_H
#define KAP_API_CONSOLE_CHANGES_H

#include "history/entries.h"
#include "base/encoding/json.h"

struct kap_changes;

struct kap_changes *kap_changes_new(void);
/* Frees the object, which may be NULL. The HTTP server must have stopped. */
void kap_changes_free(struct kap_changes *c);
/* Returns whether there are readers. If not, the caller can skip describing a change. `c` may be NULL. */
bool kap_changes_has_readers(const struct kap_changes *c);
/* Reports a change. `entry` is a JSON object or string on one line that says what has changed, and is copied. It is
 * empty for KAP_CHANGE_MEMBERS. Does nothing if there are no readers. */
void kap_changes_add(struct kap_changes *c, enum kap_change_kind what, struct kap_str entry);

#endif
