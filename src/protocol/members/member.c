/* Keeps the member list (member.h) as a decoded copy of the member entries in the catalog (the cluster's replicated
 * store), and writes this member's own entry. It also decides from the hello (the first message) of a new RPC
 * connection whether the peer is a member, a stranger, a removed member or an impostor.
 *
 * member.h describes the kap_members_*() functions. member_impl.h describes the members_*() functions, by which the
 * other files copy, encode, write and reload entries, and check keys. The call ADOPT makes a newly listed server take
 * our cluster ID, and REMOVED informs a member of its removal. */
#include "protocol/members/member_impl.h"

#include "net/rpc/tls.h"
#include <stdlib.h>

/* --- Copying and encoding entries --- */

#define TEXT(field) offsetof(struct kap_member_info, field)
/* The offsets of all string fields of struct kap_member_info. */
static const size_t string_offsets[] = { TEXT(gossip_address), TEXT(rpc_address),
                                         TEXT(api_address),    TEXT(roles),
                                         TEXT(hostname),       TEXT(key),
                                         TEXT(machine),        TEXT(configured_addresses) };

static struct kap_str *string_field_at(struct kap_member_info *info, size_t i)
{
    return (struct kap_str *)(void *)((char *)info + string_offsets[i]);
}

static struct kap_str get_string_field(const struct kap_member_info *info, size_t i)
{
    return *(const struct kap_str *)(const void *)((const char *)info + string_offsets[i]);
}

void members_info_copy(struct kap_member_info *to, const struct kap_member_info *from)
{
    *to = *from;
    for (size_t i = 0; i < KAP_COUNT(string_offsets); i++) {
        const struct kap_str s = get_string_field(from, i);
        *string_field_at(to, i) = kap_strn(kap_strndup(s.n ? s.p : "", s.n), s.n);
    }
}

void members_info_done(struct kap_member_info *info)
{
    for (size_t i = 0; i < KAP_COUNT(string_offsets); i++)
        free((void *)(uintptr_t)string_field_at(info, i)->p);
}

bool members_info_equal(const struct kap_member_info *a, const struct kap_member_info *b)
{
    for (size_t i = 0; i < KAP_COUNT(string_offsets); i++)
        if (!kap_str_eq(get_string_field(a, i), get_string_field(b, i)))
            return false;
    return strcmp(a->id, b->id) == 0 && a->fixed == b->fixed;
}

Kap__Rpc__MemberInfo members_info_encode(const struct kap_member_info *i, uint64_t added)
{
    Kap__Rpc__MemberInfo m = KAP__RPC__MEMBER_INFO__INIT;
    m.id = kap_pb(kap_str(i->id));
    m.gossip_address = kap_pb(i->gossip_address);
    m.rpc_address = kap_pb(i->rpc_address);
    m.api_address = kap_pb(i->api_address);
    m.roles = kap_pb(i->roles);
    m.hostname = kap_pb(i->hostname);
    m.public_key = kap_pb(i->key);
    m.said = kap_pb(i->configured_addresses);
    m.fixed = i->fixed;
    m.machine = kap_pb(i->machine);
    m.added = added;
    return m;
}

bool members_info_decode(const Kap__Rpc__MemberInfo *m, struct kap_member_info *ret)
{
    if (!m || !kap_uuid_valid(kap_pb_str(m->id)) || m->public_key.len > KAP_KEY_BYTES)
        return false;
    *ret = (struct kap_member_info){
        .gossip_address = kap_pb_str(m->gossip_address),
        .rpc_address = kap_pb_str(m->rpc_address),
        .api_address = kap_pb_str(m->api_address),
        .roles = kap_pb_str(m->roles),
        .hostname = kap_pb_str(m->hostname),
        .key = kap_pb_str(m->public_key),
        .configured_addresses = kap_pb_str(m->said),
        .fixed = m->fixed,
        .machine = kap_pb_str(m->machine),
    };
    memcpy(ret->id, m->id.data, KAP_UUID_LEN);
    ret->id[KAP_UUID_LEN] = '\0';
    return true;
}

void members_put(struct kap_members *m, const struct kap_member_info *i, uint64_t added)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const Kap__Rpc__MemberInfo message = members_info_encode(i, added);
    kap_rpc_pack(&b, &message.base);
    /* The result is ignored, as the ID is a UUID and the entry is far below the size limit. */
    (void)kap_catalog_put(m->catalog, KAP_CATALOG_MEMBER, kap_str(i->id), kap_buf_str(&b), 0, NULL);
}

/* --- The list --- */

static void list_clear(struct kap_members *m)
{
    for (size_t i = 0; i < m->n; i++)
        members_info_done(&m->list[i].info);
    m->n = 0;
}

static void list_add(struct kap_members *m, const struct kap_member_info *info, uint64_t added)
{
    KAP_GROW(m->list, m->cap, m->n + 1);
    m->list[m->n].added = added;
    members_info_copy(&m->list[m->n].info, info);
    m->n++;
}

/* Applies the catalog's entry about this member. The addresses in it, at which others have found us, replace the
 * configured ones unless our configuration has changed since. */
static void apply_own_entry(struct kap_members *m, const struct kap_member_info *entry, uint64_t added)
{
    struct kap_member_info self = m->self;
    m->list[0].added = added;
    if (!kap_str_eq(entry->configured_addresses, m->self.configured_addresses))
        return;
    self.gossip_address = entry->gossip_address;
    self.rpc_address = entry->rpc_address;
    self.api_address = entry->api_address;
    if (members_info_equal(&self, &m->self))
        return;
    struct kap_member_info copies[2];
    members_info_copy(&copies[0], &self);
    members_info_copy(&copies[1], &self);
    members_info_done(&m->self);
    members_info_done(&m->list[0].info);
    m->self = copies[0];
    m->list[0].info = copies[1];
}

/* Adds one entry of the catalog to the list, unless it is invalid. */
static bool load_entry(void *ctx, const struct kap_catalog_entry *e)
{
    struct kap_members *m = ctx;
    Kap__Rpc__MemberInfo *message = kap__rpc__member_info__unpack(NULL, e->blob.n, (const uint8_t *)e->blob.p);
    struct kap_member_info info;
    if (message && members_info_decode(message, &info) && kap_str_eq(kap_str(info.id), e->id) &&
        m->n < KAP_MEMBERS_MAX) {
        if (strcmp(info.id, m->self.id) == 0)
            apply_own_entry(m, &info, message->added);
        else
            list_add(m, &info, message->added);
    }
    if (message)
        kap__rpc__member_info__free_unpacked(message, NULL);
    return true;
}

static int compare_added(const void *a, const void *b)
{
    const struct listed_member *x = a, *y = b;
    if (x->added != y->added)
        return x->added < y->added ? -1 : 1;
    return strcmp(x->info.id, y->info.id);
}

void members_load(struct kap_members *m)
{
    list_clear(m);
    list_add(m, &m->self, 0);
    kap_catalog_each(m->catalog, KAP_CATALOG_MEMBER, load_entry, m);
    if (m->n > 1)
        qsort(m->list + 1, m->n - 1, sizeof *m->list, compare_added);
}

size_t kap_members_count(const struct kap_members *m)
{
    return m->n;
}

const struct kap_member_info *kap_members_at(const struct kap_members *m, size_t i)
{
    return i < m->n ? &m->list[i].info : NULL;
}

const struct kap_member_info *kap_members_find(const struct kap_members *m, struct kap_str id)
{
    for (size_t i = 0; i < m->n; i++)
        if (kap_str_is(id, m->list[i].info.id))
            return &m->list[i].info;
    return NULL;
}

void kap_members_get_order(const struct kap_members *m, size_t ret[KAP_MEMBERS_MAX])
{
    size_t own = 0; /* Number of members that were added before this one. */
    while (own + 1 < m->n && compare_added(&m->list[own + 1], &m->list[0]) < 0)
        own++;
    for (size_t i = 0; i < KAP_MIN(m->n, (size_t)KAP_MEMBERS_MAX); i++)
        ret[i] = i < own ? i + 1 : i == own ? 0 : i;
}

uint64_t members_get_added_seq(const struct kap_members *m, struct kap_str id)
{
    for (size_t i = 0; i < m->n; i++)
        if (kap_str_is(id, m->list[i].info.id))
            return m->list[i].added;
    return 0;
}

const char *kap_members_cluster_id(const struct kap_members *m)
{
    return m->cluster_id;
}

const char *kap_members_self(const struct kap_members *m)
{
    return m->self.id;
}

bool kap_members_is_initialized(const struct kap_members *m)
{
    return m->n > 1;
}

/* --- Creation, and our own entry --- */

struct kap_members *kap_members_new(const struct kap_members_config *config, const struct kap_members_io *io)
{
    struct kap_members *m = KAP_NEW(struct kap_members);
    m->io = *io;
    m->catalog = config->catalog;
    m->random = config->random;
    m->process = kap_random_system_seed() | 1;
    m->manages_keyring = config->manages_keyring;
    members_info_copy(&m->self, &config->self);
    char *configured = kap_asprintf("%.*s %.*s %.*s", KAP_STR_ARG(config->self.gossip_address),
                                    KAP_STR_ARG(config->self.rpc_address), KAP_STR_ARG(config->self.api_address));
    free((void *)(uintptr_t)m->self.configured_addresses.p);
    m->self.configured_addresses = kap_str(configured);
    memcpy(m->cluster_id, config->cluster_id.p, KAP_MIN(config->cluster_id.n, (size_t)KAP_UUID_LEN));
    m->join = members_join_new(&config->join);
    members_load(m);
    return m;
}

void kap_members_free(struct kap_members *m)
{
    if (!m)
        return;
    list_clear(m);
    members_info_done(&m->self);
    for (struct pending_call *a = m->calls, *next; a; a = next) {
        next = a->next;
        members_pending_call_free(a);
    }
    for (struct address_search *r = m->searches, *next; r; r = next) {
        next = r->next;
        members_search_free(r);
    }
    members_join_free(m->join);
    kap_free(m->list);
    kap_free(m);
}

uint64_t members_next_added_seq(const struct kap_members *m, struct kap_str id)
{
    const struct kap_catalog_entry *tombstone = kap_catalog_get_tombstone(m->catalog, KAP_CATALOG_MEMBER, id);
    uint64_t last = tombstone ? tombstone->stamp : 0;
    for (size_t i = 0; i < m->n; i++)
        last = KAP_MAX(last, m->list[i].added);
    return last + 1;
}

/* Writes our own entry to the catalog if it is missing or differs. With `only_to_claim`, it is written only if another
 * member wrote it, for our current configuration. That mode ignores a change by another process with our ID, or the two
 * processes would overwrite each other forever. */
static void write_own_entry(struct kap_members *m, bool only_to_claim)
{
    const struct kap_catalog_entry *own = kap_catalog_get(m->catalog, KAP_CATALOG_MEMBER, kap_str(m->self.id));
    Kap__Rpc__MemberInfo *message = own ? kap__rpc__member_info__unpack(NULL, own->blob.n, (const uint8_t *)own->blob.p)
                                        : NULL;
    struct kap_member_info info;
    const bool is_valid = message && members_info_decode(message, &info);
    const bool must_write = only_to_claim ? is_valid && !kap_str_is(own->origin, m->self.id) &&
                                                kap_str_eq(info.configured_addresses, m->self.configured_addresses)
                                          : !is_valid || !members_info_equal(&info, &m->self);
    const uint64_t added = message ? message->added : members_next_added_seq(m, kap_str(m->self.id));
    if (message)
        kap__rpc__member_info__free_unpacked(message, NULL);
    if (must_write)
        members_put(m, &m->self, added);
}

void kap_members_claim_own_entry(struct kap_members *m)
{
    write_own_entry(m, true);
}

bool kap_members_is_own_entry_from_clone(const struct kap_members *m)
{
    const struct kap_catalog_entry *own = kap_catalog_get(m->catalog, KAP_CATALOG_MEMBER, kap_str(m->self.id));
    if (!own || !kap_str_is(own->origin, m->self.id))
        return false;
    Kap__Rpc__MemberInfo *message = kap__rpc__member_info__unpack(NULL, own->blob.n, (const uint8_t *)own->blob.p);
    struct kap_member_info info;
    const bool differs = members_info_decode(message, &info) && !members_info_equal(&info, &m->self);
    if (message)
        kap__rpc__member_info__free_unpacked(message, NULL);
    return differs;
}

void kap_members_start(struct kap_members *m)
{
    write_own_entry(m, false);
    m->io.list_changed(m->io.ctx);
}

void kap_members_handle_change(struct kap_members *m, const struct kap_catalog_entry *e)
{
    (void)e;
    members_load(m);
    m->io.list_changed(m->io.ctx);
}

/* --- Keys and warnings --- */

bool members_key_matches(const struct kap_members *m, const struct kap_member_info *info, struct kap_str key)
{
    return m->self.key.n == 0 || (key.n > 0 && kap_str_eq(info->key, key));
}

void members_warn(struct kap_members *m, struct kap_str member, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    m->io.notice(m->io.ctx, b.p ? b.p : "", member);
}

/* --- Accepting peers --- */

/* Warns about a peer that has the ID of a listed member but another key, and refuses it. */
static enum kap_rpc_welcome refuse_wrong_key(struct kap_members *m, const struct kap_member_info *info,
                                             struct kap_str address, struct kap_str key)
{
    char shown[KAP_FINGERPRINT_BYTES], listed[KAP_FINGERPRINT_BYTES];
    members_warn(m, kap_str(info->id),
                 "refused: a process at %.*s claims to be this member, but shows the key %s, not the %s that was "
                 "vouched for",
                 KAP_STR_ARG(address), key.n ? kap_key_fingerprint(key, shown) : "(none)",
                 info->key.n ? kap_key_fingerprint(info->key, listed) : "(none)");
    return KAP_WELCOME_REFUSED;
}

bool members_has_joined(const struct kap_members *m, struct kap_str id)
{
    const struct kap_catalog_entry *e = kap_catalog_get(m->catalog, KAP_CATALOG_MEMBER, id);
    return e && kap_str_eq(e->origin, id);
}

enum kap_rpc_welcome kap_members_handle_hello(struct kap_members *m, struct kap_str id, struct kap_str cluster_id,
                                              struct kap_str rpc_address, struct kap_str key)
{
    const bool is_same_cluster = kap_str_is(cluster_id, m->cluster_id);
    const struct kap_member_info *info = kap_members_find(m, id);
    const struct call_target to = { .address = rpc_address, .key = key };
    if (info && info != &m->list[0].info && !members_key_matches(m, info, key))
        return refuse_wrong_key(m, info, rpc_address, key);
    if (info && is_same_cluster) {
        members_end_adopting(m, info->id);
        return info == &m->list[0].info ? KAP_WELCOME_STRANGER : KAP_WELCOME_MEMBER;
    }
    if (info) {
        /* The peer is listed, but has another cluster ID. Until it has joined, every member repeats the ADOPT call,
         * because the adding member may have failed. */
        if (members_is_adopting(m, info->id) || !members_has_joined(m, id))
            members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__ADOPT, info->id);
        else
            members_warn(m, id,
                         "a listed member says that it belongs to another cluster; if it was removed, remove it "
                         "here as well");
        return KAP_WELCOME_STRANGER;
    }
    if (is_same_cluster && members_relist_replaced(m, id, key, rpc_address))
        return KAP_WELCOME_MEMBER;
    if (is_same_cluster && kap_catalog_has_tombstone(m->catalog, KAP_CATALOG_MEMBER, id)) {
        KAP_AUTO_FREE char *member = kap_strndup(id.p, id.n);
        if (kap_uuid_valid(id)) /* The call goes only to the owner of the peer's key. */
            members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__REMOVED, member);
        return KAP_WELCOME_REMOVED;
    }
    return KAP_WELCOME_STRANGER;
}
