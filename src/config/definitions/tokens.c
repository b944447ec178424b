/* Implements the named API tokens of config/definitions/tokens.h. Each token is an entry in the map of struct kap_users
 * (config/definitions/users_impl.h). Its ID is "_tok:" and the SHA-256 of its secret, and it is stored as {"db": "",
 * "token": {..}}. The empty "db" marks an entry that is not a user. */
#include "config/definitions/tokens.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/users_impl.h"

#include <assert.h>

char *users_make_token_id(struct kap_str secret)
{
    char digest[USERS_HEX_DIGITS + 1];
    users_hash_text(secret, digest);
    return kap_asprintf("_tok:%s", digest);
}

/* The prefixes of the entries that change a token: its later expiry, the user to whom it was given by release 0.7.0,
 * its conversion to a token of the site, and the end of a replaced secret. */
#define EXTENSION_PREFIX "_ext:"
#define OWNER_PREFIX "_own:"
#define SITE_PREFIX "_sit:"
#define REPLACED_PREFIX "_end:"

bool kap_token_only_sends(const struct kap_user *rights)
{
    return !rights->admin && rights->permissions &&
           !(rights->permissions & ~(unsigned)(KAP_PERMIT_WRITE | KAP_PERMIT_POST));
}

bool kap_token_is_of_site(const struct kap_token *t)
{
    return kap_str_is(t->user.name, KAP_TOKEN_SITE);
}

void kap_token_assign_to_site(struct kap_token *t)
{
    assert(kap_token_only_sends(&t->user));
    t->maker = t->user.name;
    t->user.name = KAP_STR(KAP_TOKEN_SITE);
}

/* Returns the token's user or maker. It is stored as "user" in both cases, so that members of 0.7.0 accept a token of
 * the site for as long as its maker exists. */
static struct kap_str get_person(const struct kap_token *t)
{
    return kap_token_is_of_site(t) ? t->maker : t->user.name;
}

/* Returns the ID of the entry with this prefix that belongs to a token. */
static struct kap_str make_related_id(const char *prefix, const char *token_id, struct kap_arena *arena)
{
    return kap_str(kap_arena_printf(arena, "%s%s", prefix, token_id + strnlen(token_id, strlen("_tok:"))));
}

static struct kap_token read_token(const json_t *json, struct kap_arena *arena)
{
    struct kap_token t = { .name = kap_arena_str(arena, kap_json_get_str(json, "name")),
                           .user = { .name = kap_arena_str(arena, kap_json_get_str(json, "user")),
                                     .admin = json_is_true(json_object_get(json, "admin")),
                                     .permissions = (unsigned)kap_json_get_int(json, "permissions") },
                           .is_sso = json_is_true(json_object_get(json, "sso")),
                           .created_ns = kap_json_get_int(json, "created"),
                           .expires_ns = kap_json_get_int(json, "expires"),
                           .maker = KAP_STR(""),
                           .requested_ns = kap_json_get_int(json, "requested") };
    if (json_is_true(json_object_get(json, "site")) && kap_token_only_sends(&t.user))
        kap_token_assign_to_site(&t);
    return t;
}

static void encode_token(const struct kap_token *t, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "db", "");
    kap_json_member_object(&j, "token");
    kap_json_member_str(&j, "name", t->name);
    kap_json_member_str(&j, "user", get_person(t));
    kap_json_member_bool(&j, "site", kap_token_is_of_site(t));
    kap_json_member_bool(&j, "admin", t->user.admin);
    kap_json_member_u64(&j, "permissions", t->user.permissions);
    kap_json_member_bool(&j, "sso", t->is_sso);
    kap_json_member_i64(&j, "created", t->created_ns);
    kap_json_member_i64(&j, "expires", t->expires_ns);
    kap_json_member_i64(&j, "requested", t->requested_ns);
    kap_json_object_end(&j);
    kap_json_object_end(&j);
}

bool kap_token_decode(struct kap_str json, struct kap_arena *arena, struct kap_token *ret)
{
    json_auto_t *entry = json_loadb(json.p, json.n, 0, NULL);
    const json_t *token = json_object_get(entry, "token");
    const bool is_token = token != NULL;
    if (is_token)
        *ret = read_token(token, arena);
    return is_token;
}

/* --- Verifying and listing --- */

/* Returns the entry with this prefix that changes the token with the ID `id`, or NULL. The caller holds `lock`. */
static const struct entry *find_change(const struct kap_users *u, const char *prefix, const char *id,
                                       struct kap_arena *arena)
{
    return kap_map_get(u->entries, make_related_id(prefix, id, arena));
}

/* Returns the token of an entry with all its later changes. The caller holds `lock`. */
static struct kap_token copy_token(const struct kap_users *u, const struct entry *e, struct kap_arena *arena)
{
    const struct entry *extension = find_change(u, EXTENSION_PREFIX, e->name, arena);
    const struct entry *replacement = find_change(u, REPLACED_PREFIX, e->name, arena);
    struct kap_token token = read_token(e->token, arena);
    if (extension && extension->until_s > token.expires_ns / KAP_S)
        token.expires_ns = KAP_MIN(extension->until_s, INT64_MAX / KAP_S) * KAP_S;
    if (replacement) {
        token.replaced_ns = replacement->replaced_ns;
        token.expires_ns = KAP_MIN(token.expires_ns, replacement->overlap_end_ns);
    }
    token.last_used_ns = e->last_used_ns;
    if (kap_token_is_of_site(&token))
        return token;
    const struct entry *gift = find_change(u, OWNER_PREFIX, e->name, arena);
    if (gift && gift->owner) {
        token.user.name = kap_arena_str(arena, kap_str(gift->owner));
        token.is_sso = false;
    }
    if (kap_token_only_sends(&token.user) && find_change(u, SITE_PREFIX, e->name, arena))
        kap_token_assign_to_site(&token);
    return token;
}

bool users_copy_token(const struct kap_users *u, struct kap_str id, struct kap_arena *arena, struct kap_token *ret)
{
    const struct entry *e = kap_map_get(u->entries, id);
    if (e && e->token)
        *ret = copy_token(u, e, arena);
    return e && e->token;
}

int64_t kap_token_get_start_ns(const struct kap_token *t)
{
    return t->replaced_ns ? t->replaced_ns : t->created_ns;
}

bool kap_token_is_in_use(const struct kap_token *t, int64_t now_ns)
{
    const int64_t lifetime_ns = t->expires_ns - kap_token_get_start_ns(t);
    return t->last_used_ns && now_ns - t->last_used_ns < KAP_MAX(lifetime_ns / 10, KAP_MINUTE);
}

enum kap_status kap_tokens_verify(struct kap_users *u, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                                  struct kap_token *ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *id = users_make_token_id(secret);
    struct kap_user owner;
    kap_lock(&u->lock);
    struct entry *e = kap_map_get(u->entries, kap_str(id));
    const bool is_known = e && e->token;
    if (is_known) {
        *ret = copy_token(u, e, arena);
        e->last_used_ns = now_ns;
    }
    kap_unlock(&u->lock);
    if (!is_known)
        return kap_fail(err, KAP_EDENIED, "the token is unknown, or has been revoked");
    if (ret->expires_ns <= now_ns)
        return kap_fail(err, KAP_EDENIED, "the token \"%s\" has %s", ret->name.p,
                        ret->replaced_ns ? "got a new secret" : "expired");
    ret->is_sso &= !kap_token_is_of_site(ret);
    if (ret->is_sso || kap_token_is_of_site(ret))
        return KAP_OK;
    if (kap_users_get(u, ret->user.name, arena, &owner, NULL) != KAP_OK)
        return kap_fail(err, KAP_EDENIED, "the user of the token \"%s\" has been removed", ret->name.p);
    ret->user.permissions = kap_permissions_reduce(kap_user_expand_permissions(&ret->user) &
                                                   kap_user_expand_permissions(&owner));
    ret->user.admin &= owner.admin;
    return KAP_OK;
}

static bool matches_filter(const struct kap_token *t, const struct kap_token_filter *f)
{
    return (!f->user.n || kap_str_eq(f->user, t->user.name) || kap_str_eq(f->user, t->maker)) &&
           (!f->name.n || kap_str_eq(f->name, t->name)) && (!f->is_sso || *f->is_sso == t->is_sso);
}

/* The tokens that match a filter, and in a parallel array the IDs of their entries. */
struct selection {
    struct kap_token *tokens;
    struct kap_str *ids;
    size_t n;
};

/* Copies the matching tokens into `arena`, in no particular order. */
static struct selection select_tokens(struct kap_users *u, const struct kap_token_filter *f, struct kap_arena *arena)
{
    void *p;
    kap_lock(&u->lock);
    const size_t most = kap_map_len(u->entries) + 1;
    struct selection s = { KAP_ARENA_ARRAY(arena, struct kap_token, most), KAP_ARENA_ARRAY(arena, struct kap_str, most),
                           0 };
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);) {
        const struct entry *e = p;
        if (!e->token)
            continue;
        s.tokens[s.n] = copy_token(u, e, arena);
        if (matches_filter(&s.tokens[s.n], f))
            s.ids[s.n++] = kap_arena_str(arena, kap_str(e->name));
    }
    kap_unlock(&u->lock);
    return s;
}

static int compare_tokens(const void *x, const void *y)
{
    const struct kap_token *a = x, *b = y;
    int order = kap_str_cmp(a->user.name, b->user.name);
    order = order ? order : kap_str_cmp(a->name, b->name);
    order = order ? order : kap_str_cmp(a->maker, b->maker);
    return order ? order : (a->replaced_ns > b->replaced_ns) - (a->replaced_ns < b->replaced_ns);
}

size_t kap_tokens_list(struct kap_users *u, const struct kap_token_filter *filter, struct kap_arena *arena,
                       struct kap_token **ret)
{
    const struct selection s = select_tokens(u, filter, arena);
    qsort(s.tokens, s.n, sizeof *s.tokens, compare_tokens);
    *ret = s.tokens;
    return s.n;
}

/* --- Creating, changing and revoking --- */

/* Returns the secrets of a listed token, including the replaced ones. The caller holds `change_lock`. */
static struct selection select_secrets(struct kap_users *u, const struct kap_token *t, struct kap_arena *arena)
{
    struct selection s = select_tokens(u, &(struct kap_token_filter){ t->user.name, t->name, &t->is_sso }, arena);
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (!kap_str_eq(s.tokens[i].user.name, t->user.name) || !kap_str_eq(get_person(&s.tokens[i]), get_person(t)))
            continue;
        s.tokens[n] = s.tokens[i];
        s.ids[n++] = s.ids[i];
    }
    s.n = n;
    return s;
}

/* Deletes the secret whose entry has this ID. Its changes go last, or it would be valid without them for a moment. */
static enum kap_status drop_secret(struct kap_users *u, struct kap_str id, struct kap_arena *arena,
                                   struct kap_error *err)
{
    static const char *const prefixes[] = { EXTENSION_PREFIX, OWNER_PREFIX, SITE_PREFIX, REPLACED_PREFIX };
    KAP_TRY(kap_definitions_drop(u->definitions, KAP_DEFINITION_USER, id, err));
    for (size_t i = 0; i < KAP_COUNT(prefixes); i++) {
        kap_lock(&u->lock);
        const bool exists = find_change(u, prefixes[i], id.p, arena) != NULL;
        kap_unlock(&u->lock);
        if (exists)
            KAP_TRY(kap_definitions_drop(u->definitions, KAP_DEFINITION_USER, make_related_id(prefixes[i], id.p, arena),
                                         err));
    }
    return KAP_OK;
}

/* Stores the fields of `change` as the entry with this prefix for the secret with the ID `id`. */
static enum kap_status store_change(struct kap_users *u, const char *prefix, struct kap_str id, struct entry change,
                                    struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    change.name = kap_arena_strdup(arena, make_related_id(prefix, id.p, arena).p);
    change.db = kap_arena_strdup(arena, "");
    return users_store(u, &change, err);
}

/* Stores the token with a new secret, and appends that to `ret`. */
static enum kap_status store_secret(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    char secret[sizeof KAP_TOKEN_PREFIX + USERS_HEX_DIGITS] = KAP_TOKEN_PREFIX;
    _Static_assert(sizeof secret == KAP_TOKEN_SECRET_BYTES + 1, "a token is recognized by its length");
    users_make_secret(secret + strlen(KAP_TOKEN_PREFIX));
    KAP_AUTO_FREE char *id = users_make_token_id(kap_str(secret));
    encode_token(token, &json);
    KAP_TRY(kap_definitions_put(u->definitions, KAP_DEFINITION_USER, kap_str(id), kap_buf_str(&json), err));
    kap_buf_adds(ret, secret);
    return KAP_OK;
}

/* Returns whether an earlier attempt at the request for `t` has made the secret `other`. */
static bool is_of_earlier_attempt(const struct kap_token *other, const struct kap_token *t)
{
    return t->requested_ns && other->requested_ns == t->requested_ns && kap_str_eq(other->name, t->name) &&
           other->is_sso == t->is_sso && kap_str_eq(get_person(other), get_person(t));
}

/* Prepares for the new token `t`: checks that its name is free and the limit not reached, and deletes the expired
 * tokens of its user or maker, and that of an earlier attempt. An expired token of another maker can still be extended,
 * unless `t` takes its name. The caller holds `change_lock`. */
static enum kap_status prepare_new_token(struct kap_users *u, const struct kap_token *t, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct selection s = select_tokens(u, &(struct kap_token_filter){ 0 }, arena);
    const bool is_of_site = kap_token_is_of_site(t);
    const int limit = is_of_site ? KAP_TOKENS_OF_SITE : KAP_TOKENS_PER_USER;
    int nvalid = 0;
    for (size_t i = 0; i < s.n; i++) {
        const struct kap_token *other = &s.tokens[i];
        const bool has_same_person = other->is_sso == t->is_sso && kap_str_eq(get_person(other), get_person(t));
        const bool has_same_user = is_of_site ? kap_token_is_of_site(other)
                                              : has_same_person && !kap_token_is_of_site(other);
        const bool has_name = (has_same_person || has_same_user) && kap_str_eq(other->name, t->name);
        const bool stays = other->expires_ns > t->created_ns && !is_of_earlier_attempt(other, t);
        if (stays && has_name)
            return kap_fail(err, KAP_EEXIST, "%s already has a token \"%s\"",
                            kap_token_is_of_site(other) ? "the site" : other->user.name.p, other->name.p);
        if (stays)
            nvalid += has_same_user;
        else if (has_same_person || has_name)
            KAP_TRY(drop_secret(u, s.ids[i], arena, err));
    }
    return nvalid < limit ? KAP_OK
                          : kap_fail(err, KAP_ELIMIT, "%s can have %d tokens: revoke one",
                                     is_of_site ? "the site" : "a user", limit);
}

enum kap_status kap_tokens_create(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                  struct kap_error *err)
{
    /* A leading '.' is refused because the name is part of the URL that revokes the token, and browsers remove "." and
     * ".." from paths. */
    if (!kap_id_valid(token->name) || token->name.n > KAP_TOKEN_NAME_BYTES || token->name.p[0] == '.')
        return kap_fail(err, KAP_EINVAL,
                        "the name of a token has 1 to %d letters, digits, '-', '_' and '.', and no '.' first",
                        KAP_TOKEN_NAME_BYTES);
    kap_lock(&u->change_lock);
    enum kap_status st = prepare_new_token(u, token, err);
    if (st == KAP_OK)
        st = store_secret(u, token, ret, err);
    kap_unlock(&u->change_lock);
    return st;
}

static enum kap_status require_secrets(const struct selection *s, struct kap_error *err)
{
    return s->n ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "the token has been revoked");
}

/* Like other entries with `until_s`, an extension is deleted after that time (action_links.c). */
enum kap_status kap_tokens_extend(struct kap_users *u, const struct kap_token *token, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    kap_lock(&u->change_lock);
    const struct selection s = select_secrets(u, token, arena);
    enum kap_status st = require_secrets(&s, err);
    for (size_t i = 0; i < s.n && st == KAP_OK; i++)
        st = store_change(u, EXTENSION_PREFIX, s.ids[i], (struct entry){ .until_s = token->expires_ns / KAP_S }, err);
    kap_unlock(&u->change_lock);
    return st;
}

/* Lets the secret `old`, whose entry has this ID, end at `end_ns` at the latest. */
static enum kap_status end_secret(struct kap_users *u, const struct kap_token *old, struct kap_str id, int64_t now_ns,
                                  int64_t end_ns, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    if (KAP_MIN(old->expires_ns, end_ns) <= now_ns)
        return drop_secret(u, id, arena, err);
    if (old->replaced_ns && old->expires_ns <= end_ns)
        return KAP_OK;
    return store_change(u, REPLACED_PREFIX, id, (struct entry){ .replaced_ns = now_ns, .overlap_end_ns = end_ns }, err);
}

/* The new secret is stored first, so that a failure never leaves the token without one. */
enum kap_status kap_tokens_rotate(struct kap_users *u, const struct kap_token *token, int64_t now_ns,
                                  int64_t overlap_ns, struct kap_buf *ret, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    assert(!token->replaced_ns && overlap_ns >= 0);
    kap_lock(&u->change_lock);
    const struct selection s = select_secrets(u, token, arena);
    enum kap_status st = require_secrets(&s, err);
    if (st == KAP_OK)
        st = store_secret(u, token, ret, err);
    for (size_t i = 0; i < s.n && st == KAP_OK; i++)
        st = is_of_earlier_attempt(&s.tokens[i], token)
                 ? drop_secret(u, s.ids[i], arena, err)
                 : end_secret(u, &s.tokens[i], s.ids[i], now_ns, now_ns + overlap_ns, err);
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status kap_tokens_revoke(struct kap_users *u, const struct kap_token *token, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    kap_lock(&u->change_lock);
    const struct selection s = select_secrets(u, token, arena);
    enum kap_status st = require_secrets(&s, err);
    for (size_t i = 0; i < s.n && st == KAP_OK; i++)
        st = drop_secret(u, s.ids[i], arena, err);
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status users_revoke_tokens(struct kap_users *u, struct kap_str name, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const bool is_sso = false;
    const struct selection s = select_tokens(u, &(struct kap_token_filter){ .user = name, .is_sso = &is_sso }, arena);
    for (size_t i = 0; i < s.n; i++)
        if (!kap_token_is_of_site(&s.tokens[i]))
            KAP_TRY(drop_secret(u, s.ids[i], arena, err));
    return KAP_OK;
}

/* --- Senders' tokens of earlier releases --- */

/* Returns whether a user's token only sends, and is accepted with all its permissions. Converting any other would undo
 * a revocation. */
static bool should_convert(struct kap_users *u, const struct kap_token *t, int64_t now_ns, int64_t sso_lifetime_ns)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_user user;
    if (kap_token_is_of_site(t) || !kap_token_only_sends(&t->user) || t->expires_ns <= now_ns)
        return false;
    if (t->is_sso)
        return KAP_MAX(now_ns - t->created_ns, 0) < sso_lifetime_ns;
    return kap_users_get(u, t->user.name, arena, &user, NULL) == KAP_OK &&
           !(t->user.permissions & ~kap_user_expand_permissions(&user));
}

/* The expiry is ended by an extension, which members of 0.7.0 obey too. It is stored first, because a converted token
 * is not looked at again. */
static enum kap_status convert_token(struct kap_users *u, const struct kap_token *t, struct kap_str id,
                                     int64_t sso_lifetime_ns, struct kap_error *err)
{
    const int64_t default_ns = KAP_MIN(KAP_TOKEN_DEFAULT_LIFETIME_NS, t->is_sso ? sso_lifetime_ns : INT64_MAX);
    if (t->expires_ns - t->created_ns == default_ns)
        KAP_TRY(store_change(u, EXTENSION_PREFIX, id, (struct entry){ .until_s = KAP_TOKEN_NEVER_NS / KAP_S }, err));
    return store_change(u, SITE_PREFIX, id, (struct entry){ 0 }, err);
}

enum kap_status kap_tokens_convert_senders(struct kap_users *u, int64_t now_ns, int64_t sso_lifetime_ns,
                                           struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    enum kap_status st = KAP_OK;
    kap_lock(&u->change_lock);
    const struct selection s = select_tokens(u, &(struct kap_token_filter){ 0 }, arena);
    for (size_t i = 0; i < s.n && st == KAP_OK; i++)
        if (should_convert(u, &s.tokens[i], now_ns, sso_lifetime_ns))
            st = convert_token(u, &s.tokens[i], s.ids[i], sso_lifetime_ns, err);
    kap_unlock(&u->change_lock);
    return st;
}
