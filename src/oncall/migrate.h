/* Keeps stored definitions of people and on-call schedules working after an upgrade. They are stored as users wrote
 * them, and earlier releases accepted values that this one rejects. Such a value keeps the meaning that it had, so that
 * an upgrade does not change who is notified, and it is reported to the user. The function is thread-safe. */
#ifndef KAP_ONCALL_MIGRATE_H
#define KAP_ONCALL_MIGRATE_H

#include <jansson.h>

/* Replaces each rejected value in `definition` by what earlier releases understood it to mean, or removes it if they
 * ignored it. An invalid calendar address stays. Returns a JSON array with a message for each such value, which the
 * caller owns. Only `definition` changes, not the stored text. */
json_t *kap_on_call_migrate(json_t *definition);

#endif
