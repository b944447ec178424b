/* Users of the HTTP API and the tokens of InfluxDB's subscriptions, kept in the definitions store, so that every
 * member knows them. Passwords are kept as bcrypt hashes; one that was checked is remembered by a salted SHA-256, so
 * that only the first request of a user pays for bcrypt.
 *
 * Permissions are those of the reference: `api` is all but writing points and the configuration, `config_api` the
 * configuration, `write_points` writing; an admin may do everything, and only an admin may see and change users. Ours is
 * `read_api`: to see what `api` may see, and to change nothing; `respond_api`, also to acknowledge, silence and take a shift;
 * `file_api`, to define what reads files of the server;
 * and `exec_api`, to define that and what runs programs or writes files. Users that an earlier version has stored keep what they
 * could do in it.
 * The token of a subscription may write to one database and ping.
 * Ownership: the definitions are borrowed; what is handed out is a copy in the caller's arena. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_USERS_H
#define KAP_CONFIG_DEFINITIONS_USERS_H

#include "base/arena.h"
#include "config/definitions/definitions.h"

struct kap_users;

enum kap_permissions {
    KAP_PERMIT_NONE = 0,
    KAP_PERMIT_API = 1,
    KAP_PERMIT_CONFIG = 2,
    KAP_PERMIT_WRITE = 4,
    KAP_PERMIT_ALL = 7,
    KAP_PERMIT_READ = 8, /* part of KAP_PERMIT_API, and never beside it */
    KAP_PERMIT_EXEC = 16,
    KAP_PERMIT_FILES = 32,
    KAP_PERMIT_RESPOND = 64, /* part of KAP_PERMIT_API; it includes KAP_PERMIT_READ */
};
enum { KAP_PERMISSIONS = 7 }; /* that have a name of their own */

struct kap_user {
    struct kap_str name;
    bool admin;
    unsigned permissions; /* of enum kap_permissions; of an admin: none are needed */
};

/* Loads what is stored; a damaged entry is logged and left out. `bcrypt_cost`: 4 to 31, each step doubles the time.
 * Owned. */
enum kap_status kap_users_new(struct kap_definitions *definitions, int bcrypt_cost, struct kap_users **ret,
                              struct kap_error *err);
void kap_users_free(struct kap_users *u); /* NULL is fine */

/* KAP_ENOTFOUND: "no user exists". */
enum kap_status kap_users_get(struct kap_users *u, struct kap_str name, struct kap_arena *arena, struct kap_user *ret,
                              struct kap_error *err);
/* Those whose names fit a shell pattern ("": all), by name, from the `offset`-th, at most `limit` (below 0: all). */
enum kap_status kap_users_list(struct kap_users *u, struct kap_str pattern, int64_t offset, int64_t limit,
                               struct kap_arena *arena, struct kap_user **ret, size_t *ret_n, struct kap_error *err);
bool kap_users_has_admin(struct kap_users *u);

/* Letters, digits, '-', '.', '_' and '@'. */
bool kap_user_name_valid(struct kap_str name);
/* A permission by its name, "none" and "all" among them; false: unknown. */
bool kap_permission_parse(struct kap_str name, unsigned *ret);
/* The names of those in `bits`; how many. */
size_t kap_permission_names(unsigned bits, const char *ret[KAP_PERMISSIONS]);
/* All that the user may do: also the permissions that others include, and each one for an admin. */
unsigned kap_user_expand_permissions(const struct kap_user *user);
/* Leaves out `read_api` and `respond_api` where another permission includes them. */
unsigned kap_permissions_reduce(unsigned bits);

/* Waits for bcrypt and for the store. KAP_EEXIST. */
enum kap_status kap_users_create(struct kap_users *u, const struct kap_user *user, struct kap_str password,
                                 struct kap_error *err);

struct kap_user_change {
    struct kap_str password; /* empty: stays */
    const bool *admin;       /* NULL: stays */
    const unsigned *permissions;
};
/* KAP_ENOTFOUND. */
enum kap_status kap_users_update(struct kap_users *u, struct kap_str name, const struct kap_user_change *change,
                                 struct kap_error *err);
/* Also revokes the named tokens of the user. */
enum kap_status kap_users_drop(struct kap_users *u, struct kap_str name, struct kap_error *err);

/* Is it the password that was checked before? At once; false also means "not known yet". */
bool kap_users_is_password_cached(struct kap_users *u, struct kap_str name, struct kap_str password);
/* Checks it with bcrypt, which takes a while, also for a name that does not exist. */
bool kap_users_check_password(struct kap_users *u, struct kap_str name, struct kap_str password);

/* --- subscriptions --- */

/* From now on the token may write to `db`. */
enum kap_status kap_users_grant_subscription(struct kap_users *u, struct kap_str token, struct kap_str db,
                                             struct kap_error *err);
enum kap_status kap_users_revoke_subscription(struct kap_users *u, struct kap_str token, struct kap_error *err);
/* The database that a token may write to; false: no such token. */
bool kap_users_find_subscription(struct kap_users *u, struct kap_str token, struct kap_arena *arena,
                                 struct kap_str *ret_db);
/* All tokens, in byte order. */
void kap_users_list_subscriptions(struct kap_users *u, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n);

#endif
