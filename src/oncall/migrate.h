/* People and schedules are stored as users wrote them, and earlier versions accepted texts that are refused now. Such a
 * definition keeps the meaning that it had, so that an upgrade does not change who is notified, and is reported.
 * Ownership: the caller's. Threads: none of its own. */
#ifndef KAP_ONCALL_MIGRATE_H
#define KAP_ONCALL_MIGRATE_H

#include <jansson.h>

/* Replaces each refused value in `definition` by what earlier versions read, and returns a list with a message for each.
 * The stored definition is not changed. */
json_t *kap_on_call_migrate(json_t *definition);

#endif
