/* Logins of pages. A session is a random token, of which only the SHA-256 digest is stored, beside the users: every member knows
 * it, it survives a restart, and a backup opens none. It ends with its time, when it is ended, when its user gets another password,
 * and with its user.
 * While the store takes no changes (a full disk), sessions begin and end in the memory of this member.
 * Threads: all; begin and end wait for the store. */
#ifndef KAP_CONFIG_DEFINITIONS_SESSIONS_H
#define KAP_CONFIG_DEFINITIONS_SESSIONS_H

#include "config/definitions/users.h"

enum { KAP_SESSION_TOKEN = 64 }; /* hexadecimal digits */

/* For a user whose password was checked. Old sessions are cleared away. KAP_ENOTFOUND: no such user. */
enum kap_status kap_session_begin(struct kap_users *u, struct kap_str name, int64_t now_s, int64_t until_s,
                                  char ret_token[KAP_SESSION_TOKEN + 1], struct kap_error *err);
/* Whose token it is; false: of no session that lasts. */
bool kap_session_find(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_arena *arena,
                      struct kap_str *ret_name);
void kap_session_end(struct kap_users *u, struct kap_str token); /* nothing happens when there is none */

#endif
