/* Sends *notices*, which are messages about shifts and not about alerts. A notice is not urgent, so it makes no call,
 * opens no incident at a paging service, and is not retried. The *announcer* sends one when a shift begins in a
 * schedule that has the key "announce". */
#ifndef KAP_API_CONSOLE_SHIFT_NOTICES_H
#define KAP_API_CONSOLE_SHIFT_NOTICES_H

#include "api/v1/api.h"
#include "base/memory/arena.h"

struct kap_shared_calls;
struct kap_shift_announcer;

/* Sends the text to the first contact of the person that accepts it and is within its hours. Returns that contact's ID
 * in the arena, or "" if there is none. It blocks while it sends. `time_ns` identifies the message
 * (handlers/handler_test.h). */
struct kap_str kap_notices_tell_person(const struct kap_api *api, struct kap_str person, struct kap_str text,
                                       int64_t time_ns, struct kap_arena *arena);

/* Starts the announcer on a background timer. Both arguments are borrowed until it is freed. */
struct kap_shift_announcer *kap_shift_announcer_new(const struct kap_api *api, struct kap_shared_calls *shared_calls);
/* Stops the announcer, and waits for a notice in progress. Accepts NULL. */
void kap_shift_announcer_free(struct kap_shift_announcer *a);

#endif
