/* The entries that users, tokens, sessions and keys of links are, for the files that keep them. */
#ifndef KAP_CONFIG_DEFINITIONS_USERS_IMPL_H
#define KAP_CONFIG_DEFINITIONS_USERS_IMPL_H

#include "base/map.h"
#include "config/definitions/users.h"
#include "base/lock.h"

#include <jansson.h>
#include <openssl/sha.h>

struct entry {
    /* a user has a hash, a token a database, a session both of the next line, and what action_links.h is about what follows */
    char *name, *hash, *db;
    char *user, *password_digest; /* whose session it is; a digest of the password's hash at that time */
    char *link_key;
    json_t *token;                   /* of a named token (tokens.c) */
    uint32_t acknowledged, silenced; /* by links */
    int64_t until_s;                 /* of a session, a key or a number of answers */
    bool is_unstored;                /* it is in the memory of this member only */
    bool admin;
    unsigned permissions;
    /* the password that was checked last */
    bool has_cached_password;
    unsigned char salt[32], digest[SHA256_DIGEST_LENGTH];
};

struct kap_users {
    struct kap_definitions *definitions;
    int cost;
    kap_mutex change_lock; /* one change of this member at a time */
    kap_mutex lock;        /* of the map and the entries */
    struct kap_map *entries;
};

void users_entry_free(struct entry *e); /* NULL is fine */
/* With the lock held. NULL: no such user. */
struct entry *users_find(struct kap_users *u, struct kap_str name);
/* Stores the entry, which puts a copy into memory, and frees it. With `change_lock` held. */
enum kap_status users_put(struct kap_users *u, struct entry *e, struct kap_error *err);
/* The same, but the entry stays the caller's. With `change_lock` held. */
enum kap_status users_store(struct kap_users *u, const struct entry *e, struct kap_error *err);
/* Puts the entry, which it owns from then on, into memory; NULL: removes the one of this ID. */
void users_set_in_memory(struct kap_users *u, struct kap_str id, struct entry *e);
/* Takes `change_lock` itself. */
enum kap_status users_drop(struct kap_users *u, struct kap_str id, struct kap_error *err);

enum { USERS_HEX_DIGITS = 2 * SHA256_DIGEST_LENGTH };
void users_make_secret(char ret[USERS_HEX_DIGITS + 1]);
void users_hash_text(struct kap_str text, char ret[USERS_HEX_DIGITS + 1]);
/* Revokes all named tokens of a stored user. With `change_lock` held. */
enum kap_status users_revoke_tokens(struct kap_users *u, struct kap_str name, struct kap_error *err);

#endif
