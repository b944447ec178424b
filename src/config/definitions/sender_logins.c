/* Implements sender_logins.h. There is one record for each secret and purpose, so that accepted points do not hide
 * refused alerts. The reason for a refusal is not recorded but found when it is listed, so a repair shows at once. */
#include "config/definitions/sender_logins.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "config/definitions/users_impl.h"

#include <openssl/crypto.h>

/* A sender has stopped trying when it has been quiet for twice its latest pause, within these limits. */
#define QUIET_MIN_NS (5 * KAP_MINUTE)
#define QUIET_MAX_NS KAP_HOUR
/* A sender that has come back after a pause of up to this length, and was refused again, is a periodic job. It gets
 * twice that pause, or its problem would end and page anew with each run. A day may have 25 hours. */
#define PERIOD_MAX_NS (26 * KAP_HOUR)
/* A record is deleted when its secret has not been sent for this long. */
#define KEPT_NS (90 * 24 * KAP_HOUR)
enum { RECORDS_MAX = 10000 };

struct record {
    /* The user and the name of the token, as they were when the secret last worked. `token` is "" for a password. */
    char *user, *token;
    /* The ID of the token's entry, or NULL for a password. */
    char *token_id;
    /* The token belongs to the site or to a user of single sign-on, and so to no stored user. */
    bool has_no_stored_user;
    enum kap_permissions purpose;
    /* The time of the latest request, and the time between it and the one before. */
    int64_t last_ns, pause_ns;
    /* The first of the refusals that have followed each other since, or 0 if the latest request was accepted. */
    int64_t refused_since_ns;
    /* The longest pause between two of those refusals, up to PERIOD_MAX_NS. */
    int64_t period_ns;
    /* The latest request has got 401. */
    bool is_secret_wrong;
};

static void free_record(struct record *r)
{
    kap_free(r->user);
    kap_free(r->token);
    kap_free(r->token_id);
    kap_free(r);
}

void users_free_sender_logins(struct kap_users *u)
{
    void *record;
    for (size_t i = 0; kap_map_next(u->sender_logins, &i, NULL, &record);)
        free_record(record);
    kap_map_free(u->sender_logins);
}

/* --- Recording --- */

/* Writes the key of the attempt's record, which is a salted hash. */
static void make_key(const struct kap_users *u, const struct kap_login_attempt *a, char ret[USERS_HEX_DIGITS + 1])
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str user = a->is_token ? KAP_STR("") : a->user;
    kap_buf_addf(&text, "%s %d %zu ", u->sender_salt, (int)a->purpose, user.n);
    kap_buf_add(&text, user);
    kap_buf_add(&text, a->secret);
    users_hash_text(kap_buf_str(&text), ret);
    OPENSSL_cleanse(text.p, text.n);
}

/* Returns a new record for the attempt, or NULL unless its secret is known to have worked. An expired token has worked
 * once, even if that was before this member's start. The caller holds the lock. */
static struct record *make_record(const struct kap_users *u, const struct kap_login_attempt *a)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_FREE char *token_id = a->is_token ? users_make_token_id(a->secret) : NULL;
    struct kap_token token = { .name = KAP_STR(""), .user.name = a->user };
    const bool is_stored = token_id && users_copy_token(u, kap_str(token_id), arena, &token);
    if (a->result != KAP_LOGIN_RESULT_ACCEPTED && !(is_stored && token.expires_ns <= a->wall_ns))
        return NULL;
    struct record *r = KAP_NEW(struct record);
    *r = (struct record){ .user = kap_strndup(token.user.name.p, token.user.name.n),
                          .token = kap_strdup(token.name.p),
                          .token_id = KAP_STEAL(token_id),
                          .has_no_stored_user = token.is_sso || kap_token_is_of_site(&token),
                          .purpose = a->purpose,
                          .last_ns = a->wall_ns };
    return r;
}

static void update_record(struct record *r, const struct kap_login_attempt *a)
{
    /* A person who runs a command with an expired token now and then is not a program that keeps trying. */
    const bool is_new_series = r->purpose == KAP_PERMIT_NONE && a->wall_ns - r->last_ns >= QUIET_MIN_NS;
    r->pause_ns = is_new_series ? 0 : a->wall_ns - r->last_ns;
    if (a->result == KAP_LOGIN_RESULT_ACCEPTED)
        r->refused_since_ns = r->period_ns = 0;
    else if (!r->refused_since_ns || is_new_series)
        r->refused_since_ns = a->wall_ns;
    else if (r->purpose != KAP_PERMIT_NONE && r->pause_ns <= PERIOD_MAX_NS)
        r->period_ns = KAP_MAX(r->period_ns, r->pause_ns);
    if (a->result == KAP_LOGIN_RESULT_ACCEPTED && !kap_str_is(a->user, r->user)) { /* The token has a new owner. */
        kap_free(r->user);
        r->user = kap_strndup(a->user.p, a->user.n);
    }
    r->last_ns = a->wall_ns;
    r->is_secret_wrong = a->result == KAP_LOGIN_RESULT_UNAUTHENTICATED;
}

bool kap_sender_logins_record(struct kap_users *u, const struct kap_login_attempt *attempt)
{
    char key[USERS_HEX_DIGITS + 1];
    if (attempt->purpose == KAP_PERMIT_NONE &&
        (attempt->result != KAP_LOGIN_RESULT_UNAUTHENTICATED || !attempt->is_token))
        return false;
    make_key(u, attempt, key);
    kap_lock(&u->lock);
    struct record *r = kap_map_get(u->sender_logins, kap_str(key));
    if (!r && kap_map_len(u->sender_logins) < RECORDS_MAX && (r = make_record(u, attempt)))
        (void)kap_map_put(u->sender_logins, kap_str(key), r);
    if (r)
        update_record(r, attempt);
    kap_unlock(&u->lock);
    return r != NULL;
}

/* --- Listing, with the lock held --- */

/* Returns why the user may not do what the record is for, or NULL if the user may. */
static const char *explain_user(struct kap_users *u, const struct record *r, struct kap_str name,
                                struct kap_arena *arena)
{
    const struct entry *e = users_find(u, name);
    const char *lacking[KAP_PERMISSIONS];
    if (!e)
        return "the user has been deleted";
    const unsigned granted = kap_user_expand_permissions(&(struct kap_user){ name, e->admin, e->permissions });
    return kap_permission_names(r->purpose & ~granted, lacking)
               ? kap_arena_printf(arena, "the user lacks the permission %s", lacking[0])
               : NULL;
}

/* Returns why the record's token is refused, or NULL if it would now be accepted. Updates the user in `sender`, because
 * the token may have moved to the site. */
static const char *explain_token(struct kap_users *u, const struct record *r, int64_t wall_ns, struct kap_arena *arena,
                                 struct kap_locked_out_sender *sender)
{
    KAP_AUTO_BUF struct kap_buf expiry = { 0 };
    struct kap_token token;
    if (!users_copy_token(u, kap_str(r->token_id), arena, &token))
        return r->has_no_stored_user || users_find(u, sender->user) ? "it has been deleted"
                                                                    : "the user has been deleted";
    sender->user = token.user.name;
    if (token.expires_ns <= wall_ns) {
        kap_time_rfc3339nano(&expiry, token.expires_ns);
        return kap_arena_printf(arena, "%s at %s",
                                token.replaced_ns ? "it has a new secret, and the old one has ended" : "it has expired",
                                expiry.p);
    }
    if (r->purpose == KAP_PERMIT_NONE || kap_token_is_of_site(&token))
        return NULL;
    if (token.is_sso)
        return r->is_secret_wrong ? "[sso] does not allow it" : NULL;
    return explain_user(u, r, token.user.name, arena);
}

static bool is_still_trying(const struct record *r, int64_t wall_ns)
{
    const int64_t quiet_ns = KAP_MIN(KAP_MAX(2 * r->pause_ns, QUIET_MIN_NS), QUIET_MAX_NS);
    return wall_ns - r->last_ns < KAP_MAX(quiet_ns, 2 * r->period_ns);
}

/* Describes a record whose latest request was refused. The reason is NULL if the next one would be accepted. */
static struct kap_locked_out_sender describe_record(struct kap_users *u, const struct record *r, int64_t wall_ns,
                                                    struct kap_arena *arena)
{
    struct kap_locked_out_sender sender = { .user = kap_arena_str(arena, kap_str(r->user)),
                                            .token = kap_arena_str(arena, kap_str(r->token)),
                                            .refused_for_ns = r->last_ns - r->refused_since_ns };
    sender.reason = r->token_id ? explain_token(u, r, wall_ns, arena, &sender) : explain_user(u, r, sender.user, arena);
    if (!r->token_id && !sender.reason && r->is_secret_wrong)
        sender.reason = "it has been changed";
    return sender;
}

size_t kap_sender_logins_list_locked_out(struct kap_users *u, int64_t wall_ns, struct kap_arena *arena,
                                         struct kap_locked_out_sender **ret)
{
    struct kap_str key;
    void *value;
    size_t n = 0;
    *ret = NULL;
    kap_lock(&u->lock);
    for (size_t i = 0; kap_map_next(u->sender_logins, &i, &key, &value);) {
        const struct record *r = value;
        if (wall_ns - r->last_ns > KEPT_NS) {
            free_record(kap_map_del(u->sender_logins, key));
        } else if (r->refused_since_ns && is_still_trying(r, wall_ns)) {
            *ret = KAP_ARENA_GROW(arena, *ret, n);
            (*ret)[n] = describe_record(u, r, wall_ns, arena);
            n += (*ret)[n].reason != NULL;
        }
    }
    kap_unlock(&u->lock);
    return n;
}
