/* Implements config/definitions/action_links.h: the keys that sign action links, and the counts of their uses. Both are
 * entries in the map of struct kap_users (config/definitions/users_impl.h). Signing must not block, so a new key is
 * first kept in memory, and stored later. */
#include "config/definitions/action_links.h"

#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "config/definitions/users_impl.h"

/* Prefixes of the IDs of keys and of use counts. No valid user name begins with them. */
#define KEY_PREFIX "_key:"
#define COUNT_PREFIX "_ans:"
/* How long a key is used to sign new links. */
#define KEY_SIGNING_S (INT64_C(30) * 86400)
/* How long a use count is kept. It must outlast every link by which the same request could be repeated. */
#define COUNT_LIFETIME_S (KAP_ACTION_LINK_VALID_S + 86400)

enum { KEY_BYTES = 32 };

static char *make_key_id(uint16_t number)
{
    return kap_asprintf(KEY_PREFIX "%04x", number);
}

/* Allocates an entry, which takes ownership of `id`. */
static struct entry *new_entry(char *id, int64_t until_s)
{
    struct entry *e = KAP_NEW(struct entry);
    e->name = id;
    e->db = kap_strdup(""); /* The empty "db" marks an entry that is not a user. */
    e->until_s = until_s;
    return e;
}

/* --- Signing and verifying --- */

/* Returns the newest key that stays valid for longer than a new link, or NULL. The caller holds `lock`. */
static const struct entry *find_signing_key(struct kap_users *u, int64_t now_s)
{
    const struct entry *newest = NULL;
    void *p;
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);) {
        const struct entry *e = p;
        if (e->link_key && e->until_s > now_s + KAP_ACTION_LINK_VALID_S && (!newest || e->until_s > newest->until_s))
            newest = e;
    }
    return newest;
}

/* Creates a random key with an unused number, in memory only. The caller holds `lock`. */
static const struct entry *make_key(struct kap_users *u, int64_t now_s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    unsigned char random[KEY_BYTES];
    uint16_t number;
    char *id = NULL;
    do {
        kap_free(id);
        kap_random_system(&number, sizeof number);
        id = make_key_id(number);
    } while (kap_map_get(u->entries, kap_str(id)));
    kap_random_system(random, sizeof random);
    kap_base64url(&text, kap_strn((const char *)random, sizeof random));
    struct entry *e = new_entry(id, now_s + KEY_SIGNING_S + KAP_ACTION_LINK_VALID_S);
    e->link_key = kap_buf_take(&text);
    e->is_unstored = true;
    (void)kap_map_put(u->entries, kap_str(id), e);
    return e;
}

/* Returns the number in a key's ID, by which links refer to the key. */
static uint16_t get_key_number(const struct entry *key)
{
    return (uint16_t)strtoul(key->name + sizeof KEY_PREFIX - 1, NULL, 16);
}

bool kap_action_link_sign(struct kap_users *u, struct kap_action_link *a, int64_t now_s,
                          char ret[KAP_ACTION_LINK_TOKEN_MAX + 1])
{
    kap_lock(&u->lock);
    const struct entry *key = find_signing_key(u, now_s);
    if (!key)
        key = make_key(u, now_s);
    a->key = get_key_number(key);
    a->expires_s = (uint32_t)(now_s + KAP_ACTION_LINK_VALID_S);
    kap_action_link_write(a, kap_str(key->link_key), ret);
    const bool stored = !key->is_unstored;
    kap_unlock(&u->lock);
    return stored;
}

bool kap_action_link_check(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_action_link *ret)
{
    if (!kap_action_link_read(token, ret) || ret->expires_s <= now_s)
        return false;
    KAP_AUTO_FREE char *id = make_key_id(ret->key);
    kap_lock(&u->lock);
    const struct entry *key = kap_map_get(u->entries, kap_str(id));
    const bool is_valid = key && key->link_key && key->until_s > now_s &&
                          kap_action_link_is_signed(token, kap_str(key->link_key));
    kap_unlock(&u->lock);
    return is_valid;
}

/* --- Storing and deleting entries --- */

static bool is_unstored_key(const struct entry *e, int64_t now_s)
{
    return e->link_key && e->is_unstored;
}

/* Returns whether the entry is an expired key or use count. */
static bool is_expired(const struct entry *e, int64_t now_s)
{
    return !e->user && e->until_s && e->until_s <= now_s; /* Sessions are deleted by sessions.c. */
}

static bool is_key(const struct entry *e, int64_t now_s)
{
    return e->link_key != NULL;
}

/* Sets *ret to the IDs of the entries that `matches` accepts, copied into `arena`, and returns their number. */
static size_t collect_ids(struct kap_users *u, bool (*matches)(const struct entry *e, int64_t now_s), int64_t now_s,
                          struct kap_arena *arena, struct kap_str **ret)
{
    size_t n = 0;
    void *p;
    kap_lock(&u->lock);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_str, kap_map_len(u->entries) + 1);
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &p);)
        if (matches(p, now_s))
            (*ret)[n++] = kap_arena_str(arena, kap_str(((const struct entry *)p)->name));
    kap_unlock(&u->lock);
    return n;
}

static enum kap_status drop_matching(struct kap_users *u, bool (*matches)(const struct entry *e, int64_t now_s),
                                     int64_t now_s, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str *ids;
    const size_t n = collect_ids(u, matches, now_s, arena, &ids);
    for (size_t i = 0; i < n; i++)
        KAP_TRY(users_drop(u, ids[i], err));
    return KAP_OK;
}

/* Writes a key from memory to the store. Does nothing if the key no longer exists, since another member may have
 * deleted it meanwhile. */
static enum kap_status store_key(struct kap_users *u, struct kap_str id, struct kap_error *err)
{
    struct entry *copy = NULL;
    kap_lock(&u->change_lock);
    kap_lock(&u->lock);
    const struct entry *e = kap_map_get(u->entries, id);
    if (e) {
        copy = new_entry(kap_strdup(e->name), e->until_s);
        copy->link_key = kap_strdup(e->link_key);
    }
    kap_unlock(&u->lock);
    const enum kap_status st = copy ? users_put(u, copy, err) : KAP_OK;
    kap_unlock(&u->change_lock);
    return st;
}

enum kap_status kap_action_link_keys_store(struct kap_users *u, int64_t now_s, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str *ids;
    const size_t n = collect_ids(u, is_unstored_key, now_s, arena, &ids);
    for (size_t i = 0; i < n; i++)
        KAP_TRY(store_key(u, ids[i], err));
    return drop_matching(u, is_expired, now_s, err);
}

enum kap_status kap_action_link_keys_drop(struct kap_users *u, struct kap_error *err)
{
    return drop_matching(u, is_key, 0, err);
}

/* --- Use counts --- */

static char *make_count_id(uint64_t alert)
{
    return kap_asprintf(COUNT_PREFIX "%016llx", (unsigned long long)alert);
}

/* How often links have changed the acknowledgement of an alert, and how often they have silenced it. */
struct counts {
    uint32_t acknowledged, silenced;
};

/* Returns the use counts with this ID, or zeros if there is no such entry. */
static struct counts get_counts(struct kap_users *u, const char *id)
{
    struct counts ret = { 0 };
    kap_lock(&u->lock);
    const struct entry *e = kap_map_get(u->entries, kap_str(id));
    if (e)
        ret = (struct counts){ e->acknowledged, e->silenced };
    kap_unlock(&u->lock);
    return ret;
}

/* Appends what identifies an acknowledgement, which is a kind of silence, to the buffer `ctx` that is hashed into the
 * fingerprint. */
static void add_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    kap_buf_addf(ctx, "%.*s %lld", KAP_STR_ARG(s->id), (long long)s->created_ns);
}

struct kap_action_link_state kap_action_link_get_state(struct kap_users *u, struct kap_silences *silences,
                                                       struct kap_topics *topics, struct kap_str topic,
                                                       struct kap_str event, int64_t now_ns)
{
    KAP_AUTO_FREE char *id = make_count_id(kap_action_link_alert(topic, event));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct counts counts = get_counts(u, id);
    kap_buf_addf(&text, "%u ", counts.acknowledged);
    struct kap_alert_timestamps timestamps;
    if (kap_topics_get_timestamps(topics, (struct kap_row_name){ topic, event }, &timestamps))
        (void)kap_silences_find_ack(silences, topic, event, &timestamps, now_ns, add_acknowledgement, &text);
    return (struct kap_action_link_state){ (uint16_t)kap_str_hash(kap_buf_str(&text)), (uint8_t)counts.silenced };
}

struct kap_action_link_state kap_action_link_get_uses(struct kap_users *u, const struct kap_action_link *a)
{
    KAP_AUTO_FREE char *id = make_count_id(kap_action_link_get_subject(a));
    const struct counts counts = get_counts(u, id);
    return (struct kap_action_link_state){ (uint16_t)counts.acknowledged, (uint8_t)counts.silenced };
}

enum kap_status kap_action_link_count_use(struct kap_users *u, uint64_t alert, bool silenced, int64_t now_s,
                                          struct kap_error *err)
{
    char *id = make_count_id(alert);
    const struct counts counts = get_counts(u, id);
    struct entry *e = new_entry(id, now_s + COUNT_LIFETIME_S);
    e->acknowledged = counts.acknowledged + !silenced;
    e->silenced = counts.silenced + silenced;
    kap_lock(&u->change_lock);
    const enum kap_status st = users_put(u, e, err);
    kap_unlock(&u->change_lock);
    return st == KAP_OK ? drop_matching(u, is_expired, now_s, err) : st;
}
