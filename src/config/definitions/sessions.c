/* Implements the login sessions of config/definitions/sessions.h. Each session is an entry "_ses:DIGEST" in the map of
 * struct kap_users (config/definitions/users_impl.h), where DIGEST is the SHA-256 of its token. Ended sessions are
 * deleted at the next login of any user. */
#include "config/definitions/sessions.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "config/definitions/users_impl.h"

#define SESSION_PREFIX "_ses:" /* No valid user name begins with this prefix. */

enum { MAX_SESSIONS_PER_USER = 100, MIN_EXTENSION_S = 24 * 3600 };

static char *make_session_id(struct kap_str token)
{
    char digest[2 * SHA256_DIGEST_LENGTH + 1];
    users_hash_text(token, digest);
    return kap_asprintf(SESSION_PREFIX "%s", digest);
}

/* Returns whether the session has not expired, and its user still exists with the same password. The caller holds
 * `lock`. */
static bool is_session_valid(struct kap_users *u, const struct entry *session, int64_t now_s)
{
    char digest[2 * SHA256_DIGEST_LENGTH + 1];
    const struct entry *user = users_find(u, kap_str(session->user));
    if (!user || session->until_s <= now_s)
        return false;
    users_hash_text(kap_str(user->hash), digest);
    return session->password_digest && strcmp(session->password_digest, digest) == 0;
}

bool kap_session_find(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_arena *arena,
                      struct kap_str *ret_name)
{
    if (token.n != KAP_SESSION_TOKEN)
        return false;
    KAP_AUTO_FREE char *id = make_session_id(token);
    kap_lock(&u->lock);
    const struct entry *e = kap_map_get(u->entries, kap_str(id));
    const bool found = e && e->user && is_session_valid(u, e, now_s);
    if (found)
        *ret_name = kap_arena_str(arena, kap_str(e->user));
    kap_unlock(&u->lock);
    return found;
}

/* Sets *ret to the IDs of the sessions to delete before the user `name` logs in, and returns their number. These are
 * all invalid sessions and, if that user is at the limit, the user's session that expires first. */
static size_t find_sessions_to_end(struct kap_users *u, struct kap_str name, int64_t now_s, struct kap_arena *arena,
                                   struct kap_str **ret)
{
    const struct entry *earliest = NULL;
    size_t n = 0, user_sessions = 0;
    void *p;
    kap_lock(&u->lock);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_str, kap_map_len(u->entries) + 1);
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);) {
        const struct entry *e = p;
        if (!e->user)
            continue;
        if (!is_session_valid(u, e, now_s)) {
            (*ret)[n++] = kap_arena_str(arena, kap_str(e->name));
        } else if (kap_str_is(name, e->user)) {
            user_sessions++;
            earliest = !earliest || e->until_s < earliest->until_s ? e : earliest;
        }
    }
    if (user_sessions >= MAX_SESSIONS_PER_USER)
        (*ret)[n++] = kap_arena_str(arena, kap_str(earliest->name));
    kap_unlock(&u->lock);
    return n;
}

/* Deletes a session. If the store refuses that, the session is still ended in the memory of this member, and a later
 * login deletes the stored entry. */
static void end_session(struct kap_users *u, struct kap_str id)
{
    struct kap_error err;
    if (users_drop(u, id, &err) == KAP_OK)
        return;
    kap_log(KAP_LOG_WARN, "auth", "a session ends on this member only: the store refuses the change",
            kap_kv_n("err", kap_str(err.msg)));
    kap_lock(&u->lock);
    struct entry *e = kap_map_get(u->entries, id);
    const bool unstored = e && e->is_unstored;
    if (e)
        e->until_s = 0;
    kap_unlock(&u->lock);
    if (unstored)
        users_set_in_memory(u, id, NULL);
}

/* Stores a new session, and takes ownership of `e`. If the store refuses it, the session is kept in the memory of this
 * member until a restart. */
static void begin_session(struct kap_users *u, struct entry *e)
{
    struct kap_error err;
    kap_lock(&u->change_lock);
    e->is_unstored = users_store(u, e, &err) != KAP_OK;
    if (e->is_unstored) {
        kap_log(KAP_LOG_WARN, "auth", "a session is kept in memory on this member only: the store refuses it",
                kap_kv_n("username", kap_str(e->user)), kap_kv_n("err", kap_str(err.msg)));
        users_set_in_memory(u, kap_str(e->name), e);
    } else {
        users_entry_free(e);
    }
    kap_unlock(&u->change_lock);
}

static struct entry *allocate_session(struct kap_str token, struct kap_str name, const char *password_digest,
                                      struct kap_session_terms terms)
{
    struct entry *e = KAP_NEW(struct entry);
    e->name = make_session_id(token);
    e->db = kap_strdup(""); /* The empty "db" marks an entry that is not a user. */
    e->user = kap_strndup(name.p, name.n);
    e->password_digest = kap_strdup(password_digest);
    e->until_s = terms.until_s;
    e->is_renewable = terms.is_renewable;
    return e;
}

/* Allocates a session for the user's current password. Returns NULL if there is no such user. */
static struct entry *new_session(struct kap_users *u, struct kap_str name, struct kap_session_terms terms,
                                 struct kap_str token)
{
    char digest[2 * SHA256_DIGEST_LENGTH + 1];
    kap_lock(&u->lock);
    const struct entry *user = users_find(u, name);
    if (user)
        users_hash_text(kap_str(user->hash), digest);
    kap_unlock(&u->lock);
    return user ? allocate_session(token, name, digest, terms) : NULL;
}

enum kap_status kap_session_begin(struct kap_users *u, struct kap_str name, int64_t now_s,
                                  struct kap_session_terms terms, char ret_token[KAP_SESSION_TOKEN + 1],
                                  struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str *old;
    const size_t nold = find_sessions_to_end(u, name, now_s, arena, &old);
    for (size_t i = 0; i < nold; i++)
        end_session(u, old[i]);
    users_make_secret(ret_token);
    struct entry *e = new_session(u, name, terms, kap_str(ret_token));
    if (!e)
        return kap_fail(err, KAP_ENOTFOUND, "no user exists");
    begin_session(u, e);
    return KAP_OK;
}

bool kap_session_extend(struct kap_users *u, struct kap_str token, int64_t now_s, int64_t until_s)
{
    KAP_AUTO_FREE char *id = make_session_id(token);
    struct kap_error err;
    /* This lock keeps a logout from coming between the check and the write, which would bring the session back. */
    kap_lock(&u->change_lock);
    kap_lock(&u->lock);
    const struct entry *old = kap_map_get(u->entries, kap_str(id));
    const bool is_due = old && old->user && old->is_renewable && is_session_valid(u, old, now_s) &&
                        until_s - old->until_s >= MIN_EXTENSION_S;
    const struct kap_session_terms terms = { until_s, .is_renewable = true };
    struct entry *e = is_due ? allocate_session(token, kap_str(old->user), old->password_digest, terms) : NULL;
    kap_unlock(&u->lock);
    const bool is_extended = e && users_store(u, e, &err) == KAP_OK;
    kap_unlock(&u->change_lock);
    if (e)
        users_entry_free(e);
    return is_extended;
}

void kap_session_end(struct kap_users *u, struct kap_str token)
{
    KAP_AUTO_FREE char *id = make_session_id(token);
    kap_lock(&u->lock);
    const bool exists = kap_map_get(u->entries, kap_str(id)) != NULL;
    kap_unlock(&u->lock);
    if (exists)
        end_session(u, kap_str(id));
}
