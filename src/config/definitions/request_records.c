/* Implements request_records.h. A record is an entry "_req:CALLER:KEY" in the map of struct kap_users
 * (config/definitions/users_impl.h). Each new record deletes at most two old ones, so that no request waits for long.
 */
#include "config/definitions/request_records.h"

#include "base/memory/mem.h"
#include "config/definitions/users_impl.h"

#define RECORD_PREFIX "_req:"

enum { LIFETIME_S = 24 * 3600, HASH_DIGITS = 32, DELETIONS_PER_RECORD = 2 };

char *kap_request_record_make_id(struct kap_str caller, struct kap_str key)
{
    char caller_hash[USERS_HEX_DIGITS + 1], key_hash[USERS_HEX_DIGITS + 1];
    users_hash_text(caller, caller_hash);
    users_hash_text(key, key_hash);
    return kap_asprintf(RECORD_PREFIX "%.*s:%.*s", HASH_DIGITS, caller_hash, HASH_DIGITS, key_hash);
}

bool kap_request_record_find(struct kap_users *u, const char *id, int64_t now_s, struct kap_buf *out)
{
    kap_lock(&u->lock);
    const struct entry *e = kap_map_get(u->entries, kap_str(id));
    const bool is_found = e && e->request && e->until_s > now_s;
    if (is_found)
        kap_buf_adds(out, e->request);
    kap_unlock(&u->lock);
    return is_found;
}

/* The number of some records, and the one that expires first. */
struct tally {
    size_t n;
    const struct entry *oldest;
};

static void count_record(struct tally *t, const struct entry *e)
{
    t->n++;
    if (!t->oldest || e->until_s < t->oldest->until_s)
        t->oldest = e;
}

/* Returns the ID of a record that has expired or must make room for the record `id`, or NULL. The caller frees it. */
static char *find_obsolete_record(struct kap_users *u, const char *id, int64_t now_s)
{
    struct tally all = { 0 }, own = { 0 };
    void *value;
    kap_lock(&u->lock);
    for (size_t i = 0; kap_map_next(u->entries, &i, NULL, &value);) {
        const struct entry *e = value;
        if (!e->request || strcmp(e->name, id) == 0)
            continue;
        count_record(&all, e);
        if (strncmp(e->name, id, strlen(RECORD_PREFIX) + HASH_DIGITS) == 0)
            count_record(&own, e);
    }
    const struct entry *obsolete = NULL;
    if (own.n >= KAP_REQUEST_RECORDS_PER_CALLER)
        obsolete = own.oldest;
    else if (all.oldest && (all.n >= KAP_REQUEST_RECORDS_MAX || all.oldest->until_s <= now_s))
        obsolete = all.oldest;
    char *ret = obsolete ? kap_strdup(obsolete->name) : NULL;
    kap_unlock(&u->lock);
    return ret;
}

/* The caller holds `change_lock`. */
static void store_record(struct kap_users *u, const char *id, const char *text, int64_t now_s)
{
    struct kap_error ignored;
    struct entry *e = KAP_NEW(struct entry);
    e->name = kap_strdup(id);
    e->db = kap_strdup("");
    e->request = kap_strdup(text);
    e->until_s = now_s + LIFETIME_S;
    e->is_unstored = users_store(u, e, &ignored) != KAP_OK;
    if (e->is_unstored)
        users_set_in_memory(u, kap_str(id), e);
    else
        users_entry_free(e);
}

void kap_request_record_put(struct kap_users *u, const char *id, const char *text, bool replaces, int64_t now_s)
{
    KAP_AUTO_BUF struct kap_buf existing = { 0 };
    struct kap_error ignored;
    kap_lock(&u->change_lock);
    if (replaces || !kap_request_record_find(u, id, now_s, &existing))
        store_record(u, id, text, now_s);
    kap_unlock(&u->change_lock);
    for (int i = 0; i < DELETIONS_PER_RECORD; i++) {
        KAP_AUTO_FREE char *obsolete = find_obsolete_record(u, id, now_s);
        if (!obsolete)
            break;
        if (users_drop(u, kap_str(obsolete), &ignored) != KAP_OK)
            users_set_in_memory(u, kap_str(obsolete), NULL);
    }
}
