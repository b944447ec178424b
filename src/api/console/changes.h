/* GET /changes: changes as they happen, for open pages, as a stream of events (text/event-stream). Changes are
 * collected for a moment; a reader that is too slow is informed that it missed some.
 * Ownership: owned by the daemon. Threads: all; reporting a change waits for no reader. */
#ifndef KAP_API_CONSOLE_CHANGES_H
#define KAP_API_CONSOLE_CHANGES_H

#include "history/entries.h"
#include "base/json.h"

struct kap_changes;

struct kap_changes *kap_changes_new(void);
void kap_changes_free(struct kap_changes *c); /* NULL is fine; after the server has stopped */
/* Are there readers? If not, changes need not be described. */
bool kap_changes_has_readers(const struct kap_changes *c);
/* `entry`: an object or a text in JSON, in one line, that says what has changed; of members: nothing. */
void kap_changes_add(struct kap_changes *c, enum kap_change_kind what, struct kap_str entry);

#endif
