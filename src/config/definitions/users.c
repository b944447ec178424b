/* Implements the users, permissions and subscription tokens of config/definitions/users.h. It also maintains the map of
 * entries that is shared with sessions, named tokens and action links (config/definitions/users_impl.h). Reads use only
 * that map. A change is written to the registry of definitions as JSON, which then calls back on every member to update
 * the map. */
#include "config/definitions/users_impl.h"

#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

#include <crypt.h>
#include <gnutls/crypto.h>
#include <jansson.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>

#define SUBSCRIPTION_PREFIX "_sub:" /* Prefix of the IDs of subscription tokens. No valid user name begins with it. */
#define MIN_PASSWORD_CHARACTERS 8   /* The limit applies only to new passwords. */
#define MAX_PASSWORD_BYTES 512      /* The limit of crypt(3). */

static const struct {
    const char *name;
    unsigned bits;
} permissions[] = {
    { "none", KAP_PERMIT_NONE },          { "api", KAP_PERMIT_API },        { "config_api", KAP_PERMIT_CONFIG },
    { "write_points", KAP_PERMIT_WRITE }, { "all", KAP_PERMIT_ALL },        { "read_api", KAP_PERMIT_READ },
    { "exec_api", KAP_PERMIT_EXEC },      { "file_api", KAP_PERMIT_FILES }, { "respond_api", KAP_PERMIT_RESPOND },
    { "post_alerts", KAP_PERMIT_POST },   { "backup", KAP_PERMIT_BACKUP },
};

bool kap_permission_parse(struct kap_str name, unsigned *ret)
{
    for (size_t i = 0; i < KAP_COUNT(permissions); i++) {
        if (kap_str_is(name, permissions[i].name)) {
            *ret = permissions[i].bits;
            return true;
        }
    }
    return false;
}

size_t kap_permission_names(unsigned bits, const char *ret[KAP_PERMISSIONS])
{
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(permissions); i++)
        if (permissions[i].bits != KAP_PERMIT_ALL && bits & permissions[i].bits)
            ret[n++] = permissions[i].name;
    return n;
}

unsigned kap_user_expand_permissions(const struct kap_user *user)
{
    unsigned bits = user->admin ? KAP_PERMIT_ALL | KAP_PERMIT_EXEC | KAP_PERMIT_BACKUP : user->permissions;
    if (bits & KAP_PERMIT_API)
        bits |= KAP_PERMIT_RESPOND | KAP_PERMIT_POST;
    if (bits & KAP_PERMIT_RESPOND)
        bits |= KAP_PERMIT_READ;
    return bits & KAP_PERMIT_EXEC ? bits | KAP_PERMIT_FILES : bits;
}

unsigned kap_permissions_reduce(unsigned bits)
{
    if (bits & (KAP_PERMIT_API | KAP_PERMIT_RESPOND))
        bits &= ~(unsigned)KAP_PERMIT_READ;
    return bits & KAP_PERMIT_API ? bits & ~(unsigned)(KAP_PERMIT_RESPOND | KAP_PERMIT_POST) : bits;
}

bool kap_user_name_valid(struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    for (size_t i = 0; i < name.n; i++)
        kap_buf_addc(&plain, (char)(name.p[i] == '@' ? '-' : name.p[i]));
    return kap_id_valid(kap_buf_str(&plain));
}

/* --- Secrets of sessions and named tokens --- */

static void write_hex(const unsigned char bytes[SHA256_DIGEST_LENGTH], char *ret)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++) {
        ret[2 * i] = digits[bytes[i] >> 4];
        ret[2 * i + 1] = digits[bytes[i] & 15];
    }
    ret[USERS_HEX_DIGITS] = '\0';
}

void users_make_secret(char ret[USERS_HEX_DIGITS + 1])
{
    unsigned char random[SHA256_DIGEST_LENGTH];
    kap_random_system(random, sizeof random);
    write_hex(random, ret);
}

void users_hash_text(struct kap_str text, char ret[USERS_HEX_DIGITS + 1])
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    /* Each request with a token needs this, and OpenSSL takes longer to look the algorithm up than to run it. */
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, text.p, text.n, hash) != 0)
        abort(); /* Without a hash, all secrets would be equal. */
    write_hex(hash, ret);
}

/* --- Entries and their stored form --- */

void users_entry_free(struct entry *e)
{
    if (e == NULL)
        return;
    if (e->link_key)
        OPENSSL_cleanse(e->link_key, strlen(e->link_key));
    kap_free(e->link_key);
    kap_free(e->name);
    kap_free(e->hash);
    kap_free(e->db);
    kap_free(e->user);
    kap_free(e->owner);
    kap_free(e->request);
    kap_free(e->password_digest);
    json_decref(e->token);
    OPENSSL_cleanse(e, sizeof *e);
    kap_free(e);
}

/* Returns an allocated copy of a string member, or NULL if there is none. */
static char *copy_string_member(const json_t *json, const char *key)
{
    const json_t *v = json_object_get(json, key);
    return json_is_string(v) ? kap_strndup(json_string_value(v), json_string_length(v)) : NULL;
}

/* Decodes a stored entry into a new struct entry. This is the parse_entry() callback of the registry. */
static enum kap_status parse_entry(void *ctx, struct kap_str id, struct kap_str text, void **ret, struct kap_error *err)
{
    json_t *json = json_loadb(text.p, text.n, 0, NULL);
    struct entry *e = KAP_NEW(struct entry);
    e->name = kap_strndup(id.p, id.n);
    e->hash = copy_string_member(json, "hash");
    e->db = copy_string_member(json, "db");
    e->user = copy_string_member(json, "user");
    e->owner = copy_string_member(json, "owner");
    e->password_digest = copy_string_member(json, "made-with");
    e->link_key = copy_string_member(json, "key");
    e->request = copy_string_member(json, "request");
    e->token = json_incref(json_object_get(json, "token"));
    e->acknowledged = (uint32_t)json_integer_value(json_object_get(json, "taken"));
    e->silenced = (uint32_t)json_integer_value(json_object_get(json, "silenced"));
    e->until_s = json_integer_value(json_object_get(json, "until"));
    e->replaced_ns = kap_json_get_int(json, "replaced");
    e->overlap_end_ns = kap_json_get_int(json, "overlap-end");
    e->is_renewable = json_is_true(json_object_get(json, "renewable"));
    e->admin = json_is_true(json_object_get(json, "admin"));
    e->permissions = kap_permissions_reduce(
        (unsigned)kap_json_get_int(json, "permissions") &
        (KAP_PERMIT_ALL | KAP_PERMIT_READ | KAP_PERMIT_RESPOND | KAP_PERMIT_POST | KAP_PERMIT_BACKUP));
    /* In a stored entry without "exec", `api` includes this permission. */
    const json_t *exec = json_object_get(json, "exec");
    if (exec ? json_is_true(exec) : (e->permissions & KAP_PERMIT_API) != 0)
        e->permissions |= KAP_PERMIT_EXEC;
    /* In a stored entry without "files", `api` and `config_api` allow paths of files that the server reads. Users with
     * `exec_api` do not need the bit, because that permission includes it. */
    const json_t *files = json_object_get(json, "files");
    if (files ? json_is_true(files)
              : (e->permissions & (KAP_PERMIT_API | KAP_PERMIT_CONFIG)) && !(e->permissions & KAP_PERMIT_EXEC))
        e->permissions |= KAP_PERMIT_FILES;
    json_decref(json);
    if (!e->hash && !e->db) {
        users_entry_free(e);
        return kap_fail(err, KAP_EINVAL, "it has neither a password nor a database");
    }
    *ret = e;
    return KAP_OK;
}

/* Appends the JSON in which an entry is stored. */
static void encode_entry(const struct entry *e, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_bool(&j, "admin", e->admin);
    kap_json_member_i64(&j, "permissions", e->permissions & (unsigned)~(KAP_PERMIT_EXEC | KAP_PERMIT_FILES));
    kap_json_member_bool(&j, "exec", (e->permissions & KAP_PERMIT_EXEC) != 0);
    if (e->hash) {
        kap_json_member_bool(&j, "files", (e->permissions & KAP_PERMIT_FILES) != 0);
        kap_json_member_cstr(&j, "hash", e->hash);
    }
    if (e->db) {
        kap_json_member_cstr(&j, "db", e->db);
    }
    if (e->user) {
        kap_json_member_cstr(&j, "user", e->user);
        kap_json_member_cstr(&j, "made-with", e->password_digest);
    }
    if (e->replaced_ns) {
        kap_json_member_i64(&j, "replaced", e->replaced_ns);
        kap_json_member_i64(&j, "overlap-end", e->overlap_end_ns);
    }
    if (e->is_renewable) {
        kap_json_member_bool(&j, "renewable", true);
    }
    if (e->link_key) {
        kap_json_member_cstr(&j, "key", e->link_key);
    }
    if (e->request) {
        kap_json_member_cstr(&j, "request", e->request);
    }
    if (e->acknowledged || e->silenced) {
        kap_json_member_u64(&j, "taken", e->acknowledged);
        kap_json_member_u64(&j, "silenced", e->silenced);
    }
    if (e->until_s) {
        kap_json_member_i64(&j, "until", e->until_s);
    }
    kap_json_object_end(&j);
}

static bool is_anonymous(const struct entry *e)
{
    return e && e->hash && strcmp(e->hash, KAP_NO_PASSWORD) == 0;
}

void users_set_in_memory(struct kap_users *u, struct kap_str id, struct entry *e)
{
    kap_lock(&u->lock);
    struct entry *old = e ? kap_map_put(u->entries, id, e) : kap_map_del(u->entries, id);
    u->nadmins = u->nadmins + (e && e->admin) - (old && old->admin);
    if (kap_str_is(id, KAP_ANONYMOUS))
        u->anonymous_permissions = is_anonymous(e) ? e->permissions & KAP_PERMIT_ANONYMOUS : KAP_PERMIT_NONE;
    users_entry_free(old);
    kap_unlock(&u->lock);
}

static void discard_entry(void *parsed)
{
    users_entry_free(parsed);
}

static enum kap_status apply_entry(void *ctx, struct kap_str id, void *parsed, struct kap_error *err)
{
    users_set_in_memory(ctx, id, parsed);
    return KAP_OK;
}

static void remove_entry(void *ctx, struct kap_str id)
{
    users_set_in_memory(ctx, id, NULL);
}

/* An unreadable entry also removes its previous version. It may have revoked a permission, so the earlier permissions
 * must not stay in effect. */
static const struct kap_definition_type type = {
    .service = "auth",
    .unusable_message = "a stored user is damaged and left out",
    .removes_unusable = true,
    .parse = parse_entry,
    .apply = apply_entry,
    .discard = discard_entry,
    .remove = remove_entry,
};

/* --- Creation and destruction --- */

enum kap_status kap_users_new(struct kap_definitions *definitions, int bcrypt_cost, struct kap_users **ret,
                              struct kap_error *err)
{
    struct kap_users *u = KAP_NEW(struct kap_users);
    u->definitions = definitions;
    u->cost = KAP_MIN(KAP_MAX(bcrypt_cost, 4), 31);
    u->entries = kap_map_new();
    u->sender_logins = kap_map_new();
    users_make_secret(u->sender_salt);
    kap_mutex_init(&u->change_lock, "definitions/users:change");
    kap_mutex_init(&u->lock, "definitions/users");
    const enum kap_status st = kap_definitions_register(definitions, KAP_DEFINITION_USER, &type, u, err);
    if (st != KAP_OK) {
        kap_users_free(u);
        return st;
    }
    *ret = u;
    return KAP_OK;
}

void kap_users_free(struct kap_users *u)
{
    if (u == NULL)
        return;
    kap_definitions_unregister(u->definitions, KAP_DEFINITION_USER);
    void *e;
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &e);)
        users_entry_free(e);
    kap_map_free(u->entries);
    users_free_sender_logins(u);
    kap_mutex_destroy(&u->change_lock);
    kap_mutex_destroy(&u->lock);
    kap_free(u);
}

/* --- Looking up users --- */

struct entry *users_find(struct kap_users *u, struct kap_str name)
{
    struct entry *e = kap_map_get(u->entries, name);
    return e && e->hash ? e : NULL;
}

static struct kap_user copy_user(const struct entry *e, struct kap_arena *arena)
{
    return (struct kap_user){ .name = kap_arena_str(arena, kap_str(e->name)),
                              .admin = e->admin,
                              .permissions = e->permissions };
}

enum kap_status kap_users_get(struct kap_users *u, struct kap_str name, struct kap_arena *arena, struct kap_user *ret,
                              struct kap_error *err)
{
    kap_lock(&u->lock);
    const struct entry *e = users_find(u, name);
    if (e)
        *ret = copy_user(e, arena);
    kap_unlock(&u->lock);
    return e ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "no user exists");
}

static int compare_users(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_user *)a)->name, ((const struct kap_user *)b)->name);
}

enum kap_status kap_users_list(struct kap_users *u, struct kap_str pattern, int64_t offset, int64_t limit,
                               struct kap_arena *arena, struct kap_user **ret, size_t *ret_n, struct kap_error *err)
{
    if (pattern.n > 0 && kap_glob(pattern, KAP_STR("")) < 0)
        return kap_fail(err, KAP_EINVAL, "syntax error in pattern");
    kap_lock(&u->lock);
    struct kap_user *all = KAP_ARENA_ARRAY(arena, struct kap_user, kap_map_len(u->entries) + 1);
    size_t n = 0;
    void *p;
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);) {
        const struct entry *e = p;
        if (e->hash && (pattern.n == 0 || kap_glob(pattern, kap_str(e->name)) == 1))
            all[n++] = copy_user(e, arena);
    }
    kap_unlock(&u->lock);
    qsort(all, n, sizeof *all, compare_users);
    const size_t skip = KAP_MIN((size_t)KAP_MAX(offset, 0), n);
    *ret = all + skip;
    *ret_n = limit < 0 ? n - skip : KAP_MIN(n - skip, (size_t)limit);
    return KAP_OK;
}

bool kap_users_has_admin(struct kap_users *u)
{
    return u->nadmins > 0;
}

unsigned kap_users_get_anonymous_permissions(struct kap_users *u)
{
    return u->anonymous_permissions;
}

void kap_users_encode_anonymous(unsigned bits, struct kap_buf *out)
{
    encode_entry(&(struct entry){ .hash = (char[]){ KAP_NO_PASSWORD }, .permissions = bits }, out);
}

void kap_users_assume_anonymous(struct kap_users *u, unsigned bits)
{
    struct entry *e = KAP_NEW(struct entry);
    *e = (struct entry){ kap_strdup(KAP_ANONYMOUS), kap_strdup(KAP_NO_PASSWORD), .permissions = bits };
    users_set_in_memory(u, KAP_STR(KAP_ANONYMOUS), e);
}

void kap_users_await_anonymous(struct kap_users *u, bool awaits)
{
    u->awaits_anonymous = awaits;
}

bool kap_users_is_anonymous_awaited(struct kap_users *u)
{
    return u->awaits_anonymous;
}

/* --- Passwords --- */

static enum kap_status check_new_password(struct kap_str password, struct kap_error *err)
{
    size_t ncharacters = 0;
    for (size_t i = 0; i < password.n; i++)
        ncharacters += ((unsigned char)password.p[i] & 0xc0) != 0x80; /* Continuation bytes of UTF-8 do not count. */
    if (ncharacters < MIN_PASSWORD_CHARACTERS)
        return kap_fail(err, KAP_EINVAL, "a password has at least %d characters", MIN_PASSWORD_CHARACTERS);
    if (password.n > MAX_PASSWORD_BYTES || memchr(password.p, '\0', password.n))
        return kap_fail(err, KAP_EINVAL, "a password has at most %d bytes, and no byte 0", MAX_PASSWORD_BYTES);
    return KAP_OK;
}

/* Sets *ret, which must be NULL before, to an allocated bcrypt hash of the password with a random salt. */
static enum kap_status hash_password(int cost, struct kap_str password, char **ret, struct kap_error *err)
{
    char random[16], setting[CRYPT_GENSALT_OUTPUT_SIZE];
    KAP_TRY(check_new_password(password, err));
    kap_random_system(random, sizeof random);
    KAP_AUTO_FREE struct crypt_data *data = kap_calloc(1, sizeof *data);
    KAP_AUTO_FREE char *phrase = kap_strndup(password.p, password.n);
    const char *hash = NULL;
    if (crypt_gensalt_rn("$2b$", (unsigned long)cost, random, sizeof random, setting, sizeof setting))
        hash = crypt_r(phrase, setting, data);
    if (hash != NULL && hash[0] != '*')
        *ret = kap_strdup(hash);
    OPENSSL_cleanse(phrase, password.n);
    OPENSSL_cleanse(data, sizeof *data);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINTERNAL, "hashing password: bcrypt is not available");
}

/* Returns whether the password matches a bcrypt hash. The comparison takes constant time. */
static bool password_matches(const char *hash, struct kap_str password)
{
    if (password.n > MAX_PASSWORD_BYTES || memchr(password.p, '\0', password.n))
        return false;
    KAP_AUTO_FREE struct crypt_data *data = kap_calloc(1, sizeof *data);
    KAP_AUTO_FREE char *phrase = kap_strndup(password.p, password.n);
    const char *got = crypt_r(phrase, hash, data);
    const size_t n = strlen(hash);
    const bool fits = got && got[0] != '*' && strlen(got) == n && CRYPTO_memcmp(got, hash, n) == 0;
    OPENSSL_cleanse(phrase, password.n);
    OPENSSL_cleanse(data, sizeof *data);
    return fits;
}

/* Computes the SHA-256 of the salt and the password, for the cache of verified passwords. */
static void digest_password(const unsigned char salt[32], struct kap_str password,
                            unsigned char out[SHA256_DIGEST_LENGTH])
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addn(&b, (const char *)salt, 32);
    kap_buf_add(&b, password);
    SHA256((const unsigned char *)b.p, b.n, out);
    OPENSSL_cleanse(b.p, b.n);
}

bool kap_users_is_password_cached(struct kap_users *u, struct kap_str name, struct kap_str password)
{
    unsigned char got[SHA256_DIGEST_LENGTH];
    kap_lock(&u->lock);
    const struct entry *e = users_find(u, name);
    bool same = e && e->has_cached_password;
    if (same) {
        digest_password(e->salt, password, got);
        same = CRYPTO_memcmp(got, e->digest, sizeof got) == 0;
    }
    kap_unlock(&u->lock);
    return same;
}

bool kap_users_check_password(struct kap_users *u, struct kap_str name, struct kap_str password)
{
    /* A hash that matches no password. Checking it makes an unknown name take as long as a wrong password, so timing
     * does not reveal which users exist. */
    static const char dummy_hash[] = "$2b$10$abcdefghijklmnopqrstuu5s9MUbmbfJQa7GeN1CrqXVtv5NMFNEG";
    kap_lock(&u->lock);
    const struct entry *e = users_find(u, name);
    KAP_AUTO_FREE char *hash = kap_strdup(e ? e->hash : dummy_hash);
    kap_unlock(&u->lock);
    if (!password_matches(hash, password))
        return false;
    kap_lock(&u->lock);
    struct entry *current = users_find(u, name);
    /* The password may have been changed while bcrypt ran without the lock. */
    const bool same = current && strcmp(current->hash, hash) == 0;
    if (same) {
        kap_random_system(current->salt, sizeof current->salt);
        digest_password(current->salt, password, current->digest);
        current->has_cached_password = true;
    }
    kap_unlock(&u->lock);
    return same;
}

/* --- Changing users --- */

enum kap_status users_store(struct kap_users *u, const struct entry *e, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    encode_entry(e, &json);
    return kap_definitions_put(u->definitions, KAP_DEFINITION_USER, kap_str(e->name), kap_buf_str(&json), err);
}

enum kap_status users_put(struct kap_users *u, struct entry *e, struct kap_error *err)
{
    const enum kap_status st = users_store(u, e, err);
    users_entry_free(e);
    return st;
}

/* Returns an allocated copy of a user's entry without the cached password, or NULL if there is no such user. */
static struct entry *copy_user_entry(struct kap_users *u, struct kap_str name)
{
    kap_lock(&u->lock);
    const struct entry *e = users_find(u, name);
    struct entry *copy = NULL;
    if (e) {
        copy = KAP_NEW(struct entry);
        copy->name = kap_strdup(e->name);
        copy->hash = kap_strdup(e->hash);
        copy->admin = e->admin;
        copy->permissions = e->permissions;
    }
    kap_unlock(&u->lock);
    return copy;
}

/* Checks the values that `anonymous` is to get. */
static enum kap_status check_anonymous(const struct kap_user_change *c, struct kap_error *err)
{
    if (c->password.n)
        return kap_fail(err, KAP_EINVAL, KAP_ANONYMOUS " stands for all callers without a login, and has no password");
    if ((c->admin && *c->admin) || (c->permissions && *c->permissions & ~(unsigned)KAP_PERMIT_ANONYMOUS))
        return kap_fail(err, KAP_EINVAL,
                        KAP_ANONYMOUS " cannot be an admin, and can have only the permissions write_points, "
                                      "post_alerts, read_api, respond_api and api");
    return KAP_OK;
}

static enum kap_status create_user(struct kap_users *u, const struct kap_user *user, struct kap_str password,
                                   struct kap_error *err)
{
    struct entry *old = copy_user_entry(u, user->name);
    users_entry_free(old);
    if (old)
        return kap_fail(err, KAP_EEXIST, "creating user: user already exists");
    /* Tokens of an earlier user of this name may remain, if a member that did not know them yet deleted that user. They
     * must not become valid for the new one. */
    KAP_TRY(users_revoke_tokens(u, user->name, err));
    char *hash = NULL;
    if (kap_str_is(user->name, KAP_ANONYMOUS)) {
        KAP_TRY(check_anonymous(&(struct kap_user_change){ password, &user->admin, &user->permissions }, err));
        hash = kap_strdup(KAP_NO_PASSWORD);
    } else {
        KAP_TRY(hash_password(u->cost, password, &hash, err));
    }
    struct entry *e = KAP_NEW(struct entry);
    e->name = kap_strndup(user->name.p, user->name.n);
    e->hash = hash;
    e->admin = user->admin;
    e->permissions = user->permissions;
    return users_put(u, e, err);
}

enum kap_status kap_users_create(struct kap_users *u, const struct kap_user *user, struct kap_str password,
                                 struct kap_error *err)
{
    kap_lock(&u->change_lock);
    const enum kap_status st = create_user(u, user, password, err);
    kap_unlock(&u->change_lock);
    return st;
}

void kap_users_protect_last_admin(struct kap_users *u)
{
    u->protects_last_admin = true;
}

/* Fails if the user is the only admin and must remain one. Without an admin, the owner of each member's machine
 * would need no login. The caller holds `change_lock`. */
static enum kap_status refuse_last_admin(struct kap_users *u, struct kap_str name, struct kap_error *err)
{
    void *other;
    kap_lock(&u->lock);
    const struct entry *e = users_find(u, name);
    bool is_last = e && e->admin && u->protects_last_admin;
    for (size_t i = 0; is_last && kap_map_next(u->entries, &i, NULL, &other);)
        is_last = other == e || !((const struct entry *)other)->admin;
    kap_unlock(&u->lock);
    return is_last ? kap_fail(err, KAP_ESTATE, "%.*s is the only admin: make another user an admin first",
                              KAP_STR_ARG(name))
                   : KAP_OK;
}

static enum kap_status update_user(struct kap_users *u, struct kap_str name, const struct kap_user_change *change,
                                   struct kap_error *err)
{
    if (change->admin && !*change->admin)
        KAP_TRY(refuse_last_admin(u, name, err));
    struct entry *e = copy_user_entry(u, name);
    char *hash = NULL;
    if (e == NULL)
        return kap_fail(err, KAP_ENOTFOUND, "updating user: no user exists");
    enum kap_status st = is_anonymous(e) ? check_anonymous(change, err) : KAP_OK;
    if (st == KAP_OK && change->password.n > 0)
        st = hash_password(u->cost, change->password, &hash, err);
    /* A short password of an earlier release is not new when `kapacitor apply` sends it again. */
    if (st == KAP_EINVAL && password_matches(e->hash, change->password))
        st = KAP_OK;
    if (st != KAP_OK) {
        users_entry_free(e);
        return st;
    }
    if (hash) {
        kap_free(e->hash);
        e->hash = hash;
    }
    if (change->permissions)
        e->permissions = *change->permissions;
    if (change->admin) {
        e->admin = *change->admin;
        if (e->admin)
            e->permissions = KAP_PERMIT_NONE; /* An admin needs no permissions. */
    }
    return users_put(u, e, err);
}

enum kap_status kap_users_update(struct kap_users *u, struct kap_str name, const struct kap_user_change *change,
                                 struct kap_error *err)
{
    kap_lock(&u->change_lock);
    const enum kap_status st = update_user(u, name, change, err);
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status kap_users_make_password(struct kap_buf *ret_password, char **ret_hash, struct kap_error *err)
{
    enum { PASSWORD_DIGITS = 32, BCRYPT_COST = 10 };
    char secret[USERS_HEX_DIGITS + 1];
    users_make_secret(secret);
    kap_buf_addn(ret_password, secret, PASSWORD_DIGITS);
    return hash_password(BCRYPT_COST, kap_strn(secret, PASSWORD_DIGITS), ret_hash, err);
}

enum kap_status kap_users_reset_admin(struct kap_users *u, struct kap_str name, const char *hash, struct kap_error *err)
{
    KAP_AUTO_FREE char *own_name = kap_strndup(name.p, name.n), *own_hash = kap_strdup(hash);
    kap_lock(&u->change_lock);
    struct entry *old = copy_user_entry(u, name);
    /* As in create_user(), a new user must not get the tokens of an earlier one. */
    enum kap_status st = old ? KAP_OK : users_revoke_tokens(u, name, err);
    if (st == KAP_OK)
        st = users_store(u, &(struct entry){ .name = own_name, .hash = own_hash, .admin = true }, err);
    kap_unlock(&u->change_lock);
    users_entry_free(old);
    return st;
}

enum kap_status users_drop(struct kap_users *u, struct kap_str id, struct kap_error *err)
{
    kap_lock(&u->change_lock);
    enum kap_status st = refuse_last_admin(u, id, err);
    if (st == KAP_OK)
        st = kap_definitions_drop(u->definitions, KAP_DEFINITION_USER, id, err);
    if (st == KAP_OK)
        /* The entry may have existed only in memory, in which case the store has not reported a deletion. */
        users_set_in_memory(u, id, NULL);
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status kap_users_drop(struct kap_users *u, struct kap_str name, struct kap_error *err)
{
    if (!kap_user_name_valid(name))
        return KAP_OK; /* No user has such a name, and it could be the ID of another kind of entry. */
    KAP_TRY(users_drop(u, name, err));
    kap_lock(&u->change_lock);
    const enum kap_status st = users_revoke_tokens(u, name, err);
    kap_unlock(&u->change_lock);
    return st;
}

/* --- Tokens of InfluxDB subscriptions --- */

static char *make_subscription_id(struct kap_str token)
{
    return kap_asprintf(SUBSCRIPTION_PREFIX "%.*s", KAP_STR_ARG(token));
}

enum kap_status kap_users_grant_subscription(struct kap_users *u, struct kap_str token, struct kap_str db,
                                             struct kap_error *err)
{
    if (!kap_user_name_valid(token))
        return kap_fail(err, KAP_EINVAL, "token must be a valid username: \"%.*s\"", KAP_STR_ARG(token));
    struct entry *e = KAP_NEW(struct entry);
    e->name = make_subscription_id(token);
    e->db = kap_strndup(db.p, db.n);
    kap_lock(&u->change_lock);
    const enum kap_status st = users_put(u, e, err);
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status kap_users_revoke_subscription(struct kap_users *u, struct kap_str token, struct kap_error *err)
{
    KAP_AUTO_FREE char *id = make_subscription_id(token);
    return users_drop(u, kap_str(id), err);
}

bool kap_users_find_subscription(struct kap_users *u, struct kap_str token, struct kap_arena *arena,
                                 struct kap_str *ret_db)
{
    KAP_AUTO_FREE char *id = make_subscription_id(token);
    kap_lock(&u->lock);
    const struct entry *e = kap_map_get(u->entries, kap_str(id));
    const bool found = e && e->db;
    if (found)
        *ret_db = kap_arena_str(arena, kap_str(e->db));
    kap_unlock(&u->lock);
    return found;
}

static int compare_strings(const void *a, const void *b)
{
    return kap_str_cmp(*(const struct kap_str *)a, *(const struct kap_str *)b);
}

void kap_users_list_subscriptions(struct kap_users *u, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n)
{
    const size_t prefix = sizeof SUBSCRIPTION_PREFIX - 1;
    void *p;
    kap_lock(&u->lock);
    struct kap_str *all = KAP_ARENA_ARRAY(arena, struct kap_str, kap_map_len(u->entries) + 1);
    size_t n = 0;
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);) {
        const struct entry *e = p;
        if (kap_str_has_prefix(kap_str(e->name), KAP_STR(SUBSCRIPTION_PREFIX)))
            all[n++] = kap_arena_str(arena, kap_str(e->name + prefix));
    }
    kap_unlock(&u->lock);
    qsort(all, n, sizeof *all, compare_strings);
    *ret = all;
    *ret_n = n;
}
