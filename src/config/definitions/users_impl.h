/* The internals shared by users.c, tokens.c, sessions.c, action_links.c and request_records.c. All keep their data as
 * entries of one map in struct kap_users. Each entry is stored as a definition of the kind KAP_DEFINITION_USER, so that
 * every member of the cluster has it.
 *
 * The prefix of the ID determines what an entry is, and which fields it uses. User names cannot contain ':', so they
 * never collide.
 *   NAME         a user                      hash, admin, permissions
 *   _sub:TOKEN   a subscription token        db
 *   _tok:DIGEST  a named API token           token, last_used_ns
 *   _ext:DIGEST  the extension of a token    until_s
 *   _own:DIGEST  the new owner of a token    owner
 *   _sit:DIGEST  a token's move to the site  none
 *   _end:DIGEST  a token's replaced secret   replaced_ns, overlap_end_ns
 *   _ses:DIGEST  a login session             user, password_digest, until_s, is_renewable
 *   _key:NUMBER  a key for action links      link_key, until_s
 *   _ans:ALERT   use counts of action links  acknowledged, silenced, until_s
 *   _req:HASHES  the record of a request     request, until_s
 *   _src:NAME    the file of a definition    none, because sources.c reads it from the store */
#ifndef KAP_CONFIG_DEFINITIONS_USERS_IMPL_H
#define KAP_CONFIG_DEFINITIONS_USERS_IMPL_H

#include "base/containers/map.h"
#include "config/definitions/tokens.h"
#include "base/threads/lock.h"

#include <jansson.h>
#include <openssl/sha.h>

struct entry {
    /* `name` is the entry's ID, `hash` the bcrypt hash of a user's password, and `db` the database that a subscription
     * token may write to. `db` is NULL for users, and "" for the remaining kinds of entries. */
    char *name, *hash, *db;
    /* The user of a session, and the SHA-256 of that user's `hash` at the login, by which a change of the password ends
     * the session. */
    char *user, *password_digest;
    /* The secret that signs action links, in base64url. */
    char *link_key;
    /* The text of a request's record (request_records.h). */
    char *request;
    /* The attributes of a named token (tokens.c). */
    json_t *token;
    int64_t last_used_ns;
    /* The stored user to whom release 0.7.0 has given a token. */
    char *owner;
    /* The wall-clock times at which a token's secret was replaced, and at which it ends. The latter is not `until_s`,
     * because the secret would be valid again once the entry has been deleted. */
    int64_t replaced_ns, overlap_end_ns;
    /* How often action links have changed the acknowledgement of an alert, and how often they have silenced it. */
    uint32_t acknowledged, silenced;
    /* Unix time at which a session, key, use count, extension or record expires; 0 for other entries. */
    int64_t until_s;
    /* The entry exists only in the memory of this member, and not in the store. */
    bool is_unstored;
    /* The user has chosen to stay signed in, so the session may be extended. */
    bool is_renewable;
    bool admin;
    /* Bits of enum kap_permissions. */
    unsigned permissions;
    /* `digest` is the SHA-256 of `salt` and the last password that passed the bcrypt check. This cache is never
     * stored. */
    bool has_cached_password;
    unsigned char salt[32], digest[SHA256_DIGEST_LENGTH];
};

enum { USERS_HEX_DIGITS = 2 * SHA256_DIGEST_LENGTH };

struct kap_users {
    struct kap_definitions *definitions;
    /* The bcrypt cost for new passwords. */
    int cost;
    /* The only admin can be neither deleted nor demoted. It is set before other threads use the object. */
    bool protects_last_admin;
    /* Serialises the changes of this member. It is held while waiting for the store, and is taken before `lock`. */
    kap_mutex change_lock;
    /* Protects `entries`, `sender_logins` and their fields. */
    kap_mutex lock;
    /* Maps IDs to struct entry, and owns the entries. */
    struct kap_map *entries;
    /* These are derived from `entries`, because each request without credentials reads them. */
    _Atomic size_t nadmins;
    _Atomic unsigned anonymous_permissions;
    /* The value of kap_users_await_anonymous(). */
    _Atomic bool awaits_anonymous;
    /* The records of sender_logins.c, and the random salt of their keys. */
    struct kap_map *sender_logins;
    char sender_salt[USERS_HEX_DIGITS + 1];
};

void users_entry_free(struct entry *e); /* Wipes and frees an entry. Accepts NULL. */
/* Returns the entry of a user, or NULL if there is no such user. The caller holds `lock`. */
struct entry *users_find(struct kap_users *u, struct kap_str name);
/* Like users_store(), but frees `e`, also on failure. */
enum kap_status users_put(struct kap_users *u, struct entry *e, struct kap_error *err);
/* Writes the entry to the store, which also puts a copy of it into the map. The caller holds `change_lock`, and keeps
 * `e`. */
enum kap_status users_store(struct kap_users *u, const struct entry *e, struct kap_error *err);
/* Puts `e` into the map without storing it, and takes ownership. If `e` is NULL, removes the entry `id` from the map.
 * Takes `lock`. */
void users_set_in_memory(struct kap_users *u, struct kap_str id, struct entry *e);
/* Deletes an entry from the store and the map. Takes `change_lock`, so the caller must not hold it. */
enum kap_status users_drop(struct kap_users *u, struct kap_str id, struct kap_error *err);

/* Writes 32 random bytes as a hexadecimal string. */
void users_make_secret(char ret[USERS_HEX_DIGITS + 1]);
/* Writes the SHA-256 of `text` as a hexadecimal string. */
void users_hash_text(struct kap_str text, char ret[USERS_HEX_DIGITS + 1]);
/* Returns the ID of the entry of the token with this secret. The caller frees it. */
char *users_make_token_id(struct kap_str secret);
/* Copies the token whose entry has this ID into the arena. Returns false if there is none. The caller holds `lock`. */
bool users_copy_token(const struct kap_users *u, struct kap_str id, struct kap_arena *arena, struct kap_token *ret);
/* Frees `sender_logins` with its records. */
void users_free_sender_logins(struct kap_users *u);
/* Revokes all named tokens of a stored user, but neither those of a single sign-on user with the same name nor those
 * that the user has created for the site. The caller holds `change_lock`. */
enum kap_status users_revoke_tokens(struct kap_users *u, struct kap_str name, struct kap_error *err);

#endif
