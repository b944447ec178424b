/* Implements the named API tokens of config/definitions/tokens.h. Each token is an entry in the map of struct kap_users
 * (config/definitions/users_impl.h). Its ID is "_tok:" and the SHA-256 of its secret, and it is stored as {"db": "",
 * "token": {..}}. The empty "db" marks an entry that is not a user. */
#include "config/definitions/tokens.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/definitions/users_impl.h"

char *users_make_token_id(struct kap_str secret)
{
    char digest[USERS_HEX_DIGITS + 1];
    users_hash_text(secret, digest);
    return kap_asprintf("_tok:%s", digest);
}

/* The prefixes of the entries that have a token's later expiry and its new owner. */
#define EXTENSION_PREFIX "_ext:"
#define OWNER_PREFIX "_own:"

/* Returns the ID of the entry with this prefix that belongs to a token. */
static struct kap_str make_related_id(const char *prefix, const char *token_id, struct kap_arena *arena)
{
    return kap_str(kap_arena_printf(arena, "%s%s", prefix, token_id + strnlen(token_id, strlen("_tok:"))));
}

static struct kap_token read_token(const json_t *json, struct kap_arena *arena)
{
    return (struct kap_token){ .name = kap_arena_str(arena, kap_json_get_str(json, "name")),
                               .user = { .name = kap_arena_str(arena, kap_json_get_str(json, "user")),
                                         .admin = json_is_true(json_object_get(json, "admin")),
                                         .permissions = (unsigned)kap_json_get_int(json, "permissions") },
                               .is_sso = json_is_true(json_object_get(json, "sso")),
                               .created_ns = kap_json_get_int(json, "created"),
                               .expires_ns = kap_json_get_int(json, "expires") };
}

static void encode_token(const struct kap_token *t, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "db", "");
    kap_json_member_object(&j, "token");
    kap_json_member_str(&j, "name", t->name);
    kap_json_member_str(&j, "user", t->user.name);
    kap_json_member_bool(&j, "admin", t->user.admin);
    kap_json_member_u64(&j, "permissions", t->user.permissions);
    kap_json_member_bool(&j, "sso", t->is_sso);
    kap_json_member_i64(&j, "created", t->created_ns);
    kap_json_member_i64(&j, "expires", t->expires_ns);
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

/* Returns the token of an entry with its current expiry and owner. The caller holds `lock`. */
static struct kap_token copy_token(const struct kap_users *u, const struct entry *e, struct kap_arena *arena)
{
    const struct entry *extension = kap_map_get(u->entries, make_related_id(EXTENSION_PREFIX, e->name, arena));
    const struct entry *gift = kap_map_get(u->entries, make_related_id(OWNER_PREFIX, e->name, arena));
    struct kap_token token = read_token(e->token, arena);
    if (extension && extension->until_s > token.expires_ns / KAP_S)
        token.expires_ns = KAP_MIN(extension->until_s, INT64_MAX / KAP_S) * KAP_S;
    if (gift && gift->owner) {
        token.user.name = kap_arena_str(arena, kap_str(gift->owner));
        token.is_sso = false;
    }
    token.last_used_ns = e->last_used_ns;
    return token;
}

bool users_copy_token(const struct kap_users *u, struct kap_str id, struct kap_arena *arena, struct kap_token *ret)
{
    const struct entry *e = kap_map_get(u->entries, id);
    if (e && e->token)
        *ret = copy_token(u, e, arena);
    return e && e->token;
}

bool kap_token_is_in_use(const struct kap_token *t, int64_t now_ns)
{
    return t->last_used_ns && now_ns - t->last_used_ns < KAP_MAX((t->expires_ns - t->created_ns) / 10, KAP_MINUTE);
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
        return kap_fail(err, KAP_EDENIED, "the token \"%s\" has expired", ret->name.p);
    if (ret->is_sso)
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
    return (!f->user.n || kap_str_eq(f->user, t->user.name)) && (!f->name.n || kap_str_eq(f->name, t->name)) &&
           (!f->is_sso || *f->is_sso == t->is_sso);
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
    const int order = kap_str_cmp(a->user.name, b->user.name);
    return order ? order : kap_str_cmp(a->name, b->name);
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

/* Deletes the token whose entry has this ID. Its new owner goes last, or the token would return to the first one. */
static enum kap_status drop_token(struct kap_users *u, struct kap_str id, struct kap_arena *arena,
                                  struct kap_error *err)
{
    const struct kap_str owner_id = make_related_id(OWNER_PREFIX, id.p, arena);
    KAP_TRY(kap_definitions_drop(u->definitions, KAP_DEFINITION_USER, id, err));
    kap_lock(&u->lock);
    const bool was_given = kap_map_get(u->entries, owner_id) != NULL;
    kap_unlock(&u->lock);
    return was_given ? kap_definitions_drop(u->definitions, KAP_DEFINITION_USER, owner_id, err) : KAP_OK;
}

/* Prepares for the new token `t`: deletes its user's expired tokens, and checks that its name is free and the limit not
 * reached. The caller holds `change_lock`. */
static enum kap_status prepare_new_token(struct kap_users *u, const struct kap_token *t, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_token_filter own = { .user = t->user.name, .is_sso = &t->is_sso };
    const struct selection s = select_tokens(u, &own, arena);
    size_t valid = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.tokens[i].expires_ns <= t->created_ns)
            KAP_TRY(drop_token(u, s.ids[i], arena, err));
        else if (kap_str_eq(s.tokens[i].name, t->name))
            return kap_fail(err, KAP_EEXIST, "%.*s already has a token \"%.*s\"", KAP_STR_ARG(t->user.name),
                            KAP_STR_ARG(t->name));
        else
            valid++;
    }
    return valid < KAP_TOKENS_PER_USER
               ? KAP_OK
               : kap_fail(err, KAP_ELIMIT, "a user can have %d tokens: revoke one", KAP_TOKENS_PER_USER);
}

enum kap_status kap_tokens_create(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                  struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    char secret[sizeof KAP_TOKEN_PREFIX + USERS_HEX_DIGITS] = KAP_TOKEN_PREFIX;
    _Static_assert(sizeof secret == KAP_TOKEN_SECRET_BYTES + 1, "a token is recognized by its length");
    /* A leading '.' is refused because the name is part of the URL that revokes the token, and browsers remove "." and
     * ".." from paths. */
    if (!kap_id_valid(token->name) || token->name.n > KAP_TOKEN_NAME_BYTES || token->name.p[0] == '.')
        return kap_fail(err, KAP_EINVAL,
                        "the name of a token has 1 to %d letters, digits, '-', '_' and '.', and no '.' first",
                        KAP_TOKEN_NAME_BYTES);
    users_make_secret(secret + strlen(KAP_TOKEN_PREFIX));
    KAP_AUTO_FREE char *id = users_make_token_id(kap_str(secret));
    encode_token(token, &json);
    kap_lock(&u->change_lock);
    enum kap_status st = prepare_new_token(u, token, err);
    if (st == KAP_OK)
        st = kap_definitions_put(u->definitions, KAP_DEFINITION_USER, kap_str(id), kap_buf_str(&json), err);
    kap_unlock(&u->change_lock);
    if (st == KAP_OK)
        kap_buf_adds(ret, secret);
    return st;
}

/* An extension has no effect without its token, so revoking leaves it. Like other entries with `until_s`, it is deleted
 * after that time (action_links.c). */
enum kap_status kap_tokens_extend(struct kap_users *u, const struct kap_token *token, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_token_filter filter = { token->user.name, token->name, &token->is_sso };
    kap_lock(&u->change_lock);
    const struct selection s = select_tokens(u, &filter, arena);
    enum kap_status st = s.n ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "the token has been revoked");
    for (size_t i = 0; i < s.n && st == KAP_OK; i++) {
        struct entry *e = KAP_NEW(struct entry);
        e->name = kap_strdup(make_related_id(EXTENSION_PREFIX, s.ids[i].p, arena).p);
        e->db = kap_strdup("");
        e->until_s = token->expires_ns / KAP_S;
        st = users_put(u, e, err);
    }
    kap_unlock(&u->change_lock);
    return st;
}

/* Does the work of kap_tokens_give(). The caller holds `change_lock`. */
static enum kap_status give_token(struct kap_users *u, const struct kap_token *token, struct kap_str owner,
                                  int64_t now_ns, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_token_filter filter = { token->user.name, token->name, &token->is_sso };
    struct kap_token given = { .name = token->name, .created_ns = now_ns };
    if (kap_users_get(u, owner, arena, &given.user, NULL) != KAP_OK)
        return kap_fail(err, KAP_ENOTFOUND, "there is no user \"%.*s\"", KAP_STR_ARG(owner));
    if (!token->is_sso && kap_str_eq(token->user.name, owner))
        return KAP_OK;
    const struct selection s = select_tokens(u, &filter, arena);
    if (s.n == 0)
        return kap_fail(err, KAP_ENOTFOUND, "the token has been revoked");
    KAP_TRY(prepare_new_token(u, &given, err));
    struct entry *e = KAP_NEW(struct entry);
    e->name = kap_strdup(make_related_id(OWNER_PREFIX, s.ids[0].p, arena).p);
    e->db = kap_strdup("");
    e->owner = kap_strdup(given.user.name.p);
    return users_put(u, e, err);
}

enum kap_status kap_tokens_give(struct kap_users *u, const struct kap_token *token, struct kap_str owner,
                                int64_t now_ns, struct kap_error *err)
{
    kap_lock(&u->change_lock);
    const enum kap_status st = give_token(u, token, owner, now_ns, err);
    kap_unlock(&u->change_lock);
    return st;
}

/* Deletes the matching tokens. Returns KAP_ENOTFOUND without a message if there are none. The caller holds
 * `change_lock`. */
static enum kap_status drop_tokens(struct kap_users *u, const struct kap_token_filter *filter, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct selection s = select_tokens(u, filter, arena);
    for (size_t i = 0; i < s.n; i++)
        KAP_TRY(drop_token(u, s.ids[i], arena, err));
    return s.n ? KAP_OK : KAP_ENOTFOUND;
}

enum kap_status kap_tokens_revoke(struct kap_users *u, const struct kap_token_filter *filter, struct kap_error *err)
{
    kap_lock(&u->change_lock);
    const enum kap_status st = drop_tokens(u, filter, err);
    kap_unlock(&u->change_lock);
    return st == KAP_ENOTFOUND
               ? kap_fail(err, st, "%.*s has no token \"%.*s\"", KAP_STR_ARG(filter->user), KAP_STR_ARG(filter->name))
               : st;
}

enum kap_status users_revoke_tokens(struct kap_users *u, struct kap_str name, struct kap_error *err)
{
    const bool is_sso = false;
    const enum kap_status st = drop_tokens(u, &(struct kap_token_filter){ .user = name, .is_sso = &is_sso }, err);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}
