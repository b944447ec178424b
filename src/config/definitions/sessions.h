/* Login sessions of the web console. A session is identified by a random token, which the browser keeps in a cookie
 * (api/http/authentication/cookie.h). It is stored as an entry of struct kap_users, so every member accepts it and it
 * survives a restart. Only the SHA-256 of the token is stored, so a backup gives no access.
 *
 * A session ends when it expires, at logout, when its user's password changes, or when the user is deleted. While the
 * store refuses changes, as with a full disk, sessions begin and end only in the memory of this member.
 *
 * All functions are thread-safe. All but kap_session_find() block on the store. */
#ifndef KAP_CONFIG_DEFINITIONS_SESSIONS_H
#define KAP_CONFIG_DEFINITIONS_SESSIONS_H

#include "config/definitions/users.h"

enum { KAP_SESSION_TOKEN = 64 }; /* Length of a token in hexadecimal digits. */

struct kap_session_terms {
    /* The Unix time at which the session expires. */
    int64_t until_s;
    /* The user has chosen to stay signed in, so kap_session_extend() applies. */
    bool is_renewable;
};

/* Starts a session, and writes its token to `ret_token`. The caller must have
 * checked the user's password. Also deletes ended sessions, and the user's session that expires first if there are too
 * many. Returns KAP_ENOTFOUND if there is no such user. */
enum kap_status kap_session_begin(struct kap_users *u, struct kap_str name, int64_t now_s,
                                  struct kap_session_terms terms, char ret_token[KAP_SESSION_TOKEN + 1],
                                  struct kap_error *err);
/* Sets *ret_name to the user of a token's session, copied into `arena`. Returns false if the token belongs to no valid
 * session. */
bool kap_session_find(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_arena *arena,
                      struct kap_str *ret_name);
/* Makes a valid, renewable session last until `until_s`. To save writes to the store, it does nothing unless that adds
 * at least a day. Returns whether the session was extended. */
bool kap_session_extend(struct kap_users *u, struct kap_str token, int64_t now_s, int64_t until_s);
void kap_session_end(struct kap_users *u, struct kap_str token); /* Ends the session of a token, if there is one. */

#endif
