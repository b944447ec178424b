/* The users of the HTTP API with their passwords and permissions, and the tokens with which InfluxDB's subscriptions
 * write to this server. They are stored in the registry of definitions, so every member of the cluster has them. The
 * HTTP server uses them to authenticate requests.
 *
 * Passwords are stored as bcrypt hashes. Because bcrypt is slow, the last verified password of each user is cached in
 * memory as a salted SHA-256.
 *
 * An admin may do everything, and only admins may see and change users. Others have the permissions of enum
 * kap_permissions, of which `api`, `config_api` and `write_points` are those of Kapacitor 1.5.7. A subscription token
 * may only ping, and write to one database.
 *
 * Results are copied into the caller's arena. All functions are thread-safe, and changes block until they are
 * stored. */
#ifndef KAP_CONFIG_DEFINITIONS_USERS_H
#define KAP_CONFIG_DEFINITIONS_USERS_H

#include "base/memory/arena.h"
#include "config/definitions/definitions.h"

struct kap_users;

enum kap_permissions {
    KAP_PERMIT_NONE = 0,
    /* `api`: everything except writing points and the configuration. */
    KAP_PERMIT_API = 1,
    /* `config_api`: the configuration. */
    KAP_PERMIT_CONFIG = 2,
    /* `write_points`: writing points. */
    KAP_PERMIT_WRITE = 4,
    /* `all`: the three permissions above. */
    KAP_PERMIT_ALL = 7,
    /* `read_api`: seeing what `api` may see, without changing anything. kap_permissions_reduce() clears it if
     * KAP_PERMIT_API is set. */
    KAP_PERMIT_READ = 8,
    /* `exec_api`: definitions that run programs or write files. Includes KAP_PERMIT_FILES. */
    KAP_PERMIT_EXEC = 16,
    /* `file_api`: definitions that read files of the server. */
    KAP_PERMIT_FILES = 32,
    /* `respond_api`: acknowledging and silencing alerts, and taking an on-call shift. Includes KAP_PERMIT_READ, and is
     * part of KAP_PERMIT_API. */
    KAP_PERMIT_RESPOND = 64,
    /* `post_alerts`: posting alerts and pinging heartbeats. It is part of KAP_PERMIT_API. */
    KAP_PERMIT_POST = 128,
    /* `backup`: taking backups. No other permission includes it. */
    KAP_PERMIT_BACKUP = 256,
};
enum { KAP_PERMISSIONS = 9 }; /* Number of distinct permissions, without "none" and "all". */

/* The user whose permissions everybody has without credentials. It has no password, and is never an admin. */
#define KAP_ANONYMOUS "anonymous"
/* Stands for the hash of its password. No password matches it. */
#define KAP_NO_PASSWORD "!"
enum {
    KAP_PERMIT_SEND = KAP_PERMIT_WRITE | KAP_PERMIT_POST,
    /* All that `anonymous` can be permitted. */
    KAP_PERMIT_ANONYMOUS = KAP_PERMIT_SEND | KAP_PERMIT_API | KAP_PERMIT_RESPOND | KAP_PERMIT_READ,
};

struct kap_user {
    struct kap_str name;
    bool admin;
    unsigned permissions; /* Bits of enum kap_permissions. An admin needs none. */
};

/* Creates the object, and loads the stored users. A damaged entry is logged and skipped. `definitions` is borrowed.
 * `bcrypt_cost` is from 4 to 31, and each step doubles the time of hashing. Free the result with kap_users_free(). */
enum kap_status kap_users_new(struct kap_definitions *definitions, int bcrypt_cost, struct kap_users **ret,
                              struct kap_error *err);
void kap_users_free(struct kap_users *u); /* Accepts NULL. */

/* Looks up a user. Returns KAP_ENOTFOUND if there is none. */
enum kap_status kap_users_get(struct kap_users *u, struct kap_str name, struct kap_arena *arena, struct kap_user *ret,
                              struct kap_error *err);
/* Lists the users whose names match a shell pattern, sorted by name. An empty pattern matches all. Skips the first
 * `offset` users, and returns at most `limit`, or all if that is negative. */
enum kap_status kap_users_list(struct kap_users *u, struct kap_str pattern, int64_t offset, int64_t limit,
                               struct kap_arena *arena, struct kap_user **ret, size_t *ret_n, struct kap_error *err);
bool kap_users_has_admin(struct kap_users *u);
/* Returns the permissions of `anonymous`. A user who has that name and a password is an ordinary one, and gives none.
 */
unsigned kap_users_get_anonymous_permissions(struct kap_users *u);
/* Appends the stored form of `anonymous` with these permissions. */
void kap_users_encode_anonymous(unsigned bits, struct kap_buf *out);
/* Gives `anonymous` these permissions on this member only, until the next start or change of that user. */
void kap_users_assume_anonymous(struct kap_users *u, unsigned bits);
/* Sets whether the start may still create or extend `anonymous`, so that a guest's refusal is not final. */
void kap_users_await_anonymous(struct kap_users *u, bool awaits);
bool kap_users_is_anonymous_awaited(struct kap_users *u);
/* Makes kap_users_update() and kap_users_drop() fail with KAP_ESTATE if they would leave no admin. Call it before the
 * HTTP server starts. */
void kap_users_protect_last_admin(struct kap_users *u);

/* Returns whether `name` consists of one or more letters, digits, '-', '.', '_' and '@'. */
bool kap_user_name_valid(struct kap_str name);
/* Converts the name of a permission, including "none" and "all", to its bits. Returns false if the name is unknown. */
bool kap_permission_parse(struct kap_str name, unsigned *ret);
/* Writes the names of the permissions in `bits` to `ret`, and returns their number. */
size_t kap_permission_names(unsigned bits, const char *ret[KAP_PERMISSIONS]);
/* Returns all permissions that the user effectively has, with those that others include. An admin has every one. */
unsigned kap_user_expand_permissions(const struct kap_user *user);
/* Returns `bits` without `read_api`, `respond_api` and `post_alerts` where another of the permissions includes them. */
unsigned kap_permissions_reduce(unsigned bits);

/* Hashes the password and stores a new user. Returns KAP_EEXIST if the name is in use, and KAP_EINVAL if the password
 * is too short or too long. That of `anonymous` is empty. */
enum kap_status kap_users_create(struct kap_users *u, const struct kap_user *user, struct kap_str password,
                                 struct kap_error *err);

/* The new values for kap_users_update(). */
struct kap_user_change {
    struct kap_str password; /* If empty, the password is unchanged. */
    const bool *admin;       /* This value and the next are left unchanged if their pointers are NULL. */
    const unsigned *permissions;
};
/* Changes a user. Returns KAP_ENOTFOUND if there is none. */
enum kap_status kap_users_update(struct kap_users *u, struct kap_str name, const struct kap_user_change *change,
                                 struct kap_error *err);
/* Appends a new random password to `ret_password`, and sets `*ret_hash`, which must be NULL, to its bcrypt hash. The
 * caller frees the hash. */
enum kap_status kap_users_make_password(struct kap_buf *ret_password, char **ret_hash, struct kap_error *err);
/* Stores the admin `name` with a hash from kap_users_make_password(), in place of any user of that name. */
enum kap_status kap_users_reset_admin(struct kap_users *u, struct kap_str name, const char *hash,
                                      struct kap_error *err);
/* Deletes a user, and revokes the user's named tokens, but not those of the site. A missing user is not an error. */
enum kap_status kap_users_drop(struct kap_users *u, struct kap_str name, struct kap_error *err);

/* Returns whether `password` is the one that last passed kap_users_check_password() for this user. This is fast. A
 * result of false does not mean that the password is wrong, since it may not be cached yet. */
bool kap_users_is_password_cached(struct kap_users *u, struct kap_str name, struct kap_str password);
/* Checks a password with bcrypt, and caches it if it is correct. This is slow, deliberately also for a user who does
 * not exist. */
bool kap_users_check_password(struct kap_users *u, struct kap_str name, struct kap_str password);

/* --- Tokens of InfluxDB subscriptions --- */

/* Stores a subscription token that may write to the database `db`. */
enum kap_status kap_users_grant_subscription(struct kap_users *u, struct kap_str token, struct kap_str db,
                                             struct kap_error *err);
/* Deletes a token that kap_users_grant_subscription() has stored. */
enum kap_status kap_users_revoke_subscription(struct kap_users *u, struct kap_str token, struct kap_error *err);
/* Sets *ret_db to the database that a subscription token may write to. Returns false if the token is unknown. */
bool kap_users_find_subscription(struct kap_users *u, struct kap_str token, struct kap_arena *arena,
                                 struct kap_str *ret_db);
/* Lists all subscription tokens in byte order. */
void kap_users_list_subscriptions(struct kap_users *u, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n);

#endif
